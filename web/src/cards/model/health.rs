//! The card on failure detection: the node in the middle stalls, and each of its peers shows its own view of that node.

use super::picture::{Picture, between};
use super::playback::{self, engine};
use super::{Card, Control, Model};
use crate::draw::layout::{Point, Segment};
use crate::draw::shapes::{Color, Ink, Shapes};
use crate::draw::symbols::Symbol;
use crate::format::span;
use rumormill_core::config::FirstRound;
use rumormill_core::{Instant, MessageKind, Status, Tuning};
use rumormill_sim::{Act, InFlight, Scenario, Sim};

pub(super) const CARD: Card = Card {
    name: "health",
    title: "Node health",
    summary: "An unresponsive node is suspected first.",
    explanation: "Each outer node shows its view of the node in the middle. If a probe gets no response, the prober \
        suspects that node and gossips the suspicion. A node that resumes in time refutes it. Otherwise, its peers mark \
        it as down. This failure detector is called SWIM.",
    legend: &[
        (true, Symbol::Arrow(Color::Suspect, Ink::Dashed(1.5)), "unanswered probe"),
        (true, Symbol::Circle(Color::Band, Ink::Fill), "gossip about members"),
    ],
    start: || Box::new(Health::new()),
    preview: &[("stall", 3_000)],
};

const PEERS: u32 = 5;

/// The node that stalls. Its peers have the lower indices.
const SUBJECT: u32 = PEERS;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    Running,
    /// The node stalls until all peers suspect it.
    Stalled,
    Resumed,
    Stopped,
}

struct Health {
    sim: Sim,
    phase: Phase,
    started_at: Instant,
}

fn is_member_gossip(flight: &InFlight) -> bool {
    flight.kind == MessageKind::Members
}

impl Health {
    fn new() -> Self {
        let scenario = playback::scenario(PEERS + 1, Tuning::default());
        let sim = playback::start(Scenario { first_round: FirstRound::Random, ..scenario });
        Self { started_at: sim.now(), sim, phase: Phase::Running }
    }

    /// Returns the subject's status in the member list of `peer`.
    fn view_of(&self, peer: u32) -> Option<Status> {
        engine(&self.sim, peer).members().status(self.sim.node(SUBJECT).id)
    }

    fn count(&self, status: Status) -> u32 {
        (0..PEERS).filter(|peer| self.view_of(*peer) == Some(status)).count() as u32
    }

    fn has_unanswered_probe(&self, peer: u32) -> bool {
        let subject = self.sim.node(SUBJECT);
        subject.paused && engine(&self.sim, peer).pending_probes().any(|probe| probe.id == subject.id)
    }

    fn draw_peer(&self, picture: &mut Picture, peer: u32, at: Point, radius: f32) {
        let (word, color) = match self.view_of(peer) {
            Some(Status::Suspect) => {
                picture.add(Color::Suspect, Ink::Fill, Shapes::Diamonds(radius * 1.15, vec![at]));
                picture.text("?", at, radius * 1.1, Color::Ground);
                ("suspect", Color::Suspect)
            }
            Some(Status::Down) => {
                picture.node("", at, radius, None);
                picture.cross(at, radius * 0.6, Color::Down);
                ("down", Color::Down)
            }
            _ => {
                picture.node("", at, radius, None);
                let tick = [(-0.45, 0.0), (-0.1, 0.35), (0.45, -0.35)];
                let tick = tick.map(|(x, y)| Point::new(at.x + x * radius, at.y + y * radius));
                picture.add(Color::Fresh, Ink::Stroke(radius * 0.2), Shapes::Path(tick.to_vec()));
                ("alive", Color::Fresh)
            }
        };
        let outwards = (at.y - picture.area.at(0.5, 0.5).y).signum();
        let label = Point::new(at.x, at.y + outwards * (radius * 1.15 + picture.font * 0.8));
        picture.text(&format!("X is {word}"), label, picture.font, color);
    }
}

impl Model for Health {
    fn controls(&self) -> Vec<Control> {
        vec![Control::action("stall", "Stall X briefly"), Control::action("stop", "Stall X permanently")]
    }

