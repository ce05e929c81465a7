//! The history of a simulation run. It consists of branches (alternative histories), their operation logs,
//! and snapshots from which any time can be reached by deterministic replay. The caller limits how long each
//! call may simulate.
//!
//! Applying an operation in the past starts a new branch, and the old branch keeps its later history.

use crate::protocol::operation::{is_write, name, overwrites};
use crate::protocol::series::Series;
use crate::protocol::{Branch, Operation, Sample, TimedOperation};
use crate::setup::is_large;
use crate::worker::simulation::run::{Moment, Run};
use rumormill_core::{TraceRecord, sort::sort_by};
use rumormill_sim::Scenario;

/// Minimum number of simulation events between snapshots. A seek restores a snapshot and simulates forward from
/// it, so on average it replays half the spacing.
const SPACING_EVENTS: u64 = 1_000;

/// The number of events between snapshots for each node. A snapshot copies the links of all nodes, so with a fixed spacing a
/// cluster of hundreds would spend most of its time on copies.
const SPACING_EVENTS_PER_NODE: u64 = 25;

/// The memory budget for snapshots if the device's memory is unknown, sized for a small computer. Usage is
/// estimated by [`Run::weight_bytes`], which counts shared data once.
const KEPT_BYTES: u64 = 240_000_000;

/// Maximum number of bytes that simulation snapshots may use, however much memory the device has. This is
/// enough to make seeking fast.
const KEPT_BYTES_MAX: u64 = 720_000_000;

/// Snapshots can use at most `1 / KEPT_PART` of the device's memory.
const KEPT_PART: u64 = 12;

/// Minimum number of snapshots kept, even if they exceed the memory budget.
const KEPT_MIN: usize = 3;

/// Maximum number of branches in a run's history, so that their buttons in the time bar stay readable.
const BRANCHES_MAX: usize = 24;

/// The number of simulation events handled between checks of whether the current command has used up its real
/// time.
const BATCH: u32 = 64;

/// The display name of the run's original history, before any fork.
const FIRST_NAME: &str = "first run";

/// An operation in the log of one alternative history (branch) of the simulation.
#[derive(Clone, Debug)]
struct Entry {
    at_us: u64,
    operation: Operation,
    /// Whether the user applied the operation. If `false`, it comes from the script with which the simulation
    /// started.
    is_manual: bool,
}

#[derive(Clone, Debug)]
struct BranchState {
    name: String,
    parent: Option<usize>,
    /// The time and event count at which this history diverges from the one that it was forked from.
    from: Moment,
    /// The furthest time and event count that playback has reached in this history.
    end: Moment,
    /// All operations since the start of the run, sorted by time.
    log: Vec<Entry>,
    series: Series,
}

#[derive(Debug)]
struct Snapshot {
    branch: usize,
    moment: Moment,
    /// The snapshot's estimated size in bytes, excluding data shared with the previous snapshot.
    weight_bytes: u64,
    run: Run,
}

/// The changes to the simulation's history that have not been sent to the UI yet.
#[derive(Debug, Default)]
pub(super) struct PendingUpdates {
    pub(super) samples: Vec<Sample>,
    pub(super) applied_operations: Vec<TimedOperation>,
    pub(super) rejection: Option<String>,
    /// The time of the earliest snapshot restored since the last report. The events after it are sent to the
    /// UI again.
    pub(super) restored_us: Option<u64>,
    /// Whether an alternative history was added or selected since the last report to the UI.
    pub(super) branches: bool,
    /// Whether playback switched to another history, so that the UI must replace its chart data.
    pub(super) series: bool,
    /// Whether the operations of the history that is being played have changed.
    pub(super) script: bool,
}

/// Returns how many bytes snapshots may use on a device with `memory_bytes` of memory.
pub(super) fn snapshot_budget(memory_bytes: Option<u64>) -> u64 {
    memory_bytes.map_or(KEPT_BYTES, |bytes| (bytes / KEPT_PART).min(KEPT_BYTES_MAX))
}

fn spacing_events(nodes: u32) -> u64 {
    SPACING_EVENTS.max(SPACING_EVENTS_PER_NODE * u64::from(nodes))
}

