//! A node's record of the writes that it applied, and of the cause of each change.

use rumormill_core::store::{Fact, FactRecord};
use rumormill_core::{Kind, NodeId, Writer};
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::value::RawValue;

/// The response of `GET trace/facts`.
///
/// On `/observe`, the same object is the field `facts` of a `trace` message, and of the replies to the queries
/// `past` and `recent`.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct FactList {
    /// The facts, oldest first. Each has the time `at` and a `fact`, which is `applied` (a range of one
    /// writer's sequence numbers) or `changed` (a key, with the cause `write`, `delete` or `expiry`).
    #[serde(deserialize_with = "known_facts")]
    #[cfg_attr(feature = "openapi", schema(value_type = Vec<Object>))]
    pub records: Vec<FactRecord>,
    /// The time of the latest fact that the node has discarded, in microseconds since the Unix epoch. Null if
    /// it has discarded none.
    pub evicted_us: Option<u64>,
}

impl FactList {
    /// Creates a list.
    pub fn new(records: Vec<FactRecord>, evicted_us: Option<u64>) -> Self {
        Self { records, evicted_us }
    }
}

/// A request on `/observe` for the time at which a member applied a write.
///
/// The reply is an [`ArrivalView`](crate::ArrivalView).
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ArrivalRequest {
    /// ID chosen by the observer and repeated in the response.
    pub id: u64,
    /// The member to query, which may be the observed node.
    pub at: NodeId,
    /// The writer of the write.
    pub writer: Writer,
    /// The sequence number of the write.
    pub sequence: u32,
}

impl ArrivalRequest {
    /// Creates a request.
    pub fn new(id: u64, at: NodeId, writer: Writer, sequence: u32) -> Self {
        Self { id, at, writer, sequence }
    }
}

/// Identifies a write by its writer and its sequence number. This type is internal, and can change in any version.
#[doc(hidden)]
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct WriteId {
    pub writer: Writer,
    pub sequence: u32,
}

impl WriteId {
    /// Returns the write and its sender, if `fact` says that a write has changed the register `key`.
    pub fn of_change<'a>(fact: &'a Fact, key: &str) -> Option<(Self, Option<&'a NodeId>)> {
        let Fact::Changed {
            key: changed, kind: Kind::Register, write: Some((writer, sequence)), from, ..
        } = fact
        else {
            return None;
        };
        (changed.as_str() == key)
            .then(|| (Self { writer: writer.clone(), sequence: *sequence }, from.as_ref()))
    }
}

/// Deserializes facts and skips unknown kinds, which a newer node may send.
fn known_facts<'de, D: Deserializer<'de>>(records: D) -> Result<Vec<FactRecord>, D::Error> {
    let records = Vec::<Box<RawValue>>::deserialize(records)?;
    Ok(records.iter().filter_map(|record| serde_json::from_str(record.get()).ok()).collect())
}
