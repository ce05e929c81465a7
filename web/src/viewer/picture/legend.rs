//! The legend of the cluster diagram, shown below the diagram and in the help dialog.

use crate::draw::nodes::{State, WriteState};
use crate::draw::shapes::{Color, Ink};
use crate::draw::symbols::{self, Symbol};
use crate::draw::uplinks::Uplinks;
use crate::protocol::paths::PathSymbols;
use yew::Html;

/// Renders all node and message symbols, or only the common ones.
pub fn legend(all: bool, has_unknown: bool, can_lose_interest: bool) -> Html {
    let entries = [
        (true, Symbol::Node(State::Alive, WriteState::Has), "has the write"),
        (can_lose_interest, Symbol::Node(State::Uninterested, WriteState::Has), "has it, lost interest"),
        (true, Symbol::Node(State::Alive, WriteState::Lacks), "not received"),
        (has_unknown, Symbol::Node(State::Alive, WriteState::Unknown), WriteState::Unknown.label()),
        (true, Symbol::Node(State::Down, WriteState::Lacks), "down"),
        (all, Symbol::Node(State::Joining, WriteState::Lacks), "joining"),
        (all, Symbol::Node(State::Left, WriteState::Lacks), "left"),
        (all, Symbol::Node(State::Paused, WriteState::Lacks), "paused"),
        (true, Symbol::Message { is_payload: true }, "payload"),
        (true, Symbol::Message { is_payload: false }, "other message"),
        (true, Symbol::Lost, "lost message"),
    ];
    symbols::legend("lab-legend", &entries)
}

/// Renders the symbols of hubs and failing services, if the picture has any.
pub fn role_legend(uplinks: &Uplinks, has_failing_service: bool) -> Option<Html> {
    let [hubs, outbound_only] = uplinks.legend();
    let entries = [
        hubs,
        outbound_only,
        (has_failing_service, Symbol::Square(Color::Down, Ink::Fill), "service failing"),
    ];
    entries
        .iter()
        .any(|(is_shown, ..)| *is_shown)
        .then(|| symbols::legend("lab-legend path-legend", &entries))
}

pub fn writes_legend() -> Html {
    let entries = [
        (true, Symbol::Node(State::Alive, WriteState::Has), "has the write"),
        (true, Symbol::Node(State::Unknown, WriteState::Lacks), "not received"),
        (true, Symbol::Node(State::Alive, WriteState::Unknown), WriteState::Unknown.label()),
    ];
    symbols::legend("lab-legend", &entries)
}

pub fn matrix_legend(knows_truth: bool) -> Html {
    let entries = [
        (true, Symbol::Node(State::Alive, WriteState::Lacks), "alive"),
        (true, Symbol::Node(State::Suspect, WriteState::Lacks), "suspect"),
        (true, Symbol::Node(State::Down, WriteState::Lacks), "down"),
        (true, Symbol::Node(State::Left, WriteState::Lacks), "left"),
        (knows_truth, Symbol::Square(Color::Suspect, Ink::Stroke(1.5)), "incorrect"),
    ];
    symbols::legend("lab-legend", &entries)
}

pub fn path_legend(paths: PathSymbols) -> Option<Html> {
    let entries = [
        (paths.cut, Symbol::Arrow(Color::Down, Ink::Dashed(1.5)), "blocked in the arrow's direction"),
        (paths.slow, Symbol::Line(Color::Suspect, Ink::Dashed(1.5)), "slow path"),
        (paths.partition_circles, Symbol::Circle(Color::Down, Ink::Dashed(1.25)), "partitioned"),
        (paths.border, Symbol::Line(Color::Down, Ink::Stroke(3.0)), "network partition"),
    ];
    (paths != PathSymbols::default()).then(|| symbols::legend("lab-legend path-legend", &entries))
}
