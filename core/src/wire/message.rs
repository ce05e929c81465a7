//! The messages that nodes exchange, and the causes for sending them.

use super::instances::InstanceSync;
use crate::base::record::{self, Record};
use crate::config::EngineConfig;
use crate::config::Mode;
use crate::hash::StateHash;
use crate::id::{Address, Generation, Incarnation, NodeId};
use crate::membership::list::MEMBERS_MAX;
use crate::membership::member::Member;
use crate::state::{Dependency, WriteId};
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer, Serialize};

/// Maximum size of a frame that is sent or accepted, in bytes.
///
/// Most frames are small, and a repair batch is normally 64 KiB. The limit leaves room for a key with a
/// hundred concurrent values of the maximum size, or for a causal context that covers fifty thousand node
/// starts.
pub const FRAME_BYTES_MAX: usize = 8 * 1024 * 1024;
const _: () = assert!(FRAME_BYTES_MAX == crate::state::MESSAGE_BYTES_MAX);

/// The newest protocol version that this build supports.
pub const VERSION: u16 = 3;

/// The oldest protocol version that this build supports.
pub const VERSION_OLDEST: u16 = 3;

/// The feature bits that every [`Hello`] must have. They are always sent, because 0.8.0 rejects a peer
/// without them. `docs/internals/protocol.md` lists the meaning of each bit.
#[doc(hidden)]
pub const REQUIRED_FEATURES: u64 = 1 | 4 | 32 | 64 | 512 | 1_024 | 2_048 | 8_192 | 16_384 | 65_536;

/// Feature bit in a [`Hello`]: the sender is joining and no peer has admitted it yet.
pub(crate) const JOINS: u64 = 2;

/// Feature bit in a [`Hello`]: the sender understands [`InstanceSync`]. A node sets it only if it knows an
/// instance list, because the bit makes the handshake longer. [`InstanceSync::queries_list_support`] covers
/// the other links.
pub(crate) const INSTANCES: u64 = 128;

/// Feature bit in a [`Hello`]: the sender uses `Extensions::delta_notes`.
pub(crate) const NOTES: u64 = 256;

/// Feature bit in a [`Hello`]: the sender is an outbound-only node.
pub(crate) const OUTBOUND_ONLY: u64 = 4_096;

/// Feature bit in a [`Hello`]: the sender accepts [grown](crate::config::BatchSize::Growing) repair batches.
pub(crate) const GROWN_BATCHES: u64 = 32_768;

/// Feature bit in a [`Hello`]: the upper 32 bits are the ID of the sender's epoch, or 0 if it has none.
const EPOCHS: u64 = 131_072;

/// Feature bit in a [`Hello`]: see [`Hello::compares_identities`].
pub(crate) const IDENTITIES: u64 = 262_144;

pub(crate) fn epoch_features(epoch_id: Option<u32>) -> u64 {
    epoch_id.map_or(0, |id| EPOCHS | u64::from(id) << 32)
}

/// Maximum number of writers in a [`DependencyRequest`]. It exceeds the fifty thousand node starts for which
/// [`FRAME_BYTES_MAX`] leaves room.
const DEPENDENCIES_MAX: usize = 1 << 16;

/// Maximum number of hashes in the `oldest_writer_hashes` list of a [`ClusterOrigin`].
pub(crate) const ORIGIN_MAX: usize = 32;

/// The handshake message, which is the first frame in each direction.
///
/// The first three fields are the same in every protocol version, so a node can always decode enough to
/// reject an incompatible peer with a clear reason.
#[doc(alias = "handshake")]
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hello {
    /// The newest protocol version that the sender supports.
    pub version: u16,
    /// The cluster's name. If the sender has a [kind of state](crate::EngineConfig::state_kind), a NUL character and that kind follow.
    pub cluster: String,
    /// The oldest protocol version that the sender supports. The link uses the newest common version.
    pub oldest: u16,
    /// [`REQUIRED_FEATURES`], and further bits that report the sender's state and settings.
    pub features: u64,
    /// The sender's name.
    pub node: NodeId,
    /// The sender's generation.
    pub generation: Generation,
    /// The sender's incarnation.
    pub incarnation: Incarnation,
    /// The address at which the sender can be dialled.
    pub address: Option<Address>,
    /// The name of the member that the sender dialled, or `None` on an incoming link or a link to a seed. If
    /// this is not the receiver's name, the receiver has taken over that member's address, and may belong to
    /// another cluster.
    pub to: Option<NodeId>,
}

