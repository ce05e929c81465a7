//! Follows the rollouts of a run, and checks the guarantees that must hold at all times.

use super::support::{CONFIG, key, node_id};
use crate::checkers::rollouts::deadline::RolloutDeadlineChecker;
use crate::checkers::rollouts::live_participants::LiveParticipantsChecker;
use crate::checkers::rollouts::record_checker::RecordChecker;
use crate::checkers::rollouts::single_attempt::SingleAttemptChecker;
use crate::checkers::rollouts::soak::{Gate, SoakChecker};
use crate::machine::{MachineEvent, MachineRecord};
use crate::scenario::PPM;
use rumormill_agent::Agent;
use rumormill_core::store::Value;
use rumormill_core::{Duration, Instant, NodeId, Store, Writer};
use rumormill_rollout::{Plan, RolloutId, Starter, Status, ValueVersion};
use std::collections::{BTreeMap, BTreeSet};

pub(crate) struct Rollout {
    pub(crate) plan: Plan,
    pub(crate) value: Value,
    pub(crate) started_at: Instant,
    pub(crate) is_committed: bool,
    /// The processes on which a request has aborted the rollout.
    aborted_on: BTreeSet<Writer>,
    /// The timestamps of the values that clients wrote on a node that had the plan.
    overriding_stamps_us: BTreeSet<u64>,
}

pub(crate) struct RolloutObserver {
    pub(crate) rollouts: BTreeMap<RolloutId, Rollout>,
    checkers: [Box<dyn RecordChecker>; 5],
}

impl RolloutObserver {
    pub(crate) fn new(command_duration: Duration) -> Self {
        Self {
            rollouts: BTreeMap::new(),
            checkers: [
                Box::new(SoakChecker::new(Gate::Wave)),
                Box::new(SoakChecker::new(Gate::Commit)),
                Box::new(RolloutDeadlineChecker::new(command_duration, PPM)),
                Box::new(SingleAttemptChecker::default()),
                Box::new(LiveParticipantsChecker::default()),
            ],
        }
    }

    pub(crate) fn check_record(&mut self, record: &MachineRecord) {
        let name = node_id(record.node as usize);
        for checker in &mut self.checkers {
            assert_eq!(checker.on_record(record, &name), Ok(()));
        }
    }

    /// Returns the start or the first commit of a rollout, if the node's latest writes contain one.
    pub(crate) fn observe_writes(&mut self, agent: &Agent, now: Instant) -> Option<MachineEvent> {
        let store = agent.engine().state();
        let Status { plan, value, current, .. } = Status::read(store, &key(CONFIG))?;
        let Some(rollout) = self.rollouts.get_mut(&plan.id) else {
            // A node closes a plan at once if its token was revoked during the request.
            let value = value?;
            let rollout = Rollout {
                plan: plan.clone(),
                value: value.clone(),
                started_at: now,
                is_committed: false,
                aborted_on: BTreeSet::new(),
                overriding_stamps_us: BTreeSet::new(),
            };
            self.rollouts.insert(plan.id, rollout);
            return Some(MachineEvent::Planned { plan: Box::new(plan), value, known: None });
        };
        if rollout.is_committed || current != Some(rollout.plan.target) {
            return None;
        }
        rollout.is_committed = true;
        rollout.check_may_continue("committed", agent);
        let running_members = running_members(agent);
        Some(MachineEvent::Committed { id: plan.id, write_id: None, superseded: Vec::new(), running_members })
    }

    /// Checks that a node may send the value of a rollout to a consumer.
    pub(crate) fn observe_delivery(&self, id: RolloutId, agent: &Agent) -> MachineEvent {
        let rollout = &self.rollouts[&id];
        rollout.check_may_continue("served", agent);
        let current = ValueVersion::current(agent.engine().state(), &rollout.plan.key);
        assert_eq!(current, Some(rollout.plan.base), "G5: {id} was still served after its key had changed");
        MachineEvent::Served { id, current }
    }

    /// Records that a client has set the consumers' key.
    pub(crate) fn observe_override(&mut self, store: &Store) {
        if let Some(Status { plan, current: Some(current), .. }) = Status::read(store, &key(CONFIG))
            && let Some(rollout) = self.rollouts.get_mut(&plan.id)
        {
            rollout.overriding_stamps_us.insert(current.stamp.0);
        }
    }

    pub(crate) fn observe_abort(&mut self, id: RolloutId, store: &Store) {
        let rollout = self.rollouts.get_mut(&id).expect("a running rollout was planned");
        rollout.aborted_on.insert(store.writer().clone());
    }

    /// Checks that no commit hides a value that was written with knowledge of its plan. This needs correct clocks.
    pub(crate) fn check_overrides(&self, store: &Store) {
        let key = key(CONFIG);
        let current = ValueVersion::current(store, &key);
        let Some(rollout) = self.rollouts.values().find(|rollout| Some(rollout.plan.target) == current)
        else {
            return;
        };
        let (writes, winner) = store.register_writes(&key);
        for loser in writes.iter().filter(|write| Some(write.id) != winner && write.value.is_some()) {
            assert!(
                !rollout.overriding_stamps_us.contains(&loser.stamp_us),
                "G5: a commit won over {loser:?}"
            );
        }
    }
}

impl Rollout {
    fn check_may_continue(&self, verb: &str, agent: &Agent) {
        let writer = agent.engine().state().writer();
        let node = &writer.node;
        let id = self.plan.id;
        assert!(!self.aborted_on.contains(writer), "{node} {verb} {id} after it had reported its abort");
        if let Starter::Token(token) = &self.plan.options.starter {
            let token = token.parse().expect("a token ID");
            assert!(!agent.revoked_tokens().contains(&token), "{node} {verb} {id} under a revoked token");
        }
    }
}

/// Returns the members that a node lists as neither down nor left.
pub(crate) fn running_members(agent: &Agent) -> Vec<NodeId> {
    let running = agent.engine().members().iter().filter(|member| !member.status.is_inactive());
    running.map(|member| member.id.clone()).collect()
}
