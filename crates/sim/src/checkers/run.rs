//! Runs a scenario with all checkers.
//!
//! The runner applies the scenario's actions itself, at their scheduled times, so that it can record the
//! effect of each write. The course of the run is the same as without checkers.

use super::acknowledged::LostWriteChecker;
use super::backwards::MemberRegressionChecker;
use super::bounded::SizeLimitChecker;
use super::broadcast::BroadcastChecker;
use super::convergence::ConvergenceChecker;
use super::counters::CounterChecker;
use super::dead::FailureDetectionChecker;
use super::dead_links::DeadLinkChecker;
use super::deleted::ResurrectionChecker;
use super::down_members::DownMemberChecker;
use super::expected::{self, Mismatch, ReadTime};
use super::false_positives::FalsePositiveChecker;
use super::fault_history::FaultHistory;
use super::forgotten::MemberRemovalChecker;
use super::hashes::StoreHashChecker;
use super::ledger::WriteLedger;
use super::left::GracefulLeaveChecker;
use super::limit::Limit;
use super::live::LiveMemberChecker;
use super::rolling_restart::RollingRestartChecker;
use super::services::ServiceChecker;
use super::survived::HandoffChecker;
use super::synced::FirstSyncChecker;
use super::{CheckContext, Checker, Property, Violation};
use crate::disk::{self, Storage};
use crate::machine::MachineEvent;
use crate::report::{Meter, Report};
use crate::scenario::{Act, Scenario, ScenarioError, Timed};
use crate::sim::{Sim, StuckTimer, Totals};
use rumormill_core::event::{Event, TraceEvent, TraceRecord};
use rumormill_core::hash::StateHash;
use rumormill_core::store::{DOUBTED_MAX, Key};
use rumormill_core::{Duration, Generation, Instant, State};
use serde::{Deserialize, Serialize};

/// Interval between periodic checks, in simulated time.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Maximum number of simulator events to handle before the resulting trace records are passed to the
/// checkers.
const EVENTS_MAX: u32 = 4_096;

/// Limit on simulator events per simulated second, as a base value and an additional number per pair of
/// nodes. Exceeding the limit indicates an endless message loop. It is about ten times what a scenario with
/// thousands of keys needs.
const EVENT_RATE_BASE: u64 = 100_000;
const EVENT_RATE_PER_PAIR: u64 = 1_000;

/// The result of a checked run.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Checked {
    /// The violation that ended the run, if any.
    pub violation: Option<Violation>,
    /// Whether the cluster converged, or its convergence deadline passed, before the end of the run. If
    /// `false`, the liveness properties were not checked.
    pub settled: bool,
    /// Number of writes that nodes accepted.
    pub writes: u32,
    /// Number of simulator events handled, such as timeouts, frame arrivals and actions.
    pub events: u64,
    /// Number of messages sent.
    pub messages: u64,
}

/// Runs a scenario until its end or the first violation. Returns an error if the scenario is invalid.
pub fn check(scenario: &Scenario) -> Result<Checked, ScenarioError> {
    Ok(CheckedRun::new(scenario, disk::honest)?.run_to_result(false))
}

/// Like [`check`], but stops early once all properties have held for several rounds after the last action.
///
/// A settled cluster only repeats its idle behaviour, so this is the faster choice for large numbers of runs.
/// A violation before that point is reported exactly as by [`check`].
pub fn check_until_settled(scenario: &Scenario) -> Result<Checked, ScenarioError> {
    check_on(scenario, disk::honest)
}

/// Like [`check_until_settled`], but uses `storage` to recover data after power failures.
pub fn check_on(scenario: &Scenario, storage: Storage) -> Result<Checked, ScenarioError> {
    Ok(CheckedRun::new(scenario, storage)?.run_to_result(true))
}

/// The result of [`check_and_trace`].
#[doc(hidden)]
#[derive(Debug)]
pub struct TracedRun {
    pub checked: Checked,
    /// The simulation at the end of the scenario, with the same trace hash as without checkers.
    pub sim: Sim,
    pub report: Report,
}

