//! A small Maelstrom-like harness. It runs nodes as processes, delivers their messages with a delay, drops
//! messages that cross a partition, and sends client requests. The tests check
//! the responses.

use crate::support::LIMIT;
use rumormill_testkit::testing::{Running, rumormill};
use serde_json::{Value, json};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap};
use std::io::{BufRead, BufReader, Write};
use std::process::{ChildStdin, Stdio};
use std::sync::mpsc::{Receiver, channel};
use std::thread;
use std::time::{Duration, Instant};

/// One-way latency between nodes, as in the Gossip Glomers tests.
const LATENCY: Duration = Duration::from_millis(100);

pub(super) struct Bench {
    nodes: Vec<Node>,
    lines: Receiver<(usize, String)>,
    /// Messages in flight, ordered by arrival time.
    in_flight: BinaryHeap<Reverse<InFlight>>,
    /// The partition that each node is in. All values are equal if the network is whole.
    partitions: Vec<usize>,
    /// Number of messages between nodes, including dropped ones.
    messages: u64,
    last_request_id: u64,
    responses: BTreeMap<u64, Value>,
}

/// Arrival time, sequence number, sender, receiver and content.
type InFlight = (Instant, u64, usize, usize, String);

struct Node {
    _running: Running,
    stdin: ChildStdin,
}

impl Bench {
    pub(super) fn start(count: usize, arguments: &[&str]) -> Self {
        let (sender, lines) = channel();
        let nodes = (0..count)
            .map(|at| {
                let mut command = rumormill(&["maelstrom"]);
                command.args(arguments);
                let mut child =
                    command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("the program runs");
                let stdout = BufReader::new(child.stdout.take().expect("piped"));
                let sender = sender.clone();
                thread::spawn(move || {
                    stdout.lines().map_while(Result::ok).try_for_each(|line| sender.send((at, line)))
                });
                Node { stdin: child.stdin.take().expect("piped"), _running: Running(child) }
            })
            .collect();
        let mut bench = Self {
            nodes,
            lines,
            in_flight: BinaryHeap::new(),
            partitions: vec![0; count],
            messages: 0,
            last_request_id: 0,
            responses: BTreeMap::new(),
        };
        let names: Vec<String> = (0..count).map(name).collect();
        for at in 0..count {
            let init = json!({"type": "init", "node_id": name(at), "node_ids": names});
            assert_eq!(bench.call(at, init)["type"], "init_ok");
        }
        bench
    }

    pub(super) fn len(&self) -> usize {
        self.nodes.len()
    }

    /// Partitions the network. `side` maps a node's index to its partition.
    pub(super) fn partition(&mut self, side: impl Fn(usize) -> usize) {
        self.partitions = (0..self.nodes.len()).map(side).collect();
    }

    pub(super) fn heal(&mut self) {
        self.partition(|_| 0);
    }

    /// Sends a request without waiting, and returns its message ID.
    pub(super) fn request(&mut self, at: usize, mut body: Value) -> u64 {
        self.last_request_id += 1;
        body["msg_id"] = self.last_request_id.into();
        self.write(at, &json!({"src": "c1", "dest": name(at), "body": body}).to_string());
        self.last_request_id
    }

    pub(super) fn call(&mut self, at: usize, body: Value) -> Value {
        let number = self.request(at, body);
        self.response(number)
    }

    /// Waits for the response to a request.
    pub(super) fn response(&mut self, number: u64) -> Value {
        let end = Instant::now() + LIMIT;
        loop {
            if let Some(answer) = self.responses.remove(&number) {
                return answer;
            }
            assert!(Instant::now() < end, "no response to request {number}");
            self.deliver_until(Instant::now() + Duration::from_millis(1));
        }
    }

    /// Delivers messages until the given time.
    pub(super) fn deliver_until(&mut self, until: Instant) {
        loop {
            // Route waiting messages even if `until` has passed, or a slow machine would delay them indefinitely.
            while let Ok((from, line)) = self.lines.try_recv() {
                self.route(from, line);
            }
            let now = Instant::now();
            while self.in_flight.peek().is_some_and(|Reverse(next)| next.0 <= now) {
                let Some(Reverse((_, _, from, to, line))) = self.in_flight.pop() else { break };
                if self.partitions[from] == self.partitions[to] {
                    self.write(to, &line);
                }
            }
            if now >= until {
                return;
            }
            let next = self.in_flight.peek().map_or(until, |Reverse(next)| next.0.min(until));
            if let Ok((from, line)) = self.lines.recv_timeout(next.saturating_duration_since(now)) {
                self.route(from, line);
            }
        }
    }

    fn route(&mut self, from: usize, line: String) {
        let message: Value = serde_json::from_str(&line).expect("a line is a JSON value");
        assert_eq!(message["src"], name(from), "src must be the sending node");
        let dest = message["dest"].as_str().expect("a message has a destination");
        if let Some(to) = dest.strip_prefix('n') {
            let to: usize = to.parse().expect("nodes are n0, n1, ...");
            self.messages += 1;
            let arrives = Instant::now() + LATENCY;
            self.in_flight.push(Reverse((arrives, self.messages, from, to, line)));
        } else {
            let number = message["body"]["in_reply_to"].as_u64().expect("a reply has in_reply_to");
            self.responses.insert(number, message["body"].clone());
        }
    }

    fn write(&mut self, at: usize, line: &str) {
        let node = &mut self.nodes[at];
        writeln!(node.stdin, "{line}").expect("the node reads");
    }
}

fn name(at: usize) -> String {
    format!("n{at}")
}
