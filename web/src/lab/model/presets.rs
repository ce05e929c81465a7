//! Presets: predefined simulations that each demonstrate one concept. Each has cluster settings, a script of
//! timed operations and a description.

use crate::draw::views::ViewKind;
use crate::protocol::operation::{ZONE_LATENCY_US, even_zones};
use crate::protocol::service::CONFIG_KEY;
use crate::protocol::{Operation, TimedOperation};
use crate::setup::{Field, LimiterKind, Setup};
use crate::viewer::model::pace::{REAL_TIME, SLOW, SPEED_DEFAULT};
use rumormill_core::{Mode, Strategy};
use rumormill_sim::latency::Variation;
use std::sync::LazyLock;

#[derive(Clone, Debug, PartialEq)]
pub struct Preset {
    pub name: &'static str,
    pub title: &'static str,
    /// The description shown to the user: what happens in the preset and what to look for.
    pub text: &'static str,
    /// The visualisation that suits this preset best; `None` for the default one.
    pub view_kind: Option<ViewKind>,
    /// The initial playback speed, as a base-10 exponent; 0 is real time.
    pub speed: f64,
    pub setup: Setup,
    /// The operations that the preset applies to the cluster, each with its time in microseconds from the
    /// start.
    pub script: Vec<TimedOperation>,
}

/// The number of presets at the start of [`all`] that the selector lists before its heading "More".
pub const BASIC_COUNT: usize = 6;

/// Returns all presets, starting with the basics of gossip.
pub fn all() -> &'static [Preset] {
    static ALL: LazyLock<Vec<Preset>> = LazyLock::new(build_presets);
    &ALL
}

fn build_presets() -> Vec<Preset> {
    vec![
        tree_against_random(),
        tree(),
        first_rumor(),
        loss(),
        partition(),
        empty(),
        tokens(),
        conflict(),
        flapping(),
        suspicion(),
        slow(),
        ocean(),
        mass_restart(),
        thousand(),
        ten_thousand(),
        nat(),
        rollout(),
    ]
}

/// Returns the preset with which the simulator opens.
pub fn initial() -> &'static Preset {
    find("first-rumor").expect("the preset is listed")
}

pub fn find(name: &str) -> Option<&'static Preset> {
    all().iter().find(|preset| preset.name == name)
}

/// Returns the name of the section of Learn that explains the idea of a preset.
pub fn section_of(name: &str) -> Option<&'static str> {
    match name {
        "tree-against-random" => Some("random"),
        "tree" => Some("tree"),
        "tokens" => Some("bucket"),
        "conflict" => Some("configuration"),
        "suspicion" => Some("health"),
        _ => None,
    }
}

/// Adapts scripted operations to a cluster of `nodes` nodes. Partitions and zones are resized, and operations
/// on nodes that do not exist are dropped.
pub fn script_for(script: &[TimedOperation], nodes: u32) -> Vec<TimedOperation> {
    let fits = |TimedOperation { at_us, operation }: &TimedOperation| {
        let operation = match operation {
            Operation::Cut(_) if nodes < 2 => return None,
            // A scripted partition always splits the cluster in half.
            Operation::Cut(_) => Operation::Cut((nodes / 2..nodes).collect()),
            Operation::Zones { sizes, latency_us } => even_zones(sizes.len() as u32, nodes, *latency_us),
            operation if node_of(operation).is_some_and(|node| node >= nodes) => return None,
            operation => operation.clone(),
        };
        Some(TimedOperation::new(*at_us, operation))
    };
    script.iter().filter_map(fits).collect()
}

/// Returns the operations in `script` that refer only to nodes that exist in a cluster of `nodes` nodes.
pub fn possible_with(script: &[TimedOperation], nodes: u32) -> Vec<TimedOperation> {
    let is_possible = |TimedOperation { operation, .. }: &&TimedOperation| match operation {
        Operation::Cut(cut) => cut.iter().all(|node| *node < nodes),
        operation => node_of(operation).is_none_or(|node| node < nodes),
    };
    script.iter().filter(is_possible).cloned().collect()
}

