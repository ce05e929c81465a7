//! The model of the sequence diagram: a lane for each member, the messages between lanes, and key and status
//! changes. It is built from the event feed. This module reads no clock and draws nothing.

use crate::draw::{
    labels::cut,
    nodes::{State, WriteState},
    sequence_diagram::{self, Diagram, Lane, Phase},
};
use crate::format::counted;
use crate::live::model::feed::What;
use crate::live::model::knowledge::{Health, MemberRow};
use crate::live::model::message::{End, Message};
use crate::live::model::state::View;
use rumormill_core::sort::{sort, sort_by};
use rumormill_core::{Event, NodeId, Status, TraceEvent, TraceRecord};

/// Maximum cluster size at which every member gets a lane. A larger cluster gets at most
/// `LANES_OF_SOME` lanes.
pub(in crate::live) const LANES_MAX: usize = 30;
const LANES_OF_SOME: usize = 20;

/// Maximum length of a lane's label, in characters.
const NAME_CHARS_MAX: usize = 12;

/// Margin above the first lane, in pixels.
const TOP: f32 = 4.0;

/// Maximum time between the send and receive records of one message, in microseconds. Records that are
/// further apart belong to different messages, because a restarted node reuses message numbers.
const UNDER_WAY_MAX_US: u64 = 5_000_000;

/// A message counts as lost only if the receiver's gapless record extends this many microseconds past the
/// send time.
const NOTED_AFTER_US: u64 = 1_000_000;

/// A message between two lanes, built from the sender's record, the receiver's record, or both.
#[derive(Debug, Clone, PartialEq)]
pub(in crate::live) struct Talk {
    /// The lane indices of the sender and the receiver.
    pub lanes: (usize, usize),
    /// Send time in microseconds, if the sender's record is available.
    pub sent_us: Option<u64>,
    /// Arrival time in microseconds, if the receiver's record is available.
    pub came_us: Option<u64>,
    /// Whether the receiver was recording messages at the time and did not record this one.
    pub is_missing: bool,
    /// The sender's or the receiver's record, which opens when the user clicks the message.
    pub message: Message,
}

impl Talk {
    /// Returns `true` if `end` is a record of this message. Handshake messages have no number, so they are
    /// compared by timestamp.
    pub(in crate::live) fn is_of(&self, end: &Message) -> bool {
        let one = &self.message;
        (one.number, one.kind, one.ends()) == (end.number, end.kind, end.ends())
            && (one.number != 0 || one.at_us == end.at_us)
    }
}

/// An event that is marked on a member's lane.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::live) enum Sign {
    /// A key changed on the member.
    Changed,
    /// The member was marked as down.
    Down,
    /// The member became suspected.
    Suspect,
    /// The member became alive, and was not down before.
    Alive,
    /// The member became active again after it had been marked as down.
    Back,
}

#[derive(Debug, Clone, Default, PartialEq)]
pub(in crate::live) struct Lanes {
    /// The members that have a lane, from top to bottom.
    pub members: Vec<NodeId>,
    pub talks: Vec<Talk>,
    /// Key and status changes, as lane index, time in microseconds and kind.
    pub signs: Vec<(usize, u64, Sign)>,
    /// For each lane, the time of the latest recorded change of the tracked key, in microseconds.
    pub learned_us: Vec<Option<u64>>,
    /// The times at which the event feed was interrupted by a disconnect or a switch to another node,
    /// in microseconds.
    pub breaks_us: Vec<u64>,
    /// Number of events that the observed node dropped.
    pub dropped: u64,
    /// Whether any member's response was truncated.
    pub is_cut: bool,
    /// Time of the oldest record in the event feed, in microseconds.
    pub since_us: Option<u64>,
    /// Whether older records have been evicted from the event feed.
    pub is_full: bool,
}

/// A send or receive record that has not been paired with its counterpart yet.
struct Half {
    from: usize,
    to: usize,
    at_us: u64,
    message: Message,
}

