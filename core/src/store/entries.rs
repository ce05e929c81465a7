//! The table of entries, indexed by entry key and by write ID.
//!
//! This layout determines the memory that a key needs. Entries are packed into numbered slots without gaps, and
//! the two indexes refer to them by slot number. Each entry key is therefore stored once, and an index's spare
//! capacity costs a few bytes per entry. Slot numbers are not visible outside this module.

use super::entry_key::EntryKey;
use super::small_str::SmallStr;
use super::sorted_list::{Item, Order, Position, SortedList};
use super::write::{Dot, Siblings, Write};
use crate::time::Instant;
use alloc::vec::Vec;
use core::cmp::Ordering;
use core::mem;
use core::ops::{Index, IndexMut, RangeInclusive};

/// Number of slots in a block, chosen to fill an allocation of 16 KiB.
const BLOCK_SLOTS: usize = 16 * 1024 / size_of::<Slot>();

/// The live writes of a store, grouped by entry key. No entry is empty.
#[derive(Debug, Clone, Default)]
pub(super) struct Entries {
    slots: Slots,
    /// The slot numbers, ordered by entry key.
    by_key: SortedList<SmallStr, KeyIndexItem>,
    /// The ID and slot number of each write, ordered by ID. Anti-entropy repair uses this index to find the
    /// writes that a peer is missing without scanning all entries.
    by_dot: SortedList<Dot, (Dot, u32)>,
}

#[derive(Debug, Clone)]
struct Slot {
    entry_key: EntryKey,
    writes: Siblings,
}

/// An item of the index by entry key.
#[derive(Debug, Clone, Copy)]
struct KeyIndexItem {
    /// The slot number, and [`Self::ONLY_TOMBSTONES`].
    slot_and_flag: u32,
    /// The abbreviated entry key, which decides most comparisons without reading the slot.
    abbreviated_key: u32,
}

impl KeyIndexItem {
    /// The bit that marks an entry that reads can skip.
    const ONLY_TOMBSTONES: u32 = 1 << 31;

    fn slot(self) -> u32 {
        self.slot_and_flag & !Self::ONLY_TOMBSTONES
    }

    fn point_to(&mut self, slot: u32, writes: &[Write]) {
        self.slot_and_flag = if is_live(writes) { slot } else { slot | Self::ONLY_TOMBSTONES };
    }
}

impl Item for KeyIndexItem {
    fn is_live(self) -> bool {
        self.slot_and_flag & Self::ONLY_TOMBSTONES == 0
    }
}

impl Item for (Dot, u32) {}

/// Returns `true` if an entry has a write that is not a tombstone.
fn is_live(writes: &[Write]) -> bool {
    writes.iter().any(|write| !write.content.is_delete())
}

impl Order<SmallStr, KeyIndexItem> for Slots {
    fn key_of(&self, item: KeyIndexItem) -> SmallStr {
        self[item.slot()].entry_key.as_small_str().clone()
    }

    fn compare_to(&self, key: &SmallStr, bound: Option<&SmallStr>) -> impl Fn(KeyIndexItem) -> Ordering {
        let abbreviation = key.abbreviated_sort_key(bound);
        move |item| {
            item.abbreviated_key
                .cmp(&abbreviation)
                .then_with(|| self[item.slot()].entry_key.as_small_str().cmp(key))
        }
    }

    fn rebase(&self, item: &mut KeyIndexItem, bound: Option<&SmallStr>) {
        item.abbreviated_key = self[item.slot()].entry_key.as_small_str().abbreviated_sort_key(bound);
    }
}

/// The order of the index by write ID.
struct ByDot;

impl Order<Dot, (Dot, u32)> for ByDot {
    fn key_of(&self, (dot, _): (Dot, u32)) -> Dot {
        dot
    }

    fn compare_to(&self, key: &Dot, _bound: Option<&Dot>) -> impl Fn((Dot, u32)) -> Ordering {
        move |(dot, _)| dot.cmp(key)
    }
}