/// Returns the node that an operation targets.
fn node_of(operation: &Operation) -> Option<u32> {
    match operation {
        Operation::Write { node, .. }
        | Operation::Put { node, .. }
        | Operation::Add { node, .. }
        | Operation::Increment { node, .. }
        | Operation::Delete { node, .. }
        | Operation::Slow { node, .. }
        | Operation::Skew { node, .. }
        | Operation::Move { node, .. }
        | Operation::RollOut { node, .. }
        | Operation::Crash(node)
        | Operation::Halt(node)
        | Operation::Restart(node)
        | Operation::RestartWithData(node)
        | Operation::Leave(node)
        | Operation::Pause(node)
        | Operation::Nat(node)
        | Operation::RemoveNat(node)
        | Operation::OutboundOnly(node)
        | Operation::Resume(node) => Some(*node),
        Operation::CutOneWay { from: a, to: b } | Operation::DelayLink { a, b, .. } => Some(*a.max(b)),
        Operation::Cut(_)
        | Operation::Drop(_)
        | Operation::Heal
        | Operation::DeployService
        | Operation::Zones { .. }
        | Operation::Tune(_)
        | Operation::Network(_) => None,
    }
}

/// Creates a preset with the default view and speed.
fn preset(name: &'static str, title: &'static str, text: &'static str) -> Preset {
    let setup = Setup::default();
    let script = Vec::new();
    Preset { name, title, text, view_kind: None, speed: SPEED_DEFAULT, setup, script }
}

fn write(at_ms: u64, node: u32, key: &str, value: &str) -> TimedOperation {
    TimedOperation::new(at_ms * 1_000, Operation::Write { node, key: key.into(), value: value.into() })
}

fn setup(strategy: Strategy, nodes: &str) -> Setup {
    Setup { strategy, ..Setup::default() }.with(Field::Nodes, nodes)
}

/// Returns cluster settings with fixed latency, so that a write always reaches a node first over the route
/// with the fewest hops.
fn steady(strategy: Strategy, nodes: &str) -> Setup {
    Setup { variation: Variation::Fixed, ..setup(strategy, nodes) }
}

fn first_rumor() -> Preset {
    Preset {
        setup: steady(Strategy::Hybrid, "50"),
        script: vec![write(500, 0, "color", "green")],
        view_kind: Some(ViewKind::Tree),
        speed: SLOW,
        ..preset(
            "first-rumor",
            "Gossip broadcast",
            "The writer sends a write to a few peers, and some of them forward it. Even a large \
             cluster has it after two or three hops. Crash a node or partition the network to see how \
             the cluster recovers.",
        )
    }
}

fn tree_against_random() -> Preset {
    Preset {
        speed: REAL_TIME,
        setup: setup(Strategy::Random, "64"),
        script: vec![write(500, 0, "color", "green")],
        ..preset(
            "tree-against-random",
            "Random gossip",
            "The random strategy does not broadcast writes. Each node synchronises with one random \
             peer per second, so propagation starts slowly, accelerates, and has a long tail. \
             “Compare strategies” shows it next to the tree.",
        )
    }
}

fn tree() -> Preset {
    Preset {
        setup: steady(Strategy::Tree, "31"),
        script: vec![write(500, 0, "color", "green")],
        view_kind: Some(ViewKind::Tree),
        ..preset(
            "tree",
            "Binary tree",
            "Each node forwards a write to its two children, so 31 nodes have it after four hops. Crash a \
             node and write again: the tree has no anti-entropy to repair a gap.",
        )
    }
}

fn empty() -> Preset {
    preset(
        "empty",
        "Empty cluster",
        "Nothing is scripted. Choose the settings, and then write a value or cause a fault.",
    )
}

fn partition() -> Preset {
    let side = (20..40).collect();
    Preset {
        speed: REAL_TIME,
        setup: setup(Strategy::Hybrid, "40"),
        script: vec![
            TimedOperation::new(1_500_000, Operation::Cut(side)),
            write(2_000, 3, "color", "red"),
            TimedOperation::new(2_200_000, Operation::Increment { node: 3, key: "visits".into(), by: 1 }),
            write(2_500, 30, "color", "blue"),
            TimedOperation::new(2_700_000, Operation::Increment { node: 30, key: "visits".into(), by: 1 }),
            TimedOperation::new(9_000_000, Operation::Heal),
        ],
        ..preset(
            "partition",
            "Partition and heal",
            "The network splits in half at 1.5 s and heals at 9 s. Each side writes a register and \
             increments a counter. Inspect a node on each side before and after the heal: the later \
             write wins (last-writer-wins), and no increment is lost.",
        )
    }
}

