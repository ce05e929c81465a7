//! The card on the counter: both sides of a partition count, and their sums add up when it heals.

use super::playback::{self, carries_writes, engine};
use super::{Card, Control, Model};
use crate::draw::layout::{Point, Segment};
use crate::draw::picture::{Picture, between};
use crate::draw::shapes::{Color, Ink};
use crate::draw::symbols::Symbol;
use rumormill_api::demo::gossip::Topic;
use rumormill_core::store::Key;
use rumormill_core::{State, Tuning};
use rumormill_sim::{Act, Sim};

pub(super) const CARD: Card = Card {
    name: "counter",
    title: "Counter",
    summary: "The sums of a split cluster add up.",
    question: "Writes can be delayed or cut off. How can nodes still count together?",
    topic: Topic::Counter,
    command: "rumormill demo --scenario counter",
    explanation: "Each node shows its sum. While the network is split, each side counts only its own clicks. The counter \
        keeps a separate total for each writer. When the network heals, the nodes exchange these totals and add them up.",
    legend: &[
        (true, Symbol::Circle(Color::Fresh, Ink::Fill), "has counted every click"),
        (true, Symbol::Line(Color::Down, Ink::Dashed(1.5)), "partition"),
        (true, Symbol::Lost, "lost message"),
    ],
    start: || Box::new(Counter::new()),
    preview: &[("left", 0), ("left", 0), ("left", 0), ("right", 0), ("right", 2_000)],
};

const KEY: &str = "clicks";

/// The nodes on each side. The first one accepts the side's clicks.
const SIDES: [[u32; 3]; 2] = [[0, 1, 2], [3, 4, 5]];

/// The position of each node, as fractions of the picture.
const PLACES: [(f32, f32); 6] =
    [(0.12, 0.5), (0.34, 0.2), (0.34, 0.8), (0.88, 0.5), (0.66, 0.2), (0.66, 0.8)];

struct Counter {
    sim: Sim,
    /// The number of clicks on each side.
    clicks: [i64; 2],
}

impl Counter {
    fn new() -> Self {
        let sim = playback::start(playback::scenario(PLACES.len() as u32, Tuning::default()));
        let mut counter = Self { sim, clicks: [0; 2] };
        counter.press("network");
        counter
    }

    fn sum(&self, node: u32) -> i64 {
        let key = Key::new(KEY).expect("the key is valid");
        engine(&self.sim, node).state().counter(&key).unwrap_or(0)
    }

    /// Returns the pairs of nodes that can reach each other.
    fn paths(&self) -> impl Iterator<Item = (u32, u32)> {
        let pairs = (0..self.sim.nodes()).flat_map(|a| (0..a).map(move |b| (a, b)));
        pairs.filter(|&(a, b)| !self.sim.is_cut(a, b))
    }
}

impl Model for Counter {
    fn controls(&self) -> Vec<Control> {
        vec![
            Control::action("left", "+1 on the left"),
            Control::action("right", "+1 on the right"),
            Control::action(
                "network",
                if self.sim.has_cuts() { "Heal the network" } else { "Split the network" },
            ),
        ]
    }

    fn press(&mut self, id: &str) {
        let act = match id {
            "network" if self.sim.has_cuts() => Act::Heal,
            "network" => Act::Partition { groups: vec![SIDES[0].to_vec()] },
            _ => {
                let side = usize::from(id == "right");
                self.clicks[side] += 1;
                Act::Increment { node: SIDES[side][0], key: KEY.into(), by: 1 }
            }
        };
        playback::apply(&mut self.sim, act);
    }

    fn advance(&mut self, elapsed_ms: f32) {
        playback::advance(&mut self.sim, carries_writes, elapsed_ms);
    }

    fn is_playing(&self) -> bool {
        // Equal sums do not imply equal stores: both sides may have counted the same number of clicks.
        let hash = |node| engine(&self.sim, node).state().version().hash;
        self.sim.in_flight().any(|flight| carries_writes(&flight))
            || self.paths().any(|(a, b)| hash(a) != hash(b))
    }

    fn draw(&self, picture: &mut Picture) {
        let area = picture.area;
        let radius = area.side() * 0.095;
        let places = PLACES.map(|(x, y)| area.at(x, y));
        for (a, b) in self.paths() {
            let Segment { from, to } = between(&places, a, b);
            picture.line(from, to, Color::Line, Ink::Stroke(1.5));
        }
        if self.sim.has_cuts() {
            picture.line(area.at(0.5, 0.04), area.at(0.5, 0.96), Color::Down, Ink::Dashed(3.0));
        }
        for flight in self.sim.in_flight().filter(carries_writes) {
            picture.message(
                "",
                &flight,
                between(&places, flight.from, flight.to),
                Color::Fresh,
                self.sim.now(),
            );
        }
        let total = self.clicks[0] + self.clicks[1];
        for (node, &at) in (0..).zip(&places) {
            let sum = self.sum(node);
            picture.node(&sum.to_string(), at, radius, (sum == total && total > 0).then_some(Color::Fresh));
        }
        for (side, clicks) in SIDES.iter().zip(self.clicks) {
            let writer = places[side[0] as usize];
            let below = Point::new(writer.x, writer.y + radius + picture.font * 1.2);
            picture.text(&format!("+{clicks}"), below, picture.font * 1.4, Color::Focus);
        }
    }

    fn result(&self) -> String {
        let [left, right] = SIDES.map(|side| side.map(|node| self.sum(node).to_string()).join(", "));
        format!(
            "Clicks: {} + {}. Sums on the left: {left}. Sums on the right: {right}.",
            self.clicks[0], self.clicks[1]
        )
    }
}

#[cfg(test)]
mod tests {
    use super::super::testing::{discs, play, texts};
    use super::*;

    #[test]
    fn sides_count_separately_and_add_up_after_healing() {
        for (left, right) in [(3, 2), (1, 1), (60, 45)] {
            let mut card = Counter::new();
            for (id, clicks) in [("left", left), ("right", right)] {
                for _ in 0..clicks {
                    play(&mut card, id, |_| {});
                }
            }
            assert_eq!(texts(&card)[..6], [left, left, left, right, right, right].map(|sum| sum.to_string()));
            assert_eq!(discs(&card, Color::Fresh, 20.0), 0);
            play(&mut card, "network", |_| {});
            assert_eq!(texts(&card)[..6], [left + right; 6].map(|sum| sum.to_string()));
            assert_eq!(discs(&card, Color::Fresh, 20.0), 6);
        }
    }
}
