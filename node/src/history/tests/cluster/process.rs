//! One machine and the node that runs on it. This file imitates the builder and the commit task.

use super::network::address;
use crate::history::plan::RollbackPlan;
use crate::history::purge_plan::PurgePlanner;
use crate::history::recorder::History;
use crate::history::saver::{FileRewrite, HistorySaver};
use crate::history::state::HistorySettings;
use crate::history::tests::{DEFAULT, key, plan_prefix, released};
use crate::history::{HistoryError, PrefixRollback, RollbackView, VersionView, load, timeline};
use rumormill_core::engine::SyncState;
use rumormill_core::store::{Key, Limits, Saved};
use rumormill_core::{Engine, EngineConfig, Generation, Instant, NodeId, Store, Writer};
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// The settings that all nodes share.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Options {
    pub(crate) seed: u64,
    pub(crate) history: HistorySettings,
    pub(crate) limits: Limits,
}

impl Default for Options {
    fn default() -> Self {
        Self { seed: 0, history: DEFAULT, limits: Limits::default() }
    }
}

/// The release that a node imitates.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Release {
    /// Has no history, and ignores its file.
    V0_1,
    /// Sends notes without ages, and leaves a file of format 1.
    V0_2,
    Current,
}

pub(super) struct Machine {
    node: usize,
    pub(super) options: Options,
    directory: PathBuf,
    /// The committed records of the store.
    records: BTreeMap<Vec<u8>, Vec<u8>>,
    pub(super) wall_offset_us: i64,
    starts: u64,
    /// The time up to which the history file is certain to describe the node's clock.
    pub(super) history_saved_until: Instant,
    /// The size of the history file after the last commit.
    history_size: u64,
    pub(super) process: Option<Process>,
}

pub(crate) struct Process {
    pub(crate) engine: Engine<Store>,
    pub(crate) release: Release,
    /// The true time of the engine's next timer.
    pub(super) deadline: Option<Instant>,
    history: Option<Arc<History>>,
    saver: Option<HistorySaver>,
    /// The rewrite that the last commit has started. It finishes after the next one.
    rewrite: Option<FileRewrite>,
    /// The engine's time minus true time.
    offset_us: i64,
    engine_time_us: Arc<AtomicU64>,
}

impl Machine {
    pub(super) fn new(node: usize, parent: &Path, options: Options) -> Self {
        let directory = parent.join(node.to_string());
        fs::create_dir(&directory).expect("create the data directory");
        Self {
            node,
            options,
            directory,
            records: BTreeMap::new(),
            wall_offset_us: 0,
            starts: 0,
            history_saved_until: Instant::ZERO,
            history_size: 0,
            process: None,
        }
    }

    pub(super) fn wall(&self, now: Instant) -> Instant {
        shifted(now, self.wall_offset_us)
    }

    pub(super) fn store(&self) -> &Store {
        self.process.as_ref().expect("the node is running").engine.state()
    }

    pub(super) fn history_path(&self) -> PathBuf {
        self.directory.join("history.log")
    }

    pub(super) fn start(&mut self, seeds: &[usize], release: Release, now: Instant) {
        self.starts += 1;
        let wall = self.wall(now);
        let id = NodeId::new(&format!("n{}", self.node)).expect("a valid name");
        let writer = Writer { node: id.clone(), generation: Generation(self.starts << 15) };
        let mut store = Store::load(&self.records, writer, self.options.limits).expect("the store loads");
        let engine_time_us = Arc::new(AtomicU64::new(wall.as_micros()));
        let history = self.open_history(&mut store, release, engine_time_us.clone());
        let saver = history.clone().map(|history| HistorySaver::new(history, self.directory.clone()));
        if !seeds.is_empty() {
            store.doubt_ends(wall);
        }
        let config = EngineConfig {
            address: Some(address(self.node)),
            generation: Generation(self.starts),
            join: seeds.iter().copied().map(address).collect(),
            ..EngineConfig::new("test", id)
        };
        let engine =
            Engine::new(config, store, self.options.seed ^ now.as_micros(), wall).expect("a valid config");
        let offset_us = self.wall_offset_us;
        self.process = Some(Process {
            engine,
            release,
            deadline: None,
            history,
            saver,
            rewrite: None,
            offset_us,
            engine_time_us,
        });
        self.history_saved_until = now;
    }

    fn open_history(
        &self,
        store: &mut Store,
        release: Release,
        time_us: Arc<AtomicU64>,
    ) -> Option<Arc<History>> {
        if release == Release::V0_1 {
            return None;
        }
        let clock = Box::new(move || Instant::from_micros(time_us.load(Ordering::Relaxed)));
        let history = load::open_history(store, Some(&self.directory), self.options.history, clock)?;
        if release == Release::V0_2 {
            store.set_recorder(Arc::new(released::WithoutAges(history.clone())));
        }
        Some(history)
    }

