//! Tracks the faults of a run and the time of the last disturbance, from which the deadlines of liveness
//! properties are counted.

use super::bounds::{Bounds, suspicion_timeout_max};
use super::met_members::MetMembers;
use crate::latency::Latency;
use crate::scenario::{Act, Network, Scenario};
use crate::sim::Sim;
use rumormill_core::event::{Event, TraceEvent, TraceRecord};
use rumormill_core::{Duration, Instant, LimiterConfig, Tuning};
use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};

/// Longest `forget_us` setting (the time for which stopped members stay listed) for which a simulation is
/// extended to check that those members are removed.
const OBSERVED_RETENTION_MAX: Duration = Duration::from_secs(60);

/// The active faults and the fault history of a run.
#[derive(Debug)]
pub(crate) struct FaultHistory {
    last_disturbed_at: Instant,
    tuning: Tuning,
    network: Network,
    highest_link_limit: u32,
    /// Highest possible frame latency under any network conditions that the simulation has had so far.
    latency_max: Duration,
    /// Whether any fault has made clocks or frame delays unpredictable.
    is_timing_unpredictable: bool,
    /// Largest offset that any node's clock has had from the true time. A node whose clock jumps forward
    /// behaves as if that much time had passed.
    clock_skew_max: Duration,
    /// Whether the only disturbances so far were crashes, leaves and restarts.
    has_only_stops_and_restarts: bool,
    /// Whether the only disturbances so far were crashes, leaves, restarts, partitions and cut paths.
    loses_frames_only_by_cuts: bool,
    paused_nodes: BTreeSet<u32>,
    input_delay_by_node: BTreeMap<u32, Duration>,
    delayed_links: BTreeMap<(u32, u32), Latency>,
    /// The latencies that `Act::ZoneLatency` has set, keyed by the sorted pair of zones.
    latency_by_zones: BTreeMap<(u32, u32), Latency>,
    /// Whether the running nodes ever formed a connected graph, in which two nodes are adjacent if each lists
    /// the other as a member.
    were_members_ever_connected: Cell<bool>,
    met_members: MetMembers,
}

impl FaultHistory {
    pub(crate) fn new(scenario: &Scenario) -> Self {
        let Scenario { tuning, network, .. } = *scenario;
        let links_max = tuning.links_max;
        Self {
            last_disturbed_at: Instant::ZERO,
            tuning,
            network,
            highest_link_limit: links_max,
            latency_max: network.latency.longest(),
            is_timing_unpredictable: network.bandwidth_bytes_per_s > 0,
            clock_skew_max: Duration::ZERO,
            has_only_stops_and_restarts: are_probes_answered_in_time(&tuning, &network),
            loses_frames_only_by_cuts: are_probes_answered_in_time(&tuning, &network),
            paused_nodes: BTreeSet::new(),
            input_delay_by_node: BTreeMap::new(),
            delayed_links: BTreeMap::new(),
            latency_by_zones: BTreeMap::new(),
            were_members_ever_connected: Cell::new(false),
            met_members: MetMembers::default(),
        }
    }

    /// Returns the highest `links_max` setting of the run so far.
    pub(crate) fn highest_link_limit(&self) -> u32 {
        self.highest_link_limit
    }

    pub(crate) fn clock_skew_max(&self) -> Duration {
        self.clock_skew_max
    }

    /// Returns the maximum difference between the expected expiry time of a value and its expiry time on any
    /// node.
    ///
    /// The remaining TTL is transmitted as a duration, so each hop extends it by the transit time. The
    /// difference is unbounded if clocks are inaccurate or frames can be queued.
    pub(crate) fn ttl_expiry_tolerance(&self, nodes: u32) -> Duration {
        if self.is_timing_unpredictable {
            Duration::from_micros(u64::MAX)
        } else {
            self.latency_max * u64::from(nodes) * 2
        }
    }

    /// Returns how long a simulation continues after the cluster has converged, to catch late false
    /// positives. This is long enough to probe a member, suspect it and mark it as down.
    pub(crate) fn observation_time_after_settling(&self, nodes: u32) -> Duration {
        self.tuning.probe_us * 2 + suspicion_timeout_max(&self.tuning, nodes) + self.tuning.interval_us * 4
    }

    /// Returns the maximum number of messages that an idle cluster may send during `span`.
    ///
    /// Per round, this allows a request, a response and two member lists for each partner, the same for one
    /// suspect and one down member, and tree maintenance. The total is doubled to allow for retries.
    pub(crate) fn idle_messages_max(&self, up: u32, span: Duration) -> u64 {
        let rounds = span.as_micros() / self.tuning.interval_us.as_micros() + 2;
        u64::from(up) * rounds * (u64::from(self.tuning.fanout) * 8 + 16)
    }

