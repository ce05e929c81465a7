//! Checks that a write reaches every responsive node as a rumor, within a bounded number of hops. The other
//! checkers cannot see a broken broadcast, because anti-entropy hides it.
//!
//! The check applies to the hybrid strategy on a lossless network, as long as the only actions are writes,
//! zones, pauses and `outbound-only`. It tracks a write if no other write is in transit, the member lists have been stable for
//! a few rounds, and all responsive nodes have noticed the paused ones.

use super::{CheckContext, Checker, Property};
use crate::scenario::{Act, Network, Scenario};
use crate::sim::Sim;
use rumormill_core::event::{Event, TraceEvent, TraceRecord};
use rumormill_core::state::StateExtras;
use rumormill_core::{Duration, Instant, LimiterConfig, MessageKind, NodeId, Status, Strategy};
use std::collections::BTreeMap;

/// Maximum time for one hop of a broadcast, as a multiple of the latency. It allows for a dial and a handshake.
const LATENCIES_PER_HOP: u64 = 8;

/// Number of rounds after a membership change within which the nodes have dialled their new neighbours.
const SETTLING_ROUNDS: u64 = 4;

/// Additional time for dialling new neighbours. A link can be evicted only after a second without use.
const EVICTION_DELAY: Duration = Duration::from_secs(2);

pub(super) struct BroadcastChecker {
    /// Whether the settings and all actions so far allow the check.
    is_applicable: bool,
    node_count: u32,
    links_max: u32,
    has_zones: bool,
    gossip_interval: Duration,
    /// The longest latency between two nodes.
    latency_max: Duration,
    /// When a member list last changed, or a message was last delayed or lost.
    last_disturbed_at: Instant,
    /// When a write was last made or received as a rumor.
    last_write_or_rumor_at: Instant,
    /// The hop count of each node that the write under observation has reached. Empty if there is none.
    hops_by_reached_node: BTreeMap<NodeId, u32>,
}

impl BroadcastChecker {
    pub(super) fn new(scenario: &Scenario) -> Self {
        let Scenario { tuning, network, nodes, .. } = *scenario;
        Self {
            is_applicable: tuning.strategy == Strategy::Hybrid
                && [LimiterConfig::Unlimited, LimiterConfig::default()].contains(&tuning.limiter)
                && network == Network { latency: network.latency, ..Network::default() },
            node_count: nodes,
            links_max: tuning.links_max,
            has_zones: false,
            gossip_interval: tuning.interval_us,
            latency_max: network.latency.longest(),
            last_disturbed_at: Instant::ZERO,
            last_write_or_rumor_at: Instant::ZERO,
            hops_by_reached_node: BTreeMap::new(),
        }
    }

    /// Returns the maximum number of hops while `paused` nodes are paused.
    fn allowed_hops(&self, paused: u32) -> u32 {
        let root =
            |fingers| (1_u32..).find(|base| base.saturating_pow(fingers) >= self.node_count).unwrap_or(1);
        // Gateways can take half of the link budget.
        let fingers = (self.links_max / if self.has_zones { 4 } else { 2 }).clamp(2, u32::BITS);
        // More fingers must never give a deeper broadcast than the bound for fewer fingers.
        let bound = (2..=fingers).map(|fingers| fingers * root(fingers)).min().unwrap_or(0);
        // A finger may be an eighth shorter than its ideal offset, and a suspect can merge two subranges.
        bound * 8 / 7 + paused * root(fingers) + u32::from(self.has_zones)
    }

    fn has_broadcast_ended(&self, now: Instant) -> bool {
        now.since(self.last_write_or_rumor_at) > self.latency_max * LATENCIES_PER_HOP
    }

    fn has_topology_settled(&self, now: Instant) -> bool {
        let settling =
            self.gossip_interval * SETTLING_ROUNDS + EVICTION_DELAY + self.latency_max * LATENCIES_PER_HOP;
        now.since(self.last_disturbed_at) >= settling
    }

    fn record_disturbance(&mut self, at: Instant) {
        self.last_disturbed_at = at;
        self.hops_by_reached_node.clear();
    }
}

