//! Decides a node's next actions for all plans in its replica.

use crate::attempt::{Attempt, AttemptStep};
use crate::context::RolloutContext;
use crate::index::changed_plans;
use crate::plan::{Cause, Circumstance, Failure, Plan, Report, RolloutId, Starter};
use crate::registers::{PlanRecord, Write, closing_write, write_report};
use crate::status::{Stage, Status};
use crate::timer::{is_timer_missing, time_left};
use alloc::string::String;
use alloc::vec::Vec;
use rumormill_core::hash::part;
use rumormill_core::id::NodeId;
use rumormill_core::service_name;
use rumormill_core::sort::sort_by;
use rumormill_core::store::{ChangeCursor, Store, Value};
use rumormill_core::time::{Duration, Instant};

/// The time between two turns to commit or close a plan. It allows a broadcast and a round of repair.
const TURN: Duration = Duration::from_secs(2);

/// The turns of nodes that do not participate are spread over this time.
const BYSTANDER_SPREAD: Duration = Duration::from_secs(10);

/// An action that the driver must perform.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Action {
    /// Save a start mark. [`RolloutContext::start_mark`] reports the result.
    SaveMark(RolloutId),
    /// Write a reserved register.
    Write(Write),
    /// Write the new value to its key.
    Commit {
        /// The rollout.
        id: RolloutId,
        /// The write.
        write: Write,
        /// The name of the access token that started the rollout. May be empty.
        token: String,
    },
}

/// An uncommitted value that local consumers must use.
#[derive(Debug, Clone, Copy)]
pub struct Staged<'a> {
    /// The plan.
    pub plan: &'a Plan,
    /// The value.
    pub value: &'a Value,
    /// The numbers of the consumers.
    pub consumers: &'a [u64],
    /// The deadline on this node.
    pub expires_at: Instant,
}

/// One node's part in all rollouts. It does not survive a restart.
#[derive(Debug, Clone, Default)]
pub struct Rollouts {
    plan_changes: ChangeCursor,
    /// The plans that can still require an action.
    active: Vec<ActiveRollout>,
    has_decided: bool,
}

/// Whether other rollouts need the local service. A check could not tell which of two values had broken it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ServiceAvailability {
    Free,
    Occupied,
    /// An earlier rollout has yet to try its value here. It has precedence, so that two rollouts never wait for each
    /// other's machines.
    Reserved,
}

#[derive(Debug, Clone)]
struct ActiveRollout {
    record: PlanRecord,
    /// Whether the register contains a value, possibly of a plan that has lost against this one.
    needs_closing: bool,
    /// The new value. It stays staged if the closed plan arrives before the commit.
    staged_value: Option<Value>,
    expires_at: Instant,
    has_reached_live_stage: bool,
    /// Whether this node has written the commit.
    has_committed: bool,
    attempt: Attempt,
    /// A failure that this node has noticed. It is final, even if the key returns to its stable value.
    failure: Option<Failure>,
    /// When this node commits or closes the plan, unless another node has done so.
    commit_or_close_at: Option<Instant>,
}

impl Rollouts {
    /// Returns the next actions. The driver performs them, and repeats the call until there are none.
    ///
    /// Call this only while the node is a ready member:
    /// - after a key under [`PREFIX`](super::PREFIX) has changed;
    /// - in each round, because a concurrent plan can arrive without an event;
    /// - at the [deadline](Self::deadline);
    /// - unless the node [is idle](Self::is_idle), after a change of a planned key, a health, a mark, a consumer
    ///   or the revocations.
    pub fn decide(&mut self, store: &Store, context: &dyn RolloutContext, now: Instant) -> Vec<Action> {
        self.read_plans(store, now);
        sort_by(&mut self.active, |a, b| a.record.plan.id.cmp(&b.record.plan.id));
        let mut actions = Vec::new();
        for index in 0..self.active.len() {
            let availability = self.service_availability(&self.active[index].record.plan);
            let active = &mut self.active[index];
            active.update_deadline(!self.has_decided, store, now);
            active.decide(availability, &mut actions, store, context, now);
        }
        self.has_decided = true;
        self.active.retain(|active| {
            active.needs_closing || active.commit_or_close_at.is_some() || active.attempt.occupies_service()
        });
        actions
    }

