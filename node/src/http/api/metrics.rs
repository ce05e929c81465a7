//! `GET /metrics`: the node's metrics in the Prometheus text format. The values are read from the driver on
//! each request; this module counts nothing itself.

use crate::handle::NodeHandle;
use crate::http::problem::{Failure, problem};
use crate::http::requests::RequestMetrics;
use crate::runtime::disk::CommitHandle;
use crate::runtime::logic::StoreDriver;
use axum::Extension;
use axum::extract::State;
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::IntoResponse;
use prometheus::{
    Gauge, Histogram, IntCounter, IntCounterVec, IntGauge, IntGaugeVec, Opts, Registry, TextEncoder,
};
use rumormill_api::incidents::DeploymentIncident;
use rumormill_api::views::VERSION;
use rumormill_core::engine::{SyncState, TrafficCounters};
use rumormill_core::{CloseCode, MessageKind, State as _, Status};
use std::time::SystemTime;

pub(crate) async fn metrics(
    State(node): State<NodeHandle>,
    Extension(requests): Extension<RequestMetrics>,
    Extension(adapters): Extension<Registry>,
) -> Result<impl IntoResponse, Failure> {
    let lost = node.0.log.as_ref().map(|log| log.dropped());
    let text = node.call_driver(move |driver| render_metrics(driver, &requests, lost)).await?;
    let text = text.and_then(|text| Ok(text + &TextEncoder::new().encode_to_string(&adapters.gather())?));
    let text = text.map_err(|error| {
        let status = StatusCode::INTERNAL_SERVER_ERROR;
        problem(status, "metrics", "Failed to collect metrics", error.to_string())
    })?;
    let kind = HeaderValue::from_static("text/plain; version=0.0.4; charset=utf-8");
    Ok(([(header::CONTENT_TYPE, kind)], text))
}

