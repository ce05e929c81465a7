//! Passes the engine's frames only between nodes in the same epoch and the same cluster.
//!
//! Each handshake carries the ID of its sender's epoch. If the IDs differ, or either epoch changes later, the link is paused and
//! both ends send an offer. The node in the earlier epoch then decides, because only it knows its data. A node that enters an
//! epoch pauses its other links in turn, so that an empty node never connects old data to the cluster. The same offers
//! compare the nodes' identities, as `identities` describes.

use super::admission::{Admission, admit, sample_keys};
use super::epoch::Epoch;
use super::hold::{Hold, NewerHub};
use super::join::DeliberateJoin;
use super::link::{GuardedLink, GuardedLinks, Stage, held_refusal, is_test_link};
use super::message::{GuardFrame, HeldRecord, Offer, TransferMessage};
use super::registers;
use super::replaced::list_replaced;
use super::transfer::{self, Download};
use crate::LOG_TARGET;
use crate::cluster::identity::LatestRefusal;
use crate::keys::fleet::leaves::known_hubs;
use crate::keys::write::is_active_member;
use crate::tokens::protect_revocations;
use bytes::Bytes;
use rumormill_api::held::{Decision, HeldView, ReplacedValues};
use rumormill_core::identity::{Intent, OwnIdentity};
use rumormill_core::wire::{self, CloseReason, Message};
use rumormill_core::{CloseCode, Codec, Duration, Engine, Input, Instant, LinkId, NodeId, Output, Store};
use tracing::{info, warn};

/// Time without progress after which a paused or transferring link is closed. A batch takes 8 s at 64 kbit/s.
const STALL_TIMEOUT: Duration = Duration::from_secs(30);

#[derive(Debug, Default)]
pub(crate) struct EpochGuard {
    epoch: Option<Epoch>,
    pub(crate) identity: OwnIdentity,
    pub(super) latest_refusal: Option<LatestRefusal>,
    pub(super) links: GuardedLinks,
    download: Option<Download>,
    /// The data that a finished download has replaced, until the agent takes it.
    pub(crate) replaced_store: Option<Store>,
    /// The data before a merge, until the agent takes it.
    pub(crate) store_before_merge: Option<Store>,
    pub(crate) is_hub: bool,
    has_disk: bool,
    hold: Option<Hold>,
    /// The latest refusal by a side whose restore an operator has dismissed.
    dismissed_hold: Option<Hold>,
    pub(crate) deliberate_join: Option<DeliberateJoin>,
    /// The time of this process's first round.
    started_at: Option<Instant>,
}

impl EpochGuard {
    pub(crate) fn new(has_disk: bool, engine: &mut Engine<Store>) -> Self {
        let record = engine.state().cluster_record().to_vec();
        let identity = OwnIdentity::load(&record, engine);
        let guard = Self { epoch: Epoch::load(engine.state()), identity, has_disk, ..Self::default() };
        engine.set_epoch_id(guard.epoch_id());
        guard
    }

    /// Begins an epoch for a restore. Returns `false` if the store's data already belongs to one.
    pub(crate) fn begin_restore(&mut self, engine: &mut Engine<Store>, now: Instant) -> bool {
        if self.epoch.as_ref().is_some_and(|epoch| epoch.is_anchored_in(engine.state())) {
            return false;
        }
        let epoch = Epoch::begin(self.epoch.as_ref(), engine, now);
        self.enter(epoch, engine, now);
        true
    }

    /// Records the operator's decision. Returns `false` if there is no epoch.
    pub(crate) fn decide(&self, decision: Decision, engine: &mut Engine<Store>, now: Instant) -> bool {
        let Some(epoch) = &self.epoch else { return false };
        registers::set_decision(epoch.id, decision, engine, now);
        true
    }

    /// Ends this node's hold, and that of its cluster's other members. The two sides still exchange no data. Returns `false` if the
    /// node is not held.
    pub(crate) fn dismiss(&mut self, engine: &mut Engine<Store>, now: Instant) -> bool {
        let Some(hold) = self.hold.take() else { return false };
        registers::dismiss(hold.epoch_id, engine, now);
        self.dismissed_hold = Some(hold);
        true
    }

    pub(crate) fn held_by(&self) -> Option<&NodeId> {
        self.hold.as_ref().map(|hold| &hold.peer)
    }