/// For each lane, the intervals in which the dashboard has a gapless record of its messages.
struct Noted {
    /// Index of the observed node's lane.
    own: Option<usize>,
    /// The number of feed interruptions so far that affect all lanes, and the number that affect only the
    /// observed node's lane.
    breaks: (u64, u64),
    lanes: Vec<Vec<Stretch>>,
}

/// An interval in which all messages of one lane are known.
struct Stretch {
    /// Identifies the interval by the two interruption counts in `Noted::breaks` and the
    /// records' `Line::stretch`.
    name: (u64, u64, u64),
    first_us: u64,
    last_us: u64,
}

impl Noted {
    /// Extends a lane's gapless interval to a message recorded at `at_us`. A record without an interval
    /// `number` is ignored, because messages around it may be missing.
    fn note(&mut self, lane: usize, number: Option<u64>, at_us: u64) {
        let Some(number) = number else { return };
        let (all, own) = self.breaks;
        let name = (all, if self.own == Some(lane) { own } else { 0 }, number);
        match self.lanes[lane].last_mut().filter(|last| last.name == name) {
            Some(last) => {
                (last.first_us, last.last_us) = (last.first_us.min(at_us), last.last_us.max(at_us));
            }
            None => self.lanes[lane].push(Stretch { name, first_us: at_us, last_us: at_us }),
        }
    }

    /// Returns `true` if the record of `lane` is complete enough that it would contain a delivered message
    /// sent at `sent_us`.
    fn is_sure(&self, lane: usize, sent_us: u64) -> bool {
        let is_around = |stretch: &Stretch| {
            stretch.first_us <= sent_us && stretch.last_us >= sent_us.saturating_add(NOTED_AFTER_US)
        };
        self.lanes[lane].iter().any(is_around)
    }
}

impl Lanes {
    /// Builds the lanes from the feed's events at or after `from_us`.
    pub(in crate::live) fn new(view: &View, selected: Option<&NodeId>, from_us: u64) -> Self {
        let records: Vec<&TraceRecord> = view.feed.lines().filter_map(|line| line.record()).collect();
        let members = members(view, selected, &records);
        let place = |id: &NodeId| members.binary_search(id).ok();
        let mut lanes = Self {
            learned_us: vec![None; members.len()],
            since_us: records.first().map(|record| record.at.as_micros()),
            is_full: view.feed.has_forgotten(),
            ..Self::default()
        };
        let mut noted = Noted {
            own: view.node().and_then(place),
            breaks: (0, 0),
            lanes: members.iter().map(|_| Vec::new()).collect(),
        };
        let mut halves = Vec::new();
        let mut last_us = 0;
        for line in view.feed.lines() {
            match &line.what {
                What::Record(record) => {
                    last_us = record.at.as_micros();
                    if last_us < from_us {
                        continue;
                    }
                    let lane = record.node.as_ref().and_then(place);
                    if let Some(message) = Message::of(record) {
                        if let Some(lane) = lane {
                            noted.note(lane, line.stretch, last_us);
                        }
                        halves.extend(half(message, &place));
                    }
                    lanes.note(record, lane, &place, view);
                }
                What::Dropped(count) => {
                    noted.breaks.1 += 1;
                    lanes.dropped += if last_us >= from_us { *count } else { 0 };
                }
                What::Unrecorded(_) => lanes.is_cut |= last_us >= from_us,
                What::Gap | What::Closed | What::Through(_) => {
                    noted.breaks.0 += 1;
                    lanes.breaks_us.extend((last_us >= from_us).then_some(last_us));
                }
            }
        }
        lanes.talks = joined(halves, &noted);
        lanes.members = members;
        lanes
    }

