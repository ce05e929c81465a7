//! Formats trace records as sentences and filters them.

use crate::format::seconds;
use rumormill_core::event::{DropReason, Event, TraceEvent, TraceRecord};
use rumormill_core::ordered::Map;
use rumormill_core::store::{ChangeCause, Kind};
use rumormill_core::{NodeId, Status};
use serde::{Deserialize, Serialize};

/// The category of an entry in the event list.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Topic {
    /// A write was made or received.
    Change,
    /// A node's membership status changed, either in reality or as seen by a peer.
    Member,
    /// A fault was injected or removed, such as a node crash, a pause or a network partition.
    Fault,
    Loss,
    /// The rate limiter prevented a node from sending a message.
    Limit,
    /// A message was sent or received.
    Message,
    /// A connection between two nodes was opened or closed.
    Link,
    Round,
}

impl Topic {
    /// All event categories, most important first.
    pub const ALL: [Self; 8] = [
        Self::Change,
        Self::Member,
        Self::Fault,
        Self::Limit,
        Self::Link,
        Self::Message,
        Self::Loss,
        Self::Round,
    ];

    /// Returns the name that identifies the topic on its filter button and in the stylesheet.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Change => "writes",
            Self::Member => "members",
            Self::Fault => "faults",
            Self::Loss => "losses",
            Self::Limit => "limiter",
            Self::Message => "messages",
            Self::Link => "links",
            Self::Round => "rounds",
        }
    }

    /// Returns `true` if events of this topic are shown by default. Events of the other topics are too
    /// frequent.
    pub fn is_highlight(self) -> bool {
        matches!(self, Self::Change | Self::Member | Self::Fault | Self::Limit)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Line {
    /// The sequence number of this event within the simulation or recording. It is 0 until the UI thread
    /// receives the event from the Web Worker and numbers it.
    pub number: u64,
    /// The time in microseconds.
    pub at_us: u64,
    pub topic: Topic,
    /// The node on which the event occurred.
    pub node: Option<NodeId>,
    pub other: Option<NodeId>,
    /// The sender and sequence number of the message that this event is about, if any.
    pub message: Option<MessageId>,
    pub text: String,
}

/// Identifies a message by its sender and its sequence number.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MessageId {
    pub from: NodeId,
    pub number: u64,
}

/// Maximum time between identical membership events on different nodes for them to be merged into one entry.
const BELIEVED_US: u64 = 5_000_000;

/// Maximum time between arrivals of the same write on different nodes for them to be merged into one entry.
/// It is short because writes spread faster than membership changes.
const LEARNED_US: u64 = 1_000_000;

/// Returns up to `count` entries for the event list, newest first. Identical events on several nodes are
/// merged into the earliest entry, which then shows how many there were.
pub fn merge_repeated<'a>(lines: impl Iterator<Item = &'a Line>, count: usize) -> Vec<Line> {
    // Tracks the events that later ones can be merged into. The key is an event's text without the node name.
    // The value is the time of its latest occurrence, the number of repeats, and its index in `kept`.
    let mut listed: Map<&str, (u64, u32, usize)> = Map::new();
    let mut kept: Vec<(&Line, u32)> = Vec::new();
    for line in lines.filter(|line| line.topic.is_highlight()) {
        let together_us = if line.topic == Topic::Member { BELIEVED_US } else { LEARNED_US };
        let is_common = line.topic == Topic::Member || line.text.contains(" from ");
        if !is_common && let Some(key) = line.text.find('“').map(|at| &line.text[at..]) {
            // This event is a new write to `key`. Forget the "received" events of earlier writes to that key,
            // so that the new write's "received" events are not merged into them.
            listed.retain(|done, _| !done.ends_with(key));
        }
        let node = if is_common { line.node.as_ref() } else { None };
        let done = node.and_then(|node| line.text.strip_prefix(node.as_str()));
        // Remove the sender's name before comparing texts, because nodes receive the same write from
        // different peers.
        let done = done.map(|done| done.split(" from ").next().unwrap_or(done));
        match done.and_then(|done| listed.get_mut(&done)) {
            Some((last_us, others, at)) if line.at_us <= last_us.saturating_add(together_us) => {
                *last_us = line.at_us;
                *others += 1;
                kept[*at].1 = *others;
            }
            _ => {
                if let Some(done) = done {
                    listed.insert(done, (line.at_us, 0, kept.len()));
                }
                kept.push((line, 0));
            }
        }
    }
    let words = |(line, others): (&Line, u32)| match others {
        0 => line.clone(),
        // The number of merged events is shown as "at least", because older events may already have been
        // discarded.
        _ => Line { text: format!("{} · at least {others} similar", line.text), ..line.clone() },
    };
    kept.into_iter().rev().take(count).map(words).collect()
}

