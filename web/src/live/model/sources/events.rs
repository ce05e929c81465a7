//! The event log: the connected node's trace records and facts as table rows.
//!
//! Each category has its own capacity, so that a flood of writes cannot evict a node failure. Messages and
//! rounds are not listed; Replay shows them.

use crate::live::model::labels::Severity;
use rumormill_api::causes::untimed;
pub use rumormill_api::sample::WriteId;
use rumormill_core::sort::sort_by;
use rumormill_core::store::{ChangeCause, Fact, FactRecord, RESERVED_PREFIX};
use rumormill_core::{Event, Health, Kind, NodeId, Status, TraceEvent, TraceRecord};
use std::{collections::VecDeque, rc::Rc};

/// Maximum number of rows per category.
const ROWS_MAX: usize = 1_000;

/// Maximum number of message records, which are kept to measure round-trip times.
const MESSAGES_MAX: usize = 1_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Category {
    Nodes,
    Services,
    Keys,
    Connections,
}

impl Category {
    pub const ALL: [Self; 4] = [Self::Nodes, Self::Services, Self::Keys, Self::Connections];

    pub fn as_str(self) -> &'static str {
        ["nodes", "services", "keys", "connections"][self as usize]
    }
}

/// One event.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Row {
    /// The time on the connected node's clock, in microseconds since the Unix epoch.
    pub at_us: u64,
    /// `Info` for a change of health, because its incident has the severity.
    pub severity: Severity,
    pub category: Category,
    /// The affected node. For a key, the writer.
    pub node: Option<NodeId>,
    pub event: &'static str,
    /// The key or the instance ID, or an empty string.
    pub subject: String,
    pub detail: String,
    /// The writer and the sequence number of the write that changed a key, if known.
    pub write: Option<WriteId>,
}

impl Row {
    fn new(at_us: u64, category: Category, event: &'static str, node: Option<&NodeId>) -> Self {
        let subject = String::new();
        let detail = String::new();
        Self {
            at_us,
            severity: Severity::Info,
            category,
            node: node.cloned(),
            event,
            subject,
            detail,
            write: None,
        }
    }

    fn of_fact(record: &FactRecord) -> Option<Self> {
        let Fact::Changed { key, kind, cause, write, from } = &record.fact else { return None };
        let event = match (cause, kind) {
            (ChangeCause::Expiry, _) => "Key expired",
            (ChangeCause::Delete, Kind::Set) => "Element removed",
            (ChangeCause::Delete, _) => "Key deleted",
            (ChangeCause::Write, Kind::Set) => "Element added",
            (ChangeCause::Write, Kind::Counter) => "Counter incremented",
            (ChangeCause::Write, _) => "Key written",
            _ => "Key changed",
        };
        let row = Self::new(
            record.at.as_micros(),
            Category::Keys,
            event,
            write.as_ref().map(|(writer, _)| &writer.node),
        );
        let write = write.clone().map(|(writer, sequence)| WriteId { writer, sequence });
        Some(Self { subject: key.to_string(), detail: received(from.as_ref()), write, ..row })
    }

    /// Converts a trace record. Key changes have no row, because facts describe them.
    fn of_record(record: &TraceRecord) -> Option<Self> {
        use Category::{Connections, Nodes, Services};
        use Severity::{Critical, Info, Warning};
        let own = record.node.as_ref();
        let row = |category, severity, event, node, detail: &str| Self {
            severity,
            detail: detail.to_owned(),
            ..Self::new(record.at.as_micros(), category, event, node)
        };
        let event = match &record.event {
            TraceEvent::Node(event) => event,
            TraceEvent::Started { .. } => return Some(row(Nodes, Info, "Node started", own, "")),
            _ => return None,
        };
        Some(match event {
            Event::Member { status, was, .. } if *was == Some(*status) => return None,
            Event::Member { id, status, was, .. } => {
                let event = match (status, was) {
                    (Status::Down, _) => "Node down",
                    (Status::Suspect, _) => "Node suspected",
                    (Status::Leaving, _) => "Node leaving",
                    (Status::Left, _) => "Node left",
                    (Status::Joining, _) => "Node joining",
                    (Status::Alive, Some(Status::Down | Status::Suspect)) => "Node recovered",
                    (Status::Alive, _) => "Node joined",
                };
                row(Nodes, Info, event, Some(id), "")
            }
            Event::Service { node, name, health, reason } => {
                let event = match health {
                    Some(Health::Down) => "Instance down",
                    Some(Health::Degraded) => "Instance degraded",
                    Some(Health::Up) => "Instance passing",
                    None => "Instance deregistered",
                };
                Self { subject: name.to_string(), ..row(Services, Info, event, Some(node), untimed(reason)) }
            }
            Event::LinkUp { peer, dialed: true } => {
                row(Connections, Info, "Connection opened", Some(peer), "")
            }
            Event::LinkUp { peer, .. } => row(Connections, Info, "Connection accepted", Some(peer), ""),
            Event::LinkDown { peer, code: None, reason } => row(
                Connections,
                Warning,
                "Connection failed",
                peer.as_ref(),
                reason.trim_start_matches("the connection failed: "),
            ),
            Event::LinkDown { peer, reason, .. } => {
                row(Connections, Info, "Connection closed", peer.as_ref(), reason)
            }
            Event::Throttled { to, .. } => row(Connections, Warning, "Message throttled", Some(to), ""),
            Event::NameTaken { address, .. } => {
                let other = address.as_ref().map(|address| format!("The other node is at {address}"));
                row(Nodes, Critical, "Name conflict", own, &other.unwrap_or_default())
            }
            Event::ClockAhead { from, .. } => {
                row(Nodes, Warning, "Clock skew", Some(from), "Received timestamps from the future")
            }
            Event::Stopped => row(Nodes, Info, "Node stopped", own, ""),
            _ => return None,
        })
    }
}

