//! A node that does not respond is suspected first. It is marked as down only if it does not refute that.

use super::chapter::{Chapter, Experiment};
use super::run::{Failure, LATENCY, Rules, Run, Step, after, crash, node_name};
use super::spread::{time, trail};
use crate::draw::shapes::Color;
use crate::draw::stage::{Arrangement, LegendItem, Look, Scene};
use rumormill_api::demo::gossip::Topic;
use rumormill_core::{Instant, MessageKind, Status, Tuning};
use rumormill_sim::{Act, InFlight};

pub(super) const CHAPTER: Chapter = Chapter {
    name: "health",
    title: "Who has failed?",
    question: "How do the others know that a node has failed?",
    explanation: "Each round of gossip is also a probe: a test of whether the peer responds. Without a response, the sender asks \
        other nodes to try. If they fail too, the sender suspects the peer, and gossips the suspicion. Here, the top node loses power, \
        and each peer shows its opinion of that node.",
    experiments: &[
        Experiment { label: "Cut its power", start: |seed| start(seed).with_script([after(400, crash(0))]) },
        Experiment { label: "Pause it briefly", start: pause_briefly },
    ],
    conclusion: "A slow node looks just like a dead one, so no node can be sure. A suspected node has a few seconds to object. \
        If it does so in time, the suspicion is dropped. Otherwise the node is marked as down. This failure detector is based on \
        SWIM.",
    follow_up: "failure",
    difference: "The demo stops a node, whose port then refuses connections. Its peers take that as evidence of a crash, and \
        mark it as down sooner.",
    topic: Topic::Health,
    command: "rumormill demo --scenario health",
};

const NODES: u32 = 6;

static RULES: Rules = Rules { is_finished, color_of, write: None, can_split: false, describe };

fn start(seed: u64) -> Run {
    Run::new(&RULES, NODES, Tuning::default(), seed)
}

fn pause_briefly(seed: u64) -> Run {
    let is_suspected_by_all =
        |run: &Run| run.running_nodes().all(|peer| opinion(run, peer, 0) == Some(Status::Suspect));
    start(seed).with_script([
        after(400, Act::Pause { node: 0 }),
        Step::When(is_suspected_by_all, Act::Resume { node: 0 }),
    ])
}

fn opinion(run: &Run, peer: u32, node: u32) -> Option<Status> {
    run.engine(peer).members().status(run.sim.node(node).id)
}

fn peers(run: &Run, node: u32) -> impl Iterator<Item = u32> {
    run.running_nodes().filter(move |peer| *peer != node)
}

fn is_finished(run: &Run) -> bool {
    let Some(Failure { node, .. }) = run.latest_failure else { return true };
    let truth = if run.is_running(node) { Status::Alive } else { Status::Down };
    peers(run, node).all(|peer| opinion(run, peer, node).is_none_or(|status| status == truth))
}

fn color_of(_: &Run, flight: &InFlight) -> Option<Color> {
    let is_about_members = matches!(flight.kind, MessageKind::Members | MessageKind::ProbeRequest);
    (is_about_members && flight.lost.is_none()).then_some(Color::Suspect)
}

fn describe(run: &Run, scene: &mut Scene) {
    scene.arrangement = Arrangement::NamedRing;
    scene.legend = vec![
        LegendItem::new(Look::Hollow, "a peer, with its opinion"),
        LegendItem::new(Look::Filled(Color::Suspect), "a status update, or a request to probe"),
    ];
    let Some(subject) = run.latest_failure else {
        scene.headline = "All nodes are running".to_owned();
        return;
    };
    let node = subject.node;
    for peer in peers(run, node) {
        let (color, word) = match opinion(run, peer, node) {
            Some(Status::Alive | Status::Joining) => (None, "alive"),
            Some(Status::Suspect) => (Some(Color::Suspect), "suspect"),
            Some(_) => (Some(Color::Down), "down"),
            None => (None, "unknown"),
        };
        let stage_node = &mut scene.nodes[peer as usize];
        stage_node.label = format!("“{word}”");
        stage_node.description = format!("considers the other node {word}");
        scene.trails.extend(color.map(|color| trail(peer, node, color, true)));
    }
    if run.is_running(node) || run.has_steps_left() {
        let stage_node = &mut scene.nodes[node as usize];
        let (look, word) = if run.is_running(node) {
            (Look::Filled(Color::Healthy), "back")
        } else {
            (Look::Unknown, "paused")
        };
        stage_node.look = look;
        stage_node.label = word.to_owned();
        stage_node.description = word.to_owned();
    }
    describe_progress(run, &subject, scene);
}

