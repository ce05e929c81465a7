//! The reserved registers in which hubs store the reports of leaves, and confirm their removal.

use super::protocol::LeafReport;
use crate::fleet::deploy::grants::ConnectedLeaf;
use crate::fleet::deploy::leaf_table::LeafTable;
use crate::fleet::deploy::registers::{LeafFacts, RunningHub, StoredReport};
use crate::keys::fleet::leaves::{LeafIdentity, RecordKind, encode, parse_record_key, read, write};
use crate::keys::reserved::{Family, apply_write};
use rumormill_core::record::Record;
use rumormill_core::store::Key;
use rumormill_core::{Duration, Engine, Hlc, Instant, NodeId, Store};
use rumormill_rollout::Write;
use serde::{Deserialize, Serialize};

/// It exceeds the time for which a removal waits.
const CONFIRMATION_TTL: Duration = Duration::from_secs(60);

/// The content of a leaf's `state` register.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct LeafState {
    pub(crate) id: u64,
    /// The leaf is online while this process runs.
    pub(crate) hub: Option<RunningHub>,
    pub(crate) reports: Vec<Record<LeafReport>>,
    /// When a node has amended the state without a message from the leaf.
    pub(crate) amended_us: Option<u64>,
}

impl LeafIdentity {
    /// Writes the mark with a new value, so that hubs confirm a repeated removal too.
    pub(crate) fn remove(&self, engine: &mut Engine<Store>, now: Instant) {
        let now_us = engine.state().unix(now).as_micros();
        write(&self.key(RecordKind::Removal), &now_us, None, engine, now);
        engine.delete(&self.key(RecordKind::Grant), now);
        self.delete_state(engine, now);
    }

    /// Returns the state, and the time of its latest change. The register may belong to another enrolment.
    pub(crate) fn state(&self, store: &Store) -> Option<(LeafState, u64)> {
        let (state, stamp_us): (LeafState, u64) = read(&self.state_key(), store)?;
        let changed_us = state.amended_us.unwrap_or(stamp_us);
        (state.id == self.id).then_some((state, changed_us))
    }

    /// Writes the state if it has changed.
    pub(crate) fn write_state(&self, state: &LeafState, engine: &mut Engine<Store>, now: Instant) {
        if self.state(engine.state()).is_none_or(|(stored, _)| stored != *state) {
            write(&self.state_key(), state, None, engine, now);
        }
    }

    /// Writes a stored state without its hub. The write hardly advances the timestamp, so that it loses against the reports
    /// that another hub has received in the meantime.
    pub(crate) fn write_offline_state(&self, state: LeafState, engine: &mut Engine<Store>, now: Instant) {
        let key = self.state_key();
        let stamp = read::<LeafState>(&key, engine.state()).map(|(_, stamp_us)| Hlc(stamp_us + 1));
        let amended_us = Some(engine.state().unix(now).as_micros());
        let value = encode(&LeafState { hub: None, amended_us, ..state });
        apply_write(Write { key, value, ttl: None, stamp }, engine, now);
    }

    /// Removes the leaf from the inventory of a key, until it reports again. Returns `true` if it was listed.
    pub(crate) fn forget_key(&self, key: &str, engine: &mut Engine<Store>, now: Instant) -> bool {
        let Some((stored, _)) = self.state(engine.state()) else { return false };
        let mut state = stored.clone();
        state.reports.retain_mut(|Record(LeafReport { report: Record(report), .. })| {
            report.keys.retain(|installed| installed.key != key);
            !report.keys.is_empty()
        });
        let was_listed = state != stored;
        // The stored hub may be out of date. If it is not, it restores the state with the leaf's next message.
        if was_listed {
            self.write_offline_state(state, engine, now);
        }
        was_listed
    }

    pub(crate) fn delete_state(&self, engine: &mut Engine<Store>, now: Instant) {
        if self.state(engine.state()).is_some() {
            engine.delete(&self.state_key(), now);
        }
    }

    /// Confirms the removals of `name`, unless they have missed one of its enrolments.
    pub(crate) fn confirm_removals(name: &NodeId, engine: &mut Engine<Store>, now: Instant) {
        if Self::admitted(name, engine.state()).is_some() {
            return;
        }
        for identity in Self::all_named(name, engine.state()) {
            if !identity.is_removal_confirmed_by(engine.id(), engine.state())
                && let Some((mark, _)) = read::<u64>(&identity.key(RecordKind::Removal), engine.state())
            {
                write(&identity.confirmation_key(engine.id()), &mark, Some(CONFIRMATION_TTL), engine, now);
            }
        }
    }

    pub(crate) fn is_removal_confirmed_by(&self, hub: &NodeId, store: &Store) -> bool {
        let confirmed = store.register(&self.confirmation_key(hub));
        confirmed.is_some() && confirmed == store.register(&self.key(RecordKind::Removal))
    }

    fn state_key(&self) -> Key {
        Family::LeafState.key(&self.name)
    }

    fn confirmation_key(&self, hub: &NodeId) -> Key {
        Family::RemovalConfirmation.key(format!("{self}:{hub}"))
    }
}

/// Updates the index after a change of any key.
pub(crate) fn update_leaf_table(changed: &Key, leaf_table: &mut LeafTable, store: &Store) {
    let name = match Family::LeafState.suffix_of(changed.as_str()) {
        Some(name) => NodeId::new(name).ok(),
        None => parse_record_key(changed).map(|(identity, _)| identity.name),
    };
    let Some(name) = name else { return leaf_table.handle_changed_value(changed, store) };
    let (reports, connected) = read_leaf(&name, store).unwrap_or_default();
    leaf_table.set_reports(&name, reports, store);
    leaf_table.grants.set(&name, connected);
}

pub(crate) fn read_leaf_table(store: &Store) -> LeafTable {
    let mut leaf_table = LeafTable::default();
    for state in Family::LeafState.scan("", store) {
        update_leaf_table(&state.key, &mut leaf_table, store);
    }
    leaf_table
}

/// Returns the reports of an admitted leaf, and its entry in the index of grants if it has a hub.
fn read_leaf(name: &NodeId, store: &Store) -> Option<(Vec<StoredReport>, Option<ConnectedLeaf>)> {
    let (identity, grant) = LeafIdentity::admitted(name, store)?;
    let (state, written_us) = identity.state(store)?;
    let register = identity.state_key();
    let to_stored = |Record(sent): Record<LeafReport>| StoredReport {
        register: register.clone(),
        node: name.clone(),
        written_us,
        leaf: Some(LeafFacts { hub: state.hub.clone(), health: sent.health() }),
        report: sent.report.0,
    };
    let reports: Vec<StoredReport> = state.reports.iter().cloned().map(to_stored).collect();
    let installed = reports.iter().flat_map(|stored| &stored.report.keys);
    let reported_keys = installed.map(|installed| installed.key.clone()).collect();
    let connected = state.hub.map(|hub| ConnectedLeaf { grant: grant.to_view(), hub, reported_keys });
    Some((reports, connected))
}

/// Repeats the removals of a discarded store that the engine's store lacks.
pub(crate) fn carry_over_removals(discarded: &Store, engine: &mut Engine<Store>, now: Instant) {
    let records = Family::LeafRecord.scan("", discarded);
    for (identity, kind) in records.filter_map(|record| parse_record_key(&record.key)) {
        if kind == RecordKind::Removal && !identity.is_removed(engine.state()) {
            identity.remove(engine, now);
        }
    }
}
