//! Per-minute statistics for the last 24 hours, for diagnosing past incidents. The history is bounded and
//! contains only counts.

use rumormill_api::MinuteView;
use rumormill_core::{CloseCode, Duration, Engine, Instant, State as _, Store};
use std::collections::VecDeque;

const MINUTE: Duration = Duration::from_secs(60);

/// Number of minutes to keep (one day).
const KEPT_MAX: usize = 24 * 60;

/// The per-minute history of one node.
#[derive(Debug)]
pub struct MinuteStats {
    current_minute_ends_at: Instant,
    /// The counters at the end of the previous minute.
    previous_counts: EngineCounters,
    completed: VecDeque<MinuteView>,
}

/// Cumulative counters.
#[derive(Debug, Clone, Copy)]
struct EngineCounters {
    writes: u64,
    sent_bytes: u64,
    received_bytes: u64,
    throttled: u64,
    probes_failed: u64,
    links_broken: u64,
}

impl EngineCounters {
    fn of(engine: &Engine<Store>) -> Self {
        let stats = engine.stats();
        let given_up =
            [CloseCode::Silent, CloseCode::Stalled, CloseCode::Timeout].map(|code| stats.closed(code));
        Self {
            writes: engine.state().version().writes,
            sent_bytes: stats.sent_total().bytes,
            received_bytes: stats.received_total().bytes,
            throttled: stats.throttled,
            probes_failed: stats.probes_failed,
            links_broken: stats.broken_links + given_up.iter().sum::<u64>(),
        }
    }
}

impl MinuteStats {
    pub fn new(engine: &Engine<Store>, now: Instant) -> Self {
        Self {
            current_minute_ends_at: now + MINUTE,
            previous_counts: EngineCounters::of(engine),
            completed: VecDeque::new(),
        }
    }

    /// Returns the end of the current minute.
    pub fn deadline(&self) -> Instant {
        self.current_minute_ends_at
    }

    /// Records the current minute if it has ended. An interval that includes a system suspend is longer than
    /// a minute.
    pub fn tick(&mut self, engine: &Engine<Store>, now: Instant) {
        if now < self.current_minute_ends_at {
            return;
        }
        let counts = EngineCounters::of(engine);
        let before = self.previous_counts;
        if self.completed.len() == KEPT_MAX {
            self.completed.pop_front();
        }
        let mut minute = MinuteView::default();
        minute.until_us = engine.state().unix(now).as_micros();
        minute.writes = counts.writes.saturating_sub(before.writes);
        minute.sent_bytes = counts.sent_bytes - before.sent_bytes;
        minute.received_bytes = counts.received_bytes - before.received_bytes;
        minute.throttled = counts.throttled - before.throttled;
        minute.probes_failed = counts.probes_failed - before.probes_failed;
        minute.links_broken = counts.links_broken - before.links_broken;
        minute.members_active = engine.members().active_count();
        minute.keys = engine.state().len() as u64;
        minute.store_bytes = engine.state().bytes() as u64;
        self.completed.push_back(minute);
        self.previous_counts = counts;
        self.current_minute_ends_at = now + MINUTE;
    }

    /// Returns the history, oldest first.
    pub fn completed_minutes(&self) -> Vec<MinuteView> {
        self.completed.iter().copied().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rumormill_core::store::Key;
    use rumormill_core::{EngineConfig, Generation, NodeId, Value};

    #[test]
    fn history_keeps_one_day_of_per_minute_deltas() {
        let id = NodeId::new("a").expect("valid");
        let store = Store::new(id.clone(), Generation(1));
        let begun = Instant::from_micros(1_000_000);
        let mut engine = Engine::new(EngineConfig::new("test", id), store, 1, begun).expect("valid");
        let mut minutes = MinuteStats::new(&engine, begun);
        minutes.tick(&engine, begun + Duration::from_secs(59));
        assert_eq!(minutes.completed_minutes(), [], "the first minute has not ended");
        let mut now = begun;
        for count in 0..KEPT_MAX as u64 + 2 {
            now = now + MINUTE;
            for _ in 0..count % 3 {
                let key = Key::new("k").expect("valid");
                engine.set(&key, Value::text("v").expect("short"), None, now).expect("a register");
            }
            minutes.tick(&engine, now);
        }
        let all = minutes.completed_minutes();
        assert_eq!(all.len(), KEPT_MAX);
        assert_eq!(all[..3].iter().map(|minute| minute.writes).collect::<Vec<_>>(), [2, 0, 1]);
        assert_eq!((all[0].keys, all[0].until_us), (1, (begun + MINUTE * 3).as_micros()));
    }
}