    /// Returns the staged values as of the last decision, at most one for each service.
    pub fn staged(&self) -> impl Iterator<Item = Staged<'_>> {
        self.active.iter().filter_map(|active| {
            Some(Staged {
                plan: &active.record.plan,
                value: active.staged_value.as_ref()?,
                consumers: active.attempt.staged_consumer_ids()?,
                expires_at: active.expires_at,
            })
        })
    }

    /// Returns the plans that can still require an action.
    pub fn active_plans(&self) -> impl Iterator<Item = &Plan> {
        self.active.iter().map(|active| &active.record.plan)
    }

    /// Returns `true` if only a new plan can require an action.
    pub fn is_idle(&self) -> bool {
        self.active.is_empty()
    }

    /// Returns the latest time for the next decision.
    pub fn deadline(&self) -> Option<Instant> {
        self.active.iter().map(ActiveRollout::deadline).min()
    }

    fn service_availability(&self, plan: &Plan) -> ServiceAvailability {
        let mut availability = ServiceAvailability::Free;
        for other in &self.active {
            let other_plan = &other.record.plan;
            if other_plan.id == plan.id || !service_name::is_same(&other_plan.service, &plan.service) {
                continue;
            }
            let is_waiting = other.has_reached_live_stage && matches!(other.attempt, Attempt::NotStarted);
            if is_waiting && other_plan.id < plan.id {
                return ServiceAvailability::Reserved;
            }
            if other.attempt.occupies_service() {
                availability = ServiceAvailability::Occupied;
            }
        }
        availability
    }

    pub(crate) fn read_plans(&mut self, store: &Store, now: Instant) {
        for key in changed_plans(&mut self.plan_changes, store).iter() {
            let position = self.active.iter().position(|active| active.record.plan.key == *key);
            let previous = position.map(|position| self.active.remove(position));
            let records = PlanRecord::read_all(store, key);
            let needs_closing = records.iter().any(|record| record.staged_value.is_some());
            let Some(record) = PlanRecord::winning_record(records) else { continue };
            match previous {
                Some(previous) if previous.record.plan.id == record.plan.id => {
                    self.active.push(ActiveRollout { record, needs_closing, ..previous });
                }
                _ if needs_closing => self.active.push(ActiveRollout::new(record, &store.writer().node, now)),
                _ => {}
            }
        }
    }
}

impl ActiveRollout {
    fn new(record: PlanRecord, node: &NodeId, now: Instant) -> Self {
        let participates = record.plan.participants().any(|participant| participant == node);
        Self {
            needs_closing: true,
            staged_value: record.staged_value.clone(),
            expires_at: now + record.plan.deadline,
            has_reached_live_stage: false,
            has_committed: false,
            attempt: if participates { Attempt::NotStarted } else { Attempt::Ended },
            failure: None,
            commit_or_close_at: None,
            record,
        }
    }

    fn update_deadline(&mut self, predates_process: bool, store: &Store, now: Instant) {
        let plan = &self.record.plan;
        let remaining = match time_left(store, plan, now) {
            Some(remaining) => remaining,
            // Without a timer, only the wall clock shows how much time passed before a restart.
            None if predates_process => plan.deadline_at().since(store.unix(now)),
            None => return,
        };
        self.expires_at = self.expires_at.min(now + remaining);
    }

    fn decide(
        &mut self,
        availability: ServiceAvailability,
        actions: &mut Vec<Action>,
        store: &Store,
        context: &dyn RolloutContext,
        now: Instant,
    ) {
        let node = &store.writer().node;
        let unix = store.unix(now);
        let status = self.local_status(availability, store, context, now);
        let plan = &status.plan;
        match status.stage() {
            Stage::Live => {
                let value = self.staged_value.as_ref();
                let may_start = || {
                    let is_free = availability == ServiceAvailability::Free;
                    is_free
                        && may_proceed(&status, store, context)
                        && value.is_none_or(|value| context.is_complete(&plan.key, value))
                };
                if let Some(step) = self.attempt.advance(node, &status, may_start, context, now) {
                    actions.push(self.action_for(step, node, unix));
                    return;
                }
            }
            Stage::AwaitingBase => {}
            Stage::Committed if status.current == Some(plan.base) && now < self.expires_at => {}
            Stage::Committed | Stage::Stopped(_) => self.attempt = Attempt::Ended,
        }

        let can_commit = self.can_commit(&status, store, context);
        let can_close = self.needs_closing && !status.is_running();
        if !can_commit && !can_close {
            self.commit_or_close_at = None;
            return;
        }
        if now < *self.commit_or_close_at.get_or_insert_with(|| now + commit_or_close_delay(plan, node)) {
            return;
        }
        let mut outcome = status.outcome(unix);
        if can_commit && let Some(value) = self.staged_value.clone() {
            let write = Write { key: plan.key.clone(), value, ttl: None, stamp: Some(plan.id.stamp) };
            actions.push(Action::Commit { id: plan.id, write, token: plan.token.clone() });
            outcome.committed_at.get_or_insert(unix);
            self.has_committed = true;
        }
        if self.needs_closing {
            actions.extend(closing_write(plan, outcome, self.staged_value.as_ref()).map(Action::Write));
        }
        self.needs_closing = false;
        self.commit_or_close_at = None;
    }

