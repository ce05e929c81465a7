//! Writes keys, counters and sets.

use super::node_handle::NodeHandle;
use rumormill_agent::keys::convert::{Entry, to_entry_view};
use rumormill_agent::keys::write::{
    Change, ChangeError, Condition, ValidatedChange, Written, depends_on_stored_data, parse_client_key,
};
#[cfg(doc)]
use rumormill_agent::keys::write::{TTL_MAX, TTL_MIN};
use rumormill_agent::request::{Request, WriteKey, save};
use rumormill_api::EntryView;
use rumormill_core::store::Value;
use std::time::Duration;

impl NodeHandle {
    /// Sets a register and returns the new entry. The write is [saved](Self#durability), and is replicated in the background.
    ///
    /// The value is stored as JSON, in which a `Vec<u8>` is an array of numbers. Use [`set_bytes`](Self::set_bytes) for binary data.
    ///
    /// # Errors
    /// Fails if the key or value is invalid, the key holds another kind of value, the store is full, the
    /// disk is failing, or the node has left or stopped.
    pub async fn set(
        &self,
        key: &str,
        value: impl Into<serde_json::Value>,
    ) -> Result<EntryView, ChangeError> {
        self.set_if(key, value, Condition::Always).await
    }

    /// Sets a register to at most 64 KiB of binary data. Read it with [`get_as::<Vec<u8>>`](Self::get_as).
    ///
    /// ```
    /// # use rumormill_node::Node;
    /// # async fn run() -> Result<(), Box<dyn std::error::Error>> {
    /// # let node = Node::builder().listen("127.0.0.1:0").start().await?;
    /// let icon = vec![255; 60_000];
    /// node.set_bytes("icon", &icon).await?;
    /// assert_eq!(node.get_as::<Vec<u8>>("icon").await?, Some(icon));
    /// # Ok(())
    /// # }
    /// # tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(run())?;
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    ///
    /// # Errors
    /// Fails like [`NodeHandle::set`].
    pub async fn set_bytes(&self, key: &str, bytes: &[u8]) -> Result<(), ChangeError> {
        let change = ValidatedChange::Set(Value::bytes(bytes)?, None);
        self.change_client_key(key, change, Condition::Always).await?;
        Ok(())
    }

    /// Sets a register if `condition` is met on this node.
    ///
    /// The condition protects against other writers on this node only. Two nodes can both succeed, and the later write then
    /// wins, so this is neither a lock nor an election. To divide work among nodes, use [`owners`](crate::owners).
    ///
    /// ```
    /// # use rumormill_node::{Condition, Node};
    /// # async fn run() -> Result<(), Box<dyn std::error::Error>> {
    /// # let node = Node::builder().listen("127.0.0.1:0").start().await?;
    /// // Every node can write the same default. It does not replace a value that this node has received.
    /// let read = node.set_if("pool_size", 10, Condition::Absent).await?;
    /// assert!(node.set_if("pool_size", 10, Condition::Absent).await.is_err());
    /// // An edit fails if this node has received another since the read.
    /// node.set_if("pool_size", 20, Condition::OneOf(vec![read.version])).await?;
    /// # Ok(())
    /// # }
    /// # tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(run())?;
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    ///
    /// # Errors
    /// Fails like [`NodeHandle::set`], or with [`ChangeError::PreconditionFailed`] if the condition is not
    /// met.
    pub async fn set_if(
        &self,
        key: &str,
        value: impl Into<serde_json::Value>,
        condition: Condition,
    ) -> Result<EntryView, ChangeError> {
        let change = Change::Set { value: value.into(), ttl: None };
        Ok(self.change(key, change, condition).await?.entry.expect("the register was just written"))
    }

