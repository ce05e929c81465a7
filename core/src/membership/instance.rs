//! A service instance: a [`Service`] with an ID, so that one member can offer a service several times.

use super::check::{self, CheckResult, RESULTS_BYTES_MAX};
use super::member::Status;
use super::metadata::{self, Health, InvalidMetadata, Service, TEXT_BYTES_MAX, TTL_MS_MAX, Tags};
use crate::base::record;
use alloc::borrow::ToOwned;
use alloc::string::String;
use alloc::vec::Vec;
use serde::{Deserialize, Deserializer, Serialize};

pub use super::instance_limits::{
    INSTANCE_BYTES_MAX, INSTANCE_TAGS_MAX, INSTANCES_BYTES_MAX, INSTANCES_MAX, LABEL_BYTES_MAX, LABELS_MAX,
    TAG_NAME_BYTES_MAX, TAG_VALUE_BYTES_MAX,
};

/// Maximum number of tagged addresses of one instance.
const TAGGED_ADDRESSES_MAX: usize = 64;

/// Size charged for each label and tag in addition to its text, so that empty ones also count.
const ITEM_BYTES: usize = 16;

/// One instance of a service on a member.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(into = "EncodedInstance", try_from = "EncodedInstance")]
pub struct Instance {
    /// Identifies the instance on its member. Defaults to the name of the service.
    pub id: String,
    /// The name, health, address and tags. An instance may have more and longer tags than
    /// [`Service::check`] allows.
    pub service: Service,
    /// Free-text labels in the order in which they were given, or `None` if no list was given. Consul calls
    /// them tags.
    pub labels: Option<Vec<String>>,
    /// The weights for load balancing.
    pub weights: Option<Weights>,
    /// The description of the check that renews the TTL.
    pub check: Option<TtlCheck>,
    /// The reason for maintenance. While it is set, the instance is reported as down.
    pub maintenance: Option<String>,
    /// Whether a node with a data directory registers the instance again after a restart.
    pub persist: bool,
    /// The results that the health in `service` combines. Empty if the other fields describe the only result. A
    /// node fills this in, and ignores it in a registration.
    pub checks: Vec<CheckResult>,
    /// Additional addresses, such as the one for clients in another network.
    pub tagged_addresses: Vec<TaggedAddress>,
    /// Consul's `EnableTagOverride`. It is stored for Consul's clients, and has no effect.
    pub tag_override: bool,
}

/// An additional address of an instance.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TaggedAddress {
    /// The purpose of the address, such as `wan`.
    pub tag: String,
    /// The address, in a form that the instance's clients define.
    pub address: String,
    /// The port, or 0 if there is none.
    pub port: u16,
}

impl TaggedAddress {
    /// Creates a tagged address.
    pub fn new(tag: &str, address: &str, port: u16) -> Self {
        Self { tag: tag.to_owned(), address: address.to_owned(), port }
    }
}

/// The share of requests that an instance should receive, relative to other instances.
#[non_exhaustive]
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Weights {
    /// The weight while the instance is up.
    pub passing: u32,
    /// The weight while the instance is degraded.
    pub warning: u32,
}

impl Weights {
    /// Creates the weights for an instance that is up and for one that is degraded.
    pub fn new(passing: u32, warning: u32) -> Self {
        Self { passing, warning }
    }
}

impl Default for Weights {
    fn default() -> Self {
        Self::new(1, 1)
    }
}

/// Describes the check through which an application reports its health. The TTL is [`Service::ttl_ms`].
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct TtlCheck {
    /// Identifies the check on its member.
    pub id: String,
    /// The display name. May be empty.
    pub name: String,
    /// Notes for operators. May be empty.
    pub notes: String,
    /// How long the instance's own health may be down before it is deregistered, in milliseconds. `None`
    /// means indefinitely.
    pub deregister_after_ms: Option<u64>,
}

impl TtlCheck {
    /// Creates a check that has only an ID.
    pub fn new(id: &str) -> Self {
        Self { id: id.to_owned(), ..Self::default() }
    }

    fn validate(&self) -> Result<(), InvalidMetadata> {
        // The default ID is `service:` followed by the instance's ID, so it needs more room than that ID.
        if self.id.is_empty() || !metadata::is_valid_text(&self.id, 2 * TEXT_BYTES_MAX) {
            return Err(InvalidMetadata::CheckId);
        }
        metadata::check_text("a check's name", &self.name)?;
        metadata::check_text("a check's notes", &self.notes)?;
        match self.deregister_after_ms {
            Some(after) if !(1..=TTL_MS_MAX).contains(&after) => Err(InvalidMetadata::DeregisterAfter),
            _ => Ok(()),
        }
    }
}

