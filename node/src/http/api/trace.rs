//! API routes for a node's recent events and facts.

#![allow(unused_qualifications, reason = "the utoipa macro generates qualified paths")]

use crate::http::policy::{RoutePolicy, ScopeRule};
use crate::http::problem::{Failure, QueryString};
use crate::http::routes::{Routes, endpoint};
use crate::read::{ReadInterrupted, ScopedReader};
use crate::runtime::gate::SyncRequirement;
use axum::Json;
use rumormill_agent::observe::{self, FactFilter};
use rumormill_api::{FactList, Role};
use rumormill_core::TraceRecord;
use serde::Deserialize;
use utoipa::IntoParams;

pub(in crate::http) fn routes() -> Routes {
    Routes::new()
        .api_route(
            endpoint!(trace),
            RoutePolicy::new(Role::Read, ScopeRule::Filtered, SyncRequirement::Revocations),
        )
        .api_route(
            endpoint!(facts),
            RoutePolicy::new(Role::Read, ScopeRule::Filtered, SyncRequirement::Revocations),
        )
}

/// The query parameters of the trace route.
#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
struct TraceQuery {
    /// Return only events after this time, in microseconds on the node's clock.
    after_us: Option<u64>,
}

/// Returns the node's recent events, oldest first.
///
/// Individual messages are traced only while an observer is connected, for ten seconds after a request to
/// this route, or while the log level is `debug`.
#[utoipa::path(get, path = "/trace", tag = "cluster", params(TraceQuery), responses(
    (status = 200, description = "Trace records, in the format that observers and the simulator use", body = Vec<Object>),
))]
async fn trace(
    reader: ScopedReader,
    QueryString(TraceQuery { after_us }): QueryString<TraceQuery>,
) -> Result<Json<Vec<TraceRecord>>, Failure> {
    let mut records = reader.trace().await?;
    records.retain(|record| after_us.is_none_or(|after_us| record.at.as_micros() > after_us));
    Ok(Json(records))
}

/// The query parameters of the route for facts.
#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
struct FactQuery {
    /// Return only facts after this time, in microseconds on the node's clock.
    after_us: Option<u64>,
    /// Return only facts about writes of this writer, given as `NODE@GENERATION`.
    writer: Option<String>,
    /// Return only facts about writes with this sequence number.
    sequence: Option<u32>,
}

/// Returns which writes the node has recently applied, and why each key changed.
///
/// A write is identified by its writer and a sequence number. The node keeps its latest 4,096 facts.
#[utoipa::path(get, path = "/trace/facts", tag = "cluster", params(FactQuery), responses(
    (status = 200, description = "The facts, oldest first", body = FactList),
))]
async fn facts(
    reader: ScopedReader,
    QueryString(FactQuery { after_us, writer, sequence }): QueryString<FactQuery>,
) -> Result<Json<FactList>, Failure> {
    Ok(Json(matching_facts(&reader, FactFilter { after_us, writer, sequence }).await?))
}

/// Returns the node's retained facts that match a query.
pub(in crate::http) async fn matching_facts(
    reader: &ScopedReader,
    filter: FactFilter,
) -> Result<FactList, ReadInterrupted> {
    reader.read_redacted(move |driver| filter.select(driver.engine().state())).await
}

/// Returns the facts that follow the first `count` facts, and the new count.
pub(in crate::http) async fn facts_after(
    reader: &ScopedReader,
    count: u64,
) -> Result<(FactList, u64), ReadInterrupted> {
    let read = reader.node().call_agent(move |agent, _| {
        let store = agent.engine().state();
        (observe::facts_after(store, count), store.fact_count())
    });
    let (facts, count) = read.await?;
    Ok((reader.redact(facts)?, count))
}
