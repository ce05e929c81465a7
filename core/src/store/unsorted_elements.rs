//! An index of the set elements that are not in their canonical form.
//!
//! Before 0.6.0, a program that enabled the feature `preserve_order` of `serde_json` stored objects with unsorted fields. A removal
//! must find such an element too, and the index saves it from scanning the set.

use super::entry_key::Place;
use super::{Key, Kind, Value};
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use serde_json::value::RawValue;

#[derive(Debug, Clone, Default)]
pub(super) struct UnsortedElements {
    /// The number of stored writes of each such element, including tombstones.
    write_counts: BTreeMap<Place, u32>,
}

impl UnsortedElements {
    pub(super) fn on_write_added(&mut self, place: &Place) {
        if place.kind() == Kind::Set && place.element().as_ref().and_then(differing_canonical_form).is_some()
        {
            *self.write_counts.entry(place.clone()).or_default() += 1;
        }
    }

    pub(super) fn on_write_removed(&mut self, place: &Place) {
        let Some(count) = self.write_counts.get_mut(place) else { return };
        *count -= 1;
        if *count == 0 {
            self.write_counts.remove(place);
        }
    }

    /// Returns the entry keys of the elements that differ from `element` only in the order of their fields.
    pub(super) fn reorderings_of(&self, key: &Key, element: &Value) -> Vec<Place> {
        let own = Place::of_element(key, element);
        let mut places = Vec::new();
        for (place, _) in self.write_counts.range(Place::new(key, Kind::Set, "")..) {
            if place.key_and_kind_prefix() != own.key_and_kind_prefix() {
                break;
            }
            if *place != own && place.element().is_some_and(|stored| stored.is_equivalent(element)) {
                places.push(place.clone());
            }
        }
        if let Some(canonical) = differing_canonical_form(element) {
            places.push(Place::of_element(key, &canonical));
        }
        places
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
        let sorted_place = Place::of_element(&key, &sorted);
        let unsorted_place = Place::of_element(&key, &unsorted);

        let mut index = UnsortedElements::default();
        index.on_write_added(&sorted_place);
        assert!(index.write_counts.is_empty());
        assert_eq!(index.reorderings_of(&key, &unsorted), [sorted_place]);

        index.on_write_added(&Place::of_element(&other_key, &unsorted));
        index.on_write_added(&unsorted_place);
        index.on_write_added(&unsorted_place);
        index.on_write_removed(&unsorted_place);
        assert_eq!(index.reorderings_of(&key, &sorted), core::slice::from_ref(&unsorted_place));
        index.on_write_removed(&unsorted_place);
        assert_eq!(index.reorderings_of(&key, &sorted), []);
    }
}
