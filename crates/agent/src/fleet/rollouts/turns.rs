//! Lets the trials of one service take turns on this machine, so that a failure has only one possible cause.
//!
//! A canary's rollout also waits here for the consumer's own trial, which tests more than the health checks.

use rumormill_api::reports::{TrialPhase, TrialProgress};
use rumormill_core::{Duration, Instant, service_name};
use rumormill_rollout::Checks;
use std::collections::BTreeMap;

pub const OLD_FILES_ADVICE: &str = "the service depends on the old files; if it keeps a directory open or mounted, as containers \
    and file watchers do, it needs `sync --keep-directory`, and must use that whole directory; then restart the service";

/// How long a report stays valid without a request. It allows for a restart of the consumer.
pub(crate) const LEASE: Duration = Duration::from_secs(20);

/// How long a node that has started grants no new turn. A consumer that had the turn before reports again meanwhile.
const RECLAIM_TIME: Duration = Duration::from_secs(3);

#[derive(Debug, Default)]
pub(crate) struct Turns {
    consumers: BTreeMap<ConsumerName, Consumer>,
    first_report_at: Option<Instant>,
}

/// Identifies a `sync` process on this machine.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ConsumerName {
    /// The normalised name.
    pub(crate) service: String,
    pub(crate) key: String,
    pub(crate) path: String,
}

#[derive(Debug)]
struct Consumer {
    progress: TrialProgress,
    reported_at: Instant,
    place: Place,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Place {
    Outside,
    Queued { since: Instant },
    Holder { since: Instant },
}

impl Turns {
    /// Records a report. Returns when the consumer received its turn, if it has the turn.
    pub(crate) fn handle_report(
        &mut self,
        name: ConsumerName,
        progress: TrialProgress,
        now: Instant,
    ) -> Option<Instant> {
        self.consumers.retain(|_, consumer| now < consumer.reported_at + LEASE);
        let first_report_at = *self.first_report_at.get_or_insert(now);
        let previous = self.consumers.remove(&name);
        let place = match (progress.phase, previous) {
            (TrialPhase::Waiting, Some(previous)) if previous.progress.phase == TrialPhase::Waiting => {
                match previous.place {
                    Place::Outside => Place::Queued { since: now },
                    place => self.advance(place, &name.service, first_report_at, now),
                }
            }
            (TrialPhase::Waiting, _) => {
                self.advance(Place::Queued { since: now }, &name.service, first_report_at, now)
            }
            (TrialPhase::Running | TrialPhase::WithoutOldFiles, Some(previous)) => previous.place,
            // This node has restarted, or the lease has expired.
            (TrialPhase::Running | TrialPhase::WithoutOldFiles, None) if !self.has_holder(&name.service) => {
                Place::Holder { since: now }
            }
            _ => Place::Outside,
        };
        self.consumers.insert(name, Consumer { progress, reported_at: now, place });
        match place {
            Place::Holder { since } => Some(since),
            Place::Outside | Place::Queued { .. } => None,
        }
    }

    /// Adjusts the checks by which a rollout of `key` judges this machine. The rollout cannot pass before the trials have,
    /// and ignores the failures that precede them. Returns `true` if a trial has moved the old files away.
    pub(crate) fn adjust_rollout_checks(
        &self,
        checks: &mut Checks,
        is_applied: bool,
        service: &str,
        key: &str,
        now: Instant,
    ) -> bool {
        let service = service_name::normalize(service);
        let mut first_counted_us = None;
        let mut is_without_old_files = false;
        let mut has_consumer = false;
        for (name, consumer) in &self.consumers {
            if name.service != service || name.key != key || now >= consumer.reported_at + LEASE {
                continue;
            }
            let TrialProgress { phase, failures_count_from_us, .. } = consumer.progress;
            has_consumer = true;
            is_without_old_files |= phase == TrialPhase::WithoutOldFiles;
            first_counted_us = first_counted_us.into_iter().chain(failures_count_from_us).min();
            if is_applied && phase != TrialPhase::Passed {
                checks.passed_since = None;
            }
        }
        if has_consumer {
            checks
                .failed
                .take_if(|failed| first_counted_us.is_none_or(|at_us| failed.since.as_micros() < at_us));
        }
        is_without_old_files
    }

    /// Gives the turn to a waiting consumer if it is the first in the queue, and the turn is free or overdue.
    fn advance(&mut self, place: Place, service: &str, first_report_at: Instant, now: Instant) -> Place {
        let Place::Queued { since: queued_since } = place else { return place };
        let mut is_first = true;
        for (_, other) in self.consumers.iter_mut().filter(|(name, _)| name.service == service) {
            match other.place {
                Place::Holder { since } if now.since(since).as_millis() >= other.progress.turn_limit_ms => {
                    other.place = Place::Outside;
                }
                Place::Queued { since } if since < queued_since => is_first = false,
                _ => {}
            }
        }
        if is_first && !self.has_holder(service) && now >= first_report_at + RECLAIM_TIME {
            Place::Holder { since: now }
        } else {
            place
        }
    }

    fn has_holder(&self, service: &str) -> bool {
        let mut consumers = self.consumers.iter().filter(|(name, _)| name.service == service);
        consumers.any(|(_, consumer)| matches!(consumer.place, Place::Holder { .. }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use TrialPhase::{Idle, Running, Waiting};

    /// Reports once per second, and returns `true` if the consumer has the turn at the end.
    fn report(turns: &mut Turns, consumer: &str, phase: TrialPhase, seconds: std::ops::Range<u64>) -> bool {
        let (service, key) = consumer.split_once('/').unwrap();
        let name = ConsumerName { service: service.into(), key: key.into(), path: key.into() };
        let mut progress = TrialProgress::default();
        progress.phase = phase;
        progress.turn_limit_ms = 15_000;
        let mut has_turn = false;
        for second in seconds {
            let now = Instant::ZERO + Duration::from_secs(second);
            has_turn = turns.handle_report(name.clone(), progress.clone(), now).is_some();
        }
        has_turn
    }

    #[test]
    fn turns_of_one_service_follow_the_order_of_arrival() {
        let turns = &mut Turns::default();
        assert!(report(turns, "shop/a", Waiting, 0..5));
        assert!(!report(turns, "shop/c", Waiting, 5..6));
        assert!(!report(turns, "shop/b", Waiting, 6..7));
        assert!(report(turns, "mail/a", Waiting, 7..8));
        assert!(report(turns, "shop/a", Running, 8..9));
        assert!(!report(turns, "shop/a", Idle, 9..10));
        assert!(!report(turns, "shop/b", Waiting, 10..11));
        assert!(report(turns, "shop/c", Waiting, 11..12));
    }

    #[test]
    fn overdue_turn_ends_only_if_another_consumer_waits() {
        let turns = &mut Turns::default();
        assert!(report(turns, "shop/a", Waiting, 0..5));
        assert!(report(turns, "shop/a", Running, 5..60));
        assert!(report(turns, "shop/b", Waiting, 60..61));
        assert!(!report(turns, "shop/a", Running, 61..62));
    }

    #[test]
    fn running_trial_keeps_its_turn_after_a_restart_of_the_node() {
        let turns = &mut Turns::default();
        assert!(!report(turns, "shop/b", Waiting, 0..2));
        assert!(report(turns, "shop/a", Running, 2..3));
        assert!(!report(turns, "shop/b", Waiting, 3..10));
    }
}
