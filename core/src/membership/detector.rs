//! The failure detector, after SWIM (Das, Gupta and Motivala 2002).
//!
//! A probed member must respond within a timeout. If the response is late, other members are asked to probe
//! it indirectly. A member that responds to no probe is suspected, and is marked as down unless it refutes
//! the suspicion in time. The detector only tracks state and returns the next steps; the engine sends the
//! messages.
//!
//! Two mechanisms reduce false positives:
//!
//! - **The timeout adapts to each member.** It grows with the member's response time and doubles whenever the
//!   member refutes a suspicion, similar to TCP's retransmission timeout (RFC 6298).
//! - **A node accounts for its own health.** A node that receives no responses is probably the slow one, so
//!   it waits longer (Lifeguard; Dadgar et al. 2018, §4.1). So does a node that is overloaded (`load`).

use super::load::SchedulerLoad;
use super::suspicion::Suspicions;
use crate::config::Tuning;
use crate::id::NodeId;
use crate::ordered::{Map, Set};
use crate::time::{Duration, Instant};
use alloc::vec::Vec;

pub use super::suspicion::Suspicion;

/// Number of times a probe is sent within its timeout, so that random packet loss does not cause a suspicion.
const PROBE_ATTEMPTS: u64 = 4;

/// Maximum per-member probe timeout, as a multiple of `probe_us`. With the defaults, a member that only a few
/// nodes can reach is suspected about once a minute.
const TIMEOUT_FACTOR_MAX: u64 = 64;

/// Ratio of the probe timeout to the measured response time.
const SPARE: u64 = 3;

/// Ratio of an overloaded node's probe period to its scheduling delay. A probe that needs a new link waits for the
/// scheduler at both ends in each of its five round trips.
const DELAYS_PER_PROBE: u64 = 16;

/// Maximum number of concurrent indirect probes that a node performs, and maximum number of requesters for
/// each. Both limits are far above what normally arrives within one probe timeout.
const RELAYS_MAX: usize = 64;

/// Time after a period of isolation during which a node may have outdated member records, or may learn that
/// another node has taken its name. It is a few rounds, which is enough to reach an up-to-date peer.
pub(super) const RETURNING: Duration = Duration::from_secs(10);

/// An action that the engine must perform.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum DetectorAction {
    /// Resend the probe.
    Ask(NodeId),
    /// Request indirect probes, and report their number with [`Detector::set_indirect_probe_count`].
    Help(NodeId),
    /// Suspect the member.
    Suspect(NodeId),
    /// The suspicion has timed out without a refutation.
    Down(NodeId),
    /// Notify the requester of an indirect probe that the target has not responded.
    Nack { target: NodeId, requester: NodeId },
}

/// A probe that is waiting for a response.
#[derive(Debug, Clone, Copy)]
struct Probe {
    started_at: Instant,
    resend_at: Instant,
    /// Since when this node has been unable to send the probe. That time does not count towards the timeout.
    send_blocked_since: Option<Instant>,
    /// The number of indirect probes requested, or `None` if that step has not been reached.
    indirect_probe_count: Option<u8>,
    /// The number of relays that reported no response.
    nack_count: u8,
    /// Whether the probe tests one link of an outbound-only node.
    is_direct_only: bool,
    /// Whether the probe has timed out. It is kept because a late response still measures the response time.
    has_timed_out: bool,
}

impl Probe {
    /// Returns how long the member has had to respond.
    fn time_waited(&self, now: Instant) -> Duration {
        self.send_blocked_since.unwrap_or(now).since(self.started_at)
    }
}

/// An indirect probe that this node performs for other nodes.
#[derive(Debug, Clone)]
struct RelayedProbe {
    requesters: Set<NodeId>,
    /// When to send a negative acknowledgement, or `None` once it has been sent.
    nack_at: Option<Instant>,
    expires_at: Instant,
}