/// Selects the events that the event list shows. By default, it shows writes, membership changes, faults and
/// throttling.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Filter {
    /// A bit set of the topics whose visibility the user has changed from the default.
    toggled: u8,
    /// Case-insensitive search text.
    pub words: String,
    /// If set, only events that involve this node are shown.
    pub node: Option<NodeId>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FilterEdit {
    Toggle(Topic),
    Words(String),
}

impl Filter {
    /// Creates an event filter that shows only the given categories of events.
    #[cfg(test)]
    pub fn with_topics(topics: &[Topic]) -> Self {
        let toggled = Topic::ALL.into_iter().filter(|topic| topic.is_highlight() != topics.contains(topic));
        Self { toggled: toggled.map(|topic| 1 << topic as u8).sum(), ..Self::default() }
    }

    pub fn edit(&mut self, edit: FilterEdit) {
        match edit {
            FilterEdit::Toggle(topic) => self.toggled ^= 1 << topic as u8,
            FilterEdit::Words(words) => self.words = words,
        }
    }

    pub fn shows(&self, topic: Topic) -> bool {
        topic.is_highlight() != (self.toggled & (1 << topic as u8) != 0)
    }

    pub fn matches_text(&self, text: &str) -> bool {
        let words = self.words.trim();
        words.is_empty() || text.to_lowercase().contains(&words.to_lowercase())
    }

    pub fn matches(&self, line: &Line) -> bool {
        let is_about = self.node.is_none() || self.node == line.node || self.node == line.other;
        is_about && self.shows(line.topic) && self.matches_text(&line.text)
    }
}

pub fn topic(event: &TraceEvent) -> Topic {
    match event {
        TraceEvent::Node(event) => match event {
            Event::Round { .. } => Topic::Round,
            Event::Sent { .. } | Event::Received { .. } => Topic::Message,
            Event::Throttled { .. } => Topic::Limit,
            Event::LinkUp { .. } | Event::LinkDown { .. } => Topic::Link,
            Event::Changed { .. } => Topic::Change,
            _ => Topic::Member,
        },
        // Every node starts once, so classify its first start under a topic that is hidden by default.
        TraceEvent::Started { generation } if generation.0 == 1 => Topic::Link,
        TraceEvent::Started { .. } | TraceEvent::Recovered { .. } => Topic::Member,
        TraceEvent::Wrote { .. } => Topic::Change,
        TraceEvent::Skipped(_) => Topic::Round,
        TraceEvent::Lost { .. } => Topic::Loss,
        TraceEvent::Duplicated { .. } => Topic::Message,
        TraceEvent::Crashed
        | TraceEvent::Cut(_)
        | TraceEvent::CutOneWay(_)
        | TraceEvent::Mended(_)
        | TraceEvent::Healed
        | TraceEvent::Paused
        | TraceEvent::Resumed
        | TraceEvent::Slowed { .. }
        | TraceEvent::ClockSet { .. } => Topic::Fault,
        _ => Topic::Fault,
    }
}

/// The largest generation that is assumed to come from a simulated node, whose generations count up from 1. A
/// real node uses its start time as its generation, which is much larger.
const LIVES_MAX: u64 = 1_000_000;

/// Formats a record without knowing why a key changed. See [`line_with_cause`].
pub fn line(record: &TraceRecord) -> Line {
    line_with_cause(record, None)
}

