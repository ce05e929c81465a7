//! Performs the steps of `sync`, and observes the templates between them.

use super::commands::{check_command, exec_command};
use super::fetcher::Fetcher;
use super::releases::{Releases, RenderedBundle};
use super::shared::SharedState;
use super::templates::BundleRenderer;
use super::upkeep::Upkeep;
use crate::args::SyncArgs;
use crate::automation::render::pins::Pins;
use crate::os::signals::Hangups;
use crate::support::runner::{CommandRunner, Supervisor};
use anyhow::{Context, anyhow};
use rumormill_agent::fleet::{Bundle, Installer, OLD_FILES_ADVICE, Release, Step, StepError};
use rumormill_api::inventory::MachineCause;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tracing::{info, warn};

/// Maximum time for which a comparison of the templates delays a step, such as a restore.
const STEP_DELAY_MAX: Duration = Duration::from_secs(2);

pub(super) struct Worker<'a> {
    args: &'a SyncArgs,
    state: &'a SharedState,
    releases: Arc<Releases>,
    runner: CommandRunner,
    fetcher: Fetcher<'a>,
    /// The error of the latest fetch. A fetch is repeated every second, and logged only when this changes.
    fetch_error: Option<String>,
    /// The renderers of the active bundle and of the latest prepared one, by version.
    renderers: BTreeMap<String, BundleRenderer>,
    /// The release that has been compared with the latest output of its templates.
    compared_release: Option<u64>,
    /// The step that has interrupted a comparison.
    due_step: Option<Step>,
    upkeep: Upkeep<'a>,
    /// Keeps SIGHUP from ending a trial without a restore.
    _hangups: Hangups,
}

impl<'a> Worker<'a> {
    pub(super) async fn start(
        releases: Releases,
        state: &'a SharedState,
        args: &'a SyncArgs,
    ) -> anyhow::Result<Self> {
        let runner = CommandRunner::new(Some(&releases.journal_file()), Some(args.command_timeout_ms))?;
        let releases = Arc::new(releases);
        let mut worker = Self {
            args,
            state,
            runner,
            fetcher: Fetcher::new(&args.key, &args.target, Arc::clone(&releases)),
            fetch_error: None,
            upkeep: Upkeep::new(Arc::clone(&releases), state),
            releases,
            renderers: BTreeMap::new(),
            compared_release: None,
            due_step: None,
            _hangups: Hangups::new()?,
        };
        // The first report must not hide an edit that was made while no process was running.
        worker.upkeep.inspect_files().await;
        Ok(worker)
    }

    /// Runs until the process stops, and has restored the good release.
    pub(super) async fn run(mut self) -> anyhow::Result<()> {
        let mut exit_result = Ok(());
        loop {
            self.notice_stop_signal();
            let is_stopping = self.state.read().is_stopping();
            let step = self.due_step.take().or_else(|| self.state.modify(Installer::next_step));
            self.fetcher.retain(self.state.read().bundle_to_fetch());
            let Some(step) = step else {
                if is_stopping {
                    return exit_result;
                }
                self.observe().await;
                continue;
            };
            let is_switch = matches!(step, Step::Switch(_));
            let is_fetch = matches!(step, Step::Fetch(_));
            let result = self.perform(step).await;
            match &result {
                Err(_) if is_fetch => {}
                Err(error) if is_stopping => {
                    exit_result = Err(anyhow!("failed to restore: {}", error.output))
                }
                Err(error) => warn!("{}", error.output),
                Ok(()) => {}
            }
            // A check that a signal has interrupted is no verdict.
            self.notice_stop_signal();
            self.state.modify(|state, now| state.finish_step(result, now));
            if is_switch {
                self.upkeep.after_switch().await;
            }
        }
    }

    fn notice_stop_signal(&mut self) {
        if self.runner.is_stopping() {
            self.state.stop();
            self.runner.begin_cleanup();
        }
    }

    async fn observe(&mut self) {
        self.runner.unless_stopped(self.state.tick()).await;
        self.upkeep.run_if_due().await;
        for renderer in self.renderers.values_mut() {
            if renderer.take_change() {
                self.compared_release = None;
                self.state.modify(|state, _| state.handle_data_change());
            }
        }
        self.compare_templates().await;
    }

    async fn compare_templates(&mut self) {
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
        match self.renderer(&bundle).await {
            Ok(_) => {}
            // The refresh then reports the missing chunks, and waits for them.
            Err(error) if error.cause == MachineCause::Chunks => {
                return state.modify(|state, _| state.set_outdated(true));
            }
            Err(_) => return,
        }
        let renderer = self.renderers.get_mut(&bundle.version).expect("the renderer has been added");
        let comparison = async {
            // Damaged pins count as an outdated release, whose refresh then reports them.
            let is_damaged = pins.is_err();
            let Some(pinned) = renderer.preview(pins.unwrap_or_default()).await else { return };
            let mut new_data = None;
            if pins_registers {
                let Some(latest) = renderer.preview(Pins::default()).await else { return };
                new_data = (latest.contents != pinned.contents).then(|| latest.pins.id());
            }
            let is_current = !is_damaged
                && pinned.contents.is_some_and(|contents| releases.has_contents(number, &contents));
            state.modify(|state, now| {
                state.set_new_data(new_data, now);
                state.set_outdated(!is_current);
            });
        };
        tokio::select! {
            biased;
            _ = self.runner.unless_stopped(comparison) => {}
            step = state.next_step_after(STEP_DELAY_MAX) => {
                self.due_step = Some(step);
                self.compared_release = None;
            }
        }
    }

