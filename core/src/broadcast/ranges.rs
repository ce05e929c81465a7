//! Whom a member tells, where each message says up to which member its receiver has to tell others. All know the member
//! list, which is read as a ring. Whoever has to tell a range of it gives each member there with whom it has a link the part
//! up to the next such member, and the first one always its part. So the parts never overlap: each member is told once,
//! and with the links of [`distances`] after at most ⌈log_k n⌉ messages in a row. (El-Ansary, Alima, Brand and Haridi,
//! "Efficient Broadcast in Structured P2P Networks", 2003, do so along Chord's fingers.)
//!
//! Limits are names and not positions, so lists that differ hardly matter.

use crate::id::NodeId;
use crate::membership::Members;
use alloc::vec::Vec;

/// The k above: with ten a thousand members are told in three hops, for 27 links each.
const PARTS: u32 = 10;

/// The same for a member that has room for so many links: two hops, for 62 links each.
const MANY_PARTS: u32 = 32;
const MANY_LINKS: u32 = 128;

/// Most members in a row that are told and cannot tell others. A guess: as many as a cluster of thousands needs while a
/// tenth of it is gone.
const RECEIVERS_MAX: u32 = 16;

/// Members by name, where the first comes after the last.
pub(crate) trait Ring {
    /// How many there are.
    fn count(&self) -> u32;
    /// Who stands at a position.
    fn at(&self, position: u32) -> Option<&NodeId>;
    /// How many have a name that sorts before this one, and is this one among them?
    fn place(&self, id: &NodeId) -> (u32, bool);

    /// Where a member stands, if it is among them.
    fn position(&self, id: &NodeId) -> Option<u32> {
        let (before, is_there) = self.place(id);
        is_there.then_some(before)
    }

    /// How far a member is behind another one, if both are among them.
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

    fn place(&self, id: &NodeId) -> (u32, bool) {
        self.tree_place(id)
    }
}

impl Ring for Vec<NodeId> {
    fn count(&self) -> u32 {
        self.len() as u32
    }

    fn at(&self, position: u32) -> Option<&NodeId> {
        self.get(position as usize)
    }

    fn place(&self, id: &NodeId) -> (u32, bool) {
        match self.binary_search(id) {
            Ok(at) => (at as u32, true),
            Err(before) => (before as u32, false),
        }
    }
}

/// How far behind a member those are with whom it keeps links, if there are so many members and it has room for `most`.
pub(crate) fn distances(count: u32, most: u32) -> Vec<u32> {
    let parts = if most < MANY_LINKS { PARTS } else { MANY_PARTS };
    let mut distances = Vec::new();
    let mut step = 1;
    while step < count {
        distances.extend((1..parts).map(|part| part * step).take_while(|distance| *distance < count));
        step = step.saturating_mul(parts);
    }
    thin(&mut distances, count, most);
    distances
}

/// Leaves `most` of these distances, the first one among them, spread over the whole way.
fn thin(distances: &mut Vec<u32>, far: u32, most: u32) {
    if distances.len() as u32 <= most {
        return;
    }
    let wanted = (0..most).map(|part| (u64::from(far) * u64::from(part) / u64::from(most)) as u32);
    let nearest = wanted.filter_map(|at| distances.get(distances.partition_point(|distance| *distance < at)));
    let mut left: Vec<u32> = nearest.copied().collect();
    left.dedup();
    *distances = left;
}

/// Who tells a member that stands so far behind the writer, if all have the links that they keep: how far behind the writer
/// that one stands.
pub fn sender(distance: u32) -> u32 {
    let mut step = 1;
    while distance / step > 0 && (distance / step).is_multiple_of(PARTS) {
        step *= PARTS;
    }
    distance - distance / step % PARTS * step
}

/// How far from where it should be a member may be to whom there is a link already: an eighth of the distance. A guess: else
/// each that comes or goes would move nearly all links of all others.
const LEEWAY: u32 = 8;

/// With whom a member keeps links, if it has these: with whoever is at these distances behind it, or near enough.
pub(crate) fn kept(of: &NodeId, ring: &dyn Ring, linked: &[NodeId], distances: &[u32]) -> Vec<NodeId> {
    choose(of, ring, linked, distances, |wanted, nearest| {
        nearest.filter(|distance| distance.abs_diff(wanted) <= wanted / LEEWAY).or(Some(wanted))
    })
}

/// Along which of its links a member tells others: for each of these distances the nearest. They are the same for every write
/// and every range. So writes that wait for the limiter share messages, and have the same limit there.
pub(crate) fn used(of: &NodeId, ring: &dyn Ring, linked: &[NodeId], distances: &[u32]) -> Vec<NodeId> {
    choose(of, ring, linked, distances, |_, nearest| nearest)
}

