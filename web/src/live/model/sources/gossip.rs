//! The data of the stage: which members it queries, their samples, and the writes that it follows. `queries` sends the requests.

use crate::live::model::sources::events::{EventLog, WriteId};
use crate::live::model::sources::flash::{Flash, LATENCY_MS, is_flood, sampled_flashes};
use crate::live::model::sources::key_history::KeyHistory;
use crate::live::model::sources::propagation::Propagation;
use crate::live::model::sources::reading::Reading;
use crate::live::model::sources::write_route::Measurement;
use rumormill_api::causes::is_browser_tab;
use rumormill_api::demo::gossip::{DemoStatus, Experiment, SPREAD_KEY, StrategyWrite};
use rumormill_api::demo::{Action, DemoKind};
use rumormill_api::room::{Audience, RUMOR_KEY, ReportedArrival};
use rumormill_api::sample::{FLOOD_INTERVAL_MS, INTERVAL_MS, Sample, SampleRequest};
use rumormill_api::{ArrivalView, MemberView};
use rumormill_core::ordered::Map;
use rumormill_core::{NodeId, Status, Strategy};

/// Maximum number of members that are queried in addition to the selected one.
pub const QUERIED_MAX: usize = 24;

/// Time for which a flood is assumed to continue after a sample has shown it, in milliseconds.
const FLOOD_MS: u64 = 3_000;

/// Time without an update after which the samples are outdated, in milliseconds. A hidden tab is not updated.
const GAP_MAX_MS: u64 = 5_000;

/// Time by which a write may precede the selection of its key and still count as observed, in microseconds. The dialog for a
/// write does both at once.
const SELECTION_US: u64 = 2_000_000;

/// Time for which a complete route stays on the stage although there are newer writes, in milliseconds.
const HOLD_MS: u64 = 1_500;

/// The selection that the stage shows.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Focus<'a> {
    /// Without a key, the route follows the latest write to any key.
    pub key: Option<&'a str>,
    pub member: Option<&'a NodeId>,
    pub shows_routes: bool,
    /// Whether to sample the members, which makes them trace their messages.
    pub takes_samples: bool,
}

/// The connected node's view of the cluster.
#[derive(Debug)]
pub struct Surroundings<'a> {
    /// The members that count towards the size of the cluster.
    pub members: Vec<&'a MemberView>,
    pub demo: Option<DemoKind>,
    pub events: &'a EventLog,
    /// The time on the connected node's clock, in microseconds.
    pub clock_us: u64,
}

/// Identifies one of the routes that are measured.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum RouteSlot {
    Latest,
    Race(usize),
}

#[derive(Debug, Clone, Default)]
pub struct GossipState {
    /// The members that are queried.
    pub members: Vec<NodeId>,
    /// The key whose values are sampled.
    pub key: Option<String>,
    /// The node of which each member's view is sampled: one that has failed, or else the selected one.
    pub subject: Option<NodeId>,
    pub readings: Map<NodeId, Result<Reading, String>>,
    pub history: KeyHistory,
    /// The connected node's refusal to read the key. The samples then continue without it.
    pub key_error: Option<String>,
    /// `None` unless the cluster is a demo in one process.
    pub demo: Option<DemoStatus>,
    /// Whether a sample has ever shown a room.
    pub has_room: bool,
    /// The reports of the phones in the demo's room.
    pub audience: Option<Audience>,
    pub latest: Option<Measurement>,
    /// The routes of the demo's latest experiment, if that is a race.
    pub race: Vec<Measurement>,
    flood_until_ms: u64,
    /// The messages in the samples that have arrived since the last call of [`GossipState::take_messages`].
    new_messages: Vec<Flash>,
    /// The key of the latest focus.
    selected_key: Option<String>,
    /// The time from which writes count as observed, in microseconds on the connected node's clock.
    observed_since_us: u64,
    updated_ms: Option<u64>,
}

/// The kinds of pending queries that no longer apply.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Outdated {
    pub samples: bool,
    pub routes: bool,
}

