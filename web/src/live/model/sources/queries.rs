//! Queries to the members, sent through the connected node. This module schedules the requests and stores the
//! responses. It reads no clock and performs no I/O.

use crate::live::model::sources::events::EventLog;
use crate::live::model::sources::gossip::{Focus, GossipState, RouteSlot, Surroundings};
use crate::live::model::sources::incident_log::{IncidentLog, Source};
use crate::live::model::sources::inventory::Inventory;
use crate::live::model::sources::lost_writes::LostWrites;
use crate::live::model::sources::propagation::Propagation;
use crate::live::model::sources::replay::Gathering;
use crate::live::model::sources::replicas::Replicas;
use crate::live::model::sources::rollouts::Rollouts;
use rumormill_api::exact::{Command, Json, Reply, Request};
use rumormill_api::incidents::NodeMaintenance;
use rumormill_api::sample::SampleRequest;
use rumormill_api::{
    ArrivalRequest, CapacityView, DiskView, IncidentList, InstanceList, InstanceView, MemberView,
    OutboundPeerView, PastView, PeerQuery, SeenView, StoreView, SyncView,
};
use rumormill_core::ordered::{Map, Set};
use rumormill_core::{Generation, NodeId, Status, Writer};
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// Query IDs start above this value, so that their responses cannot be confused with responses to writes.
pub const IDS_FROM: u64 = 1 << 40;

/// Polling interval for data of the connected node, in milliseconds.
const FAST_MS: u64 = 1_000;

/// Minimum polling interval for data that is known to have changed, in milliseconds.
const OUTDATED_MS: u64 = 200;

/// Minimum polling interval for each member's status and member list, in milliseconds.
const REPORT_MS: u64 = 2_000;

/// Polling interval for data that rarely changes, in milliseconds.
const SLOW_MS: u64 = 30_000;

/// Time after which an unanswered query is retried, in milliseconds. It exceeds the node's own query timeout.
const TIMEOUT_MS: u64 = 6_000;

/// A query that goes to every member is repeated no sooner than this many milliseconds per member. Its load on
/// the connected node therefore does not grow with the cluster.
const PER_MEMBER_MS: u64 = 150;

/// Maximum number of pending polls. The node allows 64 per dashboard, and the user's requests need the rest.
const PENDING_MAX: usize = 32;

/// Maximum number of pending requests while a configuration change is being sent.
const PENDING_WITH_CHANGES_MAX: usize = 48;

/// Maximum age of a write whose propagation is animated, in microseconds.
const ANIMATED_FOR_US: u64 = 5_000_000;

/// The data that the visible tab displays, and that must therefore be queried.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Demand<'a> {
    /// Whether to query each member's status and member list.
    pub reports: bool,
    /// Whether to query the propagation of the latest write to `key`, or to any key.
    pub propagation: bool,
    /// The key whose versions are queried.
    pub key: Option<&'a str>,
    /// The selection of the stage, which queries only some members.
    pub gossip: Option<Focus<'a>>,
}

/// The state of the cluster that determines which queries are due.
#[derive(Debug)]
pub struct Cluster<'a> {
    /// The connected node.
    pub own: &'a NodeId,
    /// The members that can be expected to respond, including the connected node.
    pub members: Vec<&'a MemberView>,
    /// Without a store, the nodes respond only with samples and with the member list.
    pub has_store: bool,
    /// Whether the connected node's updates contain its condition.
    pub states_condition: bool,
    /// Whether the dashboard still lists members that the connected node has purged.
    pub has_purged_members: bool,
    pub events: &'a EventLog,
    /// The time on the connected node's clock, in microseconds.
    pub clock_us: u64,
}

/// The fields of a member's status that the dashboard displays.
#[derive(Debug, Clone, PartialEq, Deserialize)]
pub struct Details {
    pub generation: Generation,
    pub version: String,
    pub uptime_ms: u64,
    pub store: StoreView,
    pub tuning: Gossip,
    pub sync: Option<SyncView>,
    pub capacity: Option<CapacityView>,
    pub disk: Option<DiskView>,
    #[serde(default)]
    pub outbound_peers: Vec<OutboundPeerView>,
    /// Present only on a leaf.
    pub uplink: Option<IgnoredAny>,
}

/// The gossip settings of a member that the dashboard checks.
#[derive(Debug, Clone, PartialEq, Deserialize)]
pub struct Gossip {
    pub fanout: u32,
}

