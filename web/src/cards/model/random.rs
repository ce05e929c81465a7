//! The card on random gossip: one round of pushes for each click, and the coverage compared with the theory.

use super::playback::{self, MESSAGE_MS};
use super::spread::{self, Spread, random_push};
use super::{Card, Control, Model};
use crate::draw::layout::Point;
use crate::draw::picture::{Area, Picture};
use crate::draw::shapes::{Color, Ink, Shapes};
use crate::format::counted;
use crate::viewer::picture::theory_line;
use rumormill_api::demo::gossip::Topic;
use rumormill_sim::{Network, Scenario};

pub(super) const CARD: Card = Card {
    name: "random",
    title: "Random gossip",
    summary: "Robust, but slow.",
    question: "How can a write reach every node without a leader?",
    topic: Topic::Spread,
    command: "rumormill demo --nodes 15 --strategy random",
    explanation: "In each round, every node that has the write pushes it to one random peer. At first, the number of such \
        nodes nearly doubles. Later, most pushes reach a node that already has the write, and are wasted. \
        No node is essential, but each round takes a second.",
    legend: spread::LEGEND,
    start: || Box::new(Random::new(3, 1)),
    preview: &[("12", 0), ("round", 700), ("round", 700), ("round", 700), ("round", 750)],
};

const SIZES: [(u32, &str, &str); 3] = [(3, "3", "3 nodes"), (12, "12", "12 nodes"), (30, "30", "30 nodes")];

struct Random {
    nodes: u32,
    seed: u64,
    spread: Spread,
    /// The expected fraction of nodes that have the write, before the first round and after each.
    theory: Vec<f32>,
    /// The number of rounds that the user has requested.
    rounds: usize,
    /// The number of rounds played, with a fraction.
    position: f32,
}

impl Random {
    fn new(nodes: u32, seed: u64) -> Self {
        let spread = Spread::simulate(Scenario { seed, ..playback::scenario(nodes, random_push()) }, None);
        let line = theory_line::line(nodes, &random_push(), &Network::default(), false);
        let theory = line.expect("push has a formula").points.iter().map(|point| point.value).collect();
        Self { nodes, seed, spread, theory, rounds: 0, position: 0.0 }
    }

    fn is_complete(&self) -> bool {
        self.rounds == self.spread.steps.len()
    }

    fn draw_chart(&self, picture: &mut Picture, area: Area) {
        let played = self.position as usize;
        let rounds = played.max(self.theory.len());
        let at = |round: usize, share: f32| {
            area.at(0.14 + 0.78 * round as f32 / rounds as f32, 0.76 - 0.56 * share)
        };
        let beside = |point: Point, x: f32, y: f32| Point::new(point.x + x, point.y + y);
        let font = picture.font;
        picture.add(
            Color::Alive,
            Ink::Stroke(1.0),
            Shapes::Path(vec![at(0, 1.0), at(0, 0.0), at(rounds, 0.0)]),
        );
        picture.caption(&self.nodes.to_string(), beside(at(0, 1.0), -font, 0.0));
        picture.caption(&rounds.to_string(), beside(at(rounds, 0.0), 0.0, font));
        picture.caption("rounds", beside(at(0, 0.0).toward(at(rounds, 0.0), 0.5), 0.0, font));
        let theory = self.theory.iter().enumerate().map(|(round, share)| at(round, *share));
        picture.add(Color::Alive, Ink::Dashed(1.5), Shapes::Path(theory.collect()));
        picture.caption("- - theory", beside(at(rounds, 0.0), -2.5 * font, -font));

        let measured =
            (0..=played).map(|round| at(round, self.spread.informed(round) as f32 / self.nodes as f32));
        let measured: Vec<Point> = measured.collect();
        picture.add(Color::Fresh, Ink::Stroke(2.5), Shapes::Path(measured.clone()));
        picture.add(Color::Fresh, Ink::Fill, Shapes::Circles(font * 0.27, measured));
        let title = format!("Round {played}: {} of {}", self.spread.informed(played), self.nodes);
        picture.text(&title, area.at(0.53, 0.08), font * 1.15, Color::Focus);
    }
}

impl Model for Random {
    fn controls(&self) -> Vec<Control> {
        let mut controls =
            vec![Control::action("round", if self.is_complete() { "New write" } else { "Next round" })];
        controls.extend(SIZES.map(|(nodes, id, label)| Control::setting(id, label, nodes == self.nodes)));
        controls
    }

    fn press(&mut self, id: &str) {
        if let Ok(nodes) = id.parse() {
            *self = Self::new(nodes, self.seed);
        } else if self.is_complete() {
            *self = Self::new(self.nodes, self.seed + 1);
        } else {
            self.rounds += 1;
        }
    }

    fn advance(&mut self, elapsed_ms: f32) {
        self.position = (self.position + elapsed_ms / MESSAGE_MS).min(self.rounds as f32);
    }

    fn is_playing(&self) -> bool {
        self.position < self.rounds as f32
    }

    fn draw(&self, picture: &mut Picture) {
        let [cluster, chart] = picture.area.split(0.58);
        let radius = cluster.side() * (0.9 / self.nodes as f32).min(0.075);
        self.spread.draw(picture, &cluster.ring(self.nodes, radius + picture.font), radius, self.position);
        self.draw_chart(picture, chart);
    }

    fn result(&self) -> String {
        let played = self.position as usize;
        let wasted = self.spread.pushes(played).filter(|push| !push.is_useful).count();
        format!(
            "After {}, the write is on {} of {} nodes. Wasted pushes: {wasted} of {}.",
            counted(played, "round", "rounds"),
            self.spread.informed(played),
            self.nodes,
            self.spread.pushes(played).count()
        )
    }
}

#[cfg(test)]
mod tests {
    use super::super::testing::{dashed_lines, discs, play};
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn each_click_plays_a_round_in_which_every_informed_node_pushes_once() {
        for (nodes, ..) in SIZES {
            let mut card = Random::new(nodes, 1);
            let mut informed = 1;
            while !card.is_complete() {
                play(&mut card, "round", |_| {});
                let pushes = &card.spread.steps[card.rounds - 1];
                let senders: BTreeSet<u32> = pushes.iter().map(|push| push.from).collect();
                assert_eq!(senders.len(), informed, "{pushes:?}");
                assert_eq!(pushes.len(), informed, "{pushes:?}");
                let filled = discs(&card, Color::Fresh, 6.0);
                assert_eq!(filled - informed + dashed_lines(&card, Color::Suspect), pushes.len());
                informed = filled;
            }
            assert_eq!(informed, nodes as usize);
        }
    }

    #[test]
    fn mean_coverage_follows_the_theory() {
        let runs: Vec<Random> = (1..=30).map(|seed| Random::new(30, seed)).collect();
        // The tolerance covers the sampling error of 30 runs.
        for (round, theory) in runs[0].theory.iter().enumerate() {
            let informed: usize = runs.iter().map(|run| run.spread.informed(round)).sum();
            let mean = informed as f32 / (30 * runs.len()) as f32;
            assert!((mean - theory).abs() < 0.05, "round {round}: {mean}, {theory:?}");
        }
    }
}
