//! Builds the DNS records of one domain from members and services. This module performs no I/O.

use super::domain::{Domain, parse_name};
use crate::cluster::{self, is_dns_label, is_eligible_for_traffic, retain_healthiest, usable_instance};
use data_encoding::HEXLOWER;
use hickory_proto::rr::rdata::{CNAME, PTR, SRV, TXT};
use hickory_proto::rr::{Name, RData};
use rumormill_api::{Catalog, InstanceView, MemberView};
use rumormill_core::{Address, Health, NodeId, Status, service_name};
use std::borrow::Cow;
use std::collections::{BTreeSet, HashMap, HashSet};
use std::net::IpAddr;

pub(super) struct Zone {
    domain: Domain,
    /// The label that may precede the domain, in lower case.
    datacenter: String,
    /// The address records under `node` and `addr`. Empty non-terminals are included (RFC 8020).
    address_records: HashMap<Name, Vec<RData>>,
    /// The PTR record for the reverse name of each address. A node takes precedence over a service.
    pub(super) pointers: HashMap<Name, RData>,
    /// The eligible instances of each service, by its name in lower case.
    services: HashMap<String, Vec<InstanceRecords>>,
    /// Descriptions of the nodes, services and addresses that DNS cannot represent.
    pub(super) unrepresentable_names: BTreeSet<String>,
}

/// The records of an instance, and the attributes by which a query selects it.
struct InstanceRecords {
    host_record: RData,
    /// The tagged LAN address of the other IP version.
    other_family_record: Option<RData>,
    /// `None` if the instance has no port.
    srv: Option<RData>,
    health: Health,
    labels: Vec<String>,
}

impl Zone {
    pub(super) fn new(domain: Domain, datacenter: &str, catalog: &Catalog) -> Self {
        let catalog = &*catalog_before_leaving(catalog);
        let mut zone = Self {
            domain,
            datacenter: datacenter.to_ascii_lowercase(),
            address_records: HashMap::new(),
            services: HashMap::new(),
            pointers: HashMap::new(),
            unrepresentable_names: BTreeSet::new(),
        };
        for member in &catalog.members {
            zone.add_node(member);
        }
        for instance in &catalog.instances {
            zone.add_instance(instance, catalog);
        }
        zone
    }

    pub(super) fn apex(&self) -> &Name {
        &self.domain.apex
    }

    /// Returns the records of a name, or `None` if it does not exist. Names are case-insensitive.
    pub(super) fn records(&self, name: &Name) -> Option<Vec<&RData>> {
        let labels = self.relative_labels(name)?;
        let labels: Vec<&str> = labels.iter().map(String::as_str).collect();
        match labels[..] {
            [] | ["service"] | ["_tcp" | "_udp", "service"] | ["_tcp"] => Some(Vec::new()),
            [.., "node" | "addr"] => {
                Some(self.address_records.get(&self.domain.subdomain(&labels)?)?.iter().collect())
            }
            // The form of RFC 2782. As in Consul, the second label can be a tag, and `service` is optional.
            [service, protocol, "service"] | [service, protocol]
                if service.starts_with('_') && protocol.starts_with('_') =>
            {
                let tag = if matches!(protocol, "_tcp" | "_udp") { None } else { Some(&protocol[1..]) };
                let mut records = self.service_records(&service[1..], tag)?;
                records.retain(|record| !matches!(record, RData::CNAME(_)));
                Some(records)
            }
            [service, "service"] => self.service_records(service, None),
            [ref tag @ .., service, "service"] => self.service_records(service, Some(&tag.join("."))),
            _ => None,
        }
    }

    /// Returns `true` if the records of a name depend on the instances of all members.
    pub(super) fn is_service_name(&self, name: &Name) -> bool {
        let labels = self.relative_labels(name).unwrap_or_default();
        labels.last().is_some_and(|last| last != "node" && last != "addr")
    }

    /// Returns `true` for a name that Consul might resolve and this node cannot: one in another datacenter, a prepared
    /// query, or one of the service mesh.
    pub(super) fn is_unsupported(&self, name: &Name) -> bool {
        let labels = self.relative_labels(name).unwrap_or_default();
        let labels: Vec<&str> = labels.iter().map(String::as_str).collect();
        match labels[..] {
            [.., "service" | "node" | "addr"] => false,
            [_, .., "query" | "connect"] | [_, .., "service" | "node" | "query" | "connect", _] => {
                self.domain.uses_consul_conventions()
            }
            _ => false,
        }
    }

