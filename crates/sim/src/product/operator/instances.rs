//! Draws the requests that change instances and checks. Each method returns `true` if its request has succeeded.

use super::state::{Fault, Operator};
use crate::product::cluster::Stop;
use crate::product::support::SHOP;
use rumormill_agent::request::{
    Deregister, DeregisterCheck, Heartbeat, Publish, Register, RegisterCheck, Request, SetHealth,
    SetMaintenance, SetNodeMaintenance, Withdraw,
};
use rumormill_agent::services::{CheckDefinition, CheckKind, RegistrationApi, ServiceRegistry};
use rumormill_core::{CheckResult, Health, Instance, Service};
use std::fmt::Debug;

const INSTANCES: [&str; 2] = ["cache", "queue"];

/// The ID of the TTL check of an instance or of the node.
const CHECK: &str = "heartbeat";

/// Whether a request promises that its effect survives a crash.
#[derive(Clone, Copy, PartialEq)]
enum Durability {
    Memory,
    Disk,
}

impl Operator {
    pub(super) fn register(&mut self, node: usize) -> bool {
        let service = self.draw_service();
        let mut instance = Instance::new(service.clone());
        instance.persist = self.picker.chance(50);
        let durability = if instance.persist { Durability::Disk } else { Durability::Memory };
        self.change_registry(
            node,
            Register { registration: instance.into() },
            durability,
            has_service(service),
        )
    }

    pub(super) fn publish(&mut self, node: usize) -> bool {
        let service = self.draw_service();
        self.change_registry(
            node,
            Publish { service: service.clone() },
            Durability::Memory,
            has_service(service),
        )
    }

    pub(super) fn deregister(&mut self, node: usize) -> bool {
        let id = self.picker.pick(&INSTANCES);
        let durability = self.durability_of(node, id);
        self.change_registry(node, Deregister { id: id.into() }, durability, |registry| {
            registry.instance(id).is_none()
        })
    }

    pub(super) fn withdraw(&mut self, node: usize) -> bool {
        let id = self.picker.pick(&INSTANCES);
        self.change_registry(node, Withdraw { id: id.into() }, Durability::Memory, |registry| {
            registry.instance(id).is_none()
        })
    }

    pub(super) fn set_health(&mut self, node: usize) -> bool {
        let id = self.picker.pick(&INSTANCES);
        let health = self.draw_health();
        // The instance stops listing this check once the request has made it the only one that matters.
        let before = self.cluster.agent(node).registry().instance(id);
        let has_worse_check = before.is_some_and(|instance| {
            instance.checks.iter().any(|check| check.id == CHECK && check.health > health)
        });
        let request = SetHealth { id: id.into(), health, reason: "reported".into() };
        self.change_registry(node, request, Durability::Memory, |registry| {
            let Some(instance) = registry.instance(id) else { return false };
            instance.service.health == health
                || has_worse_check
                || instance.checks.iter().any(|check| check.health > health)
        })
    }

    pub(super) fn heartbeat(&mut self, node: usize) -> bool {
        let health = self.draw_health();
        let request = Heartbeat { check_id: CHECK.into(), health, output: "beat".into() };
        self.change_registry(node, request, Durability::Memory, |registry| {
            health_of_check(registry) == Some(health)
        })
    }

    pub(super) fn set_maintenance(&mut self, node: usize) -> bool {
        let id = self.picker.pick(&[INSTANCES[0], INSTANCES[1], SHOP]);
        let reason = self.draw_maintenance(50);
        let durability = self.durability_of(node, id);
        self.change_registry(
            node,
            SetMaintenance { id: id.into(), reason: reason.clone() },
            durability,
            |registry| registry.instance(id).is_some_and(|instance| instance.maintenance == reason),
        )
    }

    pub(super) fn set_node_maintenance(&mut self, node: usize) -> bool {
        let reason = self.draw_maintenance(20);
        let is_started = reason.is_some();
        self.change_registry(node, SetNodeMaintenance { reason }, Durability::Disk, |registry| {
            registry.node_checks().iter().any(|check| check.kind == CheckResult::MAINTENANCE) == is_started
        })
    }

