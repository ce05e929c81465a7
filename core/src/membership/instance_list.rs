//! The versioned list of one member's instances, and the patches that replicate it.
//!
//! A member record has room for a few [`Service`]s, and is always sent whole. A member whose instances do not
//! fit publishes a list instead. Its record then contains a [summary](summarize_as_services) for nodes that do not know
//! lists, and has a [marked](version_has_instance_list) version. Only the member writes its list, so versions are totally
//! ordered.

use super::check::{self, CheckResult, RESULTS_BYTES_MAX};
use super::instance::{INSTANCES_BYTES_MAX, Instance, check_total_limits};
use super::member::Status;
use super::metadata::{self, Health, METADATA_BYTES_MAX, Metadata, SERVICES_MAX, Service, Tags};
use crate::base::record::{self, Record};
use crate::hash;
use crate::id::{Generation, NodeId};
use crate::ordered::Map;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use serde::{Deserialize, Deserializer, Serialize};

/// The lowest marked version. A node that counts its changes from 1 never reaches it.
const MARKED_MIN: u64 = 1 << 32;

/// The distance between marked versions. It leaves two billion versions below the limit of `AHEAD_MAX`. A node
/// that is downgraded counts on from its last version in steps of 1, so its versions are not marked.
const MARKED_STEP: u64 = 1 << 12;

/// Number of removed IDs that a list remembers. A peer that has missed more removals receives the whole list.
const REMOVED_MAX: usize = 64;

/// Maximum [size](InstancePatch::size_bytes) of the changes in a patch.
pub(crate) const PATCH_BYTES_MAX: usize =
    INSTANCES_BYTES_MAX + RESULTS_BYTES_MAX + REMOVED_MAX * CHANGE_BYTES;

/// Size charged for a change that contains only an ID and a reason.
const CHANGE_BYTES: usize = 2 * metadata::TEXT_BYTES_MAX;

/// Instances by ID.
pub(crate) type Instances = Map<String, Arc<Instance>>;

/// Returns `true` if metadata with this version summarises a list.
///
/// The mark is part of the version, and not a field of its own, because 0.8.0 derives member records by this rule.
pub(crate) fn version_has_instance_list(version: u64) -> bool {
    version >= MARKED_MIN && version.is_multiple_of(MARKED_STEP)
}

/// Returns the first version after `version` that is marked if `listed` is set, and unmarked otherwise.
pub(crate) fn next_metadata_version(version: u64, listed: bool) -> u64 {
    match version + 1 {
        next if listed => next.max(MARKED_MIN).next_multiple_of(MARKED_STEP),
        next => next + u64::from(version_has_instance_list(next)),
    }
}

/// Returns the services for the record of a member with these tags and instances, which are sorted by ID.
///
/// Each service is represented by its healthiest instance. If space is short, tags and reasons are omitted
/// before services are. Every node derives the record from the list, so this function is part of the protocol.
pub(crate) fn summarize_as_services<'a>(
    tags: &Tags,
    instances: impl Iterator<Item = &'a Instance>,
) -> Arc<[Service]> {
    let rank = |instance: &Instance| (instance.maintenance.is_some(), instance.service.health);
    let mut best: Map<&str, &Instance> = Map::new();
    for instance in instances {
        let chosen = best.or_insert_with(&instance.service.name, || instance);
        if rank(instance) < rank(chosen) {
            *chosen = instance;
        }
    }
    let mut room = METADATA_BYTES_MAX.saturating_sub(metadata::tags_size_bytes(tags));
    let mut take = |bytes: usize| room.checked_sub(bytes).map(|left| room = left).is_some();
    let fitting = best.values().filter(|Instance { service, .. }| {
        take(service.name.len() + service.address.as_ref().map_or(0, String::len))
    });
    let mut services: Vec<Service> = fitting
        .take(SERVICES_MAX)
        .map(|instance| instance.service_with_effective_health(Status::Alive))
        .collect();
    for service in &mut services {
        if metadata::check_tags(&service.tags).is_err() || !take(metadata::tags_size_bytes(&service.tags)) {
            service.tags.clear();
        }
    }
    for service in &mut services {
        if !take(service.reason.len()) {
            service.reason.clear();
        }
    }
    services.into()
}

/// The instances and tags that one generation of a member has published.
#[derive(Debug, Clone, Default)]
pub(crate) struct InstanceList {
    pub(crate) generation: Generation,
    /// The version of the member's metadata to which this list corresponds, or 0 if that is unknown.
    pub(crate) version: u64,
    /// The oldest version from which a patch can be computed.
    oldest_patchable_version: u64,
    tags: Arc<Tags>,
    tags_version: u64,
    /// The results of the checks that apply to the whole member.
    pub(crate) node_checks: Vec<CheckResult>,
    entries: Map<String, VersionedInstance>,
    /// The IDs that were removed after `oldest_patchable_version`, oldest first.
    removals: Vec<InstanceRemoval>,
}

