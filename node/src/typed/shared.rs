//! A value with the application's own merge function.

use super::error::ValueError;
use super::follow::follow_key;
use super::watched::Watched;
use crate::handle::NodeHandle;
use rumormill_agent::keys::convert::Entry;
use rumormill_agent::keys::write::{ChangeError, Condition, ValidatedChange};
use rumormill_agent::request::{Request, WriteKey, save};
use rumormill_core::merge::{
    Merge, MergeError, UnknownFields, apply_update, encode, merge_all, merge_for_update,
};
use rumormill_core::store::{Key, Kind, WriteError};
use serde_json::value::RawValue;
use std::fmt;
use std::marker::PhantomData;

/// A value that every node can update, and whose concurrent versions are combined by [`Merge::merge`].
///
/// It is stored as JSON in a multi-value register, so it is encrypted, saved and backed up like any other key. Nodes that do
/// not know the type still replicate it. Each update sends the whole value, which can have at most 64 KiB, so divide a large
/// collection among several keys.
///
/// ```
/// use std::collections::BTreeSet;
///
/// # async fn run() -> Result<(), Box<dyn std::error::Error>> {
/// # let node = rumormill_node::Node::builder().listen("127.0.0.1:0").start().await?;
/// let blocked = node.shared::<BTreeSet<u32>>("blocked");
/// blocked.update(|users| users.insert(17)).await?;
/// assert!(blocked.get().await?.contains(&17));
/// # Ok(())
/// # }
/// # tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(run())?;
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
///
/// All methods wait until the node is [synced](NodeHandle::synced). Cloning is cheap.
pub struct Shared<T> {
    node: NodeHandle,
    key: String,
    unknown_fields: UnknownFields,
    value_type: PhantomData<fn() -> T>,
}

impl NodeHandle {
    /// Returns the value at `key`, as a type with its own merge function.
    pub fn shared<T: Merge>(&self, key: &str) -> Shared<T> {
        Shared {
            node: self.clone(),
            key: key.to_owned(),
            unknown_fields: UnknownFields::Refuse,
            value_type: PhantomData,
        }
    }
}

impl<T: Merge> Shared<T> {
    /// Returns the merge of the key's concurrent values, or the default if it has none. It can exceed 64 KiB.
    ///
    /// # Errors
    /// Fails if the key is invalid, if it contains a value that is not a `T`, or if the node has stopped.
    pub async fn get(&self) -> Result<T, ValueError> {
        let key = Key::new(&self.key)?;
        self.node.wait_for_data().await?;
        let entry = self.node.entry_view(&self.key).await?;
        merge_entry(&key, entry.as_ref())
    }

    /// Applies `change` to the merged value, stores the outcome, and returns the result of `change`.
    ///
    /// If `change` leaves the value as it was, nothing is written, unless the key is absent or a stored field is discarded.
    ///
    /// The updates of a key on one node run one at a time, and `change` runs once. A value that arrives from another node in
    /// the meantime is merged into the outcome. If `change` or the merge function panics, nothing is written.
    ///
    /// # Cancel safety
    /// If the future is dropped after `change` has run, the outcome may still be stored. A retry then applies `change` again.
    ///
    /// # Errors
    /// Fails like [`get`](Self::get), if the outcome exceeds 64 KiB, or if the node rejects the write. Also fails if a stored value
    /// has a field that `T` lacks, so that an old program cannot erase the data of a newer one.
    pub async fn update<R>(&self, change: impl FnOnce(&mut T) -> R) -> Result<R, ValueError> {
        let key = Key::new(&self.key)?;
        let merge_error = |cause| ValueError::Merge { key: key.clone(), cause };
        self.node.wait_for_data().await?;
        // Two local updates must not start from the same value: a merge could not tell two increments from one.
        let turn = self.node.0.update_locks.lock(&key).await;

        let mut entry = self.node.entry_view(&self.key).await?;
        let mut siblings = parse_siblings(&key, entry.as_ref()).map_err(merge_error)?;
        let (result, changed) = apply_update(&siblings, self.unknown_fields, change).map_err(merge_error)?;
        let Some(mut value) = changed else { return Ok(result) };
        let session = self.node.session();
        loop {
            let encoded = encode(&value).map_err(merge_error)?;
            let condition = entry.map_or(Condition::Absent, |entry| Condition::OneOf(vec![entry.version]));
            let write = WriteKey { key: self.key.clone(), change: ValidatedChange::Put(encoded), condition };
            match write.run(session.clone()).await {
                Ok(_) => break,
                Err(ChangeError::PreconditionFailed { .. }) => {}
                Err(error) => return Err(error.into()),
            }
            entry = self.node.entry_view(&self.key).await?;
            let latest = parse_siblings(&key, entry.as_ref()).map_err(merge_error)?;
            // Merging a known value again would undo what `change` has removed.
            let is_new = |sibling: &RawValue| siblings.iter().all(|known| known.get() != sibling.get());
            for sibling in latest.iter().filter(|sibling| is_new(sibling)) {
                merge_for_update(&mut value, sibling, self.unknown_fields).map_err(merge_error)?;
            }
            siblings = latest;
        }
        // The next updates can share this commit.
        drop(turn);
        save(&session).await?;
        Ok(result)
    }

    /// Loads the merged value, and keeps it up to date.
    ///
    /// If a later value is not a `T`, or the merge function panics, the watch keeps the last good value and reports an
    /// [error](Watched::error).
    ///
    /// # Errors
    /// Fails like [`get`](Self::get).
    pub async fn watch(&self) -> Result<Watched<T>, ValueError>
    where
        T: Send + Sync + 'static,
    {
        follow_key(self.node.clone(), Key::new(&self.key)?, merge_entry, None).await
    }

    /// Lets updates drop the stored fields that `T` lacks. Use this after removing or renaming a field.
    #[must_use]
    pub fn discard_unknown_fields(mut self) -> Self {
        self.unknown_fields = UnknownFields::Discard;
        self
    }
}

impl<T> Clone for Shared<T> {
    fn clone(&self) -> Self {
        Self { node: self.node.clone(), key: self.key.clone(), ..*self }
    }
}

impl<T> fmt::Debug for Shared<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Shared").field("key", &self.key).finish_non_exhaustive()
    }
}

fn merge_entry<T: Merge>(key: &Key, entry: Option<&Entry>) -> Result<T, ValueError> {
    let merge_error = |cause| ValueError::Merge { key: key.clone(), cause };
    let siblings = parse_siblings(key, entry).map_err(merge_error)?;
    merge_all(&siblings).map_err(merge_error)
}

/// Returns the concurrent values of a multi-value register.
fn parse_siblings(key: &Key, entry: Option<&Entry>) -> Result<Vec<Box<RawValue>>, MergeError> {
    let Some(entry) = entry else { return Ok(Vec::new()) };
    if entry.kind != Kind::MultiValue {
        return Err(WriteError::WrongKind { key: key.clone(), existing: entry.kind }.into());
    }
    Ok(serde_json::from_str(entry.value.0.get()).expect("the entry of a multi-value register is a list"))
}
