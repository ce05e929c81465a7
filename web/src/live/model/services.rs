//! Groups service instances by name and counts their health.

use crate::format::natural_order;
use crate::live::model::labels::Severity;
use rumormill_api::InstanceView;
use rumormill_api::inventory::LeafService;
use rumormill_core::Health;
use rumormill_core::service_name;
use rumormill_core::sort::sort_by;

/// The number of instances in each state.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Counts {
    pub passing: usize,
    pub degraded: usize,
    pub down: usize,
    pub maintenance: usize,
}

impl Counts {
    pub fn of<'a>(instances: impl IntoIterator<Item = &'a InstanceView>) -> Self {
        let mut counts = Self::default();
        instances.into_iter().for_each(|instance| counts.add(instance));
        counts
    }

    pub fn add(&mut self, instance: &InstanceView) {
        match instance.health {
            _ if instance.maintenance.is_some() => self.maintenance += 1,
            Health::Up => self.passing += 1,
            Health::Degraded => self.degraded += 1,
            Health::Down => self.down += 1,
        }
    }

    /// Counts each leaf as one instance.
    pub fn add_leaves(&mut self, service: &LeafService) {
        self.passing += service.up as usize;
        self.degraded += service.degraded as usize;
        self.down += service.down as usize;
        self.maintenance += service.maintenance as usize;
    }

    pub fn total(self) -> usize {
        self.passing + self.failing() + self.maintenance
    }

    pub fn failing(self) -> usize {
        self.degraded + self.down
    }

    /// Returns the severity of a service with these instances. It is critical if none can serve requests.
    pub fn severity(self) -> Severity {
        match self {
            Self { degraded: 0, down: 0, .. } => Severity::Info,
            Self { passing: 0, degraded: 0, .. } => Severity::Critical,
            _ => Severity::Warning,
        }
    }
}

/// Formats as, for example, `2 of 3 passing`.
impl std::fmt::Display for Counts {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} of {} passing", self.passing, self.total())?;
        if self.maintenance > 0 {
            write!(f, ", {} in maintenance", self.maintenance)?;
        }
        Ok(())
    }
}

/// The instances that share a service name.
#[derive(Debug, Clone, PartialEq)]
pub struct Service<'a> {
    /// The name, in the spelling that sorts first.
    pub name: &'a str,
    pub counts: Counts,
    /// The instances, with the failing ones first.
    pub instances: Vec<&'a InstanceView>,
}

/// Groups instances by service. The least healthy services come first, and ties are sorted by name.
pub fn grouped<'a>(instances: impl IntoIterator<Item = &'a InstanceView>) -> Vec<Service<'a>> {
    let mut instances: Vec<&InstanceView> = instances.into_iter().collect();
    sort_by(&mut instances, |a, b| {
        let by_health = service_name::compare(&a.name, &b.name)
            .then((a.health == Health::Up).cmp(&(b.health == Health::Up)));
        by_health
            .then_with(|| natural_order(a.node.as_str(), b.node.as_str()))
            .then_with(|| natural_order(&a.id, &b.id))
    });
    let service = |group: &[&'a InstanceView]| Service {
        name: group.iter().map(|instance| instance.name.as_str()).min().expect("a group has an instance"),
        counts: Counts::of(group.iter().copied()),
        instances: group.to_vec(),
    };
    let mut services: Vec<Service<'_>> =
        instances.chunk_by(|a, b| service_name::is_same(&a.name, &b.name)).map(service).collect();
    sort_by(&mut services, |a, b| {
        let impact = |counts: Counts| [counts.down, counts.degraded, counts.maintenance];
        let by_severity = a.counts.severity().cmp(&b.counts.severity());
        by_severity.then(impact(b.counts).cmp(&impact(a.counts))).then_with(|| natural_order(a.name, b.name))
    });
    services
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::live::fixtures::instance;

    #[test]
    fn services_and_instances_are_sorted_by_health_and_name() {
        let instances = [
            instance("n10", "shop", Health::Up),
            instance("n2", "shop", Health::Up),
            instance("n3", "shop", Health::Down),
            instance("n1", "api", Health::Up),
            instance("n1", "zoo", Health::Down),
        ];
        let services = grouped(&instances);
        let summary: Vec<_> =
            services.iter().map(|service| format!("{}: {}", service.name, service.counts)).collect();
        assert_eq!(summary, ["zoo: 0 of 1 passing", "shop: 2 of 3 passing", "api: 1 of 1 passing"]);
        assert!(services[1].instances.iter().map(|instance| instance.node.as_str()).eq(["n3", "n2", "n10"]));
    }

    #[test]
    fn spellings_of_a_name_form_one_service() {
        let instances = ["Shop", "api", "shop"].map(|name| instance("n1", name, Health::Up));
        let sizes: Vec<_> = grouped(&instances).iter().map(|service| service.instances.len()).collect();
        assert_eq!(sizes, [2, 1]);
    }

    #[test]
    fn down_sorts_before_degraded_and_maintenance_is_no_failure() {
        let mut instances =
            [("a", Health::Down), ("b", Health::Degraded), ("c", Health::Up), ("c", Health::Down)]
                .map(|(name, health)| instance("n1", name, health));
        instances[0].maintenance = Some("upgrade".to_owned());
        let order: Vec<_> =
            grouped(&instances).iter().map(|service| (service.name, service.counts.severity())).collect();
        assert_eq!(order, [("c", Severity::Warning), ("b", Severity::Warning), ("a", Severity::Info)]);
    }
}
