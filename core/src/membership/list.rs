//! The member list, as one node sees it.
//!
//! The list is a CRDT: nodes that merge the same records in any order have the same list. Failure detection,
//! dissemination and purging are handled elsewhere.

use super::instance_list::version_has_instance_list;
use super::member::{Member, Status};
use crate::hash::{self, StateHash};
use crate::id::NodeId;
use crate::sort::sort_by;
use alloc::sync::{Arc, Weak};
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

/// Number of lists that a pool remembers. One failure gives rise to far fewer versions of a list.
const POOLED_LISTS_MAX: usize = 1_024;

/// Returns `true` if `parts` is a valid number of parts. It must be a power of two, so that each part of a
/// coarse division is a union of parts of a finer one.
pub(crate) fn is_valid_bucket_count(parts: usize) -> bool {
    parts.is_power_of_two() && parts <= PARTS_MAX
}

/// Returns the index of the member's hash bucket when the list is divided into `PARTS_MAX` parts.
fn hash_bucket_of(id: &NodeId) -> u16 {
    (hash::part(id.as_str(), &[]) % PARTS_MAX as u64) as u16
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
    /// The index of each record, by the hash of its name. In a large cluster, lookups are much more frequent than changes.
    indices_by_name: HashTable<u16>,
    /// The ring: indices of the active records that have an address, in ascending order.
    ring_record_indices: Vec<u32>,
    /// The number of active records, and the number of records that have tags.
    active_count: u32,
    tagged_count: u32,
    /// The number of records with another status than `Alive`.
    not_alive_count: u32,
    /// The number of records that have services or an instance list.
    with_instances_count: u32,
    /// Hash of all records except those that are down or have left. Nodes purge those at different times,
    /// which must not make their lists differ.
    live_members_hash: StateHash,
    /// The hash of each of the `PARTS_MAX` buckets, computed like `live_members_hash`. Empty until the first
    /// record is added.
    bucket_hashes: Vec<u32>,
    /// Hash of the records that are down, except those of browser clients.
    down_members_hash: u32,
    /// Hash of the accusers of all suspects, which the other hashes omit. It only helps a pool to find an equal list.
    accusers_hash: u64,
}

impl Members {
    /// Returns a member's record.
    pub fn member(&self, id: &NodeId) -> Option<&Member> {
        self.0.record(id).map(Arc::as_ref)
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

    /// Returns the records with another status than `Alive`, sorted by name. It reads no record after the last of them, so it
    /// costs nothing in a healthy cluster.
    pub(crate) fn not_alive(&self) -> impl Iterator<Item = &Member> {
        let others = self.iter().filter(|member| member.status != Status::Alive);
        others.take(self.0.not_alive_count as usize)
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

    /// Returns a hash of the members that are down, ignoring browser clients. It is 0 if there are none.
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
        let before = self.0.record(&member.id).cloned();
        let after = match &before {
            Some(before) => {
                let joined = before.merged(&member);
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
                list.records[at] = after.clone();
                list.add_to_indexes(at);
            }
            Err(at) => {
                list.records.insert(at, after.clone());
                list.record_buckets.insert(at, hash_bucket_of(&after.id));
                list.record_hashes.insert(at, after.hash());
                list.shift_name_indices(at, 1);
                list.add_name_index(at);
                list.ring_indices_from(at).iter_mut().for_each(|place| *place += 1);
                list.add_to_indexes(at);
            }
        }
        Some(News { before, after })
    }

    /// Replaces this list's record with the pool's copy if the two are equal. Otherwise stores this list's
    /// record in the pool.
    pub(crate) fn intern_record(&mut self, id: &NodeId, pool: &mut MemberMap) {
        let Some(at) = self.0.index_of(id) else { return };
        let record = &self.0.records[at];
        match pool.get(id) {
            Some(shared) if shared == record => {
                if !Arc::ptr_eq(shared, record) {
                    Arc::make_mut(&mut self.0).records[at] = shared.clone();
                }
            }
            _ => pool.put(record.clone()),
        }
    }

    /// Replaces this list with an equal one from the pool, or else offers it to other users of the pool.
    pub(crate) fn intern_list(&mut self, pool: &mut MemberMap) {
        // A change leaves the list without other references, so a list that has some is already shared or offered.
        if Arc::strong_count(&self.0) > 1 || Arc::weak_count(&self.0) > 0 {
            return;
        }
        let hash = self.0.live_members_hash.0 ^ u64::from(self.0.down_members_hash) ^ self.0.accusers_hash;
        pool.recent_lists.resize(POOLED_LISTS_MAX, Weak::new());
        let slot = &mut pool.recent_lists[(hash % POOLED_LISTS_MAX as u64) as usize];
        match slot.upgrade() {
            Some(shared) if shared.records == self.0.records => self.0 = shared,
            _ => *slot = Arc::downgrade(&self.0),
        }
    }

    /// Removes a member's record.
    pub fn forget(&mut self, id: &NodeId) {
        if let Some(at) = self.0.index_of(id) {
            let list = Arc::make_mut(&mut self.0);
            list.remove_from_indexes(at);
            list.records.remove(at);
            list.record_buckets.remove(at);
            list.record_hashes.remove(at);
            if let Ok(entry) =
                list.indices_by_name.find_entry(id.table_hash(), |index| usize::from(*index) == at)
            {
                entry.remove();
            }
            list.shift_name_indices(at, -1);
            list.ring_indices_from(at).iter_mut().for_each(|place| *place -= 1);
        }
    }

    /// Returns the index of a member's record, or the index at which it would be inserted.
    fn position(&self, id: &NodeId) -> Result<usize, usize> {
        if let Some(at) = self.0.index_of(id) {
            return Ok(at);
        }
        self.0.records.binary_search_by(|member| member.id.cmp(id))
    }
}

/// A pool through which the engines of one process share equal member records and equal member lists.
#[derive(Debug, Clone, Default)]
pub struct MemberMap {
    records: HashTable<Arc<Member>>,
    /// The latest list with each remainder of the hash. The references are weak, so that they force no copy of a list.
    recent_lists: Vec<Weak<MemberList>>,
}

impl MemberMap {
    fn get(&self, id: &NodeId) -> Option<&Arc<Member>> {
        self.records.find(id.table_hash(), |member| member.id == *id)
    }

