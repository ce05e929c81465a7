//! Released methods that are thin wrappers around the notice queue and the instance model.

use super::{AckEvent, Engine, Notice};
use crate::id::NodeId;
use crate::membership::metadata::{InvalidMetadata, Service};
use crate::state::State;
use crate::time::Instant;

#[doc(hidden)]
impl<S: State> Engine<S> {
    /// Like [`next_notice`](Self::next_notice), but leaves acknowledgements to [`poll_ack`](Self::poll_ack).
    pub fn poll_notice(&mut self) -> Option<Notice> {
        self.take_notice(|notice| !notice.is_ack())
    }

    /// Like [`next_notice`](Self::next_notice), but returns only acknowledgements.
    pub fn poll_ack(&mut self) -> Option<AckEvent> {
        let Notice::Ack(event) = self.take_notice(Notice::is_ack)? else { return None };
        Some(event)
    }

    /// Publishes a service of this node, or updates it. This [registers](Self::register) an instance whose ID
    /// is the name of the service.
    ///
    /// A service with a TTL is marked as down unless it is published again before the TTL expires.
    pub fn publish(&mut self, service: Service, now: Instant) -> Result<(), InvalidMetadata> {
        service.check()?;
        self.register(service.into(), now)
    }

    /// Returns one service for each of the [instances](Self::instances). It is reported as down if its member
    /// is inactive or it is in maintenance.
    pub fn services(&self) -> impl Iterator<Item = (&NodeId, Service)> {
        self.instances()
            .map(|(member, instance)| (&member.id, instance.service_with_effective_health(member.status)))
    }
}
