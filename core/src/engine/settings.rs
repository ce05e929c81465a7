//! Changes the seeds and the settings of a running engine.

use super::Engine;
use crate::config::{BatchSize, ConfigError, Tuning};
use crate::id::{Address, NodeId};
use crate::state::State;
use crate::time::Instant;
use crate::transport::links::DialTarget;
use alloc::vec::Vec;

impl<S: State> Engine<S> {
    /// Adds a seed and dials it immediately. It is redialled with backoff while it does not lead to an active
    /// member. The address may be this node's own.
    pub fn join(&mut self, address: Address, now: Instant) {
        self.advance_time(now);
        if self.membership.list().active_count() <= 1 {
            self.admission.start_joining();
        }
        // The origin of a joining node's data is not updated, so record the origin before the seed is added.
        self.update_cluster_origin();
        self.seeds.add(address.clone());
        if self.lifecycle.is_running() {
            self.dial(DialTarget::Seed(address), now);
        }
    }

    /// Like [`join`](Self::join), for an operator's request. The node has not belonged to that seed's cluster, so it lacks no data
    /// if the seed does not respond.
    #[doc(hidden)]
    pub fn join_on_request(&mut self, address: Address, now: Instant) {
        let is_new = !self.seeds.contains(&address);
        self.join(address.clone(), now);
        if is_new {
            self.seeds.mark_as_requested(&address);
        }
    }

    /// Returns the node that last responded at a seed address, which may be this node. Returns `None` if no
    /// node has responded yet.
    #[doc(hidden)]
    pub fn found_at(&self, address: &Address) -> Option<&NodeId> {
        self.seeds.last_responder_at(address, &self.config.id)
    }

    /// Returns `true` if no node has responded yet at one of the seeds with which this node started.
    #[doc(hidden)]
    pub fn has_unanswered_seed(&self) -> bool {
        self.seeds.has_unanswered_from_startup()
    }

    /// Returns `true` if the address is one of the seeds.
    #[doc(hidden)]
    pub fn is_seed(&self, address: &Address) -> bool {
        self.seeds.contains(address)
    }

    /// Returns the addresses through which this node would reconnect: its seeds, and the active members if it is
    /// outbound-only or has no seed other than itself.
    #[doc(hidden)]
    pub fn reconnect_addresses(&self) -> Vec<Address> {
        let mut addresses: Vec<Address> = self.seeds.other_addresses().cloned().collect();
        addresses.retain(|address| !self.is_own_address(address));
        if self.dials_only_seeds() || !(self.is_outbound_only() || addresses.is_empty()) {
            return addresses;
        }
        for member in self.members().iter() {
            if member.id != self.config.id
                && member.status.is_active()
                && let Some(address) = &member.address
                && !self.seeds.contains(address)
            {
                addresses.push(address.clone());
            }
        }
        addresses
    }

    /// Returns the seeds other than this node, without the contacts that an earlier generation has saved.
    #[doc(hidden)]
    pub fn configured_seeds(&self) -> Vec<Address> {
        let addresses = self.seeds.configured_addresses();
        addresses.filter(|address| !self.is_own_address(address)).cloned().collect()
    }

    /// Removes a seed.
    pub fn forget_seed(&mut self, address: &Address) {
        self.seeds.remove(address);
    }

    /// Applies new tuning parameters. If they are invalid, nothing is changed.
    pub fn tune(&mut self, tuning: Tuning, now: Instant) -> Result<(), ConfigError> {
        tuning.check()?;
        self.advance_time(now);
        if tuning.limiter != self.config.tuning.limiter {
            self.outboxes.set_limiter(tuning.limiter, now);
        }
        let strategy_before = core::mem::replace(&mut self.config.tuning, tuning).strategy;
        if strategy_before != tuning.strategy {
            self.on_strategy_changed();
        }
        self.round_timer.expire_by(now + tuning.interval_us);
        self.dial_neighbours(now);
        Ok(())
    }

    /// Changes [`batch_size`](crate::EngineConfig::batch_size). Links that are open keep what their handshake announced.
    #[doc(hidden)]
    pub fn set_batch_size(&mut self, size: BatchSize) {
        self.config.batch_size = size;
    }

    /// Enables or disables the events for sent and received messages.
    pub fn set_tracing(&mut self, tracing: bool) {
        self.config.tracing = tracing;
    }
}