    /// Inserts a record, replacing any record of the same member.
    fn put(&mut self, member: Arc<Member>) {
        let is_it = |other: &Arc<Member>| other.id == member.id;
        match self.records.entry(member.id.table_hash(), is_it, |other| other.id.table_hash()) {
            Entry::Occupied(mut there) => *there.get_mut() = member,
            Entry::Vacant(place) => drop(place.insert(member)),
        }
    }
}

impl MemberList {
    fn index_of(&self, id: &NodeId) -> Option<usize> {
        let has_name = |index: &u16| self.records[usize::from(*index)].id == *id;
        self.indices_by_name.find(id.table_hash(), has_name).map(|index| usize::from(*index))
    }

    fn record(&self, id: &NodeId) -> Option<&Arc<Member>> {
        self.index_of(id).map(|at| &self.records[at])
    }

    fn add_name_index(&mut self, at: usize) {
        let hash_at = |index: &u16| self.records[usize::from(*index)].id.table_hash();
        let index = u16::try_from(at).expect("`MEMBERS_MAX` fits in 16 bits");
        self.indices_by_name.insert_unique(hash_at(&index), index, hash_at);
    }

    /// Moves the indices from `at` on, after a record has been inserted or removed there.
    fn shift_name_indices(&mut self, at: usize, distance: i16) {
        for index in &mut self.indices_by_name {
            if usize::from(*index) >= at {
                *index = index.wrapping_add_signed(distance);
            }
        }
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
        self.not_alive_count += u32::from(member.status != Status::Alive);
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
        self.not_alive_count -= u32::from(self.records[at].status != Status::Alive);
        self.tagged_count -= u32::from(!self.records[at].metadata.tags.is_empty());
        self.with_instances_count -= u32::from(may_have_instances(&self.records[at]));
        if let Ok(place) = self.ring_record_indices.binary_search(&(at as u32)) {
            self.ring_record_indices.remove(place);
        }
    }

    fn toggle_record_in_hashes(&mut self, at: usize) {
        for accuser in &self.records[at].accusers {
            self.accusers_hash ^= hash::chain(self.record_hashes[at], accuser.table_hash());
        }
        if !self.records[at].status.is_inactive() {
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
                Some(last) if last.id == member.id => *last = Arc::new(last.merged(&member)),
                _ => list.records.push(Arc::new(member)),
            }
        }
        list.records.truncate(MEMBERS_MAX);
        for member in &list.records {
            list.record_buckets.push(hash_bucket_of(&member.id));
            list.record_hashes.push(member.hash());
        }
        for at in 0..list.records.len() {
            list.add_name_index(at);
            list.add_to_indexes(at);
        }
        Self(Arc::new(list))
    }
}

#[cfg(test)]
#[path = "list_tests.rs"]
mod tests;