    fn note(
        &mut self,
        record: &TraceRecord,
        lane: Option<usize>,
        place: &impl Fn(&NodeId) -> Option<usize>,
        view: &View,
    ) {
        let at_us = record.at.as_micros();
        match (&record.event, lane) {
            (TraceEvent::Node(Event::Changed { key, .. }), Some(lane)) => {
                self.signs.push((lane, at_us, Sign::Changed));
                let is_sought = view.around.sought.as_ref().is_some_and(|sought| sought.key == key.as_str());
                if is_sought {
                    // Feed lines are in order of arrival, not of timestamp, so keep the maximum.
                    let learned = &mut self.learned_us[lane];
                    *learned = (*learned).max(Some(at_us));
                }
            }
            // Many members report the same status change. Use only the observed node's report, as the other
            // views do.
            (TraceEvent::Node(Event::Member { id, status, was, .. }), _)
                if record.node.as_ref() == view.node() =>
            {
                let sign = match status {
                    Status::Down => Sign::Down,
                    Status::Suspect => Sign::Suspect,
                    _ if *was == Some(Status::Down) && status.is_active() => Sign::Back,
                    Status::Alive => Sign::Alive,
                    _ => return,
                };
                self.signs.extend(place(id).map(|lane| (lane, at_us, sign)));
            }
            _ => {}
        }
    }

    /// Adds past outages to a lane's `phases`: the periods in which its member was marked as down before
    /// it returned.
    fn with_outages(&self, lane: usize, mut phases: Vec<(u64, Phase)>) -> Vec<(u64, Phase)> {
        let mut down_us = 0;
        for &(_, at_us, sign) in self.signs.iter().filter(|(of, ..)| *of == lane) {
            if sign == Sign::Down {
                down_us = at_us;
            } else if sign == Sign::Back && down_us <= at_us {
                let first = phases.partition_point(|(from_us, _)| *from_us < down_us);
                let end = phases.partition_point(|(from_us, _)| *from_us <= at_us);
                let then = phases[..end].last().map_or(Phase::Up, |(_, phase)| *phase);
                phases.splice(first..end, [(down_us, Phase::Down), (at_us, then)]);
                down_us = at_us;
            }
        }
        phases
    }

    /// Builds the diagram, except for its time, size and selection. `rows` must contain all members, sorted
    /// by name.
    pub(in crate::live) fn diagram(&self, rows: &[MemberRow]) -> Diagram {
        let ids: Vec<&str> = self.members.iter().map(NodeId::as_str).collect();
        let lane = |((at, id), name): ((usize, &NodeId), String)| {
            let row = rows.binary_search_by(|row| row.id.cmp(id)).ok().map(|at| &rows[at]);
            Lane { name, phases: self.with_outages(at, self.phases(at, row)), end: None }
        };
        let message = |(id, talk): (u64, &Talk)| sequence_diagram::Message {
            id,
            lanes: talk.lanes,
            sent_us: talk.sent_us,
            came_us: talk.came_us,
            is_payload: talk.message.kind.is_payload(),
            is_lost: talk.is_missing,
        };
        let sign = |(lane, at_us, sign): &(usize, u64, Sign)| {
            let (state, news) = match sign {
                Sign::Changed => (State::Alive, WriteState::Has),
                Sign::Alive | Sign::Back => (State::Alive, WriteState::Lacks),
                Sign::Suspect => (State::Suspect, WriteState::Lacks),
                Sign::Down => (State::Down, WriteState::Lacks),
            };
            (*lane, *at_us, state, news)
        };
        let why = if self.is_full { "not kept" } else { "not watched" };
        Diagram {
            lanes: self.members.iter().enumerate().zip(cut(&ids, NAME_CHARS_MAX)).map(lane).collect(),
            messages: (0..).zip(&self.talks).map(message).collect(),
            signs: self.signs.iter().map(sign).collect(),
            borders: self.breaks_us.iter().map(|at_us| (*at_us, String::new())).collect(),
            unknown: Some((self.since_us.unwrap_or(u64::MAX), why)),
            top: TOP,
            ..Diagram::default()
        }
    }

