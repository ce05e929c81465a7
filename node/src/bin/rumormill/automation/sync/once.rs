//! `sync --once`: installs the key's bundle and exits, as in the build of an image.
//!
//! No service runs, so there is neither a trial nor a report. The release does not become the good one, and the first
//! `sync` on each machine therefore tests it.

use super::commands::{check_command, exec_command};
use super::fetcher::Fetcher;
use super::releases::Releases;
use super::templates::BundleRenderer;
use crate::args::SyncArgs;
use crate::automation::render::pins::Pins;
use crate::support::bundles::fetch_bundle;
use crate::support::connect::{client, explain_client_error, wait_for_sync};
use crate::support::runner::{CommandRunner, Supervisor};
use anyhow::{Context, bail, ensure};
use rumormill_agent::fleet::{Bundle, Release, StoredReleases};
use rumormill_api::inventory::MachineCause;
use rumormill_node::archive::Contents;
use std::collections::BTreeSet;
use std::future::pending;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::time::sleep;
use tracing::info;

/// How long the command waits for missing chunks, which is as long as for the node's first sync, and how often it polls.
const CHUNKS_WAIT: Duration = Duration::from_secs(10);
const CHUNKS_PAUSE: Duration = Duration::from_millis(500);

pub(super) async fn install(
    releases: &Arc<Releases>,
    stored: StoredReleases,
    args: &SyncArgs,
) -> anyhow::Result<()> {
    ensure!(
        stored.good.is_none(),
        "{} has files that passed a trial, and --once would replace them without one; run `sync` without --once",
        args.directory.display()
    );
    let release = Release { number: stored.last_number + 1, bundle: wait_for_bundle(args).await? };
    let Release { number, bundle } = &release;
    let contents =
        fetch_contents(bundle, Fetcher::new(&args.key, &args.target, Arc::clone(releases))).await?;
    let rendered = BundleRenderer::new(bundle, contents, args)?.render(Pins::default()).await?;
    releases.layout.check_paths(rendered.contents.entries().keys())?;
    releases.write(&release, &rendered, None).context("failed to write the files")?;
    let mut runner = CommandRunner::new(None, Some(args.command_timeout_ms))?;
    if let Some(program) = check_command(&release, releases, args) {
        runner.run(program, "", None, &Unsupervised).await.context("the check failed")?;
        releases.record_checked_files(*number, &BTreeSet::new())?;
    }
    releases.switch(*number).context("failed to switch the link")?;
    info!(revision = bundle.fields.revision, "switched the directory");
    if let Some(program) = exec_command(&release, releases, args) {
        runner.run(program, "", None, &Unsupervised).await?;
    }
    releases.remove_all_but(&[*number])
}

async fn wait_for_bundle(args: &SyncArgs) -> anyhow::Result<Bundle> {
    let SyncArgs { key, target, .. } = args;
    let client = client(target)?;
    wait_for_sync(&client, "install the bundle", None).await?;
    let bundle = fetch_bundle(key, &client).await.map_err(explain_client_error)?;
    bundle.with_context(|| format!("the value of '{key}' is not a bundle in a known format"))
}

/// Waits for the chunks that are still on their way to the node.
async fn fetch_contents(bundle: &Bundle, mut fetcher: Fetcher<'_>) -> anyhow::Result<Contents> {
    let deadline = Instant::now() + CHUNKS_WAIT;
    loop {
        match fetcher.contents(bundle).await {
            Ok(contents) => return Ok(contents),
            Err(error) if error.cause == MachineCause::Chunks && Instant::now() < deadline => {
                sleep(CHUNKS_PAUSE).await
            }
            Err(error) => bail!(error.output),
        }
    }
}

/// No other work can become more urgent than a command.
struct Unsupervised;

impl Supervisor for Unsupervised {
    fn needs_output(&self) -> bool {
        false
    }

    fn allows_running_unlocked(&self) -> bool {
        true
    }

    async fn lock_overdue(&self) {}

    async fn command_overdue(&self) {
        pending().await
    }

    fn on_stop_signal(&self) {}
}
