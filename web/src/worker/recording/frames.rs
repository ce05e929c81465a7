//! Converts the state of a recording into `Frame` values, the display updates that the Lab's UI renders. Data
//! that recordings do not contain is omitted.

use super::cluster::CLOCKS_APART_US;
use super::matching::Transfer;
use super::missing_write;
use super::replication::{Coverage, Receipt, TrackedWrite};
use crate::draw::nodes::WriteState;
use crate::protocol::Record;
use crate::protocol::diagnostics::{StatusGroup, group_by_status};
use crate::protocol::paths::{NameList, NodeFaults, PATHS_MAX};
use crate::protocol::service::ServiceFrame;
use crate::protocol::{
    Arrival, Branch, BranchData, Detail, EntryLine, Flight, Frame, Hop, HopMessage, MATRIX_NODES_MAX,
    MEMBERS_SHOWN_MAX, Mark, Matrix, MatrixCell, MemberLine, MessageLine, MessageRef, NodeInternals,
    ReportOptions, Row, Spread, Suspect, Text, ViewData, ViewRequest, WriteLine,
};
use crate::worker::recording::playback::Recording;
use crate::worker::reporting::{FLIGHTS_MAX, STATUSES, most_suspected};
use rumormill_core::store::Kind;
use rumormill_core::{Generation, Incarnation, LimiterConfig, Status};

impl Recording {
    /// Builds a display update for the current playback position, with the data that `options` requests.
    pub fn frame(&mut self, options: &ReportOptions) -> Frame {
        let branch_update = std::mem::take(&mut self.is_new).then(|| Box::new(self.branch_data()));
        let write = self.write(options);
        let mut flights: Vec<Flight> = self
            .sent_since(0)
            .filter(|(_, transfer)| transfer.ends_us > self.now_us)
            .map(|(id, transfer)| flight(id, transfer))
            .collect();
        let unseen = flights.len().saturating_sub(FLIGHTS_MAX);
        flights.drain(..unseen);
        let mark = |(node, now): (u32, &super::cluster::RecordedNode)| Mark {
            state: now.state,
            write: write.map_or(WriteState::Lacks, |write| self.write_state(write, node)),
        };
        let mut frame = Frame {
            run: self.number,
            now_us: self.now_us,
            next_us: self.next_us(),
            marks: (0..).zip(&self.cluster.nodes).map(mark).collect(),
            groups: self.cluster.groups.clone(),
            paths: self.cluster.paths().take(PATHS_MAX).collect(),
            flights,
            flights_omitted: unseen as u32,
            finished_flights: self.landed(options),
            spread: self.spread(),
            end_us: self.end_us(),
            restored_us: self.restored_us.take(),
            branch_update,
            service: Some(ServiceFrame {
                broken: self.cluster.nodes_with_failing_service(),
                ..ServiceFrame::default()
            }),
            ..Frame::default()
        };
        if options.text {
            frame.text = Some(Box::new(self.text(options)));
        }
        frame
    }

    /// Returns the table of all nodes at the current playback position, for export.
    pub fn record(&self) -> Record {
        let suspected = self.cluster.suspicion_counts();
        let row = |node: u32| self.row(node, &ReportOptions::default(), suspected[node as usize]);
        let rows = (0..self.roster.names.len() as u32).map(row);
        Record { now_us: self.now_us, rows: rows.collect(), ..Record::default() }
    }

    fn branch_data(&self) -> BranchData {
        let branch = Branch { name: "recording".into(), end_us: self.end_us(), ..Branch::default() };
        let samples = self.samples.clone();
        let done = self.operations.clone();
        BranchData { branches: vec![branch], current: 0, samples, applied_operations: done }
    }

    /// Returns the write that the user selected in `options`, or else the latest write.
    fn write(&self, options: &ReportOptions) -> Option<&TrackedWrite> {
        let writes = self.writes();
        let requested = options.write.and_then(|number| writes.iter().find(|write| write.number == number));
        requested.or_else(|| writes.last())
    }

    /// Returns the messages that may have been in flight during the `while_us` microseconds before the
    /// playback position.
    fn sent_since(&self, while_us: u64) -> impl Iterator<Item = (u64, &Transfer)> {
        let from_us = self.now_us.saturating_sub(while_us.saturating_add(self.transfers.longest_us));
        self.transfers.sent_between(from_us, self.now_us)
    }

