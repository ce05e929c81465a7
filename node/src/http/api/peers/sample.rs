//! Takes the samples of the Gossip tab. A member takes its own sample, so that one short response replaces several long ones.

use super::cache::MemberCache;
use super::source::QueriedMember;
use crate::client::query_value;
use crate::http::policy::{RoutePolicy, ScopeRule};
use crate::http::problem::{Failure, QueryString, problem};
use crate::http::routes::Routes;
use crate::read::ScopedReader;
use crate::runtime::gate::SyncRequirement;
use axum::Json;
use hyper::StatusCode;
use rumormill_agent::observe::{QueryError, take_sample, to_json, to_reply};
use rumormill_api::Role;
use rumormill_api::demo::gossip::DemoStatus;
use rumormill_api::exact::Reply;
use rumormill_api::room::RUMOR_KEY;
use rumormill_api::sample::{self, Sample, SampleRequest};
use serde::Deserialize;

/// Returns the route through which one node samples another. It is internal, and can change in any version.
pub(in crate::http) fn routes() -> Routes {
    let policy = RoutePolicy::new(Role::Read, ScopeRule::Refused, SyncRequirement::Revocations);
    Routes::new().get(sample::PATH, sample_own_node, policy)
}

#[derive(Debug, Deserialize)]
struct SampleQuery {
    /// A [`SampleRequest`] in JSON.
    request: String,
}

async fn sample_own_node(
    reader: ScopedReader,
    QueryString(query): QueryString<SampleQuery>,
) -> Result<Json<Sample>, Failure> {
    let reject = |detail: String| problem(StatusCode::BAD_REQUEST, "invalid-query", "Invalid query", detail);
    let request = serde_json::from_str(&query.request).map_err(|error| reject(error.to_string()))?;
    let sample = take_sample(&QueriedMember::local(&reader), &request).await;
    sample.map(Json).map_err(|error| reject(error.to_string()))
}

/// Reads a member for an observer that may read the request's key.
pub(in crate::http) async fn sample_member(
    reader: ScopedReader,
    cache: MemberCache,
    request: SampleRequest,
) -> Reply {
    let sample = read_sample(&reader, &cache, &request).await;
    to_reply(sample.map(|sample| to_json(&sample)))
}

async fn read_sample(
    reader: &ScopedReader,
    cache: &MemberCache,
    request: &SampleRequest,
) -> Result<Sample, QueryError> {
    let source = QueriedMember::cached(reader, &request.member, cache).await?;
    let Some(peer) = source.peer() else {
        let mut sample = take_sample(&source, request).await?;
        if let Some(demo) = &reader.node().0.demo {
            let has_room = demo.audience.borrow().is_some();
            sample.demo = Some(DemoStatus { has_room, ..demo.status.borrow().clone() });
            // The reports contain the values of this key.
            if request.key.as_deref() == Some(RUMOR_KEY) {
                sample.room = demo.audience.borrow().clone();
            }
        }
        return Ok(sample);
    };
    let path = format!("trace/sample?request={}", query_value(to_json(request).0.get()));
    Ok(reader.redact(peer.get(&path).await?)?)
}
