//! Decides when the worker starts a job.
//!
//! A trial that is due first waits for its turn. With the turn, it learns whether new connections work, and
//! whether the deployment has been halted or has a place for it. Jobs without a trial, first installations and restores need no turn.

use super::journal::{Change, VersionRecord};
use super::reach::Reach;
use super::state::{Installer, is_service_failure};
use super::trial::{Before, TrialKind};
use super::turn::{Schedule, Turn};
use super::work::{Job, Purpose};
use crate::fleet::deploy::roles::Pool;
use crate::fleet::spread;
use rumormill_api::inventory::MachineCause;
use rumormill_api::reports::{Admission, TrialPhase};
use rumormill_core::{Duration, Instant, hash};

/// The delay before another trial of the same change.
const RETRY_DELAY: Duration = Duration::from_secs(10);

/// The delay before a trial while the service is unhealthy. After a boot, it lets the first health check finish.
const UNHEALTHY_DELAY: Duration = Duration::from_secs(5);

/// The delay before rejected data is tried again while the service is unhealthy.
const DATA_RETRY_DELAY: Duration = Duration::from_secs(30);

impl Installer {
    /// Starts a job that needs no turn, or asks for a turn, or releases it.
    pub(super) fn update_schedule(&mut self, now: Instant) {
        let is_free = self.is_settled() && self.work.job.is_none();
        if !is_free {
            return;
        }
        let is_judging = self.releases.candidate.is_some() || self.verdict.recovery.is_some();
        let previous = self.schedule.turn.take_if(|turn| !turn.is_in_use || !is_judging);
        if self.work.is_stopping {
            return;
        }
        if let Some(change) = self.due_change(now) {
            self.verdict.recovery = None;
            let is_trusted = change.data.is_none() && !self.is_staged() && self.is_trusted(&change.bundle);
            if is_trusted {
                self.work.job = Some(Job { change, purpose: Purpose::Trusted });
                return;
            }
            if self.releases.good.is_none() {
                return self.start_trial(change, Before::default());
            }
            let waiting = previous.filter(|turn| !turn.is_in_use && turn.change == change);
            self.schedule.turn = Some(waiting.unwrap_or_else(|| self.new_turn(change, now)));
        }
        if self.releases.observed.is_outdated
            && self.work.backoffs.refresh.is_over(now)
            && let Some(active) = self.active()
        {
            self.work.job =
                Some(Job { change: Change::of_bundle(&active.bundle), purpose: Purpose::Refresh });
        }
    }

    fn new_turn(&self, change: Change, now: Instant) -> Turn {
        let evidence = &self.node.evidence;
        let pool = Pool::of_health(evidence.is_healthy || !evidence.admission_covers_unhealthy);
        let needs_uplink = self.uplink.is_required(&change.bundle, now);
        Turn { change, is_in_use: false, pool, needs_uplink, is_tested: false }
    }

    /// Starts the trial that waits for its turn, if the latest response allows that.
    pub(super) fn use_turn(&mut self, now: Instant) {
        let is_free = self.is_settled() && self.work.job.is_none() && !self.work.is_stopping;
        let Some(turn) = &self.schedule.turn else { return };
        if turn.is_in_use || self.node.reported_phase != TrialPhase::Waiting || !is_free {
            return;
        }
        let Some(evidence) = self.node.evidence.trial else { return };
        let Some(since_us) = evidence.turn_since_us else { return };
        let Some(reach) = Reach::tested(&self.node.evidence, since_us) else { return };
        let awaits_catch_up =
            turn.needs_catch_up() && !self.is_staged() && evidence.caught_up_us < Some(since_us);
        let turn = Turn { is_tested: true, ..turn.clone() };
        let change = turn.change.clone();
        if awaits_catch_up || self.due_change(now).as_ref() != Some(&change) {
            return;
        }
        let required = Reach { outgoing: reach.outgoing || turn.needs_uplink, ..reach };
        let record = self.journal.record(change.id());
        if awaits_connection(&record, reach, required) {
            self.schedule.failed_at = now;
            self.schedule.turn = None;
            return;
        }
        self.schedule.turn = Some(turn.clone());
        let mut before = Before { reach: required, ..Before::default() };
        if self.needs_admission(&change) {
            // The trial may cut the machine off, so another node must have the claim.
            let evidence = &self.node.evidence;
            if evidence.admission != Some(Admission::Granted) || !evidence.is_acknowledged {
                return;
            }
            before.has_new_place = record.place().is_none();
        }
        let place = if before.has_new_place { Some(turn.pool) } else { record.place() };
        let record = self.journal.record_mut(&change);
        record.set_place(place);
        record.was_offline = reach.is_empty();
        self.schedule.turn = Some(Turn { is_in_use: true, ..turn });
        self.start_trial(change, before);
    }

    /// Returns `true` if a trial that is due must first be admitted.
    pub(super) fn needs_admission(&self, change: &Change) -> bool {
        let evidence = &self.node.evidence;
        if evidence.admission.is_none() || change.data.is_some() || self.is_staged() {
            return false;
        }
        let has_place = self.journal.record(change.id()).place().is_some();
        (evidence.is_healthy || evidence.admission_covers_unhealthy)
            && (!has_place || evidence.admission_covers_retries)
    }

