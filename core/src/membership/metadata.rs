//! A member's tags, and the services that it offers with their health.
//!
//! These correspond to Riak Core's node watcher, Serf's tags and Consul's services. Metadata is part of the
//! member's record, so it is disseminated, merged and purged with that record.

use super::instance_limits::{
    INSTANCE_BYTES_MAX, INSTANCE_TAGS_MAX, INSTANCES_BYTES_MAX, INSTANCES_MAX, LABEL_BYTES_MAX, LABELS_MAX,
    TAG_NAME_BYTES_MAX, TAG_VALUE_BYTES_MAX,
};
use crate::base::record;
use crate::id::Generation;
use alloc::borrow::ToOwned;
use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt;
use core::str::FromStr;
use serde::{Deserialize, Deserializer, Serialize, de};

/// Maximum number of services in a member's record. A member can have more [instances](INSTANCES_MAX).
pub const SERVICES_MAX: usize = 32;

/// Maximum number of tags of one member or service.
pub const TAGS_MAX: usize = 32;

/// Maximum length of the name of a service or tag, in bytes.
pub const NAME_BYTES_MAX: usize = 64;

/// Maximum length of a reason, an address or a tag's value, in bytes. Enough for a sentence or two.
pub const TEXT_BYTES_MAX: usize = 256;

/// Maximum total size of the strings in a member's metadata, in bytes.
///
/// For comparison, memberlist allows 512 bytes and Consul several thousand. The records of a thousand members
/// of this size still fit into one frame.
pub const METADATA_BYTES_MAX: usize = 8 * 1024;

/// Maximum TTL of a service's health, in milliseconds (30 days).
pub const TTL_MS_MAX: u64 = 30 * 24 * 3_600 * 1_000;

/// Labels by name, such as `zone` = `eu-1`. A label without a value maps to the empty string.
pub type Tags = BTreeMap<String, String>;

/// The health of a service.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Health {
    /// The service is working normally.
    #[default]
    Up,
    /// The service is available but impaired.
    Degraded,
    /// The service is unavailable.
    Down,
}

impl Health {
    /// Returns the name that the configuration, the API and the CLI use.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Up => "up",
            Self::Degraded => "degraded",
            Self::Down => "down",
        }
    }
}

