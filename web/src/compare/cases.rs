//! Defines the simulations that the Compare section runs. Each of four gossip strategies is simulated in four
//! fault cases: no fault, message loss, crashes and a network partition. This module also encodes the cluster
//! settings in the URL.

use crate::draw::broadcast_tree::BroadcastTree;
use crate::format::{counted, span};
use crate::packed::{pack, unpack};
use crate::protocol::{Operation, TimedOperation};
use crate::setup::{Errors, Field, ORDINARY_NODES_MAX, Setup};
use crate::worker::batch::Plan;
use rumormill_core::{Mode, Strategy};

/// The times of the warm-up writes that precede the measured write. A new cluster would give unrepresentative
/// results: random gossip has no connections yet, Plumtree has no tree, and the hybrid strategy has not yet
/// observed whether rumors are lost.
const WARM_UP_US: [u64; 3] = [500_000, 2_500_000, 4_500_000];

/// The simulated time of the write whose propagation is measured.
const WRITE_US: u64 = 6_500_000;

/// The simulated time at which playback starts when the user opens a comparison result in the Lab (the
/// simulator). It is just before the first fault is injected.
pub const SHOWN_FROM_US: u64 = WRITE_US - 500_000;

/// How long after the measured write the simulated network partition heals, in microseconds.
const CUT_US: u64 = 4_000_000;

/// The packet loss percentage for `Case::Loss` if the user has not configured any loss.
const LOSS: &str = "10";

/// Maximum size of the cluster settings in a URL, in bytes before compression.
const SETUP_BYTES_MAX: usize = 10_000;

/// The number of simulation runs per strategy and fault case, each with its own random seed. More runs do not
/// visibly change the medians.
pub const SEEDS: u64 = 10;

/// The gossip strategies that are compared, in display order.
pub const STRATEGIES: [Strategy; 4] =
    [Strategy::Hybrid, Strategy::Tree, Strategy::Random, Strategy::Plumtree];

/// The fault that is injected around the time of the measured write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Case {
    /// No fault.
    Baseline,
    /// Messages are lost at the rate that the user configured, or at 10% if the user configured no loss.
    Loss,
    /// One node in ten crashes just before the measured write, so its peers have no time to detect the crash.
    Crashes,
    /// The network is split in half from just before the write until four seconds after it.
    Cut,
}

impl Case {
    /// All fault cases, in display order.
    pub const ALL: [Self; 4] = [Self::Baseline, Self::Loss, Self::Crashes, Self::Cut];

    /// Returns the name that identifies this fault case in `data-testid` attributes.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Baseline => "calm",
            Self::Loss => "loss",
            Self::Crashes => "crashes",
            Self::Cut => "cut",
        }
    }

    /// Returns the column heading for this fault case. The loss percentage in it comes from `setup`.
    pub fn title(self, setup: &Setup) -> String {
        match self {
            Self::Baseline => "Baseline".to_owned(),
            Self::Loss => format!("{}% loss", self.setup(setup, Strategy::Tree).text(Field::Loss)),
            Self::Crashes => "10% of nodes crash".to_owned(),
            Self::Cut => "Partition (4 s)".to_owned(),
        }
    }

    /// Returns a copy of the cluster settings `setup` that uses `strategy`, push-pull mode and the packet
    /// loss of this fault case.
    pub fn setup(self, setup: &Setup, strategy: Strategy) -> Setup {
        let loss = match self {
            Self::Loss if setup.number(Field::Loss).is_some_and(|loss| loss > 0.0) => setup.text(Field::Loss),
            Self::Loss => LOSS,
            _ => "0",
        };
        Setup { strategy, mode: Mode::PushPull, ..setup.clone() }.with(Field::Loss, loss)
    }

    /// Returns the simulation plan (cluster and actions) for `strategy` in this fault case.
    pub(super) fn plan(self, setup: &Setup, strategy: Strategy) -> Result<Plan, Errors> {
        let scenario = self.setup(setup, strategy).scenario()?;
        Ok(Plan::with_full_script(&scenario, self.script(scenario.nodes)))
    }

    /// Returns the timed faults and writes for a cluster of `nodes` nodes. Node 0 makes all writes, and the
    /// last one is measured.
    pub fn script(self, nodes: u32) -> Vec<TimedOperation> {
        let mut script = match self {
            Self::Crashes => {
                // The crashes start at node 8, or at the last node if the cluster is smaller.
                let first = 8.min(nodes.saturating_sub(1)).max(1);
                // The hybrid strategy's broadcast tree has a regular structure, so crashing exactly every
                // tenth node would hit either only leaves or only inner nodes. To hit both, crash a node one
                // position later in each successive group of ten.
                let moved = |node: u32| (node / 10 * 10 + (node + node / 10) % 10).min(nodes - 1);
                (first..nodes)
                    .step_by(10)
                    .map(moved)
                    .map(|node| TimedOperation::new(WRITE_US - 10_000, Operation::Crash(node)))
                    .collect()
            }
            Self::Cut if nodes > 1 => vec![
                TimedOperation::new(WRITE_US - 100_000, Operation::Cut((nodes / 2..nodes).collect())),
                TimedOperation::new(WRITE_US + CUT_US, Operation::Heal),
            ],
            Self::Baseline | Self::Loss | Self::Cut => Vec::new(),
        };
        let write = |key: &str| Operation::Write { node: 0, key: key.into(), value: "true".into() };
        script.push(TimedOperation::new(WRITE_US, write("rumor")));
        script.extend(
            (0..)
                .zip(WARM_UP_US)
                .map(|(turn, at_us)| TimedOperation::new(at_us, write(&format!("warm-up/{turn}")))),
        );
        script
    }
}