    /// Starts a trial. It adds the health and the files to `before`.
    fn start_trial(&mut self, change: Change, mut before: Before) {
        let record = self.journal.record_mut(&change);
        record.attempts += 1;
        record.failure = None;
        let kind = if self.is_staged() { TrialKind::Staged } else { TrialKind::Local };
        let evidence = &self.node.evidence;
        before.was_healthy = evidence.is_healthy;
        before.had_files = self.active().is_some();
        self.canary.started_us = Some(evidence.now_us);
        self.work.job = Some(Job { change, purpose: Purpose::Trial(kind, before) });
    }

    fn due_change(&self, now: Instant) -> Option<Change> {
        let has_trial = self.releases.candidate.is_some();
        if let Some(staged) = &self.canary.staged {
            return if has_trial || self.awaits_fetch() { None } else { Some(Change::of_bundle(staged)) };
        }
        // Only the trial of a first installation gives way to another one.
        if has_trial && self.releases.good.is_some() {
            return None;
        }
        let backoffs = &self.work.backoffs;
        if let Some(bundle) = self.wanted()
            && !self.releases.is_installed(bundle)
            && backoffs.prepare.is_over(now)
            && !self.awaits_fetch()
        {
            let change = Change::of_bundle(bundle);
            if self.is_trusted(bundle) || self.may_try(&change, now) {
                return Some(change);
            }
        }
        self.wanted_data().filter(|change| backoffs.refresh.is_over(now) && self.may_try(change, now))
    }

    fn may_try(&self, change: &Change, now: Instant) -> bool {
        let record = self.journal.record(change.id());
        if self.verdict.is_pending_for(change) {
            return false;
        }
        if self.releases.good.is_none() {
            return record.may_retry();
        }
        let evidence = &self.node.evidence;
        let can_judge = evidence.has_checks || change.bundle.fields.unchecked;
        let is_halted = evidence.is_halted && change.data.is_none();
        if !self.node.is_connected(now) || evidence.is_in_maintenance || !can_judge || is_halted {
            return false;
        }
        if self.needs_admission(change) && evidence.admission == Some(Admission::Waiting) {
            return false;
        }
        self.start_time(change, &record).is_some_and(|at| now >= at)
    }

    /// Returns the time from which a change can be tried, or `None` if it must not be tried now.
    fn start_time(&self, change: &Change, record: &VersionRecord) -> Option<Instant> {
        let Schedule { target_since, data_since, failed_at, .. } = self.schedule;
        let arrived_at = if change.data.is_some() { data_since } else { target_since };
        let last_event_at = arrived_at.max(failed_at);
        let is_healthy = self.node.evidence.is_healthy;
        match record.failure {
            // The earlier values may describe a backend that no longer exists.
            Some(_) if change.data.is_some() && !is_healthy => Some(failed_at + DATA_RETRY_DELAY),
            _ if !record.may_retry() => None,
            // The version has not repaired the service, so only a healthy service can give a verdict.
            Some(cause) if is_service_failure(cause) && !is_healthy => None,
            _ if record.was_tried() => Some(last_event_at + RETRY_DELAY),
            _ if is_healthy => Some(arrived_at + self.spread_delay(change)),
            _ if change.data.is_none() && change.bundle.options.paces_unhealthy() => {
                Some((last_event_at + UNHEALTHY_DELAY).max(arrived_at + self.spread_delay(change)))
            }
            // The change may be the repair.
            _ => Some(last_event_at + UNHEALTHY_DELAY),
        }
    }

    fn spread_delay(&self, change: &Change) -> Duration {
        let spread_ms = match change.bundle.options.admission_spread_ms {
            _ if change.data.is_some() => change.bundle.data_spread_ms(),
            Some(spread_ms) if self.node.evidence.admission.is_some() => spread_ms,
            _ => change.bundle.fields.spread_ms,
        };
        let delay_ms = match self.node.evidence.spread_position_ppm {
            Some(position_ppm) if change.data.is_none() => spread::delay_ms(position_ppm, spread_ms),
            _ => hash::part(&change.bundle.version, &[self.config.seed]) % (spread_ms + 1),
        };
        Duration::from_millis(delay_ms)
    }
}

/// Returns `true` if another attempt must wait until the machine can connect. `reach` has the directions that work now.
fn awaits_connection(record: &VersionRecord, reach: Reach, required: Reach) -> bool {
    // Neighbours that retried in turn could keep their shared uplink cut until they no longer required it.
    let lacks_uplink = reach != required;
    // The earlier attempt may have left the damage, and a trial without the test would then accept it.
    let may_hide_damage = reach.is_empty() && !record.was_offline;
    match record.failure {
        Some(MachineCause::NewConnection) => lacks_uplink || may_hide_damage,
        Some(MachineCause::Uplink) => lacks_uplink,
        _ => false,
    }
}