    fn press(&mut self, id: &str) {
        *self = Self { phase: if id == "stall" { Phase::Stalled } else { Phase::Stopped }, ..Self::new() };
        playback::apply(&mut self.sim, Act::Pause { node: SUBJECT });
    }

    fn advance(&mut self, elapsed_ms: f32) {
        playback::advance(&mut self.sim, is_member_gossip, elapsed_ms);
        let is_quiet = !self.sim.in_flight().any(|flight| is_member_gossip(&flight));
        if self.phase == Phase::Stalled && self.count(Status::Alive) == 0 && is_quiet {
            playback::apply(&mut self.sim, Act::Resume { node: SUBJECT });
            self.phase = Phase::Resumed;
        }
    }

    fn is_playing(&self) -> bool {
        let is_gossiping = self.sim.in_flight().any(|flight| is_member_gossip(&flight));
        match self.phase {
            Phase::Running => false,
            Phase::Stalled => true,
            Phase::Resumed => is_gossiping || self.count(Status::Alive) < PEERS,
            Phase::Stopped => is_gossiping || self.count(Status::Down) < PEERS,
        }
    }

    fn draw(&self, picture: &mut Picture) {
        let radius = picture.area.side() * 0.065;
        let centre = picture.area.at(0.5, 0.53);
        let mut places =
            picture.area.below(picture.area.side() * 0.06).ring(PEERS, radius + picture.font * 1.2);
        places.push(centre);
        for peer in 0..PEERS {
            let path @ Segment { from, to } = between(&places, peer, SUBJECT);
            if self.has_unanswered_probe(peer) {
                picture.arrow(path, radius * 1.3, 1.0, Color::Suspect, Ink::Dashed(2.0));
            } else {
                picture.line(from, to, Color::Line, Ink::Stroke(1.5));
            }
        }
        for flight in self.sim.in_flight().filter(is_member_gossip) {
            picture.message(
                "",
                &flight,
                between(&places, flight.from, flight.to),
                Color::Band,
                self.sim.now(),
            );
        }
        for peer in 0..PEERS {
            self.draw_peer(picture, peer, places[peer as usize], radius);
        }
        let is_paused = self.sim.node(SUBJECT).paused;
        picture.node("X", centre, radius * 1.3, Some(if is_paused { Color::Alive } else { Color::Fresh }));
        let label = Point::new(centre.x, centre.y + radius * 2.4);
        picture.caption(if is_paused { "stalled" } else { "running" }, label);
    }

    fn result(&self) -> String {
        let [alive, suspect, down] =
            [Status::Alive, Status::Suspect, Status::Down].map(|status| self.count(status));
        let views = format!("Views of X: {alive} alive, {suspect} suspect, {down} down.");
        let elapsed = span(self.sim.now().since(self.started_at).as_micros());
        match self.phase {
            Phase::Resumed if !self.is_playing() => {
                format!("{views} X refuted the suspicion within {elapsed}.")
            }
            Phase::Stopped if !self.is_playing() => {
                format!("{views} All peers marked X as down within {elapsed}.")
            }
            _ => views,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::testing::{dashed_lines, play, texts};
    use super::*;

    /// Returns the states that the picture shows in turn: the first failed probe, and each view on which all peers agree.
    fn story(id: &str) -> Vec<&'static str> {
        let mut states = Vec::new();
        play(&mut Health::new(), id, |card| {
            let texts = texts(card);
            for (word, status) in
                [("alive", Status::Alive), ("suspect", Status::Suspect), ("down", Status::Down)]
            {
                let drawn = texts.iter().filter(|text| text.ends_with(word)).count() as u32;
                assert_eq!(drawn, card.count(status));
                if drawn == PEERS {
                    let is_probing = word == "alive" && dashed_lines(card, Color::Suspect) > 0;
                    states.push(if is_probing { "probe" } else { word });
                }
            }
        });
        states.dedup();
        states.into_iter().skip_while(|state| *state == "alive").collect()
    }

    #[test]
    fn node_that_resumes_refutes_the_suspicion() {
        assert_eq!(story("stall"), ["probe", "suspect", "alive"]);
    }

    #[test]
    fn node_that_stays_stalled_is_marked_as_down() {
        assert_eq!(story("stop"), ["probe", "suspect", "down"]);
    }
}
