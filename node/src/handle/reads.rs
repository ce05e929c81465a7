//! Reads a node's status, trace and individual keys.

use super::node_handle::NodeHandle;
use crate::runtime::status::status;
use rumormill_agent::keys::convert::{self, Entry, to_entry_view};
use rumormill_api::stopped::Stopped;
use rumormill_api::{EntryView, StatusView};
use rumormill_core::TraceRecord;
use rumormill_core::store::Key;
use serde::de::DeserializeOwned;

/// An error from [`NodeHandle::get_as`].
#[non_exhaustive]
#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    /// The value cannot be deserialised as the requested type.
    #[error("failed to deserialise the value: {0}")]
    Type(#[from] serde_json::Error),
    /// The node has stopped.
    #[error(transparent)]
    Stopped(#[from] Stopped),
}

impl NodeHandle {
    /// Returns the node's status.
    ///
    /// # Errors
    /// Fails if the node has stopped.
    pub async fn status(&self) -> Result<StatusView, Stopped> {
        self.call_driver(|driver| status(driver)).await
    }

    /// Returns the value of a key: for example a register's value or a counter's sum. Returns `None` if the
    /// key does not exist or is invalid. [A starting node](Self#a-starting-node) first waits for a missing key.
    ///
    /// # Errors
    /// Fails if the node has stopped.
    pub async fn get(&self, key: &str) -> Result<Option<serde_json::Value>, Stopped> {
        Ok(self.entry(key).await?.map(|entry| entry.value))
    }

    /// Returns the value of a key, deserialised as `T`. [A starting node](Self#a-starting-node) first waits for a missing key.
    ///
    /// ```
    /// # use rumormill_node::Node;
    /// # async fn run() -> Result<(), Box<dyn std::error::Error>> {
    /// # let node = Node::builder().listen("127.0.0.1:0").start().await?;
    /// node.set("ports", vec![80, 443]).await?;
    /// assert_eq!(node.get_as::<Vec<u16>>("ports").await?, Some(vec![80, 443]));
    /// # Ok(())
    /// # }
    /// # tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(run())?;
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    ///
    /// # Errors
    /// Fails if the value cannot be deserialised as `T`, or if the node has stopped.
    pub async fn get_as<T: DeserializeOwned>(&self, key: &str) -> Result<Option<T>, ReadError> {
        let entry = self.entry_after_first_sync(key).await?;
        Ok(entry.map(|entry| serde_json::from_str(entry.value.0.get())).transpose()?)
    }

    /// Returns the entry for a key, including its author, timestamp and version.
    ///
    /// # Errors
    /// Fails if the node has stopped.
    pub async fn entry(&self, key: &str) -> Result<Option<EntryView>, Stopped> {
        Ok(self.entry_after_first_sync(key).await?.map(to_entry_view))
    }

    /// Returns the entry for a key. If the first sync may still deliver a missing one, waits for that.
    async fn entry_after_first_sync(&self, key: &str) -> Result<Option<Entry>, Stopped> {
        // The sync can end between the read and its response.
        let had_data = self.has_data();
        let entry =
            if had_data { self.entry_view(key).await? } else { self.entry_unless_refused(key).await? };
        if entry.is_some() || had_data || Key::new(key).is_err() {
            return Ok(entry);
        }
        self.wait_for_data().await?;
        self.entry_view(key).await
    }

    /// Returns the entry that a node may serve before its first sync. The data of a refused node may be that of another cluster.
    pub(crate) async fn entry_unless_refused(&self, key: &str) -> Result<Option<Entry>, Stopped> {
        let is_refused = self.call_driver(|driver| driver.engine().refusing_seed().is_some()).await?;
        if is_refused { Ok(None) } else { self.entry_view(key).await }
    }

    /// Returns the entry for a key in the form that the HTTP API sends.
    pub(crate) async fn entry_view(&self, key: &str) -> Result<Option<Entry>, Stopped> {
        let Ok(key) = Key::new(key) else { return Ok(None) };
        self.call_driver(move |driver| convert::entry(driver.engine(), &key)).await
    }

    /// Returns the node's recent events, oldest first.
    ///
    /// Individual messages are traced only while an observer is connected, for ten seconds after a call to
    /// this method, or while the log level is `debug`.
    ///
    /// # Errors
    /// Fails if the node has stopped.
    pub async fn trace(&self) -> Result<Vec<TraceRecord>, Stopped> {
        self.call_driver(|driver| {
            let now = driver.now();
            driver.logic.events.recent_trace(driver.logic.agent.engine_mut(now), now)
        })
        .await
    }
}
