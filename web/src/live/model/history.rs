//! The history behind the timeline: one snapshot of the view per second, and the event feed, for the last
//! few minutes.
//!
//! Snapshots share unchanged data. The history is bounded and evicts its oldest data first. This module reads
//! no clock and performs no I/O.

use crate::live::model::feed::{Feed, Line};
use crate::live::model::knowledge;
use crate::live::model::rates::RateSeries;
use crate::live::model::state::View;
use rumormill_core::{Event, NodeId, Status, TraceEvent, TraceRecord};
use std::{collections::VecDeque, rc::Rc};

pub use crate::ui::time_bar::Step;

/// Length of the history, in microseconds on the observed node's clock (ten minutes).
pub const KEPT_US: u64 = 600_000_000;

/// Minimum interval between periodic snapshots, in microseconds.
const APART_US: u64 = 1_000_000;

/// Maximum total number of members, entries and membership matrix cells in all snapshots. An unchanged list
/// is shared, and counts once. The limit allows ten minutes of 100 members that all change every second, or
/// one minute of 1,000.
const CELLS_MAX: usize = 60_000;

/// Maximum number of event lines. This covers about ten minutes of an idle cluster, or a second of an
/// event flood.
const LINES_MAX: usize = 12_000;

/// Maximum number of marks on the timeline.
const MARKS_MAX: usize = 60;

/// Timeline marks of the same kind are merged if they are closer than this, in microseconds.
const MARKS_APART_US: u64 = 2_000_000;

/// A snapshot of the view at one point in time.
#[derive(Debug, Clone)]
struct Moment {
    view: View,
    /// Number of the feed's newest line when the snapshot was taken.
    line: u64,
    dropped: u64,
    cells: usize,
    /// The fraction of members that were in sync, or `None` if the dashboard was disconnected.
    in_sync: Option<f32>,
}

/// An event that is marked on the timeline.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Mark {
    /// This member was marked as down.
    Down(NodeId),
    /// This member and at least one other were marked as down at about the same time.
    DownWithOthers(NodeId),
    /// This key changed.
    Wrote(String),
}

/// The snapshots, events and timeline marks of the last few minutes.
#[derive(Debug, Clone, Default)]
pub struct History {
    moments: VecDeque<Moment>,
    lines: VecDeque<Rc<Line>>,
    marks: VecDeque<(u64, Mark)>,
    cells: usize,
    /// Number of the newest feed line that has been processed.
    seen: u64,
    /// The latest timestamp from the observed node, in microseconds. Other members' events are clamped to it,
    /// because inexact clock offsets can place them in the future.
    now_us: u64,
}

impl History {
    /// Records the new events in `view`, and takes a snapshot if one is due.
    ///
    /// Switching to another cluster clears the history. Switching to another node of the same cluster
    /// continues it, but discards the snapshots that are in the future by the new node's clock.
    pub fn note(&mut self, view: &View) {
        let (at_us, _) = view.told_at();
        let cluster = |view: &View| view.status.as_ref().map(|status| status.cluster.clone());
        let is_void =
            |last: &mut Moment| cluster(&last.view) != cluster(view) || at_us < last.view.told_at().0;
        while let Some(void) = self.moments.pop_back_if(is_void) {
            self.cells -= void.cells;
            self.now_us = at_us;
            self.marks.retain(|(mark_us, _)| *mark_us <= at_us);
            if self.moments.is_empty() {
                *self = Self { seen: view.feed.count(), ..Self::default() };
            }
        }
        self.now_us = self.now_us.max(at_us);
        self.note_lines(&view.feed, view.node());
        let is_due = self.moments.back().is_none_or(|last| {
            at_us.saturating_sub(last.view.told_at().0) >= APART_US
                || last.view.is_current() != view.is_current()
        });
        if is_due && view.status.is_some() {
            self.keep(view);
        }
    }

