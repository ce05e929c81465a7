//! Queries to other members, sent through the observed node: their member lists, services, configuration and
//! events. This module builds the requests and stores the responses. It reads no clock and performs no I/O.

use crate::format::counted;
use crate::live::model::at_risk::{AtRisk, Run};
use crate::live::model::feed::{Account, Line, What};
use crate::live::model::holders::Sought;
use crate::live::model::measure::Measure;
use crate::live::model::message::{Looked, Message};
use crate::live::model::remembered::{Remembered, Source};
use crate::live::model::replay::Gathering;
use crate::live::model::state::{SeenMember, View};
use crate::live::model::traces::Traces;
use rumormill_api::exact::{Command, Json, Reply, Request};
use rumormill_api::{
    IncidentList, MemberList, MinuteList, PastView, PeerQuery, SeenView, ServiceList, ServiceView, StatusView,
};
use rumormill_core::ordered::{Map, Set};
use rumormill_core::{Health, NodeId, Status, TraceRecord};
use serde_json::Value;
use std::rc::Rc;

/// Query IDs start above this value, so that their responses cannot be confused with responses to writes.
pub const IDS_FROM: u64 = 1 << 40;

/// Maximum number of members to query; the rest are only counted. A larger membership matrix is unreadable.
pub const ASKED_MAX: usize = 24;

/// Default interval at which a query to a member is repeated, in milliseconds.
const AGAIN_MS: u64 = 2_000;

/// Time after which an unanswered query is retried, in milliseconds. It exceeds the node's own query timeout.
const PATIENCE_MS: u64 = 6_000;

/// Interval at which a member is polled for the arrival of a write, in milliseconds. Each poll scans the
/// member's whole trace.
const ARRIVAL_MS: u64 = 1_000;

/// Interval at which a member is polled for its versions of the tracked key, in milliseconds.
const VERSIONS_MS: u64 = 1_000;

/// If a write has not reached every member after this many milliseconds (a few gossip rounds), the members'
/// links are queried to explain the delay.
const LACKED_MS: u64 = 3_000;

/// Polling interval for the service list, in milliseconds.
const SERVICES_MS: u64 = 1_000;

/// Polling interval for the per-minute member counts while they are displayed, in milliseconds.
const MINUTES_MS: u64 = 30_000;

/// The optional data that the dashboard currently displays, and therefore needs to query.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Wants {
    /// Whether to query each member's member list.
    pub beliefs: bool,
    /// Whether to query each member's events.
    pub events: bool,
    /// Whether the queried events should include sent and received messages.
    pub talk: bool,
    /// Whether to query the per-minute member counts of the last day.
    pub minutes: bool,
}

/// One member's view of the cluster.
#[derive(Debug, Clone, PartialEq)]
pub struct Belief {
    /// The status of each member, according to the queried member. Like `linked`, the map is shared with
    /// history snapshots while it is unchanged.
    pub of: Rc<Map<NodeId, Status>>,
    /// The peers to which the queried member has a link.
    pub linked: Rc<Set<NodeId>>,
    /// Time at which the response arrived, in milliseconds on the browser's clock.
    pub at_ms: u64,
    /// The error of the latest query, if it failed.
    pub error: Option<String>,
}

/// Identifies a query, so that it can be rate-limited and its response can be dispatched.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Question {
    Beliefs(NodeId),
    Events(NodeId),
    Talk(NodeId),
    Versions(NodeId),
    Services,
    Config,
    Tune(NodeId),
    Arrival(NodeId),
    Past(NodeId),
    OtherEnd(NodeId),
    Incidents(Source, NodeId),
    Minutes(Source, NodeId),
    Earlier,
    ZoneTag,
    /// Requests the number of writes that the first (observed) node generation has seen from the second one.
    Seen(Run, Run),
}

