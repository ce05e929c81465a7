//! The card on shared configuration: two nodes write different values to one key, and the later write wins everywhere.

use super::playback::{self, carries_writes, engine};
use super::{Card, Control, Model};
use crate::draw::layout::Point;
use crate::draw::picture::{Picture, between};
use crate::draw::shapes::{Color, Ink};
use crate::draw::symbols::Symbol;
use rumormill_api::demo::gossip::Topic;
use rumormill_core::store::Key;
use rumormill_core::{Duration, Strategy, Tuning};
use rumormill_sim::{Act, Scenario, Sim};

pub(super) const CARD: Card = Card {
    name: "configuration",
    title: "Configuration",
    summary: "Two writes compete, and one wins everywhere.",
    question: "Increments add up. What happens if two nodes set different values?",
    topic: Topic::Config,
    command: "rumormill demo --scenario config",
    explanation: "Two nodes set the same key 10 ms apart, and neither knows of the other write. Both values spread by \
        random gossip. A node that receives both keeps the one with the later timestamp, so all nodes agree without a leader.",
    legend: &[
        (true, Symbol::Circle(Color::Fresh, Ink::Fill), "has the latest write"),
        (true, Symbol::Circle(Color::Alive, Ink::Stroke(1.5)), "has an older value, or none"),
    ],
    start: || Box::new(Configuration::new(1)),
    preview: &[("a-then-b", 2_800)],
};

const NODES: u32 = 12;
const KEY: &str = "setting";

/// The time between the two writes, which is less than a message needs.
const GAP: Duration = Duration::from_millis(10);

#[derive(Clone, Copy)]
struct Value {
    text: &'static str,
    writer: u32,
}

const VALUES: [Value; 2] = [Value { text: "A", writer: 9 }, Value { text: "B", writer: 3 }];

struct Configuration {
    sim: Sim,
    /// The values that were written, oldest first.
    writes: Vec<Value>,
}

impl Configuration {
    fn new(seed: u64) -> Self {
        let tuning = Tuning { strategy: Strategy::Random, ..Tuning::default() };
        let mut sim = playback::start(Scenario { seed, ..playback::scenario(NODES, tuning) });
        sim.keep_watches(VALUES.len() as u32);
        Self { sim, writes: Vec::new() }
    }

    fn value(&self, node: u32) -> Option<Value> {
        let key = Key::new(KEY).expect("the key is valid");
        let stored = engine(&self.sim, node).state().register(&key)?.to_json();
        VALUES.into_iter().find(|value| stored == value.text)
    }

    fn is_latest(&self, value: Value) -> bool {
        self.writes.last().is_some_and(|last| last.text == value.text)
    }

    fn color(&self, value: Value) -> Color {
        if self.is_latest(value) { Color::Fresh } else { Color::Alive }
    }

    fn count(&self, text: &str) -> usize {
        (0..NODES).filter(|node| self.value(*node).is_some_and(|value| value.text == text)).count()
    }
}

impl Model for Configuration {
    fn controls(&self) -> Vec<Control> {
        vec![Control::action("a-then-b", "Write A, then B"), Control::action("b-then-a", "Write B, then A")]
    }

    fn press(&mut self, id: &str) {
        *self = Self::new(self.sim.scenario().seed + 1);
        self.writes = VALUES.to_vec();
        if id == "b-then-a" {
            self.writes.reverse();
        }
        for value in &self.writes {
            self.sim.run_until(self.sim.now() + GAP, u32::MAX);
            playback::apply(
                &mut self.sim,
                Act::Set { node: value.writer, key: KEY.into(), value: value.text.into() },
            );
        }
    }

    fn advance(&mut self, elapsed_ms: f32) {
        playback::advance(&mut self.sim, carries_writes, elapsed_ms);
    }

    fn is_playing(&self) -> bool {
        !self.sim.is_converged() || self.sim.in_flight().any(|flight| carries_writes(&flight))
    }

    fn draw(&self, picture: &mut Picture) {
        let radius = picture.area.side() * 0.06;
        let places = picture.area.ring(NODES, radius + picture.font);
        for flight in self.sim.in_flight().filter(carries_writes) {
            // A message can carry both writes, of which only the later one has an effect.
            let carried = self.sim.watches().rev().find(|write| self.sim.carries(flight.id, write));
            let Some(value) =
                carried.and_then(|write| VALUES.iter().find(|value| value.writer == write.node))
            else {
                continue;
            };
            picture.message(
                value.text,
                &flight,
                between(&places, flight.from, flight.to),
                self.color(*value),
                self.sim.now(),
            );
        }
        for (node, &at) in (0..).zip(&places) {
            match self.value(node) {
                Some(value) => {
                    picture.node(value.text, at, radius, self.is_latest(value).then_some(Color::Fresh))
                }
                None => picture.node("", at, radius, None),
            }
        }
        for (value, order) in self.writes.iter().zip(["first", "last"]) {
            let writer = places[value.writer as usize];
            let inwards = (picture.area.at(0.5, 0.5).x - writer.x).signum();
            let at = Point::new(writer.x + inwards * (radius + picture.font * 2.8), writer.y);
            let line = picture.font * 0.6;
            picture.text(
                &format!("wrote {}", value.text),
                Point::new(at.x, at.y - line),
                picture.font,
                self.color(*value),
            );
            picture.text(order, Point::new(at.x, at.y + line), picture.font, self.color(*value));
        }
    }

    fn result(&self) -> String {
        let Some(last) = self.writes.last() else { return "No node has a value.".to_owned() };
        format!(
            "{} was written last. Nodes with A: {}. Nodes with B: {}.",
            last.text,
            self.count("A"),
            self.count("B")
        )
    }
}

#[cfg(test)]
mod tests {
    use super::super::testing::{discs, play, texts};
    use super::*;

    #[test]
    fn both_values_spread_and_the_later_one_wins_everywhere() {
        for (id, loser, winner) in [("a-then-b", VALUES[0], VALUES[1]), ("b-then-a", VALUES[1], VALUES[0])] {
            let mut card = Configuration::new(1);
            let mut losers_max = 0;
            play(&mut card, id, |card| {
                assert_eq!(discs(card, Color::Fresh, 20.0), card.count(winner.text));
                assert!(
                    texts(card).iter().filter(|text| *text == loser.text).count() >= card.count(loser.text)
                );
                losers_max = losers_max.max(card.count(loser.text));
            });
            assert!(losers_max > 1, "{losers_max}");
            assert_eq!(discs(&card, Color::Fresh, 20.0), NODES as usize);
        }
    }
}
