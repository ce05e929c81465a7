//! The frames that two agents exchange about their epochs and identities. They share a link with the frames of the engines.

use super::epoch::Epoch;
use bytes::Bytes;
use rumormill_api::held::Decision;
use rumormill_core::identity::Introduction;
use rumormill_core::store::{Delta, SyncRequest};
use rumormill_core::wire::{self, CloseReason, Frame, Message};
use rumormill_core::{Address, CloseCode, Codec, Generation, NodeId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The first bytes of an offer. No handshake begins with 0, and an engine numbers its frames from 1.
const OFFER: [u8; 2] = [0, 254];

/// The first bytes of a message of a transfer.
const TRANSFER: [u8; 2] = [0, 253];

/// Maximum size of an offer. One with the longest lists has about 20 kB.
const OFFER_BYTES_MAX: usize = 64 * 1024;

/// The sender's epoch and identity.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Offer {
    pub(super) cluster: String,
    pub(super) node: NodeId,
    pub(super) generation: Generation,
    pub(super) epoch: Option<Epoch>,
    pub(super) decision: Decision,
    /// Whether the sender has paused the link, and waits for the receiver's offer.
    pub(super) requests_offer: bool,
    /// Whether an operator has just told the sender to merge through this link.
    #[serde(rename = "is_deliberate_join")]
    pub(super) is_merge: bool,
    /// A sample of the sender's keys, during such a merge by either end.
    pub(super) key_sample: Option<BTreeSet<u64>>,
    /// Set if the receiver's epoch holds the sender back.
    pub(super) held: Option<HeldRecord>,
    /// Whether a held sender is about to download the receiver's data. Otherwise it closes the link.
    pub(super) is_discarding: bool,
    /// Whether a hub is running on the sender's side.
    pub(super) has_hub: Option<bool>,
    /// The sender's cluster. `None` if the receiver does not compare identities.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) introduction: Option<Introduction>,
}

/// A cluster's record of a node that it holds back.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct HeldRecord {
    pub(super) generation: Generation,
    pub(super) address: Option<Address>,
    pub(super) entries: u64,
    /// The number of active members on the node's side, including itself.
    pub(super) members: u64,
    /// Whether the node's data is known to survive its restart. The stored records of 0.5.0 omit it.
    #[serde(default)]
    pub(super) has_disk: bool,
    /// Whether an operator on the node's side has declared the restore a mistake.
    #[serde(default)]
    pub(super) has_dismissed: bool,
}

impl HeldRecord {
    /// Returns `true` if a rolling update would erase the node's data, or would move further nodes to a side that is known to be wrong.
    pub(super) fn stops_updates(&self) -> bool {
        !self.has_disk || self.has_dismissed
    }
}

pub(super) type TransferMessage = Message<SyncRequest, Delta>;

#[derive(Debug)]
pub(super) enum GuardFrame {
    Offer(Box<Offer>),
    Transfer(Box<TransferMessage>),
}

impl GuardFrame {
    pub(super) fn encode(self) -> Bytes {
        match self {
            Self::Offer(offer) => {
                let body = serde_json::to_vec(&offer).expect("an offer always encodes");
                [&OFFER[..], &body].concat().into()
            }
            Self::Transfer(message) => {
                let body = wire::encode(&Frame { number: 0, message: *message }, Codec::Postcard);
                [&TRANSFER[..], &body].concat().into()
            }
        }
    }

    /// Returns `None` for a frame of the engine.
    pub(super) fn decode(frame: &[u8]) -> Result<Option<Self>, CloseReason> {
        let malformed = || CloseReason::new(CloseCode::Malformed, "failed to decode a message about epochs");
        if let Some(body) = frame.strip_prefix(&OFFER) {
            if body.len() > OFFER_BYTES_MAX {
                return Err(malformed());
            }
            let offer = serde_json::from_slice(body).map_err(|_| malformed())?;
            return Ok(Some(Self::Offer(offer)));
        }
        let Some(body) = frame.strip_prefix(&TRANSFER) else { return Ok(None) };
        let frame = wire::decode_frame(body, Codec::Postcard)?.ok_or_else(malformed)?;
        Ok(Some(Self::Transfer(Box::new(frame.message))))
    }
}