impl Hello {
    /// Returns `true` if the node with these settings has sent the handshake, and so has dialled itself.
    #[doc(hidden)]
    pub fn is_from(&self, config: &EngineConfig) -> bool {
        self.node == config.id && self.generation == config.generation && self.address == config.address
    }

    /// Returns the ID of the sender's epoch, which changes when a cluster is restored from a backup. Returns `None` if
    /// the sender does not compare epochs.
    #[doc(hidden)]
    pub fn epoch_id(&self) -> Option<u32> {
        (self.features & EPOCHS != 0).then_some((self.features >> 32) as u32)
    }

    /// Returns `true` if the sender refuses peers of other clusters. A fingerprint of its cluster then follows the handshake.
    #[doc(hidden)]
    pub fn compares_identities(&self) -> bool {
        self.features & IDENTITIES != 0
    }
}

/// A frame that follows the handshake.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(bound(deserialize = "D: DeserializeOwned, X: DeserializeOwned"))]
pub struct Frame<D, X> {
    /// A sequence number across all of the sender's links. Together with the sender's name, it identifies the
    /// message in traces.
    pub number: u64,
    /// The message.
    pub message: Message<D, X>,
}

/// Optional fields that follow the message in a frame.
///
/// The fields without a comment encode a [`Signal`](super::Signal), and only that type uses them. The others add to the message.
///
/// The binary encoding is positional, and a receiver skips the trailing fields that it does not know. Append new
/// fields at the end. Their default (zero, `None` or empty) must mean "absent", because the encoding omits trailing
/// zeros. Give a new kind of message its own type at the end of [`Message`], and send it only to peers whose [`Hello`]
/// has a matching feature bit.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Extensions {
    /// In range-based broadcast, the end of the range of members to which the receiver must forward the
    /// message. `None` lets the receiver choose the range.
    #[serde(rename = "until", default)]
    pub(crate) forwarding_range_end: Option<NodeId>,
    /// Always 0. The field remains because the binary encoding is positional.
    #[serde(rename = "tree_s", default)]
    pub(super) unused_tree_seconds: u8,
    /// The sender's progress in its first sync. Set on `Summary`, `InSync`, `Digest` and `Delta` messages.
    #[serde(rename = "sync", default)]
    pub(crate) first_sync_flag: SyncFlag,
    /// The writes that the sender knows to exist but has not received, as encoded by `State::deficit`. Set on
    /// `Delta` messages.
    #[serde(rename = "deficit", default)]
    pub(crate) encoded_missing_writes: Vec<u8>,
    #[serde(default)]
    pub(super) origin: Option<ClusterOrigin>,
    #[serde(rename = "merge", default)]
    pub(super) cluster_merge: Option<ClusterMergeReport>,
    /// A request to respond with a `Signal::Ack` when the receiver has these writes of the sender.
    #[serde(default)]
    pub(crate) ack_request: Option<WritePrefix>,
    #[serde(default)]
    pub(super) ack: Option<WritePrefix>,
    /// Replicates instance lists. Set on `Members` messages.
    #[serde(default)]
    pub(crate) instances: Option<Record<InstanceSync>>,
    /// Data about the message's writes, as encoded by `State::notes`. Set on `Rumor` and `Delta` messages.
    #[serde(rename = "notes", default)]
    pub(crate) delta_notes: Vec<u8>,
    /// The writes of other writers that the receiver must also have before it responds to `ack_request`.
    #[serde(default)]
    pub(crate) ack_dependencies: Option<DependencyRequest>,
    #[serde(rename = "ack_revision", default)]
    pub(super) acked_dependency_revision: u64,
    /// The hash of the sender's `Down` records, or 0 if it has none. Set on `Summary` messages.
    #[serde(rename = "down_hash", default)]
    pub(crate) down_members_hash: u32,
    /// Set on a `Members` message that responds to a differing `down_members_hash`, or corrects such a
    /// response.
    #[serde(default)]
    pub(crate) down_records: Option<DownRecords>,
    /// Whether the sender cannot dial some live members. Set on `Announce` messages. See `engine::undiallable`.
    #[serde(rename = "has_gaps", default)]
    pub(crate) has_undiallable_members: bool,
    /// A request to respond with a `Signal::Receipt` immediately. See `transport::flow`.
    #[serde(default)]
    pub(crate) requests_receipt: bool,
    #[serde(default)]
    pub(super) receipt: u64,
    #[serde(default)]
    pub(super) site: Option<Record<SiteDetails>>,
    #[serde(default)]
    pub(super) digest_patch: Vec<u8>,
    #[serde(default)]
    pub(super) rejects_digest_patch: bool,
}

