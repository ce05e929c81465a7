//! `rumormill sync`: keeps a directory up to date with a bundle.
//!
//! [`SyncState`] makes the decisions. `poll` connects it to the node, and `worker` performs its steps.

mod shared;
mod tree;
mod releases;
mod templates;
mod poll;
mod worker;

use super::inventory::reported_path;
use crate::args::SyncArgs;
use crate::support::exit::ExitError;
use poll::SyncPoller;
use releases::Releases;
use rumormill_agent::sync::{SyncConfig, SyncState};
use rumormill_core::Instant;
use shared::SharedState;
use worker::Worker;

pub(crate) async fn run(args: &SyncArgs) -> anyhow::Result<()> {
    if !cfg!(unix) {
        return Err(ExitError::usage("sync needs Unix, because it switches a symbolic link"));
    }
    let releases = Releases::open(&args.directory, args.mode)?;
    let journal = releases.read_journal()?;
    let good = releases.read_release(journal.good_release)?;
    let active = releases.read_release(releases.linked_release()?)?;
    let config = SyncConfig {
        key: args.key.clone(),
        service: args.service.clone(),
        path: reported_path(releases.link()),
        seed: rand::random(),
    };
    let state = SharedState::new(SyncState::new(config, journal, good, active, Instant::ZERO));
    let mut worker = Worker::new(releases, &state, args)?;
    // The first report must not hide an edit that was made while no process was running.
    worker.inspect_files().await;
    let poller = SyncPoller::new(&state, &args.target);
    let (polled, worked) = tokio::join!(poller.run(), worker.run());
    poller.sign_off().await;
    polled.and(worked)
}
