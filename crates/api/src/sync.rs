//! The state of a node's first sync and of its later repairs, and the condition that follows from it.

use crate::condition::{ConditionKind, NodeCondition};
use rumormill_core::engine::{ReplicationStall, SyncState, SyncStatus};
use rumormill_core::{Address, Engine, Instant, NodeId, State};
use serde::{Deserialize, Serialize};
use std::fmt;

/// The request header with which a client accepts the data of a node that has not received everything. Its value is `true`.
pub const PARTIAL_DATA_HEADER: &str = "rumormill-partial-data";

/// Maximum number of missing peers that a view names.
const NAMED_PEERS_MAX: usize = 8;

const RETRY: &str = "retry later or use another node";
const RECONNECT: &str = "start the nodes that it dials, repair the network, or correct their addresses";

/// Whether a node has received the data that its cluster had when the node started.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct SyncView {
    /// The node's own summary of the other fields. A node of 0.8.0 sends none.
    #[serde(default, rename = "condition", skip_serializing_if = "Option::is_none")]
    stated_condition: Option<NodeCondition>,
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
    /// Whether the node lacks a connection to its hub, to all other members, or to peers from before its restart. Absent if false.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub misses_peers: bool,
    /// Up to eight of those members or peers. Absent if there are none, or if the client's token has a scope.
    #[cfg_attr(feature = "openapi", schema(value_type = Vec<String>))]
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub missing_peers: Vec<Address>,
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
            stated_condition: None,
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
            misses_peers: false,
            missing_peers: Vec::new(),
        }
    }

    /// Describes an engine, and states its condition.
    pub fn of_engine(engine: &Engine<impl State>, now: Instant) -> Self {
        let mut view = Self::new(engine.sync_status(), now);
        view.refused_by = engine.refusing_seed().cloned();
        view.refused = view.refused_by.is_some();
        // A node that is refused has reached a node.
        view.no_seed_reached = !view.refused && engine.has_reached_no_seed();
        view.may_lack_data =
            view.no_seed_reached && view.state == SyncState::Synced && engine.may_lack_data_of_seeds();
        view.has_other_seed = engine.has_other_seed();
        view.awaits_cluster = engine.awaits_cluster();
        view.awaits_seed = engine.awaits_seed();
        view.awaited_seeds = engine.awaited_seeds();
        view.stall = engine.replication_stall().map(StallView::from);
        view.missing_peers = engine.missing_peers();
        view.missing_peers.truncate(NAMED_PEERS_MAX);
        // No peer can dial an outbound-only node, so it also misses a hub that has left.
        let lacks_hub = engine.is_outbound_only() && engine.linked_peers().is_empty();
        view.misses_peers = lacks_hub || !view.missing_peers.is_empty();
        view.state_condition();
        view
    }

    /// States the condition that follows from the fields. A node calls this whenever it has changed one.
    pub fn state_condition(&mut self) {
        self.stated_condition = Some(self.derive_condition(self.misses_peers));
    }

    /// Returns the condition that the node has stated. For a node of 0.8.0, it is derived from the fields.
    pub fn condition(&self) -> NodeCondition {
        // Such a node counts its saved peers among its seeds.
        self.stated_condition.clone().unwrap_or_else(|| self.derive_condition(self.no_seed_reached))
    }

    /// Removes the addresses, and the numbers of entries, which reveal the size of the store.
    pub fn hide_details(&mut self) {
        self.keys = None;
        self.of = None;
        self.awaited_seeds.clear();
        self.refused_by = None;
        self.missing_peers.clear();
        self.state_condition();
    }

    /// Returns `true` if the node lacks writes, and can complete a repair with no peer.
    pub fn is_cut_off(&self) -> bool {
        self.stall.as_ref().is_some_and(|stall| stall.cut_off)
    }

    fn derive_condition(&self, misses_peers: bool) -> NodeCondition {
        if let Some(peer) = &self.held_by {
            let reason = format!("its data is older than a restore in the cluster of {peer}");
            return NodeCondition::new(
                ConditionKind::Held,
                reason,
                "see `rumormill held`, and decide what happens to that data",
            );
        }
        if self.refused {
            let seed = self.refused_by.as_ref().map_or("a seed", Address::as_str);
            return NodeCondition::new(
                ConditionKind::Refused,
                format!("{seed} belongs to another cluster, and both have data"),
                "correct `join`, or restart the node with an empty data directory, or merge the clusters with \
                 `rumormill join URL --merge`",
            );
        }
        match self.state {
            SyncState::Starting => self.wait_condition(),
            SyncState::Syncing => NodeCondition::new(
                ConditionKind::Syncing,
                self.describe_transfer("it is copying its cluster's data"),
                RETRY,
            ),
            SyncState::Incomplete => NodeCondition::new(
                ConditionKind::Incomplete,
                self.describe_transfer("data is missing"),
                "do not restart other nodes, and reconnect a node that has the data; if the data is lost, run `rumormill accept-loss`",
            ),
            SyncState::Synced => self.synced_condition(misses_peers),
            _ => NodeCondition::UNKNOWN,
        }
    }

    fn wait_condition(&self) -> NodeCondition {
        if self.awaits_hub {
            let reason = "this leaf has not received its keys from a hub yet";
            return NodeCondition::new(ConditionKind::Waiting, reason, RECONNECT);
        }
        if !self.awaits_seed {
            return NodeCondition::new(
                ConditionKind::Waiting,
                "it has just started, and is looking for a peer",
                RETRY,
            );
        }
        let reason = match self.awaited_seeds.as_slice() {
            [] => "it has never synchronised, and needs a synced peer".to_owned(),
            seeds => format!("it has never synchronised, and needs {} or a synced peer", list(seeds)),
        };
        let remedy = "start the seeds or correct `join`, or pass a running member to `rumormill join`; if the cluster is new or its \
                      data is lost, run `rumormill accept-loss`";
        NodeCondition::new(ConditionKind::Waiting, reason, remedy)
    }

    fn synced_condition(&self, misses_peers: bool) -> NodeCondition {
        if let Some(stall) = &self.stall {
            return NodeCondition::new(ConditionKind::CutOff, stall.to_string(), StallView::ADVICE);
        }
        if self.may_lack_data {
            let reason = "it has received no data and has reached none of its seeds";
            let remedy = "do not restart other nodes; start the seeds or correct `join`";
            return NodeCondition::new(ConditionKind::CutOff, reason, remedy);
        }
        match self.missing_peers.as_slice() {
            _ if !misses_peers => NodeCondition::WELL,
            [] => NodeCondition::new(
                ConditionKind::CutOff,
                "it has no connection to its hub, or to peers that it knows",
                RECONNECT,
            ),
            peers => NodeCondition::new(
                ConditionKind::CutOff,
                format!("it cannot reach its peers at {}", list(peers)),
                "start them or repair the network; if they are permanently gone, run `rumormill forget` for those that are \
                 members, and `rumormill accept-loss` for the others",
            ),
        }
    }

    fn describe_transfer(&self, summary: &str) -> String {
        let mut details = vec![summary.to_owned()];
        details.extend(self.keys.zip(self.of).map(|(keys, of)| format!("{keys} of {of} entries")));
        if let Some(stalled_ms @ 2_000..) = self.stalled_ms {
            details.push(format!("no progress for {} s", stalled_ms / 1_000));
        }
        details.extend(self.stall.as_ref().map(StallView::to_string));
        details.join(", ")
    }
}

