//! Clicks at random in each topic, and compares the stage with the engines of the simulated nodes.

use super::gossip_tests::{Visitor, scene_of};
use super::scenes::Subject;
use crate::draw::shapes::Color;
use crate::draw::stage::{Look, Scene};
use crate::live::model::sources::write_route::strategy_title;
use rumormill_api::demo::gossip::Topic;
use rumormill_api::sample::WriteId;
use rumormill_core::rng::Rng;
use rumormill_core::store::Key;
use rumormill_core::{Engine, NodeId, Status, Store, Strategy};

const NODE_COUNT: usize = 5;
const BLUE: Look = Look::Filled(Color::Fresh);

/// The record of one running node.
#[derive(Debug, Clone, PartialEq)]
struct Truth {
    /// The value of the topic's key, as the stage labels it.
    value: String,
    /// Whether the node has the write that the stage follows.
    has_write: bool,
    /// The node's opinion of the stage's subject.
    opinion: Option<Status>,
    strategy: Strategy,
}

impl Truth {
    fn read(engine: &Engine<Store>, topic: Topic, write: Option<&WriteId>, subject: Option<&NodeId>) -> Self {
        let store = engine.state();
        let key = Key::new(topic.key().unwrap_or("none")).unwrap();
        let register = store.register(&key).map(|value| value.to_raw().get().replace('"', ""));
        Self {
            value: store.counter(&key).map(|sum| sum.to_string()).or(register).unwrap_or_default(),
            has_write: write
                .is_some_and(|write| store.has_seen_register_write(&write.writer, write.sequence, &key)),
            opinion: subject.and_then(|subject| engine.members().status(subject)),
            strategy: engine.config().tuning.strategy,
        }
    }
}

struct Trial {
    visitor: Visitor,
    topic: Topic,
    rng: Rng,
    /// The number of increments so far, or `None` once a crash may have lost some.
    increment_count: Option<usize>,
}

impl Trial {
    fn truths(&self) -> Vec<Option<Truth>> {
        let dashboard = &self.visitor.dashboard;
        let state = &dashboard.view.queries.gossip;
        let write = state.latest.as_ref().map(|route| &route.propagation.write);
        let read = |engine: &Engine<Store>| Truth::read(engine, self.topic, write, state.subject.as_ref());
        (0..NODE_COUNT).map(|index| dashboard.server.read_engine(index, read)).collect()
    }

    fn click(&mut self, can_crash: bool) -> String {
        let node = 1 + self.rng.below(NODE_COUNT as u64);
        let strategy = ["random", "tree", "hybrid"][self.rng.below(3) as usize];
        let experiment = match self.topic {
            Topic::Bucket => "burst",
            Topic::Counter => "count",
            Topic::Config => "compete",
            Topic::Health => "crash-one",
            _ => "write",
        };
        let action = match self.rng.below(10) {
            0 => "split".to_owned(),
            1 => "heal".to_owned(),
            2 if can_crash => format!("stop?node=n{node}"),
            3 | 4 => format!("restart?node=n{node}"),
            5 | 6 => format!("{experiment}?node=n{node}&strategy={strategy}"),
            _ => experiment.to_owned(),
        };
        for _ in 0..=self.rng.below(2) {
            // The demo refuses some clicks, such as a write on a crashed node.
            let is_done = self.visitor.dashboard.try_request("POST", &format!("demo/{action}")).is_ok();
            if is_done && action.starts_with("stop") {
                self.increment_count = None;
            } else if is_done && action.starts_with("count") {
                let added = if action == "count" { NODE_COUNT } else { 1 };
                self.increment_count = self.increment_count.map(|count| count + added);
            }
        }
        action
    }

    /// Waits for longer than a sample takes. Returns `true` if the nodes did not change meanwhile, so that the stage must equal them.
    fn wait_and_check(&mut self) -> bool {
        let mut history = vec![self.truths()];
        for _ in 0..12 {
            self.visitor.dashboard.tick();
            history.push(self.truths());
        }
        let dashboard = &self.visitor.dashboard;
        let scene = scene_of(&dashboard.view, Subject::Topic(self.topic), dashboard.now_ms, true);
        println!("  {} / {}", scene.headline, scene.detail);
        self.check_counts(&scene);
        self.check_strategy(&scene, &history);
        let is_stable = history.iter().all(|truths| *truths == history[0]);
        if is_stable {
            self.check_nodes(&scene, &history[0]);
        }
        is_stable
    }

