//! Reconstructs the cluster's state at a point in a recording by applying its records in order.

use crate::protocol::operation::split;
use crate::protocol::paths::{Path, cut_paths};
use crate::protocol::{NodeState, Totals};
use crate::reserved::is_reserved;
use rumormill_api::NOT_CHECKED;
use rumormill_core::event::{Event, TraceEvent};
use rumormill_core::ordered::{Map, Set};
use rumormill_core::store::{Key, Kind};
use rumormill_core::{Health, MessageKind, NodeId, Status, TraceRecord};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

/// Maximum number of (sender, receiver) pairs with blocked traffic that are stored. This is enough for 100
/// nodes that are each blocked from 10,000 peers. The limit bounds memory use: a single trace record can
/// block any number of peers, and each peer adds one pair per direction.
pub(super) const CUTS_MAX: usize = 1_000_000;

/// The largest difference between the clocks of recorded nodes that is tolerated. It is about half a network
/// round trip.
pub(super) const CLOCKS_APART_US: u64 = 50_000;

/// The nodes in a recording, and the properties of the recording that do not depend on the playback position.
#[derive(Debug, Default)]
pub(super) struct Roster {
    /// All nodes that the recording mentions, sorted by name.
    pub(super) names: Vec<NodeId>,
    /// For each node, the times of the first and last trace record of each generation (one run of the node's
    /// process).
    pub(super) generation_spans_us: Vec<Vec<(u64, u64)>>,
    /// For each node, whether it joined the cluster after the recording began. This is set only for
    /// recordings of real nodes.
    pub(super) joins_later: Vec<bool>,
    /// Whether every node has the full member list at the start of the recording.
    pub(super) known: bool,
    /// Whether node starts and crashes are recorded. This is `false` for recordings of real nodes, which
    /// cannot record their own crash.
    pub(super) records_lifecycle: bool,
}

impl Roster {
    pub(super) fn index(&self, id: &NodeId) -> Option<u32> {
        self.names.binary_search(id).ok().map(|index| index as u32)
    }

    /// Returns the time of a node's first record. Nothing is known about it before then.
    pub(super) fn first_us(&self, node: u32) -> Option<u64> {
        Some(self.generation_spans_us[node as usize].first()?.0)
    }

    pub(super) fn has_records(&self, node: u32) -> bool {
        self.first_us(node).is_some()
    }

    /// Returns `true` if the recording contains the events of `node` at the time `at_us`. For a real node,
    /// that is the case only from its first trace record onwards.
    pub(super) fn covers(&self, node: u32, at_us: u64) -> bool {
        if self.records_lifecycle { self.has_records(node) } else { self.is_recorded(node, at_us) }
    }

    /// Returns the number of nodes that have records.
    pub(super) fn recorded_nodes(&self) -> usize {
        self.generation_spans_us.iter().filter(|runs| !runs.is_empty()).count()
    }

    /// Returns `true` if the node's records start at or before `at_us`.
    fn is_recorded(&self, node: u32, at_us: u64) -> bool {
        self.first_us(node).is_some_and(|first_us| first_us <= at_us)
    }
}

#[derive(Clone, Debug)]
pub(super) struct RecordedNode {
    pub(super) state: NodeState,
    pub(super) generation: u64,
    pub(super) rounds: u64,
    pub(super) messages: [u64; 2],
    pub(super) bytes: [u64; 2],
    pub(super) throttled: u64,
    /// The processing delay that was injected on the node, in microseconds.
    pub(super) slow_us: u64,
    /// How far the node's clock is ahead, in microseconds; negative if it is behind.
    pub(super) ahead_us: i64,
    /// The number of open connections from this node to each peer. A peer has two if both nodes dialled each
    /// other.
    pub(super) links: Map<u32, u32>,
    /// For each peer, the time at which the rate limiter last blocked a message to it.
    pub(super) throttled_us: Map<u32, u64>,
    /// For each key on this node, the last change to its value: the time, the kind of value, and the peer
    /// that sent the change, if any.
    pub(super) keys: BTreeMap<Key, (u64, Kind, Option<u32>)>,
    /// The names of the node's instances that are down.
    failing_instances: Set<String>,
    /// The time and the generation of the node's last restart with an empty store.
    pub(super) last_reset: Option<Reset>,
    /// The time of the latest restart, with or without data, or 0.
    pub(super) restarted_us: u64,
    /// Whether the node started with the full member list and has not restarted since.
    pub(super) knows_all: bool,
    /// The membership status that this node last recorded for each member.
    member_statuses: Map<u32, Status>,
    /// The number of members that this node considers active, according to the statuses in `member_statuses`.
    recorded_active: u32,
}

