//! Presents members and service instances as Consul's nodes, services and checks.
//!
//! Nothing here may depend on the node that responds or on its clock, because the index is a hash of the response.

use super::context::Context;
use super::error::Error;
use super::index::{self, Index};
use super::params::Params;
use crate::cluster;
use rumormill_api::{Catalog, InstanceView, MemberView};
use rumormill_core::{Address, Health, Status};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use xxhash_rust::xxh3::xxh3_128;

/// The parameters that narrow a list of nodes or instances.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(super) struct Filter {
    /// The required tags, in lower case.
    tags: BTreeSet<String>,
    node_meta: BTreeSet<(String, String)>,
    pub(super) only_passing: bool,
}

/// A view of the catalog without browser clients, members that have left, and instances without a valid address.
pub(super) struct Cluster<'a> {
    context: &'a Context,
    catalog: &'a Catalog,
    pub(super) filter: &'a Filter,
}

pub(super) struct Node<'a> {
    context: &'a Context,
    member: &'a MemberView,
    address: Address,
}

pub(super) struct Instance<'a> {
    pub(super) node: Node<'a>,
    pub(super) view: &'a InstanceView,
    address: &'a str,
}

impl Filter {
    pub(super) fn parse(params: &Params) -> Result<Self, Error> {
        let pair = |text: &str| {
            let (name, value) = text.split_once(':').unwrap_or((text, ""));
            (name.to_owned(), value.to_owned())
        };
        Ok(Self {
            tags: params.all("tag").map(str::to_lowercase).collect(),
            node_meta: params.all("node-meta").map(pair).collect(),
            only_passing: params.boolean("passing")?.unwrap_or(params.has("passing")),
        })
    }
}

impl<'a> Cluster<'a> {
    pub(super) fn new(context: &'a Context, catalog: &'a Catalog, filter: &'a Filter) -> Self {
        Self { context, catalog, filter }
    }

    /// Returns the nodes that match `node-meta`, ordered by name.
    pub(super) fn nodes(&self) -> impl Iterator<Item = Node<'a>> {
        self.catalog.members.iter().filter_map(|member| self.present(member))
    }

    pub(super) fn node(&self, name: &str) -> Option<Node<'a>> {
        let at = self.catalog.members.binary_search_by(|member| member.id.as_str().cmp(name)).ok()?;
        self.present(&self.catalog.members[at])
    }

    fn present(&self, member: &'a MemberView) -> Option<Node<'a>> {
        let matches = self.filter.node_meta.iter().all(|(name, value)| member.tags.get(name) == Some(value));
        Node::new(self.context, member).filter(|_| matches && member.status != Status::Left)
    }

    /// Returns the instances that satisfy `is_wanted` and whose nodes match `node-meta`, ordered by node and ID.
    pub(super) fn instances(&self, is_wanted: impl Fn(&InstanceView) -> bool) -> Vec<Instance<'a>> {
        let present = |view: &'a InstanceView| {
            let address = cluster::host(view.address.as_deref()?)?;
            Some(Instance { node: self.node(view.node.as_str())?, view, address })
        };
        let wanted = self.catalog.instances.iter().filter(|view| is_wanted(view));
        let mut instances: Vec<_> = wanted.filter_map(present).collect();
        instances.sort_by_key(|instance| (&instance.view.node, &instance.view.id));
        instances
    }

    /// Returns the instances of a service that have all requested tags. Names and tags are case-insensitive.
    pub(super) fn service(&self, name: &str) -> Vec<Instance<'a>> {
        let mut instances = self.instances(|view| view.name.eq_ignore_ascii_case(name));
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
        instances.iter().map(|instance| (instance.view.id.clone(), instance.service())).collect()
    }
}

impl<'a> Node<'a> {
    /// Returns `None` for a browser client, which has no address.
    pub(super) fn new(context: &'a Context, member: &'a MemberView) -> Option<Self> {
        Some(Self { context, member, address: Address::new(member.address.as_deref()?).ok()? })
    }

