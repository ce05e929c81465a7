//! The incident history: one entry for each period in which a member or a service was unhealthy or this node's
//! disk, uplink or replication failed or a node was held back or refused, and for each merge of two clusters.
//!
//! On a busy node the trace covers only seconds, whereas incidents are still available when an operator
//! investigates hours later.

pub(crate) mod deployments;
mod outages;

use rumormill_api::held::HeldView;
use rumormill_api::incidents::{KEPT_MAX, NodeMaintenance};
use rumormill_api::{IncidentList, IncidentView};
use rumormill_core::{
    CheckResult, Duration, Engine, Event, Generation, Health, Instance, Instant, Member, Members, NodeId,
    Service, Status, Store,
};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

/// A link failure within this time before a suspicion is recorded as its reason. Longer than a probe takes.
const CAUSE_WITHIN: Duration = Duration::from_secs(10);

/// The state of a service that its node no longer publishes.
const WITHDRAWN: &str = "withdrawn";

/// The state of a member that has been removed from the member list.
const REMOVED: &str = "removed";

/// The `service` of a merge incident. The dashboard shows an incident without a service as an outage of its
/// node. The space prevents a collision with a real service.
const MERGE_SUBJECT: &str = "cluster data";

/// The `service` of an incident of this node's disk.
const DISK_SUBJECT: &str = "data directory";

/// The `service` of the incident of a leaf without a hub.
const UPLINK_SUBJECT: &str = "hub connection";

/// The `service` of the incident of a held node, which need not be a member.
const HELD_SUBJECT: &str = "old data";

/// The `service` of the incident of a node that refuses a peer of another cluster.
const REFUSAL_SUBJECT: &str = "other cluster";

/// The `service` of the incident of a node whose replication makes no progress.
const STALL_SUBJECT: &str = "missing writes";

/// How long a merge incident stays open. A merge has no natural end, and must not need attention forever.
const MERGE_OPEN_FOR: Duration = Duration::from_secs(3_600);

/// A generation of a member, and its services.
#[derive(Debug, Default)]
struct MemberGeneration {
    generation: Generation,
    services: Arc<[Service]>,
}

impl MemberGeneration {
    fn of(member: Option<&Member>) -> Self {
        let run = |member: &Member| Self {
            generation: member.generation,
            services: member.metadata.services.clone(),
        };
        member.map(run).unwrap_or_default()
    }
}

/// The member or the service instance that an incident is about.
#[derive(Clone, Copy)]
struct IncidentSubject<'a> {
    node: &'a NodeId,
    service: Option<&'a str>,
}

impl<'a> IncidentSubject<'a> {
    fn member(node: &'a NodeId) -> Self {
        Self { node, service: None }
    }

    fn service(node: &'a NodeId, id: &'a str) -> Self {
        Self { node, service: Some(id) }
    }
}

#[derive(Debug)]
struct FailedLink {
    peer: NodeId,
    failed_at: Instant,
    reason: String,
}

/// The incidents that this node has observed, oldest first.
#[derive(Debug, Default)]
pub(crate) struct Incidents {
    retained: Vec<IncidentView>,
    /// The latest generation of each healthy member.
    healthy_generations: BTreeMap<NodeId, MemberGeneration>,
    /// The services whose health is known. An incident of any other service may have begun before this node
    /// learned of it.
    services_with_known_health: BTreeSet<(NodeId, String)>,
    /// The subject of the latest member event, if it became inactive. The events for its services follow
    /// immediately, although the member list may already show it as active again.
    last_inactive_member: Option<NodeId>,
    /// The latest link failures, oldest first.
    failed_links: VecDeque<FailedLink>,
    /// The time of the latest event of a failing instance that [`Self::classify_service_incidents`] has not handled
    /// yet.
    unclassified_change_at: Option<Instant>,
    /// Whether an instance has changed since the last [`Self::refresh`].
    has_instance_changed: bool,
}