impl fmt::Display for Health {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

/// The error returned when a string is not the name of a [`Health`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("unknown health; allowed: up, degraded, down")]
pub struct UnknownHealth;

impl FromStr for Health {
    type Err = UnknownHealth;
    fn from_str(word: &str) -> Result<Self, UnknownHealth> {
        [Self::Up, Self::Degraded, Self::Down]
            .into_iter()
            .find(|health| health.as_str() == word)
            .ok_or(UnknownHealth)
    }
}

/// The reason why tags or a service were rejected. The metadata is unchanged.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum InvalidMetadata {
    /// The name of a service or tag is empty, is too long or contains an invalid character.
    #[error("the name of a {0} must be 1 to {NAME_BYTES_MAX} letters, digits, '-', '_', '.' or '/'")]
    Name(&'static str),
    /// A string is too long or contains control characters.
    #[error("{0} must be at most {TEXT_BYTES_MAX} bytes long and without control characters")]
    Text(&'static str),
    /// The TTL is zero or exceeds [`TTL_MS_MAX`].
    #[error("the TTL must be between 1 ms and 30 days; leave it out if the health should not expire")]
    Ttl,
    /// The member already has the maximum number of services.
    #[error("a node may have at most {SERVICES_MAX} services; withdraw one first")]
    TooManyServices,
    /// There are too many tags.
    #[error("a node or a service may have at most {TAGS_MAX} tags")]
    TooManyTags,
    /// The total size exceeds [`METADATA_BYTES_MAX`].
    #[error("the tags and services of a node may total at most {METADATA_BYTES_MAX} bytes")]
    TooLarge,
    /// The ID of an instance is empty, is too long or contains control characters.
    #[error(
        "an instance ID must be 1 to {TEXT_BYTES_MAX} bytes without control characters, and not '.' or '..'"
    )]
    Id,
    /// An instance has too many tags, or an invalid one.
    #[error(
        "an instance may have at most {INSTANCE_TAGS_MAX} tags; the name of a tag must be 1 to \
         {TAG_NAME_BYTES_MAX} letters, digits, '-', '_', '.' or '/', and its value at most \
         {TAG_VALUE_BYTES_MAX} bytes without control characters"
    )]
    InstanceTags,
    /// An instance has too many labels, or an invalid one.
    #[error(
        "an instance may have at most {LABELS_MAX} labels, each of at most {LABEL_BYTES_MAX} bytes without \
         control characters"
    )]
    Labels,
    /// The ID of a check is empty, is too long or contains control characters.
    #[error("a check ID must be 1 to {} bytes without control characters", 2 * TEXT_BYTES_MAX)]
    CheckId,
    /// Another check of this member has the same ID.
    #[error("another check on this node has this ID; choose a different check ID")]
    DuplicateCheck,
    /// The time after which an instance that is down is deregistered is zero or exceeds [`TTL_MS_MAX`].
    #[error("the time until deregistration must be between 1 ms and 30 days")]
    DeregisterAfter,
    /// The size of an instance exceeds [`INSTANCE_BYTES_MAX`].
    #[error("an instance may total at most {INSTANCE_BYTES_MAX} bytes; remove some tags or labels")]
    InstanceTooLarge,
    /// The member would exceed [`INSTANCES_MAX`] or [`INSTANCES_BYTES_MAX`].
    #[error(
        "a node may have at most {INSTANCES_MAX} instances, which may total {INSTANCES_BYTES_MAX} bytes; \
         deregister one first"
    )]
    TooManyInstances,
    /// The node has no address, and the instance needs more than a [`Service`] can represent.
    #[error("a node without an address can publish only plain services, without an ID, labels or a check")]
    ClientInstance,
    /// A limit on checks or tagged addresses would be exceeded.
    #[error("too many {what}: the limit is {max}; remove some first")]
    Limit {
        /// The items that are limited.
        what: &'static str,
        /// Their maximum number.
        max: usize,
    },
}

/// A service that a member offers.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
pub struct Service {
    /// The service's name. Several members may offer a service with the same name, such as `web`.
    pub name: String,
    /// The service's health.
    #[serde(default)]
    pub health: Health,
    /// The reason for the service's health. May be empty.
    #[serde(default)]
    pub reason: String,
    /// The host name or IP address of the service, or `None` to use the node's host.
    #[serde(default)]
    pub address: Option<String>,
    /// The port of the service, if it has one.
    #[serde(default)]
    pub port: Option<u16>,
    /// The service's tags.
    #[serde(default, deserialize_with = "read_tags")]
    pub tags: Tags,
    /// How long the health remains valid unless the service is published again, in milliseconds. `None` means
    /// indefinitely. A TTL ensures that the service of a crashed application is marked as down.
    #[serde(default)]
    pub ttl_ms: Option<u64>,
}

impl Service {
    /// Creates a service that is up and has no other attributes.
    pub fn new(name: &str) -> Self {
        Self { name: name.to_owned(), ..Self::default() }
    }

    /// Returns this service with the given health and reason.
    #[must_use]
    pub fn with_health(self, health: Health, reason: &str) -> Self {
        Self { health, reason: reason.to_owned(), ..self }
    }

    /// Checks the service against all limits.
    pub fn check(&self) -> Result<(), InvalidMetadata> {
        self.check_without_tags()?;
        check_tags(&self.tags)
    }

    pub(super) fn check_without_tags(&self) -> Result<(), InvalidMetadata> {
        check_name("service", &self.name)?;
        check_text("a reason", &self.reason)?;
        check_text("an address", self.address.as_deref().unwrap_or_default())?;
        match self.ttl_ms {
            Some(ttl) if !(1..=TTL_MS_MAX).contains(&ttl) => Err(InvalidMetadata::Ttl),
            _ => Ok(()),
        }
    }

