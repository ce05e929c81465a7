//! HTTP API bodies for service instances. The OpenAPI document names their schemas after services.

use crate::http::MemberView;
use rumormill_core::{
    CheckResult, Health, Instance, Member, NodeId, Service, TaggedAddress, Tags, TtlCheck, Weights,
};
use serde::{Deserialize, Deserializer, Serialize};
use std::collections::BTreeMap;

/// The health reason of a configured service until its check has a result.
pub const NOT_CHECKED: &str = "not checked yet";

/// An instance of a service as seen by this node.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = ServiceView))]
pub struct InstanceView {
    /// The member that publishes the instance.
    #[cfg_attr(feature = "openapi", schema(value_type = String))]
    pub node: NodeId,
    /// Identifies the instance on its member.
    pub id: String,
    /// Name of the service.
    pub name: String,
    /// The health that the member published, or `down` if the member is inactive or the instance is in
    /// maintenance.
    #[cfg_attr(feature = "openapi", schema(schema_with = schema::health))]
    pub health: Health,
    /// Explanation of the health status. Empty if none was given.
    pub reason: String,
    /// Host of the instance, which defaults to the host of its member. Null if neither has an address.
    pub address: Option<String>,
    /// Port of the instance. Null if none was given.
    pub port: Option<u16>,
    /// Tags of the instance.
    pub tags: Tags,
    /// Time for which the health status stays valid unless it is published again, in milliseconds. Null if it
    /// does not expire.
    pub ttl_ms: Option<u64>,
    /// Free-text labels in the order in which they were given. Absent if no list was given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub labels: Option<Vec<String>>,
    /// Weights for load balancing: `passing` while the instance is up, and `warning` while it is degraded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "openapi", schema(value_type = Option<Object>))]
    pub weights: Option<Weights>,
    /// The check that renews the TTL: its `id`, `name`, `notes` and `deregister_after_ms`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "openapi", schema(value_type = Option<Object>))]
    pub check: Option<TtlCheck>,
    /// The reason for maintenance. Absent unless the instance is in maintenance.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub maintenance: Option<String>,
    /// Whether the instance was registered to survive a restart of its node. Absent if false.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub persist: bool,
    /// The health that the member published. Absent unless `health` overrides it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reported: Option<ReportedHealth>,
    /// The instance's checks, each with its `id`, `kind`, `health`, `output`, `name` and `notes`. Absent if the
    /// other fields describe the only result.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[cfg_attr(feature = "openapi", schema(value_type = Vec<Object>))]
    pub checks: Vec<CheckResult>,
    /// Additional addresses, each with its `tag`, `address` and `port`. Absent if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[cfg_attr(feature = "openapi", schema(value_type = Vec<Object>))]
    pub tagged_addresses: Vec<TaggedAddress>,
    /// Consul's `EnableTagOverride`, which has no effect. Absent if false.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub tag_override: bool,
}

/// The health of an instance, regardless of maintenance and of its member's status.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct ReportedHealth {
    /// The health status.
    #[cfg_attr(feature = "openapi", schema(schema_with = schema::health))]
    pub health: Health,
    /// Explanation of the health status. Empty if none was given.
    pub reason: String,
}

impl InstanceView {
    /// Returns a check that the node has rejected without marking this instance as down.
    pub fn ignored_check(&self) -> Option<&CheckResult> {
        self.checks.iter().find(|result| result.kind == CheckResult::REJECTED && result.health == Health::Up)
    }

