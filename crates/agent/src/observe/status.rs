//! The status of a node, and the requests for those of its peers.

use crate::agent::Agent;
use crate::convert::{VERSION, format_hash};
use rumormill_api::{
    ExtendedStatus, OutboundPeerView, Protection, RepairView, StatusExtension, StatusView, StoreView, Totals,
};
use rumormill_core::{Duration, Engine, Instant, State, Status, Store};
use std::collections::BTreeMap;

/// Interval between status requests to other members while the node is observed.
pub const SURVEY_INTERVAL: Duration = Duration::from_secs(1);

/// Number of members that receive a status request in each interval.
pub const SURVEYED: u32 = 16;

/// Maximum number of warnings in a status. One copied file can misconfigure every member.
const WARNINGS_MAX: usize = 8;

/// Adds the fields that were introduced after 0.1.1.
pub fn extend_status(status: StatusView, agent: &Agent, now: Instant) -> ExtendedStatus {
    let mut extension = StatusExtension::default();
    extension.sync = Some(agent.sync_view(now));
    extension.capacity = Some(agent.capacity().view(agent.engine().state()));
    extension.leaves = agent.leaf_count().map(|count| count as u64);
    extension.uplink = agent.uplink_view();
    let misconfigurations = agent.misconfigurations(now);
    extension.warnings = misconfigurations.iter().take(WARNINGS_MAX).map(ToString::to_string).collect();
    for peer in agent.engine().outbound_peers(now) {
        let mut view = OutboundPeerView::default();
        view.node = peer.id.to_string();
        view.version = peer.version;
        view.uptime_ms = peer.uptime.as_millis();
        extension.outbound_peers.push(view);
    }
    ExtendedStatus::new(status, extension)
}

/// Returns the status of a node without a process ID, credentials or a disk. The driver adds those that it has.
pub fn status(engine: &Engine<Store>, protection: Protection, uptime_ms: u64, now: Instant) -> StatusView {
    let config = engine.config();
    let stats = engine.stats();
    let own = engine.members().member(engine.id());
    let mut members = BTreeMap::new();
    for member in engine.members().iter() {
        *members.entry(member.status).or_default() += 1;
    }
    let sent = stats.sent_total();
    let received = stats.received_total();
    StatusView {
        node: config.id.clone(),
        cluster: config.cluster.clone(),
        generation: config.generation,
        incarnation: own.map_or(config.generation.first_incarnation(), |own| own.incarnation),
        status: own.map_or(Status::Left, |own| own.status),
        address: config.address.as_ref().map(ToString::to_string),
        version: VERSION.to_owned(),
        pid: 0,
        protection,
        keys: Vec::new(),
        certificate_expires_us: None,
        uptime_ms,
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
        disk: None,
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
