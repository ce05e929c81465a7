//! The loop of `render`. Each pass performs the consumer's next step, or renders the template and installs the output.

use super::output::OutputFile;
use super::reporter::Reporter;
use super::sources::{Rendered, TemplateSources};
use super::template::Template;
use crate::args::RenderArgs;
use crate::automation::consumer::RolloutConsumer;
use crate::os::signals::Hangups;
use crate::support::runner::sleep_until_some;
use anyhow::ensure;
use rumormill_agent::fleet::KEYS_MAX;
use rumormill_rollout::consumer::{GRACE, Step};
use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::pin::pin;
use std::rc::Rc;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout_at};
use tracing::{info, warn};
use xxhash_rust::xxh3::xxh3_64;

/// Minimum time between renders, which limits how often dependent programs are reloaded.
const INTERVAL_MIN: Duration = Duration::from_millis(100);

pub(super) struct Renderer<'a> {
    args: &'a RenderArgs,
    consumer: Rc<RolloutConsumer>,
    template: Template,
    sources: TemplateSources,
    output: OutputFile<'a>,
    hangups: Hangups,
    reporter: Reporter,
}

/// The result of one pass.
enum PassOutcome {
    UpToDate,
    /// The pass failed, and a later one may succeed.
    Failed(anyhow::Error),
    /// The next pass is due immediately, unless the process is stopping.
    Interrupted,
}

impl<'a> Renderer<'a> {
    pub(super) fn new(
        template: Template,
        sources: TemplateSources,
        args: &'a RenderArgs,
    ) -> anyhow::Result<Self> {
        let output = OutputFile::open(args)?;
        let consumer = Rc::clone(&output.consumer);
        let hangups = Hangups::new()?;
        Ok(Self { args, consumer, template, sources, output, hangups, reporter: Reporter::start(args) })
    }

    /// Runs until a signal or a permanent error, and then removes any staged value.
    pub(super) async fn run(mut self) -> anyhow::Result<()> {
        let result = self.keep_up_to_date().await;
        self.consumer.stop().await;
        self.output.runner.begin_cleanup();
        let finished = self.perform_last_step().await;
        result.and(finished)
    }

    async fn keep_up_to_date(&mut self) -> anyhow::Result<()> {
        while !self.output.runner.is_stopping() {
            let retry_at = match self.run_pass().await? {
                PassOutcome::Interrupted => continue,
                PassOutcome::UpToDate if self.args.once => return Ok(()),
                PassOutcome::UpToDate => {
                    self.consumer.report_success();
                    None
                }
                PassOutcome::Failed(error) if self.args.once => return Err(error),
                PassOutcome::Failed(error) if self.output.runner.is_stopping() => {
                    return self.output.runner.exit_result_after(error);
                }
                PassOutcome::Failed(error) => {
                    let Some(delay) = self.consumer.report_failure(&error) else { continue };
                    self.reporter.record_failure();
                    warn!("{error:#}; retrying in {delay:?} or on the next change");
                    Some(Instant::now() + delay)
                }
            };
            self.wait_for_change(retry_at).await?;
            self.consumer.skip_backoff();
        }
        ensure!(!self.args.once, "stopped before {} was written", self.args.out.display());
        Ok(())
    }

    async fn perform_last_step(&mut self) -> anyhow::Result<()> {
        if let Some(Step::Commit) = self.consumer.next_step() {
            return self.output.accept_as_stable();
        }
        if self.consumer.needs_restore() {
            self.restore_file().await?;
            self.output.run_pending_command().await?;
        }
        Ok(())
    }

    /// Runs one pass. An error is permanent.
    async fn run_pass(&mut self) -> anyhow::Result<PassOutcome> {
        match self.consumer.next_step() {
            Some(Step::Stage(offer)) => {
                if let Err(error) = self.output.save_stable_copy() {
                    return Ok(PassOutcome::Failed(error));
                }
                self.sources.set_staged_entry(Some(offer.value));
            }
            Some(Step::Commit) => {
                self.sources.set_staged_entry(None);
                // The watches may not have delivered the commit yet, and would bring back the old value.
                self.sources.discard_keys();
                self.output.accept_as_stable()?;
            }
            Some(Step::Restore { .. }) => return self.restore().await,
            None => {}
        }
        let Some(rendered) = self.render().await? else { return Ok(PassOutcome::Interrupted) };
        let stamps = self.sources.stable_stamps(&rendered.used_keys, KEYS_MAX);
        let output_hash = rendered.output.as_ref().ok().map(|text| xxh3_64(text.as_bytes()));
        self.reporter.begin_update(&stamps);
        self.consumer.declare_used_keys(rendered.used_keys);
        // After a crash, `--restore` has only this copy, so it must not be older than the output.
        self.refresh_stable_copy(None).await;
        let mut result = self.install(rendered.output).await;
        // The command may still be pending for earlier output, but it must not delay the failure of a staged value.
        if result.is_ok() || !self.consumer.is_staged() {
            result = result.and(self.output.run_pending_command().await);
        }
        match result {
            Ok(()) => {
                let is_staged = self.consumer.is_staged();
                self.reporter.record_success(&stamps, output_hash, is_staged);
                Ok(PassOutcome::UpToDate)
            }
            Err(error) => Ok(PassOutcome::Failed(error)),
        }
    }

