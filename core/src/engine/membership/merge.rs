//! Detects that two clusters which both have data are being merged, usually by a wrong join address.
//!
//! The engine stores no identity of its cluster, but every store remembers all writers that it has ever seen. The
//! hashed names of the oldest writers are the node's *origin*. Nodes of one cluster have overlapping origins.
//!
//! Two clusters can only meet through a link between two nodes that do not know each other. On such a
//! link both nodes send their origin before any data. The receiver reports a merge if the two origins are
//! disjoint, and adopts the received origin in either case, so that an empty node that joins two clusters
//! compares them with each other. The report is flooded, and every node emits
//! [`Notice::ClustersMerged`]. The merge itself is not prevented.
//!
//! Disjoint writers also occur within one cluster, so these cases are excluded:
//!
//! - The drivers of both nodes compare the identities of their clusters. They report their unions themselves.
//! - The peer is in the member list, was purged from it, or is a saved contact. This covers partitions and
//!   restarts.
//! - The node is still joining. Its origin then leaves out the writes that it has accepted since it started.

use crate::engine::send::OutgoingMessage;
use crate::engine::{Engine, Notice};
use crate::hash;
use crate::id::{Address, LinkId, NodeId};
use crate::membership::{Member, Status};
use crate::sort::sort;
use crate::state::State;
use crate::time::{Duration, Instant};
use crate::wire::{self, Cause, ClusterMergeReport, ClusterOrigin, ORIGIN_MAX, Signal};
use alloc::vec::Vec;

/// Number of writer IDs that a store contributes to the *origin*, which identifies a cluster's data.
/// With more than one, the origins of two replicas still overlap if one replica has not yet seen the
/// oldest writer.
const OLDEST_WRITERS: usize = 8;

/// Maximum time after the start for which a node with an unresponsive seed or an unfinished first sync counts
/// as joining. Without this limit, one retired seed would disable merge detection permanently.
const JOINING_MAX: Duration = Duration::from_secs(120);

/// Number of merges that are remembered, so that each is reported and forwarded once.
const REPORTED_MAX: usize = 8;

/// The state of merge detection. None of it is saved.
#[derive(Debug, Clone, Default)]
pub(in crate::engine) struct ClusterMergeDetection {
    started_at: Instant,
    was_started_with_seeds: bool,
    /// The origin of this node's data: hashes of the oldest writers' names, from this node's store and from
    /// peers. The latest additions come last.
    oldest_writer_hashes: Vec<u32>,
    /// Whether `oldest_writer_hashes` includes hashes from a peer to which this node was unknown, as when
    /// this node joined an existing cluster.
    has_adopted_peer_origin: bool,
    reported_merge_ids: Vec<u32>,
    /// The guard's latest report, until the link to its peer has been established.
    unsent_union: Option<ClusterMergeReport>,
}

/// Moves or appends `item` to the end of `list`, evicting the first item beyond `max`. Returns `true` if it is new.
fn insert_most_recent(list: &mut Vec<u32>, item: u32, max: usize) -> bool {
    let is_new = !list.contains(&item);
    list.retain(|other| *other != item);
    list.push(item);
    if list.len() > max {
        list.remove(0);
    }
    is_new
}

impl<S: State> Engine<S> {
    /// Records which cluster the initial data came from, for example if the store was loaded from disk.
    pub(in crate::engine) fn start_cluster_merge_detection(&mut self) {
        self.cluster_merge_detection.started_at = self.now;
        self.cluster_merge_detection.was_started_with_seeds = !self.config.join.is_empty();
        self.add_store_writers_to_origin();
    }

    /// Forgets the origin of data that has been replaced.
    pub(in crate::engine) fn restart_cluster_origin(&mut self) {
        self.cluster_merge_detection.oldest_writer_hashes.clear();
        self.add_store_writers_to_origin();
    }

    /// Updates the origin (the hashes of the oldest writers) from the store, unless this node is
    /// still joining.
    pub(in crate::engine) fn update_cluster_origin(&mut self) {
        let members = self.membership.list();
        let is_member =
            |address: &Address| members.iter().any(|member| member.address.as_ref() == Some(address));
        let is_unsynced = match members.active_count() {
            0 | 1 => self.cluster_merge_detection.was_started_with_seeds,
            _ => !self.has_caught_up(),
        };
        let is_joining = self.membership.own().status == Status::Joining
            || (self.now.since(self.cluster_merge_detection.started_at) < JOINING_MAX
                && (is_unsynced || !self.seeds.unanswered().all(is_member)));
        if !is_joining {
            self.add_store_writers_to_origin();
        }
    }

