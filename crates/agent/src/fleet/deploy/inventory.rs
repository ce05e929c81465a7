//! Compares the reports of all machines with the present values of their keys.

use super::health::instance_health;
use super::leaf_table::LeafTable;
use super::progress::Pauses;
use super::registers::{StoredReport, read_reports};
use crate::fleet::rollouts::turns::OLD_FILES_ADVICE;
use crate::history::format_time;
use crate::keys::fleet::bundle::Bundle;
use rumormill_api::access::Scope;
use rumormill_api::inventory::{
    DeploymentList, DeploymentView, MachineCause, MachineHealth, MachineState, MachineView,
};
use rumormill_api::reports::{InstalledKey, MachineReport};
use rumormill_core::sort::sort_by;
use rumormill_core::store::Key;
use rumormill_core::{Engine, NodeId, Status, Store, service_name};
use rumormill_rollout::{ValueVersion, running_generation};
use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

/// Maximum number of the keys of leaves that a list has, with problems and without.
const LEAF_KEYS_MAX: usize = 100;

const PARTIAL_DATA_WARNING: &str = "a template names a set or a counter, which a leaf cannot receive";

pub(crate) struct Inventory<'a> {
    leaf_table: &'a LeafTable,
    pub(super) engine: &'a Engine<Store>,
    /// Without them, no deployment is stalled for its lack of progress.
    pub(super) pauses: Option<&'a Pauses>,
    reports_by_key: BTreeMap<String, Vec<Rc<StoredReport>>>,
    /// Computed on demand, because it visits every instance, and most clusters have no reports.
    health: OnceCell<BTreeMap<String, HealthByNode>>,
}

/// The nodes that offer a service, and its health on each.
type HealthByNode = BTreeMap<NodeId, MachineHealth>;

/// The present value of a key.
pub(crate) struct PresentValue {
    pub(crate) bundle: Option<Bundle>,
    stamp_us: Option<u64>,
}

impl<'a> Inventory<'a> {
    /// Reads the reports of the members. `leaf_table` has those of the leaves.
    pub(crate) fn read(engine: &'a Engine<Store>, leaf_table: &'a LeafTable) -> Self {
        Self::new(read_reports(None, engine.state()), engine, leaf_table)
    }

    pub(crate) fn new(
        member_reports: Vec<StoredReport>,
        engine: &'a Engine<Store>,
        leaf_table: &'a LeafTable,
    ) -> Self {
        let mut reports_by_key: BTreeMap<String, Vec<_>> = BTreeMap::new();
        for stored in member_reports.into_iter().map(Rc::new) {
            for installed in &stored.report.keys {
                reports_by_key.entry(installed.key.clone()).or_default().push(stored.clone());
            }
        }
        Self { engine, leaf_table, pauses: None, reports_by_key, health: OnceCell::new() }
    }

    pub(crate) fn with_pauses(self, pauses: &'a Pauses) -> Self {
        Self { pauses: Some(pauses), ..self }
    }

    pub(crate) fn list(&self, scope: &Scope) -> DeploymentList {
        let mut list = DeploymentList::default();
        for key in self.keys_in(scope) {
            list.deployments.push(self.deployment(&key));
        }
        list.leaf_services =
            self.leaf_table.health.services(self.engine).map(|service| service.counts).collect();
        list
    }

    /// Returns the number of online members and leaves on which a service fails.
    pub(crate) fn failing_machine_count(&self) -> usize {
        let services = health_by_service(self.engine);
        let mut nodes = BTreeSet::new();
        for (node, health) in services.values().flatten() {
            if health.is_failing() && self.is_online(node) {
                nodes.insert(node);
            }
        }
        for service in self.leaf_table.health.services(self.engine) {
            nodes.extend(service.failing.into_iter().flatten());
        }
        nodes.len()
    }

    /// Returns the keys that members have reported, and a limited number of those of leaves, in ascending order.
    pub(crate) fn keys(&self) -> impl Iterator<Item = Key> {
        self.keys_in(&Scope::ALL)
    }

