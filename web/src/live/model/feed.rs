//! The event feed: the observed node's latest trace records, with markers where records are missing. This
//! module stores and filters them; formatting and rendering happen elsewhere.

use crate::ui::event_text::{self, Filter};
use rumormill_core::{NodeId, TraceRecord};
use std::{collections::VecDeque, rc::Rc};

/// Maximum number of lines in the feed. This covers a few minutes of an idle cluster, or about a second under
/// heavy load.
pub const LINES_MAX: usize = 2_000;

/// Rate, in events per second, that counts as a flood. At this rate the whole feed is replaced in
/// ten seconds.
const FLOOD_PER_S: u64 = LINES_MAX as u64 / 10;

/// One entry of the event feed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Line {
    /// Sequence number within the feed, starting at 1. It identifies the line in the UI.
    pub number: u64,
    pub what: What,
    /// Identifies an interval in which the reporting node's trace is known to be gapless, including its
    /// messages. `None` if records may be missing.
    pub stretch: Option<u64>,
    /// Whether the record's timestamp is on the observed node's clock.
    pub is_here: bool,
}

impl Line {
    /// Returns the trace record, or `None` if the line is a marker.
    pub fn record(&self) -> Option<&TraceRecord> {
        match &self.what {
            What::Record(record) => Some(record),
            _ => None,
        }
    }
}

/// The content of a [`Line`]: a trace record or a marker.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum What {
    Record(TraceRecord),
    /// The observed node dropped this many records before the next line.
    Dropped(u64),
    /// This member had more events than fit in one response. Its newest events follow.
    Unrecorded(NodeId),
    /// The connection was lost, so the events between this line and the next are unknown.
    Gap,
    /// The user disconnected or selected another node.
    Closed,
    /// The following lines come from this newly observed node.
    Through(NodeId),
}

/// The events that another member returned in one response.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Account {
    /// The member's trace records, oldest first.
    pub records: Vec<TraceRecord>,
    /// The gapless interval that the records belong to. See [`Line::stretch`].
    pub stretch: Option<u64>,
    /// Whether the timestamps are on the observed node's clock. See [`Line::is_here`].
    pub is_here: bool,
    /// The member's name, if its response was truncated.
    pub untold: Option<NodeId>,
}

/// The `Line::stretch` value of the observed node's own records. It is constant, because marker lines show
/// the gaps in those records.
const OWN_STRETCH: u64 = 0;

/// Measures the event rate.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Pace {
    since_ms: u64,
    events: u64,
    per_second: u64,
}

impl Pace {
    /// Counts `events` additional events. `now_ms` is the time on the browser's clock.
    pub fn count(&mut self, events: u64, now_ms: u64) {
        let took_ms = now_ms.saturating_sub(self.since_ms);
        if took_ms >= 1_000 {
            // After a long pause, the count no longer reflects the current rate.
            self.per_second = if took_ms < 3_000 { self.events * 1_000 / took_ms } else { 0 };
            (self.since_ms, self.events) = (now_ms, 0);
        }
        self.events += events;
    }

    /// Returns the number of events per second, if it is so high that most events leave the feed before they
    /// can be read.
    pub fn flood(self) -> Option<u64> {
        Some(self.per_second).filter(|events| *events >= FLOOD_PER_S)
    }
}

/// A bounded list of the latest events, oldest first.
#[derive(Debug, Clone, Default)]
pub struct Feed {
    /// The rate at which events arrive.
    pub pace: Pace,
    lines: VecDeque<Rc<Line>>,
    count: u64,
    dropped: u64,
}

impl Feed {
    /// Rebuilds an earlier feed from its last `lines`. `count` is a lower bound on the total number of lines,
    /// for the case that the newest ones were evicted from the history.
    pub fn restored(lines: VecDeque<Rc<Line>>, count: u64, dropped: u64) -> Self {
        let count = lines.back().map_or(count, |line| line.number.max(count));
        Self { pace: Pace::default(), lines, count, dropped }
    }

    /// Appends the contents of a [`rumormill_api::ServerMessage::Trace`].
    pub fn add(&mut self, records: Vec<TraceRecord>, dropped: u64) {
        if dropped > 0 {
            self.dropped = self.dropped.saturating_add(dropped);
            match self.lines.back().map(|line| &line.what) {
                // Under heavy load the node drops records before every batch, so merge consecutive markers
                // into one.
                Some(What::Dropped(before)) => {
                    let sum = before.saturating_add(dropped);
                    self.lines.pop_back();
                    self.push(What::Dropped(sum));
                }
                _ => self.push(What::Dropped(dropped)),
            }
        }
        for record in records {
            self.push_line(What::Record(record), Some(OWN_STRETCH), true);
        }
    }

    /// Appends the events that another member returned.
    pub fn add_account(&mut self, account: Account) {
        if let Some(member) = account.untold {
            self.push(What::Unrecorded(member));
        }
        for record in account.records {
            self.push_line(What::Record(record), account.stretch, account.is_here);
        }
    }

    /// Marks a lost connection, unless the feed is empty or already ends with a disconnect marker.
    pub fn interrupt(&mut self) {
        let is_told =
            matches!(self.lines.back().map(|line| &line.what), None | Some(What::Gap | What::Closed));
        if !is_told {
            self.push(What::Gap);
        }
    }

    /// Marks a deliberate disconnect.
    pub fn close(&mut self) {
        self.push(What::Closed);
    }

