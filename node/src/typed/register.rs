//! Writes and watches a register as a Rust type.

use super::error::ValueError;
use super::follow::follow_key;
use super::watched::Watched;
use crate::handle::NodeHandle;
use rumormill_agent::keys::convert::Entry;
use rumormill_agent::keys::write::{ChangeError, Condition, ValidatedChange};
use rumormill_core::store::{Key, Value};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::value::to_raw_value;
use std::time::Duration;

impl NodeHandle {
    /// Sets a register to the JSON form of `value`. Read it with [`get_as`](Self::get_as) or [`watch_value`](Self::watch_value).
    ///
    /// A value that survives `serde_json` survives the register. JSON itself turns infinity, NaN and `Some(None)` into `null`.
    ///
    /// # Errors
    /// Fails if `value` cannot be serialised, and otherwise like [`set`](Self::set).
    pub async fn set_as<T: Serialize + ?Sized>(&self, key: &str, value: &T) -> Result<(), ValueError> {
        self.set_serialized(key, value, None).await
    }

    /// Like [`set_as`](Self::set_as), but the value expires after `ttl`.
    ///
    /// # Errors
    /// Fails if `value` cannot be serialised, and otherwise like [`set_for`](Self::set_for).
    pub async fn set_as_for<T: Serialize + ?Sized>(
        &self,
        key: &str,
        value: &T,
        ttl: Duration,
    ) -> Result<(), ValueError> {
        self.set_serialized(key, value, Some(ttl)).await
    }

    /// Waits until the node is [synced](Self::synced), loads the value of a key, and keeps it up to date. The value is `None` while
    /// the key does not exist.
    ///
    /// A separate task updates the watch, so it can lag briefly behind a write, even on this node.
    ///
    /// If a later value is not a `T`, the watch keeps the last good one, logs a warning and reports an [error](Watched::error).
    ///
    /// ```
    /// # async fn run() -> Result<(), Box<dyn std::error::Error>> {
    /// # let node = rumormill_node::Node::builder().listen("127.0.0.1:0").start().await?;
    /// node.set_as("ports", &[80, 443]).await?;
    /// let mut ports = node.watch_value::<Vec<u16>>("ports").await?;
    /// assert_eq!(ports.get(), Some(vec![80, 443]));
    ///
    /// node.set("ports", "eighty").await?;
    /// assert!(ports.next().await.expect("the node is running").is_err());
    /// assert_eq!(ports.get(), Some(vec![80, 443]));
    /// # Ok(())
    /// # }
    /// # tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(run())?;
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    ///
    /// # Errors
    /// Fails if the key is invalid or the node has stopped. Also fails if the current value is not a `T`, because the watch would
    /// then have no good value. To start anyway, use [`watch_value_or`](Self::watch_value_or).
    pub async fn watch_value<T>(&self, key: &str) -> Result<Watched<Option<T>>, ValueError>
    where
        T: DeserializeOwned + Send + Sync + 'static,
    {
        follow_key(self.clone(), Key::new(key)?, deserialize, None).await
    }

    /// Like [`watch_value`](Self::watch_value), but the value is `default` while the key does not exist.
    ///
    /// If the current value is not a `T`, the watch starts with `default`, logs a warning and reports an [error](Watched::error). A
    /// typo in the configuration then does not keep a service from starting.
    ///
    /// # Errors
    /// Fails if the key is invalid or the node has stopped.
    pub async fn watch_value_or<T>(&self, key: &str, default: T) -> Result<Watched<T>, ValueError>
    where
        T: DeserializeOwned + Clone + Send + Sync + 'static,
    {
        let fallback = Some(default.clone());
        let decode = move |key: &Key, entry: Option<&Entry>| {
            Ok(deserialize(key, entry)?.unwrap_or_else(|| default.clone()))
        };
        follow_key(self.clone(), Key::new(key)?, decode, fallback).await
    }

    async fn set_serialized<T: Serialize + ?Sized>(
        &self,
        key: &str,
        value: &T,
        ttl: Option<Duration>,
    ) -> Result<(), ValueError> {
        let key = Key::new(key)?;
        let json = to_raw_value(value)
            .map_err(|error| ValueError::Serialize { key: key.clone(), reason: error.to_string() })?;
        let value = Value::raw_as_written(&json).map_err(ChangeError::from)?;
        self.change_client_key(key.as_str(), ValidatedChange::set(value, ttl)?, Condition::Always).await?;
        Ok(())
    }
}

fn deserialize<T: DeserializeOwned>(key: &Key, entry: Option<&Entry>) -> Result<Option<T>, ValueError> {
    let Some(entry) = entry else { return Ok(None) };
    match serde_json::from_str(entry.value.0.get()) {
        Ok(value) => Ok(Some(value)),
        Err(error) => Err(ValueError::Deserialize { key: key.clone(), reason: error.to_string() }),
    }
}
