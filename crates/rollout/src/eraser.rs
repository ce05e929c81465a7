//! Decides when a node erases a failed rollout's value and output, which can be secret.
//!
//! Only the latest rollout of a key keeps them, until a purge covers it or the retention ends. Every node checks
//! its own replica against this rule, so the order in which plans, reports and purges arrive does not matter.

use crate::index::PlanIndex;
use crate::plan::RolloutId;
use crate::purge::{erase_losing_plans, erase_plan_output, erase_reports, is_purged};
use crate::registers::{PlanRecord, Write};
use crate::undo::INCIDENT_SPAN;
use alloc::vec::Vec;
use rumormill_core::hash::part;
use rumormill_core::ordered::Map;
use rumormill_core::store::{Key, Store};
use rumormill_core::time::{Duration, Instant};

/// How long a node leaves a register to its writer. Duplicate writes are safe, but every node would store all of them.
/// The delay also allows for a report that arrives before its plan.
const WRITER_TURN: Duration = Duration::from_secs(5);

/// The turns of the other nodes are spread over this time.
const TURN_SPREAD: Duration = Duration::from_secs(10);

/// The limits that a node's history places on failure output.
#[expect(missing_debug_implementations, reason = "it contains a closure")]
pub struct Retention<'a> {
    /// How long the history keeps a value. Zero if the history is disabled.
    pub history: Duration,
    /// Returns the latest purge mark of a key, or 0 if it has none. The marks must be stored in reserved keys.
    pub purged_until_us: &'a dyn Fn(&Key) -> u64,
}

/// One node's part in erasing the output of all rollouts.
#[derive(Debug, Clone, Default)]
pub struct Eraser {
    index: PlanIndex,
    /// The rollouts that have anything left to erase.
    schedules: Map<RolloutId, Schedule>,
    /// The earliest time in `schedules`.
    next_due_at: Option<Instant>,
}

#[derive(Debug, Clone, Copy, Default)]
struct Schedule {
    /// When the retention of the output ends. Later evaluations cannot postpone it.
    expires_at: Option<Instant>,
    /// When this node erases the registers that other nodes have written.
    turn_at: Option<Instant>,
}

impl Schedule {
    fn due_at(&self) -> Option<Instant> {
        self.turn_at.or(self.expires_at)
    }
}

impl Eraser {
    /// Returns the writes that are due. Call this in each round while the node is ready.
    pub fn decide(&mut self, retention: &Retention<'_>, store: &Store, now: Instant) -> Vec<Write> {
        let mut changes = self.index.update(store);
        let is_due = |at: Option<Instant>| at.is_some_and(|at| at <= now);
        if changes.has_other_keys || is_due(self.next_due_at) {
            for (id, schedule) in self.schedules.iter() {
                if changes.has_other_keys || is_due(schedule.due_at()) {
                    changes.rollouts.insert(*id);
                }
            }
        }
        let mut writes = Vec::new();
        for id in changes.rollouts.iter() {
            writes.extend(self.decide_rollout(*id, retention, store, now));
        }
        if !changes.rollouts.is_empty() {
            self.next_due_at = self.schedules.values().filter_map(Schedule::due_at).min();
        }
        writes
    }

    /// Makes the next decision erase the registers that the last one left to other nodes.
    pub fn take_turn(&mut self, now: Instant) {
        for turn_at in self.schedules.values_mut().filter_map(|schedule| schedule.turn_at.as_mut()) {
            *turn_at = now;
            self.next_due_at = Some(now);
        }
    }

    fn decide_rollout(
        &mut self,
        id: RolloutId,
        retention: &Retention<'_>,
        store: &Store,
        now: Instant,
    ) -> Vec<Write> {
        let mut schedule = self.schedules.remove(&id).unwrap_or_default();
        let mut writes = self.required_writes(id, &mut schedule, retention, store, now);
        if writes.is_empty() {
            schedule.turn_at = None;
        } else if now < *schedule.turn_at.get_or_insert_with(|| now + turn_delay(id, store)) {
            writes.retain(|write| has_own_write(&write.key, store));
        }
        if schedule.due_at().is_some() {
            self.schedules.insert(id, schedule);
        }
        writes
    }

    /// Returns the writes that some node must make now, and updates the expiry of the output.
    fn required_writes(
        &self,
        id: RolloutId,
        schedule: &mut Schedule,
        retention: &Retention<'_>,
        store: &Store,
        now: Instant,
    ) -> Vec<Write> {
        let records = self.index.key(id).map(|key| PlanRecord::read_all(store, key)).unwrap_or_default();
        if let Some(write) = erase_losing_plans(&records) {
            // This write causes another decision, which then sees only the output of the winner.
            return Vec::from([write]);
        }
        let mut erasures = erase_reports(id, store, now);
        erasures.extend(erase_plan_output(&records));
        let Some(failed_at) = erasures.iter().map(|erasure| erasure.failed_at).min() else {
            schedule.expires_at = None;
            return Vec::new();
        };
        let age = store.unix(now).since(failed_at);
        let mut expires_at = now + retention.history.max(INCIDENT_SPAN) - age;
        expires_at = expires_at.min(schedule.expires_at.unwrap_or(expires_at));
        schedule.expires_at = Some(expires_at);

        let is_latest = !records.is_empty();
        let mut plans = records.iter().map(|record| &record.plan).filter(|plan| plan.id == id);
        let is_covered = plans.any(|plan| is_purged(plan, (retention.purged_until_us)(&plan.key)));
        if is_latest && !is_covered && now < expires_at {
            return Vec::new();
        }
        erasures.into_iter().map(|erasure| erasure.write).collect()
    }
}

fn has_own_write(register: &Key, store: &Store) -> bool {
    let (writes, _) = store.register_writes(register);
    writes.iter().any(|write| write.writer.node == store.writer().node)
}

fn turn_delay(id: RolloutId, store: &Store) -> Duration {
    let offset_us = part(store.writer().node.as_str(), &[id.stamp.0]) % TURN_SPREAD.as_micros();
    WRITER_TURN + Duration::from_micros(offset_us)
}