/// All alternative histories of a simulation, and the current playback position in one of them.
#[derive(Debug)]
pub(super) struct Timeline {
    pub(super) number: u32,
    pub(super) run: Run,
    pub(super) pending: PendingUpdates,
    lines: Vec<BranchState>,
    current: usize,
    /// Saved copies of the simulation from which seeks start, sorted by history (branch) and then by time.
    snapshots: Vec<Snapshot>,
    /// The memory budget for snapshots, in bytes.
    budget_bytes: u64,
    /// The simulation's event count at the last snapshot that was discarded because it did not fit in the
    /// memory budget.
    events_at_discard: u64,
    /// The total number of snapshots taken.
    #[cfg(test)]
    snapshots_taken: u64,
    records: Vec<TraceRecord>,
}

impl Timeline {
    pub(super) fn new(number: u32, scenario: Scenario, script: Vec<TimedOperation>) -> Result<Self, String> {
        let mut log: Vec<Entry> = script
            .into_iter()
            .map(|TimedOperation { at_us, operation }| Entry { at_us, operation, is_manual: false })
            .collect();
        sort_by(&mut log, |a, b| a.at_us.cmp(&b.at_us));
        let line = BranchState {
            name: FIRST_NAME.to_owned(),
            parent: None,
            from: Moment::default(),
            end: Moment::default(),
            log,
            series: Series::default(),
        };
        Ok(Self {
            number,
            run: Run::new(scenario)?,
            pending: PendingUpdates { branches: true, ..PendingUpdates::default() },
            lines: vec![line],
            current: 0,
            snapshots: Vec::new(),
            budget_bytes: KEPT_BYTES,
            events_at_discard: 0,
            #[cfg(test)]
            snapshots_taken: 0,
            records: Vec::new(),
        })
    }

    /// Sets the memory budget for snapshots. Zero disables backward seeking.
    pub(super) fn with_budget(mut self, bytes: u64) -> Self {
        self.budget_bytes = bytes;
        self
    }

    /// Takes the initial snapshot if there is none yet. The snapshot is deferred until the simulation first
    /// changes, so that read-only queries do not wait for it.
    fn ensure_first_snapshot(&mut self) {
        if self.snapshots.is_empty() && self.budget_bytes > 0 {
            self.take_snapshot();
        }
    }

    /// Returns the furthest simulated time that playback has reached in the current history.
    pub(super) fn end_us(&self) -> u64 {
        self.current_branch().end.us
    }

    /// Returns the index of the alternative history that is being played.
    pub(super) fn current(&self) -> u32 {
        self.current as u32
    }

    pub(super) fn branches(&self) -> Vec<Branch> {
        let branch = |line: &BranchState| Branch {
            name: line.name.clone(),
            parent: line.parent.map(|parent| parent as u32),
            from_us: line.from.us,
            end_us: line.end.us,
        };
        self.lines.iter().map(branch).collect()
    }

    /// Returns the chart data of the history that is being played.
    pub(super) fn series(&self) -> &Series {
        &self.current_branch().series
    }

    /// Returns the operations of the current history in time order, including those after the playback
    /// position.
    pub(super) fn log(&self) -> Vec<TimedOperation> {
        self.current_branch()
            .log
            .iter()
            .map(|entry| TimedOperation::new(entry.at_us, entry.operation.clone()))
            .collect()
    }

    /// Takes the trace records produced since the last call.
    pub(super) fn take_records(&mut self) -> Vec<TraceRecord> {
        let mut records = std::mem::take(&mut self.records);
        records.extend(self.run.sim.take_trace());
        records
    }

    /// Advances towards `to_us`, stopping early after `events_max` events or when `is_over` returns `true`.
    /// Returns `true` if the simulation reached `to_us`.
    pub(super) fn advance(&mut self, to_us: u64, events_max: u32, is_over: impl Fn() -> bool) -> bool {
        self.ensure_first_snapshot();
        let mut events = 0;
        while self.run.now_us() < to_us {
            let due_us = self.next_due_us().unwrap_or(u64::MAX);
            let stop_us = to_us.min(due_us).min(self.run.next_sample_us).max(self.run.now_us());
            let handled = self.run.run_until(stop_us, BATCH);
            events += handled;
            if handled < BATCH {
                while self.next_due_us().is_some_and(|at_us| at_us <= self.run.now_us()) {
                    self.do_next();
                }
                self.sample_if_due();
                self.keep_if_due();
            }
            if events >= events_max || is_over() {
                break;
            }
        }
        self.sample_if_due();
        self.extend_branch();
        self.run.now_us() >= to_us
    }

