//! Publishes this node's tags and services, and reports the services of all members. A service is down if its
//! node is. This follows Riak Core's node watcher.

use super::Engine;
use crate::engine::event::Event;
use crate::id::NodeId;
use crate::membership::member::{Member, Status};
use crate::membership::metadata::{Health, InvalidMetadata, Service, Tags};
use crate::state::State;
use crate::time::Instant;
use alloc::borrow::ToOwned;

impl<S: State> Engine<S> {
    /// Publishes a service of this node, or updates it.
    ///
    /// A service with a TTL is marked as down unless it is published again before the TTL expires.
    pub fn publish(&mut self, service: Service, now: Instant) -> Result<(), InvalidMetadata> {
        self.tick(now);
        if self.membership.metadata.publish(service, now)? {
            self.broadcast_metadata();
        }
        Ok(())
    }

    /// Withdraws a service of this node. Returns `false` if there is none with that name.
    pub fn withdraw(&mut self, name: &str, now: Instant) -> bool {
        self.tick(now);
        let was_there = self.membership.metadata.withdraw(name);
        if was_there {
            self.broadcast_metadata();
        }
        was_there
    }

    /// Replaces this node's tags.
    pub fn set_tags(&mut self, tags: Tags, now: Instant) -> Result<(), InvalidMetadata> {
        self.tick(now);
        if self.membership.metadata.set_tags(tags)? {
            self.broadcast_metadata();
        }
        Ok(())
    }

    /// Returns the services of all listed members, sorted by node and name. The services of an inactive
    /// member are reported as down.
    pub fn services(&self) -> impl Iterator<Item = (&NodeId, Service)> {
        self.membership.list().iter().flat_map(|member| {
            member.services().iter().map(move |service| (&member.id, as_seen(member, service)))
        })
    }

    /// Marks the services whose TTL has expired as down.
    pub(super) fn expire_services(&mut self, now: Instant) {
        if self.membership.metadata.expire(now) {
            self.broadcast_metadata();
        }
    }

    /// Stores a new version of this node's metadata in its record and broadcasts it.
    pub(super) fn broadcast_metadata(&mut self) {
        let own = self.membership.own().clone();
        let metadata = self.membership.metadata.next(own.generation);
        self.on_member(Member { metadata, ..own }, None);
    }

    /// Emits an event for each service that changed with a member's record.
    pub(super) fn emit_service_events(&mut self, before: Option<&Member>, after: &Member) {
        let old = before.map_or(&[][..], Member::services);
        let new = after.services();
        if old.is_empty() && new.is_empty() {
            return;
        }
        for service in new {
            let was = old.iter().find(|other| other.name == service.name);
            let was = was.zip(before).map(|(service, member)| as_seen(member, service));
            let is = as_seen(after, service);
            if was.as_ref() != Some(&is) {
                let (name, health, reason) = (is.name.into(), Some(is.health), is.reason.into());
                self.emit(Event::Service { node: after.id.clone(), name, health, reason });
            }
        }
        for service in old.iter().filter(|old| new.iter().all(|new| new.name != old.name)) {
            let name = service.name.as_str().into();
            self.emit(Event::Service { node: after.id.clone(), name, health: None, reason: "".into() });
        }
    }
}

/// Returns the service with its effective health, which is down if its member is not active.
fn as_seen(member: &Member, service: &Service) -> Service {
    let gone = match member.status {
        Status::Joining | Status::Alive | Status::Suspect => return service.clone(),
        Status::Down => "its node is down",
        Status::Leaving => "its node is leaving",
        Status::Left => "its node has left",
    };
    Service { health: Health::Down, reason: gone.to_owned(), ..service.clone() }
}
