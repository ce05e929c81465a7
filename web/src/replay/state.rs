//! Replay's state: a viewer, and the progress of opening a file. It uses no DOM, clock or canvas.

use crate::browser::files::LoadedFile;
use crate::draw::views::ViewKind;
use crate::protocol::Command;
use crate::protocol::recording_summary::RecordingSummary;
use crate::viewer::model::pace::{REAL_TIME, SLOW};
use crate::viewer::model::state::{Source, Viewer};

#[derive(Debug, Default)]
pub(super) struct State {
    pub(super) viewer: Viewer,
    pub(super) file: FileStatus,
    /// The number of files sent to the worker. Each file's number identifies its frames.
    files_sent: u32,
}

/// The progress of the file that the user chose last.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) enum FileStatus {
    #[default]
    Idle,
    Loading,
    Failed {
        name: String,
        error: String,
    },
}

impl State {
    /// Sends a file to the worker. A recording that is already open stays until the new file has been parsed.
    pub(super) fn open_file(&mut self, file: LoadedFile) -> Vec<Command> {
        self.viewer.dismiss_error();
        match file.bytes {
            Ok(bytes) => {
                self.file = FileStatus::Loading;
                self.files_sent += 1;
                vec![Command::Open { run: self.files_sent, name: file.name, bytes }]
            }
            Err(error) => {
                self.file = FileStatus::Failed { name: file.name, error };
                Vec::new()
            }
        }
    }

    /// Applies the worker's result for a file. A valid recording is shown even if a newer file is still loading,
    /// because the newer file may turn out to be invalid.
    pub(super) fn on_opened(
        &mut self,
        run: u32,
        result: Result<Box<RecordingSummary>, (String, String)>,
    ) -> Vec<Command> {
        let summary = match result {
            Ok(summary) => summary,
            Err((name, error)) => {
                self.file = FileStatus::Failed { name, error };
                return Vec::new();
            }
        };
        if self.file == FileStatus::Loading {
            self.file = FileStatus::Idle;
        }
        let initial_position_us = summary.initial_position_us;
        // A write spreads too fast to see in real time, whereas an incident lasts for seconds.
        self.viewer.playback.speed = if summary.incidents.is_empty() { SLOW } else { REAL_TIME };
        self.viewer.selection.node = None;
        self.viewer.display.view_kind_is_own = false;
        self.viewer.open(run, Source::Recording(summary), ViewKind::default());
        if initial_position_us > 0 {
            self.viewer.seek(initial_position_us);
        }
        self.viewer.request_report()
    }

    /// Closes the recording after the worker, which had the only copy, has failed.
    pub(super) fn close(&mut self) {
        *self = Self { files_sent: self.files_sent, ..Self::default() };
    }
}

#[cfg(test)]
#[path = "state_tests.rs"]
mod tests;
