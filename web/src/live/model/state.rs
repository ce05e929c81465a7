//! The dashboard's view of a cluster through one node, as a pure reducer over that node's messages. It reads
//! no clock. Unknown data stays unknown, and stale data keeps its age.

use crate::live::model::around::{Around, IDS_FROM};
use crate::live::model::feed::Feed;
use crate::live::model::rates::RateSeries;
use crate::live::model::requests::Requests;
use rumormill_api::exact::{EntryView, Reply, ServerMessage};
use rumormill_api::{Gone, MemberView, StatusView};
use rumormill_core::ordered::Map;
use rumormill_core::{Kind, NodeId, Status};
use std::{collections::BTreeMap, rc::Rc};

/// Maximum number of messages to animate from one [`ServerMessage::Trace`]. The rest appear only in the
/// event list.
const FLASHES_MAX: usize = 400;

/// A member, and the time of its latest update from the observed node.
#[derive(Debug, Clone, PartialEq)]
pub struct SeenMember {
    /// The member as the observed node sees it.
    pub view: MemberView,
    /// Time of the member's latest update, in microseconds on the observed node's clock.
    pub told_us: u64,
}

/// A store entry, and the time at which the dashboard saw it change.
#[derive(Debug, Clone, PartialEq)]
pub struct SeenEntry {
    /// The entry as the observed node reads it.
    pub view: EntryView,
    /// Time of the entry's latest change, in milliseconds on the browser's clock. `None` for an entry from
    /// the initial snapshot.
    pub changed_ms: Option<u64>,
}

pub type Entries = BTreeMap<(String, Kind), Rc<SeenEntry>>;

/// A change counter for each part of a `View`, so that a component re-renders only when its data has changed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Revisions {
    /// Counts changes to the observed node's status and traffic rates.
    pub node: u64,
    pub members: u64,
    pub entries: u64,
    pub feed: u64,
    pub requests: u64,
    /// Counts changes to the results of queries to other members.
    pub around: u64,
}

/// Everything that the dashboard knows about the cluster.
#[derive(Debug, Clone, Default)]
pub struct View {
    /// The observed node's status, or `None` before the first snapshot.
    pub status: Option<Rc<StatusView>>,
    /// All members that the observed node knows. Unchanged data is shared with history snapshots.
    pub members: Rc<Map<NodeId, Rc<SeenMember>>>,
    /// The observed node's entries, by key and kind. Concurrent writes on two nodes can give one key
    /// two kinds.
    pub entries: Rc<Entries>,
    /// The key that was most recently written by any client.
    pub latest: Option<String>,
    /// Time of the write to `latest`, in microseconds on the observed node's clock.
    latest_us: Option<u64>,
    /// The observed node's traffic rates.
    pub rates: RateSeries,
    /// The observed node's events, and those fetched from other members.
    pub feed: Feed,
    /// The user's write requests and their outcomes.
    pub requests: Requests,
    /// The results of queries to other members.
    pub around: Around,
    pub revisions: Revisions,
    /// Whether the dashboard has read-only access. The node signals this by omitting the badge (the browser
    /// client credential) from its snapshot.
    pub is_read_only: bool,
    /// Time of the first update that reported the store's current state, in microseconds on the observed
    /// node's clock.
    pub moved_us: u64,
    /// The same moment as `moved_us`, in milliseconds on the browser's clock.
    pub moved_ms: u64,
    /// Time of the latest snapshot or update, in microseconds on the observed node's clock.
    at_us: u64,
    /// The same moment as `at_us`, in milliseconds on the browser's clock.
    told_ms: u64,
    /// Arrival time of the node's latest snapshot, update, trace or response, in milliseconds on the
    /// browser's clock.
    heard_ms: u64,
    /// Whether the dashboard is connected and receiving updates.
    is_current: bool,
}

/// The effects of one server message that the caller of `View::apply` must handle.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Applied {
    /// The gossip messages to animate, oldest first.
    pub flashes: Vec<Flash>,
    /// The reason for the node's shutdown, if it announced one.
    pub goodbye: Option<String>,
}

/// A gossip message between the observed node and a member, to be animated.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Flash {
    pub from: NodeId,
    pub to: NodeId,
    /// Whether the message carries replicated state, as opposed to a request or handshake.
    pub is_payload: bool,
    /// Age of the message relative to the newest record of its batch, in microseconds.
    pub before_us: u64,
}