/// The state of the failure detector.
#[derive(Debug, Clone, Default)]
pub(crate) struct Detector {
    pending_probes: Map<NodeId, Probe>,
    /// Moving average of recent response times.
    mean_round_trip: Duration,
    /// The recent delay of this node's timers. The node processes responses with the same delay.
    timer_lag: Duration,
    pub(crate) load: SchedulerLoad,
    /// Probe timeouts of the members that have a longer one than the default.
    probe_timeouts: Map<NodeId, Duration>,
    relayed_probes: Map<NodeId, RelayedProbe>,
    /// Members that are alive but did not respond to this node's last direct probe, each with the relay that
    /// reached it, if any.
    indirect_only_members: Map<NodeId, Option<NodeId>>,
    pub(crate) suspicions: Suspicions,
    /// Lifeguard's local health multiplier minus one. 0 means healthy.
    local_health_penalty: u8,
    /// When this node last received a message after a period of isolation.
    isolation_ended_at: Option<Instant>,
    /// When this node last received any message, and whether it has since attributed failed probes to its own
    /// health.
    last_message_at: Instant,
    suspects_own_network: bool,
    /// How long this node receives nothing while it is idle and connected. Zero unless its link is metered.
    pub(crate) expected_silence: Duration,
}

impl Detector {
    /// Records that the member is being probed. Resumes the timeout if it was paused.
    pub(crate) fn on_probe_sent(&mut self, id: &NodeId, tuning: &Tuning, now: Instant) {
        if let Some(probe) = self.pending_probes.get_mut(id) {
            if let Some(at) = probe.send_blocked_since.take() {
                probe.started_at = probe.started_at + now.since(at);
            }
            return;
        }
        let resend_at = now + self.resend_interval(id, tuning);
        let probe = Probe {
            started_at: now,
            resend_at,
            send_blocked_since: None,
            indirect_probe_count: None,
            nack_count: 0,
            is_direct_only: false,
            has_timed_out: false,
        };
        self.pending_probes.insert(id.clone(), probe);
    }

    /// Restarts the member's pending probe and its suspicion.
    pub(crate) fn restart_timers(&mut self, id: &NodeId, tuning: &Tuning, now: Instant) {
        self.suspicions.restart(id, now);
        if self.pending_probes.get(id).is_some_and(|probe| !probe.has_timed_out) {
            self.pending_probes.remove(id);
            self.on_probe_sent(id, tuning, now);
        }
    }

    /// Pauses the probe's timeout because this node is currently unable to send it.
    pub(crate) fn on_probe_blocked(&mut self, id: &NodeId, now: Instant) {
        if let Some(probe) = self.pending_probes.get_mut(id) {
            probe.send_blocked_since.get_or_insert(now);
        }
    }

    /// Records a message from the member, which resolves its probe. Returns the nodes that requested an
    /// indirect probe of it.
    pub(crate) fn on_message(&mut self, id: &NodeId, tuning: &Tuning, now: Instant) -> Set<NodeId> {
        if self.may_be_marked_down_by_peers(tuning, now) {
            self.isolation_ended_at = Some(now);
        }
        self.last_message_at = now;
        self.suspects_own_network = false;
        self.indirect_only_members.remove(id);
        if let Some(probe) = self.pending_probes.remove(id) {
            self.local_health_penalty =
                self.local_health_penalty.saturating_sub(u8::from(probe.indirect_probe_count.is_none()));
            let took = probe.time_waited(now);
            self.mean_round_trip = (self.mean_round_trip * 7 + took) / 8;
            // The probe timeout shrinks slowly, because one fast response does not show that the member
            // has recovered.
            let before = self.probe_timeouts.remove(id).unwrap_or_default().as_micros();
            let probe_timeouts = (took * SPARE).max(Duration::from_micros(before / 8 * 7));
            if probe_timeouts > tuning.probe_us {
                self.probe_timeouts
                    .insert(id.clone(), probe_timeouts.min(tuning.probe_us * TIMEOUT_FACTOR_MAX));
            }
        }
        self.relayed_probes.remove(id).map(|relay| relay.requesters).unwrap_or_default()
    }

