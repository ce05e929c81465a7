//! An index of the set elements that are not in their canonical form.
//!
//! Before 0.6.0, a program that enabled the feature `preserve_order` of `serde_json` stored objects with unsorted fields. A removal
//! must find such an element too, and the index saves it from scanning the set.

use super::entry_key::EntryKey;
use super::{Key, Kind, Value};
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use serde_json::value::RawValue;

#[derive(Debug, Clone, Default)]
pub(super) struct UnsortedElements {
    /// The number of stored writes of each such element, including tombstones.
    write_counts: BTreeMap<EntryKey, u32>,
}

impl UnsortedElements {
    pub(super) fn on_write_added(&mut self, entry_key: &EntryKey) {
        if entry_key.kind() == Kind::Set
            && entry_key.element().as_ref().and_then(differing_canonical_form).is_some()
        {
            *self.write_counts.entry(entry_key.clone()).or_default() += 1;
        }
    }

    pub(super) fn on_write_removed(&mut self, entry_key: &EntryKey) {
        let Some(count) = self.write_counts.get_mut(entry_key) else { return };
        *count -= 1;
        if *count == 0 {
            self.write_counts.remove(entry_key);
        }
    }

    /// Returns the entry keys of the elements that differ from `element` only in the order of their fields.
    pub(super) fn reorderings_of(&self, key: &Key, element: &Value) -> Vec<EntryKey> {
        let own = EntryKey::of_element(key, element);
        let mut entry_keys = Vec::new();
        for (entry_key, _) in self.write_counts.range(EntryKey::new(key, Kind::Set, "")..) {
            if entry_key.key_and_kind_prefix() != own.key_and_kind_prefix() {
                break;
            }
            if *entry_key != own && entry_key.element().is_some_and(|stored| stored.is_equivalent(element)) {
                entry_keys.push(entry_key.clone());
            }
        }
        if let Some(canonical) = differing_canonical_form(element) {
            entry_keys.push(EntryKey::of_element(key, &canonical));
        }
        entry_keys
    }
}

/// Returns the canonical form of an element that may have several fields, unless the element is in that form.
fn differing_canonical_form(element: &Value) -> Option<Value> {
    let Value::Json(text) = element else { return None };
    if !text.contains('{') || !text.contains(',') {
        return None;
    }
    let raw: &RawValue = serde_json::from_str(text).ok()?;
    let canonical = Value::raw(raw).ok()?;
    (canonical != *element).then_some(canonical)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn removal_examines_only_the_unsorted_elements_of_its_set() {
        let key = Key::new("set").expect("a valid key");
        let other_key = Key::new("set2").expect("a valid key");
        let sorted = Value::Json(r#"{"a":1,"b":2}"#.into());
        let unsorted = Value::Json(r#"{"b":2,"a":1}"#.into());
        let sorted_entry_key = EntryKey::of_element(&key, &sorted);
        let unsorted_entry_key = EntryKey::of_element(&key, &unsorted);

        let mut index = UnsortedElements::default();
        index.on_write_added(&sorted_entry_key);
        assert!(index.write_counts.is_empty());
        assert_eq!(index.reorderings_of(&key, &unsorted), [sorted_entry_key]);

        index.on_write_added(&EntryKey::of_element(&other_key, &unsorted));
        index.on_write_added(&unsorted_entry_key);
        index.on_write_added(&unsorted_entry_key);
        index.on_write_removed(&unsorted_entry_key);
        assert_eq!(index.reorderings_of(&key, &sorted), core::slice::from_ref(&unsorted_entry_key));
        index.on_write_removed(&unsorted_entry_key);
        assert_eq!(index.reorderings_of(&key, &sorted), []);
    }
}
