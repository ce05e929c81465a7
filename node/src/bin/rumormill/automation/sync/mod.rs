//! `rumormill sync`: keeps a directory up to date with a bundle.
//!
//! [`Installer`] makes the decisions. `shared` connects it to the node, and `worker` performs its steps.

mod shared;
mod tree;
mod layout;
mod releases;
mod fetcher;
mod templates;
mod commands;
mod token;
mod upkeep;
mod worker;
mod once;

use super::consumer::Poller;
use super::consumer::inventory::reported_path;
use crate::args::SyncArgs;
use crate::support::exit::ExitError;
use releases::Releases;
use rumormill_agent::fleet::{Installer, InstallerConfig};
use rumormill_core::Instant;
use shared::SharedState;
use std::sync::Arc;
use worker::Worker;

pub(crate) async fn run(args: &SyncArgs) -> anyhow::Result<()> {
    if !cfg!(unix) {
        return Err(ExitError::usage("sync needs Unix, because it switches a symbolic link"));
    }
    let releases = Releases::open(args)?;
    let stored = releases.read_all()?;
    let Some(service) = args.service.clone().filter(|_| !args.once) else {
        return once::install(&Arc::new(releases), stored, args).await;
    };
    let path = reported_path(releases.layout.path());
    let config = InstallerConfig { key: args.key.clone(), service, path, seed: rand::random() };
    let state = SharedState::new(Installer::new(config, stored, Instant::ZERO));
    let worker = Worker::start(releases, &state, args).await?;
    let poller = Poller::new(&args.target);
    let (polled, worked) = tokio::join!(poll_until_stopped(&poller, &state, args), worker.run());
    poller.sign_off(&state).await;
    polled.and(worked)
}

/// Polls until the process stops. An error that retrying cannot fix stops the process.
async fn poll_until_stopped(poller: &Poller, state: &SharedState, args: &SyncArgs) -> anyhow::Result<()> {
    tokio::select! {
        biased;
        () = state.stopped() => Ok(()),
        never = token::warn_before_expiry(args.target.token.as_deref()) => match never {},
        error = poller.run(state) => {
            state.stop();
            Err(error)
        }
    }
}
