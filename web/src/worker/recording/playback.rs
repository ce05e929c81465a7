//! A recording and its playback position. Seeking backwards restores a snapshot and replays from there.

use super::causes::cause;
use super::cluster::{CLOCKS_APART_US, CUTS_MAX, Cluster, Roster};
use super::file::{NodeFacts, Read};
use super::incidents::{carried, incidents};
use super::matching::{Transfers, transfers};
use super::replication::{Coverage, Replication};
use super::without_facts;
use crate::protocol::event_text::Line;
use crate::protocol::recording_summary::{RecordingSummary, format_time};
use crate::protocol::{Operation, Sample, TimedOperation};
use crate::worker::reporting::lines;
use rumormill_core::event::{Event, TraceEvent, TraceHeader};
use rumormill_core::ordered::Map;
use rumormill_core::sort::{sort, sort_by};
use rumormill_core::store::Fact;
use rumormill_core::{Instant, NodeId, TraceRecord};
use std::collections::BTreeMap;
use std::rc::Rc;

/// Initial number of trace records between snapshots of the cluster state. Seeking backwards replays the
/// records since the nearest snapshot, so this bounds its cost.
const SPACING: usize = 10_000;

/// Maximum number of items in all snapshots of the cluster state, which corresponds to about 100 MB. Above
/// this limit, every second snapshot is dropped.
const SNAPSHOTS_WEIGHT_MAX: usize = 3_000_000;

/// Maximum number of nodes in a recording. Larger recordings are rejected.
pub const NODES_MAX: usize = 10_000;

/// The approximate number of points at which a recording is sampled for the charts.
const SAMPLES: u64 = 1_500;

/// Maximum length of a recording. If the first timestamp is larger than this, the recording is taken to use
/// wall-clock time instead of simulated time.
const RUN_US_MAX: u64 = 30 * 24 * 3_600_000_000;

/// The length of a gossip round that is assumed if no node recorded two rounds.
const ROUND_US: u64 = 1_000_000;

/// The threshold for deciding whether a node joined the cluster during a recording, in microseconds. When a
/// peer reports a node as a new member, the node counts as having just joined only if the recording first
/// mentions it less than this long before.
const NEW_US: u64 = 1_000_000;

/// Maximum number of receipts and failures that are sampled for the chart, in addition to the periodic samples.
/// They keep the propagation of the latest writes visible when the timeline is zoomed.
const CHANGE_SAMPLES_MAX: usize = 1_250;

/// How long before the last write playback starts if the recording has no incidents.
const BEFORE_WRITE_US: u64 = 200_000;

/// The explanation shown to the user when a recording of real nodes lacks messages.
const TRACED_WHILE: &str =
    "nodes trace messages only while observed or at log level debug, and evict them first.";

/// The state of the cluster at one position, from which a seek can replay.
#[derive(Debug)]
struct Snapshot {
    /// The number of trace records applied.
    at: usize,
    /// The estimated size, in items.
    weight: usize,
    cluster: Cluster,
}

/// A recording at a playback position.
#[derive(Debug)]
pub struct Recording {
    pub(super) number: u32,
    pub(super) summary: RecordingSummary,
    pub(super) roster: Rc<Roster>,
    records: Vec<TraceRecord>,
    facts: Vec<NodeFacts>,
    /// Whether the records are a whole run of the simulator.
    is_complete: bool,
    pub(super) replication: Replication,
    pub(super) transfers: Transfers,
    pub(super) samples: Vec<Sample>,
    pub(super) operations: Vec<TimedOperation>,
    snapshots: Vec<Snapshot>,
    snapshots_weight_max: usize,
    /// The number of trace records between two snapshots of the cluster state.
    records_per_snapshot: usize,
    pub(super) cluster: Cluster,
    /// The number of trace records applied so far, which is also the index of the next record.
    at: usize,
    pub(super) now_us: u64,
    /// The number of trace records already sent to the UI's event list.
    sent_records: usize,
    pub(super) restored_us: Option<u64>,
    /// Whether the chart data has yet to be sent to the UI.
    pub(super) is_new: bool,
}

