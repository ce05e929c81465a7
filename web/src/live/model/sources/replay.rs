//! Combines the members' traces into one recording for Replay. Timestamps are converted to the observed
//! node's clock, and synthetic records at the start of each trace describe the member's initial state. This
//! module performs no I/O.

use crate::format::counted;
use crate::protocol::recording_summary::Incident;
use crate::worker::recording::file::{HeaderExtension, NodeFacts, extended_lines};
use rumormill_api::PastView;
use rumormill_core::event::{TRACE_VERSION, TraceHeader};
use rumormill_core::ordered::{Map, Set};
use rumormill_core::sort::sort_by;
use rumormill_core::{Event, Instant, NodeId, TraceEvent, TraceRecord};

/// Time to wait for the members' traces, in milliseconds. It exceeds the node's own query timeout.
const TIMEOUT_MS: u64 = 10_000;

/// Collects the members' traces as their responses arrive.
#[derive(Debug, Clone, PartialEq)]
pub struct Gathering {
    replies: Map<NodeId, Option<Result<PastView, String>>>,
    since_ms: u64,
}

impl Gathering {
    /// Starts waiting for `members`, which were queried at `now_ms` on the browser's clock.
    pub fn new(members: impl IntoIterator<Item = NodeId>, now_ms: u64) -> Self {
        Self { replies: members.into_iter().map(|member| (member, None)).collect(), since_ms: now_ms }
    }

    /// Records a member's trace, or the error if the query failed.
    pub fn take(&mut self, member: NodeId, past: Result<PastView, String>) {
        self.replies.insert(member, Some(past));
    }

    /// Extends the deadline after the tab was suspended for `for_ms` milliseconds, because responses may
    /// still be waiting to be read.
    pub fn on_missed(&mut self, for_ms: u64) {
        self.since_ms += for_ms;
    }

    /// Returns `true` if all members have responded or the deadline has passed.
    pub fn is_done(&self, now_ms: u64) -> bool {
        now_ms.saturating_sub(self.since_ms) >= TIMEOUT_MS || self.replies.values().all(Option::is_some)
    }

    /// Returns the members that have not returned a trace.
    pub fn missing(&self) -> Vec<NodeId> {
        let failed = self.replies.iter().filter(|(_, reply)| !matches!(reply, Some(Ok(_))));
        failed.map(|(member, _)| member.clone()).collect()
    }

    /// Returns the recording in the trace file format. `through` is the connected node, and `incidents_since` returns its
    /// incidents from a time on.
    ///
    /// # Errors
    /// Returns a message for the user if no member returned any records.
    pub fn recording(
        &self,
        cluster: &str,
        through: &NodeId,
        incidents_since: impl Fn(u64) -> Option<Vec<Incident>>,
    ) -> Result<String, String> {
        let replies =
            self.replies.iter().filter_map(|(member, past)| Some((member, past.as_ref()?.as_ref().ok()?)));
        let replies: Vec<(&NodeId, &PastView)> = replies.collect();
        let mut records: Vec<TraceRecord> = Vec::new();
        let mut all_facts = Vec::new();
        for &(member, past) in &replies {
            if let Some(mut facts) = past.facts.clone() {
                facts.evicted_us = facts.evicted_us.map(|us| past.here_us(us));
                for record in &mut facts.records {
                    record.at = Instant::from_micros(past.here_us(record.at.as_micros()));
                }
                all_facts.push(NodeFacts { node: member.clone(), facts });
            }
            records.extend(initial_records(member, past));
            records.extend(
                past.records
                    .iter()
                    .map(|record| TraceRecord { at: to_local_clock(past, record), ..record.clone() }),
            );
        }
        if records.is_empty() {
            let why = self.replies.values().flatten().find_map(|past| past.as_ref().err());
            return Err(why.cloned().unwrap_or_else(|| "no member responded in time".to_owned()));
        }
        sort_by(&mut records, |a, b| a.at.cmp(&b.at));
        let header = TraceHeader {
            rumormill_trace: TRACE_VERSION,
            of: format!(
                "cluster {cluster}, {}, collected through {through}",
                counted(replies.len(), "member", "members")
            ),
            known: false,
            live: true,
        };
        let incidents = incidents_since(records[0].at.as_micros());
        let extension = HeaderExtension { missing: self.missing(), facts: all_facts, incidents };
        Ok(extended_lines(&header, &extension, &records))
    }
}

