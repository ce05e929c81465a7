//! Emulates links between engines on top of Maelstrom messages, which can be delayed or lost.
//!
//! One message dials a link, and the first frame received in return establishes it. Everything sent to one
//! node within [`GATHER`] is batched into one message, similar to Nagle's algorithm (RFC 896). This layer
//! does not retransmit, because the engine recovers from loss.

use rumormill_core::wire::CloseReason;
use rumormill_core::{CloseCode, Codec, Duration, Engine, Input, Instant, LinkId, Output, Store};
use rumormill_replica::log;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Batching delay for messages to one node.
///
/// It is tuned for the Gossip Glomers benchmark. At 50 writes per second on 25 nodes, five writes share a
/// message, and a write that takes two hops of 100 ms still reaches all nodes within the 400 ms target.
pub const GATHER: Duration = Duration::from_millis(80);

/// Time limit for a dialled node to respond. It is many times Maelstrom's usual one-way latency of 100 ms.
pub const ANSWER_WITHIN: Duration = Duration::from_secs(2);

/// One item in a batch between two nodes. The dialling node assigns the link number, and `dialed` is `true`
/// if that node is the sender.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum BatchPart {
    /// Opens a link.
    Dial { link: u64 },
    /// A frame of the `rumormill.v1+json` subprotocol. It is sent as a string because Maelstrom may re-encode
    /// JSON values but preserves strings.
    Frame { link: u64, dialed: bool, text: String },
    /// Closes a link. Without a code, it reports that the link is unknown.
    Close { link: u64, dialed: bool, code: Option<u16>, reason: String },
}

/// The links of one node.
#[derive(Debug, Default)]
pub(super) struct VirtualLinks {
    links: BTreeMap<LinkId, VirtualLink>,
    /// IDs of inbound links, by peer name and the peer's link number.
    inbound_link_ids: BTreeMap<(String, u64), LinkId>,
    accepted_count: u64,
    outgoing: BTreeMap<String, OutgoingBatch>,
}

#[derive(Debug)]
struct VirtualLink {
    peer: String,
    /// The link number that the dialling node assigned.
    dialer_link_number: u64,
    /// The dial deadline, or `None` once the link is established.
    dialing_until: Option<Instant>,
}

/// The pending batch for one node.
#[derive(Debug)]
struct OutgoingBatch {
    send_at: Instant,
    parts: Vec<BatchPart>,
    /// The link of each frame in the batch.
    frame_links: Vec<LinkId>,
}

/// Returns the address that represents the Maelstrom node `node`.
pub(super) fn address_of(node: &str) -> String {
    format!("ws://{node}/")
}

fn node_name_of(address: &str) -> String {
    address.trim_start_matches("ws://").trim_end_matches('/').to_owned()
}

impl VirtualLinks {
    /// Handles a batch from another node.
    pub(super) fn handle(
        &mut self,
        from: &str,
        parts: Vec<BatchPart>,
        engine: &mut Engine<Store>,
        now: Instant,
    ) {
        for part in parts {
            match part {
                BatchPart::Dial { link } => self.accept(from, link, engine, now),
                BatchPart::Frame { link, dialed, text } => match self.resolve_link(from, link, dialed) {
                    Some(id) => {
                        if self.links.get_mut(&id).is_some_and(|wire| wire.dialing_until.take().is_some()) {
                            engine.handle(Input::LinkUp { link: id, codec: Codec::Json }, now);
                        }
                        engine.handle(Input::Received { link: id, frame: text.into() }, now);
                    }
                    None => {
                        let reason = "unknown link".to_owned();
                        let close = BatchPart::Close { link, dialed: !dialed, code: None, reason };
                        self.enqueue(from.to_owned(), close, now);
                    }
                },
                BatchPart::Close { link, dialed, code, reason } => {
                    if let Some(id) = self.resolve_link(from, link, dialed) {
                        self.remove_link(id);
                        let code = code.and_then(CloseCode::from_number);
                        engine.handle(
                            match code {
                                Some(code) => {
                                    Input::LinkClosed { link: id, refusal: CloseReason::new(code, reason) }
                                }
                                None => Input::LinkDown { link: id, reason: reason.into() },
                            },
                            now,
                        );
                    }
                }
            }
            self.handle_outputs(engine, now);
        }
    }