    fn can_commit(&self, status: &Status, store: &Store, context: &dyn RolloutContext) -> bool {
        let Some(value) = &self.staged_value else { return false };
        let is_due = match status.stage() {
            _ if self.has_committed => false,
            Stage::Live => {
                // A participant that was cut off during its soak has all passes, but none of the later failures.
                // Leaving the decision to the first one costs no progress, because all of them must be running.
                let is_first = status.plan.participants().next() == Some(&store.writer().node);
                is_first && status.first_pending().is_none() && may_proceed(status, store, context)
            }
            // The closed plan has arrived without the commit, which may have been lost together with its writer.
            Stage::Committed => status.current == Some(status.plan.base),
            Stage::AwaitingBase | Stage::Stopped(_) => false,
        };
        is_due && context.is_complete(&status.plan.key, value)
    }

    /// Returns the status in the replica, together with the failures that depend on this node's memory and clock.
    fn local_status(
        &mut self,
        availability: ServiceAvailability,
        store: &Store,
        context: &dyn RolloutContext,
        now: Instant,
    ) -> Status {
        let mut status = Status::new(store, self.record.clone());
        let unix = store.unix(now);
        let failure = match status.stage() {
            Stage::Committed => return status,
            Stage::Stopped(_) => status.outcome(unix).failure,
            Stage::AwaitingBase if self.has_reached_live_stage => {
                Some(Failure::new(Cause::Write, None, "", unix))
            }
            _ if now >= self.expires_at => Some(deadline_failure(&status, store, context, unix)),
            _ if is_starter_revoked(&status.plan, context) => {
                Some(Failure::from_circumstance(Circumstance::TokenRevoked, None, unix))
            }
            _ if availability == ServiceAvailability::Reserved && self.attempt.occupies_service() => {
                // No other node may know of the conflict, so this node does not wait for its turn.
                self.commit_or_close_at = Some(now);
                Some(Failure::from_circumstance(Circumstance::ConcurrentRollout, None, unix))
            }
            _ => None,
        };
        self.has_reached_live_stage |= status.stage() == Stage::Live;
        self.failure = self.failure.take().or(failure);
        if self.record.outcome.failure.is_none() {
            status.failure.clone_from(&self.failure);
        }
        status
    }

    fn action_for(&mut self, step: AttemptStep, node: &NodeId, unix: Instant) -> Action {
        let report = match step {
            AttemptStep::SaveMark => return Action::SaveMark(self.record.plan.id),
            AttemptStep::Start => Report::Started,
            AttemptStep::Pass => Report::Passed,
            AttemptStep::Fail { cause, output } => {
                let failure = Failure::new(cause, Some(node), &output, unix);
                self.failure = Some(failure.clone());
                self.attempt = Attempt::Ended;
                Report::Failed(failure)
            }
        };
        Action::Write(write_report(&self.record.plan, node, &report))
    }

    fn deadline(&self) -> Instant {
        match self.commit_or_close_at {
            Some(turn_at) if self.attempt.occupies_service() => turn_at.min(self.expires_at),
            Some(turn_at) => turn_at,
            None => self.expires_at,
        }
    }
}

/// Returns `true` if the value may reach more machines: the deadline is known, and all machines that have the value
/// still run.
///
/// A lost participant does not fail the rollout, because this node may be the one that is cut off.
fn may_proceed(status: &Status, store: &Store, context: &dyn RolloutContext) -> bool {
    !is_timer_missing(store, &status.plan) && first_lost_participant(status, store, context).is_none()
}

fn first_lost_participant<'a>(
    status: &'a Status,
    store: &Store,
    context: &dyn RolloutContext,
) -> Option<&'a NodeId> {
    status.plan.participants().find(|node| status.has_lost(node, context.running_generation(node), store))
}

fn deadline_failure(status: &Status, store: &Store, context: &dyn RolloutContext, unix: Instant) -> Failure {
    match first_lost_participant(status, store, context) {
        Some(node) => Failure::from_circumstance(Circumstance::ParticipantLost, Some(node), unix),
        None => Failure::new(Cause::Deadline, status.first_pending(), "", unix),
    }
}

fn is_starter_revoked(plan: &Plan, context: &dyn RolloutContext) -> bool {
    matches!(&plan.options.starter, Starter::Token(id) if context.is_revoked(id))
}

/// Returns how long a node waits before it closes a plan or repeats a commit.
///
/// Duplicates are safe, but every node would store and broadcast each of them. The first participant therefore acts
/// immediately, and each later turn has twice as many participants as the previous one.
fn commit_or_close_delay(plan: &Plan, node: &NodeId) -> Duration {
    let delay_of = |position: usize| TURN * u64::from(usize::BITS - position.leading_zeros());
    match plan.participants().position(|participant| participant == node) {
        Some(position) => delay_of(position),
        None => {
            let offset_us = part(node.as_str(), &[plan.id.stamp.0]) % BYSTANDER_SPREAD.as_micros();
            delay_of(plan.participants().count()) + Duration::from_micros(offset_us)
        }
    }
}
