//! Loads the state with which an agent starts.

use super::loss_marker::LossMarker;
use crate::cluster::identity::check_stored_identity;
use crate::cluster::rebuild::{CopySaver, check_stored_epoch};
use crate::files::Files;
use crate::fleet::RolloutStartMarks;
use crate::history::load::open_history;
use crate::history::recorder::History;
use crate::history::{HistorySaver, HistorySettings};
use crate::services::{SavedInstances, ServiceRegistry};
use rumormill_core::{Instant, Store};
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// The state with which an agent starts.
#[derive(Debug)]
pub struct Recovered {
    pub store: Store,
    pub start_marks: RolloutStartMarks,
    pub(crate) registry: ServiceRegistry,
    pub(crate) history: Option<Arc<History>>,
    pub(crate) input_time: Arc<InputTime>,
}

/// The writers of the files that a driver saves with each commit of the store.
#[derive(Debug)]
pub struct Savers {
    pub instances: SavedInstances,
    /// `None` if the history is disabled.
    pub history: Option<HistorySaver>,
    pub copies: CopySaver,
    pub loss: LossMarker,
}

/// The time of the agent's latest input. The history reads it when the store calls it without a time.
#[derive(Debug)]
pub(crate) struct InputTime(AtomicU64);

impl InputTime {
    pub(crate) fn set(&self, now: Instant) {
        self.0.store(now.as_micros(), Ordering::Relaxed);
    }

    pub(crate) fn get(&self) -> Instant {
        Instant::from_micros(self.0.load(Ordering::Relaxed))
    }
}

impl Recovered {
    /// Returns the state of a node without a data directory.
    pub fn in_memory(store: Store, settings: HistorySettings, now: Instant) -> Self {
        Self::with_history(store, None, settings, now)
    }

    /// Reads the files that belong to `store`, and rewrites the history file. Blocks on `files`.
    ///
    /// # Errors
    /// Fails if the store's epoch, its cluster's identity or the saved instances cannot be read.
    pub fn open(
        store: Store,
        files: Arc<dyn Files>,
        settings: HistorySettings,
        now: Instant,
    ) -> io::Result<(Self, Savers)> {
        check_stored_epoch(store.annotation())?;
        check_stored_identity(store.cluster_record())?;
        let (instances, registry) = SavedInstances::open(files.clone(), store.unix(now), now)?;
        let mut recovered = Self::with_history(store, Some(&*files), settings, now);
        recovered.registry = registry;
        recovered.start_marks = RolloutStartMarks::open(&*files);
        let copies = CopySaver::new(files.clone());
        let loss = LossMarker::open(files.clone())?;
        let history = recovered.history.clone().map(|history| HistorySaver::new(history, files));
        Ok((recovered, Savers { instances, history, copies, loss }))
    }

    fn with_history(
        mut store: Store,
        files: Option<&dyn Files>,
        settings: HistorySettings,
        now: Instant,
    ) -> Self {
        let input_time = Arc::new(InputTime(AtomicU64::new(now.as_micros())));
        let shared_time = input_time.clone();
        let history = open_history(&mut store, files, settings, Box::new(move || shared_time.get()));
        Self {
            store,
            start_marks: RolloutStartMarks::default(),
            registry: ServiceRegistry::default(),
            history,
            input_time,
        }
    }
}
