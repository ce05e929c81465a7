//! Counts the places of a bundle with `max_failures`, and explains why machines wait.
//!
//! The bundle starts with that many places in each [`Pool`], and each pass adds more to both. Like a halt, this needs no leader,
//! because each node derives it from the reports.

use super::inventory::Inventory;
use super::marks::Marks;
use super::progress::{PROGRESS_TIME, Pause};
use super::registers::StoredReport;
use super::roles::{Pool, Role, Standing, awaits_pass, has_passed, is_installed, rejected_version};
use crate::keys::fleet::bundle::Bundle;
use rumormill_api::inventory::{AdmissionView, MachineHealth, MachineState, NAMED_MAX, Obstacle, abbreviate};
use rumormill_core::store::Key;
use rumormill_core::{Duration, Instant, Store};
use rumormill_rollout::LatestChange;

/// With this many, seven rounds of trials lead from two machines to 10,000.
const PLACES_PER_PASS: usize = 4;

/// Failures after a pass stall a deployment only if they affect one in this many machines. A large fleet always has a few.
const FAILING_SHARE: usize = 10;

/// The use of the places of one bundle.
#[derive(Debug, Default)]
pub(super) struct Places {
    /// The bundle's `max_failures`.
    pub(super) limit: usize,
    regular: PoolUse,
    spare: PoolUse,
    /// The machines that have passed and now fail, if they are too many to admit others.
    pub(super) failing: Option<Machines>,
    /// `None` while a trial runs, or if no machine is expected to start one.
    pause: Option<Pause>,
    is_overdue: bool,
}

/// The number of places in a pool, and the numbers of machines by their roles.
#[derive(Debug, Default)]
pub(super) struct PoolUse {
    pub(super) total: usize,
    delayed: usize,
    pub(super) queued: usize,
    pub(super) claiming: usize,
    /// The machines that run their trial, or are about to.
    pub(super) active: usize,
    passed: usize,
    /// The machines that have failed or are silent.
    pub(super) blocked: Machines,
}

#[derive(Debug, Default)]
pub(super) struct Machines {
    pub(super) count: usize,
    /// The descriptions of the first few.
    named: Vec<String>,
}

impl Machines {
    fn add(&mut self, count: usize, describe: impl FnOnce() -> String) {
        self.count += count;
        if self.named.len() < NAMED_MAX {
            self.named.push(describe());
        }
    }

    fn describe(&self) -> String {
        abbreviate(&self.named, self.count)
    }
}

impl PoolUse {
    pub(super) fn taken(&self) -> usize {
        self.claiming + self.granted()
    }

    fn granted(&self) -> usize {
        self.active + self.passed + self.blocked.count
    }

    fn waiting(&self) -> usize {
        self.delayed + self.queued + self.claiming
    }

    /// Returns `true` if machines wait, and no place is left for them. A claim is only a request, so it cannot hide that.
    fn is_exhausted(&self) -> bool {
        self.waiting() > 0 && self.granted() >= self.total
    }

    fn add(&mut self, role: Role, stored: &StoredReport, count: usize) {
        let node = &stored.node;
        match role {
            Role::Delayed => self.delayed += count,
            Role::Queued => self.queued += count,
            Role::Claiming => self.claiming += count,
            Role::Starting | Role::Trying | Role::Retrying => self.active += count,
            Role::Passed => self.passed += count,
            Role::Failed => self.blocked.add(count, || format!("{node} has failed")),
            Role::Silent => self.blocked.add(count, || format!("{node} has not finished its trial")),
        }
    }
}

impl Places {
    pub(super) fn pool(&self, pool: Pool) -> &PoolUse {
        match pool {
            Pool::Regular => &self.regular,
            Pool::Spare => &self.spare,
        }
    }

    /// Returns the reason that the deployment is stalled.
    pub(super) fn stall(&self) -> Option<Obstacle> {
        let is_idle = self.active() == 0;
        if self.waiting() == 0 {
            None
        } else if self.failing.is_some() {
            Some(Obstacle::FailingMachines)
        } else if is_idle && self.regular.is_exhausted() {
            Some(Obstacle::NoPlace)
        } else if is_idle && self.spare.is_exhausted() && self.has_only_unhealthy_waiting() {
            Some(Obstacle::Unhealthy)
        } else {
            self.is_overdue.then_some(Obstacle::NoProgress)
        }
    }

