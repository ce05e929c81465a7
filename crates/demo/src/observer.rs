//! Collects the changes of a node for one observer.

use crate::text::encode;
use rumormill_agent::keys::convert;
use rumormill_agent::observe::facts_after;
use rumormill_api::exact::ServerMessage;
use rumormill_api::{Gone, StatusView, views};
use rumormill_core::ordered::Set;
use rumormill_core::store::Key;
use rumormill_core::{Engine, Event, Instant, Kind, Store, TraceEvent, TraceRecord};
use std::mem;

pub(crate) struct Observer {
    /// The records since the last update.
    pub(crate) records: Vec<TraceRecord>,
    sent_fact_count: u64,
}

impl Observer {
    /// Returns an observer and its first frame.
    pub(crate) fn start(engine: &Engine<Store>, status: StatusView, now: Instant) -> (Self, String) {
        let store = engine.state();
        let snapshot = ServerMessage::Snapshot {
            at_us: status.at_us,
            status: Box::new(status),
            members: views::members(engine, now),
            entries: store
                .iter()
                .map(|entry| convert::entry_from_reading(&entry.key, &entry.reading))
                .collect(),
            // Without a badge, the tab does not offer to join.
            badge: None,
        };
        (Self { records: Vec::new(), sent_fact_count: store.fact_count() }, encode(&snapshot))
    }

    /// Returns the frames that bring the observer up to date.
    pub(crate) fn take_frames(
        &mut self,
        engine: &Engine<Store>,
        status: StatusView,
        now: Instant,
    ) -> Vec<String> {
        let records = mem::take(&mut self.records);
        let mut entries = Vec::new();
        let mut gone = Vec::new();
        for (key, kind) in changed_keys(&records) {
            match convert::entry_of_kind(engine, key, kind) {
                Some(entry) => entries.push(entry),
                None => gone.push(Gone { key: key.to_string(), kind }),
            }
        }
        let members = views::members(engine, now);
        let update =
            ServerMessage::Update { at_us: status.at_us, status: Box::new(status), members, entries, gone };
        let mut frames =
            vec![encode(&update), encode(&ServerMessage::Trace { facts: None, records, dropped: 0 })];
        let facts = facts_after(engine.state(), self.sent_fact_count);
        self.sent_fact_count = engine.state().fact_count();
        if !facts.records.is_empty() {
            frames.push(encode(&ServerMessage::Trace {
                facts: Some(facts),
                records: Vec::new(),
                dropped: 0,
            }));
        }
        frames
    }
}

fn changed_keys(records: &[TraceRecord]) -> Set<(&Key, Kind)> {
    let mut keys = Set::new();
    for record in records {
        if let TraceEvent::Node(Event::Changed { key, kind, .. }) = &record.event {
            keys.insert((key, *kind));
        }
    }
    keys
}
