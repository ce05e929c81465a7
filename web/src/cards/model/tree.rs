//! The card on recursive gossip: a write travels along a binary tree, next to the same write under another strategy.

use super::playback::{self, LATENCY, MESSAGE_MS};
use super::spread::{self, Spread, random_push};
use super::{Card, Control, Model};
use crate::draw::layout::{Point, Segment};
use crate::draw::picture::{Area, Picture, between};
use crate::draw::shapes::{Color, Ink};
use crate::format::counted;
use rumormill_api::demo::gossip::Topic;
use rumormill_core::{Strategy, Tuning};
use rumormill_sim::Scenario;

pub(super) const CARD: Card = Card {
    name: "tree",
    title: "Binary tree",
    summary: "Fast, but fragile.",
    question: "Random gossip waits for its rounds. Can a write travel faster, and still survive a crash?",
    topic: Topic::Spread,
    command: "rumormill demo --nodes 15 --strategy tree",
    explanation: "Each node forwards a new write to its two children immediately, so the tree is done before the second round of \
        random gossip. But one crash cuts off a subtree. Riak Core’s wrap-around gives every node a second parent. \
        The default strategy combines both ideas: it forwards immediately, and random gossip repairs any gaps.",
    legend: spread::LEGEND,
    start: || Box::new(Race::new(Settings::FIRST)),
    preview: &[("write", 12_000)],
};

/// The number of nodes: a complete tree with four levels.
const NODES: u32 = 15;

/// The inner node that the user can crash.
const INNER: u32 = 1;

#[derive(Clone, Copy)]
struct Settings {
    has_crash: bool,
    wraps_around: bool,
    /// Whether the tree's rival is the default strategy instead of random gossip.
    shows_default: bool,
    seed: u64,
}

impl Settings {
    const FIRST: Self = Self { has_crash: false, wraps_around: false, shows_default: false, seed: 1 };
}

struct Race {
    settings: Settings,
    tree: Spread,
    rival: Spread,
    is_started: bool,
    /// The simulated time since the write, in microseconds. Both sides share it.
    clock_us: u64,
}

impl Race {
    fn new(settings: Settings) -> Self {
        let crashed = settings.has_crash.then_some(INNER);
        let simulate = |tuning| {
            Spread::simulate(Scenario { seed: settings.seed, ..playback::scenario(NODES, tuning) }, crashed)
        };
        let tree =
            simulate(Tuning { strategy: Strategy::Tree, cycles: settings.wraps_around, ..Tuning::default() });
        let rival = simulate(if settings.shows_default { Tuning::default() } else { random_push() });
        Self { settings, tree, rival, is_started: false, clock_us: 0 }
    }

    fn rival_name(&self) -> &'static str {
        if self.settings.shows_default { "Default" } else { "Random" }
    }

    /// Returns the number of steps that a side has played, with a fraction.
    fn position(&self, spread: &Spread) -> f32 {
        self.clock_us as f32 / spread.step.as_micros() as f32
    }

    fn is_slow_motion(&self) -> bool {
        self.clock_us <= end_us(&self.tree)
    }

    /// Describes the nodes that a side has reached so far, and its time.
    fn reach(&self, spread: &Spread) -> String {
        let played = self.position(spread) as usize;
        let running = NODES - u32::from(self.settings.has_crash);
        format!(
            "{} of {running} nodes in {}",
            spread.informed(played),
            seconds(spread.totals(played).elapsed_us)
        )
    }

    fn messages(&self, spread: &Spread) -> String {
        counted(spread.totals(self.position(spread) as usize).messages, "message", "messages")
    }

    /// Draws the heading and the time bar of a side, and returns the area between them.
    fn draw_frame(&self, picture: &mut Picture, area: Area, title: &str, spread: &Spread) -> Area {
        let scale_us = self.tree.totals(usize::MAX).elapsed_us.max(self.rival.totals(usize::MAX).elapsed_us);
        let elapsed_us = spread.totals(self.position(spread) as usize).elapsed_us;
        let area = heading(picture, area, title, &self.reach(spread));
        picture.time_bar(area, elapsed_us as f32 / scale_us as f32, &seconds(scale_us))
    }

    fn draw_side(&self, picture: &mut Picture, spread: &Spread, places: &[Point], radius: f32) {
        spread.draw_paths(picture, places, radius, self.position(spread) as usize);
        spread.draw(picture, places, radius, self.position(spread));
    }
}

