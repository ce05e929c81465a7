//! Sends the reports of the local consumers, and keeps the hub's responses for their trials.

use crate::fleet::deploy::health::instance_health;
use crate::fleet::deploy::registers::read_reports;
use crate::fleet::leaf_hub::protocol::{KeyAdvice, LeafMessage, LeafReport};
use rumormill_core::record::Record;
use rumormill_core::{Duration, Engine, Instant, Store, service_name};

/// Minimum time between two messages. Each can cause a write that all members receive.
const SEND_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Debug, Default)]
pub(super) struct Reports {
    current: Vec<Record<LeafReport>>,
    /// Counts the changes of `current`.
    revision: u64,
    /// The revision that the connected hub has received or will receive.
    sent_revision: Option<u64>,
    acknowledged_revision: Option<u64>,
    sent_at: Option<Instant>,
    pub(super) awaits_ack: bool,
    /// Whether a consumer needs a new response, although the reports are unchanged.
    pub(super) needs_advice: bool,
    /// When the leaf sent the latest message that a hub has acknowledged.
    pub(super) advised_at: Option<Instant>,
    pub(super) advice: Vec<KeyAdvice>,
}

impl Reports {
    /// Reads the reports and the health of their services.
    pub(super) fn refresh(&mut self, engine: &Engine<Store>) {
        let mut reports = Vec::new();
        for stored in read_reports(Some(engine.id()), engine.state()) {
            let instances = engine
                .own_instances()
                .filter(|instance| service_name::is_same(&instance.service.name, &stored.report.service));
            let health = instances.map(instance_health).max();
            reports.push(Record(LeafReport::new(stored.report, health)));
        }
        if reports != self.current {
            self.current = reports;
            self.revision += 1;
        }
    }

    pub(super) fn is_acknowledged(&self) -> bool {
        self.acknowledged_revision == Some(self.revision)
    }

    pub(super) fn has_key(&self, key: &str) -> bool {
        self.current.iter().flat_map(|report| &report.0.report.0.keys).any(|installed| installed.key == key)
    }

    pub(super) fn on_disconnect(&mut self) {
        self.awaits_ack = false;
        self.sent_revision = None;
    }

    pub(super) fn deadline(&self, heartbeat: Duration) -> Option<Instant> {
        let is_urgent = self.needs_advice || self.sent_revision != Some(self.revision);
        let interval = if is_urgent { SEND_INTERVAL } else { heartbeat };
        (!self.awaits_ack).then(|| self.sent_at.map_or(Instant::ZERO, |at| at + interval))
    }

    pub(super) fn next_message(&mut self, heartbeat: Duration, now: Instant) -> Option<LeafMessage> {
        if now < self.deadline(heartbeat)? {
            return None;
        }
        let has_changed = self.sent_revision.replace(self.revision) != Some(self.revision);
        self.sent_at = Some(now);
        self.awaits_ack = true;
        self.needs_advice = false;
        Some(LeafMessage::Status { reports: has_changed.then(|| self.current.clone()) })
    }

    pub(super) fn on_ack(&mut self, advice: Vec<KeyAdvice>) {
        self.awaits_ack = false;
        self.acknowledged_revision = self.sent_revision;
        self.advised_at = self.sent_at;
        self.advice = advice;
    }
}
