//! The state of a node's first sync and of its later repairs, as reported by `GET status` and by a 503 response.

use rumormill_core::engine::{ReplicationStall, SyncState, SyncStatus};
use rumormill_core::{Address, Instant, NodeId};
use serde::{Deserialize, Serialize};
use std::fmt;

/// The request header with which a client accepts the data of a node that has not received everything. Its value is `true`.
pub const PARTIAL_DATA_HEADER: &str = "rumormill-partial-data";

/// Whether a node has received the data that its cluster had when the node started.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct SyncView {
    /// `starting`, `syncing`, `synced`, or `incomplete` if data is missing and no peer supplies it.
    #[cfg_attr(feature = "openapi", schema(value_type = String))]
    pub state: SyncState,
    /// Whether the node has been synced or incomplete since it started.
    pub ready: bool,
    /// The peer that sent the first batch.
    #[cfg_attr(feature = "openapi", schema(value_type = Option<String>))]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub source: Option<NodeId>,
    /// Number of entries on this node after the latest batch of an unfinished transfer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub keys: Option<u64>,
    /// Number of entries on the peer that sent that batch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub of: Option<u64>,
    /// Milliseconds since the sync last made progress. Absent when the node is synced or has found no peer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stalled_ms: Option<u64>,
    /// Whether the node has seeds and has reached none of them. Absent if false.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub no_seed_reached: bool,
    /// Whether that may be the reason why the node has no data, although it is `synced`. Absent if false.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub may_lack_data: bool,
    /// Whether the node has a seed other than itself. Absent if false.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_other_seed: bool,
    /// Whether the node has such a seed and has never synchronised with a peer, also before a restart. Absent if false.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub awaits_cluster: bool,
    /// Whether the node stays `starting` until it has found its cluster. Absent if false.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub awaits_seed: bool,
    /// The seeds that such a node has not reached. Absent if there are none, or if the client's token has a scope.
    #[cfg_attr(feature = "openapi", schema(value_type = Vec<String>))]
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub awaited_seeds: Vec<Address>,
    /// Whether the node is `starting` because a seed of another cluster refuses it, and it has had no peer. Absent if false.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub refused: bool,
    /// That seed. Absent if there is none, or if the client's token has a scope.
    #[cfg_attr(feature = "openapi", schema(value_type = Option<String>))]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub refused_by: Option<Address>,
    /// The node whose cluster holds this one back, because its data is older than a restore. Absent if there is none.
    #[cfg_attr(feature = "openapi", schema(value_type = Option<String>))]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub held_by: Option<NodeId>,
    /// Whether the node is a leaf that has not received its keys yet. Absent if false.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub awaits_hub: bool,
    /// Set if the node has lacked a peer's writes for a minute without progress.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stall: Option<StallView>,
}

/// Replication that makes no progress, although the peer responds.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct StallView {
    /// A peer whose writes do not arrive.
    #[cfg_attr(feature = "openapi", schema(value_type = String))]
    pub peer: NodeId,
    /// Milliseconds since the last progress.
    pub duration_ms: u64,
    /// Whether the node can complete a repair with no peer. It then fails `/readyz?complete`.
    pub cut_off: bool,
}

impl StallView {
    /// The likely cause of a stall, and how to confirm it.
    pub const ADVICE: &str =
        "the path may drop large packets, so check the MTU, for example with `ping -M do -s 1472`";
}

impl From<ReplicationStall> for StallView {
    fn from(stall: ReplicationStall) -> Self {
        Self { peer: stall.peer, duration_ms: stall.duration.as_millis(), cut_off: stall.is_cut_off }
    }
}

/// Formats as, for example, `the writes from n1 have not arrived for 75 s`.
impl fmt::Display for StallView {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the writes from {} have not arrived for {} s", self.peer, self.duration_ms / 1_000)?;
        if self.cut_off {
            write!(f, ", and no repair with another peer has completed")?;
        }
        Ok(())
    }
}

