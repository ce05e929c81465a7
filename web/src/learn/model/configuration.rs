//! Both sides of a partition write to one key, and the later write wins everywhere.

use super::chapter::{Chapter, Experiment};
use super::run::{Rules, Run, after, split};
use super::spread::{time, trail};
use crate::draw::shapes::Color;
use crate::draw::stage::{LegendItem, Look, Scene};
use rumormill_api::demo::gossip::Topic;
use rumormill_core::store::Key;
use rumormill_core::{Duration, Tuning};
use rumormill_sim::{Act, InFlight};

pub(super) const CHAPTER: Chapter = Chapter {
    name: "configuration",
    title: "Two writers",
    question: "What if two nodes write different values?",
    explanation: "The network splits again. One side sets a key to “tea”, and a moment later the other side sets it to “coffee”. \
        Both writes succeed, because neither node waits for a majority. Then the network heals.",
    experiments: &[
        Experiment { label: "Tea, then coffee", start: |seed| start(seed, VALUES[0], VALUES[1]) },
        Experiment { label: "Coffee, then tea", start: |seed| start(seed, VALUES[1], VALUES[0]) },
    ],
    conclusion: "Each write has a timestamp, and a node that has seen both keeps the later one. All nodes apply the same rule, \
        so they need no vote. They may disagree for a while, but agree once all writes have arrived. This is eventual \
        consistency. Here, its price is that the earlier write is lost.",
    follow_up: "strategy",
    difference: "These clocks are exact. Real clocks differ, so if two nodes write before either has received the other’s write, \
        the earlier one can win. In the demo, “Write A, then B” causes a conflict.",
    topic: Topic::Config,
    command: "rumormill demo --scenario config",
};

const NODES: u32 = 6;
const KEY: &str = "drink";
const VALUES: [&str; 2] = ["tea", "coffee"];

static RULES: Rules = Rules {
    is_finished: Run::has_converged,
    color_of,
    write: Some(write_other_value),
    can_split: true,
    describe,
};

fn start(seed: u64, first: &str, second: &str) -> Run {
    let mut run = Run::new(&RULES, NODES, Tuning::default(), seed);
    run.sim.keep_watches(2);
    run.with_script([
        after(400, split(NODES)),
        after(400, write(4, first)),
        after(500, write(1, second)),
        after(1_200, Act::Heal),
    ])
}

fn write(node: u32, value: &str) -> Act {
    Act::Set { node, key: KEY.into(), value: value.into() }
}

/// Contradicts the latest write, so that two writes in a row always conflict.
fn write_other_value(run: &Run, node: u32) -> Act {
    let [earlier, _] = values_by_age(run);
    write(node, earlier)
}

/// Returns the value that was written less recently, or never, and then the other.
fn values_by_age(run: &Run) -> [&'static str; 2] {
    let mut values = VALUES;
    // Two writes can have the same time if the figure is paused.
    values.sort_by_key(|value| run.sim.acts_done().iter().rposition(|timed| is_write_of(value, &timed.act)));
    values
}

/// Returns `true` if the node received the previous write before the latest one.
fn has_replaced_value(run: &Run, node: u32) -> bool {
    let mut writes = run.sim.watches().rev().map(|write| write.delivery(node).map(|learned| learned.at));
    let latest = writes.next().flatten();
    let previous = writes.next().flatten();
    previous.zip(latest).is_some_and(|(previous, latest)| previous < latest)
}

fn value(run: &Run, node: u32) -> Option<&'static str> {
    let key = Key::new(KEY).expect("the key is valid");
    let stored = run.engine(node).state().register(&key)?.to_json();
    VALUES.into_iter().find(|value| stored == *value)
}

/// Returns the time of the latest write of `value`.
fn written_at(run: &Run, value: &str) -> Option<Duration> {
    run.sim.acts_done().iter().rfind(|timed| is_write_of(value, &timed.act)).map(|timed| timed.at_us)
}

fn is_write_of(value: &str, act: &Act) -> bool {
    matches!(act, Act::Set { value: written, .. } if *written == *value)
}

