//! One run of an experiment: a simulated cluster, the steps that are applied to it, and the pace at which it plays.

use crate::draw::shapes::Color;
use crate::draw::stage::{Arrangement, Dot, Look, Scene, StageNode};
use rumormill_core::{Duration, Engine, Instant, State, Status, Store, Tuning};
use rumormill_sim::{Act, InFlight, Latency, Network, Scenario, Sim};
use std::collections::VecDeque;

/// The time that each message takes.
pub(super) const LATENCY: Duration = Duration::from_millis(100);

/// The simulated time in which the nodes open their links, before an experiment begins.
const WARM_UP: Duration = Duration::from_secs(5);

/// The simulated time between two decisions, such as the next step. It makes a run independent of the frame rate.
const TICK: Duration = Duration::from_millis(10);

/// The simulated time after the last action at which a run stops even if it has not finished.
const PATIENCE: Duration = Duration::from_secs(60);

/// The simulated microseconds in one real millisecond, while a message of interest is in flight and otherwise.
const SLOW_PACE: f32 = 220.0;
const FAST_PACE: f32 = 800.0;

/// The behaviour that is specific to one chapter.
pub(crate) struct Rules {
    /// Returns `true` if the result will not change.
    pub is_finished: fn(&Run) -> bool,
    /// Returns the colour of a message that is shown in slow motion, or `None` for routine gossip.
    pub color_of: fn(&Run, &InFlight) -> Option<Color>,
    /// Returns the user's write at a node. `None` if the chapter shows no data.
    pub write: Option<fn(&Run, u32) -> Act>,
    /// Whether the user can split the network.
    pub can_split: bool,
    /// Adds the texts and the state of the running nodes to a scene.
    pub describe: fn(&Run, &mut Scene),
}

/// An action of the experiment's script, with the condition for performing it.
pub(crate) enum Step {
    /// This time must have passed since the previous action.
    After(Duration, Act),
    When(fn(&Run) -> bool, Act),
}

/// An action of the user at a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum NodeAction {
    Write,
    Crash,
    Revive,
}

/// A node that has lost power.
#[derive(Debug, Clone, Copy)]
pub(super) struct Failure {
    pub node: u32,
    pub at: Instant,
    /// When a peer first considered the node suspect or down. It equals `at` if a peer still did so after an earlier failure.
    pub suspected_at: Option<Instant>,
}

pub(crate) struct Run {
    pub sim: Sim,
    pub rules: &'static Rules,
    script: VecDeque<Step>,
    next_tick_at: Instant,
    acted_at: Instant,
    pub(super) latest_failure: Option<Failure>,
    is_at_rest: bool,
}

impl Run {
    pub(crate) fn new(rules: &'static Rules, nodes: u32, tuning: Tuning, seed: u64) -> Self {
        Self::of_scenario(rules, Scenario::new(nodes).with_seed(seed).with_tuning(tuning))
    }

    /// Starts a scenario on the network of the article.
    pub(super) fn of_scenario(rules: &'static Rules, scenario: Scenario) -> Self {
        // A link that stays open needs no further handshake, which would obscure the picture.
        let tuning = Tuning { link_idle_us: Duration::from_secs(3_600), ..scenario.tuning };
        let network = Network { latency: Latency::Fixed(LATENCY), ..Network::default() };
        let scenario = scenario.with_tuning(tuning).with_network(network);
        let mut sim = Sim::new(scenario).expect("the scenarios of the article are valid");
        sim.keep_trace(0);
        sim.set_hashing(false);
        sim.run_until(Instant::ZERO + WARM_UP, u32::MAX);
        let now = sim.now();
        Self {
            sim,
            rules,
            script: VecDeque::new(),
            next_tick_at: now + TICK,
            acted_at: now,
            latest_failure: None,
            is_at_rest: false,
        }
    }

    pub(crate) fn with_script(mut self, steps: impl IntoIterator<Item = Step>) -> Self {
        self.script.extend(steps);
        self
    }

    pub(crate) fn is_at_rest(&self) -> bool {
        self.is_at_rest
    }

    /// Plays `elapsed_ms` of real time.
    pub(crate) fn advance(&mut self, elapsed_ms: f32) {
        let pace = if self.has_message_of_interest() { SLOW_PACE } else { FAST_PACE };
        self.run_until(self.sim.now() + Duration::from_micros((elapsed_ms * pace) as u64));
    }

    /// Skips to the result.
    pub(crate) fn finish(&mut self) {
        while !self.is_at_rest {
            self.run_until(self.next_tick_at);
        }
    }

    fn run_until(&mut self, end: Instant) {
        while !self.is_at_rest && self.next_tick_at <= end {
            self.sim.run_until(self.next_tick_at, u32::MAX);
            self.next_tick_at = self.sim.now() + TICK;
            self.on_tick();
        }
        if !self.is_at_rest {
            self.sim.run_until(end, u32::MAX);
        }
    }

    fn on_tick(&mut self) {
        self.note_suspicion();
        while let Some(act) = self.take_due_step() {
            self.apply(act);
        }
        let is_finished =
            self.script.is_empty() && !self.has_message_of_interest() && (self.rules.is_finished)(self);
        self.is_at_rest = is_finished || self.sim.now() >= self.acted_at + PATIENCE;
    }

    fn note_suspicion(&mut self) {
        let Some(failure @ Failure { node, suspected_at: None, .. }) = self.latest_failure else { return };
        let id = self.sim.node(node).id;
        let suspects =
            |peer| matches!(self.engine(peer).members().status(id), Some(Status::Suspect | Status::Down));
        if self.running_nodes().any(suspects) {
            self.latest_failure = Some(Failure { suspected_at: Some(self.sim.now()), ..failure });
        }
    }

