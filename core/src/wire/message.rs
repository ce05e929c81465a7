//! What nodes say to each other, and why.

use super::codec::FRAME_BYTES_MAX;
use crate::base::record::{self, Record};
use crate::config::Mode;
use crate::hash::StateHash;
use crate::id::{Address, Generation, Incarnation, NodeId};
use crate::membership::member::Member;
use crate::state::WriteId;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer, Serialize};

/// The newest version of everything in this file that is spoken here.
pub const VERSION: u16 = 3;

/// The oldest one.
pub const VERSION_OLDEST: u16 = 3;

/// In a [`Hello`]'s features: understands digests that leave out those of whom nothing is new.
pub const LEAVES_OUT: u64 = 1;

/// In a [`Hello`]'s features: this node joins, and nobody has let it in yet.
pub const JOINS: u64 = 2;

/// In a [`Hello`]'s features: tells others up to the member that a message names.
pub const RANGES: u64 = 4;

/// Feature bit in a [`Hello`]: the sender understands [`Origin`] and [`MergeReport`]. Bits 3 and 4 are the
/// [`SyncFlag`].
pub(crate) const ORIGINS: u64 = 32;

/// Maximum number of writers in an [`Origin`].
pub(crate) const ORIGIN_MAX: usize = 32;

/// The first frame on a link, in both directions. The first three fields keep
/// their place in every version, so that any version can refuse any other.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hello {
    /// The newest version that the sender speaks.
    pub version: u16,
    /// The cluster's name.
    pub cluster: String,
    /// The oldest version that it speaks. The link uses the newest that both do.
    pub oldest: u16,
    /// What it can do beyond its version, a bit each. Nobody does what the other
    /// end cannot. The bits are [`LEAVES_OUT`], [`JOINS`] and [`RANGES`].
    pub features: u64,
    /// Who speaks.
    pub node: NodeId,
    /// Which run of it.
    pub generation: Generation,
    /// How late its word on itself is.
    pub incarnation: Incarnation,
    /// Where it can be dialled.
    pub address: Option<Address>,
    /// Whom it dialled; none if it was dialled, or asks whoever is there to let
    /// it join. An address may have gone to another node meanwhile, even to one
    /// of another cluster.
    pub to: Option<NodeId>,
}

/// Every frame after the first.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(bound(deserialize = "D: DeserializeOwned, X: DeserializeOwned"))]
pub struct Frame<D, X> {
    /// Counts the sender's messages, over all its links: with its name, the
    /// message's identity in traces.
    pub number: u64,
    /// What it says.
    pub message: Message<D, X>,
}

/// Optional fields that follow the message in a frame. All additions to the protocol go here, because
/// [`Message`] is released and cannot gain variants or fields.
///
/// A receiver skips the fields that it does not know, and version 0.1.0 skips them all. Append new fields
/// at the end, and make their default (zero, `None` or empty) mean "absent": the compact encoding omits
/// trailing zeros. A new exchange attaches its field to an empty [`Message::Members`], and is sent only to
/// peers whose [`Hello`] has the matching feature bit.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Extensions {
    /// Up to which member, going round the list, the receiver tells others. None if that is its own business.
    #[serde(default)]
    pub(crate) until: Option<NodeId>,
    /// For so many seconds at least nodes have to tell each other along the tree, because some know nothing else.
    #[serde(default)]
    pub(crate) tree_s: u8,
    /// The sender's sync state. Set on `Summary`, `InSync`, `Digest` and `Delta`.
    #[serde(default)]
    pub(crate) sync: SyncFlag,
    /// The sender's deficit, as its state encodes it. Set on `Delta`.
    #[serde(default)]
    pub(crate) deficit: Vec<u8>,
    /// The origin of the sender's data. Sent once, directly after the handshake.
    #[serde(default)]
    pub(crate) origin: Option<Origin>,
    /// A merge of two clusters, which the receiver reports and forwards.
    #[serde(default)]
    pub(crate) merge: Option<MergeReport>,
}

/// Identifies the cluster that a node's data comes from. See `engine::merge`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Origin {
    /// Hashes of the names of the oldest writers.
    #[serde(deserialize_with = "record::bounded::<ORIGIN_MAX, _, _>")]
    pub(crate) writers: Vec<u32>,
    /// Whether the sender knew the receiver as a member before this link.
    pub(crate) knows_receiver: bool,
}

/// A report that the node `via` has found its origin to be disjoint from that of `peer`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct MergeReport {
    /// Derived from the two origins, so that reports of one merge from different nodes have the same ID.
    pub(crate) id: u32,
    pub(crate) via: NodeId,
    pub(crate) peer: NodeId,
}

/// The sender's progress in its first sync. Versions before 0.2.0 send none, and count as synced.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub(crate) struct SyncFlag(u8);