    /// Returns `None` if no machine waits.
    fn view(&self) -> Option<AdmissionView> {
        if self.waiting() == 0 {
            return None;
        }
        let stall = self.stall();
        let mut view = AdmissionView::default();
        view.is_stalled = stall.is_some();
        view.obstacle = stall.or(self.has_only_unhealthy_waiting().then_some(Obstacle::Unhealthy));
        let subject = match view.obstacle {
            Some(Obstacle::Unhealthy) => describe_waiting(self.spare.waiting(), "unhealthy machine"),
            _ => describe_waiting(self.waiting(), "machine"),
        };
        view.detail = match (stall, &self.failing) {
            (None, _) => {
                format!("{subject} for a place, with {} on trial and {} passed", self.active(), self.passed())
            }
            (_, Some(failing)) => {
                format!("{subject}, because the service has failed after a pass on {}", failing.describe())
            }
            (Some(Obstacle::NoPlace), _) => {
                format!("{subject}, and no place is free: {}", self.regular.blocked.describe())
            }
            (Some(Obstacle::Unhealthy), _) => {
                format!("{subject}, and no spare place is free: {}", self.spare.blocked.describe())
            }
            _ => {
                let minutes = PROGRESS_TIME.as_millis() / 60_000;
                format!("{subject}, but none has started a trial for {minutes} minutes")
            }
        };
        if view.obstacle == Some(Obstacle::Unhealthy) {
            view.detail += "; a machine continues when its service recovers, or when another one passes";
        }
        Some(view)
    }

    fn has_only_unhealthy_waiting(&self) -> bool {
        self.spare.waiting() > 0 && self.regular.queued + self.regular.claiming == 0
    }

    fn sum(&self, count: fn(&PoolUse) -> usize) -> usize {
        count(&self.regular) + count(&self.spare)
    }

    fn waiting(&self) -> usize {
        self.sum(PoolUse::waiting)
    }

    fn active(&self) -> usize {
        self.sum(|pool| pool.active)
    }

    fn passed(&self) -> usize {
        self.sum(|pool| pool.passed)
    }
}