impl Extensions {
    /// Returns `true` if the extensions encode a `Signal::Ack`.
    pub(crate) fn has_ack(&self) -> bool {
        self.ack.is_some()
    }
}

/// The properties of an outbound-only node that are not in its member record.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SiteDetails {
    pub(crate) version: String,
    pub(crate) uptime_s: u32,
    /// The interval at which the idle node probes each hub, or 0 if it does so in its gossip rounds.
    pub(crate) heartbeat_ms: u32,
}

/// Marks member records that must neither replace an active member's record nor be forwarded. See
/// `engine::down_members`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct DownRecords {
    /// The members that may have been marked as down only because of a partition.
    #[serde(rename = "doubted", deserialize_with = "record::bounded::<MEMBERS_MAX, _, _>")]
    pub(crate) unconfirmed_deaths: Vec<NodeId>,
}

/// The dependencies that a peer has not confirmed yet. See `sync::dependencies`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct DependencyRequest {
    /// The number with which the peer confirms them.
    pub(crate) revision: u64,
    #[serde(deserialize_with = "record::bounded::<DEPENDENCIES_MAX, _, _>")]
    pub(crate) dependencies: Vec<Dependency>,
}

/// The writes of one node from the first up to a sequence number.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct WritePrefix {
    /// The generation in the node's writer ID.
    pub(crate) generation: Generation,
    #[serde(rename = "sequence")]
    pub(crate) last_sequence: u32,
}

/// Identifies the cluster that a node's data comes from. See `engine::merge`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ClusterOrigin {
    /// Hashes of the node names of the oldest writers in the sender's store. These lists overlap for nodes of
    /// the same cluster.
    #[serde(rename = "writers", deserialize_with = "record::bounded::<ORIGIN_MAX, _, _>")]
    pub(crate) oldest_writer_hashes: Vec<u32>,
    /// Whether the sender knew the receiver as a member before this link was opened.
    pub(crate) knows_receiver: bool,
}

/// A report that two separate clusters have become connected. The node `detected_by` has found that its
/// [`ClusterOrigin`] has nothing in common with that of `foreign_peer`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ClusterMergeReport {
    /// Identifies the cluster merge. It is derived from both clusters' [`ClusterOrigin`] values, so that
    /// different nodes report the same merge under the same ID.
    pub(crate) id: u32,
    #[serde(rename = "via")]
    pub(crate) detected_by: NodeId,
    #[serde(rename = "peer")]
    pub(crate) foreign_peer: NodeId,
}

/// The sender's progress in its first sync.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub(crate) struct SyncFlag(u8);

impl SyncFlag {
    /// The first sync is complete.
    pub(crate) const SYNCED: Self = Self(0);
    /// The first sync is not complete, but no data is known to be missing.
    pub(crate) const STARTING: Self = Self(1);
    /// The sender knows that a synced node exists, but has not yet compared its state with such a node.
    pub(crate) const WAITING: Self = Self(2);
    /// The sender knows of writes that it has not received yet.
    pub(crate) const PARTIAL: Self = Self(3);
    /// The sender has never synchronised, and one of its seeds has not responded. In a [`Hello`], this becomes `STARTING`.
    pub(crate) const AWAITING_SEED: Self = Self(5);
    /// The sender has lost an unknown set of writes, or has its data from a node that has. In a [`Hello`], this becomes `WAITING`.
    pub(crate) const LOST: Self = Self(6);

    /// Position of the flag in the features of a [`Hello`], where it takes bits 3 and 4.
    const SHIFT: u32 = 3;