    /// Makes one attempt to restore, without waiting for the node. An error is permanent.
    async fn restore(&mut self) -> anyhow::Result<PassOutcome> {
        self.reporter.begin_update(&BTreeMap::new());
        let is_retry = !self.output.has_stable_copy();
        if let Err(error) = self.restore_file().await {
            return Ok(PassOutcome::Failed(error));
        }
        // If the command has failed with the restored output, newer data may be the remedy.
        if is_retry
            && let Some(rendered) = self.sources.render_if_loaded(|| self.template.render())
            && let Err(error) = self.install(rendered.output).await
        {
            warn!("{error:#}; keeping the restored output");
        }
        let register =
            follow_data_during_restore(&mut self.sources, &self.template, &self.consumer, &self.args.out);
        // The command may hang until a rollout repairs the stable value, so the consumer registers meanwhile.
        let mut command = pin!(self.output.run_pending_command());
        let (result, registered) = tokio::select! {
            result = &mut command => (result, Ok(())),
            registered = register => (command.await, registered),
        };
        let outcome = match result {
            Ok(()) => {
                self.consumer.report_success();
                PassOutcome::Interrupted
            }
            Err(error) if self.args.once => {
                warn!("{error:#}; retrying with the current values");
                PassOutcome::Interrupted
            }
            Err(error) => PassOutcome::Failed(error),
        };
        registered.map(|()| outcome)
    }

    async fn restore_file(&mut self) -> anyhow::Result<()> {
        // The data may have changed since the latest pass.
        self.refresh_stable_copy(Some(Duration::from_micros(GRACE.as_micros()))).await;
        self.sources.set_staged_entry(None);
        self.output.restore_stable_file()
    }

    async fn refresh_stable_copy(&mut self, check_time_limit: Option<Duration>) {
        let outputs = self.sources.render_stable_outputs(|| self.template.render());
        self.output.refresh_stable_copy(&outputs, check_time_limit).await;
    }

    async fn install(&mut self, text: anyhow::Result<String>) -> anyhow::Result<()> {
        self.output.replace_if_changed(&text?).await
    }

    /// Renders the template once its data has been loaded. Returns `None` if other work becomes due first.
    async fn render(&mut self) -> anyhow::Result<Option<Rendered>> {
        let work = async {
            tokio::select! {
                biased;
                () = self.hangups.next() => reload_template(&mut self.template, self.args, &self.sources),
                due = self.consumer.wait_for_step() => due?,
                rendered = self.sources.load_and_render(|| self.template.render()) => return rendered.map(Some),
            }
            Ok(None)
        };
        self.output.runner.unless_stopped(work).await.unwrap_or(Ok(None))
    }

    async fn wait_for_change(&mut self, retry_at: Option<Instant>) -> anyhow::Result<()> {
        let wait = async {
            // A quiet period limits the rate too, and its maximum must count from the first change.
            if self.args.wait.as_ref().is_none_or(|period| *period.start() < INTERVAL_MIN) {
                sleep(INTERVAL_MIN).await;
            }
            tokio::select! {
                changed = wait_for_settled_data(&mut self.sources, self.args, retry_at) => changed?,
                due = self.consumer.wait_for_step() => due?,
                () = self.hangups.next() => reload_template(&mut self.template, self.args, &self.sources),
            }
            Ok(())
        };
        self.output.runner.unless_stopped(wait).await.unwrap_or(Ok(()))
    }
}

/// Waits for a change or for `retry_at`, and then for the quiet period of `--wait`.
async fn wait_for_settled_data(
    sources: &mut TemplateSources,
    args: &RenderArgs,
    retry_at: Option<Instant>,
) -> anyhow::Result<()> {
    tokio::select! {
        changed = sources.changed() => changed?,
        () = sleep_until_some(retry_at) => {}
    }
    let Some(period) = &args.wait else { return Ok(()) };
    let deadline = Instant::now() + *period.end();
    while Instant::now() < deadline {
        let quiet_at = deadline.min(Instant::now() + *period.start());
        let Ok(changed) = timeout_at(quiet_at, sources.changed()).await else { break };
        changed?;
    }
    Ok(())
}

/// Registers the consumer. While it restores a broken value, also reports when the file `out` becomes outdated.
async fn follow_data_during_restore(
    sources: &mut TemplateSources,
    template: &Template,
    consumer: &RolloutConsumer,
    out: &Path,
) -> anyhow::Result<()> {
    loop {
        let rendered = sources.load_and_render(|| template.render()).await?;
        consumer.declare_used_keys(rendered.used_keys);
        if !consumer.is_restoring_broken_value() {
            return Ok(());
        }
        if let Ok(text) = rendered.output
            && fs::read_to_string(out).is_ok_and(|restored| restored != text)
        {
            consumer.report_stable_change();
            return Ok(());
        }
        sleep(INTERVAL_MIN).await;
        sources.changed().await?;
    }
}

/// Reads the template again, and keeps the previous one if that fails.
fn reload_template(template: &mut Template, args: &RenderArgs, sources: &TemplateSources) {
    // A pipe or a terminal cannot be read twice.
    if args.template == Path::new("-") || args.template.metadata().is_ok_and(|metadata| !metadata.is_file()) {
        return;
    }
    match Template::read(&args.template, sources.data()) {
        Ok(next) => {
            *template = next;
            info!("reloaded the template");
        }
        Err(error) => {
            warn!("failed to reload: {error:#}; keeping the previous template")
        }
    }
}
