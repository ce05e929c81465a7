//! What is compared: four strategies in four cases, on the cluster of a setup. And that setup as text in the
//! page's address. Pure.

use crate::lab::wire::protocol::Operation;
use crate::lab::wire::setup::{Errors, Field, Setup};
use crate::runs::Plan;
use crate::share::packed::{pack, unpack};
use rumormill_core::{Mode, Strategy};

/// When the writes before the one that counts are made, in microseconds. A cluster in its first second is no measure:
/// random gossip has no links yet, Plumtree no tree, and hybrid has not seen whether rumors get lost.
const WARM_UP_US: [u64; 3] = [500_000, 2_500_000, 4_500_000];

/// When the write is made that counts, in microseconds.
const WRITE_US: u64 = 6_500_000;

/// From when on the Lab plays a case: just before its first fault.
pub const SHOWN_FROM_US: u64 = WRITE_US - 500_000;

/// How long a cut lasts after the write, in microseconds.
const CUT_US: u64 = 4_000_000;

/// How many messages get lost where the setup loses none, in percent.
const LOSS: &str = "10";

/// Most bytes of a setup in an address, unpacked.
const SETUP_BYTES_MAX: usize = 10_000;

/// So often each strategy is tried in each case: medians of more differ by less than one sees.
pub const SEEDS: u64 = 10;

/// The strategies, in the order in which they are shown.
pub const STRATEGIES: [Strategy; 4] =
    [Strategy::Hybrid, Strategy::Tree, Strategy::Random, Strategy::Plumtree];

/// What happens to the cluster around the write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Case {
    /// Nothing.
    Calm,
    /// Messages get lost: as many as the setup says, or one in ten.
    Loss,
    /// One node in ten crashes just before the write, so nobody knows of it yet.
    Crashes,
    /// The network is in two halves from just before the write until four seconds after it.
    Cut,
}

impl Case {
    /// All, in the order in which they are shown.
    pub const ALL: [Self; 4] = [Self::Calm, Self::Loss, Self::Crashes, Self::Cut];

    /// In a word, for tests.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Calm => "calm",
            Self::Loss => "loss",
            Self::Crashes => "crashes",
            Self::Cut => "cut",
        }
    }

    /// What it is called, for the cluster of a setup.
    pub fn title(self, setup: &Setup) -> String {
        match self {
            Self::Calm => "Nothing goes wrong".to_owned(),
            Self::Loss => format!("{} % get lost", self.setup(setup, Strategy::Tree).text(Field::Loss)),
            Self::Crashes => "A tenth crashes".to_owned(),
            Self::Cut => "Cut in halves for 4 s".to_owned(),
        }
    }

    /// The setup with another strategy, as it is in this case.
    pub fn setup(self, setup: &Setup, strategy: Strategy) -> Setup {
        let loss = match self {
            Self::Loss if setup.number(Field::Loss).is_some_and(|loss| loss > 0.0) => setup.text(Field::Loss),
            Self::Loss => LOSS,
            _ => "0",
        };
        Setup { strategy, mode: Mode::PushPull, ..setup.clone() }.with(Field::Loss, loss)
    }

    /// The run of a strategy in this case.
    pub(super) fn plan(self, setup: &Setup, strategy: Strategy) -> Result<Plan, Errors> {
        let scenario = self.setup(setup, strategy).scenario()?;
        Ok(Plan::whole(&scenario, self.script(scenario.nodes)))
    }

    /// What is done when, to a cluster of so many nodes. Node 0 writes, and its last write counts.
    pub fn script(self, nodes: u32) -> Vec<(u64, Operation)> {
        let mut script = match self {
            Self::Crashes => {
                // Of a few nodes the last one.
                let first = 8.min(nodes.saturating_sub(1)).max(1);
                // Every tenth by name would be leaves only, or forwarders only, of hybrid's tree. So the last digit moves on.
                let moved = |node: u32| (node / 10 * 10 + (node + node / 10) % 10).min(nodes - 1);
                (first..nodes)
                    .step_by(10)
                    .map(moved)
                    .map(|node| (WRITE_US - 10_000, Operation::Crash(node)))
                    .collect()
            }
            Self::Cut if nodes > 1 => vec![
                (WRITE_US - 100_000, Operation::Cut((nodes / 2..nodes).collect())),
                (WRITE_US + CUT_US, Operation::Heal),
            ],
            Self::Calm | Self::Loss | Self::Cut => Vec::new(),
        };
        let write = |key: &str| Operation::Write { node: 0, key: key.into(), value: "true".into() };
        script.push((WRITE_US, write("rumor")));
        script.extend((0..).zip(WARM_UP_US).map(|(turn, at_us)| (at_us, write(&format!("warm-up/{turn}")))));
        script
    }
}

