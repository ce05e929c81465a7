use super::{at, engine, registration, restore, save, tcp, ttl};
use crate::services::check::CheckDefinition;
use crate::services::registry::{Registration, ServiceRegistry};
use rumormill_core::rng::Rng;
use rumormill_core::{Engine, Health, Store};
use std::collections::{BTreeMap, BTreeSet};

const TTL_S: u64 = 40;

/// The expected state: a flat table of checks, as Consul's agent has it.
#[derive(Default)]
struct Model {
    /// Whether each instance is in maintenance.
    instances: BTreeMap<&'static str, bool>,
    checks: BTreeMap<String, ModelCheck>,
    is_node_in_maintenance: bool,
}

struct ModelCheck {
    owner: Option<&'static str>,
    health: Health,
    /// Seconds since the last heartbeat, or `None` for a network check.
    age_s: Option<u64>,
    down_s: u64,
    deregisters: bool,
}

impl ModelCheck {
    fn set(&mut self, health: Health) {
        if health != self.health {
            self.down_s = 0;
        }
        self.health = health;
    }
}

impl Model {
    fn define(&mut self, owner: Option<&'static str>, definition: &CheckDefinition) {
        let deregisters = owner.is_some() && definition.deregister_after_ms.is_some();
        let mut check = ModelCheck {
            owner,
            health: Health::Down,
            age_s: definition.ttl_ms().and(Some(0)),
            down_s: 0,
            deregisters,
        };
        if let Some(old) = self.checks.get(&definition.id) {
            check.health = old.health;
            check.down_s = if old.deregisters { old.down_s } else { 0 };
        }
        self.checks.insert(definition.id.clone(), check);
    }

    fn deregister(&mut self, id: &str) -> bool {
        self.checks.retain(|_, check| check.owner != Some(id));
        self.instances.remove(id).is_some()
    }

    fn age(&mut self, seconds: u64) {
        for check in self.checks.values_mut() {
            check.down_s += seconds;
            check.age_s = check.age_s.map(|age_s| age_s + seconds);
            if check.age_s >= Some(TTL_S) {
                check.set(Health::Down);
            }
        }
    }

    fn deregister_critical(&mut self) {
        let is_due =
            |check: &&ModelCheck| check.deregisters && check.health == Health::Down && check.down_s >= 60;
        while let Some(id) = self.checks.values().find(is_due).and_then(|check| check.owner) {
            self.deregister(id);
        }
    }

    fn health(&self, id: &str) -> Health {
        let checks = self.checks.values().filter(|check| check.owner.is_none_or(|owner| owner == id));
        checks.map(|check| check.health).max().unwrap_or(Health::Up)
    }
}

/// A registry whose engine, file and jobs are updated only if its revisions require that, as in a node.
struct Run {
    rng: Rng,
    now_s: u64,
    model: Model,
    registry: ServiceRegistry,
    engine: Engine<Store>,
    file: String,
    jobs: BTreeMap<String, u64>,
}

