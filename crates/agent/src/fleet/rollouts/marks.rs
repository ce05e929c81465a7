//! `rollouts.json` in the data directory: the start marks of the rollouts that this node has tried.
//!
//! A mark is on disk before a consumer receives the value, so a value that crashes the machine is not tried again. The
//! file is separate from the store, so no peer can change it.
//!
//! The file also records whether the node has peers. A node that restarts while it is cut off could otherwise take itself
//! for a cluster of one.

use crate::LOG_TARGET;
use crate::files::Files;
use rumormill_rollout::{Mark, RolloutId};
use serde::{Deserialize, Serialize};
use std::io;
use std::sync::Arc;
use tracing::warn;

const FILE: &str = "rollouts.json";

/// Number of marks that are kept. A mark matters only while its rollout is running.
const MARKS_MAX: usize = 256;

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
struct MarkFile {
    /// The marks, oldest first.
    started: Vec<RolloutId>,
    /// Whether the cluster has other nodes. Absent until the node has met one.
    #[serde(skip_serializing_if = "Option::is_none")]
    has_peers: Option<bool>,
}

/// A change of the file.
#[derive(Debug, Clone, Copy)]
pub enum MarkUpdate {
    Started(RolloutId),
    HasPeers(bool),
}

#[derive(Debug, Clone, Default)]
pub struct RolloutStartMarks {
    contents: MarkFile,
    /// The error from reading the file. Earlier attempts are then unknown, so the node starts no rollout.
    read_error: Option<Arc<io::Error>>,
    last_failure: Option<SaveFailure>,
}

#[derive(Debug, Clone)]
struct SaveFailure {
    id: RolloutId,
    reason: String,
}

/// The reason that the file was not replaced.
#[derive(Debug, thiserror::Error)]
enum SaveError {
    #[error("failed to read {FILE}: {0}; remove it and restart the node")]
    Unreadable(Arc<io::Error>),
    #[error("failed to write {FILE}: {0}")]
    Write(io::Error),
}

impl RolloutStartMarks {
    pub(crate) fn open(files: &dyn Files) -> Self {
        let mut marks = Self::default();
        match read_mark_file(files) {
            Ok(contents) => marks.contents = contents,
            Err(error) => marks.read_error = Some(Arc::new(error)),
        }
        marks
    }

    pub(super) fn get(&self, id: RolloutId) -> Mark {
        match &self.last_failure {
            _ if self.contents.started.contains(&id) => Mark::Saved,
            Some(failure) if failure.id == id => Mark::Failed(failure.reason.clone()),
            _ => Mark::Absent,
        }
    }

    pub(super) fn has_peers(&self) -> Option<bool> {
        self.contents.has_peers
    }

    /// Returns the marks after an attempt to change them. Blocks until the file is on disk. `files` is `None` if
    /// the node has no data directory.
    pub fn updated(mut self, update: MarkUpdate, files: Option<&dyn Files>) -> Self {
        match update {
            MarkUpdate::Started(id) => self.with_saved_mark(id, files),
            MarkUpdate::HasPeers(has_peers) => {
                self.contents.has_peers = Some(has_peers);
                if let Err(reason) = self.write(&self.contents, files) {
                    warn!(target: LOG_TARGET, %reason, "failed to record whether this node has peers");
                }
                self
            }
        }
    }

    fn with_saved_mark(mut self, id: RolloutId, files: Option<&dyn Files>) -> Self {
        let mut contents = self.contents.clone();
        contents.started.push(id);
        if contents.started.len() > MARKS_MAX {
            contents.started.remove(0);
        }
        match self.write(&contents, files) {
            Ok(()) => self.contents = contents,
            Err(error) => self.last_failure = Some(SaveFailure { id, reason: error.to_string() }),
        }
        self
    }

    fn write(&self, contents: &MarkFile, files: Option<&dyn Files>) -> Result<(), SaveError> {
        let Some(files) = files else { return Ok(()) };
        if let Some(error) = &self.read_error {
            return Err(SaveError::Unreadable(error.clone()));
        }
        let text = serde_json::to_string(contents).expect("marks always encode");
        files.replace(FILE, &text).map_err(SaveError::Write)
    }
}

fn read_mark_file(files: &dyn Files) -> io::Result<MarkFile> {
    let Some(bytes) = files.read(FILE)? else { return Ok(MarkFile::default()) };
    Ok(serde_json::from_slice(&bytes)?)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::files::MemoryFiles;

    #[test]
    fn released_marks_are_read() {
        let files = MemoryFiles::default();
        files.insert(
            FILE,
            include_bytes!("../../../../../tests/released/0.3.0/rollouts/rollouts.json").to_vec(),
        );
        let marks = RolloutStartMarks::open(&files);
        let ids: Vec<String> = marks.contents.started.iter().map(ToString::to_string).collect();
        assert_eq!(ids, ["663bf6bc888da-d50fa107", "663bf6bec7be0-e1abf5fd", "663bf6bf8d161-49642910"]);
    }
}
