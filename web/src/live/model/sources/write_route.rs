//! Measures the route of one write through the members that the Gossip tab queries, and times its replay.

use crate::format::{counted, group};
use crate::live::model::sources::propagation::Propagation;
use rumormill_core::ordered::Map;
use rumormill_core::{NodeId, Strategy};

/// Time after which a route is shown although members still lack the write, in milliseconds.
const MEASURING_MAX_MS: u64 = 10_000;

/// Time that a replay adds to each hop, in milliseconds. A real hop is too short to see.
pub const HOP_MS: u64 = 400;

/// One write, and what the members have reported about it.
#[derive(Debug, Clone, PartialEq)]
pub struct Measurement {
    pub propagation: Propagation,
    /// The members that are queried.
    pub members: Vec<NodeId>,
    /// The members that were down at the start.
    pub down: Vec<NodeId>,
    /// The number of members, including those that are not queried.
    pub member_count: usize,
    /// The first strategy that each member reported after the write. `None` if the write preceded the observation.
    pub strategies: Option<Map<NodeId, Strategy>>,
    /// The time at which the measurement ended and its replay began, in milliseconds on the browser's clock.
    pub ended_ms: Option<u64>,
}

/// A member that has received the write.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Stop {
    pub node: NodeId,
    /// The index of the sender's stop, or of the writer's if the sender has none. `None` for the writer.
    pub parent: Option<usize>,
    /// Whether the write came through members that have not reported it.
    pub is_indirect: bool,
    /// The number of hops from the writer. An indirect stop counts as two.
    pub hops: usize,
    /// The time since the write, in microseconds. It is zero if the writer has not responded.
    pub delay_us: u64,
}

impl Stop {
    /// Returns the time at which the replay reaches this stop, in milliseconds from its start.
    pub fn replay_ms(&self) -> u64 {
        (self.delay_us / 1_000).min(MEASURING_MAX_MS) + self.hops as u64 * HOP_MS
    }
}

impl Measurement {
    /// Ends the measurement once no further arrival is expected.
    pub fn advance(&mut self, now_ms: u64) {
        let is_awaited = |member: &NodeId| match self.propagation.responses.get(member) {
            None => true,
            Some(Ok(None)) => self.strategies.is_some() && !self.down.contains(member),
            Some(Ok(Some(_)) | Err(_)) => false,
        };
        if now_ms >= self.propagation.since_ms + MEASURING_MAX_MS || !self.members.iter().any(is_awaited) {
            self.ended_ms.get_or_insert(now_ms);
        }
    }

    /// Returns the position of the replay in milliseconds, or `None` if it is not playing.
    pub fn replay_position_ms(&self, now_ms: u64) -> Option<u64> {
        let position_ms = now_ms.saturating_sub(self.ended_ms?);
        self.stops().iter().any(|stop| position_ms < stop.replay_ms()).then_some(position_ms)
    }

    /// Returns the writer and the members that have received the write. Each stop follows its parent.
    pub fn stops(&self) -> Vec<Stop> {
        let write = &self.propagation;
        let writer = &write.write.writer.node;
        let sender = |node: &NodeId| write.arrival(node)?.from.as_ref();
        let mut stops =
            vec![Stop { node: writer.clone(), parent: None, is_indirect: false, hops: 0, delay_us: 0 }];
        let mut waiting: Vec<&NodeId> =
            self.members.iter().filter(|node| *node != writer && write.arrival(node).is_some()).collect();
        while !waiting.is_empty() {
            // Members that have restarted can name each other as senders, in which case none is ready.
            let ready =
                waiting.iter().position(|node| sender(node).is_none_or(|from| !waiting.contains(&from)));
            let node = waiting.remove(ready.unwrap_or(0));
            let parent = stops.iter().position(|stop| Some(&stop.node) == sender(node));
            stops.push(Stop {
                node: node.clone(),
                parent: parent.or(Some(0)),
                is_indirect: parent.is_none(),
                hops: parent.map_or(2, |parent| stops[parent].hops + 1),
                delay_us: write.delay_us(node).map_or(0, |(delay_us, _)| delay_us),
            });
        }
        stops
    }

    /// Returns the time until the last known arrival, in microseconds. `None` unless the writer has responded.
    pub fn duration_us(&self) -> Option<u64> {
        self.members.iter().filter_map(|member| Some(self.propagation.delay_us(member)?.0)).max()
    }

    /// Returns the greatest error of a comparison of two clocks, in microseconds.
    pub fn error_us(&self) -> u64 {
        self.members.iter().filter_map(|member| Some(self.propagation.delay_us(member)?.1)).max().unwrap_or(0)
    }

    pub fn strategy_title(&self) -> &'static str {
        let mut reported = self.strategies.iter().flat_map(Map::values);
        match reported.next() {
            None => "Strategy unknown",
            Some(first) if reported.all(|other| other == first) => strategy_title(*first),
            Some(_) => "Mixed strategies",
        }
    }

    pub fn time_text(&self) -> String {
        match self.duration_us() {
            _ if self.ended_ms.is_none() => "measuring…".to_owned(),
            _ if self.stops().len() == 1 => "no receiver".to_owned(),
            None => "time unknown".to_owned(),
            Some(duration_us) if self.error_us() == 0 => format!("{} ms", milliseconds(duration_us)),
            Some(duration_us) => format!(
                "{} ± {} ms",
                milliseconds(duration_us),
                milliseconds(self.error_us().next_multiple_of(100))
            ),
        }
    }

    /// Describes how far the write has come.
    pub fn reach_text(&self) -> String {
        let stops = self.stops();
        let is_lacking = |member: &&NodeId| {
            self.propagation.responses.get(member) == Some(&Ok(None)) && **member != stops[0].node
        };
        let lacking = self.members.iter().filter(is_lacking).count();
        let known = stops.len() + lacking;
        let unknown = self.member_count.saturating_sub(known);
        let hops = counted(stops.iter().map(|stop| stop.hops).max().unwrap_or(0), "hop", "hops");
        let bound = if stops.iter().any(|stop| stop.is_indirect) { "at least " } else { "" };
        let reached = stops.len();
        if unknown > 0 {
            return format!(
                "Reached {reached} of {} in {bound}{hops}; {unknown} unknown",
                counted(known, "checked node", "checked nodes")
            );
        }
        format!("Reached {reached} of {} in {bound}{hops}", counted(known, "node", "nodes"))
    }
}

/// Formats a time as a number of milliseconds. Two results are easier to compare in one unit.
pub fn milliseconds(us: u64) -> String {
    if us < 10_000 { format!("{:.1}", us as f64 / 1e3) } else { group(us.div_ceil(1_000)) }
}

pub fn strategy_title(strategy: Strategy) -> &'static str {
    match strategy {
        Strategy::Random => "Random gossip",
        Strategy::Tree => "Tree",
        Strategy::Hybrid => "Hybrid (default)",
        Strategy::Plumtree => "Plumtree",
    }
}
