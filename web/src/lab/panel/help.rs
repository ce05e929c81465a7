//! The help: what one sees, what the keys do, and the meter.

use crate::draw::nodes::{News, State};
use crate::draw::sign::{message_sign, node_sign};
use crate::lab::model::action::Action;
use crate::lab::model::faults::FAULTS;
use crate::lab::model::keys::HELP;
use crate::lab::panel::inspector::state_shape;
use crate::lab::wire::paths::PathSigns;
use crate::lab::wire::protocol::NodeState;
use crate::ui::{Check, Dialog, key_list};
use yew::prelude::*;

/// The help: do single keys work, and is the meter in sight?
pub fn help(keys: bool, meter: bool, on: &Callback<Action>) -> Html {
    html! {
        <Dialog title="The Lab" testid="help" onclose={on.reform(|()| Action::Help(false))}>
            <p>
                { "A whole cluster in this tab: every node runs the same engine as a real one, on a simulated network. \
                   The same setup and seed always play the same." }
            </p>
            { legend(true, true) }
            { path_legend(PathSigns { cut: true, slow: true, parts: true }) }
            <h3>{ "Keys" }</h3>
            { key_list(&HELP) }
            <h3>{ "For the selected node" }</h3>
            { key_list(&FAULTS.iter().map(|fault| (fault.key, fault.label)).collect::<Vec<_>>()) }
            <Check label="Single keys work" id="keys-on" checked={keys} onchange={on.reform(Action::Keys)} />
            <Check label="Show the meter: the page's own work for each frame" id="meter-on" checked={meter}
                onchange={on.reform(|_| Action::Meter)} />
        </Dialog>
    }
}

/// What the shapes in the matrix mean.
pub fn matrix_legend() -> Html {
    html! {
        <ul class="lab-legend" aria-label="What the shapes mean">
            <li>{ state_shape(NodeState::Alive, false) }{ "alive" }</li>
            <li>{ node_sign(State::Suspect, News::Lacks) }{ "suspect" }</li>
            <li>{ state_shape(NodeState::Down, false) }{ "down" }</li>
            <li>{ state_shape(NodeState::Left, false) }{ "left" }</li>
            <li>
                <svg width="16" height="16" viewBox="0 0 16 16" aria-hidden="true" class="shape" fill="none">
                    <path d="M2.5 2.5h11v11h-11z" stroke="var(--suspect)" stroke-width="1.5" />
                </svg>
                { "wrong" }
            </li>
            <li>{ state_shape(NodeState::Alive, true) }{ "has the write" }</li>
        </ul>
    }
}

/// What the shapes on the ring mean: all of them, or those that one always meets. Of some nodes it may not be known what they have.
pub fn legend(all: bool, has_unknown: bool) -> Html {
    let node =
        |state, has: bool, words: &'static str| html! { <li>{ state_shape(state, has) }{ words }</li> };
    html! {
        <ul class="lab-legend" aria-label="What the shapes mean">
            { node(NodeState::Alive, true, "has the news") }
            { node(NodeState::Alive, false, "not yet") }
            if has_unknown {
                <li>{ state_shape(NodeState::Alive, News::Unknown) }{ News::Unknown.words() }</li>
            }
            { node(NodeState::Down, false, "down") }
            if all {
                { node(NodeState::Joining, false, "joining") }
                { node(NodeState::Left, false, "left") }
                { node(NodeState::Paused, false, "paused") }
            }
            <li>{ message_sign(true, false) }{ "carries news" }</li>
            <li>{ message_sign(false, false) }{ "other message" }</li>
            <li>{ message_sign(true, true) }{ "lost" }</li>
        </ul>
    }
}

/// What the lines mean that paths out of order have, as far as such lines are there.
pub fn path_legend(paths: PathSigns) -> Html {
    if paths == PathSigns::default() {
        return Html::default();
    }
    html! {
        <ul class="lab-legend path-legend" aria-label="What the lines mean">
            if paths.cut {
                <li>
                    <svg width="16" height="16" viewBox="0 0 16 16" aria-hidden="true" class="shape" fill="none">
                        <path d="M1 8h13" stroke="var(--down)" stroke-width="1.75" stroke-dasharray="3 2" />
                        <path d="M10 4.5l4.5 3.5l-4.5 3.5" stroke="var(--down)" stroke-width="1.75" />
                    </svg>
                    { "cut: nothing arrives where the arrow points" }
                </li>
            }
            if paths.slow {
                <li>
                    <svg width="16" height="16" viewBox="0 0 16 16" aria-hidden="true" class="shape" fill="none">
                        <path d="M1 8h14" stroke="var(--suspect)" stroke-width="1.75" stroke-dasharray="3 2" />
                    </svg>
                    { "slow path" }
                </li>
            }
            if paths.parts {
                <li>
                    <svg width="16" height="16" viewBox="0 0 16 16" aria-hidden="true" class="shape" fill="none">
                        <circle cx="8" cy="8" r="6.5" stroke="var(--down)" stroke-width="1.25" stroke-dasharray="3 2" />
                    </svg>
                    { "cut off from the others" }
                </li>
            }
        </ul>
    }
}
