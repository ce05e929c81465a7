//! The member list, as one node sees it.
//!
//! The list is a CRDT: nodes that merge the same records in any order have the same list. Failure detection,
//! dissemination and purging are handled elsewhere.

use super::instance_list::version_has_instance_list;
use super::member::{Member, Status};
use crate::hash::{self, StateHash};
use crate::id::NodeId;
use crate::sort::sort_by;
use alloc::sync::Arc;
use alloc::vec::Vec;
use hashbrown::hash_table::{Entry, HashTable};

/// Maximum number of members. Records of additional nodes are rejected. A full list takes about a megabyte.
pub const MEMBERS_MAX: usize = 16_384;

/// Maximum number of parts (hash buckets) into which a member list is divided for comparison.
pub const PARTS_MAX: usize = 1_024;

/// Average number of members in a part, until the list reaches [`PARTS_MAX`] parts.
///
/// With this size, the four-byte part hashes take about 2% of the space of the records, and most parts still
/// match while fifty nodes join a cluster of a thousand.
const PART_MEMBERS: usize = 4;

/// Returns `true` if `parts` is a valid number of parts. It must be a power of two, so that each part of a
/// coarse division is a union of parts of a finer one.
pub(crate) fn is_valid_bucket_count(parts: usize) -> bool {
    parts.is_power_of_two() && parts <= PARTS_MAX
}

/// Returns the index of the member's hash bucket when the list is divided into `PARTS_MAX` parts.
fn hash_bucket_of(id: &NodeId) -> u16 {
    (hash_of(id) % PARTS_MAX as u64) as u16
}

fn hash_of(id: &NodeId) -> u64 {
    hash::part(id.as_str(), &[])
}

fn may_have_instances(member: &Member) -> bool {
    !member.metadata.services.is_empty() || version_has_instance_list(member.metadata.version)
}

/// The change that a merge made to a member's record.
#[doc(alias = "member change")]
#[derive(Debug, Clone)]
pub struct News {
    /// The previous record, or `None` if the member was unknown.
    pub before: Option<Arc<Member>>,
    /// The current record.
    pub after: Arc<Member>,
}

/// The member list, sorted by name.
///
/// Cloning is cheap because lists and records are copy-on-write. This lets the simulator start a thousand
/// nodes that all know each other.
#[derive(Debug, Clone, Default)]
pub struct Members(Arc<MemberList>);

#[derive(Debug, Clone, Default)]
struct MemberList {
    records: Vec<Arc<Member>>,
    /// The hash bucket of each record, cached so that selecting buckets does not have to read the records.
    record_buckets: Vec<u16>,
    /// Each record's hash. It is cached because lists are compared much more often than they change.
    record_hashes: Vec<u64>,
    /// An index of the records by name. In a large cluster, lookups are much more frequent than changes.
    by_name: MemberMap,
    /// The ring: indices of the active records that have an address, in ascending order.
    ring_record_indices: Vec<u32>,
    /// The number of active records, and the number of records that have tags.
    active_count: u32,
    tagged_count: u32,
    /// The number of records that have services or an instance list.
    with_instances_count: u32,
    /// Hash of all records except those that are down or have left. Nodes purge those at different times,
    /// which must not make their lists differ.
    live_members_hash: StateHash,
    /// The hash of each of the `PARTS_MAX` buckets, computed like `live_members_hash`. Empty until the first
    /// record is added.
    bucket_hashes: Vec<u32>,
    /// Hash of the records that are down, except those of light clients.
    down_members_hash: u32,
}

impl Members {
    /// Returns a member's record.
    pub fn member(&self, id: &NodeId) -> Option<&Member> {
        self.0.by_name.get(id).map(|member| &**member)
    }

    /// Returns a member's status, or `None` if the member is unknown.
    pub fn status(&self, id: &NodeId) -> Option<Status> {
        self.member(id).map(|member| member.status)
    }

    /// Returns `true` if the member is known and active.
    pub fn is_active(&self, id: &NodeId) -> bool {
        self.status(id).is_some_and(Status::is_active)
    }