fn describe_progress(run: &Run, subject: &Failure, scene: &mut Scene) {
    let count = |status| {
        peers(run, subject.node).filter(|peer| opinion(run, *peer, subject.node) == Some(status)).count()
    };
    let peer_count = peers(run, subject.node).count();
    let name = node_name(subject.node);
    if peer_count == 0 {
        scene.headline = format!("Only {name} is running");
        scene.detail = "It has no peer that could have an opinion.".to_owned();
        return;
    }
    scene.headline = match (count(Status::Down), count(Status::Suspect)) {
        (0, 0) => format!("{} of {peer_count} peers say “alive”", count(Status::Alive)),
        (0, suspecting) => format!("{suspecting} of {peer_count} peers suspect it"),
        (down, _) => format!("{down} of {peer_count} peers say “down”"),
    };
    let since_failure = |at: Instant| time(at.since(subject.at));
    let is_running = run.is_running(subject.node);
    let suspicion = match subject.suspected_at {
        None if is_running => format!("{name} came back before any peer suspected it."),
        None => format!("No peer has noticed the failure of {name} yet."),
        // No message can have gone unanswered so soon.
        Some(at) if at.since(subject.at) < LATENCY => {
            format!("{name} was suspected because of its previous failure.")
        }
        Some(at) => format!("{name} was first suspected after {}.", since_failure(at)),
    };
    let now = since_failure(run.sim.now());
    let has_result = run.is_at_rest() && subject.suspected_at.is_some();
    scene.detail = if has_result && is_running && count(Status::Alive) == peer_count {
        format!("{suspicion} It has refuted that, and all peers knew within {now}.")
    } else if has_result && !is_running && count(Status::Down) == peer_count {
        format!("{suspicion} All peers had marked it as down within {now}.")
    } else {
        suspicion
    };
}

#[cfg(test)]
mod tests {
    use super::super::run::NodeAction;
    use super::super::testing::{SEEDS, check_random_actions};
    use super::*;

    /// Returns the opinions of the first peer in turn, and the final scene.
    fn opinions(mut run: Run) -> (Vec<Status>, Scene) {
        let mut opinions = Vec::new();
        while !run.is_at_rest() {
            run.advance(10.0);
            opinions.extend(opinion(&run, 1, 0));
        }
        opinions.dedup();
        (opinions, run.scene())
    }

    #[test]
    fn silent_node_is_suspected_and_then_marked_as_down() {
        for seed in SEEDS {
            let (opinions, scene) = opinions((CHAPTER.experiments[0].start)(seed));
            assert_eq!(opinions, [Status::Alive, Status::Suspect, Status::Down], "seed {seed}");
            assert_eq!(scene.headline, "5 of 5 peers say “down”", "seed {seed}");
        }
    }

    #[test]
    fn suspicion_of_an_earlier_failure_does_not_count_for_the_next() {
        let mut run = (CHAPTER.experiments[0].start)(1);
        while !run.scene().headline.contains("suspect") {
            run.advance(10.0);
        }
        run.act(NodeAction::Crash, 3);
        run.advance(50.0);
        assert_eq!(run.scene().detail, "No peer has noticed the failure of Node 4 yet.");
    }

    #[test]
    fn opinion_of_a_crashed_peer_is_no_suspicion() {
        let mut run = (CHAPTER.experiments[0].start)(1);
        for (action, node) in [(NodeAction::Crash, 1), (NodeAction::Revive, 0), (NodeAction::Crash, 0)] {
            run.finish();
            run.act(action, node);
        }
        assert_eq!(run.scene().detail, "No peer has noticed the failure of Node 1 yet.");
    }

    #[test]
    fn sentences_agree_with_the_peers_after_any_actions() {
        check_random_actions(&CHAPTER, |run, scene| {
            let Some(failure) = run.latest_failure else { return };
            let opinions: Vec<_> =
                peers(run, failure.node).map(|peer| opinion(run, peer, failure.node)).collect();
            let count = |status| opinions.iter().filter(|opinion| **opinion == Some(status)).count();
            assert!(!scene.headline.contains("of 0"));
            for (word, status) in
                [("alive", Status::Alive), ("suspect", Status::Suspect), ("down", Status::Down)]
            {
                if scene.headline.contains(word) {
                    assert!(scene.headline.starts_with(&format!("{} of {} ", count(status), opinions.len())));
                }
            }
            if scene.detail.contains("first suspected") {
                assert!(failure.suspected_at.expect("a suspicion").since(failure.at) >= LATENCY);
            }
            if scene.detail.contains("marked it as down") {
                assert_eq!(count(Status::Down), opinions.len());
            }
            if scene.detail.contains("refuted") {
                assert_eq!(count(Status::Alive), opinions.len());
            }
        });
    }

    #[test]
    fn paused_node_refutes_the_suspicion() {
        for seed in SEEDS {
            let (opinions, scene) = opinions(pause_briefly(seed));
            assert_eq!(opinions, [Status::Alive, Status::Suspect, Status::Alive], "seed {seed}");
            assert!(scene.detail.contains("refuted"), "seed {seed}: {}", scene.detail);
        }
    }
}