    /// Returns the known phases of a lane, each with its start time in microseconds.
    fn phases(&self, lane: usize, row: Option<&MemberRow>) -> Vec<(u64, Phase)> {
        match row.map(|row| (row.health, row.has)) {
            Some((Health::Down, _)) => {
                // Draw the member as up until it was last marked as down.
                let mut signs = self.signs.iter().rev();
                let turned = signs.find(|(of, _, sign)| *of == lane && *sign == Sign::Down);
                vec![(0, Phase::Up), (turned.map_or(0, |(_, at_us, _)| *at_us), Phase::Down)]
            }
            Some((Health::Left, _)) | None => vec![(0, Phase::Left)],
            Some((_, Some(WriteState::Has))) => {
                // If the member's events are unavailable, it is known to have the change now, but not
                // since when.
                match (self.learned_us[lane], self.learned_us.iter().flatten().min()) {
                    (Some(at_us), _) => vec![(0, Phase::Up), (at_us, Phase::Fresh)],
                    (None, Some(first_us)) => vec![(0, Phase::Up), (*first_us, Phase::Unrecorded)],
                    (None, None) if row.is_some_and(|row| row.is_self) => vec![(0, Phase::Fresh)],
                    (None, None) => vec![(0, Phase::Unrecorded)],
                }
            }
            Some((_, Some(WriteState::Unknown))) => vec![(0, Phase::Unrecorded)],
            Some(_) => vec![(0, Phase::Up)],
        }
    }

    /// Describes the number of messages that a lane sent or received.
    pub(in crate::live) fn words(&self, lane: usize) -> String {
        let count = self.talks.iter().filter(|talk| talk.lanes.0 == lane || talk.lanes.1 == lane).count();
        counted(count, "message", "messages")
    }
}

/// Returns the members that get a lane. In a small cluster these are all members. Otherwise they are the
/// observed node, the selected member, and the members with the most recent messages.
fn members(view: &View, selected: Option<&NodeId>, records: &[&TraceRecord]) -> Vec<NodeId> {
    if view.members.len() <= LANES_MAX {
        return view.members.keys().cloned().collect();
    }
    let mut members: Vec<NodeId> = view.node().into_iter().chain(selected).cloned().collect();
    members.dedup();
    let told = records.iter().rev().filter_map(|record| Message::of(record));
    for id in told.flat_map(|message| [Some(message.node), message.other]).flatten() {
        if members.len() == LANES_OF_SOME {
            break;
        }
        if !members.contains(&id) && view.members.contains_key(&id) {
            members.push(id);
        }
    }
    sort(&mut members);
    members
}

fn half(message: Message, place: &impl Fn(&NodeId) -> Option<usize>) -> Option<Half> {
    let [from, to] = message.ends();
    let (from, to) = (place(from?)?, place(to?)?);
    Some(Half { from, to, at_us: message.at_us, message })
}