fn render_metrics(
    driver: &mut StoreDriver,
    requests: &RequestMetrics,
    log_lines_dropped: Option<u64>,
) -> prometheus::Result<String> {
    let page = ScrapeRegistry(Registry::new());
    page.add_rollout_metrics(driver)?;
    let engine = driver.engine();
    let stats = engine.stats();
    let directions = |traffic: fn(TrafficCounters) -> u64| {
        MessageKind::ALL.into_iter().flat_map(move |kind| {
            let sent = traffic(stats.sent(kind));
            let received = traffic(stats.received(kind));
            [([kind.as_str(), "sent"], sent), ([kind.as_str(), "received"], received)]
        })
    };
    let labels = ["kind", "direction"];
    page.add_labelled_counters(
        "messages_total",
        "Gossip messages, by kind and direction.",
        labels,
        directions(|t| t.messages),
    )?;
    page.add_labelled_counters(
        "message_bytes_total",
        "Bytes of gossip messages, by kind and direction, excluding transport overhead.",
        labels,
        directions(|t| t.bytes),
    )?;
    let closed = CloseCode::ALL.into_iter().map(|code| ([code.as_str()], stats.closed(code)));
    page.add_labelled_counters(
        "links_closed_total",
        "Peer connections that this node closed, by close code.",
        ["code"],
        closed,
    )?;
    page.add_counter(
        "links_broken_total",
        "Peer connections that failed or could not be established.",
        stats.broken_links,
    )?;
    page.add_counter("links_dialed_total", "Outgoing peer connection attempts.", stats.dials)?;
    page.add_counter("rounds_total", "Gossip rounds started.", stats.rounds)?;
    page.add_counter("probes_failed_total", "Probes that timed out.", stats.probes_failed)?;
    page.add_counter("refutations_total", "Suspicions of this node that it refuted.", stats.refutations)?;
    page.add_counter(
        "members_forgotten_total",
        "Members that were removed from the member list after they failed or left.",
        stats.forgotten,
    )?;
    page.add_counter("throttled_total", "Sends deferred by the rate limiter.", stats.throttled)?;
    page.add_counter(
        "news_overflows_total",
        "Number of times a peer's send queue overflowed and its updates were left to anti-entropy.",
        stats.overflows,
    )?;

    let count = |status| engine.members().iter().filter(|member| member.status == status).count() as u64;
    let members = Status::ALL.map(|status| ([status.as_str()], count(status)));
    page.add_labelled_gauges("members", "Members by status, including this node.", ["status"], members)?;
    page.add_gauge(
        "links",
        "Peer connections that are open or being established.",
        engine.link_count().into(),
    )?;
    page.add_gauge(
        "local_health",
        "Lifeguard local health score. 0 is healthy; higher values lengthen this node's probe timeouts.",
        engine.local_health().into(),
    )?;
    page.add_gauge(
        "overloaded",
        "1 while this node's timers are late by 20 ms or more, otherwise 0.",
        (!engine.overload_delay().is_zero()).into(),
    )?;
    page.add_gauge(
        "undiallable_members",
        "Members that are alive, but that this node cannot dial.",
        engine.undiallable_members().count() as u64,
    )?;
    page.add_gauge(
        "outbound_peers",
        "Outbound-only nodes that are linked to this node.",
        engine.outbound_peer_count().into(),
    )?;
    let hubs = engine.members().member(engine.id()).map_or(0, |own| own.hubs().len());
    page.add_gauge("hubs", "Hubs to which this node is linked; 0 unless it is outbound-only.", hubs as u64)?;
    page.add_gauge("pending_peers", "Peers with queued messages.", engine.pending_peers().into())?;
    if let Some(tokens) = engine.tokens(driver.now()) {
        page.add_gauge(
            "limiter_tokens",
            "Tokens left in the rate limiter; absent without a rate limit.",
            tokens.into(),
        )?;
    }
    let states = [SyncState::Starting, SyncState::Syncing, SyncState::Synced, SyncState::Incomplete];
    let states = states.map(|state| ([state.as_str()], u64::from(state == engine.sync_status().state)));
    page.add_labelled_gauges(
        "sync_state",
        "1 for the current state of the first sync, otherwise 0.",
        ["state"],
        states,
    )?;
    page.add_gauge(
        "replication_stalled_seconds",
        "Time for which this node has lacked a peer's writes without progress; 0 below a minute.",
        engine.replication_stall().map_or(0, |stall| stall.duration.as_millis() / 1_000),
    )?;
    page.add_gauge("store_keys", "Entries in the store.", engine.state().len() as u64)?;
    page.add_gauge("store_bytes", "Total size of all keys and values.", engine.state().bytes() as u64)?;
    page.add_capacity_metrics(driver)?;
    page.add_counter(
        "store_mended_total",
        "Values rewritten because a peer had lost them. A value above 0 indicates a bug or faulty memory.",
        engine.state().restored_value_count(),
    )?;
    page.add_gauge(
        "store_version",
        "Number of writes that the store has seen.",
        engine.state().version().writes,
    )?;
    if let Some(history) = driver.logic.agent.history_stats() {
        page.add_gauge("history_memory_bytes", "Estimated memory use of the history.", history.memory_bytes)?;
        let help = "Unix time before which this node refuses a prefix rollback.";
        page.add_gauge("history_start_time_seconds", help, history.recorded_since_us.div_ceil(1_000_000))?;
        let help = "Keys whose earlier versions were all evicted because the history was full.";
        page.add_counter("history_evicted_keys_total", help, history.evicted_keys)?;
    }
    if let Some(disk) = driver.logic.disk.as_ref().map(CommitHandle::view) {
        page.add_counter("disk_commits_total", "Commits to the data directory.", disk.commits)?;
        let refuses = u64::from(disk.refused.is_some());
        page.add_gauge(
            "disk_refuses",
            "1 while writes to the data directory fail, for example because the disk is full.",
            refuses,
        )?;
    }
    if let Some(disk) = &driver.logic.disk {
        let help = "1 while commits to the data directory take more than 5 s.";
        page.add_gauge("disk_stalled", help, u64::from(disk.is_stalled()))?;
    }
    let held = driver.logic.agent.held_view();
    let help = "Nodes whose data is older than a restore from a backup, as far as this node knows, including itself.";
    page.add_gauge("held_nodes", help, held.nodes.len() as u64 + u64::from(held.held_by.is_some()))?;
    if let Some(left) =
        driver.proofs.as_ref().and_then(|proofs| proofs.tls().time_until_expiry(SystemTime::now()))
    {
        let help = "Time until the node's certificate expires; absent for a generated certificate.";
        page.add_gauge("certificate_expires_in_seconds", help, left.as_secs())?;
    }
    if let Some(lost) = log_lines_dropped {
        page.add_counter(
            "log_lines_dropped_total",
            "Log lines dropped because the output was too slow or failed.",
            lost,
        )?;
    }
    page.add_gauge(
        "followers",
        "Watchers and dashboards subscribed to this node.",
        driver.logic.events.subscriber_count(),
    )?;
    let behind = driver.logic.events.largest_backlog();
    page.add_gauge(
        "followers_behind",
        "Largest number of changes queued for one watcher or dashboard.",
        behind,
    )?;
    page.0.register(Box::new(requests.collector()))?;
    page.add_histogram(&driver.logic.events.timings.write_propagation)?;
    page.add_histogram(&driver.logic.events.timings.message_handling)?;
    if let Some(ahead_s) = driver.clock_ahead_of_peers_s() {
        page.add_float_gauge(
            "clock_ahead_seconds",
            "Offset of this machine's clock from the median of its peers' clocks.",
            ahead_s,
        )?;
    }
    page.add_gauge("uptime_seconds", "Time since the node started.", driver.clock.uptime().as_secs())?;
    page.add_process_metrics()?;
    let config = engine.config();
    let build = ([VERSION, config.id.as_str(), &config.cluster], 1);
    page.add_labelled_gauges(
        "build_info",
        "Always 1. The labels identify the version, node and cluster.",
        ["version", "node", "cluster"],
        [build],
    )?;
    TextEncoder::new().encode_to_string(&page.0.gather())
}