    /// Takes a snapshot of `view` immediately, and evicts data that exceeds the limits.
    pub fn keep(&mut self, view: &View) {
        let kept = view.kept();
        let cells = cells(&kept, self.moments.back().map(|moment| &moment.view));
        self.cells += cells;
        let (line, dropped) = (view.feed.count(), view.feed.dropped());
        let in_sync = knowledge::part_in_sync(view, view.told_at().1);
        self.moments.push_back(Moment { view: kept, line, dropped, cells, in_sync });
        let oldest_us = view.told_at().0.saturating_sub(KEPT_US);
        let is_over = |history: &Self| {
            let first = history.moments.front().is_some_and(|first| first.view.told_at().0 < oldest_us);
            history.moments.len() > 1 && (first || history.cells > CELLS_MAX)
        };
        while is_over(self) {
            self.cells -= self.moments.pop_front().map_or(0, |moment| moment.cells);
        }
        let first_line = self.moments.front().map_or(0, |first| first.line);
        let first_us = self.first_us().unwrap_or_default();
        while self.lines.front().is_some_and(|line| line.number < first_line) {
            self.lines.pop_front();
        }
        self.marks.retain(|(at_us, _)| *at_us >= first_us);
    }

    fn note_lines(&mut self, feed: &Feed, own: Option<&NodeId>) {
        let fresh: Vec<_> = feed.lines().rev().take_while(|line| line.number > self.seen).cloned().collect();
        let records = fresh.iter().filter_map(|line| line.record());
        let told_us =
            records.filter(|record| record.node.as_ref() == own).map(|record| record.at.as_micros());
        self.now_us = told_us.fold(self.now_us, u64::max);
        for line in fresh.into_iter().rev() {
            if let Some((at_us, mark)) = self.time(&line).zip(line.record().and_then(mark)) {
                self.note_mark(at_us, mark);
            }
            if self.lines.len() == LINES_MAX {
                self.lines.pop_front();
            }
            self.lines.push_back(line);
        }
        self.seen = feed.count();
    }

    /// Returns the time of a line on the observed node's clock, or `None` if it is unknown.
    fn time(&self, line: &Line) -> Option<u64> {
        let record = line.record().filter(|_| line.is_here)?;
        Some(record.at.as_micros().min(self.now_us))
    }

    fn note_mark(&mut self, at_us: u64, mark: Mark) {
        let is_write = |mark: &Mark| matches!(mark, Mark::Wrote(_));
        let is_close = |(last_us, last): &&mut (u64, Mark)| {
            is_write(last) == is_write(&mark) && at_us.abs_diff(*last_us) < MARKS_APART_US
        };
        if let Some((_, last)) = self.marks.iter_mut().rev().take(4).find(is_close) {
            if let (Mark::Down(first), true) = (&*last, *last != mark) {
                *last = Mark::DownWithOthers(first.clone());
            }
            return;
        }
        if self.marks.len() == MARKS_MAX {
            self.marks.pop_front();
        }
        self.marks.push_back((at_us, mark));
    }

    /// Returns the time of the oldest snapshot, on the observed node's clock.
    pub fn first_us(&self) -> Option<u64> {
        self.moments.front().map(|first| first.view.told_at().0)
    }

    /// Returns the timeline marks and their times.
    pub fn marks(&self) -> impl Iterator<Item = &(u64, Mark)> {
        self.marks.iter()
    }

    /// Returns the time of each snapshot and the fraction of members that were in sync. The fraction is
    /// `None` if the dashboard was disconnected.
    pub fn in_sync(&self) -> impl Iterator<Item = (u64, Option<f32>)> {
        self.moments.iter().map(|moment| (moment.view.told_at().0, moment.in_sync))
    }

