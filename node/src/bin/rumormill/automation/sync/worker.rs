//! Performs the steps of `sync`, and observes the files and the templates between them.

use super::commands::{check_command, exec_command};
use super::releases::{Releases, RenderedBundle};
use super::shared::SharedState;
use super::templates::BundleRenderer;
use crate::args::SyncArgs;
use crate::automation::consumer::inventory::INSPECTION_INTERVAL;
use crate::automation::render::pins::Pins;
use crate::os::signals::Hangups;
use crate::support::runner::{CommandRunner, Supervisor};
use anyhow::{Context, anyhow};
use rumormill_agent::deploy::{Bundle, OLD_FILES_ADVICE};
use rumormill_agent::sync::{Release, Step, StepError, SyncState};
use rumormill_api::inventory::MachineCause;
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::Arc;
use std::time::Instant;
use tracing::{info, warn};

pub(super) struct Worker<'a> {
    args: &'a SyncArgs,
    state: &'a SharedState,
    releases: Arc<Releases>,
    runner: CommandRunner,
    /// The renderers of the active bundle and of the latest prepared one, by version.
    renderers: BTreeMap<String, BundleRenderer>,
    /// The release that has been compared with the latest output of its templates.
    compared_release: Option<u64>,
    inspected_at: Instant,
    is_modified: bool,
    has_failed_cleanup: bool,
    mounts: Mounts,
    /// Keeps SIGHUP from ending a trial without a restore.
    _hangups: Hangups,
}

/// What is known about the mounts of the directory. Finding them reads a file of every process, so that is not repeated
/// until the next switch.
#[derive(PartialEq, Eq)]
enum Mounts {
    Unchecked,
    Stale,
    Current,
}

/// What other programs have done to the files.
struct Inspection {
    has_journal: bool,
    has_link: bool,
    /// The used releases of which a part is missing.
    incomplete: Vec<u64>,
    /// Describes an edit of the active release.
    edit: Option<anyhow::Error>,
}

impl<'a> Worker<'a> {
    pub(super) fn new(
        releases: Releases,
        state: &'a SharedState,
        args: &'a SyncArgs,
    ) -> anyhow::Result<Self> {
        let runner = CommandRunner::new(Some(&releases.journal_file()), Some(args.command_timeout_ms))?;
        Ok(Self {
            args,
            state,
            runner,
            releases: Arc::new(releases),
            renderers: BTreeMap::new(),
            compared_release: None,
            inspected_at: Instant::now(),
            is_modified: false,
            has_failed_cleanup: false,
            mounts: Mounts::Unchecked,
            _hangups: Hangups::new()?,
        })
    }

    /// Runs until the process stops, and has restored the good release.
    pub(super) async fn run(mut self) -> anyhow::Result<()> {
        let mut exit_result = Ok(());
        loop {
            self.notice_stop_signal();
            let is_stopping = self.state.read().is_stopping();
            let Some(step) = self.state.modify(SyncState::next_step) else {
                if is_stopping {
                    return exit_result;
                }
                self.observe().await;
                continue;
            };
            let is_switch = matches!(step, Step::Switch(_));
            let result = self.perform(step).await;
            match &result {
                Err(error) if is_stopping => {
                    exit_result = Err(anyhow!("failed to restore: {}", error.output))
                }
                Err(error) => warn!(target: "rumormill::sync", "{}", error.output),
                Ok(()) => {}
            }
            // A check that a signal has interrupted is no verdict.
            self.notice_stop_signal();
            self.state.modify(|state, now| state.finish_step(result, now));
            // A restored release may have been edited. The inspection also postpones the removal of the replaced release,
            // which a program may still be reading.
            if is_switch {
                self.mounts = Mounts::Unchecked;
                self.inspect_files().await;
            }
        }
    }

    /// Looks for missing parts of the store, and compares the active release with its manifest.
    pub(super) async fn inspect_files(&mut self) {
        self.inspected_at = Instant::now();
        let used = self.state.read().used_releases();
        let active = self.state.read().active().map(|release| release.number);
        let inspection = self.on_disk(move |releases| Ok(Inspection::of(releases, used, active))).await;
        let Ok(Inspection { has_journal, has_link, incomplete, edit }) = inspection else { return };
        if let Some(edit) = &edit
            && !self.is_modified
        {
            warn!(target: "rumormill::sync", "{edit:#}; `rumormill deploy apply --retry` replaces the files");
        }
        self.is_modified = edit.is_some();
        self.state.modify(|state, _| {
            state.set_modified(self.is_modified);
            if !has_journal {
                state.handle_missing_journal();
            }
            if !has_link && active.is_some() {
                warn!(target: "rumormill::sync", "another program has removed the link; creating it again");
                state.handle_missing_link();
            }
            for number in incomplete {
                state.handle_incomplete_release(number);
            }
        });
    }