    /// Advances by one step: the next simulation event or the next logged operation, whichever comes first.
    pub(super) fn step(&mut self) {
        self.ensure_first_snapshot();
        let next_us = self.run.sim.next_at().map(|at| at.as_micros());
        match self.next_due_us() {
            Some(due_us) if next_us.is_none_or(|next_us| due_us < next_us) => {
                self.run.run_until(due_us, u32::MAX);
                self.do_next();
            }
            _ => {
                self.run.sim.step();
            }
        }
        self.sample_if_due();
        self.extend_branch();
    }

    /// Rewinds the simulation by one event.
    pub(super) fn step_back(&mut self) {
        self.ensure_first_snapshot();
        let Some(events) = self.run.moment().events.checked_sub(1) else { return };
        self.rewind(events);
    }

    /// Returns the number of handled events, if the time alone does not identify the playback position.
    pub(super) fn event(&self) -> Option<u64> {
        let now = self.run.moment();
        // A seek to time 0 stops before the first event, and any other seek after the last event of its instant.
        let is_ambiguous = if now.us == 0 { now.events > 0 } else { self.has_step_now() };
        is_ambiguous.then_some(now.events)
    }

    /// Moves to the position after `events` events. The time stays the same, even if that position is at another time.
    pub(super) fn seek_event(&mut self, events: u64) {
        self.ensure_first_snapshot();
        let now = self.run.moment();
        if events < now.events {
            self.rewind(events);
            self.advance(now.us, u32::MAX, || false);
        }
        while self.run.moment().events < events && self.has_step_now() {
            self.step();
        }
    }

    /// Returns `true` if an event or an operation is due at the current time.
    fn has_step_now(&self) -> bool {
        !self.run.is_between_times() || self.next_due_us().is_some_and(|at_us| at_us <= self.run.now_us())
    }

    /// Returns to the earlier position after `events` events.
    fn rewind(&mut self, events: u64) {
        let Some(at) = self.snapshot_before(|moment| moment.events <= events) else { return };
        self.restore(at);
        while self.run.moment().events < events {
            self.step();
        }
    }

    /// Seeks to the simulated time `to_us` in the current history, stopping early if `is_over` returns
    /// `true`. Returns `true` if the simulation reached `to_us`.
    pub(super) fn seek(&mut self, to_us: u64, is_over: impl Fn() -> bool) -> bool {
        self.ensure_first_snapshot();
        let now = self.run.moment();
        if let Some(at) = self.snapshot_before(|moment| moment.us <= to_us) {
            // Restore the snapshot only if the seek goes backwards, or if the snapshot is closer to the
            // target than the current position is.
            if to_us < now.us || self.snapshots[at].moment > now {
                self.restore(at);
            }
        }
        self.advance(to_us, u32::MAX, is_over)
    }

    /// Applies an operation at the current simulated time, and cancels the scripted operations that would overwrite it. If it is
    /// rejected, the reason is stored in `pending.rejection` for the next report to the UI.
    pub(super) fn apply(&mut self, operation: Operation) {
        self.ensure_first_snapshot();
        self.pending.rejection = None;
        let is_past = self.run.moment() < self.current_branch().end;
        if is_past && self.lines.len() >= BRANCHES_MAX {
            self.pending.rejection = Some(format!(
                "The limit of {BRANCHES_MAX} branches is reached. Start a new run, or go to the end."
            ));
            return;
        }
        let before = self.run.current_sample();
        if let Err(why) = self.run.perform(&operation) {
            self.pending.rejection = Some(why);
            return;
        }
        let now = self.run.moment();
        if is_past {
            // The simulator counted the operation as an event. Subtract that event, so that the new history
            // diverges just before the operation.
            let from = Moment { us: now.us, events: now.events - 1 };
            let display_name = |node| self.run.sim.node(node).id.to_string();
            self.branch_off(name(&operation, &display_name), from);
        }
        let at = self.run.applied_count;
        let log = &mut self.lines[self.current].log;
        let planned = log.split_off(at);
        log.push(Entry { at_us: now.us, operation: operation.clone(), is_manual: true });
        log.extend(planned.into_iter().filter(|entry| !overwrites(&entry.operation, &operation)));
        self.pending.script = true;
        self.note_done(operation, before);
    }