    /// Returns all records, sorted by name.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = &Member> + ExactSizeIterator {
        self.0.records.iter().map(|member| &**member)
    }

    /// Returns the number of records.
    pub fn len(&self) -> usize {
        self.0.records.len()
    }

    /// Returns `true` if the list has no records.
    pub fn is_empty(&self) -> bool {
        self.0.records.is_empty()
    }

    /// Returns the number of active members, including those without an address.
    pub fn active_count(&self) -> u32 {
        self.0.active_count
    }

    /// Returns `true` if an active member has no address. Lets most clusters skip a scan of the list.
    pub(crate) fn has_clients(&self) -> bool {
        self.active_count() != self.tree_count()
    }

    /// Returns `true` if any member has tags. Lets most clusters skip a scan of the list.
    pub(crate) fn has_tags(&self) -> bool {
        self.0.tagged_count > 0
    }

    /// Returns `true` if any member may have service instances. Lets other clusters skip a scan of the list.
    pub(crate) fn has_instances(&self) -> bool {
        self.0.with_instances_count > 0
    }

    /// Returns the number of members on the ring, from which broadcast trees are built. These are the active
    /// members that have an address.
    pub fn tree_count(&self) -> u32 {
        self.0.ring_record_indices.len() as u32
    }

    /// Returns the number of members that probe other members, which excludes client nodes. The result is at
    /// least 1.
    pub(crate) fn prober_count(&self) -> u32 {
        self.tree_count().max(1)
    }

    /// Returns the member at a position on the ring.
    pub fn tree_at(&self, position: u32) -> Option<&Member> {
        let at = *self.0.ring_record_indices.get(position as usize)?;
        Some(&self.0.records[at as usize])
    }

    /// Returns a member's position on the ring, or `None` if it is not on the ring.
    pub fn tree_position(&self, id: &NodeId) -> Option<u32> {
        let (before, is_there) = self.search_ring(id);
        is_there.then_some(before)
    }

    /// Returns the number of ring members whose names sort before `id`, and whether `id` itself is on the
    /// ring.
    pub(crate) fn search_ring(&self, id: &NodeId) -> (u32, bool) {
        let (at, is_known) = self.position(id).map_or_else(|next| (next, false), |at| (at, true));
        if self.0.ring_record_indices.len() == self.len() {
            // Every member is on the ring, so a second search is unnecessary.
            return (at as u32, is_known);
        }
        let found = self.0.ring_record_indices.binary_search(&(at as u32));
        (found.unwrap_or_else(|before| before) as u32, is_known && found.is_ok())
    }

    /// Returns a hash of the list, ignoring members that are down or have left.
    pub fn hash(&self) -> StateHash {
        self.0.live_members_hash
    }

    /// Returns a hash of the members that are down, ignoring light clients. It is 0 if there are none.
    pub(crate) fn down_members_hash(&self) -> u32 {
        self.0.down_members_hash
    }

    /// Returns the number of parts into which to divide this list for comparison. A short list has one part.
    pub(crate) fn hash_bucket_count(&self) -> usize {
        match self.len() / PART_MEMBERS {
            0..4 => 1,
            parts => parts.next_power_of_two().min(PARTS_MAX),
        }
    }

    /// Divides the list into `parts` parts and returns the hash of each, ignoring members that are down or
    /// have left.
    pub(crate) fn bucket_hashes(&self, parts: usize) -> Vec<u32> {
        // Each of these parts combines several of the `PARTS_MAX` buckets.
        let mut hashes = alloc::vec![0; parts];
        for buckets in self.0.bucket_hashes.chunks(parts) {
            for (hash, bucket) in hashes.iter_mut().zip(buckets) {
                *hash ^= bucket;
            }
        }
        hashes
    }

    /// Divides the list into `of` parts and returns the records in the selected `parts`, sorted by name, each
    /// with its hash.
    pub(crate) fn records_in_buckets<'a>(
        &'a self,
        of: usize,
        parts: &'a [u16],
    ) -> impl Iterator<Item = (u32, &'a Member)> {
        let hashed = self.0.record_hashes.iter().zip(&self.0.records);
        let placed = self.0.record_buckets.iter().map(move |part| part % of as u16).zip(hashed);
        let wanted = placed.filter(|(part, _)| parts.binary_search(part).is_ok());
        wanted.map(|(_, (hash, member))| (*hash as u32, &**member))
    }

    /// Merges a record. Returns the previous and the resulting record, or `None` if the list did not change.
    pub fn merge(&mut self, member: Member) -> Option<News> {
        let before = self.0.by_name.get(&member.id).cloned();
        let after = match &before {
            Some(before) => {
                let joined = before.joined(&member);
                if joined == **before {
                    return None;
                }
                Arc::new(joined)
            }
            None if self.len() >= MEMBERS_MAX => return None,
            None => Arc::new(member),
        };
        let found = self.position(&after.id);
        let list = Arc::make_mut(&mut self.0);
        match found {
            Ok(at) => {
                list.remove_from_indexes(at);
                list.record_hashes[at] = after.hash();
                list.replace(at, after.clone());
                list.add_to_indexes(at);
            }
            Err(at) => {
                list.records.insert(at, after.clone());
                list.record_buckets.insert(at, hash_bucket_of(&after.id));
                list.record_hashes.insert(at, after.hash());
                list.by_name.put(after.clone());
                list.ring_indices_from(at).iter_mut().for_each(|place| *place += 1);
                list.add_to_indexes(at);
            }
        }
        Some(News { before, after })
    }

    /// Replaces this list's record with the pool's copy if the two are equal. Otherwise stores this list's
    /// record in the pool.
    pub(crate) fn intern_record(&mut self, id: &NodeId, pool: &mut MemberMap) {
        let Some(record) = self.0.by_name.get(id) else { return };
        match pool.get(id) {
            Some(shared) if shared == record => {
                if !Arc::ptr_eq(shared, record)
                    && let Ok(at) = self.position(id)
                {
                    Arc::make_mut(&mut self.0).replace(at, shared.clone());
                }
            }
            _ => pool.put(record.clone()),
        }
    }

    /// Removes a member's record.
    pub fn forget(&mut self, id: &NodeId) {
        if let Ok(at) = self.position(id) {
            let list = Arc::make_mut(&mut self.0);
            list.remove_from_indexes(at);
            list.records.remove(at);
            list.record_buckets.remove(at);
            list.record_hashes.remove(at);
            list.by_name.remove(id);
            list.ring_indices_from(at).iter_mut().for_each(|place| *place -= 1);
        }
    }

    fn position(&self, id: &NodeId) -> Result<usize, usize> {
        self.0.records.binary_search_by(|member| member.id.cmp(id))
    }
}