fn received(from: Option<&NodeId>) -> String {
    from.map(|peer| format!("Received from {peer}")).unwrap_or_default()
}

/// The latest events.
#[derive(Debug, Clone, Default)]
pub struct EventLog {
    /// The rows of each [`Category`], oldest first.
    rows: [VecDeque<Rc<Row>>; 4],
    messages: VecDeque<TraceRecord>,
    /// The number of trace records that the connected node dropped because the dashboard was too slow.
    pub dropped: u64,
}

impl EventLog {
    /// Adds trace records.
    pub fn add_records(&mut self, records: Vec<TraceRecord>) {
        for record in records {
            if let Some(row) = Row::of_record(&record) {
                self.insert(row);
            } else if let TraceEvent::Node(Event::Sent { .. } | Event::Received { .. }) = record.event {
                self.messages.drain(..self.messages.len().saturating_sub(MESSAGES_MAX - 1));
                self.messages.push_back(record);
            }
        }
    }

    pub fn add_facts(&mut self, facts: &[FactRecord]) {
        facts.iter().filter_map(Row::of_fact).for_each(|row| self.insert(row));
    }

    /// Records a change of the dashboard's own connection to `node`.
    pub fn add_marker(&mut self, at_us: u64, event: &'static str, node: &NodeId) {
        self.insert(Row::new(at_us, Category::Nodes, event, Some(node)));
    }

    /// Returns the connected node's latest sent and received messages, oldest first.
    pub fn messages(&self) -> impl Iterator<Item = &TraceRecord> {
        self.messages.iter()
    }

    /// Returns the latest change of `key`, or the latest write to any key.
    pub fn latest_change(&self, key: Option<&str>) -> Option<&Row> {
        let mut changes = self.rows[Category::Keys as usize].iter().rev().map(|row| &**row);
        changes.find(|row| key.map_or(row.write.is_some(), |key| row.subject == key))
    }

    /// Returns up to `count` rows for which `is_wanted` is true, newest first.
    pub fn newest(&self, count: usize, is_wanted: &dyn Fn(&Row) -> bool) -> Vec<Rc<Row>> {
        let of_category =
            self.rows.iter().map(|rows| rows.iter().rev().filter(|row| is_wanted(row)).take(count));
        let mut rows: Vec<Rc<Row>> = of_category.flatten().cloned().collect();
        // The sort is stable, so a node's event precedes the simultaneous events of its instances.
        sort_by(&mut rows, |a, b| b.at_us.cmp(&a.at_us));
        rows.truncate(count);
        rows
    }

    /// Inserts a row in time order, unless it is a duplicate. Events from before the connection arrive late.
    fn insert(&mut self, row: Row) {
        if row.category == Category::Keys && row.subject.starts_with(RESERVED_PREFIX) {
            return;
        }
        let rows = &mut self.rows[row.category as usize];
        let at = rows.partition_point(|other| other.at_us <= row.at_us);
        if rows.range(..at).rev().take_while(|other| other.at_us == row.at_us).all(|other| **other != row) {
            rows.insert(at, Rc::new(row));
            rows.drain(..rows.len().saturating_sub(ROWS_MAX));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::live::fixtures::{change, id, record};
    use rumormill_core::Incarnation;
    use rumormill_core::store::Key;

    fn listed(log: &EventLog) -> Vec<(u64, &'static str)> {
        log.newest(usize::MAX, &|_| true).iter().map(|row| (row.at_us, row.event)).collect()
    }

    fn down(at_us: u64) -> TraceRecord {
        let status = Status::Down;
        let was = Some(Status::Suspect);
        record(at_us, Event::Member { id: id("b"), incarnation: Incarnation(1), status, was })
    }

    #[test]
    fn writes_do_not_evict_other_events() {
        let mut log = EventLog::default();
        log.add_records(vec![down(1)]);
        let writes: Vec<_> =
            (2..5_000).map(|at| change(at, "k", ChangeCause::Write, "a", at as u32)).collect();
        log.add_facts(&writes);
        let rows = listed(&log);
        assert_eq!(
            (rows.len(), rows[0], rows[ROWS_MAX]),
            (ROWS_MAX + 1, (4_999, "Key written"), (1, "Node down"))
        );
    }

    #[test]
    fn late_events_are_sorted_and_deduplicated() {
        let mut log = EventLog::default();
        log.add_records(vec![down(20)]);
        log.add_records(vec![down(10), down(20)]);
        assert_eq!(listed(&log), [(20, "Node down"), (10, "Node down")]);
    }

    #[test]
    fn key_change_is_listed_once_with_its_cause() {
        let key = Key::new("k").expect("a valid key");
        let changed = vec![record(5, Event::Changed { key, kind: Kind::Register, from: None })];
        let mut log = EventLog::default();
        log.add_records(changed);
        log.add_facts(&[change(5, "k", ChangeCause::Expiry, "a", 0)]);
        assert_eq!(listed(&log), [(5, "Key expired")]);
        assert_eq!(log.latest_change(None), None, "an expiry is not a write");
    }
}