impl Entries {
    /// Returns the number of entries.
    pub(super) fn len(&self) -> usize {
        self.by_key.len()
    }

    /// Returns the number of writes in all entries.
    pub(super) fn write_count(&self) -> usize {
        self.by_dot.len()
    }

    /// Returns the writes stored under `entry_key`, or an empty slice if there is no such entry.
    pub(super) fn get(&self, entry_key: &EntryKey) -> &[Write] {
        self.search_key(entry_key.as_small_str())
            .map_or(&[], |position| &self.slots[self.by_key[position].slot()].writes)
    }

    /// Returns an iterator over all entries, in key order.
    pub(super) fn iter(&self) -> impl Iterator<Item = (&EntryKey, &[Write])> {
        self.iter_from("")
    }

    /// Returns an iterator over the entries whose keys are greater than or equal to `start`, in key order.
    pub(super) fn iter_from(&self, start: &str) -> impl Iterator<Item = (&EntryKey, &[Write])> + use<'_> {
        let (Ok(position) | Err(position)) = self.search_key(&SmallStr::new(start));
        self.by_key
            .iter_from(position)
            .map(|item| &self.slots[item.slot()])
            .map(|slot| (&slot.entry_key, &*slot.writes))
    }

    /// Like [`iter_from`](Self::iter_from), but skips the entries that have only tombstones, almost without cost.
    pub(super) fn iter_live_from(
        &self,
        start: &str,
    ) -> impl Iterator<Item = (&EntryKey, &[Write])> + use<'_> {
        let (Ok(position) | Err(position)) = self.search_key(&SmallStr::new(start));
        let slots = self.by_key.iter_live_from(position).map(|item| &self.slots[item.slot()]);
        slots.map(|slot| (&slot.entry_key, &*slot.writes))
    }

    /// Returns the entry key of the write `dot`, or `None` if the write is not stored.
    pub(super) fn entry_key_of(&self, dot: Dot) -> Option<&EntryKey> {
        self.slot_of(dot).map(|slot| &self.slots[slot].entry_key)
    }

    /// Returns the ID and entry key of each stored write in `dots`, ordered by ID.
    pub(super) fn entry_keys_of(&self, dots: RangeInclusive<Dot>) -> impl Iterator<Item = (Dot, &EntryKey)> {
        let (Ok(position) | Err(position)) = self.search_dot(*dots.start());
        let within = self.by_dot.iter_from(position).take_while(move |(dot, _)| dot <= dots.end());
        within.map(|(dot, slot)| (dot, &self.slots[slot].entry_key))
    }

    /// Sets the expiry time of the write `dot`. Returns the previous time, or `None` if the write is not stored.
    pub(super) fn set_expiry(&mut self, dot: Dot, ends: Instant) -> Option<Instant> {
        let slot = self.slot_of(dot)?;
        self.slots[slot].writes.find_mut(dot).map(|write| mem::replace(&mut write.expires_at, ends))
    }

    /// Removes the writes whose IDs are in `gone` from the entry at `entry_key`, and adds the writes in `more`.
    /// Creates or removes the entry as needed.
    ///
    /// Returns the removed writes, and the results of `summarize` for the entry before and after the change.
    pub(super) fn replace_writes<T>(
        &mut self,
        entry_key: &EntryKey,
        gone: &[Dot],
        more: Vec<Write>,
        summarize: impl Fn(&[Write]) -> T,
    ) -> (Vec<Write>, T, T) {
        let item = match self.search_key(entry_key.as_small_str()) {
            Ok(position) => self.by_key[position],
            Err(position) => {
                let slot = i32::try_from(self.len()).expect("a store has fewer than 2^31 entries");
                let mut item = KeyIndexItem { slot_and_flag: 0, abbreviated_key: 0 };
                item.point_to(slot.cast_unsigned(), &more);
                self.slots.push(Slot { entry_key: entry_key.clone(), writes: Siblings::default() });
                self.by_key.insert(position, item, &self.slots);
                item
            }
        };
        let slot = item.slot();
        more.iter().for_each(|write| index_dot(&mut self.by_dot, write.dot, slot));
        let writes = &mut self.slots[slot].writes;
        let before = summarize(writes);
        let removed = writes.replace(gone, more);
        let after = summarize(writes);
        if writes.is_empty() {
            self.remove_slot(slot);
        } else if is_live(writes) != item.is_live() {
            self.by_key.update(self.key_position(slot), |item| item.point_to(slot, &self.slots[slot].writes));
        }
        for write in &removed {
            if let Ok(position) = self.search_dot(write.dot) {
                self.by_dot.remove(position, &ByDot);
            }
        }
        (removed, before, after)
    }

    /// Removes an empty entry, and moves the last entry into its slot.
    fn remove_slot(&mut self, slot: u32) {
        let last = (self.len() - 1) as u32;
        self.by_key.remove(self.key_position(slot), &self.slots);
        if slot != last {
            let position = self.key_position(last);
            self.by_key.update(position, |item| item.point_to(slot, &self.slots[last].writes));
            self.slots[last].writes.iter().for_each(|write| index_dot(&mut self.by_dot, write.dot, slot));
        }
        let moved = self.slots.pop();
        if slot != last {
            self.slots[slot] = moved;
        }
    }

    fn key_position(&self, slot: u32) -> Position {
        self.search_key(self.slots[slot].entry_key.as_small_str()).expect("every slot is indexed")
    }

    fn search_key(&self, key: &SmallStr) -> Result<Position, Position> {
        self.by_key.search(key, &self.slots)
    }

    fn search_dot(&self, dot: Dot) -> Result<Position, Position> {
        self.by_dot.search(&dot, &ByDot)
    }

    fn slot_of(&self, dot: Dot) -> Option<u32> {
        self.search_dot(dot).ok().map(|position| self.by_dot[position].1)
    }
}