impl Recording {
    /// Parses a file, or returns a description of the error.
    pub fn open(number: u32, name: String, bytes: &[u8]) -> Result<Self, String> {
        let read = super::file::read(bytes)?;
        Self::new(number, name, read)
    }

    fn new(number: u32, name: String, mut read: Read) -> Result<Self, String> {
        let mut records = std::mem::take(&mut read.records);
        let in_order = records.is_sorted_by_key(|record| record.at);
        sort_by(&mut records, |a, b| a.at.cmp(&b.at));
        let first_us = records.first().map_or(0, |record| record.at.as_micros());
        let from_first = first_us > RUN_US_MAX;
        if from_first {
            for record in &mut records {
                record.at = Instant::from_micros(record.at.as_micros() - first_us);
            }
        }
        let in_time = records.partition_point(|record| record.at.as_micros() <= RUN_US_MAX);
        let too_late = records.len() - in_time;
        records.truncate(in_time);
        let roster = roster(&records, read.header.as_ref());
        if roster.names.len() > NODES_MAX {
            let nodes = roster.names.len();
            return Err(format!("The recording has {nodes} nodes, and the limit is {NODES_MAX}."));
        }
        let roster = Rc::new(roster);
        let transfers = transfers(&records, |id| roster.index(id));
        let mut facts = std::mem::take(&mut read.facts);
        let origin_us = if from_first { first_us } else { 0 };
        let facts_end_us = facts.iter_mut().map(|entry| rebase(entry, origin_us)).max().unwrap_or(0);
        let is_complete = roster.records_lifecycle
            && read.damaged == 0
            && !records.iter().any(|record| matches!(record.event, TraceEvent::Skipped(_)));
        let replication = if facts.is_empty() {
            without_facts::replication(&records, &roster, is_complete.then_some(transfers.longest_us))
        } else {
            Replication::from_facts(&facts, &roster)
        };
        let span_us = records.last().map_or(0, |record| record.at.as_micros()).max(facts_end_us);
        let incidents = match read.incidents.take() {
            Some(listed) => carried(listed, origin_us, span_us),
            None => incidents(&records),
        };
        let summary = RecordingSummary {
            name,
            description: read.header.as_ref().map(|header| header.of.clone()).unwrap_or_default(),
            names: roster.names.clone(),
            own: roster.recorded_nodes() as u32,
            initial_position_us: 0,
            records: records.len() as u64,
            messages: transfers.transfers.len() as u64,
            span_us,
            round_us: round_us(&records),
            first_us: from_first.then_some(first_us),
            is_live: !roster.records_lifecycle,
            gaps: gaps(
                &read,
                &records,
                &roster,
                &transfers,
                in_order,
                too_late,
                from_first.then_some(first_us),
            ),
            incidents,
            missing: read.missing,
        };
        let cluster = Cluster::new(&roster);
        let mut operations: Vec<_> = records.iter().filter_map(|record| operation(record, &roster)).collect();
        operations.dedup_by(|a, b| {
            a.at_us == b.at_us
                && matches!((&a.operation, &b.operation), (Operation::Cut(_), Operation::Cut(_)))
        });
        let mut recording = Self {
            number,
            summary,
            facts,
            is_complete,
            replication,
            operations,
            roster,
            records,
            transfers,
            samples: Vec::new(),
            snapshots: vec![Snapshot { at: 0, weight: cluster.weight(), cluster: cluster.clone() }],
            snapshots_weight_max: SNAPSHOTS_WEIGHT_MAX,
            records_per_snapshot: SPACING,
            cluster,
            at: 0,
            now_us: 0,
            sent_records: 0,
            restored_us: None,
            is_new: true,
        };
        recording.play_through();
        let incident_us = recording.summary.incidents.last().map(|incident| incident.at_us);
        let write_us = recording.writes().last().map(|write| write.at_us.saturating_sub(BEFORE_WRITE_US));
        recording.summary.initial_position_us = incident_us.or(write_us).unwrap_or(0);
        let omitted_cut_count = recording.cluster.omitted_cut_count();
        if omitted_cut_count > 0 {
            recording.summary.gaps.push(format!(
                "{omitted_cut_count} blocked paths beyond the limit of {CUTS_MAX} are omitted, so the network \
                 may appear to heal early."
            ));
        }
        let is_unknown = |node: &u32| {
            recording.roster.has_records(*node)
                && recording.replication.coverage[*node as usize] == Coverage::None
        };
        let unknown = (0..recording.roster.names.len() as u32).filter(is_unknown).count();
        if unknown > 0 {
            recording.summary.gaps.push(format!(
                "The recording does not say which writes {} applied, so replication there is shown as unknown.",
                crate::format::nodes(unknown as u32)
            ));
        }
        recording.seek(0);
        recording.sent_records = 0;
        recording.restored_us = None;
        Ok(recording)
    }