    /// Marks a switch to another observed node.
    pub fn through(&mut self, node: NodeId) {
        self.push(What::Through(node));
    }

    /// Returns the retained lines, oldest first.
    pub fn lines(&self) -> impl DoubleEndedIterator<Item = &Rc<Line>> {
        self.lines.iter()
    }

    /// Returns the total number of lines ever added, which is also the newest line's number.
    pub fn count(&self) -> u64 {
        self.count
    }

    /// Returns `true` if any lines have been evicted.
    pub fn has_forgotten(&self) -> bool {
        self.lines.front().map_or(self.count > 0, |first| first.number > 1)
    }

    /// Returns the total number of records that the observed node dropped.
    pub fn dropped(&self) -> u64 {
        self.dropped
    }

    /// Returns up to `most` lines that match `filter`, newest first. Marker lines always match. `earlier`
    /// supplies the events from before the start of the feed.
    pub fn newest(&self, earlier: &[Rc<Line>], filter: &Filter, most: usize) -> Vec<Rc<Line>> {
        // Format a record's text only if there is a search term.
        let is_found = |record: &_| filter.words.is_empty() || filter.finds(&event_text::line(record).text);
        let is_wanted =
            |record: &TraceRecord| filter.shows(event_text::topic(&record.event)) && is_found(record);
        let wanted = |line: &&Rc<Line>| line.record().is_none_or(is_wanted);
        let first = self.lines.iter().find_map(|line| line.record()).map(|record| record.at);
        let is_before = |line: &&Rc<Line>| {
            self.pace.flood().is_none()
                && first.zip(line.record()).is_none_or(|(first, record)| record.at < first)
        };
        earlier
            .iter()
            .filter(is_before)
            .chain(&self.lines)
            .rev()
            .filter(wanted)
            .take(most)
            .map(Rc::clone)
            .collect()
    }

    fn push(&mut self, what: What) {
        self.push_line(what, None, true);
    }

    fn push_line(&mut self, what: What, stretch: Option<u64>, is_here: bool) {
        if self.lines.len() == LINES_MAX {
            self.lines.pop_front();
        }
        self.count += 1;
        self.lines.push_back(Rc::new(Line { number: self.count, what, stretch, is_here }));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ui::event_text::Topic;
    use rumormill_core::{Event, Instant, TraceEvent};

    fn round(number: u64) -> TraceRecord {
        let event = TraceEvent::Node(Event::Round { number });
        TraceRecord { at: Instant::from_micros(number), node: None, event }
    }

    fn filter(topics: &[Topic], words: &str) -> Filter {
        let mut filter = Filter::showing(topics);
        filter.words = words.into();
        filter
    }

    #[test]
    fn feed_is_bounded_and_keeps_the_newest_lines() {
        let mut feed = Feed::default();
        for batch in 0..100 {
            feed.add((0..100).map(|at| round(batch * 100 + at)).collect(), 0);
        }
        assert_eq!((feed.lines().count(), feed.count(), feed.has_forgotten()), (LINES_MAX, 10_000, true));
        let newest = feed.newest(&[], &filter(&Topic::ALL, ""), 2);
        assert_eq!(newest.iter().map(|line| line.number).collect::<Vec<_>>(), [10_000, 9_999]);
    }

    #[test]
    fn flood_is_detected_and_ends() {
        let mut pace = Pace::default();
        for batch in 0..40 {
            pace.count(500, 10_000 + batch * 50);
        }
        assert_eq!(pace.flood(), Some(10_000));
        pace.count(1, 12_000);
        pace.count(1, 13_100);
        assert_eq!(pace.flood(), None);
        pace.count(5_000, 90_000);
        pace.count(0, 99_000);
        assert_eq!(pace.flood(), None, "the rate resets after a long pause");
    }

    #[test]
    fn consecutive_drop_markers_are_merged() {
        let mut feed = Feed::default();
        feed.add(vec![round(1)], 0);
        feed.add(vec![], 1_000);
        feed.add(vec![round(2)], 204);
        feed.add(vec![], 3);
        let told = feed.lines().filter_map(|line| match line.what {
            What::Dropped(dropped) => Some(dropped),
            _ => None,
        });
        assert_eq!(told.collect::<Vec<_>>(), [1_204, 3]);
        assert_eq!(feed.dropped(), 1_207);
    }

    #[test]
    fn gap_markers_are_not_repeated_and_match_every_filter() {
        let mut feed = Feed::default();
        feed.interrupt();
        assert_eq!((feed.count(), feed.has_forgotten()), (0, false), "an empty feed gets no gap marker");
        feed.add(vec![round(1)], 5);
        feed.interrupt();
        feed.interrupt();
        feed.through(NodeId::new("n2").expect("a valid name"));
        let shown = feed.newest(&[], &filter(&[], "no such words"), 10);
        assert_eq!((shown.len(), feed.has_forgotten()), (3, false), "{shown:?}");
    }

    #[test]
    fn filter_selects_by_topic_and_search_text() {
        let mut feed = Feed::default();
        feed.add(vec![round(7), round(8)], 0);
        assert_eq!(feed.newest(&[], &Filter::default(), 10).len(), 0, "rounds are hidden by default");
        assert_eq!(feed.newest(&[], &filter(&Topic::ALL, " ROUND 7 "), 10).len(), 1);
        assert_eq!(feed.newest(&[], &filter(&[Topic::Change], ""), 10).len(), 0);
    }
}
