//! Groups incidents into the lines of the incident list. Incidents of the same kind form one group (a
//! `Trouble`) if the same node recorded them and they start and end at about the same time.

use crate::format::{age, at_least, listed};
use crate::live::model::incidents::{APART_US, GONE, Witnessed, is_absence_of, is_instant, lasts};
use rumormill_api::IncidentView;
use rumormill_core::{
    NodeId,
    sort::{sort, sort_by},
};

/// Groups `incidents`. Ongoing groups come first, and each part is sorted newest first.
pub fn grouped(mut incidents: Vec<Witnessed<'_>>) -> Vec<Trouble> {
    sort_by(&mut incidents, |(a, _), (b, _)| (is_open(a), a.since_us).cmp(&(is_open(b), b.since_us)));
    let mut troubles: Vec<Trouble> = Vec::new();
    for &(incident, witness) in &incidents {
        match troubles.iter_mut().find(|it| it.witness == *witness && it.takes(incident)) {
            Some(trouble) => trouble.incidents.push(incident.clone()),
            None => troubles.push(Trouble {
                witness: witness.clone(),
                is_unheard: incidents.iter().any(|(it, _)| is_absence_of(it, &incident.node)),
                incidents: vec![incident.clone()],
            }),
        }
    }
    troubles.reverse();
    troubles
}

fn is_open(incident: &IncidentView) -> bool {
    lasts(incident) && incident.state != "left"
}

/// A group of simultaneous incidents of several members, or of several services on one member.
#[derive(Debug, Clone)]
pub struct Trouble {
    pub witness: NodeId,
    /// Whether the first incident's node is currently suspected, down or has left.
    is_unheard: bool,
    /// The group's incidents, oldest first. Never empty.
    pub incidents: Vec<IncidentView>,
}

impl Trouble {
    /// Returns the group's oldest incident.
    pub fn first(&self) -> &IncidentView {
        &self.incidents[0]
    }

    /// Returns `true` if the incidents are ongoing and need attention. A member that left gracefully
    /// needs none.
    pub fn is_open(&self) -> bool {
        is_open(self.first())
    }

    fn takes(&self, other: &IncidentView) -> bool {
        fn kind(it: &IncidentView) -> impl PartialEq {
            (
                it.service.as_ref().map(|_| (&it.node, &it.reason)),
                &it.state,
                &it.then,
                it.began_earlier,
                is_instant(it),
            )
        }
        let (ours, is_near) = (self.first(), |a: u64, b: u64| a.abs_diff(b) <= APART_US);
        kind(ours) == kind(other)
            && is_near(ours.since_us, other.since_us)
            && is_near(ours.until_us.unwrap_or(0), other.until_us.unwrap_or(0))
            && self.incidents.iter().all(|it| (&it.node, &it.service) != (&other.node, &other.service))
    }

    /// Describes the group in one sentence, without its start time.
    pub fn sentence(&self, now_us: u64) -> String {
        let IncidentView { node, service, state, reason, began_earlier, then, .. } = self.first();
        let mut names: Vec<&str> =
            self.incidents.iter().map(|it| it.service.as_deref().unwrap_or(it.node.as_str())).collect();
        sort(&mut names);
        let who = if service.is_some() { format!("{} on {node}", listed(&names)) } else { listed(&names) };
        let (has, is, it, them) =
            if names.len() > 1 { ("have", "are", "they", "them") } else { ("has", "is", "it", "it") };
        let spans_ms =
            self.incidents.iter().map(|it| it.until_us.unwrap_or(now_us).saturating_sub(it.since_us) / 1_000);
        let least_ms = spans_ms.clone().min();
        let [least, most] = [least_ms, spans_ms.max()].map(|ms| match ms {
            Some(ms @ 100..) => age(ms),
            _ => "a moment".to_owned(),
        });
        let lasted = match began_earlier {
            true => at_least(least_ms.unwrap_or_default()),
            false if least == most => least,
            false => format!("{least} to {most}"),
        };
        let witness = &self.witness;
        let is_shared = !reason.is_empty() && self.incidents.iter().all(|it| it.reason == *reason);
        // Strip the timestamp that a health check puts before its reason, because the list already shows
        // the time.
        let untimed =
            reason.strip_prefix("since ").and_then(|rest| rest.split_once("Z: ")).map(|(_, rest)| rest);
        let why =
            if is_shared { format!(" (last reason: {})", untimed.unwrap_or(reason)) } else { String::new() };
        let state = if state == "suspect" { "suspected" } else { state };
        // Attribute the observation to its witness, because other nodes may have seen the incident earlier or
        // not at all.
        let saw = match (service, state) {
            (Some(_), _) => format!("{witness} saw {who} {state} for {lasted}{why}"),
            (None, "suspected") => format!("{witness} suspected {who} for {lasted}{why}"),
            (None, _) => format!("{witness} could not reach {who} for {lasted}{why}"),
        };
        match (state, then.as_deref()) {
            ("left", None) => format!("{who} left {lasted} ago"),
            ("left", Some(_)) if *began_earlier => {
                format!("{who} had left earlier, and {witness} saw {them} back after {lasted}")
            }
            ("left", Some(_)) => format!("{who} left, and {witness} saw {them} back after {lasted}"),
            (_, None) if service.is_none() => {
                format!("{who} {is} {state}, missed by {witness} for {lasted}{why}")
            }
            (_, None) if self.is_unheard => format!("{who}: {state}{why} when {node} was last heard"),
            (_, None) => format!("{who} {has} been {state} for {lasted}{why}"),
            ("down", Some("alive")) => format!("{saw}: a cut or a freeze"),
            (_, Some("alive")) => saw,
            (_, Some("restarted")) if service.is_some() => format!("{saw}, until {node} had restarted"),
            (_, Some("restarted")) if is_instant(self.first()) => {
                format!("{witness} noticed that {who} had restarted")
            }
            (_, Some("restarted")) => format!("{saw}, then {it} had restarted"),
            (_, Some(GONE)) => format!("{who}: {state}{why} when {witness} lost touch with {node}"),
            (_, Some("left")) => format!("{saw}, then {it} had left or been given up"),
            (_, Some(then)) => format!("{saw}, then {then}"),
        }
    }
}

#[cfg(test)]
#[path = "troubles_tests.rs"]
mod tests;