    fn keys_in(&self, scope: &Scope) -> impl Iterator<Item = Key> + use<'_> {
        let mut keys = self.leaf_table.keys(scope, LEAF_KEYS_MAX);
        keys.extend(self.reports_by_key.keys().filter(|key| scope.contains(key)));
        sort_by(&mut keys, Ord::cmp);
        keys.dedup();
        keys.into_iter().filter_map(|key| Key::new(key).ok())
    }

    pub(crate) fn deployment(&self, key: &Key) -> DeploymentView {
        self.view(key, &PresentValue::read(key, self.engine.state()))
    }

    pub(crate) fn view(&self, key: &Key, present: &PresentValue) -> DeploymentView {
        let mut view = DeploymentView::default();
        view.key = key.to_string();
        view.version = present.stamp_us.map(|stamp_us| stamp_us.to_string());
        view.revision = present.stamp_us.map(format_time);
        let mut waiting_detail = None;
        if let Some(bundle) = &present.bundle
            && let Some(halt) = self.halt(key, bundle)
        {
            view.halt = Some(halt.view());
            waiting_detail =
                Some(format!("the deployment is halted: {}", halt.describe(&bundle.fields.revision)));
        } else if let Some(bundle) = &present.bundle {
            view.admission = self.admission(key, bundle);
        }
        for (stored, installed, similar) in self.counted_reports_of(key) {
            let mut machine = self.machine(stored, installed, present);
            machine.similar = similar;
            // A first installation does not wait.
            let obeys_halt = stored.report.has_fallback;
            if let Some(detail) = &waiting_detail
                && machine.state == MachineState::Pending
                && obeys_halt
            {
                machine.detail.clone_from(detail);
            } else if let Some(bundle) = &present.bundle
                && view.admission.is_some()
                && machine.state == MachineState::Pending
                && self.is_queued(stored, bundle)
            {
                machine.detail = "the machine waits for its admission".to_owned();
            }
            view.machines.push(machine);
        }
        if let Some(bundle) = &present.bundle {
            view.machines.extend(self.unreported_machines(key, &bundle.fields.service));
            view.warnings.extend(self.describe_unreported_leaves(key, &bundle.fields.service));
            view.is_limit_removed = self.is_limit_removed(key, bundle);
            view.is_bundle = true;
            view.revision = Some(bundle.fields.revision.clone());
            view.version = Some(bundle.version.clone());
        }
        sort_by(&mut view.machines, |a, b| a.node.cmp(&b.node).then_with(|| a.path.cmp(&b.path)));
        view
    }

    /// Warns of leaves that could use the key. Unlike members, they are not listed, because a grant does not prove that they should.
    pub(crate) fn describe_unreported_leaves(&self, key: &Key, service: &str) -> Option<String> {
        self.leaf_table.grants.describe_unreported(key, service, self.engine)
    }

    /// Returns the key's view if a machine has drifted. Every node asks this throughout a deployment, so the view is built only then.
    pub(crate) fn view_if_drifted(&self, key: &Key, present: &PresentValue) -> Option<DeploymentView> {
        let has_drift = self.reports_of(key).any(|(stored, installed)| {
            let may_have_drifted = is_drift(stored.report.state, true);
            may_have_drifted && self.machine(stored, installed, present).is_drift
        });
        has_drift.then(|| self.view(key, present))
    }

    /// Returns the reports of all members, and at least one of each kind that leaves have.
    pub(crate) fn reports_of(&self, key: &Key) -> impl Iterator<Item = (&StoredReport, &InstalledKey)> {
        self.counted_reports_of(key).map(|(stored, installed, _)| (stored, installed))
    }

    /// Like [`reports_of`](Self::reports_of), with the number of omitted reports for which each one also stands.
    pub(super) fn counted_reports_of(
        &self,
        key: &Key,
    ) -> impl Iterator<Item = (&StoredReport, &InstalledKey, u32)> {
        let of_members = self.member_reports_of(key).map(|stored| (stored, 0));
        of_members.chain(self.leaf_table.sample(key.as_str())).filter_map(move |(stored, similar)| {
            let installed = stored.report.keys.iter().find(|installed| installed.key == key.as_str())?;
            Some((stored, installed, similar))
        })
    }

    /// Returns the selected reports, without omitting any leaf. The selection must not depend on names, paths or times.
    pub(super) fn select_reports(
        &self,
        key: &Key,
        is_selected: &dyn Fn(&StoredReport) -> bool,
    ) -> Vec<&StoredReport> {
        let mut selected = self.leaf_table.select(key.as_str(), is_selected);
        selected.extend(self.member_reports_of(key).filter(|stored| is_selected(stored)));
        selected
    }

    pub(super) fn member_reports_of(&self, key: &Key) -> impl Iterator<Item = &StoredReport> {
        self.reports_by_key.get(key.as_str()).into_iter().flatten().map(Rc::as_ref)
    }

    pub(super) fn is_machine_online(&self, stored: &StoredReport) -> bool {
        match &stored.leaf {
            Some(leaf) => leaf.hub.as_ref().is_some_and(|hub| hub.is_running(self.engine)),
            None => self.is_online(&stored.node),
        }
    }

    /// Returns the health of the report's service, or `None` if the machine does not offer it.
    pub(super) fn machine_health(&self, stored: &StoredReport) -> Option<MachineHealth> {
        match &stored.leaf {
            Some(leaf) => leaf.health,
            None => self.member_health(&stored.node, &stored.report.service),
        }
    }

    pub(crate) fn is_online(&self, node: &NodeId) -> bool {
        running_generation(self.engine, node).is_some()
    }

    /// Returns `None` if the node does not offer the service.
    pub(crate) fn is_healthy(&self, node: &NodeId, service: &str) -> Option<bool> {
        Some(self.member_health(node, service)? == MachineHealth::Up)
    }

    fn member_health(&self, node: &NodeId, service: &str) -> Option<MachineHealth> {
        self.health_of(service)?.get(node).copied()
    }

    fn health_of(&self, service: &str) -> Option<&HealthByNode> {
        let health = self.health.get_or_init(|| health_by_service(self.engine));
        health.get(&service_name::normalize(service))
    }

    pub(crate) fn machine(
        &self,
        stored: &StoredReport,
        installed: &InstalledKey,
        present: &PresentValue,
    ) -> MachineView {
        let StoredReport { node, report, .. } = stored;
        let is_outdated = match report.state {
            MachineState::Current => !present.has_version(installed.version.as_deref()),
            _ => report.failed_version.is_some() && !present.has_version(report.failed_version.as_deref()),
        };
        let mut machine = self.unreported_machine(node, &report.service);
        machine.path.clone_from(&report.path);
        machine.state = if is_outdated { MachineState::Pending } else { report.state };
        machine.cause = if is_outdated { None } else { report.cause };
        machine.version.clone_from(&installed.version);
        let written_at = || installed.version.as_ref()?.parse().ok().map(format_time);
        machine.revision = installed.revision.clone().or_else(written_at);
        machine.reported_us = Some(stored.written_us);
        machine.warnings = warnings_of(report);
        machine.is_leaf = stored.leaf.is_some();
        machine.is_online = self.is_machine_online(stored);
        machine.health = self.machine_health(stored);
        let is_unhealthy = machine.health.is_some_and(|health| health != MachineHealth::Up);
        machine.is_confirmed = machine.is_online && machine.state == MachineState::Current && !is_unhealthy;
        machine.is_drift = is_drift(machine.state, machine.is_online);
        let awaits_health = matches!(machine.cause, None | Some(MachineCause::Health));
        let lacks_service = awaits_health && machine.is_online && machine.health.is_none();
        machine.detail = match (machine.state, &present.bundle) {
            (MachineState::Pending, _) if present.stamp_us.is_none() => "the key does not exist".to_owned(),
            (MachineState::Pending, _) if machine.is_online && is_unhealthy => {
                "the service is unhealthy or in maintenance".to_owned()
            }
            (MachineState::Trying | MachineState::Failing, _) if lacks_service => {
                format!(
                    "the node has no instance of the service '{}'; register it, or correct --service",
                    report.service
                )
            }
            (_, Some(bundle)) if report.failed_version.as_ref() == Some(&bundle.version) => {
                format!("with revision {}, {}", bundle.fields.revision, describe(&machine))
            }
            _ => describe(&machine).to_owned(),
        };
        machine
    }

    fn unreported_machines(&self, key: &Key, service: &str) -> Vec<MachineView> {
        let Some(nodes) = self.health_of(service) else { return Vec::new() };
        let reported: BTreeSet<&NodeId> = self.reports_of(key).map(|(stored, _)| &stored.node).collect();
        nodes
            .keys()
            .filter(|node| !reported.contains(node))
            .map(|node| self.unreported_machine(node, service))
            .collect()
    }

    fn unreported_machine(&self, node: &NodeId, service: &str) -> MachineView {
        let mut machine = MachineView::default();
        machine.node = node.to_string();
        machine.service = service.to_owned();
        machine.is_online = self.is_online(node);
        machine.health = self.member_health(node, service);
        machine.detail = "the node offers the service, but has never reported".to_owned();
        machine
    }
}

