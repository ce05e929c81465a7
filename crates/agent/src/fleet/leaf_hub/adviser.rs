//! Derives the halts, spreads and admissions of a hub's leaves, which lack the reports of the other machines.

use super::protocol::{LeafReport, PlaceOffer, SpreadAdvice};
use crate::fleet::deploy::admission::{Admissions, Applicant, Offers, Position};
use crate::fleet::deploy::halt::limited_bundle;
use crate::fleet::deploy::inventory::Inventory;
use crate::fleet::deploy::leaf_table::LeafTable;
use crate::fleet::deploy::places::initial_places;
use crate::fleet::deploy::registers::{StoredReport, read_reports};
use crate::fleet::deploy::roles::{Pool, needs_place, rejected_version};
use crate::keys::reserved::Family;
use rumormill_api::inventory::MachineHealth;
use rumormill_api::reports::Admission;
use rumormill_core::store::Key;
use rumormill_core::{Duration, Engine, Instant, NodeId, Store};
use std::collections::BTreeMap;
use std::mem;

/// How long the halt of a key is reused. Deriving it parses the bundle.
const HALT_CACHE_TIME: Duration = Duration::from_millis(100);

/// The interval at which a hub counts the free places while leaves wait.
const REVIEW_INTERVAL: Duration = Duration::from_millis(250);

/// Maximum number of leaves that one review wakes for a key. Each then tests a new connection, which takes the hub 2 to 3 ms.
const WOKEN_MAX: usize = 50;

#[derive(Debug, Default)]
pub(super) struct Adviser {
    /// The spread of each key's bundle, without the position of a leaf.
    halts: BTreeMap<Key, Option<SpreadAdvice>>,
    halts_expire_at: Instant,
    /// The reports of members that have a rejection. `None` if any report of a member has changed since they were read.
    member_rejections: Option<Vec<StoredReport>>,
    admissions: Admissions,
    queues: BTreeMap<Key, Queue>,
    review_at: Instant,
}

/// The leaves that wait for a place.
#[derive(Debug, Default)]
struct Queue {
    version: String,
    leaves: BTreeMap<Pool, BTreeMap<Position, NodeId>>,
}

impl Queue {
    /// Removes the first few leaves to which a place is offered. Without `offers`, no leaf needs to wait any more.
    fn take_offered(&mut self, offers: Option<&Offers>) -> Vec<NodeId> {
        let mut taken = Vec::new();
        for (pool, leaves) in &mut self.leaves {
            while taken.len() < WOKEN_MAX
                && let Some(first) = leaves.first_entry()
                && offers.is_none_or(|offers| offers.is_offered(*pool, *first.key()))
            {
                taken.push(first.remove());
            }
        }
        self.leaves.retain(|_, leaves| !leaves.is_empty());
        taken
    }
}

impl Adviser {
    pub(super) fn deadline(&self) -> Option<Instant> {
        (!self.queues.is_empty()).then_some(self.review_at)
    }

    pub(super) fn on_key_changed(&mut self, key: &Key) {
        if Family::MachineReport.contains(key) {
            self.member_rejections = None;
        }
        self.halts.remove(key);
    }

    /// Returns the advice for a leaf's reports of `key`, or `None` unless its bundle has `max_failures`.
    pub(super) fn advise(
        &mut self,
        leaf: &NodeId,
        reports: &[&LeafReport],
        key: &Key,
        engine: &Engine<Store>,
        leaf_table: &mut LeafTable,
        now: Instant,
    ) -> Option<SpreadAdvice> {
        let mut advice = self.halt_of(key, engine, leaf_table, now)?;
        let version = &advice.version;
        advice.position_ppm = leaf_table.spread_position_ppm(leaf, key, version);
        let Some(own_offers) = &mut advice.offers else { return Some(advice) };
        for sent in reports.iter().filter(|sent| needs_place(&sent.report.0, version)) {
            let report = &sent.report.0;
            let pool = Pool::of_health(sent.health() == Some(MachineHealth::Up));
            let position = Position::new(leaf.as_str(), report, version);
            let mut admission = Admission::Waiting;
            if !advice.is_halted
                && let Some(offers) = self.admissions.offers(key, REVIEW_INTERVAL, engine, leaf_table, now)
                && offers.version == *version
            {
                admission = offers.admit_leaf(Applicant { report, position, pool });
            }
            let queue = self.queues.entry(key.clone()).or_default();
            if queue.version != *version {
                *queue = Queue { version: version.clone(), leaves: BTreeMap::new() };
            }
            for leaves in queue.leaves.values_mut() {
                leaves.remove(&position);
            }
            if admission == Admission::Waiting {
                queue.leaves.entry(pool).or_default().insert(position, leaf.clone());
            } else {
                own_offers.push(PlaceOffer { consumer: position.consumer, admission });
            }
        }
        Some(advice)
    }

    /// Returns the next few leaves whose wait has ended.
    pub(super) fn review(
        &mut self,
        engine: &Engine<Store>,
        leaf_table: &LeafTable,
        now: Instant,
    ) -> Vec<NodeId> {
        let mut woken = Vec::new();
        if self.deadline().is_none_or(|at| now < at) {
            return woken;
        }
        self.review_at = now + REVIEW_INTERVAL;
        for (key, mut queue) in mem::take(&mut self.queues) {
            // A leaf asks for advice when it receives another value.
            let advice = self.halt_of(&key, engine, leaf_table, now);
            let Some(advice) = advice.filter(|advice| advice.version == queue.version) else { continue };
            if !advice.is_halted {
                let offers = self.admissions.offers(&key, REVIEW_INTERVAL, engine, leaf_table, now);
                woken.extend(queue.take_offered(offers));
            }
            if !queue.leaves.is_empty() {
                self.queues.insert(key, queue);
            }
        }
        woken
    }

    fn halt_of(
        &mut self,
        key: &Key,
        engine: &Engine<Store>,
        leaf_table: &LeafTable,
        now: Instant,
    ) -> Option<SpreadAdvice> {
        if now >= self.halts_expire_at {
            self.halts.clear();
            self.halts_expire_at = now + HALT_CACHE_TIME;
        }
        let derive = || {
            let bundle = limited_bundle(key, engine.state())?;
            let rejections = self.member_rejections.get_or_insert_with(|| read_rejections(engine.state()));
            let of_version =
                rejections.iter().filter(|stored| rejected_version(&stored.report) == Some(&bundle.version));
            let inventory = Inventory::new(of_version.cloned().collect(), engine, leaf_table);
            let is_halted = inventory.halt(key, &bundle).is_some();
            let offers = initial_places(key, &bundle, engine.state()).map(|_| Vec::new());
            let covers_unhealthy = bundle.options.paces_unhealthy();
            Some(SpreadAdvice {
                version: bundle.version,
                is_halted,
                position_ppm: None,
                offers,
                covers_unhealthy,
            })
        };
        self.halts.entry(key.clone()).or_insert_with(derive).clone()
    }
}

fn read_rejections(store: &Store) -> Vec<StoredReport> {
    let mut reports = read_reports(None, store);
    reports.retain(|stored| rejected_version(&stored.report).is_some());
    reports
}
