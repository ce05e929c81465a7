//! Tests whether this node can open a new connection to its cluster.
//!
//! A firewall usually spares established connections, so those prove nothing. The test dials as the engine does, waits for
//! the peer's handshake and closes the link. The engine never sees these links.

use crate::cluster::rebuild::FIRST_TEST_LINK_NUMBER;
use rumormill_core::engine::Output;
use rumormill_core::wire::{CloseReason, decode_hello};
use rumormill_core::{CloseCode, Codec, Duration, Engine, Input, Instant, LinkId, Status, Store};
use rumormill_rollout::{Connectivity, running_generation};
use std::collections::BTreeMap;
use std::mem;

/// The lower numbers of test links belong to the test of incoming connections.
pub(super) const FIRST_LINK_NUMBER: u64 = 2 * FIRST_TEST_LINK_NUMBER;

/// Maximum number of addresses in one round. After a failure, the next round continues with the others.
const DIALS_MAX: usize = 8;

/// Time limit of a round. It exceeds the time in which a node gives up a dial through a proxy.
const ROUND_LIMIT: Duration = Duration::from_secs(12);

/// Minimum time between the starts of two rounds.
const ROUND_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Debug, Default)]
pub(crate) struct DialTest {
    /// The open links of the running round, each with its codec once it is up.
    links: BTreeMap<u64, Option<Codec>>,
    started_at: Option<Instant>,
    dial_count: u64,
    /// The position in the list of addresses at which a round starts. It stays after a success.
    first_address: usize,
    /// The start of the latest round that reached another node.
    pub(crate) passed_since: Option<Instant>,
    /// The start of the latest round that reached none.
    pub(crate) failed_since: Option<Instant>,
    pub(crate) outputs: Vec<Output>,
}

impl DialTest {
    /// Starts a round, unless one is running or has just started.
    ///
    /// A node that has restarted also joins through its saved contacts, which include its neighbours. With `needs_uplink`, those
    /// do not pass the test.
    pub(crate) fn start(&mut self, needs_uplink: bool, engine: &Engine<Store>, now: Instant) {
        if !self.links.is_empty() || self.started_at.is_some_and(|at| now < at + ROUND_INTERVAL) {
            return;
        }
        self.started_at = Some(now);
        let mut addresses = engine.configured_seeds();
        // A site can use any hub. A seed's name can lose its addresses during a trial.
        if !needs_uplink || engine.is_outbound_only() || addresses.is_empty() {
            addresses = engine.reconnect_addresses();
        }
        if addresses.is_empty() {
            return self.fail_round();
        }
        self.first_address %= addresses.len();
        addresses.rotate_left(self.first_address);
        for address in addresses.into_iter().take(DIALS_MAX) {
            let number = FIRST_LINK_NUMBER + self.dial_count;
            self.dial_count += 1;
            self.links.insert(number, None);
            self.outputs.push(Output::Dial { link: LinkId::Dialed(number), address });
        }
    }

    pub(crate) fn deadline(&self) -> Option<Instant> {
        if self.links.is_empty() { None } else { Some(self.started_at? + ROUND_LIMIT) }
    }

    /// Handles an input. Returns `true` if it concerns a link of this test, and is therefore not for the engine.
    pub(crate) fn handle(&mut self, input: &Input, engine: &Engine<Store>, now: Instant) -> bool {
        if self.deadline().is_some_and(|at| at <= now) {
            self.close_links();
            self.fail_round();
        }
        let Some(number @ FIRST_LINK_NUMBER..) = dialled_link_number(input) else { return false };
        let Some(codec) = self.links.get_mut(&number) else { return true };
        match (input, *codec) {
            (Input::LinkUp { codec: negotiated, .. }, _) => {
                *codec = Some(*negotiated);
                return true;
            }
            (Input::Received { frame, .. }, Some(codec))
                if decode_hello(frame, codec, &engine.config().cluster)
                    .is_ok_and(|hello| hello.node != *engine.id()) =>
            {
                self.passed_since = self.started_at;
                self.close_links();
                return true;
            }
            (Input::Received { .. } | Input::Invalid { .. }, _) => self.outputs.push(close(number)),
            _ => {}
        }
        self.links.remove(&number);
        if self.links.is_empty() {
            self.fail_round();
        }
        true
    }

    fn fail_round(&mut self) {
        self.failed_since = self.started_at;
        self.first_address += DIALS_MAX;
    }

    fn close_links(&mut self) {
        self.outputs.extend(mem::take(&mut self.links).into_keys().map(close));
    }
}

/// Returns `true` if the node is in contact with a seed that it has dialled, or with a hub. Returns `None` if it expects neither.
pub(crate) fn has_uplink(connectivity: Connectivity, engine: &Engine<Store>) -> Option<bool> {
    if connectivity == Connectivity::Alone {
        return None;
    }
    if engine.is_outbound_only() {
        return Some(connectivity == Connectivity::Connected);
    }
    let mut expects_seed = false;
    for address in &engine.configured_seeds() {
        let node = engine.found_at(address);
        if node.is_some_and(|node| running_generation(engine, node).is_some()) {
            return Some(true);
        }
        let member = node.and_then(|node| engine.members().member(node));
        expects_seed |= member.is_none_or(|member| member.status != Status::Left);
    }
    expects_seed.then_some(false)
}

/// Returns the number of the outgoing link that an input concerns.
pub(super) fn dialled_link_number(input: &Input) -> Option<u64> {
    let (Input::LinkUp { link, .. }
    | Input::Received { link, .. }
    | Input::Invalid { link, .. }
    | Input::LinkDown { link, .. }
    | Input::LinkClosed { link, .. }
    | Input::LinkFailed { link, .. }) = input
    else {
        return None;
    };
    match link {
        LinkId::Dialed(number) => Some(*number),
        LinkId::Accepted(_) => None,
    }
}

fn close(number: u64) -> Output {
    // Peers neither count nor log this code as a failure.
    let refusal = CloseReason::new(CloseCode::Idle, "the connection was only a test");
    Output::Close { link: LinkId::Dialed(number), refusal }
}
