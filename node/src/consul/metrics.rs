//! The adapter's metrics. The node exports them on its own port.

use prometheus::core::Collector;
use prometheus::{IntCounter, IntCounterVec, IntGauge, Opts, Registry};

pub(super) struct Metrics {
    pub(super) requests: IntCounterVec,
    pub(super) unsupported_requests: IntCounterVec,
    pub(super) consistent_read_requests: IntCounter,
    pub(super) rejected_registrations: IntCounter,
    pub(super) blocked_requests: IntGauge,
    pub(super) blocking_query_wakeups: IntCounter,
}

impl Metrics {
    pub(super) fn register(registry: &Registry) -> Self {
        let opts = |name: &str, help: &str| Opts::new(name, help).namespace("rumormill").subsystem("consul");
        let requests = opts("requests_total", "Requests to the Consul API, by status code.");
        let unsupported =
            opts("unsupported_total", "Requests to the Consul API that needed an unsupported feature.");
        let consistent = opts(
            "consistent_reads_total",
            "Reads that requested strong consistency and were served from the local replica.",
        );
        let rejected = opts(
            "rejected_registrations_total",
            "Registrations of services and checks that were rejected for any reason.",
        );
        let blocked = opts("blocked_queries", "Blocking queries that are waiting for a change.");
        let wakeups = opts(
            "wakeups_total",
            "Number of times a change caused a blocking query to be evaluated again. Equal queries count once.",
        );
        Self {
            requests: register_metric(registry, IntCounterVec::new(requests, &["code"])),
            unsupported_requests: register_metric(registry, IntCounterVec::new(unsupported, &["feature"])),
            consistent_read_requests: register_metric(registry, IntCounter::with_opts(consistent)),
            rejected_registrations: register_metric(registry, IntCounter::with_opts(rejected)),
            blocked_requests: register_metric(registry, IntGauge::with_opts(blocked)),
            blocking_query_wakeups: register_metric(registry, IntCounter::with_opts(wakeups)),
        }
    }
}

fn register_metric<M: Collector + Clone + 'static>(registry: &Registry, metric: prometheus::Result<M>) -> M {
    let metric = metric.expect("the name is valid");
    registry.register(Box::new(metric.clone())).expect("the name is unique");
    metric
}
