//! The dashboard's view of a cluster through one node, as a pure reducer over that node's messages. It reads
//! no clock. Unknown data stays unknown, and stale data keeps its age.

use crate::live::model::labels::short;
use crate::live::model::sources::events::EventLog;
use crate::live::model::sources::flash::{Flash, flashes};
use crate::live::model::sources::gossip::Surroundings;
use crate::live::model::sources::queries::{Cluster, Demand, IDS_FROM, Outgoing, Queries};
use crate::live::model::sources::rates::RateSeries;
use crate::live::model::sources::requests::Requests;
use rumormill_api::demo::{DemoKind, TAG};
use rumormill_api::exact::{EntryView, Reply, ServerMessage};
use rumormill_api::{FactList, Gone, InstanceView, MemberView, NodeCondition, StatusView, SyncView};
use rumormill_core::ordered::Map;
use rumormill_core::store::RESERVED_PREFIX;
use rumormill_core::{Event, Kind, NodeId, Status, TraceEvent, TraceRecord};
use std::collections::{BTreeMap, VecDeque};

/// Number of the connected node's write counts that are kept. With ten updates per second, they cover two
/// minutes, which exceeds the age of a status report in a cluster of a thousand nodes.
const WRITE_COUNTS_MAX: usize = 1_200;

/// Maximum number of messages queued for animation. More would obscure the graph.
const FLASHES_MAX: usize = 600;

/// Time after its departure at which no picture shows a message any more, in milliseconds.
const FLASH_LIFETIME_MS: f64 = 2_000.0;

/// Delay before the hops of a write are animated, in milliseconds. The graph starts to move at its next render.
const HOP_DELAY_MS: u64 = 350;

/// A member as the connected node sees it.
#[derive(Debug, Clone, PartialEq)]
pub struct SeenMember {
    pub view: MemberView,
    /// Time of the member's latest update, in microseconds on the connected node's clock.
    pub updated_us: u64,
}

/// Everything that the dashboard knows about the cluster.
#[derive(Debug, Clone, Default)]
pub struct View {
    /// The connected node's status, or `None` before the first snapshot.
    pub status: Option<Box<StatusView>>,
    /// All members that the connected node knows.
    pub members: Map<NodeId, SeenMember>,
    /// The connected node's entries, by key and kind. Concurrent writes on two nodes can give one key two kinds.
    pub entries: BTreeMap<(String, Kind), EntryView>,
    /// Counts the changes of `entries`, so that the key tree is rebuilt only if necessary.
    pub entries_revision: u64,
    /// The connected node's traffic rates.
    pub rates: RateSeries,
    pub events: EventLog,
    /// The user's write requests and their outcomes.
    pub requests: Requests,
    /// The results of queries to the members.
    pub queries: Queries,
    /// The messages that are waiting to be animated.
    pub flashes: VecDeque<Flash>,
    /// Whether the node allows this tab to join as a browser node, which needs an unscoped write role.
    pub can_join: bool,
    /// Arrival time of the latest change other than routine gossip, in milliseconds on the browser's clock.
    pub changed_ms: u64,
    /// The number of writes that the connected node had seen, at each time that it changed.
    write_counts: VecDeque<(u64, u64)>,
    /// Time of the latest snapshot or update, in microseconds on the connected node's clock.
    updated_us: u64,
    /// The same moment as `updated_us`, in milliseconds on the browser's clock.
    updated_ms: u64,
    /// Arrival time of the node's latest message, in milliseconds on the browser's clock.
    received_ms: u64,
    is_current: bool,
}