/// Like [`check`], but also measures the run, hashes the trace, and passes each record to `on_record`. After a violation, the
/// run continues without checkers.
#[doc(hidden)]
pub fn check_and_trace(
    scenario: &Scenario,
    on_record: &mut dyn FnMut(&TraceRecord),
) -> Result<TracedRun, ScenarioError> {
    let mut run = CheckedRun::new(scenario, disk::honest)?;
    run.sim.set_hashing(true);
    run.on_record = Some(on_record);
    run.meter = Some(Meter::new(&mut run.sim));
    let checked = run.run_to_result(false);
    run.finish_unchecked();
    let report = run.meter.expect("the run keeps its meter").finish(&mut run.sim);
    Ok(TracedRun { checked, sim: run.sim, report })
}

struct CheckedRun<'a> {
    sim: Sim,
    on_record: Option<&'a mut dyn FnMut(&TraceRecord)>,
    meter: Option<Meter>,
    remaining_acts: std::iter::Peekable<std::vec::IntoIter<Timed>>,
    ends_at: Instant,
    next_check_at: Instant,
    ledger: WriteLedger,
    fault_history: FaultHistory,
    checkers: Vec<Box<dyn Checker>>,
    /// For each node, the hash, tombstone count and generation of its store when it was last compared with
    /// the reference model. Used to skip unchanged stores.
    last_checked_store_versions: Vec<Option<(StateHash, usize, Generation)>>,
    /// The last time at which a node restarted with its data.
    last_restart_with_data_at: Option<Instant>,
    /// The time since which all liveness properties have held.
    settled_at: Option<Instant>,
    /// Total number of messages that had been sent when the cluster converged (at `settled_at`).
    messages_when_settled: u64,
}

