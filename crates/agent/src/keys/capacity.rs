//! The limits on the size of a node's store, and the warnings as the store approaches them.
//!
//! `store_bytes_max` limits the total size of keys and values, and `store_memory_max` limits the store's estimated
//! memory. Both apply only to client writes that grow the store. Replicated writes are always accepted, because
//! replicas could not converge otherwise.

use crate::LOG_TARGET;
use rumormill_api::{CapacityLevel, CapacityView};
use rumormill_core::{NodeId, Store};
use tracing::{info, warn};

/// Usage from which the store is reported as nearly full.
const WARN_RATIO: f64 = 0.8;

/// Usage below which a warning is cleared in the log. The gap to [`WARN_RATIO`] prevents repeated warnings.
const CLEAR_RATIO: f64 = 0.75;

/// Memory that a node needs regardless of its data: code, connections and caches of bounded size.
const PROCESS_BYTES: u64 = 32 << 20;

/// Returns the default of `store_memory_max` for a process with this memory limit.
///
/// Half of the available memory is left for what grows with the store but is not part of the estimate: changes that
/// are queued for the disk or for a slow watcher, large responses, fragmentation, and writes that other nodes accepted.
pub fn default_memory_max(process_limit: u64) -> u64 {
    (process_limit.saturating_sub(PROCESS_BYTES) / 2).max(process_limit / 8)
}

/// The effect of a write on the size of the store.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Growth {
    /// The write removes data, or replaces it with data of at most the same size.
    None,
    /// The write is this node's first increment of an existing counter, which adds one small entry.
    CounterShare,
    /// The write adds a key or a set element, or makes a value larger.
    Data,
}

/// The limit that rejected a write. All sizes are in bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ExceededLimit {
    Bytes { bytes: usize },
    Memory { memory: u64, limit: u64 },
}

/// The limits of one store.
#[derive(Debug)]
pub struct StoreCapacity {
    bytes_max: u64,
    pub memory_max: Option<u64>,
    /// The highest level that has been logged since usage was last below [`CLEAR_RATIO`].
    logged_level: CapacityLevel,
    /// Number of writes rejected since the node started.
    pub rejected_writes: u64,
}

impl StoreCapacity {
    /// Sets up the limits for `store`. A `memory_max` of `None` or 0 disables that limit.
    pub(crate) fn new(bytes_max: u64, memory_max: Option<u64>, store: &mut Store) -> Self {
        let memory_max = memory_max.filter(|max| *max > 0);
        if let Some(max) = memory_max {
            store.collect_tombstones_above(usize::try_from(max).unwrap_or(usize::MAX));
        }
        Self { bytes_max, memory_max, logged_level: CapacityLevel::Ok, rejected_writes: 0 }
    }

    /// Decides whether a client write is accepted. `growth` is called only if the store has reached a limit.
    pub(crate) fn admit_write(
        &mut self,
        store: &Store,
        growth: impl FnOnce() -> Growth,
    ) -> Result<(), ExceededLimit> {
        let bytes = store.bytes();
        let memory = store.memory() as u64;
        let over_memory = |limit| ExceededLimit::Memory { memory, limit };
        let exceeded = match self.memory_max {
            _ if bytes as u64 >= self.bytes_max => ExceededLimit::Bytes { bytes },
            Some(limit) if memory >= limit => over_memory(limit),
            _ => return Ok(()),
        };
        let exceeded = match (growth(), self.memory_max) {
            (Growth::Data, _) => exceeded,
            // Every node, and every restart of a node, can add a share to every counter. Without a ceiling, a store
            // of counters could grow to a multiple of the limit.
            (Growth::CounterShare, Some(limit)) if memory >= limit.saturating_add(limit / 4) => {
                over_memory(limit)
            }
            (Growth::CounterShare | Growth::None, _) => return Ok(()),
        };
        self.rejected_writes += 1;
        Err(exceeded)
    }

    /// Returns the number of bytes by which the store can grow until it reaches a limit.
    pub(crate) fn free_bytes(&self, store: &Store) -> u64 {
        let free_memory = self.memory_max.map_or(u64::MAX, |max| max.saturating_sub(store.memory() as u64));
        free_memory.min(self.bytes_max.saturating_sub(store.bytes() as u64))
    }

    /// Returns the highest fraction used of any limit, and the name of that limit's setting.
    pub fn highest_usage_and_setting(&self, store: &Store) -> (f64, &'static str) {
        let ratio = |used: usize, max: u64| if max == 0 { 1.0 } else { used as f64 / max as f64 };
        let bytes = ratio(store.bytes(), self.bytes_max);
        match self.memory_max.map(|max| ratio(store.memory(), max)) {
            Some(memory) if memory > bytes => (memory, "store_memory_max"),
            _ => (bytes, "store_bytes_max"),
        }
    }

    pub fn view(&self, store: &Store) -> CapacityView {
        let (ratio, _) = self.highest_usage_and_setting(store);
        let mut view = CapacityView::default();
        view.level = level_for_ratio(ratio);
        view.used_percent = (ratio * 100.0) as u32;
        view.bytes_max = self.bytes_max;
        view.memory = store.memory() as u64;
        view.memory_max = self.memory_max;
        view
    }

    /// Logs when the store becomes nearly full or full, and when it has free capacity again.
    pub(crate) fn log_level_changes(&mut self, node: &NodeId, store: &Store) {
        let (ratio, limit) = self.highest_usage_and_setting(store);
        let level = level_for_ratio(ratio);
        let used_percent = (ratio * 100.0) as u32;
        if level > self.logged_level {
            let state = if level == CapacityLevel::Full {
                "full and rejects writes that would grow it"
            } else {
                "nearly full"
            };
            warn!(target: LOG_TARGET, %node, limit, used_percent, "the store is {state}; delete keys, or raise the limit on all nodes");
            self.logged_level = level;
        } else if ratio < CLEAR_RATIO && self.logged_level != CapacityLevel::Ok {
            info!(target: LOG_TARGET, %node, limit, used_percent, "the store has free capacity again");
            self.logged_level = CapacityLevel::Ok;
        }
    }
}

fn level_for_ratio(ratio: f64) -> CapacityLevel {
    match ratio {
        1.0.. => CapacityLevel::Full,
        WARN_RATIO.. => CapacityLevel::NearlyFull,
        _ => CapacityLevel::Ok,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rumormill_core::Generation;

    fn store() -> Store {
        Store::new(NodeId::new("a").expect("a valid name"), Generation(1))
    }

    #[test]
    fn default_memory_limit_leaves_headroom() {
        let mebibytes = [16, 64, 128, 1_024].map(|limit| default_memory_max(limit << 20) >> 20);
        assert_eq!(mebibytes, [2, 16, 48, 496]);
    }

    #[test]
    fn zero_disables_the_memory_limit() {
        let mut store = store();
        assert_eq!(StoreCapacity::new(1, Some(0), &mut store).admit_write(&store, || Growth::Data), Ok(()));
    }

    #[test]
    fn counter_shares_may_exceed_the_memory_limit_by_a_quarter() {
        let mut store = store();
        let memory = store.memory() as u64;
        let mut admitted = |limit| {
            let mut capacity = StoreCapacity::new(u64::MAX, Some(limit), &mut store);
            [Growth::Data, Growth::CounterShare, Growth::None]
                .map(|growth| capacity.admit_write(&store, || growth).is_ok())
        };
        assert_eq!(admitted(memory + 1), [true, true, true]);
        assert_eq!(admitted(memory), [false, true, true]);
        assert_eq!(admitted(memory * 3 / 4), [false, false, true]);
    }
}
