//! The card on recursive gossip: a write travels along a binary tree, next to the same write under random gossip.

use super::picture::{Area, Picture, between};
use super::playback::{self, MESSAGE_MS};
use super::spread::{self, Spread, random_push};
use super::{Card, Control, Model};
use crate::draw::layout::{Point, Segment};
use crate::draw::shapes::{Color, Ink};
use crate::format::counted;
use rumormill_core::{Strategy, Tuning};
use rumormill_sim::Scenario;

pub(super) const CARD: Card = Card {
    name: "tree",
    title: "Binary tree",
    summary: "Each node forwards to two children.",
    explanation: "Each node forwards a new write to its two children immediately, while random gossip waits for each \
        round. As in Riak Core, the leaves wrap around to the start of the tree, so every node has a second parent. \
        Without the wrap-around, one crash cuts off a subtree.",
    legend: spread::LEGEND,
    start: || Box::new(Race::new(Settings { has_crash: false, wraps_around: true, seed: 1 })),
    preview: &[("write", 2_800)],
};

/// The number of nodes: a complete tree with four levels.
const NODES: u32 = 15;

/// The inner node that the user can crash.
const INNER: u32 = 1;

#[derive(Clone, Copy)]
struct Settings {
    has_crash: bool,
    wraps_around: bool,
    seed: u64,
}

struct Race {
    settings: Settings,
    tree: Spread,
    random: Spread,
    is_started: bool,
    /// The number of hops and rounds played, with a fraction.
    position: f32,
}

impl Race {
    fn new(settings: Settings) -> Self {
        let crashed = settings.has_crash.then_some(INNER);
        let simulate = |tuning| {
            Spread::simulate(Scenario { seed: settings.seed, ..playback::scenario(NODES, tuning) }, crashed)
        };
        let tree =
            simulate(Tuning { strategy: Strategy::Tree, cycles: settings.wraps_around, ..Tuning::default() });
        Self { settings, tree, random: simulate(random_push()), is_started: false, position: 0.0 }
    }

    /// Returns the position at which the last step of both runs is no longer drawn.
    fn end(&self) -> f32 {
        self.tree.steps.len().max(self.random.steps.len()) as f32 + 0.01
    }

    /// Returns the steps and the messages so far, of the tree and of random gossip.
    fn figures(&self) -> [String; 2] {
        let played = self.position as usize;
        let hops = counted(self.tree.last_delivery(played), "hop", "hops");
        let messages = counted(self.tree.pushes(played).count(), "message", "messages");
        let rounds = counted(self.random.last_delivery(played), "round", "rounds");
        let pushes = counted(self.random.pushes(played).count(), "push", "pushes");
        [format!("{hops}, {messages}"), format!("{rounds}, {pushes}")]
    }

    fn draw_side(&self, picture: &mut Picture, spread: &Spread, places: &[Point], radius: f32) {
        spread.draw_paths(picture, places, radius, self.position as usize);
        spread.draw(picture, places, radius, self.position);
    }
}

/// Draws a heading of two lines, and returns the area below it.
fn heading(picture: &mut Picture, area: Area, title: &str, figures: &str) -> Area {
    let font = picture.font;
    picture.text(title, area.below(font * 1.2).at(0.5, 0.0), font * 1.15, Color::Focus);
    picture.caption(figures, area.below(font * 2.6).at(0.5, 0.0));
    area.below(font * 3.4)
}

fn tree_places(area: Area) -> Vec<Point> {
    let place = |node: u32| {
        let level = (node + 1).ilog2();
        let width = 1 << level;
        area.at(0.03 + 0.94 * ((node + 1 - width) as f32 + 0.5) / width as f32, 0.09 + 0.23 * level as f32)
    };
    (0..NODES).map(place).collect()
}

impl Model for Race {
    fn controls(&self) -> Vec<Control> {
        vec![
            Control::action("write", "Write"),
            Control::setting("crash", "Crash an inner node", self.settings.has_crash),
            Control::setting("wrap", "Wrap-around", self.settings.wraps_around),
        ]
    }

    fn press(&mut self, id: &str) {
        let mut settings = self.settings;
        match id {
            "crash" => settings.has_crash = !settings.has_crash,
            "wrap" => settings.wraps_around = !settings.wraps_around,
            _ => settings.seed += 1,
        }
        *self = Self { is_started: true, ..Self::new(settings) };
    }

    fn advance(&mut self, elapsed_ms: f32) {
        self.position = (self.position + elapsed_ms / MESSAGE_MS).min(self.end());
    }

    fn is_playing(&self) -> bool {
        self.is_started && self.position < self.end()
    }

    fn draw(&self, picture: &mut Picture) {
        let [tree, random] = self.figures();
        let [left, right] = picture.area.split(0.5);
        let radius = (left.width() * 0.037).min(left.side() * 0.045);
        let left = heading(picture, left, "Tree", &tree);
        let places = tree_places(left);
        for child in 1..NODES {
            let Segment { from, to } = between(&places, (child - 1) / 2, child);
            picture.line(from, to, Color::Line, Ink::Stroke(2.0));
        }
        self.draw_side(picture, &self.tree, &places, radius);
        let right = heading(picture, right, "Random", &random);
        self.draw_side(picture, &self.random, &right.ring(NODES, radius * 2.0), radius);
    }

    fn result(&self) -> String {
        let played = self.position as usize;
        let running = NODES - u32::from(self.settings.has_crash);
        let [tree, random] = self.figures();
        format!(
            "Tree: {} of {running} nodes, {tree}. Random: {} of {running} nodes, {random}.",
            self.tree.informed(played),
            self.random.informed(played)
        )
    }
}

#[cfg(test)]
mod tests {
    use super::super::testing::{discs, play, texts};
    use super::*;
    use rumormill_sim::theory;

    fn race() -> Race {
        Race::new(Settings { has_crash: false, wraps_around: true, seed: 1 })
    }

    #[test]
    fn intact_tree_needs_fewer_steps_than_random_gossip() {
        let mut card = race();
        play(&mut card, "write", |_| {});
        // Each edge carries one message, except that leaves 8 and 9 do not return the write to their parents.
        assert_eq!(texts(&card)[1], format!("3 hops, {} messages", theory::tree_messages(NODES, 2) - 2));
        assert!(card.random.steps.len() > 3);
        assert_eq!(discs(&card, Color::Fresh, 6.0), 30);
    }

    #[test]
    fn write_passes_a_crashed_node_only_through_the_leaves() {
        let mut card = race();
        play(&mut card, "crash", |_| {});
        assert_eq!(discs(&card, Color::Fresh, 6.0), 14 + 14);
        for orphan in [3, 4] {
            let delivery = card.tree.pushes(usize::MAX).find(|push| push.is_useful && push.to == orphan);
            assert!(delivery.is_some_and(|push| push.from >= NODES / 2), "{delivery:?}");
        }
        play(&mut card, "wrap", |_| {});
        assert_eq!(discs(&card, Color::Fresh, 6.0), 8 + 14);
    }
}
