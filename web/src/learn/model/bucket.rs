//! A token bucket delays a burst of writes, and loses none.

use super::chapter::{Chapter, Experiment};
use super::run::{Rules, Run, after, color_of_writes, node_name};
use super::spread::trail;
use crate::draw::shapes::Color;
use crate::draw::stage::{Arrangement, Dot, LegendItem, Look, Scene, Tokens};
use crate::format::counted;
use rumormill_api::demo::gossip::Topic;
use rumormill_core::config::INTERVAL_MAX;
use rumormill_core::{Duration, Instant, LimiterConfig, Strategy, Tuning};
use rumormill_sim::{Act, InFlight};

pub(super) const CHAPTER: Chapter = Chapter {
    name: "bucket",
    title: "A token bucket",
    question: "What keeps a burst from flooding the network?",
    explanation: "A node pays one token for each gossip message, from a bucket that refills at a fixed rate. Here, a bucket \
        holds three tokens and gains one per second. The top node writes nine keys in quick succession, and each node forwards \
        them to the next.",
    experiments: &[
        Experiment { label: "Nine writes, 3 tokens", start: |seed| start(seed, 3) },
        Experiment { label: "Nine writes, 9 tokens", start: |seed| start(seed, 9) },
    ],
    conclusion: "While the bucket is empty, new writes wait. The next token pays for one message that carries all of them, so the \
        limit delays writes and loses none.",
    follow_up: "fanout",
    difference: "A real node has 256 tokens and gains 128 per second, and its rounds of gossip cost tokens too. The demo’s topic \
        “Token bucket” shrinks the bucket for one burst.",
    topic: Topic::Bucket,
    command: "rumormill demo --nodes 3",
};

const NODES: u32 = 3;

/// The number of writes in the burst, and the time between them. It ends before the first token has been replaced.
const BURST_SIZE: u32 = 9;
const WRITE_INTERVAL_MS: u64 = 100;

/// The longest time between a write and its message that does not count as waiting.
const IMMEDIATE_DELAY_MAX: Duration = Duration::from_millis(10);

/// The number of delivered messages that the run remembers, far more than a burst needs.
const REMEMBERED_MESSAGES: u32 = 1_000;

static RULES: Rules = Rules {
    is_finished: |run| {
        run.sim.in_flight().next().is_none() && run.running_nodes().all(|node| !is_deferring(run, node))
    },
    color_of: color_of_writes,
    write: Some(|run, node| write(node, run.sim.acts_done().len() as u32 + BURST_SIZE)),
    can_split: false,
    describe,
};

fn start(seed: u64, capacity: u32) -> Run {
    // Probes cost tokens too, so the long intervals keep them out of the picture.
    let tuning = Tuning {
        strategy: Strategy::Tree,
        arity: 1,
        interval_us: INTERVAL_MAX,
        probe_us: INTERVAL_MAX,
        limiter: LimiterConfig::Bucket { capacity, refill_per_s: 1, reserve: 0 },
        ..Tuning::default()
    };
    let mut run = Run::new(&RULES, NODES, tuning, seed);
    run.sim.keep_landed(REMEMBERED_MESSAGES);
    let pause_ms = |number| if number == 0 { 600 } else { WRITE_INTERVAL_MS };
    run.with_script((0..BURST_SIZE).map(|number| after(pause_ms(number), write(0, number))))
}

fn write(node: u32, number: u32) -> Act {
    Act::Set { node, key: format!("key{number}"), value: number.into() }
}

fn successor(node: u32) -> u32 {
    (node + 1) % NODES
}

fn is_deferring(run: &Run, node: u32) -> bool {
    let backlog = run.engine(node).backlog(run.sim.node(successor(node)).id);
    backlog.is_some_and(|backlog| backlog.payload && backlog.denied)
}

fn key_count(run: &Run, node: u32) -> u32 {
    run.engine(node).state().len() as u32
}

/// Returns the messages with writes that a node has sent.
fn sent(run: &Run, node: u32) -> impl Iterator<Item = InFlight> {
    let all = run.sim.landed().copied().chain(run.sim.in_flight());
    all.filter(move |flight| flight.from == node && flight.writes > 0)
}

fn waiting_count(run: &Run, node: u32) -> u32 {
    if !is_deferring(run, node) {
        return 0;
    }
    key_count(run, node).saturating_sub(sent(run, node).map(|flight| flight.writes).sum()).max(1)
}

/// Lines up the writes of messages with these sizes between the writer and its successor, with a gap after each message.
fn sent_writes_as_dots(writer: u32, sizes: &[u32]) -> Vec<Dot> {
    const GAP: u32 = 1;
    let place_count = sizes.iter().map(|size| size + GAP).sum::<u32>() + GAP;
    let mut dots = Vec::new();
    let mut place = place_count;
    for size in sizes {
        place -= GAP;
        for _ in 0..*size {
            place -= 1;
            dots.push(Dot {
                from: writer as usize,
                to: successor(writer) as usize,
                color: Some(Color::Token),
                progress: (place as f32 + 0.5) / place_count as f32,
                recorded_us: 0,
            });
        }
    }
    dots
}

