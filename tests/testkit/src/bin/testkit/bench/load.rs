//! A closed-loop HTTP load generator: each connection sends its next request when it has the last response.

use crate::connection::{Connection, Request};
use anyhow::Result;
use std::cell::Cell;
use std::time::{Duration, Instant};

/// Number of concurrent connections in a throughput measurement.
pub(crate) const CONNECTIONS: usize = 16;

/// Number of distinct keys that a throughput measurement writes.
pub(crate) const KEYS: u64 = 10_000;

/// When a load ends.
#[derive(Clone, Copy)]
pub(crate) enum Limit {
    Time(Duration),
    Requests(u64),
}

/// The result of a load.
pub(crate) struct Load {
    latencies_ms: Vec<f64>,
    elapsed: Duration,
}

impl Load {
    /// Sends `request(0)`, `request(1)` and so on over `connections` connections.
    pub(crate) async fn run(
        port: u16,
        connections: usize,
        limit: Limit,
        request: impl Fn(u64) -> Request,
    ) -> Result<Self> {
        let started = Instant::now();
        let next = Cell::new(0);
        let client = async || {
            let mut connection = Connection::open(port).await?;
            let mut latencies = Vec::new();
            while match limit {
                Limit::Time(span) => started.elapsed() < span,
                Limit::Requests(count) => next.get() < count,
            } {
                let request = request(next.replace(next.get() + 1));
                let sent = Instant::now();
                connection.send(request).await?;
                latencies.push(sent.elapsed().as_secs_f64() * 1e3);
            }
            anyhow::Ok(latencies)
        };
        let latencies = futures_util::future::try_join_all((0..connections).map(|_| client())).await?;
        Ok(Self { latencies_ms: latencies.concat(), elapsed: started.elapsed() })
    }

    pub(crate) fn per_second(&self) -> f64 {
        self.latencies_ms.len() as f64 / self.elapsed.as_secs_f64()
    }

    pub(crate) fn latency_ms(&self, share: f64) -> f64 {
        quantile(self.latencies_ms.clone(), share)
    }
}

/// Returns the value below which `share` of the values are.
pub(crate) fn quantile(mut values: Vec<f64>, share: f64) -> f64 {
    values.sort_by(f64::total_cmp);
    values[(values.len() as f64 * share) as usize]
}
