//! What a message means: the exchange of summaries, digests and deltas, rumors,
//! member records, and what speaking says of the one who speaks. It decides
//! what is owed; when that goes out is the outbox's business.

use super::{Engine, Life, MessageOf};
use crate::base::record::Record;
use crate::broadcast::NEWS_MAX;
use crate::config::Mode;
use crate::engine::event::Event;
use crate::hash::StateHash;
use crate::id::{LinkId, NodeId, Writer};
use crate::membership::list::{MEMBERS_MAX, is_division};
use crate::membership::member::{AHEAD_MAX, Status};
use crate::sort::sort;
use crate::state::{Comparison, InvalidDelta, Merged, State};
use crate::sync::lists::{self, List, RECORDS_MAX};
use crate::sync::{PendingDelta, PendingSummary};
use crate::time::Instant;
use crate::wire::{
    Cause, CloseCode, Compare, Extensions, Frame, MemberUpdate, Message, MessageKind, Refusal, SyncFlag,
};
use alloc::vec::Vec;

const TOO_MUCH: InvalidDelta = InvalidDelta("more than any node says at one time");

impl<S: State> Engine<S> {
    /// Somebody speaks on a link. If all that was heard before came by links that broke since, this node may have been set
    /// back to an old copy of itself: then what it has written meanwhile is compared, and not told.
    pub(super) fn on_spoken(&mut self, link: LinkId, peer: &NodeId, now: Instant) {
        if self.links.is_guest(peer) {
            return;
        }
        let anew = self.links.is_heard_anew(link);
        if self.state.on_heard(anew, now) {
            self.pending.compare_instead();
            self.outbox(peer).ask(PendingSummary { store: true, cause: Cause::Missed });
        }
    }

    /// Takes in a frame from an established peer.
    pub(super) fn on_frame(
        &mut self,
        from: &NodeId,
        (frame, extensions): (Frame<S::Digest, S::Delta>, Extensions),
        bytes: usize,
        now: Instant,
    ) -> Result<(), Refusal> {
        let (number, kind) = (frame.number, frame.message.kind());
        // Who is refused for its name is told first who has it.
        self.is_let_in |= kind != MessageKind::Members;
        self.stats.count_received(kind, bytes);
        if let Some(incarnation) = self.links.incarnation(from) {
            self.heard_from(from, incarnation);
        }
        let before = self.outputs.len();
        self.broadcast.on_tree(extensions.tree_s, now);
        if kind.has_sync_flag()
            && !self.first_sync.is_finished()
            && let Some(peer) = self.sync_peer(from, extensions.sync)
        {
            self.first_sync.on_contact(peer, now);
        }
        let news = self.on_message(from, frame.message, &extensions, now)?;
        if self.config.tracing {
            // Reported before what it led to: causes come first in a trace.
            let event = Event::Received { from: from.clone(), number, kind, bytes: bytes as u32, news };
            self.outputs.insert(before, super::Output::Event(event));
        }
        Ok(())
    }

