//! An instance of this node with its checks, and the rule that combines their results.

use super::check::{CHECK_PREFIX, Check, CheckDefinition, CheckKind, OutputVersion, RegistrationApi};
use rumormill_core::{CheckResult, Health, Instance, Instant};
use std::cmp::Reverse;

#[derive(Debug, Clone)]
pub(super) struct InstanceEntry {
    /// The instance without its health and reason, which are in `reported_health`.
    pub(super) instance: Instance,
    /// The health and the TTL with which the instance was registered.
    pub(super) reported_health: Check,
    pub(super) checks: Vec<Check>,
}

impl InstanceEntry {
    /// Creates an entry without checks. Maintenance continues, so that an application that registers periodically
    /// does not override an operator.
    pub(super) fn new(mut instance: Instance, previous: Option<&Self>, now: Instant) -> Self {
        let reported =
            Check::for_reported_health(&instance, previous.map(|previous| &previous.reported_health), now);
        instance.service = instance.service.with_health(Health::Up, "");
        instance.checks.clear();
        if let Some(previous) = previous
            && instance.maintenance.is_none()
        {
            instance.maintenance.clone_from(&previous.instance.maintenance);
        }
        Self { instance, reported_health: reported, checks: Vec::new() }
    }

    pub(super) fn all_checks(&self) -> impl Iterator<Item = &Check> + Clone {
        [&self.reported_health].into_iter().chain(&self.checks)
    }

    /// Returns `true` if heartbeats for this check ID set the reported health.
    pub(super) fn is_own_ttl_check_id(&self, check_id: &str) -> bool {
        match &self.instance.check {
            Some(description) => description.id == check_id,
            None => {
                self.instance.service.ttl_ms.is_some()
                    && check_id.strip_prefix(CHECK_PREFIX) == Some(&self.instance.id)
            }
        }
    }

    /// Turns the instance's own TTL, if it has one, into a separate check that follows Consul's rules.
    pub(super) fn move_ttl_to_separate_check(&mut self, now: Instant) {
        let Some(ttl_ms) = self.instance.service.ttl_ms.take() else { return };
        let id = format!("{CHECK_PREFIX}{}", self.instance.id);
        let mut definition = CheckDefinition::new(id, CheckKind::Ttl { ttl_ms }, RegistrationApi::Consul);
        if let Some(description) = self.instance.check.take() {
            definition.id = description.id;
            definition.name = description.name;
            definition.notes = description.notes;
            definition.deregister_after_ms = description.deregister_after_ms;
        }
        let mut check = std::mem::replace(
            &mut self.reported_health,
            Check::for_reported_health(&self.instance, None, now),
        );
        check.definition = definition;
        self.checks.insert(0, check);
    }

    /// Returns the TTL check that alone determines the instance's health, if there is one.
    pub(super) fn sole_ttl_check(&self) -> Option<&Check> {
        match &self.checks[..] {
            [check] if check.definition.ttl_ms().is_some() && !self.is_reported_health_relevant() => {
                Some(check)
            }
            _ => None,
        }
    }

    /// Returns `true` if the reported health adds anything to the results of the checks.
    fn is_reported_health_relevant(&self) -> bool {
        self.checks.is_empty()
            || self.reported_health.health != Health::Up
            || self.instance.service.ttl_ms.is_some()
            || self.instance.check.is_some()
    }

    /// Returns an upper bound on the size of the combined instance, whichever checks are removed later.
    pub(super) fn size_bound_bytes(&self) -> usize {
        self.instance.definition_bytes()
            + self.checks.iter().map(|check| check.definition.size_bytes()).sum::<usize>()
    }

    /// Returns the instance with its reported health, and without its checks.
    pub(super) fn as_registered(&self) -> Instance {
        let mut instance = self.instance.clone();
        instance.service =
            instance.service.with_health(self.reported_health.health, &self.reported_health.output);
        instance
    }

    /// Returns the instance with the worst result of its own checks and those of the node. DNS
    /// relies on that health and on `maintenance` alone.
    pub(super) fn with_check_results(&self, node_checks: &[CheckResult], outputs: OutputVersion) -> Instance {
        let mut instance = self.instance.clone();
        let mut results: Vec<CheckResult> = self.checks.iter().map(|check| check.result(outputs)).collect();
        if self.is_reported_health_relevant() {
            results.insert(0, self.reported_health.result(outputs));
        }
        let is_maintenance = |result: &&CheckResult| result.kind == CheckResult::MAINTENANCE;
        let measured = results.iter().chain(node_checks).filter(|result| !is_maintenance(result));
        let worst =
            measured.min_by_key(|result| Reverse(result.health)).expect("every instance has a result");
        instance.service = instance.service.with_health(worst.health, &worst.output);

        match &instance.maintenance {
            Some(reason) => results.push(CheckResult::new(CheckResult::MAINTENANCE, Health::Down, reason)),
            None => {
                instance.maintenance =
                    node_checks.iter().find(is_maintenance).map(|result| result.output.clone())
            }
        }
        let sole_ttl_check = self.sole_ttl_check();
        if let Some(check) = sole_ttl_check {
            instance.service.ttl_ms = check.definition.ttl_ms();
            instance.check = Some(check.definition.to_ttl_check());
        }
        let has_one_result = node_checks.is_empty() && (self.checks.is_empty() || sole_ttl_check.is_some());
        if !has_one_result {
            instance.checks = results;
        }
        instance
    }
}
