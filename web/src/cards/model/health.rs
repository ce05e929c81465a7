//! The card on failure detection: one node stalls, and each of its peers shows its own view of that node.

use super::playback::{self, engine};
use super::{Card, Control, Model};
use crate::draw::layout::{Point, Segment};
use crate::draw::nodes::{State, WriteState};
use crate::draw::picture::{Picture, between};
use crate::draw::shapes::{Color, Ink, trimmed};
use crate::draw::symbols::Symbol;
use crate::format::span;
use rumormill_api::demo::gossip::Topic;
use rumormill_core::config::FirstRound;
use rumormill_core::{Instant, MessageKind, Status, Tuning};
use rumormill_sim::{Act, InFlight, Scenario, Sim};

pub(super) const CARD: Card = Card {
    name: "health",
    title: "Node health",
    summary: "An unresponsive node is suspected first.",
    question: "Gossip spreads data. How does it find out that a node has failed?",
    topic: Topic::Health,
    command: "rumormill demo --scenario health",
    explanation: "Each bubble shows one node’s view of X. If X does not respond to a probe, the prober asks other nodes to \
        try. If they fail too, it suspects X and gossips the suspicion. If X resumes in time, it refutes the suspicion. \
        Otherwise, its peers mark it as down. This failure detector is called SWIM.",
    legend: &[
        (true, Symbol::Arrow(Color::Suspect, Ink::Dashed(1.5)), "unanswered probe"),
        (true, Symbol::Circle(Color::Suspect, Ink::Fill), "request to probe X"),
        (true, Symbol::Circle(Color::ControlMessage, Ink::Fill), "gossip about members"),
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

fn is_shown(flight: &InFlight) -> bool {
    is_member_gossip(flight) || flight.kind == MessageKind::ProbeRequest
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
        picture.node("", at, radius, Some(Color::Healthy));
        let Some(status) = self.view_of(peer) else { return };
        let is_above = at.y < picture.area.at(0.5, 0.5).y;
        let offset = if is_above { -radius - 2.0 } else { radius + 2.0 };
        picture.opinion("X", status, Point::new(at.x, at.y + offset), is_above);
    }

    fn draw_subject(&self, picture: &mut Picture, at: Point, radius: f32) {
        let is_paused = self.sim.node(SUBJECT).paused;
        if self.count(Status::Down) == PEERS {
            picture.cross(at, radius, Color::Down);
        } else if is_paused {
            picture.symbol(State::Paused, WriteState::Lacks, at, radius);
        } else {
            picture.node("", at, radius, Some(Color::Healthy));
        }
        let label = Point::new(at.x, at.y - radius - picture.font);
        picture.text(if is_paused { "X (stalled)" } else { "X" }, label, picture.font * 1.15, Color::Focus);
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
        playback::advance(&mut self.sim, is_shown, elapsed_ms);
        let is_quiet = !self.sim.in_flight().any(|flight| is_member_gossip(&flight));
        if self.phase == Phase::Stalled && self.count(Status::Alive) == 0 && is_quiet {
            playback::apply(&mut self.sim, Act::Resume { node: SUBJECT });
            self.phase = Phase::Resumed;
        }
    }

    fn is_playing(&self) -> bool {
        let is_gossiping = self.sim.in_flight().any(|flight| is_shown(&flight));
        match self.phase {
            Phase::Running => false,
            Phase::Stalled => true,
            Phase::Resumed => is_gossiping || self.count(Status::Alive) < PEERS,
            Phase::Stopped => is_gossiping || self.count(Status::Down) < PEERS,
        }
    }

    fn draw(&self, picture: &mut Picture) {
        let radius = picture.area.side() * 0.065;
        let mut places = picture.area.ring(PEERS + 1, radius + picture.font * 2.6);
        // The subject is at the top.
        places.rotate_left(1);
        for peer in 0..PEERS {
            for other in peer + 1..=SUBJECT {
                let path = between(&places, peer, other);
                if other == SUBJECT && self.has_unanswered_probe(peer) {
                    picture.arrow(path, radius, 1.0, Color::Suspect, Ink::Dashed(2.0));
                } else {
                    let Segment { from, to } = trimmed(path, radius);
                    picture.line(from, to, Color::Line, Ink::Stroke(1.0));
                }
            }
        }
        for flight in self.sim.in_flight().filter(is_shown) {
            let (text, color) =
                if is_member_gossip(&flight) { ("", Color::ControlMessage) } else { ("X?", Color::Suspect) };
            picture.message(text, &flight, between(&places, flight.from, flight.to), color, self.sim.now());
        }
        for peer in 0..PEERS {
            self.draw_peer(picture, peer, places[peer as usize], radius);
        }
        self.draw_subject(picture, places[SUBJECT as usize], radius);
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
    use super::super::testing::{dashed_lines, discs, play, texts};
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
    fn peers_stay_healthy_and_probe_indirectly_before_they_suspect() {
        let mut has_probed_indirectly = false;
        play(&mut Health::new(), "stop", |card| {
            assert_eq!(discs(card, Color::Healthy, 20.0), PEERS as usize);
            has_probed_indirectly |= texts(card).contains(&"X?".to_owned());
            assert!(has_probed_indirectly || card.count(Status::Alive) == PEERS);
        });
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
