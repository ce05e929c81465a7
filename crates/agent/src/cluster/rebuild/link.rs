//! The links as the guard sees them, and the queues between the driver and the engine.

use super::message::{GuardFrame, TransferMessage};
use bytes::Bytes;
use rumormill_core::identity::{Comparison, Identity};
use rumormill_core::wire::{CloseReason, FRAME_BYTES_MAX};
use rumormill_core::{CloseCode, Duration, Engine, Input, Instant, LinkId, Output, Store};
use std::collections::{BTreeMap, VecDeque};

/// The lowest number of a dialled link that only tests a connection. The engine numbers its links from zero, and never reaches it.
pub(crate) const FIRST_TEST_LINK_NUMBER: u64 = 1 << 61;

/// Maximum number of received frames that wait on a paused link.
const WAITING_FRAMES_MAX: usize = 1_024;

/// Time after which a held node dials again. It bounds the delay of an operator's decision.
const REDIAL_PAUSE: Duration = Duration::from_secs(4);

#[derive(Debug, Default)]
pub(super) struct GuardedLink {
    pub(super) stage: Stage,
    pub(super) has_received_hello: bool,
    /// Whether an operator has told the peer to merge through this link.
    pub(super) is_merge: bool,
    /// The ID of the peer's epoch. `None` until the peer has announced one, which an engine without an agent never does.
    pub(super) peer_epoch_id: Option<u32>,
    /// Number of the guard's frames that the driver has not reported as written.
    pub(super) unwritten_guard_frames: u32,
    /// `None` unless the peer compares identities, which an engine without an agent does not.
    pub(super) comparison: Option<Comparison>,
}

impl GuardedLink {
    /// Returns `true` unless the peer's identity keeps the link paused.
    pub(super) fn agrees_with(&self, own: &Identity) -> bool {
        self.comparison.as_ref().is_none_or(|comparison| comparison.is_agreed(own))
    }
}

#[derive(Debug, Default)]
pub(super) enum Stage {
    /// The engine's frames pass.
    #[default]
    Open,
    /// The epochs or the identities differ, so the engine's frames wait in both directions.
    Paused(Pause),
    /// The engine has forgotten the link, which carries a transfer.
    Transferring { last_frame_at: Instant },
}

#[derive(Debug)]
pub(super) struct Pause {
    pub(super) since: Instant,
    received: Vec<Bytes>,
    received_bytes: usize,
    /// The engine bounds these, because it is not told that they were written.
    pub(super) unsent: Vec<Bytes>,
}

impl Pause {
    /// Keeps a received frame. Returns `false` if too much is waiting.
    pub(super) fn keep(&mut self, frame: Bytes) -> bool {
        self.received_bytes += frame.len();
        self.received.push(frame);
        self.received.len() <= WAITING_FRAMES_MAX && self.received_bytes <= 2 * FRAME_BYTES_MAX
    }
}

/// The binary links to other nodes. Browser clients submit only their own writes, so they need no guard.
#[derive(Debug, Default)]
pub(super) struct GuardedLinks {
    pub(super) table: BTreeMap<LinkId, GuardedLink>,
    pub(super) engine_inputs: VecDeque<Input>,
    pub(super) driver_outputs: VecDeque<Output>,
}

impl GuardedLinks {
    pub(super) fn ids(&self) -> Vec<LinkId> {
        self.table.keys().copied().collect()
    }

    pub(super) fn send(&mut self, id: LinkId, frame: GuardFrame) {
        let Some(link) = self.table.get_mut(&id) else { return };
        link.unwritten_guard_frames += 1;
        self.driver_outputs.push_back(Output::Send { link: id, frame: frame.encode() });
    }

    pub(super) fn comparison(&mut self, id: LinkId) -> Option<&mut Comparison> {
        self.table.get_mut(&id)?.comparison.as_mut()
    }

    /// Returns `true` if a link is open to a peer that compares identities.
    pub(super) fn has_open_comparison(&self) -> bool {
        self.table.values().any(|link| link.comparison.is_some() && matches!(link.stage, Stage::Open))
    }

    /// Opens a link if its peer is in the epoch `own_id` and shares `identity`, and otherwise pauses it. Returns `true` if it is paused.
    pub(super) fn update_stage(
        &mut self,
        id: LinkId,
        own_id: u32,
        identity: &Identity,
        now: Instant,
    ) -> bool {
        let Some(link) = self.table.get_mut(&id) else { return false };
        let differs =
            link.peer_epoch_id.is_some_and(|peer_id| peer_id != own_id) || !link.agrees_with(identity);
        match &mut link.stage {
            Stage::Open if differs => {
                let pause = Pause { since: now, received: Vec::new(), received_bytes: 0, unsent: Vec::new() };
                link.stage = Stage::Paused(pause);
            }
            Stage::Paused(pause) if !differs => {
                let unsent = pause.unsent.drain(..).map(|frame| Output::Send { link: id, frame });
                self.driver_outputs.extend(unsent);
                let received = pause.received.drain(..).map(|frame| Input::Received { link: id, frame });
                self.engine_inputs.extend(received);
                link.stage = Stage::Open;
            }
            _ => {}
        }
        matches!(link.stage, Stage::Paused(_))
    }

    /// Sends a message of a transfer. The first one takes the link from the engine.
    pub(super) fn transfer(
        &mut self,
        id: LinkId,
        message: TransferMessage,
        engine: &mut Engine<Store>,
        now: Instant,
    ) {
        let Some(link) = self.table.get_mut(&id) else { return };
        link.stage = Stage::Transferring { last_frame_at: now };
        engine.release_link(id, held_refusal(), REDIAL_PAUSE, now);
        self.send(id, GuardFrame::Transfer(Box::new(message)));
    }

    pub(super) fn is_transferring(&self, id: LinkId) -> bool {
        self.table.get(&id).is_some_and(|link| matches!(link.stage, Stage::Transferring { .. }))
    }

    pub(super) fn close(
        &mut self,
        id: LinkId,
        refusal: CloseReason,
        engine: &mut Engine<Store>,
        now: Instant,
    ) {
        if self.table.remove(&id).is_some() {
            engine.release_link(id, refusal.clone(), REDIAL_PAUSE, now);
            self.driver_outputs.push_back(Output::Close { link: id, refusal });
        }
    }
}

pub(super) fn held_refusal() -> CloseReason {
    let reason = "a node is held back, because its data is older than a restore; see `rumormill held`";
    CloseReason::new(CloseCode::Cluster, reason)
}

/// Returns `true` if this node has dialled the link only to test a connection.
pub(super) fn is_test_link(link: LinkId) -> bool {
    matches!(link, LinkId::Dialed(FIRST_TEST_LINK_NUMBER..))
}
