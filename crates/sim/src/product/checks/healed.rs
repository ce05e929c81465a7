//! The state that a cluster must reach after its faults have ended.

use crate::product::cluster::Cluster;
use crate::product::support::{CONFIG, SHOP, key, node_id};
use rumormill_agent::keys::convert;
use rumormill_agent::keys::reserved::is_listed;
use rumormill_agent::request::{AcceptDataLoss, DecideHeld};
use rumormill_agent::tokens::REVOKED_PREFIX;
use rumormill_api::held::Decision;
use rumormill_api::rollouts::RolloutState;
use rumormill_core::engine::SyncState;
use rumormill_core::state::StateExtras;
use rumormill_core::{Duration, Health, NodeId, Status};
use rumormill_rollout::RolloutId;
use std::collections::BTreeSet;

/// The time within which a condition must hold. It allows for the longest redial backoff and rollout.
const SETTLING_TIME_MAX: Duration = Duration::from_secs(180);

/// If no synced node remains, a first sync waits this long. Each new peer that supplies data restarts the wait.
const FIRST_SYNC_TIMEOUT: Duration = Duration::from_secs(120);

/// A member, or an instance of it.
type Subject = (NodeId, Option<String>);

impl Cluster {
    /// Runs until `check` passes on all running nodes at the same time.
    pub(crate) fn run_until_all_pass(
        &mut self,
        mut check: impl FnMut(&mut Self, usize) -> Result<(), String>,
    ) {
        let mut deadline = self.now + SETTLING_TIME_MAX;
        let ready_by = self.now + FIRST_SYNC_TIMEOUT * self.hosts.len() as u64;
        while let Err(problem) = self.running().into_iter().try_for_each(|node| check(self, node)) {
            for node in self.running() {
                let engine = self.agent(node).engine();
                let is_incomplete = engine.sync_status().state == SyncState::Incomplete;
                if self.now < ready_by && !self.process(node).is_synced() {
                    deadline = self.now + SETTLING_TIME_MAX;
                }
                // Only lost writes, and a synced peer that is held back, need an operator.
                let lacks_member = engine.members().iter().any(|member| member.status == Status::Down);
                if is_incomplete && (engine.state().has_deficit() || lacks_member) {
                    self.request(node, AcceptDataLoss);
                }
            }
            assert!(self.now < deadline, "after healing, {problem}");
            self.run(Duration::from_secs(1));
        }
    }

    /// Accepts the loss of a stalled sync. A wait for a seed must end without an operator once the faults have healed.
    pub(crate) fn accept_loss_if_incomplete(&mut self, node: usize) {
        if !self.agent(node).engine().awaits_seed() {
            self.request(node, AcceptDataLoss);
        }
    }

    /// Decides to merge on each node that lists a held one.
    pub(crate) fn merge_held_nodes(&mut self) {
        for node in self.running() {
            let view = self.agent(node).held_view();
            if !view.nodes.is_empty() && view.decision != Decision::Merge && self.accepts_requests(node) {
                self.request(node, DecideHeld { decision: Decision::Merge });
            }
        }
    }

    /// Fails unless `node` agrees with all other nodes, which must be running.
    pub(crate) fn check_healed(&mut self, node: usize) -> Result<(), String> {
        if self.has_pending_requests() {
            return Err("a request has not ended".into());
        }
        self.check_members(node)?;
        self.check_keys(node)?;
        self.check_service(node)?;
        self.check_inventory(node)?;
        self.check_purged_rollouts(node)?;
        self.check_incidents(node)
    }

    /// Explains why a node accepts no requests.
    pub(crate) fn describe_refusal(&self, node: usize) -> String {
        let sync = self.hosts[node]
            .process
            .as_ref()
            .map(|process| process.agent.sync_view(process.engine_time(self.now)));
        format!("n{node} accepts no requests: {sync:?}")
    }