impl View {
    /// Applies a message from the connected node. `now_ms` is the time on the browser's clock.
    pub fn apply(&mut self, message: ServerMessage, now_ms: u64) {
        self.received_ms = now_ms;
        match message {
            ServerMessage::Snapshot { at_us, status, members, entries, badge } => {
                self.prepare_for_snapshot(&status, at_us, now_ms);
                self.changed_ms = now_ms;
                self.can_join = badge.is_some();
                self.on_update(at_us, status, members, entries, now_ms);
            }
            ServerMessage::Update { at_us, status, members, entries, gone } => {
                self.on_update(at_us, status, members, entries, now_ms);
                for Gone { key, kind } in gone {
                    self.on_key_changed(&key, now_ms);
                    self.entries.remove(&(key, kind));
                }
            }
            ServerMessage::Trace { facts, records, dropped } => {
                if let Some(facts) = facts {
                    self.apply_facts(&facts);
                }
                let mut messages = flashes(&records, now_ms);
                messages.retain(|message| {
                    !self.is_drawn_as_hop(message) && !self.queries.gossip.is_traced(&message.from)
                });
                self.animate(messages, now_ms);
                if !records.iter().all(is_routine) {
                    self.changed_ms = now_ms;
                }
                self.queries.are_instances_outdated |= records
                    .iter()
                    .any(|record| matches!(record.event, TraceEvent::Node(Event::Service { .. })));
                self.events.dropped = self.events.dropped.saturating_add(dropped);
                self.events.add_records(records);
            }
            ServerMessage::Answer { id, reply } if id >= IDS_FROM => {
                self.queries.on_reply(id, reply, &mut self.events, now_ms);
                self.remove_purged_members();
                if let Some(propagation) = &mut self.queries.propagation {
                    let hops = propagation.take_hops(now_ms + HOP_DELAY_MS);
                    self.animate(hops, now_ms);
                }
                let messages = self.queries.gossip.take_messages();
                self.animate(messages, now_ms);
            }
            ServerMessage::Answer { id, reply } => {
                match (&reply, self.requests.key_of(id)) {
                    (Reply::Done(entry), _) => self.insert(entry.clone(), now_ms),
                    (Reply::Gone { changed: true }, Some(key)) => {
                        self.on_key_changed(&key, now_ms);
                        self.entries.retain(|(other, _), _| *other != key);
                    }
                    _ => {}
                }
                self.requests.on_reply(id, reply, now_ms);
            }
            // The session handles these messages, which contain no cluster state.
            ServerMessage::Goodbye { .. } | ServerMessage::Token { .. } => {}
        }
    }

    /// Applies the facts in a `trace` message.
    pub fn apply_facts(&mut self, facts: &FactList) {
        self.events.add_facts(&facts.records);
        self.queries.lost_writes.add_facts(&facts.records);
    }

    /// Marks the view as stale after the connection has ended. All data is kept.
    pub fn interrupt(&mut self) {
        if !std::mem::take(&mut self.is_current) {
            return;
        }
        self.rates.interrupt();
        self.requests.interrupt();
        self.queries.interrupt();
        if let Some(status) = &self.status {
            self.events.add_marker(self.updated_us, "Dashboard disconnected", &status.node);
        }
    }

    /// Returns the queries that are due for the displayed data.
    pub fn due_queries(&mut self, demand: Demand<'_>, now_ms: u64) -> Vec<Outgoing> {
        let Some(status) = &self.status else { return Vec::new() };
        let mut queries = std::mem::take(&mut self.queries);
        match demand.gossip {
            Some(focus) => queries.focus(&self.surroundings(now_ms), focus, now_ms),
            None => queries.gossip.interrupt(),
        }
        let cluster = Cluster {
            own: &status.node,
            members: self.queryable().collect(),
            has_store: status.state_kind.is_none(),
            states_condition: status.sync.is_some(),
            has_purged_members: self.known_member_count() < self.members.len(),
            events: &self.events,
            clock_us: self.node_clock_us(now_ms),
        };
        let due = queries.due(&cluster, demand, now_ms);
        self.queries = queries;
        due
    }

