//! Summarises floods of member and service changes in the log.
//!
//! Every node sees every change, so a thousand nodes that start together would log a million lines.

use crate::log;
use rumormill_core::{Duration, Event, Instant, NodeId, Status};
use tracing::info;

/// The period that one summary covers.
const WINDOW: Duration = Duration::from_secs(5);

/// Number of changes in a window that are logged individually.
const LINES_MAX: u32 = 32;

/// The numbers of changes that were logged only at the `debug` level.
#[derive(Debug, Default, PartialEq, Eq)]
struct OmittedLogCounts {
    alive: u32,
    suspect: u32,
    left: u32,
    service_changes: u32,
}

#[derive(Debug, Default)]
pub(crate) struct LogThrottle {
    window_end: Instant,
    lines_in_window: u32,
    omitted: OmittedLogCounts,
}

impl LogThrottle {
    /// Returns `true` if the event becomes part of a summary. Changes of this node and failures of members never do.
    pub(crate) fn add_to_summary(&mut self, node: &NodeId, event: &Event, now: Instant) -> bool {
        if now >= self.window_end {
            self.log_summary(node);
            self.window_end = now + WINDOW;
            self.lines_in_window = 0;
        }
        let count = match event {
            Event::Member { id, status, .. } if id != node => match status {
                Status::Joining | Status::Alive => &mut self.omitted.alive,
                Status::Suspect => &mut self.omitted.suspect,
                Status::Leaving | Status::Left => &mut self.omitted.left,
                Status::Down => return false,
            },
            Event::Service { node: owner, .. } if owner != node => &mut self.omitted.service_changes,
            _ => return false,
        };
        if self.lines_in_window < LINES_MAX {
            self.lines_in_window += 1;
            return false;
        }
        *count += 1;
        true
    }

    /// Logs the numbers of the omitted changes, if there are any.
    pub(crate) fn log_summary(&mut self, node: &NodeId) {
        if self.omitted != OmittedLogCounts::default() {
            let OmittedLogCounts { alive, suspect, left, service_changes: services } =
                std::mem::take(&mut self.omitted);
            info!(target: log::TARGET, %node, alive, suspect, left, services, "more members and services changed; the debug level lists them");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rumormill_core::Incarnation;

    fn name(text: &str) -> NodeId {
        NodeId::new(text).expect("a valid name")
    }

    fn change(member: &str, status: Status) -> Event {
        Event::Member { id: name(member), incarnation: Incarnation(1), status, was: None }
    }

    #[test]
    fn flood_is_counted_and_hides_no_failure() {
        let own = name("own");
        let mut floods = LogThrottle::default();
        for number in 0..1_000 {
            let is_absorbed = floods.add_to_summary(&own, &change("other", Status::Suspect), Instant::ZERO);
            assert_eq!(is_absorbed, number >= LINES_MAX);
        }
        assert!(!floods.add_to_summary(&own, &change("other", Status::Down), Instant::ZERO));
        assert!(!floods.add_to_summary(&own, &change("own", Status::Alive), Instant::ZERO));
        assert_eq!(
            floods.omitted,
            OmittedLogCounts { suspect: 1_000 - LINES_MAX, ..OmittedLogCounts::default() }
        );

        assert!(!floods.add_to_summary(&own, &change("other", Status::Alive), Instant::ZERO + WINDOW));
        assert_eq!(floods.omitted, OmittedLogCounts::default());
    }
}
