use super::*;
use rumormill_core::{Duration, LimiterConfig, Tuning};
use rumormill_sim::{Act, Latency, Network, Scenario};

/// A simulation and the message losses observed in it.
struct Played {
    sim: Sim,
    loss_log: LossLog,
}

impl Played {
    fn new(strategy: Strategy, limiter: LimiterConfig, loss_ppm: u32) -> Self {
        let tuning = Tuning { strategy, limiter, ..Tuning::default() };
        let network = Network { loss_ppm, ..Network::default() };
        let scenario = Scenario::new(15).with_seed(3).with_tuning(tuning).with_network(network);
        let mut played =
            Self { sim: Sim::new(scenario).expect("a valid scenario"), loss_log: LossLog::default() };
        played.run(500);
        played
    }

    fn run(&mut self, millis: u64) {
        let at = self.sim.now() + Duration::from_millis(millis);
        self.sim.run_until(at, u32::MAX);
        let records = self.sim.take_trace();
        self.loss_log.record_losses(&self.sim, &records);
    }

    fn act(&mut self, act: Act) {
        self.sim.apply(act).expect("the action is valid");
    }

    fn write(&mut self, node: u32) {
        self.act(Act::Set { node, key: "color".into(), value: "red".into() });
    }

    fn why(&self, node: u32) -> Option<Explanation> {
        explain(&self.sim, &self.loss_log, self.sim.latest().expect("there was a write"), node)
    }

    fn check(&self, node: u32, reason: Reason, because: &str, next: &str) {
        let why = self.why(node).expect("the node is missing the write");
        assert_eq!(why.reason, reason, "{why:?}");
        assert!(why.because.contains(because), "{why:?}");
        assert!(why.next.contains(next), "{why:?}");
    }
}

const FREE: LimiterConfig = LimiterConfig::Unlimited;

#[test]
fn informed_node_has_no_explanation() {
    let mut played = Played::new(Strategy::Hybrid, FREE, 0);
    played.write(0);
    assert_eq!(played.why(0), None);
    played.run(1_000);
    assert!((0..15).all(|node| played.why(node).is_none()));
}

#[test]
fn explains_write_in_flight() {
    let mut played = Played::new(Strategy::Tree, FREE, 0);
    played.write(0);
    played.check(
        1,
        Reason::InFlightToNode,
        "A rumor message with the write is in flight from n00 to n01.",
        "The message arrives in 0.0",
    );
    played.check(
        3,
        Reason::Upstream,
        "n01, which forwards to n03, is also missing the write: A rumor",
        "tree strategy",
    );
    let further = "The expected sender is n03. Further upstream: n01, which forwards to n03, is also missing the write: A rumor";
    played.check(7, Reason::Upstream, further, "tree strategy");
}

#[test]
fn explains_partition() {
    let mut played = Played::new(Strategy::Hybrid, FREE, 0);
    played.act(Act::Partition { groups: vec![(0..8).collect(), (8..15).collect()] });
    played.write(0);
    played.run(3_000);
    played.check(12, Reason::Cut, "n12 is partitioned from all nodes", "healed");
    played.act(Act::Heal);
    played.run(4_000);
    assert_eq!(played.why(12), None);
}

#[test]
fn explains_random_loss() {
    let mut played = Played::new(Strategy::Tree, FREE, 0);
    played.act(Act::Network(Network { loss_ppm: 1_000_000, ..Network::default() }));
    played.write(0);
    played.run(1_000);
    played.check(
        1,
        Reason::Lost,
        "The rumor message from n00 to n01 was lost to message loss at 0.5",
        "late or never",
    );
    played.check(
        3,
        Reason::Upstream,
        "n01, which forwards to n03, is also missing the write: The rumor message from n00",
        "Hybrid",
    );
}

#[test]
fn explains_throttling() {
    let limiter = LimiterConfig::Bucket { capacity: 1, refill_per_s: 1, reserve: 0 };
    let mut played = Played::new(Strategy::Tree, limiter, 0);
    played.write(0);
    let denied: Vec<u32> = [1, 2]
        .into_iter()
        .filter(|&node| played.why(node).is_some_and(|why| why.reason == Reason::Throttled))
        .collect();
    assert!(!denied.is_empty());
    played.check(denied[0], Reason::Throttled, "n00 has queued the write for", "at the earliest");
}

#[test]
fn explains_stopped_or_paused_node() {
    let mut played = Played::new(Strategy::Hybrid, FREE, 0);
    played.act(Act::Crash { node: 9 });
    played.act(Act::Pause { node: 8 });
    played.write(0);
    played.run(3_000);
    played.check(9, Reason::Down, "n09 is not running.", "Restart n09");
    played.check(8, Reason::Paused, "n08 is paused", "Resume n08");
    played.act(Act::Partition { groups: vec![vec![9], (0..15).filter(|node| *node != 9).collect()] });
    played.check(9, Reason::Down, "n09 is not running.", "Restart n09 and heal the network");
}

