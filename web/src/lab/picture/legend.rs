//! The Lab's legend, shown below the view and in the help.

use crate::draw::nodes::{News, State};
use crate::draw::shapes::{Color, Ink};
use crate::draw::symbols::{self, Sign};
use crate::lab::wire::paths::PathSigns;
use yew::Html;

/// Renders all node and message symbols, or only the common ones.
pub fn legend(all: bool, has_unknown: bool) -> Html {
    let entries = [
        (true, Sign::Node(State::Alive, News::Has), "has the write"),
        (true, Sign::Node(State::Alive, News::Lacks), "not received"),
        (has_unknown, Sign::Node(State::Alive, News::Unknown), News::Unknown.words()),
        (true, Sign::Node(State::Down, News::Lacks), "down"),
        (all, Sign::Node(State::Joining, News::Lacks), "joining"),
        (all, Sign::Node(State::Left, News::Lacks), "left"),
        (all, Sign::Node(State::Paused, News::Lacks), "paused"),
        (true, Sign::Message { is_payload: true }, "payload"),
        (true, Sign::Message { is_payload: false }, "other message"),
        (true, Sign::Lost, "lost message"),
    ];
    symbols::legend("lab-legend", &entries)
}

pub fn writes_legend() -> Html {
    let entries = [
        (true, Sign::Node(State::Alive, News::Has), "has the write"),
        (true, Sign::Node(State::Unknown, News::Lacks), "not received"),
        (true, Sign::Node(State::Alive, News::Unknown), News::Unknown.words()),
    ];
    symbols::legend("lab-legend", &entries)
}

pub fn matrix_legend(knows_truth: bool) -> Html {
    let entries = [
        (true, Sign::Node(State::Alive, News::Lacks), "alive"),
        (true, Sign::Node(State::Suspect, News::Lacks), "suspect"),
        (true, Sign::Node(State::Down, News::Lacks), "down"),
        (true, Sign::Node(State::Left, News::Lacks), "left"),
        (knows_truth, Sign::Square(Color::Suspect, Ink::Stroke(1.5)), "incorrect"),
    ];
    symbols::legend("lab-legend", &entries)
}

pub fn path_legend(paths: PathSigns) -> Option<Html> {
    let entries = [
        (paths.cut, Sign::Arrow(Color::Down, Ink::Dashed(1.5)), "blocked in the arrow's direction"),
        (paths.slow, Sign::Line(Color::Suspect, Ink::Dashed(1.5)), "slow path"),
        (paths.parts, Sign::Circle(Color::Down, Ink::Dashed(1.25)), "partitioned"),
    ];
    (paths != PathSigns::default()).then(|| symbols::legend("lab-legend path-legend", &entries))
}
