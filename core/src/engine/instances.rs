//! Replicates [instance lists](crate::membership::instance_list).
//!
//! A change is broadcast along the same route as a member record, but as a patch. The receiver derives the new
//! record from the patched list. Peers that do not support lists receive the record instead. A node that has a
//! record without the matching list requests the difference.

use super::send::Outgoing;
use super::{Engine, Lifecycle};
use crate::base::record::Record;
use crate::id::{LinkId, NodeId};
use crate::membership::instance_list::{InstanceList, Patch, is_listed};
use crate::membership::member::AHEAD_MAX;
use crate::membership::{Member, Metadata};
use crate::ordered::Map;
use crate::state::State;
use crate::sync::has_list;
use crate::sync::lists::FRAME_BYTES;
use crate::transport::links::Links;
use crate::wire::{self, Cause, Extensions, InstanceSync, ListVersion, MemberUpdate, SyncFlag};
use alloc::collections::BTreeMap;
use alloc::vec::Vec;

impl<S: State> Engine<S> {
    /// Handles a peer's handshake. A peer that is not synced receives the versions that it must reach. They
    /// precede all anti-entropy messages on the link, so that peer cannot become ready before it has them.
    pub(super) fn start_instance_sync(&mut self, link: LinkId, peer: &Member, features: u64) {
        // The peer may have been restarted with another release.
        self.instances.peers_with_list_support.remove(&peer.id);
        if self.is_light_client() || peer.is_light_client() {
            return;
        }
        if features & wire::INSTANCES != 0 {
            self.instances.peers_with_list_support.insert(peer.id.clone());
        }
        self.first_sync.has_released_peer |= features & wire::ORIGINS == 0;
        if SyncFlag::from_features(features) == SyncFlag::SYNCED {
            return;
        }
        let targets = self.instances.targets_for(&peer.id, features & wire::HUB != 0, self.membership.list());
        if !targets.is_empty() {
            let mut next = Outgoing::empty(Cause::Greeting);
            next.instances = Some(InstanceSync { targets, ..InstanceSync::default() });
            self.send_message(link, &peer.id, next);
        }
    }

    /// Handles the instance extension of a `Members` message whose `records` have been merged.
    ///
    /// Adds the members that a patch has changed to `fresh`. Returns those for which a patch can be forwarded
    /// instead of the record, each with its previous version.
    pub(super) fn on_instance_sync(
        &mut self,
        from: &NodeId,
        records: &[Record<MemberUpdate>],
        extensions: &Extensions,
        fresh: &mut Vec<NodeId>,
    ) -> Map<NodeId, u64> {
        let mut patchable = Map::new();
        // Light clients use only member records. A browser client therefore cannot change or request a list.
        if self.is_light_client() || self.links.is_browser_client(from) {
            return patchable;
        }
        if let Some(Record(sync)) = &extensions.instances {
            self.instances.peers_with_list_support.insert(from.clone());
            if sync.asks {
                self.outbox(from).instances.confirm = true;
            }
            for target in sync.targets.iter().filter(|target| target.node != self.config.id) {
                self.instances.add_target(target.clone());
            }
            for Record(patch) in &sync.patches {
                if let Some(before) = self.on_patch(from, patch)
                    && !fresh.contains(&patch.node)
                {
                    fresh.push(patch.node.clone());
                    patchable.insert(patch.node.clone(), before);
                }
            }
            sync.requests.iter().for_each(|request| self.on_list_request(from, request));
        }
        for Record(MemberUpdate { member, .. }) in records {
            if self.instances.missing().contains(&member.id) {
                self.request_list(&member.id, from);
            }
        }
        patchable
    }

    /// Applies a patch. Returns the previous metadata version if the member's record has changed.
    fn on_patch(&mut self, from: &NodeId, patch: &Patch) -> Option<u64> {
        let member = self.membership.list().member(&patch.node)?.clone();
        let known = self.instances.version(&member);
        let metadata = Metadata { version: patch.version, ..Metadata::default() };
        let is_applicable = member.id != self.config.id
            && !member.is_light_client()
            && patch.generation == member.generation
            && patch.version > known
            && is_listed(patch.version)
            && Member { metadata, ..member.clone() }.clock_lead_ms(self.now) <= AHEAD_MAX;
        if !is_applicable {
            return None;
        }
        if patch.since > known {
            self.request_list(&member.id, from);
            return None;
        }
        let Some(list) = self.instances.get(&member).unwrap_or(&InstanceList::default()).patched(patch)
        else {
            self.instances.invalidate(&member);
            self.request_list(&member.id, from);
            return None;
        };
        let before = member.metadata.version;
        let metadata = list.metadata();
        self.store_list(&member, list);
        for (peer, known) in self.instances.deferred.remove(&member.id).unwrap_or_default() {
            self.outbox(&peer).instances.responses.insert(member.id.clone(), known);
        }
        if self.instances.missing().contains(&member.id) {
            self.request_list(&member.id, from);
        }
        let has_changed = self.merge_member(Member { metadata, ..member });
        has_changed.then_some(before)
    }