#[derive(Debug, Clone, Default)]
pub struct Around {
    /// Each queried member's view of the cluster.
    pub beliefs: Map<NodeId, Rc<Belief>>,
    /// The services of all members as the observed node sees them, or `None` before the first response.
    pub services: Option<Rc<Vec<ServiceView>>>,
    /// The current values of the observed node's settings that can change at run time.
    pub config: Option<serde_json::Map<String, Value>>,
    /// Each member's result for the latest configuration change, or `None` while its response is pending.
    pub tuned: Map<NodeId, Option<Result<(), String>>>,
    /// The propagation of the latest write made from this dashboard.
    pub measured: Option<Rc<Measure>>,
    /// The tracked key, and the members' versions of it.
    pub sought: Option<Rc<Sought>>,
    /// The members' traces, while they are being collected for a recording.
    pub past: Option<Gathering>,
    /// Name of the member tag that the observed node uses to assign zones.
    pub zone_tag: Option<String>,
    /// The incidents, per-minute member counts and earlier events that nodes have recorded.
    pub remembered: Remembered,
    /// Acknowledged writes that may have been lost with a previously observed node.
    pub at_risk: AtRisk,
    /// The gossip message that the user has opened.
    pub message: Option<Looked>,
    /// The request ID and propagation measurement of a write that the observed node has not acknowledged yet.
    prepared: Option<(u64, Measure)>,
    waiting: Map<u64, Question>,
    asked_ms: Map<Question, u64>,
    /// How much of each member's trace has been fetched.
    pub traces: Traces,
    /// Whether the observed node is too old to query members for their messages.
    is_talk_refused: bool,
    /// Whether the observed node is too old to query members for their versions of a key.
    pub is_versions_refused: bool,
    next_id: u64,
}

impl Around {
    /// Stops polling members for the latest write. The results so far are kept.
    pub fn end_measure(&mut self, now_ms: u64) {
        if let Some(measure) = &mut self.measured {
            Rc::make_mut(measure).ended_ms.get_or_insert(now_ms);
        }
    }

    /// Returns the state that remains valid after a switch to another node of the same cluster.
    pub fn handed_over(self) -> Self {
        Self {
            measured: self.measured,
            at_risk: self.at_risk,
            remembered: self.remembered.handed_over(),
            ..Self::default()
        }
    }

    /// Builds a query for the number of writes that the observed node has made since it started.
    pub fn ask_made(&mut self, status: &StatusView, now_ms: u64) -> Request {
        let run = (status.node.clone(), status.generation);
        self.ask(Question::Seen(run.clone(), run), &status.node, now_ms)
    }

    /// Returns the queries for the cluster's current state that are due at `now_ms`.
    pub fn due(&mut self, view: &View, wants: Wants, now_ms: u64) -> Vec<Request> {
        let Some(own) = view.node() else { return Vec::new() };
        let mut due = vec![(Question::Services, SERVICES_MS)];
        // A member that is missing the write may be partitioned from all members that have it. The members'
        // links reveal this.
        let is_lacked = self
            .measured
            .as_ref()
            .is_some_and(|measure| measure.age_ms(now_ms) >= LACKED_MS && !measure.is_over(now_ms));
        for member in asked(view.members.values()) {
            let id = member.view.id.clone();
            if wants.events && !member.view.is_self {
                // Fetch events from now on only, so that older events do not appear as live ones.
                self.traces.begin(&id, view.node_clock_us(now_ms));
                let has_talk = wants.talk && !self.is_talk_refused;
                let question =
                    if has_talk { Question::Talk(id.clone()) } else { Question::Events(id.clone()) };
                due.push((question, AGAIN_MS));
            }
            if self.sought.is_some() && !self.is_versions_refused && !member.view.is_self {
                due.push((Question::Versions(id.clone()), VERSIONS_MS));
            }
            if wants.beliefs || is_lacked {
                due.push((Question::Beliefs(id), AGAIN_MS));
            }
        }
        if view.known() < view.members.len() {
            due.push((Question::Beliefs(own.clone()), AGAIN_MS));
        }
        for member in self.measured.iter().flat_map(|measure| measure.due(now_ms)) {
            due.push((Question::Arrival(member), ARRIVAL_MS));
        }
        self.ask_due(due, own, now_ms)
    }

    /// Returns the number of services that are degraded or down.
    pub fn services_not_up(&self) -> usize {
        self.services.iter().flat_map(|all| all.iter()).filter(|it| it.health != Health::Up).count()
    }