    /// Reports a mount that a switch without a trial has left behind.
    async fn inspect_mounts(&mut self) {
        let active = self.state.read().active().map(|release| release.number);
        // During a trial, the old files are still in place.
        let is_settled = self.state.read().used_releases().iter().all(|number| Some(*number) == active);
        let Some(active) = active.filter(|_| is_settled && self.mounts != Mounts::Current) else { return };
        let result = self.on_disk(move |releases| releases.layout.check_mounts(active)).await;
        if let Err(error) = &result
            && self.mounts != Mounts::Stale
        {
            warn!(target: "rumormill::sync", "{OLD_FILES_ADVICE}: {error:#}");
        }
        self.mounts = if result.is_ok() { Mounts::Current } else { Mounts::Stale };
        self.state.modify(|state, _| state.set_stale_mount(result.is_err()));
    }

    fn notice_stop_signal(&mut self) {
        if self.runner.is_stopping() {
            self.state.stop();
            self.runner.begin_cleanup();
        }
    }

    async fn observe(&mut self) {
        self.runner.unless_stopped(self.state.tick()).await;
        if self.inspected_at.elapsed() >= INSPECTION_INTERVAL {
            self.inspect_files().await;
            self.clean_up().await;
            self.inspect_mounts().await;
        }
        for renderer in self.renderers.values_mut() {
            if renderer.take_change() {
                self.compared_release = None;
                self.state.modify(|state, _| state.handle_data_change());
            }
        }
        self.compare_templates();
    }

    fn compare_templates(&mut self) {
        let Some(Release { number, bundle }) = self.state.read().active().cloned() else { return };
        // The next inspection finds an incomplete release.
        if self.compared_release == Some(number) || !self.releases.is_complete(number) {
            return;
        }
        self.compared_release = Some(number);
        let pins_registers = self.state.read().pins_registers();
        let pins = if pins_registers { self.releases.read_pins(number) } else { Ok(Pins::default()) };
        let releases = Arc::clone(&self.releases);
        let state = self.state;
        let Ok(renderer) = self.renderer(&bundle) else { return };
        // Damaged pins count as an outdated release, whose refresh then reports them.
        let is_damaged = pins.is_err();
        let Some(pinned) = renderer.preview(pins.unwrap_or_default()) else { return };
        let mut new_data = None;
        if pins_registers {
            let Some(latest) = renderer.preview(Pins::default()) else { return };
            new_data = (latest.contents != pinned.contents).then(|| latest.pins.id());
        }
        let is_current =
            !is_damaged && pinned.contents.is_some_and(|contents| releases.has_contents(number, &contents));
        state.modify(|state, now| {
            state.set_new_data(new_data, now);
            state.set_outdated(!is_current);
        });
    }

    async fn perform(&mut self, step: Step) -> Result<(), StepError> {
        match step {
            Step::Save(journal) => {
                let saved = self.on_disk(move |releases| {
                    releases.recreate_store()?;
                    releases.save_journal(&journal)
                });
                saved.await.map_err(failure(MachineCause::Disk))
            }
            Step::Prepare { release, registers_of } => self.prepare(release, registers_of).await,
            Step::Reuse(release) => self.reuse(release).await,
            Step::Complete(release) => {
                warn!(target: "rumormill::sync", revision = release.bundle.fields.revision, "another program has removed a part of the directory; writing it again");
                let rendered = self.render(&release.bundle, Some(release.number)).await?;
                let written = self.on_disk(move |releases| releases.complete(&release, &rendered)).await;
                written.context("failed to write the files").map_err(failure(MachineCause::Disk))
            }
            Step::Switch(Release { number, bundle }) => {
                let switched = self.on_disk(move |releases| releases.switch(number)).await;
                switched.context("failed to switch the link").map_err(failure(MachineCause::Disk))?;
                info!(target: "rumormill::sync", revision = bundle.fields.revision, "switched the directory");
                Ok(())
            }
            Step::Reload => {
                let program = self
                    .state
                    .read()
                    .active()
                    .and_then(|active| exec_command(active, &self.releases, self.args));
                let Some(program) = program else { return Ok(()) };
                self.runner.run(program, "", None, self.state).await.map_err(failure(MachineCause::Command))
            }
            Step::RetireAllBut(number) => {
                let retired = self.on_disk(move |releases| releases.retire_all_but(&[number])).await;
                retired.context("failed to move the old files away").map_err(failure(MachineCause::Disk))?;
                let checked = self.on_disk(move |releases| releases.layout.check_mounts(number)).await;
                checked.context(OLD_FILES_ADVICE).map_err(failure(MachineCause::OldFiles))
            }
        }
    }

