//! Writes a history to its file. All functions block on file I/O.
//!
//! The store's commit task appends a [`HistoryBatch`] before each commit. Some batches also start a [`FileRewrite`],
//! which runs on another thread after that commit, so that later commits do not wait for it.

use super::file::{self, HistoryFile};
use super::frame::Checkpoint;
use super::journal::{HistoryBatch, UnsavedRecords};
use super::recorder::History;
use crate::LOG_TARGET;
use crate::files::Files;
use std::io;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tracing::{info, warn};

/// The result of the last rewrite.
#[derive(Debug, Clone, Default)]
pub struct RewriteResult {
    /// Number of purges and expiries that the rewrite included.
    pub included_removal_count: u64,
    /// The reason that the removed values may still be on disk.
    pub failure: Option<String>,
}

/// A handle to the history file of a running node. Cloning is cheap.
#[derive(Debug, Clone)]
pub struct HistorySaver {
    history: Arc<History>,
    directory: Arc<dyn Files>,
    bytes_max: usize,
    files: Arc<Mutex<HistoryFileState>>,
}

#[derive(Debug, Default)]
struct HistoryFileState {
    /// The file, if it contains all batches so far.
    current: Option<HistoryFile>,
    /// The frames since the snapshot that is being written, unless some were dropped.
    frames_during_rewrite: Option<Vec<u8>>,
    is_failing: bool,
}

/// The job of replacing the file with a snapshot.
#[derive(Debug)]
#[must_use = "no further rewrite starts until this one has run"]
pub struct FileRewrite {
    saver: HistorySaver,
    checkpoint: Checkpoint,
    included_removal_count: u64,
}

impl HistorySaver {
    /// Writes the history that has just been loaded to its file.
    pub(crate) fn new(history: Arc<History>, directory: Arc<dyn Files>) -> Self {
        let bytes_max = history.lock().settings.bytes_max;
        let saver = Self { history, directory, bytes_max, files: Arc::default() };
        saver.save();
        saver
    }

    /// Appends a batch. If it starts a rewrite, the caller must run that.
    pub fn append(&self, batch: HistoryBatch) -> Option<FileRewrite> {
        let mut files = self.lock_files();
        match batch.records {
            UnsavedRecords::Unchanged => {}
            UnsavedRecords::Frame(frame) => {
                self.append_frames(&mut files, frame.finish(batch.checkpoint).ok())
            }
            UnsavedRecords::Dropped => self.append_frames(&mut files, None),
        }
        let Some(removals) = batch.removal_count_at_snapshot else {
            self.report_file_fullness(&files);
            return None;
        };
        files.frames_during_rewrite = Some(Vec::new());
        Some(FileRewrite {
            saver: self.clone(),
            checkpoint: batch.checkpoint,
            included_removal_count: removals,
        })
    }

    /// Requests a rewrite. Call this if the file may have been removed.
    pub fn forget_saved(&self) {
        let mut files = self.lock_files();
        self.append_frames(&mut files, None);
        self.report_file_fullness(&files);
    }

    /// Saves all records and waits until they are on disk. Neither the agent nor a rewrite may be running.
    pub fn save(&self) -> Option<RewriteResult> {
        let rewritten = self.append(self.history.take_unsaved_batch(true)).map(FileRewrite::run);
        let mut files = self.lock_files();
        if let Some(Err(error)) = files.current.as_ref().map(HistoryFile::sync) {
            files.record_failure(&error);
        }
        rewritten
    }

    /// Appends encoded frames to the file and to the pending rewrite. `None` means that records were dropped.
    fn append_frames(&self, files: &mut HistoryFileState, frames: Option<Vec<u8>>) {
        let Some(frames) = frames else {
            files.current = None;
            files.frames_during_rewrite = None;
            return;
        };
        files
            .frames_during_rewrite
            .take_if(|frames_during_rewrite| frames_during_rewrite.len() + frames.len() > self.bytes_max / 4);
        if let Some(frames_during_rewrite) = &mut files.frames_during_rewrite {
            frames_during_rewrite.extend_from_slice(&frames);
        }
        files.current.take_if(|file| file.size + frames.len() > self.bytes_max);
        if let Some(Err(error)) = files.current.as_mut().map(|file| file.append(&frames)) {
            files.record_failure(&error);
        }
    }

    /// Informs the journal whether the file needs a rewrite.
    fn report_file_fullness(&self, files: &HistoryFileState) {
        let journal = &mut self.history.lock().journal;
        match &files.current {
            // The rewrite starts early, so that the file has room for the batches that arrive in the meantime.
            Some(file) => {
                let free = self.bytes_max.saturating_sub(file.size);
                journal.is_file_nearly_full = free < (file.size - file.snapshot_size) / 4;
            }
            None if files.frames_during_rewrite.is_none() => journal.pause_until_snapshot(),
            None => {}
        }
    }

    fn lock_files(&self) -> MutexGuard<'_, HistoryFileState> {
        self.files.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl HistoryFileState {
    fn record_failure(&mut self, error: &io::Error) {
        self.current = None;
        if !std::mem::replace(&mut self.is_failing, true) {
            warn!(target: LOG_TARGET, %error, "failed to save the history; keeping it in memory and retrying");
        }
    }
}

impl FileRewrite {
    /// Replaces the file. If that fails, removes the old file, because it may contain purged values, and because the
    /// store needs the space more.
    pub fn run(self) -> RewriteResult {
        let saver = &self.saver;
        let parts = std::iter::from_fn(|| saver.history.lock().table.next_snapshot_part());
        let created = HistoryFile::create_temporary(&*saver.directory, self.checkpoint, parts);
        saver.history.lock().table.end_snapshot();
        let outcome = self.install_new_file(created).and_then(|()| saver.directory.sync());
        saver.history.lock().journal.is_rewriting = false;
        let failure = outcome.err().map(|error| error.to_string());
        RewriteResult { included_removal_count: self.included_removal_count, failure }
    }

    /// Fails if the old file is still in place.
    fn install_new_file(&self, created: io::Result<HistoryFile>) -> io::Result<()> {
        let saver = &self.saver;
        let mut files = saver.lock_files();
        let frames_during_rewrite = files.frames_during_rewrite.take();
        let installed = created.and_then(|mut file| {
            let frames_during_rewrite = frames_during_rewrite
                .filter(|frames| frames.is_empty() || file.size + frames.len() <= saver.bytes_max);
            file.append(frames_during_rewrite.as_deref().unwrap_or_default())?;
            file.replace_current_file(&*saver.directory)?;
            Ok(frames_during_rewrite.is_some().then_some(file))
        });
        match installed {
            Ok(file) => {
                files.current = file;
                if std::mem::take(&mut files.is_failing) {
                    info!(target: LOG_TARGET, "the history is being saved again");
                }
                Ok(())
            }
            Err(error) => {
                files.record_failure(&error);
                file::remove_history_file(&*saver.directory)
            }
        }
    }
}