    pub fn summary(&self) -> &RecordingSummary {
        &self.summary
    }

    pub(super) fn end_us(&self) -> u64 {
        self.summary.span_us
    }

    pub(super) fn next_us(&self) -> Option<u64> {
        self.records.get(self.at).map(|record| record.at.as_micros())
    }

    /// Advances playback to the time `to_us`, applying all trace records up to it.
    pub fn advance(&mut self, to_us: u64) {
        while self.next_us().is_some_and(|next_us| next_us <= to_us) {
            self.apply_next();
        }
        // Time does not advance beyond the last record.
        self.now_us = self.now_us.max(to_us.min(self.end_us()));
    }

    /// Advances playback by one trace record.
    pub fn step(&mut self) {
        if let Some(next_us) = self.next_us() {
            self.now_us = next_us;
            self.apply_next();
        }
    }

    /// Moves playback back by one trace record.
    pub fn step_back(&mut self) {
        let Some(to) = self.at.checked_sub(1) else { return };
        self.go_back(to);
        self.now_us = to.checked_sub(1).map_or(0, |last| self.records[last].at.as_micros());
        self.mark_seek();
    }

    /// Moves the playback position forwards or backwards to the given time.
    pub fn seek(&mut self, to_us: u64) {
        let to_us = to_us.min(self.end_us());
        if to_us >= self.now_us {
            return self.advance(to_us);
        }
        self.go_back(self.records.partition_point(|record| record.at.as_micros() <= to_us));
        self.now_us = to_us;
        self.mark_seek();
    }

    /// Returns the events that playback has passed since the previous call, for the UI's event list.
    pub(super) fn take_lines(&mut self) -> Vec<Line> {
        let first = std::mem::replace(&mut self.sent_records, self.at).min(self.at);
        lines(&self.records[first..self.at], &|index| {
            cause(&self.records, first + index, &self.facts, self.is_complete)
        })
    }

    fn apply_next(&mut self) {
        self.cluster.apply(&self.records[self.at]);
        self.at += 1;
    }

    fn go_back(&mut self, to: usize) {
        let after = self.snapshots.partition_point(|snapshot| snapshot.at <= to);
        let Snapshot { at, cluster, .. } = &self.snapshots[after - 1];
        self.at = *at;
        self.cluster = cluster.clone();
        while self.at < to {
            self.apply_next();
        }
    }

    /// Arranges for the UI's event list to be corrected after playback has moved backwards. The UI will
    /// discard all events at or after the new playback time. Events at exactly that time that playback has
    /// already passed are then sent to the UI again.
    fn mark_seek(&mut self) {
        let kept_us = self.now_us.saturating_sub(1);
        self.restored_us = Some(self.restored_us.map_or(kept_us, |us| us.min(kept_us)));
        let sent_records = self.records.partition_point(|record| record.at.as_micros() <= kept_us);
        self.sent_records = self.sent_records.min(if self.now_us == 0 { self.at } else { sent_records });
    }

