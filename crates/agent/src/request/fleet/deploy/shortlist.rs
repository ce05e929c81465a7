//! Selects the canaries of a deployment.

use super::Deployment;
use crate::agent::Agent;
use crate::fleet::{Inventory, RolloutError, UNRESPONSIVE};
use crate::request::fleet::start_rollout::{invalid_request, propose};
use rumormill_api::rollouts::Obstacle;
use rumormill_api::shell::operand;
use rumormill_core::{Instant, NodeId};
use rumormill_rollout::Plan;

/// Number of further candidates that are surveyed, to replace canaries that have just gone offline.
const SPARE_CANARIES: usize = 16;

/// The machines from which the canaries are taken.
pub(super) struct Shortlist {
    /// A plan in which all of them participate.
    pub(super) plan: Plan,
    wave_sizes: Vec<usize>,
    /// Whether a machine that is up need not respond to the survey. On a slow link, the request waits behind the chunks.
    accepts_silence: bool,
}

impl Deployment {
    pub(super) fn shortlist(&self, agent: &Agent, now: Instant) -> Result<Shortlist, RolloutError> {
        let Self { key, body, .. } = self;
        let inventory = agent.inventory();
        let machines = inventory.deployment(key).machines;
        // A misspelt name would leave the intended node among the canaries.
        if let Some(unknown) =
            body.without.iter().find(|node| machines.iter().all(|machine| machine.node != node.as_str()))
        {
            return Err(invalid_request(format!(
                "cannot exclude '{unknown}', because it is not in the inventory"
            )));
        }
        let mut candidates =
            inventory.canary_candidates(key, &body.service, body.repair, |node| self.is_allowed(node, agent));
        if candidates.is_empty() {
            // No option overrides a service that differs from the reported one.
            self.require_reported_service(agent)
                .map_err(|error| RolloutError::Refused(format!("no machine can be a canary: {error}")))?;
            let reason = self.explain_missing_canaries(&inventory, agent);
            return Err(RolloutError::Refused(format!(
                "no machine can be a canary: {reason}; as a last resort, the field `force` skips all trials"
            )));
        }
        let wave_sizes: Vec<usize> = self.waves.select(&candidates).iter().map(Vec::len).collect();
        candidates.truncate(wave_sizes.iter().sum::<usize>() + SPARE_CANARIES);
        let (plan, _) = propose(self.proposal(vec![candidates]), agent, now)?;
        Ok(Shortlist { plan, wave_sizes, accepts_silence: self.chunked.is_some() })
    }

    /// Returns the cause, followed by the remedies that would work, with the safest first.
    fn explain_missing_canaries(&self, inventory: &Inventory, agent: &Agent) -> String {
        const NO_CANARIES: &str =
            "the field `no_canaries` commits immediately, and each machine still tests the bundle";
        let Self { key, body, .. } = self;
        let service = &body.service;
        if !inventory.is_reported_for(key, service) {
            return format!(
                "none reports '{key}' for the service '{service}'; check both names, or pass the field `retry` if no machine \
                 runs `rumormill sync` yet"
            );
        }
        if inventory.has_only_leaves(key) {
            return format!("all of them are leaves; {NO_CANARIES}");
        }
        if !inventory.has_good_bundle(key) {
            return format!(
                "none has passed a bundle yet; wait if `rumormill deploy status {argument}` shows a running trial, or \
                 pass the field `retry`, which needs no canary until one has passed",
                argument = operand(&key)
            );
        }
        if !inventory.canary_candidates(key, service, body.repair, |_| true).is_empty() {
            return format!(
                "the field `canary_tag` or the field `without` excludes all eligible ones; exclude fewer; {NO_CANARIES}"
            );
        }
        if !inventory.canary_candidates(key, service, true, |node| self.is_allowed(node, agent)).is_empty() {
            return format!(
                "the service is unhealthy on all eligible ones; pass the field `repair` if this bundle is the fix; {NO_CANARIES}"
            );
        }
        format!(
            "each one is offline, excluded or in maintenance, or lacks the service, a running `sync` or a good \
             bundle; see `rumormill deploy status {argument}`; {NO_CANARIES}",
            argument = operand(&key)
        )
    }

    fn is_allowed(&self, node: &NodeId, agent: &Agent) -> bool {
        !self.body.without.contains(node) && self.has_canary_tag(node, agent)
    }

    fn has_canary_tag(&self, node: &NodeId, agent: &Agent) -> bool {
        let Some((name, value)) = self.body.canary_tag.as_ref().and_then(|tag| tag.split_once('=')) else {
            return true;
        };
        let actual = agent.engine.members().member(node).and_then(|member| member.tags()?.get(name));
        actual.is_some_and(|actual| actual == value)
    }
}

impl Shortlist {
    /// Fills the waves with the machines that are ready.
    pub(super) fn select(&self, obstacles: Vec<Obstacle>) -> Result<Vec<Vec<NodeId>>, RolloutError> {
        let obstacle_of = |node: &NodeId| obstacles.iter().find(|obstacle| obstacle.node == node.as_str());
        let is_silent =
            |node: &NodeId| obstacle_of(node).is_some_and(|obstacle| obstacle.cause == UNRESPONSIVE);
        let responsive = self.plan.participants().filter(|node| obstacle_of(node).is_none());
        let silent = self.plan.participants().filter(|node| self.accepts_silence && is_silent(node));
        let mut ready = responsive.chain(silent).cloned();
        let mut waves: Vec<Vec<NodeId>> =
            self.wave_sizes.iter().map(|size| ready.by_ref().take(*size).collect()).collect();
        waves.retain(|wave| !wave.is_empty());
        if waves.is_empty() {
            return Err(RolloutError::Obstacles(obstacles));
        }
        Ok(waves)
    }
}
