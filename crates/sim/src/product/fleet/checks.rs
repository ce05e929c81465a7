//! Checks D7 to D9 once per second. It judges from the files and the services of the machines, and not from their reports.

use super::operations::Operator;
use crate::product::deploy_observer::Version;
use crate::product::site::Flaw;
use crate::product::support::{BUNDLE, key};
use rumormill_api::inventory::DeploymentView;
use rumormill_core::{Duration, Health, Instant};
use std::collections::{BTreeMap, BTreeSet};

/// The number of places that a pass adds.
const PLACES_PER_PASS: usize = 4;

/// The time within which all nodes know of a change of a service's health. It exceeds the interval of the checks.
const NOTICE_TIME: Duration = Duration::from_secs(20);

/// The time within which a trial must start if a machine is ready for one.
const START_TIME: Duration = Duration::from_secs(45);

/// The additional time that a hub needs to notice a silent leaf.
const SILENCE_TIME: Duration = Duration::from_secs(100);

/// Maximum number of a machine's claims while the bundle renders and no machine crashes or enters maintenance.
const CLAIMS_MAX: u32 = 8;

/// The observations of earlier seconds.
#[derive(Default)]
pub(super) struct Checker {
    reached_count: usize,
    /// The machines that may have started without a place, because `--repair` exempts them.
    exempt: BTreeSet<usize>,
    /// The machines whose place must be free again, because only maintenance has interrupted their first trial.
    returned: BTreeSet<usize>,
    /// When each machine's service was last seen to be down or degraded.
    unhealthy_at: BTreeMap<usize, Instant>,
    /// Since when each running machine's service has been failing.
    failing_since: BTreeMap<usize, Instant>,
    /// Since when the deployment has been stalled or halted without a cause.
    stopped_since: Option<Instant>,
    /// Since when a machine has been ready while nothing kept it from starting.
    idle_since: Option<Instant>,
}

impl Checker {
    pub(super) fn check(&mut self, operator: &Operator) {
        self.observe_machines(operator);
        check_uplinks(operator);
        let Some(limit) = operator.plan.limit else { return };
        let view = operator.cluster.agent(0).deployment(&key(BUNDLE));
        // The two sides of a broken uplink each have their own places.
        if !operator.plan.layout.has_shared_uplink {
            self.check_limit(limit, operator);
            self.check_failing_passes(limit, operator);
            self.check_concurrent_trials(operator);
        }
        self.check_cause(limit, &view, operator);
        self.check_progress(&view, operator);
        check_claims(operator);
        self.reached_count = version(operator).trials_by_node.len();
    }

    fn observe_machines(&mut self, operator: &Operator) {
        let now = operator.cluster.now;
        for (node, site) in &operator.cluster.sites {
            let is_failing = site.health(now) != Health::Up;
            if is_failing && operator.cluster.is_running(*node) && !operator.in_maintenance.contains(node) {
                self.failing_since.entry(*node).or_insert(now);
            } else {
                self.failing_since.remove(node);
            }
            let trial_count = version(operator).trials_by_node.get(node).copied().unwrap_or(0);
            if is_failing || !operator.cluster.is_running(*node) {
                self.unhealthy_at.insert(*node, now);
                if operator.plan.is_repair && !is_on_trial(*node, operator) {
                    self.exempt.insert(*node);
                }
            }
            let is_interrupted = operator.in_maintenance.contains(node) && is_on_trial(*node, operator);
            if trial_count != 1 || operator.crashed.contains(node) || operator.plan.flaw.is_some() {
                self.returned.remove(node);
            } else if is_interrupted && !self.unhealthy_at.contains_key(node) {
                self.returned.insert(*node);
            }
        }
    }

    /// D7: healthy and unhealthy machines each have their own places.
    fn check_limit(&self, limit: usize, operator: &Operator) {
        let Version { trials_by_node, passed_on, .. } = version(operator);
        let mut reached: Vec<usize> = trials_by_node.keys().copied().collect();
        reached.retain(|node| !self.exempt.contains(node) && !operator.maintained.contains(node));
        // A resume frees all places without a pass, which are at most as many as existed.
        let places = (limit + PLACES_PER_PASS * passed_on.len()) * (1 + operator.resume_count);
        assert!(reached.len() <= 2 * places, "D7: {reached:?} have tried the bundle, with {places} places");
        let is_always_healthy = operator.plan.conditions.is_empty();
        assert!(!is_always_healthy || reached.len() <= places, "D7: {reached:?} exceed {places} places");
    }

    /// No machine starts while the services of those that have passed are failing.
    fn check_failing_passes(&self, limit: usize, operator: &Operator) {
        let version = version(operator);
        let has_started = version.trials_by_node.len() > self.reached_count;
        if !has_started || operator.resume_count > 0 || !self.exempt.is_empty() {
            return;
        }
        let now = operator.cluster.now;
        let mut failing: Vec<usize> = version.accepted_on.iter().copied().collect();
        failing
            .retain(|node| self.failing_since.get(node).is_some_and(|since| now.since(*since) > NOTICE_TIME));
        assert!(failing.len() < limit, "D7: a trial has started while {failing:?} fail with the bundle");
    }

