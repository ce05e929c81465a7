//! An estimate of the store's heap memory, and early tombstone collection under a memory limit.
//!
//! The estimate is updated on every change, so reading it takes constant time. It models a 64-bit target and
//! an allocator with size classes, and is the same on all platforms. It assumes that the indexes are about two
//! thirds full, which is the case when keys are inserted in random order. Caches whose size is bounded by
//! [`Limits`](super::Limits) are not included.
//!
//! A tombstone takes about as much memory as a small value, so deleting small values frees nothing at first.
//! However, deletes still replicate without tombstones, only less efficiently, so tombstones can be collected
//! at any time. They are therefore counted separately, and the oldest are collected when the values need the
//! space.

use super::Store;
use super::entry_key::EntryKey;
use super::small_str::INLINE_BYTES_MAX;
use super::value::Value;
use super::write::{Content, Dot, Write};
use crate::state::key::{Key, Kind};
use alloc::string::ToString;

/// Bytes per write in `Store::entries`: a slot (72), the index by entry key (12), the index by write ID (16) and
/// the unused ends of the allocator's pages (4).
const WRITE_BYTES: usize = 104;

/// Bytes per entry of an index that is ordered by expiry time.
const EXPIRY_BYTES: usize = 40;

/// Bytes per set or counter in `Store::set_and_counter_totals`, without its name.
const GROUP_BYTES: usize = 112;

/// Estimated bytes per known writer ID in the causal context.
const WRITER_BYTES: usize = 256;

/// Tombstones may always use `1 / TOMBSTONE_DIVISOR` of the memory limit, so that even a full store keeps its
/// most recent tombstones.
const TOMBSTONE_DIVISOR: usize = 16;

/// Running totals of the store's estimated memory use, and the memory limit, in bytes.
#[derive(Debug, Clone, Default)]
pub(super) struct MemoryUsage {
    live_bytes: usize,
    tombstone_bytes: usize,
    bytes_max: Option<usize>,
}

impl MemoryUsage {
    pub(super) fn inherit_limit(&mut self, other: &Self) {
        self.bytes_max = other.bytes_max;
    }

    pub(super) fn add(&mut self, entry_key: &EntryKey, write: &Write) {
        *self.byte_total_for(write) += estimated_write_size(entry_key, write);
    }

    pub(super) fn remove(&mut self, entry_key: &EntryKey, write: &Write) {
        *self.byte_total_for(write) -= estimated_write_size(entry_key, write);
    }

    pub(super) fn add_set_or_counter(&mut self, name: &str) {
        self.live_bytes += GROUP_BYTES + arc_bytes(name.len());
    }

    pub(super) fn remove_set_or_counter(&mut self, name: &str) {
        self.live_bytes -= GROUP_BYTES + arc_bytes(name.len());
    }

    /// Returns the running total that accounts for `write`. A counter tombstone ([`Content::Taken`]) cannot
    /// be collected early, so it is counted with the values.
    fn byte_total_for(&mut self, write: &Write) -> &mut usize {
        if matches!(write.content, Content::Deleted) {
            &mut self.tombstone_bytes
        } else {
            &mut self.live_bytes
        }
    }
}

fn estimated_write_size(entry_key: &EntryKey, write: &Write) -> usize {
    let content = match &write.content {
        Content::Value(value) => arc_bytes(value.len()),
        Content::Taken(taken) => arc_bytes(size_of_val(&**taken)),
        Content::Deleted | Content::Element | Content::Total { .. } => 0,
    };
    let key = entry_key.as_bytes().len();
    WRITE_BYTES + if key > INLINE_BYTES_MAX { arc_bytes(key) } else { 0 } + content
}

/// Returns the size of the allocation for an `Arc` of `len` bytes: two reference counts and the data, rounded up to
/// one of four size classes per power of two.
fn arc_bytes(len: usize) -> usize {
    let size = len + 16;
    size.next_multiple_of((size.next_power_of_two() / 8).max(16))
}

impl Store {
    /// Returns the estimated heap memory of the stored keys, values and indexes, in bytes. Takes constant time.
    ///
    /// Tombstones that can be collected early are counted by [`tombstone_memory`](Self::tombstone_memory) instead.
    pub fn memory(&self) -> usize {
        let expiring = self.expiring_values.len() + self.counter_tombstones.len();
        self.memory.live_bytes + expiring * EXPIRY_BYTES + self.context.writer_count() as usize * WRITER_BYTES
    }

    /// Returns the estimated heap memory of the tombstones that can be collected early, in bytes.
    pub fn tombstone_memory(&self) -> usize {
        // An estimated tombstone is in two indexes, and the items of the second contain an entry key.
        let estimated_bytes = self.estimates.tombstones.len() * 3 * EXPIRY_BYTES;
        self.memory.tombstone_bytes + self.tombstones.len() * EXPIRY_BYTES + estimated_bytes
    }

    /// Makes the store collect its oldest tombstones early when they do not fit into `bytes` together with
    /// [`memory`](Self::memory). Tombstones may always use a sixteenth of `bytes`.
    ///
    /// The store never rejects a write because of this limit; that is up to the caller.
    pub fn collect_tombstones_above(&mut self, bytes: usize) {
        self.memory.bytes_max = Some(bytes);
    }

