//! The UI's event log, with separate entries for each alternative history (branch) of a simulation. After a
//! seek, the worker sends some events again. They replace the stored entries in the same time interval, and
//! later entries are kept.

use crate::protocol::Branch;
use crate::protocol::event_text::{Filter, Line, Topic, merge_repeated};

/// Maximum number of entries in each list of an event log. Highlighted events and other events are separate
/// lists.
pub const LINES_MAX: usize = 500;

/// The event logs of a simulation, one for each of its alternative histories.
#[derive(Clone, Debug, Default)]
pub struct Log {
    branch: usize,
    /// One event log for each alternative history (branch) of the simulation, by branch index.
    branch_logs: Vec<BranchLog>,
    last_number: u64,
}

#[derive(Clone, Debug, Default)]
struct BranchLog {
    /// The notable events, oldest first. By default, the event list shows only these.
    highlights: Vec<Line>,
    /// The routine events, which the event list hides by default. They are stored separately so that they
    /// cannot evict the notable events in `highlights`.
    others: Vec<Line>,
    /// The simulated time up to which events have been received from the worker, in microseconds.
    received_us: u64,
    /// Whether a seek just jumped to `received_us`, so that the worker may send events at exactly that time
    /// again.
    follows_seek: bool,
}

impl Log {
    /// Switches to the event log of the alternative history with index `branch`. A new history's log starts
    /// with its parent's events up to the time at which they diverge.
    pub fn switch_branch(&mut self, branch: u32, branches: &[Branch]) {
        self.branch = branch as usize;
        for new in self.branch_logs.len()..=self.branch {
            let from = branches
                .get(new)
                .and_then(|new| Some((self.branch_logs.get(new.parent? as usize)?, new.from_us)));
            let branch_log = from.map(|(parent, from_us)| parent.until(from_us)).unwrap_or_default();
            self.branch_logs.push(branch_log);
        }
    }

    /// Records a seek to `at_us`. The worker then sends the events from that time again.
    pub fn on_seek(&mut self, at_us: u64) {
        if let Some(branch_log) = self.branch_logs.get_mut(self.branch) {
            branch_log.received_us = at_us;
            branch_log.follows_seek = true;
        }
    }

    /// Adds the event log entries that the worker produced between the previous call and `now_us`.
    pub fn take(&mut self, lines: Vec<Line>, now_us: u64) {
        if self.branch_logs.is_empty() {
            self.branch_logs.push(BranchLog::default());
        }
        let last_number = &mut self.last_number;
        let numbered = lines.into_iter().map(|line| {
            *last_number += 1;
            Line { number: *last_number, ..line }
        });
        let (highlights, others): (Vec<_>, _) = numbered.partition(|line| line.topic.is_highlight());
        let branch_log = &mut self.branch_logs[self.branch];
        for (known, new) in [(&mut branch_log.highlights, highlights), (&mut branch_log.others, others)] {
            if branch_log.follows_seek {
                let again = lines_until(&new, branch_log.received_us);
                known.retain(|old| !again.iter().any(|new| (new.at_us, &new.text) == (old.at_us, &old.text)));
            }
            replace(known, branch_log.received_us, now_us, new);
        }
        branch_log.received_us = now_us;
        branch_log.follows_seek = false;
    }

    /// Returns up to `count` log entries that match `filter` and are not later than `now_us`, newest first.
    pub fn newest(&self, filter: &Filter, now_us: u64, count: usize) -> Vec<Line> {
        let Some(branch_log) = self.branch_logs.get(self.branch) else { return Vec::new() };
        let highlights = lines_until(&branch_log.highlights, now_us);
        let others = lines_until(&branch_log.others, now_us);
        if *filter == Filter::default() {
            return merge_repeated(highlights.iter(), count);
        }
        let mut highlights = highlights.iter().rev().filter(|line| filter.matches(line)).peekable();
        let mut others = others.iter().rev().filter(|line| filter.matches(line)).peekable();
        let mut shown = Vec::new();
        while shown.len() < count {
            let at = |line: &&Line| (line.at_us, line.number);
            let is_newer = highlights.peek().map(at) > others.peek().map(at);
            let Some(line) = (if is_newer { highlights.next() } else { others.next() }) else { break };
            shown.push(line.clone());
        }
        shown
    }

