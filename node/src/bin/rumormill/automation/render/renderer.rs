//! The loop of `render`. Each pass ends or begins the use of a staged value, renders the template and installs the output.

use super::output::OutputFile;
use super::sources::{Rendered, TemplateSources};
use super::template::Template;
use crate::args::RenderArgs;
use crate::automation::staged::{OfferOutcome, RolloutConsumer};
use crate::support::runner::{next_retry_delay, sleep_until_some};
use crate::support::signals::Hangups;
use anyhow::ensure;
use std::path::Path;
use std::time::Duration;
use tokio::time::{Instant, sleep};
use tracing::{info, warn};

/// Minimum time between renders, which limits how often dependent programs are reloaded.
const INTERVAL_MIN: Duration = Duration::from_millis(100);

pub(super) struct Renderer<'a> {
    args: &'a RenderArgs,
    consumer: &'a RolloutConsumer,
    template: Template,
    sources: TemplateSources,
    output: OutputFile<'a>,
    hangups: Hangups,
    /// The delay after the latest failure, or zero after a success.
    retry_delay: Duration,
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
        consumer: &'a RolloutConsumer,
    ) -> anyhow::Result<Self> {
        let output = OutputFile::open(args, consumer)?;
        let hangups = Hangups::new()?;
        Ok(Self { args, consumer, template, sources, output, hangups, retry_delay: Duration::ZERO })
    }

    /// Runs until a signal or a permanent error, and then removes any staged value.
    pub(super) async fn run(mut self) -> anyhow::Result<()> {
        let result = self.keep_up_to_date().await;
        self.consumer.stop().await;
        self.end_staging()?;
        self.output.runner.begin_cleanup();
        let restored = self.output.restore_and_run_command().await;
        result.and(restored)
    }

    async fn keep_up_to_date(&mut self) -> anyhow::Result<()> {
        while !self.output.runner.is_stopping() {
            let retry_at = match self.run_pass().await? {
                PassOutcome::Interrupted => continue,
                PassOutcome::UpToDate if self.args.once => return Ok(()),
                PassOutcome::UpToDate => {
                    self.consumer.confirm_offer();
                    self.retry_delay = Duration::ZERO;
                    None
                }
                PassOutcome::Failed(error) if self.args.once => return Err(error),
                PassOutcome::Failed(error) if self.output.runner.is_stopping() => {
                    return self.output.runner.exit_result_after(error);
                }
                PassOutcome::Failed(error) if self.consumer.is_trying_offer() => {
                    self.consumer.reject_offer(&error);
                    continue;
                }
                PassOutcome::Failed(error) => Some(self.schedule_retry(&error)),
            };
            self.wait_for_change(retry_at).await?;
        }
        ensure!(!self.args.once, "stopped before {} was written", self.args.out.display());
        Ok(())
    }

    /// Runs one pass. An error is permanent.
    async fn run_pass(&mut self) -> anyhow::Result<PassOutcome> {
        self.end_staging()?;
        if let Err(error) = self.output.restore_stable_file() {
            return Ok(PassOutcome::Failed(error));
        }
        // If the command fails with the restored output, the pass continues, because newer data may be the remedy.
        let retry_at = match self.output.restore_and_run_command().await {
            Ok(()) => None,
            Err(error) => Some(self.schedule_retry(&error)),
        };
        if let Some(entry) = self.consumer.take_offer() {
            if let Err(error) = self.output.save_stable_copy() {
                return Ok(PassOutcome::Failed(error));
            }
            self.sources.data().lock().staged_entry = Some(entry);
        }
        let Some(rendered) = self.render(retry_at).await? else { return Ok(PassOutcome::Interrupted) };
        self.consumer.declare_used_keys(rendered.used_keys);
        let written = match rendered.text {
            Ok(text) => self.output.replace_if_changed(&text).await,
            Err(error) => Err(error),
        };
        // The command may still be pending for earlier output, even if this render failed.
        match written.and(self.output.run_pending_command().await) {
            Ok(()) => Ok(PassOutcome::UpToDate),
            Err(error) => Ok(PassOutcome::Failed(error)),
        }
    }

    fn end_staging(&mut self) -> anyhow::Result<()> {
        let Some(ending) = self.consumer.take_offer_outcome() else { return Ok(()) };
        self.sources.data().lock().staged_entry = None;
        match ending {
            OfferOutcome::Commit => {
                // The watches may not have delivered the commit yet, and would bring back the old value.
                self.sources.discard_keys();
                self.output.accept_as_stable()?;
            }
            OfferOutcome::Restore { .. } => self.output.needs_restore = true,
        }
        Ok(())
    }

    /// Renders the template once its data has been loaded. Returns `None` if other work becomes due first.
    async fn render(&mut self, retry_at: Option<Instant>) -> anyhow::Result<Option<Rendered>> {
        let work = async {
            tokio::select! {
                biased;
                () = self.hangups.next() => reload_template(&mut self.template, self.args, &self.sources),
                ending = self.consumer.wait_for_offer_outcome() => ending?,
                rendered = self.sources.load_and_render(|| self.template.render()) => return rendered.map(Some),
                () = sleep_until_some(retry_at) => {}
            }
            Ok(None)
        };
        self.output.runner.unless_stopped(work).await.unwrap_or(Ok(None))
    }

    async fn wait_for_change(&mut self, retry_at: Option<Instant>) -> anyhow::Result<()> {
        let wait = async {
            sleep(INTERVAL_MIN).await;
            tokio::select! {
                changed = self.sources.changed() => changed?,
                ending = self.consumer.wait_for_offer_outcome() => ending?,
                () = self.consumer.wait_for_offer() => {}
                () = sleep_until_some(retry_at) => {}
                () = self.hangups.next() => reload_template(&mut self.template, self.args, &self.sources),
            }
            Ok(())
        };
        self.output.runner.unless_stopped(wait).await.unwrap_or(Ok(()))
    }

    fn schedule_retry(&mut self, error: &anyhow::Error) -> Instant {
        self.retry_delay = next_retry_delay(self.retry_delay);
        warn!(target: "rumormill::render", "{error:#}; retrying in {:?} or on the next change", self.retry_delay);
        Instant::now() + self.retry_delay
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
            info!(target: "rumormill::render", "reloaded the template");
        }
        Err(error) => {
            warn!(target: "rumormill::render", "failed to reload: {error:#}; keeping the previous template")
        }
    }
}