/// The member at the distance that `pick` makes of each wanted one and the nearest at which there is a link.
fn choose(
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

/// May a member keep a link with this one?
pub(crate) fn is_kept(by: &NodeId, with: &NodeId, ring: &dyn Ring, distances: &[u32]) -> bool {
    let is_near =
        |distance: u32| distances.iter().any(|wanted| distance.abs_diff(*wanted) <= wanted / LEEWAY);
    ring.distance(by, with).is_some_and(is_near)
}

/// Is it this one's turn to make a link that both may want? Two that dial each other at once end with one link as well, and
/// have greeted twice.
pub(crate) fn dials(by: &NodeId, to: &NodeId, ring: &dyn Ring, distances: &[u32]) -> bool {
    let ways = ring.distance(by, to).zip(ring.distance(to, by));
    ways.is_none_or(|(there, back)| !distances.contains(&back) || (there, by) < (back, to))
}

/// What a member can do for others.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Role {
    /// It is told, and tells others.
    Forwards,
    /// It is told, and may tell nobody: it may be gone, or does not know how.
    Receives,
    /// It knows.
    Informed,
}

/// Whom to tell of those behind `after` and up to `until`, which is not among them, and up to where each of them tells
/// others: at most `most` that do.
pub(crate) fn divide(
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
    let (before, is_there) = ring.place(after);
    let at = (before + u32::from(is_there) + count - 1) % count;
    let name = |distance: u32| ring.at((at + distance) % count);
    let far = if after == until { count } else { (ring.place(until).0 + count - at) % count };
    let mut told = Vec::new();
    let mut first = 1;
    while first < far
        && first <= RECEIVERS_MAX
        && let (Some(id), Some(next)) = (name(first), name(first + 1))
    {
        match role(id) {
            Role::Forwards => break,
            Role::Receives => told.push((id.clone(), next.clone())),
            Role::Informed => {}
        }
        first += 1;
    }
    let distance = |id: &NodeId| Some((ring.position(id)? + count - at) % count);
    let useful = linked.iter().filter(|id| role(id) == Role::Forwards).filter_map(distance);
    let mut reach: Vec<u32> =
        useful.chain([first]).filter(|distance| (first..far).contains(distance)).collect();
    crate::sort::sort(&mut reach);
    reach.dedup();
    thin(&mut reach, far, most);
    for (turn, distance) in reach.iter().enumerate() {
        let end = reach.get(turn + 1).and_then(|next| name(*next)).unwrap_or(until);
        told.extend(name(*distance).map(|id| (id.clone(), end.clone())));
    }
    told
}