/// A restart with an empty store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Reset {
    pub(super) at_us: u64,
    pub(super) generation: u64,
}

#[derive(Clone, Debug)]
pub(super) struct Cluster {
    roster: Rc<Roster>,
    pub(super) nodes: Vec<RecordedNode>,
    pub(super) groups: Vec<u8>,
    cut_at_us: Option<u64>,
    /// The pairs of sender and receiver between which traffic is blocked.
    blocked_directions: BTreeSet<(u32, u32)>,
    /// The number of node pairs between which traffic is blocked in at least one direction.
    paths_cut: u32,
    omitted_cut_count: u64,
    pub(super) totals: Totals,
    /// The number of delivered messages of the kinds that can carry writes.
    pub(super) payload_delivered: u64,
}

impl Cluster {
    pub(super) fn new(roster: &Rc<Roster>) -> Self {
        let node = |(node, joins_later): (u32, &bool)| RecordedNode {
            state: if *joins_later { NodeState::Absent } else { NodeState::Alive },
            generation: 0,
            rounds: 0,
            messages: [0; 2],
            bytes: [0; 2],
            throttled: 0,
            slow_us: 0,
            ahead_us: 0,
            links: Map::new(),
            throttled_us: Map::new(),
            keys: BTreeMap::new(),
            failing_instances: Set::new(),
            last_reset: None,
            restarted_us: 0,
            knows_all: roster.known && roster.has_records(node),
            member_statuses: Map::new(),
            recorded_active: 0,
        };
        Self {
            nodes: (0..).zip(&roster.joins_later).map(node).collect(),
            roster: Rc::clone(roster),
            groups: Vec::new(),
            cut_at_us: None,
            blocked_directions: BTreeSet::new(),
            paths_cut: 0,
            omitted_cut_count: 0,
            totals: Totals::default(),
            payload_delivered: 0,
        }
    }

    /// Returns the membership status that node `who` has for node `of`, if it is known from the recording.
    pub(super) fn member_status(&self, who: u32, of: u32) -> Option<Status> {
        let node = &self.nodes[who as usize];
        // A node considers itself alive by default, because the first node of a cluster records no event for
        // its own join.
        node.member_statuses
            .get(&of)
            .copied()
            .or_else(|| (node.knows_all || who == of).then_some(Status::Alive))
    }

    /// Returns the number of members that node `who` considers active.
    pub(super) fn active(&self, who: u32) -> u32 {
        let node = &self.nodes[who as usize];
        let unknown = if node.knows_all {
            self.nodes.len() - node.member_statuses.len()
        } else {
            usize::from(!node.member_statuses.contains_key(&who))
        };
        node.recorded_active + unknown as u32
    }

    /// Returns, for each node, how many running nodes are recorded as suspecting it.
    pub(super) fn suspicion_counts(&self) -> Vec<u32> {
        let mut by = vec![0; self.nodes.len()];
        let up = self.nodes.iter().filter(|node| node.state.is_up());
        for (of, _) in
            up.flat_map(|node| &node.member_statuses).filter(|(_, status)| **status == Status::Suspect)
        {
            by[*of as usize] += 1;
        }
        by
    }