impl GossipState {
    /// Follows the selection and the writes.
    pub fn update(&mut self, cluster: &Surroundings<'_>, focus: Focus<'_>, now_ms: u64) -> Outdated {
        let is_resumed = self.updated_ms.replace(now_ms).is_none_or(|at_ms| now_ms > at_ms + GAP_MAX_MS);
        let has_new_focus = self.selected_key.as_deref() != focus.key;
        if is_resumed || has_new_focus {
            self.selected_key = focus.key.map(str::to_owned);
            self.observed_since_us = cluster.clock_us.saturating_sub(SELECTION_US);
            self.history = KeyHistory::default();
            self.readings.clear();
        }
        let has_new_write = focus.shows_routes && self.follow_writes(cluster, focus, now_ms);
        let has_new_race = focus.shows_routes && self.follow_race(now_ms);
        let route = if focus.shows_routes { self.latest.as_ref() } else { None };
        self.members = queried_members(cluster, route.map(Measurement::writer), focus.member);
        self.readings.retain(|member, _| focus.takes_samples && self.members.contains(member));

        let key = focus.key.or(route.map(|route| route.propagation.key.as_str()));
        let has_new_key = self.key.as_deref() != key;
        if has_new_key {
            self.key = key.map(str::to_owned);
            self.key_error = None;
            self.history = KeyHistory::default();
            for reading in self.readings.values_mut().flatten() {
                reading.sample.entry = None;
            }
        }
        let has_new_subject = self.select_subject(cluster, focus);
        self.advance_routes(cluster, now_ms);
        Outdated {
            samples: is_resumed || has_new_focus || has_new_key || has_new_subject,
            routes: has_new_write || has_new_race,
        }
    }

    /// Discards the samples, because the stage is hidden or the connection has ended.
    pub fn interrupt(&mut self) {
        self.updated_ms = None;
        self.members.clear();
        self.readings.clear();
        self.demo = None;
        self.audience = None;
        self.key_error = None;
    }

    /// Returns the interval at which each member is queried, in milliseconds.
    pub fn interval_ms(&self, now_ms: u64) -> u64 {
        if self.is_flooded(now_ms) { FLOOD_INTERVAL_MS } else { INTERVAL_MS }
    }

    /// Returns `true` if members send more writes than their samples contain.
    pub fn is_flooded(&self, now_ms: u64) -> bool {
        now_ms < self.flood_until_ms
    }

    pub fn sample_request(&self, id: u64, member: NodeId) -> SampleRequest {
        let cursor = self.reading(&member).and_then(|reading| reading.cursor);
        SampleRequest {
            id,
            member,
            key: if self.key_error.is_none() { self.key.clone() } else { None },
            subject: self.subject.clone(),
            after: Some(cursor.unwrap_or_default()),
        }
    }

    pub fn on_sample(&mut self, member: NodeId, response: Result<Sample, String>, now_ms: u64) {
        let mut sample = match response {
            Ok(sample) => sample,
            Err(error) => {
                // The connected node is queried first, and fails only if it refuses the request.
                if self.members.first() == Some(&member) && self.key.is_some() {
                    self.key_error.get_or_insert_with(|| error.clone());
                }
                self.history.forget(&member);
                self.readings.insert(member, Err(error));
                return;
            }
        };
        if let Some(demo) = sample.demo.take() {
            self.demo = Some(demo);
        }
        if let Some(room) = sample.room.take() {
            self.has_room = true;
            self.audience = Some(room);
        }
        if let Some(latest) = &mut self.latest {
            latest.note_strategy(
                &member,
                sample.strategy,
                sample.activity.as_ref().map(|activity| activity.at_us),
            );
        }
        let activity = sample.activity.take();
        if let Some(activity) = &activity {
            if is_flood(activity) {
                self.flood_until_ms = now_ms + FLOOD_MS;
            }
            self.new_messages.extend(sampled_flashes(&member, activity, self.interval_ms(now_ms), now_ms));
        }
        let shown_ms = now_ms + INTERVAL_MS + LATENCY_MS as u64;
        if self.key_error.is_none() {
            self.history.record(&member, sample.entry.as_ref(), activity.as_ref(), shown_ms);
        }
        let cursor = activity.map(|activity| activity.cursor);
        // The tokens were spent at some time since the previous sample, and must not lag behind the messages.
        let reading = Reading::new(self.reading(&member), sample, cursor, shown_ms - INTERVAL_MS);
        self.readings.insert(member, Ok(reading));
    }

    pub fn take_messages(&mut self) -> Vec<Flash> {
        std::mem::take(&mut self.new_messages)
    }

    pub fn reading(&self, member: &NodeId) -> Option<&Reading> {
        self.readings.get(member)?.as_ref().ok()
    }

    /// Returns `true` if the samples report the messages that this member sends.
    pub fn is_traced(&self, member: &NodeId) -> bool {
        self.reading(member).is_some_and(|reading| reading.cursor.is_some())
    }

    pub fn experiment(&self) -> Option<&Experiment> {
        self.demo.as_ref()?.experiment.as_ref()
    }

    /// Returns `true` if the demo reports that a member is not running.
    pub fn is_stopped(&self, member: &NodeId) -> bool {
        self.demo.as_ref().is_some_and(|demo| demo.stopped.contains(member))
    }

