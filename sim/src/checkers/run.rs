//! Runs a scenario with all checkers.
//!
//! The runner applies the scenario's actions itself, at their scheduled times, so that it can record the
//! effect of each write. The course of the run is the same as without checkers.

use super::acknowledged::Acknowledged;
use super::backwards::Backwards;
use super::bounded::Bounded;
use super::broadcast::Broadcast;
use super::convergence::Convergence;
use super::counters::Counters;
use super::dead::Dead;
use super::deleted::Deleted;
use super::down_members::DownMembers;
use super::expected::{self, Mismatch, Moment};
use super::false_positives::FalsePositives;
use super::fault_history::FaultHistory;
use super::forgotten::Forgotten;
use super::hashes::Hashes;
use super::ledger::Ledger;
use super::left::Left;
use super::limit::Limit;
use super::live::Live;
use super::services::Services;
use super::survived::Survived;
use super::synced::Synced;
use super::{Checker, Property, View, Violation};
use crate::disk::{self, Storage};
use crate::scenario::{Act, ExtendedScenario, Scenario, ScenarioError, Timed};
use crate::sim::{Sim, Totals};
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
const STORM: (u64, u64) = (100_000, 1_000);

/// The result of a checked run.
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
    check_extended(&scenario.clone().into())
}

/// Like [`check`], for a scenario with conditions.
pub fn check_extended(scenario: &ExtendedScenario) -> Result<Checked, ScenarioError> {
    Ok(Run::new(scenario, disk::honest)?.checked(false))
}

/// Like [`check_until_settled`], for a scenario with conditions.
pub fn check_extended_until_settled(scenario: &ExtendedScenario) -> Result<Checked, ScenarioError> {
    Ok(Run::new(scenario, disk::honest)?.checked(true))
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
    Ok(Run::new(&scenario.clone().into(), storage)?.checked(true))
}

struct Run {
    sim: Sim,
    acts: std::iter::Peekable<std::vec::IntoIter<Timed>>,
    end: Instant,
    check_at: Instant,
    ledger: Ledger,
    fault_history: FaultHistory,
    checkers: Vec<Box<dyn Checker>>,
    /// For each node, the hash, tombstone count and generation of its store when it was last compared with
    /// the reference model. Used to skip unchanged stores.
    compared: Vec<Option<(StateHash, usize, Generation)>>,
    /// The last time at which a node restarted with its data.
    recovered_at: Option<Instant>,
    /// The time since which all liveness properties have held.
    settled_at: Option<Instant>,
    /// Total number of messages that had been sent when the cluster converged (at `settled_at`).
    sent_by_then: u64,
}

impl Run {
    fn new(extended: &ExtendedScenario, storage: Storage) -> Result<Self, ScenarioError> {
        extended.check()?;
        let scenario = &extended.base;
        // Clock actions at time zero stay in the scenario, so that the simulator applies them before the
        // nodes start.
        let at_start = |timed: &Timed| {
            timed.at_us.is_zero() && matches!(timed.act, Act::Clock { .. } | Act::Drift { .. })
        };
        let (clocks, mut acts): (Vec<Timed>, Vec<Timed>) = scenario.acts.iter().cloned().partition(at_start);
        acts.sort_by_key(|timed| timed.at_us);
        let mut fault_history = FaultHistory::new(scenario);
        extended.conditions.iter().for_each(|timed| fault_history.expect_condition(timed));
        let mut checkers = checkers(extended);
        let storage = scenario.has_power_cuts().then_some(storage);
        let mut without_acts = extended.clone();
        without_acts.base.acts.clone_from(&clocks);
        let mut sim = Sim::with_storage(without_acts, storage)?;
        let ledger = Ledger::new(scenario.nodes);
        for timed in &clocks {
            fault_history.on_act(&timed.act, Instant::ZERO);
            let view = View {
                sim: &sim,
                ledger: &ledger,
                fault_history: &fault_history,
                mismatches: &[],
                due: false,
            };
            checkers.iter_mut().for_each(|checker| checker.on_act(&timed.act, &view));
        }
        sim.set_hashing(false);
        sim.keep_trace(u32::MAX);
        Ok(Self {
            end: Instant::ZERO + scenario.until_us,
            check_at: Instant::ZERO + CHECK_INTERVAL,
            ledger,
            fault_history,
            checkers,
            compared: vec![None; scenario.nodes as usize],
            recovered_at: None,
            acts: acts.into_iter().peekable(),
            settled_at: None,
            sent_by_then: 0,
            sim,
        })
    }

