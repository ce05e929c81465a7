//! The state that `sync` keeps on disk.

use rumormill_api::inventory::MachineCause;
use serde::{Deserialize, Serialize};

/// Maximum number of trials of one version.
const ATTEMPTS_MAX: u32 = 3;

/// Maximum number of versions whose results are kept.
const VERSIONS_MAX: usize = 256;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Journal {
    /// The number of the release that a failed trial restores.
    pub good_release: Option<u64>,
    /// Whether the service may use other files than those of the good release.
    pub(super) needs_reload: bool,
    /// The oldest comes first.
    versions: Vec<VersionRecord>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct VersionRecord {
    version: String,
    pub(super) attempts: u32,
    /// The end of the latest attempt. `None` while it runs, and after a crash.
    pub(super) failure: Option<MachineCause>,
    pub(super) has_passed: bool,
    pub(super) is_rejected: bool,
}

impl VersionRecord {
    pub(super) fn was_tried(&self) -> bool {
        self.attempts > 0 || self.failure.is_some()
    }

    pub(super) fn may_retry(&self) -> bool {
        !self.is_rejected && self.attempts < ATTEMPTS_MAX
    }
}

impl Journal {
    pub(super) fn record(&self, version: &str) -> VersionRecord {
        self.versions.iter().find(|record| record.version == version).cloned().unwrap_or_default()
    }

    /// Allows another attempt of each version that `--check` has rejected.
    pub(super) fn clear_check_rejections(&mut self) {
        for record in &mut self.versions {
            if record.failure == Some(MachineCause::Check) {
                record.is_rejected = false;
            }
        }
    }

    /// Returns the record of a version, and makes it the newest.
    pub(super) fn record_mut(&mut self, version: &str) -> &mut VersionRecord {
        let record = VersionRecord { version: version.to_owned(), ..self.record(version) };
        self.versions.retain(|record| record.version != version);
        if self.versions.len() >= VERSIONS_MAX {
            self.versions.remove(0);
        }
        self.versions.push_mut(record)
    }
}
