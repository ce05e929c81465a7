//! Lists the leaves and their records, one page at a time.

use super::registers::{LeafIdentity, RecordKind, parse_record_key};
use crate::fleet::deploy::inventory::{Inventory, PresentValue};
use crate::fleet::deploy::leaf_table::Fleet;
use crate::keys::reserved::Family;
use rumormill_api::leaves::{LeafList, LeafRecord, LeafRecords, LeafView};
use rumormill_core::store::Key;
use rumormill_core::{Engine, Store};
use std::collections::BTreeMap;

/// Maximum number of registers that a page visits.
const PAGE_KEYS_MAX: usize = 250;

/// The existing registers among those that a page has visited.
struct Page {
    records: Vec<(LeafIdentity, RecordKind)>,
    next: Option<String>,
}

pub(crate) fn list_leaves(after: &str, engine: &Engine<Store>, fleet: &Fleet) -> LeafList {
    let store = engine.state();
    let Page { records, next } = read_page(after, store);
    let inventory = Inventory::read(engine, fleet);
    let mut values = BTreeMap::new();
    let mut list = LeafList::default();
    list.next = next;
    for (identity, _) in records.into_iter().filter(|(_, kind)| *kind == RecordKind::Grant) {
        let Some(grant) = identity.admitted_grant(store) else { continue };
        let mut view = LeafView::default();
        view.name = identity.name.to_string();
        view.id = format!("{:016x}", identity.id);
        view.grant = grant.to_view();
        if let Some((state, written_us)) = identity.state(store) {
            view.hub = state.hub.filter(|hub| hub.is_running(engine)).map(|hub| hub.node);
            view.changed_us = Some(written_us);
        }
        for stored in fleet.reports_of_leaf(&identity.name) {
            for installed in &stored.report.keys {
                let Ok(key) = Key::new(&installed.key) else { continue };
                let present = values.entry(key).or_insert_with_key(|key| PresentValue::read(key, store));
                view.machines.push((installed.key.clone(), inventory.machine(stored, installed, present)));
            }
        }
        list.leaves.push(view);
    }
    list
}

pub(crate) fn list_records(after: &str, store: &Store) -> LeafRecords {
    let Page { records, next } = read_page(after, store);
    let mut list = LeafRecords::default();
    list.next = next;
    for (identity, kind) in records {
        let mut record = LeafRecord::default();
        record.leaf = identity.to_string();
        if kind == RecordKind::Grant {
            let Some(grant) = identity.admitted_grant(store) else { continue };
            record.grant = Some(grant.to_view());
        }
        list.records.push(record);
    }
    list
}

fn read_page(after: &str, store: &Store) -> Page {
    let start = format!("{}{after}", Family::LeafRecord.prefix());
    let entries = store.scan_from(&start).take_while(|(key, _)| Family::LeafRecord.contains(key));
    let visited: Vec<_> = entries.filter(|(key, _)| key.as_str() != start).take(PAGE_KEYS_MAX).collect();
    let last = visited.last().filter(|_| visited.len() == PAGE_KEYS_MAX);
    let next = last.map(|(key, _)| key.as_str()[Family::LeafRecord.prefix().len()..].to_owned());
    let present = visited.iter().filter(|(_, reading)| reading.is_some());
    Page { records: present.filter_map(|(key, _)| parse_record_key(key)).collect(), next }
}