/// The registry for one response.
struct ScrapeRegistry(Registry);

impl ScrapeRegistry {
    /// Adds the store's limits and its usage of them.
    fn add_capacity_metrics(&self, driver: &StoreDriver) -> prometheus::Result<()> {
        let capacity = driver.logic.agent.capacity();
        let store = driver.engine().state();
        let view = capacity.view(store);
        self.add_gauge("store_bytes_max", "Limit on the total size of keys and values.", view.bytes_max)?;
        self.add_gauge(
            "store_memory_bytes",
            "Estimated memory use of the store, without tombstones.",
            view.memory,
        )?;
        if let Some(max) = view.memory_max {
            self.add_gauge(
                "store_memory_max_bytes",
                "Limit on the estimated memory use; absent without a limit.",
                max,
            )?;
        }
        let help =
            "Estimated memory use of tombstones, which are collected early when the store needs the space.";
        self.add_gauge("store_tombstone_memory_bytes", help, store.tombstone_memory() as u64)?;
        let help =
            "Highest fraction used of any store limit. At 1, writes that would grow the store are rejected.";
        self.add_float_gauge("store_usage_ratio", help, capacity.highest_usage_and_setting(store).0)?;
        self.add_counter(
            "store_writes_rejected_total",
            "Client writes rejected because the store was full.",
            capacity.rejected_writes,
        )
    }