    pub(crate) fn from_features(features: u64) -> Self {
        Self((features >> Self::SHIFT) as u8 & 0b11)
    }

    pub(crate) fn to_features(self) -> u64 {
        u64::from(self.0 & 0b11) << Self::SHIFT
    }
}

/// A gossip message. `D` is the state's digest type and `X` is its delta type.
///
/// An anti-entropy exchange starts with `Summary`. If the states are equal, the response is `InSync`.
/// Otherwise `Digest` and `Delta` follow, and for push-pull another `Delta` in the opposite direction.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", bound(deserialize = "D: DeserializeOwned, X: DeserializeOwned"))]
pub enum Message<D, X> {
    /// Hashes of the sender's state and member list. It requires a response, so it also serves as a probe.
    Summary {
        /// The hash of the state, or `None` to check only liveness and the member list.
        store: Option<StateHash>,
        /// The hash of the member list.
        members: StateHash,
        /// The direction of the transfer if the states differ.
        mode: Mode,
    },
    /// The response to a `Summary` if the states are equal.
    InSync,
    /// A response to a `Summary` that carries no comparison result. Either the `Summary` requested no
    /// comparison of states, or the result will be sent later.
    Deferred,
    /// The writes that the sender has seen, in response to a `Summary` with a different hash.
    Digest {
        /// The direction of the transfer. With `push`, the receiver of this digest sends data.
        mode: Mode,
        /// The sender's digest.
        digest: D,
    },
    /// The writes that the receiver is missing.
    Delta {
        /// The sender's digest, if it requests its own missing writes in return.
        digest: Option<Record<D>>,
        /// The missing writes. `None` if there are none, or if the receiver's digest was not detailed enough.
        delta: Option<X>,
    },
    /// An unsolicited broadcast of new writes.
    Rumor {
        /// The new writes.
        delta: X,
    },
    /// Member records, sorted by name.
    Members {
        /// The records.
        #[serde(deserialize_with = "read_members")]
        records: Vec<Record<MemberUpdate>>,
        /// The next step of a member list comparison, if one is in progress.
        compare: Option<Compare>,
    },
    /// A status request, sent for dashboards and by a leaving node that is handing off its writes.
    Survey,
    /// The response to `Survey`.
    Report(StatusReport),
    /// A request to probe a member that does not respond to the sender.
    ProbeRequest {
        /// The member to probe.
        target: NodeId,
    },
    /// The response to `ProbeRequest`. Even if the target has not responded, this message shows the requester
    /// that its own network connection works.
    ProbeReply {
        /// The probed member.
        target: NodeId,
        /// Whether the member has responded so far.
        heard: bool,
    },
    /// The IDs of writes that the sender has (Plumtree's `IHAVE`). An empty list has a special meaning: it
    /// reports that the sender has missed rumors.
    Announce {
        /// The announced writes.
        #[serde(deserialize_with = "record::bounded::<{ record::LIST_MAX }, _, _>")]
        writes: Vec<WriteId>,
    },
    /// A request for announced writes, and for eager forwarding from now on (Plumtree's `GRAFT`).
    Graft {
        /// The announced writes that have not arrived.
        #[serde(deserialize_with = "record::bounded::<{ record::LIST_MAX }, _, _>")]
        writes: Vec<WriteId>,
    },
    /// A request to send only announcements from now on, because a rumor was a duplicate (Plumtree's
    /// `PRUNE`).
    Prune,
}

/// A member record as it is sent to a peer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberUpdate {
    /// The record.
    pub member: Member,
    /// For how many seconds the member has been known to be down or to have left, or 0 if it is active.
    /// Sending a duration lets all nodes purge the member at about the same time without synchronised clocks.
    pub gone_s: u32,
}

/// Returns an upper bound on the size of a member record in bytes, in either codec and in memory. The bound
/// is the size of the record's strings plus a generous allowance for field names and numbers.
pub fn update_bytes_max(member: &Member) -> usize {
    let accusers: usize = member.accusers.iter().map(|id| 4 + id.as_str().len()).sum();
    let texts = member.id.as_str().len()
        + member.address.as_ref().map_or(0, |address| 2 * address.as_str().len())
        + member.relay.as_ref().map_or(0, |relay| relay.as_str().len());
    // The metadata size is doubled below, because JSON escaping turns a quotation mark into two bytes.
    let metadata = &member.metadata;
    let tags =
        metadata.services.iter().map(|service| service.tags.len()).sum::<usize>() + metadata.tags.len();
    256 + texts + accusers + 2 * metadata.bytes() + 256 * metadata.services.len() + 128 * tags
}