fn end_us(spread: &Spread) -> u64 {
    spread.steps.len() as u64 * spread.step.as_micros()
}

/// Formats the times of both sides in one unit.
fn seconds(us: u64) -> String {
    format!("{:.2} s", us as f64 / 1e6)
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
            Control::setting("default", "Compare with the default", self.settings.shows_default),
        ]
    }

    fn press(&mut self, id: &str) {
        let mut settings = self.settings;
        match id {
            "crash" => settings.has_crash = !settings.has_crash,
            "wrap" => settings.wraps_around = !settings.wraps_around,
            "default" => settings.shows_default = !settings.shows_default,
            _ => settings.seed += 1,
        }
        *self = Self { is_started: true, ..Self::new(settings) };
    }

    fn advance(&mut self, elapsed_ms: f32) {
        let us_per_ms = if self.is_slow_motion() { LATENCY.as_micros() as f32 / MESSAGE_MS } else { 1_000.0 };
        self.clock_us += (elapsed_ms * us_per_ms) as u64;
    }

    fn is_playing(&self) -> bool {
        self.is_started && self.clock_us <= end_us(&self.tree).max(end_us(&self.rival))
    }

    fn draw(&self, picture: &mut Picture) {
        let [left, right] = picture.area.split(0.5);
        let radius = (left.width() * 0.037).min(left.side() * 0.045);
        let left = self.draw_frame(picture, left, "Tree", &self.tree);
        let places = tree_places(left);
        for child in 1..NODES {
            let Segment { from, to } = between(&places, (child - 1) / 2, child);
            picture.line(from, to, Color::Line, Ink::Stroke(2.0));
        }
        self.draw_side(picture, &self.tree, &places, radius);
        let right = self.draw_frame(picture, right, self.rival_name(), &self.rival);
        self.draw_side(picture, &self.rival, &right.ring(NODES, radius * 1.3), radius);
    }

    fn result(&self) -> String {
        let [tree, rival] = [&self.tree, &self.rival]
            .map(|spread| format!("{}, {}", self.reach(spread), self.messages(spread)));
        let pace = if self.is_playing() && self.is_slow_motion() { " Slow motion." } else { "" };
        format!("Tree: {tree}. {}: {rival}.{pace}", self.rival_name())
    }
}

#[cfg(test)]
mod tests {
    use super::super::testing::{dashed_lines, discs, play, texts};
    use super::*;

    #[test]
    fn intact_tree_is_done_before_random_gossip_has_finished_a_round() {
        let mut card = Race::new(Settings::FIRST);
        play(&mut card, "write", |card| {
            assert!(card.position(&card.rival) < 1.0 || card.reach(&card.tree).starts_with("15 of 15"));
        });
        assert_eq!(texts(&card)[1], "15 of 15 nodes in 0.12 s");
        assert_eq!(card.messages(&card.tree), "14 messages");
        // Doubling needs four rounds, the first of which starts with the write.
        assert!(card.rival.totals(usize::MAX).elapsed_us > 3_000_000);
        assert_eq!(discs(&card, Color::Fresh, 6.0), 30);
        assert_eq!(dashed_lines(&card, Color::Suspect), card.rival.pushes(usize::MAX).count() - 14);
    }

    #[test]
    fn default_strategy_is_fast_and_survives_the_crash() {
        let mut card = Race::new(Settings::FIRST);
        play(&mut card, "default", |_| {});
        assert!(card.rival.totals(usize::MAX).elapsed_us <= card.tree.totals(usize::MAX).elapsed_us);
        play(&mut card, "crash", |_| {});
        assert_eq!(discs(&card, Color::Fresh, 6.0), 8 + 14);
    }

    #[test]
    fn write_passes_a_crashed_node_only_through_the_leaves() {
        let mut card = Race::new(Settings { wraps_around: true, ..Settings::FIRST });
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