    /// Returns `true` if the demo's split separates two members. A phone is on the side of its host.
    pub fn are_separated(&self, one: &NodeId, other: &NodeId) -> bool {
        let is_far = |member: &NodeId| {
            let host = self.audience.as_ref().and_then(|audience| audience.phone(member)?.host.as_ref());
            self.demo.as_ref().is_some_and(|demo| demo.far_side.contains(host.unwrap_or(member)))
        };
        is_far(one) != is_far(other)
    }

    /// Returns the strategy that all responding members use.
    pub fn common_strategy(&self) -> Option<Strategy> {
        let mut strategies = self.readings.values().flatten().map(|reading| reading.sample.strategy);
        let first = strategies.next()?;
        strategies.all(|other| other == first).then_some(first)
    }

    pub fn is_measuring(&self) -> bool {
        self.latest.as_ref().is_some_and(|latest| !latest.has_ended)
    }

    /// Returns the routes that are measured.
    pub fn routes(&self) -> impl Iterator<Item = (RouteSlot, &Measurement)> {
        let race = self.race.iter().enumerate().map(|(index, route)| (RouteSlot::Race(index), route));
        self.latest.iter().map(|route| (RouteSlot::Latest, route)).chain(race)
    }

    pub fn route_mut(&mut self, slot: RouteSlot) -> Option<&mut Measurement> {
        match slot {
            RouteSlot::Latest => self.latest.as_mut(),
            RouteSlot::Race(index) => self.race.get_mut(index),
        }
    }

    /// Returns `true` if the subject has changed.
    fn select_subject(&mut self, cluster: &Surroundings<'_>, focus: Focus<'_>) -> bool {
        let stopped = self.demo.as_ref().and_then(|demo| demo.stopped.last());
        let doubted =
            cluster.members.iter().find(|member| matches!(member.status, Status::Suspect | Status::Down));
        let subject = stopped.or(doubted.map(|member| &member.id)).or(focus.member);
        if self.subject.as_ref() == subject {
            return false;
        }
        self.subject = subject.cloned();
        for reading in self.readings.values_mut().flatten() {
            reading.sample.subject_status = None;
        }
        true
    }

    /// Starts to measure the latest write, unless the one before it still needs the stage. Returns `true` if it has started.
    fn follow_writes(&mut self, cluster: &Surroundings<'_>, focus: Focus<'_>, now_ms: u64) -> bool {
        self.latest.take_if(|latest| focus.key.is_some_and(|key| key != latest.propagation.key));
        let Some(NewestWrite { key, write, at_us }) = self.newest_write(cluster, focus) else { return false };
        if let Some(latest) = &self.latest {
            // The visitor's write must not wait. Other frequent writes would cut every replay short.
            let is_visitors = self.announcement(write).is_some();
            if latest.propagation.write == *write || !(is_visitors || latest.is_over(HOLD_MS, now_ms)) {
                return false;
            }
        }
        let propagation = Propagation::new(key.to_owned(), write.clone(), false, now_ms);
        self.latest = Some(Measurement::new(propagation, at_us >= self.observed_since_us));
        true
    }

