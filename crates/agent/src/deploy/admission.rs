//! Limits how many machines try a bundle with `max_failures`. The bundle starts with that many *places*, and each pass adds more.
//!
//! Like a halt, this needs no leader, because each node derives it from the reports. A machine first publishes a *claim*, and
//! starts only if the places suffice for all claims that its node then sees. If they do not, the last claims are withdrawn.
//! Such conflicts are rare, because all nodes offer the free places to the machines in the same order.

use super::fleet::Fleet;
use super::halt::{freed_places, is_lifted, limited_bundle, rejected_version};
use super::inventory::Inventory;
use super::registers::StoredReport;
use crate::bundle::Bundle;
use crate::spread::StartOrder;
use rumormill_api::inventory::{AdmissionView, MachineHealth, MachineState};
use rumormill_api::reports::{Admission, MachineReport, PlaceStage};
use rumormill_core::sort::sort;
use rumormill_core::store::Key;
use rumormill_core::{Duration, Engine, Instant, NodeId, Store, hash};
use std::collections::BTreeMap;

/// With this many, seven rounds of trials lead from two machines to 10,000.
const PLACES_PER_PASS: usize = 4;

/// The time after which unclaimed places are offered to twice as many machines, because the first ones may never respond.
const OFFER_TIME: Duration = Duration::from_secs(5);

/// How long a node keeps the offers of a key for which no machine asks.
const RETENTION: Duration = Duration::from_secs(60);

/// Maximum number of machines that the description of a stall names.
const NAMED_MAX: usize = 5;

/// The position of a machine in the order of one version.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Position {
    machine: u64,
    /// Distinguishes the directories of one leaf.
    pub(crate) consumer: u64,
}

/// The part that a machine has in the deployment of one version.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Role {
    /// It needs no place, or cannot use one.
    Uninvolved,
    /// It needs a place, but may not be ready to claim one.
    Delayed,
    Queued,
    Claiming,
    Trying,
    Passed,
    Failed,
    /// It has a place, but neither a result nor a running trial.
    Silent,
}

/// The use of the places of one bundle.
#[derive(Debug, Default)]
pub(super) struct Places {
    total: usize,
    waiting: usize,
    /// The number of machines that claim a place or run their trial.
    busy: usize,
    passed: usize,
    /// The number of machines that have failed or are silent.
    pub(super) blocked: usize,
    /// The first few of those, each with its reason.
    blockers: Vec<String>,
}

/// The responses to the machines of one bundle.
#[derive(Debug)]
pub(crate) struct Offers {
    pub(crate) version: String,
    places: Places,
    sorted_claims: Vec<Position>,
    /// The first machine in the queue for which the free places do not suffice.
    first_excluded: Option<Position>,
    read_at: Instant,
    /// When the number of free or taken places last changed.
    changed_at: Instant,
}

/// The latest offers, by key.
#[derive(Debug, Default)]
pub(crate) struct Admissions(BTreeMap<Key, Offers>);

impl Position {
    /// `machine` is the name of a leaf, or the register of a member's report. The order is therefore that of the spread.
    pub(crate) fn new(machine: &str, report: &MachineReport, version: &str) -> Self {
        Self { machine: StartOrder::of_version(version).sort_key(machine), consumer: consumer_id(report) }
    }

    fn of(stored: &StoredReport, version: &str) -> Self {
        let machine = if stored.leaf.is_some() { stored.node.as_str() } else { stored.register.as_str() };
        Self::new(machine, &stored.report, version)
    }
}

impl Admissions {
    /// Returns the offers for a key's bundle, which may be as old as `age_max`. Returns `None` if the bundle needs no admission.
    pub(crate) fn offers(
        &mut self,
        key: &Key,
        age_max: Duration,
        engine: &Engine<Store>,
        fleet: &Fleet,
        now: Instant,
    ) -> Option<&Offers> {
        let is_fresh = self.0.get(key).is_some_and(|offers| now < offers.read_at + age_max);
        if !is_fresh {
            self.0.retain(|_, offers| now < offers.read_at + RETENTION);
            let previous = self.0.remove(key);
            let bundle = limited_bundle(key, engine.state())?;
            let offers = Inventory::read(engine, fleet).offers(key, bundle, previous, now)?;
            self.0.insert(key.clone(), offers);
        }
        self.0.get(key)
    }
}