    fn landed(&self, options: &ReportOptions) -> Vec<Flight> {
        let ViewRequest::Lanes(lanes, window_us) = &options.view else { return Vec::new() };
        let since_us = self.now_us.saturating_sub(*window_us);
        let is_shown = |transfer: &Transfer| {
            (since_us..=self.now_us).contains(&transfer.ends_us)
                && lanes.contains(&transfer.from)
                && lanes.contains(&transfer.to)
        };
        self.sent_since(*window_us)
            .filter(|(_, transfer)| is_shown(transfer))
            .map(|(id, transfer)| flight(id, transfer))
            .collect()
    }

    fn spread(&self) -> Spread {
        let cluster = &self.cluster;
        let up = cluster.up();
        let Some(write) = self.writes().last() else {
            let cut = cluster.is_parted();
            let paths_cut = cluster.paths_cut();
            return Spread {
                up,
                is_partitioned: cut,
                paths_cut,
                has_anti_entropy: true,
                ..Spread::default()
            };
        };
        let holders: Vec<Receipt> = self.holders(write).collect();
        let informed = holders.len() as u32;
        // Report when the write reached all nodes only if every receiver was already being recorded when the
        // write was made. A node that has restarted since then may also have received it in its earlier run.
        let is_timed = |receipt: &Receipt| !matches!(self.replication.coverage[receipt.node as usize], Coverage::Complete { since_us } if since_us > write.at_us + CLOCKS_APART_US);
        let is_complete = informed == up && write.is_recorded && holders.iter().all(is_timed);
        let completion = is_complete.then(|| self.completion(write));
        let hops = holders.iter().map(|receipt| self.route(write, receipt.node).count() as u32);
        Spread {
            since_us: Some(write.at_us),
            origin: write.node,
            informed,
            up,
            complete_us: completion.map(|(at_us, _)| at_us),
            hops: completion.map(|(_, hops)| hops).or_else(|| hops.max()).unwrap_or(0),
            sent: None,
            // A recording does not say whether the nodes' stores are equal, so the cluster counts as
            // converged if all running nodes have every recent write.
            converged: self.writes().iter().all(|write| self.informed(write) == up),
            pending: false,
            has_anti_entropy: true,
            has_died_out: false,
            is_partitioned: cluster.is_parted(),
            paths_cut: cluster.paths_cut(),
        }
    }

    fn text(&mut self, options: &ReportOptions) -> Text {
        let lines = self.take_lines();
        let nodes = self.roster.names.len() as u32;
        let first = options.rows.start;
        let count = options.rows.len() as u32;
        let rows = first..first.saturating_add(count).min(nodes);
        let node = options.node.filter(|node| *node < nodes);
        let suspected = self.cluster.suspicion_counts();
        let suspect = most_suspected(&suspected);
        Text {
            totals: self.cluster.totals,
            lines,
            node: node.map(|node| Box::new(self.detail(node, options))),
            rows: rows.map(|node| self.row(node, options, suspected[node as usize])).collect(),
            writes: self.writes().iter().rev().map(|write| line(self, write)).collect(),
            view_data: self.view_data(options),
            suspect: suspect
                .map(|(node, peers)| Suspect { node: self.roster.names[node as usize].clone(), peers }),
            message: options.message.and_then(|requested| self.message(requested)).map(Box::new),
        }
    }

    fn row(&self, node: u32, options: &ReportOptions, suspected_by: u32) -> Row {
        let now = &self.cluster.nodes[node as usize];
        Row {
            node,
            id: self.roster.names[node as usize].clone(),
            state: now.state,
            write: self.write(options).map_or(WriteState::Lacks, |write| self.write_state(write, node)),
            suspected_by,
            has_internals: self.is_recorded_now(node),
            keys: now.keys.len() as u32,
            active: self.cluster.active(node),
            links: now.links.len() as u32,
            sent: now.messages[0],
            throttled: now.throttled,
        }
    }

    fn member_statuses(&self, who: u32) -> impl Iterator<Item = Option<Status>> {
        (0..self.roster.names.len() as u32).map(move |of| self.cluster.member_status(who, of))
    }

