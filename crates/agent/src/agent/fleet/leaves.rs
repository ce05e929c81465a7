//! The methods with which a driver connects leaves to a hub, and a leaf to its hubs.

use crate::agent::output::Output;
use crate::agent::state::Agent;
use crate::cluster::rebuild::NewerHub;
use crate::fleet::{
    ConnectionId, Heartbeat, HubContext, LeafHub, LeafIdentity, LeafRefusal, SessionId, Uplink, UplinkInput,
    announce_hub, known_hubs, list_leaves, list_records,
};
use crate::incidents::Fault;
use crate::keys::write::is_active_member;
use rumormill_api::access::Scope;
use rumormill_api::leaves::{LeafList, LeafRecords, UplinkView};
use rumormill_core::engine::SyncState;
use rumormill_core::store::Key;
use rumormill_core::{Duration, Instant, Status};
use rumormill_rollout::Connectivity;
use std::collections::BTreeSet;
use std::sync::Arc;

impl Agent {
    /// Lets the node serve leaves. Call this before the first input.
    pub fn become_hub(&mut self) {
        self.fleet.hub = Some(Box::default());
        self.guard.is_hub = true;
    }

    /// Makes the node a leaf with this number of hubs. Call this before the first input. The engine must never have a peer.
    pub fn become_leaf(&mut self, hub_count: usize, seed: u64, now: Instant) {
        self.fleet.uplink = Some(Box::new(Uplink::new(hub_count, seed, &self.engine, now)));
    }

    /// Sets the longest interval between the messages of an idle leaf. Zero selects the default.
    pub fn set_leaf_heartbeat(&mut self, interval: Duration) {
        if let Some(uplink) = &mut self.fleet.uplink {
            uplink.heartbeat = Heartbeat::new(interval);
        }
    }

    /// Decides about a connection whose leaf has proved its identity.
    ///
    /// # Errors
    /// Returns the reason for rejecting the connection.
    pub fn admit_leaf(&mut self, identity: &LeafIdentity, now: Instant) -> Result<(), LeafRefusal> {
        self.require_no_newer_hub(now)?;
        self.fleet.hub.as_mut().ok_or(LeafRefusal::NotAHub)?.admit(identity, &self.engine, now)
    }

    /// Handles the first message of an admitted connection.
    ///
    /// # Errors
    /// Returns the reason for closing the connection.
    pub fn open_leaf_session(
        &mut self,
        identity: LeafIdentity,
        frame: &[u8],
    ) -> Result<SessionId, LeafRefusal> {
        let now = self.input_time.get();
        self.require_no_newer_hub(now)?;
        self.fleet.hub.as_mut().ok_or(LeafRefusal::NotAHub)?.open(identity, frame, &self.engine, now)
    }

    /// Handles a later message. Returns the time for which the driver must not read the next one.
    pub fn handle_leaf_frame(&mut self, session: SessionId, frame: &[u8], now: Instant) -> Duration {
        self.input_time.set(now);
        let context = HubContext {
            engine: &mut self.engine,
            leaf_table: &mut self.fleet.leaf_table,
            history: self.history.as_deref(),
        };
        self.fleet.hub.as_mut().map_or(Duration::ZERO, |hub| hub.handle_frame(session, frame, context, now))
    }

    /// Handles the end of a connection, or its silence for [`SILENCE_MAX`](crate::fleet::leaf_protocol::SILENCE_MAX).
    pub fn close_leaf_session(&mut self, session: SessionId, now: Instant) {
        self.input_time.set(now);
        if let Some(hub) = &mut self.fleet.hub {
            hub.close(session, None, &mut self.engine, now);
        }
    }

    /// Handles an event of a leaf's connection to a hub.
    pub fn handle_uplink(&mut self, connection: ConnectionId, input: UplinkInput, now: Instant) {
        self.input_time.set(now);
        if let Some(uplink) = &mut self.fleet.uplink {
            uplink.handle(connection, input, &mut self.engine, now);
        }
    }

    /// Returns the number of connected leaves, or `None` unless the node is a hub.
    pub fn leaf_count(&self) -> Option<usize> {
        self.fleet.hub.as_deref().map(LeafHub::leaf_count)
    }

    pub fn leaves(&self, after: &str) -> LeafList {
        list_leaves(after, &self.engine, &self.fleet.leaf_table)
    }

    pub fn leaf_records(&self, after: &str) -> LeafRecords {
        list_records(after, self.engine.state())
    }

    /// Returns `None` unless the node is a leaf.
    pub fn uplink_view(&self) -> Option<UplinkView> {
        self.fleet.uplink.as_deref().map(Uplink::view)
    }

    /// Returns the keys that a leaf has, or `None` if the node is no leaf or has not copied them yet.
    pub fn mirrored_scope(&self) -> Option<&Scope> {
        Some(&self.fleet.uplink.as_ref()?.grant()?.scope)
    }

    /// Returns the granted keys that a leaf does not receive because of their kind. A changed set is another pointer than the caller's copy.
    pub fn omitted_keys(&self) -> Option<&Arc<BTreeSet<Key>>> {
        Some(self.fleet.uplink.as_ref()?.omitted_keys())
    }

    /// Does the work that is due, and returns its next output. The engine may then have new outputs too.
    pub(in crate::agent) fn poll_leaves(&mut self, now: Instant) -> Option<Output> {
        if let Some(hub) = &mut self.fleet.hub {
            hub.notify(now);
            hub.wake_waiting_leaves(&self.engine, &self.fleet.leaf_table, now);
            return hub.outputs.pop_front().map(Output::Hub);
        }
        let uplink = self.fleet.uplink.as_mut()?;
        uplink.advance(&mut self.engine, now);
        uplink.outputs.pop_front().map(Output::Uplink)
    }

    pub(in crate::agent) fn on_round_for_leaves(&mut self, now: Instant) {
        if let Some(uplink) = &self.fleet.uplink {
            let unix_now = self.engine.state().unix(now);
            self.incidents.on_fault(
                self.engine.id(),
                Fault::Uplink,
                uplink.fault(now),
                self.engine.members(),
                unix_now,
            );
            return;
        }
        let is_synced =
            self.engine.sync_status().state == SyncState::Synced && is_active_member(&self.engine);
        if is_synced {
            announce_hub(self.fleet.hub.is_some(), &mut self.engine, now);
        }
        let Some(hub) = &mut self.fleet.hub else { return };
        match self.guard.newer_hub(now) {
            NewerHub::Absent => {}
            NewerHub::Reached => return hub.disconnect_all(LeafRefusal::Superseded, &mut self.engine, now),
            // A settled hub would turn back the leaves that have the newer side's values.
            NewerHub::Lost => return hub.set_settled(false, now),
        }
        let mut diallable = self.engine.members().iter().filter(|member| member.address.is_some());
        let lacks_member = diallable.any(|member| matches!(member.status, Status::Suspect | Status::Down));
        // A leaf has each of its values from a hub, which a restarted node may not list.
        let lacks_hub = known_hubs(self.engine.state()).any(|node| !self.engine.members().is_active(&node));
        let is_cut_off = self.fleet.rollouts.connectivity(&self.engine) == Connectivity::CutOff;
        hub.set_settled(is_synced && !lacks_member && !lacks_hub && !is_cut_off, now);
    }

    /// Leaves must move to the hubs of a rebuilt cluster. Without such a hub, old data is better for them than none.
    fn require_no_newer_hub(&self, now: Instant) -> Result<(), LeafRefusal> {
        if self.guard.newer_hub(now) == NewerHub::Reached { Err(LeafRefusal::Superseded) } else { Ok(()) }
    }
}