    /// Applies all trace records once, to collect the chart samples and the snapshots for seeking.
    fn play_through(&mut self) {
        let every_us = (self.end_us() / SAMPLES).max(1_000);
        let mut due_us = 0;
        let mut changes = self.change_times().into_iter().peekable();
        loop {
            let next_us = self.next_us();
            while let Some(at_us) = changes.next_if(|at_us| next_us.is_none_or(|next_us| *at_us < next_us)) {
                self.now_us = at_us;
                self.samples.push(self.sample(at_us));
            }
            let Some(at_us) = next_us else { break };
            // This sample shows the state before the records at `at_us`, so that a write's traffic can be
            // computed from it.
            let is_sampled = self.samples.last().is_some_and(|sample| sample.at_us == at_us);
            if at_us >= due_us || (changes.peek() == Some(&at_us) && !is_sampled) {
                self.now_us = at_us.saturating_sub(1);
                self.samples.push(self.sample(at_us));
                due_us = (at_us / every_us + 1).saturating_mul(every_us);
            }
            self.apply_next();
            if self.at.is_multiple_of(self.records_per_snapshot) {
                self.take_snapshot();
            }
        }
        self.now_us = self.end_us();
        self.samples.push(self.sample(self.end_us()));
    }

    /// Returns the latest times at which a node received a write or failed, oldest first.
    fn change_times(&self) -> Vec<u64> {
        let receipts = self.replication.writes.iter().rev().flat_map(|write| &write.receipts);
        // A receipt usually has two facts.
        let mut times: Vec<u64> =
            receipts.take(2 * CHANGE_SAMPLES_MAX).map(|receipt| receipt.at_us).collect();
        times.extend(self.summary.incidents.iter().map(|incident| incident.at_us));
        sort(&mut times);
        times.dedup();
        times.split_off(times.len().saturating_sub(CHANGE_SAMPLES_MAX))
    }

    fn take_snapshot(&mut self) {
        self.snapshots.push(Snapshot {
            at: self.at,
            weight: self.cluster.weight(),
            cluster: self.cluster.clone(),
        });
        // Drop every second snapshot until the total size is within the limit. The initial snapshot is always
        // kept.
        while self.snapshots.len() > 1
            && self.snapshots.iter().map(|snapshot| snapshot.weight).sum::<usize>()
                > self.snapshots_weight_max
        {
            self.records_per_snapshot *= 2;
            let spacing = self.records_per_snapshot;
            self.snapshots.retain(|snapshot| snapshot.at.is_multiple_of(spacing));
        }
    }

    fn sample(&self, at_us: u64) -> Sample {
        let cluster = &self.cluster;
        let informed = self.writes().last().map_or(0, |write| self.informed(write));
        let totals = cluster.totals;
        Sample {
            at_us,
            informed,
            up: cluster.up(),
            messages: totals.messages,
            payload: totals.payload,
            bytes: totals.bytes,
            payload_delivered: cluster.payload_delivered,
        }
    }
}

/// Makes the times of a node's facts relative to `origin_us`, and returns the last one. Changes before the origin
/// are dropped, and earlier receipts move to the origin.
fn rebase(NodeFacts { facts, .. }: &mut NodeFacts, origin_us: u64) -> u64 {
    facts.evicted_us = facts.evicted_us.map(|us| us.saturating_sub(origin_us));
    facts.records.retain_mut(|record| {
        let at_us = record.at.as_micros();
        record.at = Instant::from_micros(at_us.saturating_sub(origin_us));
        let is_early = at_us.saturating_add(CLOCKS_APART_US) < origin_us;
        record.at.as_micros() <= RUN_US_MAX && !(is_early && matches!(record.fact, Fact::Changed { .. }))
    });
    facts.records.iter().map(|record| record.at.as_micros()).max().unwrap_or(0)
}

