//! Simulates one write of node 0, and divides its messages into steps: the rounds of random gossip, or the hops of a tree.

use super::picture::{Picture, between};
use super::playback::{self, LATENCY, ROUND};
use crate::draw::layout::{Point, Segment};
use crate::draw::shapes::{Color, Ink};
use crate::draw::symbols::{LegendEntry, Symbol};
use rumormill_core::{MessageKind, Mode, Strategy, Tuning};
use rumormill_sim::{Act, Scenario};

/// Maximum number of steps, far more than a write needs in the clusters of the cards.
const STEPS_MAX: u32 = 40;

/// Maximum number of messages in one step.
const STEP_MESSAGES_MAX: u32 = 1_000;

const USEFUL: (Color, Ink) = (Color::Fresh, Ink::Stroke(2.5));
const WASTED: (Color, Ink) = (Color::Suspect, Ink::Dashed(1.5));

pub(super) const LEGEND: &[LegendEntry] = &[
    (true, Symbol::Circle(Color::Fresh, Ink::Fill), "has the write"),
    (true, Symbol::Arrow(USEFUL.0, USEFUL.1), "delivers it"),
    (true, Symbol::Arrow(WASTED.0, WASTED.1), "wasted"),
];

/// A message from a node that has the write. In random gossip, it represents the whole exchange that the message starts.
/// A node pushes once in each round, and again to a peer whose comparison it had to defer.
#[derive(Clone, Copy, Debug)]
pub(super) struct Push {
    pub from: u32,
    pub to: u32,
    /// Whether the receiver obtained the write from this push.
    pub is_useful: bool,
}

#[derive(Debug)]
pub(super) struct Spread {
    pub steps: Vec<Vec<Push>>,
    crashed: Option<u32>,
    is_tree: bool,
}

pub(super) fn random_push() -> Tuning {
    Tuning { strategy: Strategy::Random, mode: Mode::Push, ..Tuning::default() }
}

impl Spread {
    /// Runs `scenario`. The node `crashed` stops at the time of the write.
    pub(super) fn simulate(scenario: Scenario, crashed: Option<u32>) -> Self {
        let is_tree = scenario.tuning.strategy == Strategy::Tree;
        let (step, kind) =
            if is_tree { (LATENCY, MessageKind::Rumor) } else { (ROUND, MessageKind::Summary) };
        let mut sim = playback::start(scenario);
        if let Some(node) = crashed {
            playback::apply(&mut sim, Act::Crash { node });
        }
        playback::apply(&mut sim, Act::Set { node: 0, key: "key".into(), value: 1.into() });
        sim.keep_landed(STEP_MESSAGES_MAX);
        let mut steps = Vec::new();
        for _ in 0..STEPS_MAX {
            let start = sim.now();
            sim.run_until(start + step, u32::MAX);
            let write = sim.latest().expect("node 0 has written");
            let mut pushes: Vec<Push> = Vec::new();
            for flight in sim.landed().filter(|flight| flight.kind == kind && flight.arrives_at > start) {
                if write.learned(flight.from).is_none_or(|learned| learned.at > flight.sent_at) {
                    continue;
                }
                let delivery = write.learned(flight.to);
                let delivers =
                    delivery.is_some_and(|learned| learned.from == flight.from && learned.at > start);
                let is_repeated = pushes.iter().any(|push| (push.from, push.to) == (flight.from, flight.to));
                pushes.push(Push { from: flight.from, to: flight.to, is_useful: delivers && !is_repeated });
            }
            if is_tree && pushes.is_empty() {
                break;
            }
            steps.push(pushes);
            if !is_tree && sim.informed() == sim.up() {
                break;
            }
        }
        let spread = Self { steps, crashed, is_tree };
        debug_assert_eq!(spread.informed(usize::MAX), sim.informed() as usize, "a delivery has no push");
        spread
    }

    /// Returns the pushes of the first `steps` steps.
    pub(super) fn pushes(&self, steps: usize) -> impl Iterator<Item = &Push> {
        self.steps.iter().take(steps).flatten()
    }

    /// Returns the number of nodes that have the write after `steps` steps.
    pub(super) fn informed(&self, steps: usize) -> usize {
        1 + self.pushes(steps).filter(|push| push.is_useful).count()
    }

    /// Returns the last of the first `steps` steps that delivered the write to a node, counted from 1.
    pub(super) fn last_delivery(&self, steps: usize) -> usize {
        let delivers = |pushes: &Vec<Push>| pushes.iter().any(|push| push.is_useful);
        self.steps.iter().take(steps).rposition(delivers).map_or(0, |index| index + 1)
    }

    /// Draws the deliveries of the first `steps` steps.
    pub(super) fn draw_paths(&self, picture: &mut Picture, places: &[Point], radius: f32, steps: usize) {
        for push in self.pushes(steps).filter(|push| push.is_useful) {
            self.draw_push(
                picture,
                between(places, push.from, push.to),
                radius,
                1.0,
                (USEFUL.0, Ink::Stroke(1.5)),
            );
        }
    }

    /// Draws the nodes and the pushes of the current step. `position` is the number of steps played, with a fraction.
    pub(super) fn draw(&self, picture: &mut Picture, places: &[Point], radius: f32, position: f32) {
        let started = position.ceil() as usize;
        if let Some(pushes) = started.checked_sub(1).and_then(|index| self.steps.get(index)) {
            let progress = position - (started - 1) as f32;
            for push in pushes {
                let style = if push.is_useful { USEFUL } else { WASTED };
                self.draw_push(picture, between(places, push.from, push.to), radius, progress, style);
            }
        }
        for (node, &at) in (0..).zip(places) {
            let has_write =
                node == 0 || self.pushes(position as usize).any(|push| push.is_useful && push.to == node);
            if self.crashed == Some(node) {
                picture.cross(at, radius, Color::Down);
            } else {
                picture.node("", at, radius, has_write.then_some(Color::Fresh));
            }
        }
    }

    fn draw_push(
        &self,
        picture: &mut Picture,
        path: Segment,
        radius: f32,
        progress: f32,
        (color, ink): (Color, Ink),
    ) {
        // A straight line between two leaves would cross the leaves between them.
        if self.is_tree && path.from.y == path.to.y {
            picture.curved_arrow(path, radius, progress, color, ink);
        } else {
            picture.arrow(path, radius, progress, color, ink);
        }
    }
}
