//! The adapter's metrics. The node exports them on its own port.

use prometheus::core::Collector;
use prometheus::{IntCounter, IntCounterVec, IntGauge, Opts, Registry};

pub(super) struct Metrics {
    pub(super) requests: IntCounterVec,
    pub(super) unsupported: IntCounterVec,
    pub(super) consistent: IntCounter,
    pub(super) blocked: IntGauge,
    pub(super) wakeups: IntCounter,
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
        let blocked = opts("blocked_queries", "Blocking queries that are waiting for a change.");
        let wakeups = opts(
            "wakeups_total",
            "Number of times a change caused a blocking query to be evaluated again. Equal queries count once.",
        );
        Self {
            requests: add(registry, IntCounterVec::new(requests, &["code"])),
            unsupported: add(registry, IntCounterVec::new(unsupported, &["feature"])),
            consistent: add(registry, IntCounter::with_opts(consistent)),
            blocked: add(registry, IntGauge::with_opts(blocked)),
            wakeups: add(registry, IntCounter::with_opts(wakeups)),
        }
    }
}

fn add<M: Collector + Clone + 'static>(registry: &Registry, metric: prometheus::Result<M>) -> M {
    let metric = metric.expect("the name is valid");
    registry.register(Box::new(metric.clone())).expect("the name is unique");
    metric
}
