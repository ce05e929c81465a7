//! Notices the consumers that have stopped reporting.

use super::registers::{StoredReport, read_reports, write_report};
use super::roles::rejected_version;
use crate::fleet::rollouts::turns::LEASE;
use crate::keys::write::is_active_member;
use rumormill_api::inventory::MachineState;
use rumormill_core::store::Key;
use rumormill_core::{Engine, Instant, Store};
use std::collections::BTreeMap;
use std::mem;

/// The expiry times of this node's reports, by register.
#[derive(Debug, Default)]
pub(crate) struct ReportLeases(BTreeMap<Key, Instant>);

impl ReportLeases {
    pub(crate) fn renew(&mut self, register: Key, now: Instant) {
        self.0.insert(register, now + LEASE);
    }

    pub(crate) fn deadline(&self) -> Option<Instant> {
        self.0.values().min().copied()
    }

    /// Marks the reports whose leases have expired. A report from an earlier start of the node first receives a lease.
    pub(crate) fn expire(&mut self, engine: &mut Engine<Store>, now: Instant) {
        let leases = mem::take(&mut self.0);
        if !engine.sync_status().is_ready || !is_active_member(engine) {
            return;
        }
        for StoredReport { register, mut report, .. } in read_reports(Some(engine.id()), engine.state()) {
            if report.state == MachineState::NoConsumer {
                continue;
            }
            let expires_at = leases.get(&register).copied().unwrap_or(now + LEASE);
            if now < expires_at {
                self.0.insert(register, expires_at);
                continue;
            }
            report.rejected_version = rejected_version(&report).cloned();
            report.state = MachineState::NoConsumer;
            report.cause = None;
            report.failed_version = None;
            write_report(&report, register, engine, now);
        }
    }
}
