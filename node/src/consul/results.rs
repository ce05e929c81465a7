//! Lists the check results of an instance or a node under the IDs and names that Consul's clients expect.

use rumormill_agent::services::{CHECK_PREFIX, MAINTENANCE_PREFIX, NODE_MAINTENANCE_CHECK, SERF_CHECK};
use rumormill_api::{InstanceView, MemberView};
use rumormill_core::{CheckResult, Health};

/// Returns the check that reports whether a node is reachable.
pub(super) fn serf_health_check(member: &MemberView) -> CheckResult {
    let mut result = if member.status.is_active() {
        CheckResult::new("", Health::Up, "The node is reachable")
    } else {
        CheckResult::new("", Health::Down, "The node is down or is leaving")
    };
    result.id = SERF_CHECK.to_owned();
    result.name = "Serf Health Status".to_owned();
    result
}

pub(super) fn node_check_result(result: &CheckResult) -> CheckResult {
    if result.kind == CheckResult::MAINTENANCE {
        return maintenance_check(NODE_MAINTENANCE_CHECK.to_owned(), "Node Maintenance Mode", &result.output);
    }
    result.clone()
}

/// Returns the results of an instance. It has at least one, because some proxies ignore instances that have none.
pub(super) fn instance_check_results(view: &InstanceView, node_checks: &[CheckResult]) -> Vec<CheckResult> {
    let (health, output) = view.own_health();
    let combined = if view.maintenance.is_some() { Health::Down } else { health };
    // The results must never look better than the combined health.
    let are_complete = view.checks.iter().chain(node_checks).any(|result| result.health >= combined);
    let mut results = view.checks.clone();
    if results.is_empty() || !are_complete {
        results = vec![CheckResult::new(CheckResult::REPORTED, health, output)];
        if let Some(reason) = &view.maintenance {
            results.push(CheckResult::new(CheckResult::MAINTENANCE, Health::Down, reason));
        }
    }
    results.into_iter().map(|result| with_default_names(result, view)).collect()
}

fn with_default_names(mut result: CheckResult, view: &InstanceView) -> CheckResult {
    if result.kind == CheckResult::MAINTENANCE {
        return maintenance_check(
            format!("{MAINTENANCE_PREFIX}{}", view.id),
            "Service Maintenance Mode",
            &result.output,
        );
    }
    if result.kind == CheckResult::REPORTED {
        result.kind = if view.ttl_ms.is_some() { "ttl" } else { "" }.to_owned();
        result.id = format!("{CHECK_PREFIX}{}", view.id);
        if let Some(description) = view.check.clone() {
            result.id = description.id;
            result.name = description.name;
            result.notes = description.notes;
        }
    }
    if result.name.is_empty() {
        result.name = format!("Service '{}' check", view.name);
    }
    result
}

fn maintenance_check(id: String, name: &str, reason: &str) -> CheckResult {
    let mut result = CheckResult::new(CheckResult::MAINTENANCE, Health::Down, "");
    result.id = id;
    result.name = name.to_owned();
    result.notes = reason.to_owned();
    result
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn outdated_or_incomplete_results_do_not_hide_the_combined_health() {
        let checks = [CheckResult::new("http", Health::Up, "")];
        let view = json!({ "node": "a", "id": "web", "name": "web", "health": "down", "reason": "", "tags": {}, "checks": checks });
        let view = serde_json::from_value(view).expect("an instance");
        assert_eq!(
            instance_check_results(&view, &[CheckResult::new("ttl", Health::Down, "")])[0].health,
            Health::Up
        );
        assert_eq!(instance_check_results(&view, &[])[0].health, Health::Down);
    }
}
