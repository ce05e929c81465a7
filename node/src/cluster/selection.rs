//! Selects the instances that should receive requests. DNS, templates and the HTTP API share these rules.

use rumormill_agent::services::host;
use rumormill_api::{Catalog, InstanceView};
use rumormill_core::{Health, service_name};
use std::borrow::Cow;

/// Returns the instances of a service that should receive requests. The name is case-insensitive.
///
/// Only instances with a valid [`host`] that are on an active node and not in maintenance are considered.
/// The function returns those with the best health, so a faulty check that fails everywhere does not
/// remove the whole service. Port 0 is treated as no port.
pub fn select(name: &str, catalog: &Catalog) -> Vec<InstanceView> {
    let named = catalog.instances.iter().filter(|instance| service_name::is_same(&instance.name, name));
    let mut selected: Vec<_> = named.filter(|instance| is_eligible_for_traffic(instance, catalog)).collect();
    retain_healthiest(&mut selected, |instance| instance.health);
    selected.into_iter().filter_map(usable_instance).collect()
}

/// Returns `true` if an instance has a valid host, is on an active node, and is not in maintenance.
pub(crate) fn is_eligible_for_traffic(instance: &InstanceView, catalog: &Catalog) -> bool {
    let has_host = instance.address.as_deref().and_then(host).is_some();
    let is_active = catalog.member(&instance.node).is_some_and(|member| member.status.is_active());
    has_host && is_active && instance.maintenance.is_none()
}

/// Keeps the candidates that have the best health.
pub(crate) fn retain_healthiest<T>(candidates: &mut Vec<T>, health: impl Fn(&T) -> Health) {
    let best = candidates.iter().map(&health).min();
    candidates.retain(|candidate| Some(health(candidate)) == best);
}

/// Normalises the address and the port of an instance. Returns `None` if its address is not a valid [`host`].
pub(crate) fn usable_instance(instance: &InstanceView) -> Option<InstanceView> {
    let address = host(instance.address.as_deref()?)?;
    let mut usable = instance.clone();
    usable.address = Some(address.to_owned());
    usable.port = instance.port.filter(|port| *port != 0);
    Some(usable)
}

/// Returns the labels by which clients can select an instance. If it was never given any, they are derived from its tags.
pub(crate) fn labels(instance: &InstanceView) -> Cow<'_, [String]> {
    if let Some(labels) = &instance.labels {
        return Cow::Borrowed(labels);
    }
    let to_label = |(name, value): (&String, &String)| {
        if value.is_empty() { name.clone() } else { format!("{name}={value}") }
    };
    instance.tags.iter().map(to_label).collect()
}