impl PresentValue {
    pub(crate) fn read(key: &Key, store: &Store) -> Self {
        let stamp_us = ValueVersion::current(store, key).map(|version| version.stamp.0);
        Self { bundle: Bundle::read(key, store), stamp_us }
    }

    pub(crate) fn has_version(&self, version: Option<&str>) -> bool {
        let Some(version) = version else { return self.stamp_us.is_none() };
        self.bundle.as_ref().is_some_and(|bundle| bundle.version == version)
            || self.stamp_us.is_some_and(|stamp_us| version.parse() == Ok(stamp_us))
    }
}

fn is_drift(state: MachineState, is_online: bool) -> bool {
    match state {
        MachineState::Rejected | MachineState::Failing | MachineState::Modified => true,
        // A machine that shuts down may stop its consumer first.
        MachineState::NoConsumer => is_online,
        _ => false,
    }
}

/// Returns the health of each service, by its normalised name.
fn health_by_service(engine: &Engine<Store>) -> BTreeMap<String, HealthByNode> {
    let mut health: BTreeMap<String, HealthByNode> = BTreeMap::new();
    for (member, instance) in engine.instances().filter(|(member, _)| member.status != Status::Left) {
        let nodes = health.entry(service_name::normalize(&instance.service.name)).or_default();
        let worst = nodes.entry(member.id.clone()).or_insert(MachineHealth::Up);
        *worst = instance_health(&instance).max(*worst);
    }
    health
}