    fn checked(mut self, early: bool) -> Checked {
        let violation = self.play(early).err();
        let Totals { events, messages, .. } = self.sim.totals();
        let fault_history = self.fault_history.of(&self.sim);
        let quiet = fault_history.is_some_and(|(since, bounds)| self.sim.now().since(since) >= bounds.equal);
        let settled = quiet || self.settled_at.is_some();
        Checked { violation, settled, writes: self.ledger.ops().len() as u32, events, messages }
    }

    fn play(&mut self, early: bool) -> Result<(), Violation> {
        for node in 0..self.sim.nodes() {
            self.see(node)?;
        }
        self.take_records()?;
        loop {
            let act_at = self.acts.peek().map(|timed| Instant::ZERO + timed.at_us);
            let next = act_at.unwrap_or(self.end).min(self.check_at).min(self.end);
            let storm = STORM.0 + STORM.1 * u64::from(self.sim.nodes()).pow(2);
            let before = self.sim.totals().events;
            while self.sim.run_until(next, EVENTS_MAX) == EVENTS_MAX {
                let events = self.sim.totals().events - before;
                if events > storm {
                    let what = format!("message loop: {events} events in one second");
                    return Err(self.violation(Property::Bounded, what));
                }
                self.take_records()?;
                if let Some((node, due)) = self.sim.stuck() {
                    let what = format!("{} is stuck in a timer loop: {due:?}", self.sim.node(node).id);
                    return Err(self.violation(Property::Bounded, what));
                }
            }
            self.take_records()?;
            if act_at == Some(next) {
                self.act()?;
            } else {
                self.look()?;
                self.check_at = next + CHECK_INTERVAL;
                if next == self.end || (self.has_stayed_settled() && early) {
                    return self.is_quiet();
                }
            }
        }
    }

    /// Updates `settled_at`, and returns `true` if all liveness properties have held for long enough.
    fn has_stayed_settled(&mut self) -> bool {
        let now = self.sim.now();
        let fault_history = self.fault_history.of(&self.sim).filter(|_| self.acts.peek().is_none());
        let view = View {
            sim: &self.sim,
            ledger: &self.ledger,
            fault_history: &self.fault_history,
            mismatches: &[],
            due: true,
        };
        // This calls `on_check` a second time at the same instant. That is safe, because a repeated call does
        // not change the state of a checker.
        let since = fault_history.map(|(since, _)| since).filter(|since| now >= *since);
        let since = since.filter(|_| self.checkers.iter_mut().all(|checker| checker.on_check(&view).is_ok()));
        let settled = since.is_some();
        self.settled_at = self.settled_at.filter(|at| since.is_some_and(|since| since <= *at));
        if settled && self.settled_at.is_none() {
            (self.settled_at, self.sent_by_then) = (Some(now), self.sim.totals().messages);
        }
        self.has_rested()
    }

    /// Returns `true` if the cluster has been settled long enough for delayed effects of earlier faults to
    /// appear.
    fn has_rested(&self) -> bool {
        let observation_period =
            self.fault_history.observation_period(self.sim.nodes()) + self.fault_history.forgets_within();
        self.settled_at.is_some_and(|since| self.sim.now().since(since) >= observation_period)
    }

