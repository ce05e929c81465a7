//! The incidents of deployments: the periods in which a key had drift, its bundle was halted or stalled, or a service failed on leaves.

use crate::fleet::deploy::halt::limited_bundle;
use crate::fleet::deploy::health::ServiceOnLeaves;
use crate::fleet::deploy::inventory::{Inventory, PresentValue};
use crate::fleet::deploy::leaf_table::LeafTable;
use crate::fleet::deploy::progress::Pauses;
use crate::keys::reserved::Family;
use rumormill_api::incidents::DeploymentIncident;
use rumormill_api::inventory::{AdmissionView, abbreviate};
use rumormill_api::next_step::NextStep;
use rumormill_core::sort::sort_by;
use rumormill_core::store::Key;
use rumormill_core::{Engine, Event, Instant, NodeId, Store, service_name};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::mem;

/// Maximum number of resolved incidents. The limits on reports bound the open ones.
const RESOLVED_MAX: usize = 64;

/// Maximum number of nodes that an outage or a resolved incident lists.
const LISTED_NODES_MAX: usize = 32;

/// An update reads all reports, so the next periodic one waits an additional round for this many.
const REPORTS_PER_SKIPPED_ROUND: usize = 50;

/// Maximum number of rounds without a periodic update. It bounds the error in the times of an incident.
const SKIPPED_ROUNDS_MAX: usize = 5;

#[derive(Debug, Default)]
pub(crate) struct DeploymentIncidents {
    open: BTreeMap<Subject, OpenIncident>,
    /// The newest comes first.
    resolved: VecDeque<DeploymentIncident>,
    /// The keys of the inventory at the last update. `None` before the first.
    reported_keys: Option<BTreeSet<Key>>,
    /// Whether no event since the last update can have changed an incident.
    is_up_to_date: bool,
    rounds_to_skip: usize,
    pub(crate) pauses: Pauses,
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Subject {
    /// The key, or the service of an outage.
    name: String,
    kind: &'static str,
}

#[derive(Debug)]
struct OpenIncident {
    /// In microseconds since the Unix epoch.
    since_us: u64,
    present: DeploymentIncident,
    /// The record that remains after the end. It describes the time at which the most nodes were affected.
    worst: DeploymentIncident,
    /// The number of nodes at that time.
    worst_count: usize,
    /// The number of drifted leaves that `present` does not name.
    unnamed_count: usize,
}

impl DeploymentIncidents {
    pub(crate) fn on_event(&mut self, event: &Event) {
        let Some(keys) = &self.reported_keys else { return };
        let is_relevant = match event {
            Event::Changed { key, .. } => {
                let name = key.as_str();
                matches!(
                    Family::of(name),
                    Some(Family::MachineReport | Family::LiftedHalt | Family::LeafRecord | Family::LeafState)
                ) || keys.contains(key)
            }
            // A stopped consumer is drift only while its node is online, and the instances count as machines.
            Event::Member { .. } | Event::LinkUp { .. } | Event::LinkDown { .. } | Event::Service { .. } => {
                !keys.is_empty()
            }
            _ => false,
        };
        self.is_up_to_date &= !is_relevant;
    }

    pub(crate) fn on_round(&mut self, engine: &Engine<Store>, leaf_table: &LeafTable, now: Instant) {
        if self.rounds_to_skip > 0 {
            self.rounds_to_skip -= 1;
        } else {
            self.refresh(engine, leaf_table, now);
        }
    }

    /// Updates the incidents if an event may have changed them. This runs in rounds and before a query, instead of once per event.
    pub(crate) fn refresh(&mut self, engine: &Engine<Store>, leaf_table: &LeafTable, now: Instant) {
        self.is_up_to_date &= !self.pauses.needs_update(now);
        // An incomplete store can have a report without its key.
        if !self.is_up_to_date && engine.sync_status().is_ready {
            self.update(engine, leaf_table, now);
        }
    }

