//! The releases on the disk, their roles, and the driver's observations of them.

use super::journal::Journal;
use super::trial::Trial;
use crate::keys::fleet::bundle::Bundle;
use std::collections::BTreeSet;

/// A directory with the rendered files of a bundle.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Release {
    pub number: u64,
    pub bundle: Bundle,
}

/// The state that a new process finds on the disk.
#[derive(Debug, Clone, Default)]
pub struct StoredReleases {
    pub journal: Journal,
    /// The releases that the journal names.
    pub good: Option<Release>,
    pub previous: Option<Release>,
    /// The release to which the link points.
    pub active: Option<Release>,
    /// No directory has a higher number.
    pub last_number: u64,
}

/// The release that is on trial.
#[derive(Debug)]
pub(super) struct Candidate {
    pub(super) release: Release,
    pub(super) trial: Trial,
}

#[derive(Debug, Default)]
pub(super) struct Releases {
    pub(super) good: Option<Release>,
    /// The release of the bundle that was good before. A rollback can use it without space on the disk.
    pub(super) previous: Option<Release>,
    /// The release to which the link points.
    pub(super) active: Option<Release>,
    pub(super) candidate: Option<Candidate>,
    pub(super) last_number: u64,
    /// Whether the service has yet to load the active release.
    pub(super) needs_reload: bool,
    pub(super) observed: Observations,
}

#[derive(Debug, Default)]
pub(super) struct Observations {
    /// Whether another program has changed the active release.
    pub(super) is_modified: bool,
    /// Whether another program has added files to the active release.
    pub(super) has_added_files: bool,
    /// Whether the templates of the active release now give another output, through data that gets no trial.
    pub(super) is_outdated: bool,
    /// Identifies the register values that would change the output of the good release, and that need a trial.
    pub(super) new_data: Option<String>,
    /// Whether a mount still shows the directory of another release.
    pub(super) has_stale_mount: bool,
    /// The releases of which another program has removed a part.
    pub(super) incomplete: BTreeSet<u64>,
}

impl Releases {
    /// Returns the release to which the link must point.
    pub(super) fn desired(&self) -> Option<&Release> {
        self.candidate.as_ref().map(|candidate| &candidate.release).or(self.good.as_ref())
    }

    pub(super) fn trial(&self) -> Option<&Trial> {
        self.candidate.as_ref().map(|candidate| &candidate.trial)
    }

    pub(super) fn is_switched(&self) -> bool {
        number_of(self.active.as_ref()) == number_of(self.desired())
    }

    pub(super) fn is_loaded(&self) -> bool {
        self.is_switched() && !self.needs_reload
    }

    /// Returns `true` if the desired release has the files of this bundle.
    pub(super) fn is_installed(&self, bundle: &Bundle) -> bool {
        self.desired().is_some_and(|release| release.bundle.version == bundle.version)
    }

    pub(super) fn previous_of(&self, bundle: &Bundle) -> Option<&Release> {
        self.previous.as_ref().filter(|previous| previous.bundle.version == bundle.version)
    }

    /// Makes a release the good one, and ends any trial.
    pub(super) fn accept(&mut self, release: Release) {
        self.candidate = None;
        self.observed.new_data = None;
        let version = release.bundle.version.clone();
        self.previous.take_if(|previous| previous.bundle.version == version);
        if let Some(replaced) = self.good.replace(release)
            && replaced.bundle.version != version
        {
            self.previous = Some(replaced);
        }
    }
}

pub(super) fn number_of(release: Option<&Release>) -> Option<u64> {
    release.map(|release| release.number)
}