/// A set of member records, indexed by name.
#[derive(Debug, Clone, Default)]
pub struct MemberMap(HashTable<Arc<Member>>);

impl MemberMap {
    fn get(&self, id: &NodeId) -> Option<&Arc<Member>> {
        self.0.find(hash_of(id), |member| member.id == *id)
    }

    /// Inserts a record, replacing any record of the same member.
    fn put(&mut self, member: Arc<Member>) {
        let is_it = |other: &Arc<Member>| other.id == member.id;
        match self.0.entry(hash_of(&member.id), is_it, |other| hash_of(&other.id)) {
            Entry::Occupied(mut there) => *there.get_mut() = member,
            Entry::Vacant(place) => drop(place.insert(member)),
        }
    }

    fn remove(&mut self, id: &NodeId) {
        if let Ok(there) = self.0.find_entry(hash_of(id), |member| member.id == *id) {
            there.remove();
        }
    }
}

impl MemberList {
    /// Replaces the record at index `at` with another record of the same member.
    fn replace(&mut self, at: usize, member: Arc<Member>) {
        self.by_name.put(member.clone());
        self.records[at] = member;
    }

    /// Returns the entries of `ring_record_indices` that refer to index `at` or later.
    fn ring_indices_from(&mut self, at: usize) -> &mut [u32] {
        let first = self.ring_record_indices.partition_point(|place| (*place as usize) < at);
        &mut self.ring_record_indices[first..]
    }

