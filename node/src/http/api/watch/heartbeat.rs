//! The heartbeat that a client can request, because scripts in a browser see neither pings nor comments.

use crate::http::problem::{Failure, problem};
use axum::http::StatusCode;
use futures_util::stream::{self, BoxStream, StreamExt};
use std::ops::RangeInclusive;
use std::time::Duration;
use tokio::time::sleep;

const INTERVALS_MS: RangeInclusive<u64> = 1_000..=3_600_000;

/// Yields an item whenever a heartbeat is due.
pub(super) type Heartbeats = BoxStream<'static, ()>;

/// Returns the heartbeats for the parameter `heartbeat_ms`. Without it, none is ever due.
pub(super) fn heartbeats(parameter: Option<&str>) -> Result<Heartbeats, Failure> {
    let Some(text) = parameter else { return Ok(stream::pending().boxed()) };
    match text.parse() {
        Ok(interval_ms) if INTERVALS_MS.contains(&interval_ms) => {
            Ok(stream::repeat(Duration::from_millis(interval_ms)).then(sleep).boxed())
        }
        _ => {
            let detail = format!(
                "heartbeat_ms must be a number from {} to {}",
                INTERVALS_MS.start(),
                INTERVALS_MS.end()
            );
            Err(problem(StatusCode::BAD_REQUEST, "invalid-query", "Invalid query", detail))
        }
    }
}