    /// Reconstructs the view at `at_us` on the observed node's clock. Also returns the corresponding time on
    /// the browser's clock, in milliseconds.
    pub fn at(&self, at_us: u64) -> Option<(View, u64)> {
        let after = self.moments.partition_point(|moment| moment.view.told_at().0 <= at_us);
        let place = after.checked_sub(1).or(self.moments.front().map(|_| 0))?;
        let moment = &self.moments[place];
        let mut view = moment.view.clone();
        view.feed = Feed::of(self.lines_until(at_us, place), moment.line, moment.dropped);
        let (told_us, heard_ms) = view.told_at();
        let far_us = KEPT_US / 2;
        let since = self.moments.iter().take(place + 1);
        for before in since.skip_while(|before| before.view.told_at().0 + far_us < told_us) {
            match &before.view.status {
                Some(status) if before.view.is_current() => {
                    view.rates.count(&status.totals, before.view.told_at().0);
                }
                _ => RateSeries::interrupt(&mut view.rates),
            }
        }
        Some((view, heard_ms + at_us.saturating_sub(told_us) / 1_000))
    }

    /// Returns the event lines up to `at_us`. Lines that arrived before the snapshot at index `place` are
    /// included regardless of their timestamps, because other members use their own clocks.
    fn lines_until(&self, at_us: u64, place: usize) -> impl DoubleEndedIterator<Item = &Rc<Line>> {
        let line = self.moments[place].line;
        let next = self.moments.get(place + 1).map_or(u64::MAX, |next| next.line);
        let mut count = self.lines.partition_point(|known| known.number <= line);
        let is_past = |line: &Rc<Line>| self.time(line).map_or(line.number <= next, |known| known <= at_us);
        while self.lines.get(count).is_some_and(is_past) {
            count += 1;
        }
        self.lines.iter().take(count)
    }

    /// Returns the time that `step` moves to from `from_us`, or `None` if there is nothing to step to.
    pub fn step(&self, from_us: u64, step: Step) -> Option<u64> {
        let first_us = self.first_us()?;
        let own = self.moments.back()?.view.node().cloned();
        let is_round = matches!(step, Step::BackRound | Step::Round);
        let is_own_round = |record: &TraceRecord| {
            matches!(record.event, TraceEvent::Node(Event::Round { .. })) && record.node == own
        };
        let is_wanted = |line: &&Rc<Line>| !is_round || line.record().is_some_and(is_own_round);
        let times = || {
            let times = self.lines.iter().filter(is_wanted).filter_map(|line| self.time(line));
            times.filter(|at_us| *at_us >= first_us)
        };
        match step {
            Step::Start => Some(first_us),
            Step::Event | Step::Round => times().filter(|at_us| *at_us > from_us).min(),
            Step::BackEvent | Step::BackRound => {
                times().filter(|at_us| *at_us < from_us).max().or((from_us > first_us).then_some(first_us))
            }
        }
    }
}

/// Returns the number of items in the snapshot `kept` that are not shared with the previous snapshot.
fn cells(kept: &View, before: Option<&View>) -> usize {
    let mut cells = 1;
    if before.is_none_or(|before| !Rc::ptr_eq(&before.members, &kept.members)) {
        cells += kept.members.len();
    }
    if before.is_none_or(|before| !Rc::ptr_eq(&before.entries, &kept.entries)) {
        cells += kept.entries.len();
    }
    for (id, belief) in &kept.around.beliefs {
        let before = before.and_then(|before| before.around.beliefs.get(id));
        if before.is_none_or(|before| !Rc::ptr_eq(&before.of, &belief.of)) {
            cells += belief.of.len();
        }
        if before.is_none_or(|before| !Rc::ptr_eq(&before.linked, &belief.linked)) {
            cells += belief.linked.len();
        }
    }
    cells
}

/// Returns the timeline mark for a record, if it has one.
fn mark(record: &TraceRecord) -> Option<Mark> {
    match &record.event {
        TraceEvent::Node(Event::Member { id, status: Status::Down, .. }) => Some(Mark::Down(id.clone())),
        TraceEvent::Node(Event::Changed { key, .. }) => Some(Mark::Wrote(key.as_str().to_owned())),
        _ => None,
    }
}

