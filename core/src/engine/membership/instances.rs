//! Replicates [instance lists](crate::membership::instance_list).
//!
//! A change is broadcast along the same route as a member record, but as a patch. The receiver derives the new
//! record from the patched list. Browser clients, and peers that are not yet known to use lists, receive the record
//! instead. A node that has a record without the matching list requests the difference.

use crate::base::record::Record;
use crate::engine::Engine;
use crate::engine::send::OutgoingMessage;
use crate::id::{LinkId, NodeId};
use crate::membership::instance_list::{InstanceList, InstancePatch, version_has_instance_list};
use crate::membership::member::AHEAD_MAX;
use crate::membership::{Member, Metadata};
use crate::ordered::Map;
use crate::state::State;
use crate::sync::lists::FRAME_BYTES;
use crate::sync::publishes_instance_list;
use crate::wire::{
    self, Cause, Extensions, InstanceListVersion, InstanceSync, MemberUpdate, Message, SyncFlag,
};
use alloc::collections::BTreeMap;
use alloc::vec::Vec;

impl<S: State> Engine<S> {
    /// Handles a peer's handshake. A peer that is not synced receives the versions that it must reach. They
    /// precede all anti-entropy messages on the link, so that peer cannot become ready before it has them.
    pub(in crate::engine) fn start_instance_sync(&mut self, link: LinkId, peer: &Member, features: u64) {
        // The peer may have restarted since its last handshake.
        self.instance_lists.peers_with_list_support.remove(&peer.id);
        if !self.role().replicates_instance_lists() || !peer.role().replicates_instance_lists() {
            return;
        }
        if features & wire::INSTANCES != 0 {
            self.instance_lists.peers_with_list_support.insert(peer.id.clone());
        }
        if SyncFlag::from_features(features) == SyncFlag::SYNCED {
            return;
        }
        let targets = self.instance_lists.first_sync_targets_for(&peer.id, self.membership.list());
        if !targets.is_empty() {
            let mut next = OutgoingMessage::new(Message::empty(), Cause::Greeting);
            next.extensions.instances =
                Some(Record(InstanceSync { first_sync_targets: targets, ..InstanceSync::default() }));
            self.send_message(link, &peer.id, next);
        }
    }

    /// Handles the instance extension of a `Members` message whose `records` have been merged.
    ///
    /// Adds the members that a patch has changed to `fresh`. Returns those for which a patch can be forwarded
    /// instead of the record, each with its previous version.
    pub(in crate::engine) fn on_instance_sync(
        &mut self,
        from: &NodeId,
        records: &[Record<MemberUpdate>],
        extensions: &Extensions,
        fresh: &mut Vec<NodeId>,
    ) -> Map<NodeId, u64> {
        let mut patchable = Map::new();
        if !self.role().replicates_instance_lists() || !self.role_of(from).replicates_instance_lists() {
            return patchable;
        }
        if let Some(Record(sync)) = &extensions.instances {
            self.instance_lists.peers_with_list_support.insert(from.clone());
            if sync.queries_list_support {
                self.outbox(from).instances.must_confirm_list_support = true;
            }
            for target in sync.first_sync_targets.iter().filter(|target| target.node != self.config.id) {
                self.instance_lists.add_first_sync_target(target.clone());
            }
            for Record(patch) in &sync.patches {
                if let Some(before) = self.apply_instance_patch(from, patch)
                    && !fresh.contains(&patch.node)
                {
                    fresh.push(patch.node.clone());
                    patchable.insert(patch.node.clone(), before);
                }
            }
            sync.requests.iter().for_each(|request| self.on_instance_list_request(from, request));
        }
        for Record(MemberUpdate { member, .. }) in records {
            if self.instance_lists.members_with_outdated_list().contains(&member.id) {
                self.request_instance_list(&member.id, from);
            }
        }
        patchable
    }

    /// Applies a patch. Returns the previous metadata version if the member's record has changed.
    fn apply_instance_patch(&mut self, from: &NodeId, patch: &InstancePatch) -> Option<u64> {
        let member = self.membership.list().member(&patch.node)?.clone();
        let known = self.instance_lists.version(&member);
        let metadata = Metadata { version: patch.version, ..Metadata::default() };
        let is_applicable = member.id != self.config.id
            && member.role().replicates_instance_lists()
            && patch.generation == member.generation
            && patch.version > known
            && version_has_instance_list(patch.version)
            && Member { metadata, ..member.clone() }.clock_lead_ms(self.now) <= AHEAD_MAX;
        if !is_applicable {
            return None;
        }
        if patch.base_version > known {
            self.request_instance_list(&member.id, from);
            return None;
        }
        let Some(list) =
            self.instance_lists.get(&member).unwrap_or(&InstanceList::default()).with_patch_applied(patch)
        else {
            self.instance_lists.invalidate(&member);
            self.request_instance_list(&member.id, from);
            return None;
        };
        let before = member.metadata.version;
        let metadata = list.metadata();
        self.store_instance_list(&member, list);
        for (peer, known) in self.instance_lists.deferred_peer_requests.remove(&member.id).unwrap_or_default()
        {
            self.outbox(&peer).instances.lists_requested_by_peer.insert(member.id.clone(), known);
        }
        if self.instance_lists.members_with_outdated_list().contains(&member.id) {
            self.request_instance_list(&member.id, from);
        }
        let has_changed = self.merge_member(Member { metadata, ..member });
        has_changed.then_some(before)
    }