impl View {
    /// Returns the register or multi-value register that writing a value to `key` would replace.
    pub fn register(&self, key: &str) -> Option<&EntryView> {
        let entry = |kind| Some(&self.entries.get(&(key.to_owned(), kind))?.view);
        entry(Kind::Register).or_else(|| entry(Kind::MultiValue))
    }

    /// Applies a message from the observed node. `now_ms` is the time on the browser's clock.
    pub fn apply(&mut self, notice: ServerMessage, now_ms: u64) -> Applied {
        let mut news = Applied::default();
        match notice {
            ServerMessage::Snapshot { at_us, status, members, entries, badge } => {
                self.begin(&status, now_ms);
                self.is_read_only = badge.is_none();
                // The tracked key may have changed at an unknown time while the dashboard was disconnected.
                self.around.moved(None, now_ms);
                self.members = Rc::default();
                self.entries = Rc::default();
                self.revisions.members += 1;
                self.revisions.entries += 1;
                self.on_update(at_us, status, members, entries, None, now_ms);
            }
            ServerMessage::Update { at_us, status, members, entries, gone } => {
                self.on_update(at_us, status, members, entries, Some(now_ms), now_ms);
                for Gone { key, kind } in gone {
                    self.around.moved(Some(&key), now_ms);
                    (self.latest, self.latest_us) = (Some(key.clone()), Some(at_us));
                    if Rc::make_mut(&mut self.entries).remove(&(key, kind)).is_some() {
                        self.revisions.entries += 1;
                    }
                }
            }
            ServerMessage::Trace { records, dropped } => {
                self.heard_ms = now_ms;
                news.flashes = crate::live::model::flash::flashes(&records, FLASHES_MAX);
                self.feed.pace.count(records.len() as u64 + dropped, now_ms);
                self.feed.add(records, dropped);
                self.revisions.feed += 1;
            }
            ServerMessage::Answer { id, reply } if id >= IDS_FROM => {
                self.heard_ms = now_ms;
                self.revisions.around += 1;
                let account = self.around.answer(id, reply, now_ms);
                self.around.at_risk.compare(&self.entries, now_ms);
                self.drop_forgotten();
                if !account.records.is_empty() {
                    self.feed.add_account(account);
                    self.revisions.feed += 1;
                }
            }
            ServerMessage::Answer { id, reply } => {
                self.heard_ms = now_ms;
                if let Reply::Done(entry) = &reply {
                    self.enter(entry.clone(), Some(now_ms));
                    self.revisions.entries += 1;
                }
                if self.around.written(id, &reply, &self.members) {
                    self.revisions.around += 1;
                }
                self.requests.answer(id, reply, now_ms);
                self.revisions.requests += 1;
            }
            ServerMessage::Goodbye { reason, .. } => news.goodbye = Some(reason),
            // A token is used for connecting, and contains no cluster state.
            ServerMessage::Token { .. } => {}
        }
        news
    }

    /// Marks the view as stale after the connection was lost. All data is kept.
    pub fn interrupt(&mut self) {
        if !self.is_current {
            return;
        }
        self.is_current = false;
        self.rates.interrupt();
        self.feed.interrupt();
        self.requests.interrupt();
        self.around.interrupt();
        self.revisions.around += 1;
        self.revisions.feed += 1;
        self.revisions.requests += 1;
        self.revisions.node += 1;
    }

    /// Returns the observed node's name, or `None` before the first snapshot.
    pub fn node(&self) -> Option<&NodeId> {
        self.status.as_ref().map(|status| &status.node)
    }

    /// Returns the other members that are alive and have an address, and so can be expected to respond
    /// to queries.
    pub fn alive_peers(&self) -> impl Iterator<Item = &MemberView> {
        let members = self.members.values().map(|member| &member.view);
        members.filter(|it| !it.is_self && it.status == Status::Alive && it.address.is_some())
    }

    /// Returns `true` if the dashboard is connected and the view is up to date.
    pub fn is_current(&self) -> bool {
        self.is_current
    }

    /// Returns the time since the node's latest message, in milliseconds, or `None` before the
    /// first snapshot.
    pub fn age_ms(&self, now_ms: u64) -> Option<u64> {
        self.status.as_ref().map(|_| now_ms.saturating_sub(self.heard_ms))
    }

