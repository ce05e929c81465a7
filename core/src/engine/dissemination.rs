//! Sends news to those whom the strategy names: writes at once to some and by
//! name to others, member records the same way, and links opened to the
//! neighbours. Who they are, and when something is due, is decided in
//! [`broadcast`](crate::broadcast).

use super::{Engine, Life};
use crate::broadcast;
use crate::broadcast::plumtree::Plumtree;
use crate::broadcast::ranges::{self, Ring, Role};
use crate::broadcast::throttle::Pace;
use crate::broadcast::tree::Tree;
use crate::config::{Mode, Strategy};
use crate::id::NodeId;
use crate::membership::{Member, Status};
use crate::ordered::Set;
use crate::sort::sort;
use crate::state::{Part, State, WriteId};
use crate::sync::PendingSummary;
use crate::time::Instant;
use crate::transport::links::Target;
use crate::wire::{self, Cause, Message};
use alloc::vec::Vec;

/// Most member records of one message that are passed on as they are, or so large a
/// share of the list, if that is more. Guesses: more than usually change at one time.
const FORWARDED_RECORDS_MAX: usize = 32;
const FORWARDED_SHARE: usize = 8;

/// How many members a node tells what others are telling as well. A guess: one may be gone.
const FEW: u32 = 2;

/// To how many members a node announces each write while rumors get lost. Where a tenth of all messages is lost, one in
/// four announcements brings nothing, and four of them fail once in 200 times.
const ANNOUNCED_TO: u32 = 4;

/// How many links a node makes while a cluster forms. A guess.
const FORMING: u32 = 4;

/// How many members are told something although there is no link yet. A guess: one may be gone as well.
const NEAREST: usize = 2;

impl<S: State> Engine<S> {
    /// Members with whom this node keeps a link open, because it sends along it.
    pub(super) fn neighbours(&self) -> Vec<NodeId> {
        match self.config.tuning.strategy {
            Strategy::Random => Vec::new(),
            Strategy::Hybrid if self.tells_ranges() => {
                let linked: Vec<NodeId> = self.links.peers().into_iter().collect();
                let mut targets = self.attached(None);
                targets.extend(ranges::kept(&self.config.id, self.ring(), &linked, &self.distances()));
                targets.extend(self.abroad());
                targets
            }
            Strategy::Tree | Strategy::Hybrid => self.children(None),
            Strategy::Plumtree => self.broadcast.plumtree.neighbours(),
        }
    }

    /// Do members tell each other up to whom? Else along the tree.
    pub(super) fn tells_ranges(&self) -> bool {
        self.config.tuning.strategy == Strategy::Hybrid && self.broadcast.tree_s(self.now) == 0
    }

    /// As long as there is a link with a node that knows only the tree, all follow that.
    pub(super) fn look_for_old_peers(&mut self, now: Instant) {
        let members = self.membership.list();
        let is_old = |id: &NodeId| {
            members.member(id).is_some_and(Member::is_in_tree) && !self.links.can(id, wire::RANGES)
        };
        if self.links.peers().iter().any(is_old) {
            self.broadcast.on_old_peer(now);
        }
    }

    /// Those among whom this node tells others: all, or those in its zone.
    fn ring(&self) -> &dyn Ring {
        self.broadcast.zones.ring(&self.config.id, self.membership.list())
    }

    /// Whom this node tells what is new for another zone, one for each.
    fn abroad(&self) -> Vec<NodeId> {
        let is_linked = |id: &NodeId| self.links.preferred(id).is_some();
        self.broadcast.zones.abroad(&self.config.id, self.membership.list(), is_linked)
    }

    /// How far behind this node those are to whom it keeps links. Half of them are for those who keep one to it.
    fn distances(&self) -> Vec<u32> {
        let most = if self.broadcast.throttle.is_forming(self.pace()) { FORMING } else { u32::MAX };
        ranges::distances(self.ring().count(), most.min(self.config.tuning.links_max / 2))
    }

