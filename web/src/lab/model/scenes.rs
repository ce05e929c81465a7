//! The scenes of the story: their clusters, operations and captions.

use super::state::Simulation;
use super::story_state::Story;
use crate::draw::views::ViewKind;
use crate::format::{hops, span};
use crate::protocol::Operation;
use crate::viewer::model::pace::{REAL_TIME, SLOW};
use rumormill_core::Strategy;

/// The number of steps in the tutorial.
pub const STEPS: u8 = SCENES[SCENES.len() - 1].step;

/// The playback speed for tutorial scenes that show several network round trips, as a base-10 exponent; 0 is
/// real time.
const CALM: f64 = -0.55;

/// One scene of the tutorial: its operations, view and caption. Each numbered step has one or more scenes.
#[derive(Debug)]
pub(super) struct Scene {
    pub step: u8,
    pub title: &'static str,
    /// The label of the button that leads to this scene.
    pub button: &'static str,
    /// The simulated time at which the scene starts, in milliseconds. If it is earlier than the previous
    /// scene, the simulation rewinds and starts an alternative history.
    pub at_ms: u64,
    /// The simulated cluster. If it differs from the previous scene's, a new simulation starts.
    pub cluster: Cluster,
    pub view_kind: ViewKind,
    pub speed: f64,
    pub operations: fn() -> Vec<Operation>,
    pub is_over: fn(&Simulation) -> bool,
    /// The caption shown while this scene is playing. Once the scene has ended, the text from `result`
    /// replaces it.
    pub during: &'static str,
    pub result: fn(&Simulation, &Story) -> String,
}

/// The settings in which a scene's cluster can differ from the default preset's.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Cluster {
    pub nodes: u32,
    pub strategy: Strategy,
}

pub(super) const DEFAULT_CLUSTER: Cluster = Cluster { nodes: 50, strategy: Strategy::Hybrid };

const FIRST: Scene = Scene {
    step: 1,
    title: "One copy on every node",
    button: "",
    at_ms: 500,
    cluster: Cluster { nodes: 5, ..DEFAULT_CLUSTER },
    view_kind: ViewKind::Ring,
    speed: SLOW,
    operations: || vec![write(3, "water")],
    is_over: |_| true,
    during: "",
    result: |_, _| {
        "Five computers, called nodes, each keep a copy of the same data: a replica. There is no \
         leader. n3 has just written a new value. Blue nodes have it; hollow nodes do not yet."
            .into()
    },
};

/// The defaults of the scenes with fifty nodes.
const BROADCAST: Scene = Scene {
    cluster: DEFAULT_CLUSTER,
    view_kind: ViewKind::Tree,
    operations: || vec![write(0, "water")],
    ..FIRST
};

const CUT: Scene = Scene {
    step: 5,
    title: "The network splits",
    button: "Split the network",
    at_ms: 5_000,
    view_kind: ViewKind::Ring,
    operations: || vec![Operation::Cut((25..50).collect())],
    result: |_, _| {
        "No message passes between the halves: a network partition. Both halves still accept writes. \
         A node that does not respond is first suspected, then marked down until it responds again. \
         This failure detector is called SWIM."
            .into()
    },
    ..BROADCAST
};

const HEAL: Scene = Scene {
    step: 6,
    title: "The halves reconnect",
    button: "Heal the network",
    at_ms: 8_500,
    speed: CALM,
    operations: || vec![Operation::Heal],
    is_over: |sim| sim.viewer.latest.spread.converged,
    during: "Every second, each node compares a hash of its data with another node. If the hashes differ, \
        they exchange the missing writes. This is anti-entropy.",
    result: |sim, _| {
        format!(
            "Anti-entropy sent the missing writes, and all {} nodes agree. The drink is coffee, the \
             later write (last-writer-wins). Both visits count, because the counter is a CRDT: a data \
             type whose copies merge automatically.",
            sim.viewer.latest.spread.up
        )
    },
    ..CUT
};

