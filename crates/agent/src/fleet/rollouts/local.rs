//! Runs the rollout protocol: supplies the local facts, and performs the resulting actions.
//!
//! The decisions follow each relevant input immediately, so they cannot miss a brief failure.

use super::consumed::ConsumedKeys;
use super::consumers::{ConsumerDeclaration, ConsumerId, Consumers, TooManyConsumers};
use super::counts::RolloutCounter;
use super::marks::{MarkUpdate, RolloutStartMarks};
use super::survey::ReadinessSurvey;
use super::turns::{OLD_FILES_ADVICE, Turns};
use super::view;
use crate::LOG_TARGET;
use crate::fleet::chunks;
use crate::history::recorder::History;
use crate::history::retention::HistoryLimits;
use crate::keys::reserved::{Family, apply_write};
use crate::keys::write::is_active_member;
use crate::services::{ServiceRegistry, evidence};
use rumormill_api::NOT_CHECKED;
use rumormill_api::access::TokenId;
use rumormill_api::rollouts::ConsumerView;
use rumormill_core::store::{Key, Value};
use rumormill_core::{Engine, Event, Generation, Health, Instant, NodeId, Store};
use rumormill_rollout::{
    Action, Connectivity, Eraser, Mark, PREFIX, Retention, RolloutContext, RolloutId, Rollouts, ServiceState,
    Status, lists_peers, running_generation,
};
use std::collections::BTreeSet;
use std::mem;
use tracing::{info, warn};

#[derive(Debug, Default)]
pub(crate) struct LocalRollouts {
    protocol: Rollouts,
    eraser: Eraser,
    pub(crate) counter: RolloutCounter,
    consumers: Consumers,
    pub(crate) turns: Turns,
    start_marks: RolloutStartMarks,
    /// The marks to save. Each service has at most one pending.
    pub(crate) mark_updates: Vec<MarkUpdate>,
    /// Whether the cluster had other nodes when this node last knew any.
    had_peers: Option<bool>,
    /// The keys of the surveys that await a response.
    unanswered_survey_keys: Vec<Key>,
    needs_decision: bool,
    /// The rollouts whose values are staged.
    staged: Vec<StagedRollout>,
    /// Whether `staged` has changed since the driver was last notified.
    pub(crate) has_staged_changed: bool,
    deadline: Option<Instant>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct StagedRollout {
    id: RolloutId,
    key: Key,
}

impl LocalRollouts {
    pub(crate) fn set_start_marks(&mut self, marks: RolloutStartMarks) {
        self.had_peers = self.had_peers.or(marks.has_peers());
        self.start_marks = marks;
        self.needs_decision = true;
    }

    pub(crate) fn connectivity(&self, engine: &Engine<Store>) -> Connectivity {
        Connectivity::of(engine, self.had_peers)
    }

    pub(crate) fn renew_consumer(
        &mut self,
        declaration: ConsumerDeclaration,
        now: Instant,
    ) -> Result<u64, TooManyConsumers> {
        self.needs_decision |= !self.protocol.is_idle();
        let number = self.consumers.renew(declaration, now)?;
        self.forget_ended_rejections();
        Ok(number)
    }

    pub(crate) fn remove_consumer(&mut self, id: &ConsumerId) {
        self.needs_decision = true;
        self.consumers.remove(id);
    }

    pub(crate) fn staged_ids(&self) -> impl Iterator<Item = RolloutId> {
        self.staged.iter().map(|staged| staged.id)
    }

    pub(crate) fn consumer_count(&self) -> usize {
        self.consumers.count()
    }

    /// Returns `true` if `received` is what the node stages for the consumer, and then records the delivery.
    pub(crate) fn confirm_delivery(&mut self, number: u64, received: Option<RolloutId>) -> bool {
        let Some(staged) = self.protocol.staged().find(|staged| staged.consumers.contains(&number)) else {
            return received.is_none();
        };
        if received != Some(staged.plan.id) {
            return false;
        }
        self.consumers.record_delivery(number, staged.plan.id, &staged.plan.key);
        true
    }

