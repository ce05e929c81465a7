//! Finds out why the keys in a recording changed, for the event list.

use super::cluster::CLOCKS_APART_US;
use super::file::NodeFacts;
use super::without_facts::request_of;
use rumormill_core::TraceRecord;
use rumormill_core::event::{Event, TraceEvent};
use rumormill_core::store::{ChangeCause, Fact};

/// Maximum number of facts that are searched for the one that describes an event.
const SEARCH_MAX: usize = 4_096;

/// Returns the cause of the local change at `index`, if it is known. `is_complete` is `true` if no record of the
/// run is missing.
pub(super) fn cause(
    records: &[TraceRecord],
    index: usize,
    facts: &[NodeFacts],
    is_complete: bool,
) -> Option<ChangeCause> {
    let TraceRecord { at, node, event: TraceEvent::Node(Event::Changed { key, from: None, .. }) } =
        &records[index]
    else {
        return None;
    };
    // A node reads its clock separately for a fact and for its event, so find the nearest fact.
    let at_us = at.as_micros();
    let facts = facts
        .iter()
        .find(|facts| Some(&facts.node) == node.as_ref())
        .map_or(&[][..], |entry| &entry.facts.records);
    let first = facts.partition_point(|record| record.at.as_micros() + CLOCKS_APART_US < at_us);
    let near = facts[first..]
        .iter()
        .take(SEARCH_MAX)
        .take_while(|record| record.at.as_micros() <= at_us + CLOCKS_APART_US);
    let causes = near.filter_map(|record| match &record.fact {
        Fact::Changed { key: other, cause, from: None, .. } if other == key => {
            Some((record.at.as_micros().abs_diff(at_us), *cause))
        }
        _ => None,
    });
    let recorded = causes.min_by_key(|(distance_us, _)| *distance_us).map(|(_, cause)| cause);
    recorded.or_else(|| request_of(records, index)).or(is_complete.then_some(ChangeCause::Expiry))
}