    /// Performs the engine's pending outputs.
    pub(super) fn handle_outputs(&mut self, engine: &mut Engine<Store>, now: Instant) {
        while let Some(output) = engine.poll() {
            match output {
                Output::Dial { link, address } => {
                    let LinkId::Dialed(number) = link else { continue };
                    let peer = node_name_of(address.as_str());
                    let dialing_until = Some(now + ANSWER_WITHIN);
                    self.links.insert(
                        link,
                        VirtualLink { peer: peer.clone(), dialer_link_number: number, dialing_until },
                    );
                    self.enqueue(peer, BatchPart::Dial { link: number }, now);
                }
                Output::Send { link, frame } => {
                    let Some(wire) = self.links.get(&link) else { continue };
                    let text = String::from_utf8_lossy(&frame).into_owned();
                    let part =
                        BatchPart::Frame { link: wire.dialer_link_number, dialed: is_outbound(link), text };
                    self.enqueue(wire.peer.clone(), part, now).frame_links.push(link);
                }
                Output::Close { link, refusal } => {
                    let Some(wire) = self.remove_link(link) else { continue };
                    log::link_closed(engine.id(), link, &wire.peer, &refusal);
                    let code = Some(refusal.code.number());
                    let reason = refusal.reason.into_owned();
                    let part = BatchPart::Close {
                        link: wire.dialer_link_number,
                        dialed: is_outbound(link),
                        code,
                        reason,
                    };
                    self.enqueue(wire.peer, part, now);
                }
                Output::Event(event) => log::engine_event(engine.id(), &event),
                Output::Notice(notice) => log::engine_notice(engine.id(), &notice),
                _ => {}
            }
        }
    }

    /// Returns the earliest dial or batch deadline.
    pub(super) fn deadline(&self) -> Option<Instant> {
        let answers = self.links.values().filter_map(|wire| wire.dialing_until);
        answers.chain(self.outgoing.values().map(|leaving| leaving.send_at)).min()
    }

    /// Fails the dials that have timed out and returns the batches that are due.
    pub(super) fn tick(&mut self, engine: &mut Engine<Store>, now: Instant) -> Vec<(String, Vec<BatchPart>)> {
        let late = |wire: &VirtualLink| wire.dialing_until.is_some_and(|until| until <= now);
        let silent: Vec<LinkId> =
            self.links.iter().filter(|(_, wire)| late(wire)).map(|(id, _)| *id).collect();
        for link in silent {
            self.remove_link(link);
            let reason = format!("no response within {} s", ANSWER_WITHIN.as_micros() / 1_000_000);
            engine.handle(Input::LinkDown { link, reason: reason.into() }, now);
        }
        self.handle_outputs(engine, now);
        let due: Vec<String> = self
            .outgoing
            .iter()
            .filter(|(_, leaving)| leaving.send_at <= now)
            .map(|(node, _)| node.clone())
            .collect();
        let mut messages = Vec::new();
        for node in due {
            let Some(leaving) = self.outgoing.remove(&node) else { continue };
            messages.push((node, leaving.parts));
            for link in leaving.frame_links {
                engine.handle(Input::Sent { link }, now);
            }
        }
        self.handle_outputs(engine, now);
        messages
    }

    fn accept(&mut self, from: &str, number: u64, engine: &mut Engine<Store>, now: Instant) {
        let name = (from.to_owned(), number);
        if self.inbound_link_ids.contains_key(&name) {
            return;
        }
        self.accepted_count += 1;
        let link = LinkId::Accepted(self.accepted_count);
        self.inbound_link_ids.insert(name, link);
        self.links.insert(
            link,
            VirtualLink { peer: from.to_owned(), dialer_link_number: number, dialing_until: None },
        );
        engine.handle(Input::LinkUp { link, codec: Codec::Json }, now);
    }

    /// Resolves a link number in a message from `peer` to the local link ID.
    fn resolve_link(&self, peer: &str, number: u64, dialed: bool) -> Option<LinkId> {
        if dialed {
            return self.inbound_link_ids.get(&(peer.to_owned(), number)).copied();
        }
        let id = LinkId::Dialed(number);
        let wire = self.links.get(&id)?;
        if wire.peer == peer { Some(id) } else { None }
    }

    fn remove_link(&mut self, link: LinkId) -> Option<VirtualLink> {
        let wire = self.links.remove(&link)?;
        if !is_outbound(link) {
            self.inbound_link_ids.remove(&(wire.peer.clone(), wire.dialer_link_number));
        }
        Some(wire)
    }

    fn enqueue(&mut self, node: String, part: BatchPart, now: Instant) -> &mut OutgoingBatch {
        let at = now + GATHER;
        let leaving = self.outgoing.entry(node).or_insert_with(|| OutgoingBatch {
            send_at: at,
            parts: Vec::new(),
            frame_links: Vec::new(),
        });
        leaving.parts.push(part);
        leaving
    }
}

fn is_outbound(link: LinkId) -> bool {
    matches!(link, LinkId::Dialed(_))
}
