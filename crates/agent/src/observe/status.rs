//! The status of a node, and the requests for those of its peers.

use crate::agent::Agent;
use crate::keys::convert::{VERSION, format_hash};
use rumormill_api::{OutboundPeerView, Protection, RepairView, StatusView};
use rumormill_core::{Duration, Engine, Instant, State, Status, Store};
use std::collections::BTreeMap;

/// Interval between status requests to other members while the node is observed.
pub const SURVEY_INTERVAL: Duration = Duration::from_secs(1);

/// Number of members that receive a status request in each interval.
pub const SURVEYED: u32 = 16;

/// Maximum number of warnings in a status. One copied file can misconfigure every member.
const WARNINGS_MAX: usize = 8;

/// Adds the details that the frequent updates for observers omit.
pub fn add_status_details(status: &mut StatusView, agent: &Agent, now: Instant) {
    status.sync = Some(agent.sync_view(now));
    status.capacity = Some(agent.capacity().view(agent.engine().state()));
    status.leaves = agent.leaf_count().map(|count| count as u64);
    status.uplink = agent.uplink_view();
    let misconfigurations = agent.misconfigurations(now);
    status.warnings = misconfigurations.iter().take(WARNINGS_MAX).map(ToString::to_string).collect();
    for peer in agent.engine().outbound_peers(now) {
        let mut view = OutboundPeerView::default();
        view.node = peer.id.to_string();
        view.version = peer.version;
        view.uptime_ms = peer.uptime.as_millis();
        status.outbound_peers.push(view);
    }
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
    let mut view = StatusView::new(config.id.clone(), config.cluster.clone(), config.generation);
    view.incarnation = own.map_or(config.generation.first_incarnation(), |own| own.incarnation);
    view.status = own.map_or(Status::Left, |own| own.status);
    view.address = config.address.as_ref().map(ToString::to_string);
    view.version = VERSION.to_owned();
    view.protection = protection;
    view.uptime_ms = uptime_ms;
    view.at_us = engine.state().unix(now).as_micros();
    view.members = members;
    view.tuning = config.tuning;
    view.store.keys = u32::try_from(engine.state().len()).unwrap_or(u32::MAX);
    view.store.bytes = engine.state().bytes() as u64;
    view.store.version = engine.state().version().writes;
    view.store.hash = format_hash(engine.state().version().hash.0);
    view.store.repair = engine.repair().map(|(from, progress)| RepairView {
        from: from.clone(),
        keys: progress.here,
        of: progress.there,
    });
    view.totals.rounds = stats.rounds;
    view.totals.sent_messages = sent.messages;
    view.totals.sent_bytes = sent.bytes;
    view.totals.received_messages = received.messages;
    view.totals.received_bytes = received.bytes;
    view.totals.throttled = stats.throttled;
    view.totals.tokens = engine.tokens(now);
    view.totals.links = engine.link_count();
    view.totals.pending = engine.pending_peers();
    view
}
