//! What is owed to one peer, as intents rather than messages: however long a peer
//! cannot be sent to (no link, a slow link, no tokens), it costs little memory,
//! and what goes out in the end is the newest. Why something is owed is decided
//! elsewhere.

use super::lists::List;
use crate::broadcast::{NEWS_MAX, ranges};
use crate::config::Mode;
use crate::id::NodeId;
use crate::state::{Part, State, WriteId};
use crate::time::Instant;
use crate::transport::limiter::Purpose;
use crate::wire::Cause;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;

/// A summary to be sent.
#[derive(Debug, Clone, Copy)]
pub(crate) struct PendingSummary {
    /// Compare states, or only see whether the peer lives?
    pub(crate) store: bool,
    pub(crate) cause: Cause,
}

impl PendingSummary {
    /// Is a member that does not answer held to be silent? What asks for other
    /// reasons comes in bursts and may be lost with them.
    fn probes(self) -> bool {
        matches!(self.cause, Cause::Round | Cause::Reconnect | Cause::Silence)
    }
}

/// A delta to be sent.
#[derive(Debug, Clone)]
pub(crate) struct PendingDelta<S: State> {
    pub(crate) theirs: S::Digest,
    pub(crate) push: bool,
    pub(crate) pull: bool,
}

/// News to be sent.
#[derive(Debug, Clone)]
struct News<S: State> {
    /// Up to when its times to live are right.
    at: Instant,
    part: Part<S::Delta>,
    /// Up to which member the peer tells others; along the tree, if none.
    until: Option<NodeId>,
}

/// Everything owed to one peer.
#[derive(Debug, Clone)]
pub(crate) struct Outbox<S: State> {
    ask: Option<PendingSummary>,
    /// Is the ask a probe, besides whatever else it is for?
    is_probe: bool,
    pub(crate) digest: Option<Mode>,
    pub(crate) delta: Option<PendingDelta<S>>,
    pub(crate) members: BTreeMap<NodeId, Cause>,
    /// What the comparison of member lists takes next.
    pub(crate) list: Option<List>,
    news: Option<News<S>>,
    /// Up to which member the peer tells others of these records.
    pub(crate) members_until: Option<NodeId>,
    /// News that the peer is told of, and not sent.
    pub(crate) announce: Vec<WriteId>,
    /// Is the peer to be told that a rumor was lost?
    pub(crate) loss: bool,
    /// What the peer announced and is asked for.
    pub(crate) graft: Vec<WriteId>,
    pub(crate) survey: bool,
    /// Waits for a token, and for what.
    pub(super) blocked: Option<Purpose>,
}

impl<S: State> Default for Outbox<S> {
    fn default() -> Self {
        Self {
            ask: None,
            is_probe: false,
            digest: None,
            delta: None,
            members: BTreeMap::new(),
            list: None,
            news: None,
            members_until: None,
            announce: Vec::new(),
            loss: false,
            graft: Vec::new(),
            survey: false,
            blocked: None,
        }
    }
}

impl<S: State> Outbox<S> {
    pub(crate) fn is_empty(&self) -> bool {
        !self.owes_repair() && !self.owes_eager() && !self.survey
    }

    /// Owes a summary; one that compares states stands for one that does not.
    pub(crate) fn ask(&mut self, ask: PendingSummary) {
        self.is_probe |= ask.probes();
        match &mut self.ask {
            Some(waiting) if waiting.store || !ask.store => {}
            waiting => *waiting = Some(ask),
        }
    }

    /// Owes news, besides what waits already. The peer tells others up to `until`, or along the tree.
    pub(crate) fn push(&mut self, more: &Part<S::Delta>, until: Option<(&NodeId, &NodeId)>, now: Instant) {
        let Some(News { at, part, until: waiting }) = &mut self.news else {
            let until = until.map(|(_, until)| until.clone());
            self.news = Some(News { at: now, part: more.clone(), until });
            return;
        };
        S::join(&mut part.delta, now.since(*at), Some(more.delta.clone()));
        part.writes.extend(&more.writes);
        *at = now;
        // What was joined on the way goes as far as what goes furthest.
        *waiting =
            waiting.take().zip(until).map(|(waiting, (peer, until))| ranges::further(peer, waiting, until));
    }

    /// Owes records of members. The peer tells others up to `until`.
    pub(crate) fn tell(&mut self, ids: &[NodeId], until: Option<(&NodeId, &NodeId)>) {
        self.members.extend(ids.iter().map(|id| (id.clone(), Cause::Tree)));
        if let Some((peer, until)) = until {
            let waiting = self.members_until.take().unwrap_or_else(|| until.clone());
            self.members_until = Some(ranges::further(peer, waiting, until));
        }
    }

    /// Takes the summary that is owed.
    pub(crate) fn take_ask(&mut self) -> Option<PendingSummary> {
        self.is_probe = false;
        self.ask.take()
    }

    /// Takes the news that is owed, as it reads now.
    pub(crate) fn take_news(&mut self, now: Instant) -> Option<(Part<S::Delta>, Option<NodeId>)> {
        let News { at, mut part, until } = self.news.take()?;
        S::join(&mut part.delta, now.since(at), None);
        Some((part, until))
    }

    /// Drops the news that is owed. False if there is none.
    pub(crate) fn drop_news(&mut self) -> bool {
        self.news.take().is_some()
    }

    /// Is a probe among what is owed?
    pub(crate) fn is_probe(&self) -> bool {
        self.is_probe
    }

    /// Owes nothing but records that go to all?
    pub(crate) fn only_tells(&self) -> bool {
        let tells = self.members.values().all(|cause| *cause == Cause::Tree) && !self.members.is_empty();
        tells && !self.owes_exchange() && !self.survey && !self.owes_eager()
    }

    pub(crate) fn clear(&mut self) {
        let blocked = self.blocked;
        *self = Self { blocked, ..Self::default() };
    }

    /// What for it waits for a token, if it does.
    pub(crate) fn blocked(&self) -> Option<Purpose> {
        self.blocked
    }

    /// Owes something that carries state?
    pub(crate) fn owes_payload(&self) -> bool {
        self.news.is_some() || self.owes_page()
    }

    fn owes_page(&self) -> bool {
        self.delta.as_ref().is_some_and(|owed| owed.push)
    }

    /// Owes what may not take from the limiter's reserve? Pages of a repair are
    /// among it: they and news wait in one line, so neither holds up the other.
    pub(crate) fn owes_eager(&self) -> bool {
        self.owes_payload() || !self.announce.is_empty() || self.loss
    }

    /// Does more wait than is worth its memory? Then it is dropped.
    pub(crate) fn overflows(&mut self) -> bool {
        let overflows = self.news.as_ref().is_some_and(|news| news.part.writes.len() > NEWS_MAX)
            || self.announce.len() > NEWS_MAX
            || self.graft.len() > NEWS_MAX;
        if overflows {
            (self.news, self.announce, self.graft) = (None, Vec::new(), Vec::new());
        }
        overflows
    }

    pub(crate) fn owes_repair(&self) -> bool {
        self.owes_exchange() || !self.members.is_empty()
    }

    /// Owes any repair but single member records and pages?
    fn owes_exchange(&self) -> bool {
        self.ask.is_some()
            || !self.graft.is_empty()
            || self.digest.is_some()
            || (self.delta.is_some() && !self.owes_page())
            || self.list.is_some()
    }
}