impl SyncView {
    /// Describes an engine's sync status at the engine's time `now`.
    pub fn new(status: &SyncStatus, now: Instant) -> Self {
        let progressed_at = if status.state == SyncState::Synced { None } else { status.progressed_at };
        Self {
            state: status.state,
            ready: status.is_ready,
            source: status.source.clone(),
            keys: status.progress.map(|progress| progress.here),
            of: status.progress.map(|progress| progress.there),
            stalled_ms: progressed_at.map(|at| now.since(at).as_micros() / 1_000),
            no_seed_reached: false,
            may_lack_data: false,
            has_other_seed: false,
            awaits_cluster: false,
            awaits_seed: false,
            awaited_seeds: Vec::new(),
            refused: false,
            refused_by: None,
            held_by: None,
            awaits_hub: false,
            stall: None,
        }
    }

    /// Returns `true` if the node lacks writes, and can complete a repair with no peer.
    pub fn is_cut_off(&self) -> bool {
        self.stall.as_ref().is_some_and(|stall| stall.cut_off)
    }

    /// Returns what an operator can do about missing data that does not arrive by waiting a moment.
    pub fn remedy(&self) -> Option<&'static str> {
        if self.held_by.is_some() || self.awaits_hub {
            None
        } else if self.refused {
            Some(
                "correct `join`, or restart the node with an empty data directory, or merge the clusters with \
                 `rumormill join URL --merge`",
            )
        } else if self.awaits_seed {
            Some(
                "start the seeds or correct `join`, or pass a running member to `rumormill join`; if the cluster is new or its data is \
                 lost, run `rumormill accept-loss`",
            )
        } else if self.state == SyncState::Incomplete {
            Some("reconnect a node that has the data; if the data is lost, run `rumormill accept-loss`")
        } else if self.stall.is_some() {
            Some(StallView::ADVICE)
        } else {
            None
        }
    }

    fn describe_wait(&self) -> String {
        let seeds: Vec<&str> = self.awaited_seeds.iter().map(Address::as_str).collect();
        if !self.awaits_seed || !self.has_other_seed {
            "waiting for its seeds or a peer".to_owned()
        } else if seeds.is_empty() {
            "it has never synchronised, and is waiting for a synced peer".to_owned()
        } else {
            format!("it has never synchronised, and is waiting for {} or a synced peer", seeds.join(", "))
        }
    }
}

/// Formats as, for example, `syncing (26 of 1500 entries, no progress for 11 s)`.
impl fmt::Display for SyncView {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(peer) = &self.held_by {
            return write!(f, "{} (held back by {peer})", self.state);
        }
        if self.refused {
            let seed = self.refused_by.as_ref().map_or("a seed", Address::as_str);
            return write!(f, "refused ({seed} belongs to another cluster, and both have data)");
        }
        if self.awaits_hub {
            return write!(f, "{} (this leaf has not received its keys from a hub yet)", self.state);
        }
        if let (SyncState::Synced, Some(stall)) = (self.state, &self.stall) {
            return write!(f, "behind ({stall})");
        }
        let progress = self.keys.zip(self.of).map(|(keys, of)| format!("{keys} of {of} entries"));
        let stall =
            self.stalled_ms.filter(|ms| *ms >= 2_000).map(|ms| format!("no progress for {} s", ms / 1_000));
        let alone = (self.state == SyncState::Starting).then(|| self.describe_wait());
        let empty = self
            .may_lack_data
            .then(|| "but it has received no data and has reached none of its seeds".to_owned());
        let behind = self.stall.as_ref().map(StallView::to_string);
        let details: Vec<String> = [progress, stall, alone, empty, behind].into_iter().flatten().collect();
        match details.is_empty() {
            true => write!(f, "{}", self.state),
            false => write!(f, "{} ({})", self.state, details.join(", ")),
        }
    }
}
