//! A rumor dies out if nodes lose interest in it, and the nodes that it has missed are fewer for a larger k.

use super::chapter::{Chapter, Experiment};
use super::run::{Rules, Run, after, color_of_writes};
use super::spread::{self, Reach};
use crate::draw::shapes::Color;
use crate::draw::stage::{LegendItem, Look, Scene};
use rumormill_api::demo::gossip::Topic;
use rumormill_core::{Mode, Strategy, Tuning};
use rumormill_sim::Scenario;

pub(super) const CHAPTER: Chapter = Chapter {
    name: "rumor",
    title: "Rumor mongering",
    question: "When can a node stop spreading a write?",
    explanation: "Near the end, most contacts reach a node that has the write already. So in 1987, Demers and others let a node \
        lose interest after k contacts that deliver nothing new. They called this rumor mongering.",
    experiments: &[
        Experiment { label: "k = 1", start: |seed| start(seed, 1) },
        Experiment { label: "k = 2", start: |seed| start(seed, 2) },
        Experiment { label: "k = 3", start: |seed| start(seed, 3) },
    ],
    conclusion: "The rumor always dies out, and often before it has reached every node. The share of nodes that it misses is the \
        residue. A larger k costs more contacts and leaves less residue on average, but no k guarantees that there is none.",
    follow_up: "rumor",
    difference: "Real nodes never lose interest, so their gossip continues until every node has the write.",
    topic: Topic::Spread,
    command: "rumormill demo --nodes 15 --strategy random",
};

const NODES: u32 = 15;

const UNINTERESTED: Look = Look::Outlined(Color::Fresh);

static RULES: Rules = Rules {
    is_finished: has_died_out,
    color_of: color_of_writes,
    write: Some(|_, node| spread::write(node)),
    can_split: false,
    describe,
};

fn start(seed: u64, k: u32) -> Run {
    let tuning = Tuning { strategy: Strategy::Random, mode: Mode::Push, ..Tuning::default() };
    let scenario = Scenario::new(NODES).with_seed(seed).with_tuning(tuning).with_interest(k);
    Run::of_scenario(&RULES, scenario).with_script([after(400, spread::write(0))])
}

fn has_died_out(run: &Run) -> bool {
    !run.running_nodes().any(|node| run.engine(node).is_interested())
}

fn describe(run: &Run, scene: &mut Scene) {
    spread::describe(run, scene);
    for node in run.running_nodes() {
        if run.sim.has_latest(node) && run.engine(node).has_lost_interest() {
            let stage_node = &mut scene.nodes[node as usize];
            stage_node.look = UNINTERESTED;
            stage_node.description = "has the write, and has lost interest".to_owned();
        }
    }
    scene.legend[0] = LegendItem::new(Look::Filled(Color::Fresh), "spreads the write");
    scene.legend.insert(1, LegendItem::new(UNINTERESTED, "has lost interest"));

    let reached_count = Reach::of(run, |_| true).node_count;
    if run.is_at_rest() && has_died_out(run) && reached_count > 0 {
        let running_count = run.running_nodes().count();
        let residue = match running_count - reached_count {
            0 => "no residue this time".to_owned(),
            missed => format!("a residue of {:.0}%", 100.0 * missed as f64 / running_count as f64),
        };
        scene.detail = format!("running nodes have the write. The rumor has died out, with {residue}.");
    }
}

#[cfg(test)]
mod tests {
    use super::super::chapter::FIRST_SEED;
    use super::super::testing::{SEEDS, count, finished};
    use super::*;

    #[test]
    fn rumor_dies_out_and_a_larger_k_leaves_less_residue() {
        let mut missed_counts = Vec::new();
        for experiment in CHAPTER.experiments {
            let mut missed_count = 0;
            for seed in SEEDS {
                let scene = finished(experiment.start, seed).scene();
                let missed = count(&scene, Look::Hollow);
                let reached = count(&scene, UNINTERESTED);
                assert_eq!(reached + missed, NODES as usize, "seed {seed}");
                assert_eq!(scene.headline, format!("{reached} of {NODES}"));
                assert!(scene.detail.contains("has died out"), "seed {seed}: {}", scene.detail);
                assert_eq!(scene.detail.contains("no residue"), missed == 0, "seed {seed}");
                missed_count += missed;
            }
            missed_counts.push(missed_count);
        }
        assert!(missed_counts.is_sorted_by(|more, fewer| more > fewer), "{missed_counts:?}");
        assert!(missed_counts[2] > 0, "{missed_counts:?}");
    }

    #[test]
    fn run_that_plays_unasked_leaves_a_residue() {
        let scene = finished(CHAPTER.experiments[0].start, FIRST_SEED).scene();
        assert_eq!(scene.headline, "10 of 15");
        assert!(scene.detail.ends_with("a residue of 33%."), "{}", scene.detail);
    }
}
