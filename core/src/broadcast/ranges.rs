//! Range broadcast, which the hybrid strategy uses to deliver a write to each member once.
//!
//! Every node treats the sorted member list as a ring. Each message carries the exclusive end of a ring
//! range, and its receiver is responsible for all members between itself and that end. The writer is
//! responsible for the whole ring.
//!
//! A node covers its range by splitting it at the members to which it has links, and sending each of them the
//! subrange up to the next one. The first subrange always goes to the node's successor, even if that link
//! must be dialled first. Subranges do not overlap, so no member receives a duplicate. With finger links at
//! the offsets given by [`finger_offsets`], a broadcast takes at most ⌈log_k n⌉ hops. (El-Ansary, Alima,
//! Brand and Haridi, "Efficient Broadcast in Structured P2P Networks", 2003, apply this scheme to Chord's
//! fingers.) A node chooses k to fit its link budget. Nodes need not agree on it, because any split covers
//! the range.
//!
//! # Example
//!
//! With 25 members and k = 10, each node has links at offsets 1 to 9, 10 and 20. Node 0 writes:
//!
//! ```text
//! hop  sender  receiver  range end  receiver forwards to
//! 1    0       1 to 9    2 to 10    (none)
//! 1    0       10        20         11 to 19
//! 1    0       20        0          21 to 24
//! 2    10      11 to 19  12 to 20   (none)
//! 2    20      21 to 24  22 to 0    (none)
//! ```
//!
//! The broadcast takes 24 messages and two hops. If node 0 had no link to node 10, it would send node 9 the
//! range end 20, and node 9 would cover nodes 10 to 19.
//!
//! A range end is a member name, not a position. It therefore denotes the same point on the ring even if the
//! sender and the receiver have slightly different member lists.

use crate::id::NodeId;
use crate::membership::Members;
use alloc::vec::Vec;

/// The preferred base k of the finger offsets. With 10, a broadcast reaches a thousand members in three hops, and each
/// node keeps 27 links.
const PARTS: u32 = 10;

/// The preferred base if `links_max` is at least `MANY_LINKS`. With 32, a broadcast reaches a
/// thousand members in two hops, and each node keeps 62 links.
const MANY_PARTS: u32 = 32;
const MANY_LINKS: u32 = 256;

/// Maximum number of consecutive members that are skipped in search of one that can forward. It is sized for
/// a cluster of thousands in which a tenth of the members have failed.
pub(super) const RECEIVERS_MAX: u32 = 16;

/// Members sorted by name, wrapping around from the last to the first.
pub(crate) trait Ring {
    /// Returns the number of members.
    fn count(&self) -> u32;
    /// Returns the member at `position`.
    fn at(&self, position: u32) -> Option<&NodeId>;
    /// Returns the number of members that sort before `id`, and whether `id` is a member.
    fn search(&self, id: &NodeId) -> (u32, bool);

    /// Returns the position of `id`, if it is a member.
    fn position(&self, id: &NodeId) -> Option<u32> {
        let (before, is_there) = self.search(id);
        is_there.then_some(before)
    }

    /// Returns the clockwise offset from `from` to `to`, if both are members.
    fn distance(&self, from: &NodeId, to: &NodeId) -> Option<u32> {
        Some((self.position(to)? + self.count() - self.position(from)?) % self.count())
    }
}

impl Ring for Members {
    fn count(&self) -> u32 {
        self.tree_count()
    }

    fn at(&self, position: u32) -> Option<&NodeId> {
        self.tree_at(position).map(|member| &member.id)
    }

    fn search(&self, id: &NodeId) -> (u32, bool) {
        self.search_ring(id)
    }
}

impl Ring for Vec<NodeId> {
    fn count(&self) -> u32 {
        self.len() as u32
    }

    fn at(&self, position: u32) -> Option<&NodeId> {
        self.get(position as usize)
    }

    fn search(&self, id: &NodeId) -> (u32, bool) {
        match self.binary_search(id) {
            Ok(at) => (at as u32, true),
            Err(before) => (before as u32, false),
        }
    }
}