fn color_of(run: &Run, flight: &InFlight) -> Option<Color> {
    if flight.writes == 0 {
        return None;
    }
    let carries_latest = run.sim.latest().is_some_and(|write| run.sim.carries(flight.id, write));
    Some(if carries_latest { Color::Fresh } else { Color::Rival })
}

fn describe(run: &Run, scene: &mut Scene) {
    let [earlier, later] = values_by_age(run);
    for node in run.running_nodes() {
        let Some(value) = value(run, node) else { continue };
        let stage_node = &mut scene.nodes[node as usize];
        // An earlier write can have the same value.
        let has_latest = run.sim.has_latest(node) && value == later;
        stage_node.look = if has_latest { Look::Filled(Color::Fresh) } else { Look::Outlined(Color::Rival) };
        stage_node.label = value.to_owned();
        if has_latest && has_replaced_value(run, node) {
            stage_node.remark = if earlier == VALUES[0] { "was tea" } else { "was coffee" };
        }
        stage_node.description = format!("has “{value}”");
        if let Some(learned) = run.sim.latest().and_then(|write| write.delivery(node))
            && learned.from != node
        {
            scene.trails.push(trail(learned.from, node, Color::Fresh, false));
        }
    }
    let holders = |wanted| run.running_nodes().filter(|node| value(run, *node) == Some(wanted)).count();
    let running_count = run.running_nodes().count();
    scene.headline = match VALUES.into_iter().find(|value| holders(value) == running_count) {
        Some(value) => format!("{} have “{value}”", run.all_nodes()),
        None => format!("Tea: {}, coffee: {}", holders(VALUES[0]), holders(VALUES[1])),
    };
    let network = if run.sim.has_cuts() { " The network is split." } else { "" };
    scene.detail = match (written_at(run, earlier), written_at(run, later)) {
        (Some(first), Some(last)) => {
            format!(
                "“{later}” was written {} after “{earlier}”.{network}",
                time(Duration::from_micros(last.as_micros() - first.as_micros()))
            )
        }
        (None, Some(_)) => format!("Only “{later}” has been written.{network}"),
        _ => format!("Nothing has been written.{network}"),
    };
    scene.legend = vec![
        LegendItem::new(Look::Filled(Color::Fresh), "has the latest write"),
        LegendItem::new(Look::Outlined(Color::Rival), "has an earlier one"),
    ];
}

#[cfg(test)]
mod tests {
    use super::super::testing::{SEEDS, check_random_actions, count, has_seen_latest};
    use super::*;

    #[test]
    fn colours_and_labels_agree_with_the_stores_after_any_actions() {
        check_random_actions(&CHAPTER, |run, scene| {
            for node in run.running_nodes() {
                let shown = &scene.nodes[node as usize];
                assert_eq!(shown.label, value(run, node).unwrap_or_default());
                assert_eq!(shown.look == Look::Filled(Color::Fresh), has_seen_latest(run, node));
            }
            assert_eq!(scene.detail.contains("is split"), run.sim.has_cuts());
        });
    }

    #[test]
    fn sides_disagree_until_the_later_write_wins_everywhere() {
        for (experiment, winner) in CHAPTER.experiments.iter().zip(["coffee", "tea"]) {
            for seed in SEEDS {
                let mut run = (experiment.start)(seed);
                let mut has_disagreed = false;
                while !run.is_at_rest() {
                    run.advance(50.0);
                    has_disagreed |= run.scene().headline == "Tea: 3, coffee: 3";
                }
                assert!(has_disagreed, "seed {seed}");
                assert_eq!(run.scene().headline, format!("All nodes have “{winner}”"), "seed {seed}");
                assert_eq!(count(&run.scene(), Look::Filled(Color::Fresh)), 6);
                let overwritten: Vec<bool> =
                    run.scene().nodes.iter().map(|node| !node.remark.is_empty()).collect();
                assert_eq!(overwritten, [false, false, false, true, true, true], "seed {seed}");
            }
        }
    }
}