    pub(crate) fn newer_hub(&self, now: Instant) -> NewerHub {
        self.hold.as_ref().map_or(NewerHub::Absent, |hold| hold.newer_hub(now))
    }

    pub(crate) fn replaced_values(&self, after: &str, store: &Store) -> ReplacedValues {
        self.epoch.as_ref().map(|epoch| list_replaced(after, epoch, store)).unwrap_or_default()
    }

    pub(crate) fn view(&self, store: &Store) -> HeldView {
        let mut view = HeldView::default();
        view.restored_us = self.epoch.as_ref().map(|epoch| epoch.restored_ms.saturating_mul(1_000));
        view.decision = self.decision(store);
        view.nodes = registers::held_nodes(store);
        view.held_by = self.held_by().cloned();
        view.dismissed_peer = self.dismissed_hold.as_ref().map(|hold| hold.peer.clone());
        view
    }

    /// Handles an input of the driver. The inputs for the engine follow from [`next_input`](Self::next_input).
    pub(crate) fn handle(&mut self, input: Input, engine: &mut Engine<Store>, now: Instant) {
        match &input {
            Input::LinkUp { link, codec: Codec::Postcard } if !is_test_link(*link) => {
                self.links.table.insert(*link, GuardedLink::default());
            }
            Input::Received { link, frame } if self.links.table.contains_key(link) => {
                if let Err(refusal) = self.on_frame(*link, frame.clone(), engine, now) {
                    self.links.close(*link, refusal, engine, now);
                }
                return;
            }
            Input::Sent { link } => {
                if let Some(link) = self.links.table.get_mut(link)
                    && link.unwritten_guard_frames > 0
                {
                    link.unwritten_guard_frames -= 1;
                    return;
                }
            }
            Input::Invalid { link, refusal } if self.links.is_transferring(*link) => {
                return self.links.close(*link, refusal.clone(), engine, now);
            }
            Input::LinkDown { link, .. }
            | Input::LinkClosed { link, .. }
            | Input::LinkFailed { link, .. } => {
                self.links.table.remove(link);
            }
            _ => {}
        }
        self.links.engine_inputs.push_back(input);
    }

    pub(crate) fn next_input(&mut self) -> Option<Input> {
        self.links.engine_inputs.pop_front()
    }

    /// Returns the next output that precedes those of the engine.
    pub(crate) fn next_output(&mut self) -> Option<Output> {
        self.links.driver_outputs.pop_front()
    }

    /// Returns an output of the engine, unless it is a frame that must not be sent yet.
    pub(crate) fn filter_output(&mut self, output: Output) -> Option<Output> {
        match &output {
            Output::Send { link, frame } => {
                match self.links.table.get_mut(link).map(|link| &mut link.stage) {
                    Some(Stage::Paused(pause)) => {
                        pause.unsent.push(frame.clone());
                        return None;
                    }
                    Some(Stage::Transferring { .. }) => return None,
                    Some(Stage::Open) | None => {}
                }
            }
            Output::Close { link, .. } => {
                self.links.table.remove(link);
            }
            _ => {}
        }
        Some(output)
    }

    /// Repeats unanswered offers, and expires whatever has a time limit.
    pub(crate) fn on_round(&mut self, engine: &mut Engine<Store>, now: Instant) {
        self.hold.take_if(|hold| hold.has_ended(engine, now));
        self.dismissed_hold.take_if(|hold| hold.has_ended(engine, now));
        if self.download.is_none() {
            self.hold.take_if(|hold| registers::is_dismissed(hold.epoch_id, engine.state()));
        }
        self.deliberate_join.take_if(|join| now >= join.until);
        if self.hold.is_none() {
            self.download = None;
        }
        self.announce_identity(engine, now);
        for id in self.links.ids() {
            if let Some(Err(refusal)) = self.links.comparison(id).map(|comparison| comparison.check_wait(now))
            {
                self.links.close(id, refusal, engine, now);
                continue;
            }
            match self.links.table[&id].stage {
                Stage::Open => {}
                Stage::Paused(ref pause) if now < pause.since + STALL_TIMEOUT => {
                    self.send_offer(id, true, engine, now)
                }
                Stage::Transferring { last_frame_at } if now < last_frame_at + STALL_TIMEOUT => {}
                _ => {
                    let refusal =
                        CloseReason::new(CloseCode::Timeout, "the comparison of epochs has stalled");
                    self.links.close(id, refusal, engine, now);
                }
            }
        }
        let started_at = *self.started_at.get_or_insert(now);
        if self.epoch.is_some() && self.hold.is_none() {
            registers::remove_own_record(started_at, engine, now);
        }
    }