/// Deserializes a list of member records. Fails if their estimated total size exceeds the frame size limit.
fn read_members<'de, D: Deserializer<'de>>(d: D) -> Result<Vec<Record<MemberUpdate>>, D::Error> {
    record::deserialize_weighted_list(d, FRAME_BYTES_MAX, |Record(update): &Record<MemberUpdate>| {
        update_bytes_max(&update.member)
    })
}

/// One step of a member list comparison. Each list is divided into hash buckets by member name. The variants
/// call these buckets *parts*.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Compare {
    /// The hash of each bucket of the sender's member list. The receiver replies with `Members` for the
    /// buckets that differ.
    Parts(Vec<u32>),
    /// The hashes of the sender's member records in selected buckets. The receiver sends the records that the
    /// sender is missing, and requests its own missing records with `Wanted`.
    Members {
        /// The total number of buckets into which the member list is divided.
        of: u16,
        /// The indexes of the buckets that `hashes` covers, in ascending order.
        parts: Vec<u16>,
        /// The hash of each member record in the buckets listed in `parts`.
        hashes: Vec<u32>,
    },
    /// A request for the member records that have these hashes.
    Wanted(Vec<u32>),
}

/// A node's status response, for observers that are connected to another node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct StatusReport {
    /// The number of writes that the reporting node has seen.
    pub version: u64,
    /// The hash of the reporting node's replicated state.
    pub store: StateHash,
    /// The hash of the reporting node's member list.
    pub members: StateHash,
    /// The number of active members in the reporting node's member list, including the node itself.
    pub active: u32,
    /// The total number of members in the reporting node's member list.
    pub known: u32,
    /// The number of gossip messages that the reporting node has sent since it started.
    pub sent_messages: u64,
    /// The total size of the gossip messages that the reporting node has sent since it started, in bytes.
    pub sent_bytes: u64,
    /// The number of messages that the reporting node's rate limiter has deferred.
    pub throttled: u64,
    /// The number of tokens left in the reporting node's rate limiter, or `None` if it has no rate limit.
    pub tokens: Option<u32>,
}

/// The kind of a message, for counters and traces.
#[non_exhaustive]
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum MessageKind {
    /// The handshake, which is the first message on a link.
    Hello,
    /// The hashes of the sender's state and member list. It starts a comparison, and also serves as a probe.
    Summary,
    /// The response to a summary if the states are equal.
    InSync,
    /// A response to a summary that has no result of a comparison.
    Deferred,
    /// A description of the writes that the sender has seen.
    Digest,
    /// The writes that the receiver is missing.
    Delta,
    /// A broadcast of new writes.
    Rumor,
    /// Member records.
    Members,
    /// A status request.
    Survey,
    /// The response to a status request.
    Report,
    /// A request to probe a third member.
    ProbeRequest,
    /// The result of that probe.
    ProbeReply,
    /// The IDs of writes that the sender has (Plumtree's `IHAVE`).
    Announce,
    /// A request for announced writes.
    Graft,
    /// A request to send only announcements from now on.
    Prune,
}

impl MessageKind {
    /// All kinds, in declaration order.
    pub const ALL: [Self; 15] = [
        Self::Hello,
        Self::Summary,
        Self::InSync,
        Self::Deferred,
        Self::Digest,
        Self::Delta,
        Self::Rumor,
        Self::Members,
        Self::Survey,
        Self::Report,
        Self::ProbeRequest,
        Self::ProbeReply,
        Self::Announce,
        Self::Graft,
        Self::Prune,
    ];

