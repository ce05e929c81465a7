//! The earlier names of methods, which released programs use.

use crate::client::{Client, ClientError, WatchStream};
use crate::trust::{Keys, RotateKeysError};
use crate::{ChangeError, EntryView, ExitReason, NodeBuilder, NodeHandle, Stopped};
use std::path::PathBuf;

#[cfg_attr(not(semver_checks), doc(hidden))]
impl NodeBuilder {
    /// Forwards to [`random_seed`](Self::random_seed).
    #[must_use]
    pub fn seed(self, seed: u64) -> Self {
        self.random_seed(seed)
    }

    /// Forwards to [`dashboard_dir`](Self::dashboard_dir).
    #[must_use]
    pub fn page(self, directory: impl Into<PathBuf>) -> Self {
        self.dashboard_dir(directory)
    }

    /// Forwards to [`client_key_file`](Self::client_key_file).
    #[must_use]
    pub fn commands_key(self, file: impl Into<PathBuf>) -> Self {
        self.client_key_file(file)
    }
}

#[cfg_attr(not(semver_checks), doc(hidden))]
impl NodeHandle {
    /// Forwards to [`set_multi_value`](Self::set_multi_value).
    pub async fn put(
        &self,
        key: &str,
        value: impl Into<serde_json::Value>,
    ) -> Result<EntryView, ChangeError> {
        self.set_multi_value(key, value).await
    }

    /// Forwards to [`rotate_keys`](Self::rotate_keys).
    pub async fn exchange_keys(&self, keys: &Keys) -> Result<(), RotateKeysError> {
        self.rotate_keys(keys).await
    }

    /// Forwards to [`unreplicated_keys`](Self::unreplicated_keys).
    pub async fn left_behind(&self) -> Result<u64, Stopped> {
        self.unreplicated_keys().await
    }

    /// Forwards to [`exited`](Self::exited).
    pub async fn left(&self) -> ExitReason {
        self.exited().await
    }
}

#[cfg_attr(not(semver_checks), doc(hidden))]
impl Client {
    /// Forwards to [`subscribe`](Self::subscribe).
    pub async fn follow(&self, path: &str, after: Option<&str>) -> Result<WatchStream, ClientError> {
        self.subscribe(path, after).await
    }
}

#[cfg(feature = "testing")]
#[cfg_attr(not(semver_checks), doc(hidden))]
impl crate::testing::ClusterBuilder {
    /// Forwards to [`random_seed`](Self::random_seed).
    pub fn seed(self, seed: u64) -> Self {
        self.random_seed(seed)
    }
}