    /// Returns the response for a consumer that has last received the value of `received`.
    pub(crate) fn consumer_view(
        &mut self,
        number: u64,
        received: Option<RolloutId>,
        store: &Store,
        now: Instant,
    ) -> ConsumerView {
        let mut view = ConsumerView::default();
        if let Some(received) = received
            && let Some(key) = self.consumers.delivered_key(number, received)
            && let Some(status) = Status::read(store, key)
        {
            view.committed = status.plan.id == received && status.key_has_target();
        }
        if let Some(staged) = self.protocol.staged().find(|staged| staged.consumers.contains(&number)) {
            self.consumers.record_delivery(number, staged.plan.id, &staged.plan.key);
            view.staged = Some(view::staged_value(&staged, now));
        }
        view
    }

    pub(crate) fn on_event(&mut self, event: &Event) {
        self.needs_decision |= match event {
            Event::Changed { key, .. } if Family::SurveyRequest.contains(key) => {
                self.unanswered_survey_keys.push(key.clone());
                true
            }
            Event::Changed { key, .. } if Family::Revocation.contains(key) => true,
            Event::Changed { key, .. } => {
                key.as_str().starts_with(PREFIX) || self.protocol.active_plans().any(|plan| plan.key == *key)
            }
            Event::Service { .. } | Event::Stopped => !self.protocol.is_idle(),
            Event::Member { status, .. } => self.had_peers != Some(true) || status.is_inactive(),
            Event::Round { .. } => true,
            _ => false,
        };
    }

    pub(crate) fn deadline(&self) -> Option<Instant> {
        self.deadline
    }

    pub(crate) fn on_timeout(&mut self, now: Instant) {
        self.needs_decision |= self.deadline.is_some_and(|at| at <= now);
    }

    pub(crate) fn needs_decision(&self) -> bool {
        self.needs_decision
    }

    /// Makes and performs one decision. The events of its writes cause the next one.
    pub(crate) fn decide(
        &mut self,
        engine: &mut Engine<Store>,
        registry: &ServiceRegistry,
        history: Option<&History>,
        revoked_tokens: &BTreeSet<TokenId>,
        free_bytes: u64,
        now: Instant,
    ) {
        self.needs_decision = false;
        self.consumers.expire(now);
        self.record_peers(engine);
        let surveys = mem::take(&mut self.unanswered_survey_keys);
        if engine.sync_status().is_ready && !engine.is_stopped() {
            let context = AgentContext {
                engine,
                revoked_tokens,
                registry,
                consumers: &self.consumers,
                turns: &self.turns,
                start_marks: &self.start_marks,
                now,
            };
            let mut actions = self.protocol.decide(engine.state(), &context, now);
            let responses =
                surveys.iter().filter_map(|key| ReadinessSurvey::respond(key, engine, &context, free_bytes));
            actions.extend(responses.map(Action::Write));
            for action in actions {
                self.perform_action(action, engine, history, now);
            }
            self.erase_output(engine, history, now);
            self.publish_consumed_keys(engine, now);
        } else {
            self.protocol = Rollouts::default();
        }
        self.forget_ended_rejections();
        self.deadline = self.protocol.deadline().into_iter().chain(self.consumers.next_lease_expiry()).min();
        self.publish_staged(engine);
    }

    fn publish_consumed_keys(&self, engine: &mut Engine<Store>, now: Instant) {
        if self.consumers.count() == 0 || !is_active_member(engine) {
            return;
        }
        let mut failing_services = BTreeSet::new();
        for instance in engine.own_instances().filter(|instance| instance.maintenance.is_none()) {
            if instance.service.health != Health::Up && instance.service.reason != NOT_CHECKED {
                failing_services.insert(instance.service.name.clone());
            }
        }
        for service in failing_services {
            if let Some(key) = ConsumedKeys::vacant_key(&service, engine.id(), engine.state())
                && let Some(consumed) = self.consumers.consumed_keys(&service)
            {
                apply_write(consumed.into_write(key), engine, now);
            }
        }
    }

    fn record_peers(&mut self, engine: &Engine<Store>) {
        let Some(has_peers) = lists_peers(engine) else { return };
        if self.had_peers != Some(has_peers) {
            self.had_peers = Some(has_peers);
            self.mark_updates.push(MarkUpdate::HasPeers(has_peers));
        }
    }

    /// Erases all failure output that is due, including the output that other nodes would erase first.
    pub(crate) fn erase_output_now(
        &mut self,
        engine: &mut Engine<Store>,
        history: Option<&History>,
        now: Instant,
    ) {
        self.erase_output(engine, history, now);
        self.eraser.take_turn(now);
        self.erase_output(engine, history, now);
    }