/// Returns a simulation plan for each strategy and fault case, grouped by strategy.
pub fn plans(setup: &Setup) -> Result<Vec<Plan>, Errors> {
    if let Err(why) = setup.value_up_to(Field::Nodes, ORDINARY_NODES_MAX.into()) {
        return Err(Errors::from_iter([(Field::Nodes, why)]));
    }
    STRATEGIES.into_iter().flat_map(|strategy| Case::ALL.map(|case| case.plan(setup, strategy))).collect()
}

/// Describes the settings that determine the speed of `strategy` in the cluster `setup`. Returns `None` if the
/// setup is invalid or the strategy has no such setting.
pub fn parameters(setup: &Setup, strategy: Strategy) -> Option<String> {
    let scenario = Case::Baseline.setup(setup, strategy).scenario().ok()?;
    let tuning = scenario.tuning;
    let peers = |count| counted(count, "peer", "peers");
    match strategy {
        Strategy::Random => {
            Some(format!("{} every {}.", peers(tuning.fanout as usize), span(tuning.interval_us.as_micros())))
        }
        Strategy::Tree => Some(format!("{} per node.", counted(tuning.arity as usize, "child", "children"))),
        Strategy::Hybrid => {
            let edges = BroadcastTree::of(&tuning, false)?.edges(scenario.nodes);
            Some(format!(
                "The writer sends to {}.",
                peers(edges.iter().filter(|edge| edge.from == 0).count())
            ))
        }
        Strategy::Plumtree => None,
    }
}

/// Encodes `setup` as a URL query, omitting node names.
pub fn write(setup: &Setup) -> String {
    pack(&Setup { names: Vec::new(), ..setup.clone() }, SETUP_BYTES_MAX)
        .map_or_else(String::new, |packed| ["setup=", &packed].concat())
}

/// Decodes the cluster settings from a URL query, falling back to the defaults. The returned `bool` is `true`
/// if the query contained corrupt settings.
pub fn read(query: &str) -> (Setup, bool) {
    let packed = crate::route::value(query, "setup");
    let setup = packed.and_then(|packed| unpack(packed, SETUP_BYTES_MAX));
    let is_damaged = packed.is_some() && setup.is_none();
    (setup.unwrap_or_default(), is_damaged)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::compare::summary::cells;
    use crate::worker::batch::queue::Queue;
    use crate::worker::batch::queue::tests::work;
    use rumormill_sim::nightly::is_nightly;

    #[test]
    fn every_case_ends_with_same_write_at_any_size() {
        for case in Case::ALL {
            for nodes in [1, 2, 100] {
                let script = case.script(nodes);
                let writes = script
                    .iter()
                    .filter(|TimedOperation { operation, .. }| matches!(operation, Operation::Write { .. }));
                let mut times: Vec<u64> = writes.map(|timed| timed.at_us).collect();
                rumormill_core::sort::sort(&mut times);
                assert_eq!(times, [&WARM_UP_US[..], &[WRITE_US]].concat());
            }
        }
        assert_eq!([1, 2, 5, 100].map(|nodes| Case::Crashes.script(nodes).len()), [4, 5, 5, 14]);
        let lossy = Setup::default().with(Field::Loss, "20");
        assert_eq!(
            [Setup::default(), lossy.clone()].map(|setup| Case::Loss.title(&setup)),
            ["10% loss", "20% loss"]
        );
        assert_eq!(Case::Baseline.setup(&lossy, Strategy::Tree).text(Field::Loss), "0");
    }

    #[test]
    fn hybrid_is_near_fastest_and_cheapest_with_repair() {
        let mut queue = Queue::default();
        let seeds = if is_nightly() { 10 } else { 3 };
        queue.schedule(plans(&Setup::default()).expect("a valid setup"), seeds);
        work(&mut queue, 1);
        let cells: Vec<_> =
            cells(&queue).into_iter().map(|cell| cell.expect("every cell has a result")).collect();
        for (strategy, row) in STRATEGIES.into_iter().zip(cells.chunks(Case::ALL.len())) {
            for ((case, hybrid), other) in Case::ALL.into_iter().zip(&cells).zip(row) {
                let took_us = hybrid.took_us.expect("hybrid reaches all nodes");
                assert!(
                    other.took_us.is_none_or(|other| took_us * 10 <= other * 11),
                    "{case:?}: {strategy} is faster"
                );
                assert!(
                    !strategy.repairs() || hybrid.bytes <= other.bytes,
                    "{case:?}: {strategy} sends less"
                );
            }
        }
    }

    #[test]
    fn parameters_show_that_trees_differ_in_width() {
        let [hybrid, tree, random, _] =
            STRATEGIES.map(|strategy| parameters(&Setup::default(), strategy).unwrap_or_default());
        assert_eq!(
            [hybrid, tree, random],
            ["The writer sends to 13 peers.", "2 children per node.", "1 peer every 1.0 s."]
        );
    }

    #[test]
    fn setup_round_trips_through_query() {
        let setup = Setup::default().with(Field::Nodes, "77");
        assert_eq!(read(&write(&setup)), (setup.clone(), false));
        assert_eq!(read(""), (Setup::default(), false));
        assert_eq!(read(&write(&setup)[..40]), (Setup::default(), true));
        assert_eq!(plans(&setup).map(|plans| plans.len()), Ok(16));
        let errors = plans(&setup.clone().with(Field::Nodes, "1001")).expect_err("the cluster is too large");
        assert!(errors[&Field::Nodes].contains("1 to 1,000 nodes"));
        let errors = plans(&setup.with(Field::Nodes, "many")).expect_err("the node count is not a number");
        assert_eq!(errors.keys().collect::<Vec<_>>(), [&Field::Nodes]);
    }
}