impl Incidents {
    /// Handles an engine event. `members` is the member list after the event.
    pub(crate) fn on_event(&mut self, event: &Event, members: &Members, now: Instant) {
        match event {
            Event::Member { id, status, was, .. } => {
                self.last_inactive_member = (!status.is_active()).then(|| id.clone());
                // Closing or reloading a browser client's tab is routine.
                if members.member(id).is_some_and(|member| {
                    member.is_client() && !member.is_outbound_only() && member.services().is_empty()
                }) {
                    return;
                }
                let status = if *status == Status::Leaving { Status::Left } else { *status };
                let is_unhealthy = !matches!(status, Status::Alive | Status::Joining);
                let run = MemberGeneration::of(members.member(id));
                let generation = run.generation;
                let before = if is_unhealthy {
                    self.healthy_generations.remove(id)
                } else {
                    self.healthy_generations.insert(id.clone(), run)
                };
                // A node can restart before any peer suspects it.
                if let Some(before) = before.filter(|before| before.generation != generation && !is_unhealthy)
                {
                    self.open_incident(IncidentSubject::member(id), Status::Down.as_str(), &before, now);
                }
                // A change from down, left or purged to left is an operator's `forget`, which closes the
                // incident without opening another.
                let latest =
                    self.retained.iter().rfind(|incident| incident.node == *id && incident.service.is_none());
                let was_purged = was.is_none()
                    && latest.is_some_and(|incident| {
                        incident.then.as_deref().is_none_or(|outcome| outcome == REMOVED)
                    });
                let is_forgotten = status == Status::Left
                    && (was_purged || matches!(was, Some(Status::Down | Status::Left)));
                self.record_state(
                    IncidentSubject::member(id),
                    status.as_str(),
                    is_unhealthy && !is_forgotten,
                    members,
                    now,
                );
                // If this node could not reach the member, it may have received the leave message late.
                if was.is_none() || (status == Status::Left && *was == Some(Status::Suspect)) {
                    self.mark_began_earlier(IncidentSubject::member(id));
                }
                let cause = self
                    .failed_links
                    .iter()
                    .rfind(|link| link.peer == *id && now.since(link.failed_at) <= CAUSE_WITHIN);
                if let Some(reason) = cause.map(|link| link.reason.clone()) {
                    self.set_reason(IncidentSubject::member(id), &reason);
                }
            }
            // The services of an inactive member are covered by the member's own incident.
            Event::Service { node, name, health, reason } => {
                self.has_instance_changed = true;
                let current = MemberGeneration::of(members.member(node));
                if let Some(run) =
                    self.healthy_generations.get_mut(node).filter(|run| run.generation == current.generation)
                {
                    *run = current;
                }
                let state = health.map_or(WITHDRAWN, Health::as_str);
                let is_unhealthy = health.is_some_and(|health| health != Health::Up);
                let service = (node.clone(), name.to_string());
                let was_known = self.services_with_known_health.remove(&service);
                if members.is_active(node) && self.last_inactive_member.as_ref() != Some(node) {
                    self.record_state(
                        IncidentSubject::service(node, name),
                        state,
                        is_unhealthy,
                        members,
                        now,
                    );
                    if !was_known {
                        self.mark_began_earlier(IncidentSubject::service(node, name));
                    }
                    if health.is_some() {
                        self.services_with_known_health.insert(service);
                    }
                    if let Some(index) = self.open_incident_index(IncidentSubject::service(node, name)) {
                        self.unclassified_change_at = Some(now);
                        // A later reason may belong to a new incident, as `classify_service_incidents` decides.
                        if self.retained[index].service_name.is_none() {
                            self.set_reason(IncidentSubject::service(node, name), reason);
                        }
                    }
                } else {
                    self.record_state(
                        IncidentSubject::service(node, name),
                        "gone with its node",
                        false,
                        members,
                        now,
                    );
                }
            }
            Event::LinkDown { peer: Some(peer), code: None, reason } => {
                // Drop the advice after the semicolon, which applies only to join addresses.
                let reason = reason.split(';').next().unwrap_or_default();
                self.set_reason(IncidentSubject::member(peer), reason);
                self.failed_links.drain(..self.failed_links.len().saturating_sub(KEPT_MAX));
                self.failed_links.push_back(FailedLink {
                    peer: peer.clone(),
                    failed_at: now,
                    reason: reason.to_string(),
                });
            }
            // A failure before a successful connection does not explain later incidents.
            Event::LinkUp { peer, .. } => self.failed_links.retain(|link| link.peer != *peer),
            Event::Round { .. } => {
                // Neither the expiry of a merge incident nor the purge of a member has an event of its own.
                for open in self.retained.iter_mut().filter(|incident| {
                    incident.until_us.is_none() && incident.service.as_deref() != Some(HELD_SUBJECT)
                }) {
                    let then = if open.service.as_deref() == Some(MERGE_SUBJECT) {
                        (now.since(Instant::from_micros(open.since_us)) >= MERGE_OPEN_FOR)
                            .then_some("expired")
                    } else {
                        members.member(&open.node).is_none().then_some(REMOVED)
                    };
                    if let Some(then) = then {
                        open.until_us = Some(now.as_micros());
                        open.then = Some(then.to_owned());
                    }
                }
            }
            _ => {}
        }
    }

