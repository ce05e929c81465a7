//! Random gossip reaches every running node, even if a third of the nodes crash.

use super::chapter::{Chapter, Experiment};
use super::run::{Rules, Run, after, color_of_writes, crash};
use super::spread;
use rumormill_api::demo::gossip::Topic;
use rumormill_core::{Mode, Strategy, Tuning};

pub(super) const CHAPTER: Chapter = Chapter {
    name: "random",
    title: "Random gossip",
    question: "How does every node find out, if none is in charge?",
    explanation: "About once a second, each node picks another at random, and passes on the writes that the other lacks. At first, \
        the number of nodes that have a write nearly doubles in each of these rounds. Here, one node writes, and a third of the \
        cluster crashes right afterwards.",
    experiments: &[
        Experiment { label: "Crash a third", start: |seed| start(seed, &CRASHED) },
        Experiment { label: "Crash none", start: |seed| start(seed, &[]) },
    ],
    conclusion: "The write still reaches every running node, because it has no fixed route that could break. The price is time: \
        each step waits for a round, and the last nodes are found only by chance.",
    follow_up: "scale",
    difference: "These nodes only send writes (push). Real nodes also fetch the writes that they lack (pull), so they finish \
        sooner.",
    topic: Topic::Spread,
    command: "rumormill demo --nodes 15 --strategy random",
};

const NODES: u32 = 12;
const CRASHED: [u32; 4] = [2, 5, 7, 10];

static RULES: Rules = Rules {
    is_finished: Run::has_converged,
    color_of: color_of_writes,
    write: Some(|_, node| spread::write(node)),
    can_split: false,
    describe: spread::describe,
};

fn start(seed: u64, crashed: &[u32]) -> Run {
    let tuning = Tuning { strategy: Strategy::Random, mode: Mode::Push, ..Tuning::default() };
    let crashes = crashed.iter().map(|node| after(50, crash(*node)));
    Run::new(&RULES, NODES, tuning, seed).with_script([after(400, spread::write(0))]).with_script(crashes)
}

#[cfg(test)]
mod tests {
    use super::super::spread::Reach;
    use super::super::testing::{SEEDS, count, finished};
    use super::*;
    use crate::draw::shapes::Color;
    use crate::draw::stage::Look;
    use rumormill_core::Duration;

    #[test]
    fn write_survives_the_crash_of_a_third_but_takes_rounds() {
        for (experiment, running_count) in CHAPTER.experiments.iter().zip([8, 12]) {
            for seed in SEEDS {
                let run = finished(experiment.start, seed);
                let scene = run.scene();
                assert_eq!(count(&scene, Look::Filled(Color::Fresh)), running_count, "seed {seed}");
                assert_eq!(count(&scene, Look::Down), NODES as usize - running_count, "seed {seed}");
                assert_eq!(scene.headline, format!("{running_count} of {running_count}"));
                assert!(Reach::of(&run, |_| true).elapsed > Duration::from_secs(1), "seed {seed}");
            }
        }
    }
}
