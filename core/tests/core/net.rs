use bytes::Bytes;
use rumormill_core::engine::{AckId, LinkFailure};
use rumormill_core::state::State;
use rumormill_core::store::Limits;
use rumormill_core::{
    Address, CloseCode, Codec, Duration, Engine, EngineConfig, Event, Generation, Input, Instant, LinkId,
    NodeId, Notice, Output, Service, Store, Tuning, Writer,
};
use std::collections::{BTreeMap, BTreeSet, VecDeque};

pub(crate) fn id(name: &str) -> NodeId {
    NodeId::new(name).expect("a valid name")
}

pub(crate) fn address(name: &str) -> Address {
    Address::new(&format!("ws://{name}/gossip")).expect("a valid address")
}

pub(crate) fn config(name: &str, join: &[&str], tuning: Tuning) -> EngineConfig {
    let mut config = EngineConfig::new("test", id(name));
    config.address = Some(address(name));
    config.join = join.iter().map(|name| address(name)).collect();
    config.tuning = tuning;
    config
}

/// Returns the configuration of a node without an address, such as a browser client.
pub(crate) fn client(name: &str, join: &[&str]) -> EngineConfig {
    let mut config = config(name, join, Tuning::default());
    config.address = None;
    config
}

/// One end of a link: the engine's name and its ID for the link.
pub(crate) type End = (NodeId, LinkId);

/// An event and the node that emitted it.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct NodeEvent {
    pub(crate) node: NodeId,
    pub(crate) event: Event,
}

/// A node's reason for closing a link.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct LinkClose {
    pub(crate) node: NodeId,
    pub(crate) code: CloseCode,
}

pub(crate) struct Net<S: State = Store> {
    pub(crate) now: Instant,
    pub(crate) codec: Codec,
    limits: Limits,
    pub(crate) engines: BTreeMap<NodeId, Engine<S>>,
    pub(crate) events: Vec<NodeEvent>,
    notices: BTreeMap<NodeId, Vec<Notice>>,
    pub(crate) closes: Vec<LinkClose>,
    /// The address of every dial attempt, oldest first.
    pub(crate) dials: Vec<Address>,
    pub(crate) urgent_frame_count: usize,
    /// Ordered pairs of partitioned nodes. Frames between them are dropped silently and dials time out.
    pub(crate) cuts: BTreeSet<(NodeId, NodeId)>,
    /// Addresses to which a dial fails only after five seconds.
    pub(crate) silent_addresses: BTreeSet<Address>,
    /// The pending dials to those addresses, with the times at which they fail.
    silent_dials: VecDeque<(Instant, End)>,
    /// Live nodes whose address refuses all connections.
    pub(crate) refused: BTreeSet<NodeId>,
    /// Ordered pairs of nodes between which a firewall rejects new connections.
    pub(crate) rejected: BTreeSet<(NodeId, NodeId)>,
    /// The time that a frame takes. Dials and closes take none.
    pub(crate) latency: Duration,
    /// The frames in flight, with their arrival times and receivers.
    frames_in_flight: VecDeque<(Instant, NodeId, Input)>,
    links: BTreeMap<End, End>,
    /// The frames sent on each open link whose other end is controlled by the test.
    pub(crate) heard: BTreeMap<End, Vec<Bytes>>,
    accepted: u64,
    queue: VecDeque<(NodeId, Input)>,
}

impl Net<Store> {
    /// Starts nodes that all join through the first one.
    pub(crate) fn joined(names: &[&str], tuning: Tuning) -> Self {
        Self::joined_with(names, tuning, Limits::default())
    }

    pub(crate) fn joined_with(names: &[&str], tuning: Tuning, limits: Limits) -> Self {
        Self { limits, ..Self::empty() }.start_all(names, |config| config.tuning = tuning)
    }

    /// Starts nodes that all join through the first one, each with a configuration that `adjust` has changed.
    pub(crate) fn start_all(mut self, names: &[&str], adjust: impl Fn(&mut EngineConfig)) -> Self {
        for name in names {
            let join: &[&str] = if *name == names[0] { &[] } else { &names[..1] };
            let mut config = config(name, join, Tuning::default());
            adjust(&mut config);
            self.start(config, 1);
        }
        self.run(Duration::from_secs(3));
        self
    }

    pub(crate) fn start(&mut self, mut config: EngineConfig, generation: u64) {
        config.generation = Generation(generation);
        let writer = Writer { node: config.id.clone(), generation: config.generation };
        let store = Store::with_limits(writer, self.limits);
        self.add(config, store);
    }