impl CheckedRun<'_> {
    fn new(scenario: &Scenario, storage: Storage) -> Result<Self, ScenarioError> {
        scenario.check()?;
        let mut without_acts = scenario.clone();
        let mut acts = std::mem::take(&mut without_acts.acts);
        acts.sort_by_key(|timed| timed.at_us);
        let mut checkers = cluster_checkers(scenario);
        checkers.extend(super::rollouts::rollout_checkers(scenario));
        let mut sim = Sim::with_storage(without_acts, scenario.has_power_cuts().then_some(storage))?;
        sim.set_hashing(false);
        sim.keep_trace(u32::MAX);
        Ok(Self {
            on_record: None,
            meter: None,
            ends_at: Instant::ZERO + scenario.until_us,
            next_check_at: Instant::ZERO + CHECK_INTERVAL,
            ledger: WriteLedger::new(scenario.nodes),
            fault_history: FaultHistory::new(scenario),
            checkers,
            last_checked_store_versions: vec![None; scenario.nodes as usize],
            last_restart_with_data_at: None,
            remaining_acts: acts.into_iter().peekable(),
            settled_at: None,
            messages_when_settled: 0,
            sim,
        })
    }

    fn run_to_result(&mut self, stop_when_settled: bool) -> Checked {
        let violation = self.run_until_end_or_violation(stop_when_settled).err();
        let Totals { events, messages, .. } = self.sim.totals();
        let deadlines = self.fault_history.convergence_deadlines(&self.sim);
        let quiet = deadlines.is_some_and(|(since, bounds)| self.sim.now().since(since) >= bounds.equal);
        // The deadlines of rollouts are later than that of convergence, so only an observed result counts.
        let has_rollouts = self.sim.rollout_machine(0).is_some();
        let settled = (quiet && !has_rollouts) || self.settled_at.is_some();
        Checked { violation, settled, writes: self.ledger.writes().len() as u32, events, messages }
    }

    fn run_until_end_or_violation(&mut self, stop_when_settled: bool) -> Result<(), Violation> {
        for node in 0..self.sim.nodes() {
            self.update_ledger(node)?;
        }
        self.check_new_records()?;
        loop {
            let act_at = self.remaining_acts.peek().map(|timed| Instant::ZERO + timed.at_us);
            let next = act_at.unwrap_or(self.ends_at).min(self.next_check_at).min(self.ends_at);
            let events_max = EVENT_RATE_BASE + EVENT_RATE_PER_PAIR * u64::from(self.sim.nodes()).pow(2);
            let before = self.sim.totals().events;
            while self.run_batch_until(next) == EVENTS_MAX {
                let events = self.sim.totals().events - before;
                if events > events_max {
                    let what = format!("message loop: {events} events in one second");
                    return Err(self.new_violation(Property::Loops, what));
                }
                self.check_new_records()?;
                if let Some(StuckTimer { node, kind }) = self.sim.first_stuck_timer() {
                    let what = format!("{} is stuck in a timer loop: {kind:?}", self.sim.node(node).id);
                    return Err(self.new_violation(Property::Loops, what));
                }
            }
            self.check_new_records()?;
            if act_at == Some(next) {
                self.apply_next_act()?;
            } else {
                self.run_periodic_checks()?;
                self.next_check_at = next + CHECK_INTERVAL;
                if next == self.ends_at
                    || ((self.has_stayed_settled() || self.has_rumor_ended()) && stop_when_settled)
                {
                    return self.check_idle_traffic();
                }
            }
        }
    }

    /// Handles at most `EVENTS_MAX` events up to the time `at`, and returns their number.
    fn run_batch_until(&mut self, at: Instant) -> u32 {
        match &mut self.meter {
            Some(meter) => meter.run_until(&mut self.sim, at, EVENTS_MAX),
            None => self.sim.run_until(at, EVENTS_MAX),
        }
    }

    /// Runs the part of the scenario that follows a violation.
    fn finish_unchecked(&mut self) {
        while let Some(timed) = self.remaining_acts.next()
            && Instant::ZERO + timed.at_us <= self.ends_at
        {
            self.run_unchecked_until(Instant::ZERO + timed.at_us);
            self.sim.apply_scheduled(&timed);
        }
        self.run_unchecked_until(self.ends_at);
    }

    fn run_unchecked_until(&mut self, at: Instant) {
        loop {
            let event_count = self.run_batch_until(at);
            self.take_trace();
            if event_count < EVENTS_MAX {
                return;
            }
        }
    }

    /// Takes the new trace records, and passes them to the caller's function.
    fn take_trace(&mut self) -> Vec<TraceRecord> {
        let records = self.sim.take_trace();
        if let Some(on_record) = &mut self.on_record {
            records.iter().for_each(on_record);
        }
        records
    }

    /// Returns `true` if nodes can lose interest, all of them have, and no action remains.
    fn has_rumor_ended(&mut self) -> bool {
        self.remaining_acts.peek().is_none() && self.sim.has_rumor_died_out()
    }

    /// Updates `settled_at`, and returns `true` if all liveness properties have held for long enough.
    fn has_stayed_settled(&mut self) -> bool {
        let Some(disturbed_at) = self.last_disturbance_if_settled() else {
            self.settled_at = None;
            return false;
        };
        if self.settled_at.is_none_or(|settled_at| settled_at < disturbed_at) {
            self.settled_at = Some(self.sim.now());
            self.messages_when_settled = self.sim.totals().messages;
        }
        self.has_observed_long_enough()
    }

    /// Returns the time of the last disturbance, if all faults have ended and all liveness properties hold.
    fn last_disturbance_if_settled(&mut self) -> Option<Instant> {
        let (disturbed_at, _) = self.fault_history.convergence_deadlines(&self.sim)?;
        if self.remaining_acts.peek().is_some() || self.sim.now() < disturbed_at {
            return None;
        }
        let context = CheckContext {
            sim: &self.sim,
            ledger: &self.ledger,
            fault_history: &self.fault_history,
            model_mismatches: &[],
            assumes_deadlines_passed: true,
        };
        // This calls `on_periodic_check` a second time at the same instant. That is safe, because a repeated call does
        // not change the state of a checker.
        for checker in &mut self.checkers {
            checker.on_periodic_check(&context).ok()?;
        }
        Some(disturbed_at)
    }

    /// Returns `true` if the cluster has been settled long enough for delayed effects of earlier faults to
    /// appear.
    fn has_observed_long_enough(&self) -> bool {
        let observation_period = self.fault_history.observation_time_after_settling(self.sim.nodes())
            + self.fault_history.member_removal_wait();
        self.settled_at.is_some_and(|since| self.sim.now().since(since) >= observation_period)
    }

    /// Checks that the settled cluster sent no more messages than its gossip rounds require.
    fn check_idle_traffic(&self) -> Result<(), Violation> {
        let Some(since) = self.settled_at else { return Ok(()) };
        if !self.has_observed_long_enough() {
            return Ok(());
        }
        let sent = self.sim.totals().messages - self.messages_when_settled;
        let most = self.fault_history.idle_messages_max(self.sim.up(), self.sim.now().since(since));
        if sent <= most {
            return Ok(());
        }
        let since = since.since(Instant::ZERO);
        let what =
            format!("{sent} messages were sent since the cluster settled at {since}; the limit is {most}");
        Err(self.new_violation(Property::Quiet, what))
    }

    /// Applies the next action of the scenario.
    fn apply_next_act(&mut self) -> Result<(), Violation> {
        let Some(timed) = self.remaining_acts.next() else { return Ok(()) };
        let act = &timed.act;
        let before = self.ledger.capture_pending_write(act, &self.sim);
        let done = self.sim.apply_scheduled(&timed);
        self.fault_history.on_act(act, self.sim.now());
        if let Act::Network(_) = act {
            // Frames sent under the previous network conditions keep their arrival times and delay later
            // frames. The convergence deadlines therefore start only when the last of them has arrived.
            let arrivals = self.sim.in_flight().map(|flight| flight.arrives_at);
            self.fault_history.mark_disturbed_until(arrivals.max().unwrap_or_default());
        }
        let context = CheckContext {
            sim: &self.sim,
            ledger: &self.ledger,
            fault_history: &self.fault_history,
            model_mismatches: &[],
            assumes_deadlines_passed: false,
        };
        self.checkers.iter_mut().for_each(|checker| checker.on_act(act, &context));
        if let (Some(before), true) = (before, done) {
            let outcome = self.ledger.record_accepted_writes(before, act, &self.sim);
            outcome.map_err(|what| self.new_violation(Property::Backwards, what))?;
        }
        self.check_new_records()
    }

    fn check_new_records(&mut self) -> Result<(), Violation> {
        let mut stopped = Vec::new();
        for record in self.take_trace() {
            self.fault_history.on_trace_record(&record);
            for checker in &mut self.checkers {
                let property = checker.property();
                let at_us = record.at.since(Instant::ZERO);
                checker.on_trace_record(&record).map_err(|what| Violation { property, at_us, what })?;
            }
            if may_change_seen_writes(&record)
                && let Some(node) = record.node.as_ref().and_then(|id| self.sim.index_of(id))
            {
                if let TraceEvent::Recovered { .. } = record.event {
                    self.last_restart_with_data_at = Some(record.at);
                }
                self.update_ledger(node)?;
            }
            if let TraceEvent::Node(Event::Stopped) = record.event
                && let Some(node) = record.node.as_ref().and_then(|id| self.sim.index_of(id))
            {
                stopped.push(node);
            }
        }
        // The simulation has already advanced past the moment at which these nodes stopped. Call `on_node_left`
        // only now, so that the checkers have seen all trace records up to the current time.
        stopped.into_iter().try_for_each(|node| self.on_node_left(node))?;
        self.check_new_machine_records()?;
        self.call_each_checker(&[], |checker, context| checker.after_trace_batch(context))
    }

    fn check_new_machine_records(&mut self) -> Result<(), Violation> {
        for record in self.sim.take_machine_records() {
            match &record.event {
                MachineEvent::Planned { plan, .. } => self.ledger.exclude_from_model(&plan.key),
                MachineEvent::ProtocolWrote => self.fault_history.mark_disturbed_until(record.at),
                _ => {}
            }
            self.call_each_checker(&[], |checker, context| checker.on_machine_record(&record, context))?;
        }
        Ok(())
    }

    fn on_node_left(&mut self, node: u32) -> Result<(), Violation> {
        // Update the ledger for every node first, because other nodes may have received writes whose trace
        // records have not been processed yet.
        (0..self.sim.nodes()).try_for_each(|node| self.update_ledger(node))?;
        self.call_each_checker(&[], |checker, context| checker.on_node_left(node, context))
    }

    /// Calls a hook of every checker, and returns the first violation.
    fn call_each_checker(
        &mut self,
        mismatches: &[(u32, Key, Mismatch)],
        hook: impl Fn(&mut dyn Checker, &CheckContext<'_>) -> Result<(), String>,
    ) -> Result<(), Violation> {
        let context = CheckContext {
            sim: &self.sim,
            ledger: &self.ledger,
            fault_history: &self.fault_history,
            model_mismatches: mismatches,
            assumes_deadlines_passed: false,
        };
        let at_us = self.sim.now().since(Instant::ZERO);
        for checker in &mut self.checkers {
            let property = checker.property();
            hook(checker.as_mut(), &context).map_err(|what| Violation { property, at_us, what })?;
        }
        Ok(())
    }

    fn update_ledger(&mut self, node: u32) -> Result<(), Violation> {
        let outcome = self.ledger.update_seen_writes(node, &self.sim);
        outcome.map_err(|what| self.new_violation(Property::Backwards, what))
    }

    fn run_periodic_checks(&mut self) -> Result<(), Violation> {
        let mismatches = self.compare_stores_with_model();
        self.call_each_checker(&mismatches, |checker, context| checker.on_periodic_check(context))
    }

    /// Compares each store that may have changed with the reference model.
    fn compare_stores_with_model(&mut self) -> Vec<(u32, Key, Mismatch)> {
        let mut mismatches = Vec::new();
        let now = self.sim.now();
        let expiry_tolerance = self.fault_history.ttl_expiry_tolerance(self.sim.nodes());
        // After a node restarts with its data, expired values may stay readable for a while, on that node and
        // on peers that it syncs with. The node does not expire them until a peer has confirmed their expiry
        // times, because its own clock may be wrong. Expiry is not checked during this period.
        let in_doubt =
            Duration::from_micros(DOUBTED_MAX.as_micros().saturating_add(expiry_tolerance.as_micros()));
        let is_in_doubt = self.last_restart_with_data_at.is_some_and(|at| now.since(at) <= in_doubt);
        let moment = ReadTime {
            now,
            expiry_tolerance: if is_in_doubt { Duration::from_micros(u64::MAX) } else { expiry_tolerance },
        };
        for node in self.sim.iter() {
            let Some(engine) = node.engine else { continue };
            let store = engine.state();
            let depends = Some((store.version().hash, store.tombstone_count(), store.writer().generation));
            let compared_versions = &mut self.last_checked_store_versions[node.index as usize];
            if *compared_versions == depends && !self.ledger.has_keys_with_ttl() {
                continue;
            }
            *compared_versions = depends;
            let seen_writes = self.ledger.seen_writes(node.index);
            for (key, writes) in self.ledger.write_indices_by_modelled_key() {
                if let Some(mismatch) =
                    expected::compare_with_model(&self.ledger, (key, writes), seen_writes, store, moment)
                {
                    mismatches.push((node.index, key.clone(), mismatch));
                }
            }
        }
        mismatches
    }

    fn new_violation(&self, property: Property, what: String) -> Violation {
        Violation { property, at_us: self.sim.now().since(Instant::ZERO), what }
    }
}