    fn add_rollout_metrics(&self, driver: &mut StoreDriver) -> prometheus::Result<()> {
        let counts = driver.logic.agent.rollout_counts(driver.clock.now());
        let states =
            [(["running"], counts.running), (["stalled"], counts.stalled), (["failed"], counts.failed)];
        let help =
            "Rollouts that are running, are running without progress, or have failed in the last hour.";
        self.add_labelled_gauges("rollouts", help, ["state"], states)?;
        let help = "Machines that rejected or failed to apply a value, were edited, or lost their consumer.";
        self.add_gauge("drifted_machines", help, driver.logic.agent.drifted_machine_count() as u64)?;
        let help = "Online members and leaves on which a service is down or degraded outside maintenance.";
        self.add_gauge("failing_machines", help, driver.logic.agent.failing_machine_count() as u64)?;
        let help = "Keys whose bundle is halted, because too many machines have rejected it.";
        let halted = driver.logic.agent.deployment_incident_count(DeploymentIncident::HALT);
        self.add_gauge("halted_deployments", help, halted as u64)?;
        let help = "Keys whose bundle admits no further machine, because the first ones have not passed it.";
        let stalled = driver.logic.agent.deployment_incident_count(DeploymentIncident::STALL);
        self.add_gauge("stalled_deployments", help, stalled as u64)?;
        if let Some(count) = driver.logic.agent.leaf_count() {
            self.add_gauge("leaves", "Leaves that are connected to this hub.", count as u64)?;
        }
        if let Some(uplink) = driver.logic.agent.uplink_view() {
            self.add_gauge(
                "leaf_connected",
                "1 if this leaf is connected to a hub.",
                u64::from(uplink.hub.is_some()),
            )?;
        }
        let consumers = driver.logic.agent.consumer_count() as u64;
        self.add_gauge("rollout_consumers", "Programs that receive staged values from this node.", consumers)
    }

    fn add_counter(&self, name: &str, help: &str, value: u64) -> prometheus::Result<()> {
        let counter = IntCounter::with_opts(metric_opts(name, help))?;
        counter.inc_by(value);
        self.0.register(Box::new(counter))
    }

    fn add_labelled_counters<const N: usize>(
        &self,
        name: &str,
        help: &str,
        labels: [&str; N],
        values: impl IntoIterator<Item = ([&'static str; N], u64)>,
    ) -> prometheus::Result<()> {
        let counters = IntCounterVec::new(metric_opts(name, help), &labels)?;
        for (label, value) in values {
            counters.get_metric_with_label_values(&label)?.inc_by(value);
        }
        self.0.register(Box::new(counters))
    }

    fn add_histogram(&self, histogram: &Histogram) -> prometheus::Result<()> {
        self.0.register(Box::new(histogram.clone()))
    }

    /// Adds the standard `process_*` metrics for CPU time, memory and open files.
    fn add_process_metrics(&self) -> prometheus::Result<()> {
        crate::os::metrics::register_process_metrics(&self.0)
    }

    fn add_gauge(&self, name: &str, help: &str, value: u64) -> prometheus::Result<()> {
        let gauge = IntGauge::with_opts(metric_opts(name, help))?;
        gauge.set(i64::try_from(value).unwrap_or(i64::MAX));
        self.0.register(Box::new(gauge))
    }

    fn add_float_gauge(&self, name: &str, help: &str, value: f64) -> prometheus::Result<()> {
        let gauge = Gauge::with_opts(metric_opts(name, help))?;
        gauge.set(value);
        self.0.register(Box::new(gauge))
    }

    fn add_labelled_gauges<'a, const N: usize>(
        &self,
        name: &str,
        help: &str,
        labels: [&str; N],
        values: impl IntoIterator<Item = ([&'a str; N], u64)>,
    ) -> prometheus::Result<()> {
        let gauges = IntGaugeVec::new(metric_opts(name, help), &labels)?;
        for (label, value) in values {
            let gauge = gauges.get_metric_with_label_values(&label)?;
            gauge.set(i64::try_from(value).unwrap_or(i64::MAX));
        }
        self.0.register(Box::new(gauges))
    }
}

fn metric_opts(name: &str, help: &str) -> Opts {
    Opts::new(name, help).namespace("rumormill")
}
