//! A deterministic cluster of real engines, each with the real history and its file.
//!
//! All times are *true* times unless their name says `wall`. Every input takes one microsecond, so no two changes
//! have the same time.

mod network;
mod process;
mod truth;
mod check;

pub(super) use check::Verdict;
pub(super) use process::{Options, Release};

use super::{Directory, key};
use network::Network;
use process::{Machine, Process};
use rumormill_core::store::{Key, Value};
use rumormill_core::{Duration, Engine, Event, Input, Instant, Output, Store};
use std::fs;
use truth::Truth;

/// The true time at which every cluster starts.
const EPOCH: Instant = Instant::from_micros(1_800_000_000_000_000);

pub(super) const TICK: Duration = Duration::from_micros(1);

/// The interval of the commit task.
const COMMIT_INTERVAL: Duration = Duration::from_millis(100);

/// The way in which a process ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Stop {
    Shutdown,
    Kill,
    /// The history has appended a batch, but the store has not committed it.
    KillDuringCommit,
    /// The history file keeps only this percentage of the bytes that were appended since it was last synced.
    PowerFailure {
        kept_percent: u64,
    },
    /// The data directory is lost.
    Wipe,
}

pub(super) struct Cluster {
    pub(super) now: Instant,
    pub(super) truth: Truth,
    machines: Vec<Machine>,
    network: Network,
    next_commit: Instant,
    has_run_older_release: bool,
    _directory: Directory,
}

impl Cluster {
    /// Creates machines on which no node runs yet. The truth records the reads of `keys`.
    pub(super) fn new(size: usize, keys: &[&str], options: Options) -> Self {
        let directory = Directory::new();
        Self {
            now: EPOCH,
            truth: Truth::new(size, keys.iter().map(|name| key(name)).collect()),
            machines: (0..size).map(|node| Machine::new(node, &directory.0, options)).collect(),
            network: Network::new(size, options.seed),
            next_commit: EPOCH,
            has_run_older_release: false,
            _directory: directory,
        }
    }

    /// Starts the first `count` nodes, and waits until they are synced.
    pub(super) fn start_first(&mut self, count: usize) {
        for node in 0..count {
            self.start(node, Release::Current);
        }
        self.run(Duration::from_secs(3));
    }

    pub(super) fn start(&mut self, node: usize, release: Release) {
        self.now = self.now + Duration::from_millis(1);
        self.has_run_older_release |= release != Release::Current;
        let seeds: Vec<usize> = self.running().collect();
        self.machines[node].start(&seeds, release, self.now);
        self.network.on_start(node);
        self.truth.on_start(node, self.machines[node].wall_offset_us, self.now);
        self.truth.observe_reads(node, self.machines[node].store(), self.now);
        self.command(node, |_, _| ());
    }

    pub(super) fn stop(&mut self, node: usize, stop: Stop) {
        self.now = self.now + TICK;
        let machine = &mut self.machines[node];
        match stop {
            Stop::Shutdown => machine.shut_down(self.now),
            Stop::Kill => {}
            Stop::KillDuringCommit => machine.append_history(self.now),
            Stop::PowerFailure { kept_percent } => machine.lose_unsynced_history(kept_percent),
            Stop::Wipe => machine.wipe(),
        }
        machine.exit();
        self.truth.on_stop(node, machine.history_saved_until, self.now);
        self.network.on_stop(node, self.now);
    }

    /// Sets the offset of a machine's wall clock from true time.
    pub(super) fn set_clock(&mut self, node: usize, wall_offset_us: i64) {
        self.machines[node].wall_offset_us = wall_offset_us;
        if self.is_running(node) {
            let at = self.now + TICK;
            self.truth.on_clock_step(node, wall_offset_us, at);
            let wall = self.machines[node].wall(at);
            self.command(node, |engine, now| engine.set_unix(wall, now));
        }
    }

    /// Partitions `nodes` from the others. An empty list heals the partition.
    pub(super) fn isolate(&mut self, nodes: &[usize]) {
        self.network.isolate(nodes, self.now);
    }

