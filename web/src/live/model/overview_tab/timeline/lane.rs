//! A lane of the timeline, and its periods of failure.

use crate::live::model::labels::Severity;
use rumormill_api::causes::Symptom;

/// The lowest height of a partial failure, as a percentage of its lane, and the highest. Only an outage fills the lane.
pub(super) const LEVEL_MIN: usize = 25;
pub(super) const LEVEL_MAX: usize = 75;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Subject {
    Service,
    Nodes,
    Deployments,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Lane {
    pub subject: Subject,
    pub name: String,
    /// The time before which the lane's state is unknown, in microseconds since the Unix epoch.
    pub known_since_us: u64,
    pub bars: Vec<Bar>,
}

/// A period of failure.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Bar {
    pub since_us: u64,
    /// The end, or the present time while the failure lasts.
    pub until_us: u64,
    pub severity: Severity,
    /// The height, as a percentage of the lane.
    pub level: usize,
    pub text: String,
}

/// Returns the time from which a lane is known. An open failure without an exact start may have begun at any earlier time.
pub(super) fn known_since_us(symptoms: &[&Symptom], recorded_since_us: u64, now_us: u64) -> u64 {
    let mut known_since_us = recorded_since_us;
    for symptom in symptoms.iter().filter(|symptom| symptom.until_us.is_none()) {
        if symptom.since_us.is_none() || symptom.began_earlier {
            known_since_us = known_since_us.max(symptom.since_us.unwrap_or(now_us));
        }
    }
    known_since_us
}
