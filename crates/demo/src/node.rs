//! One running node: an agent, and the records that its driver keeps.

use crate::observer::Observer;
use crate::text::{host, node_id};
use rumormill_agent::fleet::RolloutStartMarks;
use rumormill_agent::history::HistorySettings;
use rumormill_agent::observe::{self, FACTS_MAX, MinuteStats, TraceBuffer};
use rumormill_agent::{Agent, AgentConfig, Output, Recovered};
use rumormill_api::demo::shop::OUTBOUND_ONLY;
use rumormill_api::demo::{DemoKind, TAG};
use rumormill_api::exact::Json;
use rumormill_api::{Protection, StatusView};
use rumormill_core::engine::{AckId, Notice};
use rumormill_core::ordered::Map;
use rumormill_core::{
    Address, Duration, Engine, EngineConfig, Generation, Instant, Output as EngineOutput, Store, Tags,
    TraceEvent, TraceRecord,
};

/// The limit of the store, and that of the history. All five nodes share the memory of one tab.
const BYTES_MAX: u32 = 4 << 20;

const HISTORY_RETENTION: Duration = Duration::from_secs(24 * 3_600);

pub(crate) struct Node {
    pub(crate) agent: Agent,
    pub(crate) started_at: Instant,
    /// The number of acknowledgements of each wait that has ended.
    pub(crate) finished_acks: Map<AckId, u32>,
    pub(crate) trace: TraceBuffer,
    pub(crate) minutes: MinuteStats,
    /// The observers, by the ID of their socket.
    pub(crate) observers: Map<u64, Observer>,
    /// The value of a rollout, which the shop uses instead of the key.
    pub(crate) staged: Option<Json>,
    start_marks: RolloutStartMarks,
}

impl Node {
    /// Starts a node without data.
    pub(crate) fn start(index: usize, seeds: Vec<Address>, now: Instant) -> Self {
        let generation = Generation(now.as_micros() / 1_000);
        let history = HistorySettings { bytes_max: BYTES_MAX as usize, retention: HISTORY_RETENTION };
        let recovered = Recovered::in_memory(Store::new(node_id(index), generation), history, now);
        let agent_config = AgentConfig {
            store_bytes_max: BYTES_MAX.into(),
            store_memory_max: None,
            network_checks_max: 0,
            expects_peers: !seeds.is_empty(),
            has_disk: false,
            check_clock_behind_us: 0,
        };
        let mut engine_config = EngineConfig::new("demo", node_id(index));
        engine_config.address = Some(address(index));
        engine_config.generation = generation;
        engine_config.join = seeds;
        engine_config.tracing = true;
        let new_engine = if index == OUTBOUND_ONLY { Engine::outbound_only } else { Engine::new };
        let create_engine = |store| new_engine(engine_config, store, now.as_micros(), now);
        let mut agent =
            Agent::new(recovered, agent_config, create_engine, now).expect("the configuration is valid");
        let engine = agent.engine_mut(now);
        engine.record_facts(FACTS_MAX, now);
        engine
            .set_tags(Tags::from([(TAG.to_owned(), DemoKind::Shop.as_str().to_owned())]), now)
            .expect("the tag is valid");
        let mut node = Self {
            minutes: MinuteStats::new(agent.engine(), now),
            agent,
            started_at: now,
            finished_acks: Map::new(),
            trace: TraceBuffer::default(),
            observers: Map::new(),
            staged: None,
            start_marks: RolloutStartMarks::default(),
        };
        node.record(TraceEvent::Started { generation }, now);
        node
    }

    /// Performs the agent's outputs, and returns the next one that needs the network.
    pub(crate) fn poll(&mut self, now: Instant) -> Option<EngineOutput> {
        while let Some(output) = self.agent.poll(now) {
            match output {
                Output::Engine(EngineOutput::Event(event)) => self.record(TraceEvent::Node(event), now),
                Output::Engine(EngineOutput::Notice(Notice::Acks { id, acks, .. })) => {
                    self.finished_acks.insert(id, acks);
                }
                Output::Engine(output) => return Some(output),
                Output::Trace(event) => self.record(event, now),
                Output::SaveMark(update) => {
                    self.start_marks = self.start_marks.clone().updated(update, None);
                    self.agent.set_start_marks(self.start_marks.clone());
                }
                // The node has no tokens or registered checks, and its consumer polls.
                Output::Revoked(_)
                | Output::Hub(_)
                | Output::Uplink(_)
                | Output::RunChecks(_)
                | Output::StagedChanged(_) => {}
            }
        }
        self.minutes.tick(self.agent.engine(), now);
        None
    }

    pub(crate) fn status(&self, now: Instant) -> StatusView {
        observe::status(&self.agent, Protection::Loopback, now.since(self.started_at).as_millis(), now)
    }

    fn record(&mut self, event: TraceEvent, now: Instant) {
        let record = TraceRecord { at: now, node: Some(self.agent.engine().id().clone()), event };
        for observer in self.observers.values_mut() {
            observer.records.push(record.clone());
        }
        self.trace.push(record);
    }
}

pub(crate) fn address(index: usize) -> Address {
    Address::new(&format!("ws://{}:7700/gossip", host(index))).expect("the address is valid")
}
