//! Presents members and service instances as Consul's nodes, services and checks.
//!
//! Nothing here may depend on the node that responds or on its clock, because the index is a hash of the response.

use super::context::ConsulContext;
use super::error::Error;
use super::index::{self, BlockingIndex};
use super::params::Params;
use super::results;
use crate::cluster;
use rumormill_api::{Catalog, InstanceView, MemberView};
use rumormill_core::{Address, CheckResult, Health, Status, service_name};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use xxhash_rust::xxh3::xxh3_128;

/// The parameters that narrow a list of nodes or instances.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(super) struct CatalogFilter {
    /// The required tags, in lower case.
    tags: BTreeSet<String>,
    node_meta: BTreeSet<(String, String)>,
    pub(super) only_passing: bool,
    /// Whether instances without an address are listed.
    keeps_missing_addresses: bool,
}

/// A view of the catalog without browser clients, members that have left, and instances without a valid address.
pub(super) struct FilteredCatalog<'a> {
    context: &'a ConsulContext,
    catalog: &'a Catalog,
    pub(super) filter: &'a CatalogFilter,
}

pub(super) struct Node<'a> {
    context: &'a ConsulContext,
    member: &'a MemberView,
    /// `None` for an outbound-only node.
    address: Option<Address>,
    check_results: &'a [CheckResult],
}

pub(super) struct Instance<'a> {
    pub(super) node: Node<'a>,
    pub(super) view: &'a InstanceView,
    address: &'a str,
}

impl CatalogFilter {
    /// Returns the filter for the endpoints under `agent/`.
    pub(super) fn for_agent() -> Self {
        Self { keeps_missing_addresses: true, ..Self::default() }
    }

    pub(super) fn parse(params: &Params) -> Result<Self, Error> {
        let pair = |text: &str| {
            let (name, value) = text.split_once(':').unwrap_or((text, ""));
            (name.to_owned(), value.to_owned())
        };
        Ok(Self {
            tags: params.all("tag").map(str::to_lowercase).collect(),
            node_meta: params.all("node-meta").map(pair).collect(),
            only_passing: params.boolean("passing")?.unwrap_or(params.has("passing")),
            keeps_missing_addresses: false,
        })
    }
}

impl<'a> FilteredCatalog<'a> {
    pub(super) fn new(context: &'a ConsulContext, catalog: &'a Catalog, filter: &'a CatalogFilter) -> Self {
        Self { context, catalog, filter }
    }

    /// Returns the nodes that match `node-meta`, ordered by name.
    pub(super) fn nodes(&self) -> impl Iterator<Item = Node<'a>> {
        self.catalog.members.iter().filter_map(|member| self.node_if_listed(member))
    }

    pub(super) fn node(&self, name: &str) -> Option<Node<'a>> {
        let at = self.catalog.members.binary_search_by(|member| member.id.as_str().cmp(name)).ok()?;
        self.node_if_listed(&self.catalog.members[at])
    }

    fn node_if_listed(&self, member: &'a MemberView) -> Option<Node<'a>> {
        let matches = self.filter.node_meta.iter().all(|(name, value)| member.tags.get(name) == Some(value));
        if !matches || member.status == Status::Left {
            return None;
        }
        let results = self.catalog.node_checks.get(&member.id).map_or(&[][..], Vec::as_slice);
        Some(Node { check_results: results, ..Node::new(self.context, member)? })
    }

    /// Returns the instances that satisfy `is_wanted` and whose nodes match `node-meta`, ordered by node and ID.
    pub(super) fn instances(&self, is_wanted: impl Fn(&InstanceView) -> bool) -> Vec<Instance<'a>> {
        let present = |view: &'a InstanceView| {
            let address = match view.address.as_deref() {
                None if self.filter.keeps_missing_addresses => "",
                address => cluster::host(address?)?,
            };
            Some(Instance { node: self.node(view.node.as_str())?, view, address })
        };
        let wanted = self.catalog.instances.iter().filter(|view| is_wanted(view));
        let mut instances: Vec<_> = wanted.filter_map(present).collect();
        instances.sort_by_key(|instance| (&instance.view.node, &instance.view.id));
        instances
    }

    /// Returns the instances of a service that have all requested tags. Names and tags are case-insensitive.
    pub(super) fn service_instances(&self, name: &str) -> Vec<Instance<'a>> {
        let mut instances = self.instances(|view| service_name::is_same(&view.name, name));
        if !self.filter.tags.is_empty() {
            instances.retain(|instance| {
                let tags = instance.tags().iter().map(|tag| tag.to_lowercase()).collect();
                self.filter.tags.is_subset(&tags)
            });
        }
        instances
    }

    /// Returns the instances of a node as a map from ID to service.
    pub(super) fn services_on(&self, node: &str) -> Value {
        let instances = self.instances(|view| view.node.as_str() == node);
        instances.iter().map(|instance| (instance.view.id.clone(), instance.service_json())).collect()
    }
}

