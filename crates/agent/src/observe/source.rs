//! The interface through which a query reads the data of a member.

use super::facts::FactFilter;
use crate::keys::convert::Entry;
use rumormill_api::stopped::Stopped;
use rumormill_api::{FactList, IncidentList, InstanceList, MemberView, MinuteList, SeenView, StatusView};
use rumormill_core::store::Key;
use rumormill_core::{Address, Engine, NodeId, Store, TraceRecord, Writer};
use serde_json::{Map, Value};

/// The reason that a query failed, as the observer receives it.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct QueryError(pub String);

impl From<Stopped> for QueryError {
    fn from(error: Stopped) -> Self {
        Self(error.to_string())
    }
}

/// A member that an observer queries through the observed node. The driver implements it.
pub trait QuerySource: Sync {
    /// Returns `true` if the member is the observed node.
    fn is_local(&self) -> bool;

    /// Returns the name of the tag with which the observed node assigns zones.
    fn zone_tag(&self) -> &str;

    fn status(&self) -> impl Future<Output = Result<StatusView, QueryError>> + Send;

    fn minute_stats(&self) -> impl Future<Output = Result<MinuteList, QueryError>> + Send;

    /// Returns the trace after a time on the member's clock. The result can also contain earlier records.
    fn trace(
        &self,
        after_us: Option<u64>,
    ) -> impl Future<Output = Result<Vec<TraceRecord>, QueryError>> + Send;

    /// Returns the matching facts.
    fn replication_facts(
        &self,
        filter: FactFilter,
    ) -> impl Future<Output = Result<FactList, QueryError>> + Send;

    fn entries(&self, key: &Key) -> impl Future<Output = Result<Vec<Entry>, QueryError>> + Send;

    fn members(&self) -> impl Future<Output = Result<Vec<MemberView>, QueryError>> + Send;

    fn services(&self) -> impl Future<Output = Result<InstanceList, QueryError>> + Send;

    fn incidents(&self) -> impl Future<Output = Result<IncidentList, QueryError>> + Send;

    fn config(&self) -> impl Future<Output = Result<Map<String, Value>, QueryError>> + Send;

    fn seen_sequence(&self, writer: Writer) -> impl Future<Output = Result<SeenView, QueryError>> + Send;

    /// Returns the offset of the member's clock from the observed node's.
    fn clock_offset(&self) -> impl Future<Output = Result<ClockOffsetEstimate, QueryError>> + Send;
}

/// The estimated offset of a member's clock from this node's, and its error bound.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ClockOffsetEstimate {
    pub peer_ahead_us: Option<i64>,
    pub error_bound_us: u64,
}

impl ClockOffsetEstimate {
    pub const SAME_CLOCK: Self = Self { peer_ahead_us: Some(0), error_bound_us: 0 };

    /// Converts a time on this node's clock to the earliest possible time on the member's clock, so that
    /// clock error cannot hide an event.
    pub fn earliest_peer_time_us(self, at_us: u64) -> u64 {
        at_us
            .saturating_add_signed(self.peer_ahead_us.unwrap_or_default())
            .saturating_sub(self.error_bound_us)
    }
}

/// Returns the address at which a node can query the member `at`.
///
/// # Errors
/// Fails if the member is unknown or has no address.
pub fn member_address(engine: &Engine<Store>, at: &NodeId) -> Result<Address, QueryError> {
    let Some(member) = engine.members().member(at) else {
        return Err(QueryError(format!("{at} is not a member known to {}", engine.id())));
    };
    member.address.clone().ok_or_else(|| QueryError(format!("{at} has no address, so it cannot be queried")))
}