fn describe(run: &Run, scene: &mut Scene) {
    scene.arrangement = Arrangement::NamedRing;
    let LimiterConfig::Bucket { capacity, .. } = run.sim.scenario().tuning.limiter else {
        unreachable!("the experiment has a bucket")
    };
    let write_count = run.sim.acts_done().iter().filter(|timed| matches!(timed.act, Act::Set { .. })).count();
    for node in run.running_nodes() {
        let keys = key_count(run, node) as usize;
        let left = run.engine(node).tokens(run.sim.node(node).clock).unwrap_or(capacity);
        let stage_node = &mut scene.nodes[node as usize];
        stage_node.label = keys.to_string();
        stage_node.tokens = Some(Tokens { left, capacity });
        stage_node.waiting_count = waiting_count(run, node);
        stage_node.description = format!("has {}", counted(keys, "key", "keys"));
        if keys == write_count && keys > 0 {
            stage_node.look = Look::Filled(Color::Fresh);
        }
        if sent(run, node).next().is_some() {
            scene.trails.push(trail(node, successor(node), Color::Fresh, false));
        }
    }
    scene.legend = vec![
        LegendItem::new(Look::Filled(Color::Fresh), "has all keys"),
        LegendItem::new(Look::Outlined(Color::Token), "tokens left"),
    ];
    let writer = run.sim.latest().map_or(0, |write| write.node);
    let sizes: Vec<u32> = sent(run, writer).map(|flight| flight.writes).collect();
    // On a phone, more dots would touch.
    if run.is_at_rest() && sizes.iter().map(|size| size + 1).sum::<u32>() <= 2 * BURST_SIZE {
        scene.dots = sent_writes_as_dots(writer, &sizes);
        scene.legend[1] =
            LegendItem::new(Look::Filled(Color::Token), "a write; adjacent ones shared a message");
    }
    let sent_count = sizes.iter().sum::<u32>() as usize;
    scene.headline = format!(
        "{} in {}",
        counted(sent_count, "write", "writes"),
        counted(sizes.len(), "message", "messages")
    );
    scene.detail = describe_delays(run, writer, sent_count);
}

/// Continues the headline, which counts the messages of `writer`.
fn describe_delays(run: &Run, writer: u32, sent_count: usize) -> String {
    let have = if sent_count == 1 { "has" } else { "have" };
    let is_own_write = |act: &Act| matches!(act, Act::Set { node, .. } if *node == writer);
    let own_writes = run.sim.acts_done().iter().filter(|timed| is_own_write(&timed.act));
    let written_at: Vec<Instant> = own_writes.map(|timed| Instant::ZERO + timed.at_us).collect();
    if key_count(run, writer) as usize > written_at.len() {
        return format!("{have} left {}, including those that it has forwarded.", node_name(writer));
    }
    let unsent_count = written_at.len().saturating_sub(sent_count);
    if unsent_count > 0 && !run.is_running(writer) {
        return format!("had left the writer when it crashed with {unsent_count} more.");
    }
    if unsent_count > 0 && is_deferring(run, writer) {
        return format!(
            "{have} left the writer, and {} for a token.",
            counted(unsent_count, "waits", "wait")
        );
    }
    let is_immediate = |flight: &InFlight| {
        flight.writes == 1
            && written_at.iter().any(|at| (*at..=*at + IMMEDIATE_DELAY_MAX).contains(&flight.sent_at))
    };
    let delayed: Vec<u32> =
        sent(run, writer).filter(|flight| !is_immediate(flight)).map(|flight| flight.writes).collect();
    match delayed[..] {
        [] if unsent_count == 0 => format!("{have} left the writer, without waiting."),
        [] => format!("{have} left the writer."),
        [size @ (2..)] => format!("{have} left the writer. {size} had to wait, and left together."),
        _ => format!("{have} left the writer. {} had to wait.", delayed.iter().sum::<u32>()),
    }
}

#[cfg(test)]
mod tests {
    use super::super::run::NodeAction;
    use super::super::testing::{SEEDS, check_random_actions, finished};
    use super::*;

    #[test]
    fn forwarded_and_stuck_writes_are_named() {
        let mut run = finished(CHAPTER.experiments[0].start, 1);
        run.act(NodeAction::Write, 1);
        run.finish();
        assert_eq!(run.scene().detail, "have left Node 2, including those that it has forwarded.");

        let mut run = start(1, 3);
        while run.scene().nodes[0].waiting_count < 3 {
            run.advance(16.0);
        }
        run.act(NodeAction::Crash, 0);
        run.finish();
        assert_eq!(run.scene().detail, "had left the writer when it crashed with 3 more.");
    }

    #[test]
    fn labels_and_colours_agree_with_the_stores_after_any_actions() {
        check_random_actions(&CHAPTER, |run, scene| {
            let write_count = run.sim.latest().map_or(0, |write| write.number);
            for node in run.running_nodes() {
                let shown = &scene.nodes[node as usize];
                let keys = run.engine(node).state().iter().count() as u64;
                assert_eq!(shown.label, keys.to_string());
                assert_eq!(shown.look == Look::Filled(Color::Fresh), keys > 0 && keys == write_count);
            }
        });
    }

    #[test]
    fn burst_waits_for_a_token_and_leaves_in_one_message() {
        for seed in SEEDS {
            let mut run = start(seed, 3);
            let mut longest_queue = 0;
            while !run.is_at_rest() {
                run.advance(16.0);
                longest_queue = longest_queue.max(run.scene().nodes[0].waiting_count);
            }
            let scene = run.scene();
            assert_eq!(longest_queue, 6, "seed {seed}");
            assert_eq!(scene.headline, "9 writes in 4 messages", "seed {seed}");
            assert_eq!(scene.detail, "have left the writer. 6 had to wait, and left together.");
            assert_eq!(scene.dots.len(), 9, "seed {seed}");
            assert!(scene.nodes.iter().all(|node| node.label == "9"), "seed {seed}");
            assert_eq!(
                finished(CHAPTER.experiments[1].start, seed).scene().headline,
                "9 writes in 9 messages"
            );
        }
    }
}