    /// Starts an outbound-only node that joins `hub`.
    pub(crate) fn start_site(&mut self, name: &str, hub: &str) {
        self.add_site(config(name, &[hub], Tuning::default()));
    }

    pub(crate) fn add_site(&mut self, config: EngineConfig) {
        let name = config.id.clone();
        let store = Store::new(name.clone(), config.generation);
        let seed = self.engines.len() as u64;
        let site = Engine::outbound_only(config, store, seed, self.now).expect("a valid configuration");
        self.engines.insert(name.clone(), site);
        self.hand(name.as_str(), Input::Timeout);
    }

    /// Returns a snapshot of a node: its engine and its links.
    pub(crate) fn copy(&self, name: &str) -> (Engine<Store>, Vec<LinkId>) {
        (self.engines[&id(name)].clone(), self.links_of(name))
    }

    /// Restores a node from a snapshot. Its peers see its links break, but the restored node does not yet.
    pub(crate) fn restore_snapshot(&mut self, name: &str, copy: Engine<Store>) {
        self.kill(name);
        self.engines.insert(id(name), copy);
    }

    /// Breaks all links of a node at both ends.
    pub(crate) fn break_links(&mut self, name: &str) {
        for link in self.links_of(name) {
            self.break_link(&(id(name), link));
            self.queue.push_back((id(name), Input::LinkDown { link, reason: "broken".into() }));
        }
        self.settle();
    }

    fn links_of(&self, name: &str) -> Vec<LinkId> {
        self.links.keys().filter(|(node, _)| *node == id(name)).map(|(_, link)| *link).collect()
    }

    pub(crate) fn agree(&self) -> bool {
        let mut hashes =
            self.engines.values().map(|engine| (engine.state().version().hash, engine.members().hash()));
        let first = hashes.next();
        hashes.all(|hash| Some(hash) == first)
    }
}

impl<S: State> Net<S> {
    pub(crate) fn empty() -> Self {
        Self {
            now: Instant::from_micros(1_000_000),
            codec: Codec::Postcard,
            limits: Limits::default(),
            engines: BTreeMap::new(),
            events: Vec::new(),
            notices: BTreeMap::new(),
            closes: Vec::new(),
            dials: Vec::new(),
            urgent_frame_count: 0,
            cuts: BTreeSet::new(),
            silent_addresses: BTreeSet::new(),
            silent_dials: VecDeque::new(),
            refused: BTreeSet::new(),
            rejected: BTreeSet::new(),
            latency: Duration::ZERO,
            frames_in_flight: VecDeque::new(),
            links: BTreeMap::new(),
            heard: BTreeMap::new(),
            accepted: 0,
            queue: VecDeque::new(),
        }
    }

    pub(crate) fn add(&mut self, config: EngineConfig, state: S) {
        self.add_as(config.id.clone(), config, state);
    }

    /// Starts an engine under a network name that may differ from its node name. The network name determines
    /// its address.
    pub(crate) fn add_as(&mut self, id: NodeId, config: EngineConfig, state: S) {
        let seed = self.engines.len() as u64;
        let engine = Engine::new(config, state, seed, self.now).expect("a valid configuration");
        self.engines.insert(id.clone(), engine);
        self.notices.remove(&id);
        self.drain(&id);
        self.settle();
    }

    /// Kills a node without a graceful leave.
    pub(crate) fn kill(&mut self, name: &str) {
        self.kill_together(&[name]);
    }

    /// Kills nodes at the same instant.
    pub(crate) fn kill_together(&mut self, names: &[&str]) {
        self.engines.retain(|node, _| !names.contains(&node.as_str()));
        self.notices.retain(|node, _| !names.contains(&node.as_str()));
        let ends: Vec<End> =
            self.links.keys().filter(|(node, _)| names.contains(&node.as_str())).cloned().collect();
        for end in ends {
            self.break_link(&end);
        }
        self.settle();
    }

    /// Stops a node without closing its links.
    pub(crate) fn cut_power(&mut self, name: &str) {
        self.engines.remove(&id(name));
        self.links.retain(|(here, _), (there, _)| *here != id(name) && *there != id(name));
    }

    /// Makes the present links between two nodes drop all frames and closes. New links work.
    pub(crate) fn forget_links(&mut self, a: &str, b: &str) {
        let pair = [id(a), id(b)];
        self.links.retain(|(here, _), (there, _)| !pair.contains(here) || !pair.contains(there));
    }

