//! An engine for any state, which exchanges data only with the nodes of its own cluster.
//!
//! The peer's handshake waits until both nodes have a founder in common, and the engine sends nothing but its own handshake before
//! it has that of the peer. Nodes with equal fingerprints need no further frame, and others exchange offers. A link whose nodes
//! no longer agree is closed, so that its successor compares them again.

use super::{Comparison, Intent, Introduction, OwnIdentity, Relation};
use crate::engine::event::Event;
use crate::engine::{Engine, Input, Output};
use crate::id::{Address, LinkId, NodeId, Writer};
use crate::state::{State, Version};
use crate::time::{Duration, Instant};
use crate::wire::{self, CloseCode, CloseReason, Codec};
use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;
use bytes::Bytes;
use serde::{Deserialize, Serialize};

/// The first bytes of an offer. No handshake begins with 0, and an engine numbers its frames from 1.
const OFFER: [u8; 2] = [0, 252];

/// Time after which a seed of another cluster is dialled again.
const REFUSED_PAUSE: Duration = Duration::from_secs(4);

const REFUSAL_REASON: &str = "the nodes belong to different clusters that both have data; correct the seed, start one node empty, or use `merge_with`";

/// The JSON is part of the wire protocol.
#[derive(Debug, Serialize, Deserialize)]
struct Offer {
    node: NodeId,
    introduction: Introduction,
}

/// The facts that a saved state needs in addition to its data. The encoding is part of a stored format.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Provenance {
    identity_record: Vec<u8>,
    has_synchronised: bool,
}

/// A change of the state's version.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StateChange {
    /// The peer whose message has caused the change, or `None` for a local write or an expiry.
    pub from: Option<NodeId>,
}

#[derive(Debug, Default)]
struct GuardedLink {
    stage: Stage,
    /// `None` until the peer has shown that it has this node's cluster name and kind of state.
    comparison: Option<Comparison>,
    /// Number of offers that the driver has not reported as written.
    unwritten_offers: u32,
}

#[derive(Debug, Default)]
enum Stage {
    #[default]
    AwaitingHello,
    Comparing {
        hello: Bytes,
    },
    Open,
}

#[derive(Debug)]
pub struct GuardedEngine<S: State> {
    pub engine: Engine<S>,
    identity: OwnIdentity,
    /// The seeds whose cluster is accepted even if both have data.
    pub seeds_to_merge: Vec<Address>,
    links: BTreeMap<LinkId, GuardedLink>,
    /// The outputs that precede those of the engine.
    outputs: VecDeque<Output>,
    reported_version: Version,
}

impl<S: State> GuardedEngine<S> {
    /// Wraps an engine that has had no input, and whose state writes as `writer`.
    pub fn new(mut engine: Engine<S>, writer: &Writer, provenance: Option<Provenance>) -> Self {
        let identity = if let Some(Provenance { identity_record, has_synchronised }) = provenance {
            engine.set_has_synchronised(has_synchronised);
            OwnIdentity::load(&identity_record, &mut engine)
        } else if engine.state().writers().into_iter().all(|seen| seen == writer) {
            // The writes of a constructor are like those of a node that has not reached its seeds yet.
            engine.set_has_synchronised(false);
            OwnIdentity::new(&mut engine)
        } else {
            OwnIdentity::load(&[], &mut engine)
        };
        Self {
            reported_version: engine.state().version(),
            engine,
            identity,
            seeds_to_merge: Vec::new(),
            links: BTreeMap::new(),
            outputs: VecDeque::new(),
        }
    }

    pub fn provenance(&mut self) -> Provenance {
        self.identity.refresh(&mut self.engine);
        Provenance {
            identity_record: self.identity.encode(),
            has_synchronised: self.engine.has_synchronised(),
        }
    }

    /// Like [`Engine::accept_data_loss`]. The seeds that have not responded are still accepted if they return.
    pub fn accept_data_loss(&mut self, now: Instant) -> bool {
        let lacked_data = self.engine.accept_data_loss(now);
        if lacked_data {
            self.identity.found(&self.engine);
            self.announce_identity(now);
        }
        lacked_data
    }

    /// Returns the change that the latest input or write has made.
    pub fn take_change(&mut self) -> Option<StateChange> {
        let from = self.engine.take_merge_source()?;
        let version = self.engine.state().version();
        (core::mem::replace(&mut self.reported_version, version) != version).then_some(StateChange { from })
    }

    /// Like [`Engine::handle`]. All links must use [`Codec::Postcard`].
    pub fn handle(&mut self, input: Input, now: Instant) {
        match &input {
            Input::LinkUp { link, .. } => {
                self.identity.refresh(&mut self.engine);
                self.links.insert(*link, GuardedLink::default());
            }
            Input::Received { link, frame } if self.links.contains_key(link) => {
                if let Err(refusal) = self.on_frame(*link, frame, now) {
                    self.close(*link, refusal, now);
                }
                return;
            }
            Input::Sent { link }
                if let Some(link) = self.links.get_mut(link)
                    && link.unwritten_offers > 0 =>
            {
                link.unwritten_offers -= 1;
                return;
            }
            Input::LinkDown { link, .. }
            | Input::LinkClosed { link, .. }
            | Input::LinkFailed { link, .. } => {
                self.links.remove(link);
            }
            _ => {}
        }
        self.engine.handle(input, now);
    }

    /// Like [`Engine::poll`].
    pub fn poll(&mut self, now: Instant) -> Option<Output> {
        let output = self.outputs.pop_front().or_else(|| self.engine.poll())?;
        match &output {
            Output::Close { link, .. } => {
                self.links.remove(link);
            }
            Output::Event(Event::LinkUp { .. }) if !self.identity.has_cluster() => {
                self.announce_identity(now)
            }
            Output::Event(Event::Round { .. }) => self.announce_identity(now),
            Output::Event(event) => self.identity.on_event(event, &self.engine),
            _ => {}
        }
        Some(output)
    }