    /// Opens an incident for a merge of two clusters that `via` detected when it connected to `peer`.
    pub(crate) fn on_merge(&mut self, via: &NodeId, peer: &NodeId, members: &Members, now: Instant) {
        self.open_incident(
            IncidentSubject::service(via, MERGE_SUBJECT),
            "merged",
            &MemberGeneration::of(members.member(via)),
            now,
        );
        let reason = format!("{via} connected to {peer}, which joined two clusters that both had data");
        self.set_reason(IncidentSubject::service(via, MERGE_SUBJECT), &reason);
    }

    /// Opens or updates the incident of this node's disk, or closes it if there is no fault.
    pub(crate) fn on_disk_fault(
        &mut self,
        node: &NodeId,
        fault: Option<&str>,
        members: &Members,
        now: Instant,
    ) {
        self.record_fault(IncidentSubject::service(node, DISK_SUBJECT), "disk-fault", fault, members, now);
    }

    /// Like [`on_disk_fault`](Self::on_disk_fault), for the connection of this leaf.
    pub(crate) fn on_uplink_fault(
        &mut self,
        node: &NodeId,
        fault: Option<&str>,
        members: &Members,
        now: Instant,
    ) {
        self.record_fault(
            IncidentSubject::service(node, UPLINK_SUBJECT),
            "disconnected",
            fault,
            members,
            now,
        );
    }

    /// Like [`on_disk_fault`](Self::on_disk_fault), for this node's refusal of another cluster.
    pub(crate) fn on_refusal(
        &mut self,
        node: &NodeId,
        reason: Option<&str>,
        members: &Members,
        now: Instant,
    ) {
        self.record_fault(IncidentSubject::service(node, REFUSAL_SUBJECT), "refused", reason, members, now);
    }

    /// Like [`on_disk_fault`](Self::on_disk_fault), for this node's replication.
    pub(crate) fn on_stall(&mut self, node: &NodeId, reason: Option<&str>, members: &Members, now: Instant) {
        self.record_fault(IncidentSubject::service(node, STALL_SUBJECT), "stalled", reason, members, now);
    }

    fn record_fault(
        &mut self,
        subject: IncidentSubject<'_>,
        state: &str,
        fault: Option<&str>,
        members: &Members,
        now: Instant,
    ) {
        let Some(reason) = fault else {
            return self.record_state(subject, Health::Up.as_str(), false, members, now);
        };
        self.record_state(subject, state, true, members, now);
        self.set_reason(subject, reason);
    }

    /// Opens an incident for each held node, including this one, and closes those of other nodes.
    pub(crate) fn on_holds(&mut self, own: &NodeId, view: &HeldView, members: &Members, now: Instant) {
        let mut reasons = BTreeMap::new();
        for held in &view.nodes {
            let address = held.address.as_deref().unwrap_or("outbound-only");
            let reason = format!(
                "old data, from before this cluster's restore from a backup ({address}); see `rumormill held`"
            );
            reasons.insert(&held.node, reason);
        }
        if let Some(peer) = &view.held_by {
            let reason = format!(
                "old data, from before the restore of the cluster of {peer}; if this data is the current one, run \
                 `rumormill held dismiss` here, and otherwise decide there"
            );
            reasons.insert(own, reason);
        }
        for incident in self.retained.iter_mut() {
            let is_open_hold =
                incident.until_us.is_none() && incident.service.as_deref() == Some(HELD_SUBJECT);
            if is_open_hold && !reasons.contains_key(&incident.node) {
                incident.until_us = Some(now.as_micros());
                incident.then = Some("released".to_owned());
            }
        }
        // The incidents of a large fleet would evict each other in every round.
        for (node, reason) in reasons.into_iter().take(KEPT_MAX / 4) {
            let subject = IncidentSubject::service(node, HELD_SUBJECT);
            self.record_state(subject, "held", true, members, now);
            self.set_reason(subject, &reason);
        }
    }

    /// Completes the open incidents with the facts that events do not contain. Call this in each round.
    pub(crate) fn refresh(&mut self, engine: &Engine<Store>) {
        self.classify_service_incidents(engine.instances());
        if std::mem::take(&mut self.has_instance_changed) {
            outages::record(&mut self.retained, engine);
        }
    }