/// A plan for each strategy in each case: those of the first strategy first.
///
/// # Errors
/// What is wrong with the setup.
pub fn plans(setup: &Setup) -> Result<Vec<Plan>, Errors> {
    STRATEGIES.into_iter().flat_map(|strategy| Case::ALL.map(|case| case.plan(setup, strategy))).collect()
}

/// The address's query for a comparison on this setup's cluster. What its nodes are called does not matter.
pub fn write(setup: &Setup) -> String {
    pack(&Setup { names: Vec::new(), ..setup.clone() }, SETUP_BYTES_MAX)
        .map_or_else(String::new, |packed| ["setup=", &packed].concat())
}

/// The setup of a query, or the usual one; and whether there is one that was damaged on the way.
pub fn read(query: &str) -> (Setup, bool) {
    let packed = crate::route::value(query, "setup");
    let setup = packed.and_then(|packed| unpack(packed, SETUP_BYTES_MAX));
    let is_damaged = packed.is_some() && setup.is_none();
    (setup.unwrap_or_default(), is_damaged)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::compare::answer::cells;
    use crate::runs::queue::{Queue, tests::work};

    #[test]
    fn every_case_ends_with_the_same_write_however_small_the_cluster() {
        for case in Case::ALL {
            for nodes in [1, 2, 100] {
                let script = case.script(nodes);
                let writes =
                    script.iter().filter(|(_, operation)| matches!(operation, Operation::Write { .. }));
                let mut times: Vec<u64> = writes.map(|(at_us, _)| *at_us).collect();
                rumormill_core::sort::sort(&mut times);
                assert_eq!(times, [&WARM_UP_US[..], &[WRITE_US]].concat());
            }
        }
        assert_eq!([1, 2, 5, 100].map(|nodes| Case::Crashes.script(nodes).len()), [4, 5, 5, 14]);
        let lossy = Setup::default().with(Field::Loss, "20");
        assert_eq!(
            [Setup::default(), lossy.clone()].map(|it| Case::Loss.title(&it)),
            ["10 % get lost", "20 % get lost"]
        );
        assert_eq!(Case::Calm.setup(&lossy, Strategy::Tree).text(Field::Loss), "0");
    }

    #[test]
    fn hybrid_is_within_a_tenth_of_the_fastest_and_sends_the_least_of_those_that_repair() {
        let mut queue = Queue::default();
        queue.aim_at(plans(&Setup::default()).expect("a valid setup"), 10);
        work(&mut queue, 1);
        let cells: Vec<_> = cells(&queue).into_iter().map(|cell| cell.expect("it has run")).collect();
        for (strategy, row) in STRATEGIES.into_iter().zip(cells.chunks(Case::ALL.len())) {
            for ((case, hybrid), other) in Case::ALL.into_iter().zip(&cells).zip(row) {
                let took_us = hybrid.took_us.expect("hybrid reaches all");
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
    fn a_setup_travels_in_the_address() {
        let setup = Setup::default().with(Field::Nodes, "77");
        assert_eq!(read(&write(&setup)), (setup.clone(), false));
        assert_eq!(read(""), (Setup::default(), false));
        assert_eq!(read(&write(&setup)[..40]), (Setup::default(), true));
        assert_eq!(plans(&setup).map(|plans| plans.len()), Ok(16));
        let errors = plans(&setup.with(Field::Nodes, "many")).expect_err("no number");
        assert_eq!(errors.keys().collect::<Vec<_>>(), [&Field::Nodes]);
    }
}