    /// Returns the number of drifted leaves that the open incidents do not name.
    pub(crate) fn unnamed_drift_count(&self) -> usize {
        self.open.values().map(|open| open.unnamed_count).sum()
    }

    /// Returns the open incidents in the order of their keys, and then the resolved ones from newest to oldest.
    pub(crate) fn report(&self) -> Vec<DeploymentIncident> {
        let mut incidents = Vec::new();
        for open in self.open.values() {
            let mut incident = open.present.clone();
            incident.since_us = Some(open.since_us);
            incidents.push(incident);
        }
        sort_by(&mut incidents, |a, b| a.key.cmp(&b.key).then_with(|| a.kind.cmp(&b.kind)));
        incidents.extend(self.resolved.iter().cloned());
        incidents
    }

    fn update(&mut self, engine: &Engine<Store>, leaf_table: &LeafTable, now: Instant) {
        let now_us = engine.state().unix(now).as_micros();
        let inventory = Inventory::read(engine, leaf_table);
        let keys: BTreeSet<Key> = inventory.keys().collect();
        let report_count: usize = keys.iter().map(|key| inventory.reports_of(key).count()).sum();
        self.rounds_to_skip = (report_count / REPORTS_PER_SKIPPED_ROUND).min(SKIPPED_ROUNDS_MAX);
        let mut pauses = Vec::new();
        for key in &keys {
            let pause = limited_bundle(key, engine.state()).and_then(|bundle| inventory.pause(key, &bundle));
            pauses.extend(pause.map(|pause| (key.clone(), pause)));
        }
        self.pauses.update(pauses, now);
        let inventory = inventory.with_pauses(&self.pauses);
        let mut previous = mem::take(&mut self.open);
        let of_keys = keys.iter().flat_map(|key| find_incidents(key, &inventory, engine.state()));
        let outages =
            leaf_table.health.services(engine).filter_map(|service| find_outage(&service, leaf_table));
        for (subject, mut found) in of_keys.chain(outages) {
            if let Some(earlier) = previous.remove(&subject) {
                found.since_us = earlier.since_us;
                if earlier.worst_count > found.worst_count {
                    found.worst_count = earlier.worst_count;
                    found.worst = earlier.worst;
                }
            } else if self.reported_keys.is_some() {
                found.since_us = now_us;
            } else {
                // The incident is older than this node's start, so the reports date it, by the clocks of their nodes.
                found.since_us = found.since_us.min(now_us);
            }
            self.open.insert(subject, found);
        }
        for OpenIncident { since_us, mut worst, .. } in previous.into_values() {
            worst.since_us = Some(since_us);
            worst.until_us = Some(now_us.max(since_us));
            worst.nodes.truncate(LISTED_NODES_MAX);
            self.resolved.push_front(worst);
        }
        self.resolved.truncate(RESOLVED_MAX);
        self.reported_keys = Some(keys);
        self.is_up_to_date = true;
    }
}

/// Returns the one incident of all leaves on which a service fails. The instances of members have incidents of their own.
fn find_outage(service: &ServiceOnLeaves<'_>, leaf_table: &LeafTable) -> Option<(Subject, OpenIncident)> {
    let ServiceOnLeaves { counts, failing } = service;
    let name = &counts.name;
    let leaves: BTreeSet<&NodeId> =
        failing.iter().flat_map(|leaves| leaves.iter().take(LISTED_NODES_MAX)).collect();
    let mut reports = leaves.iter().flat_map(|leaf| leaf_table.reports_of_leaf(leaf));
    let first = reports.find(|stored| {
        service_name::is_same(&stored.report.service, name) && !stored.report.keys.is_empty()
    })?;
    let failing_count = (counts.down + counts.degraded) as usize;
    let total = failing_count + (counts.up + counts.maintenance) as usize;

    let mut present = DeploymentIncident::default();
    present.key.clone_from(&first.report.keys[0].key);
    present.kind = DeploymentIncident::OUTAGE.to_owned();
    present.service = Some(name.clone());
    present.is_critical = counts.up + counts.degraded == 0;
    present.nodes = leaves.iter().take(LISTED_NODES_MAX).map(ToString::to_string).collect();
    present.detail = abbreviate(&present.nodes, failing_count);
    let state = if present.is_critical { "down" } else { "failing" };
    let noun = if total == 1 { "leaf" } else { "leaves" };
    let impact = format!("{state} on {failing_count} of {total} online {noun}");
    let mut worst = present.clone();
    worst.title = format!("{name} was {impact}");
    present.title = format!("{name} is {impact}");

    let subject = Subject { name: name.clone(), kind: DeploymentIncident::OUTAGE };
    let incident = OpenIncident {
        since_us: first.written_us,
        present,
        worst,
        worst_count: failing_count,
        unnamed_count: 0,
    };
    Some((subject, incident))
}

/// Returns the present incidents of a key, each with the time of the report that has caused it.
fn find_incidents(key: &Key, inventory: &Inventory<'_>, store: &Store) -> Vec<(Subject, OpenIncident)> {
    let value = PresentValue::read(key, store);
    let mut found = Vec::new();
    if let Some(view) = inventory.view_if_drifted(key, &value)
        && let Some(mut present) = DeploymentIncident::of_drift(&view)
    {
        present.detail = view.describe_drift();
        let mut worst = present.clone();
        worst.title = format!("{key} had drifted: {}", view.count_drift());
        let unnamed_count: usize = view.drifted().map(|machine| machine.similar as usize).sum();
        let reported_us = view.drifted().filter_map(|machine| machine.reported_us).min();
        let subject = Subject { name: key.to_string(), kind: DeploymentIncident::DRIFT };
        found.push((
            subject,
            OpenIncident {
                since_us: reported_us.unwrap_or(u64::MAX),
                present,
                worst_count: worst.nodes.len() + unnamed_count,
                worst,
                unnamed_count,
            },
        ));
    }
    let Some(bundle) = &value.bundle else { return found };
    if let Some(halt) = inventory.halt(key, bundle) {
        let cause = halt.describe(&bundle.fields.revision);
        let mut present = DeploymentIncident::default();
        present.key = key.to_string();
        present.kind = DeploymentIncident::HALT.to_owned();
        present.nodes = halt.nodes.iter().map(ToString::to_string).collect();
        let mut worst = present.clone();
        worst.title = format!("{key} was halted: {cause}");
        present.title = format!("{key} is halted: {cause}");
        let steps = NextStep::of_deployment(&inventory.view(key, &value));
        present.detail = format!("deploy a fix, or roll back; {}", NextStep::join(&steps));
        let subject = Subject { name: key.to_string(), kind: DeploymentIncident::HALT };
        found.push((
            subject,
            OpenIncident {
                since_us: halt.reported_us,
                present,
                worst_count: halt.nodes.len(),
                worst,
                unnamed_count: 0,
            },
        ));
    } else if let Some(admission) = inventory.admission(key, bundle)
        && admission.is_stalled
    {
        found.push(stall_incident(key, admission));
    }
    found
}

fn stall_incident(key: &Key, admission: AdmissionView) -> (Subject, OpenIncident) {
    let mut present = DeploymentIncident::default();
    present.key = key.to_string();
    present.kind = DeploymentIncident::STALL.to_owned();
    present.detail = admission.detail;
    let mut worst = present.clone();
    worst.title = format!("{key} had stalled");
    present.title = format!("{key} has stalled");
    let subject = Subject { name: key.to_string(), kind: DeploymentIncident::STALL };
    // No report marks the time at which a machine went silent.
    (subject, OpenIncident { since_us: u64::MAX, present, worst, worst_count: 0, unnamed_count: 0 })
}