    pub(super) fn size_bytes(&self) -> usize {
        let address = self.address.as_ref().map_or(0, String::len);
        self.name.len() + self.reason.len() + address + tags_size_bytes(&self.tags)
    }
}

/// Checks the tags against all limits.
pub fn check_tags(tags: &Tags) -> Result<(), InvalidMetadata> {
    if tags.len() > TAGS_MAX {
        return Err(InvalidMetadata::TooManyTags);
    }
    tags.iter().try_for_each(|(name, value)| {
        check_name("tag", name)?;
        check_text("a tag's value", value)
    })
}

/// Deserializes at most [`TAGS_MAX`] tags.
pub(super) fn read_tags<'de, D: Deserializer<'de>>(d: D) -> Result<Tags, D::Error> {
    read_tags_upto(d, TAGS_MAX, InvalidMetadata::TooManyTags)
}

/// Deserializes tags, and fails with `error` if there are more than `max`.
pub(super) fn read_tags_upto<'de, D: Deserializer<'de>>(
    d: D,
    max: usize,
    error: InvalidMetadata,
) -> Result<Tags, D::Error> {
    struct BoundedTagsVisitor(usize, InvalidMetadata);
    impl<'de> de::Visitor<'de> for BoundedTagsVisitor {
        type Value = Tags;
        fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.write_str("tags by name")
        }
        fn visit_map<A: de::MapAccess<'de>>(self, mut entries: A) -> Result<Tags, A::Error> {
            let mut tags = Tags::new();
            while let Some((name, value)) = entries.next_entry()? {
                tags.insert(name, value);
                if tags.len() > self.0 {
                    return Err(de::Error::custom(self.1));
                }
            }
            Ok(tags)
        }
    }
    d.deserialize_map(BoundedTagsVisitor(max, error))
}

/// Deserializes at most [`SERVICES_MAX`] services.
fn read_services<'de, D: Deserializer<'de>>(d: D) -> Result<Vec<Service>, D::Error> {
    record::list::deserialize_weighted_records(d, SERVICES_MAX, |_| 1)
}

/// Parses a tag of the form `zone=eu-1` or `canary`.
pub fn read_tag(text: &str) -> Result<(String, String), InvalidMetadata> {
    let (name, value) = text.split_once('=').unwrap_or((text, ""));
    check_name("tag", name)?;
    check_text("a tag's value", value)?;
    Ok((name.to_owned(), value.to_owned()))
}

fn check_name(of: &'static str, name: &str) -> Result<(), InvalidMetadata> {
    if is_valid_name(name, NAME_BYTES_MAX) { Ok(()) } else { Err(InvalidMetadata::Name(of)) }
}

pub(super) fn is_valid_name(name: &str, bytes_max: usize) -> bool {
    let allowed = |b: u8| b.is_ascii_alphanumeric() || b"-_./".contains(&b);
    // Names are used in URL paths, and clients and proxies normalise these segments away.
    let is_lost = |part: &str| matches!(part, "" | "." | "..");
    (1..=bytes_max).contains(&name.len()) && name.bytes().all(allowed) && !name.split('/').any(is_lost)
}

pub(super) fn check_text(what: &'static str, text: &str) -> Result<(), InvalidMetadata> {
    if is_valid_text(text, TEXT_BYTES_MAX) { Ok(()) } else { Err(InvalidMetadata::Text(what)) }
}

pub(super) fn is_valid_text(text: &str, bytes_max: usize) -> bool {
    text.len() <= bytes_max && !text.chars().any(char::is_control)
}

pub(super) fn tags_size_bytes(tags: &Tags) -> usize {
    tags.iter().map(|(name, value)| name.len() + value.len()).sum()
}

