//! The methods with which a driver passes input to an agent and takes its output.

use super::output::Output;
use super::state::Agent;
use crate::cluster::rebuild::OldDataCopy;
use crate::history::HistoryBatch;
use crate::incidents::Fault;
use crate::keys::reserved::Family;
use crate::services::MonitorOwner;
use crate::services::network_checks::{RecentRuns, Report};
use crate::tokens::revoked_token_id;
use rumormill_api::held::Decision;
use rumormill_core::engine::Notice;
use rumormill_core::store::Saved;
use rumormill_core::{Duration, Engine, Event, Input, Instant, LinkId, Store};
use std::sync::Weak;

/// Minimum time between two runs of the registry's timers. TTLs that expire together share one gossip message.
const REGISTRY_TIMER_GAP: Duration = Duration::from_millis(20);

/// A changed result of a check from [`Output::RunChecks`].
#[derive(Debug)]
pub struct CheckReport {
    pub job_number: u64,
    pub check_id: String,
    pub report: Report,
}

/// The changes of the store and of its history up to the same moment. The driver must save the history and the
/// copies first.
#[derive(Debug, Default)]
pub struct UncommittedChanges {
    pub store: Vec<Saved>,
    pub history: Option<HistoryBatch>,
    pub old_data_copies: Vec<OldDataCopy>,
}

impl UncommittedChanges {
    pub fn is_empty(&self) -> bool {
        let Self { store, history, old_data_copies } = self;
        store.is_empty() && history.as_ref().is_none_or(HistoryBatch::is_empty) && old_data_copies.is_empty()
    }

    /// Returns `true` if the changes record a purge, after which no file may keep a replaced value.
    pub fn has_purge(&self) -> bool {
        let marks = [Family::KeyPurgeMark.prefix(), Family::PrefixPurgeMark.prefix()];
        self.store.iter().any(|record| marks.iter().any(|prefix| record.is_under(prefix)))
    }
}

impl Agent {
    /// Handles an event of a link, or the passing of the deadline.
    pub fn handle(&mut self, input: Input, now: Instant) {
        self.input_time.set(now);
        let was_held = self.guard.held_by().is_some();
        let was_refusing = self.guard.refusal(now).is_some();
        self.guard.handle(input, &mut self.engine, now);
        if self.guard.refusal(now).is_some() != was_refusing {
            self.update_refusal_incident(now);
        }
        // A discard can end a hold before the next round.
        if self.guard.held_by().is_some() != was_held {
            self.update_hold_incidents(now);
        }
        if let Some(store) = self.guard.store_before_merge.take() {
            self.old_data.keep(store, Decision::Merge, self.engine.state().unix(now));
        }
        if let Some(previous) = self.guard.replaced_store.take() {
            self.on_store_replaced(previous, now);
        }
        self.handle_admitted_inputs(now);
    }

    /// Handles the version of Rumormill that the peer of a new link runs, such as `0.8.0`. Call this before the link's first frame.
    pub fn handle_peer_version(&mut self, link: LinkId, version: &str, now: Instant) {
        self.outdated_members.on_peer_version(link, version, now);
    }

    /// Returns the time at which the agent needs [`Input::Timeout`].
    pub fn deadline(&self) -> Option<Instant> {
        [self.engine.deadline(), self.registry_deadline(), self.fleet.deadline()].into_iter().flatten().min()
    }

    /// Returns the next output.
    pub fn poll(&mut self, now: Instant) -> Option<Output> {
        self.handle_admitted_inputs(now);
        loop {
            if let Some(output) = self.guard.next_output() {
                return Some(Output::Engine(output));
            }
            let output = match self.next_unfiltered_output(now)? {
                Output::Engine(output) => output,
                other => return Some(other),
            };
            if let Some(output) = self.guard.filter_output(output) {
                return Some(Output::Engine(output));
            }
        }
    }

    /// Returns the engine, for the settings and commands that involve no other feature: tuning, tracing, seeds,
    /// acknowledgements and steps of the wall clock. Data changes only through a [request](crate::request).
    pub fn engine_mut(&mut self, now: Instant) -> &mut Engine<Store> {
        self.input_time.set(now);
        &mut self.engine
    }

    /// Takes the changes for the next commit. `is_last` is set for the commit of a shutdown.
    pub(crate) fn take_uncommitted_changes(&mut self, is_last: bool, now: Instant) -> UncommittedChanges {
        self.input_time.set(now);
        let history = self.history.as_ref().map(|history| history.take_unsaved_batch(is_last));
        self.engine.update_sync_record();
        // A failing disk must not make the shutdown of an idle node fail.
        self.guard.identity.save(is_last && self.disk_fault.is_none(), &mut self.engine);
        UncommittedChanges { store: self.engine.save(), history, old_data_copies: self.old_data.take() }
    }

    /// Records why commits fail or stall, or with `None` that they succeed.
    pub fn set_disk_fault(&mut self, fault: Option<&str>, now: Instant) {
        self.disk_fault = fault.map(str::to_owned);
        self.record_fault(Fault::Disk, fault, now);
    }

    /// Applies the results of checks, and publishes them as one update.
    pub fn handle_check_reports(&mut self, reports: Vec<CheckReport>, now: Instant) {
        self.input_time.set(now);
        for CheckReport { job_number, check_id, report } in reports {
            self.registry.handle_check_result(&check_id, job_number, report.health, &report.reason, now);
        }
        self.registry.publish(&mut self.engine, now);
    }