    fn on_frame(
        &mut self,
        id: LinkId,
        frame: Bytes,
        engine: &mut Engine<Store>,
        now: Instant,
    ) -> Result<(), CloseReason> {
        match GuardFrame::decode(&frame)? {
            Some(GuardFrame::Offer(offer)) => return self.on_offer(id, &offer, engine, now),
            Some(GuardFrame::Transfer(message)) => {
                return self.on_transfer_message(id, *message, engine, now);
            }
            None => {}
        }
        let link = self.links.table.get_mut(&id).expect("the caller has found the link");
        let is_hello = !std::mem::replace(&mut link.has_received_hello, true);
        // An offer is more recent than a handshake that has waited. The engine rejects a handshake that is not valid.
        if is_hello
            && link.peer_epoch_id.is_none()
            && let Ok(hello) = wire::decode_hello(&frame, Codec::Postcard, &engine.config().cluster)
            && engine.connects_intended_nodes(id, &hello)
        {
            link.peer_epoch_id = hello.epoch_id();
            if hello.compares_identities() && !hello.is_from(engine.config()) {
                self.identity.on_hello(
                    id,
                    link.comparison.insert(Default::default()),
                    (&hello, &frame),
                    engine,
                );
            }
            if self.update_stage(id, now) {
                self.send_offer(id, true, engine, now);
            }
        }
        let link = self.links.table.get_mut(&id).expect("the link has not been closed");
        match &mut link.stage {
            Stage::Open => {
                if let Some(comparison) = &link.comparison {
                    self.identity.on_frame(comparison, now);
                }
                self.links.engine_inputs.push_back(Input::Received { link: id, frame });
            }
            Stage::Paused(pause) => {
                if !pause.keep(frame) {
                    return Err(CloseReason::new(CloseCode::Stalled, "the peer has not compared its epoch"));
                }
            }
            Stage::Transferring { .. } => {}
        }
        Ok(())
    }

    fn on_offer(
        &mut self,
        id: LinkId,
        offer: &Offer,
        engine: &mut Engine<Store>,
        now: Instant,
    ) -> Result<(), CloseReason> {
        if offer.cluster != engine.config().cluster {
            return Err(CloseReason::new(CloseCode::Cluster, "the peer belongs to another cluster"));
        }
        if self.links.is_transferring(id) {
            return Ok(());
        }
        if let Some(record) = &offer.held {
            self.on_held_peer(&offer.node, record, engine, now);
            return if offer.is_discarding { Ok(()) } else { Err(held_refusal()) };
        }
        let link = self.links.table.get_mut(&id).expect("the caller has found the link");
        link.is_merge |= offer.is_merge;
        link.peer_epoch_id = Some(offer.epoch.as_ref().map_or(0, |epoch| epoch.id));
        self.identity.refresh(engine);
        if let Some(theirs) = &offer.introduction {
            link.comparison.get_or_insert_default().on_introduction(theirs, self.identity.get());
        }
        match &offer.epoch {
            Some(epoch) if epoch.is_later_than(self.epoch.as_ref()) => {
                self.update_stage(id, now);
                self.on_later_epoch(id, epoch.clone(), offer, engine, now)?;
            }
            _ => {
                // A peer in an earlier epoch may still be held back.
                if self.accepts(id, offer, engine, now)? && !self.is_ahead_of(offer) {
                    self.adopt_identity(id, offer, engine, now);
                }
                if offer.requests_offer {
                    self.send_offer(id, false, engine, now);
                }
            }
        }
        self.announce_identity(engine, now);
        Ok(())
    }