impl SyncFlag {
    /// The first sync is complete.
    pub(crate) const SYNCED: Self = Self(0);
    /// The first sync is not complete, but no data is known to be missing.
    pub(crate) const STARTING: Self = Self(1);
    /// A synced node exists, and the sender has not compared with one yet.
    pub(crate) const WAITING: Self = Self(2);
    /// The sender has a deficit.
    pub(crate) const PARTIAL: Self = Self(3);

    /// Position of the flag in the features of a [`Hello`], where it takes bits 3 and 4.
    const SHIFT: u32 = 3;

    pub(crate) fn from_features(features: u64) -> Self {
        Self((features >> Self::SHIFT) as u8 & 0b11)
    }

    pub(crate) fn to_features(self) -> u64 {
        u64::from(self.0) << Self::SHIFT
    }
}

/// What nodes say to each other. `D` is the state's digest, `X` its delta.
///
/// An exchange goes `Summary`, then `InSync` if there is nothing to do, else
/// `Digest`, `Delta`, and for push-pull `Delta` back.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", bound(deserialize = "D: DeserializeOwned, X: DeserializeOwned"))]
pub enum Message<D, X> {
    /// "This is what I have, in one number each. Is it what you have?" Asks
    /// for an answer, and so doubles as a probe.
    Summary {
        /// Hash of the state; none if only liveness and members are asked.
        store: Option<StateHash>,
        /// Hash of the member list.
        members: StateHash,
        /// Who gives if the states differ.
        mode: Mode,
    },
    /// "Yes, the same." Version 0.1.0 also says so where nothing was asked of the state.
    InSync,
    /// "I live." Nothing was asked of the state, or the answer has to wait.
    Deferred,
    /// "No: this is what I have seen."
    Digest {
        /// Who is to give: `push`, the receiver of this digest.
        mode: Mode,
        /// What the sender has seen.
        digest: D,
    },
    /// "This is what you lack."
    Delta {
        /// What the sender has seen, if it asks for what it lacks in turn.
        digest: Option<Record<D>>,
        /// What the receiver lacks; none if there is nothing, or if that cannot
        /// be told from its digest.
        delta: Option<X>,
    },
    /// "This is new," forwarded unasked.
    Rumor {
        /// What is new.
        delta: X,
    },
    /// Records of members, by name.
    Members {
        /// The records.
        #[serde(deserialize_with = "read_members")]
        records: Vec<Record<MemberUpdate>>,
        /// What the sender says of its whole list, if the two lists are compared.
        compare: Option<Compare>,
    },
    /// "What do you know?" For dashboards.
    Survey,
    /// The answer to `Survey`.
    Report(Report),
    /// "Does this member answer you? It does not answer me."
    ProbeRequest {
        /// Which.
        target: NodeId,
    },
    /// The answer to `ProbeRequest`. That it comes at all shows that the asker
    /// is not cut off.
    ProbeReply {
        /// Which.
        target: NodeId,
        /// Did it answer? If not, not yet.
        heard: bool,
    },
    /// "I have this, in case it does not come to you." (Plumtree's `IHAVE`.) Without any write: "Rumors get lost."
    Announce {
        /// Which writes.
        #[serde(deserialize_with = "record::bounded::<{ record::LIST_MAX }, _, _>")]
        writes: Vec<WriteId>,
    },
    /// "Send me this, and what is new from now on." (Plumtree's `GRAFT`.)
    Graft {
        /// Which of the announced writes have not come.
        #[serde(deserialize_with = "record::bounded::<{ record::LIST_MAX }, _, _>")]
        writes: Vec<WriteId>,
    },
    /// "I knew that. From now on, only announce." (Plumtree's `PRUNE`.)
    Prune,
}

/// A member's record, as one node tells it to another.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberUpdate {
    /// The record.
    pub member: Member,
    /// For how many seconds it has been known to be gone; 0 if it is not. So
    /// everyone forgets it at about the same time, whatever the clocks say.
    pub gone_s: u32,
}

/// What a record takes in a frame at most, in bytes, in either codec, and in memory:
/// its texts, and a generous allowance for field names and numbers.
pub fn update_bytes_max(member: &Member) -> usize {
    let accusers: usize = member.accusers.iter().map(|id| 4 + id.as_str().len()).sum();
    let texts = member.id.as_str().len()
        + member.address.as_ref().map_or(0, |address| 2 * address.as_str().len())
        + member.relay.as_ref().map_or(0, |relay| relay.as_str().len());
    // Quotes in a text take two bytes each in JSON.
    let metadata = &member.metadata;
    let tags =
        metadata.services.iter().map(|service| service.tags.len()).sum::<usize>() + metadata.tags.len();
    256 + texts + accusers + 2 * metadata.bytes() + 256 * metadata.services.len() + 128 * tags
}