    /// Returns the due queries for recorded data: incidents, per-minute member counts, earlier events, write
    /// counts and the zone tag.
    pub fn due_remembered(&mut self, view: &View, wants: Wants, now_ms: u64) -> Vec<Request> {
        let Some(status) = &view.status else { return Vec::new() };
        let (own, observed) = (&status.node, (status.node.clone(), status.generation));
        let oldest = |but: Option<&NodeId>| {
            let others = view.alive_peers().filter(|peer| Some(&peer.id) != but);
            others.min_by_key(|peer| peer.generation).map(|peer| &peer.id)
        };
        let first = oldest(None);
        let witnesses =
            [(Source::Oldest, first), (Source::SecondOldest, oldest(first)), (Source::Observed, Some(own))];
        let seen = |run: &Run| Question::Seen(observed.clone(), run.clone());
        // Query the observed node's write count after each change to its store, which may be a local write.
        // Also repeat the query periodically, because it can be rejected.
        let has_moved =
            self.asked_ms.get(&seen(&observed)).is_some_and(|asked_ms| *asked_ms <= view.moved_ms);
        let mut due =
            vec![(Question::ZoneTag, MINUTES_MS), (seen(&observed), if has_moved { 0 } else { AGAIN_MS })];
        due.extend(self.at_risk.earlier(&observed).map(|run| (seen(run), SERVICES_MS)));
        // The feed includes messages, so it evicts other events sooner than the node's own trace does.
        let wants_earlier = self.remembered.events.is_none() || view.feed.has_forgotten();
        due.extend(wants_earlier.then_some((Question::Earlier, MINUTES_MS)));
        for (source, id) in witnesses {
            let Some(id) = id else { continue };
            due.push((
                Question::Incidents(source, id.clone()),
                if id == own { SERVICES_MS } else { PATIENCE_MS },
            ));
            let wants_minutes = wants.minutes && source != Source::SecondOldest;
            due.extend(wants_minutes.then(|| (Question::Minutes(source, id.clone()), MINUTES_MS)));
        }
        self.ask_due(due, own, now_ms)
    }

    /// Builds a request for each query in `due` whose interval has elapsed. The second element of each pair
    /// is that interval, in milliseconds.
    fn ask_due(&mut self, due: Vec<(Question, u64)>, own: &NodeId, now_ms: u64) -> Vec<Request> {
        let requests = due.into_iter().filter_map(|(question, every_ms)| {
            let wait_ms =
                if self.waiting.values().any(|asked| *asked == question) { PATIENCE_MS } else { every_ms };
            let is_due =
                self.asked_ms.get(&question).is_none_or(|asked| now_ms.saturating_sub(*asked) >= wait_ms);
            is_due.then(|| self.ask(question, own, now_ms))
        });
        requests.collect()
    }

    /// Prepares to measure the propagation of a write, in case it succeeds. `clock_us` is the current time on
    /// the observed node's clock.
    pub fn prepare(&mut self, request: &Request, own: &NodeId, clock_us: u64, now_ms: u64) {
        let key = request.command.key().to_owned();
        self.prepared = Some((request.id, Measure::new(request.id, key, own.clone(), clock_us, now_ms)));
    }

    /// Handles the observed node's response to a write. Returns `true` if this starts measuring the
    /// write's propagation.
    pub fn written(&mut self, id: u64, outcome: &Reply, members: &Map<NodeId, Rc<SeenMember>>) -> bool {
        let Some((_, measure)) = self.prepared.take_if(|(prepared, _)| *prepared == id) else { return false };
        if !matches!(outcome, Reply::Done(_) | Reply::Gone { changed: true }) {
            return false;
        }
        let active = members.values().filter(|member| member.view.status.is_active()).count();
        let asked: Vec<_> = asked(members.values()).map(|member| member.view.id.clone()).collect();
        let left_out = active.saturating_sub(asked.len());
        self.measured = Some(Rc::new(measure.among(asked.into_iter(), left_out)));
        // Discard the arrival queries for the previous write, so that the new write is polled without delay.
        self.waiting.retain(|_, question| !matches!(question, Question::Arrival(_)));
        self.asked_ms.retain(|question, _| !matches!(question, Question::Arrival(_)));
        true
    }

    /// Sets or clears the tracked key, whose versions are queried from the members. Returns `true` if the
    /// tracked key changed.
    pub fn seek(&mut self, key: Option<&str>) -> bool {
        if self.sought.as_ref().map(|sought| sought.key.as_str()) == key {
            return false;
        }
        self.sought = key.map(|key| Rc::new(Sought::new(key.to_owned())));
        self.waiting.retain(|_, question| !matches!(question, Question::Versions(_)));
        self.asked_ms.retain(|question, _| !matches!(question, Question::Versions(_)));
        true
    }

