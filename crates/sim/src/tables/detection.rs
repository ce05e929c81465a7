//! Failure detection time and false positives, with and without Lifeguard.

use super::{Row, Table};
use crate::latency::Latency;
use crate::scenario::{Act, Network, Scenario};
use crate::sim::Sim;
use rumormill_core::event::{Event, TraceEvent};
use rumormill_core::{Duration, NodeId, Status, Tuning};
use std::collections::{BTreeMap, BTreeSet};

/// Number of nodes in each simulated cluster.
const NODES: u32 = 50;

/// Number of simulations per table row, each with a different random seed.
const SEEDS: u64 = 3;

/// Duration of the observation period, in which false positives are counted and no member crashes.
const OBSERVATION_PERIOD: Duration = Duration::from_secs(120);

/// Failure detection times and false positives, combined over several simulations. Within one simulation,
/// repeated suspicions of the same incarnation of a member count once.
#[derive(Debug, Clone, Default)]
pub struct Detection {
    /// For each run, the time from the crash until the first member suspected the crashed node.
    pub suspected: Vec<Duration>,
    /// For each run, the time from the crash until the first member marked the node as down.
    pub first: Vec<Duration>,
    /// For each run, the time from the crash until all members had marked the node as down.
    pub all: Vec<Duration>,
    /// Number of times a healthy member was suspected.
    pub suspicions: u64,
    /// Number of times a healthy member was marked as down by any node.
    pub deaths: u64,
    /// Number of times an impaired member (one that is paused, distant or partly unreachable) was suspected.
    pub doubted: u64,
    /// Number of messages that all nodes sent while false positives were being counted.
    pub messages: u64,
}

/// How some members are impaired while false positives are counted. Suspecting an impaired member is not a
/// false positive. If an impaired member suspects a healthy one, that is a false positive.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Processes {
    /// No member is impaired.
    Steady,
    /// The first `count` members pause repeatedly and run for two seconds between pauses.
    Blocked {
        /// Number of members that pause repeatedly.
        count: u32,
        /// Duration of each pause.
        pause: Duration,
    },
    /// The first `count` members have a high latency to and from all other members.
    Far {
        /// Number of members that have a high latency.
        count: u32,
        /// One-way latency between a distant member and each healthy member.
        latency: Duration,
    },
    /// The first member can reach only the last member.
    HalfCut,
}

impl Processes {
    /// Returns the number of impaired members.
    fn impaired_member_count(self) -> u32 {
        match self {
            Self::Steady => 0,
            Self::Blocked { count, .. } | Self::Far { count, .. } => count,
            Self::HalfCut => 1,
        }
    }
}

/// Returns `tuning` with the Lifeguard extensions disabled: the suspicion timeout is fixed and local health
/// is ignored, as in the original SWIM.
pub fn plain(tuning: Tuning) -> Tuning {
    Tuning { local_health_max: 0, suspicion_max_mult: 1, ..tuning }
}

/// Counts false positives over two minutes, once per seed. If no member is impaired, each run then crashes
/// one member and measures the detection time.
pub fn run(tuning: Tuning, loss_ppm: u32, processes: Processes, seeds: u64) -> Detection {
    let mut all = Detection::default();
    for seed in 1..=seeds {
        let network = Network { loss_ppm, ..Network::default() };
        let name = "detection".into();
        let scenario = Scenario { name, seed, nodes: NODES, network, tuning, ..Scenario::default() };
        let mut sim = Sim::new(scenario).expect("a valid scenario");
        sim.keep_trace(u32::MAX);
        sim.set_hashing(false);
        count_false_positives(&mut sim, processes, &mut all);
        if processes == Processes::Steady {
            measure_crash_detection(&mut sim, &mut all);
        }
    }
    all
}