    pub(super) fn running(&self) -> impl Iterator<Item = usize> {
        (0..self.machines.len()).filter(|node| self.is_running(*node))
    }

    pub(super) fn is_running(&self, node: usize) -> bool {
        self.machines[node].process.is_some()
    }

    pub(super) fn process(&self, node: usize) -> &Process {
        self.machines[node].process.as_ref().expect("the node is running")
    }

    pub(super) fn wall_us(&self, node: usize) -> u64 {
        self.machines[node].wall(self.now).as_micros()
    }

    /// Returns the contents of a node's history file as text.
    pub(super) fn history_file(&self, node: usize) -> String {
        let bytes = fs::read(self.machines[node].history_path()).expect("read the history file");
        String::from_utf8_lossy(&bytes).into_owned()
    }

    /// Writes a value without a TTL, or deletes the key. Does nothing if the store rejects the write.
    pub(super) fn write(&mut self, node: usize, key: &Key, value: Option<Value>) {
        self.command(node, |engine, now| match value {
            Some(value) => engine.set(key, value, None, now).is_ok(),
            None => engine.delete(key, now),
        });
    }

    /// Purges a key, or a prefix if `name` ends with a slash.
    pub(super) fn purge(&mut self, node: usize, name: &str) {
        self.now = self.now + TICK;
        self.machines[node].purge(name, self.now);
        self.truth.on_purge(name, self.machines[node].store(), self.now);
        self.command(node, |_, _| ());
    }

    /// Runs a command on a node's engine, which receives its own monotonic time.
    pub(super) fn command<T>(
        &mut self,
        node: usize,
        command: impl FnOnce(&mut Engine<Store>, Instant) -> T,
    ) -> T {
        let result = self.step(node, command);
        self.truth.observe_reads(node, self.machines[node].store(), self.now);
        result
    }

    /// Passes one input to an engine and performs its outputs, as the driver does.
    fn step<T>(&mut self, node: usize, input: impl FnOnce(&mut Engine<Store>, Instant) -> T) -> T {
        self.now = self.now + TICK;
        let process = self.machines[node].process.as_mut().expect("the node is running");
        let engine_time = process.advance(self.now);
        let result = input(&mut process.engine, engine_time);
        let mut has_changed = false;
        loop {
            while let Some(output) = process.engine.poll() {
                has_changed |= matches!(output, Output::Event(Event::Changed { .. }));
                self.network.handle_outputs(node, output, self.now);
            }
            if !process.maintain() {
                break;
            }
        }
        if has_changed {
            self.truth.observe_reads(node, process.engine.state(), self.now);
        }
        self.truth.observe_writes(node, process.engine.state(), self.now);
        self.truth.observe_progress(node, process.engine.state(), process.is_synced(), self.now);
        result
    }

    /// Advances the time, with all deliveries, timers and commits on the way.
    pub(super) fn run(&mut self, span: Duration) {
        let end = self.now + span;
        while self.now < end {
            let timer = self.running().filter_map(|node| Some((self.process(node).deadline?, node))).min();
            let times = [timer.map(|(at, _)| at), self.network.next_delivery(), Some(self.next_commit)];
            self.now = self.now.max(times.into_iter().flatten().fold(end, Instant::min));
            if let Some((node, input)) = self.network.deliver(self.now) {
                self.step(node, |engine, now| engine.handle(input, now));
            } else if self.next_commit <= self.now {
                self.commit();
            } else if let Some((at, node)) = timer
                && at <= self.now
            {
                self.step(node, |engine, now| engine.handle(Input::Timeout, now));
            }
        }
    }

    /// Commits on all nodes, as a durable write does.
    pub(super) fn commit(&mut self) {
        self.now = self.now + TICK;
        self.next_commit = self.now + COMMIT_INTERVAL;
        for machine in self.machines.iter_mut().filter(|machine| machine.process.is_some()) {
            machine.commit(self.now);
        }
    }
}