    /// Describes an instance of `member`.
    pub fn new(member: &Member, instance: &Instance) -> Self {
        let Service { name, health, reason, address, port, tags, ttl_ms } = instance.service.clone();
        let (health, reason, reported) = match instance.held_down(member.status) {
            Some(why) => (Health::Down, why.to_owned(), Some(ReportedHealth { health, reason })),
            None => (health, reason, None),
        };
        Self {
            node: member.id.clone(),
            id: instance.id.clone(),
            name,
            health,
            reason,
            address: address.or_else(|| Some(member.address.as_ref()?.host().to_owned())),
            port,
            tags,
            ttl_ms,
            labels: instance.labels.clone(),
            weights: instance.weights,
            check: instance.check.clone(),
            maintenance: instance.maintenance.clone(),
            persist: instance.persist,
            reported,
            checks: instance.checks.clone(),
            tagged_addresses: instance.tagged_addresses.clone(),
            tag_override: instance.tag_override,
        }
    }

    /// Returns the health and the reason that the member published, regardless of maintenance and of the
    /// member's status.
    pub fn own_health(&self) -> (Health, &str) {
        match &self.reported {
            Some(own) => (own.health, &own.reason),
            None => (self.health, &self.reason),
        }
    }
}

/// Response to `GET services`, `POST services` and `DELETE services/{id}`.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = ServiceList))]
pub struct InstanceList {
    /// The instances of all members, sorted by node, service name and ID.
    #[serde(rename = "services")]
    pub instances: Vec<InstanceView>,
    /// Descriptions of likely mistakes in a registration, each with its remedy. Absent if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
}

impl InstanceList {
    /// Creates a list without warnings.
    pub fn new(instances: Vec<InstanceView>) -> Self {
        Self { instances, warnings: Vec::new() }
    }
}

/// An event of `GET watch/cluster`: a snapshot of all members and their instances.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = ClusterView))]
pub struct Catalog {
    /// All known members, sorted by name.
    pub members: Vec<MemberView>,
    /// All known instances, sorted by node, service name and ID.
    #[serde(rename = "services")]
    pub instances: Vec<InstanceView>,
    /// The checks that apply to a whole member, for the members that have any. They are not serialised, because
    /// the health of each instance includes them.
    #[serde(skip)]
    pub node_checks: BTreeMap<NodeId, Vec<CheckResult>>,
}

impl Catalog {
    /// Creates a catalog from sorted lists.
    pub fn new(members: Vec<MemberView>, instances: Vec<InstanceView>) -> Self {
        Self { members, instances, node_checks: BTreeMap::new() }
    }

    /// Returns the member with the given name.
    pub fn member(&self, id: &NodeId) -> Option<&MemberView> {
        self.members.binary_search_by(|member| member.id.cmp(id)).ok().map(|at| &self.members[at])
    }
}

/// Request body of `POST services`, which registers an instance on this node or replaces it.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = ServiceBody))]
#[serde(deny_unknown_fields)]
pub struct InstanceBody {
    /// Name of the service: 1 to 64 letters, digits, `-`, `_`, `.` or `/`.
    pub name: String,
    /// Identifies the instance on this node, in at most 256 bytes. Defaults to `name`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<String>,
    /// The health status. Defaults to `up`.
    #[serde(default, deserialize_with = "read_health")]
    #[cfg_attr(feature = "openapi", schema(schema_with = schema::optional_health))]
    pub health: Health,
    /// Explanation of the health status, at most 256 bytes.
    #[serde(default)]
    pub reason: String,
    /// Host of the instance. Defaults to the host of the node.
    #[serde(default)]
    pub address: Option<String>,
    /// Port of the instance.
    #[serde(default)]
    pub port: Option<u16>,
    /// Tags of the instance, for example `{"version": "2"}`.
    #[serde(default)]
    pub tags: Tags,
    /// Free-text labels, for example `["traefik.enable=true"]`. Their order is kept.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub labels: Option<Vec<String>>,
    /// TTL of the health status in milliseconds, at most 30 days. The instance is marked as down unless it is
    /// registered again within this time.
    #[serde(default)]
    pub ttl_ms: Option<u64>,
    /// Whether the instance survives a restart of the node, which needs a data directory. By default it does if the node has
    /// one, unless the instance has a TTL.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub persist: Option<bool>,
    /// Health checks. The instance has the worst of their results and of `health`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub checks: Vec<CheckBody>,
}

