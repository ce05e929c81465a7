//! Draws the kind of each request, and sends those that concern the membership.

use super::state::{Fault, Operator};
use crate::product::support::{CONFIG, node_id};
use rumormill_agent::request::{AcceptDataLoss, Drain, Forget, Leave, RequestKind, SetTags};
use rumormill_core::engine::SyncState;
use rumormill_core::{Duration, Status, Tags};

/// The requests that the swarms of backups, of chunks and of leaves send.
pub(crate) const OF_OTHER_SWARMS: [RequestKind; 8] = [
    RequestKind::WriteKeys,
    RequestKind::ResumeStall,
    RequestKind::UploadChunks,
    RequestKind::GrantLeaf,
    RequestKind::RemoveLeaf,
    RequestKind::RestoreLeaves,
    RequestKind::DismissHold,
    RequestKind::FinishRestore,
];

impl Operator {
    pub(super) fn send_request(&mut self, node: usize) {
        let weighted: Vec<_> =
            RequestKind::ALL.iter().map(|kind| (self.weight(*kind, node), *kind)).collect();
        let kind = self.picker.pick_weighted(&weighted);
        if self.send(kind, node) {
            self.count(format!("{kind:?}"));
        }
    }

    fn weight(&self, kind: RequestKind, node: usize) -> u64 {
        match kind {
            RequestKind::WriteKey => 130,
            RequestKind::StartRollout => 24,
            RequestKind::Register => 5,
            RequestKind::Deploy => 12,
            _ if OF_OTHER_SWARMS.contains(&kind) => 0,
            // The checks of the other requests need their effect to be immediate.
            _ if !self.cluster.accepts_requests(node) => 0,
            RequestKind::PurgeKey | RequestKind::PurgePrefix => 5 * u64::from(self.has(Fault::Purge)),
            RequestKind::Leave => 2 * u64::from(self.has(Fault::Join)),
            RequestKind::RollBackKey
            | RequestKind::RollBackPrefix
            | RequestKind::RollBackBundle
            | RequestKind::ResumeDeployment
            | RequestKind::Revoke
            | RequestKind::ConfirmedWrite
            | RequestKind::Forget => 5,
            _ => 2,
        }
    }

    /// Sends a request and checks its effect. Returns `false` if the node has refused it.
    fn send(&mut self, kind: RequestKind, node: usize) -> bool {
        match kind {
            RequestKind::WriteKey => self.write(node),
            RequestKind::ConfirmedWrite => self.write_confirmed(node),
            RequestKind::BeginRestore => return self.restore(node),
            RequestKind::DecideHeld => return self.merge_held(node),
            RequestKind::RollBackKey => return self.roll_back_key(node),
            RequestKind::RollBackPrefix => return self.roll_back_prefix(node),
            RequestKind::PurgeKey => {
                self.cluster.purge(node, self.picker.pick(&["app/a", "app/b", "web/a", CONFIG, CONFIG]))
            }
            RequestKind::PurgePrefix => {
                self.cluster.purge(node, self.picker.pick(&["app/", "app/d/", "web/"]))
            }
            RequestKind::StartRollout => self.start_rollout(node),
            RequestKind::AbortRollout => return self.cluster.abort_rollout(node),
            RequestKind::WriteKeys
            | RequestKind::UploadChunks
            | RequestKind::ResumeStall
            | RequestKind::DismissHold
            | RequestKind::FinishRestore
            | RequestKind::GrantLeaf
            | RequestKind::RemoveLeaf
            | RequestKind::RestoreLeaves => unreachable!("another swarm sends this request"),
            RequestKind::Deploy => self.change_bundle(node),
            RequestKind::RollBackBundle => return self.roll_back_bundle(node),
            // Each site reports continuously, so the operator changes the subject of the reports.
            RequestKind::ReportMachine => return self.change_files(node),
            RequestKind::ResumeDeployment => return self.resume_deployment(node),
            RequestKind::ForgetMachine => return self.forget_machine(node),
            RequestKind::Revoke => self.revoke(node),
            RequestKind::Register => return self.register(node),
            RequestKind::Deregister => return self.deregister(node),
            RequestKind::Publish => return self.publish(node),
            RequestKind::Withdraw => return self.withdraw(node),
            RequestKind::SetHealth => return self.set_health(node),
            RequestKind::Heartbeat => return self.heartbeat(node),
            RequestKind::SetMaintenance => return self.set_maintenance(node),
            RequestKind::SetNodeMaintenance => return self.set_node_maintenance(node),
            RequestKind::RegisterCheck => return self.register_check(node),
            RequestKind::DeregisterCheck => return self.deregister_check(node),
            RequestKind::SetTags => self.set_tags(node),
            RequestKind::Drain => self.drain(node),
            RequestKind::Leave => self.leave(node),
            RequestKind::Forget => return self.forget(node),
            RequestKind::AcceptDataLoss => self.accept_data_loss(node),
        }
        true
    }

    fn set_tags(&mut self, node: usize) {
        let rack = self.picker.between(1, 3).to_string();
        let tags = Tags::from_iter([("rack".to_owned(), rack.clone())]);
        assert_eq!(self.cluster.request(node, SetTags { tags }), Some(Ok(())));
        let own = self.cluster.agent(node).engine().members().member(&node_id(node));
        assert_eq!(own.and_then(|own| own.tags()?.get("rack")), Some(&rack));
    }

    fn drain(&mut self, node: usize) {
        assert_eq!(self.cluster.request(node, Drain), Some(Ok(())));
        assert!(self.cluster.agent(node).check_ready().is_err(), "n{node} is ready after a drain");
    }

    fn leave(&mut self, node: usize) {
        let is_forced = self.value_count.is_multiple_of(2);
        assert_eq!(
            self.cluster
                .request(node, Leave { limit: Duration::from_secs(5), is_forced, is_permanent: false }),
            Some(Ok(()))
        );
        let may_stay = !is_forced && self.cluster.agent(node).engine().unreplicated_keys() > 0;
        assert!(may_stay || !self.cluster.accepts_requests(node), "n{node} accepts writes after a leave");
    }

    fn forget(&mut self, node: usize) -> bool {
        let other = node_id(self.random_node());
        let status = |operator: &Self| operator.cluster.agent(node).engine().members().status(&other);
        let before = status(self);
        let is_forgotten = self.cluster.request(node, Forget { node: other.clone() }) == Some(Ok(()));
        if is_forgotten {
            assert!(before.is_none_or(Status::is_inactive), "n{node} forgot a member that was {before:?}");
            assert!(matches!(status(self), None | Some(Status::Left)), "n{node} still lists {other}");
        } else {
            assert_eq!(status(self), before);
        }
        is_forgotten
    }

    fn accept_data_loss(&mut self, node: usize) {
        let is_incomplete = self.cluster.agent(node).engine().sync_status().state == SyncState::Incomplete;
        assert_eq!(self.cluster.request(node, AcceptDataLoss), Some(Ok(is_incomplete)));
        assert!(!is_incomplete || self.cluster.process(node).is_synced());
    }
}
