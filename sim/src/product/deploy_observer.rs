//! Checks D2 to D4. It judges from the files and the services of the machines, and not from the state of `sync`.

use super::site::{Flaw, Site};
use super::support::node_id;
use rumormill_agent::deploy::Bundle;
use rumormill_agent::sync::Step;
use rumormill_api::deployments::DeployStart;
use rumormill_core::{Duration, Instant};
use std::collections::{BTreeMap, BTreeSet};

/// The time in which `sync` kills a command and switches the link.
const RESTORE_TIME: Duration = Duration::from_secs(5);

#[derive(Default)]
pub(crate) struct DeployObserver {
    pub(crate) versions: BTreeMap<String, Version>,
    switched_at: BTreeMap<usize, Instant>,
}

#[derive(Default)]
pub(crate) struct Version {
    pub(crate) canaries: BTreeSet<String>,
    rollout_limit: Duration,
    /// The nodes whose service has passed a check after a whole healthy soak.
    soaked_on: BTreeSet<String>,
    /// Those of them that then had an uplink, or no peer.
    pub(crate) passed_on: BTreeSet<usize>,
    pub(crate) accepted_on: BTreeSet<usize>,
    pub(crate) trials_by_node: BTreeMap<usize, u32>,
}

impl DeployObserver {
    pub(crate) fn observe_start(&mut self, start: DeployStart) {
        let version = self.versions.entry(start.version).or_default();
        if let Some(rollout) = start.rollout {
            version.canaries = rollout.waves.into_iter().flatten().map(|canary| canary.node).collect();
            version.rollout_limit = Duration::from_millis(rollout.deadline_ms);
        }
    }

    pub(crate) fn observe_passed_check(&mut self, site: &Site, now: Instant) {
        let loaded = site.loaded.as_ref().expect("a healthy service has files");
        if now >= loaded.healthy_since + loaded.bundle.soak() {
            self.version(&loaded.bundle).soaked_on.insert(node_id(site.node).to_string());
        }
    }

    /// Records that the machine has an uplink, or needs none.
    pub(crate) fn observe_contact(&mut self, site: &Site) {
        let Some(loaded) = &site.loaded else { return };
        let version = self.version(&loaded.bundle);
        let has_failed =
            matches!(site.flaw_of(&loaded.bundle), Some(Flaw::FailingCommand | Flaw::HangingCommand));
        if version.soaked_on.contains(node_id(site.node).as_str()) && !has_failed {
            version.passed_on.insert(site.node);
        }
    }

    /// Checks a step before it takes effect.
    pub(crate) fn check_step(&mut self, step: &Step, site: &Site, now: Instant) {
        let node = site.node;
        match step {
            Step::Prepare(release) => {
                let Version { canaries, soaked_on, .. } = self.version(&release.bundle);
                let is_allowed = canaries.contains(node_id(node).as_str()) || canaries.is_subset(soaked_on);
                assert!(
                    is_allowed,
                    "D2: n{node} has {release:?}, but of {canaries:?} only {soaked_on:?} passed"
                );
            }
            Step::Switch(release) if site.linked().is_none_or(|linked| linked.bundle != release.bundle) => {
                self.switched_at.insert(node, now);
                let version = self.version(&release.bundle);
                if !release.bundle.fields.force && !version.passed_on.contains(&node) {
                    let trials = version.trials_by_node.entry(node).or_default();
                    *trials += 1;
                    assert!(*trials <= 3, "D4: n{node} tries {release:?} a fourth time");
                }
            }
            _ => {}
        }
    }

    /// Checks that the fallback has passed, and that no other version outlasts its time limit.
    pub(crate) fn check_files(&mut self, site: &Site, now: Instant) {
        let node = site.node;
        let Some(good) = site.good() else { return };
        let version = self.version(&good.bundle);
        assert!(
            good.bundle.fields.force || version.passed_on.contains(&node),
            "D3: n{node} keeps {good:?} without a pass"
        );
        version.accepted_on.insert(node);
        if let Some(process) = &site.process
            && let Some(linked) = site.linked()
            && linked.bundle != good.bundle
        {
            let since = process.started_at.max(self.switched_at[&node]);
            let version = self.version(&linked.bundle);
            let is_canary = version.canaries.contains(node_id(node).as_str());
            let staged_limit = if is_canary { version.rollout_limit } else { Duration::ZERO };
            let limit = staged_limit + linked.bundle.trial_limit() + RESTORE_TIME;
            assert!(now <= since + limit, "D3: n{node} still tries {linked:?}");
        }
    }

    fn version(&mut self, bundle: &Bundle) -> &mut Version {
        self.versions.get_mut(&bundle.version).expect("a request has created the version")
    }
}