    /// D8: at most a quarter of the members run trials at once.
    fn check_concurrent_trials(&self, operator: &Operator) {
        let mut members = operator.machines.clone();
        members.retain(|node| operator.cluster.hosts[*node].leaf.is_none());
        let trials_max = members.len().div_ceil(4);
        // A machine that has crashed can still have the files of its trial.
        members.retain(|node| {
            is_on_trial(*node, operator) && !self.exempt.contains(node) && !operator.crashed.contains(node)
        });
        assert!(members.len() <= trials_max, "D8: {members:?} run their trials at the same time");
    }

    /// A halt or a stall needs machines that have really failed or gone silent.
    fn check_cause(&mut self, limit: usize, view: &DeploymentView, operator: &Operator) {
        let now = operator.cluster.now;
        let version = version(operator);
        let mut suspects = operator.machines.clone();
        suspects.retain(|node| {
            if version.accepted_on.contains(node) {
                return self.unhealthy_at.get(node).is_some_and(|at| now.since(*at) <= NOTICE_TIME);
            }
            let has_tried = version.trials_by_node.contains_key(node) && !self.returned.contains(node);
            let may_keep_claim =
                operator.crashed.contains(node) || operator.cluster.sites[node].is_uplink_cut;
            has_tried || may_keep_claim || fails_before_switch(*node, operator)
        });
        // Broken machines can keep only each other waiting.
        let has_sound_victim = operator.machines.iter().any(|node| self.is_ready(*node, operator));
        if has_sound_victim || view.halt.is_some() {
            suspects.retain(|node| !operator.broken.contains(node) || operator.plan.is_repair);
        }
        if !is_stopped(view) || suspects.len() >= limit {
            self.stopped_since = None;
            return;
        }
        let since = *self.stopped_since.get_or_insert(now);
        assert!(now.since(since) <= NOTICE_TIME, "only {suspects:?} could have stopped {view:?}");
    }

    /// Unless the deployment is halted or stalled, a trial starts if a machine is ready for one.
    fn check_progress(&mut self, view: &DeploymentView, operator: &Operator) {
        let now = operator.cluster.now;
        let has_trial = operator.machines.iter().any(|node| is_on_trial(*node, operator));
        let ready = operator.machines.iter().find(|node| self.is_ready(**node, operator));
        let is_idle = !has_trial && !is_stopped(view);
        let (Some(ready), true) = (ready, is_idle) else {
            self.idle_since = None;
            return;
        };
        let may_have_silent_machine = !operator.crashed.is_empty() || operator.plan.layout.has_shared_uplink;
        let limit = if may_have_silent_machine { START_TIME + SILENCE_TIME } else { START_TIME };
        let since = *self.idle_since.get_or_insert(now);
        assert!(now.since(since) <= limit, "n{ready} is ready, but no trial starts: {view:?}");
    }

    /// Returns `true` if the machine has long been healthy, has not tried the bundle, and could try it now.
    fn is_ready(&self, node: usize, operator: &Operator) -> bool {
        let Operator { cluster, in_maintenance, .. } = operator;
        let site = &cluster.sites[&node];
        let is_healthy = self.unhealthy_at.get(&node).is_none_or(|at| cluster.now.since(*at) > NOTICE_TIME);
        let is_present = site.process.is_some() && !site.is_uplink_cut && !in_maintenance.contains(&node);
        let has_tried = version(operator).trials_by_node.contains_key(&node);
        is_healthy && is_present && !has_tried && !fails_before_switch(node, operator)
    }
}

pub(super) fn version(operator: &Operator) -> &Version {
    &operator.cluster.deploy_observer.versions[&operator.version]
}

pub(super) fn is_on_trial(node: usize, operator: &Operator) -> bool {
    let site = &operator.cluster.sites[&node];
    let is_linked = site.linked().is_some_and(|linked| linked.bundle.version == operator.version);
    is_linked && site.process.is_some() && !version(operator).accepted_on.contains(&node)
}

fn is_stopped(view: &DeploymentView) -> bool {
    view.halt.is_some() || view.is_stalled()
}

fn fails_before_switch(node: usize, operator: &Operator) -> bool {
    match operator.plan.flaw {
        Some(Flaw::Check) => true,
        Some(Flaw::Template) => !operator.cluster.sites[&node].has_template_key,
        _ => false,
    }
}

/// D9: no machine accepts a bundle that breaks its uplink.
fn check_uplinks(operator: &Operator) {
    for node in &version(operator).accepted_on {
        let is_affected = !operator.cluster.sites[node].uplink_peers.is_empty();
        assert!(!is_affected, "D9: n{node} has accepted the bundle that breaks its uplink");
    }
}

/// Claims do not oscillate.
fn check_claims(operator: &Operator) {
    let has_template_key = operator.cluster.sites.values().all(|site| site.has_template_key);
    let may_retry = operator.plan.flaw == Some(Flaw::Template) && !has_template_key;
    if may_retry || !operator.crashed.is_empty() || !operator.maintained.is_empty() {
        return;
    }
    for (node, count) in &operator.cluster.deploy_observer.claim_counts {
        assert!(*count <= CLAIMS_MAX, "n{node} has made {count} claims");
    }
}
