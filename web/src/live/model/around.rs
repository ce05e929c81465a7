//! What other members say, asked through the observed node: what each believes of whom, which services there are, how
//! each is configured, what happened at each. A pure book of questions and answers: it reads no clock and sends nothing.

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

/// Questions have numbers from here on, so that their answers are not taken for those to writes.
pub const IDS_FROM: u64 = 1 << 40;

/// Most members that are asked; the rest is counted. A guess: a matrix of more is not read.
pub const ASKED_MAX: usize = 24;

/// How often the same is asked of the same member, in milliseconds.
const AGAIN_MS: u64 = 2_000;

/// How long an answer may take before it is asked again, in milliseconds: longer than the node waits.
const PATIENCE_MS: u64 = 6_000;

/// How often a member is asked whether it has a write, in milliseconds: its whole trace is looked through.
const ARRIVAL_MS: u64 = 1_000;

/// How often a member is asked what it reads under a key, in milliseconds.
const VERSIONS_MS: u64 = 1_000;

/// A write that is not everywhere after so long wants an explanation, in milliseconds: some rounds. A guess.
const LACKED_MS: u64 = 3_000;

/// How often the services are asked for, in milliseconds.
const SERVICES_MS: u64 = 1_000;

/// How often the minutes are asked for while they are in sight, in milliseconds.
const MINUTES_MS: u64 = 30_000;

/// What is in sight, and so worth asking for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Wants {
    /// What each believes of whom.
    pub beliefs: bool,
    /// What happens at each.
    pub events: bool,
    /// Their messages too?
    pub talk: bool,
    /// The minutes of the last day.
    pub minutes: bool,
}

/// What one member believes.
#[derive(Debug, Clone, PartialEq)]
pub struct Belief {
    /// Whom it holds for what. What it says again is shared with what was kept of it, as its links are.
    pub of: Rc<Map<NodeId, Status>>,
    /// With whom it has links.
    pub linked: Rc<Set<NodeId>>,
    /// When it said so, on the page's clock.
    pub at_ms: u64,
    /// Why it was not told the last time, if it was not.
    pub error: Option<String>,
}

/// What was asked.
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
    /// How many writes of the second run the first one has, which is observed.
    Seen(Run, Run),
}

#[derive(Debug, Clone, Default)]
pub struct Around {
    /// What each member believes.
    pub beliefs: Map<NodeId, Rc<Belief>>,
    /// All services of all members, as the observed node sees them; none before it told.
    pub services: Option<Rc<Vec<ServiceView>>>,
    /// What may change at the observed node while it runs, as it is now.
    pub config: Option<serde_json::Map<String, Value>>,
    /// What came of the latest change of the configuration, member by member; none while it is not known.
    pub tuned: Map<NodeId, Option<Result<(), String>>>,
    /// How the latest write through the observed node spreads.
    pub measured: Option<Rc<Measure>>,
    /// The key of which the user wants to know who has what stands under it.
    pub sought: Option<Rc<Sought>>,
    /// What the members remember, while that is being gathered.
    pub past: Option<Gathering>,
    /// The tag by which the observed node tells zones apart.
    pub zone_tag: Option<String>,
    /// What nodes remember.
    pub remembered: Remembered,
    /// Writes that may have ended with a node that was observed.
    pub at_risk: AtRisk,
    /// The message that is looked at.
    pub message: Option<Looked>,
    /// A write that the observed node has not answered yet, by the number of its request.
    prepared: Option<(u64, Measure)>,
    waiting: Map<u64, Question>,
    asked_ms: Map<Question, u64>,
    /// What is known of the members' traces.
    pub traces: Traces,
    /// Is the observed node too old to ask members for their messages?
    is_talk_refused: bool,
    /// Is it too old to ask them what they read under a key?
    pub is_versions_refused: bool,
    next_id: u64,
}

impl Around {
    /// What was told of the latest write stays; nobody is asked about it any more.
    pub fn end_measure(&mut self, now_ms: u64) {
        if let Some(measure) = &mut self.measured {
            Rc::make_mut(measure).ended_ms.get_or_insert(now_ms);
        }
    }

