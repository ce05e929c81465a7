//! Reads a member's data, from this node's driver or from the member's HTTP API.
//!
//! A member receives the observer's role but not its scope. Each response that can describe keys therefore passes
//! through the observer's reader.

use super::cache::{CachedMember, MemberCache};
use super::clock;
use crate::client::query_value;
use crate::handle::NodeHandle;
use crate::http::api::{config, trace};
use crate::read::{ReadInterrupted, ScopedReader};
use hyper::Method;
use rumormill_agent::observe::{ClockOffsetEstimate, FactFilter, QueryError, QuerySource, seen_sequence};
use rumormill_api::stopped::Stopped;
use rumormill_api::{
    FactList, IncidentList, InstanceList, MemberList, MemberView, MinuteList, Role, SeenView, StatusView,
    exact,
};
use rumormill_core::store::Key;
use rumormill_core::{Generation, NodeId, TraceRecord, Writer};
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};
use std::time::Duration;
use tokio::time::timeout;

/// Time limit for a member's response. It is short because an observer is waiting.
const QUERY_TIMEOUT: Duration = Duration::from_secs(3);

impl From<ReadInterrupted> for QueryError {
    fn from(error: ReadInterrupted) -> Self {
        Self(error.to_string())
    }
}

/// The member that an observer queries.
pub(super) struct QueriedMember<'a> {
    reader: &'a ScopedReader,
    /// `None` if the member is this node.
    peer: Option<Peer<'a>>,
}

pub(super) struct Peer<'a> {
    id: &'a NodeId,
    member: CachedMember,
    cache: MemberCache,
}

impl Peer<'_> {
    pub(super) async fn get<T: DeserializeOwned>(&self, path: &str) -> Result<T, QueryError> {
        self.await_response(self.member.client.get(path)).await
    }

    async fn await_response<T, E: ToString>(
        &self,
        request: impl Future<Output = Result<T, E>>,
    ) -> Result<T, QueryError> {
        let error = match timeout(QUERY_TIMEOUT, request).await {
            Ok(Ok(response)) => return Ok(response),
            Ok(Err(error)) => error.to_string(),
            Err(_) => format!("{} did not respond within {} s", self.id, QUERY_TIMEOUT.as_secs()),
        };
        self.cache.remove(self.id);
        Err(QueryError(error))
    }
}

impl<'a> QueriedMember<'a> {
    pub(super) fn local(reader: &'a ScopedReader) -> Self {
        Self { reader, peer: None }
    }

    /// Returns a member for a single query, which reads its clock afresh.
    pub(super) async fn new(
        reader: &'a ScopedReader,
        id: &'a NodeId,
        role: Role,
    ) -> Result<Self, QueryError> {
        Self::open(reader, id, role, MemberCache::default()).await
    }

    /// Returns a member for a query that the observer repeats. The query has the read role.
    pub(super) async fn cached(
        reader: &'a ScopedReader,
        id: &'a NodeId,
        cache: &MemberCache,
    ) -> Result<Self, QueryError> {
        Self::open(reader, id, Role::Read, cache.clone()).await
    }

    async fn open(
        reader: &'a ScopedReader,
        id: &'a NodeId,
        role: Role,
        cache: MemberCache,
    ) -> Result<Self, QueryError> {
        if id == reader.node().id() {
            return Ok(Self::local(reader));
        }
        let member = match cache.get(id) {
            Some(member) => member,
            None => {
                let client = reader.node().member_client(id, role).await;
                let client = client.map_err(|error| QueryError(error.to_string()))?;
                // A handshake for each request would also widen the error of a clock comparison.
                cache.insert(id, client.reusing_connections())
            }
        };
        Ok(Self { reader, peer: Some(Peer { id, member, cache }) })
    }

    /// Returns `None` if the member is this node.
    pub(super) fn peer(&self) -> Option<&Peer<'a>> {
        self.peer.as_ref()
    }

    /// Changes the member's settings, and returns the result.
    pub(super) async fn configure(
        &self,
        changes: Map<String, Value>,
    ) -> Result<Map<String, Value>, QueryError> {
        if let Some(peer) = &self.peer {
            return peer
                .await_response(peer.member.client.send(Method::PATCH, "config", Some(&changes)))
                .await;
        }
        let settings = config::configure(self.reader.node(), changes).await;
        settings.map_err(|failure| QueryError(failure.detail()))
    }
}