    /// Queues the response to a request, or defers it until this node has a newer list than the peer.
    fn on_list_request(&mut self, from: &NodeId, request: &ListVersion) {
        let Some(member) = self.membership.list().member(&request.node) else { return };
        let id = member.id.clone();
        let known = (request.generation, request.version);
        if self
            .instances
            .get(member)
            .is_some_and(|list| list.version != 0 && (list.generation, list.version) > known)
        {
            self.outbox(from).instances.responses.insert(id, known);
        } else {
            self.instances.deferred.or_default(id).insert(from.clone(), known);
        }
    }

    /// Requests a member's list, unless that has been done in this round. The peer `source` probably has it.
    fn request_list(&mut self, id: &NodeId, source: &NodeId) {
        if self.lifecycle != Lifecycle::Running || !self.instances.requested.insert(id.clone()) {
            return;
        }
        if let Some(peer) = self.list_source(id, source) {
            self.outbox(&peer).instances.requests.insert(id.clone());
        }
    }

    /// Returns `source` if it can have the member's list, and otherwise a peer that is certain to obtain it.
    fn list_source(&self, id: &NodeId, source: &NodeId) -> Option<NodeId> {
        let member = self.membership.list().member(id)?;
        if self.instances.peers_with_list_support.contains(source)
            && replicates_list(source, member, &self.links)
        {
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
    pub(super) fn retry_instance_lists(&mut self) {
        let is_due = self.instances.on_round(|peer| self.links.preferred(peer).is_some());
        if !is_due || self.is_light_client() {
            return;
        }
        let capable = &self.instances.peers_with_list_support;
        let peer = capable.iter().nth(self.rng.below(capable.len() as u64 + 1) as usize).cloned();
        for id in self.instances.missing().clone() {
            self.request_list(&id, peer.as_ref().unwrap_or(&id));
        }
    }

    /// Takes the next patches and requests from a peer's outbox. Removes the members whose record a patch
    /// replaces from `records`. Returns `None` if there is nothing to send.
    pub(super) fn next_instance_sync(
        &mut self,
        peer: &NodeId,
        records: &mut BTreeMap<NodeId, Cause>,
    ) -> Option<InstanceSync> {
        let members = self.membership.list();
        let lists = &self.instances;
        let pending = &mut self.pending.get_mut(peer)?.instances;
        let list_of = |id: &NodeId| lists.get(members.member(id)?);
        let mut sync = InstanceSync::default();
        let mut room = FRAME_BYTES;
        let mut add = |patch: Patch, room: &mut usize| {
            *room = room.saturating_sub(patch.bytes());
            sync.patches.push(Record(patch));
        };
        for (id, since) in core::mem::take(&mut pending.broadcasts) {
            let is_current = |list: &&InstanceList| {
                list.reaches_back_to(since) && list.version > since && !lists.missing().contains(&id)
            };
            if room > 0
                && lists.peers_with_list_support.contains(peer)
                && members.member(&id).is_some_and(|member| replicates_list(peer, member, &self.links))
                && records.get(&id) == Some(&Cause::Tree)
                && let Some(list) = list_of(&id).filter(is_current)
            {
                records.remove(&id);
                add(list.patch(&id, since), &mut room);
            }
        }
        while room > 0
            && let Some((id, (generation, version))) = pending.responses.pop_last()
        {
            if let Some(list) = list_of(&id).filter(|list| list.version != 0) {
                add(list.patch(&id, if generation == list.generation { version } else { 0 }), &mut room);
            }
        }
        for node in core::mem::take(&mut pending.requests) {
            if let Some(member) = members.member(&node) {
                let generation = member.generation;
                let version = lists.version(member);
                sync.requests.push(ListVersion { node, generation, version });
            }
        }
        let must_confirm = core::mem::take(&mut pending.confirm);
        if !must_confirm && sync == InstanceSync::default() {
            return None;
        }
        Some(sync)
    }

    /// Returns the extension for a message with these records. A record that summarises a list always gets
    /// one, which shows the peer that it can request the list from this node.
    pub(super) fn attach_instance_sync(
        &self,
        peer: &NodeId,
        sync: Option<InstanceSync>,
        records: &[Record<MemberUpdate>],
    ) -> Option<InstanceSync> {
        let offers = !self.is_light_client() && records.iter().any(|Record(update)| has_list(&update.member));
        if sync.is_none() && !offers {
            return None;
        }
        let sync = sync.unwrap_or_default();
        Some(InstanceSync { asks: !self.instances.peers_with_list_support.contains(peer), ..sync })
    }
}

/// Returns `false` if the peer runs 0.2.0 and the member is outbound-only. Such a peer needs the member's record.
fn replicates_list(peer: &NodeId, member: &Member, links: &Links) -> bool {
    !member.is_client() || links.supports(peer, wire::HUB)
}
