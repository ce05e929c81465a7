//! Anti-entropy for member lists.
//!
//! Two nodes first exchange a hash for each part (bucket) of their lists, then a hash for each member in the
//! parts that differ, and finally the records that either side is missing. The cost therefore depends mainly
//! on the size of the difference, not on the length of the lists.

use crate::base::record::Record;
use crate::id::NodeId;
use crate::membership::list::Members;
use crate::membership::member::Member;
use crate::sort::sort;
use crate::wire::{self, Cause, Compare, MemberUpdate};
use alloc::collections::BTreeMap;
use alloc::vec::Vec;

/// Target size of the member records in one frame, in bytes. The last record may exceed it. At 10 Mbit/s such
/// a frame takes at most about 100 ms, so it does not delay other messages for long.
pub(crate) const FRAME_BYTES: usize = 128 * 1024;

/// Maximum number of member records accepted in one frame. This is twice the number that a node sends,
/// because it budgets at least 256 bytes for each record.
pub(crate) const RECORDS_MAX: usize = FRAME_BYTES / 128;

/// The next message to send in a member list comparison.
#[derive(Debug, Clone)]
pub(crate) enum MemberListSyncStep {
    /// The hash of each part, or of each member if the list has only one part.
    Parts,
    /// The hashes of the members in the given parts. The first field is the total number of parts.
    Members(usize, Vec<u16>),
    /// A request for the records with these hashes.
    Wanted(Vec<u32>),
}

impl MemberListSyncStep {
    /// Returns the response to a peer's part hashes, or `None` if all parts match.
    ///
    /// If the peer uses far fewer parts because its list is much shorter, the response is this node's finer
    /// part hashes.
    pub(crate) fn for_differing_buckets(members: &Members, theirs: &[u32]) -> Option<Self> {
        let of = theirs.len();
        let ours = members.bucket_hashes(of);
        let differing = (0..).zip(ours.iter().zip(theirs)).filter(|(_, (ours, theirs))| ours != theirs);
        let parts: Vec<u16> = differing.map(|(part, _)| part).collect();
        if parts.is_empty() {
            return None;
        }
        let is_too_coarse = members.hash_bucket_count() > 4 * of;
        Some(if is_too_coarse { Self::Parts } else { Self::Members(of, parts) })
    }

    /// Builds the wire message from the current member list.
    pub(crate) fn into_message(self, members: &Members) -> Compare {
        let (of, parts) = match self {
            Self::Parts if members.hash_bucket_count() > 1 => {
                return Compare::Parts(members.bucket_hashes(members.hash_bucket_count()));
            }
            Self::Parts => (1, alloc::vec![0]),
            Self::Members(of, parts) => (of, parts),
            Self::Wanted(hashes) => return Compare::Wanted(hashes),
        };
        let hashes = members.records_in_buckets(of, &parts).map(|(hash, _)| hash).collect();
        Compare::Members { of: of as u16, parts, hashes }
    }
}

/// Removes as many members from `pending` as fit in one frame, and returns their records.
pub(crate) fn take_records_for_frame(
    pending: &mut BTreeMap<NodeId, Cause>,
    members: &Members,
    to_update: impl Fn(&Member) -> MemberUpdate,
) -> Vec<Record<MemberUpdate>> {
    let mut room = FRAME_BYTES;
    let mut records = Vec::new();
    while room > 0
        && let Some((id, _)) = pending.pop_first()
    {
        let Some(member) = members.member(&id) else { continue };
        room = room.saturating_sub(wire::update_bytes_max(member));
        records.push(Record(to_update(member)));
    }
    records
}

/// Compares the members in the given `parts` with the peer's record hashes `theirs`.
///
/// Returns the members whose records the peer is missing, and the hashes of the records that this node is
/// missing.
pub(crate) fn diff_member_records(
    members: &Members,
    of: usize,
    parts: &[u16],
    mut theirs: Vec<u32>,
) -> (Vec<NodeId>, Vec<u32>) {
    sort(&mut theirs);
    let mut ours = Vec::new();
    let mut missing = Vec::new();
    for (hash, member) in members.records_in_buckets(of, parts) {
        ours.push(hash);
        if theirs.binary_search(&hash).is_err() {
            missing.push(member.id.clone());
        }
    }
    sort(&mut ours);
    theirs.retain(|hash| ours.binary_search(hash).is_err());
    (missing, theirs)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::id::{Address, Generation};
    use crate::membership::Status;
    use alloc::borrow::ToOwned;
    use alloc::format;

    fn list(names: impl Iterator<Item = usize>) -> Members {
        let address = Address::new("ws://somewhere/gossip").expect("valid");
        let id = |n| NodeId::new(&format!("n{n}")).expect("valid");
        names.map(|n| Member::new(id(n), Generation(1), Status::Alive, Some(address.clone()))).collect()
    }

    /// Part hashes are sent first, then the member hashes of differing parts, and finally only the differing
    /// records.
    #[test]
    fn comparison_finds_missing_records_with_few_hashes() {
        let ours = list(0..1_000);
        let theirs = list((0..1_001).filter(|n| *n != 500));
        let Compare::Parts(hashes) = MemberListSyncStep::Parts.into_message(&theirs) else {
            panic!("a long list starts with part hashes");
        };
        let differing = MemberListSyncStep::for_differing_buckets(&ours, &hashes).expect("the lists differ");
        let Compare::Members { of, parts, hashes } = differing.into_message(&ours) else {
            panic!("the response has the member hashes of differing parts");
        };
        assert!(parts.len() <= 2, "{} hashes", hashes.len());
        assert!(hashes.len() < 30, "{} hashes", hashes.len());
        let (missing, wanted) = diff_member_records(&theirs, usize::from(of), &parts, hashes);
        assert_eq!(missing.iter().map(|id| id.as_str().to_owned()).collect::<Vec<_>>(), ["n1000"]);
        let found: Vec<_> =
            ours.records_in_buckets(1, &[0]).filter(|(hash, _)| wanted.contains(hash)).collect();
        assert_eq!(found.iter().map(|(_, member)| member.id.as_str()).collect::<Vec<_>>(), ["n500"]);
        assert!(MemberListSyncStep::for_differing_buckets(&ours, &ours.bucket_hashes(64)).is_none());
    }
}
