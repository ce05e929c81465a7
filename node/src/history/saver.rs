//! Loads the history when a node starts, and runs the task that expires and saves it.
//!
//! The task is independent of the store's commits, so a durable write never waits for the history. After a crash,
//! the two files can therefore differ. The history then keeps its versions, but no longer counts as complete.

use super::file::{self, Checkpoint, HistoryFile};
use super::record::History;
use super::table::Table;
use super::version::{Author, Content};
use crate::runtime::clock;
use rumormill_core::Store;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{mpsc, oneshot};
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep};
use tracing::{info, warn};

/// Interval between saves. The store commits at the same interval.
const SAVE_INTERVAL: Duration = Duration::from_millis(100);

/// Minimum time between rewrites of a full file. It limits the disk traffic and the CPU time of a node under
/// constant load.
const REWRITE_INTERVAL: Duration = Duration::from_secs(30);

/// Number of times per retention period that expired versions are removed.
const EXPIRIES: u32 = 200;

/// The limits of a history.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Settings {
    /// Limit on the memory and on the file, in bytes. 0 disables the history.
    pub(crate) bytes_max: u64,
    pub(crate) retention: Duration,
}

/// Runs [`open`] without blocking the runtime.
pub(crate) async fn load(
    mut store: Store,
    directory: Option<PathBuf>,
    settings: Settings,
) -> (Store, Option<Arc<History>>) {
    let has_file = directory.is_some();
    let load = move || {
        let history = open(&mut store, directory.as_deref(), settings);
        (store, history)
    };
    if has_file { spawn_blocking(load).await.expect("loading the history does not panic") } else { load() }
}

/// Attaches a history to `store`, continuing the one in `directory`. If the history is disabled, removes its file
/// instead. Blocks on file I/O.
pub(super) fn open(store: &mut Store, directory: Option<&Path>, settings: Settings) -> Option<Arc<History>> {
    if settings.bytes_max == 0 {
        if let Some(Err(error)) = directory.map(file::remove) {
            warn!(%error, "failed to remove the history file; delete history.log in the data directory");
        }
        return None;
    }
    let mut table = Table::new(usize::try_from(settings.bytes_max).unwrap_or(usize::MAX), 0);
    let saved = directory.and_then(|directory| {
        let read = file::read(directory, |key, mut version| {
            if let Content::UnrecordedDelete(kind) = version.content {
                return table.add_unrecorded(key.as_str(), kind, version.at_us);
            }
            version.author = table.intern(Author::clone(&version.author));
            table.update(key.as_str(), |versions| versions.put(key.as_str(), version, None));
        });
        let directory = directory.display();
        read.inspect_err(
            |error| warn!(%directory, %error, "failed to read part of the history; continuing without it"),
        )
        .unwrap_or_default()
    });
    let history = Arc::new(History::new(table, saved, store, clock::unix().as_micros()));
    expire(&history, settings.retention);
    history.lock().table.enforce_limit();
    store.set_recorder(history.clone());
    Some(history)
}

fn expire(history: &History, retention: Duration) {
    let cutoff_us =
        clock::unix().as_micros().saturating_sub(retention.as_micros().try_into().unwrap_or(u64::MAX));
    let mut state = history.lock();
    if state.table.expire(cutoff_us) {
        (state.unsaved, state.has_stale_file) = (None, true);
    }
}

/// Writes a history to its file.
#[derive(Debug)]
pub(super) struct Writer {
    file: HistoryFile,
    saved: Option<Checkpoint>,
    /// The time of the last rewrite that was not forced.
    rewritten: Option<Instant>,
    is_failing: bool,
}

impl Writer {
    pub(super) fn new(directory: PathBuf) -> Self {
        Self { file: HistoryFile::new(directory), saved: None, rewritten: None, is_failing: false }
    }

    fn has_work(&self, history: &History) -> bool {
        let state = history.lock();
        self.saved != Some(state.checkpoint()) || state.unsaved.as_ref().is_none_or(|frame| !frame.is_empty())
    }