impl Offers {
    /// Responds to a machine that [needs a place](needs_place).
    pub(crate) fn admission(&self, position: Position, report: &MachineReport) -> Admission {
        if place_stage(report, &self.version) != Some(PlaceStage::Claimed) {
            return if self.is_offered(position) { Admission::Offered } else { Admission::Waiting };
        }
        // These offers can be older than the claim.
        let Ok(rank) = self.sorted_claims.binary_search(&position) else { return Admission::Offered };
        let excess = self.places.taken().saturating_sub(self.places.total);
        if excess == 0 {
            Admission::Granted
        } else if rank + excess < self.sorted_claims.len() {
            // A later claim may already have been granted, so this one must wait for its withdrawal.
            Admission::Offered
        } else {
            Admission::Waiting
        }
    }

    pub(crate) fn is_offered(&self, position: Position) -> bool {
        self.places.free() > 0 && self.first_excluded.is_none_or(|excluded| position < excluded)
    }
}

impl Places {
    pub(super) fn is_stalled(&self) -> bool {
        self.waiting > 0 && self.busy == 0 && self.free() == 0
    }

    /// Returns `None` if no machine waits.
    pub(super) fn view(&self) -> Option<AdmissionView> {
        let subject = match self.waiting {
            0 => return None,
            1 => "1 machine waits".to_owned(),
            count => format!("{count} machines wait"),
        };
        let mut view = AdmissionView::default();
        view.is_stalled = self.is_stalled();
        if view.is_stalled {
            view.detail = format!("{subject}, and no place is free: {}", self.blockers.join(", "));
            if self.blocked > self.blockers.len() {
                view.detail += &format!(", and {} more", self.blocked - self.blockers.len());
            }
        } else {
            view.detail =
                format!("{subject} for a place, with {} on trial and {} passed", self.busy, self.passed);
        }
        Some(view)
    }

    fn taken(&self) -> usize {
        self.busy + self.passed + self.blocked
    }

    fn free(&self) -> usize {
        self.total.saturating_sub(self.taken())
    }

    fn add_blocked(&mut self, node: &NodeId, reason: &str, count: usize) {
        self.blocked += count;
        if self.blockers.len() < NAMED_MAX {
            self.blockers.push(format!("{node} {reason}"));
        }
    }
}

