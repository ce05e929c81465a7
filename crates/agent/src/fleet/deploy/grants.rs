//! An index of the connected leaves by their grants. It finds the leaves that could use a bundle, but have never reported it.

use super::registers::RunningHub;
use rumormill_api::inventory::{NAMED_MAX, abbreviate};
use rumormill_api::leaves::LeafGrant;
use rumormill_core::store::Key;
use rumormill_core::{Engine, NodeId, Store, service_name};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

#[derive(Debug, Default)]
pub(crate) struct LeafGrants {
    groups_by_prefix: BTreeMap<String, BTreeMap<Arc<Group>, BTreeSet<NodeId>>>,
    groups_by_leaf: BTreeMap<NodeId, Vec<Arc<Group>>>,
}

/// A leaf that has a hub.
pub(crate) struct ConnectedLeaf {
    pub(crate) grant: LeafGrant,
    pub(crate) hub: RunningHub,
    pub(crate) reported_keys: BTreeSet<String>,
}

/// The facts that leaves share under one prefix of their grants.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Group {
    prefix: String,
    services: Vec<String>,
    hub: RunningHub,
    reported_keys: Vec<String>,
}

impl LeafGrants {
    /// Replaces the entries of a leaf. `connected` is `None` if the leaf is offline or has been removed.
    pub(crate) fn set(&mut self, leaf: &NodeId, connected: Option<ConnectedLeaf>) {
        for group in self.groups_by_leaf.remove(leaf).unwrap_or_default() {
            self.remove(leaf, &group);
        }
        let Some(ConnectedLeaf { grant, hub, reported_keys }) = connected else { return };
        let mut own_groups = Vec::new();
        for prefix in grant.prefixes {
            let reported_keys =
                reported_keys.iter().filter(|key| key.starts_with(&prefix)).cloned().collect();
            let groups = self.groups_by_prefix.entry(prefix.clone()).or_default();
            let group = Group { prefix, services: grant.services.clone(), hub: hub.clone(), reported_keys };
            let entry = groups.entry(Arc::new(group));
            own_groups.push(entry.key().clone());
            entry.or_default().insert(leaf.clone());
        }
        self.groups_by_leaf.insert(leaf.clone(), own_groups);
    }

    /// Names the online leaves whose grants cover `key` and `service`, but which do not report the key.
    pub(crate) fn describe_unreported(
        &self,
        key: &Key,
        service: &str,
        engine: &Engine<Store>,
    ) -> Option<String> {
        let name = key.as_str();
        let prefixes = name.char_indices().map(|(start, last)| &name[..start + last.len_utf8()]);
        let mut count = 0;
        let mut first = BTreeSet::new();
        for (group, leaves) in prefixes.filter_map(|prefix| self.groups_by_prefix.get(prefix)).flatten() {
            let has_service = group.services.iter().any(|granted| service_name::is_same(granted, service));
            let has_reported = group.reported_keys.iter().any(|reported| reported == name);
            if has_service && !has_reported && group.hub.is_running(engine) {
                count += leaves.len();
                first.extend(leaves.iter().take(NAMED_MAX));
            }
        }
        let subject = match count {
            0 => return None,
            1 => "1 connected leaf may use this key, but has never reported it".to_owned(),
            _ => format!("{count} connected leaves may use this key, but have never reported it"),
        };
        let names: Vec<String> = first.into_iter().take(NAMED_MAX).map(ToString::to_string).collect();
        Some(format!("{subject}: {}; check that `rumormill sync` runs there", abbreviate(&names, count)))
    }

    fn remove(&mut self, leaf: &NodeId, group: &Group) {
        let groups = self.groups_by_prefix.get_mut(&group.prefix).expect("the leaf was added");
        let leaves = groups.get_mut(group).expect("the leaf was added");
        leaves.remove(leaf);
        if leaves.is_empty() {
            groups.remove(group);
        }
        if groups.is_empty() {
            self.groups_by_prefix.remove(&group.prefix);
        }
    }
}