    fn view_data(&self, options: &ReportOptions) -> ViewData {
        let write = self.write(options);
        let learned = |node: u32| write.and_then(|write| self.receipt(write, node));
        let nodes = 0..self.roster.names.len() as u32;
        match &options.view {
            ViewRequest::Nothing => ViewData::Nothing,
            ViewRequest::Links | ViewRequest::Propagation => {
                // The writer is always the root of the propagation tree, even if it has crashed or lost its
                // data.
                let parent = |node| Some(if write?.node == node { node } else { learned(node)?.from });
                ViewData::Propagation(nodes.map(parent).collect())
            }
            ViewRequest::Beliefs(first) => ViewData::Beliefs(self.membership_matrix(*first)),
            ViewRequest::Writes(first) => ViewData::Writes(self.write_matrix(*first)),
            ViewRequest::Lanes(lanes, _) => {
                ViewData::Lanes(lanes.iter().map(|lane| Some(learned(*lane)?.at_us)).collect())
            }
        }
    }

    fn rows(&self, first: u32) -> std::ops::Range<u32> {
        first..first.saturating_add(MATRIX_NODES_MAX).min(self.roster.names.len() as u32)
    }

    /// Returns `true` if the node is running and the recording contains its events at the current playback
    /// position.
    fn is_recorded_now(&self, node: u32) -> bool {
        self.roster.covers(node, self.now_us) && self.cluster.nodes[node as usize].state.is_up()
    }

    fn membership_matrix(&self, first: u32) -> Matrix {
        let columns = self.rows(first).len() as u32;
        let mut matrix = Matrix { first, columns, cells: Vec::new() };
        for who in self.rows(first) {
            let cell = |of| match self.cluster.member_status(who, of) {
                Some(status) if self.is_recorded_now(who) => MatrixCell::Status(status),
                None if self.is_recorded_now(who) => MatrixCell::No,
                _ => MatrixCell::NotRunning,
            };
            matrix.cells.extend(self.rows(first).map(cell));
        }
        matrix
    }

    fn write_matrix(&self, first: u32) -> Matrix {
        let writes = self.writes();
        let mut matrix = Matrix { first, columns: writes.len() as u32, cells: Vec::new() };
        for node in self.rows(first) {
            matrix.cells.extend(writes.iter().rev().map(|write| match self.write_state(write, node) {
                _ if !self.cluster.nodes[node as usize].state.is_up() => MatrixCell::NotRunning,
                WriteState::Has => MatrixCell::Yes,
                WriteState::Unknown => MatrixCell::Unrecorded,
                WriteState::Lacks => MatrixCell::No,
            }));
        }
        matrix
    }

    fn detail(&self, node: u32, options: &ReportOptions) -> Detail {
        let now = &self.cluster.nodes[node as usize];
        let write = self.write(options);
        let hops = write.map_or(0, |write| self.route(write, node).count() as u32);
        Detail {
            node,
            id: self.roster.names[node as usize].clone(),
            generation: Generation(now.generation),
            state: now.state,
            group: self.cluster.groups.get(node as usize).copied(),
            faults: self.node_faults(node),
            arrival: write
                .and_then(|write| self.receipt(write, node))
                .map(|receipt| Arrival { at_us: receipt.at_us, hops }),
            path: write
                .map(|write| path(self.route(write, node), &self.transfers.transfers))
                .unwrap_or_default(),
            missing_reason: write.and_then(|write| missing_write::explain(self, write, node)),
            internals: self.roster.covers(node, self.now_us).then(|| self.internals(node)),
            peer_views: self.peer_views(node),
        }
    }

    /// Returns the other running nodes that have trace records, grouped by the membership status that they
    /// have for `node`.
    fn peer_views(&self, node: u32) -> Vec<StatusGroup> {
        let observers =
            (0..self.roster.names.len() as u32).filter(|who| *who != node && self.is_recorded_now(*who));
        group_by_status(
            observers.map(|who| (&self.roster.names[who as usize], self.cluster.member_status(who, node))),
        )
    }

    /// Returns the faults that were injected on a node. Delays on individual links are omitted, because
    /// recordings do not contain them.
    fn node_faults(&self, node: u32) -> NodeFaults {
        let now = &self.cluster.nodes[node as usize];
        let name = |node: u32| self.roster.names[node as usize].clone();
        NodeFaults {
            slow_us: now.slow_us,
            ahead_us: now.ahead_us,
            cut_to: NameList::of(self.cluster.cut_from(node).map(name)),
            cut_from: NameList::of(self.cluster.cut_to(node).map(name)),
            ..NodeFaults::default()
        }
    }

