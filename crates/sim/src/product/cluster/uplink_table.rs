//! The open connections between leaves and their hubs.

use bytes::Bytes;
use rumormill_agent::fleet::leaf_protocol::SILENCE_MAX;
use rumormill_agent::fleet::{ConnectionId, LeafIdentity, SessionId};
use rumormill_core::Instant;
use std::collections::{BTreeMap, VecDeque};

#[derive(Default)]
pub(crate) struct Uplinks {
    pub(super) connections: BTreeMap<u64, Uplink>,
    pub(super) last_number: u64,
}

pub(super) struct Uplink {
    pub(super) leaf: usize,
    pub(super) hub: usize,
    pub(super) id: ConnectionId,
    pub(super) identity: LeafIdentity,
    pub(super) leaf_end: LeafEnd,
    pub(super) hub_end: HubEnd,
    pub(super) to_hub: VecDeque<(Instant, Segment)>,
    pub(super) to_leaf: VecDeque<(Instant, Segment)>,
    /// The time of the latest message that the hub has read.
    pub(super) read_at: Instant,
    pub(super) paused_until: Instant,
    /// The time of the queued event.
    pub(super) timer_at: Option<Instant>,
}

#[derive(Clone, Copy, PartialEq)]
pub(super) enum LeafEnd {
    Dialling { deadline: Instant },
    Open,
    Closed,
}

#[derive(Clone, Copy, PartialEq)]
pub(super) enum HubEnd {
    Admitted,
    Session(SessionId),
    Closed,
}

pub(super) enum Segment {
    Open,
    Message(Bytes),
    Close(String),
}

impl Uplinks {
    /// Returns the hubs that have a session of this leaf.
    pub(crate) fn hubs_serving(&self, identity: &LeafIdentity) -> Vec<usize> {
        let own = self.connections.values().filter(|uplink| uplink.identity == *identity);
        own.filter(|uplink| matches!(uplink.hub_end, HubEnd::Session(_))).map(|uplink| uplink.hub).collect()
    }

    pub(super) fn find(&self, is_match: impl Fn(&Uplink) -> bool) -> Option<u64> {
        self.connections.iter().find(|(_, uplink)| is_match(uplink)).map(|(number, _)| *number)
    }

    pub(super) fn get(&mut self, number: u64) -> &mut Uplink {
        self.connections.get_mut(&number).expect("only its own event removes a connection")
    }
}

impl Uplink {
    pub(super) fn deadline(&self) -> Option<Instant> {
        let dial_deadline = match self.leaf_end {
            LeafEnd::Dialling { deadline } => Some(deadline),
            _ => None,
        };
        let silence_deadline = (self.hub_end != HubEnd::Closed).then_some(self.read_at + SILENCE_MAX);
        let next_read = self.to_hub.front().map(|(at, _)| self.paused_until.max(*at));
        let next_arrival = self.to_leaf.front().map(|(at, _)| *at);
        [dial_deadline, silence_deadline, next_read, next_arrival].into_iter().flatten().min()
    }
}
