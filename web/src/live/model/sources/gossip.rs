//! The state of the Gossip tab: which members it queries, their samples, and the two latest writes. `queries` sends the requests.

use crate::live::model::sources::events::{EventLog, Row};
use crate::live::model::sources::propagation::Propagation;
use crate::live::model::sources::write_route::Measurement;
use rumormill_api::MemberView;
use rumormill_api::demo::DemoKind;
use rumormill_api::sample::Sample;
use rumormill_core::ordered::Map;
use rumormill_core::{NodeId, Status, Strategy};

/// Maximum number of members that are queried in addition to the selected one.
pub const QUERIED_MAX: usize = 24;

/// Time without an update after which the samples are outdated, in milliseconds. A hidden tab is not updated.
const GAP_MAX_MS: u64 = 5_000;

/// Time by which a write may precede the selection of its key and still count as observed, in microseconds. The dialog for a
/// write does both at once.
const SELECTION_US: u64 = 2_000_000;

/// Time for which a member counts as throttled after it has deferred a send, in milliseconds.
const THROTTLED_FOR_MS: u64 = 6_000;

/// The selection that the tab shows.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Focus<'a> {
    /// Without a key, the routes follow the latest write to any key.
    pub key: Option<&'a str>,
    pub member: Option<&'a NodeId>,
    pub shows_routes: bool,
}

/// The connected node's view of the cluster.
#[derive(Debug)]
pub struct Surroundings<'a> {
    /// The members that count towards the size of the cluster.
    pub members: Vec<&'a MemberView>,
    pub demo: Option<DemoKind>,
    pub events: &'a EventLog,
    /// The time on the connected node's clock, in microseconds.
    pub clock_us: u64,
}

/// A member's latest sample.
#[derive(Debug, Clone, PartialEq)]
pub struct Reading {
    pub sample: Sample,
    /// The time at which the number of deferred sends last grew, in milliseconds on the browser's clock.
    deferred_ms: Option<u64>,
}

impl Reading {
    pub fn is_throttled(&self, now_ms: u64) -> bool {
        self.deferred_ms.is_some_and(|at_ms| now_ms < at_ms + THROTTLED_FOR_MS)
    }
}

#[derive(Debug, Clone, Default)]
pub struct GossipState {
    /// The members that are sampled.
    pub members: Vec<NodeId>,
    /// The key whose values are sampled.
    pub key: Option<String>,
    /// The node of which each member's view is sampled: the first that is in doubt, or else the selected one.
    pub subject: Option<NodeId>,
    pub readings: Map<NodeId, Result<Reading, String>>,
    pub latest: Option<Measurement>,
    pub previous: Option<Measurement>,
    /// The key of the latest focus.
    selected_key: Option<String>,
    /// The time from which writes count as observed, in microseconds on the connected node's clock.
    observed_since_us: u64,
    updated_ms: Option<u64>,
}

impl GossipState {
    /// Follows the selection and the writes. Returns `true` if the pending queries no longer apply.
    pub fn update(&mut self, cluster: &Surroundings<'_>, focus: Focus<'_>, now_ms: u64) -> bool {
        let is_resumed = self.updated_ms.replace(now_ms).is_none_or(|at_ms| now_ms > at_ms + GAP_MAX_MS);
        if is_resumed || self.selected_key.as_deref() != focus.key {
            self.selected_key = focus.key.map(str::to_owned);
            self.observed_since_us = cluster.clock_us.saturating_sub(SELECTION_US);
        }
        let has_new_write = focus.shows_routes && self.follow_writes(cluster, focus, now_ms);
        let write =
            if focus.shows_routes { self.latest.as_ref().map(|latest| &latest.propagation) } else { None };
        self.members = queried_members(cluster, write.map(|write| &write.write.writer.node), focus.member);
        self.readings.retain(|member, _| self.members.contains(member));

        let key = focus.key.or(write.map(|write| write.key.as_str()));
        let has_new_key = self.key.as_deref() != key;
        if is_resumed || has_new_key {
            self.key = key.map(str::to_owned);
            self.readings.clear();
        }
        let doubted =
            cluster.members.iter().find(|member| matches!(member.status, Status::Suspect | Status::Down));
        let subject = doubted.map(|member| &member.id).or(focus.member);
        let has_new_subject = self.subject.as_ref() != subject;
        if has_new_subject {
            self.subject = subject.cloned();
            for reading in self.readings.values_mut().flatten() {
                reading.sample.subject_status = None;
            }
        }
        is_resumed || has_new_write || has_new_key || has_new_subject
    }