    pub(super) fn register_check(&mut self, node: usize) -> bool {
        let instance_id = self.picker.pick(&[Some(INSTANCES[0]), Some(INSTANCES[1]), None]);
        let durability = instance_id.map_or(Durability::Disk, |id| self.durability_of(node, id));
        let kind = CheckKind::Ttl { ttl_ms: self.picker.pick(&[5_000, 600_000, 600_000]) };
        let mut definition = CheckDefinition::new(CHECK.into(), kind, RegistrationApi::Consul);
        definition.initial_health = Some(Health::Up);
        let request = RegisterCheck { instance_id: instance_id.map(Into::into), definition };
        self.change_registry(node, request, durability, |registry| health_of_check(registry).is_some())
    }

    pub(super) fn deregister_check(&mut self, node: usize) -> bool {
        let request = DeregisterCheck { check_id: CHECK.into() };
        self.change_registry(node, request, Durability::Disk, |registry| health_of_check(registry).is_none())
    }

    /// Ends the maintenance and removes the check that would prevent a rollout.
    pub(super) fn clear_obstacles(&mut self, node: usize) {
        self.cluster.request(node, SetMaintenance { id: SHOP.into(), reason: None });
        self.cluster.request(node, SetNodeMaintenance { reason: None });
        self.cluster.request(node, DeregisterCheck { check_id: CHECK.into() });
    }

    /// Checks the effect of a request, and sometimes also that it survives an immediate crash.
    fn change_registry<R: Request<Response: Debug, Error: Debug> + Debug + Clone>(
        &mut self,
        node: usize,
        request: R,
        durability: Durability,
        has_effect: impl Fn(&ServiceRegistry) -> bool,
    ) -> bool {
        let Some(Ok(_)) = self.cluster.request(node, request.clone()) else { return false };
        assert!(
            has_effect(self.cluster.agent(node).registry()),
            "n{node} reported {request:?} without its effect"
        );
        if durability == Durability::Disk && self.has(Fault::Kill) && self.picker.chance(20) {
            self.cluster.stop(node, Stop::Kill);
            self.cluster.start(node);
            assert!(has_effect(self.cluster.agent(node).registry()), "n{node} lost {request:?} in a crash");
        }
        true
    }

    fn durability_of(&self, node: usize, id: &str) -> Durability {
        match self.cluster.agent(node).registry().instance(id) {
            Some(instance) if instance.persist => Durability::Disk,
            _ => Durability::Memory,
        }
    }

    fn draw_service(&mut self) -> Service {
        let mut service = Service::new(self.picker.pick(&INSTANCES)).with_health(self.draw_health(), "");
        service.port = Some(self.picker.between(1, 1_000) as u16);
        service.ttl_ms = self.picker.pick(&[None, None, Some(3_000)]);
        service
    }

    fn draw_health(&mut self) -> Health {
        self.picker.pick(&[Health::Up, Health::Up, Health::Degraded, Health::Down])
    }

    fn draw_maintenance(&mut self, percent: u64) -> Option<String> {
        if self.picker.chance(percent) { Some("upgrade".into()) } else { None }
    }
}

fn has_service(service: Service) -> impl Fn(&ServiceRegistry) -> bool {
    move |registry| registry.instance(&service.name).is_some_and(|instance| instance.service == service)
}

fn health_of_check(registry: &ServiceRegistry) -> Option<Health> {
    let health_among = |checks: &[CheckResult]| Some(checks.iter().find(|check| check.id == CHECK)?.health);
    let Some(id) = registry.instance_id_of_check(CHECK) else { return health_among(&registry.node_checks()) };
    let instance = registry.instance(id)?;
    // An instance whose only check has a TTL shows the check's health as its own.
    health_among(&instance.checks).or(Some(instance.service.health))
}