/// Formats a record. If it is a local change of a key, `cause` is the reason for that change, if known.
pub fn line_with_cause(record: &TraceRecord, cause: Option<ChangeCause>) -> Line {
    let who = record.node.as_ref().map_or("the network", NodeId::as_str);
    let text = match &record.event {
        TraceEvent::Node(event) => node_event(who, event, cause),
        TraceEvent::Started { generation } if (2..=LIVES_MAX).contains(&generation.0) => {
            format!("{who} restarted")
        }
        TraceEvent::Started { .. } => format!("{who} started"),
        TraceEvent::Crashed => format!("{who} crashed"),
        TraceEvent::Lost { to, kind, fate, .. } => {
            let why = match fate {
                DropReason::Loss => "message loss",
                DropReason::Cut => "partition",
                DropReason::Gone => "link closed",
                DropReason::Dropped => "dropped manually",
            };
            format!("{who} → {to}: {kind} lost ({why})")
        }
        TraceEvent::Cut(nodes) => format!("Network partitioned: {}", abbreviate_names(nodes)),
        TraceEvent::Healed => "Network healed".to_owned(),
        TraceEvent::Wrote { key, what } => format!("{who} write request: {what} “{key}”"),
        TraceEvent::Skipped(count) => format!("{count} early events were not retained"),
        TraceEvent::Recovered { .. } => format!("{who} restarted with its data"),
        TraceEvent::Paused => format!("{who} was paused"),
        TraceEvent::Resumed => format!("{who} was resumed"),
        TraceEvent::Slowed { delay_us } if delay_us.is_zero() => {
            format!("{who} no longer has a processing delay")
        }
        TraceEvent::Slowed { delay_us } => format!("{who} has a processing delay of {delay_us}"),
        TraceEvent::ClockSet { ahead_us, drift_ppm } => {
            let way = if *ahead_us < 0 { "behind" } else { "ahead" };
            format!(
                "{who}’s clock is {} {way}, and drifts by {drift_ppm} ppm",
                seconds(ahead_us.unsigned_abs())
            )
        }
        TraceEvent::Duplicated { to, kind, .. } => format!("{who} → {to}: {kind} arrived twice"),
        TraceEvent::CutOneWay(to) => format!("{who} → {to} blocked, one way"),
        TraceEvent::Mended(to) => format!("Path between {who} and {to} restored"),
        _ => format!("{who}: unknown event"),
    };
    Line {
        number: 0,
        at_us: record.at.as_micros(),
        topic: topic(&record.event),
        node: record.node.clone(),
        other: peer_of(&record.event),
        message: message(record),
        text,
    }
}

fn node_event(who: &str, event: &Event, change: Option<ChangeCause>) -> String {
    match event {
        Event::Round { number } => format!("{who} started round {number}"),
        Event::Sent { to, kind, bytes, writes, cause, .. } => {
            let to = to.as_ref().map_or("unidentified peer", NodeId::as_str);
            let load = match writes {
                0 => String::new(),
                1 => ", 1 write".to_owned(),
                more => format!(", {more} writes"),
            };
            format!("{who} → {to}: {kind}{load}, {bytes} B, because {}", cause.as_str())
        }
        Event::Received { from, kind, bytes, news, .. } => {
            let suffix = if *news { ", new data" } else { "" };
            format!("{who} ← {from}: {kind}, {bytes} B{suffix}")
        }
        Event::Throttled { to, .. } => {
            format!("{who} throttled a message to {to}")
        }
        Event::LinkUp { peer, dialed } => {
            let how = if *dialed { "connected to" } else { "accepted a connection from" };
            format!("{who} {how} {peer}")
        }
        Event::LinkDown { peer: Some(peer), code, reason } => {
            // Two nodes can have two connections to each other. The event text therefore says only that one
            // connection closed, not that the nodes are disconnected.
            let how = if code.is_some() { "closed" } else { "failed" };
            format!("{who}: connection with {peer} {how}: {reason}")
        }
        // If a connection to a seed node fails before the handshake, the peer's name is unknown. The engine
        // then appends the seed's address to the reason.
        Event::LinkDown { reason, .. } => match reason.rsplit_once(", at ") {
            Some((why, seed)) if !seed.contains(' ') => {
                format!("{who} failed to connect to seed {seed}: {why}")
            }
            _ => format!("{who} lost a connection before the handshake: {reason}"),
        },
        Event::Member { id, status, was, incarnation } if *was == Some(*status) => {
            format!("{}, incarnation {}", member(who, id, *status, *was), incarnation.0)
        }
        Event::Member { id, status, was, .. } => member(who, id, *status, *was),
        Event::Changed { key, from: Some(from), .. } => {
            format!("{who} received an update to “{key}” from {from}")
        }
        Event::Changed { key, kind, from: None } => match change {
            Some(ChangeCause::Expiry) => format!("{who}: the TTL of “{key}” expired"),
            // Removing an element changes a set without deleting it.
            Some(_) if *kind == Kind::Set => format!("{who} changed the set “{key}”"),
            Some(ChangeCause::Write) => format!("{who} wrote “{key}”"),
            Some(ChangeCause::Delete) => format!("{who} deleted “{key}”"),
            _ => format!("{who} changed “{key}” (cause not recorded)"),
        },
        Event::NameTaken { kept: true, .. } => {
            format!("{who} has a name conflict with a newer node and keeps its name")
        }
        Event::NameTaken { kept: false, .. } => {
            format!("{who} has a name conflict with an older node and stops")
        }
        Event::Service { node, name, health, reason } => {
            let how = health.map_or("deregistered", rumormill_core::Health::as_str);
            let why = if reason.is_empty() { String::new() } else { format!(": {reason}") };
            format!("{who} sees service {name} on {node} as {how}{why}")
        }
        Event::ClockAhead { from, .. } => {
            format!("{who} received future timestamps from {from}: check the clocks")
        }
        Event::Stopped => format!("{who} left and stopped"),
        _ => format!("{who}: unknown event"),
    }
}

