//! Decides whether an update has changed a value, although its type need not implement `PartialEq`.
//!
//! Comparing the JSON is not enough, because a hash set can reorder its elements even when it refuses a duplicate. The order of a
//! list or of an ordered map, however, is data. To distinguish them, the new text is decoded and encoded again. A list keeps its
//! order, and a hash set usually does not.

use super::function::Merge;
use crate::store::{JsonForm, fields_as_written, to_compact_json};
use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;
use serde_json::value::{RawValue, to_raw_value};

/// Number of times that a value is decoded. A set of two elements keeps its order in half of them. If a set keeps it in all, the
/// result is one needless write.
const ATTEMPTS: usize = 20;

/// Returns `true` if two encodings of a `T` differ at most in an order that the type does not keep.
pub(super) fn is_unchanged<T: Merge>(before: &RawValue, after: &RawValue) -> bool {
    if before.get() == after.get() {
        return true;
    }
    if to_compact_json(before, JsonForm::Unordered) != to_compact_json(after, JsonForm::Unordered) {
        return false;
    }
    (0..ATTEMPTS).any(|_| {
        let recoded = serde_json::from_str::<T>(after.get()).and_then(|value| to_raw_value(&value));
        recoded.is_ok_and(|recoded| is_new_order_lost(before, after, &recoded))
    })
}

/// Returns `true` if every array or object that `after` has reordered is in yet another order in `recoded`.
fn is_new_order_lost(before: &RawValue, after: &RawValue, recoded: &RawValue) -> bool {
    if before.get() == after.get() {
        return true;
    }
    let [before, after, recoded] = [before, after, recoded].map(Children::of);
    if before.order != after.order && recoded.order == after.order {
        return false;
    }
    after.by_name.iter().all(|(name, child)| match (before.by_name.get(name), recoded.by_name.get(name)) {
        (Some(before), Some(recoded)) => is_new_order_lost(before, child, recoded),
        _ => false,
    })
}

/// The fields of an object, or the elements of an array.
#[derive(Default)]
struct Children<'a> {
    /// An element is named by its content, and by the number of earlier elements with that content.
    by_name: BTreeMap<(String, usize), &'a RawValue>,
    /// The name of each field of an object, or the content of each element of an array.
    order: Vec<String>,
}

impl<'a> Children<'a> {
    fn of(value: &'a RawValue) -> Self {
        let mut children = Self::default();
        for (name, field) in fields_as_written(value) {
            children.order.push(name.clone());
            children.by_name.insert((name, 0), field);
        }
        let elements: Vec<&RawValue> = serde_json::from_str(value.get()).unwrap_or_default();
        let mut counts: BTreeMap<String, usize> = BTreeMap::new();
        for element in elements {
            let content = to_compact_json(element, JsonForm::Unordered);
            let count = counts.entry(content.clone()).or_default();
            children.by_name.insert((content.clone(), *count), element);
            children.order.push(content);
            *count += 1;
        }
        children
    }
}