    pub(crate) fn cut(&mut self, left: &[&str], right: &[&str]) {
        for a in left {
            for b in right {
                self.cuts.insert((id(a), id(b)));
                self.cuts.insert((id(b), id(a)));
            }
        }
    }

    /// Puts a firewall between two nodes, which resets their links and rejects new connections.
    pub(crate) fn reject(&mut self, a: &str, b: &str) {
        self.rejected.extend([(id(a), id(b)), (id(b), id(a))]);
        let between = self.links.iter().filter(|(here, there)| here.0 == id(a) && there.0 == id(b));
        for end in between.map(|(here, _)| here.clone()).collect::<Vec<End>>() {
            self.break_link(&end);
            self.queue.push_back((end.0, Input::LinkDown { link: end.1, reason: "reset".into() }));
        }
        self.settle();
    }

    /// Passes an input to an engine, as its driver would.
    pub(crate) fn hand(&mut self, name: &str, input: Input) {
        self.queue.push_back((id(name), input));
        self.settle();
    }

    /// Opens a link to an engine. The test controls the other end.
    pub(crate) fn socket(&mut self, name: &str) -> End {
        let codec = self.codec;
        self.socket_by(name, |link| Input::LinkUp { link, codec })
    }

    /// Opens a link to an engine as a browser client. The test controls the other end.
    pub(crate) fn browser_socket(&mut self, name: &str, page: &str) -> End {
        let codec = self.codec;
        self.socket_by(name, |link| Input::GuestUp { link, codec, name: id(page) })
    }

    fn socket_by(&mut self, name: &str, up: impl FnOnce(LinkId) -> Input) -> End {
        self.accepted += 1;
        let end = (id(name), LinkId::Accepted(self.accepted));
        self.heard.insert(end.clone(), Vec::new());
        self.hand(name, up(end.1));
        end
    }

    /// Runs a command on an engine, and then delivers all resulting messages.
    pub(crate) fn command<T>(&mut self, name: &str, command: impl FnOnce(&mut Engine<S>, Instant) -> T) -> T {
        let node = id(name);
        let now = self.now;
        let result = command(self.engines.get_mut(&node).expect("the node is running"), now);
        self.drain(&node);
        self.settle();
        result
    }

    pub(crate) fn engine(&self, name: &str) -> &Engine<S> {
        &self.engines[&id(name)]
    }

    /// Removes and returns the notices of a node.
    pub(crate) fn take_notices(&mut self, name: &str) -> Vec<Notice> {
        self.notices.remove(&id(name)).unwrap_or_default()
    }

    /// Removes the notices of a node, and returns the waits that have ended, each with its number of acknowledgements.
    pub(crate) fn take_acks(&mut self, name: &str) -> Vec<(AckId, u32)> {
        let finished =
            |notice| if let Notice::Acks { id, acks, .. } = notice { Some((id, acks)) } else { None };
        self.take_notices(name).into_iter().filter_map(finished).collect()
    }

    /// Returns the services that a node knows, each with its member and the health that the node reports.
    pub(crate) fn services(&self, name: &str) -> impl Iterator<Item = (&NodeId, Service)> {
        let instances = self.engine(name).instances();
        instances
            .map(|(member, instance)| (&member.id, instance.service_with_effective_health(member.status)))
    }

    /// Advances the time by `span`, firing all timers on the way.
    pub(crate) fn run(&mut self, span: Duration) {
        let end = self.now + span;
        loop {
            let next_arrival = self.frames_in_flight.front().map(|(arrives_at, ..)| *arrives_at);
            let next = self.engines.values().filter_map(Engine::deadline).chain(next_arrival).min();
            let Some(at) = next.filter(|at| *at <= end) else { break };
            self.now = self.now.max(at);
            while let Some((_, (node, link))) =
                self.silent_dials.pop_front_if(|(fails_at, _)| *fails_at <= at)
            {
                let failed =
                    Input::LinkFailed { link, failure: LinkFailure::NoAnswer, reason: "no response".into() };
                self.queue.push_back((node, failed));
            }
            while let Some((_, node, frame)) =
                self.frames_in_flight.pop_front_if(|(arrives_at, ..)| *arrives_at <= at)
            {
                self.queue.push_back((node, frame));
            }
            let due: Vec<NodeId> = self
                .engines
                .iter()
                .filter(|(_, engine)| engine.deadline().is_some_and(|at| at <= self.now))
                .map(|(id, _)| id.clone())
                .collect();
            for id in due {
                self.queue.push_back((id, Input::Timeout));
            }
            self.settle();
        }
        self.now = end;
    }