    /// Who is told of something that concerns all others, or those up to a member, but not whoever brought it; and up
    /// to which member each of them tells others. Those whom it is `about` tell nobody: they know better.
    pub(super) fn audience(
        &self,
        until: Option<&NodeId>,
        from: Option<&NodeId>,
        about: &[NodeId],
        most: u32,
    ) -> Vec<(NodeId, Option<NodeId>)> {
        let follows_tree = !self.tells_ranges() && until.is_none();
        if follows_tree || self.is_client() {
            return self.children(from).into_iter().map(|id| (id, None)).collect();
        }
        let own = &self.config.id;
        let attached = self.attached(from).into_iter().map(|id| (id, None));
        let mut told = match self.speaker() {
            Some(speaker) if from.is_none() => alloc::vec![(speaker.clone(), speaker)],
            _ => self.divide((own, until.unwrap_or(own)), from, about, most),
        };
        if until.is_none() {
            told.extend(self.abroad().into_iter().map(|id| (id.clone(), id)));
        }
        attached.chain(told.into_iter().map(|(id, until)| (id, Some(until)))).collect()
    }

    /// Who tells all others what this node has to say, as long as it has no links with those next to it.
    fn speaker(&self) -> Option<NodeId> {
        let ring = self.ring();
        let at = ring.position(&self.config.id)?;
        let mut next = (1..=NEAREST as u32).filter_map(|distance| ring.at((at + distance) % ring.count()));
        let is_new = !next.any(|id| self.links.preferred(id).is_some());
        let can_speak = |id: &NodeId| self.links.can(id, wire::RANGES) && ring.position(id).is_some();
        self.linked_partners().into_iter().filter(|_| is_new).find(can_speak)
    }

    /// Who of those behind a member and up to another is told, and up to which member each of them tells others.
    fn divide(
        &self,
        (after, until): (&NodeId, &NodeId),
        from: Option<&NodeId>,
        about: &[NodeId],
        most: u32,
    ) -> Vec<(NodeId, NodeId)> {
        let members = self.membership.list();
        let role = |id: &NodeId| match members.status(id) {
            _ if Some(id) == from || *id == self.config.id => Role::Informed,
            Some(Status::Suspect) | None => Role::Receives,
            _ if about.contains(id) || !self.links.can(id, wire::RANGES) => Role::Receives,
            _ => Role::Forwards,
        };
        let ring = self.broadcast.zones.ring(after, members);
        // Most who are told have nobody to tell.
        if ring.distance(after, until) == Some(1) {
            return Vec::new();
        }
        let mut linked: Vec<NodeId> = self.links.peers().into_iter().collect();
        if *after == self.config.id {
            linked.retain(|id| role(id) == Role::Forwards);
            let distances = ranges::distances(ring.count(), self.config.tuning.links_max / 2);
            linked = ranges::used(after, ring, &linked, &distances);
        }
        ranges::divide(after, until, ring, &linked, role, most)
    }

    /// Does news wait for tokens? Then a repair overtakes rumors that are only late, and to tell others of it would take the
    /// tokens for which those wait.
    pub(super) fn is_congested(&self) -> bool {
        self.tells_ranges() && self.pending.deadline().is_some()
    }

    /// Is there a link of the strategy's between this node and that one,
    /// whichever of the two sends along it, or does one of them take part
    /// through the other? Whoever asks for many links has worked out this
    /// node's [`neighbours`](Self::neighbours) once.
    pub(super) fn is_neighbour(&self, id: &NodeId, neighbours: &[NodeId]) -> bool {
        let members = self.membership.list();
        if self.is_client() || members.member(id).is_some_and(Member::is_client) {
            return members.is_active(id);
        }
        match self.config.tuning.strategy {
            Strategy::Random => false,
            Strategy::Hybrid if self.tells_ranges() => {
                let zones = &self.broadcast.zones;
                ranges::is_kept(id, &self.config.id, self.ring(), &self.distances())
                    || zones.abroad(id, members, |_| false).contains(&self.config.id)
                    || neighbours.contains(id)
            }
            Strategy::Tree | Strategy::Hybrid => {
                broadcast::are_neighbours(&self.config.id, id, members, Tree::from(self.config.tuning))
            }
            Strategy::Plumtree => self.broadcast.plumtree.is_neighbour(id),
        }
    }