    /// Appends the unsaved changes, or rewrites the file. Unless `is_forced` is set, a rewrite may be postponed.
    pub(super) fn save(&mut self, history: &History, is_forced: bool) -> io::Result<()> {
        let mut state = history.lock();
        let (checkpoint, bytes_max) = (state.checkpoint(), state.table.bytes_max);
        if let Some(frame) = state.unsaved.take().filter(|frame| self.file.has_room(frame, bytes_max)) {
            state.unsaved = Some(Default::default());
            drop(state);
            self.saved = Some(checkpoint);
            return self.file.append(frame, checkpoint);
        }
        if !is_forced && (self.is_failing || !state.has_stale_file) {
            if self.rewritten.is_some_and(|at| at.elapsed() < REWRITE_INTERVAL) {
                return Ok(());
            }
            self.rewritten = Some(Instant::now());
        }
        state.table.start_snapshot();
        (state.unsaved, state.has_stale_file) = (Some(Default::default()), false);
        drop(state);
        self.saved = Some(checkpoint);
        let parts = std::iter::from_fn(|| history.lock().table.next_snapshot_part());
        let replaced = self.file.replace(parts, checkpoint);
        history.lock().table.end_snapshot();
        replaced?;
        if std::mem::take(&mut self.is_failing) {
            info!("the history is being saved again");
        }
        Ok(())
    }

    fn save_or_log(&mut self, history: &History, is_forced: bool) {
        let saved =
            self.save(history, is_forced).and_then(|()| if is_forced { self.file.sync() } else { Ok(()) });
        if let Err(error) = saved {
            self.saved = None;
            if !std::mem::replace(&mut self.is_failing, true) {
                warn!(%error, "failed to save the history; keeping it in memory and retrying");
            }
        }
    }
}

/// A handle to the task that expires and saves a history.
#[derive(Debug, Clone)]
pub(crate) struct Saver(mpsc::Sender<oneshot::Sender<()>>);

impl Saver {
    /// Starts the task. It saves the history once more and exits when `stopped` resolves.
    pub(crate) fn spawn(
        history: Arc<History>,
        directory: Option<PathBuf>,
        retention: Duration,
        stopped: impl Future<Output = ()> + Send + 'static,
    ) -> Self {
        let (sender, mut requests) = mpsc::channel::<oneshot::Sender<()>>(1);
        tokio::spawn(async move {
            let (mut writer, mut stopped) = (directory.map(Writer::new), std::pin::pin!(stopped));
            let expiry_interval = (retention / EXPIRIES).clamp(SAVE_INTERVAL, Duration::from_secs(3_600));
            let interval = if writer.is_some() { SAVE_INTERVAL } else { expiry_interval };
            let mut expired = Instant::now();
            loop {
                let (request, is_last) = tokio::select! {
                    () = sleep(interval) => (None, false),
                    Some(request) = requests.recv() => (Some(request), false),
                    () = &mut stopped => (None, true),
                };
                if expired.elapsed() >= expiry_interval {
                    expire(&history, retention);
                    expired = Instant::now();
                }
                let is_forced = is_last || request.is_some();
                if let Some(mut busy) = writer.take_if(|writer| is_forced || writer.has_work(&history)) {
                    let history = history.clone();
                    let saved = spawn_blocking(move || {
                        busy.save_or_log(&history, is_forced);
                        busy
                    });
                    writer = saved.await.ok();
                }
                if let Some(request) = request {
                    // The caller may have been cancelled.
                    let _ = request.send(());
                }
                if is_last {
                    return;
                }
            }
        });
        Self(sender)
    }

    /// Waits until the task has tried to save all earlier changes.
    pub(crate) async fn flush(&self) {
        let (request, done) = oneshot::channel();
        // If the task has exited, it has made its last save.
        if self.0.send(request).await.is_ok() {
            let _ = done.await;
        }
    }

    /// Waits until the task has exited.
    pub(crate) async fn closed(&self) {
        self.0.closed().await;
    }
}
