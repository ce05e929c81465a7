//! The event loop, which passes inputs to the nodes and performs their outputs. All nodes share one clock.

use crate::network::{End, Network};
use crate::node::{Node, address};
use rumormill_api::demo::gossip::{ActionArguments, DemoStatus};
use rumormill_api::demo::shop::{MACHINE_COUNT, OUTBOUND_ONLY};
use rumormill_api::demo::stage::StageView;
use rumormill_api::demo::{Action, ServerEvent};
use rumormill_api::stopped::Stopped;
use rumormill_core::ordered::Map;
use rumormill_core::{Address, Duration, Input, Instant, Output};
use std::collections::VecDeque;
use std::sync::{Arc, OnceLock};

/// The duration of one input. It gives every change its own time.
const STEP: Duration = Duration::from_micros(1);

#[derive(Default)]
pub(crate) struct Cluster {
    pub(crate) now: Instant,
    /// The running nodes, by index.
    pub(crate) nodes: Map<usize, Node>,
    pub(crate) network: Network,
    pub(crate) split_count: u32,
    pub(crate) actions: VecDeque<PendingAction>,
    pub(crate) status: DemoStatus,
    pub(crate) stage: StageView,
    /// The events for the page, with the IDs of their sockets and requests.
    pub(crate) events: Vec<(u64, ServerEvent)>,
}

/// An action that waits for its turn. The driver performs one at a time, as the native demo does.
pub(crate) struct PendingAction {
    pub(crate) action: Action,
    pub(crate) arguments: ActionArguments,
    /// The index of the node that has received the action.
    pub(crate) receiver: usize,
    pub(crate) outcome: Arc<OnceLock<Result<(), String>>>,
}

impl Cluster {
    pub(crate) fn start_missing_nodes(&mut self) {
        for index in 0..MACHINE_COUNT {
            if !self.nodes.contains_key(&index) {
                self.start_node(index);
            }
        }
    }

    pub(crate) fn start_node(&mut self, index: usize) {
        // A generation is a time in milliseconds, and must differ from the previous one.
        self.now = self.now + Duration::from_millis(1);
        let node = Node::start(index, self.hub_addresses(index), self.now);
        self.nodes.insert(index, node);
        self.perform_outputs(index);
    }

    /// Returns the addresses of the other running nodes that accept links.
    pub(crate) fn hub_addresses(&self, own: usize) -> Vec<Address> {
        self.nodes
            .keys()
            .filter(|index| ![own, OUTBOUND_ONLY].contains(index))
            .map(|index| address(*index))
            .collect()
    }

    /// Ends the process of a node, if it is running.
    pub(crate) fn stop(&mut self, index: usize) {
        let Some(node) = self.nodes.remove(&index) else { return };
        self.network.disconnect(index, self.now);
        self.stage.record_stop(index);
        for id in node.observers.into_keys() {
            self.events.push((id, ServerEvent::Failed(Stopped.to_string())));
        }
    }

    /// Splits or heals the network.
    pub(crate) fn set_split(&mut self, is_split: bool) {
        self.network.set_split(is_split, self.now);
        self.stage.set_split(is_split);
    }

    pub(crate) fn sample_machines(&mut self) {
        for (index, node) in &self.nodes {
            self.stage.sample(*index, node.agent.engine(), node.staged.as_ref(), self.now);
        }
    }

    /// Passes one input to a running node, and performs its outputs.
    pub(crate) fn step<T>(&mut self, index: usize, input: impl FnOnce(&mut Node, Instant) -> T) -> T {
        self.now = self.now + STEP;
        let result = input(self.nodes.get_mut(&index).expect("the node is running"), self.now);
        self.perform_outputs(index);
        result
    }

    /// Advances the time, with all deliveries and timeouts on the way.
    pub(crate) fn run_until(&mut self, end: Instant) {
        while let Some((index, input)) = self.advance_to_next_input(end) {
            self.step(index, |node, now| node.agent.handle(input, now));
        }
        self.now = self.now.max(end);
    }

    /// Sends an update to each observer that has missed an event, or to all of them if `is_heartbeat` is set.
    pub(crate) fn update_observers(&mut self, is_heartbeat: bool) {
        for node in self.nodes.values_mut() {
            if !node.observers.values().any(|observer| is_heartbeat || !observer.records.is_empty()) {
                continue;
            }
            let status = node.status(self.now);
            for (id, observer) in &mut node.observers {
                for frame in observer.take_frames(node.agent.engine(), status.clone(), self.now) {
                    self.events.push((*id, ServerEvent::Text(frame)));
                }
            }
        }
    }

    fn advance_to_next_input(&mut self, end: Instant) -> Option<(usize, Input)> {
        let deadlines = self.nodes.iter().filter_map(|(index, node)| Some((node.agent.deadline()?, *index)));
        let timeout = deadlines.filter(|(at, _)| *at <= end).min();
        let limit = timeout.map_or(end, |(at, _)| at.max(self.now));
        if let Some(delivery) = self.network.deliveries.pop_front_if(|delivery| delivery.at <= limit) {
            self.now = self.now.max(delivery.at);
            return Some((delivery.to.node, delivery.input));
        }
        let (_, index) = timeout?;
        self.now = limit;
        Some((index, Input::Timeout))
    }

    fn perform_outputs(&mut self, index: usize) {
        let now = self.now;
        let end = |link| End { node: index, link };
        while let Some(node) = self.nodes.get_mut(&index)
            && let Some(output) = node.poll(now)
        {
            match output {
                Output::Dial { link, address: target } => {
                    let listener = self.nodes.keys().copied().find(|other| address(*other) == target);
                    self.network.dial(end(link), listener, now);
                }
                Output::Send { link, frame } => {
                    self.network.send(end(link), frame, now);
                    node.agent.handle(Input::Sent { link }, now);
                }
                Output::Close { link, refusal } => self.network.close(end(link), refusal, now),
                // The node records its events, and has no log for notices.
                _ => {}
            }
        }
    }
}
