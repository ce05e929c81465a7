//! D5: after the faults, every report matches the files of its machine.

use crate::product::cluster::Cluster;
use crate::product::site::{Flaw, Site};
use crate::product::support::{BUNDLE, key, node_id};
use rumormill_agent::fleet::Bundle;
use rumormill_api::inventory::{MachineCause, MachineState, MachineView};
use rumormill_core::{CheckResult, Health};

impl Cluster {
    pub(crate) fn check_inventory(&self, node: usize) -> Result<(), String> {
        let machines = self.agent(node).deployment(&key(BUNDLE)).machines;
        if machines.len() != self.sites.len() {
            return Err(format!("D5: n{node} lists {machines:?}"));
        }
        let target = Bundle::read(&key(BUNDLE), self.store(node));
        for (machine, site) in machines.iter().zip(self.sites.values()) {
            if !self.is_true_report(machine, site, target.as_ref()) {
                return Err(format!(
                    "D5: n{node} lists {machine:?}, which has {:?} for {target:?}",
                    site.linked()
                ));
            }
        }
        Ok(())
    }

    /// Returns `true` if the node shows the deployment as halted or stalled.
    pub(crate) fn needs_resume(&self, node: usize) -> bool {
        let view = self.agent(node).deployment(&key(BUNDLE));
        view.halt.is_some() || view.is_stalled()
    }

    /// Returns `true` if a machine has really failed with the bundle, has not finished its trial, or is unhealthy after its pass.
    pub(crate) fn has_cause_for_stop(&self, bundle: &Bundle) -> bool {
        let version = &self.deploy_observer.versions[&bundle.version];
        self.sites.values().any(|site| {
            let has_passed = version.accepted_on.contains(&site.node);
            let node_checks = self.agent(site.node).registry().node_checks();
            let is_unhealthy = site.health(self.now) != Health::Up
                || node_checks.iter().any(|check| check.health != Health::Up);
            let has_tried = version.trials_by_node.contains_key(&site.node);
            if has_passed { is_unhealthy } else { has_tried || site.flaw_of(bundle).is_some() }
        })
    }

    fn is_true_report(&self, machine: &MachineView, site: &Site, target: Option<&Bundle>) -> bool {
        let linked = site.linked().map(|release| &release.bundle);
        // A service can refuse a forced bundle, and the report must then name that failure.
        let is_refused = linked.is_some_and(|linked| site.flaw_of(linked) == Some(Flaw::IgnoredReload))
            && machine.cause == Some(MachineCause::Command);
        let linked_version = linked.map(|bundle| &bundle.version);
        let is_loaded =
            is_refused || site.loaded.as_ref().map(|loaded| &loaded.bundle.version) == linked_version;
        let is_good = machine.state == MachineState::Trying
            || site.good().is_none_or(|good| Some(&good.bundle.version) == linked_version);
        let runs_target = linked_version == target.map(|bundle| &bundle.version);
        let has_passed_target = target.is_some_and(|target| {
            self.deploy_observer.versions[&target.version].accepted_on.contains(&site.node)
        });
        let node_checks = self.agent(site.node).registry().node_checks();
        let is_halted =
            self.needs_resume(site.node) && target.is_some_and(|target| self.has_cause_for_stop(target));
        let is_in_maintenance = node_checks.iter().any(|check| check.kind == CheckResult::MAINTENANCE);
        let awaits_trial = !has_passed_target && (is_in_maintenance || is_halted);
        let has_node_check = node_checks.iter().any(|check| check.health != Health::Up);
        let is_state_true = match machine.state {
            MachineState::Current => runs_target && !site.is_edited(),
            MachineState::Modified => (runs_target || awaits_trial) && site.is_edited(),
            MachineState::Pending => (linked.is_none() && target.is_none()) || awaits_trial,
            MachineState::Rejected => !runs_target && !has_passed_target,
            // Another feature, such as maintenance, can keep a sound service unhealthy.
            MachineState::Failing => {
                let has_flaw =
                    [linked, target].into_iter().flatten().any(|bundle| site.flaw_of(bundle).is_some());
                (target.is_none() || has_flaw || has_node_check || is_halted)
                    && (runs_target || !has_passed_target)
            }
            // A failed TTL check gives no new results, so the trial lasts until its time limit, which D3 covers.
            MachineState::Trying => runs_target && has_node_check,
            _ => false,
        };
        let has_version = machine.version.as_ref() == linked_version;
        machine.node == node_id(site.node).as_str() && has_version && is_loaded && is_good && is_state_true
    }
}
