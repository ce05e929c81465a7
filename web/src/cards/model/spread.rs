//! Simulates one write of node 0, and divides its messages into steps: the rounds of random gossip, or the hops of a broadcast.

use super::playback::{self, LATENCY, ROUND};
use crate::draw::layout::{Point, Segment};
use crate::draw::picture::{Picture, between};
use crate::draw::shapes::{Color, Ink};
use crate::draw::symbols::{LegendEntry, Symbol};
use rumormill_core::{Cause, Duration, Instant, MessageKind, Mode, Strategy, Tuning};
use rumormill_sim::{Act, InFlight, Scenario, Sim};

/// Maximum number of steps, far more than a write needs in the clusters of the cards.
const STEPS_MAX: u32 = 200;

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
#[derive(Clone, Copy, Debug)]
pub(super) struct Push {
    pub from: u32,
    pub to: u32,
    /// Whether the receiver obtained the write from this push.
    pub is_useful: bool,
}

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Totals {
    /// The time from the write to its latest delivery, in microseconds.
    pub elapsed_us: u64,
    /// The number of messages that have offered, requested or carried the write.
    pub messages: usize,
}

#[derive(Debug)]
pub(super) struct Spread {
    pub steps: Vec<Vec<Push>>,
    /// The simulated time that one step covers.
    pub step: Duration,
    /// The totals at the end of each step.
    totals: Vec<Totals>,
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
        let is_eager = scenario.tuning.strategy.is_eager();
        let step = if is_eager { LATENCY } else { ROUND };
        let is_push = |flight: &&InFlight| {
            if is_eager {
                flight.writes > 0
            } else {
                flight.kind == MessageKind::Summary && flight.cause != Cause::Missed
            }
        };
        let mut sim = playback::start(scenario);
        if let Some(node) = crashed {
            playback::apply(&mut sim, Act::Crash { node });
        }
        playback::apply(&mut sim, Act::Set { node: 0, key: "key".into(), value: 1.into() });
        sim.keep_landed(STEP_MESSAGES_MAX);
        let written_at = sim.now();
        let mut steps = Vec::new();
        let mut totals = Vec::new();
        let mut messages = 0;
        for _ in 0..STEPS_MAX {
            let start = sim.now();
            if is_eager {
                sim.run_until(start + step, u32::MAX);
            } else {
                run_without_extra_pushes(&mut sim, start + step);
            }
            let write = sim.latest().expect("node 0 has written");
            let mut pushes: Vec<Push> = Vec::new();
            let (sent, others): (Vec<&InFlight>, Vec<&InFlight>) =
                sim.landed().filter(|flight| flight.arrives_at > start).partition(is_push);
            for flight in sent {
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
            let exchanged = others
                .iter()
                .filter(|flight| matches!(flight.kind, MessageKind::Digest | MessageKind::Delta));
            messages += pushes.len() + exchanged.count();
            let delivered_at =
                (0..sim.nodes()).filter_map(|node| Some(write.learned(node)?.at)).max().unwrap_or(written_at);
            totals.push(Totals { elapsed_us: delivered_at.since(written_at).as_micros(), messages });
            steps.push(pushes);
            if !is_tree && sim.informed() == sim.up() {
                break;
            }
        }
        let spread = Self { steps, step, totals, crashed, is_tree };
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

    pub(super) fn totals(&self, steps: usize) -> Totals {
        self.totals.iter().take(steps).next_back().copied().unwrap_or_default()
    }

    /// Draws the pushes of the first `steps` steps, and the wasted ones faintly.
    pub(super) fn draw_paths(&self, picture: &mut Picture, places: &[Point], radius: f32, steps: usize) {
        for push in self.pushes(steps).filter(|push| !push.is_useful) {
            picture.faintly(|picture| {
                self.draw_push(picture, between(places, push.from, push.to), radius, 1.0, WASTED)
            });
        }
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

/// Runs the simulation with one push for each node and round. A node that two peers contact at once defers one of them, and
/// pushes to it later. That is frequent only because the rounds of a card are simultaneous, so the network drops those pushes.
fn run_without_extra_pushes(sim: &mut Sim, end: Instant) {
    while let Some(next) = sim.next_at().filter(|next| *next <= end) {
        sim.run_until(next, u32::MAX);
        let extra = sim.in_flight().filter(|flight| flight.cause == Cause::Missed && flight.lost.is_none());
        let ids: Vec<u64> = extra.map(|flight| flight.id).collect();
        for id in ids {
            playback::apply(sim, Act::Drop { frame: id });
        }
    }
    sim.run_until(end, u32::MAX);
}
