//! The state that a node persists: its store, and the addresses through which it rejoins its cluster.
//!
//! The member list is not saved, because a restored list would reintroduce members that other nodes have
//! purged.

use super::Engine;
use crate::id::Address;
use crate::membership::{DIAL_PERIOD, Member, Status};
use crate::state::State;
use crate::store::{Saved, Store};
use crate::time::Instant;
use alloc::vec::Vec;

/// Maximum number of other members for which a node saves the addresses of all of them. That is enough to
/// find a live node even if most are down, and few enough to dial concurrently.
const CONTACTS_ALL: usize = 32;

/// The addresses of peers that the node saved before its restart.
#[derive(Debug, Clone, Default)]
pub(super) struct SavedContacts {
    all: Vec<Address>,
    /// Those at which the node has listed no member since.
    unlisted: Vec<Address>,
    /// When the node stops saving the unlisted addresses again, if it knows other members.
    expire_at: Instant,
    /// Whether the member list has explained the unlisted addresses, so that no peer is missing at them.
    is_accounted_for: bool,
}

impl SavedContacts {
    pub(super) fn contains(&self, address: &Address) -> bool {
        self.all.contains(address)
    }

    fn missing(&self) -> &[Address] {
        if self.is_accounted_for { &[] } else { &self.unlisted }
    }
}

impl<S: State> Engine<S> {
    /// Joins through the [contacts](Engine::contacts) that the previous generation saved.
    ///
    /// They remain contacts for ten minutes, or until this node meets a member if that takes longer, so that a
    /// second restart does not lose them.
    pub fn rejoin(&mut self, mut contacts: Vec<Address>, now: Instant) {
        contacts.retain(|address| !self.is_own_address(address));
        for address in &contacts {
            let is_configured = self.is_seed(address);
            self.join(address.clone(), now);
            if !is_configured {
                self.seeds.mark_as_contact(address);
            }
        }
        self.saved_contacts = SavedContacts {
            all: contacts.clone(),
            unlisted: contacts,
            expire_at: now + DIAL_PERIOD,
            is_accounted_for: false,
        };
    }

    /// Returns the addresses of the peers from which this node is cut off: those from before its restart that it has not found
    /// again, and all other members if none of them is active.
    ///
    /// No former peer is missing once the node lists as many members as it had saved, which may have moved. Nor is one
    /// missing once the node lists a member that has run ten minutes longer, and so has the better record of that peer.
    pub fn missing_peers(&self) -> Vec<Address> {
        let mut missing = self.saved_contacts.missing().to_vec();
        if !self.other_nodes().any(|member| member.status.is_active()) {
            let down = self.other_nodes().filter(|member| member.status == Status::Down);
            missing.extend(down.filter_map(|member| member.address.clone()));
        }
        missing
    }

    /// Stops saving and missing the peers from before the restart that this node has not found again. They can still return.
    pub fn give_up_on_former_peers(&mut self) {
        if !self.saved_contacts.is_accounted_for {
            self.saved_contacts.unlisted.clear();
        }
    }

    pub(super) fn check_contacts_against(&mut self, listed: &Member) {
        self.saved_contacts.unlisted.retain(|address| Some(address) != listed.address.as_ref());
        if self.saved_contacts.missing().is_empty() {
            return;
        }
        let lead_ms = self.config.generation.0.saturating_sub(listed.generation.0);
        let is_senior =
            listed.status == Status::Alive && listed.address.is_some() && lead_ms > DIAL_PERIOD.as_millis();
        let listed_count = self.other_nodes().filter(|member| member.address.is_some()).count();
        self.saved_contacts.is_accounted_for = is_senior || listed_count >= self.saved_contacts.all.len();
    }

    fn other_nodes(&self) -> impl Iterator<Item = &Member> {
        self.members().iter().filter(|member| member.id != *self.id() && !member.is_client())
    }

    /// Returns the addresses to pass to [`rejoin`](Engine::rejoin) after a restart.
    ///
    /// In a small cluster these are all other members. In a large one they are the members at offsets 1, 2,
    /// 4, 8, … in both directions in name order, which reconnects the cluster even if all nodes restart
    /// together.
    ///
    /// A member that has left is included for ten minutes, because it may restart without data or seeds. If all
    /// members have left, they are included until they are purged, since the whole cluster may have been stopped.
    pub fn contacts(&self) -> Vec<Address> {
        let retired: Vec<&Member> = self.members().iter().filter(|member| member.has_retired()).collect();
        // A member that was renamed is still listed with its address.
        let is_retired = |member: &Member| {
            !member.status.is_active() && retired.iter().any(|other| other.address == member.address)
        };
        let others = self.other_nodes().filter(|member| !is_retired(member) && !self.is_forgotten(member));
        let (mut departed, remaining): (Vec<&Member>, Vec<&Member>) =
            others.partition(|member| matches!(member.status, Status::Leaving | Status::Left));
        if !remaining.is_empty() {
            departed.retain(|member| self.membership.inactive_for(&member.id, self.now) < DIAL_PERIOD);
        }
        let mut contacts = self.select_addresses_to_save(&remaining);
        contacts.extend(self.select_addresses_to_save(&departed));
        if contacts.is_empty() {
            return self.saved_contacts.unlisted.clone();
        }
        if self.now < self.saved_contacts.expire_at {
            contacts.extend(self.saved_contacts.unlisted.iter().take(CONTACTS_ALL).cloned());
        }
        contacts
    }