    /// Adds the record at index `at` to the counts, the ring and the hashes.
    fn add_to_indexes(&mut self, at: usize) {
        let member = &self.records[at];
        self.active_count += u32::from(member.status.is_active());
        self.tagged_count += u32::from(!member.metadata.tags.is_empty());
        self.with_instances_count += u32::from(may_have_instances(member));
        if member.is_in_tree()
            && let Err(place) = self.ring_record_indices.binary_search(&(at as u32))
        {
            self.ring_record_indices.insert(place, at as u32);
        }
        self.toggle_record_in_hashes(at);
    }

    /// Removes the record at index `at` from the counts, the ring and the hashes, before it is replaced or
    /// removed.
    fn remove_from_indexes(&mut self, at: usize) {
        self.toggle_record_in_hashes(at);
        self.active_count -= u32::from(self.records[at].status.is_active());
        self.tagged_count -= u32::from(!self.records[at].metadata.tags.is_empty());
        self.with_instances_count -= u32::from(may_have_instances(&self.records[at]));
        if let Ok(place) = self.ring_record_indices.binary_search(&(at as u32)) {
            self.ring_record_indices.remove(place);
        }
    }

    fn toggle_record_in_hashes(&mut self, at: usize) {
        if !self.records[at].status.is_gone() {
            let hash = self.record_hashes[at];
            self.live_members_hash.toggle(hash);
            self.bucket_hashes.resize(PARTS_MAX, 0);
            self.bucket_hashes[usize::from(self.record_buckets[at])] ^= hash as u32;
        } else if self.records[at].is_down_full_node() {
            self.down_members_hash ^= self.record_hashes[at] as u32;
        }
    }
}

