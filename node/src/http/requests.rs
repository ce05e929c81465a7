//! Request metrics and access logging: a latency histogram by method and status code, and one log line per
//! request at the `debug` level. Neither includes request bodies or headers.

use axum::http::{Method, StatusCode, Uri};
use prometheus::{HistogramOpts, HistogramVec};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tracing::debug;

/// Bucket bounds in seconds, ranging from a single read to a write that waits for acknowledgements.
const SECONDS: [f64; 9] = [0.0005, 0.001, 0.0025, 0.01, 0.05, 0.25, 1.0, 2.5, 15.0];

/// The latency histogram of a node's HTTP responses.
#[derive(Debug, Clone)]
pub(crate) struct RequestMetrics(Arc<HistogramVec>);

impl RequestMetrics {
    pub(super) fn new() -> Self {
        let help = "Time from receiving a request until the response starts.";
        let opts =
            HistogramOpts::new("http_request_seconds", help).namespace("rumormill").buckets(SECONDS.to_vec());
        Self(Arc::new(
            HistogramVec::new(opts, &["method", "code"]).expect("the names are valid and the bounds ascend"),
        ))
    }

    /// Records a response.
    pub(super) fn record(
        &self,
        from: Option<SocketAddr>,
        method: &Method,
        uri: &Uri,
        code: StatusCode,
        took: Duration,
    ) {
        // Clients can invent methods, so unknown ones share a label to bound the cardinality.
        let is_known = [
            Method::GET,
            Method::HEAD,
            Method::PUT,
            Method::POST,
            Method::PATCH,
            Method::DELETE,
            Method::OPTIONS,
        ];
        let label = if is_known.contains(method) { method.as_str() } else { "other" };
        self.0.with_label_values(&[label, code.as_str()]).observe(took.as_secs_f64());
        let from = from.map(tracing::field::display);
        debug!(from, %method, path = uri.path(), code = code.as_u16(), took_us = took.as_micros() as u64, "handled a request");
    }

    /// Returns the histogram for registration with Prometheus.
    pub(super) fn collector(&self) -> HistogramVec {
        (*self.0).clone()
    }
}
