//! What happens in a node, for those who follow it: watchers of keys, observers
//! of everything, and the recent trace. Each of them is bounded: a slow
//! follower misses steps in between, never the newest state, and trace records
//! that were dropped are counted. It never acts on the engine, but for asking
//! the other members how they are while somebody observes.

use crate::convert;
use crate::disk::DiskWatch;
use crate::driver::Listener;
use crate::gate::Gate;
use crate::incidents::Incidents;
use crate::minutes::Minutes;
use crate::timings::Timings;
use crate::trace::Trace;
use rumormill_api::{MemberEvent, exact};
use rumormill_core::store::Key;
use rumormill_core::{Duration, Engine, Event, Instant, Kind, NodeId, Store, TraceEvent, TraceRecord};
use std::collections::{BTreeMap, VecDeque};
use std::hash::{BuildHasher, RandomState};
use std::mem;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use tokio::sync::{Notify, broadcast, watch};

pub use crate::trace::RECENT_MAX;

/// Trace records that wait for one observer; the oldest are dropped beyond
/// that. A guess.
pub const OBSERVED_MAX: usize = 4_096;

/// Changes of keys that are remembered for watchers that come back; whoever
/// was away for longer is told everything. A guess: some seconds of a busy
/// node, a quarter of a megabyte.
pub const CHANGES_MAX: usize = 4_096;

/// How often the other members are asked how they are while somebody observes.
const SURVEY_INTERVAL: Duration = Duration::from_secs(1);

/// For so long after someone has asked for the recent trace, messages are
/// part of it: whoever follows what happens here by asking again and again
/// sees them too. A guess: some such questions.
const ASKED_SPAN: Duration = Duration::from_secs(10);

/// How many of them are asked each time.
const SURVEYED: u32 = 16;

/// A key reads differently.
#[derive(Debug, Clone)]
pub(crate) struct Change {
    /// Counts the changes of this node's life.
    number: u64,
    pub(crate) key: Key,
    pub(crate) kind: Kind,
    pub(crate) at: Instant,
    /// From whom it came; none for a write of this node.
    pub(crate) from: Option<NodeId>,
}

/// What a follower wants to hear of.
#[derive(Debug)]
enum Interest {
    Keys(String),
    Members,
}

/// What has changed since a follower last looked.
#[derive(Debug, Default)]
pub(crate) struct Changes {
    pub(crate) keys: BTreeMap<(Key, Kind), Change>,
    pub(crate) members: BTreeMap<NodeId, MemberEvent>,
    /// Did anything else happen?
    pub(crate) is_any: bool,
}

impl Changes {
    /// The changes of keys, oldest first.
    pub(crate) fn in_order(self) -> Vec<Change> {
        let mut changes: Vec<Change> = self.keys.into_values().collect();
        changes.sort_by_key(|change| change.number);
        changes
    }
}

/// One follower's note of what has changed. Grows with the keys or members
/// that there are, not with how often they change.
#[derive(Debug)]
pub(crate) struct Subscription {
    interest: Interest,
    changes: Mutex<Changes>,
    changed: Notify,
}

impl Subscription {
    /// What has changed since the last call.
    pub(crate) fn take(&self) -> Changes {
        mem::take(&mut *self.changes())
    }

    /// Comes back when something that it is about has changed since the last time.
    pub(crate) async fn changed(&self) {
        self.changed.notified().await;
    }

    fn on_event(&self, event: &Event, change: Option<&Change>, now: Instant) {
        let mut changes = self.changes();
        changes.is_any = true;
        match (&self.interest, event, change) {
            (Interest::Keys(prefix), _, Some(change)) if change.key.as_str().starts_with(prefix) => {
                changes.keys.insert((change.key.clone(), change.kind), change.clone());
                self.changed.notify_one();
            }
            (Interest::Members, Event::Member { id, status, was, incarnation }, _) => {
                let (at_us, incarnation) = (now.as_micros(), *incarnation);
                let untold = changes.members.get(id).map(|untold| untold.was);
                let was = untold.unwrap_or(*was);
                let told = MemberEvent { at_us, id: id.clone(), incarnation, status: *status, was };
                changes.members.insert(id.clone(), told);
                self.changed.notify_one();
            }
            _ => {}
        }
    }