/// The tags and services of one member.
///
/// Only the member itself creates a new version, which is always greater than any version that it has seen.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Metadata {
    /// Increases with every change.
    pub version: u64,
    /// The generation that published this metadata. Metadata of an earlier generation is ignored.
    pub generation: Generation,
    /// The member's labels.
    pub tags: Arc<Tags>,
    /// The member's services, sorted by name.
    #[serde(with = "record::list")]
    pub services: Arc<[Service]>,
}

impl Metadata {
    /// Checks the metadata against all limits.
    pub fn check(&self) -> Result<(), InvalidMetadata> {
        check_tags(&self.tags)?;
        self.services.iter().try_for_each(Service::check)?;
        if self.services.len() > SERVICES_MAX {
            return Err(InvalidMetadata::TooManyServices);
        }
        if self.bytes() > METADATA_BYTES_MAX {
            return Err(InvalidMetadata::TooLarge);
        }
        Ok(())
    }

    /// Returns the total size of all strings, in bytes.
    pub fn bytes(&self) -> usize {
        tags_size_bytes(&self.tags) + self.services.iter().map(Service::size_bytes).sum::<usize>()
    }
}

impl<'de> Deserialize<'de> for Metadata {
    fn deserialize<D: Deserializer<'de>>(d: D) -> Result<Self, D::Error> {
        #[derive(Deserialize)]
        #[serde(rename = "Metadata")]
        struct UncheckedMetadata {
            version: u64,
            generation: Generation,
            #[serde(deserialize_with = "read_tags")]
            tags: Tags,
            #[serde(deserialize_with = "read_services")]
            services: Vec<Service>,
        }
        let UncheckedMetadata { version, generation, tags, services } = UncheckedMetadata::deserialize(d)?;
        if !services.is_sorted_by(|a, b| a.name < b.name) {
            return Err(de::Error::custom("services must be unique and sorted by name"));
        }
        let metadata = Self { version, generation, tags: tags.into(), services: services.into() };
        metadata.check().map_err(de::Error::custom)?;
        Ok(metadata)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::membership::own_metadata::OwnMetadata;

    #[test]
    fn metadata_outside_the_limits_is_rejected() {
        let long = "x".repeat(TEXT_BYTES_MAX);
        let bad = |change: fn(&mut Service)| {
            let mut service = Service::new("web");
            change(&mut service);
            service.check()
        };
        assert_eq!(bad(|_| {}), Ok(()));
        assert_eq!(bad(|service| service.name = "a b".into()), Err(InvalidMetadata::Name("service")));
        assert_eq!(bad(|service| service.reason = "\n".into()), Err(InvalidMetadata::Text("a reason")));
        assert_eq!(bad(|service| service.ttl_ms = Some(0)), Err(InvalidMetadata::Ttl));
        assert_eq!(
            bad(|service| drop(service.tags.insert(String::new(), String::new()))),
            Err(InvalidMetadata::Name("tag"))
        );
        let many =
            |count: usize| (0..count).map(|n| (alloc::format!("t{n}"), long.clone())).collect::<Tags>();
        let mut own = OwnMetadata::default();
        assert_eq!(own.set_tags(many(TAGS_MAX + 1)), Err(InvalidMetadata::TooManyTags));
        assert_eq!(own.set_tags(many(TAGS_MAX)), Err(InvalidMetadata::TooLarge));
        assert_eq!(own.set_tags(many(8)), Ok(true));
        let json = serde_json::to_string(&own.build_next_version(Generation(1))).expect("it encodes");
        assert!(serde_json::from_str::<Metadata>(&json).is_ok());
        let forged = json.replace("\"t0\"", "\"t 0\"");
        assert!(serde_json::from_str::<Metadata>(&forged).is_err());
        assert_eq!(read_tag("zone=eu=1"), Ok(("zone".into(), "eu=1".into())));
        assert_eq!(read_tag("canary"), Ok(("canary".into(), "".into())));
        assert_eq!(read_tag("=x"), Err(InvalidMetadata::Name("tag")));
        assert_eq!("sick".parse::<Health>(), Err(UnknownHealth));
    }
}