/// Returns the finger offsets for a ring of `count` members.
///
/// Fingers and the links to `gateways` other zones share half of `links_max`, which leaves room for those of
/// other nodes. The offsets are 1 to k − 1 times each power of k, for the largest base k that fits. If even
/// base 2 does not fit, the d available offsets are the powers of r = ⌈count^(1/d)⌉, and a broadcast takes
/// fewer than d·r hops.
pub(crate) fn finger_offsets(count: u32, links_max: u32, gateways: u32) -> Vec<u32> {
    let most = (links_max / 2).saturating_sub(gateways).max(1);
    let offsets = |base: u32, multiples: u32| {
        let mut offsets = Vec::new();
        let mut step = 1_u32;
        while step < count {
            let level = (1..=multiples).map(|multiple| step.saturating_mul(multiple));
            offsets.extend(level.take_while(|offset| *offset < count));
            step = step.saturating_mul(base);
        }
        offsets
    };
    let preferred = if links_max < MANY_LINKS { PARTS } else { MANY_PARTS };
    let mut candidates = (2..=preferred).rev().map(|base| offsets(base, base - 1));
    candidates.find(|offsets| offsets.len() as u32 <= most).unwrap_or_else(|| {
        offsets((2..count).find(|ratio| ratio.saturating_pow(most) >= count).unwrap_or(count), 1)
    })
}

/// Returns the maximum number of gateways that a node in a cluster of `count` members may use. It leaves half
/// of the budget of [`finger_offsets`] to the fingers, or less if that is enough for base 2.
pub(crate) fn gateways_max(count: u32, links_max: u32) -> u32 {
    let budget = links_max / 2;
    budget.saturating_sub((budget / 2).max(2).min(count.next_power_of_two().ilog2()))
}

/// Reduces the sorted `distances` to at most `most` offsets, spread evenly over `0..far`. Keeps the first
/// one.
pub(crate) fn downsample_offsets(distances: &mut Vec<u32>, far: u32, most: u32) {
    if distances.len() as u32 <= most {
        return;
    }
    let wanted = (0..most).map(|part| (u64::from(far) * u64::from(part) / u64::from(most)) as u32);
    let nearest = wanted.filter_map(|at| distances.get(distances.partition_point(|distance| *distance < at)));
    let mut left: Vec<u32> = nearest.copied().collect();
    left.dedup();
    *distances = left;
}

/// Returns the parent of each node in a range broadcast among `count` members with this `links_max`.
///
/// Indices and elements are ring offsets relative to the writer, which is its own parent. Assumes a single
/// zone in which all nodes are responsive and have their ideal finger links.
///
/// ```
/// let parents = rumormill_core::broadcast::senders(25, 64);
/// assert_eq!((parents[7], parents[20], parents[23]), (0, 0, 20));
/// ```
#[doc(alias = "parent offsets")]
pub fn senders(count: u32, links_max: u32) -> Vec<u32> {
    let fingers = finger_offsets(count, links_max, 0);
    let mut parents: Vec<u32> = Vec::new();
    for distance in 0..count {
        // The first hop takes the longest finger that does not pass the node. Its receiver does the same.
        let hop = fingers.iter().rfind(|finger| **finger <= distance).filter(|hop| **hop < distance);
        parents.push(hop.map_or(0, |hop| hop + parents[(distance - hop) as usize]));
    }
    parents
}

/// Returns the ring offset of the parent of the node at offset `distance` in a range broadcast. Both offsets
/// are relative to the writer.
///
/// Assumes that all nodes have their base-10 finger links. The result is `distance` with its lowest non-zero
/// digit cleared, so the parent of 23 is 20 and the parent of 20 is 0. [`senders`] also covers other bases.
#[doc(alias = "parent offset")]
pub fn sender(distance: u32) -> u32 {
    let mut step = 1;
    while distance / step > 0 && (distance / step).is_multiple_of(PARTS) {
        step *= PARTS;
    }
    distance - distance / step % PARTS * step
}