/// Returns `true` if the responsive nodes have equal member lists, in which they and no others are alive.
fn responsive_nodes_agree_on_members(sim: &Sim) -> bool {
    let mut lists = sim.iter().filter(|node| !node.paused).map(|node| Some(node.engine?.members()));
    let Some(Some(first)) = lists.next() else { return false };
    lists.all(|list| list.is_some_and(|list| list.hash() == first.hash()))
        && sim.iter().all(|node| (first.status(node.id) == Some(Status::Alive)) != node.paused)
}

impl Checker for BroadcastChecker {
    fn property(&self) -> Property {
        Property::Broadcast
    }

    fn on_act(&mut self, act: &Act, context: &CheckContext<'_>) {
        let sim = context.sim;
        let now = context.sim.now();
        self.hops_by_reached_node.clear();
        if let Some((node, _)) = act.write_target() {
            let writer = sim.node(node);
            let is_broadcast = matches!(act, Act::Set { .. })
                && sim.latest().is_some_and(|write| write.at == now)
                && writer.engine.is_some_and(|engine| engine.state().may_tell());
            let is_quiet =
                self.is_applicable && self.has_broadcast_ended(now) && self.has_topology_settled(now);
            if is_broadcast && is_quiet && responsive_nodes_agree_on_members(sim) {
                self.hops_by_reached_node.insert(writer.id.clone(), 0);
            }
            self.last_write_or_rumor_at = now;
            return;
        }
        self.record_disturbance(now);
        match act {
            Act::Pause { .. } | Act::OutboundOnly { .. } => {}
            Act::Zones { sizes, latency } => {
                self.has_zones = true;
                self.latency_max = self.latency_max.max(latency.longest());
                // The gateways of a small zone cannot accept links from all members of a much larger one.
                let rest = self.node_count.saturating_sub(sizes.iter().sum());
                let sizes = || sizes.iter().copied().chain([rest]).filter(|size| *size > 0);
                let are_even = sizes().max() <= sizes().min().map(|size| size * 2);
                self.is_applicable &= are_even || self.node_count <= self.links_max;
            }
            _ => self.is_applicable = false,
        }
    }

    fn on_trace_record(&mut self, record: &TraceRecord) -> Result<(), String> {
        match (&record.event, &record.node) {
            (TraceEvent::Node(Event::Received { from, kind: MessageKind::Rumor, .. }), Some(node)) => {
                self.last_write_or_rumor_at = record.at;
                if let Some(hops) = self.hops_by_reached_node.get(from).copied() {
                    self.hops_by_reached_node.entry(node.clone()).or_insert(hops + 1);
                }
            }
            (
                TraceEvent::Node(
                    Event::Member { .. }
                    | Event::Throttled { .. }
                    | Event::Received { kind: MessageKind::Members, news: true, .. },
                )
                // A rumor is lost if it crosses the closing of an idle link.
                | TraceEvent::Lost { kind: MessageKind::Rumor, .. },
                _,
            ) => self.record_disturbance(record.at),
            _ => {}
        }
        Ok(())
    }

    fn after_trace_batch(&mut self, context: &CheckContext<'_>) -> Result<(), String> {
        if self.hops_by_reached_node.is_empty() || !self.has_broadcast_ended(context.sim.now()) {
            return Ok(());
        }
        let hops = std::mem::take(&mut self.hops_by_reached_node);
        let Some(write) = context.sim.latest() else { return Ok(()) };
        let most = self.allowed_hops(context.sim.iter().filter(|node| node.paused).count() as u32);
        for node in context.sim.iter().filter(|node| !node.paused) {
            // A hub adds a hop for an outbound-only writer, and one for an outbound-only reader.
            let most = most
                + u32::from(context.sim.is_outbound_only(write.node))
                + u32::from(context.sim.is_outbound_only(node.index));
            let outcome = match hops.get(node.id) {
                Some(hops) if *hops <= most => continue,
                Some(hops) => format!("took {hops} hops to reach {}; the limit is {most}", node.id),
                None => format!("did not reach {}", node.id),
            };
            let writer = context.sim.node(write.node).id;
            return Err(format!("the broadcast of '{}' from {writer} {outcome}", write.key));
        }
        Ok(())
    }
}
