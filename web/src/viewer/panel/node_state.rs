//! Labels and symbols for a node's actual state, and for its status in another node's member list.

use crate::draw::layout::Point;
use crate::draw::nodes::{Node, WriteState};
use crate::draw::symbols::node_symbol;
use crate::protocol::{Mark, NodeState};
use crate::ui::Tone;
use rumormill_core::Status;
use yew::prelude::*;

/// Returns the label for a node's actual state.
pub fn state_word(state: NodeState) -> &'static str {
    match state {
        NodeState::Alive => "ALIVE",
        NodeState::Joining => "JOINING",
        NodeState::Down => "DOWN",
        NodeState::Left => "LEFT",
        NodeState::Paused => "PAUSED",
        NodeState::Absent => "NOT JOINED",
        NodeState::Uninterested => "LOST INTEREST",
    }
}

pub fn state_tone(state: NodeState) -> Tone {
    match state {
        NodeState::Alive => Tone::Good,
        NodeState::Joining => Tone::Busy,
        NodeState::Down => Tone::Bad,
        NodeState::Left | NodeState::Absent | NodeState::Uninterested => Tone::Still,
        NodeState::Paused => Tone::Warn,
    }
}

/// Renders a member's status, as another node reports it, with the symbol for that status.
pub(crate) fn belief_cell(believed: Option<Status>) -> Html {
    let (shape, word) = match believed {
        Some(Status::Alive) => (state_shape(NodeState::Alive, false), "alive"),
        Some(Status::Joining) => (state_shape(NodeState::Joining, false), "joining"),
        Some(Status::Suspect) => (
            html! {
                <svg width="16" height="16" viewBox="0 0 16 16" aria-hidden="true" class="shape">
                    <path d="M8 2l6 6l-6 6l-6-6z" fill="var(--suspect)" />
                </svg>
            },
            "suspect",
        ),
        Some(Status::Down) => (state_shape(NodeState::Down, false), "down"),
        Some(Status::Leaving) => (state_shape(NodeState::Left, false), "leaving"),
        Some(Status::Left) => (state_shape(NodeState::Left, false), "left"),
        None => (Html::default(), "unknown"),
    };
    html! { <span class="state-cell">{ shape }{ word }</span> }
}

/// Renders the symbol for a node's state.
pub fn state_shape(state: NodeState, write: impl Into<WriteState>) -> Html {
    let Node { state, write, .. } = Mark { state, write: write.into() }.node(Point::default());
    node_symbol(state, write)
}
