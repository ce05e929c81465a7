//! The status of a node, and the requests for those of its peers.

use crate::agent::Agent;
use rumormill_api::{OutboundPeerView, Protection, StatusView, views};
use rumormill_core::Instant;

/// Maximum number of warnings in a status. One copied file can misconfigure every member.
const WARNINGS_MAX: usize = 8;

/// Adds the details that the frequent updates for observers omit.
pub fn add_status_details(status: &mut StatusView, agent: &Agent, now: Instant) {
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
pub fn status(agent: &Agent, protection: Protection, uptime_ms: u64, now: Instant) -> StatusView {
    let engine = agent.engine();
    let mut view = views::status(engine, protection, uptime_ms, now);
    view.sync = Some(agent.sync_view(now));
    view.store.keys = u32::try_from(engine.state().len()).unwrap_or(u32::MAX);
    view.store.bytes = engine.state().bytes() as u64;
    view
}
