//! The status that a node reports.

use super::disk::CommitHandle;
use super::machine::StoreDriver;
use crate::clock::unix_at;
use rumormill_agent::convert::{VERSION, format_hash};
use rumormill_api::{ExtendedStatus, RepairView, StatusExtension, StatusView, StoreView, Totals};
use rumormill_core::{State, Status};
use std::collections::BTreeMap;

/// Returns the node's status, including the fields that were added after 0.1.1.
pub(crate) fn extended_status(driver: &StoreDriver) -> ExtendedStatus {
    let mut extension = StatusExtension::default();
    extension.sync = Some(driver.machine.agent.sync_view(driver.now()));
    extension.capacity = Some(driver.machine.agent.capacity().view(driver.engine().state()));
    ExtendedStatus::new(status(driver), extension)
}

/// Returns the node's status.
pub(crate) fn status(driver: &StoreDriver) -> StatusView {
    let engine = driver.engine();
    let clock = &driver.clock;
    let config = engine.config();
    let stats = engine.stats();
    let now = clock.now();
    let own = engine.members().member(engine.id());
    let mut members = BTreeMap::new();
    for member in engine.members().iter() {
        *members.entry(member.status).or_default() += 1;
    }
    let sent = stats.sent_total();
    let received = stats.received_total();
    let certificate_ends = driver.proofs.as_ref().and_then(|proofs| proofs.tls().expires_at());
    StatusView {
        node: config.id.clone(),
        cluster: config.cluster.clone(),
        generation: config.generation,
        incarnation: own.map_or(config.generation.first_incarnation(), |own| own.incarnation),
        status: own.map_or(Status::Left, |own| own.status),
        address: config.address.as_ref().map(ToString::to_string),
        version: VERSION.to_owned(),
        pid: std::process::id(),
        protection: driver.machine.protection,
        keys: driver.proofs.as_ref().map(|proofs| proofs.key_ids()).unwrap_or_default(),
        certificate_expires_us: certificate_ends.map(|at| unix_at(at).as_micros()),
        uptime_ms: u64::try_from(clock.uptime().as_millis()).unwrap_or(u64::MAX),
        at_us: engine.state().unix(now).as_micros(),
        members,
        tuning: config.tuning,
        store: StoreView {
            keys: u32::try_from(engine.state().len()).unwrap_or(u32::MAX),
            bytes: engine.state().bytes() as u64,
            version: engine.state().version().writes,
            hash: format_hash(engine.state().version().hash.0),
            repair: engine.repair().map(|(from, progress)| RepairView {
                from: from.clone(),
                keys: progress.here,
                of: progress.there,
            }),
        },
        disk: driver.machine.disk.as_ref().map(CommitHandle::view),
        totals: Totals {
            rounds: stats.rounds,
            sent_messages: sent.messages,
            sent_bytes: sent.bytes,
            received_messages: received.messages,
            received_bytes: received.bytes,
            throttled: stats.throttled,
            tokens: engine.tokens(now),
            links: engine.link_count(),
            pending: engine.pending_peers(),
        },
    }
}