    fn on_later_epoch(
        &mut self,
        id: LinkId,
        epoch: Epoch,
        offer: &Offer,
        engine: &mut Engine<Store>,
        now: Instant,
    ) -> Result<(), CloseReason> {
        let node = engine.id().clone();
        let peer = &offer.node;
        let is_merge = self.is_merge(id, engine);
        let admission = admit(&epoch, offer, engine.state(), self.epoch.as_ref(), is_merge);
        match admission {
            Admission::Enter => {
                if self.accepts_later_epoch(id, offer, engine, now)? {
                    self.adopt_identity(id, offer, engine, now);
                    self.enter(epoch, engine, now);
                }
            }
            Admission::Merge => {
                self.adopt_identity(id, offer, engine, now);
                warn!(target: LOG_TARGET, %node, %peer, "merging this node's old data into the rebuilt cluster, as an operator has decided");
                self.store_before_merge = Some(engine.state().clone());
                self.enter(epoch, engine, now);
            }
            Admission::Join => {
                self.adopt_identity(id, offer, engine, now);
                self.enter(epoch.extended_to(engine.state()), engine, now);
            }
            Admission::AwaitSample => {}
            Admission::Hold if registers::is_dismissed(epoch.id, engine.state()) => {
                self.dismissed_hold = Some(Hold::new(offer, epoch.id, None, now));
                self.report_hold(id, false, engine);
                return Err(held_refusal());
            }
            Admission::Hold | Admission::Discard => {
                let was_held = self.hold.is_some();
                self.hold = Some(Hold::new(offer, epoch.id, self.hold.take(), now));
                if !was_held {
                    warn!(target: LOG_TARGET, %node, %peer, "this node is held back, because its data is older than the peer's cluster, which was restored from a backup; it serves its own data meanwhile; see `rumormill held`");
                }
                let is_discarding = admission == Admission::Discard && self.can_start_download(engine);
                self.report_hold(id, is_discarding, engine);
                if !is_discarding {
                    return Err(held_refusal());
                }
                if let Some(theirs) = &offer.introduction {
                    self.identity.combine(theirs, engine, now);
                }
                let mut download = Download::new(epoch, id, self.download.take(), engine.state());
                self.links.transfer(id, download.request(None), engine, now);
                self.download = Some(download);
            }
        }
        Ok(())
    }

    fn can_start_download(&self, engine: &Engine<Store>) -> bool {
        let is_running =
            self.download.as_ref().is_some_and(|download| self.links.is_transferring(download.link));
        !is_running && is_active_member(engine)
    }

    fn report_hold(&mut self, id: LinkId, is_discarding: bool, engine: &Engine<Store>) {
        let peer_epoch_id = self.links.table.get(&id).and_then(|link| link.peer_epoch_id);
        let record = HeldRecord {
            generation: engine.config().generation,
            address: engine.config().address.clone(),
            entries: engine.state().len() as u64,
            members: engine.members().active_count() as u64,
            has_disk: self.has_disk,
            has_dismissed: peer_epoch_id
                .is_some_and(|epoch_id| registers::is_dismissed(epoch_id, engine.state())),
        };
        let offer = Offer { held: Some(record), is_discarding, ..self.offer(id, false, engine) };
        self.links.send(id, GuardFrame::Offer(Box::new(offer)));
    }

    fn on_transfer_message(
        &mut self,
        id: LinkId,
        message: TransferMessage,
        engine: &mut Engine<Store>,
        now: Instant,
    ) -> Result<(), CloseReason> {
        let is_discarding = self.decision(engine.state()) == Decision::Discard;
        let next = match (message, &mut self.download) {
            (Message::Digest { digest, .. }, _) if is_discarding => {
                Some(transfer::respond(&digest, engine, now).ok_or_else(held_refusal)?)
            }
            (Message::Delta { delta, digest }, Some(download)) if download.link == id => {
                download.on_response(delta, digest, now)?
            }
            _ => return Err(held_refusal()),
        };
        match next {
            Some(message) => self.links.transfer(id, message, engine, now),
            None => self.finish_download(engine, now),
        }
        Ok(())
    }

    fn finish_download(&mut self, engine: &mut Engine<Store>, now: Instant) {
        let Download { epoch, mut store, .. } =
            self.download.take().expect("the caller has found the download");
        // A peer may have kept frames with the old data.
        for id in self.links.ids() {
            self.links.close(
                id,
                CloseReason::new(CloseCode::Idle, "the node has discarded its data"),
                engine,
                now,
            );
        }
        protect_revocations(&mut store, now);
        self.replaced_store = Some(engine.replace_store(store, now));
        warn!(target: LOG_TARGET, node = %engine.id(), "replaced this node's old data with that of the rebuilt cluster, as an operator has decided");
        self.enter(epoch, engine, now);
    }