    fn take_due_step(&mut self) -> Option<Act> {
        let is_due = match self.script.front()? {
            Step::After(pause, _) => self.sim.now() >= self.acted_at + *pause,
            Step::When(holds, _) => holds(self),
        };
        if !is_due {
            return None;
        }
        let (Step::After(_, act) | Step::When(_, act)) = self.script.pop_front()?;
        Some(act)
    }

    fn apply(&mut self, act: Act) {
        if let Act::Pause { node } = act {
            self.latest_failure = Some(Failure { node, at: self.sim.now(), suspected_at: None });
            self.note_suspicion();
        }
        self.sim.apply(act).expect("a figure offers only actions that are possible");
        self.acted_at = self.sim.now();
        self.is_at_rest = false;
    }

    pub(crate) fn actions_at(&self, node: u32) -> Vec<NodeAction> {
        if !self.is_running(node) {
            return vec![NodeAction::Revive];
        }
        let write = self.rules.write.map(|_| NodeAction::Write);
        write.into_iter().chain([NodeAction::Crash]).collect()
    }

    /// Performs an action of the user, who thereby takes over from the script. Does nothing if the action is no longer possible.
    pub(crate) fn act(&mut self, action: NodeAction, node: u32) {
        if !self.actions_at(node).contains(&action) {
            return;
        }
        let act = match (action, self.rules.write) {
            (NodeAction::Write, Some(write)) => write(self, node),
            (NodeAction::Write, None) => return,
            (NodeAction::Crash, _) => crash(node),
            (NodeAction::Revive, _) => Act::Resume { node },
        };
        self.script.clear();
        self.apply(act);
    }

    pub(crate) fn toggle_split(&mut self) {
        self.script.clear();
        self.apply(if self.sim.has_cuts() { Act::Heal } else { split(self.sim.nodes()) });
    }

    pub(super) fn is_running(&self, node: u32) -> bool {
        !self.sim.node(node).paused
    }

    pub(super) fn has_steps_left(&self) -> bool {
        !self.script.is_empty()
    }

    pub(super) fn running_nodes(&self) -> impl Iterator<Item = u32> {
        (0..self.sim.nodes()).filter(|node| self.is_running(*node))
    }

    /// Returns the subject of a claim that leaves the crashed nodes out.
    pub(super) fn all_nodes(&self) -> &'static str {
        if self.running_nodes().count() < self.sim.nodes() as usize {
            "All running nodes"
        } else {
            "All nodes"
        }
    }

    pub(super) fn engine(&self, node: u32) -> &Engine<Store> {
        self.sim.node(node).engine.expect("a figure only pauses its nodes")
    }

    pub(super) fn has_message_of_interest(&self) -> bool {
        self.sim.in_flight().any(|flight| (self.rules.color_of)(self, &flight).is_some())
    }

    /// Returns `true` if all running nodes that can reach each other have the same data.
    pub(crate) fn has_converged(&self) -> bool {
        let hash = |node| self.engine(node).state().version().hash;
        self.running_nodes().all(|node| {
            let first_reachable =
                self.running_nodes().find(|other| *other == node || !self.sim.is_cut(node, *other));
            first_reachable.is_some_and(|first| hash(first) == hash(node))
        })
    }

    pub(crate) fn scene(&self) -> Scene {
        let mut scene = Scene {
            is_playing: !self.is_at_rest,
            is_at_rest: self.is_at_rest,
            arrangement: Arrangement::Ring,
            nodes: (0..self.sim.nodes()).map(|node| self.stage_node(node)).collect(),
            split_before: self.sim.has_cuts().then_some(self.sim.nodes() as usize / 2),
            ..Scene::default()
        };
        if !self.is_at_rest {
            scene.dots.extend(self.sim.in_flight().filter_map(|flight| self.dot(&flight)));
        }
        if self.running_nodes().next().is_none() {
            scene.headline = "No node is running".to_owned();
            scene.detail = "Click one to bring it back.".to_owned();
        } else {
            (self.rules.describe)(self, &mut scene);
        }
        scene
    }

    fn stage_node(&self, node: u32) -> StageNode {
        let (look, description) =
            if self.is_running(node) { (Look::Hollow, "running") } else { (Look::Down, "crashed") };
        StageNode { name: node_name(node), look, description: description.to_owned(), ..StageNode::default() }
    }

    fn dot(&self, flight: &InFlight) -> Option<Dot> {
        let transit_us = flight.arrives_at.since(flight.sent_at).as_micros().max(1);
        let progress = (self.sim.now().since(flight.sent_at).as_micros() as f32 / transit_us as f32).min(1.0);
        if self.sim.is_cut(flight.from, flight.to) && progress > 0.4 {
            return None;
        }
        Some(Dot {
            from: flight.from as usize,
            to: flight.to as usize,
            color: (self.rules.color_of)(self, flight),
            progress,
            recorded_us: flight.sent_at.as_micros(),
        })
    }
}

pub(crate) fn node_name(node: u32) -> String {
    format!("Node {}", node + 1)
}

/// Freezes a node, which looks to its peers like a loss of power. A killed process would be noticed at once, because its machine refuses connections.
pub(super) fn crash(node: u32) -> Act {
    Act::Pause { node }
}

/// Separates the first half of the nodes from the second.
pub(super) fn split(nodes: u32) -> Act {
    Act::Partition { groups: vec![(0..nodes / 2).collect()] }
}

/// Returns a step that waits this many simulated milliseconds.
pub(crate) fn after(pause_ms: u64, act: Act) -> Step {
    Step::After(Duration::from_millis(pause_ms), act)
}

/// Shows the messages that carry writes.
pub(crate) fn color_of_writes(_: &Run, flight: &InFlight) -> Option<Color> {
    (flight.writes > 0).then_some(Color::Fresh)
}
