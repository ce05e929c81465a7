//! The repair of this node's state: what it lacks comes from one peer at a time, since two would bring the same.

use crate::hash::StateHash;
use crate::id::NodeId;
use crate::state::Progress;
use crate::time::{Duration, Instant};
use alloc::collections::BTreeMap;
use alloc::vec::Vec;

/// How long a peer that was told what this node has may take to send what it lacks. A guess: a few round trips.
const ANSWER_TIMEOUT: Duration = Duration::from_millis(250);

/// How long a repair waits for its next page before others are asked. A guess:
/// two rounds.
const PAGE_TIMEOUT: Duration = Duration::from_secs(2);

/// The repair under way, if there is one, and whether any has ended.
#[derive(Debug, Clone, Default)]
pub(crate) struct Repairs {
    under_way: Option<Repair>,
    /// Whose state differed meanwhile, and its hash, if that is known.
    put_off: BTreeMap<NodeId, Option<StateHash>>,
    /// Has this node had all that some peer had, at one time? Only a peer counts that keeps up itself.
    pub(crate) has_caught_up: bool,
    /// Has a peer that does not keep up given a page since the first one?
    may_have_gaps: bool,
}

#[derive(Debug, Clone)]
struct Repair {
    /// Who gives.
    peer: NodeId,
    /// How far it has come, once it has given anything.
    progress: Option<Progress>,
    /// When others are asked, if it gives nothing.
    until: Instant,
}

impl Repairs {
    /// Who gives, and how far it has come.
    pub(crate) fn progress(&self) -> Option<(&NodeId, Progress)> {
        self.under_way.as_ref().and_then(|repair| Some((&repair.peer, repair.progress?)))
    }

    /// Does this node lack no more than a page, as far as it knows?
    pub(crate) fn is_up_to_date(&self) -> bool {
        self.has_caught_up && self.progress().is_none()
    }

    /// Is no other peer busy with repairing this node's state?
    pub(crate) fn may_begin(&self, peer: &NodeId, now: Instant) -> bool {
        let is_other = |repair: &Repair| repair.peer != *peer && now < repair.until;
        !self.under_way.as_ref().is_some_and(is_other)
    }

    /// A peer is told what this node has.
    pub(crate) fn begin(&mut self, peer: &NodeId, now: Instant) {
        if self.under_way.as_ref().is_none_or(|repair| now >= repair.until) {
            self.under_way = Some(Repair { peer: peer.clone(), progress: None, until: now + ANSWER_TIMEOUT });
        }
    }

    /// Was this peer told what this node has, and has not answered yet?
    pub(crate) fn is_asked(&self, peer: &NodeId, now: Instant) -> bool {
        let is_asked =
            |repair: &Repair| repair.peer == *peer && repair.progress.is_none() && now < repair.until;
        self.under_way.as_ref().is_some_and(is_asked)
    }

    /// A peer that may not repair this node's state now is asked later, if its state differs then.
    pub(crate) fn put_off(&mut self, peer: &NodeId, hash: Option<StateHash>) {
        self.put_off.insert(peer.clone(), hash);
    }

    /// Whom to ask now that no repair is under way, where this is the hash of this node's state.
    pub(crate) fn take_put_off(&mut self, ours: StateHash, now: Instant) -> Vec<NodeId> {
        if self.put_off.is_empty() || self.under_way.as_ref().is_some_and(|repair| now < repair.until) {
            return Vec::new();
        }
        let put_off = core::mem::take(&mut self.put_off).into_iter();
        put_off.filter(|(_, hash)| !self.has_caught_up || *hash != Some(ours)).map(|(peer, _)| peer).collect()
    }

    /// A page came from a peer, and how much is to come after it; none if that was all.
    pub(crate) fn on_page(&mut self, peer: &NodeId, more: Option<Progress>, now: Instant) {
        match more {
            Some(_) => {
                self.under_way =
                    Some(Repair { peer: peer.clone(), progress: more, until: now + PAGE_TIMEOUT });
            }
            None => self.on_peer_lost(peer),
        }
    }

    /// A member has given all that it has of some keys; the last page ends the pass over all of them.
    pub(crate) fn on_covered(&mut self, peer: &NodeId, keeps_up: bool, is_last: bool) {
        self.may_have_gaps |= !keeps_up;
        if is_last {
            self.has_caught_up |= !core::mem::take(&mut self.may_have_gaps);
            if keeps_up && !self.has_caught_up {
                self.put_off(peer, None);
            }
        }
    }

    /// A peer that was told what this node has gives nothing.
    pub(crate) fn on_nothing(&mut self, peer: &NodeId) {
        self.under_way.take_if(|repair| repair.peer == *peer && repair.progress.is_none());
    }

    /// The peer gives nothing any more.
    pub(crate) fn on_peer_lost(&mut self, peer: &NodeId) {
        self.under_way.take_if(|repair| repair.peer == *peer);
    }

    /// A page that does not come is no reason to wait: any peer can go on.
    pub(crate) fn on_round(&mut self, now: Instant) {
        self.under_way.take_if(|repair| now >= repair.until);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_peer_repairs_at_a_time_until_it_is_silent() {
        let (a, b) = (NodeId::new("a").expect("valid"), NodeId::new("b").expect("valid"));
        let at = |s| Instant::ZERO + Duration::from_secs(s);
        let mut repairs = Repairs::default();
        repairs.on_page(&a, Some(Progress { here: 1, there: 2 }), at(0));
        assert_eq!((repairs.may_begin(&a, at(1)), repairs.may_begin(&b, at(1))), (true, false));
        assert!(repairs.may_begin(&b, at(2)), "a page that does not come is no reason to wait");
        repairs.on_page(&b, None, at(2));
        assert!(repairs.progress().is_some(), "the last page of another one ends nothing");
        repairs.on_page(&a, None, at(2));
        assert!(repairs.progress().is_none());
    }

    #[test]
    fn a_pass_that_began_with_a_leaving_peer_is_made_again() {
        let (leaves, stays) = (NodeId::new("a").expect("valid"), NodeId::new("b").expect("valid"));
        let mut repairs = Repairs::default();
        repairs.on_covered(&leaves, false, false);
        repairs.on_covered(&stays, true, true);
        assert!(!repairs.has_caught_up);
        assert_eq!(repairs.take_put_off(StateHash(0), Instant::ZERO), core::slice::from_ref(&stays));
        repairs.on_covered(&stays, true, true);
        assert!(repairs.has_caught_up);
    }
}