/// Formats the [condition](SyncView::condition) without its remedy.
impl fmt::Display for SyncView {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.condition().fmt(f)
    }
}

fn list(addresses: &[Address]) -> String {
    addresses.iter().map(Address::as_str).collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    fn view(fields: Value) -> SyncView {
        let mut all = json!({"state": "synced", "ready": true});
        all.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
        serde_json::from_value(all).unwrap()
    }

    #[test]
    fn condition_of_a_released_node_follows_from_its_fields() {
        let stall = json!({"peer": "b", "duration_ms": 61_000, "cut_off": false});
        let cases = [
            (json!({}), ConditionKind::Well),
            (json!({"state": "starting", "awaits_seed": true}), ConditionKind::Waiting),
            (json!({"state": "starting", "awaits_hub": true}), ConditionKind::Waiting),
            (json!({"state": "syncing"}), ConditionKind::Syncing),
            (json!({"state": "incomplete"}), ConditionKind::Incomplete),
            (json!({"held_by": "a"}), ConditionKind::Held),
            (json!({"no_seed_reached": true}), ConditionKind::CutOff),
            (json!({"stall": stall}), ConditionKind::CutOff),
        ];
        for (fields, kind) in cases {
            let condition = view(fields.clone()).condition();
            assert_eq!(condition.kind, kind, "{fields}");
            assert_eq!(condition.remedy.is_none(), condition.is_well(), "{fields}");
        }
    }

    #[test]
    fn condition_of_a_later_version_is_not_well_and_keeps_its_words() {
        let stated = json!({"kind": "on-fire", "reason": "it burns", "remedy": "use water"});
        let condition = view(json!({"condition": stated})).condition();
        assert!(!condition.is_well());
        assert_eq!(condition.statement(), "in an unknown condition (it burns); use water");
    }

    #[test]
    fn hidden_details_leave_the_statement_too() {
        let cases = [
            json!({"state": "starting", "awaits_seed": true, "awaited_seeds": ["ws://secret/gossip"]}),
            json!({"state": "starting", "refused": true, "refused_by": "ws://secret/gossip"}),
            json!({"state": "syncing", "keys": 4711, "of": 4711}),
            json!({"misses_peers": true, "missing_peers": ["ws://secret/gossip"]}),
        ];
        let reveals = |text: String| text.contains("secret") || text.contains("4711");
        for fields in cases {
            let mut sync = view(fields);
            sync.state_condition();
            let stated = sync.condition();
            assert!(reveals(stated.statement()), "{stated}");
            sync.hide_details();
            assert!(!reveals(serde_json::to_string(&sync).unwrap()), "{sync:?}");
            assert_eq!(sync.condition().kind, stated.kind);
        }
    }
}
