//! Builds DNS records from members and services. This module performs no I/O.

use crate::cluster::{self, healthiest_instances, is_label, usable_instance};
use data_encoding::HEXLOWER;
use hickory_proto::rr::rdata::{CNAME, SRV};
use hickory_proto::rr::{Name, RData};
use rumormill_api::{Catalog, InstanceView, MemberView};
use rumormill_core::{Address, Health, NodeId, Status};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::net::IpAddr;
use std::sync::LazyLock;

/// The name of the zone.
pub(super) static APEX: LazyLock<Name> = LazyLock::new(|| name(&[]).expect("it is one label"));

/// The parent of all service names.
pub(super) static SERVICES: LazyLock<Name> = LazyLock::new(|| name(&["service"]).expect("a valid label"));

#[derive(Default)]
pub(super) struct Zone {
    /// The records by name. Empty non-terminals are included (RFC 8020).
    records: HashMap<Name, HashSet<RData>>,
    /// Descriptions of the nodes, services and addresses that DNS cannot represent.
    pub(super) left_out: BTreeSet<String>,
}

impl Zone {
    pub(super) fn new(catalog: &Catalog) -> Self {
        let catalog = &*before_leaving(catalog);
        let mut zone = Self::default();
        zone.records.entry(APEX.clone()).or_default();
        catalog.members.iter().for_each(|member| zone.add_node(member));
        let mut services: BTreeMap<String, Vec<InstanceView>> = BTreeMap::new();
        for service in &catalog.instances {
            if !is_label(&service.name) {
                zone.left_out.insert(format!("service '{}'", service.name));
            } else if let Some(service) = usable_instance(service) {
                services.entry(service.name.to_ascii_lowercase()).or_default().push(service);
            } else {
                zone.left_out
                    .insert(format!("the address of service '{}' on '{}'", service.id, service.node));
            }
        }
        for (label, instances) in services {
            zone.add_service(&label, &healthiest_instances(instances, catalog));
        }
        zone
    }

    /// Returns the records of a name, or `None` if it does not exist. Names are case-insensitive.
    pub(super) fn records(&self, name: &Name) -> Option<&HashSet<RData>> {
        self.records.get(name)
    }

    fn add_node(&mut self, member: &MemberView) {
        let Some(address) = member.address.as_deref().and_then(|url| Address::new(url).ok()) else { return };
        match node_name(&member.id).zip(host(address.host())) {
            Some((name, host)) => self.add(name, member.status.is_active().then_some(host)),
            None => drop(self.left_out.insert(format!("node '{}'", member.id))),
        }
    }

    fn add_service(&mut self, label: &str, instances: &[InstanceView]) {
        let (mut hosts, mut ports) = (Vec::new(), Vec::new());
        for instance in instances {
            let Some(host) = instance.address.as_deref().and_then(host) else { continue };
            if let Some((port, target)) = instance.port.zip(self.target(instance, &host)) {
                ports.push(RData::SRV(SRV::new(1, weight(instance), port, target)));
            }
            hosts.push(host);
        }
        // A name has either address records or a CNAME, never both.
        if hosts.iter().any(|host| host.ip_addr().is_some()) {
            hosts.retain(|host| host.ip_addr().is_some());
        }
        // The RFC 2782 form, which client libraries query.
        for name in ["_tcp", "_udp"].iter().filter_map(|it| name(&[&format!("_{label}"), it, "service"])) {
            self.add(name, ports.clone());
        }
        self.add(name(&[label, "service"]).expect("the label was checked"), hosts.into_iter().chain(ports));
    }

    /// Returns the target of an SRV record, which must not be an alias. It is the instance's host name, the
    /// node's name, or a name generated from the IP address.
    fn target(&mut self, instance: &InstanceView, host: &RData) -> Option<Name> {
        if let RData::CNAME(CNAME(name)) = host {
            return Some(name.clone());
        }
        let node = node_name(&instance.node);
        if node.as_ref().and_then(|node| self.records(node)).is_some_and(|all| all.iter().eq([host])) {
            return node;
        }
        let digits = match host.ip_addr()? {
            IpAddr::V4(address) => HEXLOWER.encode(&address.octets()),
            IpAddr::V6(address) => HEXLOWER.encode(&address.octets()),
        };
        name(&[&digits, "addr"]).inspect(|name| self.add(name.clone(), [host.clone()]))
    }

    fn add(&mut self, name: Name, records: impl IntoIterator<Item = RData>) {
        for labels in 1..name.iter().len() {
            self.records.entry(name.trim_to(labels)).or_default();
        }
        self.records.entry(name).or_default().extend(records);
    }
}

/// Returns the catalog as if this node were not leaving. Its own clients then get the same answers until it exits,
/// instead of caching that its instances do not exist.
fn before_leaving(catalog: &Catalog) -> Cow<'_, Catalog> {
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

/// Returns the weight of an instance's SRV record.
fn weight(instance: &InstanceView) -> u16 {
    let weights = instance.weights.unwrap_or_default();
    let weight = if instance.health == Health::Up { weights.passing } else { weights.warning };
    weight.try_into().unwrap_or(u16::MAX)
}

/// Returns the name of a node. Dots in its ID separate labels, as in the host name that it often contains.
fn node_name(node: &NodeId) -> Option<Name> {
    name(&Vec::from_iter(node.as_str().split('.').chain(["node"])))
}

/// Returns a name in the zone, or `None` if a label is invalid.
fn name(labels: &[&str]) -> Option<Name> {
    absolute(&[labels, &["rumormill"]].concat())
}

fn absolute(labels: &[&str]) -> Option<Name> {
    let is_plain = labels.iter().all(|label| is_label(label));
    Name::from_labels(labels.iter().map(|label| label.as_bytes())).ok().filter(|_| is_plain)
}

/// Returns the A, AAAA or CNAME record for a host.
fn host(text: &str) -> Option<RData> {
    let text = cluster::host(text)?;
    if let Ok(address) = text.parse::<IpAddr>() {
        return Some(address.into());
    }
    let labels: Vec<&str> = text.strip_suffix('.').unwrap_or(text).split('.').collect();
    absolute(&labels).map(|name| RData::CNAME(CNAME(name)))
}