    /// Acts on a message. True if it brought anything new.
    fn on_message(
        &mut self,
        from: &NodeId,
        message: MessageOf<S>,
        extensions: &Extensions,
        now: Instant,
    ) -> Result<bool, Refusal> {
        let (until, flag) = (extensions.until.as_ref(), extensions.sync);
        match message {
            // What has a time to live says how much is left of it, and nobody knows how long this has waited.
            Message::Rumor { .. } | Message::Delta { .. } if now < self.waking_until => {
                self.unheard.insert(from.clone());
            }
            Message::Summary { store, members, mode } => {
                let ours = self.state.version().hash;
                if store == Some(ours) && !self.links.is_guest(from) {
                    self.on_in_sync(from, flag);
                    self.on_taken(from, now);
                }
                match store {
                    // Nothing was asked of the state, and so nothing is said of it.
                    None => self.send_control(from, Message::Deferred, Cause::Answer),
                    Some(hash) if hash == ours => self.send_control(from, Message::InSync, Cause::Answer),
                    Some(hash) => self.on_difference(from, hash, mode, now),
                }
                if members != self.membership.list().hash()
                    && self.broadcast.throttle.owes_list(from, self.pace(), now)
                {
                    self.outbox(from).list = Some(List::Parts);
                }
            }
            // What a guest holds of others' writes he can pass on to nobody.
            Message::InSync if self.links.is_guest(from) => {}
            Message::InSync => {
                self.repairs.on_nothing(from);
                self.on_in_sync(from, flag);
            }
            Message::Deferred => self.repairs.on_nothing(from),
            Message::Digest { digest, mode } => self.on_digest(from, flag, digest, mode, now),
            Message::Delta { delta, digest } => {
                return self.on_delta(from, delta, digest.map(|Record(digest)| digest), extensions, now);
            }
            Message::Rumor { delta } => {
                let merged = self.merge(delta, from, now)?;
                let is_new = merged.news.is_some();
                self.on_news(merged.news, until, Some(from), now);
                self.on_rumored(from, is_new, now);
                self.tell_changes(merged.changes, Some(from));
                return Ok(is_new);
            }
            Message::Members { mut records, compare } => {
                if self.links.is_guest(from) {
                    // What it says of others may be a lie.
                    records.retain(|Record(told)| told.member.id == *from && told.member.address.is_none());
                }
                let is_impossible =
                    |Record(told): &Record<MemberUpdate>| told.member.ahead(now) > 2 * AHEAD_MAX;
                let is_comparable = match &compare {
                    None => true,
                    Some(Compare::Parts(hashes)) => is_division(hashes.len()),
                    Some(Compare::Members { of, parts, hashes }) => {
                        is_division(usize::from(*of)) && parts.is_sorted() && hashes.len() <= MEMBERS_MAX
                    }
                    Some(Compare::Wanted(hashes)) => hashes.len() <= MEMBERS_MAX,
                };
                if !is_comparable || records.len() > RECORDS_MAX || records.iter().any(is_impossible) {
                    return Err(refuse(TOO_MUCH));
                }
                let is_news = self.on_members(from, &records, until);
                if let Some(compare) = compare {
                    self.on_compare(from, compare);
                }
                return Ok(is_news);
            }
            Message::ProbeRequest { target } => self.on_probe_request(from, target, now),
            Message::ProbeReply { .. } if self.links.is_guest(from) => {}
            Message::ProbeReply { target, heard } => self.on_probe_reply(from, &target, heard),
            // Whoever asks may be leaving, too, and would take it for a promise to keep everything.
            Message::Survey if self.life != Life::Running => {}
            Message::Survey => {
                let report = self.report(now);
                self.send_control(from, Message::Report(report), Cause::Answer);
            }
            Message::Announce { writes } | Message::Graft { writes } if writes.len() > NEWS_MAX => {
                return Err(refuse(TOO_MUCH));
            }
            Message::Announce { writes } => self.on_announce(from, &writes, now),
            Message::Graft { writes } => self.on_graft(from, &writes, now),
            Message::Prune => self.broadcast.plumtree.on_prune(from),
            Message::Report(report) => {
                self.on_answered(from);
                if report.store == self.state.version().hash {
                    self.on_taken(from, now);
                }
                if self.membership.list().is_active(from) {
                    self.reports.insert(from.clone(), (now, report));
                }
            }
        }
        Ok(false)
    }

    /// Asks for what came in while this node woke up. At once would be too soon: the answer would be passed over as well.
    pub(super) fn ask_the_unheard(&mut self, now: Instant) {
        if now >= self.waking_until {
            for peer in core::mem::take(&mut self.unheard) {
                self.outbox(&peer).ask(PendingSummary { store: true, cause: Cause::Missed });
            }
        }
    }

    /// A peer's state is the same.
    fn on_in_sync(&mut self, from: &NodeId, flag: SyncFlag) {
        self.state.on_compared(None);
        self.on_matched(from, flag);
    }