    pub(super) fn member(&self) -> &'a MemberView {
        self.member
    }

    pub(super) fn address(&self) -> &Address {
        &self.address
    }

    /// Returns a UUID that is derived from the names of the cluster and the node (RFC 9562, version 8).
    pub(super) fn id(&self) -> String {
        let hash = xxh3_128(format!("{}\0{}", self.context.cluster, self.member.id).as_bytes());
        let hex = format!("{hash:032x}");
        format!("{}-{}-8{}-8{}-{}", &hex[..8], &hex[8..12], &hex[13..16], &hex[17..20], &hex[20..])
    }

    pub(super) fn json(&self) -> Value {
        let host = self.address.host();
        let node = json!({
            "ID": self.id(),
            "Node": self.member.id,
            "Address": host,
            "Datacenter": self.context.datacenter,
            "TaggedAddresses": { "lan": host, "wan": host },
            "Meta": self.member.tags,
        });
        with_indexes(node, &Value::Null)
    }

    /// Returns the check that reports whether the node is reachable. Clients recognise its ID.
    pub(super) fn check(&self) -> Value {
        let (health, output) = match self.member.status.is_active() {
            true => (Health::Up, "The node is reachable"),
            false => (Health::Down, "The node is down or is leaving"),
        };
        let check = json!({
            "Node": self.member.id,
            "CheckID": "serfHealth",
            "Name": "Serf Health Status",
            "Status": status(health),
            "Notes": "",
            "Output": output,
            "ServiceID": "",
            "ServiceName": "",
            "ServiceTags": [],
            "Type": "",
        });
        with_indexes(check, &Value::Null)
    }
}

impl Instance<'_> {
    /// Returns the instance's labels. If it was never given any, they are derived from its tag map.
    pub(super) fn tags(&self) -> Vec<String> {
        let pair = |(name, value): (&String, &String)| match value.is_empty() {
            true => name.clone(),
            false => format!("{name}={value}"),
        };
        self.view.labels.clone().unwrap_or_else(|| self.view.tags.iter().map(pair).collect())
    }

    pub(super) fn service(&self) -> Value {
        let weights = self.view.weights.unwrap_or_default();
        let service = json!({
            "ID": self.view.id,
            "Service": self.view.name,
            "Tags": self.tags(),
            // Consul leaves this empty if it is the node's address, but not all clients fall back to that.
            "Address": self.address,
            "Port": self.view.port.unwrap_or(0),
            "Meta": self.view.tags,
            "Weights": { "Passing": weights.passing, "Warning": weights.warning },
            "EnableTagOverride": false,
        });
        with_indexes(service, &Value::Null)
    }

    /// Returns the instance's own check, and another while it is in maintenance. An instance without a real check gets
    /// one too, because some proxies ignore instances that have none.
    pub(super) fn checks(&self) -> Vec<Value> {
        let (view, service) = (self.view, self.service());
        let check = |id: &str, name: &str, health: Health, notes: &str, output: &str, kind: &str| {
            let check = json!({
                "Node": view.node,
                "CheckID": id,
                "Name": name,
                "Status": status(health),
                "Notes": notes,
                "Output": output,
                "ServiceID": view.id,
                "ServiceName": view.name,
                "ServiceTags": service["Tags"],
                "Type": kind,
            });
            // Traefik watches only the checks, so a check must change when the address or port does.
            with_indexes(check, &service["ModifyIndex"])
        };
        let (health, output) = view.own_health();
        let kind = if view.ttl_ms.is_some() { "ttl" } else { "" };
        let ttl = view.check.as_ref();
        let id = ttl.map_or_else(|| default_check_id(&view.id), |ttl| ttl.id.clone());
        let name = ttl.map(|ttl| ttl.name.clone()).filter(|name| !name.is_empty());
        let name = name.unwrap_or_else(|| format!("Service '{}' check", view.name));
        let own = check(&id, &name, health, ttl.map_or("", |ttl| &ttl.notes), output, kind);
        let maintenance = view.maintenance.as_ref().map(|reason| {
            let id = format!("_service_maintenance:{}", view.id);
            check(&id, "Service Maintenance Mode", Health::Down, reason, "", "maintenance")
        });
        [own].into_iter().chain(maintenance).collect()
    }
}

/// The prefix of a check ID that is derived from an instance ID.
pub(super) const CHECK_PREFIX: &str = "service:";

pub(super) fn default_check_id(instance: &str) -> String {
    format!("{CHECK_PREFIX}{instance}")
}

/// Returns Consul's name for a health.
pub(super) fn status(health: Health) -> &'static str {
    match health {
        Health::Up => "passing",
        Health::Degraded => "warning",
        Health::Down => "critical",
    }
}

pub(super) fn parse_status(text: &str) -> Option<Health> {
    [Health::Up, Health::Degraded, Health::Down].into_iter().find(|health| status(*health) == text)
}

/// Adds `CreateIndex`, and a `ModifyIndex` that changes with the object and with `related`.
pub(super) fn with_indexes(mut object: Value, related: &Value) -> Value {
    let fingerprint = index::fingerprint(&related.to_string(), object.to_string().as_bytes());
    object["CreateIndex"] = 1.into();
    object["ModifyIndex"] = Index::first(fingerprint).get().into();
    object
}