    pub(crate) fn check_members(&self, node: usize) -> Result<(), String> {
        let engine = self.agent(node).engine();
        for other in 0..self.hosts.len() {
            if !self.accepts_requests(other) {
                return Err(self.describe_refusal(other));
            }
            let id = node_id(other);
            let owner = self.agent(other).engine();
            let member = engine.members().member(&id);
            let tags = owner.members().member(&id).and_then(|own| own.tags());
            if member.is_none_or(|member| member.status != Status::Alive || member.tags() != tags) {
                return Err(format!("n{node} lists n{other} as {member:?}"));
            }
        }
        let instances = convert::instances(engine);
        let first = convert::instances(self.agent(0).engine());
        if instances != first {
            return Err(format!("n{node} lists the instances {instances:?}, but n0 lists {first:?}"));
        }
        Ok(())
    }

    pub(crate) fn check_keys(&self, node: usize) -> Result<(), String> {
        let entries = self.entries(node);
        if let Some(entry) = entries.symmetric_difference(&self.entries(0)).next() {
            return Err(format!("only one of n0 and n{node} returns {entry}"));
        }
        for entry in self.store(node).iter_from(REVOKED_PREFIX) {
            let Some(token) = entry.key.as_str().strip_prefix(REVOKED_PREFIX) else { break };
            if !self.agent(node).revoked_tokens().contains(&token.parse().expect("a token ID")) {
                return Err(format!("n{node} accepts the revoked token {token}"));
            }
        }
        Ok(())
    }

    /// Returns what a listing shows, without the expiry times.
    fn entries(&self, node: usize) -> BTreeSet<String> {
        let listed = self.store(node).iter().filter(|entry| is_listed(entry.key.as_str()));
        let entries = listed.map(|entry| convert::entry_from_reading(&entry.key, &entry.reading));
        entries.map(|entry| format!("{} = {} ({})", entry.key, entry.value.0.get(), entry.version)).collect()
    }

    /// G6: the rollouts have ended with a true outcome, and the service runs the stable value.
    fn check_service(&self, node: usize) -> Result<(), String> {
        if let Some(view) = self.rollout(node) {
            let id = RolloutId::parse(&view.id).expect("a valid ID");
            let is_false = view.state == RolloutState::Committed && !self.observer.rollouts[&id].is_committed;
            if view.state == RolloutState::Running || is_false {
                return Err(format!("G6: n{node} shows {view:?}"));
            }
        }
        let machine = &self.hosts[node].service;
        let Some(consumer) = machine.consumers.first() else { return Ok(()) };
        if consumer.loaded_rollout().is_some() {
            return Err(format!("G6: n{node} still uses a staged value"));
        }
        if let Some(stable) = self.store(node).register(&key(CONFIG))
            && consumer.loaded_value() != Some(stable)
            && !consumer.has_rejected(stable)
        {
            return Err(format!("G6: n{node} does not use the stable value {stable:?}"));
        }
        let health = self.agent(node).registry().instance(SHOP).map(|instance| instance.service.health);
        if health != Some(if machine.is_service_broken() { Health::Down } else { Health::Up }) {
            return Err(format!("n{node} wrongly lists its service as {health:?}"));
        }
        Ok(())
    }

    /// Fails unless the open incidents are the stopped nodes and the unhealthy instances of the others.
    pub(crate) fn check_incidents(&mut self, node: usize) -> Result<(), String> {
        let mut open = BTreeSet::<Subject>::new();
        for incident in self.process_mut(node).agent.incidents().incidents {
            if incident.until_us.is_none() && !(incident.state == "merged" && self.has_second_founder) {
                open.insert((incident.node, incident.service));
            }
        }
        let real = self.real_failures();
        if open == real {
            Ok(())
        } else {
            Err(format!("n{node} has the incidents {open:?}, but the failures are {real:?}"))
        }
    }

    fn real_failures(&self) -> BTreeSet<Subject> {
        let mut failures = BTreeSet::new();
        for (node, host) in self.hosts.iter().enumerate() {
            let Some(process) = &host.process else {
                failures.insert((node_id(node), None));
                continue;
            };
            let registry = process.agent.registry();
            let is_node_failing = registry.node_checks().iter().any(|check| check.health != Health::Up);
            for instance in registry.instances() {
                if is_node_failing || instance.maintenance.is_some() || instance.service.health != Health::Up
                {
                    failures.insert((node_id(node), Some(instance.id)));
                }
            }
        }
        failures
    }
}
