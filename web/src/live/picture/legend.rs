//! What is known of members beside words: in legends, tables and cards.

use crate::draw::{
    nodes::{State, WriteState},
    shapes::{Color, Ink},
    symbols::{LegendEntry, Symbol, legend, node_symbol},
};
use crate::live::model::knowledge::{Health, MemberRow};
use yew::prelude::*;

/// The healths that are in sight, who has the key if one is asked about, and more.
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

/// Whether a member has it, as shape and words.
pub(in crate::live) fn has_mark(has: WriteState) -> Html {
    html! { <span class="has-mark">{ mark_of(has) }<span class="health-word">{ has.words() }</span></span> }
}

/// The shape for it, as the picture has it.
fn mark_of(has: WriteState) -> Html {
    node_symbol(State::Alive, has)
}

/// A health as shape and word.
pub(in crate::live) fn health_mark(health: Health) -> Html {
    html! {
        <span class="health">
            { node_symbol(health.into(), WriteState::Lacks) }
            <span class="health-word">{ health.as_str() }</span>
        </span>
    }
}