    fn process_at(&mut self, now: Instant) -> &mut Process {
        let process = self.process.as_mut().expect("the node is running");
        process.advance(now);
        process
    }

    /// Runs the first half of a commit.
    pub(super) fn append_history(&mut self, now: Instant) {
        let process = self.process_at(now);
        let (Some(history), Some(saver)) = (&process.history, &process.saver) else { return };
        let started = saver.append(history.take_unsaved_batch(false));
        if let Some(rewrite) = std::mem::replace(&mut process.rewrite, started) {
            rewrite.run();
        }
    }

    pub(super) fn commit(&mut self, now: Instant) {
        let is_rewriting = self.process_at(now).rewrite.is_some();
        self.append_history(now);
        for Saved { key, value } in self.process_at(now).engine.save() {
            match value {
                Some(value) => self.records.insert(key, value),
                None => self.records.remove(&key),
            };
        }
        let size = fs::metadata(self.history_path()).map_or(0, |file| file.len());
        if size > self.history_size && !is_rewriting && self.process_at(now).history.is_some() {
            self.history_saved_until = now;
        }
        self.history_size = size;
    }

    pub(super) fn purge(&mut self, name: &str, now: Instant) {
        let process = self.process_at(now);
        let mut planner = if name.ends_with('/') {
            PurgePlanner::for_prefix(name)
        } else {
            PurgePlanner::for_key(&key(name))
        };
        while planner.examine_next_keys(process.engine.state()) {}
        let engine_time = process.advance(now);
        planner
            .apply(&mut process.engine, process.history.as_deref(), engine_time)
            .expect("a mark is a register");
    }

    pub(super) fn shut_down(&mut self, now: Instant) {
        self.commit(now);
        let process = self.process_at(now);
        if let Some(rewrite) = process.rewrite.take() {
            rewrite.run();
        }
        if let Some(saver) = &process.saver {
            saver.save();
            self.history_saved_until = now;
        }
    }

    /// Cuts off the end of the history file. Only its first frame has been synced.
    pub(super) fn lose_unsynced_history(&mut self, kept_percent: u64) {
        let Ok(bytes) = fs::read(self.history_path()) else { return };
        let first_frame = bytes.iter().position(|byte| *byte == b'\n').expect("a format line") + 1;
        let body_len = u32::from_le_bytes(*bytes[first_frame..].first_chunk().expect("a frame"));
        let synced = first_frame + 12 + body_len as usize;
        let kept = (bytes.len() - synced) * kept_percent as usize / 100;
        fs::write(self.history_path(), &bytes[..synced + kept]).expect("write the history file");
        self.history_saved_until = Instant::ZERO;
    }

    pub(super) fn wipe(&mut self) {
        self.process = None;
        self.records.clear();
        fs::remove_dir_all(&self.directory).expect("remove the data directory");
        fs::create_dir(&self.directory).expect("create the data directory");
        self.history_saved_until = Instant::ZERO;
    }

    pub(super) fn exit(&mut self) {
        if let Some(Process { release: Release::V0_2, history: Some(history), engine, .. }) =
            self.process.take()
        {
            fs::write(self.history_path(), released::format_1(&history, engine.state()))
                .expect("write the history file");
            self.history_saved_until = Instant::ZERO;
        }
    }
}

impl Process {
    /// Sets the node's monotonic clock, and returns its reading.
    pub(super) fn advance(&self, now: Instant) -> Instant {
        let engine_time = shifted(now, self.offset_us);
        self.engine_time_us.store(engine_time.as_micros(), Ordering::Relaxed);
        engine_time
    }

    /// Runs after the engine's outputs have been performed. Returns `true` if there may be new ones.
    pub(super) fn maintain(&mut self) -> bool {
        self.deadline = self.engine.deadline().map(|at| shifted(at, -self.offset_us));
        self.history.as_ref().is_some_and(|history| history.maintain(&mut self.engine))
    }

    pub(crate) fn is_synced(&self) -> bool {
        self.engine.sync_status().state == SyncState::Synced
    }

    fn history(&self) -> &History {
        self.history.as_ref().expect("the node has a history")
    }

    pub(super) fn plan(&self, request: &PrefixRollback, now: Instant) -> Result<RollbackView, HistoryError> {
        self.advance(now);
        plan_prefix(self.history(), self.engine.state(), request)
    }

    pub(super) fn plan_key(&self, key: &Key) -> Result<RollbackView, HistoryError> {
        Ok(RollbackPlan::for_key(&self.history().lock(), self.engine.state(), key, None)?.view(false))
    }

    pub(crate) fn versions(&self, key: &Key) -> Vec<VersionView> {
        timeline::key_versions(&self.history().lock(), self.engine.state(), key, usize::MAX)
    }
}

pub(super) fn shifted(time: Instant, offset_us: i64) -> Instant {
    Instant::from_micros(time.as_micros().saturating_add_signed(offset_us))
}
