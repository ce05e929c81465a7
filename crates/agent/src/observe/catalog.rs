//! Determines which parts of the catalog have changed, so that a driver can wake only their readers.

use rumormill_core::{
    Address, CheckResult, Engine, Instance, Member, NodeId, Status, Store, Tags, service_name,
};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// A part of the catalog.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum CatalogPart {
    /// All members, without their instances.
    Members,
    /// One member with its instances.
    Member(String),
    /// The instances of a service with their members. The name is [normalized](service_name::normalize).
    Service(String),
    Everything,
}

/// The inputs of the catalog at one time. It shares the instances with the engine, so it is much cheaper than a catalog.
#[derive(Debug, Default)]
pub struct CatalogSnapshot {
    members: BTreeMap<NodeId, MemberSnapshot>,
}

#[derive(Debug)]
struct MemberSnapshot {
    details: MemberDetails,
    /// Sorted by service name and ID.
    instances: Vec<Arc<Instance>>,
}

/// The properties of a member that also appear with each of its instances.
#[derive(Debug, PartialEq)]
struct MemberDetails {
    status: Status,
    address: Option<Address>,
    tags: Option<Tags>,
    checks: Vec<CheckResult>,
}

impl CatalogSnapshot {
    pub fn take(engine: &Engine<Store>) -> Self {
        let mut instances = engine.instances().peekable();
        let mut members = BTreeMap::new();
        for member in engine.members().iter() {
            let mut snapshot =
                MemberSnapshot { details: MemberDetails::of(member, engine), instances: Vec::new() };
            while let Some((_, instance)) = instances.next_if(|(owner, _)| owner.id == member.id) {
                snapshot.instances.push(instance);
            }
            members.insert(member.id.clone(), snapshot);
        }
        Self { members }
    }

    /// Returns the parts that differ from those of an earlier snapshot.
    pub fn changes_since(&self, earlier: &Self) -> BTreeSet<CatalogPart> {
        let mut parts = BTreeSet::new();
        let removed = earlier.members.keys().filter(|id| !self.members.contains_key(*id));
        for id in self.members.keys().chain(removed) {
            let changed_instances = match (earlier.members.get(id), self.members.get(id)) {
                (Some(old), Some(new)) if old.details == new.details => {
                    let changed = differing_instances(&old.instances, &new.instances);
                    if changed.is_empty() {
                        continue;
                    }
                    changed
                }
                (old, new) => {
                    parts.insert(CatalogPart::Members);
                    old.into_iter().chain(new).flat_map(|member| &member.instances).collect()
                }
            };
            parts.insert(CatalogPart::Everything);
            parts.insert(CatalogPart::Member(id.to_string()));
            for instance in changed_instances {
                parts.insert(CatalogPart::Service(service_name::normalize(&instance.service.name)));
            }
        }
        parts
    }
}

impl MemberDetails {
    fn of(member: &Member, engine: &Engine<Store>) -> Self {
        Self {
            status: member.status,
            address: member.address.clone(),
            tags: member.tags().cloned(),
            checks: engine.node_checks(member).to_vec(),
        }
    }
}

/// Returns the instances that are in only one of two lists. Both are sorted by service name and ID.
fn differing_instances<'a>(old: &'a [Arc<Instance>], new: &'a [Arc<Instance>]) -> Vec<&'a Arc<Instance>> {
    let mut differing = Vec::new();
    let mut old = old.iter().peekable();
    for instance in new {
        while let Some(removed) = old.next_if(|other| sort_key(other) < sort_key(instance)) {
            differing.push(removed);
        }
        if old.next_if(|other| *other == instance).is_none() {
            differing.push(instance);
        }
    }
    differing.extend(old);
    differing
}

fn sort_key(instance: &Instance) -> (&str, &str) {
    (&instance.service.name, &instance.id)
}