    /// Returns an estimate of this state's memory use, as a number of stored items of a few tens of bytes
    /// each.
    pub(super) fn weight(&self) -> usize {
        let of = |node: &RecordedNode| {
            4 + node.links.len() + node.throttled_us.len() + node.keys.len() + node.member_statuses.len()
        };
        self.nodes.iter().map(of).sum::<usize>() + self.blocked_directions.len()
    }

    /// Returns the number of (sender, receiver) pairs with blocked traffic that were not stored because the
    /// limit `CUTS_MAX` was reached.
    pub(super) fn omitted_cut_count(&self) -> u64 {
        self.omitted_cut_count
    }

    fn cut(&mut self, from: u32, to: u32) {
        if self.blocked_directions.len() < CUTS_MAX {
            if self.blocked_directions.insert((from, to)) && !self.blocked_directions.contains(&(to, from)) {
                self.paths_cut += 1;
            }
        } else if !self.blocked_directions.contains(&(from, to)) {
            self.omitted_cut_count += 1;
        }
    }

    fn restore_path(&mut self, a: u32, b: u32) {
        let cut = [(a, b), (b, a)].map(|transfer| self.blocked_directions.remove(&transfer));
        self.paths_cut -= u32::from(cut != [false, false]);
    }

    /// Returns the running nodes that have an instance that is down.
    pub(super) fn nodes_with_failing_service(&self) -> Vec<u32> {
        let failing = (0..)
            .zip(&self.nodes)
            .filter(|(_, node)| node.state.is_up() && !node.failing_instances.is_empty());
        failing.map(|(index, _)| index).collect()
    }

    pub(super) fn is_parted(&self) -> bool {
        !self.groups.is_empty()
    }

    /// Returns the number of node pairs whose traffic is blocked individually, not counting a network
    /// partition.
    pub(super) fn paths_cut(&self) -> u32 {
        self.paths_cut
    }

    pub(super) fn paths(&self) -> impl Iterator<Item = Path> {
        cut_paths(self.blocked_directions.iter().copied(), |from, to| {
            self.blocked_directions.contains(&(from, to))
        })
    }

    /// Returns the nodes that `node` cannot send to because of a fault on the link between the two. Network
    /// partitions are not considered.
    pub(super) fn cut_from(&self, node: u32) -> impl Iterator<Item = u32> {
        self.blocked_directions.range((node, 0)..=(node, u32::MAX)).map(|(_, to)| *to)
    }

    /// Returns the nodes that cannot send to `node` because of a fault on the link between the two. Network
    /// partitions are not considered.
    pub(super) fn cut_to(&self, node: u32) -> impl Iterator<Item = u32> {
        (0..self.nodes.len() as u32).filter(move |from| self.blocked_directions.contains(&(*from, node)))
    }

    /// Returns `true` if messages from `from` to `to` are blocked.
    pub(super) fn blocks(&self, from: u32, to: u32) -> bool {
        let group = |node: u32| self.groups.get(node as usize);
        group(from) != group(to) || self.blocked_directions.contains(&(from, to))
    }

    pub(super) fn up(&self) -> u32 {
        self.nodes.iter().filter(|node| node.state.is_up()).count() as u32
    }