    fn on_frame(&mut self, id: LinkId, frame: &Bytes, now: Instant) -> Result<(), CloseReason> {
        if let Some(body) = frame.strip_prefix(&OFFER) {
            let offer = serde_json::from_slice(body).map_err(|_| {
                CloseReason::new(CloseCode::Malformed, "failed to decode the identity of the peer's cluster")
            })?;
            return self.on_offer(id, &offer, now);
        }
        match self.links[&id].stage {
            Stage::AwaitingHello => self.on_hello(id, frame, now),
            Stage::Comparing { .. } => return Err(changed_identity()),
            Stage::Open => self.engine.handle(Input::Received { link: id, frame: frame.clone() }, now),
        }
        if let Some(comparison) = &self.links[&id].comparison {
            self.identity.on_frame(comparison, now);
        }
        Ok(())
    }

    fn on_hello(&mut self, id: LinkId, frame: &Bytes, now: Instant) {
        let config = self.engine.config();
        let hello =
            wire::decode_hello(frame, Codec::Postcard, &config.handshake_name()).ok().filter(|hello| {
                hello.compares_identities()
                    && !hello.is_from(config)
                    && self.engine.connects_intended_nodes(id, hello)
            });
        let link = self.links.get_mut(&id).expect("the caller has found the link");
        link.stage = Stage::Comparing { hello: frame.clone() };
        // The engine rejects the other handshakes, unless they are from an engine without a guard.
        if let Some(hello) = hello {
            let comparison = link.comparison.get_or_insert_default();
            self.identity.on_hello(id, comparison, (&hello, frame), &mut self.engine);
            if !comparison.is_agreed(self.identity.get()) {
                return self.send_offer_if_changed(id, now);
            }
        }
        self.open(id, now);
    }

    fn on_offer(&mut self, id: LinkId, offer: &Offer, now: Instant) -> Result<(), CloseReason> {
        self.identity.refresh(&mut self.engine);
        let intent = self.intent(id);
        let Self { engine, identity, links, .. } = self;
        let sender = (&offer.node, &offer.introduction);
        let comparison =
            links.get_mut(&id).expect("the caller has found the link").comparison.get_or_insert_default();
        comparison.on_introduction(&offer.introduction, identity.get());
        match identity.judge((id, intent), comparison, sender, engine, now) {
            Relation::Compatible => identity.adopt(comparison, sender, engine, now),
            Relation::Undecided => {}
            Relation::Foreign => {
                // The peer needs this node's verdict to report a refusal too.
                self.send_offer_if_changed(id, now);
                return Err(CloseReason::new(CloseCode::Cluster, REFUSAL_REASON));
            }
        }
        self.announce_identity(now);
        Ok(())
    }

    fn intent(&self, id: LinkId) -> Intent {
        let is_merge = self.engine.dialled_seed(id).is_some_and(|seed| self.seeds_to_merge.contains(seed));
        if is_merge { Intent::Merge } else { Intent::None }
    }

    /// Sends a changed identity to all peers, and opens or closes their links accordingly.
    fn announce_identity(&mut self, now: Instant) {
        self.identity.refresh(&mut self.engine);
        for id in self.links.keys().copied().collect::<Vec<_>>() {
            let link = &self.links[&id];
            let Some(comparison) = &link.comparison else { continue };
            let is_agreed = comparison.is_agreed(self.identity.get());
            let has_lost_agreement = !is_agreed && matches!(link.stage, Stage::Open);
            if let Some(refusal) =
                comparison.check_wait(now).err().or_else(|| has_lost_agreement.then(changed_identity))
            {
                self.close(id, refusal, now);
                continue;
            }
            self.send_offer_if_changed(id, now);
            if is_agreed {
                self.open(id, now);
            }
        }
    }

    fn send_offer_if_changed(&mut self, id: LinkId, now: Instant) {
        let intent = self.intent(id);
        let link = self.links.get_mut(&id).expect("the caller has found the link");
        let comparison = link.comparison.as_mut().expect("the caller has begun the comparison");
        if !self.identity.has_unsent_change(comparison) {
            return;
        }
        let offer = Offer {
            node: self.engine.id().clone(),
            introduction: self.identity.introduce(comparison, intent, &self.engine, now),
        };
        let body = serde_json::to_vec(&offer).expect("an offer always encodes");
        link.unwritten_offers += 1;
        self.outputs.push_back(Output::Send { link: id, frame: [&OFFER[..], &body].concat().into() });
    }

    /// Passes a handshake that has waited to the engine.
    fn open(&mut self, id: LinkId, now: Instant) {
        let link = self.links.get_mut(&id).expect("the caller has found the link");
        if let Stage::Comparing { hello } = &link.stage {
            self.engine.handle(Input::Received { link: id, frame: hello.clone() }, now);
            link.stage = Stage::Open;
        }
    }

    fn close(&mut self, id: LinkId, refusal: CloseReason, now: Instant) {
        self.links.remove(&id);
        let pause = if refusal.code == CloseCode::Idle { Duration::ZERO } else { REFUSED_PAUSE };
        self.engine.release_link(id, refusal.clone(), pause, now);
        self.engine.count_closed_link(refusal.code);
        self.outputs.push_back(Output::Close { link: id, refusal });
    }
}

fn changed_identity() -> CloseReason {
    CloseReason::new(CloseCode::Idle, "the identity of the cluster has changed")
}
