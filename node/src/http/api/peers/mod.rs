//! Proxies an observer's queries to other members, so that the observer needs to reach only one node.
//!
//! The node calls each member's HTTP API like any other client. It contacts only members, at the addresses in
//! the member list. Only two kinds of observer input are forwarded: settings, which the member validates, and
//! keys, which are parsed here first.

mod source;
mod clock;
mod cache;
mod sample;

pub(in crate::http) use cache::MemberCache;
pub(in crate::http) use sample::{routes, sample_member};
pub(crate) use source::local_seen_sequence;

use super::pending_queries::ReplySlot;
use crate::handle::{MemberRequestError, NodeHandle};
use crate::read::ScopedReader;
use hyper::Method;
use rumormill_agent::observe::{evaluate, find_write_arrival, to_json, to_reply};
use rumormill_api::exact::Reply;
use rumormill_api::{ArrivalRequest, PeerQuery, Role, StatusView};
use rumormill_core::NodeId;
use serde_json::{Map, Value};
use source::QueriedMember;

/// Runs a query on the member `at`.
pub(in crate::http) async fn query_member(
    reader: ScopedReader,
    at: NodeId,
    query: PeerQuery,
    role: Role,
    turn: ReplySlot,
) -> Reply {
    let result = async {
        let source = QueriedMember::new(&reader, &at, role).await?;
        evaluate(&source, query, turn.acquire()).await
    };
    to_reply(result.await)
}

/// Changes the settings of the member `at`.
pub(in crate::http) async fn configure_member(
    reader: ScopedReader,
    at: NodeId,
    changes: Map<String, Value>,
    role: Role,
) -> Reply {
    let result = async {
        let source = QueriedMember::new(&reader, &at, role).await?;
        Ok(to_json(&source.configure(changes).await?))
    };
    to_reply(result.await)
}

/// Reports when, and from which peer, a member applied a write.
pub(in crate::http) async fn query_write_arrival(
    reader: ScopedReader,
    cache: MemberCache,
    request: ArrivalRequest,
) -> Reply {
    let result = async {
        let source = QueriedMember::cached(&reader, &request.at, &cache).await?;
        find_write_arrival(&source, &request).await
    };
    to_reply(result.await)
}

/// Makes the member `at` leave the cluster. The server's request timeout limits the wait.
pub(in crate::http) async fn request_leave(
    node: &NodeHandle,
    at: &NodeId,
    is_forced: bool,
) -> Result<StatusView, MemberRequestError> {
    let client = node.member_client(at, Role::Admin).await?;
    let path = if is_forced { "leave?force=true" } else { "leave" };
    Ok(client.send(Method::POST, path, None::<&()>).await?)
}