/// A health check in a registration. It needs exactly one of `http`, `grpc`, `tcp` and `ttl_ms`. The node's setting
/// `check_networks` must allow the address of an HTTP or TCP check.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct CheckBody {
    /// Identifies the check on this node. Defaults to `service:ID:N` for the Nth check of the instance ID.
    pub id: Option<String>,
    /// An HTTP or HTTPS URL to request. Status 200 to 299 is up, 429 is degraded, and anything else is down.
    pub http: Option<String>,
    /// A host and port that must accept a connection.
    pub tcp: Option<String>,
    /// The time within which each heartbeat must follow the previous one, in milliseconds.
    pub ttl_ms: Option<u64>,
    /// The name to send as `Host` and to expect in the certificate. Defaults to the URL's host.
    pub server_name: Option<String>,
    /// Whether an HTTPS check accepts any certificate. Defaults to false.
    pub skip_verify: Option<bool>,
    /// Time between runs in milliseconds, at least 1000. Defaults to 10000.
    pub interval_ms: Option<u64>,
    /// Time limit of a run in milliseconds, at least 100. Defaults to 5000.
    pub timeout_ms: Option<u64>,
    /// Number of consecutive failures after which the check is down. Defaults to 1.
    pub failures: Option<u32>,
    /// A gRPC server whose standard health method must report `SERVING`, as `HOST:PORT` or `HOST:PORT/SERVICE`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub grpc: Option<String>,
    /// Whether a gRPC check uses TLS. Defaults to false.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tls: Option<bool>,
    /// By default, an HTTP check follows up to five redirects on the same scheme, host and port. With `false`, it follows none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub follow_redirects: Option<bool>,
}

/// Request body of `POST heartbeat`, which sets the result of a TTL check and restarts its TTL.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct HeartbeatBody {
    /// The ID of the check.
    pub check: String,
    /// The health status.
    #[cfg_attr(feature = "openapi", schema(schema_with = schema::health))]
    pub health: Health,
    /// Explanation of the health status, at most 256 bytes.
    #[serde(default)]
    pub reason: String,
}

/// Deserialises a health status. Null means the default, as for the other optional fields.
fn read_health<'de, D: Deserializer<'de>>(d: D) -> Result<Health, D::Error> {
    Option::deserialize(d).map(Option::unwrap_or_default)
}

impl From<Service> for InstanceBody {
    fn from(Service { name, health, reason, address, port, tags, ttl_ms }: Service) -> Self {
        Self { name, health, reason, address, port, tags, ttl_ms, ..Self::default() }
    }
}

impl From<InstanceBody> for Instance {
    fn from(body: InstanceBody) -> Self {
        let InstanceBody { name, id, health, reason, address, port, tags, labels, ttl_ms, persist, .. } =
            body;
        let mut instance = Self::new(Service { name, health, reason, address, port, tags, ttl_ms });
        instance.id = id.unwrap_or(instance.id);
        instance.labels = labels;
        instance.persist = persist == Some(true);
        instance
    }
}

#[cfg(feature = "openapi")]
pub(crate) mod schema {
    use rumormill_core::Health;
    use utoipa::openapi::schema::SchemaType;
    use utoipa::openapi::{Object, ObjectBuilder, Type};

    const ALL: [Health; 3] = [Health::Up, Health::Degraded, Health::Down];

    pub(crate) fn health() -> Object {
        ObjectBuilder::new().schema_type(Type::String).enum_values(Some(ALL.map(Health::as_str))).build()
    }

    pub(crate) fn optional_health() -> Object {
        let values = ALL.map(|health| Some(health.as_str())).into_iter().chain([None]);
        let kind = SchemaType::from_iter([Type::String, Type::Null]);
        ObjectBuilder::new().schema_type(kind).enum_values(Some(values)).build()
    }
}
