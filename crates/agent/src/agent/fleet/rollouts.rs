//! The methods with which a driver serves the consumers of rollouts, and the queries about rollouts.

use crate::agent::output::Output;
use crate::agent::state::Agent;
use crate::fleet::{
    ConsumerDeclaration, ConsumerId, RolloutCounts, RolloutError, RolloutStartMarks, TooManyConsumers,
    rollout_view, rollout_without_value,
};
use rumormill_api::access::Scope;
use rumormill_api::rollouts::{ConsumerView, RolloutList, RolloutView};
use rumormill_core::Instant;
use rumormill_core::sort::sort_by;
use rumormill_core::store::Key;
use rumormill_rollout::{RolloutId, Status, planned_keys};
use std::cmp::Reverse;
use std::mem;

/// Maximum number of rollouts in a list.
const LISTED_MAX: usize = 100;

impl Agent {
    /// Completes an [`Output::SaveMark`].
    pub fn set_start_marks(&mut self, marks: RolloutStartMarks) {
        self.fleet.rollouts.set_start_marks(marks);
    }

    /// Handles the start of a consumer's request, and returns the consumer's number.
    ///
    /// # Errors
    /// Fails if the node or the token has too many consumers.
    pub fn renew_consumer(
        &mut self,
        declaration: ConsumerDeclaration,
        now: Instant,
    ) -> Result<u64, TooManyConsumers> {
        self.fleet.rollouts.renew_consumer(declaration, now)
    }

    /// Returns `true` if `received` is what the node stages for the consumer. Its request can then wait for a change.
    pub fn confirm_delivery(&mut self, number: u64, received: Option<RolloutId>) -> bool {
        self.fleet.rollouts.confirm_delivery(number, received)
    }

    /// Returns the response for a consumer that has last received the value of `received`.
    pub fn consumer_view(&mut self, number: u64, received: Option<RolloutId>, now: Instant) -> ConsumerView {
        self.fleet.rollouts.consumer_view(number, received, self.engine.state(), now)
    }

    pub fn remove_consumer(&mut self, id: &ConsumerId) {
        self.fleet.rollouts.remove_consumer(id);
    }

    /// Returns the latest rollout of a key.
    ///
    /// # Errors
    /// Fails if the key has no rollout.
    pub fn rollout(&self, key: &Key, now: Instant) -> Result<RolloutView, RolloutError> {
        let status = Status::read(self.engine.state(), key).ok_or(RolloutError::NotFound)?;
        Ok(rollout_view(&status, &self.engine, now))
    }

    /// Returns the latest rollout of each key in `scope`.
    pub fn rollouts(&self, scope: &Scope, now: Instant) -> RolloutList {
        let store = self.engine.state();
        let keys = scope.intersect_prefix("").into_iter().flat_map(|prefix| planned_keys(store, &prefix));
        let mut statuses: Vec<Status> = keys.filter_map(|key| Status::read(store, &key)).collect();
        let rank = |status: &Status| Reverse((status.is_running(), status.plan.id));
        sort_by(&mut statuses, |a, b| rank(a).cmp(&rank(b)));

        let mut list = RolloutList::default();
        list.omitted = statuses.len().saturating_sub(LISTED_MAX) as u64;
        for status in statuses.iter().take(LISTED_MAX) {
            let rollout = rollout_without_value(status, &self.engine, now);
            list.rollouts.push(rollout);
        }
        list
    }

    pub fn rollout_counts(&mut self, now: Instant) -> RolloutCounts {
        self.fleet.rollouts.counter.count(self.engine.state(), now)
    }

    pub fn consumer_count(&self) -> usize {
        self.fleet.rollouts.consumer_count()
    }

    /// Makes the decisions that are due. Returns `true` if there were any.
    pub(in crate::agent) fn decide_rollouts(&mut self, now: Instant) -> bool {
        if !self.fleet.rollouts.needs_decision() {
            return false;
        }
        let free_bytes = self.capacity.free_bytes(self.engine.state());
        self.fleet.rollouts.decide(
            &mut self.engine,
            &self.registry,
            self.history.as_deref(),
            &self.revoked_tokens,
            free_bytes,
            now,
        );
        self.outputs.extend(self.fleet.rollouts.mark_updates.drain(..).map(Output::SaveMark));
        if mem::take(&mut self.fleet.rollouts.has_staged_changed) {
            self.outputs.push_back(Output::StagedChanged(self.fleet.rollouts.staged_ids().collect()));
        }
        true
    }
}