    /// Sets a register that expires after `ttl` on each node's own clock, unless it is set again.
    ///
    /// # Errors
    /// Fails like [`NodeHandle::set`], or if `ttl` is shorter than [`TTL_MIN`] or longer than [`TTL_MAX`].
    pub async fn set_for(
        &self,
        key: &str,
        value: impl Into<serde_json::Value>,
        ttl: Duration,
    ) -> Result<EntryView, ChangeError> {
        let change = Change::Set { value: value.into(), ttl: Some(ttl) };
        let written = self.change(key, change, Condition::Always).await?;
        Ok(written.entry.expect("the register was just written"))
    }

    /// Writes to a multi-value register, superseding all values that this node has seen.
    ///
    /// Values written concurrently on other nodes are kept for the application to resolve. The entry's value
    /// is the list of all of them.
    ///
    /// # Errors
    /// Fails like [`NodeHandle::set`].
    pub async fn set_multi_value(
        &self,
        key: &str,
        value: impl Into<serde_json::Value>,
    ) -> Result<EntryView, ChangeError> {
        let written = self.change(key, Change::Put(value.into()), Condition::Always).await?;
        Ok(written.entry.expect("the register was just written"))
    }

    /// Adds `by`, which may be negative, to a counter. Returns the new sum on this node.
    ///
    /// # Errors
    /// Fails like [`NodeHandle::set`], or if the sum would overflow 64 bits.
    pub async fn increment(&self, key: &str, by: i64) -> Result<i64, ChangeError> {
        let written = self.change(key, Change::Increment(by), Condition::Always).await?;
        // A counter that was deleted and then incremented by zero can have no entry.
        Ok(written.entry.and_then(|entry| entry.value.as_i64()).unwrap_or(0))
    }

    /// Adds an element to a set. Returns `false` if it was already present.
    ///
    /// # Errors
    /// Fails like [`NodeHandle::set`], or if the set has the maximum number of elements.
    pub async fn set_add(
        &self,
        key: &str,
        element: impl Into<serde_json::Value>,
    ) -> Result<bool, ChangeError> {
        Ok(self.change(key, Change::Add(element.into()), Condition::Always).await?.changed)
    }

    /// Removes an element from a set. Returns `false` if it was absent. A concurrent add on another node
    /// wins.
    ///
    /// # Errors
    /// Fails if the key or element is invalid, the key holds another kind of value, or the node has left or
    /// stopped.
    pub async fn set_remove(
        &self,
        key: &str,
        element: impl Into<serde_json::Value>,
    ) -> Result<bool, ChangeError> {
        Ok(self.change(key, Change::Remove(element.into()), Condition::Always).await?.changed)
    }

    /// Deletes all values that this node has seen under a key. Returns `false` if there were none.
    ///
    /// # Errors
    /// Fails if the key is invalid, or the node has left or stopped.
    pub async fn delete(&self, key: &str) -> Result<bool, ChangeError> {
        Ok(self.change(key, Change::Delete, Condition::Always).await?.changed)
    }

    /// Applies any [`Change`] to a key if `condition` is met on this node.
    ///
    /// # Errors
    /// See [`ChangeError`].
    pub async fn change(
        &self,
        key: &str,
        change: Change,
        condition: Condition,
    ) -> Result<Written, ChangeError> {
        let change = ValidatedChange::try_from(change)?;
        if depends_on_stored_data(&change, &condition) {
            parse_client_key(key)?;
            self.wait_before_request().await;
        }
        let (changed, entry) = self.change_client_key(key, change, condition).await?;
        Ok(Written { changed, entry: entry.map(to_entry_view) })
    }

    /// Like [`NodeHandle::change`], but takes and returns values as exact JSON text, as the HTTP API does.
    pub(crate) async fn change_client_key(
        &self,
        key: &str,
        change: ValidatedChange,
        condition: Condition,
    ) -> Result<(bool, Option<Entry>), ChangeError> {
        let session = self.session();
        let written = WriteKey { key: key.to_owned(), change, condition }.run(session.clone()).await?;
        save(&session).await?;
        Ok(written)
    }
}