    fn newest_write<'a>(
        &'a self,
        cluster: &'a Surroundings<'_>,
        focus: Focus<'a>,
    ) -> Option<NewestWrite<'a>> {
        let received = cluster.events.latest_change(focus.key).and_then(|row| {
            Some(NewestWrite { key: &row.subject, write: row.write.as_ref()?, at_us: row.at_us })
        });
        // The connected node learns of a write late under random gossip, and never across a split. Only the nodes of a demo
        // share a clock.
        let sampled = focus.key.zip(self.history.latest_write()).and_then(|(key, change)| {
            Some(NewestWrite { key, write: change.write.as_ref()?, at_us: change.at_us })
        });
        match (received, sampled) {
            (Some(received), Some(sampled))
                if cluster.demo.is_some() && self.is_newer(&sampled, &received) =>
            {
                Some(sampled)
            }
            (received, sampled) => received.or(sampled),
        }
    }

    /// Compares the times at which two writes were made, as far as the samples show them.
    fn is_newer(&self, sampled: &NewestWrite<'_>, received: &NewestWrite<'_>) -> bool {
        let mut changes = self.history.changes().iter();
        let first_change = changes.find(|change| change.write.as_ref() == Some(received.write));
        sampled.at_us >= first_change.map_or(received.at_us, |change| change.at_us.min(received.at_us))
    }

    /// Measures the writes of a race. Returns `true` if it has discarded or added one.
    fn follow_race(&mut self, now_ms: u64) -> bool {
        let Some(demo) = &self.demo else { return false };
        let race = demo.experiment.as_ref().filter(|experiment| experiment.action == Action::Race);
        let is_of_race = |write: &&StrategyWrite| race.is_some_and(|race| race.number == write.experiment);
        let writes: Vec<&StrategyWrite> = demo.writes.iter().filter(is_of_race).collect();
        let is_same =
            |(route, announced): &(&Measurement, &&StrategyWrite)| route.propagation.write == announced.write;
        let kept = self.race.iter().zip(&writes).take_while(is_same).count();
        let has_changed = kept != self.race.len() || kept != writes.len();
        self.race.truncate(kept);
        for announced in &writes[kept..] {
            let propagation = Propagation::new(SPREAD_KEY.to_owned(), announced.write.clone(), false, now_ms);
            self.race.push(Measurement::new(propagation, true));
        }
        has_changed
    }

    fn announcement(&self, write: &WriteId) -> Option<&StrategyWrite> {
        self.demo.as_ref()?.writes.iter().find(|announced| announced.write == *write)
    }

    /// Sets the arrivals of a room's phones to their latest reports.
    fn record_phones(&self, propagation: &mut Propagation) {
        for phone in self.audience.iter().flat_map(Audience::phones) {
            if let Some(ReportedArrival { arrival, at_us }) = phone.arrival_of(&propagation.write) {
                let from = arrival.from.clone();
                let view = ArrivalView { at_us: Some(*at_us), from, ahead_us: None, within_us: 0 };
                propagation.record(phone.id.clone(), Ok(view));
            } else {
                propagation.responses.remove(&phone.id);
            }
        }
    }

    fn advance_routes(&mut self, cluster: &Surroundings<'_>, now_ms: u64) {
        // A phone's generation comes from its own clock, and its arrival from the room's.
        let nodes: Vec<&MemberView> =
            cluster.members.iter().copied().filter(|member| !is_browser_tab(member)).collect();
        let mut latest = self.latest.take();
        let mut race = std::mem::take(&mut self.race);
        for route in latest.iter_mut().chain(&mut race) {
            let is_unreachable = |member: &&&MemberView| {
                let is_down = member.status == Status::Down && self.reading(&member.id).is_none();
                is_down || self.is_stopped(&member.id) || self.are_separated(route.writer(), &member.id)
            };
            let unreachable = cluster.members.iter().filter(is_unreachable).map(|member| member.id.clone());
            route.unreachable = unreachable.collect();
            route.members.clone_from(&self.members);
            if let Some(announced) = self.announcement(&route.propagation.write) {
                route.announced_strategy = Some(announced.strategy);
                if let Some(at_us) = announced.replaced_us {
                    route.note_replacement(at_us);
                }
            }
            route.propagation.note_generations(&nodes);
            self.record_phones(&mut route.propagation);
            route.skips_waits = self.audience.is_some() && route.propagation.key == RUMOR_KEY;
            route.advance(now_ms);
        }
        self.latest = latest;
        self.race = race;
    }
}

#[derive(Debug, Clone, Copy)]
struct NewestWrite<'a> {
    key: &'a str,
    write: &'a WriteId,
    /// The time at which a node applied the write, in microseconds.
    at_us: u64,
}

/// Returns `true` if the connected node may be able to send a request to `member`. A demo in one process reaches all its
/// nodes, even across a split.
pub fn is_reachable(member: &MemberView, demo: Option<DemoKind>) -> bool {
    match demo {
        _ if member.is_self => true,
        Some(DemoKind::Shop | DemoKind::InProcess) => member.address.is_some() || member.is_outbound_only(),
        _ => member.address.is_some() && member.status != Status::Down,
    }
}

/// Selects the connected node, the writer and the first other members, in this order, and adds the selected one.
fn queried_members(
    cluster: &Surroundings<'_>,
    writer: Option<&NodeId>,
    selected: Option<&NodeId>,
) -> Vec<NodeId> {
    let mut reachable: Vec<&MemberView> =
        cluster.members.iter().copied().filter(|member| is_reachable(member, cluster.demo)).collect();
    let rank = |member: &MemberView| (!member.is_self, Some(&member.id) != writer);
    rumormill_core::sort::sort_by(&mut reachable, |a, b| rank(a).cmp(&rank(b)));
    let ranked = reachable.into_iter().map(|member| &member.id).enumerate();
    ranked
        .filter(|(rank, id)| *rank < QUERIED_MAX || Some(*id) == selected)
        .map(|(_, id)| id.clone())
        .collect()
}
