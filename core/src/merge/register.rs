//! Reads and updates a [`Merge`] value on an engine.

use super::error::MergeError;
use super::function::Merge;
use super::siblings::{UnknownFields, apply_update, encode, merge_all};
use crate::engine::Engine;
use crate::store::{Key, Kind, Store, WriteError};
use crate::time::Instant;
use alloc::boxed::Box;
use alloc::vec::Vec;
use core::marker::PhantomData;
use serde_json::value::RawValue;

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
        merge_all(&self.stored_values(store)?)
    }

    /// Applies `change` to the merged value, and replaces the stored values with the outcome. Returns the result of `change`.
    ///
    /// If `change` leaves the value as it was, nothing is written, unless the key is absent or a stored field is discarded.
    ///
    /// # Errors
    /// Fails like [`get`](Self::get), if a stored value has a field that `T` lacks, or if the outcome exceeds 64 KiB.
    pub fn update<R>(
        &self,
        engine: &mut Engine<Store>,
        change: impl FnOnce(&mut T) -> R,
        now: Instant,
    ) -> Result<R, MergeError> {
        let stored = self.stored_values(engine.state())?;
        let (result, changed) = apply_update(&stored, self.unknown_fields, change)?;
        if let Some(value) = changed {
            engine.set_multi_value(&self.key, encode(&value)?, None, now)?;
        }
        Ok(result)
    }

    fn stored_values(&self, store: &Store) -> Result<Vec<Box<RawValue>>, MergeError> {
        let mut kinds = store.get(&self.key).map(|reading| reading.kind());
        if let Some(existing) = kinds.find(|kind| *kind != Kind::MultiValue) {
            return Err(WriteError::WrongKind { key: self.key.clone(), existing }.into());
        }
        Ok(store.values(&self.key).iter().map(|value| value.to_raw()).collect())
    }
}