#[test]
fn write_path_survives_writer_crash() {
    use crate::protocol::{ReportOptions, ViewRequest};
    let mut played = Played::new(Strategy::Hybrid, FREE, 0);
    played.write(0);
    played.run(1_000);
    let options = ReportOptions { view: ViewRequest::Propagation, ..ReportOptions::default() };
    let before = crate::worker::simulation::view_data::view_data(&played.sim, &options);
    played.act(Act::Crash { node: 0 });
    assert_eq!(crate::worker::simulation::view_data::view_data(&played.sim, &options), before);
    played.act(Act::Restart { node: 0, data: false, moved: false });
    played.run(5_000);
    assert_eq!(crate::worker::simulation::view_data::view_data(&played.sim, &options), before);
}

#[test]
fn explains_node_not_yet_selected() {
    let mut played = Played::new(Strategy::Random, FREE, 0);
    played.write(0);
    let why = played.why(5).expect("the node is missing the write");
    assert_eq!(why.reason, Reason::NoMessage);
    assert!(
        why.next.contains(
            "synchronises with a random member if its rate limit allows; 1 of 14 candidates have the write"
        ),
        "{why:?}"
    );
}

#[test]
fn explains_write_lost_with_writer() {
    let mut played = Played::new(Strategy::Random, FREE, 0);
    played.write(0);
    played.act(Act::Crash { node: 0 });
    played.check(5, Reason::NoHolder, "No running node has the write", "repeat the write");
    played.check(0, Reason::Down, "n00 made the write, but is not running", "with its data");
}

#[test]
fn predicted_sender_is_actual_sender() {
    let mut named = 0;
    for (strategy, zones) in [(Strategy::Hybrid, 1), (Strategy::Hybrid, 2), (Strategy::Tree, 1)] {
        let mut played = Played::new(strategy, FREE, 0);
        if zones > 1 {
            let far = Latency::Fixed(Duration::from_millis(300));
            played.act(Act::Zones { sizes: vec![8, 7], latency: far });
        }
        played.run(3_000);
        played.write(9);
        let predictions: Vec<_> = (0..15).filter_map(|node| Some((node, played.why(node)?))).collect();
        played.run(3_000);
        let records = played.sim.latest().expect("there was a write");
        for (node, why) in predictions.into_iter().filter(|(_, why)| why.reason == Reason::Upstream) {
            let from = records.delivery(node).expect("the write has arrived").from;
            let pushes = links(&played.sim).into_iter().filter(|(_, to)| *to == node).map(|(from, _)| from);
            let mut senders = vec![from];
            if strategy == Strategy::Tree {
                senders.extend(pushes);
            }
            let sentence = why.because.trim_start_matches("The expected sender is ");
            let mut names = senders.into_iter().map(|from| played.sim.node(from).id.as_str());
            assert!(names.any(|name| sentence.starts_with(name)), "{strategy}, {zones}, {node}: {why:?}");
            named += 1;
        }
    }
    assert!(named > 10, "{named}");
}

/// Checks that a node that lacks a write receives it as the explanation predicts, by letting the simulation
/// continue.
#[test]
fn predictions_match_run() {
    let troubles = [
        vec![],
        vec![Act::Crash { node: 0 }],
        vec![Act::Slow { node: 1, delay_us: Duration::from_millis(800) }],
        vec![Act::Slow { node: 1, delay_us: Duration::from_millis(800) }, Act::Crash { node: 0 }],
        vec![Act::CutOneWay { from: 0, to: 1 }, Act::CutOneWay { from: 0, to: 12 }],
        vec![Act::Partition { groups: vec![(0..8).collect(), (8..15).collect()] }],
    ];
    let mut never = 0;
    let mut timed = 0;
    for strategy in [Strategy::Tree, Strategy::Hybrid, Strategy::Random, Strategy::Plumtree] {
        for (trouble, loss_ppm) in troubles.iter().flat_map(|trouble| [(trouble, 0), (trouble, 200_000)]) {
            let mut played = Played::new(strategy, FREE, loss_ppm);
            played.write(0);
            trouble.iter().for_each(|act| played.act(act.clone()));
            let mut predictions = Vec::new();
            for _ in 0..400 {
                predictions.extend(
                    (0..15).filter_map(|node| Some((node, played.sim.now(), played.why(node)?.next))),
                );
                played.run(25);
            }
            for (node, at, next) in predictions {
                let learned =
                    played.sim.latest().and_then(|watch| watch.delivery(node)).map(|receipt| receipt.at);
                let case = format!("{strategy}, {trouble:?}, {loss_ppm} ppm, node {node} at {at:?}: {next}");
                if next.starts_with("None") {
                    never += 1;
                    assert_eq!(learned, None, "{case}");
                } else if next.starts_with("The message arrives")
                    && let Some(learned) = learned
                {
                    timed += 1;
                    assert!(
                        next.contains(&seconds(learned.since(at).as_micros())),
                        "{case}, not at {learned:?}"
                    );
                }
            }
        }
    }
    assert!(never > 1_000, "{never}, {timed}");
    assert!(timed > 100, "{never}, {timed}");
}