    fn changes(&self) -> MutexGuard<'_, Changes> {
        self.changes.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Where a watcher of keys begins.
#[derive(Debug, Clone)]
pub(crate) enum Start {
    /// With the next change.
    Now,
    /// With all that is there.
    Current,
    /// After the event with this id, if that can be told; else with all that is there.
    After(String),
}

/// A watcher's beginning.
#[derive(Debug)]
pub(crate) struct Begun {
    pub(crate) subscription: Arc<Subscription>,
    /// What it has missed.
    pub(crate) missed: Vec<Change>,
    pub(crate) told: Preamble,
}

/// What a watcher is told before the first event.
#[derive(Debug, Clone)]
pub(crate) enum Preamble {
    /// Nothing: it goes on where it was.
    Nothing,
    /// Where it stands: from here on it can go on later.
    Place(String),
    /// All that is there follows, and whatever else it knew is gone. Only whoever has read the last of that stands here;
    /// nobody has to if there is nothing.
    Everything { place: String, is_empty: bool },
}

/// The followers of one node.
#[derive(Debug)]
pub(crate) struct Events {
    node: NodeId,
    recent: Trace,
    /// Is the engine to trace even when nobody observes?
    traces_always: bool,
    observed: Option<broadcast::Sender<TraceRecord>>,
    survey_at: Option<Instant>,
    /// Until when the engine traces because someone asked for the trace.
    asked_until: Option<Instant>,
    subscriptions: Vec<Weak<Subscription>>,
    /// Hash and length of the member list. Its receivers wake at every change of a member or a service.
    cluster: watch::Sender<(u64, usize)>,
    /// Tells this node's numbers from those of others and of its other lives.
    life: u64,
    /// The last changes of keys, oldest first, numbered without a gap.
    changes: VecDeque<Change>,
    /// The number of the last change.
    changed: u64,
    pub(crate) timings: Timings,
    pub(crate) minutes: Minutes,
    pub(crate) incidents: Incidents,
    pub(crate) gate: Gate,
    /// How the node's disk does, if it has one.
    pub(crate) disk: Option<DiskWatch>,
}

impl Events {
    pub(crate) fn new(engine: &Engine<Store>, traces_always: bool, now: Instant) -> Self {
        Self {
            node: engine.id().clone(),
            recent: Trace::default(),
            traces_always,
            observed: None,
            survey_at: None,
            asked_until: None,
            subscriptions: Vec::new(),
            cluster: watch::Sender::default(),
            life: RandomState::new().hash_one(std::process::id()),
            changes: VecDeque::new(),
            changed: 0,
            timings: Timings::new(now),
            gate: Gate::default(),
            minutes: Minutes::new(engine, now),
            incidents: Incidents::default(),
            disk: None,
        }
    }

    /// Notes something that the engine does not know of.
    pub(crate) fn note(&mut self, event: TraceEvent, now: Instant) {
        let record = TraceRecord { at: now, node: Some(self.node.clone()), event };
        if let Some(observed) = &self.observed {
            // Nobody may be listening any more; the next tick finds that out.
            let _ = observed.send(record.clone());
        }
        self.recent.push(record);
    }

    /// The recent trace, oldest first; it says how much is forgotten. From
    /// now on, for a while, messages are part of it.
    pub(crate) fn recent(&mut self, engine: &mut Engine<Store>, now: Instant) -> Vec<TraceRecord> {
        self.asked_until = Some(now + ASKED_SPAN);
        engine.set_tracing(true);
        self.recent.records()
    }

    /// Follows the keys with a prefix.
    pub(crate) fn watch(&mut self, prefix: &str, start: &Start, engine: &Engine<Store>) -> Begun {
        let subscription = self.subscribe(Interest::Keys(prefix.to_owned()));
        let place = self.id(self.changed);
        let missed = match start {
            Start::Now => return Begun { subscription, missed: Vec::new(), told: Preamble::Place(place) },
            Start::Current => None,
            Start::After(id) => self.since(id, prefix),
        };
        let Some(missed) = missed else {
            let is_empty = convert::page(engine, prefix, None, 1).0.is_empty();
            return Begun {
                subscription,
                missed: Vec::new(),
                told: Preamble::Everything { place, is_empty },
            };
        };
        Begun { subscription, missed, told: Preamble::Nothing }
    }

    /// What a watcher is told of these changes.
    pub(crate) fn events(&self, changes: &[Change], engine: &Engine<Store>) -> Vec<exact::WatchEvent> {
        let mut events = watch_events(engine, changes);
        for (event, change) in events.iter_mut().zip(changes) {
            event.id = Some(self.id(change.number));
        }
        events
    }

    /// The changes after the one with this id, each key's last one only. None
    /// if some of them are forgotten, or the id is from another life.
    fn since(&self, id: &str, prefix: &str) -> Option<Vec<Change>> {
        let (life, number) = id.split_once('-')?;
        let number: u64 = number.parse().ok()?;
        let oldest = self.changed - self.changes.len() as u64;
        if u64::from_str_radix(life, 16) != Ok(self.life) || !(oldest..=self.changed).contains(&number) {
            return None;
        }
        let missed = self.changes.iter().filter(|change| change.number > number);
        let missed = missed.filter(|change| change.key.as_str().starts_with(prefix));
        let keys = missed.map(|change| ((change.key.clone(), change.kind), change.clone())).collect();
        Some(Changes { keys, ..Changes::default() }.in_order())
    }

    fn id(&self, number: u64) -> String {
        format!("{:016x}-{number}", self.life)
    }

    /// Follows the members' statuses.
    pub(crate) fn watch_members(&mut self) -> Arc<Subscription> {
        self.subscribe(Interest::Members)
    }

    /// Follows members, their tags and their services.
    pub(crate) fn watch_cluster(&self) -> watch::Receiver<(u64, usize)> {
        self.cluster.subscribe()
    }