    /// Whom this node tells what has to get there, whether or not there is a link yet.
    pub(super) fn nearest(&self) -> Vec<NodeId> {
        if !self.tells_ranges() {
            return self.children(None);
        }
        let mut nearest = self.neighbours();
        nearest.truncate(NEAREST);
        nearest
    }

    /// This node's children in the tree and those attached to it, but not
    /// whoever brought the news.
    pub(super) fn children(&self, from: Option<&NodeId>) -> Vec<NodeId> {
        let mut targets = self.attached(from);
        let tree = Tree::from(self.config.tuning);
        let children = broadcast::children(&self.config.id, self.membership.list(), tree).into_iter();
        targets.extend(children.filter(|id| Some(id) != from));
        targets
    }

    /// Those with whom news is shared whatever the strategy's links are, but
    /// not whoever brought it: the members that take part through this node,
    /// or its relay.
    pub(super) fn attached(&self, from: Option<&NodeId>) -> Vec<NodeId> {
        let members = self.membership.list();
        let is_in_tree = members.tree_position(&self.config.id).is_some();
        // Asked for each record that is passed on.
        if is_in_tree && !members.has_clients() {
            return Vec::new();
        }
        let is_client = |id: &NodeId| self.membership.list().member(id).is_some_and(Member::is_client);
        let mut ids = self.linked_partners();
        ids.retain(|id| Some(id) != from && (!is_in_tree || is_client(id)));
        ids
    }

    /// Spreads what is new here: up to a member, or to all.
    pub(super) fn on_news(
        &mut self,
        news: Option<Part<S::Delta>>,
        until: Option<&NodeId>,
        from: Option<&NodeId>,
        now: Instant,
    ) {
        let Some(news) = news else { return };
        self.broadcast.zones.follow(self.membership.list());
        self.broadcast.recent.on_rumor(&news.writes);
        if self.tells_ranges() && self.broadcast.recent.is_lossy(now) {
            // Too many to name are left to the rounds: a node so busy differs from every peer that it would ask.
            self.broadcast.recent.announce(&news.writes, now);
        }
        let targets = match self.config.tuning.strategy {
            Strategy::Random => return,
            Strategy::Tree | Strategy::Hybrid => self.audience(until, from, &[], u32::MAX),
            Strategy::Plumtree => {
                self.broadcast.plumtree.on_news(&news, from, now);
                let mut targets = self.attached(from);
                targets.extend(self.broadcast.plumtree.eager_neighbours(from));
                targets.into_iter().map(|id| (id, None)).collect()
            }
        };
        self.send_news(&news, targets, now);
    }

    fn send_news(&mut self, news: &Part<S::Delta>, targets: Vec<(NodeId, Option<NodeId>)>, now: Instant) {
        let mut handed_on = Vec::new();
        for (target, until) in targets {
            self.outbox(&target).push(news, until.as_ref().map(|until| (&target, until)), now);
            handed_on.extend(until.map(|until| (target, until)));
        }
        self.broadcast.hand_on(news, handed_on, now);
    }

    /// A member cannot be reached: whoever comes after it tells those whom it was to tell.
    pub(super) fn take_over(&mut self, from: &NodeId, now: Instant) {
        for (news, until) in self.broadcast.take_back(from, now) {
            let told = self.divide((from, &until), None, &[], u32::MAX);
            self.send_news(&news, told.into_iter().map(|(id, until)| (id, Some(until))).collect(), now);
        }
    }

    /// A rumor came that was news, or that was not.
    pub(super) fn on_rumored(&mut self, from: &NodeId, is_new: bool, now: Instant) {
        let broadcast = &mut self.broadcast;
        if broadcast.plumtree.is_on() {
            broadcast.plumtree.on_rumor(from, is_new, &broadcast.recent, now);
            if !is_new {
                self.send_control(from, Message::Prune, Cause::Duplicate);
            }
        }
    }

