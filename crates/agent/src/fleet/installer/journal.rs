//! The state that `sync` keeps on disk.

use crate::fleet::deploy::roles::Pool;
use crate::keys::fleet::bundle::Bundle;
use rumormill_api::inventory::MachineCause;
use rumormill_api::reports::{Place, PlaceStage};
use serde::{Deserialize, Serialize};

/// Maximum number of trials of one version.
const ATTEMPTS_MAX: u32 = 3;

/// Maximum number of versions whose results are kept.
const VERSIONS_MAX: usize = 256;

/// The subject of a trial: a bundle, or new values of the registers that its templates read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Change {
    pub(super) bundle: Bundle,
    /// Identifies the new values. `None` for a trial of the bundle itself.
    pub(super) data: Option<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Journal {
    /// The number of the release that a failed trial restores.
    pub good_release: Option<u64>,
    /// The number of the release that was good before, which a rollback can reuse.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub previous_release: Option<u64>,
    /// Whether the service may use other files than those of the good release.
    pub(super) needs_reload: bool,
    /// The oldest comes first.
    versions: Vec<VersionRecord>,
    /// The trials of the latest register values. Its `version` identifies those values.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) data: Option<VersionRecord>,
    /// Whether the node has recently been in contact with a seed or hub.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) had_uplink: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct VersionRecord {
    pub(super) version: String,
    pub(super) attempts: u32,
    /// The end of the latest attempt. `None` while it runs, and after a crash.
    pub(super) failure: Option<MachineCause>,
    pub(super) has_passed: bool,
    pub(super) is_rejected: bool,
    /// Whether a trial has started with a granted place.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    was_admitted: bool,
    /// Whether a trial has started with a granted spare place.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    has_spare_place: bool,
    /// Whether no new connection worked before the latest trial.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) was_offline: bool,
    /// Whether a healthy service has failed during a trial, regardless of the effect of the restore.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) has_broken_service: bool,
}

impl Change {
    pub(super) fn of_bundle(bundle: &Bundle) -> Self {
        Self { bundle: bundle.clone(), data: None }
    }

    /// Returns the name of the change in the journal.
    pub(super) fn id(&self) -> &str {
        self.data.as_deref().unwrap_or(&self.bundle.version)
    }
}

impl VersionRecord {
    pub(super) fn was_tried(&self) -> bool {
        self.attempts > 0 || self.failure.is_some()
    }

    /// Returns the pool of the machine's place. It has none again if the attempt has ended before the version could be judged
    /// or do harm.
    pub(super) fn place(&self) -> Option<Pool> {
        if !self.was_tried() && !self.has_broken_service {
            None
        } else if self.was_admitted {
            Some(Pool::Regular)
        } else {
            self.has_spare_place.then_some(Pool::Spare)
        }
    }

    pub(super) fn set_place(&mut self, pool: Option<Pool>) {
        self.was_admitted = pool == Some(Pool::Regular);
        self.has_spare_place = pool == Some(Pool::Spare);
    }

    pub(super) fn may_retry(&self) -> bool {
        !self.is_rejected && self.attempts < ATTEMPTS_MAX
    }

    /// Takes back an attempt that gave no evidence against the version.
    pub(super) fn refund_attempt(&mut self) {
        self.attempts = self.attempts.saturating_sub(1);
    }
}

impl Journal {
    /// Returns the replacement of a damaged journal. The linked release is the only known fallback, and the service may not
    /// have loaded it.
    pub fn after_damage(linked_release: Option<u64>) -> Self {
        Self { good_release: linked_release, needs_reload: true, ..Self::default() }
    }

    pub(super) fn record(&self, id: &str) -> VersionRecord {
        let mut records = self.data.iter().chain(&self.versions);
        records.find(|record| record.version == id).cloned().unwrap_or_default()
    }

    /// Returns the machine's place for the `wanted` version, which after a rollback is not the newest, or else its latest place.
    pub(super) fn relevant_place(&self, pool: Pool, wanted: Option<&str>) -> Option<Place> {
        let with_place = || self.versions.iter().filter(|record| record.place() == Some(pool));
        let record = with_place()
            .find(|record| Some(record.version.as_str()) == wanted)
            .or(with_place().next_back())?;
        let stage = if record.has_passed { PlaceStage::Passed } else { PlaceStage::Started };
        Some(Place { version: record.version.clone(), stage })
    }

    /// Allows another attempt of each change that `--check` has rejected.
    pub(super) fn clear_check_rejections(&mut self) {
        for record in self.versions.iter_mut().chain(&mut self.data) {
            if record.failure == Some(MachineCause::Check) {
                record.is_rejected = false;
            }
        }
    }

    /// Returns the record of a change, and makes it the newest.
    pub(super) fn record_mut(&mut self, change: &Change) -> &mut VersionRecord {
        let id = change.id();
        let record = VersionRecord { version: id.to_owned(), ..self.record(id) };
        if change.data.is_some() {
            return self.data.insert(record);
        }
        self.versions.retain(|record| record.version != id);
        if self.versions.len() >= VERSIONS_MAX {
            self.versions.remove(0);
        }
        self.versions.push_mut(record)
    }
}