fn roster(records: &[TraceRecord], header: Option<&TraceHeader>) -> Roster {
    // The time at which each node is first mentioned.
    let mut line_errors = BTreeMap::new();
    let mut newcomers = Vec::new();
    for record in records {
        let at_us = record.at.as_micros();
        let mut name = |id: &Option<NodeId>| {
            id.as_ref().map_or(at_us, |id| *line_errors.entry(id.clone()).or_insert(at_us))
        };
        let observer_us = name(&record.node);
        match &record.event {
            TraceEvent::Lost { to, .. } | TraceEvent::CutOneWay(to) | TraceEvent::Mended(to) => {
                name(&Some(to.clone()));
            }
            TraceEvent::Cut(nodes) => nodes.iter().for_each(|id| _ = name(&Some(id.clone()))),
            TraceEvent::Node(event) => match event {
                Event::Sent { to: peer, .. }
                | Event::LinkDown { peer, .. }
                | Event::Changed { from: peer, .. } => _ = name(peer),
                Event::Received { from: peer, .. }
                | Event::LinkUp { peer, .. }
                | Event::Throttled { to: peer, .. } => _ = name(&Some(peer.clone())),
                Event::Member { id, was, .. } => {
                    let first_us = name(&Some(id.clone()));
                    // Decide whether this member joined the cluster during the recording. It did if the
                    // observing node sees it for the first time, the observer has been recorded for longer
                    // than `NEW_US`, and the member was first mentioned less than `NEW_US` ago.
                    if was.is_none() && observer_us + NEW_US < at_us && first_us + NEW_US > at_us {
                        newcomers.push(id);
                    }
                }
                _ => {}
            },
            _ => {}
        }
    }
    let names: Vec<NodeId> = line_errors.into_keys().collect();
    let mut generation_spans_us: Vec<Vec<(u64, u64)>> = vec![Vec::new(); names.len()];
    for record in records {
        if let Some(node) = record.node.as_ref().and_then(|node| names.binary_search(node).ok()) {
            let at_us = record.at.as_micros();
            match generation_spans_us[node].last_mut() {
                Some((_, to_us)) if !matches!(record.event, TraceEvent::Started { .. }) => *to_us = at_us,
                _ => generation_spans_us[node].push((at_us, at_us)),
            }
        }
    }
    // Only simulations record starts and crashes. A file without a header comes from a real node's
    // `/api/v1/trace` endpoint.
    let records_lifecycle = header.is_some_and(|header| !header.live);
    let mut joins_later = vec![false; names.len()];
    for node in newcomers.into_iter().filter_map(|id| names.binary_search(id).ok()) {
        joins_later[node] = !records_lifecycle;
    }
    Roster {
        joins_later,
        names,
        generation_spans_us,
        known: header.is_some_and(|header| header.known),
        records_lifecycle,
    }
}

/// Returns messages for the user that describe the data missing from a recording and how that affects the
/// display.
fn gaps(
    read: &Read,
    records: &[TraceRecord],
    roster: &Roster,
    transfers: &Transfers,
    in_order: bool,
    too_late: usize,
    epoch_us: Option<u64>,
) -> Vec<String> {
    let mut gaps = Vec::new();
    if too_late > 0 {
        let events = if too_late == 1 { "1 event was".to_owned() } else { format!("{too_late} events were") };
        gaps.push(format!(
            "{events} skipped for being more than {} days after the start.",
            RUN_US_MAX / 86_400_000_000
        ));
    }
    if read.damaged > 0 {
        let lines = if read.damaged == 1 { "1 line".to_owned() } else { format!("{} lines", read.damaged) };
        let line_errors = read.line_errors.join("; ");
        gaps.push(format!("Skipped {lines} that could not be parsed. First: {line_errors}."));
    }
    if read.is_truncated {
        gaps.push("The file is truncated. Playback ends at the last complete record.".to_owned());
    }
    if read.skipped_records > 0 {
        gaps.push(format!(
            "Skipped {} records beyond the first {}. Trim the file to the part that you need.",
            read.skipped_records,
            super::file::RECORDS_MAX
        ));
    }
    if !in_order {
        gaps.push("The records were out of order and have been sorted by time.".to_owned());
    }
    let skipped: u64 = records
        .iter()
        .map(|record| if let TraceEvent::Skipped(count) = record.event { count } else { 0 })
        .sum();
    if skipped > 0 {
        gaps.push(format!("{skipped} early events were not retained and are not counted."));
    }
    let own = roster.recorded_nodes();
    if own < roster.names.len() {
        gaps.push(format!(
            "{own} of {} nodes were recorded. The state of the others is inferred from their events.",
            roster.names.len()
        ));
    }
    if transfers.transfers.is_empty() && transfers.unmatched > 0 {
        gaps.push(
            "Only one end of each message was recorded, so messages appear in the event list but not in flight."
                .to_owned(),
        );
    } else if transfers.transfers.is_empty() {
        gaps.push(format!("No messages were recorded: {TRACED_WHILE}"));
    } else if !roster.records_lifecycle {
        let spans = without_messages(records, epoch_us);
        let mut intervals: Vec<String> =
            spans.iter().take(3).map(|[from, to]| format!("from {from} to {to}")).collect();
        if spans.len() > intervals.len() {
            intervals.push(format!("and {} more", spans.len() - intervals.len()));
        }
        if !intervals.is_empty() {
            gaps.push(format!("No messages were recorded {}: {TRACED_WHILE}", intervals.join(", ")));
        }
    }
    gaps
}