/// An existing link serves as a finger if it is within 1/`LEEWAY` of the ideal offset. Without this
/// tolerance, each membership change would move almost every link in the cluster.
const LEEWAY: u32 = 8;

/// Returns the members to which `of` should keep finger links. For each offset, this is the nearest member of
/// `linked` if it is within the tolerance, and otherwise the member at the exact offset.
pub(crate) fn fingers_to_keep(
    of: &NodeId,
    ring: &dyn Ring,
    linked: &[NodeId],
    distances: &[u32],
) -> Vec<NodeId> {
    choose_fingers(of, ring, linked, distances, |wanted, nearest| {
        nearest.filter(|distance| distance.abs_diff(wanted) <= wanted / LEEWAY).or(Some(wanted))
    })
}

/// Returns the members of `linked` to which `of` forwards: the nearest one to each finger offset.
///
/// The choice does not depend on the write or the range. Writes that wait for the rate limiter therefore have
/// the same targets and range ends, and can share messages.
pub(crate) fn fingers_in_use(
    of: &NodeId,
    ring: &dyn Ring,
    linked: &[NodeId],
    distances: &[u32],
) -> Vec<NodeId> {
    choose_fingers(of, ring, linked, distances, |_, nearest| nearest)
}

/// Returns one member for each offset in `distances`. `pick` chooses its offset from the ideal offset and
/// that of the nearest existing link.
fn choose_fingers(
    of: &NodeId,
    ring: &dyn Ring,
    linked: &[NodeId],
    distances: &[u32],
    pick: fn(u32, Option<u32>) -> Option<u32>,
) -> Vec<NodeId> {
    let Some(at) = ring.position(of) else { return Vec::new() };
    let distance = |id: &NodeId| Some((ring.position(id)? + ring.count() - at) % ring.count());
    let linked: Vec<u32> = linked.iter().filter_map(distance).collect();
    let nearest = |wanted: u32| linked.iter().copied().min_by_key(|distance| distance.abs_diff(wanted));
    let chosen = distances.iter().filter_map(|wanted| pick(*wanted, nearest(*wanted)));
    chosen.filter_map(|distance| ring.at((at + distance) % ring.count())).cloned().collect()
}

/// Returns `true` if `with` is within the tolerance of one of the finger offsets of `by`.
pub(crate) fn is_finger_to_keep(by: &NodeId, with: &NodeId, ring: &dyn Ring, distances: &[u32]) -> bool {
    let is_near =
        |distance: u32| distances.iter().any(|wanted| distance.abs_diff(*wanted) <= wanted / LEEWAY);
    ring.distance(by, with).is_some_and(is_near)
}

/// Returns `true` if `by` should dial `to`.
///
/// If each is a finger of the other, the node with the smaller offset dials, and names break ties.
/// Simultaneous dials would also result in one link, but would waste a handshake.
pub(crate) fn should_dial_finger(by: &NodeId, to: &NodeId, ring: &dyn Ring, distances: &[u32]) -> bool {
    let ways = ring.distance(by, to).zip(ring.distance(to, by));
    ways.is_none_or(|(there, back)| !distances.contains(&back) || (there, by) < (back, to))
}

/// The role of a member in one broadcast.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Role {
    /// Receives the message and forwards it within a range.
    Forwards,
    /// Receives the message but is given an empty range, for example because it is suspected or does not
    /// support range broadcast.
    Receives,
    /// Already has the message.
    Informed,
}