    /// Returns `true` if the set under `key` contains `element`.
    pub fn contains(&self, key: &Key, element: &Value) -> bool {
        self.is_live_set_element(&EntryKey::of_element(key, element))
    }

    /// Returns `true` if the counter under `key` already has a subtotal for this store's writer ID. An
    /// increment then overwrites that subtotal and needs no additional memory.
    pub fn has_counter_share(&self, key: &Key) -> bool {
        let entry_key = EntryKey::new(key, Kind::Counter, &self.writer().to_string());
        self.entry(&entry_key).iter().any(|write| matches!(write.content, Content::Total { .. }))
    }

    /// Returns the oldest tombstone if the tombstones use more memory than the limit leaves for them.
    pub(super) fn tombstone_over_memory_limit(&self) -> Option<Dot> {
        let max = self.memory.bytes_max?;
        let allowed = max.saturating_sub(self.memory()).max(max / TOMBSTONE_DIVISOR);
        if self.tombstone_memory() <= allowed {
            return None;
        }
        self.tombstones.first().or(self.estimates.tombstones.first()).map(|(_, dot)| *dot)
    }

    /// Purges the oldest tombstones while tombstones use more memory than allowed, up to
    /// `Limits::ended_at_once` per call.
    pub(super) fn collect_excess_tombstones(&mut self) {
        for _ in 0..self.limits.ended_at_once {
            let Some(dot) = self.tombstone_over_memory_limit() else { break };
            self.purge_tombstone(dot);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::id::{Generation, NodeId};
    use crate::state::State;
    use crate::time::{Duration, Instant};
    use alloc::format;
    use alloc::vec::Vec;

    const NOW: Instant = Instant::from_micros(1_000_000);

    fn store(name: &str) -> Store {
        Store::new(NodeId::new(name).expect("a valid name"), Generation(1))
    }

    fn key(number: usize) -> Key {
        Key::new(&format!("job-{number:07}")).expect("a valid key")
    }

    fn value() -> Value {
        Value::text("").expect("a valid value")
    }

    fn expire(store: &mut Store, now: Instant) {
        while store.deadline().is_some_and(|deadline| deadline <= now) {
            store.expire(now);
        }
    }

    #[test]
    fn estimate_counts_every_kind_and_returns_to_its_initial_value() {
        let mut store = store("a");
        let empty = store.memory();
        let writes: [fn(&mut Store); 6] = [
            |store| drop(store.set(&key(0), value(), None, NOW)),
            |store| drop(store.set(&key(1), value(), Some(Duration::from_secs(1)), NOW)),
            |store| drop(store.set_concurrent_values(&key(2), Vec::from([value(), value()]), NOW)),
            |store| drop(store.increment(&key(3), 1, None, NOW)),
            |store| drop(store.add(&key(4), &value(), None, NOW)),
            |store| drop(store.add(&key(4), &Value::text("other").expect("a valid value"), None, NOW)),
        ];
        for (write, expected) in writes.into_iter().zip([136, 176, 272, 248, 248, 104]) {
            let before = store.memory();
            write(&mut store);
            assert_eq!(store.memory() - before, expected);
            write(&mut store);
            assert_eq!(store.memory() - before, expected, "repeating a write needs no memory");
        }
        (0..5).for_each(|number| drop(store.delete(&key(number), NOW)));
        assert_eq!((store.memory(), store.tombstone_memory()), (empty, 6 * 144));
        let due = NOW + store.limits.deletes_us;
        expire(&mut store, due);
        assert_eq!((store.memory(), store.tombstone_memory()), (empty, 0));
    }

    #[test]
    fn overwrite_does_not_allocate_the_key_twice() {
        let mut store = store("a");
        let key = Key::new(&"k".repeat(INLINE_BYTES_MAX)).expect("a valid key");
        (0..2).for_each(|_| drop(store.set(&key, value(), None, NOW)));
        let indexed = store.place(store.writer(), 2);
        let stored = store.entries.iter().next();
        assert!(core::ptr::eq(indexed.expect("indexed").as_str(), stored.expect("stored").0.as_str()));
    }

    #[test]
    fn tombstones_give_way_to_values_and_deletes_still_replicate() {
        fn repair(to: &mut Store, from: &mut Store) {
            loop {
                let request = to.digest(Some(&from.digest(None)));
                let batch = from.delta(&request, NOW).expect("a response").delta;
                if to.merge(batch, None, NOW).expect("a valid delta").more.is_none() {
                    return;
                }
            }
        }
        let mut full = store("a");
        let mut peer = store("b");
        (0..1_000).for_each(|number| drop(full.set(&key(number), value(), None, NOW)));
        repair(&mut peer, &mut full);
        let max = full.memory();
        full.collect_tombstones_above(max);
        for number in 0..500 {
            full.delete(&key(number), NOW);
            full.set(&key(1_000 + number), value(), None, NOW).expect("a register");
            expire(&mut full, NOW);
        }
        assert_eq!((full.memory(), full.tombstone_count()), (max, max / TOMBSTONE_DIVISOR / 144));
        repair(&mut peer, &mut full);
        assert_eq!((peer.len(), peer.register(&key(0)), peer.version()), (1_000, None, full.version()));
    }
}