/// One member's view of the cluster and of itself.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Report {
    /// The status of each member, according to the queried member.
    pub statuses: Map<NodeId, Status>,
    /// The peers to which the queried member has a connection.
    pub peers: Set<NodeId>,
    /// `None` if the reply contains no status.
    pub details: Option<Details>,
    /// Time at which the response arrived, in milliseconds on the browser's clock.
    pub at_ms: u64,
    /// The error of the latest query, if it failed.
    pub error: Option<String>,
}

/// A request to send to the connected node.
#[derive(Debug, Clone, PartialEq, Serialize)]
#[serde(untagged)]
pub enum Outgoing {
    Command(Request),
    Arrival(ArrivalRequest),
    Sample(SampleRequest),
}

/// Identifies a query, so that it can be rate-limited and its response can be dispatched.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Query {
    Instances,
    Config,
    ZoneTag,
    /// The connected node's trace records after a time.
    Events(u64),
    /// The connected node's facts after a time.
    Facts(u64),
    /// The number of a writer's writes that the connected node has received.
    Received(Writer),
    Incidents(Source, NodeId),
    Report(NodeId),
    Versions(NodeId),
    Arrival(NodeId),
    Sample(NodeId),
    /// The arrival of a write whose route the stage shows.
    Stop(RouteSlot, NodeId),
    Trace(NodeId),
    Configure(NodeId),
}

#[derive(Debug, Clone, Default)]
pub struct Queries {
    pub reports: Map<NodeId, Report>,
    /// The instances of all members as the connected node sees them, or `None` before the first response.
    pub instances: Option<Vec<InstanceView>>,
    /// Whether an instance has changed since the latest request for the list.
    pub are_instances_outdated: bool,
    /// The current values of the connected node's settings that can change at run time.
    pub config: Option<serde_json::Map<String, Value>>,
    /// Each member's result for the latest configuration change, or `None` while its response is pending.
    pub config_results: Map<NodeId, Option<Result<(), String>>>,
    pub propagation: Option<Propagation>,
    pub gossip: GossipState,
    pub replicas: Option<Replicas>,
    /// The members' traces, while they are being collected for a recording.
    pub recording: Option<Gathering>,
    /// The names of the members that are missing from the latest recording, or an empty string.
    pub missing_from_recording: String,
    /// Name of the member tag that the connected node uses to assign zones.
    pub zone_tag: Option<String>,
    pub incidents: IncidentLog,
    /// The nodes that are in maintenance.
    pub maintenance: Vec<NodeMaintenance>,
    pub lost_writes: LostWrites,
    pub rollouts: Rollouts,
    pub inventory: Inventory,
    /// The time after which the connected node's earlier events must be fetched, in microseconds on its clock.
    pub backfill_after_us: Option<u64>,
    /// The latest configuration change, and the members to which it has yet to be sent.
    config_changes: serde_json::Map<String, Value>,
    unconfigured: Vec<NodeId>,
    pending: Map<u64, Query>,
    sent_ms: Map<Query, u64>,
    next_id: u64,
}

impl Queries {
    /// Returns the state that remains valid after a switch to another node of the same cluster.
    pub fn for_another_node(self) -> Self {
        Self {
            lost_writes: self.lost_writes,
            incidents: self.incidents.for_another_node(),
            ..Self::default()
        }
    }