/// Records that the write `dot` is stored in `slot`.
fn index_dot(by_dot: &mut SortedList<Dot, (Dot, u32)>, dot: Dot, slot: u32) {
    match by_dot.search(&dot, &ByDot) {
        Ok(position) => by_dot.update(position, |item| item.1 = slot),
        Err(position) => by_dot.insert(position, (dot, slot), &ByDot),
    }
}

/// A vector of slots that grows and shrinks by one block at a time. A single `Vec` would copy all slots when it
/// grows, and could leave half of its capacity unused.
#[derive(Debug, Clone, Default)]
struct Slots {
    /// All blocks except the last are full, and no block is empty.
    blocks: Vec<Vec<Slot>>,
}

impl Slots {
    fn push(&mut self, slot: Slot) {
        match self.blocks.last_mut() {
            Some(block) if block.len() < BLOCK_SLOTS => block.push(slot),
            last => {
                // The first block grows on demand, because a simulation has thousands of small stores.
                let mut block = Vec::with_capacity(if last.is_some() { BLOCK_SLOTS } else { 1 });
                block.push(slot);
                self.blocks.push(block);
            }
        }
    }

    fn pop(&mut self) -> Slot {
        let slot = self.blocks.last_mut().and_then(Vec::pop).expect("there is a slot to remove");
        self.blocks.pop_if(|block| block.is_empty());
        slot
    }
}

impl Index<u32> for Slots {
    type Output = Slot;

    fn index(&self, slot: u32) -> &Slot {
        &self.blocks[slot as usize / BLOCK_SLOTS][slot as usize % BLOCK_SLOTS]
    }
}

impl IndexMut<u32> for Slots {
    fn index_mut(&mut self, slot: u32) -> &mut Slot {
        &mut self.blocks[slot as usize / BLOCK_SLOTS][slot as usize % BLOCK_SLOTS]
    }
}