/// Which of two limits for a member lies further on from it.
pub(crate) fn further(of: &NodeId, a: NodeId, b: &NodeId) -> NodeId {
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
        NodeId::new(&format!("n{at:04}")).expect("a valid name")
    }

    fn list(of: impl Iterator<Item = u32>) -> Members {
        let address = Some(Address::new("ws://somewhere/gossip").expect("valid"));
        of.map(|at| Member::new(name(at), Generation(1), Status::Alive, address.clone())).collect()
    }

    /// After how many messages in a row each has it that `origin` tells, and how many messages there were. Everybody has the
    /// links that its own list wants; the gone receive nothing, and whoever finds that out takes over.
    fn tell(
        origin: u32,
        lists: &BTreeMap<NodeId, &Members>,
        is_gone: impl Fn(&NodeId) -> bool,
    ) -> (Vec<u32>, u32) {
        let linked: BTreeMap<&NodeId, Vec<NodeId>> = lists
            .iter()
            .map(|(id, members)| (id, kept(id, *members, &[], &distances(members.tree_count(), 32))))
            .collect();
        let (mut hops, mut messages) = (BTreeMap::from([(name(origin), 0)]), 0);
        let mut due = VecDeque::from([(name(origin), name(origin), name(origin))]);
        while let Some((by, after, until)) = due.pop_front() {
            let role = |id: &NodeId| if *id == by { Role::Informed } else { Role::Forwards };
            let reached: Vec<NodeId> = linked[&by].iter().filter(|id| !is_gone(id)).cloned().collect();
            for (to, until) in divide(&after, &until, lists[&by], &reached, role, u32::MAX) {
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
    fn each_is_told_once_after_as_few_messages_in_a_row_as_can_be() {
        for (count, hops_max) in [(1, 0), (2, 1), (11, 1), (12, 2), (100, 2), (111, 2), (112, 3), (1_000, 3)]
        {
            let members = list(0..count);
            let lists = (0..count).map(|at| (name(at), &members)).collect();
            for origin in [0, count / 3, count - 1] {
                let (hops, messages) = tell(origin, &lists, |_| false);
                assert_eq!((hops.len() as u32, messages), (count, count - 1), "{count} members");
                assert_eq!(hops.iter().max(), Some(&hops_max), "{count} members");
            }
        }
    }

    /// Half the members know of some that joined, or of some that died, and half do not yet.
    #[test]
    fn lists_that_differ_cost_few_members_the_news_and_few_messages() {
        let count = 1_000;
        let all = list(0..count);
        for differing in [1, 5, 100] {
            let is_odd = |at: u32| at % (count / differing) == 7;
            let fewer = list((0..count).filter(|at| !is_odd(*at)));
            let lists = (0..count).map(|at| (name(at), if at % 2 == 0 { &all } else { &fewer })).collect();
            for origin in [0, 1, 500] {
                let (joined, messages) = tell(origin, &lists, |_| false);
                assert!(
                    joined.len() as u32 >= count - differing,
                    "{differing} joined: {} have it",
                    joined.len()
                );
                assert!(messages < count + count / 10, "{differing} joined: {messages} messages");
                let gone: Vec<NodeId> = (0..count).filter(|at| is_odd(*at)).map(name).collect();
                let (living, messages) = tell(origin, &lists, |id| gone.contains(id));
                assert_eq!(living.len() as u32, count - differing, "{differing} died");
                assert!(messages < count + count / 10, "{differing} died: {messages} messages");
            }
        }
    }

    #[test]
    fn the_teller_of_each_follows_from_how_far_it_is() {
        assert_eq!([0, 7, 20, 23, 100, 405, 999].map(sender), [0, 0, 0, 20, 0, 400, 990]);
        let members = list(0..300);
        for at in [0, 20, 200] {
            let until = if at == 0 { 0 } else { at + if at == 20 { 10 } else { 100 } };
            let linked = kept(&name(at), &members, &[], &distances(300, 32));
            let told = divide(&name(at), &name(until % 300), &members, &linked, |_| Role::Forwards, u32::MAX);
            assert!(!told.is_empty());
            for (to, _) in told {
                let distance = members.tree_position(&to).expect("a member");
                assert_eq!(sender(distance), at, "{to:?}");
            }
        }
    }

    #[test]
    fn links_that_others_keep_are_used_only_in_place_of_missing_ones() {
        let members = list(0..100);
        let used = |linked: [u32; 4]| used(&name(0), &members, &linked.map(name), &[1, 10, 20]);
        assert_eq!(used([1, 10, 13, 20]), [1, 10, 20].map(name));
        assert_eq!(used([1, 13, 20, 99]), [1, 13, 20].map(name));
    }

    #[test]
    fn who_may_say_little_tells_few_and_they_tell_the_others() {
        let members = list(0..1_000);
        let linked: Vec<NodeId> = distances(1_000, 32).into_iter().map(name).collect();
        let role = |id: &NodeId| if *id == name(0) { Role::Informed } else { Role::Forwards };
        let told = divide(&name(0), &name(0), &members, &linked, role, 2);
        assert_eq!(told, [(name(1), name(500)), (name(500), name(0))]);
    }

    #[test]
    fn those_who_may_be_gone_are_told_and_tell_nobody() {
        let members = list(0..10);
        let role = |id: &NodeId| match id {
            id if *id == name(0) => Role::Informed,
            id if *id <= name(2) => Role::Receives,
            _ => Role::Forwards,
        };
        let told = divide(&name(0), &name(0), &members, &[name(1), name(6)], role, u32::MAX);
        let expected = [(1, 2), (2, 3), (3, 6), (6, 0)].map(|(to, until)| (name(to), name(until)));
        assert_eq!(told, expected);
    }

    #[test]
    fn nobody_is_left_where_the_limit_is_gone_and_the_next_was_told() {
        let members = list((0..10).filter(|at| *at != 4));
        let told = divide(&name(5), &name(4), &members, &[name(8)], |_| Role::Forwards, u32::MAX);
        assert_eq!(told, []);
        let told = divide(&name(5), &name(5), &members, &[name(8)], |_| Role::Forwards, u32::MAX);
        assert_eq!(told, [(name(6), name(8)), (name(8), name(5))]);
    }

    #[test]
    fn a_member_that_comes_moves_few_links() {
        let (before, after) = (list((0..1_000).filter(|at| *at != 500)), list(0..1_000));
        let mut moved = 0;
        for at in (0..1_000).filter(|at| *at != 500) {
            let distances = distances(1_000, 32);
            let linked = kept(&name(at), &before, &[], &distances);
            moved +=
                kept(&name(at), &after, &linked, &distances).iter().filter(|id| !linked.contains(id)).count();
        }
        assert!(moved < 100, "{moved} of 27,000 links");
    }

    #[test]
    fn the_further_of_two_limits_lies_behind_the_member() {
        let [a, b, c] = [1, 5, 9].map(name);
        assert_eq!(further(&b, c.clone(), &a), a, "the ring goes on at its begin");
        assert_eq!(further(&a, c.clone(), &b), c);
        assert_eq!(further(&b, b.clone(), &c), b, "a whole round");
    }
}
