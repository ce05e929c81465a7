//! The card on rate limiting: a burst of writes drains the token buckets of a chain of three nodes.

use super::playback::{self, carries_writes, engine};
use super::{Card, Control, Model};
use crate::draw::layout::Point;
use crate::draw::picture::{Picture, between};
use crate::draw::shapes::{Color, Ink, Shapes};
use crate::draw::symbols::Symbol;
use crate::format::counted;
use rumormill_api::demo::gossip::Topic;
use rumormill_core::config::INTERVAL_MAX;
use rumormill_core::{Duration, Instant, LimiterConfig, Strategy, Tuning};
use rumormill_sim::{Act, InFlight, Latency, Sim};

pub(super) const CARD: Card = Card {
    name: "bucket",
    title: "Token bucket",
    summary: "Each message costs a token.",
    question: "If every write is forwarded immediately, what keeps a burst from flooding the network?",
    topic: Topic::Bucket,
    command: "rumormill demo --nodes 3",
    explanation: "Each message costs its sender one token, and a bucket gains one token per second. While the bucket is \
        empty, new writes wait in a queue. They all leave in the next message, so the limit delays writes but loses none.",
    legend: &[
        (true, Symbol::Circle(Color::Token, Ink::Fill), "token"),
        (true, Symbol::Square(Color::Fresh, Ink::Fill), "queued write"),
        (true, Symbol::Circle(Color::Fresh, Ink::Fill), "message, with its number of writes"),
    ],
    start: || Box::new(Bucket::new(CAPACITIES[0].0)),
    preview: &[("burst", 2_100)],
};

const NODES: u32 = 3;
const CAPACITIES: [(u32, &str, &str); 2] = [(3, "3", "3 tokens"), (9, "9", "9 tokens")];

/// The number of writes in a burst, and the time between them. A burst ends before the first token has been replaced.
const BURST: u32 = 9;
const WRITE_INTERVAL: Duration = Duration::from_millis(110);

const LATENCY: Duration = Duration::from_millis(450);

/// The simulated microseconds in one real millisecond.
const SPEED: f32 = 450.0;

struct Bucket {
    sim: Sim,
    capacity: u32,
    /// The number of writes of the burst so far.
    written: u32,
    next_write_at: Option<Instant>,
}

impl Bucket {
    fn new(capacity: u32) -> Self {
        let limiter = LimiterConfig::Bucket { capacity, refill_per_s: 1, reserve: 0 };
        // Probes also cost tokens, so the long interval keeps rounds out of the picture.
        let tuning = Tuning {
            strategy: Strategy::Tree,
            arity: 1,
            cycles: false,
            interval_us: INTERVAL_MAX,
            limiter,
            ..Tuning::default()
        };
        let mut sim = playback::start(playback::scenario(NODES, tuning));
        let mut network = sim.scenario().network;
        network.latency = Latency::Fixed(LATENCY);
        playback::apply(&mut sim, Act::Network(network));
        sim.keep_landed(10 * BURST * NODES);
        Self { sim, capacity, written: 0, next_write_at: None }
    }

    fn tokens(&self, node: u32) -> u32 {
        engine(&self.sim, node).tokens(self.sim.node(node).clock).expect("the nodes have a rate limit")
    }

    /// Returns the messages with writes that `node` has sent.
    fn sent(&self, node: u32) -> impl Iterator<Item = InFlight> {
        let all = self.sim.landed().copied().chain(self.sim.in_flight());
        all.filter(move |flight| flight.from == node && carries_writes(flight))
    }

    fn keys(&self, node: u32) -> u32 {
        engine(&self.sim, node).state().len() as u32
    }

    /// Returns the number of writes that `node` has yet to forward.
    fn queued(&self, node: u32) -> u32 {
        if node + 1 == NODES {
            return 0;
        }
        self.keys(node).saturating_sub(self.sent(node).map(|flight| flight.writes).sum())
    }

    fn draw_bucket(&self, picture: &mut Picture, node: u32, bottom: Point, cell: f32) {
        let tokens = self.tokens(node);
        let height = picture.bucket(tokens, self.capacity, bottom, cell);
        let label = Point::new(bottom.x, bottom.y - height - picture.font);
        picture.caption(&counted(tokens as usize, "token", "tokens"), label);
    }