/// Returns the formatted start and end of each long interval without recorded messages. A running node sends
/// messages in every gossip round, so message tracing must have been off during these intervals.
fn without_messages(records: &[TraceRecord], epoch_us: Option<u64>) -> Vec<[String; 2]> {
    let long_us = 5 * round_us(records);
    let is_message =
        |event: &TraceEvent| matches!(event, TraceEvent::Node(Event::Sent { .. } | Event::Received { .. }));
    let mut before_us = 0;
    let mut spans = Vec::new();
    for (at, record) in records.iter().enumerate() {
        if is_message(&record.event) || at + 1 == records.len() {
            let at_us = record.at.as_micros();
            if at_us - before_us > long_us {
                // This runs in the worker, which does not know the displayed time zone.
                let zone = epoch_us.map(|_| format!(" {}", crate::format::zone())).unwrap_or_default();
                spans.push([before_us, at_us].map(|us| format_time(epoch_us, us) + &zone));
            }
            before_us = at_us;
        }
    }
    spans
}

/// Estimates the length of a gossip round from the first two rounds of one node.
fn round_us(records: &[TraceRecord]) -> u64 {
    let mut first: Map<&NodeId, u64> = Map::new();
    for record in records {
        if let (Some(node), TraceEvent::Node(Event::Round { .. })) = (&record.node, &record.event) {
            let at_us = record.at.as_micros();
            if let Some(before_us) = first.insert(node, at_us) {
                return (at_us - before_us).max(1);
            }
        }
    }
    ROUND_US
}

/// Converts a trace record of a fault or write into an operation, which the UI marks on the playback slider.
fn operation(record: &TraceRecord, roster: &Roster) -> Option<TimedOperation> {
    let node = record.node.as_ref().and_then(|id| roster.index(id));
    let operation = match (&record.event, node) {
        (TraceEvent::Crashed, Some(node)) => Operation::Crash(node),
        (TraceEvent::Started { generation }, Some(node)) if roster.records_lifecycle && generation.0 > 1 => {
            Operation::Restart(node)
        }
        (TraceEvent::Recovered { .. }, Some(node)) => Operation::RestartWithData(node),
        (TraceEvent::Paused, Some(node)) => Operation::Pause(node),
        (TraceEvent::Resumed, Some(node)) => Operation::Resume(node),
        (TraceEvent::Slowed { delay_us }, Some(node)) => {
            Operation::Slow { node, delay_us: delay_us.as_micros() }
        }
        (TraceEvent::ClockSet { ahead_us, .. }, Some(node)) => Operation::Skew { node, skew_us: *ahead_us },
        (TraceEvent::Wrote { key, what }, Some(node)) => {
            Operation::Write { node, key: key.as_str().to_owned(), value: what.clone() }
        }
        (TraceEvent::CutOneWay(to), Some(from)) => Operation::CutOneWay { from, to: roster.index(to)? },
        // A partition has one trace record per group of nodes, and no record says which group was split off
        // from the rest. The partition operation is therefore created with an empty list of nodes.
        (TraceEvent::Cut(_), _) => Operation::Cut(Vec::new()),
        (TraceEvent::Node(Event::Stopped), Some(node)) => Operation::Leave(node),
        (TraceEvent::Healed, _) => Operation::Heal,
        _ => return None,
    };
    Some(TimedOperation::new(record.at.as_micros(), operation))
}

#[cfg(test)]
#[path = "playback_tests.rs"]
mod tests;