    /// Returns `true` if this node is isolated or was until recently. Another node may then have replaced it.
    pub(crate) fn was_recently_isolated(&self, tuning: &Tuning, now: Instant) -> bool {
        let has_just_returned = self.isolation_ended_at.is_some_and(|at| now.since(at) < RETURNING);
        has_just_returned || self.may_be_marked_down_by_peers(tuning, now)
    }

    /// Returns `true` if this node has received nothing for so long that other nodes may have marked it as
    /// down.
    pub(crate) fn may_be_marked_down_by_peers(&self, tuning: &Tuning, now: Instant) -> bool {
        // This is the shortest duration of a suspicion.
        self.last_message_at > Instant::ZERO
            && now.since(self.last_message_at) >= self.expected_silence + tuning.probe_us * 4
    }

    /// Records that an indirect probe through `helper` succeeded.
    pub(crate) fn on_indirect_ack(&mut self, id: &NodeId, helper: &NodeId) {
        if self.pending_probes.remove(id).is_some() {
            self.indirect_only_members.insert(id.clone(), Some(helper.clone()));
        }
    }

    /// Returns `true` if the member did not respond to this node's last direct probe. It is then neither used
    /// as a relay nor probed for other nodes.
    pub(crate) fn has_failed_direct_probe(&self, id: &NodeId) -> bool {
        self.indirect_only_members.contains_key(id) || self.has_probe_timed_out(id)
    }

    /// Returns `true` if the member's probe timed out and no response has arrived since.
    pub(crate) fn has_probe_timed_out(&self, id: &NodeId) -> bool {
        self.pending_probes.get(id).is_some_and(|probe| probe.has_timed_out)
    }

    /// Returns `true` if the member has an extended probe timeout.
    pub(super) fn has_extended_timeout(&self, id: &NodeId) -> bool {
        self.probe_timeouts.contains_key(id)
    }

    /// Returns the relay that reached the member when this node could not.
    pub(crate) fn last_successful_relay(&self, target: &NodeId) -> Option<&NodeId> {
        self.indirect_only_members.get(target)?.as_ref()
    }

    /// Records that the member refuted a suspicion, and doubles its probe timeout.
    pub(crate) fn on_refuted(&mut self, id: &NodeId, tuning: &Tuning) {
        if self.pending_probes.remove(id).is_some() {
            self.indirect_only_members.or_insert_with(id.clone(), || None);
        }
        let least = tuning.probe_us * 2;
        let most = tuning.probe_us * TIMEOUT_FACTOR_MAX;
        let probe_timeouts = self.probe_timeouts.or_insert_with(id.clone(), || tuning.probe_us);
        *probe_timeouts = (*probe_timeouts * 2).max(least).min(most);
    }

    /// Discards the state of a member that is no longer active.
    pub(crate) fn on_member_inactive(&mut self, id: &NodeId) {
        self.pending_probes.remove(id);
        self.probe_timeouts.remove(id);
        self.indirect_only_members.remove(id);
    }

    /// Records the number of indirect probes that were requested.
    pub(crate) fn set_indirect_probe_count(&mut self, id: &NodeId, indirect_probes: u8) {
        if let Some(probe) = self.pending_probes.get_mut(id) {
            probe.indirect_probe_count = Some(indirect_probes);
        }
    }

    /// Records that no indirect probe is possible, so that a failure of the probe says nothing about this node's health.
    pub(crate) fn skip_indirect_probes(&mut self, id: &NodeId) {
        if let Some(probe) = self.pending_probes.get_mut(id) {
            probe.indirect_probe_count = Some(0);
            probe.is_direct_only = true;
        }
    }

