//! A table that numbers its entries consecutively, and finds one without a search.

use std::collections::VecDeque;

/// Entries by number, starting at 1. A removed entry occupies one pointer until all older ones have been removed too.
#[derive(Debug, Clone)]
pub(super) struct Numbered<T> {
    slots: VecDeque<Option<Box<T>>>,
    /// The number of the first slot.
    first_number: u64,
}

impl<T> Default for Numbered<T> {
    fn default() -> Self {
        Self { slots: VecDeque::new(), first_number: 1 }
    }
}

impl<T> Numbered<T> {
    /// Returns the number that the next entry will get.
    pub(super) fn next_number(&self) -> u64 {
        self.first_number + self.slots.len() as u64
    }

    /// Adds an entry, and returns its number.
    pub(super) fn push(&mut self, entry: T) -> u64 {
        let number = self.next_number();
        self.slots.push_back(Some(Box::new(entry)));
        number
    }

    pub(super) fn get(&self, number: u64) -> Option<&T> {
        self.slots.get(self.index_of(number)?)?.as_deref()
    }

    pub(super) fn get_mut(&mut self, number: u64) -> Option<&mut T> {
        let index = self.index_of(number)?;
        self.slots.get_mut(index)?.as_deref_mut()
    }

    pub(super) fn remove(&mut self, number: u64) -> Option<T> {
        let index = self.index_of(number)?;
        let entry = self.slots.get_mut(index)?.take()?;
        while self.slots.front().is_some_and(Option::is_none) {
            self.slots.pop_front();
            self.first_number += 1;
        }
        Some(*entry)
    }

    /// Returns the entries with their numbers, oldest first.
    pub(super) fn iter(&self) -> impl Iterator<Item = (u64, &T)> {
        let numbered = (self.first_number..).zip(&self.slots);
        numbered.filter_map(|(number, slot)| Some((number, slot.as_deref()?)))
    }

    pub(super) fn iter_mut(&mut self) -> impl Iterator<Item = (u64, &mut T)> {
        let numbered = (self.first_number..).zip(&mut self.slots);
        numbered.filter_map(|(number, slot)| Some((number, slot.as_deref_mut()?)))
    }

    pub(super) fn values(&self) -> impl Iterator<Item = &T> {
        self.iter().map(|(_, entry)| entry)
    }

    pub(super) fn values_mut(&mut self) -> impl Iterator<Item = &mut T> {
        self.iter_mut().map(|(_, entry)| entry)
    }

    fn index_of(&self, number: u64) -> Option<usize> {
        usize::try_from(number.checked_sub(self.first_number)?).ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_stay_valid_and_are_not_reused_after_removals() {
        let mut table = Numbered::default();
        assert_eq!(["a", "b", "c"].map(|entry| table.push(entry)), [1, 2, 3]);
        assert_eq!(table.remove(2), Some("b"));
        assert_eq!(table.remove(2), None);
        assert_eq!(table.remove(1), Some("a"));
        assert_eq!(table.slots.len(), 1, "the slots before the oldest entry are freed");
        assert_eq!(
            [0, 1, 3, 4, u64::MAX].map(|number| table.get(number)),
            [None, None, Some(&"c"), None, None]
        );
        assert_eq!(table.push("d"), 4);
        assert_eq!(table.iter().collect::<Vec<_>>(), [(3, &"c"), (4, &"d")]);
    }
}