impl Feed {
    /// Rebuilds the feed as it was when `lines` ended.
    fn of<'a>(lines: impl DoubleEndedIterator<Item = &'a Rc<Line>>, count: u64, dropped: u64) -> Self {
        let mut newest: Vec<_> = lines.rev().take(crate::live::model::feed::LINES_MAX).cloned().collect();
        newest.reverse();
        Self::restored(newest.into(), count, dropped)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::live::fixtures::{id, member, own, snapshot, status, update};
    use crate::live::model::around::Belief;
    use crate::live::model::feed::Account;
    use rumormill_api::exact::ServerMessage;
    use rumormill_api::{StatusView, Totals};
    use rumormill_core::ordered::{Map, Set};
    use rumormill_core::{Incarnation, Instant};

    const S: u64 = 1_000_000;

    fn record(at_us: u64, event: Event) -> TraceRecord {
        TraceRecord { at: Instant::from_micros(at_us), node: Some(id("a")), event: TraceEvent::Node(event) }
    }

    fn live() -> (View, History) {
        let mut view = View::default();
        view.apply(snapshot(S, status("a", 1), vec![own("a"), member("b", Status::Alive)]), 1_000);
        let mut history = History::default();
        history.note(&view);
        (view, history)
    }

    fn tell(view: &mut View, history: &mut History, at_us: u64, notice: ServerMessage) {
        view.apply(notice, at_us / 1_000);
        history.note(view);
    }

    fn sending(at_us: u64) -> StatusView {
        let totals = Totals { sent_messages: at_us / S * 10, ..Totals::default() };
        StatusView { totals, ..status("a", 1) }
    }

    #[test]
    fn past_view_is_reconstructed_from_history() {
        let (mut view, mut history) = live();
        for second in 2..=20 {
            let members = if second == 10 { vec![member("b", Status::Down)] } else { vec![] };
            let at_us = second * S;
            let round = record(at_us + 500_000, Event::Round { number: second });
            tell(&mut view, &mut history, at_us, update(at_us, sending(at_us), members));
            tell(&mut view, &mut history, at_us, ServerMessage::Trace { records: vec![round], dropped: 0 });
        }
        let health = |at_us| {
            let (view, _) = history.at(at_us).expect("the snapshot should be retained");
            view.members[&id("b")].view.status
        };
        assert_eq!([health(9 * S + 999_999), health(10 * S)], [Status::Alive, Status::Down]);
        let (past, now_ms) = history.at(12 * S + 700_000).expect("the snapshot should be retained");
        assert_eq!(now_ms, 12_700);
        assert_eq!(past.node_clock_us(now_ms), 12 * S + 700_000);
        assert_eq!(past.feed.count(), 11, "the feed ends with the round at that time");
        assert!(past.rates.current().is_some_and(|rates| rates.sent_messages.round() as u64 == 10));
        assert_eq!(view.feed.count() - past.feed.count(), 8, "the later events are excluded");
    }

    #[test]
    fn steps_move_by_event_and_by_round() {
        let (mut view, mut history) = live();
        let link = Event::LinkUp { peer: id("b"), dialed: true };
        let records = vec![
            record(2 * S, Event::Round { number: 1 }),
            record(2 * S + 7, link),
            record(3 * S, Event::Round { number: 2 }),
        ];
        tell(&mut view, &mut history, 3 * S, ServerMessage::Trace { records, dropped: 0 });
        tell(&mut view, &mut history, 4 * S, update(4 * S, sending(4 * S), vec![]));
        let step = |from_us, step| history.step(from_us, step);
        assert_eq!(step(4 * S, Step::BackEvent), Some(3 * S));
        assert_eq!(step(3 * S, Step::BackEvent), Some(2 * S + 7));
        assert_eq!(step(3 * S, Step::BackRound), Some(2 * S));
        assert_eq!(step(2 * S, Step::BackRound), Some(S), "stepping back stops at the oldest snapshot");
        assert_eq!(step(S, Step::BackRound), None);
        assert_eq!([step(2 * S, Step::Event), step(2 * S, Step::Round)], [Some(2 * S + 7), Some(3 * S)]);
        assert_eq!([step(9 * S, Step::Start), step(9 * S, Step::Event)], [Some(S), None]);
    }

    #[test]
    fn events_on_unaligned_clocks_have_no_steps_or_marks() {
        let (mut view, mut history) = live();
        let down = |at_us, name: &str| {
            let incarnation = Incarnation(1);
            let event = Event::Member { id: id(name), incarnation, status: Status::Down, was: None };
            TraceRecord { node: Some(id("b")), ..record(at_us, event) }
        };
        let account = |records, is_here| Account { records, is_here, ..Account::default() };
        tell(&mut view, &mut history, 2 * S, update(2 * S, sending(2 * S), vec![]));
        view.feed.add_account(account(vec![down(90 * S, "x"), down(S + 5, "y")], false));
        view.feed.add_account(account(vec![down(2 * S - 9, "c"), down(2 * S + 9, "d")], true));
        tell(&mut view, &mut history, 3 * S, update(3 * S, sending(3 * S), vec![]));
        view.feed.add_account(account(vec![down(3 * S + 9, "e")], true));
        history.note(&view);
        let marks: Vec<_> = history.marks().cloned().collect();
        assert_eq!(marks, [(2 * S - 9, Mark::DownWithOthers(id("c")))], "c, d and e share one mark");
        assert_eq!(
            history.step(2 * S + 9, Step::Event),
            Some(3 * S),
            "a future timestamp is clamped to the present"
        );
        assert_eq!(history.step(3 * S, Step::Event), None);
        assert_eq!(
            history.step(2 * S - 9, Step::BackEvent),
            Some(S),
            "stepping back stops at the oldest snapshot"
        );
        assert_eq!(history.at(2 * S + 9).map(|(past, _)| past.feed.count()), Some(4));
    }

    #[test]
    fn history_stays_within_its_limits() {
        let (mut view, mut history) = live();
        for second in 2..2_000 {
            let at_us = second * S;
            let records = (0..20).map(|at| record(at_us + at, Event::Round { number: at })).collect();
            tell(&mut view, &mut history, at_us, ServerMessage::Trace { records, dropped: 0 });
            tell(&mut view, &mut history, at_us, update(at_us, sending(at_us), vec![]));
        }
        assert_eq!(history.moments.len() as u64, KEPT_US / APART_US + 1);
        assert!(history.lines.len() <= LINES_MAX);
        assert_eq!(history.first_us(), Some(1_999 * S - KEPT_US));
        for second in 2_000..2_400 {
            let at_us = second * S;
            let members = (0..1_000).map(|at| member(&format!("m{at}"), Status::Alive)).collect::<Vec<_>>();
            tell(&mut view, &mut history, at_us, update(at_us, sending(at_us), members));
        }
        assert!(history.cells <= CELLS_MAX && history.moments.len() <= 60, "{}", history.moments.len());
    }

    #[test]
    fn snapshot_keeps_its_line_count_after_its_lines_are_evicted() {
        let (mut view, mut history) = live();
        let flood = |second: u64, count| {
            let round = |at| record(second * S + at, Event::Round { number: at });
            ServerMessage::Trace { records: (0..count).map(round).collect(), dropped: 0 }
        };
        tell(&mut view, &mut history, 2 * S, flood(2, 1_999));
        tell(&mut view, &mut history, 3 * S, update(3 * S, sending(3 * S), vec![]));
        for second in 4..12 {
            tell(&mut view, &mut history, second * S, flood(second, 2_000));
        }
        let (past, _) = history.at(3 * S).expect("the snapshot should be retained");
        assert_eq!((past.feed.lines().count(), past.feed.count()), (0, 1_999));
        assert_eq!(view.feed.count() - past.feed.count(), 16_000, "the later events are excluded");
        assert!(past.feed.has_forgotten(), "the lines are reported as evicted");
    }

    #[test]
    fn unchanged_member_lists_count_once_towards_the_limit() {
        let (mut view, mut history) = live();
        let of: Rc<Map<_, _>> = Rc::new((0..600).map(|at| (id(&format!("m{at}")), Status::Alive)).collect());
        let linked: Rc<Set<_>> = Rc::new((0..400).map(|at| id(&format!("m{at}"))).collect());
        let mut tell = |second: u64, of: &Rc<Map<_, _>>, linked: &Rc<Set<_>>| {
            let (of, linked) = (Rc::clone(of), Rc::clone(linked));
            let belief = Belief { of, linked, at_ms: second * 1_000, error: None };
            view.around.beliefs.insert(id("b"), Rc::new(belief));
            tell(&mut view, &mut history, second * S, update(second * S, sending(second * S), vec![]));
            (history.cells, history.moments.len())
        };
        let (first, _) = tell(2, &of, &linked);
        assert_eq!(
            (first > 1_000, tell(3, &of, &linked)),
            (true, (first + 1, 3)),
            "an unchanged response adds no cells"
        );
        assert_eq!(
            tell(4, &Rc::new((*of).clone()), &linked),
            (first + 602, 4),
            "the unchanged links are not counted again"
        );
        for second in 5..500 {
            let (cells, moments) = tell(second, &Rc::new((*of).clone()), &Rc::new((*linked).clone()));
            assert!(cells <= CELLS_MAX && moments <= 70, "{cells} cells in {moments} snapshots");
        }
    }

    #[test]
    fn history_records_marks_and_disconnects_and_survives_failover() {
        let (mut view, mut history) = live();
        let down = Event::Member {
            id: id("b"),
            incarnation: Incarnation(1),
            status: Status::Down,
            was: Some(Status::Suspect),
        };
        let records = vec![record(2 * S, down.clone()), record(2 * S + 9, down)];
        tell(&mut view, &mut history, 2 * S, ServerMessage::Trace { records, dropped: 0 });
        tell(&mut view, &mut history, 3 * S, update(3 * S, sending(3 * S), vec![]));
        view.interrupt();
        history.note(&view);
        let newest = |history: &History| history.in_sync().last();
        assert_eq!(newest(&history), Some((3 * S, None)), "the fraction is unknown while disconnected");
        tell(&mut view, &mut history, 9 * S, snapshot(9 * S, sending(9 * S), vec![own("a")]));
        assert_eq!(history.marks().count(), 1, "duplicate events share one mark");
        assert_eq!(newest(&history), Some((9 * S, Some(1.0))));
        let (past, _) = history.at(5 * S).expect("the snapshot should be retained");
        assert!(!past.is_current(), "the dashboard was disconnected at that time");
        tell(&mut view, &mut history, 10 * S, snapshot(77 * S, status("b", 1), vec![own("b")]));
        assert_eq!(
            (history.first_us(), history.marks().count()),
            (Some(S), 1),
            "a failover keeps the history"
        );
        tell(&mut view, &mut history, 11 * S, snapshot(70 * S, status("c", 1), vec![own("c")]));
        assert!(
            history.in_sync().map(|(at_us, _)| at_us).is_sorted(),
            "snapshots stay ordered if the new node's clock is behind"
        );
        let other = StatusView { cluster: "another".into(), ..status("d", 1) };
        tell(&mut view, &mut history, 12 * S, snapshot(80 * S, other, vec![own("d")]));
        assert_eq!(history.first_us(), Some(80 * S));
    }
}