/// Splits the ring range between `after` and `until`, both exclusive. If they are equal, the range contains
/// all other members.
///
/// Returns each target together with the end of its subrange. At most `most` targets are forwarders. In
/// addition, members at the start of the range that cannot forward are addressed directly, with empty
/// subranges.
pub(crate) fn split_range(
    after: &NodeId,
    until: &NodeId,
    ring: &dyn Ring,
    linked: &[NodeId],
    role: impl Fn(&NodeId) -> Role,
    most: u32,
) -> Vec<(NodeId, NodeId)> {
    let count = ring.count();
    if count == 0 {
        return Vec::new();
    }
    let (before, is_there) = ring.search(after);
    let at = (before + u32::from(is_there) + count - 1) % count;
    let name = |distance: u32| ring.at((at + distance) % count);
    let far = if after == until { count } else { (ring.search(until).0 + count - at) % count };
    let mut targets = Vec::new();
    let mut first = 1;
    while first < far
        && first <= RECEIVERS_MAX
        && let (Some(id), Some(next)) = (name(first), name(first + 1))
    {
        match role(id) {
            Role::Forwards => break,
            Role::Receives => targets.push((id.clone(), next.clone())),
            Role::Informed => {}
        }
        first += 1;
    }
    let distance = |id: &NodeId| Some((ring.position(id)? + count - at) % count);
    let mut reach = Vec::new();
    if first < far {
        reach.push(first);
    }
    for id in linked {
        if let Some(distance) = distance(id)
            && (first..far).contains(&distance)
            && role(id) == Role::Forwards
        {
            reach.push(distance);
        }
    }
    crate::sort::sort(&mut reach);
    reach.dedup();
    downsample_offsets(&mut reach, far, most);
    for (turn, distance) in reach.iter().enumerate() {
        let end = reach.get(turn + 1).and_then(|next| name(*next)).unwrap_or(until);
        targets.extend(name(*distance).map(|id| (id.clone(), end.clone())));
    }
    targets
}