fn member(who: &str, id: &NodeId, status: Status, was: Option<Status>) -> String {
    let is = if status == Status::Left { "has" } else { "is" };
    if who == id.as_str() {
        return format!("{who} {is} {status}");
    }
    match (status, was) {
        (Status::Alive, Some(Status::Down)) => format!("{who} marked {id} as alive again"),
        (Status::Alive, Some(Status::Suspect)) => format!("{who} no longer suspects {id}"),
        (Status::Suspect, _) => format!("{who} suspects {id}"),
        (Status::Alive, Some(_)) => format!("{who} marked {id} as alive"),
        (Status::Alive | Status::Joining, None) => format!("{who} discovered {id}"),
        (status, _) => format!("{who} marked {id} as {status}"),
    }
}

/// Returns the sender and sequence number of the message that a trace record is about. Returns `None` for
/// other records, and for handshakes, which have no sequence number.
fn message(record: &TraceRecord) -> Option<MessageId> {
    let (from, number) = match &record.event {
        TraceEvent::Node(Event::Sent { number, .. }) | TraceEvent::Lost { number, .. } => {
            (record.node.clone()?, *number)
        }
        TraceEvent::Node(Event::Received { from, number, .. }) => (from.clone(), *number),
        _ => return None,
    };
    (number > 0).then_some(MessageId { from, number })
}

fn peer_of(event: &TraceEvent) -> Option<NodeId> {
    match event {
        TraceEvent::Lost { to, .. }
        | TraceEvent::Duplicated { to, .. }
        | TraceEvent::CutOneWay(to)
        | TraceEvent::Mended(to) => Some(to.clone()),
        TraceEvent::Node(event) => match event {
            Event::Sent { to, .. } => to.clone(),
            Event::Received { from, .. } => Some(from.clone()),
            Event::Throttled { to, .. } => Some(to.clone()),
            Event::ClockAhead { from, .. } => Some(from.clone()),
            Event::LinkUp { peer, .. } => Some(peer.clone()),
            Event::LinkDown { peer, .. } => peer.clone(),
            Event::Member { id, .. } => Some(id.clone()),
            Event::Changed { from, .. } => from.clone(),
            _ => None,
        },
        _ => None,
    }
}