    fn subscribe(&mut self, interest: Interest) -> Arc<Subscription> {
        self.subscriptions.retain(|subscription| subscription.strong_count() > 0);
        let (changes, changed) = (Mutex::default(), Notify::new());
        let subscription = Arc::new(Subscription { interest, changes, changed });
        self.subscriptions.push(Arc::downgrade(&subscription));
        subscription
    }

    /// Numbers a change of a key and remembers it for those who come back.
    fn remember(&mut self, event: &Event, now: Instant) -> Option<Change> {
        let Event::Changed { key, kind, from } = event else { return None };
        self.changed += 1;
        let (number, key, from) = (self.changed, key.clone(), from.clone());
        let change = Change { number, key, kind: *kind, at: now, from };
        if self.changes.len() == CHANGES_MAX {
            self.changes.pop_front();
        }
        self.changes.push_back(change.clone());
        Some(change)
    }

    /// Follows everything. The engine traces and surveys until the last one
    /// who observes has dropped the receiver.
    pub(crate) fn observe(
        &mut self,
        engine: &mut Engine<Store>,
        now: Instant,
    ) -> (Arc<Subscription>, broadcast::Receiver<TraceRecord>) {
        let sender = self.observed.get_or_insert_with(|| broadcast::Sender::new(OBSERVED_MAX));
        let receiver = sender.subscribe();
        engine.set_tracing(true);
        self.survey_at.get_or_insert(now);
        (self.subscribe(Interest::Keys(String::new())), receiver)
    }
}

/// What reads differently now, in the order of the changes.
fn watch_events(engine: &Engine<Store>, changed: &[Change]) -> Vec<exact::WatchEvent> {
    let event = |change: &Change| exact::WatchEvent {
        id: None,
        at_us: change.at.as_micros(),
        from: change.from.clone(),
        key: change.key.as_str().to_owned(),
        kind: change.kind,
        entry: convert::entry_of(engine, &change.key, change.kind),
    };
    changed.iter().map(event).collect()
}

impl Events {
    /// Those who follow keys, members or everything.
    pub(crate) fn followers(&self) -> u64 {
        self.subscriptions.iter().filter(|subscription| subscription.strong_count() > 0).count() as u64
    }

    /// Most changes that wait for one of them.
    pub(crate) fn most_behind(&self) -> u64 {
        let waiting = self.subscriptions.iter().filter_map(Weak::upgrade);
        waiting.map(|subscription| subscription.changes().keys.len() as u64).max().unwrap_or_default()
    }

    /// Is the engine to trace even when nobody observes?
    pub(crate) fn trace_always(&mut self, always: bool, engine: &mut Engine<Store>) {
        self.traces_always = always;
        self.set_tracing(engine);
    }

    fn set_tracing(&self, engine: &mut Engine<Store>) {
        engine.set_tracing(self.traces_always || self.observed.is_some() || self.asked_until.is_some());
    }
}

impl Listener<Store> for Events {
    fn on_event(&mut self, event: Event, engine: &Engine<Store>, now: Instant) {
        let now = engine.state().unix(now);
        if let Event::Changed { key, kind, from } = &event {
            self.timings.arrived(key, *kind, from.as_ref(), engine.state(), now);
            if let Some(disk) = &self.disk {
                disk.note_waiting(engine.state().unsaved());
            }
        }
        // The hash leaves out members that are gone.
        if matches!(event, Event::Member { .. } | Event::Service { .. }) {
            self.cluster.send_modify(|_| {});
        }
        self.incidents.on_event(&event, engine.members(), now);
        let change = self.remember(&event, now);
        for subscription in self.subscriptions.iter().filter_map(Weak::upgrade) {
            subscription.on_event(&event, change.as_ref(), now);
        }
        self.note(TraceEvent::Node(event), now);
    }

    fn on_drained(&mut self, engine: &Engine<Store>) {
        self.gate.update(engine);
        let list = (engine.members().hash().0, engine.members().len());
        self.cluster.send_if_modified(|last| mem::replace(last, list) != list);
    }

    fn record_latency(&mut self, span: std::time::Duration) {
        self.timings.merge.observe(span.as_secs_f64());
    }

    fn clock_set(&mut self, engine: &mut Engine<Store>, unix: Instant, now: Instant) {
        engine.set_unix(unix, now);
    }

    fn deadline(&self) -> Option<Instant> {
        [self.survey_at, self.asked_until, Some(self.minutes.deadline())].into_iter().flatten().min()
    }

    fn tick(&mut self, engine: &mut Engine<Store>, now: Instant) {
        self.minutes.tick(engine, now);
        if self.survey_at.is_some_and(|at| at <= now) {
            self.survey_at = None;
            if self.observed.as_ref().is_some_and(|observed| observed.receiver_count() > 0) {
                engine.survey(SURVEYED, now);
                self.survey_at = Some(now + SURVEY_INTERVAL);
            } else {
                self.observed = None;
            }
        }
        self.asked_until.take_if(|until| *until <= now);
        self.set_tracing(engine);
    }
}