    /// Returns the kebab-case name that the API uses.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Hello => "hello",
            Self::Summary => "summary",
            Self::InSync => "in-sync",
            Self::Deferred => "deferred",
            Self::Digest => "digest",
            Self::Delta => "delta",
            Self::Rumor => "rumor",
            Self::Members => "members",
            Self::Survey => "survey",
            Self::Report => "report",
            Self::ProbeRequest => "probe-request",
            Self::ProbeReply => "probe-reply",
            Self::Announce => "announce",
            Self::Graft => "graft",
            Self::Prune => "prune",
        }
    }

    /// Returns `true` for the anti-entropy messages, which carry the sender's [`SyncFlag`].
    pub(crate) fn has_sync_flag(self) -> bool {
        matches!(self, Self::Summary | Self::InSync | Self::Digest | Self::Delta)
    }

    /// Returns `true` if messages of this kind can carry replicated data.
    pub fn is_payload(self) -> bool {
        matches!(self, Self::Delta | Self::Rumor)
    }

    /// Returns `true` for status requests and responses, which are not counted as gossip traffic.
    pub fn is_for_observers(self) -> bool {
        matches!(self, Self::Survey | Self::Report)
    }
}

impl fmt::Display for MessageKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

impl<D, X> Message<D, X> {
    /// Returns an empty `Members` message. It has no effect on the receiver, and only carries extensions.
    pub(crate) fn empty() -> Self {
        Self::Members { records: Vec::new(), compare: None }
    }

    /// Returns the message's kind.
    pub fn kind(&self) -> MessageKind {
        match self {
            Self::Summary { .. } => MessageKind::Summary,
            Self::InSync => MessageKind::InSync,
            Self::Deferred => MessageKind::Deferred,
            Self::Digest { .. } => MessageKind::Digest,
            Self::Delta { .. } => MessageKind::Delta,
            Self::Rumor { .. } => MessageKind::Rumor,
            Self::Members { .. } => MessageKind::Members,
            Self::Survey => MessageKind::Survey,
            Self::Report(_) => MessageKind::Report,
            Self::ProbeRequest { .. } => MessageKind::ProbeRequest,
            Self::ProbeReply { .. } => MessageKind::ProbeReply,
            Self::Announce { .. } => MessageKind::Announce,
            Self::Graft { .. } => MessageKind::Graft,
            Self::Prune => MessageKind::Prune,
        }
    }
}

/// The reason why a message was sent.
#[non_exhaustive]
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Cause {
    /// The message is part of setting up a new link.
    Greeting,
    /// A gossip round chose this peer at random.
    Round,
    /// The broadcast strategy forwards updates to this peer.
    Tree,
    /// The message is a response to a request.
    Answer,
    /// The link is new and the peer was not known to be active.
    Join,
    /// The link to the peer had broken.
    Reconnect,
    /// The peer has not responded to a probe yet.
    Silence,
    /// The peer is marked as down and may have returned.
    Return,
    /// The peer is missing a member record, usually a suspicion about itself that it must refute.
    Correction,
    /// An observer is watching the cluster through this node.
    Survey,
    /// This node is leaving.
    Leave,
    /// This node is probing the peer on behalf of another node.
    Relay,
    /// The peer is asked to probe an unresponsive member.
    Indirect,
    /// New writes are announced to a peer whose link is not in the spanning tree.
    News,
    /// A write that the peer has, or has announced, has not arrived.
    Missed,
    /// The peer sent a duplicate rumor.
    Duplicate,
    /// The message confirms that data is arriving, or requests such a confirmation.
    Receipt,
}

impl Cause {
    /// Returns the cause as a clause that completes "sent because …".
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Greeting => "the link is new",
            Self::Round => "this round chose the peer at random",
            Self::Tree => "this node forwards updates to the peer",
            Self::Answer => "the peer requested it",
            Self::Join => "the peer has just joined",
            Self::Reconnect => "the link had broken",
            Self::Silence => "the peer has not responded yet",
            Self::Return => "the peer was down and may be back",
            Self::Correction => "the peer may need to refute its status",
            Self::Survey => "a dashboard is connected to this node",
            Self::Leave => "this node is leaving",
            Self::Relay => "another node requested an indirect probe",
            Self::Indirect => "a third member does not respond to this node",
            Self::News => "the peer should receive it from another node",
            Self::Missed => "an announced write has not arrived",
            Self::Duplicate => "the peer sent a duplicate",
            Self::Receipt => "data from the peer is arriving",
        }
    }
}
