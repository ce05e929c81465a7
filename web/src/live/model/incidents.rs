//! Which of the incidents that several nodes remember are shown. A node that was started, frozen or cut off meanwhile has seen
//! only a part of an incident, or more than there was. So records are never merged: each is shown whole, in the name of its
//! witness, or left out because another one covers it. Pure.

use rumormill_api::IncidentView;
use rumormill_core::NodeId;

/// Two nodes that notice the same do so at most so far apart, in microseconds. A guess.
pub const APART_US: u64 = 5_000_000;

/// A first check takes less, in microseconds. A guess.
const FIRST_CHECK_US: u64 = 1_000_000;

/// How a service's incident ends for a node that has lost the service's node.
pub const GONE: &str = "gone with its node";

/// An incident, and who saw it.
pub type Witnessed<'a> = (&'a IncidentView, &'a NodeId);

/// The incidents that no other one covers. Of two that cover each other the first stays.
pub fn distinct<'a>(
    all: impl Iterator<Item = Witnessed<'a>>,
    observed: &[IncidentView],
) -> Vec<Witnessed<'a>> {
    // How things stand now is the observed node's to say.
    let is_held = |it: &IncidentView| {
        observed.iter().any(|own| lasts(own) && is_same_run(own, it) && own.state == it.state)
    };
    let mut kept: Vec<Witnessed<'a>> = Vec::new();
    for (new, witness) in all.filter(|(it, _)| !is_start(it) && (!lasts(it) || is_held(it))) {
        // What one node tells apart is apart. But it may have told the same twice.
        let is_rival = |(it, by): &Witnessed<'_>| *by != witness || it.since_us == new.since_us;
        if !kept.iter().any(|it| is_rival(it) && covers(it.0, new)) {
            kept.retain(|it| !(is_rival(it) && covers(new, it.0)));
            kept.push((new, witness));
        }
    }
    kept
}

/// Does `a` tell all that `b` tells? Nobody hears of an end before it has come, so who hears of it much later was frozen or cut
/// off, and never takes the place of who heard of it in time.
fn covers(a: &IncidentView, b: &IncidentView) -> bool {
    if !is_same_run(a, b) {
        return false;
    }
    let leeway_us = if a.began_earlier || is_instant(a) { 0 } else { APART_US };
    let begins_in_time = a.since_us <= b.since_us + leeway_us;
    let (a_until_us, b_until_us) = (a.until_us.unwrap_or(u64::MAX), b.until_us.unwrap_or(u64::MAX));
    let lasts_as_long = a_until_us.saturating_add(APART_US) >= b_until_us;
    let ends_in_time = a_until_us <= b_until_us.saturating_add(APART_US);
    let is_alike = a.state == b.state;
    if ends(a, "restarted") && ends(b, "restarted") {
        // A run ends once.
        let is_same_end = match a.service {
            None => is_instant(b) || (a.state == "left") == (b.state == "left"),
            Some(_) => is_alike,
        };
        return is_same_end && ends_in_time && (begins_in_time || !lasts_as_long);
    }
    begins_in_time
        && match a.service {
            None if is_alike => lasts_as_long && ends_in_time,
            None => lasts_as_long && a.state == "down" && b.state == "suspect" && !ends(b, "restarted"),
            Some(_) if ends(b, GONE) || lasts(b) => is_alike && lasts_as_long,
            Some(_) => {
                is_alike && a.then == b.then && ends_in_time && (lasts_as_long || a_until_us > b.since_us)
            }
        }
}

fn is_same_run(a: &IncidentView, b: &IncidentView) -> bool {
    (a.generation, &a.node, &a.service) == (b.generation, &b.node, &b.service)
}

/// A service is down from its node's start until its first check.
fn is_start(it: &IncidentView) -> bool {
    it.service.is_some()
        && it.began_earlier
        && it.until_us.is_some_and(|us| us < it.since_us + FIRST_CHECK_US)
}

fn ends(incident: &IncidentView, then: &str) -> bool {
    incident.then.as_deref() == Some(then)
}

pub fn lasts(incident: &IncidentView) -> bool {
    incident.until_us.is_none()
}

/// Was it over when it was noticed? So is the restart of a member that nobody has missed.
pub fn is_instant(incident: &IncidentView) -> bool {
    incident.until_us == Some(incident.since_us)
}

/// Does it say that this member is suspected, down or away at present?
pub fn is_absence_of(incident: &IncidentView, member: &NodeId) -> bool {
    incident.node == *member && incident.service.is_none() && lasts(incident)
}