    /// Returns the time of the latest snapshot or update, in microseconds on the observed node's clock and in
    /// milliseconds on the browser's clock.
    pub fn told_at(&self) -> (u64, u64) {
        (self.at_us, self.told_ms)
    }

    /// Returns a snapshot for the history. It is cheap, because it shares its collections with this view and
    /// omits the feed, rates and requests.
    pub fn kept(&self) -> Self {
        Self {
            status: self.status.clone(),
            members: Rc::clone(&self.members),
            entries: Rc::clone(&self.entries),
            latest: self.latest.clone(),
            around: self.around.kept(),
            moved_us: self.moved_us,
            at_us: self.at_us,
            told_ms: self.told_ms,
            heard_ms: self.heard_ms,
            is_current: self.is_current,
            ..Self::default()
        }
    }

    /// Estimates the time on the observed node's clock at `now_ms` on the browser's clock.
    pub fn node_clock_us(&self, now_ms: u64) -> u64 {
        self.at_us.saturating_add(now_ms.saturating_sub(self.told_ms).saturating_mul(1_000))
    }

    /// Prepares for a snapshot. If it comes from another cluster, node or node generation, resets the state
    /// that no longer applies.
    fn begin(&mut self, status: &StatusView, now_ms: u64) {
        let before = self.status.as_deref();
        let is_same_cluster = before.is_some_and(|before| before.cluster == status.cluster);
        let is_same_node = is_same_cluster && before.is_some_and(|before| before.node == status.node);
        let is_same_life = before.is_some_and(|before| before.generation == status.generation);
        if let Some(before) = before.filter(|_| !is_same_node || !is_same_life) {
            self.around.at_risk.leave(&(before.node.clone(), before.generation), &self.entries, self.at_us);
        }
        if !is_same_cluster {
            (self.latest, self.latest_us) = (None, None);
        }
        if !is_same_node {
            let before = std::mem::take(&mut self.around);
            if is_same_cluster {
                self.around = before.handed_over();
            }
            self.revisions.around += 1;
            self.rates = RateSeries::default();
            if self.status.is_some() {
                self.feed.through(status.node.clone());
                self.revisions.feed += 1;
            }
        } else if !is_same_life {
            self.rates.interrupt();
        }
        if !is_same_node || !is_same_life {
            // The new node or generation may be missing writes that the previous one acknowledged.
            self.around.end_measure(now_ms);
            self.requests.forget_done();
            self.requests.interrupt();
            self.revisions.requests += 1;
        }
        self.is_current = true;
    }

    fn on_update(
        &mut self,
        at_us: u64,
        status: Box<StatusView>,
        members: Vec<MemberView>,
        entries: Vec<EntryView>,
        changed_ms: Option<u64>,
        now_ms: u64,
    ) {
        (self.at_us, self.told_ms, self.heard_ms) = (at_us, now_ms, now_ms);
        self.rates.count(&status.totals, at_us);
        // The members' sync states are relative to the observed node's store, so a store change also counts
        // as a change to the members.
        let is_store_moved = self.status.as_ref().is_none_or(|before| before.store != status.store);
        if is_store_moved {
            (self.moved_us, self.moved_ms) = (at_us, now_ms);
        }
        self.status = Some(Rc::from(status));
        self.revisions.node += 1;
        if !members.is_empty() || is_store_moved {
            self.revisions.members += 1;
        }
        if !entries.is_empty() {
            self.revisions.entries += 1;
        }
        for view in members {
            let id = view.id.clone();
            Rc::make_mut(&mut self.members).insert(id, Rc::new(SeenMember { view, told_us: at_us }));
        }
        for view in entries {
            // A large store's snapshot continues in later updates. New entries that arrive without a store
            // change are therefore not new writes.
            let is_news = is_store_moved || self.entries.contains_key(&(view.key.clone(), view.kind));
            self.enter(view, changed_ms.filter(|_| is_news));
        }
    }

    /// Returns the number of members that the observed node knows, according to its status.
    pub fn known(&self) -> usize {
        self.status.as_ref().map_or(0, |status| status.members.values().sum::<u32>() as usize)
    }