    /// Draws a queue with three writes in each row. `top` is the middle of its top edge.
    fn draw_queue(&self, picture: &mut Picture, node: u32, top: Point, cell: f32) {
        let queued = self.queued(node);
        if queued == 0 {
            return;
        }
        let square = |index: u32| {
            let corner =
                Point::new(top.x + ((index % 3) as f32 - 1.4) * cell, top.y + (index / 3) as f32 * cell);
            (corner, Point::new(corner.x + cell * 0.8, corner.y + cell * 0.8))
        };
        picture.add(Color::Fresh, Ink::Fill, Shapes::Boxes((0..queued).map(square).collect()));
        let label = Point::new(top.x, top.y + queued.div_ceil(3) as f32 * cell + picture.font * 0.6);
        picture.caption(&format!("{queued} queued"), label);
    }
}

impl Model for Bucket {
    fn controls(&self) -> Vec<Control> {
        let mut controls = vec![Control::action("burst", "Write 9 keys")];
        controls.extend(
            CAPACITIES.map(|(capacity, id, label)| Control::setting(id, label, capacity == self.capacity)),
        );
        controls
    }

    fn press(&mut self, id: &str) {
        *self = Self::new(id.parse().unwrap_or(self.capacity));
        self.next_write_at = Some(self.sim.now());
    }

    fn advance(&mut self, elapsed_ms: f32) {
        let end = self.sim.now() + Duration::from_micros((elapsed_ms * SPEED) as u64);
        while let Some(at) = self.next_write_at.filter(|at| *at <= end) {
            self.sim.run_until(at, u32::MAX);
            let key = format!("key{}", self.written);
            playback::apply(&mut self.sim, Act::Set { node: 0, key, value: 1.into() });
            self.written += 1;
            self.next_write_at = (self.written < BURST).then_some(at + WRITE_INTERVAL);
        }
        self.sim.run_until(end, u32::MAX);
    }

    fn is_playing(&self) -> bool {
        let is_busy = |node| self.tokens(node) < self.capacity || self.keys(node) < self.written;
        self.next_write_at.is_some() || (0..NODES).any(is_busy)
    }

    fn draw(&self, picture: &mut Picture) {
        let area = picture.area;
        let cell = (area.side() * 0.07).min(area.width() * 0.065);
        let radius = cell * 1.35;
        let places: Vec<Point> = (0..NODES).map(|node| area.at(0.15 + 0.35 * node as f32, 0.55)).collect();
        for node in 1..NODES {
            picture.arrow(between(&places, node - 1, node), radius, 1.0, Color::Line, Ink::Stroke(2.0));
        }
        for flight in self.sim.in_flight().filter(carries_writes) {
            let path = between(&places, flight.from, flight.to);
            picture.message(&flight.writes.to_string(), &flight, path, Color::Fresh, self.sim.now());
        }
        for (node, &at) in (0..).zip(&places) {
            picture.node(&counted(self.keys(node) as usize, "key", "keys"), at, radius, None);
            self.draw_bucket(picture, node, Point::new(at.x, at.y - radius - cell * 0.4), cell);
            self.draw_queue(picture, node, Point::new(at.x, at.y + radius + cell * 0.4), cell);
        }
    }

    fn result(&self) -> String {
        let Some(largest) = self.sent(0).map(|flight| flight.writes).max() else {
            return "All buckets are full.".to_owned();
        };
        format!(
            "The first node sent {} in {}. The largest message carried {largest}.",
            counted((self.written - self.queued(0)) as usize, "write", "writes"),
            counted(self.sent(0).count(), "message", "messages")
        )
    }
}

#[cfg(test)]
mod tests {
    use super::super::testing::{discs, play, texts};
    use super::*;

    #[test]
    fn picture_shows_the_tokens_and_the_backlog_of_the_engines() {
        let mut card = Bucket::new(3);
        let mut queued_max = 0;
        play(&mut card, "burst", |card| {
            let tokens = |node| engine(&card.sim, node).report(card.sim.node(node).clock).tokens;
            assert_eq!(Some(discs(card, Color::Token, 0.0) as u32), (0..NODES).map(tokens).sum());
            let backlog = engine(&card.sim, 0).backlog(card.sim.node(1).id);
            let is_drawn = texts(card).contains(&format!("{} queued", card.queued(0)));
            assert_eq!(is_drawn, backlog.is_some_and(|backlog| backlog.payload));
            queued_max = queued_max.max(card.queued(0));
        });
        assert_eq!(queued_max, 6);
        assert_eq!(
            card.result(),
            "The first node sent 9 writes in 4 messages. The largest message carried 6."
        );
        assert_eq!(card.keys(NODES - 1), BURST);
    }

    #[test]
    fn large_bucket_sends_each_write_immediately() {
        let mut card = Bucket::new(3);
        play(&mut card, "9", |card| assert_eq!(card.queued(0), 0));
        assert_eq!(
            card.result(),
            "The first node sent 9 writes in 9 messages. The largest message carried 1."
        );
    }
}