    /// Returns how long a running member may be wrongly marked as down after the cluster has converged. This
    /// is zero unless the network still loses frames.
    pub(crate) fn allowed_false_positive_duration(&self, nodes: u32) -> Duration {
        if self.network.loss_ppm == 0 {
            Duration::ZERO
        } else {
            self.observation_time_after_settling(nodes) * 2
        }
    }

    /// Returns `true` if, so far, a missing response can only mean that the peer is not running.
    pub(crate) fn has_only_stops_and_restarts(&self) -> bool {
        self.has_only_stops_and_restarts
    }

    /// Returns `true` if, so far, frames were lost or delayed only by partitions and cut paths.
    pub(crate) fn loses_frames_only_by_cuts(&self) -> bool {
        self.loses_frames_only_by_cuts
    }

    /// Returns the time for which stopped members stay listed, or zero if that is too long for a simulation
    /// to wait for their removal.
    pub(crate) fn member_removal_wait(&self) -> Duration {
        let forget = self.tuning.forget_us;
        if forget <= OBSERVED_RETENTION_MAX { forget } else { Duration::ZERO }
    }

    /// Returns how long members that are down or have left stay in the member list.
    pub(crate) fn inactive_member_retention(&self) -> Duration {
        self.tuning.forget_us
    }

    /// Records a scenario action and restarts the convergence deadlines. Every action counts as a
    /// disturbance, including one that ends a fault.
    pub(crate) fn on_act(&mut self, act: &Act, now: Instant) {
        self.last_disturbed_at = self.last_disturbed_at.max(now);
        self.is_timing_unpredictable |= matches!(
            act,
            Act::Pause { .. }
                | Act::Slow { .. }
                | Act::ReadLate { .. }
                | Act::Clock { .. }
                | Act::Drift { .. }
                | Act::DelayLink { .. }
                | Act::Zones { .. }
                | Act::ZoneLatency { .. }
                | Act::Distances { .. }
                | Act::Move { .. }
                | Act::SharedCpu { .. }
        );
        let is_benign = match act {
            Act::Tune(tuning) => are_probes_answered_in_time(tuning, &self.network),
            _ => cannot_cause_false_suspicion(act),
        };
        self.has_only_stops_and_restarts &= is_benign;
        self.loses_frames_only_by_cuts &= is_benign
            || matches!(
                act,
                Act::Partition { .. }
                    | Act::CutZone { .. }
                    | Act::CutLink { .. }
                    | Act::CutOneWay { .. }
                    | Act::Flap { .. }
                    | Act::OutboundOnly { .. }
            );
        match act {
            Act::Tune(tuning) => {
                self.tuning = *tuning;
                self.highest_link_limit = self.highest_link_limit.max(tuning.links_max);
            }
            Act::Network(network) => {
                self.network = *network;
                self.latency_max = self.latency_max.max(network.latency.longest());
                self.is_timing_unpredictable |= network.bandwidth_bytes_per_s > 0;
            }
            Act::Clock { skew_us, .. } => {
                self.clock_skew_max = self.clock_skew_max.max(Duration::from_micros(skew_us.unsigned_abs()));
            }
            Act::Pause { node } => {
                self.paused_nodes.insert(*node);
            }
            Act::Resume { node } | Act::Crash { node } | Act::PowerCut { node } | Act::Halt { node } => {
                self.paused_nodes.remove(node);
            }
            Act::Slow { node, delay_us } => {
                self.input_delay_by_node.insert(*node, *delay_us);
            }
            Act::ReadLate { node, by } => {
                self.input_delay_by_node.insert(*node, by.map_or(Duration::ZERO, |by| by.longest()));
            }
            Act::DelayLink { a, b, latency } => {
                let link = (*a.min(b), *a.max(b));
                match latency {
                    Some(latency) => self.delayed_links.insert(link, *latency),
                    None => self.delayed_links.remove(&link),
                };
            }
            Act::Zones { .. } => self.latency_by_zones.clear(),
            Act::ZoneLatency { a, b, latency } => {
                self.latency_by_zones.insert((*a.min(b), *a.max(b)), *latency);
            }
            Act::Flap { until_us, .. } | Act::Churn { until_us, .. } => {
                self.last_disturbed_at = self.last_disturbed_at.max(Instant::ZERO + *until_us);
            }
            _ => {}
        }
    }