/// Returns `true` if the event may have changed the set of writes that its node has seen.
fn may_change_seen_writes(record: &TraceRecord) -> bool {
    match &record.event {
        TraceEvent::Started { .. } | TraceEvent::Recovered { .. } => true,
        TraceEvent::Node(Event::Received { kind, news, .. }) => *news || kind.is_payload(),
        _ => false,
    }
}

fn cluster_checkers(scenario: &Scenario) -> Vec<Box<dyn Checker>> {
    vec![
        Box::new(Limit::new(scenario.tuning.limiter)),
        Box::new(MemberRegressionChecker::default()),
        Box::new(FirstSyncChecker::default()),
        Box::new(RollingRestartChecker::default()),
        Box::new(SizeLimitChecker),
        Box::new(StoreHashChecker),
        Box::new(CounterChecker),
        Box::new(ResurrectionChecker),
        Box::new(LostWriteChecker),
        Box::new(HandoffChecker::default()),
        Box::new(ServiceChecker),
        Box::new(LiveMemberChecker::default()),
        Box::new(DeadLinkChecker),
        Box::new(FailureDetectionChecker),
        Box::new(DownMemberChecker::default()),
        Box::new(FalsePositiveChecker::default()),
        Box::new(GracefulLeaveChecker::default()),
        Box::new(MemberRemovalChecker::default()),
        Box::new(ConvergenceChecker),
        Box::new(BroadcastChecker::new(scenario)),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::swarm;
    use rumormill_core::{Strategy, Tuning};
    use std::collections::BTreeSet;

    #[test]
    fn no_two_checkers_report_the_same_property() {
        let run = CheckedRun::new(&swarm::rollout_scenario(0), disk::honest).expect("the scenario is valid");
        // The runner itself reports these.
        let mut seen = BTreeSet::from([Property::Loops, Property::Quiet]);
        for property in run.checkers.iter().map(|checker| checker.property()) {
            assert!(seen.insert(property), "{property:?} has two checkers");
        }
    }

    #[test]
    fn violation_does_not_shorten_the_trace() {
        let write = |at_s| Timed {
            at_us: Duration::from_secs(at_s),
            act: Act::Set { node: 0, key: "k".into(), value: at_s.into() },
        };
        let acts = vec![write(10), write(20), write(40)];
        let expected = Scenario { nodes: 30, acts, until_us: Duration::from_secs(26), ..Scenario::default() };
        let actual = Scenario {
            tuning: Tuning { strategy: Strategy::Tree, arity: 1, ..expected.tuning },
            ..expected.clone()
        };
        let mut run = CheckedRun::new(&actual, disk::honest).expect("the scenario is valid");
        run.checkers = vec![Box::new(BroadcastChecker::new(&expected))];
        run.sim.set_hashing(true);
        let violation = run.run_to_result(false).violation.expect("the chain is too long");
        assert_eq!(violation.property, Property::Broadcast);
        assert!(violation.at_us < Duration::from_secs(20));
        run.finish_unchecked();
        let mut plain = Sim::new(actual).expect("the scenario is valid");
        plain.run_to_end();
        assert_eq!(run.sim.trace_hash(), plain.trace_hash());
    }

    /// Runs the nodes with a worse strategy than the hybrid one that the broadcast checker expects, so the
    /// checker must report violations. This also shows that the checker's preconditions hold in most
    /// generated scenarios.
    #[test]
    #[ignore = "second tier"]
    fn broadcast_checker_reports_missing_rumors_and_long_paths() {
        let outcome = |expected: &Scenario, strategy| {
            let tuning = Tuning { strategy, arity: 1, ..expected.tuning };
            let actual = Scenario { tuning, until_us: Duration::from_secs(26), ..expected.clone() };
            let mut run = CheckedRun::new(&actual, disk::honest).expect("the scenario is valid");
            run.checkers = vec![Box::new(BroadcastChecker::new(expected))];
            run.run_to_result(true).violation.map_or(String::new(), |violation| violation.what)
        };
        let is_missed = |seed: &u64| {
            outcome(&swarm::broadcast_scenario(*seed), Strategy::Random).contains("did not reach")
        };
        let missed = (0..10).filter(is_missed).count();
        assert!(missed >= 7, "only {missed} of 10 scenarios were checked");
        let write = Act::Set { node: 0, key: "k".into(), value: 1.into() };
        let acts = vec![Timed { at_us: Duration::from_secs(10), act: write }];
        let chain = outcome(&Scenario { nodes: 30, acts, ..Scenario::default() }, Strategy::Tree);
        assert_eq!(chain, "the broadcast of 'k' from n00 took 12 hops to reach n12; the limit is 11");
    }
}
