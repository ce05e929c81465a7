//! Starts and aborts rollouts, and revokes the tokens that start them.

use crate::product::cluster::Cluster;
use crate::product::support::{BUNDLE, CONFIG, key};
use rumormill_agent::request::{AbortRollout, Revoke, StartRollout};
use rumormill_api::access::TokenId;
use rumormill_api::rollouts::{RolloutRequest, RolloutState, RolloutView};
use rumormill_rollout::RolloutId;

impl Cluster {
    pub(crate) fn rollout(&self, node: usize) -> Option<RolloutView> {
        self.agent(node).rollout(&key(CONFIG), self.engine_time(node)).ok()
    }

    pub(crate) fn running_rollout(&self, node: usize) -> Option<RolloutView> {
        self.rollout(node).filter(|rollout| rollout.state == RolloutState::Running)
    }

    pub(crate) fn running_deployment(&self, node: usize) -> Option<RolloutView> {
        let rollout = self.agent(node).rollout(&key(BUNDLE), self.engine_time(node)).ok()?;
        (rollout.state == RolloutState::Running).then_some(rollout)
    }

    /// Aborts the rollouts of bundles, which would wait minutes for a lost canary.
    pub(crate) fn abort_deployments(&mut self) {
        for node in self.running() {
            if self.running_deployment(node).is_some() {
                self.submit(node, AbortRollout { key: BUNDLE.into(), id: None }, None, |_, _| ());
            }
        }
    }

    /// Requests a rollout. The name of a token is its ID.
    pub(crate) fn start_rollout(&mut self, node: usize, body: RolloutRequest, token: Option<TokenId>) {
        let token_name = token.as_ref().map(TokenId::to_string);
        let request = StartRollout { key: CONFIG.into(), body, token };
        self.submit(node, request, token_name.as_deref(), move |cluster, response| {
            if let Ok(start) = response
                && start.started
            {
                assert_eq!(cluster.rollout(node).map(|rollout| rollout.id), Some(start.rollout.id));
            }
        });
    }

    /// Returns `true` if a rollout was running. The node must accept requests.
    pub(crate) fn abort_rollout(&mut self, node: usize) -> bool {
        let running = self.running_rollout(node);
        let was_running = running.is_some();
        self.submit(node, AbortRollout { key: CONFIG.into(), id: None }, None, move |_, response| {
            assert_eq!(response.is_ok(), was_running, "n{node}: {response:?}");
        });
        self.check_aborted(node, running);
        was_running
    }

    /// The node must accept requests.
    pub(crate) fn revoke(&mut self, node: usize, token: &TokenId) {
        let running = self.running_rollout(node).filter(|rollout| rollout.token == token.to_string());
        let deployment = self.running_deployment(node).filter(|rollout| rollout.token == token.to_string());
        let count = running.iter().chain(&deployment).count();
        self.submit(
            node,
            Revoke { token: token.clone(), confirms_aborts: true },
            None,
            move |_, response| {
                assert_eq!(
                    response.map(|report| report.aborted.rollouts.len()),
                    Ok(count),
                    "the aborted rollouts"
                );
            },
        );
        assert!(
            self.agent(node).revoked_tokens().contains(token),
            "n{node} accepts the token that it revoked"
        );
        self.check_aborted(node, running);
    }

    /// Checks that a request has ended the rollout that was running before it.
    pub(super) fn check_aborted(&mut self, node: usize, running: Option<RolloutView>) {
        let Some(running) = running else { return };
        assert_eq!(self.running_rollout(node), None, "n{node} has not aborted the rollout");
        let store = self.hosts[node].process.as_ref().expect("the node is running").agent.engine().state();
        self.observer.observe_abort(RolloutId::parse(&running.id).expect("a valid ID"), store);
    }
}