    /// Queues the response to a request, or defers it until this node has a newer list than the peer.
    fn on_instance_list_request(&mut self, from: &NodeId, request: &InstanceListVersion) {
        let Some(member) = self.membership.list().member(&request.node) else { return };
        let id = member.id.clone();
        let known = (request.generation, request.version);
        if self
            .instance_lists
            .get(member)
            .is_some_and(|list| list.version != 0 && (list.generation, list.version) > known)
        {
            self.outbox(from).instances.lists_requested_by_peer.insert(id, known);
        } else {
            self.instance_lists.deferred_peer_requests.or_default(id).insert(from.clone(), known);
        }
    }

    /// Requests a member's list, unless that has been done in this round. The peer `source` probably has it.
    fn request_instance_list(&mut self, id: &NodeId, source: &NodeId) {
        if !self.lifecycle.is_running() || !self.instance_lists.requested_this_round.insert(id.clone()) {
            return;
        }
        if let Some(peer) = self.choose_instance_list_source(id, source) {
            self.outbox(&peer).instances.lists_to_request.insert(id.clone());
        }
    }

    /// Returns `source` if it can have the member's list, and otherwise a peer that is certain to obtain it.
    fn choose_instance_list_source(&self, id: &NodeId, source: &NodeId) -> Option<NodeId> {
        let member = self.membership.list().member(id)?;
        if self.instance_lists.peers_with_list_support.contains(source) {
            return Some(source.clone());
        }
        if self.is_outbound_only() {
            return self.membership.own().relay.clone();
        }
        if !member.status.is_active() {
            return None;
        }
        match &member.relay {
            Some(relay) if *relay != self.config.id => Some(relay.clone()),
            _ => Some(id.clone()),
        }
    }

    /// Requests the lists that are still missing from a random peer that supports lists. Now and then, and
    /// always if there is no such peer, it requests them from the members themselves.
    pub(in crate::engine) fn retry_instance_lists(&mut self) {
        let is_due = self.instance_lists.on_round(|peer| self.links.preferred(peer).is_some());
        if !is_due || !self.role().replicates_instance_lists() {
            return;
        }
        let capable = &self.instance_lists.peers_with_list_support;
        let peer = capable.iter().nth(self.rng.below(capable.len() as u64 + 1) as usize).cloned();
        for id in self.instance_lists.members_with_outdated_list().clone() {
            self.request_instance_list(&id, peer.as_ref().unwrap_or(&id));
        }
    }

    /// Takes the next patches and requests from a peer's outbox. Removes the members whose record a patch
    /// replaces from `records`. Returns `None` if there is nothing to send.
    pub(in crate::engine) fn next_instance_sync(
        &mut self,
        peer: &NodeId,
        records: &mut BTreeMap<NodeId, Cause>,
    ) -> Option<InstanceSync> {
        let members = self.membership.list();
        let lists = &self.instance_lists;
        let pending = &mut self.outboxes.get_mut(peer)?.instances;
        let list_of = |id: &NodeId| lists.get(members.member(id)?);
        let mut sync = InstanceSync::default();
        let mut room = FRAME_BYTES;
        let mut add = |patch: InstancePatch, room: &mut usize| {
            *room = room.saturating_sub(patch.size_bytes());
            sync.patches.push(Record(patch));
        };
        for (id, since) in core::mem::take(&mut pending.broadcast_base_versions) {
            let is_current = |list: &&InstanceList| {
                list.has_all_changes_since(since)
                    && list.version > since
                    && !lists.members_with_outdated_list().contains(&id)
            };
            if room > 0
                && lists.peers_with_list_support.contains(peer)
                && records.get(&id) == Some(&Cause::Tree)
                && let Some(list) = list_of(&id).filter(is_current)
            {
                records.remove(&id);
                add(list.patch_since(&id, since), &mut room);
            }
        }
        while room > 0
            && let Some((id, (generation, version))) = pending.lists_requested_by_peer.pop_last()
        {
            if let Some(list) = list_of(&id).filter(|list| list.version != 0) {
                add(
                    list.patch_since(&id, if generation == list.generation { version } else { 0 }),
                    &mut room,
                );
            }
        }
        for node in core::mem::take(&mut pending.lists_to_request) {
            if let Some(member) = members.member(&node) {
                let generation = member.generation;
                let version = lists.version(member);
                sync.requests.push(InstanceListVersion { node, generation, version });
            }
        }
        let must_confirm = core::mem::take(&mut pending.must_confirm_list_support);
        if !must_confirm && sync == InstanceSync::default() {
            return None;
        }
        Some(sync)
    }

    /// Returns the extension for a message with these records. A record that summarises a list always gets
    /// one, which shows the peer that it can request the list from this node.
    pub(in crate::engine) fn attach_instance_sync(
        &self,
        peer: &NodeId,
        sync: Option<InstanceSync>,
        records: &[Record<MemberUpdate>],
    ) -> Option<Record<InstanceSync>> {
        let offers = self.role().replicates_instance_lists()
            && records.iter().any(|Record(update)| publishes_instance_list(&update.member));
        if sync.is_none() && !offers {
            return None;
        }
        let sync = sync.unwrap_or_default();
        Some(Record(InstanceSync {
            queries_list_support: !self.instance_lists.peers_with_list_support.contains(peer),
            ..sync
        }))
    }
}
