//! Lists the leaves, one page at a time.

use crate::fleet::deploy::inventory::{Inventory, PresentValue};
use crate::fleet::deploy::leaf_table::LeafTable;
use crate::keys::fleet::leaves::{Page, RecordKind, read_page};
use rumormill_api::leaves::{LeafList, LeafView};
use rumormill_core::store::Key;
use rumormill_core::{Engine, Store};
use std::collections::BTreeMap;

pub(crate) fn list_leaves(after: &str, engine: &Engine<Store>, leaf_table: &LeafTable) -> LeafList {
    let store = engine.state();
    let Page { records, next } = read_page(after, store);
    let inventory = Inventory::read(engine, leaf_table);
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
        for stored in leaf_table.reports_of_leaf(&identity.name) {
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