/// Pairs the send and receive records of each message, and marks lost messages.
fn joined(mut halves: Vec<Half>, noted: &Noted) -> Vec<Talk> {
    let key = |half: &Half| (half.from, half.to, half.message.number, half.at_us);
    sort_by(&mut halves, |a, b| key(a).cmp(&key(b)));
    let mut talks: Vec<Talk> = Vec::new();
    for half in halves {
        let is_sent = matches!(half.message.end, End::Sent { .. });
        let is_other_end = |last: &Talk| {
            let known_us = last.sent_us.or(last.came_us).unwrap_or_default();
            let is_missed = if is_sent { last.sent_us.is_none() } else { last.came_us.is_none() };
            last.lanes == (half.from, half.to)
                && half.message.number != 0
                && last.message.number == half.message.number
                && is_missed
                && half.at_us.abs_diff(known_us) < UNDER_WAY_MAX_US
        };
        match talks.last_mut().filter(|last| is_other_end(last)) {
            Some(last) if is_sent => last.sent_us = Some(half.at_us),
            Some(last) => last.came_us = Some(half.at_us),
            None => talks.push(Talk {
                lanes: (half.from, half.to),
                sent_us: is_sent.then_some(half.at_us),
                came_us: (!is_sent).then_some(half.at_us),
                is_missing: false,
                message: half.message,
            }),
        }
    }
    for talk in talks.iter_mut().filter(|talk| talk.came_us.is_none() && talk.message.number != 0) {
        let sent_us = talk.sent_us.unwrap_or_default();
        talk.is_missing = noted.is_sure(talk.lanes.1, sent_us);
    }
    talks
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::live::fixtures::{id, member, own, snapshot, status};
    use crate::live::model::feed::Account;
    use rumormill_api::exact::ServerMessage;
    use rumormill_core::{Cause, Instant, MessageKind};

    const S: u64 = 1_000_000;

    fn view(records: Vec<TraceRecord>) -> View {
        let mut view = View::default();
        let others = ["b", "c"].map(|name| member(name, Status::Alive));
        view.apply(snapshot(S, status("a", 5), [own("a")].into_iter().chain(others).collect()), 1_000);
        view.apply(ServerMessage::Trace { records, dropped: 0 }, 1_000);
        view
    }

    fn record(node: &str, at_us: u64, event: Event) -> TraceRecord {
        TraceRecord { at: Instant::from_micros(at_us), node: Some(id(node)), event: TraceEvent::Node(event) }
    }

    fn sent(node: &str, to: &str, number: u64, at_us: u64) -> TraceRecord {
        let (kind, cause) = (MessageKind::Rumor, Cause::Tree);
        record(node, at_us, Event::Sent { to: Some(id(to)), number, kind, bytes: 9, writes: 1, cause })
    }

    fn came(node: &str, from: &str, number: u64, at_us: u64) -> TraceRecord {
        let kind = MessageKind::Rumor;
        record(node, at_us, Event::Received { from: id(from), number, kind, bytes: 9, news: true })
    }

    /// A message's sender lane, receiver lane, send time, arrival time, and whether it is lost.
    type Drawn = (usize, usize, Option<u64>, Option<u64>, bool);

    fn talks(records: Vec<TraceRecord>) -> Vec<Drawn> {
        let lanes = Lanes::new(&view(records), None, 0);
        let flat = |talk: &Talk| (talk.lanes.0, talk.lanes.1, talk.sent_us, talk.came_us, talk.is_missing);
        lanes.talks.iter().map(flat).collect()
    }

    #[test]
    fn send_and_receive_records_are_paired() {
        let both = talks(vec![sent("a", "b", 7, 5 * S), came("b", "a", 7, 5 * S + 400)]);
        assert_eq!(both, [(0, 1, Some(5 * S), Some(5 * S + 400), false)]);
        let skewed = talks(vec![sent("a", "b", 7, 5 * S), came("b", "a", 7, 5 * S - 90)]);
        assert_eq!(skewed, [(0, 1, Some(5 * S), Some(5 * S - 90), false)], "a small clock skew is tolerated");
        let apart = talks(vec![sent("a", "b", 7, 5 * S), came("b", "a", 7, 50 * S)]);
        assert_eq!(apart.len(), 2, "a restarted sender reuses message numbers");
        let greetings = talks(vec![sent("a", "b", 0, 5 * S), came("b", "a", 0, 5 * S + 9)]);
        assert_eq!(greetings.len(), 2, "handshake messages have no number to pair by");
    }

    #[test]
    fn message_with_one_record_has_only_that_timestamp() {
        assert_eq!(talks(vec![sent("a", "b", 7, 5 * S)]), [(0, 1, Some(5 * S), None, false)]);
        assert_eq!(talks(vec![came("a", "c", 7, 5 * S)]), [(2, 0, None, Some(5 * S), false)]);
        let noted = vec![came("b", "c", 1, 4 * S), sent("a", "b", 7, 5 * S), came("b", "c", 2, 7 * S)];
        let missing =
            talks(noted).into_iter().find(|talk| talk.0 == 0).expect("the message from a should exist");
        assert_eq!(
            missing,
            (0, 1, Some(5 * S), None, true),
            "b was recording messages and did not record this one"
        );
    }

    #[test]
    fn message_is_not_marked_lost_if_the_receivers_record_has_gaps() {
        let account = |stretch, records| Account { records, stretch, is_here: true, untold: None };
        let is_missing = |between: fn(&mut View), stretches: [Option<u64>; 2]| {
            let mut view = view(vec![sent("a", "b", 7, 5 * S)]);
            view.feed.add_account(account(stretches[0], vec![came("b", "c", 1, 4 * S)]));
            between(&mut view);
            view.feed.add_account(account(stretches[1], vec![came("b", "c", 2, 7 * S)]));
            Lanes::new(&view, None, 0).talks.iter().any(|talk| talk.is_missing)
        };
        let nothing = |_: &mut View| {};
        assert!(is_missing(nothing, [Some(1), Some(1)]));
        assert!(!is_missing(nothing, [Some(1), Some(2)]), "the records are in different gapless intervals");
        assert!(!is_missing(nothing, [None, None]), "the receiver's messages were skipped");
        assert!(!is_missing(View::interrupt, [Some(1), Some(1)]), "the connection was lost");
        assert!(
            !is_missing(|view| view.feed.through(id("c")), [Some(1), Some(1)]),
            "the observed node changed"
        );
        let drop = |view: &mut View| view.feed.add(vec![], 3);
        assert!(
            is_missing(drop, [Some(1), Some(1)]),
            "records dropped by the observed node do not affect b's lane"
        );
    }

    #[test]
    fn message_is_not_marked_lost_if_the_observed_node_dropped_records() {
        let is_missing = |dropped| {
            let mut view = view(vec![came("a", "b", 1, 4 * S), sent("b", "a", 7, 5 * S)]);
            view.feed.add(vec![came("a", "b", 8, 7 * S)], dropped);
            Lanes::new(&view, None, 0).talks.iter().any(|talk| talk.is_missing)
        };
        assert!(is_missing(0) && !is_missing(2));
    }

    #[test]
    fn key_and_status_changes_are_marked_once() {
        let down = |node: &str, at_us| {
            let incarnation = rumormill_core::Incarnation(1);
            record(node, at_us, Event::Member { id: id("c"), incarnation, status: Status::Down, was: None })
        };
        let key = rumormill_core::store::Key::new("k").expect("a valid key");
        let changed = Event::Changed { key, kind: rumormill_core::Kind::Register, from: None };
        let twice = [4 * S, 5 * S].map(|at_us| record("b", at_us, changed.clone()));
        let mut view = view([down("a", 3 * S), down("b", 3 * S)].into_iter().chain(twice).collect());
        view.around.seek(Some("k"));
        view.interrupt();
        let lanes = Lanes::new(&view, None, 0);
        assert_eq!(
            lanes.signs,
            [(2, 3 * S, Sign::Down), (1, 4 * S, Sign::Changed), (1, 5 * S, Sign::Changed)]
        );
        let row = crate::live::model::knowledge::row(&view.members[&id("a")], &view, 0);
        let phases = lanes.phases(0, Some(&MemberRow { has: Some(WriteState::Has), ..row }));
        assert_eq!(
            phases,
            [(0, Phase::Up), (5 * S, Phase::Unrecorded)],
            "the time at which a received the change is unknown"
        );
        assert_eq!((lanes.learned_us, lanes.breaks_us), (vec![None, Some(5 * S), None], vec![5 * S]));
        assert_eq!((lanes.since_us, Lanes::new(&view, None, 9 * S).signs.len()), (Some(3 * S), 0));
    }

    #[test]
    fn past_outage_stays_on_the_lane_after_the_member_returns() {
        let signs = vec![(0, 2, Sign::Back), (0, 5, Sign::Down), (0, 8, Sign::Back)];
        let phases =
            Lanes { signs, ..Lanes::default() }.with_outages(0, vec![(0, Phase::Up), (6, Phase::Unrecorded)]);
        assert_eq!(phases, [(0, Phase::Down), (2, Phase::Up), (5, Phase::Down), (8, Phase::Unrecorded)]);
    }

    #[test]
    fn large_cluster_has_lanes_for_observed_selected_and_communicating_members() {
        let mut view = view(vec![came("a", "m70", 1, 5 * S)]);
        let many = (10..90).map(|at| member(&format!("m{at}"), Status::Alive));
        view.apply(snapshot(6 * S, status("a", 5), [own("a")].into_iter().chain(many).collect()), 6_000);
        let lanes = Lanes::new(&view, Some(&id("m33")), 0);
        assert_eq!(lanes.members, [id("a"), id("m33"), id("m70")]);
    }
}