    /// Applies operations in order. A rejected one does not affect the others.
    pub(super) fn apply_all(&mut self, operations: Vec<Operation>) {
        let more = operations.len().saturating_sub(1);
        let branches = self.lines.len();
        let mut refused = None;
        for operation in operations {
            self.apply(operation);
            refused = refused.or(self.pending.rejection.take());
        }
        self.pending.rejection = refused;
        if more > 0 && self.lines.len() > branches {
            let name = &mut self.lines[self.current].name;
            name.push_str(&format!(" + {more}"));
        }
    }

    /// Starts a new branch of the history from the current state, without applying an operation.
    pub(super) fn fork(&mut self) {
        self.ensure_first_snapshot();
        self.pending.rejection = None;
        if self.lines.len() >= BRANCHES_MAX {
            self.pending.rejection =
                Some(format!("The limit of {BRANCHES_MAX} branches is reached. Start a new run."));
            return;
        }
        self.branch_off(format!("fork {}", self.lines.len()), self.run.moment());
    }

    /// Switches to the alternative history with index `branch`. The simulated time stays the same, unless
    /// that history ends earlier.
    pub(super) fn switch(&mut self, branch: usize, is_over: impl Fn() -> bool) -> bool {
        self.ensure_first_snapshot();
        if branch >= self.lines.len() || branch == self.current {
            return true;
        }
        self.current = branch;
        self.pending.branches = true;
        self.pending.series = true;
        self.pending.script = true;
        let to_us = self.run.now_us().min(self.current_branch().end.us);
        if let Some(at) = self.snapshot_before(|moment| moment.us <= to_us) {
            self.restore(at);
        }
        self.advance(to_us, u32::MAX, is_over)
    }

    fn current_branch(&self) -> &BranchState {
        &self.lines[self.current]
    }

    fn next_due_us(&self) -> Option<u64> {
        self.current_branch().log.get(self.run.applied_count).map(|entry| entry.at_us)
    }

    /// Applies the next operation in the current history's log. Invalid operations stay in the log, and are
    /// rejected again on each replay.
    fn do_next(&mut self) {
        let Some(entry) = self.current_branch().log.get(self.run.applied_count) else { return };
        let operation = entry.operation.clone();
        self.note_steps();
        let before = self.run.current_sample();
        match self.run.perform(&operation) {
            Ok(()) => self.note_done(operation, before),
            Err(why) => {
                self.run.applied_count += 1;
                if self.run.moment() >= self.current_branch().end {
                    self.pending.rejection = Some(why);
                }
            }
        }
    }

    fn note_done(&mut self, operation: Operation, before: Sample) {
        self.run.applied_count += 1;
        let now = self.run.moment();
        if now > self.current_branch().end {
            // A write can send messages immediately. Store the traffic counters from before the write, so
            // that those messages count towards the traffic that the write caused.
            if is_write(&operation) {
                self.record_sample(before);
            }
            self.lines[self.current].series.extend(&[], &[TimedOperation::new(now.us, operation.clone())]);
            self.pending.applied_operations.push(TimedOperation::new(now.us, operation));
        }
        self.sample();
        self.extend_branch();
    }

    fn sample_if_due(&mut self) {
        self.note_steps();
        if self.run.now_us() >= self.run.next_sample_us {
            self.sample();
        }
    }

    fn sample(&mut self) {
        self.note_steps();
        let sample = self.run.sample();
        if self.run.moment() > self.current_branch().end || self.current_branch().series.samples().is_empty()
        {
            self.record_sample(sample);
        }
    }

