//! Publishes this node's tags and service instances, and reports the instances of all members. An instance is
//! down if its node is. This follows Riak Core's node watcher.

use crate::engine::event::Event;
use crate::engine::{Engine, Notice};
use crate::id::NodeId;
use crate::membership::CheckResult;
use crate::membership::instance::Instance;
use crate::membership::instance_list::{InstanceList, version_has_instance_list};
use crate::membership::member::{Member, Status};
use crate::membership::metadata::{Health, InvalidMetadata, Tags};
use crate::ordered::Map;
use crate::sort::sort_by;
use crate::state::State;
use crate::time::Instant;
use alloc::borrow::ToOwned;
use alloc::sync::Arc;
use alloc::vec::Vec;

/// A member's status and its instances, sorted by ID.
type MemberInstances<'a> = (Status, &'a [Arc<Instance>]);

impl<S: State> Engine<S> {
    /// Adds an instance to this node, or replaces the one with the same ID, and restarts its TTL. Nothing is
    /// sent if the instance is unchanged.
    ///
    /// An instance that is in maintenance stays in it, so that an application that registers periodically
    /// does not override an operator.
    pub fn register(&mut self, mut instance: Instance, now: Instant) -> Result<(), InvalidMetadata> {
        self.advance_time(now);
        if instance.maintenance.is_none() {
            instance.maintenance = self.own_instance(&instance.id).and_then(|old| old.maintenance.clone());
        }
        if self.membership.metadata.register(instance, now)? {
            self.broadcast_metadata();
        }
        Ok(())
    }

    /// Sets the health of one of this node's instances and restarts its TTL. Returns `false` if there is no
    /// instance with that ID.
    pub fn set_health(
        &mut self,
        id: &str,
        health: Health,
        reason: &str,
        now: Instant,
    ) -> Result<bool, InvalidMetadata> {
        let Some(mut instance) = self.own_instance(id).cloned() else { return Ok(false) };
        instance.service = instance.service.with_health(health, reason);
        self.register(instance, now).map(|()| true)
    }

    /// Starts maintenance of one of this node's instances, or ends it if `reason` is `None`. Returns `false` if
    /// there is no instance with that ID.
    pub fn set_maintenance(
        &mut self,
        id: &str,
        reason: Option<&str>,
        now: Instant,
    ) -> Result<bool, InvalidMetadata> {
        self.advance_time(now);
        let Some(mut instance) = self.own_instance(id).cloned() else { return Ok(false) };
        instance.maintenance = reason.map(Into::into);
        if self.membership.metadata.update_keeping_ttl(instance, now)? {
            self.broadcast_metadata();
        }
        Ok(true)
    }

    /// Withdraws the instance of this node whose ID is `name`. Returns `false` if there is none.
    pub fn withdraw(&mut self, name: &str, now: Instant) -> bool {
        self.advance_time(now);
        let was_there = self.membership.metadata.deregister(name);
        if was_there {
            self.broadcast_metadata();
        }
        was_there
    }

    /// Replaces all of this node's instances, and the results of the checks that apply to the whole node, in one
    /// update. This is for a driver that runs health checks: the engine starts no timers for these instances.
    pub fn replace_instances(
        &mut self,
        instances: Vec<Arc<Instance>>,
        node_checks: Vec<CheckResult>,
        now: Instant,
    ) -> Result<(), InvalidMetadata> {
        self.advance_time(now);
        let mut by_id = Map::new();
        for instance in instances {
            by_id.insert(instance.id.clone(), instance);
        }
        if self.membership.metadata.replace(by_id, node_checks)? {
            self.broadcast_metadata();
        }
        Ok(())
    }

    /// Returns the results of the checks that apply to a whole member. The health of its instances includes them.
    pub fn node_checks(&self, member: &Member) -> &[CheckResult] {
        self.instance_lists.get(member).map_or(&[], |list| &list.node_checks)
    }

    /// Replaces this node's tags.
    pub fn set_tags(&mut self, mut tags: Tags, now: Instant) -> Result<(), InvalidMetadata> {
        self.advance_time(now);
        self.add_hubs_tag(&mut tags)?;
        if self.membership.metadata.set_tags(tags)? {
            self.broadcast_metadata();
        }
        Ok(())
    }