impl Run {
    fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[self.rng.below(choices.len() as u64) as usize]
    }

    fn definition(&mut self, id: &str) -> CheckDefinition {
        let definition = if self.pick(&[true, false]) { ttl(id, TTL_S) } else { tcp(id, self.pick(&[1, 2])) };
        CheckDefinition { deregister_after_ms: self.pick(&[None, Some(5_000)]), ..definition }
    }

    fn step(&mut self) {
        let before = self.registry.table.revisions();
        let id = self.pick(&["a", "b", "c"]);
        let check_id = self.pick(&["1", "2", "3", "4"]);
        match self.rng.below(20) {
            0..3 => self.register(id),
            3..5 => self.register_check(id, check_id),
            5 => assert_eq!(self.registry.deregister(id), self.model.deregister(id)),
            6 => {
                self.registry.deregister_check(check_id, at(self.now_s));
                self.model.checks.remove(check_id);
            }
            7 => self.set_maintenance(id),
            8..15 => self.report(check_id),
            15..19 => self.wait(),
            _ => return self.restart(),
        }
        let after = self.registry.table.revisions();
        if after.persistent_state != before.persistent_state || after.ttl_renewals != before.ttl_renewals {
            self.file = save(&self.registry, self.now_s);
        }
        if after.network_checks != before.network_checks {
            self.start_jobs();
        }
    }

    fn start_jobs(&mut self) {
        self.jobs =
            self.registry.table.jobs().into_iter().map(|(number, job)| (job.check_id, number)).collect();
    }

    fn register(&mut self, id: &'static str) {
        let check_ids: &[&str] =
            self.pick(&[&[][..], &["1"], &["2"], &["3", "4"], &["4", "1"], &["2", "2"], &["3", ""]]);
        let checks: Vec<_> = check_ids.iter().map(|id| self.definition(id)).collect();
        let keeps_checks = self.pick(&[true, false]);
        let request = Registration { keeps_omitted_checks: keeps_checks, ..registration(id, checks.clone()) };
        let is_valid = !matches!(check_ids, ["2", "2"] | [_, ""]);
        assert_eq!(self.registry.register(request, at(self.now_s)).is_ok(), is_valid);
        if !is_valid {
            return;
        }
        self.model.instances.entry(id).or_default();
        if !keeps_checks {
            self.model
                .checks
                .retain(|check_id, check| check.owner != Some(id) || check_ids.contains(&check_id.as_str()));
        }
        for definition in &checks {
            self.model.define(Some(id), definition);
        }
    }

    fn register_check(&mut self, id: &'static str, check_id: &str) {
        let definition = self.definition(check_id);
        if self.rng.below(4) == 0 {
            self.model.define(None, &definition);
            assert_eq!(self.registry.register_node_check(definition, at(self.now_s)), Ok(()));
            return;
        }
        let exists = self.model.instances.contains_key(id);
        if exists {
            self.model.define(Some(id), &definition);
        }
        assert_eq!(self.registry.register_check(id, definition, at(self.now_s)), Ok(exists));
    }

    fn set_maintenance(&mut self, id: &str) {
        let reason = self.pick(&[None, Some("upgrade")]).map(str::to_owned);
        if let Some(is_in_maintenance) = self.model.instances.get_mut(id) {
            *is_in_maintenance = reason.is_some();
            assert_eq!(self.registry.set_maintenance(id, reason), Ok(true));
        } else {
            self.model.is_node_in_maintenance = reason.is_some();
            assert_eq!(self.registry.set_node_maintenance(reason), Ok(()));
        }
    }

    fn report(&mut self, check_id: &str) {
        let health = self.pick(&[Health::Up, Health::Up, Health::Degraded, Health::Down]);
        let output = self.pick(&["", "x", "y"]);
        let has_ttl = self.model.checks.get(check_id).is_some_and(|check| check.age_s.is_some());
        assert_eq!(self.registry.heartbeat(check_id, health, output, at(self.now_s)), Ok(has_ttl));
        if let Some(job) = self.jobs.get(check_id) {
            self.registry.handle_check_result(check_id, *job, health, output, at(self.now_s));
        }
        if let Some(check) = self.model.checks.get_mut(check_id) {
            check.set(health);
            check.age_s = check.age_s.and(Some(0));
        }
    }

    fn wait(&mut self) {
        for _ in 0..self.rng.below(40) {
            self.now_s += 1;
            self.model.age(1);
            self.model.deregister_critical();
            self.registry.table.handle_timeout(at(self.now_s));
        }
    }

    fn restart(&mut self) {
        let downtime_s = self.rng.below(50);
        self.now_s += downtime_s;
        self.model.age(downtime_s);
        for check in self.model.checks.values_mut() {
            check.down_s = 0;
            if check.age_s.is_none() {
                check.set(Health::Down);
            }
        }
        self.registry = restore(&self.file, self.now_s);
        self.engine = engine();
        self.start_jobs();
    }

    fn compare(&mut self, place: &str) {
        self.registry.publish(&mut self.engine, at(self.now_s));
        let ids: BTreeSet<&str> = self.engine.own_instances().map(|instance| instance.id.as_str()).collect();
        assert_eq!(ids, self.model.instances.keys().copied().collect(), "{place}");
        for instance in self.engine.own_instances() {
            assert_eq!(instance.service.health, self.model.health(&instance.id), "{place}");
            let is_held = self.model.is_node_in_maintenance || self.model.instances[instance.id.as_str()];
            assert_eq!(instance.maintenance.is_some(), is_held, "{place}");
        }
        assert_eq!(self.registry.table.checks().count(), self.model.checks.len(), "{place}");
        for check in self.registry.table.checks() {
            let expected = &self.model.checks[&check.definition.id];
            assert_eq!(check.health, expected.health, "{place}");
            assert_eq!(self.registry.instance_id_of_check(&check.definition.id), expected.owner, "{place}");
        }
        let network_checks = self.model.checks.iter().filter(|(_, check)| check.age_s.is_none());
        assert!(self.jobs.keys().eq(network_checks.map(|(id, _)| id)), "{place}");
        assert!(self.registry.table.deadline().is_none_or(|deadline| deadline > at(self.now_s)), "{place}");
    }
}

#[test]
#[ignore = "second tier"]
fn random_operations_and_restarts_match_the_model() {
    for seed in 0..200 {
        let mut run = Run {
            rng: Rng::new(seed),
            now_s: 0,
            model: Model::default(),
            registry: ServiceRegistry::default(),
            engine: engine(),
            file: save(&ServiceRegistry::default(), 0),
            jobs: BTreeMap::new(),
        };
        for step in 0..150 {
            run.step();
            run.compare(&format!("seed {seed}, step {step}"));
        }
    }
}
