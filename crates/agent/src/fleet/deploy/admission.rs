//! Decides which machines may start a trial of a bundle with `max_failures`.
//!
//! A machine first publishes a *claim*, and starts only if the [places](super::places) suffice for all claims that its node then
//! sees. If they do not, the last claims are withdrawn. Such conflicts are rare, because all nodes offer the free places to the
//! machines in the same order. The limit on the concurrent trials of members works in the same way, so a member must fit two
//! *quotas*.

use super::halt::limited_bundle;
use super::inventory::Inventory;
use super::leaf_table::LeafTable;
use super::places::Places;
use super::registers::StoredReport;
use super::roles::{Pool, Role, Standing, consumer_id, held_place};
use crate::fleet::spread::StartOrder;
use crate::keys::fleet::bundle::{Bundle, MEMBER_SHARE};
use rumormill_api::inventory::MachineState;
use rumormill_api::reports::{Admission, MachineReport, PlaceStage};
use rumormill_core::sort::sort;
use rumormill_core::store::Key;
use rumormill_core::{Duration, Engine, Instant, Store};
use std::collections::{BTreeMap, BTreeSet};

/// The time after which unclaimed places are offered to twice as many machines, because the first ones may never respond.
const OFFER_TIME: Duration = Duration::from_secs(5);

/// How long a node keeps the offers of a key for which no machine asks.
const RETENTION: Duration = Duration::from_secs(60);

/// The position of a machine in the order of one version.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Position {
    machine: u64,
    /// Distinguishes the directories of one leaf.
    pub(crate) consumer: u64,
}

/// A machine that requests its admission.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Applicant<'a> {
    pub(crate) report: &'a MachineReport,
    pub(crate) position: Position,
    /// The pool that the present health of its service selects.
    pub(crate) pool: Pool,
}

/// The responses to the machines of one bundle.
#[derive(Debug)]
pub(crate) struct Offers {
    pub(crate) version: String,
    regular: PoolOffers,
    spare: PoolOffers,
    read_at: Instant,
}

/// The latest offers, by key.
#[derive(Debug, Default)]
pub(crate) struct Admissions(BTreeMap<Key, Offers>);

#[derive(Debug)]
struct PoolOffers {
    places: Quota,
    /// The concurrent trials of members.
    trials: Quota,
}

/// A number of permits that machines claim.
#[derive(Debug)]
struct Quota {
    usage: Usage,
    /// When `usage` last changed.
    changed_at: Instant,
    sorted_claims: Vec<Position>,
    /// The first machine in the queue to which no permit is offered.
    first_excluded: Option<Position>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Usage {
    total: usize,
    /// The number of permits that are in use or claimed.
    taken: usize,
    /// The number of further permits that are offered to no machine.
    reserved: usize,
}

/// The members of a deployment, by their part in the limit on concurrent trials.
#[derive(Default)]
struct MemberTrials {
    total: usize,
    running_count: usize,
    claims: Vec<Position>,
    queues: BTreeMap<Pool, Vec<Position>>,
}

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
        leaf_table: &LeafTable,
        now: Instant,
    ) -> Option<&Offers> {
        let is_fresh = self.0.get(key).is_some_and(|offers| now < offers.read_at + age_max);
        if !is_fresh {
            self.0.retain(|_, offers| now < offers.read_at + RETENTION);
            let previous = self.0.remove(key);
            let bundle = limited_bundle(key, engine.state())?;
            let previous = previous.filter(|previous| previous.version == bundle.version);
            let offers = Inventory::read(engine, leaf_table).offers(key, &bundle, previous.as_ref(), now)?;
            self.0.insert(key.clone(), offers);
        }
        self.0.get(key)
    }
}

impl Offers {
    /// Responds to a leaf that [needs a place](super::roles::needs_place).
    pub(crate) fn admit_leaf(&self, applicant: Applicant<'_>) -> Admission {
        let Applicant { report, position, pool } = applicant;
        match held_place(report, &self.version) {
            Some(claim) => self.pool(claim.pool).places.judge_claim(position),
            None => offer_if(self.is_offered(pool, position)),
        }
    }

    /// Responds to a member that [may start a trial](super::roles::awaits_pass).
    pub(crate) fn admit_member(&self, applicant: Applicant<'_>) -> Admission {
        let Applicant { report, position, pool } = applicant;
        let trials = &self.pool(pool).trials;
        match held_place(report, &self.version).map(|place| place.stage) {
            None => stricter(self.admit_leaf(applicant), offer_if(trials.is_offered(position))),
            Some(PlaceStage::Claimed) => stricter(self.admit_leaf(applicant), trials.judge_claim(position)),
            Some(_) if report.is_starting => trials.judge_claim(position),
            // A retry is not part of the queue, because its machine has the place that the others may be waiting for.
            Some(_) => offer_if(trials.usage.free() > 0),
        }
    }

    pub(crate) fn is_offered(&self, pool: Pool, position: Position) -> bool {
        self.pool(pool).places.is_offered(position)
    }

    fn pool(&self, pool: Pool) -> &PoolOffers {
        match pool {
            Pool::Regular => &self.regular,
            Pool::Spare => &self.spare,
        }
    }
}

impl Usage {
    fn free(self) -> usize {
        self.total.saturating_sub(self.taken + self.reserved)
    }
}

impl Quota {
    fn new(usage: Usage, mut claims: Vec<Position>, previous: Option<&Self>, now: Instant) -> Self {
        let changed_at = match previous {
            Some(previous) if previous.usage == usage => previous.changed_at,
            _ => now,
        };
        sort(&mut claims);
        Self { usage, changed_at, sorted_claims: claims, first_excluded: None }
    }

