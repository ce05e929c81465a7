//! This node's own tags and instances, their timers, and the metadata that it publishes for them.

use super::check::{CheckResult, validate_results};
use super::instance::{Instance, check_total_limits};
use super::instance_list::{self, Instances};
use super::metadata::{Health, InvalidMetadata, METADATA_BYTES_MAX, Metadata, SERVICES_MAX, Tags};
use crate::id::Generation;
use crate::ordered::Map;
use crate::time::{Duration, Instant};
use alloc::borrow::ToOwned;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

/// This node's tags and instances.
#[derive(Debug, Clone, Default)]
pub(crate) struct OwnMetadata {
    version: u64,
    tags: Arc<Tags>,
    instances: Instances,
    node_checks: Vec<CheckResult>,
    /// When the health of each instance with a TTL expires.
    ttl_deadlines: Map<String, Instant>,
    /// When each instance whose health is down is deregistered, if its check requests that.
    deregistration_deadlines: Map<String, Instant>,
    /// Whether this node may publish an instance list. A browser client is limited to its member record.
    may_publish_instance_list: bool,
    /// Whether this node publishes an instance list. Once it does, it continues until it restarts.
    publishes_instance_list: bool,
}

impl OwnMetadata {
    pub(crate) fn new(may_list: bool) -> Self {
        Self { may_publish_instance_list: may_list, ..Self::default() }
    }

    /// Lifts the limits of a browser client.
    pub(crate) fn allow_instance_list(&mut self) {
        self.may_publish_instance_list = true;
    }

    pub(crate) fn tags(&self) -> &Tags {
        &self.tags
    }

    pub(crate) fn instances(&self) -> &Instances {
        &self.instances
    }

    pub(crate) fn instance(&self, id: &str) -> Option<&Instance> {
        self.instances.get(&id.to_owned()).map(|instance| &**instance)
    }

    pub(crate) fn node_checks(&self) -> &[CheckResult] {
        &self.node_checks
    }

    /// Replaces all instances and node checks, and cancels all timers. Returns `true` if anything changed.
    pub(crate) fn replace(
        &mut self,
        instances: Instances,
        node_checks: Vec<CheckResult>,
    ) -> Result<bool, InvalidMetadata> {
        let mut is_change = instances.len() != self.instances.len() || node_checks != self.node_checks;
        for instance in instances.values() {
            if self.instances.get(&instance.id) != Some(instance) {
                instance.check()?;
                is_change = true;
            }
        }
        check_total_limits(instances.values().map(Arc::as_ref))?;
        validate_results(&node_checks)?;
        if !self.may_publish_instance_list {
            check_fits_in_member_record(&self.tags, instances.values().map(Arc::as_ref))?;
            if !node_checks.is_empty() {
                return Err(InvalidMetadata::ClientInstance);
            }
        }
        self.publishes_instance_list |= !node_checks.is_empty();
        self.instances = instances;
        self.node_checks = node_checks;
        self.ttl_deadlines = Map::new();
        self.deregistration_deadlines = Map::new();
        Ok(is_change)
    }

    /// Replaces the tags. Returns `true` if they changed.
    pub(crate) fn set_tags(&mut self, tags: Tags) -> Result<bool, InvalidMetadata> {
        if *self.tags == tags {
            return Ok(false);
        }
        let alone = Metadata { tags: tags.into(), ..Metadata::default() };
        alone.check()?;
        if !self.may_publish_instance_list {
            check_fits_in_member_record(&alone.tags, self.instances.values().map(|instance| &**instance))?;
        }
        self.tags = alone.tags;
        Ok(true)
    }

    /// Adds or replaces an instance and restarts its TTL. Returns `true` if the instance changed.
    pub(crate) fn register(&mut self, instance: Instance, now: Instant) -> Result<bool, InvalidMetadata> {
        let id = instance.id.clone();
        let ttl = instance.service.ttl_ms;
        let is_change = self.update_keeping_ttl(instance, now)?;
        match ttl {
            Some(ttl) => self.ttl_deadlines.insert(id, now + Duration::from_millis(ttl)),
            None => self.ttl_deadlines.remove(&id),
        };
        Ok(is_change)
    }

    /// Like `register`, but leaves the TTL running.
    pub(crate) fn update_keeping_ttl(
        &mut self,
        instance: Instance,
        now: Instant,
    ) -> Result<bool, InvalidMetadata> {
        let is_change = self.instance(&instance.id) != Some(&instance);
        if is_change {
            self.validate_instance(&instance)?;
            self.store_instance(instance, now);
        }
        Ok(is_change)
    }

    /// Removes an instance. Returns `false` if there is none with that ID.
    pub(crate) fn deregister(&mut self, id: &str) -> bool {
        let id = id.to_owned();
        self.ttl_deadlines.remove(&id);
        self.deregistration_deadlines.remove(&id);
        self.instances.remove(&id).is_some()
    }

    /// Returns when the next TTL expires or the next instance is deregistered.
    pub(crate) fn deadline(&self) -> Option<Instant> {
        self.ttl_deadlines.values().chain(self.deregistration_deadlines.values()).min().copied()
    }

    /// Marks the instances whose TTL has expired as down, and removes those that have been down for too long.
    /// Returns `true` if there were any.
    pub(crate) fn expire(&mut self, now: Instant) -> bool {
        let due = |timers: &Map<String, Instant>| -> Vec<String> {
            timers.iter().filter(|(_, at)| now >= **at).map(|(id, _)| id.clone()).collect()
        };
        let expired = due(&self.ttl_deadlines);
        let removed = due(&self.deregistration_deadlines);
        for id in &expired {
            self.ttl_deadlines.remove(id);
            let mut instance = Instance::clone(&self.instances[id]);
            let ttl = Duration::from_millis(instance.service.ttl_ms.unwrap_or_default());
            instance.service.health = Health::Down;
            instance.service.reason = alloc::format!("TTL expired: no health update for {ttl}");
            self.store_instance(instance, now);
        }
        for id in &removed {
            self.deregister(id);
        }
        !(expired.is_empty() && removed.is_empty())
    }

