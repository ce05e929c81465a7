//! Writes a key, and waits for the disk and for other nodes.

use super::session::{Request, Session, save_regardless};
use super::write_key::WriteKey;
use crate::error::FlushError;
use crate::keys::convert::Entry;
use crate::keys::write::ChangeError;
use futures_util::future::try_join;
use rumormill_core::{Engine, Instant, Store};

/// Maximum number of acknowledgements. A write may need a link to each node that acknowledges it.
pub const ACKS_MAX: u32 = 16;

#[derive(Debug, Clone)]
pub struct ConfirmedWrite {
    pub write: WriteKey,
    /// Whether the response waits until the write is on this node's disk. With `None`, the session decides.
    pub is_durable: Option<bool>,
    /// The number of other nodes for whose acknowledgements the response waits.
    pub acks: Option<u32>,
}

#[derive(Debug)]
pub struct Confirmed {
    pub has_changed: bool,
    pub entry: Option<Entry>,
    /// `None` if none were requested.
    pub acks: Option<AckCounts>,
}

#[derive(Debug, Clone, Copy)]
pub struct AckCounts {
    pub requested: u32,
    pub received: u32,
}

#[derive(Debug, thiserror::Error)]
pub enum ConfirmError {
    /// Nothing was written.
    #[error("acks must be 1 to {ACKS_MAX}; omit it to respond without waiting")]
    InvalidAcks,
    /// Nothing was written.
    #[error("{}", FlushError::NoDisk)]
    NoDisk,
    #[error(transparent)]
    Change(#[from] ChangeError),
}

impl Request for ConfirmedWrite {
    type Response = Confirmed;
    type Error = ConfirmError;

    async fn run<S: Session>(self, session: S) -> Result<Confirmed, ConfirmError> {
        let Self { write, is_durable, acks } = self;
        if acks.is_some_and(|acks| !(1..=ACKS_MAX).contains(&acks)) {
            return Err(ConfirmError::InvalidAcks);
        }
        let is_durable = is_durable.unwrap_or(session.is_durable());
        if is_durable && !session.has_disk() {
            return Err(ConfirmError::NoDisk);
        }
        let (has_changed, entry) = write.apply(&session, is_durable).await?;
        let flushed = async { if is_durable { save_regardless(&session).await } else { Ok(()) } };
        let acknowledged = async {
            let Some(requested) = acks else { return Ok(None) };
            let start = move |engine: &mut Engine<Store>, now: Instant| engine.request_acks(requested, now);
            Ok(Some(AckCounts { requested, received: session.wait_for_acks(start).await? }))
        };
        let ((), acks) = try_join(flushed, acknowledged).await?;
        Ok(Confirmed { has_changed, entry, acks })
    }
}