fn loss() -> Preset {
    Preset {
        setup: setup(Strategy::Tree, "60").with(Field::Loss, "20"),
        script: vec![write(500, 0, "color", "green")],
        ..preset(
            "loss",
            "20% message loss",
            "The tree strategy sends each write once, so 20% loss leaves whole subtrees without it. \
             It has no anti-entropy, so they receive the write late or never. Switch to Hybrid during \
             the run: push-pull repairs the gaps.",
        )
    }
}

fn tokens() -> Preset {
    let setup = Setup { limiter: LimiterKind::Window, mode: Mode::PushPull, ..setup(Strategy::Hybrid, "32") };
    let writes = (0..12).map(|n| write(500 + n * 150, (n as u32 * 5) % 32, "color", &format!("shade {n}")));
    Preset {
        setup: setup.with(Field::Tokens, "12").with(Field::Refill, "4"),
        script: writes.collect(),
        // The writes wait for seconds, which slow motion would turn into minutes.
        speed: REAL_TIME,
        ..preset(
            "tokens",
            "Rate limiting",
            "Each node gets 12 tokens every 4 seconds, and twelve writes occur within two seconds. \
             Updates and requests use a token; handshakes and probe acknowledgements do not. \
             Throttled writes are queued, batched, and sent after the next refill.",
        )
    }
}

fn put(at_us: u64, node: u32, key: &str, value: &str) -> TimedOperation {
    TimedOperation::new(at_us, Operation::Put { node, key: key.into(), value: value.into() })
}

fn conflict() -> Preset {
    Preset {
        setup: setup(Strategy::Hybrid, "20"),
        script: vec![
            put(500_000, 3, "owner", "ada"),
            put(501_000, 17, "owner", "bob"),
            put(6_000_000, 8, "owner", "eve"),
        ],
        speed: REAL_TIME,
        ..preset(
            "conflict",
            "Concurrent writes",
            "n03 and n17 write the same key concurrently, 1 ms apart. The key is a multi-value \
             register, so every node keeps both values. At 6 s, n08 has seen both and writes a third, \
             which resolves the conflict. An ordinary register keeps only the later value.",
        )
    }
}

fn flapping() -> Preset {
    let crashes = [2, 10, 18].map(|at_s| TimedOperation::new(at_s * 1_000_000, Operation::Crash(7)));
    let restarts = [5, 13, 21].map(|at_s| TimedOperation::new(at_s * 1_000_000, Operation::Restart(7)));
    Preset {
        setup: setup(Strategy::Hybrid, "20"),
        script: crashes.into_iter().chain(restarts).collect(),
        view_kind: Some(ViewKind::Matrix),
        speed: REAL_TIME,
        ..preset(
            "flapping",
            "Flapping node",
            "n07 crashes three times and restarts three seconds after each crash. Watch its column: \
             peers suspect it when probes time out, and mark it alive as soon as it returns with a \
             higher generation.",
        )
    }
}

fn suspicion() -> Preset {
    Preset {
        setup: setup(Strategy::Hybrid, "20"),
        script: vec![
            TimedOperation::new(2_000_000, Operation::Pause(12)),
            TimedOperation::new(8_000_000, Operation::Resume(12)),
        ],
        view_kind: Some(ViewKind::Matrix),
        speed: REAL_TIME,
        ..preset(
            "suspicion",
            "Refuted suspicion",
            "n12 is paused for six seconds, so its peers suspect it (diamonds in its column). It \
             resumes before the suspicion times out and refutes it with a higher incarnation number, \
             as in SWIM.",
        )
    }
}

fn slow() -> Preset {
    Preset {
        setup: steady(Strategy::Tree, "31"),
        script: vec![
            TimedOperation::new(100_000, Operation::Slow { node: 1, delay_us: 800_000 }),
            write(2_000, 0, "color", "green"),
        ],
        view_kind: Some(ViewKind::Tree),
        ..preset(
            "slow",
            "Slow node",
            "n01 has a processing delay of 800 ms, so its half of the tree lags. Leaves also forward \
             to nodes higher up, so that half receives the write from below, as “Propagation tree” \
             shows. n01 receives it last.",
        )
    }
}