    /// Returns the queries that are due at `now_ms`.
    pub fn due(&mut self, cluster: &Cluster<'_>, demand: Demand<'_>, now_ms: u64) -> Vec<Outgoing> {
        let own = cluster.own;
        let members = &cluster.members;
        let sweep_ms = members.len() as u64 * PER_MEMBER_MS;
        self.select(cluster, demand, sweep_ms.max(REPORT_MS), now_ms);
        let mut due = Vec::new();
        if let Some(after_us) = self.backfill_after_us.take() {
            due.push((Query::Events(after_us), 0));
            due.push((Query::Facts(after_us), 0));
        }
        // The instance list can be large, and is always sent whole.
        let pause_ms = if self.are_instances_outdated { OUTDATED_MS } else { FAST_MS };
        let instances_ms = pause_ms.max(self.instances.as_ref().map_or(0, Vec::len) as u64);
        due.extend([(Query::Instances, instances_ms), (Query::ZoneTag, SLOW_MS)]);
        due.push((Query::Incidents(Source::Connected, own.clone()), FAST_MS));
        let mut others: Vec<_> = members.iter().filter(|member| !member.is_self).collect();
        rumormill_core::sort::sort_by(&mut others, |a, b| a.generation.cmp(&b.generation));
        let oldest = [Source::Oldest, Source::SecondOldest].into_iter().zip(&others);
        due.extend(oldest.map(|(source, member)| (Query::Incidents(source, member.id.clone()), TIMEOUT_MS)));
        let names: Vec<&NodeId> = others.iter().map(|member| &member.id).collect();
        for member in self.incidents.reconnected_members(&names) {
            due.push((Query::Incidents(Source::Returned, member), TIMEOUT_MS));
        }
        due.extend(
            self.lost_writes.former_writers().map(|writer| (Query::Received(writer.clone()), FAST_MS)),
        );
        // Updates do not report purged members, but the node's member list reveals them.
        if cluster.has_purged_members || !cluster.states_condition {
            due.push((Query::Report(own.clone()), REPORT_MS));
        }
        let is_awaited = |id: &NodeId| {
            demand.propagation && self.propagation.as_ref().is_some_and(|current| current.is_due(id, now_ms))
        };
        let ids = || members.iter().map(|member| member.id.clone());
        due.extend(ids().filter(is_awaited).map(|id| (Query::Arrival(id), sweep_ms.max(FAST_MS))));
        if self.replicas.is_some() {
            due.extend(
                others.iter().map(|member| (Query::Versions(member.id.clone()), sweep_ms.max(FAST_MS))),
            );
        }
        if let Some(focus) = demand.gossip {
            due.extend(self.gossip_queries(focus, now_ms));
        }
        // Every tab names a member that is not well, and must notice its recovery.
        let is_unwell = |id: &NodeId| {
            let sync = self.reports.get(id).and_then(|report| report.details.as_ref()?.sync.as_ref());
            sync.is_some_and(|sync| !sync.condition().is_well())
        };
        let reporters = ids().filter(|id| demand.reports || is_unwell(id));
        due.extend(reporters.map(|id| (Query::Report(id), sweep_ms.max(REPORT_MS))));

        due.retain(|(query, _)| cluster.has_store || matches!(query, Query::Sample(_) | Query::Report(_)));
        self.pending.retain(|_, query| {
            self.sent_ms.get(query).is_some_and(|sent_ms| now_ms < sent_ms + TIMEOUT_MS)
                || matches!(query, Query::Configure(_))
        });
        let mut requests = self.next_config_requests(now_ms);
        for (query, interval_ms) in due {
            let is_due = self.sent_ms.get(&query).is_none_or(|sent_ms| now_ms >= sent_ms + interval_ms);
            if is_due
                && self.pending.len() < PENDING_MAX
                && self.pending.values().all(|pending| *pending != query)
            {
                requests.extend(self.request(query, own, now_ms));
            }
        }
        requests
    }

    /// Updates the state of the stage. Call this before [`Queries::due`].
    pub fn focus(&mut self, cluster: &Surroundings<'_>, focus: Focus<'_>, now_ms: u64) {
        let outdated = self.gossip.update(cluster, focus, now_ms);
        self.abandon(&|query| match query {
            Query::Sample(_) => outdated.samples,
            Query::Stop(..) => outdated.routes,
            _ => false,
        });
    }

    /// Returns the queries of the stage, each with its polling interval in milliseconds.
    fn gossip_queries(&self, focus: Focus<'_>, now_ms: u64) -> Vec<(Query, u64)> {
        let members = &self.gossip.members;
        let interval_ms = self.gossip.interval_ms(now_ms);
        let mut queries = Vec::new();
        if focus.takes_samples {
            queries.extend(members.iter().map(|member| (Query::Sample(member.clone()), interval_ms)));
        }
        for (slot, route) in self.gossip.routes().filter(|_| focus.shows_routes) {
            // The routes of a race must not include arrivals under the next strategy.
            if route.has_ended && slot != RouteSlot::Latest {
                continue;
            }
            let interval_ms = if route.has_ended { REPORT_MS } else { interval_ms };
            let awaited = members.iter().filter(|member| route.propagation.is_due(member, now_ms));
            queries.extend(awaited.map(|member| (Query::Stop(slot, member.clone()), interval_ms)));
        }
        // Slow members must not keep the later queries from their turn.
        let sent_ms = |(query, _): &(Query, u64)| self.sent_ms.get(query);
        rumormill_core::sort::sort_by(&mut queries, |a, b| sent_ms(a).cmp(&sent_ms(b)));
        queries
    }

