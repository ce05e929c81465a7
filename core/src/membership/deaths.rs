//! Deaths that others tell of. Whoever does may have been cut off, and hold all to be
//! down whom it could not reach. So another one's word is enough only for a node that
//! has suspected the member for a moment, in which the member could have denied it. All
//! others ask the member first. And a node that was cut off itself doubts all deaths that
//! it knows of: it tells nobody of them, nobody believes it before it has been back for
//! a while, and it takes them back as soon as anybody says that the member lives.

use super::Membership;
use super::detector::RETURNING;
use super::member::{Member, Status};
use crate::id::NodeId;
use crate::ordered::{Map, Set};
use crate::time::{Duration, Instant};
use alloc::sync::Arc;

/// How long a node has suspected a member that it holds to be down at another one's word. A guess: a denial takes less.
const SUSPECTED_MIN: Duration = Duration::from_millis(500);

/// How long a member is not asked again whether it is down, whoever says so. Two halves of a cluster that meet tell each other
/// of deaths in every answer: each would lead to the next question, and that to the next answer. A guess: several round trips.
const ASKED_AGAIN_AFTER: Duration = Duration::from_millis(500);

/// What to do with another one's word that a member is gone.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Verdict {
    /// Take it in like any other record.
    Believe,
    /// Ask the member.
    Check,
    /// Forget it.
    Ignore,
}

/// What is known of deaths that only some believe in.
#[derive(Debug, Clone, Default)]
pub(super) struct Deaths {
    /// The members that were asked, when, and how they are said to be: until they answer.
    checked: Map<NodeId, (Instant, Option<Member>)>,
    /// When those came back who were held to be gone.
    returned: Map<NodeId, Instant>,
    /// Those who may live, as this node was cut off when it took them for down.
    doubted: Set<NodeId>,
}

impl Membership {
    /// Another node tells that a member is gone.
    pub(crate) fn weigh(&mut self, told: &Member, from: &NodeId, now: Instant) -> Verdict {
        let ours = self.list.member(&told.id).filter(|ours| told.standing() > ours.standing());
        // Whoever goes himself knows best.
        let is_trusted = told.id == *from
            || self.list.is_active(from)
                && self.deaths.returned.get(from).is_none_or(|at| now.since(*at) >= RETURNING);
        if is_trusted {
            self.deaths.doubted.remove(&told.id);
        }
        if ours.is_none_or(|ours| !ours.status.is_active()) || self.own().is_client() {
            return Verdict::Believe;
        }
        let suspected_for = self.detector.suspicions.lasted(&told.id, told.incarnation, now);
        let asked_at = self.deaths.checked.get(&told.id).map(|(at, _)| *at);
        if !is_trusted {
            Verdict::Ignore
        } else if told.status == Status::Left
            || suspected_for >= SUSPECTED_MIN
            || self.detector.has_failed(&told.id)
        {
            Verdict::Believe
        } else if asked_at.is_some_and(|at| now.since(at) < ASKED_AGAIN_AFTER) {
            Verdict::Ignore
        } else {
            Verdict::Check
        }
    }

    /// The member is asked whether this is true.
    pub(crate) fn check_death(&mut self, told: Member, now: Instant) {
        self.deaths.checked.retain(|_, (at, told)| told.is_some() || now.since(*at) < ASKED_AGAIN_AFTER);
        self.deaths.checked.insert(told.id.clone(), (now, Some(told)));
    }

    /// The member gave an answer, to this node or another one.
    pub(crate) fn on_answer(&mut self, id: &NodeId) {
        self.take_death(id);
        self.refused.0.remove(id);
    }

    /// The member gave no answer: what was said of it, if it was asked for that.
    pub(crate) fn take_death(&mut self, id: &NodeId) -> Option<Member> {
        self.deaths.checked.get_mut(id)?.1.take()
    }

    /// This node was cut off, and may be wrong about all whom it holds to be down.
    pub(crate) fn doubt_deaths(&mut self) {
        let down = self.list.iter().filter(|member| member.status == Status::Down);
        self.deaths.doubted = down.map(|member| member.id.clone()).collect();
    }

    /// Somebody says that the member lives. If this node may be wrong about it, its record goes, and is returned. Its
    /// tags and services were not wrong, and a greeting has none: they go on in what was told.
    pub(super) fn take_back(&mut self, told: &mut Member) -> Option<Arc<Member>> {
        if !told.status.is_active() || !self.deaths.doubted.contains(&told.id) {
            return None;
        }
        let is_same = |ours: &&Member| ours.incarnation == told.incarnation;
        let wrong = self.list.member(&told.id).filter(is_same)?.clone();
        self.deaths.doubted.remove(&told.id);
        self.list.forget(&told.id);
        told.join_metadata(&wrong);
        Some(Arc::new(wrong))
    }

    /// Does this node keep to itself that the member is down?
    pub(crate) fn is_doubted(&self, id: &NodeId) -> bool {
        self.deaths.doubted.contains(id)
    }

    /// The member's status is another one than before.
    pub(super) fn note_death(&mut self, member: &Member, was_gone: bool, now: Instant) {
        self.deaths.doubted.remove(&member.id);
        // That others suspect it as well settles nothing.
        if member.status != Status::Suspect {
            self.take_death(&member.id);
        }
        self.deaths.returned.retain(|id, at| *id != member.id && now.since(*at) < RETURNING);
        if was_gone && member.status.is_active() {
            self.deaths.returned.insert(member.id.clone(), now);
        }
    }
}