    /// Runs until the condition is true. Panics after one minute of simulated time.
    pub(crate) fn run_until(&mut self, what: &str, mut holds: impl FnMut(&Self) -> bool) {
        for _ in 0..600 {
            if holds(self) {
                return;
            }
            self.run(Duration::from_millis(100));
        }
        panic!("not within a minute: {what}");
    }

    fn settle(&mut self) {
        let mut steps = 0;
        while let Some((id, input)) = self.queue.pop_front() {
            steps += 1;
            assert!(steps < 100_000, "the nodes exchange messages endlessly");
            if let Some(engine) = self.engines.get_mut(&id) {
                engine.handle(input, self.now);
                self.drain(&id);
            }
        }
    }

    fn drain(&mut self, id: &NodeId) {
        while let Some(output) = self.engines.get_mut(id).and_then(Engine::poll) {
            match output {
                Output::Dial { link, address: to } => self.dial(id.clone(), link, &to),
                Output::Send { link, frame } => {
                    let end = (id.clone(), link);
                    self.urgent_frame_count += usize::from(self.engines[id].has_urgent_frame(link));
                    self.queue.push_back((id.clone(), Input::Sent { link }));
                    if let Some(heard) = self.heard.get_mut(&end) {
                        heard.push(frame.clone());
                    }
                    let peer = self.links.get(&end).cloned();
                    if let Some((peer, link)) = peer
                        && !self.cuts.contains(&(id.clone(), peer.clone()))
                    {
                        self.transmit(peer, Input::Received { link, frame });
                    }
                }
                Output::Close { link, refusal } => {
                    self.closes.push(LinkClose { node: id.clone(), code: refusal.code });
                    self.heard.remove(&(id.clone(), link));
                    if let Some((peer, link)) = self.unlink(&(id.clone(), link)) {
                        self.queue.push_back((peer, Input::LinkClosed { link, refusal }));
                    }
                }
                Output::Event(event) => self.events.push(NodeEvent { node: id.clone(), event }),
                Output::Notice(notice) => self.notices.entry(id.clone()).or_default().push(notice),
                _ => panic!("unexpected output: {output:?}"),
            }
        }
    }

    fn transmit(&mut self, receiver: NodeId, frame: Input) {
        if self.latency.is_zero() {
            self.queue.push_back((receiver, frame));
        } else {
            self.frames_in_flight.push_back((self.now + self.latency, receiver, frame));
        }
    }

    fn dial(&mut self, from: NodeId, link: LinkId, to: &Address) {
        self.dials.push(to.clone());
        if self.silent_addresses.contains(to) {
            return self.silent_dials.push_back((self.now + Duration::from_secs(5), (from, link)));
        }
        let is_rejected = |id: &NodeId| self.rejected.contains(&(from.clone(), id.clone()));
        let mut listeners = self.engines.keys().filter(|id| !self.refused.contains(id) && !is_rejected(id));
        // A fragment distinguishes several addresses of one node.
        let place = to.as_str().split('#').next();
        let listener = listeners.find(|id| Some(address(id.as_str()).as_str()) == place).cloned();
        let failure = if listener.is_none() { LinkFailure::Refused } else { LinkFailure::NoAnswer };
        let reachable = listener.filter(|peer| !self.cuts.contains(&(from.clone(), peer.clone())));
        let Some(peer) = reachable else {
            let failed = Input::LinkFailed { link, failure, reason: "no response".into() };
            return self.queue.push_back((from, failed));
        };
        self.accepted += 1;
        let other = LinkId::Accepted(self.accepted);
        self.links.insert((from.clone(), link), (peer.clone(), other));
        self.links.insert((peer.clone(), other), (from.clone(), link));
        let codec = self.codec;
        let is_guest = from.as_str().starts_with("tab-");
        let up = if is_guest {
            Input::GuestUp { link: other, codec, name: from.clone() }
        } else {
            Input::LinkUp { link: other, codec }
        };
        self.queue.push_back((peer, up));
        self.queue.push_back((from, Input::LinkUp { link, codec }));
    }

    fn break_link(&mut self, end: &End) {
        if let Some((peer, link)) = self.unlink(end) {
            self.queue.push_back((peer, Input::LinkDown { link, reason: "broken".into() }));
        }
    }

    /// Removes a link and returns its other end.
    fn unlink(&mut self, end: &End) -> Option<End> {
        let other = self.links.remove(end)?;
        self.links.remove(&other);
        Some(other)
    }
}