    /// Records that a relay received no response either.
    pub(crate) fn on_nack(&mut self, id: &NodeId) {
        if let Some(probe) = self.pending_probes.get_mut(id) {
            probe.nack_count =
                probe.nack_count.saturating_add(1).min(probe.indirect_probe_count.unwrap_or_default());
        }
    }

    /// Starts an indirect probe of `target` for `requester`. Returns `false` if there are too many already.
    pub(crate) fn start_relayed_probe(
        &mut self,
        target: &NodeId,
        requester: &NodeId,
        tuning: &Tuning,
        now: Instant,
    ) -> bool {
        let nack_at = now + self.resend_interval(target, tuning);
        let until = now + self.probe_timeout(target, tuning);
        if self.relayed_probes.len() >= RELAYS_MAX && !self.relayed_probes.contains_key(target) {
            return false;
        }
        let fresh = || RelayedProbe { requesters: Set::new(), nack_at: None, expires_at: until };
        let relay = self.relayed_probes.or_insert_with(target.clone(), fresh);
        if relay.requesters.len() >= RELAYS_MAX {
            return false;
        }
        relay.requesters.insert(requester.clone());
        relay.nack_at = Some(relay.nack_at.unwrap_or(nack_at).min(nack_at));
        relay.expires_at = relay.expires_at.max(until);
        true
    }

    /// Returns the steps that are due at `now` in a cluster of `active` members.
    pub(crate) fn take_due_actions(
        &mut self,
        tuning: &Tuning,
        active: u32,
        now: Instant,
    ) -> Vec<DetectorAction> {
        let mut steps: Vec<DetectorAction> = Vec::new();
        steps.extend(
            self.suspicions
                .take_timed_out(&self.load_adjusted_tuning(tuning), active, now)
                .into_iter()
                .map(DetectorAction::Down),
        );
        let failed = self.pending_probes.iter().filter(|(id, probe)| {
            !probe.has_timed_out && probe.time_waited(now) >= self.probe_timeout(id, tuning)
        });
        let failed: Vec<(NodeId, Probe)> = failed.map(|(id, probe)| (id.clone(), *probe)).collect();
        // If several probes fail together and nothing has been received since they began, this node may be
        // the faulty one.
        let is_alone =
            failed.len() > 1 && failed.iter().all(|(_, probe)| probe.started_at >= self.last_message_at);
        if is_alone && !self.suspects_own_network {
            self.suspects_own_network = true;
            self.worsen_local_health(1, tuning);
        } else {
            for (
                id,
                Probe { indirect_probe_count: indirect_probes, nack_count: nacks, is_direct_only, .. },
            ) in failed
            {
                // A relay that sent no negative acknowledgement suggests a fault at this node, so it worsens
                // the local health score. Having no relay does so too.
                let silent = match indirect_probes {
                    None | Some(0) => 1,
                    Some(indirect_probes) => indirect_probes - nacks,
                };
                if !is_direct_only {
                    self.worsen_local_health(silent, tuning);
                }
                self.pending_probes.get_mut(&id).expect("the probe is pending").has_timed_out = true;
                steps.push(DetectorAction::Suspect(id));
            }
        }
        let mut again = Vec::new();
        for (id, probe) in self.pending_probes.iter().filter(|(_, probe)| !probe.has_timed_out) {
            if probe.indirect_probe_count.is_none()
                && probe.time_waited(now) * 2 >= self.probe_timeout(id, tuning)
            {
                steps.push(DetectorAction::Help(id.clone()));
            }
            if now >= probe.resend_at {
                again.push((id.clone(), now + self.resend_interval(id, tuning)));
            }
        }
        for (id, resend_at) in again {
            self.pending_probes.get_mut(&id).expect("the probe is pending").resend_at = resend_at;
            steps.push(DetectorAction::Ask(id));
        }
        for (target, relay) in &mut self.relayed_probes {
            if relay.nack_at.take_if(|at| now >= *at).is_some() {
                let nack = |requester: &NodeId| DetectorAction::Nack {
                    target: target.clone(),
                    requester: requester.clone(),
                };
                steps.extend(relay.requesters.iter().map(nack));
            }
        }
        self.relayed_probes.retain(|_, relay| relay.nack_at.is_some() || now < relay.expires_at);
        steps
    }