    fn on_held_peer(&self, peer: &NodeId, record: &HeldRecord, engine: &mut Engine<Store>, now: Instant) {
        if self.epoch.is_none() || engine.is_stopped() {
            return;
        }
        if !registers::is_held(peer, engine.state()) {
            warn!(target: LOG_TARGET, node = %engine.id(), %peer, "holding back a node whose data is older than this cluster, which was restored from a backup; see `rumormill held`");
        }
        registers::record_held(peer, record, engine, now);
    }

    /// Enters an epoch, and offers it to all peers.
    fn enter(&mut self, epoch: Epoch, engine: &mut Engine<Store>, now: Instant) {
        epoch.save(engine);
        let epoch_id = epoch.id;
        self.epoch = Some(epoch);
        self.dismissed_hold = None;
        self.download = None;
        if self.hold.take().is_some() {
            info!(target: LOG_TARGET, node = %engine.id(), "this node is no longer held back");
        }
        for id in self.links.ids() {
            if self.links.is_transferring(id) {
                self.links.close(id, CloseReason::new(CloseCode::Idle, "the epoch has changed"), engine, now);
            } else if let Some(peer_epoch_id) = self.links.table[&id].peer_epoch_id {
                self.send_offer(id, peer_epoch_id != epoch_id, engine, now);
                self.update_stage(id, now);
            }
        }
    }

    /// Opens or pauses a link. Returns `true` if it is paused.
    pub(super) fn update_stage(&mut self, id: LinkId, now: Instant) -> bool {
        self.links.update_stage(id, self.epoch_id(), self.identity.get(), now)
    }

    pub(super) fn send_offer(
        &mut self,
        id: LinkId,
        requests_offer: bool,
        engine: &Engine<Store>,
        now: Instant,
    ) {
        let intent = self.intent(id, engine);
        let mut offer = self.offer(id, requests_offer, engine);
        if let Some(comparison) = self.links.comparison(id) {
            offer.introduction = Some(self.identity.introduce(comparison, intent, engine, now));
        }
        self.links.send(id, GuardFrame::Offer(Box::new(offer)));
    }

    fn offer(&self, id: LinkId, requests_offer: bool, engine: &Engine<Store>) -> Offer {
        let has_hub = self.is_hub || known_hubs(engine.state()).any(|hub| engine.members().is_active(&hub));
        Offer {
            cluster: engine.config().cluster.clone(),
            node: engine.id().clone(),
            generation: engine.config().generation,
            epoch: self.epoch.clone(),
            decision: self.decision(engine.state()),
            requests_offer,
            is_merge: self.intent(id, engine) == Intent::Merge,
            key_sample: self.is_merge(id, engine).then(|| sample_keys(engine.state())),
            held: None,
            is_discarding: false,
            has_hub: Some(has_hub),
            introduction: None,
        }
    }

    fn decision(&self, store: &Store) -> Decision {
        self.epoch.as_ref().map_or(Decision::Hold, |epoch| registers::decision(epoch.id, store))
    }

    fn epoch_id(&self) -> u32 {
        self.epoch.as_ref().map_or(0, |epoch| epoch.id)
    }

    fn is_ahead_of(&self, offer: &Offer) -> bool {
        self.epoch.as_ref().is_some_and(|epoch| epoch.is_later_than(offer.epoch.as_ref()))
    }

    /// Returns `true` if an operator has told either end of the link to merge with the other.
    fn is_merge(&self, id: LinkId, engine: &Engine<Store>) -> bool {
        self.intent(id, engine) == Intent::Merge
            || self.links.table.get(&id).is_some_and(|link| link.is_merge)
    }

    /// Returns the operator's reason for which this node has dialled the link.
    pub(super) fn intent(&self, id: LinkId, engine: &Engine<Store>) -> Intent {
        let join = self.deliberate_join.as_ref().filter(|join| join.has_dialled(id, engine));
        join.map_or(Intent::None, |join| join.intent)
    }
}