/// Reads no more records than a frame has room for.
fn read_members<'de, D: Deserializer<'de>>(d: D) -> Result<Vec<Record<MemberUpdate>>, D::Error> {
    record::upto(d, FRAME_BYTES_MAX, |Record(told): &Record<MemberUpdate>| update_bytes_max(&told.member))
}

/// Two member lists are compared part by part. In which part a member is
/// follows from its name.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Compare {
    /// "My list has as many parts, with these hashes. What have you in those that
    /// are others to you?"
    Parts(Vec<u32>),
    /// "In these parts of so many I have records with these hashes. Send me what I
    /// lack, and say what you lack."
    Members {
        /// How many parts there are.
        of: u16,
        /// Which these are, ascending.
        parts: Vec<u16>,
        /// A hash of each record in them.
        hashes: Vec<u32>,
    },
    /// "Send me the records with these hashes."
    Wanted(Vec<u32>),
}

/// What a node says of itself to whoever watches the cluster through another.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Report {
    /// How many writes its state has seen.
    pub version: u64,
    /// Hash of its state.
    pub store: StateHash,
    /// Hash of its member list.
    pub members: StateHash,
    /// How many members it holds active, itself included.
    pub active: u32,
    /// How many members it knows at all.
    pub known: u32,
    /// Gossip messages and bytes that it has sent since its start.
    pub sent_messages: u64,
    /// See `sent_messages`.
    pub sent_bytes: u64,
    /// Sends that its limiter put off.
    pub throttled: u64,
    /// Tokens left; none if it has no limit.
    pub tokens: Option<u32>,
}

/// The kinds of messages, for counters and traces.
#[non_exhaustive]
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum MessageKind {
    /// The greeting.
    Hello,
    /// See [`Message::Summary`].
    Summary,
    /// See [`Message::InSync`].
    InSync,
    /// See [`Message::Deferred`].
    Deferred,
    /// See [`Message::Digest`].
    Digest,
    /// See [`Message::Delta`].
    Delta,
    /// See [`Message::Rumor`].
    Rumor,
    /// See [`Message::Members`].
    Members,
    /// See [`Message::Survey`].
    Survey,
    /// See [`Message::Report`].
    Report,
    /// See [`Message::ProbeRequest`].
    ProbeRequest,
    /// See [`Message::ProbeReply`].
    ProbeReply,
    /// See [`Message::Announce`].
    Announce,
    /// See [`Message::Graft`].
    Graft,
    /// See [`Message::Prune`].
    Prune,
}

impl MessageKind {
    /// All kinds, in order.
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

    /// The kind in one lower-case word, as in the API.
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

    /// Can it carry state from one node to another?
    pub fn is_payload(self) -> bool {
        matches!(self, Self::Delta | Self::Rumor)
    }

    /// Is it sent only because somebody watches the cluster? Such messages are no part of its gossip.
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
    /// Its kind.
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

/// Why a message was sent.
#[non_exhaustive]
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Cause {
    /// The link is new: a greeting.
    Greeting,
    /// The round's timer chose this peer at random.
    Round,
    /// Something was new, and the peer is one of those whom the strategy has this node tell.
    Tree,
    /// The peer asked.
    Answer,
    /// The link is new and the peer was not known as active.
    Join,
    /// The link to the peer had broken.
    Reconnect,
    /// The peer has not answered yet.
    Silence,
    /// The peer is held to be down; perhaps it is back.
    Return,
    /// The peer does not know how it is spoken of.
    Correction,
    /// Someone watches the cluster through this node.
    Survey,
    /// This node leaves.
    Leave,
    /// Another node does not get an answer from the peer, and asks this one to
    /// try.
    Relay,
    /// A third member does not answer, and the peer is asked to try.
    Indirect,
    /// Something was new, and the peer's link is not in the spanning tree.
    News,
    /// The peer announced something that has not come.
    Missed,
    /// The peer sent what was known.
    Duplicate,
}

impl Cause {
    /// The cause as a clause: "sent because …".
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Greeting => "the link is new",
            Self::Round => "this round chose the peer at random",
            Self::Tree => "this node tells the peer what is new",
            Self::Answer => "the peer asked",
            Self::Join => "the peer is new here",
            Self::Reconnect => "the link had broken",
            Self::Silence => "the peer has not answered yet",
            Self::Return => "the peer was down and may be back",
            Self::Correction => "the peer is wrongly suspected or held to be gone",
            Self::Survey => "a dashboard watches through this node",
            Self::Leave => "this node leaves",
            Self::Relay => "another node gets no answer from the peer",
            Self::Indirect => "a third member does not answer this node",
            Self::News => "the peer has it from elsewhere, if all is well",
            Self::Missed => "what the peer announced has not come",
            Self::Duplicate => "the peer sent what was known",
        }
    }
}