    /// A repair has brought writes.
    pub(super) fn on_repaired(&mut self, writes: &[WriteId], from: &NodeId, now: Instant) {
        if writes.is_empty() || self.config.tuning.strategy == Strategy::Random {
            return;
        }
        if !self.broadcast.recent.on_repaired(writes, now) && !self.is_congested() {
            self.offer(Some(from));
        }
        // Who has just started was sent no rumors.
        if self.tells_ranges() && self.is_up_to_date() {
            self.broadcast.recent.expect_rumor(writes[0], now);
        }
    }

    /// Tells the peers if a rumor was lost.
    pub(super) fn report_loss(&mut self, now: Instant) {
        if self.broadcast.recent.take_loss(self.config.tuning.interval_us, now) && !self.is_congested() {
            for peer in self.linked_partners() {
                self.outbox(&peer).loss = true;
            }
        }
    }

    /// A member has writes, in case they do not come from elsewhere.
    pub(super) fn on_announce(&mut self, from: &NodeId, writes: &[WriteId], now: Instant) {
        let Self { broadcast, config, .. } = self;
        if writes.is_empty() {
            return broadcast.recent.on_loss(now);
        }
        let differs_from = if broadcast.recent.contains(writes) {
            broadcast.plumtree.on_told(from, writes);
            None
        } else if config.tuning.strategy == Strategy::Plumtree {
            broadcast.plumtree.on_announce(from, writes, config.tuning.interval_us, now)
        } else {
            Some(from.clone())
        };
        match differs_from {
            // Few writes are named at a time, so to get them twice costs less than to wait for an answer that may be lost.
            Some(peer) if self.tells_ranges() && self.is_up_to_date() => {
                self.outbox(&peer).digest.get_or_insert(Mode::Push);
            }
            Some(peer) => self.outbox(&peer).ask(PendingSummary { store: true, cause: Cause::Missed }),
            None => {}
        }
    }

    /// A member asks for writes that it was told of.
    pub(super) fn on_graft(&mut self, from: &NodeId, writes: &[WriteId], now: Instant) {
        let (asked, is_all) = self.broadcast.plumtree.on_graft(from, writes, now);
        let outbox = self.outbox(from);
        for news in &asked {
            outbox.push(news, None, now);
        }
        if !is_all {
            outbox.ask(PendingSummary { store: true, cause: Cause::Missed });
        }
    }

    /// Announces what is to be announced by now, and asks for what did not come.
    pub(super) fn spread_due(&mut self, now: Instant) {
        let writes = self.broadcast.recent.due(now);
        if !writes.is_empty() && !self.is_congested() {
            let targets = if !self.tells_ranges() {
                [self.neighbours(), self.attached(None)].concat()
            } else if self.broadcast.recent.is_lossy(now) {
                let distances = ranges::distances(self.ring().count(), ANNOUNCED_TO);
                let few = ranges::used(&self.config.id, self.ring(), &self.linked_partners(), &distances);
                [few, self.attached(None)].concat()
            } else {
                // A range that was left out may lie on either side of this node.
                self.linked_partners()
            };
            for target in targets.into_iter().collect::<Set<NodeId>>() {
                self.outbox(&target).announce.extend(&writes);
            }
        }
        for (id, writes) in self.broadcast.plumtree.due_announcements(now) {
            self.outbox(&id).announce.extend(writes);
        }
        let (broadcast, patience_max) = (&mut self.broadcast, self.config.tuning.interval_us);
        if let Some((by, missing)) = broadcast.plumtree.due_graft(&broadcast.recent, patience_max, now) {
            self.outbox(&by).graft.extend(missing);
        }
    }

    /// Another strategy is in force. What the one before had not spread yet
    /// would be lost on a tree without repair.
    pub(super) fn on_strategy(&mut self) {
        self.start_spreading();
        self.offer(None);
    }

    /// Makes what the strategy needs, and drops what others needed.
    pub(super) fn start_spreading(&mut self) {
        self.broadcast.plumtree = match self.config.tuning.strategy {
            Strategy::Plumtree if !self.is_client() => Plumtree::new(&self.config.id, self.membership.list()),
            _ => Plumtree::default(),
        };
    }