    /// Adds service names to the open incidents, and starts a new incident if maintenance has begun or ended. Events
    /// contain neither fact. This visits all instances, so it runs once per round instead of once per event.
    fn classify_service_incidents<'a>(
        &mut self,
        instances: impl Iterator<Item = (&'a Member, Arc<Instance>)>,
    ) {
        let Some(changed) = self.unclassified_change_at.take() else { return };
        for (member, instance) in instances {
            let is_maintenance = instance.maintenance.is_some();
            if !is_maintenance && instance.service.health == Health::Up {
                continue;
            }
            let subject = IncidentSubject::service(&member.id, &instance.id);
            let Some(mut index) = self.open_incident_index(subject) else { continue };
            let incident = &mut self.retained[index];
            if incident.service_name.is_some() && incident.maintenance != is_maintenance {
                let state = incident.state.clone();
                incident.until_us = Some(changed.as_micros());
                incident.then = Some(if is_maintenance { "maintenance".to_owned() } else { state.clone() });
                self.open_incident(subject, &state, &MemberGeneration::of(Some(member)), changed);
                index = self.retained.len() - 1;
            }
            let incident = &mut self.retained[index];
            incident.reason =
                instance.held_down(member.status).unwrap_or(&instance.service.reason).to_owned();
            incident.service_name = Some(instance.service.name.clone());
            incident.maintenance = is_maintenance;
        }
    }

    /// Returns all incidents that are kept, and the nodes that are in maintenance.
    pub(crate) fn report(&mut self, engine: &Engine<Store>) -> IncidentList {
        self.refresh(engine);
        let mut list = IncidentList::default();
        list.incidents.clone_from(&self.retained);
        for member in engine.members().iter() {
            let checks = engine.node_checks(member);
            if let Some(check) = checks.iter().find(|check| check.kind == CheckResult::MAINTENANCE) {
                list.maintenance.push(NodeMaintenance::new(member.id.clone(), check.output.clone()));
            }
        }
        list
    }

    fn open_incident_index(&self, IncidentSubject { node, service }: IncidentSubject<'_>) -> Option<usize> {
        self.retained.iter().rposition(|incident| {
            incident.until_us.is_none() && incident.node == *node && incident.service.as_deref() == service
        })
    }

    fn find_open(&mut self, subject: IncidentSubject<'_>) -> Option<&mut IncidentView> {
        let index = self.open_incident_index(subject)?;
        Some(&mut self.retained[index])
    }

    fn mark_began_earlier(&mut self, subject: IncidentSubject<'_>) {
        if let Some(incident) = self.find_open(subject) {
            incident.began_earlier = true;
        }
    }

    fn set_reason(&mut self, subject: IncidentSubject<'_>, reason: &str) {
        if let Some(incident) =
            self.find_open(subject).filter(|incident| incident.state != Status::Left.as_str())
        {
            reason.clone_into(&mut incident.reason);
        }
    }

    /// Records the new state of a member or a service, closing and opening incidents as needed.
    fn record_state(
        &mut self,
        subject: IncidentSubject<'_>,
        state: &str,
        is_unhealthy: bool,
        members: &Members,
        now: Instant,
    ) {
        let IncidentSubject { node, service } = subject;
        let run = MemberGeneration::of(members.member(node));
        if let Some(open) = self.find_open(subject) {
            // A suspicion that ends with the member being down is a single incident.
            if (open.state == state && is_unhealthy)
                || (state == Status::Down.as_str() && open.state == Status::Suspect.as_str())
            {
                return state.clone_into(&mut open.state);
            }
            // A restarted node has no services until it publishes them again.
            let is_restart = open.generation != run.generation && (service.is_none() || state == WITHDRAWN);
            let then = if is_restart { "restarted" } else { state };
            open.until_us = Some(now.as_micros());
            open.then = Some(then.to_owned());
        }
        if is_unhealthy {
            self.open_incident(subject, state, &run, now);
        }
    }

    fn open_incident(
        &mut self,
        IncidentSubject { node, service }: IncidentSubject<'_>,
        state: &str,
        run: &MemberGeneration,
        now: Instant,
    ) {
        if self.retained.len() == KEPT_MAX {
            self.retained
                .remove(self.retained.iter().position(|incident| incident.until_us.is_some()).unwrap_or(0));
        }
        let mut incident = IncidentView::new(node.clone(), run.generation, state.to_owned(), now.as_micros());
        incident.service = service.map(str::to_owned);
        if service.is_none() {
            incident.affected = run.services.iter().map(|service| service.name.clone()).collect();
        }
        self.retained.push(incident);
    }
}

#[cfg(test)]
mod tests;