fn warnings_of(report: &MachineReport) -> Vec<String> {
    let mut warnings = Vec::new();
    if report.has_partial_data {
        warnings.push(PARTIAL_DATA_WARNING.to_owned());
    }
    if report.has_added_files {
        warnings.push("another program has added files to the directory".to_owned());
    }
    warnings
}

fn describe(machine: &MachineView) -> &'static str {
    match (machine.state, machine.cause) {
        _ if machine.is_confirmed => "",
        (MachineState::Rejected, Some(MachineCause::NewConnection)) => {
            "the machine could no longer open a connection to a seed or hub, or accept one from a peer"
        }
        (_, Some(MachineCause::NewConnection)) => {
            "the machine could not connect at the end of its trial; it tries again when it can, or about ten minutes after it \
             lost its uplink; if its seed has crashed, start the seed, or remove it with `rumormill forget`"
        }
        (_, Some(cause)) => describe_cause(cause),
        (MachineState::Current, _) if machine.is_online => "the service is unhealthy or in maintenance",
        (MachineState::Current, _) => "the machine had this version at its last report",
        (MachineState::Pending, _) => "the machine has not reported the latest version",
        (MachineState::Trying, _) => "the machine is testing a version",
        (MachineState::Modified, _) => "another program has changed the files",
        (MachineState::NoConsumer, _) => "the consumer has stopped",
        _ => "see the log of the consumer",
    }
}

pub(crate) fn describe_cause(cause: MachineCause) -> &'static str {
    match cause {
        MachineCause::Check => "the --check command failed",
        MachineCause::Command => "the --exec command failed",
        MachineCause::Health => "the service did not pass its health checks",
        MachineCause::Uplink => "the machine lost its connection during the trial",
        MachineCause::OldFiles => OLD_FILES_ADVICE,
        MachineCause::NewConnection => {
            "the machine could no longer open a connection to a seed or hub, or accept one from a peer; if its seed has crashed, \
             start the seed, or remove it with `rumormill forget`"
        }
        MachineCause::Data => {
            "new values of keys that the templates read have failed; the machine keeps the earlier ones"
        }
        MachineCause::Chunks => {
            "the machine is waiting for chunks; if their transfer has ended, repeat `deploy apply`"
        }
        MachineCause::Interrupted => "the trial was interrupted",
        MachineCause::Unchecked => "the service has no health check; add one, or deploy with --unchecked",
        MachineCause::Template => "a template could not be rendered",
        MachineCause::Disk => "the files could not be written",
        MachineCause::Invalid => "the value is not a valid bundle, or needs a later release of `sync`",
        MachineCause::Deleted => "the key has been deleted",
        MachineCause::Render => "the template or a command of `render` fails or hangs",
        _ => "see the log of the consumer",
    }
}