    /// Returns this node's instance with the given ID.
    pub fn own_instance(&self, id: &str) -> Option<&Instance> {
        self.membership.metadata.instance(id)
    }

    /// Returns this node's instances, sorted by ID.
    pub fn own_instances(&self) -> impl Iterator<Item = &Instance> {
        self.membership.metadata.instances().values().map(|instance| &**instance)
    }

    /// Returns the instances of all listed members as they were registered, sorted by node, service name and
    /// ID. Use [`Instance::held_down`] to account for maintenance and the member's status.
    ///
    /// A browser client sees only the [services in the member records](Member::services).
    pub fn instances(&self) -> impl Iterator<Item = (&Member, Arc<Instance>)> {
        self.membership.list().iter().flat_map(|member| {
            let mut instances = self.instance_lists.instances(member);
            sort_by(&mut instances, |a, b| (&a.service.name, &a.id).cmp(&(&b.service.name, &b.id)));
            instances.into_iter().map(move |instance| (member, instance))
        })
    }

    /// Runs the timers of this node's instances.
    pub(in crate::engine) fn expire_services(&mut self, now: Instant) {
        if self.membership.metadata.expire(now) {
            self.broadcast_metadata();
        }
    }

    /// Stores a new version of this node's metadata in its record and its list, and broadcasts it.
    pub(in crate::engine) fn broadcast_metadata(&mut self) {
        let own = self.membership.own().clone();
        let metadata = self.membership.metadata.build_next_version(own.generation);
        let id = own.id.clone();
        let mut patchable = Map::new();
        if version_has_instance_list(metadata.version) {
            let empty = InstanceList::default();
            let list = self.instance_lists.get(&own).filter(|list| list.version != 0).unwrap_or(&empty);
            let mut patch = list.diff(&id, &metadata, self.membership.metadata.instances());
            patch.node_checks = self.membership.metadata.node_checks().to_vec();
            let list = list.with_patch_applied(&patch).expect("this node's instances are within the limits");
            patchable.insert(id.clone(), patch.base_version);
            self.store_instance_list(&own, list);
        }
        if self.merge_member(Member { metadata, ..own }) {
            self.broadcast_members(&[id], &patchable, None, None);
        }
    }

    /// Stores a newer list of a member, and emits an event for each instance that changed.
    pub(in crate::engine) fn store_instance_list(&mut self, member: &Member, list: InstanceList) {
        if self.node_checks(member) != list.node_checks {
            self.queue_notice(Notice::NodeChecksChanged { node: member.id.clone() });
        }
        let old = self.instance_lists.instances(member);
        self.instance_lists.insert(member, list);
        let new = self.instance_lists.instances(member);
        self.emit_service_events(&member.id, (member.status, &old), (member.status, &new));
    }

    /// Emits an event for each instance that changed with a member's record.
    pub(in crate::engine) fn emit_instance_changes(&mut self, before: Option<&Member>, after: &Member) {
        let old = before.map(|before| self.instance_lists.instances(before)).unwrap_or_default();
        self.instance_lists.on_member_record_changed(after);
        let new = self.instance_lists.instances(after);
        self.emit_service_events(&after.id, (before.unwrap_or(after).status, &old), (after.status, &new));
    }

    fn emit_service_events(
        &mut self,
        node: &NodeId,
        (was, old): MemberInstances<'_>,
        (status, new): MemberInstances<'_>,
    ) {
        let find = |list: &[Arc<Instance>], id: &str| {
            list.binary_search_by(|instance| instance.id.as_str().cmp(id)).ok()
        };
        for instance in new {
            let held_down = instance.held_down(status);
            let is_same = find(old, &instance.id)
                .is_some_and(|at| old[at] == *instance && old[at].held_down(was) == held_down);
            if !is_same {
                let own = (instance.service.health, instance.service.reason.as_str());
                let (health, reason) = held_down.map_or(own, |reason| (Health::Down, reason));
                let name = instance.id.as_str().into();
                let health = Some(health);
                let reason = reason.to_owned().into();
                self.emit(Event::Service { node: node.clone(), name, health, reason });
            }
        }
        for instance in old.iter().filter(|instance| find(new, &instance.id).is_none()) {
            let name = instance.id.as_str().into();
            self.emit(Event::Service { node: node.clone(), name, health: None, reason: "".into() });
        }
    }
}