    /// Returns the addresses to save of these members, which are sorted by name.
    fn select_addresses_to_save(&self, members: &[&Member]) -> Vec<Address> {
        let count = members.len();
        if count <= CONTACTS_ALL {
            return members.iter().filter_map(|member| member.address.clone()).collect();
        }
        let successor = members.partition_point(|member| member.id < *self.id());
        let distances =
            (0..usize::BITS).map(|power| 1 << power).take_while(|distance| *distance <= count / 2);
        let offsets = distances.flat_map(|distance| [distance - 1, count - distance]);
        offsets.filter_map(|offset| members[(successor + offset) % count].address.clone()).collect()
    }
}

impl Engine<Store> {
    /// Returns the store's changes since the last call. See [`Store::save`].
    pub fn save(&mut self) -> Vec<Saved> {
        self.state.save()
    }

    /// Reports that the saved data was lost. See [`Store::forget_saved`].
    pub fn forget_saved(&mut self) {
        self.state.forget_saved();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::EngineConfig;
    use crate::id::{Generation, NodeId};
    use alloc::collections::BTreeSet;
    use alloc::format;

    fn member(number: usize, status: Status) -> Member {
        let id = NodeId::new(&format!("n{number:03}")).expect("a valid name");
        Member::new(id, Generation(1), status, Some(address(number)))
    }

    fn address(number: usize) -> Address {
        Address::new(&format!("ws://{number}/gossip")).expect("a valid address")
    }

    fn engine(own: usize, members: impl Iterator<Item = Member>) -> Engine<Store> {
        let id = member(own, Status::Alive).id;
        let store = Store::new(id.clone(), Generation(1));
        let config = EngineConfig { address: Some(address(own)), ..EngineConfig::new("test", id) };
        let engine = Engine::with_members(config, store, members.collect(), 1, Instant::ZERO);
        engine.expect("a valid configuration")
    }

    fn contacts(own: usize, members: impl Iterator<Item = Member>) -> Vec<Address> {
        engine(own, members).contacts()
    }

    #[test]
    fn saved_contacts_are_kept_until_a_member_is_known() {
        let mut engine = engine(0, core::iter::empty());
        engine.rejoin(Vec::from([address(0), address(1)]), Instant::ZERO);
        engine.advance_time(Instant::ZERO + DIAL_PERIOD);
        assert_eq!(engine.contacts(), [address(1)]);
        engine.merge_member(member(2, Status::Alive));
        assert_eq!(engine.contacts(), [address(2)]);
    }

    #[test]
    fn saved_contact_of_an_absent_member_is_kept_for_ten_minutes() {
        let mut engine = engine(0, core::iter::empty());
        engine.rejoin(Vec::from([address(1), address(2)]), Instant::ZERO);
        engine.merge_member(member(2, Status::Alive));
        assert_eq!(engine.contacts(), [address(2), address(1)]);
        engine.advance_time(Instant::ZERO + DIAL_PERIOD);
        assert_eq!(engine.contacts(), [address(2)]);
    }

    #[test]
    fn last_node_to_leave_keeps_departed_members_as_contacts() {
        let members = [Status::Left, Status::Leaving, Status::Alive].into_iter().enumerate();
        let mut engine = engine(2, members.map(|(number, status)| member(number, status)));
        engine.advance_time(Instant::ZERO + DIAL_PERIOD);
        assert_eq!(engine.contacts(), [address(0), address(1)]);
    }

    #[test]
    fn contacts_include_down_members_and_recently_departed_ones() {
        let statuses = [Status::Alive, Status::Down, Status::Left, Status::Suspect, Status::Alive];
        let members = statuses.into_iter().enumerate().map(|(number, status)| member(number, status));
        let mut engine = engine(4, members);
        assert_eq!(engine.contacts(), [address(0), address(1), address(3), address(2)]);
        engine.advance_time(Instant::ZERO + DIAL_PERIOD);
        assert_eq!(engine.contacts(), [address(0), address(1), address(3)]);
    }

    #[test]
    fn contacts_connect_a_large_cluster() {
        let all = 300;
        let of = |own| contacts(own, (0..all).map(|number| member(number, Status::Alive)));
        let mut reached = BTreeSet::from([address(0)]);
        let mut next = Vec::from([0]);
        while let Some(own) = next.pop() {
            let contacts = of(own);
            assert!(contacts.len() <= CONTACTS_ALL);
            assert!(!contacts.contains(&address(own)));
            next.extend(
                (0..all).filter(|number| {
                    contacts.contains(&address(*number)) && reached.insert(address(*number))
                }),
            );
        }
        assert_eq!(reached.len(), all);
    }
}