    /// A peer's state has another hash.
    fn on_difference(&mut self, from: &NodeId, hash: StateHash, mode: Mode, now: Instant) {
        let is_leaving = self.membership.list().status(from) == Some(Status::Leaving);
        if !is_leaving && (!self.repairs.may_begin(from, now) || self.repairs.awaits_batch(from, now)) {
            self.repairs.put_off(from, Some(hash));
            return self.send_control(from, Message::Deferred, Cause::Answer);
        }
        if mode.pushes() {
            self.repairs.begin(from, now);
        }
        self.outbox(from).digest = Some(mode);
        self.flush(now);
        // An answer is due even where the limiter or a slow link holds the digest back.
        let held_back = self.pending.get(from).is_some_and(|outbox| outbox.digest.is_some());
        if held_back {
            self.send_control(from, Message::Deferred, Cause::Answer);
        }
    }

    /// May the peer repair this node's state now? One that leaves has no later.
    fn may_repair(&self, peer: &NodeId, now: Instant) -> bool {
        self.membership.list().status(peer) == Some(Status::Leaving) || self.repairs.may_begin(peer, now)
    }

    fn on_digest(&mut self, from: &NodeId, flag: SyncFlag, theirs: S::Digest, mode: Mode, now: Instant) {
        if !self.links.is_guest(from) {
            self.state.on_compared(Some(&theirs));
        }
        let (newer, older) = match self.state.compare(&theirs) {
            Comparison::Equal => (false, false),
            Comparison::Newer => (true, false),
            Comparison::Older => (false, true),
            Comparison::Conflict => (true, true),
        };
        if newer {
            self.on_taking(from, &theirs, now);
        } else {
            self.on_taken(from, now);
        }
        let push = mode.pushes() && newer;
        if !older {
            self.on_matched(from, flag);
            self.repairs.on_nothing(from);
        }
        // Who leaves needs nothing more, and who was told already what this node has is about to answer that.
        let lacks = mode.pulls() && older && self.life == Life::Running && !self.repairs.is_asked(from, now);
        let pull = lacks && self.may_repair(from, now);
        if pull {
            self.repairs.begin(from, now);
        } else if lacks {
            self.repairs.put_off(from, None);
        }
        if push || pull {
            self.outbox(from).delta = Some(PendingDelta { theirs, push, pull });
        } else {
            self.send_control(from, Message::Deferred, Cause::Answer);
        }
    }

    fn on_delta(
        &mut self,
        from: &NodeId,
        delta: Option<S::Delta>,
        theirs: Option<S::Digest>,
        extensions: &Extensions,
        now: Instant,
    ) -> Result<bool, Refusal> {
        let is_page = delta.is_some();
        let is_outdated = delta.as_ref().is_some_and(|delta| self.state.is_outdated(delta));
        let merged =
            delta.map_or(Ok(Merged::default()), |delta| self.merge_batch(delta, from, extensions, now))?;
        self.on_repaired(&merged.repaired, from, now);
        // If every page asked for the next, two questions under way would stay two, and each round would add one.
        let asks_more = merged.more.is_some() && !is_outdated;
        // Who could not tell what this node lacks says so by its own digest.
        let pulls = asks_more || !is_page;
        if is_outdated {
            self.repairs.put_off(from, None);
        } else {
            self.repairs.on_page(from, merged.more, now);
        }
        let is_new = merged.news.is_some() || !merged.repaired.is_empty();
        self.on_news(merged.news, None, Some(from), now);
        self.tell_changes(merged.changes, Some(from));
        match theirs {
            Some(theirs) => self.on_digest(
                from,
                extensions.sync,
                theirs,
                if pulls { Mode::PushPull } else { Mode::Push },
                now,
            ),
            None if asks_more => {
                self.repairs.begin(from, now);
                self.outbox(from).digest = Some(Mode::Push);
            }
            None => {}
        }
        Ok(is_new)
    }

