//! The parts of a report that are the same for a simulation and for a recording.

use crate::protocol::event_text::{self, Line, Topic};
use crate::reserved::changes_reserved_key;
use rumormill_core::event::DropReason;
use rumormill_core::store::ChangeCause;
use rumormill_core::{Status, TraceRecord};

/// Maximum number of event log lines per report. `HIGHLIGHTS_MAX` applies to each highlighted topic, and
/// `PLAIN_MAX` to all other topics together.
const HIGHLIGHTS_MAX: usize = 200;
const PLAIN_MAX: usize = 150;

/// Maximum number of in-flight messages that the cluster diagram draws, to limit clutter.
pub(crate) const FLIGHTS_MAX: usize = 4_000;

/// The member statuses, in the order in which `NodeInternals::status_counts` counts them.
pub(crate) const STATUSES: [Status; 6] =
    [Status::Alive, Status::Joining, Status::Suspect, Status::Down, Status::Leaving, Status::Left];

/// Formats the newest trace records as event log lines, oldest first. Each highlighted topic has its own
/// limit, so that frequent message events cannot displace it. `cause` returns why the record with a given
/// index changed a key.
pub(crate) fn lines(records: &[TraceRecord], cause: &dyn Fn(usize) -> Option<ChangeCause>) -> Vec<Line> {
    let mut plain = PLAIN_MAX;
    let mut highlights = [HIGHLIGHTS_MAX; Topic::ALL.len()];
    let mut kept: Vec<(usize, &TraceRecord)> = records
        .iter()
        .enumerate()
        .rev()
        .filter(|(_, record)| !changes_reserved_key(record))
        .filter(|(_, record)| {
            let topic = event_text::topic(&record.event);
            let room = if topic.is_highlight() { &mut highlights[topic as usize] } else { &mut plain };
            let fits = *room > 0;
            *room -= usize::from(fits);
            fits
        })
        .collect();
    kept.reverse();
    kept.into_iter().map(|(index, record)| event_text::line_with_cause(record, cause(index))).collect()
}

/// Returns the index and value of the highest suspicion count in `by`, or `None` if no node is suspected. The
/// lowest index wins a tie.
pub(crate) fn most_suspected(by: &[u32]) -> Option<(u32, u32)> {
    let most = by.iter().max().copied().filter(|most| *most > 0)?;
    by.iter().position(|count| *count == most).map(|node| (node as u32, most))
}

/// Returns a phrase that explains why a message was lost, to complete a sentence that starts "The message".
pub(crate) fn lost_how(fate: DropReason) -> &'static str {
    match fate {
        DropReason::Loss => "was lost to message loss",
        DropReason::Cut => "was lost to the partition",
        DropReason::Gone => "was lost because the link had closed",
        DropReason::Dropped => "was dropped manually",
    }
}