    /// Increases the version and returns the metadata for this node's record.
    pub(crate) fn build_next_version(&mut self, generation: Generation) -> Metadata {
        let instances = || self.instances.values().map(|instance| &**instance);
        self.publishes_instance_list = self.publishes_instance_list
            || (self.may_publish_instance_list
                && check_fits_in_member_record(&self.tags, instances()).is_err());
        self.version = instance_list::next_metadata_version(self.version, self.publishes_instance_list);
        let services = instance_list::summarize_as_services(&self.tags, instances());
        Metadata { version: self.version, generation, tags: self.tags.clone(), services }
    }

    /// Ensures that the next version is greater than `version`, which an earlier generation of this node
    /// published.
    pub(crate) fn advance_version_past(&mut self, version: u64) {
        self.version = self.version.max(version);
    }

    /// Checks an instance, and the limits that apply to it together with the others.
    fn validate_instance(&self, instance: &Instance) -> Result<(), InvalidMetadata> {
        instance.check()?;
        let others = || self.instances.values().map(|other| &**other).filter(|other| other.id != instance.id);
        if !self.may_publish_instance_list {
            return check_fits_in_member_record(&self.tags, others().chain([instance]));
        }
        if let Some(check) = &instance.check
            && others().filter_map(|other| other.check.as_ref()).any(|other| other.id == check.id)
        {
            return Err(InvalidMetadata::DuplicateCheck);
        }
        check_total_limits(others().chain([instance]))
    }

    fn store_instance(&mut self, instance: Instance, now: Instant) {
        let id = instance.id.clone();
        let delay = deregistration_delay_ms(&instance);
        // Further failures do not postpone the removal.
        if delay != self.instance(&id).and_then(deregistration_delay_ms) {
            match delay {
                Some(delay) => {
                    self.deregistration_deadlines.insert(id.clone(), now + Duration::from_millis(delay))
                }
                None => self.deregistration_deadlines.remove(&id),
            };
        }
        self.instances.insert(id, Arc::new(instance));
    }
}

/// Checks that a member record can represent these tags and instances completely.
fn check_fits_in_member_record<'a>(
    tags: &Tags,
    instances: impl Iterator<Item = &'a Instance>,
) -> Result<(), InvalidMetadata> {
    let mut bytes = super::metadata::tags_size_bytes(tags);
    for (count, instance) in instances.enumerate() {
        if count >= SERVICES_MAX {
            return Err(InvalidMetadata::TooManyServices);
        }
        if !instance.fits_in_member_record() {
            return Err(InvalidMetadata::ClientInstance);
        }
        bytes += instance.service.size_bytes();
    }
    if bytes > METADATA_BYTES_MAX { Err(InvalidMetadata::TooLarge) } else { Ok(()) }
}

/// Returns the time in milliseconds after which an instance is deregistered, if it is down and its check sets one.
fn deregistration_delay_ms(instance: &Instance) -> Option<u64> {
    if instance.service.health != Health::Down {
        return None;
    }
    instance.check.as_ref()?.deregister_after_ms
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::membership::metadata::Service;

    const NOW: Instant = Instant::from_micros(1_000_000);

    fn names(own: &OwnMetadata) -> Vec<&str> {
        own.instances.keys().map(String::as_str).collect()
    }

    #[test]
    fn services_are_sorted_and_republishing_is_not_a_change() {
        let mut own = OwnMetadata::default();
        for name in ["web", "api"] {
            assert_eq!(own.register(Service::new(name).into(), NOW), Ok(true));
        }
        assert_eq!(names(&own), ["api", "web"]);
        assert_eq!(own.register(Service::new("web").into(), NOW), Ok(false));
        assert_eq!(own.register(Service::new("web").with_health(Health::Down, "why").into(), NOW), Ok(true));
        assert!(!own.deregister("db"));
        assert!(own.deregister("api"));
        for n in 1..SERVICES_MAX {
            assert_eq!(own.register(Service::new(&alloc::format!("s{n}")).into(), NOW), Ok(true));
        }
        assert_eq!(own.register(Service::new("more").into(), NOW), Err(InvalidMetadata::TooManyServices));
        assert_eq!(own.instances.len(), SERVICES_MAX, "nothing changed");
    }

    #[test]
    fn health_expires_unless_its_ttl_is_renewed() {
        let mut own = OwnMetadata::default();
        let web = Service { ttl_ms: Some(1_000), ..Service::new("web") };
        own.register(web.clone().into(), NOW).expect("valid");
        own.register(Service::new("api").into(), NOW).expect("valid");
        let later = NOW + Duration::from_millis(900);
        assert_eq!(own.register(web.clone().into(), later), Ok(false), "a renewal is not a change");
        assert!(!own.expire(NOW + Duration::from_millis(1_000)));
        let end = own.deadline().expect("the service has a TTL");
        assert_eq!(end, later + Duration::from_secs(1));
        assert!(own.expire(end));
        assert_eq!(own.deadline(), None);
        let health: Vec<Health> = own.instances.values().map(|instance| instance.service.health).collect();
        assert_eq!(health, [Health::Up, Health::Down]);
        assert_eq!(own.instances[&"web".to_owned()].service.reason, "TTL expired: no health update for 1 s");
        assert_eq!(own.register(web.into(), end), Ok(true), "it is up again");
    }
}
