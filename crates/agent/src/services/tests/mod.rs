//! Tests of the registry, on a simulated clock.

/// Random operations, compared with a simple model.
mod random;

use super::check::{CheckDefinition, CheckKind, NetworkCheck, RegistrationApi};
use super::registry::{Registration, ServiceRegistry};
use super::snapshot::SavedRegistry;
use crate::services::network_checks::{CheckRequester, Schedule, Target};
use rumormill_core::{
    Engine, EngineConfig, Generation, Health, Instance, Instant, InvalidMetadata, NodeId, Service, Store,
};
use serde_json::json;
use std::sync::Arc;

fn at(seconds: u64) -> Instant {
    Instant::from_micros(seconds * 1_000_000)
}

fn ttl(id: &str, seconds: u64) -> CheckDefinition {
    CheckDefinition::new(id.to_owned(), CheckKind::Ttl { ttl_ms: seconds * 1_000 }, RegistrationApi::Consul)
}

fn tcp(id: &str, port: u16) -> CheckDefinition {
    let network = NetworkCheck {
        target: Target::tcp(&format!("127.0.0.1:{port}")).expect("a valid address"),
        schedule: Schedule::new(None, None, None).expect("a valid schedule"),
        requester: CheckRequester::Local,
    };
    CheckDefinition::new(id.to_owned(), CheckKind::Network(Arc::new(network)), RegistrationApi::Consul)
}

fn registration(id: &str, checks: Vec<CheckDefinition>) -> Registration {
    let mut instance = Instance::new(Service::new("web")).with_id(id);
    instance.persist = true;
    Registration { instance, checks, keeps_omitted_checks: true }
}

/// Returns a registry in which the instance `web` was registered at time 0.
fn with_check(check: CheckDefinition) -> ServiceRegistry {
    let mut registry = ServiceRegistry::default();
    registry.register(registration("web", vec![check]), at(0)).expect("a valid registration");
    registry
}

fn engine() -> Engine<Store> {
    let id = NodeId::new("a").expect("a valid name");
    let address = rumormill_core::Address::new("ws://127.0.0.1:1/gossip").ok();
    let mut config = EngineConfig::new("test", id.clone());
    config.address = address;
    Engine::new(config, Store::new(id, Generation(1)), 1, at(0)).expect("a valid configuration")
}

fn save(registry: &ServiceRegistry, seconds: u64) -> String {
    serde_json::to_string(&SavedRegistry::capture(registry, at(seconds), at(seconds)))
        .expect("a snapshot encodes")
}

fn restore(file: &str, seconds: u64) -> ServiceRegistry {
    let snapshot: SavedRegistry = serde_json::from_str(file).expect("a snapshot decodes");
    snapshot.restore(at(seconds), at(seconds)).expect("a valid snapshot")
}

fn published(registry: &ServiceRegistry) -> Service {
    registry.table.published_instances()[0].service.clone()
}

#[test]
fn change_of_output_alone_is_delayed_only_for_the_consul_api() {
    for (api, early_output) in [(RegistrationApi::Consul, "1"), (RegistrationApi::Native, "9")] {
        let mut registry = with_check(CheckDefinition { api, ..ttl("c", 3_600) });
        for second in 1..=9 {
            assert_eq!(registry.heartbeat("c", Health::Up, &second.to_string(), at(second)), Ok(true));
        }
        registry.table.handle_timeout(at(301));
        assert_eq!(published(&registry).reason, early_output);
        registry.table.handle_timeout(at(302));
        assert_eq!(published(&registry).reason, "9");
        assert_eq!(registry.heartbeat("c", Health::Down, "failed", at(303)), Ok(true));
        assert_eq!(published(&registry).reason, "failed");
    }
}

#[test]
fn saved_ttl_keeps_running_only_for_the_consul_api() {
    for (api, restarted_at, health) in [
        (RegistrationApi::Consul, 109, Health::Up),
        (RegistrationApi::Consul, 110, Health::Down),
        // The clock has been set back.
        (RegistrationApi::Consul, 50, Health::Down),
        (RegistrationApi::Native, 1_000, Health::Up),
    ] {
        let mut registry = with_check(CheckDefinition { api, ..ttl("c", 10) });
        assert_eq!(registry.heartbeat("c", Health::Up, "", at(100)), Ok(true));
        let restored = restore(&save(&registry, 105), restarted_at);
        assert_eq!(published(&restored).health, health, "{api:?} at {restarted_at}");
    }
}

#[test]
fn check_that_version_0_2_saved_follows_the_rules_of_consul() {
    let check = json!({ "id": "c", "name": "n", "notes": "x", "deregister_after_ms": 1_000 });
    let instance = json!({ "id": "web", "name": "web", "health": "up", "ttl_ms": 10_000, "labels": [], "check": check, "persist": true });
    let mut registry = restore(&json!({ "format": 1, "instances": [instance] }).to_string(), 0);
    assert_eq!(registry.instance("web"), serde_json::from_value(instance).expect("an instance"));
    registry.table.handle_timeout(at(10));
    registry.table.handle_timeout(at(69));
    assert_eq!(published(&registry).health, Health::Down);
    registry.table.handle_timeout(at(70));
    assert_eq!(registry.instance("web"), None);
}

#[test]
fn late_result_of_a_replaced_check_is_ignored() {
    let mut registry = with_check(tcp("c", 1));
    let (job, _) = registry.table.jobs().pop_first().expect("a job");
    let revisions = registry.table.revisions();
    assert_eq!(registry.register(registration("web", vec![tcp("c", 1)]), at(1)), Ok(()));
    assert_eq!(registry.table.revisions(), revisions, "an unchanged check keeps running");

    assert_eq!(registry.register_check("web", tcp("c", 2), at(2)), Ok(true));
    registry.handle_check_result("c", job, Health::Up, "connected", at(3));
    assert_eq!(published(&registry).health, Health::Down);
}

#[test]
fn network_checks_are_limited_but_can_be_replaced_at_the_limit() {
    let mut registry = with_check(tcp("c", 1));
    registry.network_checks_max = 1;
    let limit = InvalidMetadata::Limit { what: "HTTP and TCP checks on this node", max: 1 };
    assert_eq!(registry.register_node_check(tcp("d", 1), at(0)), Err(limit));
    assert_eq!(registry.register(registration("other", vec![tcp("d", 1)]), at(0)), Err(limit));
    assert_eq!(registry.instance("other"), None);
    assert_eq!(registry.register_check("web", tcp("c", 2), at(0)), Ok(true));
}

#[test]
#[ignore = "second tier"]
fn engine_accepts_a_full_registry() {
    for (checks, id_bytes) in [(2, 250), (32, 480)] {
        let mut registry = ServiceRegistry::default();
        for number in 0.. {
            let ids = (0..checks).map(|check| format!("{:0id_bytes$}", number * checks + check));
            let mut full = registration(&number.to_string(), ids.map(|id| ttl(&id, 1)).collect());
            full.instance.service.health = Health::Degraded;
            full.instance.maintenance = Some("upgrade".to_owned());
            if registry.register(full, at(0)).is_err() {
                break;
            }
        }
        assert_eq!(registry.table.checks().count(), 2_048);
        assert_eq!(
            engine().replace_instances(registry.table.published_instances(), Vec::new(), at(0)),
            Ok(())
        );
    }
}