    /// Checks that the settled cluster sent no more messages than its gossip rounds require.
    fn is_quiet(&self) -> Result<(), Violation> {
        let Some(since) = self.settled_at.filter(|_| self.has_rested()) else { return Ok(()) };
        let sent = self.sim.totals().messages - self.sent_by_then;
        let most = self.fault_history.messages_at_rest(self.sim.up(), self.sim.now().since(since));
        if sent <= most {
            return Ok(());
        }
        let since = since.since(Instant::ZERO);
        let what =
            format!("{sent} messages were sent since the cluster settled at {since}; the limit is {most}");
        Err(self.violation(Property::Quiet, what))
    }

    /// Applies the next action of the scenario.
    fn act(&mut self) -> Result<(), Violation> {
        let Some(Timed { act, .. }) = self.acts.next() else { return Ok(()) };
        let before = self.ledger.before(&act, &self.sim);
        let done = self.sim.apply(act.clone()).is_ok();
        self.fault_history.on_act(&act, self.sim.now());
        if let Act::Network(_) = act {
            // Frames sent under the previous network conditions keep their arrival times and delay later
            // frames. The convergence deadlines therefore start only when the last of them has arrived.
            let arrivals = self.sim.in_flight().map(|flight| flight.arrives_at);
            self.fault_history.wait_for(arrivals.max().unwrap_or_default());
        }
        let view = View {
            sim: &self.sim,
            ledger: &self.ledger,
            fault_history: &self.fault_history,
            mismatches: &[],
            due: false,
        };
        self.checkers.iter_mut().for_each(|checker| checker.on_act(&act, &view));
        if let (Some(before), true) = (before, done) {
            let outcome = self.ledger.after(before, &act, &self.sim);
            outcome.map_err(|what| self.violation(Property::Backwards, what))?;
        }
        self.take_records()
    }

    fn take_records(&mut self) -> Result<(), Violation> {
        let mut stopped = Vec::new();
        for record in self.sim.take_trace() {
            self.fault_history.on_record(&record);
            for checker in &mut self.checkers {
                let property = checker.property();
                let at_us = record.at.since(Instant::ZERO);
                checker.on_record(&record).map_err(|what| Violation { property, at_us, what })?;
            }
            if may_have_seen(&record)
                && let Some(node) = record.node.as_ref().and_then(|id| self.sim.index_of(id))
            {
                if let TraceEvent::Recovered { .. } = record.event {
                    self.recovered_at = Some(record.at);
                }
                self.see(node)?;
            }
            if let TraceEvent::Node(Event::Stopped) = record.event
                && let Some(node) = record.node.as_ref().and_then(|id| self.sim.index_of(id))
            {
                stopped.push(node);
            }
        }
        // The simulation has already advanced past the moment at which these nodes stopped. Call `on_stopped`
        // only now, so that the checkers have seen all trace records up to the current time.
        stopped.into_iter().try_for_each(|node| self.on_stopped(node))?;
        self.run_hook(&[], |checker, view| checker.on_records_end(view))
    }

    fn on_stopped(&mut self, node: u32) -> Result<(), Violation> {
        // Update the ledger for every node first, because other nodes may have received writes whose trace
        // records have not been processed yet.
        (0..self.sim.nodes()).try_for_each(|node| self.see(node))?;
        self.run_hook(&[], |checker, view| checker.on_stopped(node, view))
    }

