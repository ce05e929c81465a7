//! Runs the engine under Maelstrom, which exchanges JSON lines on stdin and stdout.
//!
//! Like the socket driver and the simulator, this driver only translates inputs and outputs. `workloads`
//! implements the client operations, `links` emulates links, and `protocol` defines the messages. This file
//! contains the node and its event loop.

mod links;
mod protocol;
mod workloads;
#[cfg(test)]
mod tests;

pub use links::{ANSWER_WITHIN, GATHER};
pub use workloads::{UnknownWorkload, Workload};

use links::{BatchPart, VirtualLinks, address_of};
use protocol::{Code, Gossip, Message, Reply, ReplyBody, Request, RequestBody};
use rumormill_core::config::{ConfigError, EngineConfig};
use rumormill_core::id::InvalidName;
use rumormill_core::{
    Address, Engine, Generation, Input, Instant, Member, Members, NodeId, Status, Store, Tuning,
};
use rumormill_replica::clock::Clock;
use serde::Serialize;
use std::hash::{BuildHasher, RandomState};
use std::io::{self, BufRead, Write};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use tracing::warn;

/// The cluster name. It can be constant because Maelstrom isolates its clusters.
const CLUSTER: &str = "maelstrom";

/// Default number of children per node in the broadcast tree. With 25 nodes, every node is then at most two
/// hops from the writer. Batching offsets the cost of the additional links.
pub const ARITY: u32 = 5;

/// Capacity of the input queue, in lines. A full queue applies backpressure to Maelstrom.
const LINES_MAX: usize = 1_024;

/// The reason that `init` did not start a node.
#[derive(Debug, thiserror::Error)]
enum InitError {
    #[error("the node name '{name}' {cause}")]
    Name { name: String, cause: InvalidName },
    #[error("the address of '{name}' {cause}")]
    Address { name: String, cause: InvalidName },
    #[error(transparent)]
    Config(#[from] ConfigError),
}

/// Serves the Maelstrom protocol until the input ends.
///
/// If `workload` is `None`, a read before the first write is treated as a counter read, or as a broadcast
/// read once Maelstrom has sent a topology.
///
/// # Errors
/// Fails if reading the input or writing the output fails.
pub fn run<R>(tuning: Tuning, workload: Option<Workload>, input: R, mut output: impl Write) -> io::Result<()>
where
    R: BufRead + Send + 'static,
{
    let clock = Clock::start();
    let seed = RandomState::new().hash_one(clock.start_unix_ms());
    let mut server = MaelstromServer::new(tuning, workload, clock.start_unix_ms(), seed);
    let (lines, received) = mpsc::sync_channel(LINES_MAX);
    // The thread exits at the end of the input, or at the first line after the receiver is dropped.
    thread::Builder::new().spawn(move || input.lines().try_for_each(|line| lines.send(line).ok()))?;
    loop {
        server.tick(clock.now());
        for line in server.output_lines.drain(..) {
            output.write_all(line.as_bytes())?;
        }
        output.flush()?;
        let line = match server.deadline() {
            Some(at) => {
                received.recv_timeout(std::time::Duration::from_micros(at.since(clock.now()).as_micros()))
            }
            None => received.recv().map_err(RecvTimeoutError::from),
        };
        match line {
            Ok(line) => server.handle_line(&line?, clock.now()),
            Err(RecvTimeoutError::Timeout) => {}
            Err(RecvTimeoutError::Disconnected) => return Ok(()),
        }
    }
}

/// The state of a Maelstrom node, without a clock or I/O.
struct MaelstromServer {
    tuning: Tuning,
    workload: Option<Workload>,
    /// The node's generation: its start time in milliseconds since the Unix epoch.
    generation_ms: u64,
    seed: u64,
    generated_id_count: u64,
    node: Option<Node>,
    /// Pending output lines, including their line endings.
    output_lines: Vec<String>,
}

/// The state that exists after Maelstrom's `init` message.
struct Node {
    name: String,
    engine: Engine<Store>,
    links: VirtualLinks,
}

impl MaelstromServer {
    fn new(tuning: Tuning, workload: Option<Workload>, generation_ms: u64, seed: u64) -> Self {
        Self {
            tuning,
            workload,
            generation_ms,
            seed,
            generated_id_count: 0,
            node: None,
            output_lines: Vec::new(),
        }
    }

    fn deadline(&self) -> Option<Instant> {
        let node = self.node.as_ref()?;
        node.engine.deadline().into_iter().chain(node.links.deadline()).min()
    }

    fn tick(&mut self, now: Instant) {
        let Some(Node { name, engine, links }) = &mut self.node else { return };
        if engine.deadline().is_some_and(|at| at <= now) {
            engine.handle(Input::Timeout, now);
        }
        for (dest, parts) in links.tick(engine, now) {
            self.output_lines.push(encode_message_line(name.clone(), dest, Gossip { parts }));
        }
    }