    /// Asks those whom the strategy names to compare states.
    pub(super) fn offer(&mut self, from: Option<&NodeId>) {
        for target in self.neighbours() {
            if Some(&target) != from {
                self.outbox(&target).ask(PendingSummary { store: true, cause: Cause::Tree });
            }
        }
    }

    /// Spreads changed member records: as news where each member is told once, else
    /// down the tree. Many at once are a list that this node was behind with, which the
    /// others usually have: those with a link are asked to compare.
    pub(super) fn spread_members(&mut self, ids: &[NodeId], until: Option<&NodeId>, from: Option<&NodeId>) {
        if ids.is_empty() || !self.config.tuning.strategy.is_eager() {
            return;
        }
        self.broadcast.zones.follow(self.membership.list());
        let many = ids.len() > FORWARDED_RECORDS_MAX.max(self.membership.list().len() / FORWARDED_SHARE);
        let targets = if until.is_some() || self.tells_ranges() {
            // What this node has seen of another one is seen by others as well, and who greets it greets them.
            // But while a cluster forms, those who join have no links yet along which they could pass it on.
            let is_greeting = until.is_none()
                && matches!(ids, [id] if Some(id) == from)
                && !self.broadcast.throttle.is_forming(self.pace());
            let is_seen = is_greeting || (from.is_none() && !ids.contains(&self.config.id));
            self.audience(until, from, ids, if many || is_seen { FEW } else { u32::MAX })
        } else {
            let mut targets = self.attached(from);
            targets.extend(self.neighbours().into_iter().filter(|id| Some(id) != from));
            // Those who were children before the tree changed have a link, where those who are now may have none yet.
            let before = self.broadcast.throttle.children().iter();
            targets
                .extend(before.filter(|id| Some(*id) != from && self.links.preferred(id).is_some()).cloned());
            sort(&mut targets);
            targets.dedup();
            targets.into_iter().map(|id| (id, None)).collect()
        };
        for (target, until) in targets {
            if !many {
                self.outbox(&target).tell(ids, until.as_ref().map(|until| (&target, until)));
            } else if self.links.preferred(&target).is_some() {
                self.outbox(&target).ask(PendingSummary { store: false, cause: Cause::Tree });
            }
        }
    }

    /// What the topology throttle goes by.
    pub(super) fn pace(&self) -> Pace {
        Pace { interval: self.config.tuning.interval_us, members: self.membership.list().len() }
    }

    /// Sees to it that there is a link to each neighbour. While members come and go, those who want one as well make it if it is
    /// their turn.
    pub(super) fn dial_neighbours(&mut self, now: Instant) {
        if self.life != Life::Running {
            return;
        }
        self.broadcast.zones.follow(self.membership.list());
        let (ring, distances) = (self.ring(), self.distances());
        let waits = self.tells_ranges() && !self.broadcast.throttle.is_quiet(self.pace(), now);
        let mut wanted = self.neighbours();
        wanted.retain(|id| !waits || ranges::dials(&self.config.id, id, ring, &distances));
        for id in wanted {
            if !self.links.is_linked(&id) {
                self.dial(Target::Peer(id), now);
            }
        }
    }

    /// Dials the neighbours as they are now, and remembers who they are.
    pub(super) fn meet_neighbours(&mut self, now: Instant) {
        let children = self.children(None);
        self.broadcast.throttle.on_dial(children, now);
        self.dial_neighbours(now);
    }

    /// The link to a neighbour broke, or could not be made: whoever takes its
    /// place is asked what was missed meanwhile.
    pub(super) fn pass_over(&mut self, id: &NodeId, now: Instant) {
        if self.links.preferred(id).is_some() {
            return;
        }
        let members = self.membership.list();
        let Some(added) = self.broadcast.plumtree.pass_over(&self.config.id, members, id) else { return };
        for id in added {
            self.outbox(&id).ask(PendingSummary { store: true, cause: Cause::Reconnect });
        }
        self.dial_neighbours(now);
    }
}