impl Instance {
    /// Creates an instance whose ID is the name of the service.
    pub fn new(service: Service) -> Self {
        let id = service.name.clone();
        Self {
            id,
            service,
            labels: None,
            weights: None,
            check: None,
            maintenance: None,
            persist: false,
            checks: Vec::new(),
            tagged_addresses: Vec::new(),
            tag_override: false,
        }
    }

    /// Returns this instance with the given ID.
    #[must_use]
    pub fn with_id(self, id: &str) -> Self {
        Self { id: id.to_owned(), ..self }
    }

    /// Checks the instance against all limits.
    pub fn check(&self) -> Result<(), InvalidMetadata> {
        self.service.check_without_tags()?;
        // IDs are used in URL paths, and clients and proxies normalise these segments away.
        if matches!(self.id.as_str(), "" | "." | "..") || !metadata::is_valid_text(&self.id, TEXT_BYTES_MAX) {
            return Err(InvalidMetadata::Id);
        }
        let is_tag = |(name, value): (&String, &String)| {
            metadata::is_valid_name(name, TAG_NAME_BYTES_MAX)
                && metadata::is_valid_text(value, TAG_VALUE_BYTES_MAX)
        };
        if self.service.tags.len() > INSTANCE_TAGS_MAX || !self.service.tags.iter().all(is_tag) {
            return Err(InvalidMetadata::InstanceTags);
        }
        let labels = self.labels.as_deref().unwrap_or_default();
        if labels.len() > LABELS_MAX
            || !labels.iter().all(|label| metadata::is_valid_text(label, LABEL_BYTES_MAX))
        {
            return Err(InvalidMetadata::Labels);
        }
        self.check.as_ref().map_or(Ok(()), TtlCheck::validate)?;
        metadata::check_text("a maintenance reason", self.maintenance.as_deref().unwrap_or_default())?;
        check::validate_results(&self.checks)?;
        if self.tagged_addresses.len() > TAGGED_ADDRESSES_MAX {
            return Err(InvalidMetadata::Limit { what: "tagged addresses", max: TAGGED_ADDRESSES_MAX });
        }
        for tagged in &self.tagged_addresses {
            metadata::check_text("the tag of an address", &tagged.tag)?;
            metadata::check_text("a tagged address", &tagged.address)?;
        }
        if self.definition_bytes() > INSTANCE_BYTES_MAX {
            Err(InvalidMetadata::InstanceTooLarge)
        } else {
            Ok(())
        }
    }

    /// Returns the reason why the instance counts as down regardless of its own health, if there is one.
    /// `status` is the status of its member.
    pub fn held_down(&self, status: Status) -> Option<&str> {
        match status {
            Status::Down => Some("its node is down"),
            Status::Leaving => Some("its node is leaving"),
            Status::Left => Some("its node has left"),
            Status::Joining | Status::Alive | Status::Suspect => self
                .maintenance
                .as_deref()
                .map(|reason| if reason.is_empty() { "maintenance" } else { reason }),
        }
    }

    /// Returns the service with the health that other nodes report for it.
    pub fn service_with_effective_health(&self, status: Status) -> Service {
        match self.held_down(status) {
            Some(reason) => self.service.clone().with_health(Health::Down, reason),
            None => self.service.clone(),
        }
    }

    /// Returns `true` if a [`Service`] in the member record can represent the instance completely.
    pub(crate) fn fits_in_member_record(&self) -> bool {
        let Self {
            id,
            service,
            labels: None,
            weights: None,
            check: None,
            maintenance: None,
            persist: false,
            checks,
            tagged_addresses,
            tag_override: false,
        } = self
        else {
            return false;
        };
        *id == service.name && checks.is_empty() && tagged_addresses.is_empty() && service.check().is_ok()
    }

    /// Returns the size including the results of checks.
    pub(crate) fn size_bytes(&self) -> usize {
        self.definition_bytes() + check::results_size_bytes(&self.checks)
    }

    /// Returns the size that counts towards the limits. Both reasons count with their maximum length, so that
    /// a change of health never exceeds a limit. The results of checks have a separate limit.
    #[doc(hidden)]
    pub fn definition_bytes(&self) -> usize {
        let Service { name, address, tags, .. } = &self.service;
        let labels = self.labels.iter().flatten().map(|label| ITEM_BYTES + label.len());
        let tags = tags.iter().map(|(name, value)| ITEM_BYTES + name.len() + value.len());
        let check =
            self.check.as_ref().map_or(0, |check| check.id.len() + check.name.len() + check.notes.len());
        let texts = self.id.len() + name.len() + address.as_ref().map_or(0, String::len) + check;
        let addresses =
            self.tagged_addresses.iter().map(|tagged| ITEM_BYTES + tagged.tag.len() + tagged.address.len());
        2 * TEXT_BYTES_MAX + texts + labels.chain(tags).chain(addresses).sum::<usize>()
    }
}

