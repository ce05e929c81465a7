//! Rolls back the bundle, and checks that a step back never returns to withdrawn files.

use super::state::{Operator, Withdrawal};
use crate::product::site::Files;
use crate::product::support::{BUNDLE, SITE, key, node_id};
use crate::product::truth::{NodeTruth, Write};
use rumormill_agent::fleet::Bundle;
use rumormill_agent::request::{Deploy, RollBackBundle};
use rumormill_api::deployments::DeployRequest;
use rumormill_api::revisions::{BundleRollback, BundleRollbackView};
use rumormill_core::Instant;

impl Operator {
    /// Rolls back up to three times. Returns `true` if the node has accepted a rollback.
    pub(super) fn roll_back_bundle(&mut self, node: usize) -> bool {
        // Few random deployments commit, so a rollback would seldom have several steps to take.
        for _ in 0..self.picker.pick(&[0, 0, 1, 3]) {
            self.force_sound_bundle(node);
        }
        let mut is_accepted = false;
        for _ in 0..self.picker.between(1, 3) {
            let to = if self.picker.chance(20) { self.pick_bundle_version(node) } else { None };
            let Some(preview) = self.preview_bundle_rollback(node, to.clone()) else { break };
            self.confirm_bundle_rollback(node, to, preview);
            is_accepted = true;
        }
        // Each other node must refuse, or find a target that keeps the rule.
        for other in self.cluster.running() {
            if self.cluster.accepts_requests(other) {
                self.preview_bundle_rollback(other, None);
            }
        }
        is_accepted
    }

    fn force_sound_bundle(&mut self, node: usize) {
        self.value_count += 1;
        let mut body = DeployRequest::default();
        body.service = SITE.into();
        body.soak_ms = Some(100);
        body.force = true;
        body.archive = serde_json::to_string(&Files::default()).expect("the files encode");
        let request = Deploy {
            key: BUNDLE.into(),
            body,
            digest: format!("r{}", self.value_count),
            chunked: None,
            token: None,
        };
        self.cluster.submit(node, request, None, |cluster, response| {
            if let Ok(start) = response {
                cluster.deploy_observer.observe_start(start);
            }
        });
    }

    fn pick_bundle_version(&mut self, node: usize) -> Option<String> {
        let position = self.picker.between(0, 5) as usize;
        let now = self.cluster.engine_time(node);
        let list = self.cluster.agent(node).revisions(&key(BUNDLE), usize::MAX, now).ok()?;
        list.revisions.into_iter().nth(position)?.version
    }

    fn preview_bundle_rollback(&mut self, node: usize, to: Option<String>) -> Option<BundleRollbackView> {
        let is_step = to.is_none();
        let mut request = BundleRollback::default();
        request.to = to;
        request.dry_run = true;
        let response = self.cluster.request(node, RollBackBundle { key: BUNDLE.into(), request });
        let preview = response.expect("a dry run does not wait").ok()?;
        if is_step && let Some(target) = &preview.to {
            let digest = target.digest.as_ref().expect("the target is a bundle");
            self.check_not_withdrawn(node, digest);
            if let Some(current) = Bundle::read(&key(BUNDLE), self.cluster.store(node)) {
                assert_ne!(current.fields.digest, *digest, "n{node} steps back to the same files");
                let plain = self.cluster.plan_key(node, &key(BUNDLE), None).expect("a plain rollback agrees");
                let bundle = plain.changes[0].value.as_ref().and_then(|value| Bundle::parse(value.0.get()));
                assert_eq!(bundle.map(|bundle| bundle.version), target.version, "n{node}: a plain rollback");
            }
        }
        Some(preview)
    }

    fn confirm_bundle_rollback(&mut self, node: usize, to: Option<String>, preview: BundleRollbackView) {
        let before = Bundle::read(&key(BUNDLE), self.cluster.store(node));
        let is_step = to.is_none();
        let mut request = BundleRollback::default();
        request.to = to;
        request.plan = Some(preview.plan);
        self.cluster.submit(node, RollBackBundle { key: BUNDLE.into(), request }, None, |_, response| {
            response.expect("nothing has changed since the preview");
        });
        assert_eq!(self.cluster.running_deployment(node), None, "n{node} has not aborted the deployment");
        let after = Bundle::read(&key(BUNDLE), self.cluster.store(node));
        let Some(target) = preview.to else { return assert_eq!(after, before) };
        let after = after.expect("the rollback writes a bundle");
        assert_eq!(Some(after.version), target.version);
        if is_step && let Some(before) = before {
            self.count("bundle: step back");
            let (position, _) = self.bundle_writes().last().expect("the rollback is a write");
            let write_id =
                self.cluster.versions(node, &key(BUNDLE)).first().map(|version| version.id.clone());
            self.withdrawals.push(Withdrawal { digest: before.fields.digest.clone(), position, write_id });
        }
    }

    fn check_not_withdrawn(&self, node: usize, digest: &str) {
        let truth = &self.cluster.truth;
        // A node with an incomplete history compares timestamps to recognise a rollback.
        if truth.nodes.iter().any(NodeTruth::has_had_wrong_clock) {
            return;
        }
        let listed = self.cluster.versions(node, &key(BUNDLE));
        for withdrawal in self.withdrawals.iter().filter(|withdrawal| withdrawal.digest == digest) {
            let Withdrawal { position, write_id, .. } = withdrawal;
            if truth.nodes[node].arrivals[*position].is_none() || self.was_deployed_again(withdrawal) {
                continue;
            }
            // A write that lost a conflict can be overwritten before it arrives, and then leaves no gap.
            let is_listed = listed.iter().any(|version| Some(&version.id) == write_id.as_ref());
            let is_knowable = is_listed || !self.has_concurrent_write(*position);
            assert!(
                !is_knowable,
                "n{node} returns to {digest}, which {:?} withdrew",
                truth.writes[*position]
            );
        }
    }

    /// Returns `true` if a write of the withdrawn files follows the withdrawal, or is concurrent with it.
    fn was_deployed_again(&self, withdrawal: &Withdrawal) -> bool {
        self.bundle_writes().any(|(position, write)| {
            let bundle = write.value.as_deref().and_then(Bundle::parse);
            let has_files = bundle.is_some_and(|bundle| bundle.fields.digest == withdrawal.digest);
            has_files && !self.precedes(position, withdrawal.position)
        })
    }

    fn has_concurrent_write(&self, position: usize) -> bool {
        let mut others = self.bundle_writes().map(|(other, _)| other).filter(|other| *other != position);
        others.any(|other| !self.precedes(other, position) && !self.precedes(position, other))
    }

    /// Returns `true` if the write at position `earlier` had reached the writer of the one at `later`.
    fn precedes(&self, earlier: usize, later: usize) -> bool {
        let truth = &self.cluster.truth;
        let Write { writer, made, .. } = &truth.writes[later];
        let node = (0..truth.nodes.len()).find(|node| node_id(*node) == writer.node);
        let arrival: Option<Instant> = node.and_then(|node| truth.nodes[node].arrivals[earlier]);
        earlier < later && arrival.is_some_and(|arrival| arrival <= *made)
    }

    fn bundle_writes(&self) -> impl Iterator<Item = (usize, &Write)> {
        self.cluster.truth.writes.iter().enumerate().filter(|(_, write)| write.key.as_str() == BUNDLE)
    }
}
