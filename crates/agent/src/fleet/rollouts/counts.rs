//! Counts rollouts for the metrics, without reading the closed plans that can no longer count.

use super::view::{has_recent_failure, is_incident};
use rumormill_core::{Duration, Instant, Store};
use rumormill_rollout::{PlanIndex, RolloutId, Status};
use std::collections::BTreeSet;

/// The time beyond the soak after which a rollout without a new report counts as stalled.
const STALL_MARGIN: Duration = Duration::from_secs(120);

/// The numbers of rollouts for the metrics.
#[derive(Debug, Default)]
pub struct RolloutCounts {
    pub running: u64,
    pub stalled: u64,
    pub failed: u64,
}

#[derive(Debug, Default)]
pub(crate) struct RolloutCounter {
    index: PlanIndex,
    /// The rollouts that the next count must read even if their registers have not changed.
    candidates: BTreeSet<RolloutId>,
}

impl RolloutCounter {
    pub(crate) fn count(&mut self, store: &Store, now: Instant) -> RolloutCounts {
        let unix = store.unix(now);
        let mut counts = RolloutCounts::default();
        let mut ids = std::mem::take(&mut self.candidates);
        ids.extend(self.index.update(store).rollouts.iter());
        for status in ids.into_iter().filter_map(|id| Status::read(store, self.index.key(id)?)) {
            counts.failed += u64::from(is_incident(&status, unix));
            if status.is_running() {
                let wave_duration = status.plan.soak + status.plan.options.warm_up.unwrap_or_default();
                counts.running += 1;
                counts.stalled +=
                    u64::from(unix > status.last_progress(store) + wave_duration + STALL_MARGIN);
            }
            if status.value.is_some() || has_recent_failure(&status, unix) {
                self.candidates.insert(status.plan.id);
            }
        }
        counts
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rumormill_core::store::{Key, Value};
    use rumormill_core::{Generation, NodeId};
    use rumormill_rollout::{self as rollout, INCIDENT_SPAN, Options, Proposal};

    #[test]
    fn aborted_rollout_is_not_read_again() {
        let node = NodeId::new("a").unwrap();
        let key = Key::new("key").unwrap();
        let value = Value::bytes(b"1").unwrap();
        let now = Instant::ZERO;
        let mut store = Store::new(node.clone(), Generation(1));
        store.set(&key, value.clone(), None, now).unwrap();
        let proposal = Proposal {
            key: key.clone(),
            value,
            service: "shop".into(),
            waves: vec![vec![node]],
            soak: Duration::ZERO,
            deadline: INCIDENT_SPAN,
            allows_unchecked: false,
            token: String::new(),
            options: Options::default(),
        };
        for write in rollout::start(proposal, &store, now).unwrap().1 {
            write.apply(&mut store, now).unwrap();
        }
        let mut counter = RolloutCounter::default();
        assert_eq!(counter.count(&store, now).running, 1);
        assert_eq!(counter.count(&store, now + STALL_MARGIN * 2).stalled, 1);
        rollout::abort(&key, "", &store, now).unwrap().apply(&mut store, now).unwrap();
        assert_eq!(counter.count(&store, now).running, 0);
        assert_eq!(counter.candidates.len(), 0);
        assert_eq!(counter.index.update(&store).rollouts.len(), 0);
    }
}