    /// Removes the members that the observed node has purged. Updates do not report purges, so this compares
    /// with the node's queried member list.
    fn drop_forgotten(&mut self) {
        let own = self.node().and_then(|own| self.around.beliefs.get(own));
        let listed = own.map(|own| Rc::clone(&own.of)).filter(|listed| listed.len() == self.known());
        if let Some(listed) = listed.filter(|listed| listed.len() < self.members.len()) {
            Rc::make_mut(&mut self.members).retain(|id, _| listed.contains_key(id));
            self.revisions.members += 1;
        }
    }

    fn enter(&mut self, view: EntryView, changed_ms: Option<u64>) {
        let at = (view.key.clone(), view.kind);
        if changed_ms.is_some() || view.stamp_us > self.latest_us {
            (self.latest, self.latest_us) = (Some(view.key.clone()), view.stamp_us.or(Some(self.at_us)));
        }
        Rc::make_mut(&mut self.entries).insert(at, Rc::new(SeenEntry { view, changed_ms }));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::live::fixtures::{entry, id, member, own, snapshot, status, update};
    use crate::live::model::flash::flashes_before;
    use crate::live::model::requests::Fate;
    use rumormill_api::Totals;
    use rumormill_api::exact::Command;
    use rumormill_core::{Cause, Event, Generation, Instant, MessageKind, Status, TraceEvent, TraceRecord};

    fn live() -> View {
        let mut view = View::default();
        view.apply(snapshot(5_000_000, status("a", 1), vec![own("a"), member("b", Status::Alive)]), 1_000);
        view
    }

    fn sending(messages: u64) -> StatusView {
        let totals = Totals { sent_messages: messages, ..Totals::default() };
        StatusView { totals, ..status("a", 1) }
    }

    #[test]
    fn update_changes_only_the_listed_members_and_entries() {
        let mut view = live();
        let before = view.revisions;
        view.apply(update(5_500_000, status("a", 1), vec![member("b", Status::Down)]), 1_500);
        assert_eq!(view.members[&id("b")].view.status, Status::Down);
        assert_eq!(view.members[&id("b")].told_us, 5_500_000);
        assert_eq!(view.members[&id("a")].told_us, 5_000_000);
        assert_eq!(view.revisions.entries, before.entries);
        assert!(view.revisions.members > before.members && view.revisions.node > before.node);

        let entries = vec![entry("k", 2), entry("new", 3)];
        let status = Box::new(status("a", 2));
        view.apply(
            ServerMessage::Update { at_us: 6_000_000, status, members: vec![], entries, gone: vec![] },
            2_000,
        );
        let read = &view.entries[&("k".to_owned(), Kind::Register)];
        assert_eq!((read.view.value.0.get(), read.changed_ms), ("2", Some(2_000)));
        assert_eq!(view.entries.len(), 2);
    }

    #[test]
    fn removed_entry_disappears_from_the_view() {
        let mut view = live();
        let before = view.revisions.entries;
        let gone = vec![Gone { key: "k".to_owned(), kind: Kind::Register }];
        let status = Box::new(status("a", 2));
        view.apply(
            ServerMessage::Update { at_us: 6_000_000, status, members: vec![], entries: vec![], gone },
            2_000,
        );
        assert!(view.entries.is_empty());
        assert!(view.revisions.entries > before);
    }

    #[test]
    fn write_response_updates_the_entry_immediately() {
        let mut view = live();
        let id = view
            .requests
            .ask(Command::Set { key: "k".to_owned(), value: serde_json::json!(9).into() }, 1_100)
            .id;
        view.apply(ServerMessage::Answer { id, reply: Reply::Done(entry("k", 9)) }, 1_110);
        assert_eq!(view.entries[&("k".to_owned(), Kind::Register)].view.value.0.get(), "9");
    }

    #[test]
    fn empty_update_changes_only_the_node_revision() {
        let mut view = live();
        let before = view.revisions;
        view.apply(update(6_000_000, status("a", 1), vec![]), 2_000);
        let expected = Revisions { node: before.node + 1, ..before };
        assert_eq!(view.revisions, expected);
    }

    #[test]
    fn disconnect_keeps_the_data_and_marks_it_stale() {
        let mut view = live();
        let request = view.requests.ask(Command::Increment { key: "c".to_owned(), by: 1 }, 1_100);
        assert_eq!(view.age_ms(1_250), Some(250));
        view.interrupt();
        view.interrupt();
        assert!(!view.is_current());
        assert_eq!((view.members.len(), view.entries.len()), (2, 1));
        assert_eq!(view.age_ms(61_000), Some(60_000));
        view.apply(ServerMessage::Answer { id: request.id, reply: Reply::Refused(String::new()) }, 2_000);
        assert!(view.requests.iter().map(|asked| &asked.fate).eq([&Fate::Unknown]));
    }

    #[test]
    fn disconnect_leaves_a_gap_in_the_rates() {
        let mut view = live();
        view.apply(update(6_000_000, sending(10), vec![]), 2_000);
        view.interrupt();
        view.apply(snapshot(9_000_000, sending(400), vec![own("a")]), 5_000);
        view.apply(update(10_000_000, sending(410), vec![]), 6_000);
        let shown: Vec<_> = view.rates.seconds().map(|r| r.map(|r| r.sent_messages.round() as u64)).collect();
        assert_eq!(shown, [Some(10), None, None, None, Some(10), None]);
    }

    #[test]
    fn switching_nodes_resets_the_view_and_marks_the_feed() {
        let mut view = live();
        view.apply(update(6_000_000, sending(10), vec![]), 2_000);
        view.apply(snapshot(99_000_000, status("b", 4), vec![own("b")]), 3_000);
        assert_eq!(view.node(), Some(&id("b")));
        assert_eq!(view.members.len(), 1, "the member list is the new node's");
        assert_eq!(view.rates.seconds().flatten().count(), 0);
        assert_eq!(view.feed.count(), 1);
    }

    #[test]
    fn node_restart_leaves_a_rate_gap_and_abandons_pending_requests() {
        let mut view = live();
        view.requests.ask(Command::Increment { key: "c".to_owned(), by: 1 }, 1_100);
        let reborn = StatusView { generation: Generation(8), ..sending(1_000) };
        view.apply(snapshot(6_000_000, reborn, vec![own("a")]), 2_000);
        assert!(view.requests.iter().map(|asked| &asked.fate).eq([&Fate::Unknown]));
        assert_eq!(view.rates.seconds().flatten().count(), 0);
    }

    #[test]
    fn trace_messages_are_returned_for_animation() {
        let mut view = live();
        let record = |at, event| TraceRecord {
            at: Instant::from_micros(at),
            node: Some(id("a")),
            event: TraceEvent::Node(event),
        };
        let sent = Event::Sent {
            to: Some(id("b")),
            number: 1,
            kind: MessageKind::Delta,
            bytes: 9,
            writes: 1,
            cause: Cause::Tree,
        };
        let received =
            Event::Received { from: id("c"), number: 2, kind: MessageKind::Summary, bytes: 9, news: false };
        let records = vec![record(100, sent), record(300, Event::Round { number: 1 }), record(400, received)];
        let news = view.apply(ServerMessage::Trace { records, dropped: 0 }, 2_000);
        let flash =
            |from, to, is_payload, before_us| Flash { from: id(from), to: id(to), is_payload, before_us };
        assert_eq!(news.flashes, [flash("a", "b", true, 300), flash("c", "a", false, 0)]);
        assert_eq!(view.feed.count(), 3);
        assert_eq!(flashes_before(&view, 399, 300), [flash("a", "b", true, 299)]);
        assert_eq!(flashes_before(&view, 500, 300), [flash("c", "a", false, 100)]);
        assert_eq!(flashes_before(&view, 50, 300), []);
    }

    #[test]
    fn only_snapshots_and_updates_set_the_node_clock() {
        let mut view = live();
        assert_eq!(view.node_clock_us(1_700), 5_700_000);
        view.apply(ServerMessage::Trace { records: vec![], dropped: 0 }, 1_700);
        assert_eq!(view.node_clock_us(1_900), 5_900_000);
        assert_eq!(view.age_ms(1_900), Some(200));
        view.apply(update(5_950_000, status("a", 1), vec![]), 1_900);
        assert_eq!((view.node_clock_us(1_900), view.told_at()), (5_950_000, (5_950_000, 1_900)));
    }

    #[test]
    fn shutdown_reason_is_returned_to_the_caller() {
        let mut view = live();
        let news = view.apply(ServerMessage::Goodbye { node: id("a"), reason: "stopping".to_owned() }, 2_000);
        assert_eq!(news.goodbye.as_deref(), Some("stopping"));
    }
}