    fn add_store_writers_to_origin(&mut self) {
        let writers = self.state.writers().into_iter();
        let mut writers: Vec<_> =
            writers.map(|writer| (writer.generation, hash::part(writer.node.as_str(), &[]) as u32)).collect();
        sort(&mut writers);
        for (_, name) in writers.into_iter().take(OLDEST_WRITERS) {
            insert_most_recent(&mut self.cluster_merge_detection.oldest_writer_hashes, name, ORIGIN_MAX);
        }
    }

    /// Sends the origin on a newly established link. Must be called before `peer` is added to the member list.
    ///
    /// A known peer that is joining also receives it, because it may have restarted without its data and with
    /// an additional join address.
    pub(in crate::engine) fn send_cluster_origin(&mut self, link: LinkId, peer: &Member, features: u64) {
        if !self.role().is_replica() || !peer.role().is_replica() {
            return;
        }
        let is_known = self.membership.is_listed_or_purged(&peer.id)
            || peer.address.as_ref().is_some_and(|address| self.saved_contacts.contains(address));
        if !is_known {
            self.links.set_first_contact(link, true);
        } else if features & wire::JOINS == 0 {
            return;
        }
        self.update_cluster_origin();
        if !self.cluster_merge_detection.oldest_writer_hashes.is_empty() {
            let origin = ClusterOrigin {
                oldest_writer_hashes: self.cluster_merge_detection.oldest_writer_hashes.clone(),
                knows_receiver: is_known,
            };
            self.send_message(
                link,
                &peer.id,
                OutgoingMessage::signal(Signal::Origin(origin), Cause::Greeting),
            );
        }
    }

    /// Compares the origin of a peer that was unknown at the handshake with this node's.
    pub(in crate::engine) fn on_cluster_origin(
        &mut self,
        link: LinkId,
        from: &NodeId,
        theirs: &ClusterOrigin,
    ) {
        if !self.links.set_first_contact(link, false) {
            return;
        }
        let ours = &self.cluster_merge_detection.oldest_writer_hashes;
        let is_admitted = self.guard.identity().is_some() && self.links.supports(from, wire::IDENTITIES);
        // A peer that knows this node belongs to the same cluster. Its origin can therefore conflict only
        // with hashes that this node adopted from another peer.
        if !is_admitted
            && (!theirs.knows_receiver || self.cluster_merge_detection.has_adopted_peer_origin)
            && !theirs.oldest_writer_hashes.iter().any(|writer| ours.contains(writer))
            && let (Some(a), Some(b)) = (ours.iter().min(), theirs.oldest_writer_hashes.iter().min())
        {
            self.report_cluster_merge(&ClusterMergeReport {
                id: a ^ b,
                detected_by: self.config.id.clone(),
                foreign_peer: from.clone(),
            });
        }
        self.cluster_merge_detection.has_adopted_peer_origin |= !theirs.knows_receiver;
        for writer in &theirs.oldest_writer_hashes {
            insert_most_recent(&mut self.cluster_merge_detection.oldest_writer_hashes, *writer, ORIGIN_MAX);
        }
    }

    /// Reports that the guard has united this node's cluster with that of `peer`.
    pub(crate) fn report_union(&mut self, id: u32, peer: &NodeId) {
        let report =
            ClusterMergeReport { id, detected_by: self.config.id.clone(), foreign_peer: peer.clone() };
        self.report_cluster_merge(&report);
        self.cluster_merge_detection.unsent_union = self.links.preferred(peer).is_none().then_some(report);
    }

    /// Sends the report of a union to the other side, once its link is established.
    pub(in crate::engine) fn send_union_report(&mut self, link: LinkId, peer: &NodeId) {
        let unsent = &mut self.cluster_merge_detection.unsent_union;
        if let Some(report) = unsent.take_if(|report| report.foreign_peer == *peer) {
            self.send_message(
                link,
                peer,
                OutgoingMessage::signal(Signal::ClusterMerge(report), Cause::Greeting),
            );
        }
    }

    /// Emits a notice and forwards the report, unless this node has already done so.
    pub(in crate::engine) fn report_cluster_merge(&mut self, report: &ClusterMergeReport) {
        if !insert_most_recent(&mut self.cluster_merge_detection.reported_merge_ids, report.id, REPORTED_MAX)
        {
            return;
        }
        self.queue_notice(Notice::ClustersMerged {
            via: report.detected_by.clone(),
            peer: report.foreign_peer.clone(),
        });
        for peer in self.links.peers() {
            if let Some(link) = self.links.preferred(&peer)
                && self.role_of(&peer).may_report_on_members()
            {
                let signal = Signal::ClusterMerge(report.clone());
                self.send_message(link, &peer, OutgoingMessage::signal(signal, Cause::Greeting));
            }
        }
    }
}
