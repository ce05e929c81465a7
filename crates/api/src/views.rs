//! Describes an engine with any state in the types of the API.

use crate::{MemberView, Protection, RepairView, ReportView, StatusView};
use rumormill_core::wire::StatusReport;
use rumormill_core::{Duration, Engine, Instant, NodeId, State, Status};
use std::collections::BTreeMap;

/// The crate version, as reported by the API and the metrics.
pub const VERSION: &str = env!("CARGO_PKG_VERSION");

/// Interval between status requests to other members while the node is observed.
pub const SURVEY_INTERVAL: Duration = Duration::from_secs(1);

/// Number of members that receive a status request in each interval.
pub const SURVEYED: u32 = 16;

pub fn members(engine: &Engine<impl State>, now: Instant) -> Vec<MemberView> {
    let linked = engine.linked_peers();
    let unanswered: BTreeMap<&NodeId, Instant> = engine.unanswered().collect();
    let view = |member: &rumormill_core::Member| {
        let mut view =
            MemberView::new(member.id.clone(), member.status, member.generation, member.incarnation);
        view.tags = member.tags().cloned().unwrap_or_default();
        view.address = member.address.as_ref().map(ToString::to_string);
        view.is_self = member.id == *engine.id();
        view.linked = linked.contains(&member.id);
        view.unanswered_ms = unanswered.get(&member.id).map(|since| now.since(*since).as_millis());
        view.report = engine.reports().get(&member.id).map(|(at, report)| report_view(engine, *at, report));
        view
    };
    engine.members().iter().map(view).collect()
}

fn report_view(engine: &Engine<impl State>, at: Instant, report: &StatusReport) -> ReportView {
    ReportView {
        at_us: engine.to_unix(at).as_micros(),
        version: report.version,
        store: format_hash(report.store.0),
        in_sync: report.store == engine.state().version().hash,
        active: report.active,
        known: report.known,
        sent_messages: report.sent_messages,
        sent_bytes: report.sent_bytes,
        throttled: report.throttled,
        tokens: report.tokens,
    }
}

/// Returns the status of a node without its condition, the size of its store, a process ID, credentials or a disk.
pub fn status(
    engine: &Engine<impl State>,
    protection: Protection,
    uptime_ms: u64,
    now: Instant,
) -> StatusView {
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
    view.state_kind.clone_from(&config.state_kind);
    view.version = VERSION.to_owned();
    view.protection = protection;
    view.uptime_ms = uptime_ms;
    view.at_us = engine.to_unix(now).as_micros();
    view.members = members;
    view.tuning = config.tuning;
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

/// Formats a hash for the API.
pub fn format_hash(hash: u64) -> String {
    format!("{hash:016x}")
}