/// The ID of a removed instance, and the version of the list that removed it.
#[derive(Debug, Clone, PartialEq, Eq)]
struct InstanceRemoval {
    removed_in_version: u64,
    id: String,
}

/// An instance, with upper bounds on the versions in which it changed.
#[derive(Debug, Clone)]
struct VersionedInstance {
    instance: Arc<Instance>,
    changed_in_version: u64,
    /// The last change of anything but the health and its reason.
    definition_changed_in_version: u64,
}

/// The changes that bring a member's list from the version `base_version`, or any later one, to `version`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct InstancePatch {
    pub(crate) node: NodeId,
    pub(crate) generation: Generation,
    /// 0 if the patch contains the whole list.
    #[serde(rename = "since")]
    pub(crate) base_version: u64,
    pub(crate) version: u64,
    /// The `checksum` of the resulting list.
    #[serde(rename = "checksum")]
    resulting_list_checksum: u32,
    #[serde(deserialize_with = "read_changes")]
    changes: Vec<InstanceChange>,
    /// The member's tags, if they have changed.
    #[serde(rename = "tags", default)]
    changed_member_tags: Option<MemberTags>,
    /// The results of the checks that apply to the whole member. Every patch has all of them.
    #[serde(default, serialize_with = "record::list::serialize", deserialize_with = "check::read_results")]
    pub(crate) node_checks: Vec<CheckResult>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct MemberTags(#[serde(deserialize_with = "metadata::read_tags")] Tags);

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum InstanceChange {
    Put(Record<Arc<Instance>>),
    Health { id: String, health: Health, reason: String },
    Remove(String),
}

impl InstanceChange {
    fn from_health_of(Instance { id, service, .. }: &Instance) -> Self {
        Self::Health { id: id.clone(), health: service.health, reason: service.reason.clone() }
    }

    fn size_bytes(&self) -> usize {
        match self {
            Self::Put(Record(instance)) => instance.size_bytes(),
            Self::Health { id, reason, .. } => CHANGE_BYTES.max(id.len() + reason.len()),
            Self::Remove(id) => CHANGE_BYTES.max(id.len()),
        }
    }
}

fn read_changes<'de, D: Deserializer<'de>>(d: D) -> Result<Vec<InstanceChange>, D::Error> {
    record::deserialize_weighted_list(d, PATCH_BYTES_MAX, InstanceChange::size_bytes)
}

impl InstancePatch {
    /// Returns the size that counts towards the limits of a frame.
    pub(crate) fn size_bytes(&self) -> usize {
        let tags = self
            .changed_member_tags
            .as_ref()
            .map_or(0, |tags| metadata::tags_size_bytes(&tags.0) + 64 * tags.0.len());
        CHANGE_BYTES
            + tags
            + check::results_size_bytes(&self.node_checks)
            + self.changes.iter().map(InstanceChange::size_bytes).sum::<usize>()
    }
}

impl InstanceList {
    /// Returns the instances, sorted by ID.
    pub(crate) fn instances(&self) -> impl Iterator<Item = &Arc<Instance>> {
        self.entries.values().map(|entry| &entry.instance)
    }

    /// Returns the metadata of the member's record at this list's version.
    pub(crate) fn metadata(&self) -> Metadata {
        let services = summarize_as_services(&self.tags, self.instances().map(|instance| &**instance));
        Metadata { version: self.version, generation: self.generation, tags: self.tags.clone(), services }
    }

    /// Returns the patch that gives the list these tags and instances in its next version.
    pub(crate) fn diff(&self, node: &NodeId, next: &Metadata, instances: &Instances) -> InstancePatch {
        let removed = self.instances().filter(|old| !instances.contains_key(&old.id));
        let changed = instances.values().filter_map(|new| match self.entries.get(&new.id) {
            Some(old) if old.instance == *new => None,
            Some(old) if differs_only_in_health(&old.instance, new) => {
                Some(InstanceChange::from_health_of(new))
            }
            _ => Some(InstanceChange::Put(Record(new.clone()))),
        });
        InstancePatch {
            node: node.clone(),
            generation: next.generation,
            base_version: self.version,
            version: next.version,
            resulting_list_checksum: checksum(instances.values()),
            changes: removed.map(|old| InstanceChange::Remove(old.id.clone())).chain(changed).collect(),
            changed_member_tags: (next.tags != self.tags).then(|| MemberTags((*next.tags).clone())),
            node_checks: self.node_checks.clone(),
        }
    }

    /// Returns `true` if the list knows all changes after the version `since`.
    pub(crate) fn has_all_changes_since(&self, since: u64) -> bool {
        since >= self.oldest_patchable_version
    }

    /// Returns the patch for a peer whose list has at least the version `since`.
    pub(crate) fn patch_since(&self, node: &NodeId, since: u64) -> InstancePatch {
        let since = if self.has_all_changes_since(since) { since } else { 0 };
        let removed = self.removals.iter().filter(|removal| since != 0 && removal.removed_in_version > since);
        let changed = self.entries.values().filter(|entry| entry.changed_in_version > since).map(|entry| {
            let VersionedInstance { instance, definition_changed_in_version, .. } = entry;
            if *definition_changed_in_version > since {
                InstanceChange::Put(Record(instance.clone()))
            } else {
                InstanceChange::from_health_of(instance)
            }
        });
        InstancePatch {
            node: node.clone(),
            generation: self.generation,
            base_version: since,
            version: self.version,
            resulting_list_checksum: checksum(self.instances()),
            changes: removed
                .map(|removal| InstanceChange::Remove(removal.id.clone()))
                .chain(changed)
                .collect(),
            changed_member_tags: (self.tags_version > since).then(|| MemberTags((*self.tags).clone())),
            node_checks: self.node_checks.clone(),
        }
    }

    /// Applies a patch whose `base_version` is at most this list's version. Returns `None` if the patch is
    /// inconsistent with the list, or if the result exceeds a limit.
    ///
    /// Everything that the patch mentions counts as changed, even if this list already has that value. A peer
    /// may have a version that this list skipped, in which the value was different.
    pub(crate) fn with_patch_applied(&self, patch: &InstancePatch) -> Option<Self> {
        let InstancePatch { generation, version, .. } = *patch;
        let mut next = if patch.base_version == 0 {
            Self { oldest_patchable_version: version, ..Self::default() }
        } else {
            self.clone()
        };
        next.generation = generation;
        next.version = version;
        for change in &patch.changes {
            match change {
                InstanceChange::Put(Record(instance)) => {
                    let entry = VersionedInstance {
                        instance: instance.clone(),
                        changed_in_version: version,
                        definition_changed_in_version: version,
                    };
                    next.entries.insert(instance.id.clone(), entry);
                }
                InstanceChange::Health { id, health, reason } => {
                    metadata::check_text("a reason", reason).ok()?;
                    let entry = next.entries.get_mut(id)?;
                    let service = &mut Arc::make_mut(&mut entry.instance).service;
                    service.health = *health;
                    service.reason = reason.clone();
                    entry.changed_in_version = version;
                }
                InstanceChange::Remove(id) => {
                    metadata::check_text("an ID", id).ok()?;
                    next.entries.remove(id);
                    next.removals.push(InstanceRemoval { removed_in_version: version, id: id.clone() });
                }
            }
        }
        let forgotten = next.removals.drain(..next.removals.len().saturating_sub(REMOVED_MAX));
        next.oldest_patchable_version =
            forgotten.map(|removal| removal.removed_in_version).fold(next.oldest_patchable_version, u64::max);
        if let Some(MemberTags(tags)) = &patch.changed_member_tags {
            next.tags = Arc::new(tags.clone());
            next.tags_version = version;
        }
        next.node_checks.clone_from(&patch.node_checks);
        let is_valid = checksum(next.instances()) == patch.resulting_list_checksum
            && check_total_limits(next.instances().map(Arc::as_ref)).is_ok()
            && check::validate_results(&next.node_checks).is_ok()
            && Metadata { tags: next.tags.clone(), ..Metadata::default() }.check().is_ok();
        is_valid.then_some(next)
    }
}

/// Returns a hash of the fields that decide where requests go.
///
/// A node that is restored from a snapshot can reuse a version for a different list. Its next patch then fails
/// this check at its peers. Later versions cannot add fields to the hash, because older nodes drop those.
fn checksum<'a>(instances: impl Iterator<Item = &'a Arc<Instance>>) -> u32 {
    let hashes = instances.map(|instance| {
        let Service { name, health, address, port, .. } = &instance.service;
        let texts = [name.as_str(), address.as_deref().unwrap_or_default()].map(|text| hash::part(text, &[]));
        let port = port.unwrap_or_default().into();
        let is_held = instance.maintenance.is_some().into();
        hash::part(&instance.id, &[texts[0], texts[1], *health as u64, port, is_held])
    });
    hashes.fold(0, |all, hash| all ^ hash as u32)
}

fn differs_only_in_health(old: &Instance, new: &Instance) -> bool {
    let service = old.service.clone().with_health(new.service.health, &new.service.reason);
    Instance { service, ..old.clone() } == *new
}
