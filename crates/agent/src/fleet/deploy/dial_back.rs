//! Tests whether this node still accepts new connections, which is the only way in which the sites of a hub can return.
//!
//! The node names a few of its peers in a reserved register. Each of them dials it, and closes the link as soon as it is up.

use super::dial_test::{self, dialled_link_number};
use crate::cluster::rebuild::FIRST_TEST_LINK_NUMBER;
use crate::keys::reserved::{Family, apply_write};
use rumormill_core::engine::Output;
use rumormill_core::store::{Key, Value};
use rumormill_core::wire::CloseReason;
use rumormill_core::{Address, CloseCode, Duration, Engine, Input, Instant, LinkId, Member, NodeId, Store};
use rumormill_rollout::Write;

/// Distinguishes the requested links from those of other nodes. It is part of the wire protocol.
const CLOSE_REASON: &str = "dial-back";

const TTL: Duration = Duration::from_secs(10);

/// The numbers of the links lie between those of the engine and those of the test of outgoing connections.
const FIRST_LINK_NUMBER: u64 = FIRST_TEST_LINK_NUMBER;

/// Maximum number of peers that one request names, and of addresses that a peer dials for it.
const PEERS_MAX: usize = 3;

/// Maximum number of unfinished dials for all requests together.
const DIALS_MAX: usize = 32;

/// Minimum time between two requests.
const REQUEST_INTERVAL: Duration = Duration::from_millis(900);

#[derive(Debug, Default)]
pub(crate) struct DialBack {
    /// When this node last accepted a link that it had requested.
    pub(crate) accepted_at: Option<Instant>,
    requested_at: Option<Instant>,
    /// The position in the list of peers at which the next request starts.
    first_peer: usize,
    dial_count: u64,
    /// The numbers of the unfinished dials for other nodes. The driver ends each with an input.
    links: Vec<u64>,
    pub(crate) outputs: Vec<Output>,
}

impl DialBack {
    /// Asks peers for a connection. Returns `false` if none could open one.
    pub(crate) fn request(&mut self, engine: &mut Engine<Store>, now: Instant) -> bool {
        let linked = engine.linked_peers();
        let select = |is_wanted: fn(&Member) -> bool| -> Vec<&NodeId> {
            linked.iter().filter(|id| engine.members().member(id).is_some_and(is_wanted)).collect()
        };
        // A firewall can admit the other hubs and still lock out the sites, which this node cannot dial.
        let mut peers = select(Member::is_outbound_only);
        if peers.is_empty() {
            peers = select(|member| !member.is_client());
        }
        if peers.is_empty() || engine.config().address.is_none() {
            return false;
        }
        if self.requested_at.is_some_and(|at| now < at + REQUEST_INTERVAL) {
            return true;
        }
        self.requested_at = Some(now);
        let first = self.first_peer % peers.len();
        self.first_peer = first + PEERS_MAX;
        peers.rotate_left(first);
        // The time makes each value differ from the last one.
        let mut text = now.as_micros().to_string();
        for peer in peers.into_iter().take(PEERS_MAX) {
            text = format!("{text} {peer}");
        }
        let key = Family::DialRequest.key(engine.id());
        let value = Value::bytes(text.as_bytes()).expect("a few names fit in a value");
        apply_write(Write { key, value, ttl: Some(TTL), stamp: None }, engine, now);
        true
    }

    /// Dials the node that has written `key`, if that is a request to this node.
    pub(crate) fn on_key_changed(&mut self, key: &Key, engine: &Engine<Store>) {
        let Some(addresses) = requested_addresses(key, engine) else { return };
        for address in addresses.into_iter().take(PEERS_MAX.min(DIALS_MAX - self.links.len())) {
            let number = FIRST_LINK_NUMBER + self.dial_count;
            self.dial_count += 1;
            self.links.push(number);
            self.outputs.push(Output::Dial { link: LinkId::Dialed(number), address });
        }
    }

    /// Handles an input. Returns `true` if it concerns a link of this test, and is therefore not for the engine.
    pub(crate) fn handle(&mut self, input: &Input, now: Instant) -> bool {
        if let Input::LinkClosed { link: LinkId::Accepted(_), refusal } = input
            && refusal.reason == CLOSE_REASON
        {
            self.accepted_at = Some(now);
        }
        let Some(number @ FIRST_LINK_NUMBER..dial_test::FIRST_LINK_NUMBER) = dialled_link_number(input)
        else {
            return false;
        };
        self.links.retain(|open| *open != number);
        if matches!(input, Input::LinkUp { .. }) {
            let refusal = CloseReason::new(CloseCode::Idle, CLOSE_REASON);
            self.outputs.push(Output::Close { link: LinkId::Dialed(number), refusal });
        }
        true
    }
}

fn requested_addresses(key: &Key, engine: &Engine<Store>) -> Option<Vec<Address>> {
    let requester = NodeId::new(Family::DialRequest.suffix_of(key.as_str())?).ok()?;
    let Value::Bytes(bytes) = engine.state().register(key)? else { return None };
    str::from_utf8(bytes).ok()?.split(' ').skip(1).find(|name| *name == engine.id().as_str())?;
    let mut addresses = vec![engine.members().member(&requester)?.address.clone()?];
    if engine.is_outbound_only() {
        // A site behind a proxy reaches its hubs only through its seeds.
        let usable = engine.reconnect_addresses();
        if !usable.contains(&addresses[0]) {
            addresses = usable;
        }
    }
    Some(addresses)
}