    /// Returns when the next step is due.
    pub(crate) fn deadline(&self, tuning: &Tuning, active: u32) -> Option<Instant> {
        let probes =
            self.pending_probes.values().filter(|probe| !probe.has_timed_out).map(|probe| probe.resend_at);
        let relays = self.relayed_probes.values().map(|relay| relay.nack_at.unwrap_or(relay.expires_at));
        probes.chain(relays).chain(self.suspicions.deadline(&self.load_adjusted_tuning(tuning), active)).min()
    }

    /// Records that this node's timer fired `late`.
    ///
    /// A long delay means that the process was paused or its machine is overloaded, so the delay is not
    /// counted against other members.
    pub(crate) fn on_late_timer(&mut self, late: Duration, tuning: &Tuning, now: Instant) {
        self.timer_lag = late.min(tuning.probe_us).max(self.timer_lag / 8 * 7);
        if late * 2 < tuning.probe_us {
            return;
        }
        for probe in self.pending_probes.values_mut() {
            // If a probe began during the delay, extend its timeout only by the remainder of the delay.
            let late = late.min(now.since(probe.started_at));
            probe.started_at = probe.started_at + late;
            probe.resend_at = probe.resend_at + late;
            probe.send_blocked_since = probe.send_blocked_since.map(|at| at + late);
        }
        for relay in self.relayed_probes.values_mut() {
            relay.expires_at = relay.expires_at + late;
        }
        self.suspicions.extend_timeouts(late, now);
        self.worsen_local_health(1, tuning);
    }

    /// Worsens the local health by `by`, up to the configured maximum.
    pub(crate) fn worsen_local_health(&mut self, by: u8, tuning: &Tuning) {
        self.local_health_penalty = self.local_health_penalty.saturating_add(by).min(tuning.local_health_max);
    }

    /// Returns the local health multiplier minus one.
    pub(crate) fn local_health_penalty(&self) -> u8 {
        self.local_health_penalty
    }

    /// Returns the pending probes as tuples of member, start time, deadline and number of indirect probes.
    pub(crate) fn pending_probes(
        &self,
        tuning: &Tuning,
    ) -> impl Iterator<Item = (&NodeId, Instant, Instant, u8)> {
        self.pending_probes.iter().filter(|(_, probe)| !probe.has_timed_out).map(|(id, probe)| {
            let until = probe.started_at + self.probe_timeout(id, tuning);
            (id, probe.started_at, until, probe.indirect_probe_count.unwrap_or_default())
        })
    }

    /// Returns the member's probe timeout, adjusted for the local health.
    fn probe_timeout(&self, id: &NodeId, tuning: &Tuning) -> Duration {
        let usual = tuning.probe_us.max((self.mean_round_trip + self.timer_lag) * SPARE)
            * (u64::from(self.local_health_penalty) + 1);
        self.probe_timeouts
            .get(id)
            .copied()
            .unwrap_or_default()
            .max(usual)
            .max(self.load_adjusted_tuning(tuning).probe_us)
    }

    /// Returns the settings with a probe period that allows for this node's load.
    pub(crate) fn load_adjusted_tuning(&self, tuning: &Tuning) -> Tuning {
        Tuning { probe_us: tuning.probe_us.max(self.load.scheduling_delay() * DELAYS_PER_PROBE), ..*tuning }
    }