    /// Adds a chart sample for each node that has received the latest write. No samples are added while
    /// replaying a period that was simulated before, because the chart already has them.
    fn note_steps(&mut self) {
        for (moment, sample) in self.run.take_steps() {
            if moment > self.current_branch().end {
                self.record_sample(sample);
            }
        }
    }

    fn record_sample(&mut self, sample: Sample) {
        let series = &mut self.lines[self.current].series;
        if series.samples().last() != Some(&sample) {
            series.extend(&[sample], &[]);
            self.pending.samples.push(sample);
        }
    }

    /// Updates the furthest position reached in the current history, if playback has moved beyond it.
    fn extend_branch(&mut self) {
        let now = self.run.moment();
        let line = &mut self.lines[self.current];
        line.end = line.end.max(now);
    }

    fn branch_off(&mut self, name: String, from: Moment) {
        let done = self.run.applied_count;
        let line = self.current_branch();
        let planned = line.log[done..].iter().filter(|entry| !entry.is_manual);
        let log = line.log[..done].iter().chain(planned).cloned().collect();
        let series = line.series.until(from.us);
        let line = BranchState { name, parent: Some(self.current), from, end: from, log, series };
        self.current = self.lines.len();
        self.lines.push(line);
        self.pending.branches = true;
        self.pending.series = true;
        self.pending.script = true;
        self.pending.samples = Vec::new();
        self.pending.applied_operations = Vec::new();
    }

    /// Returns the index of the latest snapshot whose position satisfies `will_do`. It searches the current
    /// branch, and each ancestor branch up to the fork.
    fn snapshot_before(&self, will_do: impl Fn(Moment) -> bool) -> Option<usize> {
        let mut best: Option<usize> = None;
        let mut branch = self.current;
        let mut lines_until = Moment { us: u64::MAX, events: u64::MAX };
        loop {
            for (at, snapshot) in self.snapshots.iter().enumerate() {
                let is_on_the_way = snapshot.branch == branch && snapshot.moment <= lines_until;
                let is_later = best.is_none_or(|best| snapshot.moment > self.snapshots[best].moment);
                if is_on_the_way && is_later && will_do(snapshot.moment) {
                    best = Some(at);
                }
            }
            let line = &self.lines[branch];
            let Some(parent) = line.parent else { return best };
            branch = parent;
            lines_until = lines_until.min(line.from);
        }
    }

    fn restore(&mut self, at: usize) {
        let snapshot = &self.snapshots[at];
        self.run = snapshot.run.clone();
        self.records.clear();
        let restored_us =
            self.pending.restored_us.map_or(snapshot.moment.us, |us| us.min(snapshot.moment.us));
        self.pending.restored_us = Some(restored_us);
        // The snapshot may belong to the history from which the current one was forked. Its index into the
        // operation log is still valid, because both logs are identical up to the fork.
    }

    fn keep_if_due(&mut self) {
        let nodes = self.run.sim.nodes();
        // One more snapshot would double the memory of a large cluster.
        if self.budget_bytes == 0 || is_large(nodes) {
            return;
        }
        let now = self.run.moment();
        let last =
            self.snapshot_before(|moment| moment <= now).map_or(0, |at| self.snapshots[at].moment.events);
        // Measure the distance to the next snapshot from the last one, even if that one was discarded for
        // lack of memory. Otherwise a snapshot that does not fit would be taken and discarded repeatedly.
        let last = if self.events_at_discard <= now.events { last.max(self.events_at_discard) } else { last };
        if now.events >= last + spacing_events(nodes) && self.run.is_between_times() {
            self.take_snapshot();
        }
    }