fn count_false_positives(sim: &mut Sim, processes: Processes, found: &mut Detection) {
    let end = sim.now() + OBSERVATION_PERIOD;
    let before = sim.totals().messages;
    let mut false_positives = FalsePositives::default();
    let impaired_count = processes.impaired_member_count() as usize;
    let healthy: BTreeSet<NodeId> = sim.iter().skip(impaired_count).map(|node| node.id.clone()).collect();
    if let Processes::Far { count, latency } = processes {
        let latency = Some(Latency::Fixed(latency));
        for (a, b) in (0..count).flat_map(|a| (count..NODES).map(move |b| (a, b))) {
            sim.apply(Act::DelayLink { a, b, latency }).expect("both nodes exist");
        }
    }
    if processes == Processes::HalfCut {
        (1..NODES - 1).for_each(|b| sim.apply(Act::CutLink { a: 0, b }).expect("both nodes exist"));
    }
    while sim.now() < end {
        if let Processes::Blocked { count, pause } = processes {
            (0..count).for_each(|node| sim.apply(Act::Pause { node }).expect("the node is running"));
            sim.run_until(sim.now() + pause, u32::MAX);
            (0..count).for_each(|node| sim.apply(Act::Resume { node }).expect("the node is paused"));
        }
        sim.run_until(sim.now() + Duration::from_secs(2), u32::MAX);
        false_positives.collect_from_trace(sim, &healthy);
    }
    found.messages += sim.totals().messages - before;
    found.suspicions += false_positives.healthy_suspected.len() as u64;
    found.deaths += false_positives.healthy_marked_down.len() as u64;
    found.doubted += false_positives.impaired_suspected.len() as u64;
}

/// The incarnations of running members that were suspected or marked as down.
#[derive(Default)]
pub(super) struct FalsePositives {
    pub(super) healthy_suspected: BTreeSet<(NodeId, u64)>,
    pub(super) healthy_marked_down: BTreeSet<(NodeId, u64)>,
    pub(super) impaired_suspected: BTreeSet<(NodeId, u64)>,
    pub(super) impaired_marked_down: BTreeSet<(NodeId, u64)>,
}

impl FalsePositives {
    pub(super) fn collect_from_trace(&mut self, sim: &mut Sim, healthy: &BTreeSet<NodeId>) {
        for record in sim.take_trace() {
            let TraceEvent::Node(Event::Member { id, incarnation, status, .. }) = record.event else {
                continue;
            };
            match status {
                Status::Suspect if healthy.contains(&id) => {
                    self.healthy_suspected.insert((id, incarnation.0))
                }
                Status::Suspect => self.impaired_suspected.insert((id, incarnation.0)),
                Status::Down if healthy.contains(&id) => self.healthy_marked_down.insert((id, incarnation.0)),
                Status::Down => self.impaired_marked_down.insert((id, incarnation.0)),
                _ => false,
            };
        }
    }
}

fn measure_crash_detection(sim: &mut Sim, found: &mut Detection) {
    let (suspected, down) = measure_suspect_and_down_times(sim, Act::Crash { node: NODES - 1 }, NODES - 1);
    found.suspected.extend(suspected);
    found.first.extend(down.iter().min());
    if down.len() as u32 == NODES - 1 {
        found.all.extend(down.iter().max());
    }
}

/// Applies an action that makes `victim` fail and runs for two minutes. Returns the time until the first
/// suspicion, and the time at which each node marked the victim as down, if it did.
pub(super) fn measure_suspect_and_down_times(
    sim: &mut Sim,
    act: Act,
    victim: u32,
) -> (Option<Duration>, Vec<Duration>) {
    let id = sim.node(victim).id.clone();
    sim.take_trace();
    sim.apply(act).expect("the node is running");
    let crashed = sim.now();
    sim.run_until(crashed + Duration::from_secs(120), u32::MAX);
    let mut since = BTreeMap::new();
    let mut suspected = None;
    for record in sim.take_trace() {
        let (Some(node), TraceEvent::Node(Event::Member { id: of, status, .. })) =
            (record.node, record.event)
        else {
            continue;
        };
        let after = record.at.since(crashed);
        if of == id && matches!(status, Status::Suspect | Status::Down) {
            suspected.get_or_insert(after);
        }
        if of == id && status == Status::Down {
            since.entry(node).or_insert(after);
        }
    }
    (suspected, since.into_values().collect())
}