    /// Updates the key whose versions are queried, and the write whose propagation is queried. A write is
    /// tracked for at least `hold_ms`, so that a busy cluster does not restart the queries continuously.
    fn select(&mut self, cluster: &Cluster<'_>, demand: Demand<'_>, hold_ms: u64, now_ms: u64) {
        let is_other_key = self.replicas.as_ref().map(|replicas| replicas.key.as_str()) != demand.key;
        if is_other_key {
            self.replicas = demand.key.map(|key| Replicas::new(key.to_owned()));
            self.abandon(&|query| matches!(query, Query::Versions(_)));
        }
        let change = cluster.events.latest_change(demand.key);
        let write = change.and_then(|row| row.write.as_ref());
        let tracked = self.propagation.as_ref();
        let is_held = !is_other_key && tracked.is_some_and(|current| now_ms < current.since_ms + hold_ms);
        if !is_held && write != tracked.map(|current| &current.write) {
            self.propagation = change.zip(write).map(|(row, write)| {
                let is_recent = cluster.clock_us < row.at_us + ANIMATED_FOR_US;
                Propagation::new(row.subject.clone(), write.clone(), is_recent, now_ms)
            });
            self.abandon(&|query| matches!(query, Query::Arrival(_)));
        }
        if let Some(propagation) = &mut self.propagation {
            propagation.note_generations(&cluster.members);
        }
    }

    /// Ignores the responses to some queries, and allows them to be sent again immediately.
    fn abandon(&mut self, is_obsolete: &dyn Fn(&Query) -> bool) {
        self.pending.retain(|_, query| !is_obsolete(query));
        self.sent_ms.retain(|query, _| !is_obsolete(query));
    }

    /// Builds a query for the connected node's configuration, and clears the results of the previous
    /// configuration change.
    pub fn request_config(&mut self, own: &NodeId, now_ms: u64) -> Vec<Outgoing> {
        self.config_results.clear();
        self.request(Query::Config, own, now_ms).into_iter().collect()
    }

    /// Builds the requests that apply configuration `changes` to each of `members`. In a large cluster,
    /// [`Queries::due`] returns the rest.
    pub fn configure(
        &mut self,
        members: Vec<NodeId>,
        changes: &serde_json::Map<String, Value>,
        now_ms: u64,
    ) -> Vec<Outgoing> {
        self.config_results = members.iter().map(|member| (member.clone(), None)).collect();
        self.config_changes = changes.clone();
        self.unconfigured = members;
        self.next_config_requests(now_ms)
    }

    fn next_config_requests(&mut self, now_ms: u64) -> Vec<Outgoing> {
        let count = PENDING_WITH_CHANGES_MAX.saturating_sub(self.pending.len()).min(self.unconfigured.len());
        let members: Vec<NodeId> = self.unconfigured.drain(..count).collect();
        let request = |at: NodeId| {
            let id = self.register(Query::Configure(at.clone()), now_ms);
            Outgoing::Command(Request::new(
                id,
                Command::Configure { at, changes: self.config_changes.clone() },
            ))
        };
        members.into_iter().map(request).collect()
    }

    /// Builds a query for the full trace of each of `members`.
    pub fn request_traces(&mut self, members: &[NodeId], own: &NodeId, now_ms: u64) -> Vec<Outgoing> {
        self.missing_from_recording.clear();
        self.recording = Some(Gathering::new(members.iter().cloned(), now_ms));
        members.iter().filter_map(|member| self.request(Query::Trace(member.clone()), own, now_ms)).collect()
    }

    /// Applies the response to a query.
    pub fn on_reply(&mut self, id: u64, reply: Reply, events: &mut EventLog, now_ms: u64) {
        let Some(query) = self.pending.remove(&id) else { return };
        let value = match reply {
            Reply::Shown(value) => Ok(value),
            Reply::Refused(why) => Err(why),
            Reply::Done(_) | Reply::Gone { .. } => Err("unexpected response".to_owned()),
        };
        match query {
            Query::Instances => {
                self.instances =
                    parse::<InstanceList>(value).ok().map(|list| list.instances).or(self.instances.take())
            }
            Query::Config => self.config = parse(value).ok(),
            Query::ZoneTag => self.zone_tag = parse(value).ok().or(self.zone_tag.take()),
            Query::Events(_) => events.add_records(parse(value).unwrap_or_default()),
            Query::Facts(_) => {
                if let Ok(PastView { facts: Some(facts), .. }) = parse(value) {
                    events.add_facts(&facts.records);
                }
            }
            Query::Received(writer) => {
                if let Ok(SeenView { writes }) = parse(value) {
                    self.lost_writes.on_received(&writer, writes, now_ms);
                }
            }
            Query::Incidents(source, member) => {
                if let Ok(IncidentList { incidents, maintenance, deployments, .. }) = parse(value) {
                    if source == Source::Connected {
                        self.maintenance = maintenance;
                        self.inventory.on_incidents(deployments);
                    }
                    self.incidents.record(source, member, incidents);
                }
            }
            Query::Report(member) => self.on_report(member, parse(value), now_ms),
            Query::Versions(member) => {
                if let Some(replicas) = &mut self.replicas {
                    replicas.record(member, parse(value).ok(), now_ms);
                }
            }
            Query::Arrival(member) => {
                if let Some(propagation) = &mut self.propagation {
                    propagation.record(member, parse(value));
                }
            }
            Query::Sample(member) => self.gossip.on_sample(member, parse(value), now_ms),
            Query::Stop(slot, member) => {
                if let Some(route) = self.gossip.route_mut(slot) {
                    route.propagation.record(member, parse(value));
                }
            }
            Query::Trace(member) => {
                if let Some(recording) = &mut self.recording {
                    recording.take(member, parse(value));
                }
            }
            Query::Configure(member) => {
                self.abandon(&|query| matches!(query, Query::Sample(sampled) if *sampled == member));
                self.config_results.insert(member, Some(value.map(drop)));
            }
        }
    }