impl QuerySource for QueriedMember<'_> {
    fn is_local(&self) -> bool {
        self.peer.is_none()
    }

    async fn status(&self) -> Result<StatusView, QueryError> {
        let Some(peer) = &self.peer else { return Ok(self.reader.status().await?) };
        let status = peer.get("status").await?;
        Ok(self.reader.redact(status)?)
    }

    async fn minute_stats(&self) -> Result<MinuteList, QueryError> {
        let Some(peer) = &self.peer else { return Ok(self.reader.minute_stats().await?) };
        let minutes = peer.get("minutes").await?;
        Ok(self.reader.redact(minutes)?)
    }

    async fn trace(&self, after_us: Option<u64>) -> Result<Vec<TraceRecord>, QueryError> {
        let Some(peer) = &self.peer else { return Ok(self.reader.trace().await?) };
        let records = match after_us {
            Some(after_us) => peer.get(&format!("trace?after_us={after_us}")).await?,
            None => peer.get("trace").await?,
        };
        Ok(self.reader.redact(records)?)
    }

    async fn replication_facts(&self, filter: FactFilter) -> Result<FactList, QueryError> {
        let Some(peer) = &self.peer else {
            return Ok(trace::matching_facts(self.reader, filter).await?);
        };
        let path = format!("trace/facts?{}", to_query_string(&filter));
        let facts = peer.get(&path).await?;
        Ok(self.reader.redact(facts)?)
    }

    async fn entries(&self, key: &Key) -> Result<Vec<exact::EntryView>, QueryError> {
        let Some(peer) = &self.peer else { return Ok(self.reader.entries(key).await?) };
        // Keys are sorted, so an exact match comes first.
        let path = format!("keys?prefix={}&limit=1", query_value(key.as_str()));
        let mut list: exact::KeyList = peer.get(&path).await?;
        list.keys.retain(|entry| entry.key == key.as_str());
        Ok(self.reader.redact(list.keys)?)
    }

    async fn members(&self) -> Result<Vec<MemberView>, QueryError> {
        let Some(peer) = &self.peer else { return Ok(self.reader.node().members().await?) };
        let list: MemberList = peer.get("members").await?;
        Ok(list.members)
    }

    async fn services(&self) -> Result<InstanceList, QueryError> {
        match &self.peer {
            Some(peer) => peer.get("services").await,
            None => Ok(InstanceList::new(self.reader.node().catalog().await?.instances.clone())),
        }
    }

    async fn incidents(&self) -> Result<IncidentList, QueryError> {
        let incidents = match &self.peer {
            Some(peer) => peer.get("incidents").await?,
            None => self.reader.node().call_agent(|agent, _| agent.incidents()).await?,
        };
        Ok(self.reader.redact(incidents)?)
    }

    async fn config(&self) -> Result<Map<String, Value>, QueryError> {
        if let Some(peer) = &self.peer {
            return peer.get("config").await;
        }
        let settings = config::current_settings(self.reader.node()).await;
        settings.map_err(|failure| QueryError(failure.detail()))
    }

    async fn seen_sequence(
        &self,
        Writer { node: writer, generation }: Writer,
    ) -> Result<SeenView, QueryError> {
        match &self.peer {
            Some(peer) => peer.get(&format!("seen/{writer}/{}", generation.0)).await,
            None => Ok(local_seen_sequence(self.reader.node(), writer, generation).await?),
        }
    }

    fn zone_tag(&self) -> &str {
        self.reader.node().zone_tag()
    }

    async fn clock_offset(&self) -> Result<ClockOffsetEstimate, QueryError> {
        let Some(peer) = &self.peer else { return Ok(ClockOffsetEstimate::SAME_CLOCK) };
        let node = self.reader.node();
        if node.url_in_same_process(peer.id).is_some() {
            return Ok(ClockOffsetEstimate::SAME_CLOCK);
        }
        if let Some(clock) = peer.member.clock() {
            return Ok(clock);
        }
        let clock = peer.await_response(clock::estimate_clock_offset(node, &peer.member.client)).await?;
        peer.cache.record_clock(peer.id, clock);
        Ok(clock)
    }
}

/// Returns the sequence number up to which this node has all writes of `writer` in the generation `run`.
pub(crate) async fn local_seen_sequence(
    node: &NodeHandle,
    writer: NodeId,
    run: Generation,
) -> Result<SeenView, Stopped> {
    let requested = Writer { node: writer, generation: run };
    node.call_agent(move |agent, _| seen_sequence(agent.engine().state(), &requested)).await
}

/// Returns the query string that sends a filter to a peer.
fn to_query_string(filter: &FactFilter) -> String {
    let mut parameters = Vec::new();
    if let Some(after_us) = filter.after_us {
        parameters.push(format!("after_us={after_us}"));
    }
    if let Some(writer) = &filter.writer {
        parameters.push(format!("writer={}", query_value(writer)));
    }
    if let Some(sequence) = filter.sequence {
        parameters.push(format!("sequence={sequence}"));
    }
    parameters.join("&")
}
