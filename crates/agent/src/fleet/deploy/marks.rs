//! The reserved registers in which `deploy resume` records its decisions about one version.

use super::registers::StoredReport;
use super::roles::{Pool, consumer_id};
use crate::keys::reserved::{Family, apply_write};
use rumormill_core::store::{Key, Value};
use rumormill_core::{Engine, Instant, Store, hash, record};
use rumormill_rollout::Write;
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::collections::BTreeSet;

/// Maximum number of machines that [`Excused`] identifies. Each takes up to five bytes of a value.
const EXCUSED_MAX: usize = 12_000;

/// The registers of one version of a key.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Marks<'a> {
    pub(crate) key: &'a Key,
    pub(crate) version: &'a str,
}

/// The machines whose failure after a pass no longer stalls the deployment.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Excused {
    machines: BTreeSet<u32>,
    /// The number of further machines, for which the register had no room.
    unlisted_count: u32,
}

impl Marks<'_> {
    pub(crate) fn is_lifted(self, store: &Store) -> bool {
        store.register(&self.register("")).is_some()
    }

    pub(super) fn lift(self, engine: &mut Engine<Store>, now: Instant) {
        let mark = json!({ "key": self.key.as_str(), "version": self.version });
        self.write("", Value::Json(mark.to_string().into()), engine, now);
    }

    /// Returns the number of places that have been freed after stalls.
    pub(super) fn freed_places(self, pool: Pool, store: &Store) -> usize {
        let Some(Value::Json(count)) = store.register(&self.register(freed_suffix(pool))) else { return 0 };
        count.parse::<u32>().unwrap_or(0) as usize
    }

    pub(super) fn set_freed_places(self, pool: Pool, count: usize, engine: &mut Engine<Store>, now: Instant) {
        self.write(freed_suffix(pool), Value::Json(count.to_string().into()), engine, now);
    }

    pub(super) fn excused(self, store: &Store) -> Option<Excused> {
        let Value::Bytes(bytes) = store.register(&self.register(":excused"))? else { return None };
        record::decode(bytes).ok()
    }

    pub(super) fn set_excused(self, excused: &Excused, engine: &mut Engine<Store>, now: Instant) {
        let value = Value::bytes(&record::encode(excused)).expect("the list is bounded");
        self.write(":excused", value, engine, now);
    }

    fn write(self, suffix: &str, value: Value, engine: &mut Engine<Store>, now: Instant) {
        apply_write(Write { key: self.register(suffix), value, ttl: None, stamp: None }, engine, now);
    }

    fn register(self, suffix: &str) -> Key {
        let key_hash = hash::part(self.key.as_str(), &[]);
        Family::LiftedHalt.key(format!("{key_hash:x}:{}{suffix}", self.version))
    }
}

impl Excused {
    /// Excuses all of `failing`, in addition to the machines that were excused before.
    pub(super) fn add(&mut self, failing: &[&StoredReport]) {
        self.unlisted_count = 0;
        for id in failing.iter().map(|stored| machine_id(stored)) {
            if self.machines.len() < EXCUSED_MAX {
                self.machines.insert(id);
            } else if !self.machines.contains(&id) {
                self.unlisted_count += 1;
            }
        }
    }

    /// Removes the excused machines from `failing`.
    pub(super) fn remove_from(&self, failing: &mut Vec<&StoredReport>) {
        failing.retain(|stored| !self.machines.contains(&machine_id(stored)));
        failing.truncate(failing.len().saturating_sub(self.unlisted_count as usize));
    }
}

fn freed_suffix(pool: Pool) -> &'static str {
    match pool {
        Pool::Regular => ":places",
        Pool::Spare => ":spare-places",
    }
}

fn machine_id(stored: &StoredReport) -> u32 {
    hash::part(stored.node.as_str(), &[consumer_id(&stored.report)]) as u32
}
