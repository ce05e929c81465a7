//! Checks S1 and S3 after each change of a leaf's store. It knows the order of the writes from what their nodes returned.

use super::support::{SECRET, json_text};
use rumormill_api::leaves::LeafGrant;
use rumormill_core::store::Key;
use rumormill_core::{Store, Writer};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Default)]
pub(crate) struct LeafObserver {
    /// The writes by their values, which are unique.
    writes: BTreeMap<String, ObservedWrite>,
    /// The latest value that each leaf has had for a key, and whether it still has that.
    latest: BTreeMap<(usize, Key), (String, bool)>,
    /// The value of each grant's register, by the grant's last service, which is unique.
    grants: BTreeMap<String, String>,
    latest_grants: BTreeMap<usize, String>,
    /// How often a leaf has returned to an earlier value, because the later one was lost.
    pub(crate) reversal_count: u64,
}

struct ObservedWrite {
    key: Key,
    writer: Writer,
    sequence: u32,
    predecessors: BTreeSet<String>,
    /// Whether a request has replaced or deleted the value, or it has a TTL.
    has_ended: bool,
    /// Whether a crash may have lost that request.
    may_have_lost_end: bool,
    is_lost: bool,
}

/// Returns the live values of a register, including those that have lost against a concurrent write.
pub(crate) fn live_values(key: &Key, store: &Store) -> Vec<String> {
    store.register_writes(key).0.iter().filter_map(|write| write.value.map(json_text)).collect()
}

impl LeafObserver {
    /// Records a request that has replaced the values `previous` in `store`.
    pub(crate) fn observe_write(&mut self, key: &Key, previous: &[String], store: &Store) {
        let mut predecessors = BTreeSet::new();
        for value in previous {
            let Some(write) = self.writes.get_mut(value) else { continue };
            write.has_ended = true;
            predecessors.insert(value.clone());
            predecessors.extend(write.predecessors.iter().cloned());
        }
        let (writes, _) = store.register_writes(key);
        let Some((write, value)) = writes.iter().find_map(|write| Some((write, write.value?))) else {
            return;
        };
        let observed = ObservedWrite {
            key: key.clone(),
            writer: write.writer.clone(),
            sequence: write.sequence,
            predecessors,
            has_ended: write.expires,
            may_have_lost_end: false,
            is_lost: false,
        };
        self.writes.insert(json_text(value), observed);
    }

    pub(crate) fn observe_grant(&mut self, service: &str, key: &Key, previous: &[String], store: &Store) {
        self.observe_write(key, previous, store);
        self.grants.extend(store.register(key).map(|value| (service.to_owned(), json_text(value))));
    }

    /// A restore writes a grant again, so its service no longer identifies one write.
    pub(crate) fn observe_restore(&mut self, grant: &LeafGrant) {
        self.grants.retain(|service, _| !grant.services.contains(service));
    }

    pub(crate) fn check_grant(&mut self, leaf: usize, grant: &LeafGrant) {
        let Some(value) = grant.services.last().and_then(|service| self.grants.get(service)) else {
            self.latest_grants.remove(&leaf);
            return;
        };
        if let Some(previous) = self.latest_grants.insert(leaf, value.clone()) {
            let write = &self.writes[&previous];
            assert!(
                !write.predecessors.contains(value) || write.is_lost,
                "S3: n{leaf} has returned to {grant:?}"
            );
        }
    }

    /// Records the losses of a crash. `stores` are those of all members, in memory or on disk.
    pub(crate) fn observe_crash(&mut self, stores: &[Store]) {
        for (value, write) in &mut self.writes {
            let has_seen =
                |store: &&Store| store.has_seen_register_write(&write.writer, write.sequence, &write.key);
            write.is_lost |= !stores.iter().any(|store| has_seen(&store));
            let has_end =
                stores.iter().filter(has_seen).any(|store| !live_values(&write.key, store).contains(value));
            write.may_have_lost_end |= write.has_ended && !has_end;
        }
    }

    /// Forgets the values of a leaf that may have lost them.
    pub(crate) fn forget(&mut self, leaf: usize) {
        self.latest.retain(|(node, _), _| *node != leaf);
        self.latest_grants.remove(&leaf);
    }

    /// Forgets the deleted keys outside a leaf's grant. A withdrawal ends S3 for a key, but causes no change that
    /// [`check_key`](Self::check_key) would see if the key has no value.
    pub(crate) fn forget_withdrawn_keys(&mut self, leaf: usize, is_granted: impl Fn(&Key) -> bool) {
        self.latest.retain(|(node, key), (_, is_present)| *node != leaf || *is_present || is_granted(key));
    }

    /// `is_granted` is `true` if the key is in the grant that the leaf has received last.
    pub(crate) fn check_key(&mut self, leaf: usize, key: &Key, is_granted: bool, store: &Store) {
        assert!(!key.as_str().contains(SECRET), "S1: n{leaf} has {key}");
        let value = store.register(key).map(json_text).filter(|value| self.writes.contains_key(value));
        let slot = (leaf, key.clone());
        let previous = self.latest.remove(&slot);
        if let Some((previous, was_present)) = &previous {
            let write = &self.writes[previous];
            let is_reversal = match &value {
                Some(value) if value == previous => !was_present && !write.may_have_lost_end,
                Some(value) => write.predecessors.contains(value),
                None => is_granted && !write.has_ended,
            };
            assert!(
                !is_reversal || write.is_lost,
                "S3: n{leaf} has replaced {previous} of {key} with {value:?}"
            );
            self.reversal_count += u64::from(is_reversal && *was_present);
        }
        match (value, previous) {
            (Some(value), _) => drop(self.latest.insert(slot, (value, true))),
            (None, Some((previous, _))) if is_granted => drop(self.latest.insert(slot, (previous, false))),
            (None, _) => {}
        }
    }
}
