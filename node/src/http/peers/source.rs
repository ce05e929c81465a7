//! Reads a member's data, from this node's driver or from the member's HTTP API.
//!
//! A member receives the observer's role but not its scope, which a node before 0.2.0 would ignore. Each response that can
//! describe keys therefore passes through the observer's reader.

use super::clock::{self, ClockOffsetEstimate};
use crate::client::{Client, query_value};
use crate::clock::is_of_generation;
use crate::handle::{NodeHandle, Stopped};
use crate::http::config;
use crate::http::trace::{self, FactQuery};
use crate::read::{ReadInterrupted, ScopedReader};
use hyper::{Method, StatusCode};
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

/// The reason that a query failed, as the observer receives it.
#[derive(Debug, thiserror::Error)]
pub(super) enum QueryError {
    #[error(transparent)]
    Stopped(#[from] Stopped),
    #[error(transparent)]
    Interrupted(#[from] ReadInterrupted),
    #[error("{0}")]
    Other(String),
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
        let client = reader.node().member_client(id, role).await.map_err(QueryError::Other)?;
        Ok(Self { reader, peer: Some(Peer { id, client }) })
    }

    pub(super) fn is_local(&self) -> bool {
        self.peer.is_none()
    }

    pub(super) async fn status(&self) -> Result<ExtendedStatus, QueryError> {
        let Some(peer) = &self.peer else { return Ok(self.reader.status().await?) };
        let status = peer.get("status").await?;
        Ok(self.reader.redact(status)?)
    }

    pub(super) async fn minute_stats(&self) -> Result<MinuteList, QueryError> {
        let Some(peer) = &self.peer else { return Ok(self.reader.minute_stats().await?) };
        let minutes = peer.get("minutes").await?;
        Ok(self.reader.redact(minutes)?)
    }

    /// Returns the trace after a time on the member's clock. The result can also contain earlier records.
    pub(super) async fn trace(&self, after_us: Option<u64>) -> Result<Vec<TraceRecord>, QueryError> {
        let Some(peer) = &self.peer else { return Ok(self.reader.trace().await?) };
        let records = match after_us {
            Some(after_us) => peer.get(&format!("trace?after_us={after_us}")).await?,
            None => peer.get("trace").await?,
        };
        Ok(self.reader.redact(records)?)
    }

    /// Returns the matching facts, or `None` if the member's version does not record facts.
    pub(super) async fn replication_facts(&self, query: FactQuery) -> Result<Option<FactList>, QueryError> {
        let Some(peer) = &self.peer else {
            return Ok(Some(trace::matching_facts(self.reader, query).await?));
        };
        let request = async {
            match peer.client.get(&format!("trace/facts?{}", query.to_query_string())).await {
                Err(error) if error.status() == Some(StatusCode::NOT_FOUND) => Ok(None),
                facts => facts.map(Some),
            }
        };
        let Some(facts) = with_query_timeout(peer.id, request).await? else { return Ok(None) };
        Ok(Some(self.reader.redact(facts)?))
    }

    pub(super) async fn entries(&self, key: &Key) -> Result<Vec<exact::EntryView>, QueryError> {
        let Some(peer) = &self.peer else { return Ok(self.reader.entries(key).await?) };
        // Keys are sorted, so an exact match comes first.
        let path = format!("keys?prefix={}&limit=1", query_value(key.as_str()));
        let mut list: exact::KeyList = peer.get(&path).await?;
        list.keys.retain(|entry| entry.key == key.as_str());
        Ok(self.reader.redact(list.keys)?)
    }

    pub(super) async fn members(&self) -> Result<Vec<MemberView>, QueryError> {
        let Some(peer) = &self.peer else { return Ok(self.reader.node().members().await?) };
        let list: MemberList = peer.get("members").await?;
        Ok(list.members)
    }

    pub(super) async fn services(&self) -> Result<InstanceList, QueryError> {
        match &self.peer {
            Some(peer) => peer.get("services").await,
            None => Ok(InstanceList::new(self.reader.node().catalog().await?.instances.clone())),
        }
    }

    pub(super) async fn incidents(&self) -> Result<ExtendedIncidentList, QueryError> {
        match &self.peer {
            Some(peer) => peer.get("incidents").await,
            None => Ok(self.reader.node().call_agent(|agent, _| agent.incidents()).await?),
        }
    }

    pub(super) async fn config(&self) -> Result<Map<String, Value>, QueryError> {
        if let Some(peer) = &self.peer {
            return peer.get("config").await;
        }
        let settings = config::current_settings(self.reader.node()).await;
        settings.map_err(|failure| QueryError::Other(failure.detail()))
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
        settings.map_err(|failure| QueryError::Other(failure.detail()))
    }

    pub(super) async fn seen_sequence(
        &self,
        writer: NodeId,
        generation: Generation,
    ) -> Result<SeenView, QueryError> {
        match &self.peer {
            Some(peer) => peer.get(&format!("seen/{writer}/{}", generation.0)).await,
            None => Ok(local_seen_sequence(self.reader.node(), writer, generation).await?),
        }
    }

    pub(super) fn zone_tag(&self) -> Result<&str, QueryError> {
        match &self.peer {
            Some(_) => {
                Err(QueryError::Other("the zone tag is available only from the observed node".to_owned()))
            }
            None => Ok(self.reader.node().zone_tag()),
        }
    }

    /// Returns the offset of the member's clock from this node's.
    pub(super) async fn clock_offset(&self) -> Result<ClockOffsetEstimate, QueryError> {
        match &self.peer {
            Some(peer) => {
                with_query_timeout(peer.id, clock::estimate_clock_offset(self.reader.node(), &peer.client))
                    .await
            }
            None => Ok(ClockOffsetEstimate { peer_ahead_us: Some(0), error_bound_us: 0 }),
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
    node.call_agent(move |agent, _| {
        let store = agent.engine().state();
        let in_generation = store
            .writers_of(&requested.node)
            .find(|writer| is_of_generation(writer.generation, requested.generation));
        SeenView { writes: store.seen_up_to(in_generation.unwrap_or(&requested)) }
    })
    .await
}

async fn with_query_timeout<T, E: ToString>(
    at: &NodeId,
    request: impl Future<Output = Result<T, E>>,
) -> Result<T, QueryError> {
    let Ok(response) = timeout(QUERY_TIMEOUT, request).await else {
        return Err(QueryError::Other(format!("{at} did not respond within {} s", QUERY_TIMEOUT.as_secs())));
    };
    response.map_err(|error| QueryError::Other(error.to_string()))
}