impl<'a> Node<'a> {
    /// Returns `None` for a browser client.
    pub(super) fn new(context: &'a ConsulContext, member: &'a MemberView) -> Option<Self> {
        let address = match &member.address {
            Some(url) => Some(Address::new(url).ok()?),
            None if member.is_outbound_only() => None,
            None => return None,
        };
        Some(Self { context, member, address, check_results: &[] })
    }

    pub(super) fn member(&self) -> &'a MemberView {
        self.member
    }

    pub(super) fn address(&self) -> Option<&Address> {
        self.address.as_ref()
    }

    /// Returns a UUID that is derived from the names of the cluster and the node (RFC 9562, version 8).
    pub(super) fn uuid(&self) -> String {
        let hash = xxh3_128(format!("{}\0{}", self.context.cluster, self.member.id).as_bytes());
        let hex = format!("{hash:032x}");
        format!("{}-{}-8{}-8{}-{}", &hex[..8], &hex[8..12], &hex[13..16], &hex[17..20], &hex[20..])
    }

    pub(super) fn to_json(&self) -> Value {
        let host = self.address().map_or("", Address::host);
        let node = json!({
            "ID": self.uuid(),
            "Node": self.member.id,
            "Address": host,
            "Datacenter": self.context.datacenter,
            "TaggedAddresses": { "lan": host, "wan": host },
            "Meta": self.member.tags,
        });
        with_indexes(node, &Value::Null)
    }

    /// Returns `serfHealth`, followed by the [registered checks](Self::registered_checks).
    pub(super) fn checks(&self) -> Vec<Value> {
        let serf = with_indexes(self.check_json(&results::serf_health_check(self.member)), &Value::Null);
        [serf].into_iter().chain(self.registered_checks()).collect()
    }

    /// Returns the checks that clients have registered for the whole node, and its maintenance.
    pub(super) fn registered_checks(&self) -> Vec<Value> {
        let results = self.check_results.iter().map(results::node_check_result);
        results.map(|result| with_indexes(self.check_json(&result), &Value::Null)).collect()
    }

    fn check_json(&self, result: &CheckResult) -> Value {
        json!({
            "Node": self.member.id,
            "CheckID": result.id,
            "Name": result.name,
            "Status": status_name(result.health),
            "Notes": result.notes,
            "Output": result.output,
            "ServiceID": "",
            "ServiceName": "",
            "ServiceTags": [],
            "Type": result.kind,
        })
    }
}

impl Instance<'_> {
    /// Returns the instance's labels. If it was never given any, they are derived from its tag map.
    pub(super) fn tags(&self) -> Vec<String> {
        cluster::labels(self.view).into_owned()
    }

    pub(super) fn service_json(&self) -> Value {
        let weights = self.view.weights.unwrap_or_default();
        let mut service = json!({
            "ID": self.view.id,
            "Service": self.view.name,
            "Tags": self.tags(),
            // Consul's catalog leaves this empty if it is the node's address, but not all clients fall back to that.
            "Address": self.address,
            "Port": self.view.port.unwrap_or(0),
            "Meta": self.view.tags,
            "Weights": { "Passing": weights.passing, "Warning": weights.warning },
            "EnableTagOverride": self.view.tag_override,
        });
        for tagged in &self.view.tagged_addresses {
            service["TaggedAddresses"][&tagged.tag] =
                json!({ "Address": tagged.address, "Port": tagged.port });
        }
        with_indexes(service, &Value::Null)
    }

    /// Returns the instance's checks, without those of its node.
    pub(super) fn checks(&self) -> Vec<Value> {
        let service = self.service_json();
        let present = |result: &CheckResult| {
            let mut check = self.node.check_json(result);
            check["ServiceID"] = service["ID"].clone();
            check["ServiceName"] = service["Service"].clone();
            check["ServiceTags"] = service["Tags"].clone();
            // Traefik watches only the checks, so a check must change when the address or port does.
            with_indexes(check, &service["ModifyIndex"])
        };
        results::instance_check_results(self.view, self.node.check_results).iter().map(present).collect()
    }
}

/// Returns Consul's name for a health.
pub(super) fn status_name(health: Health) -> &'static str {
    match health {
        Health::Up => "passing",
        Health::Degraded => "warning",
        Health::Down => "critical",
    }
}

pub(super) fn parse_status(text: &str) -> Option<Health> {
    [Health::Up, Health::Degraded, Health::Down].into_iter().find(|health| status_name(*health) == text)
}

/// Adds `CreateIndex`, and a `ModifyIndex` that changes with the object and with `related`.
pub(super) fn with_indexes(mut object: Value, related: &Value) -> Value {
    let fingerprint = index::fingerprint(&related.to_string(), object.to_string().as_bytes());
    object["CreateIndex"] = 1.into();
    object["ModifyIndex"] = BlockingIndex::first(fingerprint).as_u64().into();
    object
}