    /// Returns the number of machines to which the free permits are offered.
    fn offer_count(&self, now: Instant) -> usize {
        let doublings = now.since(self.changed_at).as_micros() / OFFER_TIME.as_micros();
        self.usage.free().saturating_mul(2_usize.saturating_pow(doublings as u32))
    }

    /// Offers the free permits to the first machines of `queue`, and returns those.
    fn offer_to(&mut self, mut queue: Vec<Position>, now: Instant) -> Vec<Position> {
        let offer_count = self.offer_count(now);
        if offer_count < queue.len() {
            let (_, position, _) = queue.select_nth_unstable(offer_count);
            self.first_excluded = Some(*position);
            queue.truncate(offer_count);
        }
        queue
    }

    fn is_offered(&self, position: Position) -> bool {
        self.usage.free() > 0 && self.first_excluded.is_none_or(|excluded| position < excluded)
    }

    fn judge_claim(&self, position: Position) -> Admission {
        // A hub's offers can be older than the claim. If they have no permit for it, the claim must not linger.
        let Ok(rank) = self.sorted_claims.binary_search(&position) else {
            return offer_if(self.usage.taken < self.usage.total);
        };
        let excess = self.usage.taken.saturating_sub(self.usage.total);
        if excess == 0 {
            return Admission::Granted;
        }
        // A later claim may already have been granted, so this one must wait for its withdrawal.
        offer_if(rank + excess < self.sorted_claims.len())
    }
}

impl Inventory<'_> {
    pub(super) fn is_queued(&self, stored: &StoredReport, bundle: &Bundle) -> bool {
        self.standing(stored, bundle).is_some_and(|standing| standing.role == Role::Queued)
    }

    fn offers(&self, key: &Key, bundle: &Bundle, previous: Option<&Offers>, now: Instant) -> Option<Offers> {
        let places = self.places(key, bundle)?;
        let members = self.member_trials(key, bundle);
        let offers_of = |pool: Pool| {
            let previous = previous.map(|previous| previous.pool(pool));
            let claiming = Standing { pool, role: Role::Claiming };
            let claims = self.positions(key, bundle, |_, standing| standing == claiming);
            let previous_places = previous.map(|previous| &previous.places);
            let mut pool_places = Quota::new(place_usage(&places, pool), claims, previous_places, now);
            let previous_trials = previous.map(|previous| &previous.trials);
            let mut trials = Quota::new(members.usage(pool), members.claims.clone(), previous_trials, now);

            // A place is not offered to a member that could not use it, because the leaves behind it would wait in vain.
            let mut queue = trials.offer_to(members.queue(pool).to_vec(), now);
            // Listing the leaves is the largest cost of a hub's review, and is needless if all or none of them get an offer.
            if (1..places.pool(pool).queued).contains(&pool_places.offer_count(now)) {
                let queued = Standing { pool, role: Role::Queued };
                queue.extend(
                    self.positions(key, bundle, |stored, standing| {
                        stored.leaf.is_some() && standing == queued
                    }),
                );
                pool_places.offer_to(queue, now);
            }
            PoolOffers { places: pool_places, trials }
        };
        let regular = offers_of(Pool::Regular);
        let spare = offers_of(Pool::Spare);
        Some(Offers { version: bundle.version.clone(), regular, spare, read_at: now })
    }

    fn member_trials(&self, key: &Key, bundle: &Bundle) -> MemberTrials {
        let mut trials = MemberTrials::default();
        let mut online_nodes = BTreeSet::new();
        for stored in self.member_reports_of(key).filter(|stored| self.is_present(stored)) {
            online_nodes.insert(&stored.node);
            let Some(Standing { pool, role }) = self.standing(stored, bundle) else { continue };
            let position = Position::of(stored, &bundle.version);
            match role {
                Role::Queued => trials.queues.entry(pool).or_default().push(position),
                Role::Claiming | Role::Starting => trials.claims.push(position),
                Role::Trying => trials.running_count += 1,
                // It finishes its trial of the previous bundle.
                Role::Delayed if stored.report.state == MachineState::Trying => trials.running_count += 1,
                Role::Delayed | Role::Retrying | Role::Passed | Role::Failed | Role::Silent => {}
            }
        }
        trials.total = online_nodes.len().div_ceil(MEMBER_SHARE);
        trials
    }

    fn positions(
        &self,
        key: &Key,
        bundle: &Bundle,
        is_selected: impl Fn(&StoredReport, Standing) -> bool,
    ) -> Vec<Position> {
        let reports = self.select_reports(key, &|stored| {
            self.standing(stored, bundle).is_some_and(|standing| is_selected(stored, standing))
        });
        reports.into_iter().map(|stored| Position::of(stored, &bundle.version)).collect()
    }
}

impl MemberTrials {
    fn queue(&self, pool: Pool) -> &[Position] {
        self.queues.get(&pool).map_or(&[], Vec::as_slice)
    }

    fn usage(&self, pool: Pool) -> Usage {
        // An unhealthy member must not delay a healthy one.
        let reserved = if pool == Pool::Spare { self.queue(Pool::Regular).len() } else { 0 };
        Usage { total: self.total, taken: self.running_count + self.claims.len(), reserved }
    }
}

fn place_usage(places: &Places, pool: Pool) -> Usage {
    let pool_use = places.pool(pool);
    let total = if places.failing.is_some() { 0 } else { pool_use.total };
    Usage { total, taken: pool_use.taken(), reserved: 0 }
}

fn offer_if(is_offered: bool) -> Admission {
    if is_offered { Admission::Offered } else { Admission::Waiting }
}

/// Returns the response that allows less.
fn stricter(a: Admission, b: Admission) -> Admission {
    if a == Admission::Waiting || b == Admission::Granted { a } else { b }
}
