//! Locates the cluster key file and watches it for changes.
//!
//! Without an explicit path, the default location is used, which is where `keygen`, `run` and `demo` create the
//! file.

use crate::args::KeyArgs;
use anyhow::Context;
use rumormill_node::trust::{KeyFileError, Keys, file};
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::time::{Interval, MissedTickBehavior, interval};

/// Polling interval for the key file. It is short enough for an operator to wait for, and its cost is
/// negligible.
const POLL_INTERVAL: Duration = Duration::from_secs(5);

/// Reads the keys from `named`, or from the default location. Returns `None` if no path is given and the
/// default file does not exist.
pub(crate) fn find_cluster_keys(named: Option<&Path>) -> anyhow::Result<Option<(PathBuf, Keys)>> {
    let read = |path: PathBuf| file::read(&path).map(|keys| (path, keys));
    Ok(find_path(named).map(read).transpose()?)
}

/// Returns `named`, or else the default location if a file exists there.
pub(crate) fn find_path(named: Option<&Path>) -> Option<PathBuf> {
    match named {
        Some(path) => Some(path.to_owned()),
        None => file::default_path().filter(|path| path.exists()),
    }
}

/// Polls the key file for changes. Polling is needed because Kubernetes updates a mounted secret without
/// sending a signal.
pub(crate) struct KeyFileWatcher {
    path: Option<PathBuf>,
    keys: Option<Keys>,
    /// The last error that was reported, used to suppress repeats.
    last_error: Option<String>,
    poll_interval: Interval,
}

impl KeyFileWatcher {
    /// Creates a watcher from a path and the keys that were already read from it.
    pub(crate) fn new(found: Option<(PathBuf, Keys)>) -> Self {
        let (path, keys) = found.unzip();
        let mut poll_interval = interval(POLL_INTERVAL);
        poll_interval.set_missed_tick_behavior(MissedTickBehavior::Delay);
        Self { path, keys, last_error: None, poll_interval }
    }

    /// Waits until the file contains different keys, or until reading it fails with a new error.
    pub(crate) async fn changed(&mut self) -> Result<Keys, KeyFileError> {
        loop {
            self.poll_interval.tick().await;
            let Some(path) = &self.path else { return std::future::pending().await };
            match file::read_again(path) {
                Ok(keys) if self.keys.as_ref() == Some(&keys) => {}
                Ok(keys) => {
                    self.keys = Some(keys.clone());
                    self.last_error = None;
                    return Ok(keys);
                }
                // Report an error only if it differs from the previous one.
                Err(error) => {
                    self.keys = None;
                    let last_error = error.to_string();
                    if self.last_error.replace(last_error.clone()) != Some(last_error) {
                        return Err(error);
                    }
                }
            }
        }
    }

    /// Makes the next poll happen immediately.
    pub(crate) fn poll_now(&mut self) {
        self.poll_interval.reset_immediately();
    }
}

/// Returns the keys for a demo, creating the key file if necessary. Returns `None` if `insecure` is set.
pub(crate) fn keys_for_demo(args: &KeyArgs, insecure: bool) -> anyhow::Result<Option<(PathBuf, Keys)>> {
    if insecure {
        return Ok(None);
    }
    let nowhere = "cannot determine your configuration directory; pass --key-file or --insecure";
    let path = args.key_file.clone().or_else(file::default_path).context(nowhere)?;
    let keys = file::read_or_create(&path)?;
    Ok(Some((path, keys)))
}