    /// Calls a hook of every checker, and returns the first violation.
    fn run_hook(
        &mut self,
        mismatches: &[(u32, Key, Mismatch)],
        hook: impl Fn(&mut dyn Checker, &View<'_>) -> Result<(), String>,
    ) -> Result<(), Violation> {
        let view = View {
            sim: &self.sim,
            ledger: &self.ledger,
            fault_history: &self.fault_history,
            mismatches,
            due: false,
        };
        let at_us = self.sim.now().since(Instant::ZERO);
        for checker in &mut self.checkers {
            let property = checker.property();
            hook(checker.as_mut(), &view).map_err(|what| Violation { property, at_us, what })?;
        }
        Ok(())
    }

    fn see(&mut self, node: u32) -> Result<(), Violation> {
        let outcome = self.ledger.look(node, &self.sim);
        outcome.map_err(|what| self.violation(Property::Backwards, what))
    }

    fn look(&mut self) -> Result<(), Violation> {
        let mismatches = self.compare();
        self.run_hook(&mismatches, |checker, view| checker.on_check(view))
    }

    /// Compares each store that may have changed with the reference model.
    fn compare(&mut self) -> Vec<(u32, Key, Mismatch)> {
        let mut mismatches = Vec::new();
        let (now, slack) = (self.sim.now(), self.fault_history.expiry_error_max(self.sim.nodes()));
        // After a node restarts with its data, expired values may stay readable for a while, on that node and
        // on peers that it syncs with. The node does not expire them until a peer has confirmed their expiry
        // times, because its own clock may be wrong. Expiry is not checked during this period.
        let in_doubt = Duration::from_micros(DOUBTED_MAX.as_micros().saturating_add(slack.as_micros()));
        let is_in_doubt = self.recovered_at.is_some_and(|at| now.since(at) <= in_doubt);
        let moment = Moment { now, slack: if is_in_doubt { Duration::from_micros(u64::MAX) } else { slack } };
        for node in self.sim.iter() {
            let Some(engine) = node.engine else { continue };
            let store = engine.state();
            let depends = Some((store.version().hash, store.deletes(), store.writer().generation));
            let compared = &mut self.compared[node.index as usize];
            if *compared == depends && !self.ledger.any_expires() {
                continue;
            }
            *compared = depends;
            let holds = self.ledger.holds(node.index);
            for (key, ops) in self.ledger.keys() {
                if let Some(mismatch) = expected::compare(&self.ledger, (key, ops), holds, store, moment) {
                    mismatches.push((node.index, key.clone(), mismatch));
                }
            }
        }
        mismatches
    }

    fn violation(&self, property: Property, what: String) -> Violation {
        Violation { property, at_us: self.sim.now().since(Instant::ZERO), what }
    }
}

/// Returns `true` if the event may have changed the set of writes that its node has seen.
fn may_have_seen(record: &TraceRecord) -> bool {
    match &record.event {
        TraceEvent::Started { .. } | TraceEvent::Recovered { .. } => true,
        TraceEvent::Node(Event::Received { kind, news, .. }) => *news || kind.is_payload(),
        _ => false,
    }
}

fn checkers(scenario: &ExtendedScenario) -> Vec<Box<dyn Checker>> {
    vec![
        Box::new(Limit::for_scenario(scenario)),
        Box::new(Backwards::default()),
        Box::new(Synced::default()),
        Box::new(Bounded),
        Box::new(Hashes),
        Box::new(Counters),
        Box::new(Deleted),
        Box::new(Acknowledged),
        Box::new(Survived::default()),
        Box::new(Services),
        Box::new(Live::default()),
        Box::new(Dead),
        Box::new(DownMembers::default()),
        Box::new(FalsePositives::default()),
        Box::new(Left::default()),
        Box::new(Forgotten::default()),
        Box::new(Convergence),
        Box::new(Broadcast::new(scenario)),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::swarm;
    use rumormill_core::{Strategy, Tuning};

    /// Runs the nodes with a worse strategy than the hybrid one that the broadcast checker expects, so the
    /// checker must report violations. This also shows that the checker's preconditions hold in most
    /// generated scenarios.
    #[test]
    fn broadcast_checker_reports_missing_rumors_and_long_paths() {
        let outcome = |expected: &Scenario, strategy| {
            let tuning = Tuning { strategy, arity: 1, ..expected.tuning };
            let actual = Scenario { tuning, until_us: Duration::from_secs(26), ..expected.clone() };
            let mut run = Run::new(&actual.into(), disk::honest).expect("the scenario is valid");
            run.checkers = vec![Box::new(Broadcast::new(&expected.clone().into()))];
            run.checked(true).violation.map_or(String::new(), |violation| violation.what)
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