/// Formats a list of names, showing the first four and the number of remaining ones.
fn abbreviate_names(nodes: &[NodeId]) -> String {
    let names: Vec<&str> = nodes.iter().take(4).map(NodeId::as_str).collect();
    match nodes.len() {
        0..=4 => names.join(", "),
        more => format!("{} and {} more", names.join(", "), more - 4),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rumormill_core::store::Key;
    use rumormill_core::{Cause, Instant, MessageKind};

    fn id(name: &str) -> NodeId {
        NodeId::new(name).expect("a valid name")
    }

    fn check(event: TraceEvent, topic: Topic, text: &str) -> Line {
        let line = line(&TraceRecord { at: Instant::from_micros(5), node: Some(id("n1")), event });
        assert_eq!((line.topic, line.text.as_str()), (topic, text));
        line
    }

    #[test]
    fn records_are_formatted_as_sentences() {
        let sent = Event::Sent {
            to: Some(id("n2")),
            number: 4,
            kind: MessageKind::Rumor,
            bytes: 48,
            writes: 1,
            cause: Cause::Tree,
        };
        let text = "n1 → n2: rumor, 1 write, 48 B, because this node forwards updates to the peer";
        check(TraceEvent::Node(sent), Topic::Message, text);
        let lost =
            TraceEvent::Lost { to: id("n2"), number: 1, kind: MessageKind::Delta, fate: DropReason::Cut };
        assert_eq!(check(lost, Topic::Loss, "n1 → n2: delta lost (partition)").other, Some(id("n2")));
        let key = Key::new("color").expect("a valid key");
        let learned = Event::Changed { key, kind: Kind::Register, from: Some(id("n2")) };
        check(TraceEvent::Node(learned), Topic::Change, "n1 received an update to “color” from n2");
        let down = Event::Member {
            id: id("n9"),
            incarnation: Default::default(),
            status: Status::Down,
            was: Some(Status::Alive),
        };
        check(TraceEvent::Node(down), Topic::Member, "n1 marked n9 as down");
        let cut = TraceEvent::Cut((0..6).map(|n| id(&format!("n{n}"))).collect());
        check(cut, Topic::Fault, "Network partitioned: n0, n1, n2, n3 and 2 more");
    }

    #[test]
    fn unresponsive_seed_is_identified_by_address() {
        let down = |reason: &'static str, text| {
            check(
                TraceEvent::Node(Event::LinkDown { peer: None, code: None, reason: reason.into() }),
                Topic::Link,
                text,
            )
        };
        down("no answer, at ws://h:1", "n1 failed to connect to seed ws://h:1: no answer");
        down("full, at most 9", "n1 lost a connection before the handshake: full, at most 9");
    }

    #[test]
    fn filter_selects_matching_lines() {
        let crashed = check(TraceEvent::Crashed, Topic::Fault, "n1 crashed");
        let round = check(TraceEvent::Node(Event::Round { number: 2 }), Topic::Round, "n1 started round 2");
        let filter = |words: &str, node| Filter {
            words: words.into(),
            node: Some(id(node)),
            ..Filter::with_topics(&Topic::ALL)
        };
        assert!(Filter::default().matches(&crashed));
        assert!(!Filter::default().matches(&round));
        assert!(filter(" CRASH", "n1").matches(&crashed));
        assert!(!filter(" CRASH", "n1").matches(&round));
        assert!(!filter("", "n2").matches(&crashed));
        for topic in Topic::ALL {
            let mut filter = Filter::with_topics(&[]);
            filter.edit(FilterEdit::Toggle(topic));
            assert!(Topic::ALL.into_iter().all(|other| filter.shows(other) == (other == topic)));
        }
    }

    #[test]
    fn separate_writes_to_one_key_are_not_grouped() {
        let line = |(at_us, did): (u64, &str)| Line {
            number: at_us,
            at_us,
            topic: Topic::Change,
            node: Some(id("n1")),
            other: None,
            message: None,
            text: format!("n1 {did}"),
        };
        let wrote = "write request: set “k”";
        let learned = "received an update to “k” from n2";
        let lines: Vec<_> = (0..).zip([wrote, learned, learned, wrote, learned]).map(line).collect();
        let listed: Vec<_> = merge_repeated(lines.iter(), 9).into_iter().map(|line| line.at_us).collect();
        assert_eq!(listed, [4, 3, 1, 0]);
    }

    #[test]
    fn concurrent_identical_events_are_grouped() {
        let line = |at_s: u64, who: &str, did: &str| Line {
            number: at_s,
            at_us: at_s * 1_000_000,
            topic: Topic::Member,
            node: Some(id(who)),
            other: None,
            message: None,
            text: format!("{who} {did}"),
        };
        let lines = [
            line(1, "n1", "misses n4"),
            line(2, "n2", "misses n4"),
            line(3, "n3", "crashed"),
            line(4, "n5", "misses n4 from n3"),
            line(20, "n1", "misses n4"),
        ];
        let listed: Vec<String> = merge_repeated(lines.iter(), 9).into_iter().map(|line| line.text).collect();
        assert_eq!(listed, ["n1 misses n4", "n3 crashed", "n1 misses n4 · at least 2 similar"]);
    }
}