    /// Updates the cluster state with the next trace record.
    pub(super) fn apply(&mut self, record: &TraceRecord) {
        self.totals.events += 1;
        let at_us = record.at.as_micros();
        let node = record.node.as_ref().and_then(|id| self.roster.index(id));
        let Some(node) = node else { return self.apply_to_network(&record.event, at_us) };
        let now = &mut self.nodes[node as usize];
        if !self.roster.records_lifecycle && matches!(now.state, NodeState::Down | NodeState::Absent) {
            now.state = NodeState::Alive;
        }
        match &record.event {
            TraceEvent::Node(event) => self.apply_of_node(node, event, at_us),
            TraceEvent::Started { generation } => {
                let again = now.generation > 0 || (self.roster.records_lifecycle && generation.0 > 1);
                now.state = NodeState::Alive;
                now.generation = generation.0;
                if again {
                    now.restarted_us = at_us;
                    now.last_reset = Some(Reset { at_us, generation: generation.0 });
                    self.reset_node(node, false);
                }
            }
            TraceEvent::Recovered { generation } => {
                now.restarted_us = at_us;
                now.state = NodeState::Alive;
                now.generation = generation.0;
                self.reset_node(node, true);
            }
            TraceEvent::Crashed => {
                now.state = NodeState::Down;
                now.links.clear();
            }
            TraceEvent::Paused => now.state = NodeState::Paused,
            TraceEvent::Resumed => now.state = NodeState::Alive,
            TraceEvent::Lost { .. } => self.totals.lost += 1,
            TraceEvent::Cut(others) => {
                let others: Vec<u32> = others.iter().filter_map(|id| self.roster.index(id)).collect();
                for other in others {
                    self.cut(node, other);
                    self.cut(other, node);
                }
            }
            TraceEvent::CutOneWay(to) => {
                if let Some(to) = self.roster.index(to) {
                    self.cut(node, to);
                }
            }
            TraceEvent::Mended(to) => {
                if let Some(to) = self.roster.index(to) {
                    self.restore_path(node, to);
                }
            }
            TraceEvent::Healed => self.heal(),
            TraceEvent::Slowed { delay_us } => now.slow_us = delay_us.as_micros(),
            TraceEvent::ClockSet { ahead_us, .. } => now.ahead_us = *ahead_us,
            _ => {}
        }
    }

    fn apply_to_network(&mut self, event: &TraceEvent, at_us: u64) {
        match event {
            TraceEvent::Cut(part) => {
                // A network partition produces one record per group of nodes, all with the same timestamp. A
                // different timestamp therefore starts a new partition.
                if self.cut_at_us != Some(at_us) {
                    self.cut_at_us = Some(at_us);
                    self.groups = Vec::new();
                }
                let part: Vec<u32> = part.iter().filter_map(|id| self.roster.index(id)).collect();
                if let Ok(groups) = split(&self.groups, self.nodes.len() as u32, &part) {
                    self.groups = groups;
                }
            }
            TraceEvent::Healed => self.heal(),
            _ => {}
        }
    }

    fn heal(&mut self) {
        self.groups.clear();
        self.blocked_directions.clear();
        self.paths_cut = 0;
        self.cut_at_us = None;
    }

    /// Resets the state of a restarted node. The node keeps its keys only if `with_data` is set.
    fn reset_node(&mut self, node: u32, with_data: bool) {
        let now = &mut self.nodes[node as usize];
        now.knows_all = false;
        now.failing_instances = Set::new();
        now.rounds = 0;
        now.throttled = 0;
        now.messages = [0; 2];
        now.bytes = [0; 2];
        now.links.clear();
        now.throttled_us.clear();
        now.member_statuses.clear();
        now.recorded_active = 0;
        if !with_data {
            now.keys.clear();
        }
    }

