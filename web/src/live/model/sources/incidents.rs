//! Deduplicates the incidents that several nodes have recorded.
//!
//! A node that restarted, froze or was partitioned during an incident may have recorded it as shorter or
//! longer than it was. Records are therefore never merged. Each one is either shown unchanged and attributed
//! to the node that recorded it (its witness), or omitted because another record covers it.

use rumormill_api::IncidentView;
use rumormill_api::causes::{NODE_LOST, Record};
use rumormill_core::NodeId;

/// Maximum expected difference between the times at which two nodes notice the same event, in microseconds.
const TOLERANCE_US: u64 = 5_000_000;

/// Upper bound on the time that a service's first health check is expected to take, in microseconds.
const FIRST_CHECK_US: u64 = 1_000_000;

/// Returns the incidents that no other incident covers. If two cover each other, the first is kept.
pub fn distinct<'a>(all: impl Iterator<Item = &'a Record>, own: &[Record]) -> Vec<&'a Record> {
    // An incident counts as ongoing only if the connected node also reports it as ongoing.
    let is_confirmed = |record: &IncidentView| {
        own.iter().any(|Record { view, .. }| {
            is_ongoing(view) && is_same_subject(view, record) && view.state == record.state
        })
    };
    let mut kept: Vec<&Record> = Vec::new();
    for new in all
        .filter(|record| !is_start(&record.view) && (!is_ongoing(&record.view) || is_confirmed(&record.view)))
    {
        // Two records from the same witness are separate incidents, unless they start at the same time and
        // are thus duplicates.
        let is_rival =
            |record: &Record| record.witness != new.witness || record.view.since_us == new.view.since_us;
        if !kept.iter().any(|record| is_rival(record) && covers(&record.view, &new.view)) {
            kept.retain(|record| !(is_rival(record) && covers(&new.view, &record.view)));
            kept.push(new);
        }
    }
    kept
}

/// Returns `true` if `a` contains all the information in `b`.
///
/// A node cannot learn of an incident's end before it happens, so a witness with a much later end time was
/// frozen or partitioned. Its record never replaces that of a witness that learned of the end promptly.
fn covers(a: &IncidentView, b: &IncidentView) -> bool {
    if !is_same_subject(a, b) {
        return false;
    }
    let leeway_us = if a.began_earlier || is_instant(a) { 0 } else { TOLERANCE_US };
    let begins_in_time = a.since_us <= b.since_us + leeway_us;
    let a_until_us = a.until_us.unwrap_or(u64::MAX);
    let b_until_us = b.until_us.unwrap_or(u64::MAX);
    let lasts_as_long = a_until_us.saturating_add(TOLERANCE_US) >= b_until_us;
    let ends_in_time = a_until_us <= b_until_us.saturating_add(TOLERANCE_US);
    let is_alike = a.state == b.state;
    if ends(a, "restarted") && ends(b, "restarted") {
        // A node generation ends only once, so both records refer to the same restart.
        let is_same_end = match a.service {
            None => is_instant(b) || (a.state == "left") == (b.state == "left"),
            Some(_) => is_alike,
        };
        return is_same_end && ends_in_time && (begins_in_time || !lasts_as_long);
    }
    begins_in_time
        && match a.service {
            None if is_alike => lasts_as_long && ends_in_time,
            None => lasts_as_long && a.state == "down" && b.state == "suspect" && !ends(b, "restarted"),
            Some(_) if ends(b, NODE_LOST) || is_ongoing(b) => is_alike && lasts_as_long,
            Some(_) => {
                is_alike && a.then == b.then && ends_in_time && (lasts_as_long || a_until_us > b.since_us)
            }
        }
}

fn is_same_subject(a: &IncidentView, b: &IncidentView) -> bool {
    (a.generation, &a.node, &a.service) == (b.generation, &b.node, &b.service)
}

/// Returns `true` if the incident only reflects that a service is down between its node's start and its first
/// health check.
fn is_start(record: &IncidentView) -> bool {
    record.service.is_some()
        && record.began_earlier
        && record.until_us.is_some_and(|us| us < record.since_us + FIRST_CHECK_US)
}

fn ends(incident: &IncidentView, then: &str) -> bool {
    incident.then.as_deref() == Some(then)
}

pub fn is_ongoing(incident: &IncidentView) -> bool {
    incident.until_us.is_none()
}

/// Returns `true` if the incident had ended by the time it was noticed, as when a member restarts before it
/// is suspected.
pub fn is_instant(incident: &IncidentView) -> bool {
    incident.until_us == Some(incident.since_us)
}

/// Returns `true` if the incident shows that `member` is currently suspected, down or has left.
pub fn is_absence_of(incident: &IncidentView, member: &NodeId) -> bool {
    incident.node == *member && incident.service.is_none() && is_ongoing(incident)
}