    /// Discards the samples, because the tab was closed or the connection has ended.
    pub fn interrupt(&mut self) {
        self.updated_ms = None;
        self.members.clear();
        self.readings.clear();
    }

    pub fn on_sample(&mut self, member: NodeId, response: Result<Sample, String>, now_ms: u64) {
        if let Ok(sample) = &response
            && let Some(latest) = &mut self.latest
            && latest.members.contains(&member)
            && !latest.down.contains(&member)
            && let Some(strategies) = &mut latest.strategies
        {
            strategies.or_insert_with(member.clone(), || sample.strategy);
        }
        let reading = response.map(|sample| {
            let deferred_ms = match self.reading(&member) {
                Some(before) if sample.deferred > before.sample.deferred => Some(now_ms),
                Some(before) => before.deferred_ms,
                None => None,
            };
            Reading { sample, deferred_ms }
        });
        self.readings.insert(member, reading);
    }

    pub fn reading(&self, member: &NodeId) -> Option<&Reading> {
        self.readings.get(member)?.as_ref().ok()
    }

    /// Returns the strategy that all responding members use.
    pub fn common_strategy(&self) -> Option<Strategy> {
        let mut strategies = self.readings.values().flatten().map(|reading| reading.sample.strategy);
        let first = strategies.next()?;
        strategies.all(|other| other == first).then_some(first)
    }

    pub fn is_measuring(&self) -> bool {
        self.latest.as_ref().is_some_and(|latest| latest.ended_ms.is_none())
    }

    /// Starts to measure the latest write, unless the one before it still needs the picture. Returns `true` if it has started.
    fn follow_writes(&mut self, cluster: &Surroundings<'_>, focus: Focus<'_>, now_ms: u64) -> bool {
        for measurement in [&mut self.latest, &mut self.previous] {
            measurement
                .take_if(|measurement| focus.key.is_some_and(|key| key != measurement.propagation.key));
        }
        if let Some(latest) = &mut self.latest {
            latest.advance(now_ms);
            // In a demo the visitor makes the writes. Elsewhere, frequent writes would cut every replay short.
            if latest.ended_ms.is_none()
                || (cluster.demo.is_none() && latest.replay_position_ms(now_ms).is_some())
            {
                return false;
            }
        }
        let Some(Row { at_us, subject: key, write: Some(write), .. }) =
            cluster.events.latest_change(focus.key)
        else {
            return false;
        };
        if self.latest.as_ref().is_some_and(|latest| latest.propagation.write == *write) {
            return false;
        }
        let down = cluster.members.iter().filter(|member| member.status == Status::Down);
        self.previous = self.latest.replace(Measurement {
            propagation: Propagation::new(key.clone(), write.clone(), false, now_ms),
            members: queried_members(cluster, Some(&write.writer.node), focus.member),
            down: down.map(|member| member.id.clone()).collect(),
            member_count: cluster.members.len(),
            strategies: (*at_us >= self.observed_since_us).then(Map::new),
            ended_ms: None,
        });
        true
    }
}

/// Returns `true` if the connected node may be able to send a request to `member`. The shop reaches all its machines, even
/// across a split.
pub fn is_reachable(member: &MemberView, demo: Option<DemoKind>) -> bool {
    match demo {
        _ if member.is_self => true,
        Some(DemoKind::Shop) => member.address.is_some() || member.is_outbound_only(),
        _ => member.address.is_some() && member.status != Status::Down,
    }
}

/// Selects the connected node, the writer and the first other members, and adds the selected one.
fn queried_members(
    cluster: &Surroundings<'_>,
    writer: Option<&NodeId>,
    selected: Option<&NodeId>,
) -> Vec<NodeId> {
    let reachable = cluster.members.iter().filter(|member| is_reachable(member, cluster.demo));
    let (essential, others): (Vec<&MemberView>, Vec<&MemberView>) =
        reachable.partition(|member| member.is_self || Some(&member.id) == writer);
    let ranked = essential.into_iter().chain(others).map(|member| &member.id).enumerate();
    ranked
        .filter(|(rank, id)| *rank < QUERIED_MAX || Some(*id) == selected)
        .map(|(_, id)| id.clone())
        .collect()
}