    async fn perform(&mut self, step: Step) -> Result<(), StepError> {
        match step {
            Step::Save(journal) => {
                let saved = self.releases.on_disk(move |releases| {
                    releases.recreate_store()?;
                    releases.save_journal(&journal)
                });
                saved.await.map_err(failure(MachineCause::Disk))
            }
            Step::Fetch(bundle) => self.fetch(&bundle).await,
            Step::Prepare { release, registers_of, replaces } => {
                self.prepare(release, registers_of, replaces).await
            }
            Step::Reuse(release) => self.reuse(release).await,
            Step::Complete(release) => {
                warn!(
                    revision = release.bundle.fields.revision,
                    "another program has removed a part of the directory; writing it again"
                );
                let rendered = self.render(&release.bundle, Some(release.number)).await?;
                let written =
                    self.releases.on_disk(move |releases| releases.complete(&release, &rendered, None)).await;
                written.context("failed to write the files").map_err(failure(MachineCause::Disk))
            }
            Step::Switch(Release { number, bundle }) => {
                let switched = self.releases.on_disk(move |releases| releases.switch(number)).await;
                switched.context("failed to switch the link").map_err(failure(MachineCause::Disk))?;
                info!(revision = bundle.fields.revision, "switched the directory");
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
                let retired = self.releases.on_disk(move |releases| releases.retire_all_but(&[number])).await;
                retired.context("failed to move the old files away").map_err(failure(MachineCause::Disk))?;
                let checked =
                    self.releases.on_disk(move |releases| releases.layout.check_holders(number)).await;
                checked.context(OLD_FILES_ADVICE).map_err(failure(MachineCause::OldFiles))
            }
        }
    }

    async fn fetch(&mut self, bundle: &Bundle) -> Result<(), StepError> {
        self.drop_unused_renderers(bundle);
        let state = self.state;
        let result = tokio::select! {
            result = self.fetcher.contents(bundle) => result.map(drop),
            () = state.command_overdue() => Err(failure(MachineCause::Chunks)(anyhow!("the download was cancelled"))),
        };
        let error = result.as_ref().err().map(|error| error.output.clone());
        if let Some(error) = error.as_ref().filter(|error| self.fetch_error.as_ref() != Some(error)) {
            warn!("{error}; keeping the present files, and retrying");
        }
        self.fetch_error = error;
        result
    }

    async fn prepare(
        &mut self,
        release: Release,
        registers_of: Option<u64>,
        replaces: Option<u64>,
    ) -> Result<(), StepError> {
        let kept = self.state.read().kept_releases();
        // An error shows again when the files are written.
        let _ = self.releases.on_disk(move |releases| releases.remove_all_but(&kept)).await;
        let rendered = self.render(&release.bundle, registers_of).await?;
        let paths = rendered.contents.entries().keys();
        self.releases.layout.check_paths(paths).map_err(failure(MachineCause::Invalid))?;
        let new = release.clone();
        let written = self.releases.on_disk(move |releases| releases.write(&new, &rendered, replaces)).await;
        written.context("failed to write the files").map_err(failure(MachineCause::Disk))?;
        self.check(&release).await
    }

    async fn reuse(&mut self, release: Release) -> Result<(), StepError> {
        let number = release.number;
        let verified = self.releases.on_disk(move |releases| {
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
        self.drop_unused_renderers(bundle);
        // The render can stop the watches that only other register values need.
        self.compared_release = None;
        let pins = registers_of.map_or(Ok(Pins::default()), |number| self.releases.read_pins(number));
        let pins = pins.map_err(failure(MachineCause::Disk))?;
        let renderer = self.renderer(bundle).await?;
        let rendered = tokio::select! {
            rendered = renderer.render(pins) => rendered,
            () = state.command_overdue() => Err(anyhow!("the render was cancelled")),
        };
        rendered.map_err(failure(MachineCause::Template))
    }

    async fn check(&mut self, release: &Release) -> Result<(), StepError> {
        let number = release.number;
        let Some(program) = check_command(release, &self.releases, self.args) else { return Ok(()) };
        let added = self.releases.on_disk(move |releases| releases.added_files(number)).await;
        let added = added.map_err(failure(MachineCause::Disk))?;
        let checked = self.runner.run(program, "", None, self.state).await;
        checked.context("the check failed").map_err(failure(MachineCause::Check))?;
        self.releases
            .on_disk(move |releases| releases.record_checked_files(number, &added))
            .await
            .map_err(failure(MachineCause::Disk))
    }

    /// Keeps only the renderers of the active bundle and of `next`.
    fn drop_unused_renderers(&mut self, next: &Bundle) {
        let state = self.state;
        self.renderers.retain(|version, renderer| {
            if *version == next.version {
                return !renderer.has_failed_watch;
            }
            state.read().active().is_some_and(|active| active.bundle.version == *version)
        });
    }

    async fn renderer(&mut self, bundle: &Bundle) -> Result<&mut BundleRenderer, StepError> {
        if !self.renderers.contains_key(&bundle.version) {
            let contents = self.fetcher.contents(bundle).await?;
            let renderer =
                BundleRenderer::new(bundle, contents, self.args).map_err(failure(MachineCause::Invalid))?;
            self.renderers.insert(bundle.version.clone(), renderer);
        }
        Ok(self.renderers.get_mut(&bundle.version).expect("the renderer has been added"))
    }
}

fn failure(cause: MachineCause) -> impl FnOnce(anyhow::Error) -> StepError {
    move |error| StepError { cause, output: format!("{error:#}") }
}