    async fn prepare(&mut self, release: Release, registers_of: Option<u64>) -> Result<(), StepError> {
        let kept = self.state.read().kept_releases();
        // An error shows again when the files are written.
        let _ = self.on_disk(move |releases| releases.remove_all_but(&kept)).await;
        let rendered = self.render(&release.bundle, registers_of).await?;
        let paths = rendered.contents.entries().keys();
        self.releases.layout.check_paths(paths).map_err(failure(MachineCause::Invalid))?;
        let new = release.clone();
        let written = self.on_disk(move |releases| releases.write(&new, &rendered)).await;
        written.context("failed to write the files").map_err(failure(MachineCause::Disk))?;
        self.check(&release).await
    }

    async fn reuse(&mut self, release: Release) -> Result<(), StepError> {
        let number = release.number;
        let verified = self.on_disk(move |releases| {
            releases.reinstate(number)?;
            releases.verify_files(number)
        });
        verified.await.context("failed to reuse the previous files").map_err(failure(MachineCause::Disk))?;
        self.check(&release).await
    }

    async fn render(
        &mut self,
        bundle: &Bundle,
        registers_of: Option<u64>,
    ) -> Result<RenderedBundle, StepError> {
        let state = self.state;
        self.renderers.retain(|version, renderer| {
            if *version == bundle.version {
                return !renderer.has_failed_watch;
            }
            state.read().active().is_some_and(|active| active.bundle.version == *version)
        });
        // The render can stop the watches that only other register values need.
        self.compared_release = None;
        let pins = registers_of.map_or(Ok(Pins::default()), |number| self.releases.read_pins(number));
        let pins = pins.map_err(failure(MachineCause::Disk))?;
        let renderer = self.renderer(bundle).map_err(failure(MachineCause::Invalid))?;
        let rendered = tokio::select! {
            rendered = renderer.render(pins) => rendered,
            () = state.command_overdue() => Err(anyhow!("the render was cancelled")),
        };
        rendered.map_err(failure(MachineCause::Template))
    }

    async fn check(&mut self, release: &Release) -> Result<(), StepError> {
        let number = release.number;
        let Some(program) = check_command(release, &self.releases, self.args) else { return Ok(()) };
        let checked = self.runner.run(program, "", None, self.state).await;
        checked.context("the check failed").map_err(failure(MachineCause::Check))?;
        self.on_disk(move |releases| releases.record_checked_files(number))
            .await
            .map_err(failure(MachineCause::Disk))
    }

    fn renderer(&mut self, bundle: &Bundle) -> anyhow::Result<&mut BundleRenderer> {
        match self.renderers.entry(bundle.version.clone()) {
            Entry::Occupied(entry) => Ok(entry.into_mut()),
            Entry::Vacant(entry) => Ok(entry.insert(BundleRenderer::new(bundle, self.args)?)),
        }
    }

    /// Removes the unused releases, and retires the one that only a rollback would use.
    async fn clean_up(&mut self) {
        let kept = self.state.read().kept_releases();
        let used = self.state.read().used_releases();
        let result = self.on_disk(move |releases| {
            releases.layout.tidy()?;
            releases.remove_all_but(&kept)?;
            releases.retire_all_but(&used)
        });
        let result = result.await;
        if let Err(error) = &result
            && !self.has_failed_cleanup
        {
            warn!(target: "rumormill::sync", "failed to remove unused files: {error:#}");
        }
        self.has_failed_cleanup = result.is_err();
    }

    /// Runs `work` on another thread, so that a slow disk does not delay the poller.
    async fn on_disk<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Releases) -> anyhow::Result<T> + Send + 'static,
    ) -> anyhow::Result<T> {
        let releases = Arc::clone(&self.releases);
        tokio::task::spawn_blocking(move || work(&releases)).await?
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
            incomplete: used,
        }
    }
}

fn failure(cause: MachineCause) -> impl FnOnce(anyhow::Error) -> StepError {
    move |error| StepError { cause, output: format!("{error:#}") }
}
