//! The loop of `render`. Each pass ends or begins the use of a staged value, renders the template and installs the output.

use super::output::Output;
use super::sources::{Rendered, Sources};
use super::template::Template;
use crate::args::RenderArgs;
use crate::automation::staged::{Consumer, Ending};
use crate::support::runner::{backoff, sleep_until_some};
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
    consumer: &'a Consumer,
    template: Template,
    sources: Sources,
    output: Output<'a>,
    hangups: Hangups,
    /// The delay after the latest failure, or zero after a success.
    retry_pause: Duration,
}

/// The result of one pass.
enum Outcome {
    UpToDate,
    /// The pass failed, and a later one may succeed.
    Failed(anyhow::Error),
    /// The next pass is due immediately, unless the process is stopping.
    Interrupted,
}

impl<'a> Renderer<'a> {
    pub(super) fn new(
        template: Template,
        sources: Sources,
        args: &'a RenderArgs,
        consumer: &'a Consumer,
    ) -> anyhow::Result<Self> {
        let output = Output::open(args, consumer)?;
        let hangups = Hangups::new()?;
        Ok(Self { args, consumer, template, sources, output, hangups, retry_pause: Duration::ZERO })
    }

    /// Runs until a signal or a permanent error, and then removes any staged value.
    pub(super) async fn run(mut self) -> anyhow::Result<()> {
        let result = self.keep_up_to_date().await;
        self.consumer.stop().await;
        self.end_staging()?;
        self.output.runner.begin_cleanup();
        let restored = self.output.restore().await;
        result.and(restored)
    }

    async fn keep_up_to_date(&mut self) -> anyhow::Result<()> {
        while !self.output.runner.is_stopping() {
            let retry_at = match self.update().await? {
                Outcome::Interrupted => continue,
                Outcome::UpToDate if self.args.once => return Ok(()),
                Outcome::UpToDate => {
                    self.consumer.confirm();
                    self.retry_pause = Duration::ZERO;
                    None
                }
                Outcome::Failed(error) if self.args.once => return Err(error),
                Outcome::Failed(error) if self.output.runner.is_stopping() => {
                    return self.output.runner.stop_after(error);
                }
                Outcome::Failed(error) if self.consumer.is_trying_offer() => {
                    self.consumer.reject(&error);
                    continue;
                }
                Outcome::Failed(error) => Some(self.schedule_retry(&error)),
            };
            self.wait_for_change(retry_at).await?;
        }
        ensure!(!self.args.once, "stopped before {} was written", self.args.out.display());
        Ok(())
    }

    /// Runs one pass. An error is permanent.
    async fn update(&mut self) -> anyhow::Result<Outcome> {
        self.end_staging()?;
        if let Err(error) = self.output.restore_file() {
            return Ok(Outcome::Failed(error));
        }
        // If the command fails with the restored output, the pass continues, because newer data may be the remedy.
        let retry_at = match self.output.restore().await {
            Ok(()) => None,
            Err(error) => Some(self.schedule_retry(&error)),
        };
        if let Some(entry) = self.consumer.take_offer() {
            if let Err(error) = self.output.save_stable() {
                return Ok(Outcome::Failed(error));
            }
            self.sources.data().lock().staged = Some(entry);
        }
        let Some(rendered) = self.render(retry_at).await? else { return Ok(Outcome::Interrupted) };
        self.consumer.declare(rendered.interest);
        let written = match rendered.text {
            Ok(text) => self.output.replace(&text).await,
            Err(error) => Err(error),
        };
        // The command may still be pending for earlier output, even if this render failed.
        match written.and(self.output.run_pending().await) {
            Ok(()) => Ok(Outcome::UpToDate),
            Err(error) => Ok(Outcome::Failed(error)),
        }
    }

    fn end_staging(&mut self) -> anyhow::Result<()> {
        let Some(ending) = self.consumer.take_ending() else { return Ok(()) };
        self.sources.data().lock().staged = None;
        match ending {
            Ending::Commit => {
                // The watches may not have delivered the commit yet, and would bring back the old value.
                self.sources.discard_keys();
                self.output.commit()?;
            }
            Ending::Restore { .. } => self.output.needs_restore = true,
        }
        Ok(())
    }

    /// Renders the template once its data has been loaded. Returns `None` if other work becomes due first.
    async fn render(&mut self, retry_at: Option<Instant>) -> anyhow::Result<Option<Rendered>> {
        let work = async {
            tokio::select! {
                biased;
                () = self.hangups.next() => reload(&mut self.template, self.args, &self.sources),
                ending = self.consumer.wait_for_ending() => ending?,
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
                ending = self.consumer.wait_for_ending() => ending?,
                () = self.consumer.wait_for_offer() => {}
                () = sleep_until_some(retry_at) => {}
                () = self.hangups.next() => reload(&mut self.template, self.args, &self.sources),
            }
            Ok(())
        };
        self.output.runner.unless_stopped(wait).await.unwrap_or(Ok(()))
    }

    fn schedule_retry(&mut self, error: &anyhow::Error) -> Instant {
        self.retry_pause = backoff(self.retry_pause);
        warn!(target: "rumormill::render", "{error:#}; retrying in {:?} or on the next change", self.retry_pause);
        Instant::now() + self.retry_pause
    }
}

/// Reads the template again, and keeps the previous one if that fails.
fn reload(template: &mut Template, args: &RenderArgs, sources: &Sources) {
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
