//! The effects of holds, discards and refusals on the other features of the agent.

use super::state::Agent;
use crate::cluster::identity::Refusal;
use crate::cluster::lineage::lineage;
use crate::cluster::rebuild::{DeliberateJoin, OldDataCopy};
use crate::history::purge::carry_over_purge_marks;
use crate::incidents::Fault;
use crate::tokens::carry_over_revocations;
use rumormill_api::held::{Decision, HeldView, ReplacedValues};
use rumormill_api::restores::Lineage;
use rumormill_core::{Address, Instant, Store};

impl Agent {
    /// Joins the cluster of these seeds at an operator's request. `is_merge` permits a cluster that has other data.
    pub fn join(&mut self, seeds: Vec<Address>, is_merge: bool, now: Instant) {
        self.guard.deliberate_join = Some(DeliberateJoin::new(seeds.clone(), is_merge, now));
        for seed in seeds {
            self.engine_mut(now).join_on_request(seed, now);
        }
    }

    /// Withdraws the permissions of the latest [`join`](Self::join). Its seeds are still dialled.
    pub fn end_join(&mut self) {
        self.guard.deliberate_join = None;
    }

    /// Returns the refusal that has ended the latest [`join`](Self::join), if that was a join of these seeds.
    pub fn join_refusal(&self, seeds: &[Address]) -> Option<&Refusal> {
        self.guard.deliberate_join.as_ref()?.refusal_at(seeds)
    }

    pub fn cluster_lineage(&mut self) -> Lineage {
        // The first write establishes the identity.
        self.guard.identity.refresh(&mut self.engine);
        lineage(self.guard.identity.get(), self.engine.state())
    }

    pub fn held_view(&self) -> HeldView {
        let mut view = self.guard.view(self.engine.state());
        view.has_copy_in_memory = self.old_data.latest().is_some();
        view
    }

    /// Returns one page of the registers whose values a merge has replaced.
    pub fn replaced_values(&self, after: &str) -> ReplacedValues {
        self.guard.replaced_values(after, self.engine.state())
    }

    /// Returns this node's data from before its latest discard or merge, if it is not in a file.
    pub fn old_data_copy(&self) -> Option<OldDataCopy> {
        self.old_data.latest().cloned()
    }

    pub(crate) fn update_hold_incidents(&mut self, now: Instant) {
        let view = self.guard.view(self.engine.state());
        self.incidents.on_holds(
            self.engine.id(),
            &view,
            self.engine.members(),
            self.engine.state().unix(now),
        );
    }

    pub(super) fn update_refusal_incident(&mut self, now: Instant) {
        let reason = self.guard.refusal(now).map(Refusal::to_string);
        self.record_fault(Fault::Refusal, reason.as_deref(), now);
    }

    pub(super) fn on_store_replaced(&mut self, previous: Store, now: Instant) {
        if let Some(history) = &self.history {
            history.on_store_replaced(self.engine.state());
        }
        // Discarded data may still withdraw access, but never grant it.
        carry_over_revocations(&previous, &mut self.engine, now);
        self.fleet.on_store_replaced(&previous, &mut self.engine, now);
        carry_over_purge_marks(&previous, &mut self.engine, now);
        self.old_data.keep(previous, Decision::Discard, self.engine.state().unix(now));
    }
}