    /// What of it holds through another node of the same cluster.
    pub fn handed_over(self) -> Self {
        Self {
            measured: self.measured,
            at_risk: self.at_risk,
            remembered: self.remembered.handed_over(),
            ..Self::default()
        }
    }

    /// Asks how many writes the observed run has made.
    pub fn ask_made(&mut self, status: &StatusView, now_ms: u64) -> Request {
        let run = (status.node.clone(), status.generation);
        self.ask(Question::Seen(run.clone(), run), &status.node, now_ms)
    }

    /// What is to be asked now.
    pub fn due(&mut self, view: &View, wants: Wants, now_ms: u64) -> Vec<Request> {
        let Some(own) = view.node() else { return Vec::new() };
        let mut due = vec![(Question::Services, SERVICES_MS)];
        // Whoever lacks a write may be cut off from all that have it: that shows in their links.
        let is_lacked = self
            .measured
            .as_ref()
            .is_some_and(|measure| measure.age_ms(now_ms) >= LACKED_MS && !measure.is_over(now_ms));
        for member in asked(view.members.values()) {
            let id = member.view.id.clone();
            if wants.events && !member.view.is_self {
                // What happened before anyone asked is not what happens.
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

    /// How many services are degraded or down.
    pub fn services_not_up(&self) -> usize {
        self.services.iter().flat_map(|all| all.iter()).filter(|it| it.health != Health::Up).count()
    }

    /// What is to be asked now of what nodes remember.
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
        // Any change of its store may be a write of its own, and any question may be refused.
        let has_moved =
            self.asked_ms.get(&seen(&observed)).is_some_and(|asked_ms| *asked_ms <= view.moved_ms);
        let mut due =
            vec![(Question::ZoneTag, MINUTES_MS), (seen(&observed), if has_moved { 0 } else { AGAIN_MS })];
        due.extend(self.at_risk.earlier(&observed).map(|run| (seen(run), SERVICES_MS)));
        // Messages push other events out of the feed sooner than out of the node's memory.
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

    /// Asks those questions that were not asked for as long as stands beside them, in milliseconds.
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

    /// A write is asked of the observed node: if it comes about, its way is followed. `clock_us` is the node's clock.
    pub fn prepare(&mut self, request: &Request, own: &NodeId, clock_us: u64, now_ms: u64) {
        let key = request.command.key().to_owned();
        self.prepared = Some((request.id, Measure::new(request.id, key, own.clone(), clock_us, now_ms)));
    }

    /// The observed node has answered a write. True if its way is followed from now on.
    pub fn written(&mut self, id: u64, outcome: &Reply, members: &Map<NodeId, Rc<SeenMember>>) -> bool {
        let Some((_, measure)) = self.prepared.take_if(|(prepared, _)| *prepared == id) else { return false };
        if !matches!(outcome, Reply::Done(_) | Reply::Gone { changed: true }) {
            return false;
        }
        let active = members.values().filter(|member| member.view.status.is_active()).count();
        let asked: Vec<_> = asked(members.values()).map(|member| member.view.id.clone()).collect();
        let left_out = active.saturating_sub(asked.len());
        self.measured = Some(Rc::new(measure.among(asked.into_iter(), left_out)));
        // Whoever was asked about the write before is asked about this one.
        self.waiting.retain(|_, question| !matches!(question, Question::Arrival(_)));
        self.asked_ms.retain(|question, _| !matches!(question, Question::Arrival(_)));
        true
    }

    /// From now on members are asked about this key, or about none. True if that is another one.
    pub fn seek(&mut self, key: Option<&str>) -> bool {
        if self.sought.as_ref().map(|sought| sought.key.as_str()) == key {
            return false;
        }
        self.sought = key.map(|key| Rc::new(Sought::new(key.to_owned())));
        self.waiting.retain(|_, question| !matches!(question, Question::Versions(_)));
        self.asked_ms.retain(|question, _| !matches!(question, Question::Versions(_)));
        true
    }

    /// What stood under a key at the observed node went, or under any key something may have changed.
    pub fn moved(&mut self, key: Option<&str>, now_ms: u64) {
        if let Some(sought) = self.sought.as_mut().filter(|sought| key.is_none_or(|key| sought.key == key)) {
            Rc::make_mut(sought).changed(now_ms);
        }
    }

    /// Asks how the observed node is configured.
    pub fn ask_config(&mut self, own: &NodeId, now_ms: u64) -> Request {
        self.tuned.clear();
        self.ask(Question::Config, own, now_ms)
    }

    /// Asks members to change their configuration.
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

    /// Asks members for all that they remember.
    pub fn ask_past(&mut self, members: &[NodeId], own: &NodeId, now_ms: u64) -> Vec<Request> {
        self.past = Some(Gathering::new(members.iter().cloned(), now_ms));
        members.iter().map(|member| self.ask(Question::Past(member.clone()), own, now_ms)).collect()
    }

    /// Looks at a message, or at none, and asks whoever is at its other end what it remembers of it.
    pub fn look_at(&mut self, message: Option<Message>, own: &NodeId, now_ms: u64) -> Option<Request> {
        let other = message.as_ref().and_then(|message| message.other.clone());
        self.message = message.map(|message| Looked { message, told: None });
        other.map(|other| self.ask(Question::OtherEnd(other), own, now_ms))
    }

    /// Takes in an answer. What happened at a member, if it was that.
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
                // What is as it was stays shared with what was kept of it.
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
                // Its messages until now are passed over.
                self.traces.miss_talk(&member);
                return self.traces.trace(member, read(value).unwrap_or_default());
            }
            Question::Talk(member) => match read::<PastView>(value) {
                Ok(past) => return self.traces.talk(member, past, asked_ms, now_ms),
                Err(why) => {
                    // It may have been started again since, and forgotten what it had noted.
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
                // By now another message may be looked at.
                let looked = self.message.as_mut().filter(|looked| looked.message.other == Some(member));
                if let Some(looked) = looked {
                    looked.told = Some(read::<PastView>(value).map(|past| looked.message.told(&past)));
                }
            }
        }
        Account::default()
    }

    /// What of it is kept of a moment.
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

    /// Another node is observed, or another life of it: nothing that was asked will be answered.
    pub fn interrupt(&mut self) {
        self.waiting.clear();
        (self.prepared, self.past) = (None, None);
        // Whoever answers next may be newer.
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
        // One that was never answered is given up.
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

/// What is as it was stays what it was.
fn shared<T: PartialEq>(before: Option<&Rc<T>>, now: T) -> Rc<T> {
    before.filter(|before| ***before == now).map_or_else(|| Rc::new(now), Rc::clone)
}

/// Those that can be asked: active, with an address.
pub fn asked<'a>(
    members: impl Iterator<Item = &'a Rc<SeenMember>>,
) -> impl Iterator<Item = &'a Rc<SeenMember>> {
    members
        .filter(|member| {
            member.view.status.is_active() && (member.view.is_self || member.view.address.is_some())
        })
        .take(ASKED_MAX)
}

/// Does the observed node not know such a question?
fn is_too_old(why: &str) -> bool {
    why.starts_with("not a request")
}

/// What was answered, as what was asked for.
fn read<T: serde::de::DeserializeOwned>(value: Result<Json, String>) -> Result<T, String> {
    value.and_then(|value| serde_json::from_str(value.0.get()).map_err(|error| error.to_string()))
}

/// Who is not asked, and why.
pub(in crate::live) fn unasked(view: &View) -> Option<String> {
    let asked: Vec<&NodeId> = asked(view.members.values()).map(|member| &member.view.id).collect();
    let active = view.members.values().filter(|member| member.view.status.is_active());
    let unasked: Vec<_> = active.filter(|member| !asked.contains(&&member.view.id)).collect();
    let addressless = unasked.iter().filter(|member| member.view.address.is_none());
    let addressless: Vec<&str> = addressless.map(|member| member.view.id.as_str()).collect();
    unasked_words(&addressless, unasked.len() - addressless.len())
}

/// Who is active and yet has no row, and why: those without an address, and those beyond the most that are asked.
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
