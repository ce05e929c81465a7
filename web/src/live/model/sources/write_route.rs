//! Measures the route of one write through the queried members, and times its replay.

use crate::live::model::sources::propagation::Propagation;
use rumormill_core::ordered::Map;
use rumormill_core::{NodeId, Strategy};

/// Time after which a route is complete although members still lack the write, in milliseconds.
const MEASURING_MAX_MS: u64 = 12_000;

/// Time after which the replay starts although the measurement has not ended, in milliseconds.
const REPLAY_START_MAX_MS: u64 = 900;

/// Minimum duration of a hop in a replay, in milliseconds. A real hop is too short to see.
pub const HOP_MS: u64 = 650;

/// A write whose arrivals are all earlier than this is replayed in slow motion, in microseconds.
const FAST_MAX_US: u64 = 300_000;

/// The duration to which slow motion stretches a fast write, in milliseconds.
const SLOW_MOTION_MS: u64 = 2_600;

const MIXED_STRATEGIES: &str = "Mixed strategies";

/// One write, and what the members have reported about it.
#[derive(Debug, Clone, PartialEq)]
pub struct Measurement {
    pub propagation: Propagation,
    /// The members that are queried.
    pub members: Vec<NodeId>,
    /// The members that the write cannot reach, because they are down or beyond a split.
    pub unreachable: Vec<NodeId>,
    /// The strategy with which a demo has made the write.
    pub announced_strategy: Option<Strategy>,
    /// The first strategy that each member reported after the write. `None` if the write preceded the observation.
    pub strategies: Option<Map<NodeId, Strategy>>,
    /// The time from which a member used another strategy, in microseconds on that member's clock.
    pub strategy_replaced_us: Option<u64>,
    pub has_ended: bool,
    /// Whether the replay omits the waits of a slow write. An audience has seen them already.
    pub skips_waits: bool,
    /// The writer and the members that have received the write. Each stop follows its parent.
    pub stops: Vec<Stop>,
    pub replay: Option<Replay>,
}

/// A member that has received the write.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Stop {
    pub node: NodeId,
    /// The peer that sent the write, which need not be a stop. `None` for the writer.
    pub sender: Option<NodeId>,
    /// The index of the sender's stop, or of the writer's if the sender has none. `None` for the writer.
    pub parent: Option<usize>,
    /// Whether the write came through members that have not reported it.
    pub is_indirect: bool,
    /// The number of hops from the writer. An indirect stop counts as two.
    pub hops: usize,
    /// The time since the write, in microseconds. It is never less than the parent's, and zero if it is unknown.
    pub delay_us: u64,
}

/// The times at which the stage shows a route, in milliseconds on the browser's clock.
#[derive(Debug, Clone, PartialEq)]
pub struct Replay {
    started_ms: u64,
    /// The real duration that slow motion stretches, in microseconds. `None` in real time.
    pub stretched_us: Option<u64>,
    pub arrivals_ms: Map<NodeId, u64>,
}

impl Replay {
    /// Returns the time of the last arrival that is known so far.
    pub fn end_ms(&self) -> u64 {
        self.arrivals_ms.values().copied().max().unwrap_or(self.started_ms)
    }

    fn offset_ms(&self, delay_us: u64, skips_waits: bool) -> u64 {
        match self.stretched_us {
            Some(stretched_us) if delay_us <= stretched_us => delay_us * SLOW_MOTION_MS / stretched_us.max(1),
            _ if skips_waits => 0,
            _ => (delay_us / 1_000).min(MEASURING_MAX_MS),
        }
    }
}

impl Measurement {
    /// `is_observed` is whether the write was made while the dashboard was watching.
    pub fn new(propagation: Propagation, is_observed: bool) -> Self {
        Self {
            propagation,
            members: Vec::new(),
            unreachable: Vec::new(),
            announced_strategy: None,
            strategies: is_observed.then(Map::new),
            strategy_replaced_us: None,
            has_ended: false,
            skips_waits: false,
            stops: Vec::new(),
            replay: None,
        }
    }

