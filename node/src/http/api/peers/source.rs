//! Reads a member's data, from this node's driver or from the member's HTTP API.
//!
//! A member receives the observer's role but not its scope, which a node before 0.2.0 would ignore. Each response that can
//! describe keys therefore passes through the observer's reader.

use super::clock;
use crate::client::{Client, query_value};
use crate::handle::{NodeHandle, Stopped};
use crate::http::api::config;
use crate::http::api::trace;
use crate::read::{ReadInterrupted, ScopedReader};
use hyper::{Method, StatusCode};
use rumormill_agent::observe::{ClockOffsetEstimate, FactFilter, QueryError, QuerySource, seen_sequence};
use rumormill_api::{
    ExtendedIncidentList, ExtendedStatus, FactList, InstanceList, MemberList, MemberView, MinuteList, Role,
    SeenView, exact,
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

struct Peer<'a> {
    id: &'a NodeId,
    client: Client,
}

impl Peer<'_> {
    async fn get<T: DeserializeOwned>(&self, path: &str) -> Result<T, QueryError> {
        with_query_timeout(self.id, self.client.get(path)).await
    }
}

impl<'a> QueriedMember<'a> {
    pub(super) async fn new(
        reader: &'a ScopedReader,
        id: &'a NodeId,
        role: Role,
    ) -> Result<Self, QueryError> {
        if id == reader.node().id() {
            return Ok(Self { reader, peer: None });
        }
        let client =
            reader.node().member_client(id, role).await.map_err(|error| QueryError(error.to_string()))?;
        // A query makes several requests. A handshake for each would also widen the error of a clock comparison.
        let client = client.reusing_connections();
        Ok(Self { reader, peer: Some(Peer { id, client }) })
    }

    /// Changes the member's settings, and returns the result.
    pub(super) async fn configure(
        &self,
        changes: Map<String, Value>,
    ) -> Result<Map<String, Value>, QueryError> {
        if let Some(peer) = &self.peer {
            return with_query_timeout(peer.id, peer.client.send(Method::PATCH, "config", Some(&changes)))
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

    async fn status(&self) -> Result<ExtendedStatus, QueryError> {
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

    async fn replication_facts(&self, filter: FactFilter) -> Result<Option<FactList>, QueryError> {
        let Some(peer) = &self.peer else {
            return Ok(Some(trace::matching_facts(self.reader, filter).await?));
        };
        let request = async {
            match peer.client.get(&format!("trace/facts?{}", to_query_string(&filter))).await {
                Err(error) if error.status() == Some(StatusCode::NOT_FOUND) => Ok(None),
                facts => facts.map(Some),
            }
        };
        let Some(facts) = with_query_timeout(peer.id, request).await? else { return Ok(None) };
        Ok(Some(self.reader.redact(facts)?))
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

    async fn incidents(&self) -> Result<ExtendedIncidentList, QueryError> {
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
        match &self.peer {
            Some(peer) => {
                with_query_timeout(peer.id, clock::estimate_clock_offset(self.reader.node(), &peer.client))
                    .await
            }
            None => Ok(ClockOffsetEstimate::SAME_CLOCK),
        }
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

async fn with_query_timeout<T, E: ToString>(
    at: &NodeId,
    request: impl Future<Output = Result<T, E>>,
) -> Result<T, QueryError> {
    let Ok(response) = timeout(QUERY_TIMEOUT, request).await else {
        return Err(QueryError(format!("{at} did not respond within {} s", QUERY_TIMEOUT.as_secs())));
    };
    response.map_err(|error| QueryError(error.to_string()))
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