impl Inventory<'_> {
    /// Describes the machines that wait for a place, if there are any.
    pub(crate) fn admission(&self, key: &Key, bundle: &Bundle) -> Option<AdmissionView> {
        self.places(key, bundle)?.view()
    }

    /// Returns `true` if the key's present bundle is halted or stalled.
    pub(crate) fn is_stopped(&self, key: &Key, bundle: &Bundle) -> bool {
        let is_stalled = || self.places(key, bundle).is_some_and(|places| places.stall().is_some());
        self.halt(key, bundle).is_some() || is_stalled()
    }

    /// Returns `true` if a machine, online or not, is subject to the places of the key's present bundle and has not passed it.
    pub(crate) fn is_unfinished(&self, key: &Key, bundle: &Bundle) -> bool {
        let has_places = initial_places(key, bundle, self.engine.state()).is_some();
        has_places && self.reports_of(key).any(|(stored, _)| awaits_pass(&stored.report, &bundle.version))
    }

    /// Returns the state of the key's present bundle, if a machine should start a trial but none runs one.
    pub(crate) fn pause(&self, key: &Key, bundle: &Bundle) -> Option<Pause> {
        let places = self.places(key, bundle)?;
        // The time of another stall must not count, or this one would follow it immediately.
        let has_other_cause = places.stall().is_some_and(|obstacle| obstacle != Obstacle::NoProgress);
        if has_other_cause || self.halt(key, bundle).is_some() { None } else { places.pause }
    }

    /// Returns `None` if the bundle needs no admission.
    pub(super) fn places(&self, key: &Key, bundle: &Bundle) -> Option<Places> {
        let store = self.engine.state();
        let limit = initial_places(key, bundle, store)?;
        let mut places = Places { limit, ..Places::default() };
        let mut has_trial = false;
        let mut has_failing_start = false;
        for (stored, _, similar) in self.counted_reports_of(key) {
            let Some(Standing { pool, role }) = self.standing(stored, bundle) else { continue };
            let pool_use = if pool == Pool::Regular { &mut places.regular } else { &mut places.spare };
            pool_use.add(role, stored, 1 + similar as usize);
            has_trial |= role == Role::Trying;
            has_failing_start |= fails_to_start(role, stored);
        }
        let marks = Marks { key, version: &bundle.version };
        let earned = limit.saturating_add(places.passed() * PLACES_PER_PASS);
        places.regular.total = earned.saturating_add(marks.freed_places(Pool::Regular, store));
        places.spare.total = earned.saturating_add(marks.freed_places(Pool::Spare, store));
        places.failing = self.too_many_failing(key, bundle, limit);

        // After a pass, a machine that cannot use the bundle has a problem of its own, which is drift.
        let is_start_due =
            places.sum(|pool| pool.queued + pool.claiming) > 0 || (has_failing_start && places.passed() == 0);
        if is_start_due && !has_trial {
            let pause = Pause {
                version: bundle.version.clone(),
                spread: Duration::from_millis(bundle.options.admission_spread_ms.unwrap_or(0)),
                place_count: places.regular.total.saturating_add(places.spare.total),
                ended_count: places.sum(|pool| pool.passed + pool.blocked.count),
            };
            places.is_overdue = self.pauses.is_some_and(|pauses| pauses.is_overdue(key, &pause));
            places.pause = Some(pause);
        }
        Some(places)
    }

    /// Returns the online machines that have passed the bundle and whose service now fails, including the excused ones.
    pub(super) fn failing_after_pass(&self, key: &Key, bundle: &Bundle) -> Vec<&StoredReport> {
        self.select_reports(key, &|stored| {
            has_passed(&stored.report, &bundle.version)
                && self.is_machine_online(stored)
                && self.machine_health(stored).is_some_and(MachineHealth::is_failing)
        })
    }

    /// Returns `true` if no machine has passed the key's present bundle, and some have rejected it or are subject to its places.
    pub(crate) fn is_unproven(&self, key: &Key, bundle: &Bundle, now: Instant) -> bool {
        let version = &bundle.version;
        let mut has_rejection = false;
        let mut is_held_back = false;
        let mut has_canary = false;
        for (StoredReport { report, .. }, _) in self.reports_of(key) {
            if rejected_version(report) == Some(version) {
                has_rejection = true;
            } else if awaits_pass(report, version) {
                is_held_back = true;
            } else if has_passed(report, version) {
                return false;
            } else if report.has_fallback && is_installed(report, version) {
                // A canary that has passed is still `trying` for a moment after the commit.
                has_canary = true;
            }
        }
        let has_places = initial_places(key, bundle, self.engine.state()).is_some();
        // The canaries of a later bundle report that one, even if they have passed this one.
        let has_later_canaries = matches!(
            LatestChange::of(key, self.engine.state(), now),
            LatestChange::RunningRollout | LatestChange::StoppedRollout
        );
        has_rejection || (has_places && is_held_back && !has_canary && !has_later_canaries)
    }

    fn too_many_failing(&self, key: &Key, bundle: &Bundle, limit: usize) -> Option<Machines> {
        let mut failing = self.failing_after_pass(key, bundle);
        if failing.len() < limit {
            return None;
        }
        let marks = Marks { key, version: &bundle.version };
        if let Some(excused) = marks.excused(self.engine.state()) {
            excused.remove_from(&mut failing);
        }
        let mut passed_count = 0;
        for (stored, _, similar) in self.counted_reports_of(key) {
            if has_passed(&stored.report, &bundle.version) {
                passed_count += 1 + similar as usize;
            }
        }
        if failing.len() < limit.max(passed_count.div_ceil(FAILING_SHARE)) {
            return None;
        }
        let mut machines = Machines::default();
        for stored in failing {
            machines.add(1, || stored.node.to_string());
        }
        Some(machines)
    }
}

/// Returns the number of places with which a bundle starts, or `None` if only its spread paces the machines.
pub(crate) fn initial_places(key: &Key, bundle: &Bundle, store: &Store) -> Option<usize> {
    let limit = bundle.options.max_failures?;
    let marks = Marks { key, version: &bundle.version };
    let needs_admission =
        bundle.options.admission_spread_ms.is_some() && !bundle.fields.force && !marks.is_lifted(store);
    needs_admission.then_some(limit.get() as usize)
}

/// Returns `true` if an error has kept the machine from starting its trial. One that waits for chunks is `pending` instead.
fn fails_to_start(role: Role, stored: &StoredReport) -> bool {
    matches!(role, Role::Delayed | Role::Starting) && stored.report.state == MachineState::Failing
}

fn describe_waiting(count: usize, noun: &str) -> String {
    if count == 1 { format!("1 {noun} waits") } else { format!("{count} {noun}s wait") }
}