/// Returns the range end, `a` or `b`, that is further clockwise from `of`. An end equal to `of` is a full
/// turn.
pub(crate) fn farther_clockwise(of: &NodeId, a: NodeId, b: &NodeId) -> NodeId {
    let way = |limit: &NodeId| limit <= of;
    if (way(&a), &a) < (way(b), b) { b.clone() } else { a }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::id::{Address, Generation};
    use crate::membership::{Member, Status};
    use alloc::collections::{BTreeMap, VecDeque};
    use alloc::format;

    fn name(at: u32) -> NodeId {
        NodeId::new(&format!("n{at:05}")).expect("a valid name")
    }

    fn list(of: impl Iterator<Item = u32>) -> Members {
        let address = Some(Address::new("ws://somewhere/gossip").expect("valid"));
        of.map(|at| Member::new(name(at), Generation(1), Status::Alive, address.clone())).collect()
    }

    /// Simulates a broadcast from `origin`. Returns the hop count of each member reached, and the total
    /// number of messages.
    ///
    /// Each node has the finger links for its own member list. If a target has failed, the sender covers its
    /// range.
    fn broadcast(
        origin: u32,
        lists: &BTreeMap<NodeId, &Members>,
        is_gone: impl Fn(&NodeId) -> bool,
    ) -> (Vec<u32>, u32) {
        let linked: BTreeMap<&NodeId, Vec<NodeId>> = lists
            .iter()
            .map(|(id, members)| {
                (id, fingers_to_keep(id, *members, &[], &finger_offsets(members.tree_count(), 64, 0)))
            })
            .collect();
        let mut hops = BTreeMap::from([(name(origin), 0)]);
        let mut messages = 0;
        let mut due = VecDeque::from([(name(origin), name(origin), name(origin))]);
        while let Some((by, after, until)) = due.pop_front() {
            let role = |id: &NodeId| if *id == by { Role::Informed } else { Role::Forwards };
            let reached: Vec<NodeId> = linked[&by].iter().filter(|id| !is_gone(id)).cloned().collect();
            for (to, until) in split_range(&after, &until, lists[&by], &reached, role, u32::MAX) {
                messages += 1;
                if is_gone(&to) {
                    due.push_back((by.clone(), to, until));
                } else if !hops.contains_key(&to) {
                    hops.insert(to.clone(), hops[&by] + 1);
                    due.push_back((to.clone(), to, until));
                }
            }
        }
        (hops.into_values().collect(), messages)
    }

    #[test]
    fn broadcast_reaches_each_member_once_in_minimal_hops() {
        for (count, hops_max) in [(1, 0), (2, 1), (11, 1), (12, 2), (100, 2), (111, 2), (112, 3), (1_000, 3)]
        {
            let members = list(0..count);
            let lists = (0..count).map(|at| (name(at), &members)).collect();
            for origin in [0, count / 3, count - 1] {
                let (hops, messages) = broadcast(origin, &lists, |_| false);
                assert_eq!((hops.len() as u32, messages), (count, count - 1), "{count} members");
                assert_eq!(hops.iter().max(), Some(&hops_max), "{count} members");
            }
        }
    }

    const SIZES: [u32; 10] = [10, 11, 64, 100, 101, 1_000, 1_001, 6_001, 10_000, 16_384];

    fn depth(parents: &[u32]) -> u32 {
        let mut hops = alloc::vec![0; parents.len()];
        (1..parents.len()).for_each(|at| hops[at] = hops[parents[at] as usize] + 1);
        hops.into_iter().max().unwrap_or(0)
    }

    #[test]
    #[ignore = "second tier"]
    fn depth_is_bounded_for_every_link_budget() {
        for count in SIZES {
            for links_max in 4..=256 {
                let fingers = links_max / 2;
                assert!(finger_offsets(count, links_max, 0).len() as u32 <= fingers);
                let root = (1_u32..).find(|root| root.saturating_pow(fingers) >= count).expect("a root");
                let binary = count.next_power_of_two().ilog2();
                let bound = if fingers >= binary { binary } else { fingers * root };
                let depth = depth(&senders(count, links_max));
                assert!(depth <= bound, "{count} members, links_max {links_max}: {depth} hops");
            }
        }
        let by_default = [100, 1_000, 6_000, 6_001, 10_000, 16_384].map(|count| depth(&senders(count, 64)));
        assert_eq!(by_default, [2, 3, 4, 4, 5, 5]);
    }

    #[test]
    #[ignore = "second tier"]
    fn every_link_budget_reaches_each_member_once_from_its_predicted_parent() {
        for count in SIZES {
            let ring: Vec<NodeId> = (0..count).map(name).collect();
            for links_max in [4, 6, 8, 16, 28, 52, 64, 256] {
                let fingers = finger_offsets(count, links_max, 0);
                let mut parents = alloc::vec![None; count as usize];
                parents[0] = Some(0);
                let mut due = alloc::vec![(0, name(0))];
                while let Some((by, until)) = due.pop() {
                    let linked: Vec<NodeId> =
                        fingers.iter().map(|finger| ring[((by + finger) % count) as usize].clone()).collect();
                    let own = &ring[by as usize];
                    for (to, until) in split_range(own, &until, &ring, &linked, |_| Role::Forwards, u32::MAX)
                    {
                        let at = ring.position(&to).expect("a member");
                        assert_eq!(parents[at as usize].replace(by), None, "{to} received a duplicate");
                        if ring.distance(&to, &until) != Some(1) {
                            due.push((at, until));
                        }
                    }
                }
                let predicted = senders(count, links_max).into_iter().map(Some);
                assert!(predicted.eq(parents), "{count} members, links_max {links_max}");
            }
        }
    }

    /// Half of the members have learned of some joins or failures, and the other half have not.
    #[test]
    fn differing_member_lists_cause_few_misses_and_few_extra_messages() {
        let count = 1_000;
        let all = list(0..count);
        for differing in [1, 5, 100] {
            let is_odd = |at: u32| at % (count / differing) == 7;
            let fewer = list((0..count).filter(|at| !is_odd(*at)));
            let lists = (0..count).map(|at| (name(at), if at % 2 == 0 { &all } else { &fewer })).collect();
            for origin in [0, 1, 500] {
                let (joined, messages) = broadcast(origin, &lists, |_| false);
                assert!(
                    joined.len() as u32 >= count - differing,
                    "{differing} joined: {} reached",
                    joined.len()
                );
                assert!(messages < count + count / 10, "{differing} joined: {messages} messages");
                let gone: Vec<NodeId> = (0..count).filter(|at| is_odd(*at)).map(name).collect();
                let (living, messages) = broadcast(origin, &lists, |id| gone.contains(id));
                assert_eq!(living.len() as u32, count - differing, "{differing} died");
                assert!(messages < count + count / 10, "{differing} died: {messages} messages");
            }
        }
    }

    #[test]
    fn sender_returns_the_parent_offset() {
        assert_eq!([0, 7, 20, 23, 100, 405, 999].map(sender), [0, 0, 0, 20, 0, 400, 990]);
        assert!((0..6_000).map(sender).eq(senders(6_000, 64)));
        let members = list(0..300);
        for at in [0, 20, 200] {
            let until = if at == 0 { 0 } else { at + if at == 20 { 10 } else { 100 } };
            let linked = fingers_to_keep(&name(at), &members, &[], &finger_offsets(300, 64, 0));
            let targets =
                split_range(&name(at), &name(until % 300), &members, &linked, |_| Role::Forwards, u32::MAX);
            assert!(!targets.is_empty());
            for (to, _) in targets {
                let distance = members.tree_position(&to).expect("a member");
                assert_eq!(sender(distance), at, "{to:?}");
            }
        }
    }

    #[test]
    fn other_links_are_used_only_to_replace_missing_fingers() {
        let members = list(0..100);
        let used = |linked: [u32; 4]| fingers_in_use(&name(0), &members, &linked.map(name), &[1, 10, 20]);
        assert_eq!(used([1, 10, 13, 20]), [1, 10, 20].map(name));
        assert_eq!(used([1, 13, 20, 99]), [1, 13, 20].map(name));
    }

    #[test]
    fn limited_fanout_still_covers_the_whole_ring() {
        let members = list(0..1_000);
        let linked: Vec<NodeId> = finger_offsets(1_000, 64, 0).into_iter().map(name).collect();
        let role = |id: &NodeId| if *id == name(0) { Role::Informed } else { Role::Forwards };
        let targets = split_range(&name(0), &name(0), &members, &linked, role, 2);
        assert_eq!(targets, [(name(1), name(500)), (name(500), name(0))]);
    }

    #[test]
    fn receive_only_members_get_empty_ranges() {
        let members = list(0..10);
        let role = |id: &NodeId| match id {
            id if *id == name(0) => Role::Informed,
            id if *id <= name(2) => Role::Receives,
            _ => Role::Forwards,
        };
        let targets = split_range(&name(0), &name(0), &members, &[name(1), name(6)], role, u32::MAX);
        let expected = [(1, 2), (2, 3), (3, 6), (6, 0)].map(|(to, until)| (name(to), name(until)));
        assert_eq!(targets, expected);
    }

    #[test]
    fn range_ending_at_removed_predecessor_is_empty() {
        let members = list((0..10).filter(|at| *at != 4));
        let targets = split_range(&name(5), &name(4), &members, &[name(8)], |_| Role::Forwards, u32::MAX);
        assert_eq!(targets, []);
        let targets = split_range(&name(5), &name(5), &members, &[name(8)], |_| Role::Forwards, u32::MAX);
        assert_eq!(targets, [(name(6), name(8)), (name(8), name(5))]);
    }

    #[test]
    fn joining_member_moves_few_links() {
        let before = list((0..1_000).filter(|at| *at != 500));
        let after = list(0..1_000);
        let mut moved = 0;
        for at in (0..1_000).filter(|at| *at != 500) {
            let distances = finger_offsets(1_000, 64, 0);
            let linked = fingers_to_keep(&name(at), &before, &[], &distances);
            moved += fingers_to_keep(&name(at), &after, &linked, &distances)
                .iter()
                .filter(|id| !linked.contains(id))
                .count();
        }
        assert!(moved < 100, "{moved} of 27,000 links");
    }

    #[test]
    fn further_compares_range_ends_clockwise() {
        let [a, b, c] = [1, 5, 9].map(name);
        assert_eq!(farther_clockwise(&b, c.clone(), &a), a, "the ring wraps around");
        assert_eq!(farther_clockwise(&a, c.clone(), &b), c);
        assert_eq!(farther_clockwise(&b, b.clone(), &c), b, "a full turn");
    }
}