    fn apply_of_node(&mut self, node: u32, event: &Event, at_us: u64) {
        let now = &mut self.nodes[node as usize];
        match event {
            Event::Round { .. } => now.rounds += 1,
            Event::Sent { kind, bytes, .. } => {
                now.messages[0] += 1;
                now.bytes[0] += u64::from(*bytes);
                self.totals.messages += 1;
                self.totals.payload += u64::from(kind.is_payload());
                self.totals.bytes += u64::from(*bytes);
            }
            Event::Received { from, kind, bytes, .. } => {
                // Receiving a message proves that the two nodes are connected, so count one connection if
                // none is known. A connection can be unknown because it was opened before the recording
                // began, or because the record of a failed dial was mistaken for the closing of this
                // connection.
                if *kind != MessageKind::Hello
                    && let Some(from) = self.roster.index(from)
                {
                    now.links.or_insert_with(from, || 1);
                }
                self.payload_delivered += u64::from(kind.is_payload());
                now.messages[1] += 1;
                now.bytes[1] += u64::from(*bytes);
            }
            Event::Throttled { to, .. } => {
                now.throttled += 1;
                now.throttled_us.extend(self.roster.index(to).map(|to| (to, at_us)));
                self.totals.throttled += 1;
            }
            Event::LinkUp { peer, .. } => {
                if let Some(peer) = self.roster.index(peer) {
                    *now.links.or_default(peer) += 1;
                }
            }
            Event::LinkDown { peer, .. } => {
                if let Some(peer) = peer.as_ref().and_then(|peer| self.roster.index(peer))
                    && let Some(count @ 2..) = now.links.remove(&peer)
                {
                    now.links.insert(peer, count - 1);
                }
            }
            Event::Member { id, status, .. } => {
                if let Some(of) = self.roster.index(id) {
                    self.set_status(node, of, *status, at_us);
                }
            }
            Event::Changed { key, .. } if is_reserved(key.as_str()) => {}
            Event::Changed { key, kind, from } => {
                let from = from.as_ref().and_then(|from| self.roster.index(from));
                now.keys.insert(key.clone(), (at_us, *kind, from));
            }
            Event::Stopped => {
                now.state = NodeState::Left;
                now.links.clear();
            }
            Event::Service { node: host, name, health, reason } => {
                let is_failing = *health == Some(Health::Down) && **reason != *NOT_CHECKED;
                self.set_instance_health(node, host, name.to_string(), is_failing);
            }
            _ => {}
        }
    }

    fn set_instance_health(&mut self, reporter: u32, host: &NodeId, name: String, is_failing: bool) {
        let Some(host) = self.roster.index(host) else { return };
        // A peer reports the instances of a node that it cannot reach as down, which says nothing about the service.
        let is_unreachable = self.member_status(reporter, host).is_some_and(|status| !status.is_active());
        if reporter != host && (self.roster.has_records(host) || is_unreachable) {
            return;
        }
        let failing = &mut self.nodes[host as usize].failing_instances;
        if is_failing {
            failing.insert(name);
        } else {
            failing.remove(&name);
        }
    }

    fn set_status(&mut self, who: u32, of: u32, status: Status, at_us: u64) {
        let node = &mut self.nodes[who as usize];
        let before = node.member_statuses.insert(of, status);
        node.recorded_active += u32::from(status.is_active());
        node.recorded_active -= u32::from(before.is_some_and(|before| before.is_active()));
        // Decide whether the node `of` has crashed or is only partitioned. It has not crashed if another
        // running node still considers it alive. Paused nodes are ignored, because their view is stale. A
        // node is assumed to be paused if the observer `who` suspects it, but it does not suspect `who` in
        // return.
        let misses = |who: u32, of: u32| {
            self.nodes[who as usize].member_statuses.get(&of).is_some_and(|status| *status != Status::Alive)
        };
        let holds_alive = |other: u32| {
            other != of
                && self.nodes[other as usize].state.is_up()
                && self.nodes[other as usize].member_statuses.get(&of) == Some(&Status::Alive)
                && (misses(other, who) || !misses(who, other))
        };
        let would_fall = status == Status::Down && self.nodes[of as usize].state != NodeState::Down;
        if would_fall && !self.roster.records_lifecycle && (0..self.nodes.len() as u32).any(holds_alive) {
            return;
        }
        // Real nodes cannot record their own crash, so a crash is inferred when other nodes mark the node as
        // down.
        let state = &mut self.nodes[of as usize].state;
        // If the node has later trace records without a restart in between, it did not crash. It was only
        // partitioned or paused.
        let goes_on = || {
            self.roster.generation_spans_us[of as usize]
                .iter()
                .any(|(from_us, to_us)| (*from_us..*to_us).contains(&at_us))
        };
        if !self.roster.records_lifecycle
            && status == Status::Down
            && *state == NodeState::Alive
            && !goes_on()
        {
            *state = NodeState::Down;
        }
        if !self.roster.covers(of, at_us) {
            *state = match status {
                Status::Alive | Status::Suspect => NodeState::Alive,
                Status::Joining => NodeState::Joining,
                Status::Down => NodeState::Down,
                Status::Leaving | Status::Left => NodeState::Left,
            };
        }
    }
}