    fn surroundings(&self, now_ms: u64) -> Surroundings<'_> {
        let members = self.expected_members().collect();
        Surroundings {
            members,
            demo: self.demo_kind(),
            events: &self.events,
            clock_us: self.node_clock_us(now_ms),
        }
    }

    /// Returns the members except for those that have left, and for closed browser tabs.
    pub fn expected_members(&self) -> impl Iterator<Item = &MemberView> {
        self.members().filter(|member| match member.status {
            Status::Alive | Status::Joining => true,
            Status::Suspect | Status::Down => member.address.is_some() || member.is_outbound_only(),
            Status::Leaving | Status::Left => false,
        })
    }

    /// Returns the name of the application's own state, if the connected node has one instead of a store.
    pub fn state_kind(&self) -> Option<&str> {
        self.status.as_ref()?.state_kind.as_deref()
    }

    /// Returns the kind of demo to which the connected node belongs, if any.
    pub fn demo_kind(&self) -> Option<DemoKind> {
        DemoKind::parse(self.members.get(self.node()?)?.view.tags.get(TAG)?)
    }

    /// Returns the connected node's name, or `None` before the first snapshot.
    pub fn node(&self) -> Option<&NodeId> {
        self.status.as_ref().map(|status| &status.node)
    }

    /// Returns the connected node's sync state. A node of 0.8.0 reports it only when it is queried.
    pub fn sync(&self) -> Option<&SyncView> {
        let status = self.status.as_ref()?;
        status
            .sync
            .as_ref()
            .or_else(|| self.queries.reports.get(&status.node)?.details.as_ref()?.sync.as_ref())
    }

    /// Returns the connected node's condition.
    pub fn condition(&self) -> NodeCondition {
        self.sync().map_or(NodeCondition::UNKNOWN, SyncView::condition)
    }

    /// Returns a text such as "d is waiting", unless the connected node is well. Other nodes may then have data that it lacks.
    pub fn doubt(&self) -> Option<String> {
        let condition = self.condition();
        let node = short(self.node()?);
        (!condition.is_well()).then(|| format!("{node} is {}", condition.kind))
    }

    /// Returns a `claim` that something is absent, or else the reason that the connected node cannot know that.
    pub fn absence(&self, claim: &str) -> String {
        self.doubt().map_or_else(|| claim.to_owned(), |doubt| format!("Unknown, because {doubt}."))
    }

    /// Returns `true` if the data comes from the demo in this tab.
    pub fn is_simulated(&self) -> bool {
        self.members().any(|member| {
            member.address.as_ref().is_some_and(|address| address.contains(rumormill_api::demo::DOMAIN))
        })
    }

    /// Returns `true` if the connected node has the routes for the inventory and for the diffs of bundles.
    pub fn supports_deployments(&self) -> bool {
        self.status.is_some() && !self.is_simulated()
    }

    /// Returns `true` once the connected node is known not to be a leaf.
    pub fn is_member(&self) -> bool {
        let details = self.node().and_then(|own| self.queries.reports.get(own)?.details.as_ref());
        details.is_some_and(|details| details.uplink.is_none())
    }

    /// Returns `true` if the connected node can list the leaves.
    pub fn supports_leaves(&self) -> bool {
        self.supports_deployments() && self.is_member()
    }

    /// Returns all members, sorted by name.
    pub fn members(&self) -> impl Iterator<Item = &MemberView> + Clone {
        self.members.iter().map(|(_, member)| &member.view)
    }

    /// Returns the members that can be expected to respond to queries, including the connected node.
    pub fn queryable(&self) -> impl Iterator<Item = &MemberView> {
        self.members().filter(|member| {
            member.is_self
                || (matches!(member.status, Status::Alive | Status::Joining) && member.address.is_some())
        })
    }

    /// Returns the number of members that the connected node knows, according to its status.
    pub fn known_member_count(&self) -> usize {
        self.status.as_ref().map_or(0, |status| status.members.values().sum::<u32>() as usize)
    }

    pub fn instances(&self) -> &[InstanceView] {
        self.queries.instances.as_deref().unwrap_or_default()
    }

    /// Returns the entries of all kinds under `key`.
    pub fn entries_of<'a>(&'a self, key: &'a str) -> impl Iterator<Item = &'a EntryView> {
        let from = self.entries.range((key.to_owned(), Kind::Register)..);
        from.map(|(_, entry)| entry).take_while(move |entry| entry.key == key)
    }

    /// Returns the register or multi-value register that writing a value to `key` would replace.
    pub fn register(&self, key: &str) -> Option<&EntryView> {
        let entry = |kind| self.entries.get(&(key.to_owned(), kind));
        entry(Kind::Register).or_else(|| entry(Kind::MultiValue))
    }

    /// Returns `true` if the member's last reported store hash equals the connected node's.
    pub fn has_same_writes(&self, member: &MemberView) -> bool {
        let own = self.status.as_ref().map(|status| &status.store.hash).filter(|hash| !hash.is_empty());
        member.report.as_ref().is_some_and(|report| Some(&report.store) == own)
    }

    /// Returns the number of writes that the connected node had seen at a time on its clock. For a time before
    /// the first known count, returns that count.
    pub fn writes_at(&self, at_us: u64) -> u64 {
        let later = self.write_counts.partition_point(|(changed_us, _)| *changed_us <= at_us);
        self.write_counts.get(later.saturating_sub(1)).map_or(0, |(_, count)| *count)
    }

    /// Returns `true` if the dashboard is connected and the view is up to date.
    pub fn is_current(&self) -> bool {
        self.is_current
    }

    /// Returns the time since the node's latest message, in milliseconds, or `None` before the first snapshot.
    pub fn age_ms(&self, now_ms: u64) -> Option<u64> {
        self.status.as_ref().map(|_| now_ms.saturating_sub(self.received_ms))
    }

    /// Returns the time of the latest snapshot or update, in microseconds on the connected node's clock.
    pub fn updated_us(&self) -> u64 {
        self.updated_us
    }

    /// Estimates the time on the connected node's clock at `now_ms` on the browser's clock.
    pub fn node_clock_us(&self, now_ms: u64) -> u64 {
        self.updated_us.saturating_add(now_ms.saturating_sub(self.updated_ms).saturating_mul(1_000))
    }

    /// Prepares for a snapshot. If it comes from another cluster, node or node generation, resets the state
    /// that no longer applies.
    fn prepare_for_snapshot(&mut self, status: &StatusView, at_us: u64, now_ms: u64) {
        let before = self.status.as_deref().filter(|before| before.cluster == status.cluster);
        let is_same_cluster = before.is_some();
        let is_same_node = before.is_some_and(|before| before.node == status.node);
        if !is_same_node || before.is_some_and(|before| before.generation != status.generation) {
            let mut queries = std::mem::take(&mut self.queries);
            queries.lost_writes.on_switch(|key| self.entries_of(key).next().cloned());
            self.queries = if is_same_cluster { queries.for_another_node() } else { Queries::default() };
            // The new node or generation may be missing writes that the previous one acknowledged.
            self.requests.remove_succeeded();
            self.requests.interrupt();
            self.rates.interrupt();
        }
        if !is_same_node {
            self.rates = RateSeries::default();
            // The log lists what one node has observed. Another node may never have received those writes.
            self.events = EventLog::default();
        }
        if is_same_cluster {
            self.events.add_marker(at_us, "Dashboard connected", &status.node);
        }
        self.queries.backfill_after_us = Some(if is_same_node { self.updated_us } else { 0 });
        // The selected key may have changed while the dashboard was disconnected.
        self.queries.replicas.iter_mut().for_each(|replicas| replicas.changed_ms = now_ms);
        self.members.clear();
        self.entries.clear();
        self.write_counts.clear();
        self.entries_revision += 1;
        self.is_current = true;
    }

    fn on_update(
        &mut self,
        at_us: u64,
        status: Box<StatusView>,
        members: Vec<MemberView>,
        entries: Vec<EntryView>,
        now_ms: u64,
    ) {
        self.updated_us = at_us;
        self.updated_ms = now_ms;
        self.rates.count(&status.totals, at_us);
        if self.write_counts.back().is_none_or(|(_, count)| *count != status.store.version) {
            self.write_counts.drain(..self.write_counts.len().saturating_sub(WRITE_COUNTS_MAX - 1));
            self.write_counts.push_back((at_us, status.store.version));
        }
        self.status = Some(status);
        for view in members {
            self.members.insert(view.id.clone(), SeenMember { view, updated_us: at_us });
        }
        entries.into_iter().for_each(|entry| self.insert(entry, now_ms));
    }

    fn insert(&mut self, entry: EntryView, now_ms: u64) {
        if entry.key.starts_with(RESERVED_PREFIX) {
            return;
        }
        self.on_key_changed(&entry.key, now_ms);
        self.requests.on_value(&entry);
        self.entries.insert((entry.key.clone(), entry.kind), entry);
    }

    fn on_key_changed(&mut self, key: &str, now_ms: u64) {
        self.entries_revision += 1;
        if let Some(replicas) = self.queries.replicas.as_mut().filter(|replicas| replicas.key == key) {
            replicas.changed_ms = now_ms;
        }
    }

    /// Returns `true` if the graph draws the whole route of a write in place of this message. The connected node's own
    /// messages would make it look like a leader. A member without an address cannot report its hop.
    fn is_drawn_as_hop(&self, message: &Flash) -> bool {
        let is_queryable = self.members.get(&message.to).is_some_and(|member| member.view.address.is_some());
        message.is_payload && is_queryable
    }

    fn animate(&mut self, flashes: Vec<Flash>, now_ms: u64) {
        self.flashes.extend(flashes);
        self.flashes.retain(|flash| flash.departs_ms + FLASH_LIFETIME_MS > now_ms as f64);
        self.flashes.drain(..self.flashes.len().saturating_sub(FLASHES_MAX));
    }

    /// Removes the members that the connected node has purged. Updates do not report purges, so this compares
    /// with the node's queried member list.
    fn remove_purged_members(&mut self) {
        let known = self.known_member_count();
        let own = self.status.as_ref().and_then(|own| self.queries.reports.get(&own.node));
        if let Some(own) = own.filter(|own| own.statuses.len() == known && known < self.members.len()) {
            self.members.retain(|id, _| own.statuses.contains_key(id));
            self.queries.reports.retain(|id, _| self.members.contains_key(id));
        }
    }
}

fn is_routine(record: &TraceRecord) -> bool {
    matches!(
        record.event,
        TraceEvent::Node(Event::Round { .. } | Event::Sent { .. } | Event::Received { .. })
    )
}

#[cfg(test)]
#[path = "state_tests.rs"]
mod tests;
