//! What happened lately at the observed node: the newest records of its trace, and how many were not told. It keeps
//! and picks; it neither words nor draws them.

use crate::ui::event_text::{self, Filter};
use rumormill_core::{NodeId, TraceRecord};
use std::{collections::VecDeque, rc::Rc};

/// How many records are kept. A guess: some minutes of a quiet cluster, a second of a storm.
pub const LINES_MAX: usize = 2_000;

/// So many events a second are a flood: the list is gone through in ten seconds.
const FLOOD_PER_S: u64 = LINES_MAX as u64 / 10;

/// A kept record.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Line {
    /// Counts the lines of this feed, from 1: a line's name on the screen.
    pub number: u64,
    pub what: What,
    /// Within one stretch its teller told everything, messages included; none if that is not known.
    pub stretch: Option<u64>,
    /// Is its time one on the observed node's clock?
    pub is_here: bool,
}

impl Line {
    /// The record, if the line is one.
    pub fn record(&self) -> Option<&TraceRecord> {
        match &self.what {
            What::Record(record) => Some(record),
            _ => None,
        }
    }
}

/// See [`Line`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum What {
    Record(TraceRecord),
    /// So many records were dropped at the node before the next one.
    Dropped(u64),
    /// More happened at this member than it tells at once; what it tells follows.
    Unrecorded(NodeId),
    /// The connection was lost; nothing is known of what happened until the next line.
    Gap,
    /// The user ended the connection, or chose another node.
    Closed,
    /// The view is another node's from here on.
    Through(NodeId),
}

/// What another member told of what happened at it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Account {
    /// The records, oldest first.
    pub records: Vec<TraceRecord>,
    /// See [`Line::stretch`].
    pub stretch: Option<u64>,
    /// See [`Line::is_here`].
    pub is_here: bool,
    /// Who had more to tell than this, if that was so.
    pub untold: Option<NodeId>,
}

/// The stretch of what the observed node tells of itself. What ends it has a line of its own.
const OWN_STRETCH: u64 = 0;

/// How many events there are a second.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Pace {
    since_ms: u64,
    events: u64,
    per_second: u64,
}

impl Pace {
    /// So many more events. `now_ms` is the page's clock.
    pub fn count(&mut self, events: u64, now_ms: u64) {
        let took_ms = now_ms.saturating_sub(self.since_ms);
        if took_ms >= 1_000 {
            // After a silence nothing is known of a pace.
            self.per_second = if took_ms < 3_000 { self.events * 1_000 / took_ms } else { 0 };
            (self.since_ms, self.events) = (now_ms, 0);
        }
        self.events += events;
    }

    /// Events a second, if they are so many that most leave the list before they can be read.
    pub fn flood(self) -> Option<u64> {
        Some(self.per_second).filter(|events| *events >= FLOOD_PER_S)
    }
}

/// The newest lines, oldest first.
#[derive(Debug, Clone, Default)]
pub struct Feed {
    /// How many come a second.
    pub pace: Pace,
    lines: VecDeque<Rc<Line>>,
    count: u64,
    dropped: u64,
}

impl Feed {
    /// A feed that ended with these lines. So many there had been at least, if the last of them are not kept any more.
    pub fn restored(lines: VecDeque<Rc<Line>>, count: u64, dropped: u64) -> Self {
        let count = lines.back().map_or(count, |line| line.number.max(count));
        Self { pace: Pace::default(), lines, count, dropped }
    }

    /// Takes in what a [`rumormill_api::ServerMessage::Trace`] holds.
    pub fn add(&mut self, records: Vec<TraceRecord>, dropped: u64) {
        if dropped > 0 {
            self.dropped = self.dropped.saturating_add(dropped);
            match self.lines.back().map(|line| &line.what) {
                // A storm drops something before every batch: one line says it all.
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

    /// Takes in what another member told.
    pub fn add_account(&mut self, account: Account) {
        if let Some(member) = account.untold {
            self.push(What::Unrecorded(member));
        }
        for record in account.records {
            self.push_line(What::Record(record), account.stretch, account.is_here);
        }
    }

    /// The connection was lost.
    pub fn interrupt(&mut self) {
        let is_told =
            matches!(self.lines.back().map(|line| &line.what), None | Some(What::Gap | What::Closed));
        if !is_told {
            self.push(What::Gap);
        }
    }

    /// The connection is about to be ended on purpose.
    pub fn close(&mut self) {
        self.push(What::Closed);
    }

    /// The view is another node's from now on.
    pub fn through(&mut self, node: NodeId) {
        self.push(What::Through(node));
    }

    /// All lines that are kept, oldest first.
    pub fn lines(&self) -> impl DoubleEndedIterator<Item = &Rc<Line>> {
        self.lines.iter()
    }

    /// How many lines there ever were: the newest one's number.
    pub fn count(&self) -> u64 {
        self.count
    }

    /// Were there lines that are not kept any more?
    pub fn has_forgotten(&self) -> bool {
        self.lines.front().map_or(self.count > 0, |first| first.number > 1)
    }

    /// How many records were dropped at the node in all.
    pub fn dropped(&self) -> u64 {
        self.dropped
    }

    /// The newest lines that the filter takes, newest first. What breaks the feed is always among them. `earlier` goes on
    /// where the feed begins.
    pub fn newest(&self, earlier: &[Rc<Line>], filter: &Filter, most: usize) -> Vec<Rc<Line>> {
        // Sentences are made only for a search.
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
    fn it_keeps_the_newest_and_never_grows() {
        let mut feed = Feed::default();
        for batch in 0..100 {
            feed.add((0..100).map(|at| round(batch * 100 + at)).collect(), 0);
        }
        assert_eq!((feed.lines().count(), feed.count(), feed.has_forgotten()), (LINES_MAX, 10_000, true));
        let newest = feed.newest(&[], &filter(&Topic::ALL, ""), 2);
        assert_eq!(newest.iter().map(|line| line.number).collect::<Vec<_>>(), [10_000, 9_999]);
    }

    #[test]
    fn a_flood_is_told_and_ends() {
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
        assert_eq!(pace.flood(), None, "there was a silence");
    }

    #[test]
    fn drops_are_told_in_sum_and_in_place() {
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
    fn breaks_are_told_once_and_pass_every_filter() {
        let mut feed = Feed::default();
        feed.interrupt();
        assert_eq!((feed.count(), feed.has_forgotten()), (0, false), "nothing was there to be broken");
        feed.add(vec![round(1)], 5);
        feed.interrupt();
        feed.interrupt();
        feed.through(NodeId::new("n2").expect("a valid name"));
        let shown = feed.newest(&[], &filter(&[], "no such words"), 10);
        assert_eq!((shown.len(), feed.has_forgotten()), (3, false), "{shown:?}");
    }

    #[test]
    fn a_filter_picks_by_group_and_by_words() {
        let mut feed = Feed::default();
        feed.add(vec![round(7), round(8)], 0);
        assert_eq!(feed.newest(&[], &Filter::default(), 10).len(), 0, "rounds are off at first");
        assert_eq!(feed.newest(&[], &filter(&Topic::ALL, " ROUND 7 "), 10).len(), 1);
        assert_eq!(feed.newest(&[], &filter(&[Topic::Change], ""), 10).len(), 0);
    }
}