    /// Takes a snapshot. Pending trace records are first moved out of the simulator, so that the snapshot
    /// does not copy them.
    fn take_snapshot(&mut self) {
        let records = self.run.sim.take_trace();
        self.run.loss_log.record_losses(&self.run.sim, &records);
        self.records.extend(records);
        let excess = self.records.len().saturating_sub(crate::worker::simulation::run::RECORDS_MAX as usize);
        self.records.drain(..excess);
        let snapshot = Snapshot {
            branch: self.current,
            moment: self.run.moment(),
            weight_bytes: 0,
            run: self.run.clone(),
        };
        let place = self
            .snapshots
            .partition_point(|kept| (kept.branch, kept.moment) <= (snapshot.branch, snapshot.moment));
        let snapshots_taken = snapshot.moment;
        #[cfg(test)]
        {
            self.snapshots_taken += 1;
        }
        self.snapshots.insert(place, snapshot);
        self.measure_snapshots(&[place, place + 1]);
        self.evict_snapshots(self.budget_bytes);
        if !self.snapshots.iter().any(|kept| (kept.branch, kept.moment) == (self.current, snapshots_taken)) {
            self.events_at_discard = snapshots_taken.events;
        }
    }

    /// Drops the least useful snapshots until they fit in `budget_bytes`. This makes some seeks slower.
    pub(super) fn evict_snapshots(&mut self, budget_bytes: u64) {
        while self.weight_bytes() > budget_bytes && self.snapshots.len() > KEPT_MIN {
            let Some(at) = self.least_useful() else { break };
            self.snapshots.remove(at);
            self.measure_snapshots(&[at]);
        }
    }

    /// Recomputes the sizes of the snapshots at the indices in `of`, and of the first snapshot of each
    /// history. A snapshot's size excludes the data that it shares with its predecessor, so the size changes
    /// when the predecessor does.
    fn measure_snapshots(&mut self, of: &[usize]) {
        for at in 0..self.snapshots.len() {
            let before = self.previous_snapshot(at);
            if of.contains(&at) || before.is_none_or(|before| before + 1 != at) {
                let beside = before.map(|before| &self.snapshots[before].run);
                self.snapshots[at].weight_bytes = self.snapshots[at].run.weight_bytes(beside);
            }
        }
    }

    /// Returns the index of the snapshot that precedes snapshot `at`, in the same history or in one from
    /// which that history was forked.
    fn previous_snapshot(&self, at: usize) -> Option<usize> {
        let mut branch = self.snapshots[at].branch;
        if at > 0 && self.snapshots[at - 1].branch == branch {
            return Some(at - 1);
        }
        loop {
            let parent = self.lines[branch].parent?;
            let from = self.lines[branch].from;
            let is_before = |snapshot: &Snapshot| snapshot.branch == parent && snapshot.moment <= from;
            if let Some(before) = self.snapshots.iter().rposition(is_before) {
                return Some(before);
            }
            branch = parent;
        }
    }

    fn weight_bytes(&self) -> u64 {
        self.snapshots.iter().map(|snapshot| snapshot.weight_bytes).sum()
    }

    /// Returns the index of the best snapshot to discard. It prefers one that is close to its neighbouring
    /// snapshots and far from the playback position. The initial snapshot is never chosen.
    fn least_useful(&self) -> Option<usize> {
        let here = self.run.moment().events;
        let far = self.current_branch().end.events.max(here) * 2 + SPACING_EVENTS;
        let cost = |at: usize| {
            let snapshot = &self.snapshots[at];
            let before = self.snapshots[at - 1].moment.events;
            let first = self.snapshots[at - 1].branch != snapshot.branch;
            let before = if first { self.lines[snapshot.branch].from.events } else { before };
            let after = self.snapshots.get(at + 1).filter(|next| next.branch == snapshot.branch);
            let end = self.lines[snapshot.branch].end.events;
            let end = if snapshot.branch == self.current { end.max(here) } else { end };
            let after = after.map_or(end, |next| next.moment.events);
            let gap = after.saturating_sub(before) as f64;
            let is_elsewhere = if snapshot.branch == self.current { 1.0 } else { 4.0 };
            gap / (is_elsewhere * (snapshot.moment.events.abs_diff(here) + far) as f64)
        };
        (1..self.snapshots.len()).min_by(|a, b| cost(*a).total_cmp(&cost(*b)))
    }

    /// Returns the number and total size of the snapshots.
    #[cfg(test)]
    pub(super) fn snapshot_usage(&self) -> (usize, u64) {
        (self.snapshots.len(), self.weight_bytes())
    }
}

#[cfg(test)]
#[path = "timeline_tests.rs"]
mod tests;
