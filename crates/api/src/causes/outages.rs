//! Measures the total outages among the resolved symptoms of a service.

use super::model::{NODE_LOST, Symptom};
use rumormill_core::sort::sort;

/// Returns the duration of each outage, in microseconds. The records say only that an outage occurred during a symptom, so it is
/// the time in which the most of those symptoms overlapped.
pub(super) fn durations_us(symptoms: &[Symptom]) -> Vec<u64> {
    // Each edge is a time, and whether a symptom begins at it.
    let mut edges = Vec::new();
    let last_end_us = symptoms.iter().filter_map(|symptom| symptom.until_us).max();
    for symptom in symptoms.iter().filter(|symptom| !symptom.down_services.is_empty()) {
        // An instance has not recovered if its record ended because its node was lost.
        let until_us =
            if symptom.then.as_deref() == Some(NODE_LOST) { last_end_us } else { symptom.until_us };
        if let (Some(since_us), Some(until_us)) = (symptom.since_us, until_us) {
            edges.extend([(since_us, true), (until_us.max(since_us + 1), false)]);
        }
    }
    sort(&mut edges);
    let mut durations_us = Vec::new();
    let mut count = 0;
    let mut peak = 0;
    for pair in edges.windows(2) {
        let (at_us, begins) = pair[0];
        let (next_us, _) = pair[1];
        count = if begins { count + 1 } else { count - 1 };
        if count > peak {
            peak = count;
            durations_us.clear();
        }
        if count == peak {
            durations_us.push(next_us - at_us);
        }
    }
    durations_us
}