/// Checks the limits that apply to all instances of a member together.
pub(super) fn check_total_limits<'a>(
    instances: impl Iterator<Item = &'a Instance>,
) -> Result<(), InvalidMetadata> {
    let mut bytes = 0;
    let mut result_bytes = 0;
    for (position, instance) in instances.enumerate() {
        bytes += instance.definition_bytes();
        result_bytes += check::results_size_bytes(&instance.checks);
        if position >= INSTANCES_MAX || bytes > INSTANCES_BYTES_MAX {
            return Err(InvalidMetadata::TooManyInstances);
        }
    }
    if result_bytes > RESULTS_BYTES_MAX {
        return Err(InvalidMetadata::Limit { what: "bytes of check results", max: RESULTS_BYTES_MAX });
    }
    Ok(())
}

impl From<Service> for Instance {
    fn from(service: Service) -> Self {
        Self::new(service)
    }
}

/// The serialised form of an [`Instance`], on the wire and in the data directory.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
struct EncodedInstance {
    id: String,
    #[serde(rename = "name")]
    service_name: String,
    health: Health,
    #[serde(rename = "reason")]
    health_reason: String,
    address: Option<String>,
    port: Option<u16>,
    #[serde(deserialize_with = "read_tags")]
    tags: Tags,
    ttl_ms: Option<u64>,
    labels: Option<Labels>,
    weights: Option<Weights>,
    #[serde(rename = "check")]
    ttl_check: Option<record::Record<TtlCheck>>,
    #[serde(rename = "maintenance")]
    maintenance_reason: Option<String>,
    #[serde(rename = "persist")]
    is_persistent: bool,
    #[serde(
        rename = "checks",
        serialize_with = "record::list::serialize",
        deserialize_with = "check::read_results"
    )]
    check_results: Vec<CheckResult>,
    #[serde(deserialize_with = "record::bounded::<TAGGED_ADDRESSES_MAX, _, _>")]
    tagged_addresses: Vec<TaggedAddress>,
    #[serde(rename = "tag_override")]
    allows_tag_override: bool,
}

#[derive(Serialize, Deserialize)]
struct Labels(#[serde(deserialize_with = "record::bounded::<LABELS_MAX, _, _>")] Vec<String>);

fn read_tags<'de, D: Deserializer<'de>>(d: D) -> Result<Tags, D::Error> {
    metadata::read_tags_upto(d, INSTANCE_TAGS_MAX, InvalidMetadata::InstanceTags)
}

impl From<Instance> for EncodedInstance {
    fn from(instance: Instance) -> Self {
        let Instance { id, service, labels, weights, check, maintenance, persist, .. } = instance;
        let Service { name, health, reason, address, port, tags, ttl_ms } = service;
        let labels = labels.map(Labels);
        let check = check.map(record::Record);
        Self {
            id,
            service_name: name,
            health,
            health_reason: reason,
            address,
            port,
            tags,
            ttl_ms,
            labels,
            weights,
            ttl_check: check,
            maintenance_reason: maintenance,
            is_persistent: persist,
            check_results: instance.checks,
            tagged_addresses: instance.tagged_addresses,
            allows_tag_override: instance.tag_override,
        }
    }
}

impl TryFrom<EncodedInstance> for Instance {
    type Error = InvalidMetadata;

    fn try_from(encoded: EncodedInstance) -> Result<Self, InvalidMetadata> {
        let service = Service {
            name: encoded.service_name,
            health: encoded.health,
            reason: encoded.health_reason,
            address: encoded.address,
            port: encoded.port,
            tags: encoded.tags,
            ttl_ms: encoded.ttl_ms,
        };
        let instance = Self {
            id: encoded.id,
            service,
            labels: encoded.labels.map(|labels| labels.0),
            weights: encoded.weights,
            check: encoded.ttl_check.map(|check| check.0),
            maintenance: encoded.maintenance_reason,
            persist: encoded.is_persistent,
            checks: encoded.check_results,
            tagged_addresses: encoded.tagged_addresses,
            tag_override: encoded.allows_tag_override,
        };
        instance.check().map(|()| instance)
    }
}