    /// Records that `key` was removed on the observed node. `None` means that any key may have changed.
    pub fn moved(&mut self, key: Option<&str>, now_ms: u64) {
        if let Some(sought) = self.sought.as_mut().filter(|sought| key.is_none_or(|key| sought.key == key)) {
            Rc::make_mut(sought).changed(now_ms);
        }
    }

    /// Builds a query for the observed node's configuration, and clears the results of the previous
    /// configuration change.
    pub fn ask_config(&mut self, own: &NodeId, now_ms: u64) -> Request {
        self.tuned.clear();
        self.ask(Question::Config, own, now_ms)
    }

    /// Builds the requests that apply configuration `changes` to each of `members`.
    pub fn tune(
        &mut self,
        members: Vec<NodeId>,
        changes: &serde_json::Map<String, Value>,
        now_ms: u64,
    ) -> Vec<Request> {
        self.tuned = members.iter().map(|member| (member.clone(), None)).collect();
        let request = |at: NodeId| {
            let id = self.number(Question::Tune(at.clone()), now_ms);
            Request { id, command: Command::Configure { at, changes: changes.clone() } }
        };
        members.into_iter().map(request).collect()
    }

    /// Builds a query for the full trace of each of `members`.
    pub fn ask_past(&mut self, members: &[NodeId], own: &NodeId, now_ms: u64) -> Vec<Request> {
        self.past = Some(Gathering::new(members.iter().cloned(), now_ms));
        members.iter().map(|member| self.ask(Question::Past(member.clone()), own, now_ms)).collect()
    }

    /// Opens a gossip message, or closes it if `message` is `None`. Returns a query for the trace of the node
    /// at the message's other end, if that node is known.
    pub fn look_at(&mut self, message: Option<Message>, own: &NodeId, now_ms: u64) -> Option<Request> {
        let other = message.as_ref().and_then(|message| message.other.clone());
        self.message = message.map(|message| Looked { message, told: None });
        other.map(|other| self.ask(Question::OtherEnd(other), own, now_ms))
    }

    /// Applies the response to a query. Returns the member's events if the query requested them, and an empty
    /// `Account` otherwise.
    pub fn answer(&mut self, id: u64, outcome: Reply, now_ms: u64) -> Account {
        let Some(question) = self.waiting.remove(&id) else { return Account::default() };
        let asked_ms = self.asked_ms.get(&question).copied().unwrap_or_default();
        let value = match outcome {
            Reply::Shown(value) => Ok(value),
            Reply::Refused(why) => Err(why),
            Reply::Done(_) | Reply::Gone { .. } => Err("an answer to something else".to_owned()),
        };
        match question {
            Question::Services => {
                // Keep the existing `Rc` if the list is unchanged, so that history snapshots share it.
                if let Ok(list) = read::<ServiceList>(value)
                    && self.services.as_deref() != Some(&list.services)
                {
                    self.services = Some(Rc::new(list.services));
                }
            }
            Question::Incidents(source, member) => {
                if let Ok(IncidentList { incidents }) = read(value) {
                    self.remembered.note_incidents(source, member, incidents);
                }
            }
            Question::Minutes(source, member) => {
                if let Ok(MinuteList { minutes }) = read(value) {
                    self.remembered.minutes[source as usize] = Some((member, Rc::new(minutes)));
                }
            }
            Question::Earlier => {
                let line = |(number, record)| {
                    Rc::new(Line { number, what: What::Record(record), stretch: None, is_here: true })
                };
                let records: Vec<TraceRecord> = read(value).unwrap_or_default();
                self.remembered.events = Some(shared(
                    self.remembered.events.as_ref(),
                    (IDS_FROM..).zip(records).map(line).collect(),
                ));
            }
            Question::ZoneTag => self.zone_tag = read(value).ok().or(self.zone_tag.take()),
            Question::Seen(observed, run) => {
                if let Ok(SeenView { writes }) = read(value) {
                    self.at_risk.take(&observed, run, writes, now_ms);
                }
            }
            Question::Config => self.config = read(value).ok(),
            Question::Tune(member) => {
                self.tuned.insert(member, Some(value.map(drop)));
            }
            Question::Beliefs(member) => self.believe(member, read::<MemberList>(value), now_ms),
            Question::Events(member) => {
                // This query skips the member's messages up to now, which leaves a gap in its message record.
                self.traces.miss_talk(&member);
                return self.traces.trace(member, read(value).unwrap_or_default());
            }
            Question::Talk(member) => match read::<PastView>(value) {
                Ok(past) => return self.traces.talk(member, past, asked_ms, now_ms),
                Err(why) => {
                    // The member may have restarted since its last response, and lost the messages that it
                    // had recorded.
                    self.traces.miss_talk(&member);
                    self.is_talk_refused |= is_too_old(&why);
                }
            },
            Question::Versions(member) => {
                self.is_versions_refused |= value.as_ref().is_err_and(|why| is_too_old(why));
                if let Some(sought) = &mut self.sought {
                    Rc::make_mut(sought).take(member, read(value), now_ms);
                }
            }
            Question::Arrival(member) => {
                if let Some(measure) = &mut self.measured {
                    Rc::make_mut(measure).take(&member, read(value));
                }
            }
            Question::Past(member) => {
                if let Some(past) = &mut self.past {
                    past.take(member, read(value));
                }
            }
            Question::OtherEnd(member) => {
                // The user may have opened another message since the query was sent.
                let looked = self.message.as_mut().filter(|looked| looked.message.other == Some(member));
                if let Some(looked) = looked {
                    looked.told = Some(read::<PastView>(value).map(|past| looked.message.told(&past)));
                }
            }
        }
        Account::default()
    }