pub(super) fn failure_detection_table() -> Table {
    let mut rows = Vec::new();
    for loss in [0, 10, 20, 30, 40] {
        for lifeguard in [false, true] {
            rows.push(failure_detection_row(loss, Processes::Steady, lifeguard));
        }
    }
    for (count, secs) in [(4, 6), (12, 6)] {
        for lifeguard in [false, true] {
            let pause = Duration::from_secs(secs);
            rows.push(failure_detection_row(0, Processes::Blocked { count, pause }, lifeguard));
        }
    }
    for (count, millis) in [(4, 400), (4, 800), (4, 2_000), (12, 800)] {
        for lifeguard in [false, true] {
            let latency = Duration::from_millis(millis);
            rows.push(failure_detection_row(0, Processes::Far { count, latency }, lifeguard));
        }
    }
    for lifeguard in [false, true] {
        rows.push(failure_detection_row(0, Processes::HalfCut, lifeguard));
    }
    Table {
        name: "detection",
        title: "Failure detection time and false positives",
        about: "The cluster has 50 members and a probe interval of 1 s, and each row covers 3 seeds. \
                For two minutes no member fails, and the table counts how often healthy members are \
                suspected or marked as down. These counts are totals over the seeds, with each \
                incarnation of a member counted once. In the rows without impaired members, one member \
                then crashes, and the table shows the mean detection times. A crash breaks the node's \
                connections, so its peers probe it immediately instead of waiting for its turn.\n\n\
                *SWIM* is the Rumormill engine with the Lifeguard extensions disabled: local health, \
                and suspicion timeouts that start long and shrink with each confirmation. In both \
                variants, a node whose timer fires late by half a probe timeout extends its deadlines \
                for all members by that delay. This prevents a paused member from suspecting others \
                when it resumes.\n\n\
                The last rows impair some members in one of three ways: their processes pause \
                repeatedly and run for 2 s in between, they have a high latency to and from all other \
                members, or one member can reach only a single peer. Suspicions of impaired members \
                have their own column.\n\n\
                **Comparison (published).** In SWIM, the expected time until the first member detects a \
                failure is e/(e − 1) = 1.58 protocol periods (Das et al. 2002, §3.1). Lifeguard reduces \
                false positives by a factor of 50 when some members are slow, without delaying \
                detection (Dadgar et al. 2018, §5).",
        columns: &[
            "frame loss",
            "impaired members",
            "detector",
            "first suspicion (s)",
            "first node marks down (s)",
            "last node marks down (s)",
            "healthy members suspected",
            "healthy members marked down",
            "impaired members suspected per minute",
            "messages/s per node",
        ],
        rows,
    }
}

fn failure_detection_row(loss_percent: u32, processes: Processes, lifeguard: bool) -> Row {
    Box::new(move || {
        let tuning = if lifeguard { Tuning::default() } else { plain(Tuning::default()) };
        let found = run(tuning, loss_percent * 10_000, processes, SEEDS);
        let stopped = match processes {
            Processes::Steady => "none".into(),
            Processes::Blocked { count, pause } => {
                format!("{count} paused for {} s", pause.as_millis() / 1_000)
            }
            Processes::Far { count, latency } => {
                format!("{count} with a latency of {} ms", latency.as_millis())
            }
            Processes::HalfCut => "1 with a single reachable peer".into(),
        };
        vec![
            format!("{loss_percent} %"),
            stopped,
            if lifeguard { "Lifeguard" } else { "SWIM" }.into(),
            format_mean_seconds(&found.suspected),
            format_mean_seconds(&found.first),
            format_mean_seconds(&found.all),
            found.suspicions.to_string(),
            found.deaths.to_string(),
            format!(
                "{:.1}",
                found.doubted as f64 / (SEEDS * OBSERVATION_PERIOD.as_micros() / 60_000_000) as f64
            ),
            format!(
                "{:.1}",
                found.messages as f64
                    / (SEEDS * u64::from(NODES) * OBSERVATION_PERIOD.as_micros() / 1_000_000) as f64
            ),
        ]
    })
}

/// Formats the mean in seconds.
fn format_mean_seconds(times: &[Duration]) -> String {
    if times.is_empty() {
        return "–".into();
    }
    let sum: u64 = times.iter().map(|time| time.as_micros()).sum();
    format!("{:.1}", sum as f64 / times.len() as f64 / 1e6)
}
