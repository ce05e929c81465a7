//! Transfers the cluster's data to a held node that discards its own.
//!
//! The node first downloads the data into a second store, and then exchanges the stores in one step. Its watchers would
//! otherwise see every key as deleted for the duration of a first sync. The download is anti-entropy repair in one direction,
//! so it can continue on another link.

use super::epoch::Epoch;
use super::message::TransferMessage;
use rumormill_core::engine::SyncState;
use rumormill_core::record::Record;
use rumormill_core::store::{Delta, SyncRequest};
use rumormill_core::wire::{CloseReason, Message};
use rumormill_core::{CloseCode, Engine, Instant, LinkId, Mode, State, Store};

#[derive(Debug)]
pub(super) struct Download {
    pub(super) epoch: Epoch,
    pub(super) link: LinkId,
    pub(super) store: Store,
}

impl Download {
    /// Starts a download, or continues `previous` if it is from the same epoch.
    pub(super) fn new(epoch: Epoch, link: LinkId, previous: Option<Self>, own: &Store) -> Self {
        let store = match previous {
            Some(previous) if previous.epoch == epoch => previous.store,
            _ => own.empty_replica(),
        };
        Self { epoch, link, store }
    }

    pub(super) fn request(&mut self, theirs: Option<&SyncRequest>) -> TransferMessage {
        Message::Digest { mode: Mode::Push, digest: self.store.digest(theirs) }
    }

    /// Merges a response. Returns the next request, or `None` if the download is complete.
    pub(super) fn on_response(
        &mut self,
        delta: Option<Delta>,
        theirs: Option<Record<SyncRequest>>,
        now: Instant,
    ) -> Result<Option<TransferMessage>, CloseReason> {
        if let Some(delta) = delta {
            let merged = self.store.merge(delta, None, now);
            if merged.map_err(|invalid| CloseReason::new(CloseCode::Malformed, invalid.0))?.more.is_none() {
                return Ok(None);
            }
        }
        Ok(Some(self.request(theirs.as_ref().map(|Record(theirs)| theirs))))
    }
}

/// Returns the response to a request, or `None` during this node's first sync. An incomplete node responds, because it may be
/// the best source that the cluster still has.
pub(super) fn respond(
    request: &SyncRequest,
    engine: &mut Engine<Store>,
    now: Instant,
) -> Option<TransferMessage> {
    if matches!(engine.sync_status().state, SyncState::Starting | SyncState::Syncing) {
        return None;
    }
    let delta = engine.state().delta(request, now).map(|part| part.delta);
    // This node's digest shows the peer where its own needs more detail.
    let digest = delta.is_none().then(|| Record(engine.digest_for(request)));
    Some(Message::Delta { digest, delta })
}