    /// Returns a copy with only the fields that a history snapshot needs.
    pub fn kept(&self) -> Self {
        Self {
            beliefs: self.beliefs.clone(),
            services: self.services.clone(),
            measured: self.measured.clone(),
            sought: self.sought.clone(),
            remembered: self.remembered.clone(),
            zone_tag: self.zone_tag.clone(),
            traces: self.traces.kept(),
            is_versions_refused: self.is_versions_refused,
            ..Self::default()
        }
    }

    /// Abandons all pending queries, because the connection to the observed node has ended.
    pub fn interrupt(&mut self) {
        self.waiting.clear();
        (self.prepared, self.past) = (None, None);
        // The next observed node may run a newer version.
        (self.is_talk_refused, self.is_versions_refused) = (false, false);
        if let Some(looked) = self.message.as_mut().filter(|looked| looked.told.is_none()) {
            looked.told = Some(Err("the connection was lost before the answer".to_owned()));
        }
        for tuned in self.tuned.values_mut().filter(|tuned| tuned.is_none()) {
            *tuned = Some(Err(
                "the connection was lost before the answer: it may or may not have changed".to_owned()
            ));
        }
    }

    fn ask(&mut self, question: Question, own: &NodeId, now_ms: u64) -> Request {
        let (at, view_kind) = match &question {
            Question::Beliefs(member) => (member.clone(), PeerQuery::Members),
            Question::Events(member) => {
                (member.clone(), PeerQuery::Trace { after_us: self.traces.known_us(member) })
            }
            Question::Talk(member) => {
                (member.clone(), PeerQuery::Recent { after_us: self.traces.known_us(member) })
            }
            Question::Versions(member) => {
                let key = self.sought.as_ref().map(|sought| sought.key.clone()).unwrap_or_default();
                (member.clone(), PeerQuery::Versions { key })
            }
            Question::Arrival(member) => {
                let measure = self.measured.as_deref();
                let key = measure.map(|measure| measure.key.clone()).unwrap_or_default();
                let after_us = measure.map_or(0, Measure::after_us);
                (member.clone(), PeerQuery::Arrival { key, after_us })
            }
            Question::Past(member) | Question::OtherEnd(member) => (member.clone(), PeerQuery::Past),
            Question::Incidents(_, member) => (member.clone(), PeerQuery::Incidents),
            Question::Minutes(_, member) => (member.clone(), PeerQuery::Minutes),
            Question::Earlier => (own.clone(), PeerQuery::Trace { after_us: 0 }),
            Question::ZoneTag => (own.clone(), PeerQuery::ZoneTag),
            Question::Seen(_, (node, generation)) => {
                (own.clone(), PeerQuery::Seen { node: node.clone(), generation: *generation })
            }
            Question::Config => (own.clone(), PeerQuery::Config),
            Question::Services | Question::Tune(_) => (own.clone(), PeerQuery::Services),
        };
        Request { id: self.number(question, now_ms), command: Command::Query { at, query: view_kind } }
    }