impl Inventory<'_> {
    /// Returns `None` if the bundle needs no admission.
    pub(super) fn places(&self, key: &Key, bundle: &Bundle) -> Option<Places> {
        let store = self.engine.state();
        let initial = initial_places(key, bundle, store)?;
        let mut places = Places::default();
        for (stored, _, similar) in self.counted_reports_of(key) {
            let count = 1 + similar as usize;
            match self.role(stored, &bundle.version) {
                Role::Uninvolved => {}
                Role::Delayed | Role::Queued => places.waiting += count,
                Role::Claiming | Role::Trying => places.busy += count,
                Role::Passed => places.passed += count,
                Role::Failed => places.add_blocked(&stored.node, "has failed", count),
                Role::Silent => places.add_blocked(&stored.node, "has not finished its trial", count),
            }
        }
        let earned = places.passed * PLACES_PER_PASS;
        let freed = freed_places(key, &bundle.version, store);
        places.total = initial.saturating_add(earned).saturating_add(freed);
        Some(places)
    }

    /// Returns `true` if no machine has passed the key's present bundle, and some have rejected it or are subject to its places.
    /// A rollback would give such a bundle to all machines, without a limit on failures.
    pub(crate) fn is_unproven(&self, key: &Key, bundle: &Bundle) -> bool {
        let version = &bundle.version;
        let mut has_rejection = false;
        let mut is_held_back = false;
        let mut has_canary = false;
        for (StoredReport { report, .. }, installed) in self.reports_of(key) {
            let is_installed = report.has_fallback && installed.version.as_ref() == Some(version);
            if rejected_version(report) == Some(version) {
                has_rejection = true;
            } else if needs_place(report, version)
                || place_stage(report, version) == Some(PlaceStage::Started)
            {
                is_held_back = true;
            } else if is_installed && report.state != MachineState::Trying {
                return false;
            } else if is_installed {
                // A canary that has passed is still `trying` for a moment after the commit.
                has_canary = true;
            }
        }
        let has_places = initial_places(key, bundle, self.engine.state()).is_some();
        has_rejection || (has_places && is_held_back && !has_canary)
    }

    pub(super) fn is_queued(&self, stored: &StoredReport, version: &str) -> bool {
        self.role(stored, version) == Role::Queued
    }

    fn offers(&self, key: &Key, bundle: Bundle, previous: Option<Offers>, now: Instant) -> Option<Offers> {
        let places = self.places(key, &bundle)?;
        let version = bundle.version;
        let unchanged = previous.filter(|previous| {
            previous.version == version
                && previous.places.total == places.total
                && previous.places.taken() == places.taken()
        });
        let changed_at = unchanged.map_or(now, |previous| previous.changed_at);
        let doublings = now.since(changed_at).as_micros() / OFFER_TIME.as_micros();
        let offer_count = places.free().saturating_mul(2_usize.saturating_pow(doublings as u32));
        let mut first_excluded = None;
        if (1..places.waiting).contains(&offer_count) {
            let mut queue = self.positions(Role::Queued, key, &version);
            if offer_count < queue.len() {
                let (_, position, _) = queue.select_nth_unstable(offer_count);
                first_excluded = Some(*position);
            }
        }
        let mut sorted_claims = self.positions(Role::Claiming, key, &version);
        sort(&mut sorted_claims);
        Some(Offers { version, places, sorted_claims, first_excluded, read_at: now, changed_at })
    }

    fn positions(&self, role: Role, key: &Key, version: &str) -> Vec<Position> {
        let has_role = |stored: &StoredReport| self.role(stored, version) == role;
        let reports = self.select_reports(key, &has_role);
        reports.into_iter().map(|stored| Position::of(stored, version)).collect()
    }

    fn role(&self, stored: &StoredReport, version: &str) -> Role {
        let report = &stored.report;
        let is_present = self.is_machine_online(stored) && report.state != MachineState::NoConsumer;
        let has_problem = report.failed_version.as_deref() == Some(version);
        let has_failed = rejected_version(report).is_some_and(|rejected| rejected == version);
        match place_stage(report, version) {
            Some(PlaceStage::Passed) => Role::Passed,
            Some(PlaceStage::Claimed) if is_present => Role::Claiming,
            Some(_) if has_failed => Role::Failed,
            Some(_) if is_present && report.state != MachineState::Failing => Role::Trying,
            // A machine may have started its trial before it could report that.
            Some(_) => Role::Silent,
            None if !is_present || !needs_place(report, version) => Role::Uninvolved,
            None if self.machine_health(stored) != Some(MachineHealth::Up) => Role::Uninvolved,
            None if has_problem || report.state == MachineState::Trying => Role::Delayed,
            None => Role::Queued,
        }
    }
}

/// Returns the number of places with which a bundle starts, or `None` if only its spread paces the machines.
pub(crate) fn initial_places(key: &Key, bundle: &Bundle, store: &Store) -> Option<usize> {
    let limit = bundle.options.max_failures?;
    let needs_admission = bundle.options.admission_spread_ms.is_some()
        && !bundle.fields.force
        && !is_lifted(key, &bundle.version, store);
    needs_admission.then_some(limit.get() as usize)
}

/// Returns `true` if the machine may yet claim a place for this version, or has claimed one.
pub(crate) fn needs_place(report: &MachineReport, version: &str) -> bool {
    if let Some(stage) = place_stage(report, version) {
        return stage == PlaceStage::Claimed;
    }
    let is_installed = report.keys.iter().any(|installed| installed.version.as_deref() == Some(version));
    let is_rejected =
        report.state == MachineState::Rejected && report.failed_version.as_deref() == Some(version);
    report.knows_admission && report.has_fallback && !is_installed && !is_rejected
}

/// Identifies a consumer among those of its node.
pub(crate) fn consumer_id(report: &MachineReport) -> u64 {
    hash::part(&report.path, &[hash::part(&report.service, &[])])
}

fn place_stage(report: &MachineReport, version: &str) -> Option<PlaceStage> {
    let place = report.place.as_ref()?;
    (place.version == version).then_some(place.stage)
}
