//! Member status symbols with their labels, for legends, tables and the member panel.

use crate::draw::{
    nodes::{State, WriteState},
    shapes::{Color, Ink},
    symbols::{LegendEntry, Symbol, legend, node_symbol},
};
use crate::live::model::knowledge::{Health, MemberRow};
use yew::prelude::*;

/// Renders a legend with the health states for which `is_shown` is true, the states of the tracked key if
/// `is_sought`, and the entries in `more`.
pub(in crate::live) fn of_members(
    is_shown: &dyn Fn(Health) -> bool,
    is_sought: bool,
    more: &[LegendEntry],
) -> Html {
    let healths =
        [Health::Alive, Health::Silent, Health::Suspect, Health::Joining, Health::Down, Health::Left].map(
            |health| (is_shown(health), Symbol::Node(health.into(), WriteState::Lacks), health.as_str()),
        );
    let news = [WriteState::Has, WriteState::Lacks, WriteState::Unknown]
        .map(|has| (is_sought, Symbol::Node(State::Alive, has), has.words()));
    legend("live-legend", &[&healths, &news[..], more].concat())
}

pub(super) fn of_scene(rows: &[MemberRow]) -> Html {
    let is_sought = rows.iter().any(|row| row.has.is_some());
    let is_shown = |health| match health {
        Health::Alive => !is_sought,
        _ => rows.iter().any(|row| row.health == health),
    };
    let more = [
        (!is_sought, Symbol::Node(State::Alive, WriteState::Unknown), "not known yet"),
        (true, Symbol::Message { is_payload: true }, "message with writes"),
        (true, Symbol::Message { is_payload: false }, "other message"),
    ];
    of_members(&is_shown, is_sought, &more)
}

pub(super) fn of_lanes(from_all: bool, has_signs: bool) -> Html {
    let entries = [
        (true, Symbol::Arrow(Color::Fresh, Ink::Stroke(1.75)), "with writes"),
        (true, Symbol::Arrow(Color::Left, Ink::Stroke(1.75)), "other message"),
        (true, Symbol::Line(Color::Left, Ink::Dashed(1.5)), "sent only"),
        (from_all, Symbol::Lost, "message missing"),
        (has_signs, Symbol::Node(State::Alive, WriteState::Has), "key changed"),
    ];
    legend("live-legend", &entries)
}

/// Renders whether a member has the tracked key, as a symbol and a label.
pub(in crate::live) fn has_mark(has: WriteState) -> Html {
    html! { <span class="has-mark">{ mark_of(has) }<span class="health-word">{ has.words() }</span></span> }
}

/// Renders the diagram's symbol for whether a member has the tracked key.
fn mark_of(has: WriteState) -> Html {
    node_symbol(State::Alive, has)
}

/// Renders a member's health as a symbol and a label.
pub(in crate::live) fn health_mark(health: Health) -> Html {
    html! {
        <span class="health">
            { node_symbol(health.into(), WriteState::Lacks) }
            <span class="health-word">{ health.as_str() }</span>
        </span>
    }
}