/// Returns the record's timestamp on the connected node's clock.
fn to_local_clock(past: &PastView, record: &TraceRecord) -> Instant {
    Instant::from_micros(past.here_us(record.at.as_micros()))
}

/// Synthesises records for the member list and links that `member` had at the start of its trace. If an item
/// changed during the trace, its first change reveals the initial state. Otherwise the current state is used.
fn initial_records(member: &NodeId, past: &PastView) -> Vec<TraceRecord> {
    let Some(first) = past.records.first() else { return Vec::new() };
    // A trace that includes the node's start is already complete.
    if past.records.iter().any(|record| matches!(record.event, TraceEvent::Started { .. })) {
        return Vec::new();
    }
    // `believed` contains the members whose status changes in the trace. `links` counts the links to each
    // peer that the trace leaves open.
    let mut believed = Set::new();
    let mut links = Map::<&NodeId, u32>::new();
    let mut events = Vec::new();
    for record in &past.records {
        match &record.event {
            TraceEvent::Node(Event::Member { id, incarnation, was, .. }) if believed.insert(id.clone()) => {
                let id = id.clone();
                let incarnation = *incarnation;
                events.extend(was.map(|status| Event::Member { id, incarnation, status, was: None }));
            }
            TraceEvent::Node(Event::LinkUp { peer, .. }) => *links.or_default(peer) += 1,
            // A link that went down without a close code may never have been established.
            TraceEvent::Node(Event::LinkDown { peer: Some(peer), code, .. }) => {
                let was_up = !links.contains_key(&peer) && code.is_some();
                let open = links.or_default(peer);
                *open = open.saturating_sub(1);
                events.extend(was_up.then(|| Event::LinkUp { peer: peer.clone(), dialed: false }));
            }
            _ => {}
        }
    }
    for view in &past.members {
        if !believed.contains(&view.id) {
            let id = view.id.clone();
            let incarnation = view.incarnation;
            events.push(Event::Member { id, incarnation, status: view.status, was: None });
        }
        if view.linked && links.get(&&view.id).is_none_or(|open| *open == 0) {
            events.push(Event::LinkUp { peer: view.id.clone(), dialed: false });
        }
    }
    let at = to_local_clock(past, first);
    let record = |event| TraceRecord { at, node: Some(member.clone()), event: TraceEvent::Node(event) };
    events.into_iter().map(record).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::live::fixtures;
    use rumormill_core::{Incarnation, Status};
    use std::borrow::Cow;

    fn id(name: &str) -> NodeId {
        NodeId::new(name).expect("a valid name")
    }

    fn record(member: &str, at_us: u64, event: Event) -> TraceRecord {
        TraceRecord {
            at: Instant::from_micros(at_us),
            node: Some(id(member)),
            event: TraceEvent::Node(event),
        }
    }

    fn turned_down(of: &str) -> Event {
        let incarnation = Incarnation(1);
        Event::Member { id: id(of), incarnation, status: Status::Down, was: Some(Status::Suspect) }
    }

    /// Parses a reply that has the JSON fields `fields` in addition to those of `view`.
    fn reply(view: &PastView, fields: &str) -> PastView {
        let mut json = serde_json::to_string(view).expect("the view is serialisable");
        json.insert_str(json.len() - 1, fields);
        serde_json::from_str(&json).expect("a valid reply")
    }

    fn read(lines: &str) -> Vec<TraceRecord> {
        lines
            .lines()
            .skip(1)
            .map(|line| serde_json::from_str(line).expect("the line should be a trace record"))
            .collect()
    }

    #[test]
    fn recording_uses_one_clock_and_starts_with_the_initial_state() {
        let mut members = vec![
            fixtures::own("n1"),
            fixtures::member("n2", Status::Down),
            fixtures::member("n3", Status::Alive),
        ];
        members[2].linked = true;
        let broke =
            |peer: &str, code| Event::LinkDown { peer: Some(id(peer)), code, reason: Cow::Borrowed("gone") };
        let records = vec![
            record("n1", 1_000, broke("n2", Some(rumormill_core::CloseCode::GoingAway))),
            record("n1", 2_000, broke("n4", None)),
            record("n1", 3_000, turned_down("n2")),
        ];
        let mut gathering = Gathering::new([id("n1"), id("n2"), id("n3")], 0);
        let mut own = PastView::default();
        own.members = members;
        own.records = records;
        own.ahead_us = Some(0);
        gathering.take(id("n1"), Ok(reply(&own, "")));
        let mut late = PastView::default();
        late.records = vec![record("n3", 902_500, Event::Round { number: 7 })];
        late.ahead_us = Some(900_000);
        late.within_us = 10;
        let applied = r#"{"applied":{"writer":{"node":"n1","generation":1},"first":1,"last":2,"from":"n1"}}"#;
        let facts =
            format!(r#","facts":{{"records":[{{"at":902400,"fact":{applied}}}],"evicted_us":900100}}"#);
        gathering.take(id("n3"), Ok(reply(&late, &facts)));
        assert!(!gathering.is_done(TIMEOUT_MS - 1));
        assert!(gathering.is_done(TIMEOUT_MS));
        gathering.take(id("n2"), Err("it is down".to_owned()));
        assert!(gathering.is_done(1));

        let lines = gathering.recording("demo", &id("n1"), |_| None).expect("two members returned records");
        assert!(lines.starts_with("{\"rumormill_trace\":1,\"of\":\"cluster demo, 2 members"), "{lines}");
        let facts = crate::worker::recording::file::read(lines.as_bytes()).expect("a valid recording").facts;
        let [NodeFacts { node, facts }] = facts.as_slice() else { panic!("only n3 has facts: {facts:?}") };
        assert_eq!(
            (node.as_str(), facts.records[0].at.as_micros(), facts.evicted_us),
            ("n3", 2_400, Some(100))
        );
        let events: Vec<(u64, TraceEvent)> =
            read(&lines).into_iter().map(|record| (record.at.as_micros(), record.event)).collect();
        let first = |event| (1_000, TraceEvent::Node(event));
        let believed =
            |of: &str, status| Event::Member { id: id(of), incarnation: Incarnation(1), status, was: None };
        assert!(events.contains(&first(Event::LinkUp { peer: id("n2"), dialed: false })), "{events:?}");
        assert!(events.contains(&first(Event::LinkUp { peer: id("n3"), dialed: false })), "{events:?}");
        assert!(events.contains(&first(believed("n2", Status::Suspect))), "{events:?}");
        assert!(
            !events.contains(&first(Event::LinkUp { peer: id("n4"), dialed: false })),
            "a link without a close code is not assumed to have been up"
        );
        assert!(events.contains(&(2_500, TraceEvent::Node(Event::Round { number: 7 }))), "{events:?}");
        assert!(events.is_sorted_by_key(|(at_us, _)| *at_us));
    }

    #[test]
    fn link_that_outlasts_a_duplicate_is_initial_and_small_clock_offset_is_ignored() {
        let up = Event::LinkUp { peer: id("n2"), dialed: false };
        let down = Event::LinkDown { peer: Some(id("n2")), code: None, reason: Cow::Borrowed("gone") };
        let records = vec![record("n1", 1_000, up), record("n1", 2_000, down)];
        let members = vec![fixtures::member("n2", Status::Alive)];
        let mut past = PastView::default();
        past.members = members;
        past.records = records;
        past.ahead_us = Some(500);
        past.within_us = 600;
        assert!(initial_records(&id("n1"), &past).contains(&past.records[0]));
    }

    #[test]
    fn recording_without_records_fails_with_the_reason() {
        let mut gathering = Gathering::new([id("n1")], 0);
        assert!(gathering.recording("demo", &id("n1"), |_| None).unwrap_err().contains("in time"));
        gathering.take(id("n1"), Err("the node is too old".to_owned()));
        assert_eq!(gathering.recording("demo", &id("n1"), |_| None).unwrap_err(), "the node is too old");
    }

    #[test]
    fn failed_and_unresponsive_members_are_missing() {
        let mut gathering = Gathering::new(["a", "b"].map(id), 0);
        gathering.take(id("a"), Err("timeout".to_owned()));
        assert_eq!(gathering.missing(), ["a", "b"].map(id));
    }
}