    /// Returns the labels that precede the datacenter and the domain, in lower case.
    fn relative_labels(&self, name: &Name) -> Option<Vec<String>> {
        if !self.apex().zone_of(name) {
            return None;
        }
        let count = name.iter().len() - self.apex().iter().len();
        let lower_case = |label| String::from_utf8_lossy(label).to_ascii_lowercase();
        let mut labels: Vec<String> = name.iter().take(count).map(lower_case).collect();
        // Consul also accepts `dc1.dc` for `dc1`.
        if matches!(&labels[..], [.., datacenter, suffix] if suffix == "dc" && !matches!(datacenter.as_str(), "service" | "node" | "addr"))
        {
            labels.pop();
        }
        // A datacenter with one of these names would hide the names that omit it.
        labels
            .pop_if(|last| *last == self.datacenter && !matches!(last.as_str(), "service" | "node" | "addr"));
        Some(labels)
    }

    fn service_records(&self, service: &str, tag: Option<&str>) -> Option<Vec<&RData>> {
        let mut endpoints: Vec<&InstanceRecords> = self.services.get(service)?.iter().collect();
        if let Some(tag) = tag {
            endpoints.retain(|endpoint| endpoint.labels.iter().any(|label| label.eq_ignore_ascii_case(tag)));
        }
        if self.domain.uses_consul_conventions() {
            endpoints.retain(|endpoint| endpoint.health != Health::Down);
        } else {
            retain_healthiest(&mut endpoints, |endpoint| endpoint.health);
        }
        let exists_without_records = tag.is_none() && !self.domain.uses_consul_conventions();
        if endpoints.is_empty() && !exists_without_records {
            return None;
        }
        let mut records: HashSet<&RData> = endpoints.iter().map(|endpoint| &endpoint.host_record).collect();
        records.extend(endpoints.iter().filter_map(|endpoint| endpoint.other_family_record.as_ref()));
        // A name has either address records or a CNAME, never both.
        if records.iter().any(|host| host.ip_addr().is_some()) {
            records.retain(|host| host.ip_addr().is_some());
        }
        records.extend(endpoints.iter().filter_map(|endpoint| endpoint.srv.as_ref()));
        Some(records.into_iter().collect())
    }

    fn add_node(&mut self, member: &MemberView) {
        let Some(address) = member.address.as_deref().and_then(|url| Address::new(url).ok()) else { return };
        match self.node_name(&member.id).zip(host_record(address.host())) {
            Some((name, host)) if member.status.is_active() => {
                self.add_pointer(&host, &name);
                if self.domain.uses_consul_conventions() && host.ip_addr().is_some() {
                    for (tag, value) in &member.tags {
                        self.add_host(name.clone(), tag_record(tag, value));
                    }
                }
                self.add_host(name, Some(host));
            }
            Some((name, _)) => self.add_host(name, None),
            None => drop(self.unrepresentable_names.insert(format!("node '{}'", member.id))),
        }
    }

    fn add_instance(&mut self, instance: &InstanceView, catalog: &Catalog) {
        if !is_dns_label(&instance.name) {
            self.unrepresentable_names.insert(format!("service '{}'", instance.name));
            return;
        }
        let Some(usable) = usable_instance(instance) else {
            self.unrepresentable_names
                .insert(format!("the address of service '{}' on '{}'", instance.id, instance.node));
            return;
        };
        let endpoint =
            if is_eligible_for_traffic(instance, catalog) { self.instance_records(&usable) } else { None };
        self.services.entry(service_name::normalize(&instance.name)).or_default().extend(endpoint);
    }

    fn instance_records(&mut self, instance: &InstanceView) -> Option<InstanceRecords> {
        let host = host_record(instance.address.as_deref()?)?;
        let target = self.srv_target(instance, &host);
        let srv =
            instance.port.zip(target).map(|(port, target)| SRV::new(1, srv_weight(instance), port, target));
        let labels = cluster::labels(instance).into_owned();
        let other_family_record = other_family_record(instance, &host);
        if let Some(name) = self.domain.subdomain(&[&instance.name, "service"]) {
            self.add_pointer(&host, &name);
        }
        Some(InstanceRecords {
            host_record: host,
            other_family_record,
            srv: srv.map(RData::SRV),
            health: instance.health,
            labels,
        })
    }

