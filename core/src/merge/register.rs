//! Reads and updates a [`Merge`] value on an engine.

use super::error::MergeError;
use super::function::Merge;
use super::siblings::{UnknownFields, encode, merge_into};
use crate::engine::Engine;
use crate::store::{Key, Kind, Store, WriteError};
use crate::time::Instant;
use core::marker::PhantomData;

/// A key whose value is a `T`.
///
/// The engine reports each change of the key as an [`Event::Changed`](crate::Event::Changed).
///
/// ```
/// use rumormill_core::merge::MergeRegister;
/// use rumormill_core::store::{Key, Store};
/// use rumormill_core::{Engine, EngineConfig, Generation, Instant, NodeId};
/// use std::collections::BTreeSet;
///
/// let now = Instant::from_micros(1_000_000);
/// let id = NodeId::new("alpha")?;
/// let mut engine = Engine::new(EngineConfig::new("demo", id.clone()), Store::new(id, Generation(1)), 42, now)?;
///
/// let blocked = MergeRegister::<BTreeSet<u32>>::new(Key::new("blocked")?);
/// blocked.update(&mut engine, |users| users.insert(17), now)?;
/// assert!(blocked.get(engine.state())?.contains(&17));
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Debug, Clone)]
pub struct MergeRegister<T> {
    key: Key,
    unknown_fields: UnknownFields,
    value_type: PhantomData<fn() -> T>,
}

impl<T: Merge> MergeRegister<T> {
    /// Returns the register at `key`.
    pub fn new(key: Key) -> Self {
        Self { key, unknown_fields: UnknownFields::Refuse, value_type: PhantomData }
    }

    /// Lets updates drop the stored fields that `T` lacks. Use this after removing or renaming a field.
    #[must_use]
    pub fn discard_unknown_fields(mut self) -> Self {
        self.unknown_fields = UnknownFields::Discard;
        self
    }

    /// Returns the merge of the key's concurrent values, or the default if it has none.
    ///
    /// # Errors
    /// Fails if a value cannot be decoded, or if the key contains another kind of value.
    pub fn get(&self, store: &Store) -> Result<T, MergeError> {
        self.merge_values(store, UnknownFields::Discard)
    }

    /// Applies `change` to the merged value, and replaces the stored values with the outcome. Returns the result of `change`.
    ///
    /// # Errors
    /// Fails like [`get`](Self::get), if a stored value has a field that `T` lacks, or if the outcome exceeds 64 KiB.
    pub fn update<R>(
        &self,
        engine: &mut Engine<Store>,
        change: impl FnOnce(&mut T) -> R,
        now: Instant,
    ) -> Result<R, MergeError> {
        let mut value = self.merge_values(engine.state(), self.unknown_fields)?;
        let result = change(&mut value);
        let encoded = encode(&value)?;
        if engine.state().values(&self.key) != [&encoded] {
            engine.put(&self.key, encoded, None, now)?;
        }
        Ok(result)
    }

    fn merge_values(&self, store: &Store, unknown_fields: UnknownFields) -> Result<T, MergeError> {
        let mut kinds = store.get(&self.key).map(|reading| reading.kind());
        if let Some(existing) = kinds.find(|kind| *kind != Kind::MultiValue) {
            return Err(WriteError::WrongKind { key: self.key.clone(), existing }.into());
        }
        let mut merged = T::default();
        for value in store.values(&self.key) {
            merge_into(&mut merged, &value.to_raw(), unknown_fields)?;
        }
        Ok(merged)
    }
}
