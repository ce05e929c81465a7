//! A closed-loop load generator: each connection sends its next request when it has the last response.

use crate::connection::{Connection, Request};
use anyhow::Result;
use std::cell::Cell;
use std::hash::{DefaultHasher, Hasher};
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
        let open = async || Connection::open(port).await;
        let send =
            async |connection: &mut Connection, number| connection.send(request(number)).await.map(drop);
        Self::run_with(connections, limit, open, send).await
    }

    /// Like [`run`](Self::run), for any protocol.
    pub(crate) async fn run_with<C>(
        connections: usize,
        limit: Limit,
        open: impl AsyncFn() -> Result<C>,
        send: impl AsyncFn(&mut C, u64) -> Result<()>,
    ) -> Result<Self> {
        let started = Instant::now();
        let next = Cell::new(0);
        let client = async || {
            let mut connection = open().await?;
            let mut latencies = Vec::new();
            while match limit {
                Limit::Time(span) => started.elapsed() < span,
                Limit::Requests(count) => next.get() < count,
            } {
                let number = next.replace(next.get() + 1);
                let sent = Instant::now();
                send(&mut connection, number).await?;
                latencies.push(sent.elapsed().as_secs_f64() * 1e3);
            }
            anyhow::Ok(latencies)
        };
        let latencies = futures_util::future::try_join_all((0..connections).map(|_| client())).await?;
        Ok(Self { latencies_ms: latencies.concat(), elapsed: started.elapsed() })
    }

    pub(crate) fn request_count(&self) -> usize {
        self.latencies_ms.len()
    }

    pub(crate) fn per_second(&self) -> f64 {
        self.latencies_ms.len() as f64 / self.elapsed.as_secs_f64()
    }

    pub(crate) fn latency_ms(&self, share: f64) -> f64 {
        quantile(self.latencies_ms.clone(), share)
    }
}

/// Returns the number of the key for a request. The order is random, because ascending keys would favour a B-tree.
pub(crate) fn random_key_number(request_number: u64) -> u64 {
    let mut hasher = DefaultHasher::new();
    hasher.write_u64(request_number);
    hasher.finish() % KEYS
}

/// Returns the value below which `share` of the values are.
pub(crate) fn quantile(mut values: Vec<f64>, share: f64) -> f64 {
    values.sort_by(f64::total_cmp);
    values[(values.len() as f64 * share) as usize]
}
