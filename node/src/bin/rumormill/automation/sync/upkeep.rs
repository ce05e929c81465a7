//! Looks for the changes of other programs, and removes unused releases. The worker calls it between its steps.

use super::releases::Releases;
use super::shared::SharedState;
use crate::automation::consumer::inventory::INSPECTION_INTERVAL;
use rumormill_agent::fleet::OLD_FILES_ADVICE;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Instant;
use tracing::warn;

pub(super) struct Upkeep<'a> {
    state: &'a SharedState,
    releases: Arc<Releases>,
    inspected_at: Instant,
    is_modified: bool,
    has_added_files: bool,
    has_failed_cleanup: bool,
    mounts: Mounts,
}

/// The result of the latest search for mounts of the directory. Finding them reads a file of every process, so that is not repeated
/// until the next switch.
#[derive(PartialEq, Eq)]
enum Mounts {
    Unchecked,
    Stale,
    Current,
}

/// The changes that other programs have made to the files.
struct Inspection {
    has_journal: bool,
    has_link: bool,
    /// The used releases of which a part is missing.
    incomplete: Vec<u64>,
    /// Describes an edit of the active release.
    edit: Option<anyhow::Error>,
    /// One of the files that have been added to the active release.
    added_path: Option<PathBuf>,
}

impl<'a> Upkeep<'a> {
    pub(super) fn new(releases: Arc<Releases>, state: &'a SharedState) -> Self {
        Self {
            state,
            releases,
            inspected_at: Instant::now(),
            is_modified: false,
            has_added_files: false,
            has_failed_cleanup: false,
            mounts: Mounts::Unchecked,
        }
    }

    pub(super) async fn run_if_due(&mut self) {
        if self.inspected_at.elapsed() >= INSPECTION_INTERVAL {
            self.inspect_files().await;
            self.clean_up().await;
            self.inspect_mounts().await;
        }
    }

    /// Inspects the release that has become active, because a restored one may have been edited. This also postpones the
    /// removal of the replaced release, which a program may still be reading.
    pub(super) async fn after_switch(&mut self) {
        self.mounts = Mounts::Unchecked;
        self.inspect_files().await;
    }

    /// Looks for missing parts of the store, and compares the active release with its manifest.
    pub(super) async fn inspect_files(&mut self) {
        self.inspected_at = Instant::now();
        let used = self.state.read().used_releases();
        let active = self.state.read().active().map(|release| release.number);
        let inspection =
            self.releases.on_disk(move |releases| Ok(Inspection::of(releases, used, active))).await;
        let Ok(Inspection { has_journal, has_link, incomplete, edit, added_path }) = inspection else {
            return;
        };
        if let Some(edit) = &edit
            && !self.is_modified
        {
            warn!("{edit:#}; `rumormill deploy apply --retry` replaces the files");
        }
        self.is_modified = edit.is_some();
        if let Some(path) = &added_path
            && !self.has_added_files
        {
            warn!("another program has added {path:?}; the next update does not keep it");
        }
        self.has_added_files = added_path.is_some();
        self.state.modify(|state, _| {
            state.set_modified(self.is_modified);
            state.set_added_files(self.has_added_files);
            if !has_journal {
                state.handle_missing_journal();
            }
            if !has_link && active.is_some() {
                warn!("another program has removed the link; creating it again");
                state.handle_missing_link();
            }
            for number in incomplete {
                state.handle_incomplete_release(number);
            }
        });
    }

    /// Reports a mount or a working directory that a switch without a trial has left behind.
    async fn inspect_mounts(&mut self) {
        let active = self.state.read().active().map(|release| release.number);
        // During a trial, the old files are still in place.
        let is_settled = self.state.read().used_releases().iter().all(|number| Some(*number) == active);
        let Some(active) = active.filter(|_| is_settled && self.mounts != Mounts::Current) else { return };
        let result = self.releases.on_disk(move |releases| releases.layout.check_holders(active)).await;
        if let Err(error) = &result
            && self.mounts != Mounts::Stale
        {
            warn!("{OLD_FILES_ADVICE}: {error:#}");
        }
        self.mounts = if result.is_ok() { Mounts::Current } else { Mounts::Stale };
        self.state.modify(|state, _| state.set_stale_mount(result.is_err()));
    }

    /// Removes the unused releases, and retires the one that only a rollback would use.
    async fn clean_up(&mut self) {
        let kept = self.state.read().kept_releases();
        let used = self.state.read().used_releases();
        let result = self.releases.on_disk(move |releases| {
            releases.layout.tidy()?;
            let removed = releases.remove_all_but(&kept);
            releases.retire_all_but(&used)?;
            removed
        });
        let result = result.await;
        if let Err(error) = &result
            && !self.has_failed_cleanup
        {
            warn!("failed to remove unused files: {error:#}");
        }
        self.has_failed_cleanup = result.is_err();
    }
}

impl Inspection {
    fn of(releases: &Releases, mut used: Vec<u64>, active: Option<u64>) -> Self {
        used.retain(|number| !releases.is_complete(*number));
        let has_link = !matches!(releases.layout.linked_release(), Ok(None));
        let intact = active.filter(|number| has_link && !used.contains(number));
        Self {
            // A new store has no journal before its first release.
            has_journal: active.is_none() || (releases.recreate_store().is_ok() && releases.has_journal()),
            has_link,
            edit: intact.and_then(|number| releases.verify_active(number).err()),
            added_path: intact.and_then(|number| releases.added_files(number).ok()?.pop_first()),
            incomplete: used,
        }
    }
}