    /// Returns the interval at which a probe of this member is resent.
    pub(crate) fn resend_interval(&self, id: &NodeId, tuning: &Tuning) -> Duration {
        self.probe_timeout(id, tuning) / PROBE_ATTEMPTS
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn id(name: &str) -> NodeId {
        NodeId::new(name).expect("valid")
    }

    fn at(ms: u64) -> Instant {
        Instant::from_micros(ms * 1_000)
    }

    /// Returns the steps that are due in a cluster of five.
    fn due(detector: &mut Detector, ms: u64) -> Vec<DetectorAction> {
        detector.take_due_actions(&Tuning::default(), 5, at(ms))
    }

    fn on_probe_sent(detector: &mut Detector, name: &str, ms: u64) {
        detector.on_probe_sent(&id(name), &Tuning::default(), at(ms));
    }

    fn receive_from(detector: &mut Detector, name: &str, ms: u64) -> usize {
        detector.on_message(&id(name), &Tuning::default(), at(ms)).len()
    }

    #[test]
    fn unresponsive_member_is_retried_then_probed_indirectly_then_suspected() {
        let mut detector = Detector::default();
        on_probe_sent(&mut detector, "a", 0);
        on_probe_sent(&mut detector, "a", 100);
        assert_eq!(detector.deadline(&Tuning::default(), 5), Some(at(250)), "a resend is not a new probe");
        assert_eq!(due(&mut detector, 250), [DetectorAction::Ask(id("a"))]);
        assert_eq!(due(&mut detector, 500), [DetectorAction::Help(id("a")), DetectorAction::Ask(id("a"))]);
        detector.set_indirect_probe_count(&id("a"), 3);
        detector.on_nack(&id("a"));
        assert_eq!(due(&mut detector, 750), [DetectorAction::Ask(id("a"))]);
        assert_eq!(due(&mut detector, 999), []);
        assert_eq!(due(&mut detector, 1_000), [DetectorAction::Suspect(id("a"))]);
        assert_eq!(detector.local_health_penalty(), 2, "two of three relays did not respond");
        assert_eq!(detector.deadline(&Tuning::default(), 5), None);
        assert_eq!(due(&mut detector, 60_000), [], "once");
    }

    #[test]
    fn local_health_is_capped_and_recovers_with_each_response() {
        let mut detector = Detector::default();
        detector.worsen_local_health(50, &Tuning::default());
        assert_eq!(detector.local_health_penalty(), 8);
        receive_from(&mut detector, "a", 0);
        assert_eq!(detector.local_health_penalty(), 8, "the member was not probed");
        for _ in 0..9 {
            on_probe_sent(&mut detector, "a", 0);
            receive_from(&mut detector, "a", 1);
        }
        assert_eq!(detector.local_health_penalty(), 0);
    }

    #[test]
    fn node_without_any_response_lowers_its_own_health_first() {
        let mut detector = Detector::default();
        for name in ["a", "b"] {
            on_probe_sent(&mut detector, name, 0);
            detector.set_indirect_probe_count(&id(name), 1);
            detector.on_nack(&id(name));
        }
        assert!(!due(&mut detector, 1_000).contains(&DetectorAction::Suspect(id("a"))));
        let steps = due(&mut detector, 2_000);
        assert_eq!(
            steps,
            [DetectorAction::Suspect(id("a")), DetectorAction::Suspect(id("b"))],
            "the members are suspected eventually"
        );
        // If another member responds in the meantime, the probed members are at fault.
        let mut detector = Detector::default();
        on_probe_sent(&mut detector, "a", 0);
        on_probe_sent(&mut detector, "b", 0);
        receive_from(&mut detector, "c", 500);
        assert!(due(&mut detector, 1_000).contains(&DetectorAction::Suspect(id("b"))));
    }

    #[test]
    fn probe_timeout_adapts_to_the_member() {
        let mut detector = Detector::default();
        let tuning = Tuning::default();
        let probe_timeouts = |detector: &Detector| detector.probe_timeout(&id("a"), &tuning).as_millis();
        assert_eq!(probe_timeouts(&detector), 1_000);
        for expected in [2_000, 4_000, 8_000, 16_000, 32_000, 64_000, 64_000] {
            detector.on_refuted(&id("a"), &tuning);
            assert_eq!(probe_timeouts(&detector), expected);
        }
        for _ in 0..60 {
            on_probe_sent(&mut detector, "a", 0);
            receive_from(&mut detector, "a", 20);
        }
        assert_eq!(probe_timeouts(&detector), 1_000, "the member responds quickly again");
        detector.on_refuted(&id("a"), &tuning);
        detector.on_member_inactive(&id("a"));
        assert_eq!(probe_timeouts(&detector), 1_000, "the timeout is reset");
        // A response that arrives after the suspicion still measures the response time.
        on_probe_sent(&mut detector, "a", 0);
        assert!(due(&mut detector, 1_000).contains(&DetectorAction::Suspect(id("a"))));
        receive_from(&mut detector, "a", 3_000);
        assert_eq!(probe_timeouts(&detector), 9_000);
    }

    #[test]
    fn relay_sends_nack_and_then_forwards_a_late_response() {
        let mut detector = Detector::default();
        let tuning = Tuning::default();
        assert!(detector.start_relayed_probe(&id("t"), &id("a"), &tuning, at(0)));
        assert!(detector.start_relayed_probe(&id("t"), &id("b"), &tuning, at(50)));
        let nack = |requester| DetectorAction::Nack { target: id("t"), requester: id(requester) };
        assert_eq!(due(&mut detector, 250), [nack("a"), nack("b")]);
        assert_eq!(due(&mut detector, 260), [], "once");
        assert_eq!(receive_from(&mut detector, "t", 300), 2);
        assert!(detector.start_relayed_probe(&id("t"), &id("a"), &tuning, at(600)));
        due(&mut detector, 900);
        due(&mut detector, 1_600);
        assert_eq!(receive_from(&mut detector, "t", 1_700), 0, "too late");
    }

    #[test]
    fn unreachable_member_and_its_relay_are_remembered() {
        let mut detector = Detector::default();
        on_probe_sent(&mut detector, "a", 0);
        assert!(!detector.has_failed_direct_probe(&id("a")), "the probe is still pending");
        detector.on_indirect_ack(&id("a"), &id("c"));
        assert!(detector.has_failed_direct_probe(&id("a")), "the member is reachable only indirectly");
        assert_eq!(detector.last_successful_relay(&id("a")), Some(&id("c")));
        receive_from(&mut detector, "a", 500);
        assert!(!detector.has_failed_direct_probe(&id("a")));
        assert!(detector.last_successful_relay(&id("a")).is_none());
        on_probe_sent(&mut detector, "a", 1_000);
        due(&mut detector, 2_000);
        assert!(detector.has_failed_direct_probe(&id("a")), "it was suspected");
    }

    #[test]
    fn probe_timeout_pauses_while_the_probe_cannot_be_sent() {
        let mut detector = Detector::default();
        on_probe_sent(&mut detector, "a", 0);
        detector.on_probe_blocked(&id("a"), at(900));
        detector.on_probe_blocked(&id("a"), at(5_000));
        assert!(
            !due(&mut detector, 9_000).contains(&DetectorAction::Suspect(id("a"))),
            "the probe could not be sent"
        );
        on_probe_sent(&mut detector, "a", 10_000);
        assert!(!due(&mut detector, 10_099).contains(&DetectorAction::Suspect(id("a"))));
        assert!(
            due(&mut detector, 10_100).contains(&DetectorAction::Suspect(id("a"))),
            "one second in total"
        );
    }

    #[test]
    fn local_pause_does_not_count_against_members() {
        let mut detector = Detector::default();
        on_probe_sent(&mut detector, "a", 0);
        detector.on_late_timer(Duration::from_secs(60), &Tuning::default(), at(60_000));
        assert_eq!(due(&mut detector, 60_200), []);
    }
}
