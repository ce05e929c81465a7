//! A store with a history, but without an engine.

use super::{DEFAULT, Directory, describe_plan, key, plan_prefix, request, text};
use crate::files::Files;
use crate::history::plan::RollbackPlan;
use crate::history::purge::PurgeSubject;
use crate::history::recorder::History;
use crate::history::saver::HistorySaver;
use crate::history::state::HistorySettings;
use crate::history::table::KeyHash;
use crate::history::{HistoryError, load, timeline};
use rumormill_api::history::VersionView;
use rumormill_core::state::StateExtras;
use rumormill_core::store::{Delta, Limits};
use rumormill_core::{Generation, Instant, NodeId, State, Store};
use std::cell::Cell;
use std::sync::Arc;

thread_local!(static NOW_US: Cell<u64> = const { Cell::new(1_800_000_000_000_000) });

/// Returns a time that is later than all earlier results.
pub(super) fn now() -> Instant {
    NOW_US.set(NOW_US.get() + 10);
    Instant::from_micros(NOW_US.get())
}

pub(super) fn wait(seconds: u64) {
    NOW_US.set(NOW_US.get() + seconds * 1_000_000);
}

pub(super) fn store(name: &str) -> Store {
    Store::new(NodeId::new(name).expect("a valid name"), Generation(1))
}

pub(super) struct Replica {
    pub(super) store: Store,
    pub(super) history: Arc<History>,
    saver: Option<HistorySaver>,
}

impl Replica {
    pub(super) fn new(name: &str) -> Self {
        Self::open(store(name), None, DEFAULT)
    }

    pub(super) fn open(store: Store, directory: Option<&Directory>, settings: HistorySettings) -> Self {
        let replica = Self::unsynced(store, directory, settings);
        replica.history.lock_and_advance().start_recording();
        replica
    }

    pub(super) fn unsynced(
        mut store: Store,
        directory: Option<&Directory>,
        settings: HistorySettings,
    ) -> Self {
        let files = directory.map(|directory| &**directory as &dyn Files);
        let history =
            load::open_history(&mut store, files, settings, Box::new(now)).expect("the history is enabled");
        Self { store, history, saver: None }
    }

    /// Appends the unsaved records to the file. The first call rewrites the file.
    pub(super) fn save(&mut self, directory: &Directory) {
        match &self.saver {
            Some(saver) => drop(saver.save()),
            None => self.saver = Some(HistorySaver::new(self.history.clone(), directory.clone())),
        }
    }

    pub(super) fn restarted(&self, directory: &Directory) -> Self {
        let writer = rumormill_core::Writer { generation: Generation(2), ..self.store.writer().clone() };
        let store =
            Store::decode(&self.store.encode(), writer, Limits::default()).expect("the store decodes");
        Self::open(store, Some(directory), self.history.lock().settings)
    }

    pub(super) fn set(&mut self, name: &str, value: &str) -> Delta {
        self.store.set(&key(name), text(value), None, now()).expect("a register").news.expect("a rumor").delta
    }

    pub(super) fn delete(&mut self, name: &str) -> Delta {
        self.store.delete(&key(name), now()).1.news.expect("a rumor").delta
    }

    pub(super) fn lease(&mut self, name: &str, seconds: u64) -> Delta {
        let ttl = Some(rumormill_core::Duration::from_secs(seconds));
        self.store
            .set(&key(name), text("lease"), ttl, now())
            .expect("a register")
            .news
            .expect("a rumor")
            .delta
    }

    /// Returns the JSON text that a rollback to the previous value writes.
    pub(super) fn previous(&self, name: &str) -> Result<String, HistoryError> {
        let view = RollbackPlan::for_key(&self.history.lock(), &self.store, &key(name), None)?.view(false);
        Ok(view.changes[0].value.as_ref().map_or("deleted", |value| value.0.get()).to_owned())
    }

    pub(super) fn purge(&mut self, name: &str) {
        let (key, value) = PurgeSubject::Key(KeyHash::of(name)).encode_mark(now().as_micros(), &self.store);
        self.store.set(&key, value, None, now()).expect("a register");
    }

    pub(super) fn receive(&mut self, from: &Store, delta: Delta) {
        self.store.on_notes(&from.notes(&delta, None));
        self.store.merge(delta, None, now()).expect("a valid delta");
    }

    /// Returns the versions of a key, newest first, as `value/token/state` with a suffix for a gap.
    pub(super) fn versions(&self, name: &str) -> Vec<String> {
        let describe = |view: &VersionView| {
            let value = view.value.as_ref().map_or("deleted", |value| value.0.get().trim_matches('"'));
            let gap = if view.gap_before { "/gap" } else { "" };
            format!("{value}/{}/{:?}{gap}", view.token.as_deref().unwrap_or("?"), view.state)
        };
        timeline::key_versions(&self.history.lock(), &self.store, &key(name), usize::MAX)
            .iter()
            .map(describe)
            .collect()
    }

    /// Returns the plan of a rollback of all keys.
    pub(super) fn plan(&self, to: Instant) -> Result<Vec<String>, HistoryError> {
        Ok(describe_plan(&plan_prefix(&self.history, &self.store, &request("", to.as_micros()))?))
    }
}

/// Runs anti-entropy repair until `to` has all writes of `from`.
pub(super) fn repair(from: &mut Store, to: &mut Store) {
    loop {
        let request = to.digest(Some(&from.digest(None)));
        let delta = from.delta(&request, now()).expect("the request is detailed enough").delta;
        to.on_notes(&from.notes(&delta, Some(&request)));
        if to.merge(delta, None, now()).expect("a valid delta").more.is_none() {
            return;
        }
    }
}

pub(super) fn collect_tombstones(store: &mut Store) {
    while store.tombstone_count() > Limits::default().deletes as usize + store.len() {
        store.expire(now());
    }
}