    fn erase_output(&mut self, engine: &mut Engine<Store>, history: Option<&History>, now: Instant) {
        let limits = HistoryLimits::new(history, engine.state());
        let retention =
            Retention { history: limits.retention(), purged_until_us: &|key| limits.purged_until_us(key) };
        for write in self.eraser.decide(&retention, engine.state(), now) {
            apply_write(write, engine, now);
        }
    }

    fn forget_ended_rejections(&mut self) {
        self.consumers.retain_rejections(|id| self.protocol.active_plans().any(|plan| plan.id == id));
    }

    fn perform_action(
        &mut self,
        action: Action,
        engine: &mut Engine<Store>,
        history: Option<&History>,
        now: Instant,
    ) {
        match action {
            Action::SaveMark(id) => self.mark_updates.push(MarkUpdate::Started(id)),
            Action::Write(write) => apply_write(write, engine, now),
            Action::Commit { id, write, token } => {
                info!(target: LOG_TARGET, node = %engine.id(), key = %write.key, rollout = %id, "committing a rollout");
                let Some(history) = history else { return apply_write(write, engine, now) };
                history.set_author_token(Some(token.into()));
                apply_write(write, engine, now);
                history.set_author_token(None);
            }
        }
    }

    fn publish_staged(&mut self, engine: &Engine<Store>) {
        let plans = self.protocol.staged().map(|staged| staged.plan);
        let current: Vec<_> =
            plans.map(|plan| StagedRollout { id: plan.id, key: plan.key.clone() }).collect();
        if self.staged == current {
            return;
        }
        let previous = mem::replace(&mut self.staged, current.clone());
        self.has_staged_changed = true;
        let node = engine.id();
        for StagedRollout { id, key } in previous.iter().filter(|rollout| !current.contains(rollout)) {
            let status = Status::read(engine.state(), key);
            if status.is_none_or(|status| !status.key_has_target()) {
                warn!(target: LOG_TARGET, %node, %key, rollout = %id, "withdrew a staged value; see `rumormill rollout status`");
            }
        }
        for StagedRollout { id, key } in current.iter().filter(|rollout| !previous.contains(rollout)) {
            info!(target: LOG_TARGET, %node, %key, rollout = %id, "staged the value of a rollout");
        }
    }
}

struct AgentContext<'a> {
    engine: &'a Engine<Store>,
    revoked_tokens: &'a BTreeSet<TokenId>,
    registry: &'a ServiceRegistry,
    consumers: &'a Consumers,
    turns: &'a Turns,
    start_marks: &'a RolloutStartMarks,
    now: Instant,
}

impl RolloutContext for AgentContext<'_> {
    fn service_state(&self, service: &str, key: &Key) -> ServiceState {
        let consumers = self.consumers.using_key(service, key);
        let is_applied = consumers.iter().any(|consumer| consumer.applied.is_some());
        let mut checks = evidence::summarize_checks(self.registry, service, self.now);
        let is_without_old_files =
            self.turns.adjust_rollout_checks(&mut checks, is_applied, service, key.as_str(), self.now);
        // Maintenance and a missing instance also fail a rollout, but not because of the files.
        let has_other_cause = evidence::is_in_maintenance(self.registry, service)
            || evidence::lacks_service(self.registry, service);
        if let Some(failed) = &mut checks.failed
            && is_without_old_files
            && !has_other_cause
        {
            failed.output = format!("{OLD_FILES_ADVICE}\n{}", failed.output);
        }
        let health = evidence::require_healthy(self.registry, service).map_err(|error| error.to_string());
        ServiceState { health, checks, consumers }
    }

    fn running_generation(&self, node: &NodeId) -> Option<Generation> {
        running_generation(self.engine, node)
    }

    fn is_revoked(&self, token_id: &str) -> bool {
        token_id.parse().is_ok_and(|id| self.revoked_tokens.contains(&id))
    }

    fn is_complete(&self, key: &Key, value: &Value) -> bool {
        // The plan can overtake its chunks. So can their deletes, from a node that has stopped the rollout.
        chunks::require_chunks(key, value, self.engine.state()).is_ok()
    }

    fn start_mark(&self, id: RolloutId) -> Mark {
        self.start_marks.get(id)
    }
}
