//! The incident history: one entry for each period in which a member or a service was unhealthy or this node's
//! disk, uplink or replication failed or a node was held back or refused, and for each merge of two clusters.
//!
//! On a busy node the trace covers only seconds, whereas incidents are still available when an operator
//! investigates hours later.

mod incident;
mod outages;

pub(crate) use incident::Fault;

use incident::{Incident, State, Subject};
use rumormill_api::IncidentList;
use rumormill_api::held::HeldView;
use rumormill_api::incidents::{KEPT_MAX, NodeMaintenance};
use rumormill_core::{
    CheckResult, Duration, Engine, Event, Generation, Health, Instance, Instant, Member, Members, NodeId,
    Service, Status, Store,
};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

/// A link failure within this time before a suspicion is recorded as its reason. Longer than a probe takes.
const CAUSE_WITHIN: Duration = Duration::from_secs(10);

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

#[derive(Debug)]
struct FailedLink {
    peer: NodeId,
    failed_at: Instant,
    reason: String,
}

/// The incidents that this node has observed, oldest first.
#[derive(Debug, Default)]
pub(crate) struct Incidents {
    retained: Vec<Incident>,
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
            Event::Member { id, status, was, .. } => self.on_member(id, *status, *was, members, now),
            Event::Service { node, name, health, reason } => {
                self.on_instance(node, name, *health, reason, members, now)
            }
            Event::LinkDown { peer: Some(peer), code: None, reason } => {
                self.on_link_failure(peer, reason, now)
            }
            // A failure before a successful connection does not explain later incidents.
            Event::LinkUp { peer, .. } => self.failed_links.retain(|link| link.peer != *peer),
            Event::Round { .. } => self.on_round(members, now),
            _ => {}
        }
    }

    /// Opens an incident for a merge of two clusters that `via` detected when it connected to `peer`.
    pub(crate) fn on_merge(&mut self, via: &NodeId, peer: &NodeId, members: &Members, now: Instant) {
        let run = MemberGeneration::of(members.member(via));
        self.open_incident(via, &Subject::Merge, State::Merged, &run, now);
        let reason = format!("{via} connected to {peer}, which joined two clusters that both had data");
        self.set_reason(via, &Subject::Merge, &reason);
    }

    /// Opens or updates the incident of a fault of `node`, or closes it if there is no reason.
    pub(crate) fn on_fault(
        &mut self,
        node: &NodeId,
        fault: Fault,
        reason: Option<&str>,
        members: &Members,
        now: Instant,
    ) {
        let subject = Subject::Fault(fault);
        let Some(reason) = reason else {
            return self.record_state(node, &subject, State::Health(Health::Up), false, members, now);
        };
        self.record_state(node, &subject, State::Fault(fault), true, members, now);
        self.set_reason(node, &subject, reason);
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
        for incident in &mut self.retained {
            if incident.is_open()
                && incident.subject == Subject::Hold
                && !reasons.contains_key(&incident.node)
            {
                incident.close(State::Released, now);
            }
        }
        // The incidents of a large fleet would evict each other in every round.
        for (node, reason) in reasons.into_iter().take(KEPT_MAX / 4) {
            self.record_state(node, &Subject::Hold, State::Held, true, members, now);
            self.set_reason(node, &Subject::Hold, &reason);
        }
    }

    /// Completes the open incidents with the facts that events do not contain. Call this in each round.
    pub(crate) fn refresh(&mut self, engine: &Engine<Store>) {
        self.classify_service_incidents(engine.instances());
        if std::mem::take(&mut self.has_instance_changed) {
            outages::record(&mut self.retained, engine);
        }
    }

    /// Returns all incidents that are kept, and the nodes that are in maintenance.
    pub(crate) fn report(&mut self, engine: &Engine<Store>) -> IncidentList {
        self.refresh(engine);
        let mut list = IncidentList::default();
        list.incidents = self.retained.iter().map(Incident::view).collect();
        for member in engine.members().iter() {
            let checks = engine.node_checks(member);
            if let Some(check) = checks.iter().find(|check| check.kind == CheckResult::MAINTENANCE) {
                list.maintenance.push(NodeMaintenance::new(member.id.clone(), check.output.clone()));
            }
        }
        list
    }

    fn on_member(
        &mut self,
        id: &NodeId,
        status: Status,
        was: Option<Status>,
        members: &Members,
        now: Instant,
    ) {
        self.last_inactive_member = (!status.is_active()).then(|| id.clone());
        // Closing or reloading a browser client's tab is routine.
        if members.member(id).is_some_and(|member| {
            member.is_client() && !member.is_outbound_only() && member.services().is_empty()
        }) {
            return;
        }
        let subject = &Subject::Member;
        let status = if status == Status::Leaving { Status::Left } else { status };
        let is_unhealthy = !matches!(status, Status::Alive | Status::Joining);
        let run = MemberGeneration::of(members.member(id));
        let generation = run.generation;
        if is_unhealthy {
            self.healthy_generations.remove(id);
        } else if let Some(before) = self.healthy_generations.insert(id.clone(), run)
            && before.generation != generation
        {
            // A node can restart before any peer suspects it.
            self.open_incident(id, subject, State::Member(Status::Down), &before, now);
        }
        // A change from down, left or purged to left is an operator's `forget`, which closes the
        // incident without opening another.
        let latest =
            self.retained.iter().rfind(|incident| incident.node == *id && incident.subject == *subject);
        let was_purged = was.is_none()
            && latest.is_some_and(|incident| incident.end.is_none_or(|end| end.next_state == State::Removed));
        let is_forgotten =
            status == Status::Left && (was_purged || matches!(was, Some(Status::Down | Status::Left)));
        self.record_state(id, subject, State::Member(status), is_unhealthy && !is_forgotten, members, now);
        // If this node could not reach the member, it may have received the leave message late.
        if was.is_none() || (status == Status::Left && was == Some(Status::Suspect)) {
            self.mark_began_earlier(id, subject);
        }
        let cause = self
            .failed_links
            .iter()
            .rfind(|link| link.peer == *id && now.since(link.failed_at) <= CAUSE_WITHIN);
        if let Some(reason) = cause.map(|link| link.reason.clone()) {
            self.set_reason(id, subject, &reason);
        }
    }

    fn on_instance(
        &mut self,
        node: &NodeId,
        id: &str,
        health: Option<Health>,
        reason: &str,
        members: &Members,
        now: Instant,
    ) {
        self.has_instance_changed = true;
        let current = MemberGeneration::of(members.member(node));
        if let Some(run) = self.healthy_generations.get_mut(node)
            && run.generation == current.generation
        {
            *run = current;
        }
        let subject = &Subject::Instance(id.to_owned());
        let service = (node.clone(), id.to_owned());
        let was_known = self.services_with_known_health.remove(&service);
        // The services of an inactive member are covered by the member's own incident.
        if !members.is_active(node) || self.last_inactive_member.as_ref() == Some(node) {
            return self.record_state(node, subject, State::GoneWithNode, false, members, now);
        }
        let state = health.map_or(State::Withdrawn, State::Health);
        let is_unhealthy = health.is_some_and(|health| health != Health::Up);
        self.record_state(node, subject, state, is_unhealthy, members, now);
        if !was_known {
            self.mark_began_earlier(node, subject);
        }
        if health.is_some() {
            self.services_with_known_health.insert(service);
        }
        if let Some(incident) = self.find_open(node, subject) {
            // A later reason may belong to a new incident, as `classify_service_incidents` decides.
            if incident.service_name.is_none() {
                reason.clone_into(&mut incident.reason);
            }
            self.unclassified_change_at = Some(now);
        }
    }

    fn on_link_failure(&mut self, peer: &NodeId, reason: &str, now: Instant) {
        // Drop the advice after the semicolon, which applies only to join addresses.
        let reason = reason.split(';').next().unwrap_or_default();
        self.set_reason(peer, &Subject::Member, reason);
        self.failed_links.drain(..self.failed_links.len().saturating_sub(KEPT_MAX));
        self.failed_links.push_back(FailedLink {
            peer: peer.clone(),
            failed_at: now,
            reason: reason.to_owned(),
        });
    }

    /// Closes the incidents of expired merges and of purged members, neither of which has an event.
    fn on_round(&mut self, members: &Members, now: Instant) {
        for incident in self.retained.iter_mut().filter(|incident| incident.is_open()) {
            match incident.subject {
                Subject::Merge if now.since(incident.since) >= MERGE_OPEN_FOR => {
                    incident.close(State::Expired, now)
                }
                Subject::Merge | Subject::Hold => {}
                _ if members.member(&incident.node).is_none() => incident.close(State::Removed, now),
                _ => {}
            }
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
            let subject = Subject::Instance(instance.id.clone());
            let Some(mut incident) = self.find_open(&member.id, &subject) else { continue };
            if incident.service_name.is_some() && incident.is_maintenance != is_maintenance {
                let state = incident.state;
                incident.close(if is_maintenance { State::Maintenance } else { state }, changed);
                let run = MemberGeneration::of(Some(member));
                incident = self.open_incident(&member.id, &subject, state, &run, changed);
            }
            incident.reason =
                instance.held_down(member.status).unwrap_or(&instance.service.reason).to_owned();
            incident.service_name = Some(instance.service.name.clone());
            incident.is_maintenance = is_maintenance;
        }
    }

    fn find_open(&mut self, node: &NodeId, subject: &Subject) -> Option<&mut Incident> {
        self.retained
            .iter_mut()
            .rfind(|incident| incident.is_open() && incident.node == *node && incident.subject == *subject)
    }

    fn mark_began_earlier(&mut self, node: &NodeId, subject: &Subject) {
        if let Some(incident) = self.find_open(node, subject) {
            incident.began_earlier = true;
        }
    }

    fn set_reason(&mut self, node: &NodeId, subject: &Subject, reason: &str) {
        if let Some(incident) = self.find_open(node, subject)
            && incident.state != State::Member(Status::Left)
        {
            reason.clone_into(&mut incident.reason);
        }
    }

    /// Records the new state of a subject, closing and opening incidents as needed.
    fn record_state(
        &mut self,
        node: &NodeId,
        subject: &Subject,
        state: State,
        is_unhealthy: bool,
        members: &Members,
        now: Instant,
    ) {
        let run = MemberGeneration::of(members.member(node));
        if let Some(open) = self.find_open(node, subject) {
            // A suspicion that ends with the member being down is a single incident.
            let is_confirmed_suspicion =
                open.state == State::Member(Status::Suspect) && state == State::Member(Status::Down);
            if (open.state == state && is_unhealthy) || is_confirmed_suspicion {
                open.state = state;
                return;
            }
            // A restarted node has no services until it publishes them again.
            let is_restart = open.generation != run.generation
                && (*subject == Subject::Member || state == State::Withdrawn);
            open.close(if is_restart { State::Restarted } else { state }, now);
        }
        if is_unhealthy {
            self.open_incident(node, subject, state, &run, now);
        }
    }

    fn open_incident(
        &mut self,
        node: &NodeId,
        subject: &Subject,
        state: State,
        run: &MemberGeneration,
        now: Instant,
    ) -> &mut Incident {
        if self.retained.len() == KEPT_MAX {
            let oldest_closed = self.retained.iter().position(|incident| !incident.is_open());
            self.retained.remove(oldest_closed.unwrap_or(0));
        }
        let mut affected = Vec::new();
        if *subject == Subject::Member {
            affected.extend(run.services.iter().map(|service| service.name.clone()));
        }
        self.retained.push_mut(Incident {
            node: node.clone(),
            generation: run.generation,
            subject: subject.clone(),
            state,
            reason: String::new(),
            since: now,
            began_earlier: false,
            end: None,
            affected,
            service_name: None,
            is_maintenance: false,
            down_services: Vec::new(),
        })
    }
}

#[cfg(test)]
mod tests;