    fn check_counts(&self, scene: &Scene) {
        let count = |look| scene.nodes.iter().filter(|node| node.look == look).count();
        let text = format!("{} {}", scene.headline, scene.detail);
        let words: Vec<&str> = text.split(' ').collect();
        let fraction = words.array_windows().find_map(|[part, of, whole]| {
            (*of == "of").then_some((part.parse::<usize>().ok()?, whole.parse::<usize>().ok()?))
        });
        if let Some((part, whole)) = fraction {
            let expected = match self.topic {
                Topic::Health if text.contains("as down") => count(Look::Outlined(Color::Alive)),
                Topic::Health => count(Look::Outlined(Color::Suspect)),
                _ => count(BLUE),
            };
            assert_eq!(part, expected);
            assert!(whole <= NODE_COUNT - count(Look::Down));
        }
        if let Some(total) = self.increment_count
            && self.topic == Topic::Counter
            && (text.contains("every increment") || text.contains("none was lost"))
        {
            for node in &scene.nodes {
                assert_eq!(node.look == BLUE, node.label == total.to_string(), "{}", node.name);
            }
        }
    }

    /// A route must not name a strategy that no node was using when the write arrived somewhere.
    fn check_strategy(&self, scene: &Scene, history: &[Vec<Option<Truth>>]) {
        let Some(route) = &self.visitor.dashboard.view.queries.gossip.latest else { return };
        let Some(strategy) = route.announced_strategy else { return };
        for [before, after] in history.array_windows() {
            let is_used = before.iter().chain(after).flatten().any(|truth| truth.strategy == strategy);
            for (index, node) in scene.nodes.iter().enumerate() {
                let has_write =
                    |truths: &[Option<Truth>]| truths[index].as_ref().map(|truth| truth.has_write);
                if !is_used
                    && has_write(before) == Some(false)
                    && has_write(after) == Some(true)
                    && node.look == BLUE
                {
                    assert!(!scene.detail.contains(strategy_title(strategy)), "{}", node.name);
                }
            }
        }
    }

    fn check_nodes(&self, scene: &Scene, truths: &[Option<Truth>]) {
        let subject = self.visitor.dashboard.view.queries.gossip.subject.as_ref();
        for node in &scene.nodes {
            let index: usize = node.name[1..].parse::<usize>().unwrap() - 1;
            assert_eq!(node.look == Look::Down, truths[index].is_none(), "{node:?}");
            let Some(truth) = &truths[index] else { continue };
            match self.topic {
                _ if node.look == Look::Unknown => {}
                Topic::Spread => assert!(truth.has_write || node.look != BLUE, "{node:?}"),
                Topic::Health if subject.is_some_and(|subject| subject.as_str() == node.name) => {}
                Topic::Health => {
                    assert_eq!(
                        node.look == Look::Outlined(Color::Alive),
                        truth.opinion == Some(Status::Down),
                        "{node:?}"
                    );
                    assert_eq!(
                        node.look == Look::Outlined(Color::Suspect),
                        truth.opinion == Some(Status::Suspect),
                        "{node:?}"
                    );
                }
                // The value is from an earlier burst.
                Topic::Bucket if node.label == "0" && node.look == Look::Hollow => {
                    assert!(node.description.starts_with(&format!("value {};", truth.value)), "{node:?}");
                }
                _ => assert_eq!(node.label, truth.value, "{node:?}"),
            }
        }
    }
}

fn check_topic(topic: Topic) {
    let mut stable_count = 0;
    for seed in 0..4 {
        let visitor = Visitor::new(Subject::Topic(topic));
        let mut trial = Trial { visitor, topic, rng: Rng::new(seed), increment_count: Some(0) };
        for _ in 0..10 {
            println!("seed {seed}: {}", trial.click(seed % 2 == 1));
            for _ in 0..=trial.rng.below(3) {
                stable_count += usize::from(trial.wait_and_check());
            }
        }
    }
    assert!(stable_count >= 10, "only {stable_count} scenes were compared with the nodes");
}

#[test]
fn route_agrees_with_the_nodes_after_any_clicks() {
    check_topic(Topic::Spread);
}

#[test]
fn bucket_agrees_with_the_nodes_after_any_clicks() {
    check_topic(Topic::Bucket);
}

#[test]
fn counter_agrees_with_the_nodes_after_any_clicks() {
    check_topic(Topic::Counter);
}

#[test]
fn configuration_agrees_with_the_nodes_after_any_clicks() {
    check_topic(Topic::Config);
}

#[test]
fn health_agrees_with_the_nodes_after_any_clicks() {
    check_topic(Topic::Health);
}