    pub fn writer(&self) -> &NodeId {
        &self.propagation.write.writer.node
    }

    /// Returns the time at which the stage shows the write on `member`, in milliseconds.
    pub fn shown_ms(&self, member: &NodeId) -> Option<u64> {
        match &self.replay {
            Some(replay) => replay.arrivals_ms.get(member).copied(),
            None => (member == self.writer()).then_some(self.propagation.since_ms),
        }
    }

    /// Takes new responses into account. The measurement ends once no further arrival is expected.
    pub fn advance(&mut self, now_ms: u64) {
        let is_awaited = |member: &NodeId| match self.propagation.responses.get(member) {
            None => true,
            Some(Ok(None)) => self.strategies.is_some() && !self.unreachable.contains(member),
            Some(Ok(Some(_)) | Err(_)) => false,
        };
        let age_ms = now_ms.saturating_sub(self.propagation.since_ms);
        self.has_ended |= age_ms >= MEASURING_MAX_MS || !self.members.iter().any(is_awaited);
        self.stops = self.find_stops();
        if self.replay.is_none() && (self.has_ended || age_ms >= REPLAY_START_MAX_MS) {
            self.restart_replay(now_ms);
        }
        self.schedule_new_stops(now_ms);
    }

    pub fn restart_replay(&mut self, now_ms: u64) {
        let longest_us = self.stops.iter().map(|stop| stop.delay_us).max().unwrap_or(0);
        // The first push of random gossip can be early by chance.
        let is_representative = self.has_ended || self.stops.len() * 2 > self.members.len();
        let is_fast = longest_us < FAST_MAX_US && is_representative && self.stops.len() > 1;
        let stretched_us = is_fast.then_some(longest_us);
        self.replay = Some(Replay { started_ms: now_ms, stretched_us, arrivals_ms: Map::new() });
        self.schedule_new_stops(now_ms);
    }

    /// Returns `true` once the measurement has ended, and its replay has been over for `hold_ms`.
    pub fn is_over(&self, hold_ms: u64, now_ms: u64) -> bool {
        self.has_ended && self.replay.as_ref().is_some_and(|replay| now_ms >= replay.end_ms() + hold_ms)
    }

    /// Returns the time until the last known arrival, in microseconds. `None` unless the writer has reported the write.
    pub fn duration_us(&self) -> Option<u64> {
        self.propagation.delay_us(self.writer())?;
        self.stops.iter().map(|stop| stop.delay_us).max()
    }

    /// Returns the greatest error of a comparison of two clocks, in microseconds.
    pub fn error_us(&self) -> u64 {
        self.stops.iter().filter_map(|stop| Some(self.propagation.delay_us(&stop.node)?.1)).max().unwrap_or(0)
    }

    /// Returns the number of queried members that have reported that they lack the write.
    pub fn lacking_count(&self) -> usize {
        let is_lacking = |member: &&NodeId| {
            self.propagation.responses.get(member) == Some(&Ok(None)) && *member != self.writer()
        };
        self.members.iter().filter(is_lacking).count()
    }

    /// Notes the strategy in a member's sample. `at_us` is the time of the sample on that member's clock.
    pub fn note_strategy(&mut self, member: &NodeId, strategy: Strategy, at_us: Option<u64>) {
        let Some(strategies) = &mut self.strategies else { return };
        if self.unreachable.contains(member) {
            return;
        }
        let first = *strategies.or_insert_with(member.clone(), || strategy);
        let written_us = self.propagation.arrival(self.writer()).map(|arrival| arrival.recorded_us);
        if let (Some(at_us), Some(written_us)) = (at_us, written_us)
            && at_us > written_us
            && strategy != self.announced_strategy.unwrap_or(first)
        {
            self.note_replacement(at_us);
        }
    }

    pub fn note_replacement(&mut self, at_us: u64) {
        self.strategy_replaced_us =
            Some(self.strategy_replaced_us.map_or(at_us, |earlier_us| earlier_us.min(at_us)));
    }