fn nat() -> Preset {
    let sites = 2..12;
    let mut script: Vec<_> =
        sites.clone().map(|node| TimedOperation::new(100_000, Operation::Nat(node))).collect();
    script.push(write(1_000, 5, "color", "red"));
    script.extend(sites.map(|node| TimedOperation::new(8_000_000, Operation::OutboundOnly(node))));
    script.push(write(12_000, 5, "color", "green"));
    Preset {
        setup: steady(Strategy::Hybrid, "12"),
        script,
        view_kind: Some(ViewKind::Propagation),
        speed: REAL_TIME,
        ..preset(
            "nat",
            "Nodes behind NAT",
            "Only n00 and n01 can be dialled, so the write at 1 s waits until the others ask for it. At 8 s they \
             restart as outbound-only nodes, and keep links to those two hubs. The write at 12 s then \
             takes up to three hops, but never waits: compare the two curves in the chart.",
        )
    }
}

fn rollout() -> Preset {
    Preset {
        setup: steady(Strategy::Hybrid, "12"),
        script: vec![
            TimedOperation::new(0, Operation::DeployService),
            write(100, 0, CONFIG_KEY, "good 1"),
            write(2_000, 0, CONFIG_KEY, "bad 2"),
            write(5_000, 0, CONFIG_KEY, "good 3"),
            TimedOperation::new(8_000_000, Operation::RollOut { node: 0, value: "bad 4".into() }),
            TimedOperation::new(13_000_000, Operation::RollOut { node: 0, value: "good 5".into() }),
        ],
        speed: REAL_TIME,
        ..preset(
            "rollout",
            "Staged rollout",
            "A bad write at 2 s breaks every machine until it is overwritten. A bad rollout at 8 s breaks \
             one, and reverts itself. Partition the network during the good rollout at 13 s: it stalls, \
             and reverts after 20 s.",
        )
    }
}

fn ocean() -> Preset {
    Preset {
        setup: steady(Strategy::Hybrid, "24"),
        script: vec![
            TimedOperation::new(250_000, even_zones(2, 24, ZONE_LATENCY_US)),
            write(2_000, 0, "color", "green"),
        ],
        view_kind: Some(ViewKind::Zones),
        speed: -0.4,
        ..preset(
            "ocean",
            "Two zones",
            "The nodes are in two distant zones. One message carries the write at 2 s to the other \
             zone, where it spreads locally. Drag a node out of its zone and write again: its latency \
             grows with the distance.",
        )
    }
}

fn mass_restart() -> Preset {
    let crashes = (10..40).map(|node| TimedOperation::new(3_000_000, Operation::Crash(node)));
    let restarts = (10..40).map(|node| TimedOperation::new(4_000_000, Operation::Restart(node)));
    Preset {
        setup: setup(Strategy::Hybrid, "40"),
        script: [write(500, 0, "color", "green")].into_iter().chain(crashes).chain(restarts).collect(),
        speed: REAL_TIME,
        ..preset(
            "mass-restart",
            "Mass restart",
            "Thirty of forty nodes crash at 3 s and restart a second later without members or data. \
             They rejoin through the seeds and synchronise. All forty have the value within two \
             seconds of the restart.",
        )
    }
}

fn thousand() -> Preset {
    Preset {
        setup: steady(Strategy::Hybrid, "1000"),
        script: vec![write(1_000, 0, "color", "green")],
        ..preset(
            "thousand",
            "1,000 nodes",
            "The full protocol on 1,000 nodes. Each node receives the write once, so the broadcast \
             takes 999 messages and 3 hops. Ten times as many nodes add only two more.",
        )
    }
}

fn ten_thousand() -> Preset {
    Preset {
        setup: steady(Strategy::Hybrid, "10000"),
        script: vec![write(1_000, 0, "color", "green")],
        speed: SLOW,
        ..preset(
            "ten-thousand",
            "10,000 nodes",
            "Ten thousand real engines. They first open their links, and then one of them writes. A write \
             takes 2 hops among 50 nodes, 3 among 1,000, and 5 here.",
        )
    }
}

#[cfg(test)]
#[path = "presets_tests.rs"]
mod tests;