pub(super) const SCENES: &[Scene] = &[
    FIRST,
    Scene {
        step: 2,
        title: "The write spreads",
        button: "Spread the write",
        speed: SLOW - 0.3,
        operations: Vec::new,
        is_over: has_spread,
        during: "n3 sends the write to the other four nodes.",
        result: |sim, _| {
            format!(
                "n3 sent the write directly to the other four nodes, which took {}. In a large \
                 cluster, that would be a lot of work for one node.",
                span(took_us(sim))
            )
        },
        ..FIRST
    },
    Scene {
        step: 2,
        title: "The write spreads",
        button: "Try 50 nodes",
        speed: SLOW - 0.3,
        is_over: has_spread,
        during: "n00 sends the write to several nodes, and some of them forward it to the rest.",
        result: |sim, _| {
            format!(
                "n00 sent the write to several nodes, and some of them forwarded it: a gossip broadcast. \
                 All {} have it after {} and {}. Ten times as many nodes need one more hop.",
                sim.viewer.latest.spread.up,
                hops(sim.viewer.latest.spread.hops),
                span(took_us(sim))
            )
        },
        ..BROADCAST
    },
    Scene {
        step: 3,
        title: "A node crashes",
        button: "Crash n20",
        at_ms: 1_500,
        operations: || vec![Operation::Crash(20)],
        result: |_, _| {
            "n20 has crashed, and nine nodes receive their writes through it. No other node knows \
             yet, because failure detection takes time."
                .into()
        },
        ..BROADCAST
    },
    Scene {
        step: 4,
        title: "The write takes a detour",
        button: "Write again",
        at_ms: 1_500,
        speed: SLOW - 0.3,
        operations: || vec![write(0, "juice")],
        is_over: |sim| sim.viewer.latest.spread.informed >= 40,
        during: "n00 sends to the same nodes as before. Its message to n20 is lost.",
        result: |sim, _| {
            format!(
                "The message to n20 was lost, and {} nodes are still waiting: their replicas are \
                 stale. Click a hollow node to see why.",
                sim.viewer.latest.spread.up - sim.viewer.latest.spread.informed
            )
        },
        ..BROADCAST
    },
    Scene {
        step: 4,
        title: "The write takes a detour",
        button: "Continue",
        at_ms: 1_500,
        view_kind: ViewKind::Propagation,
        speed: SLOW - 0.3,
        operations: Vec::new,
        is_over: has_spread,
        during: "n00 detects that its link to n20 is broken, and sends to the nine nodes itself.",
        result: |sim, _| {
            format!(
                "n00 detected the broken link and sent to the nine nodes itself. All {} have the \
                 write after {}. This is fault tolerance: a write is lost only if every node that has \
                 it loses its data.",
                sim.viewer.latest.spread.up,
                span(took_us(sim))
            )
        },
        ..BROADCAST
    },
    CUT,
    Scene {
        button: "Write on the right",
        operations: || vec![visit(0), write(0, "tea")],
        is_over: |sim| sim.viewer.latest.spread.informed >= 24,
        during: "n00 sets the drink to tea and counts a visit.",
        result: |_, _| {
            "n00 has set the drink to tea and counted a visit. Its half has the write and is blue. \
             The other half receives nothing."
                .into()
        },
        ..CUT
    },
    Scene {
        button: "Write on the left",
        at_ms: 5_500,
        operations: || vec![visit(25), write(25, "coffee")],
        is_over: |sim| sim.viewer.latest.spread.informed >= 25,
        during: "n25 sets the drink to coffee and counts a visit. Blue nodes have this latest write.",
        result: |_, _| {
            "The blue half has coffee, the hollow half has tea, and each has counted one visit. The \
             replicas have diverged. Click a node to see its data."
                .into()
        },
        ..CUT
    },
    HEAL,
    Scene {
        step: 7,
        title: "Change the past",
        button: "What if it had healed sooner?",
        at_ms: 6_500,
        during: "The run rewinds, and the partition heals two seconds earlier.",
        result: |sim, story| {
            format!(
                "With the earlier heal, all nodes have coffee {} after the write instead of {}. This \
                 is a deterministic simulation: you can drag the timeline back in any run and try \
                 something else. Both branches are kept below.",
                span(took_us(sim)),
                span(story.took_before_us)
            )
        },
        ..HEAL
    },
    Scene {
        step: 8,
        title: "Broadcast and anti-entropy",
        button: "Why not only compare?",
        cluster: Cluster { strategy: Strategy::Random, ..DEFAULT_CLUSTER },
        view_kind: ViewKind::Ring,
        speed: REAL_TIME,
        is_over: has_spread,
        during: "This cluster does not broadcast. Each node only compares its data with one other node every second.",
        result: |sim, _| {
            format!(
                "Anti-entropy alone took {} in this run, but it repairs any loss. A broadcast is \
                 fast, but can lose messages. Nodes use both, so all replicas converge: eventual \
                 consistency.",
                span(took_us(sim))
            )
        },
        ..BROADCAST
    },
];

fn has_spread(sim: &Simulation) -> bool {
    sim.viewer.latest.spread.complete_us.is_some()
}

/// Returns how long the latest write took to reach all nodes.
pub(super) fn took_us(sim: &Simulation) -> u64 {
    sim.viewer
        .latest
        .spread
        .complete_us
        .zip(sim.viewer.latest.spread.since_us)
        .map_or(0, |(end_us, since_us)| end_us - since_us)
}

fn write(node: u32, drink: &str) -> Operation {
    Operation::Write { node, key: "drink".into(), value: drink.into() }
}

fn visit(node: u32) -> Operation {
    Operation::Increment { node, key: "visits".into(), by: 1 }
}
