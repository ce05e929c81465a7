//! The broadcast challenge of Gossip Glomers in virtual time, so that its results do not depend on machine load.

use super::{ARITY, MaelstromServer};
use rumormill_core::rng::Rng;
use rumormill_core::{Duration, Instant, Tuning};
use serde_json::{Value, json};
use std::collections::{BTreeSet, VecDeque};

const NODES: usize = 25;
const LATENCY: Duration = Duration::from_millis(100);
const OPERATIONS: u64 = 1_500;
const OPERATION_INTERVAL_MS: u64 = 10;

struct Network {
    servers: Vec<MaelstromServer>,
    now: Instant,
    /// The arrival time, receiver and text of each message. The latency is constant, so they arrive in order.
    in_flight: VecDeque<(Instant, usize, String)>,
    messages: u64,
}

impl Network {
    fn start() -> Self {
        let tuning = Tuning { arity: ARITY, ..Tuning::default() };
        let servers = (0..NODES).map(|node| MaelstromServer::new(tuning, None, 1, node as u64)).collect();
        let mut network = Self { servers, now: Instant::ZERO, in_flight: VecDeque::new(), messages: 0 };
        let names: Vec<String> = (0..NODES).map(|node| format!("n{node}")).collect();
        for (node, name) in names.iter().enumerate() {
            network.call(node, json!({"type": "init", "node_id": name, "node_ids": names}));
            network.call(node, json!({"type": "topology", "topology": {}}));
        }
        network
    }

    /// Sends a client request and returns the body of the reply.
    fn call(&mut self, node: usize, body: Value) -> Value {
        let server = &mut self.servers[node];
        server.handle_line(
            &json!({"src": "c1", "dest": format!("n{node}"), "body": body}).to_string(),
            self.now,
        );
        let reply: Value = serde_json::from_str(&server.output_lines.pop().expect("a reply")).expect("JSON");
        assert_ne!(reply["body"]["type"], "error", "{reply}");
        reply["body"].clone()
    }

    fn read(&mut self, node: usize) -> BTreeSet<u64> {
        serde_json::from_value(self.call(node, json!({"type": "read"}))["messages"].take()).expect("numbers")
    }

    fn run(&mut self, milliseconds: u64) {
        for _ in 0..milliseconds {
            self.now = self.now + Duration::from_millis(1);
            while let Some((_, node, line)) = self.in_flight.pop_front_if(|(at, ..)| *at <= self.now) {
                self.servers[node].handle_line(&line, self.now);
            }
            for server in &mut self.servers {
                server.tick(self.now);
                for line in server.output_lines.drain(..) {
                    let message: Value = serde_json::from_str(&line).expect("JSON");
                    let node =
                        message["dest"].as_str().and_then(|name| name[1..].parse().ok()).expect("a node");
                    self.in_flight.push_back((self.now + LATENCY, node, line));
                    self.messages += 1;
                }
            }
        }
    }
}

/// The limits are those of challenge 3e. A write's stable latency ends with the last read that misses it.
#[test]
#[ignore = "second tier"]
fn broadcast_stays_within_gossip_glomers_limits() {
    let mut network = Network::start();
    network.run(1_000);
    let mut rng = Rng::new(1);
    // The number of each operation that wrote, and of the last one that missed the write.
    let mut writes: Vec<(u64, u64)> = Vec::new();
    for operation in 0..OPERATIONS {
        let node = rng.below(NODES as u64) as usize;
        if rng.below(2) == 0 {
            network.call(node, json!({"type": "broadcast", "message": operation}));
            writes.push((operation, operation));
        } else {
            let read = network.read(node);
            writes
                .iter_mut()
                .filter(|(write, _)| !read.contains(write))
                .for_each(|(_, missed)| *missed = operation);
        }
        network.run(OPERATION_INTERVAL_MS);
    }
    network.run(2_000);

    let written: BTreeSet<u64> = writes.iter().map(|(write, _)| *write).collect();
    assert!((0..NODES).all(|node| network.read(node) == written));
    let mut latencies: Vec<u64> =
        writes.iter().map(|(write, missed)| (missed - write) * OPERATION_INTERVAL_MS).collect();
    latencies.sort_unstable();
    let median = latencies[latencies.len() / 2];
    let longest = latencies[latencies.len() - 1];
    let per_operation = network.messages as f64 / OPERATIONS as f64;
    println!(
        "{per_operation:.1} messages per operation; stable latency: median {median} ms, maximum {longest} ms"
    );
    assert!(per_operation < 20.0);
    assert!(median < 1_000);
    assert!(longest < 2_000);
}