    fn handle_line(&mut self, text: &str, now: Instant) {
        let message: Message<serde_json::Value> = match serde_json::from_str(text) {
            Ok(message) => message,
            // The sender is unknown, so no error reply is possible.
            Err(error) => {
                return warn!(%error, text, "ignoring an invalid Maelstrom message");
            }
        };
        let Message { src, dest, body } = message;
        if body.get("in_reply_to").is_some() {
            // This node sends no requests. Replying to a reply could cause an endless loop.
            return;
        }
        let msg_id = body.get("msg_id").and_then(serde_json::Value::as_u64);
        let answer = match serde_json::from_value::<Request>(body) {
            Ok(Request { body: RequestBody::Rumormill { parts }, .. }) => {
                return self.on_gossip(&src, parts, now);
            }
            Ok(request) => self.reply_to(request.body, now),
            Err(error) => ReplyBody::Error { code: Code::MalformedRequest, text: error.to_string() },
        };
        self.output_lines.push(encode_message_line(dest, src, Reply { in_reply_to: msg_id, body: answer }));
    }

    /// Handles a message from another node. Messages that arrive before `init` are dropped.
    fn on_gossip(&mut self, from: &str, parts: Vec<BatchPart>, now: Instant) {
        if let Some(Node { engine, links, .. }) = &mut self.node {
            links.handle(from, parts, engine, now);
        }
    }

    fn reply_to(&mut self, request_body: RequestBody, now: Instant) -> ReplyBody {
        if let RequestBody::Init { node_id, node_ids } = request_body {
            return self.init(node_id, &node_ids, now);
        }
        let Some(Node { name, engine, links }) = &mut self.node else {
            let text = "the node is not initialised; send init first".to_owned();
            return ReplyBody::Error { code: Code::TemporarilyUnavailable, text };
        };
        let answer = match request_body {
            RequestBody::Topology {} => {
                // Only the broadcast workload sends a topology.
                self.workload.get_or_insert(Workload::Broadcast);
                ReplyBody::TopologyOk
            }
            RequestBody::Echo { echo } => ReplyBody::EchoOk { echo },
            RequestBody::Generate {} => {
                self.generated_id_count += 1;
                ReplyBody::GenerateOk {
                    id: format!("{name}-{}-{}", self.generation_ms, self.generated_id_count),
                }
            }
            RequestBody::Broadcast { message } => workloads::broadcast(engine, &message, now),
            RequestBody::Add { element, delta } => workloads::on_add(engine, element.as_ref(), delta, now),
            RequestBody::Read {} => workloads::on_read(engine, self.workload),
            RequestBody::Init { .. } | RequestBody::Rumormill { .. } | RequestBody::Unknown => {
                ReplyBody::Error { code: Code::NotSupported, text: "unsupported operation".to_owned() }
            }
        };
        links.handle_outputs(engine, now);
        answer
    }

    fn init(&mut self, name: String, others: &[String], now: Instant) -> ReplyBody {
        if let Some(node) = &self.node {
            if node.name == name {
                return ReplyBody::InitOk;
            }
            let text = format!("the node is already initialised as {}", node.name);
            return ReplyBody::Error { code: Code::PreconditionFailed, text };
        }
        match self.start_node(name, others, now) {
            Ok(node) => {
                self.node = Some(node);
                ReplyBody::InitOk
            }
            Err(error) => ReplyBody::Error { code: Code::MalformedRequest, text: error.to_string() },
        }
    }

    /// Starts a node with the complete member list from `init`, so no join is needed.
    fn start_node(&self, name: String, others: &[String], now: Instant) -> Result<Node, InitError> {
        let id =
            |name: &str| NodeId::new(name).map_err(|cause| InitError::Name { name: name.to_owned(), cause });
        let address = |name: &str| {
            Address::new(&address_of(name))
                .map_err(|cause| InitError::Address { name: name.to_owned(), cause })
        };
        // A fixed generation makes each member record identical on all nodes, so the records need not be
        // gossiped.
        let generation = Generation(1);
        let mut members = Members::default();
        for other in others.iter().filter(|other| **other != name) {
            members.merge(Member::new(id(other)?, generation, Status::Alive, Some(address(other)?)));
        }
        let own = id(&name)?;
        let mut config = EngineConfig::new(CLUSTER, own.clone());
        config.address = Some(address(&name)?);
        config.generation = generation;
        config.tuning = self.tuning;
        let store = Store::new(own, Generation(self.generation_ms));
        let mut engine = Engine::with_members(config, store, members, self.seed, now)?;
        let mut links = VirtualLinks::default();
        links.handle_outputs(&mut engine, now);
        Ok(Node { name, engine, links })
    }
}

fn encode_message_line(src: String, dest: String, body: impl Serialize) -> String {
    let text = serde_json::to_string(&Message { src, dest, body }).expect("these types always encode");
    text + "\n"
}