    /// Returns `true` if an event that the event list shows by default occurred at or before `now_us`.
    pub fn has_any(&self, now_us: u64) -> bool {
        self.branch_logs
            .get(self.branch)
            .is_some_and(|branch_log| !lines_until(&branch_log.highlights, now_us).is_empty())
    }
}

impl BranchLog {
    fn until(&self, at_us: u64) -> Self {
        let lines = |lines| lines_until(lines, at_us).to_vec();
        Self {
            highlights: lines(&self.highlights),
            others: lines(&self.others),
            received_us: at_us,
            follows_seek: false,
        }
    }
}

fn lines_until(lines: &[Line], at_us: u64) -> &[Line] {
    &lines[..lines.partition_point(|line| line.at_us <= at_us)]
}

/// Replaces the log entries after `after_us` and up to `until_us` with `new`. If the log overflows,
/// membership events are dropped first, because their number grows quadratically with the cluster size.
fn replace(known: &mut Vec<Line>, after_us: u64, until_us: u64, new: Vec<Line>) {
    let start = lines_until(known, after_us).len();
    let end = lines_until(known, until_us).len().max(start);
    known.splice(start..end, new);
    let mut excess = known.len().saturating_sub(LINES_MAX);
    known.retain(|line| {
        let goes = excess > 0 && line.topic == Topic::Member;
        excess -= usize::from(goes);
        !goes
    });
    known.drain(..excess);
}

#[cfg(test)]
mod tests {
    use super::*;

    fn line(at_us: u64, topic: Topic, text: &str) -> Line {
        Line { number: 0, at_us, topic, node: None, other: None, message: None, text: text.into() }
    }

    fn words(log: &Log, now_us: u64) -> String {
        let filter = Filter::with_topics(&Topic::ALL);
        log.newest(&filter, now_us, 9).iter().map(|line| line.text.as_str()).collect()
    }

    #[test]
    fn branch_inherits_only_events_before_fork() {
        let branch = |parent, from_us| Branch { name: String::new(), parent, from_us, end_us: 9 };
        let branches = [branch(None, 0), branch(Some(0), 2)];
        let fault = |at_us, text: &str| vec![line(at_us, Topic::Fault, text)];
        let mut log = Log::default();
        log.switch_branch(0, &branches);
        log.take(fault(1, "a"), 1);
        log.take(fault(3, "b"), 3);
        log.switch_branch(1, &branches);
        log.take(fault(4, "c"), 4);
        assert_eq!(words(&log, 4), "ca");
        log.switch_branch(0, &branches);
        assert_eq!((words(&log, 4), words(&log, 2)), ("ba".into(), "a".into()));
        log.on_seek(0);
        log.take(fault(1, "A"), 2);
        assert_eq!(words(&log, 4), "bA", "resent lines replace the earlier ones");
    }

    #[test]
    fn seeking_to_event_does_not_duplicate_it() {
        let mut log = Log::default();
        let added = line(0, Topic::Change, "a");
        log.take(vec![added.clone()], 0);
        log.take(vec![added.clone()], 0);
        assert_eq!(words(&log, 0), "aa", "both identical events are kept");
        log.on_seek(0);
        log.take(vec![added.clone(), added], 1);
        assert_eq!(words(&log, 1), "aa");
    }

    #[test]
    fn faults_are_kept_over_membership_events() {
        let mut log = Log::default();
        log.take(vec![line(1, Topic::Fault, "crashed")], 1);
        let member_statuses = (0..2 * LINES_MAX).map(|_| line(2, Topic::Member, "b")).collect();
        log.take(member_statuses, 2);
        let mut filter = Filter::default();
        filter.words = "crash".into();
        assert_eq!(log.newest(&filter, 2, 9).len(), 1);
    }
}