    /// Merges a repair batch, and reports it to the first sync while that is unfinished.
    fn merge_batch(
        &mut self,
        delta: S::Delta,
        from: &NodeId,
        extensions: &Extensions,
        now: Instant,
    ) -> Result<Merged<S::Delta>, Refusal> {
        let Some(peer) = self.sync_peer(from, extensions.sync).filter(|_| !self.first_sync.is_finished())
        else {
            return self.merge(delta, from, now);
        };
        let adopt = self.first_sync.adopts(peer).then_some(&extensions.deficit[..]);
        let (merged, batch) = self.state.merge_batch(delta, adopt, now).map_err(refuse)?;
        self.first_sync.on_batch(peer, (batch, merged.more), self.state.version().writes, now);
        if adopt.is_some() && !batch.is_first && merged.more.is_none() {
            // The pass began with another peer, so this one has not supplied the earlier keys.
            self.repairs.put_off(from, None);
        }
        self.report_clock_skew(&merged, from);
        Ok(merged)
    }

    /// Merges a delta, and tells of stamps in it that nobody should believe.
    fn merge(&mut self, delta: S::Delta, from: &NodeId, now: Instant) -> Result<Merged<S::Delta>, Refusal> {
        let writer = || {
            let generation = self.membership.list().member(from).map(|member| member.generation);
            Writer { node: from.clone(), generation: generation.unwrap_or_default() }
        };
        let only = self.links.is_guest(from).then(writer);
        let merged = self.state.merge(delta, only.as_ref(), now).map_err(refuse)?;
        self.report_clock_skew(&merged, from);
        Ok(merged)
    }

    fn report_clock_skew(&mut self, merged: &Merged<S::Delta>, from: &NodeId) {
        if merged.ahead > 0 {
            self.tell(Event::ClockAhead { from: from.clone(), writes: merged.ahead });
        }
    }

    fn on_members(
        &mut self,
        from: &NodeId,
        records: &[Record<MemberUpdate>],
        until: Option<&NodeId>,
    ) -> bool {
        // What one node believed only just may lie too far ahead for another's clock, but not for long.
        let now = self.now;
        let told = records.iter().map(|Record(told)| told).filter(|told| told.member.ahead(now) <= AHEAD_MAX);
        let mut denied = false;
        let mut fresh: Vec<NodeId> = Vec::new();
        for told in told {
            if told.member.id == self.config.id {
                denied |= self.on_own_record(told.member.clone());
                self.answer_accusation(&told.member, from);
            } else {
                fresh.extend(self.on_told(told, from));
            }
        }
        // The tree among whom they are spread is known when all are taken in: each may move this node's place in it.
        self.spread_members(&fresh, until, Some(from));
        denied || !fresh.is_empty()
    }

    /// The next step of the comparison of two member lists.
    fn on_compare(&mut self, from: &NodeId, compare: Compare) {
        let members = self.membership.list();
        let (missing, list) = match compare {
            Compare::Parts(hashes) => (Vec::new(), List::differing(members, &hashes)),
            Compare::Members { of, parts, hashes } => {
                let (missing, wanted) = lists::differences(members, usize::from(of), &parts, hashes);
                (missing, (!wanted.is_empty()).then_some(List::Wanted(wanted)))
            }
            Compare::Wanted(mut hashes) => {
                sort(&mut hashes);
                let wanted = members.within(1, &[0]).filter(|(hash, _)| hashes.binary_search(hash).is_ok());
                (wanted.map(|(_, member)| member.id.clone()).collect(), None)
            }
        };
        let outbox = self.outbox(from);
        outbox.list = list.or(outbox.list.take());
        for id in missing {
            outbox.members.entry(id).or_insert(Cause::Answer);
        }
    }
}

fn refuse(invalid: InvalidDelta) -> Refusal {
    Refusal::new(CloseCode::Malformed, invalid.0)
}
