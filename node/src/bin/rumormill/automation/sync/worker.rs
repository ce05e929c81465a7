//! Performs the steps of `sync`, and observes the files and the templates between them.

use super::releases::Releases;
use super::shared::SharedState;
use super::templates::BundleRenderer;
use crate::args::SyncArgs;
use crate::automation::inventory::INSPECTION_INTERVAL;
use crate::os::signals::Hangups;
use crate::support::process::{Program, substitute_path_placeholder};
use crate::support::runner::{CommandRunner, Supervisor};
use anyhow::{Context, anyhow};
use rumormill_agent::deploy::Bundle;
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
    /// Keeps SIGHUP from ending a trial without a restore.
    _hangups: Hangups,
}

impl<'a> Worker<'a> {
    pub(super) fn new(
        releases: Releases,
        state: &'a SharedState,
        args: &'a SyncArgs,
    ) -> anyhow::Result<Self> {
        Ok(Self {
            args,
            state,
            runner: CommandRunner::new(Some(&releases.journal_file), Some(args.command_timeout_ms))?,
            releases: Arc::new(releases),
            renderers: BTreeMap::new(),
            compared_release: None,
            inspected_at: Instant::now(),
            is_modified: false,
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
                self.inspect_files().await;
            }
        }
    }

    /// Compares the active release with its manifest.
    pub(super) async fn inspect_files(&mut self) {
        self.inspected_at = Instant::now();
        let Some(number) = self.state.read().active().map(|release| release.number) else { return };
        let result = self.on_disk(move |releases| releases.verify(number)).await;
        if let Err(error) = &result
            && !self.is_modified
        {
            warn!(target: "rumormill::sync", "{error:#}; `rumormill deploy apply --retry` replaces the files");
        }
        self.is_modified = result.is_err();
        self.state.modify(|state, _| state.set_modified(self.is_modified));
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
            self.remove_unused_releases().await;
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
        if self.compared_release.replace(number) == Some(number) {
            return;
        }
        let Some(output) = self.renderer(&bundle).ok().and_then(BundleRenderer::render_if_loaded) else {
            return;
        };
        let is_current = output.is_ok_and(|contents| self.releases.has_contents(number, &contents));
        self.state.modify(|state, _| state.set_outdated(!is_current));
    }

    async fn perform(&mut self, step: Step) -> Result<(), StepError> {
        match step {
            Step::Save(journal) => {
                let saved = self.on_disk(move |releases| releases.save_journal(&journal)).await;
                saved.map_err(failure(MachineCause::Disk))
            }
            Step::Prepare(release) => self.prepare(release).await,
            Step::Switch(Release { number, bundle }) => {
                let switched = self.on_disk(move |releases| releases.switch(number)).await;
                switched.context("failed to switch the link").map_err(failure(MachineCause::Disk))?;
                info!(target: "rumormill::sync", revision = bundle.fields.revision, "switched the directory");
                Ok(())
            }
            Step::Reload if self.args.exec.is_empty() => Ok(()),
            Step::Reload => {
                let finished = self.runner.run(Program::new(&self.args.exec), "", None, self.state).await;
                finished.map_err(failure(MachineCause::Command))
            }
        }
    }

    async fn prepare(&mut self, release: Release) -> Result<(), StepError> {
        let state = self.state;
        self.remove_unused_releases().await;
        self.renderers.retain(|version, renderer| {
            if *version == release.bundle.version {
                return !renderer.has_failed_watch;
            }
            state.read().active().is_some_and(|active| active.bundle.version == *version)
        });
        let renderer = self.renderer(&release.bundle).map_err(failure(MachineCause::Invalid))?;
        let rendered = tokio::select! {
            rendered = renderer.render() => rendered,
            () = state.command_overdue() => Err(anyhow!("the render was cancelled")),
        };
        let contents = rendered.map_err(failure(MachineCause::Template))?;
        let written = self.on_disk(move |releases| releases.write(&release, &contents)).await;
        let directory = written.context("failed to write the files").map_err(failure(MachineCause::Disk))?;
        let Some(check) = &self.args.check_command else { return Ok(()) };
        let program = Program::new(&substitute_path_placeholder(check, &directory));
        let checked = self.runner.run(program, "", None, state).await;
        checked.context("the check failed").map_err(failure(MachineCause::Check))
    }

    fn renderer(&mut self, bundle: &Bundle) -> anyhow::Result<&mut BundleRenderer> {
        match self.renderers.entry(bundle.version.clone()) {
            Entry::Occupied(entry) => Ok(entry.into_mut()),
            Entry::Vacant(entry) => Ok(entry.insert(BundleRenderer::new(bundle, self.args)?)),
        }
    }

    async fn remove_unused_releases(&self) {
        let used = self.state.read().used_releases();
        if let Err(error) = self.on_disk(move |releases| releases.remove_all_but(&used)).await {
            warn!(target: "rumormill::sync", "failed to remove an unused directory: {error:#}");
        }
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

fn failure(cause: MachineCause) -> impl FnOnce(anyhow::Error) -> StepError {
    move |error| StepError { cause, output: format!("{error:#}") }
}