    /// Lets rollouts use the runs of a check, until its tracker is dropped.
    pub fn add_monitor(&mut self, owner: MonitorOwner, recent_runs: Weak<RecentRuns>) {
        self.registry.add_monitor(owner, recent_runs);
    }

    /// Makes this node the start of a new cluster, so that it refuses other clusters even while it is empty.
    pub fn found_cluster(&mut self) {
        self.guard.identity.establish(&mut self.engine);
    }

    /// Opens or updates the incident of a fault of this node, or closes it if there is no reason.
    pub(super) fn record_fault(&mut self, fault: Fault, reason: Option<&str>, now: Instant) {
        let unix_now = self.engine.state().unix(now);
        self.incidents.on_fault(self.engine.id(), fault, reason, self.engine.members(), unix_now);
    }

    fn handle_admitted_inputs(&mut self, now: Instant) {
        while let Some(input) = self.guard.next_input() {
            self.on_input(input, now);
        }
    }

    fn on_input(&mut self, input: Input, now: Instant) {
        if self.fleet.handle_test_link(&input, &self.engine, now) {
            return;
        }
        self.outdated_members.on_engine_input(&input, &self.engine.config().cluster);
        let is_timeout = matches!(input, Input::Timeout);
        self.engine_mut(now).handle(input, now);
        if !is_timeout {
            return;
        }
        self.fleet.on_timeout(&mut self.engine, now);
        if self.registry_deadline().is_some_and(|at| at <= now) {
            self.registry_timers_ran_at = now;
            self.change_registry(|registry| registry.table.handle_timeout(now), now);
        }
    }

    fn next_unfiltered_output(&mut self, now: Instant) -> Option<Output> {
        // The engine's events come first, so that a hub has seen a removal before it notifies that leaf of other changes.
        let output = self.next_queued_output(now);
        if output.is_some() || !(self.fleet.is_hub() || self.fleet.is_leaf()) {
            return output;
        }
        self.poll_leaves(now).or_else(|| self.next_queued_output(now))
    }

    /// Returns the next output that is not for a connection between a hub and a leaf.
    fn next_queued_output(&mut self, now: Instant) -> Option<Output> {
        self.input_time.set(now);
        self.outputs.extend(self.fleet.take_test_link_outputs().map(Output::Engine));
        while self.outputs.is_empty() {
            if let Some(output) = self.engine.poll() {
                // A revocation must precede its event, which wakes watchers.
                match &output {
                    rumormill_core::Output::Event(event) => self.on_event(event, now),
                    rumormill_core::Output::Notice(notice) => self.on_notice(notice, now),
                    _ => {}
                }
                self.outputs.push_back(Output::Engine(output));
            } else if !self.maintain(now) {
                break;
            }
        }
        self.outputs.pop_front()
    }

    fn registry_deadline(&self) -> Option<Instant> {
        let earliest = self.registry_timers_ran_at + REGISTRY_TIMER_GAP;
        Some(self.registry.table.deadline()?.max(earliest))
    }

    fn on_event(&mut self, event: &Event, now: Instant) {
        if let Event::Changed { key, .. } = event
            && let Some(Ok(token)) = revoked_token_id(key.as_str())
            && self.revoked_tokens.insert(token.clone())
        {
            self.outputs.push_back(Output::Revoked(token));
        }
        self.guard.identity.on_event(event, &self.engine);
        // The link may be the response of the last seed.
        if matches!(event, Event::LinkUp { .. }) && !self.guard.identity.has_cluster() {
            self.guard.announce_identity(&mut self.engine, now);
        }
        self.incidents.on_event(event, self.engine.members(), self.engine.state().unix(now));
        self.fleet.on_event(event, &mut self.engine, now);
        if matches!(event, Event::Round { .. }) {
            self.on_round_for_leaves(now);
            self.incidents.refresh(&self.engine);
            self.fleet.on_round(&mut self.engine, now);
            self.guard.on_round(&mut self.engine, now);
            self.update_hold_incidents(now);
            self.update_refusal_incident(now);
            self.outdated_members.on_round(&self.engine, now);
            self.advance_startup(now);
            self.log_wait_for_seed(now);
            self.report_replication_stall(now);
            self.review_chunks(now);
        }
    }

    fn on_notice(&mut self, notice: &Notice, now: Instant) {
        if let Notice::ClustersMerged { via, peer, .. } = notice {
            self.incidents.on_merge(via, peer, self.engine.members(), self.engine.state().unix(now));
        }
    }

    /// Does the work that is due between two inputs. Returns `true` if the engine may have new outputs.
    fn maintain(&mut self, now: Instant) -> bool {
        self.capacity.log_level_changes(self.engine.id(), self.engine.state());
        let checks_revision = self.registry.table.revisions().network_checks;
        if self.running_checks_revision != checks_revision {
            self.running_checks_revision = checks_revision;
            self.outputs.push_back(Output::RunChecks(self.registry.table.jobs()));
        }
        if let Some(history) = &self.history
            && history.maintain(&mut self.engine)
        {
            return true;
        }
        self.decide_rollouts(now)
    }
}