impl FromIterator<Member> for Members {
    fn from_iter<I: IntoIterator<Item = Member>>(members: I) -> Self {
        let mut list = MemberList::default();
        let mut sorted: Vec<Member> = members.into_iter().collect();
        sort_by(&mut sorted, |a, b| a.id.cmp(&b.id));
        for member in sorted {
            match list.records.last_mut() {
                Some(last) if last.id == member.id => *last = Arc::new(last.joined(&member)),
                _ => list.records.push(Arc::new(member)),
            }
        }
        list.records.truncate(MEMBERS_MAX);
        for member in &list.records {
            list.record_buckets.push(hash_bucket_of(&member.id));
            list.record_hashes.push(member.hash());
            list.by_name.put(member.clone());
        }
        (0..list.records.len()).for_each(|at| list.add_to_indexes(at));
        Self(Arc::new(list))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::id::{Address, Generation};
    use crate::membership::Metadata;
    use crate::rng::Rng;

    fn member(name: &str, incarnation: u64, status: Status) -> Member {
        let address = Some(Address::new("ws://somewhere/gossip").expect("valid"));
        Member::new(NodeId::new(name).expect("a valid name"), Generation(incarnation), status, address)
    }

    fn suspect(name: &str, accuser: &str) -> Member {
        let accusers = alloc::vec![NodeId::new(accuser).expect("a valid name")];
        Member { accusers, ..member(name, 3, Status::Suspect) }
    }

    fn offering(name: &str, version: u64) -> Member {
        let metadata = Metadata { generation: Generation(1), version, ..Metadata::default() };
        Member { metadata, ..member(name, 1, Status::Alive) }
    }

    #[test]
    fn merge_order_does_not_affect_the_list() {
        let mut news = Vec::new();
        for name in ["a", "b", "c"] {
            for incarnation in 1..3 {
                news.extend(Status::ALL.iter().map(|s| member(name, incarnation, *s)));
            }
            news.extend(["e", "d", "f", "h", "g", "i"].map(|accuser| suspect(name, accuser)));
            news.extend([3, 1, 2].map(|version| offering(name, version)));
        }
        let expected: Members = news.iter().cloned().collect();
        let mut rng = Rng::new(5);
        for _ in 0..50 {
            let mut list = Members::default();
            for at in rng.sample(news.len() as u32, news.len() as u32) {
                list.merge(news[at as usize].clone());
                list.merge(news[at as usize].clone());
            }
            assert_eq!(list.0.records, expected.0.records);
            assert_eq!(list.hash(), expected.hash());
            assert_eq!(list.0.active_count, expected.0.active_count);
        }
    }

    #[test]
    fn accusers_are_capped_and_metadata_merges_independently() {
        let mut list = Members::default();
        list.merge(member("a", 3, Status::Alive));
        for accuser in ["e", "d", "f", "h", "g", "i"] {
            list.merge(suspect("a", accuser));
        }
        list.merge(offering("a", 7));
        let a = list.member(&NodeId::new("a").expect("valid")).expect("known");
        assert_eq!(a.accusers.iter().map(NodeId::as_str).collect::<Vec<_>>(), ["d", "e", "f", "g"]);
        assert_eq!(
            (a.status, a.metadata.version),
            (Status::Suspect, 7),
            "metadata merges across incarnations"
        );
        let denied = member("a", 4, Status::Alive);
        assert!(list.merge(denied).is_some());
        assert!(list.merge(suspect("a", "b")).is_none(), "the suspicion was refuted");
    }

    #[test]
    fn cached_part_hashes_match_the_records() {
        let names = (0..100).map(|number| alloc::format!("n{number}"));
        let mut list: Members = names.map(|name| member(&name, 1, Status::Alive)).collect();
        list.merge(member("n7", 2, Status::Suspect));
        list.merge(member("n8", 1, Status::Down));
        list.forget(&NodeId::new("n9").expect("valid"));
        for parts in [1, 4, 64, PARTS_MAX] {
            let mut hashes = alloc::vec![0; parts];
            for member in list.iter().filter(|member| !member.status.is_gone()) {
                hashes[usize::from(hash_bucket_of(&member.id)) % parts] ^= member.hash() as u32;
            }
            assert_eq!(list.bucket_hashes(parts), hashes, "{parts} parts");
        }
    }

    #[test]
    fn down_and_purged_members_do_not_affect_the_hash() {
        let mut knows: Members = ["a", "b"].map(|name| member(name, 1, Status::Alive)).into_iter().collect();
        let never_knew = knows.clone();
        knows.merge(member("c", 1, Status::Alive));
        assert_ne!(knows.hash(), never_knew.hash());
        knows.merge(member("c", 1, Status::Down));
        assert_eq!(knows.hash(), never_knew.hash());
        knows.forget(&NodeId::new("c").expect("valid"));
        assert_eq!((knows.hash(), knows.len()), (never_knew.hash(), 2));
    }

    #[test]
    fn member_without_address_is_active_but_not_on_the_ring() {
        let client = Member { address: None, ..member("b", 1, Status::Alive) };
        let list: Members = [member("a", 1, Status::Alive), client].into_iter().collect();
        assert_eq!((list.active_count(), list.tree_count()), (2, 1));
        assert_eq!(list.tree_position(&NodeId::new("b").expect("valid")), None);
    }

    #[test]
    fn later_incarnation_supersedes_down_and_left() {
        let mut list = Members::default();
        assert!(list.merge(member("a", 1, Status::Down)).is_some());
        assert!(list.merge(member("a", 2, Status::Alive)).is_some());
        assert!(list.merge(member("a", 1, Status::Left)).is_none(), "the record is outdated");
        assert_eq!(list.tree_position(&NodeId::new("a").expect("valid")), Some(0));
    }

    #[test]
    fn clone_is_unaffected_by_later_changes() {
        let mut list: Members = [member("a", 1, Status::Alive)].into_iter().collect();
        let copy = list.clone();
        list.merge(member("a", 1, Status::Down));
        assert_eq!((copy.active_count(), list.active_count()), (1, 0));
    }
}