    /// Returns the target of an SRV record, which must not be an alias. It is the instance's host name, the
    /// node's name, or a name generated from the IP address.
    fn srv_target(&mut self, instance: &InstanceView, host: &RData) -> Option<Name> {
        if let RData::CNAME(CNAME(name)) = host {
            return Some(name.clone());
        }
        if let Some(node) = self.node_name(&instance.node)
            && self.address_records.get(&node).is_some_and(|records| {
                records.iter().filter(|record| !matches!(record, RData::TXT(_))).eq([host])
            })
        {
            return Some(node);
        }
        let digits = match host.ip_addr()? {
            IpAddr::V4(address) => HEXLOWER.encode(&address.octets()),
            IpAddr::V6(address) => HEXLOWER.encode(&address.octets()),
        };
        let name = self.domain.subdomain(&[&digits, "addr"])?;
        self.add_host(name.clone(), Some(host.clone()));
        Some(name)
    }

    fn add_pointer(&mut self, host: &RData, name: &Name) {
        if let Some(address) = host.ip_addr() {
            self.pointers.entry(address.into()).or_insert_with(|| RData::PTR(PTR(name.clone())));
        }
    }

    fn add_host(&mut self, name: Name, record: Option<RData>) {
        for labels in 1..name.iter().len() {
            self.address_records.entry(name.trim_to(labels)).or_default();
        }
        let records = self.address_records.entry(name).or_default();
        if let Some(record) = record
            && !records.contains(&record)
        {
            records.push(record);
        }
    }

    /// Returns the name of a node. Dots in its ID separate labels, as in the host name that it often contains.
    fn node_name(&self, node: &NodeId) -> Option<Name> {
        let labels: Vec<&str> = node.as_str().split('.').chain(["node"]).collect();
        self.domain.subdomain(&labels)
    }
}

/// Returns the catalog as if this node were not leaving. Its own clients then get the same answers until it exits,
/// instead of caching that its instances do not exist.
fn catalog_before_leaving(catalog: &Catalog) -> Cow<'_, Catalog> {
    let mut catalog = Cow::Borrowed(catalog);
    if let Some(at) = catalog.members.iter().position(|member| member.is_self && !member.status.is_active()) {
        let Catalog { members, instances, .. } = catalog.to_mut();
        members[at].status = Status::Alive;
        for instance in instances.iter_mut().filter(|instance| instance.node == members[at].id) {
            instance.health = instance.own_health().0;
        }
    }
    catalog
}

fn other_family_record(instance: &InstanceView, host: &RData) -> Option<RData> {
    let tag = if host.ip_addr()?.is_ipv4() { "lan_ipv6" } else { "lan_ipv4" };
    let tagged = instance.tagged_addresses.iter().find(|tagged| tagged.tag == tag)?;
    let record = RData::from(tagged.address.parse::<IpAddr>().ok()?);
    (record.record_type() != host.record_type()).then_some(record)
}

/// Returns the TXT record of a node's tag. As in Consul, a name that starts with `rfc1035-` is omitted.
fn tag_record(name: &str, value: &str) -> Option<RData> {
    let text = if name.starts_with("rfc1035-") && !value.is_empty() {
        value.to_owned()
    } else {
        format!("{name}={value}")
    };
    TXT::try_new(text.as_bytes().chunks(u8::MAX.into())).ok().map(RData::TXT)
}

/// Returns the weight of an instance's SRV record.
fn srv_weight(instance: &InstanceView) -> u16 {
    let weights = instance.weights.unwrap_or_default();
    let weight = if instance.health == Health::Up { weights.passing } else { weights.warning };
    weight.try_into().unwrap_or(u16::MAX)
}

/// Returns the A, AAAA or CNAME record for a host.
fn host_record(text: &str) -> Option<RData> {
    let text = cluster::host(text)?;
    if let Ok(address) = text.parse::<IpAddr>() {
        return Some(address.into());
    }
    parse_name(text).map(|name| RData::CNAME(CNAME(name)))
}