    /// Returns `true` if a member has received the write after the strategy was replaced.
    pub fn has_outlasted_strategy(&self) -> bool {
        let mut arrivals = self.stops.iter().filter_map(|stop| self.propagation.arrival(&stop.node));
        self.strategy_replaced_us.is_some_and(|at_us| arrivals.any(|arrival| arrival.recorded_us > at_us))
    }

    /// Returns `None` if the strategy is unknown.
    pub fn strategy_title(&self) -> Option<&'static str> {
        if self.has_outlasted_strategy() {
            return Some(MIXED_STRATEGIES);
        }
        if let Some(strategy) = self.announced_strategy {
            return Some(strategy_title(strategy));
        }
        let mut reported = self.strategies.iter().flat_map(Map::values);
        let first = reported.next()?;
        Some(if reported.all(|other| other == first) { strategy_title(*first) } else { MIXED_STRATEGIES })
    }

    fn find_stops(&self) -> Vec<Stop> {
        let write = &self.propagation;
        let writer = self.writer();
        let sender = |node: &NodeId| write.arrival(node)?.from.as_ref();
        let mut stops = vec![Stop {
            node: writer.clone(),
            sender: None,
            parent: None,
            is_indirect: false,
            hops: 0,
            delay_us: 0,
        }];
        let is_stop =
            |node: &&NodeId| *node != writer && sender(node).is_some() && !write.has_joined_later(node);
        let mut waiting: Vec<&NodeId> = write.responses.keys().filter(is_stop).collect();
        // The sender has the write, so its next response will report it.
        let will_report = |from: &NodeId| {
            let is_silent = matches!(write.responses.get(from), None | Some(Ok(None)));
            !self.has_ended && from != writer && is_silent && self.members.contains(from)
        };
        loop {
            let is_ready = |node: &&NodeId| {
                sender(node).is_none_or(|from| !waiting.contains(&from) && !will_report(from))
            };
            // Members that have restarted can name each other as senders, in which case none is ready.
            let fallback = (self.has_ended && !waiting.is_empty()).then_some(0);
            let Some(position) = waiting.iter().position(is_ready).or(fallback) else { return stops };
            let node = waiting.remove(position);
            let parent = stops.iter().position(|stop| Some(&stop.node) == sender(node));
            let measured_us = write.delay_us(node).map_or(0, |(delay_us, _)| delay_us);
            stops.push(Stop {
                node: node.clone(),
                sender: sender(node).cloned(),
                parent: parent.or(Some(0)),
                is_indirect: parent.is_none(),
                hops: parent.map_or(2, |parent| stops[parent].hops + 1),
                // The error of the clocks can exceed the duration of a hop.
                delay_us: measured_us.max(stops[parent.unwrap_or(0)].delay_us),
            });
        }
    }

    /// Gives each new stop a time in the replay, which follows that of its parent. Earlier stops keep their times.
    fn schedule_new_stops(&mut self, now_ms: u64) {
        let Some(replay) = &mut self.replay else { return };
        for stop in &self.stops {
            if replay.arrivals_ms.contains_key(&stop.node) {
                continue;
            }
            let arrival_ms = match stop.parent {
                None => replay.started_ms,
                Some(parent) => {
                    let parent_ms =
                        replay.arrivals_ms.get(&self.stops[parent].node).copied().unwrap_or(now_ms);
                    let earliest_ms = parent_ms.max(now_ms) + HOP_MS;
                    earliest_ms.max(replay.started_ms + replay.offset_ms(stop.delay_us, self.skips_waits))
                }
            };
            replay.arrivals_ms.insert(stop.node.clone(), arrival_ms);
        }
    }
}

pub fn strategy_title(strategy: Strategy) -> &'static str {
    match strategy {
        Strategy::Random => "Random gossip",
        Strategy::Tree => "Binary tree",
        Strategy::Hybrid => "Hybrid (default)",
        Strategy::Plumtree => "Plumtree",
    }
}