    fn number(&mut self, question: Question, now_ms: u64) -> u64 {
        self.next_id += 1;
        let id = IDS_FROM + self.next_id;
        // Abandon any unanswered earlier instance of this query.
        self.waiting.retain(|_, asked| *asked != question);
        self.waiting.insert(id, question.clone());
        self.asked_ms.insert(question, now_ms);
        id
    }

    fn believe(&mut self, member: NodeId, list: Result<MemberList, String>, now_ms: u64) {
        match list {
            Ok(list) => {
                let linked = list.members.iter().filter(|other| other.linked);
                let linked = linked.map(|other| other.id.clone()).collect();
                let of = list.members.into_iter().map(|other| (other.id, other.status)).collect();
                let before = self.beliefs.get(&member);
                let of = shared(before.map(|before| &before.of), of);
                let linked = shared(before.map(|before| &before.linked), linked);
                self.beliefs.insert(member, Rc::new(Belief { of, linked, at_ms: now_ms, error: None }));
            }
            Err(why) => {
                let fresh = || {
                    Rc::new(Belief { of: Rc::default(), linked: Rc::default(), at_ms: now_ms, error: None })
                };
                Rc::make_mut(self.beliefs.or_insert_with(member, fresh)).error = Some(why);
            }
        }
    }
}

/// Wraps `now` in an `Rc`, reusing `before` if the two values are equal.
fn shared<T: PartialEq>(before: Option<&Rc<T>>, now: T) -> Rc<T> {
    before.filter(|before| ***before == now).map_or_else(|| Rc::new(now), Rc::clone)
}

/// Returns the members to query: at most `ASKED_MAX` active members that have an address or are the
/// observed node.
pub fn asked<'a>(
    members: impl Iterator<Item = &'a Rc<SeenMember>>,
) -> impl Iterator<Item = &'a Rc<SeenMember>> {
    members
        .filter(|member| {
            member.view.status.is_active() && (member.view.is_self || member.view.address.is_some())
        })
        .take(ASKED_MAX)
}

/// Returns `true` if the error means that the observed node does not support the query.
fn is_too_old(why: &str) -> bool {
    why.starts_with("not a request")
}

/// Deserialises a response as `T`, or passes on its error.
fn read<T: serde::de::DeserializeOwned>(value: Result<Json, String>) -> Result<T, String> {
    value.and_then(|value| serde_json::from_str(value.0.get()).map_err(|error| error.to_string()))
}

/// Returns a description of the active members that are not queried and the reasons, or `None` if all
/// are queried.
pub(in crate::live) fn unasked(view: &View) -> Option<String> {
    let asked: Vec<&NodeId> = asked(view.members.values()).map(|member| &member.view.id).collect();
    let active = view.members.values().filter(|member| member.view.status.is_active());
    let unasked: Vec<_> = active.filter(|member| !asked.contains(&&member.view.id)).collect();
    let addressless = unasked.iter().filter(|member| member.view.address.is_none());
    let addressless: Vec<&str> = addressless.map(|member| member.view.id.as_str()).collect();
    unasked_words(&addressless, unasked.len() - addressless.len())
}

/// Describes the active members that are not queried: those without an address, and `too_many` others that
/// exceed the limit.
fn unasked_words(addressless: &[&str], too_many: usize) -> Option<String> {
    let counted = |count| counted(count, "member is", "members are");
    let addressless = match addressless {
        [] => None,
        [one] => Some(format!("{one} is not asked: it has no address.")),
        _ => Some(format!("{} not asked: they have no address.", counted(addressless.len()))),
    };
    let too_many =
        (too_many > 0).then(|| format!("{} not asked: {ASKED_MAX} is the most.", counted(too_many)));
    let sentences: Vec<String> = addressless.into_iter().chain(too_many).collect();
    (!sentences.is_empty()).then(|| sentences.join(" "))
}

#[cfg(test)]
#[path = "around_tests.rs"]
mod tests;