    /// Abandons all pending queries, because the connection to the node has ended.
    pub fn interrupt(&mut self) {
        self.abandon(&|_| true);
        self.gossip.interrupt();
        self.unconfigured.clear();
        self.rollouts.interrupt();
        self.inventory.interrupt();
        self.recording = None;
        for result in self.config_results.values_mut().filter(|result| result.is_none()) {
            *result =
                Some(Err("the connection was lost; the change may or may not have been applied".to_owned()));
        }
    }

    fn request(&mut self, query: Query, own: &NodeId, now_ms: u64) -> Option<Outgoing> {
        let id = self.register(query.clone(), now_ms);
        let (at, query) = match query {
            Query::Instances => {
                self.are_instances_outdated = false;
                (own.clone(), PeerQuery::Services)
            }
            Query::Config => (own.clone(), PeerQuery::Config),
            Query::ZoneTag => (own.clone(), PeerQuery::ZoneTag),
            Query::Events(after_us) => (own.clone(), PeerQuery::Trace { after_us }),
            Query::Facts(after_us) => (own.clone(), PeerQuery::Recent { after_us }),
            Query::Received(Writer { node, generation }) => {
                (own.clone(), PeerQuery::Seen { node, generation })
            }
            Query::Incidents(_, member) => (member, PeerQuery::Incidents),
            Query::Report(member) => (member, PeerQuery::Members),
            Query::Versions(member) => {
                (member, PeerQuery::Versions { key: self.replicas.as_ref()?.key.clone() })
            }
            Query::Trace(member) => (member, PeerQuery::Past),
            Query::Arrival(member) => {
                return Some(Outgoing::Arrival(self.propagation.as_ref()?.request(id, member)));
            }
            Query::Stop(slot, member) => {
                return Some(Outgoing::Arrival(self.gossip.route_mut(slot)?.propagation.request(id, member)));
            }
            Query::Sample(member) => return Some(Outgoing::Sample(self.gossip.sample_request(id, member))),
            Query::Configure(_) => return None,
        };
        Some(Outgoing::Command(Request::new(id, Command::Query { at, query })))
    }

    /// Assigns an ID to a query, and abandons any pending instance of it.
    fn register(&mut self, query: Query, now_ms: u64) -> u64 {
        self.next_id += 1;
        self.pending.retain(|_, pending| *pending != query);
        self.pending.insert(IDS_FROM + self.next_id, query.clone());
        self.sent_ms.insert(query, now_ms);
        IDS_FROM + self.next_id
    }

    fn on_report(&mut self, member: NodeId, reply: Result<MembersReply, String>, now_ms: u64) {
        let report = self.reports.or_default(member);
        match reply {
            Ok(MembersReply { members, status }) => {
                let peers =
                    members.iter().filter(|other| other.linked).map(|other| other.id.clone()).collect();
                let statuses = members.into_iter().map(|other| (other.id, other.status)).collect();
                *report = Report { statuses, peers, details: status, at_ms: now_ms, error: None };
            }
            Err(why) => report.error = Some(why),
        }
    }
}

/// The reply to [`PeerQuery::Members`].
#[derive(Deserialize)]
struct MembersReply {
    members: Vec<MemberView>,
    status: Option<Details>,
}

/// Deserialises a response as `T`, or passes on its error.
fn parse<T: serde::de::DeserializeOwned>(value: Result<Json, String>) -> Result<T, String> {
    value.and_then(|value| serde_json::from_str(value.0.get()).map_err(|error| error.to_string()))
}

#[cfg(test)]
#[path = "queries_tests.rs"]
mod tests;