    /// Treats the cluster as disturbed until `at`, so that the convergence deadlines start no earlier.
    pub(crate) fn mark_disturbed_until(&mut self, at: Instant) {
        self.last_disturbed_at = self.last_disturbed_at.max(at);
    }

    /// Returns the network conditions with the latency of the slowest link plus the delay of the slowest
    /// node.
    fn slowest_network(&self) -> Network {
        let links = self
            .delayed_links
            .values()
            .chain(self.latency_by_zones.values())
            .map(|latency| latency.longest());
        let latency_max = links.chain([self.network.latency.longest()]).max().unwrap_or_default();
        let input_delay_max = self.input_delay_by_node.values().copied().max().unwrap_or_default();
        Network { latency: Latency::Fixed(latency_max + input_delay_max), ..self.network }
    }

    /// Records disturbances that have no action of their own, such as the crashes and restarts caused by
    /// churn.
    pub(crate) fn on_trace_record(&mut self, record: &TraceRecord) {
        self.met_members.on_trace_record(record);
        if matches!(
            record.event,
            TraceEvent::Crashed
                | TraceEvent::Started { .. }
                | TraceEvent::Recovered { .. }
                | TraceEvent::Healed
                | TraceEvent::Node(Event::Stopped)
        ) {
            self.last_disturbed_at = self.last_disturbed_at.max(record.at);
        }
    }

    /// Returns the time of the last disturbance and the deadlines that count from it. Returns `None` while a
    /// fault is active, or if convergence is not guaranteed.
    pub(crate) fn convergence_deadlines(&self, sim: &Sim) -> Option<(Instant, Bounds)> {
        if sim.has_cuts() || !self.paused_nodes.is_empty() || !sim.infrastructure_allows_convergence() {
            return None;
        }
        // A rumor can die out before all nodes have it.
        if sim.scenario().interest > 0 {
            return None;
        }
        // No deadline applies if the nodes have never met and cannot find each other. This happens if a seed
        // node stops before it has introduced the joining nodes to each other.
        if !self.were_members_ever_connected.get() {
            self.were_members_ever_connected.set(sim.is_membership_graph_connected());
            if !self.were_members_ever_connected.get() && sim.has_mutually_unknown_groups() {
                return None;
            }
        }
        // The same holds if all running nodes have lost their data, and have not met since.
        if !sim.can_nodes_find_each_other(|node, other| self.met_members.could_remember(node, other)) {
            return None;
        }
        let disturbed = self.last_disturbed_at.since(Instant::ZERO);
        // No deadline applies if nodes may have removed each other from their member lists, because only an
        // operator can reconnect them. This happens if a partition outlasts `forget_us`, or if a node
        // restarts after its peers have removed it and none of its seed nodes is running.
        let is_forgotten = |after: Duration| self.tuning.forget_us < after * 2;
        if (is_forgotten(disturbed) && !self.has_only_stops_and_restarts)
            || (is_forgotten(disturbed + self.clock_skew_max) && sim.has_mutually_unknown_groups())
        {
            return None;
        }
        Some((
            self.last_disturbed_at,
            Bounds::of(&self.tuning, &self.slowest_network(), sim.nodes(), disturbed)?,
        ))
    }
}

/// Returns `true` if every running node responds well within the probe timeout, even if a link must be
/// established first.
fn are_probes_answered_in_time(tuning: &Tuning, network: &Network) -> bool {
    let limiter = tuning.limiter;
    network.loss_ppm == 0
        // If another frame overtakes a handshake, the link fails and both nodes wait before they redial. That
        // wait can exceed the probe timeout.
        && network.reorder_ppm == 0
        && network.bandwidth_bytes_per_s == 0
        && network.latency.longest() * 10 <= tuning.probe_us
        && (limiter == LimiterConfig::Unlimited || limiter == LimiterConfig::default())
}

/// Returns `true` if the action cannot make a running node appear to have failed.
fn cannot_cause_false_suspicion(act: &Act) -> bool {
    match act {
        Act::Set { .. }
        | Act::SetFor { .. }
        | Act::Put { .. }
        | Act::Increment { .. }
        | Act::Add { .. }
        | Act::Remove { .. }
        | Act::Delete { .. }
        | Act::Crash { .. }
        | Act::PowerCut { .. }
        | Act::Halt { .. }
        | Act::Leave { .. }
        | Act::Backup { .. }
        | Act::Restore { .. }
        | Act::Publish { .. }
        | Act::Withdraw { .. }
        | Act::Heal => true,
        Act::Restart { moved, .. } => !moved,
        _ => false,
    }
}