    /// Returns the recorded part of a node's internal state.
    fn internals(&self, node: u32) -> NodeInternals {
        let now = &self.cluster.nodes[node as usize];
        let member_statuses: Vec<Option<Status>> = self.member_statuses(node).collect();
        let count = |status| member_statuses.iter().filter(|belief| **belief == Some(status)).count() as u32;
        let member = |(of, status): (u32, Status)| MemberLine {
            node: Some(of),
            id: self.roster.names[of as usize].clone(),
            status,
            incarnation: Incarnation(0),
            linked: now.links.contains_key(&of),
            unanswered_us: None,
        };
        let known = || (0..).zip(&member_statuses).filter_map(|(of, status)| Some((of, (*status)?)));
        let unwell = known().filter(|(_, status)| *status != Status::Alive);
        let well = known().filter(|(_, status)| *status == Status::Alive);
        let entry = |(key, (at_us, kind, from)): (&rumormill_core::store::Key, &(u64, Kind, Option<u32>))| {
            EntryLine {
                key: key.as_str().to_owned(),
                is_counter: *kind == Kind::Counter,
                value: self.summary.time(*at_us),
                author: from.map(|from| self.roster.names[from as usize].clone()),
            }
        };
        NodeInternals {
            version: 0,
            hash: 0,
            entries: now.keys.iter().map(entry).collect(),
            entries_omitted: 0,
            members: unwell.chain(well).take(MEMBERS_SHOWN_MAX).map(member).collect(),
            status_counts: STATUSES.map(count),
            member_statuses,
            limiter: LimiterConfig::Unlimited,
            tokens: None,
            throttled: now.throttled,
            pending: 0,
            linked: now.links.keys().copied().collect(),
            rounds: now.rounds,
            timers: None,
            messages: now.messages,
            bytes: now.bytes,
        }
    }

    fn message(&self, requested: MessageRef) -> Option<MessageLine> {
        let sent = &self.transfers.transfers
            [..self.transfers.transfers.partition_point(|transfer| transfer.sent_us <= self.now_us)];
        let id = match requested {
            MessageRef::Id(id) => id as usize,
            MessageRef::Number(from, number) => {
                sent.iter().rposition(|transfer| (transfer.from, transfer.number) == (from, number))?
            }
        };
        let transfer = sent.get(id)?;
        Some(MessageLine {
            flight: flight(id as u64, transfer),
            kind: transfer.kind,
            cause: transfer.cause,
            number: transfer.number,
            bytes: transfer.bytes,
            carried_writes: Vec::new(),
            writes: transfer.writes,
            fate: if transfer.ends_us <= self.now_us { transfer.lost } else { None },
        })
    }
}

fn line(recording: &Recording, write: &TrackedWrite) -> WriteLine {
    WriteLine {
        number: write.number,
        at_us: write.at_us,
        node: write.node,
        is_recorded: write.is_recorded,
        key: write.key.as_str().to_owned(),
        informed: recording.informed(write),
    }
}

fn flight(id: u64, transfer: &Transfer) -> Flight {
    let transit_us = transfer.ends_us.saturating_sub(transfer.sent_us);
    Flight {
        // Node indices fit in `u16`, because a recording has at most `NODES_MAX` nodes.
        from: transfer.from as u16,
        to: transfer.to as u16,
        sent_us: transfer.sent_us,
        transit_us: u32::try_from(transit_us).unwrap_or(u32::MAX),
        payload: transfer.kind.is_payload(),
        lost: transfer.lost.is_some(),
        id,
    }
}

/// Maximum number of recorded messages to search when looking for the message that delivered a write to a
/// node.
const WAYS_BACK_MAX: usize = 20_000;

/// Converts the receipts of a write, last one first, into its hops from the writer.
fn path(route: impl Iterator<Item = Receipt>, transfers: &[Transfer]) -> Vec<Hop> {
    let hop = |Receipt { node: to, at_us, from }| {
        let is_it = |transfer: &&Transfer| {
            (transfer.from, transfer.to, transfer.ends_us) == (from, to, at_us) && transfer.writes > 0
        };
        // Find the message that delivered the write, searching backwards from the last message sent before
        // the write arrived.
        let sent = transfers.partition_point(|transfer| transfer.sent_us <= at_us);
        let by = transfers[..sent].iter().rev().take(WAYS_BACK_MAX).find(is_it);
        Hop {
            from,
            to,
            at_us,
            message: by.map(|transfer| HopMessage { kind: transfer.kind, cause: transfer.cause }),
        }
    };
    let mut path: Vec<Hop> = route.map(hop).collect();
    path.reverse();
    path
}
