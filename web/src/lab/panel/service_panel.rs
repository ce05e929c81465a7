//! The controls of the simulated service, and the number of machines that each change has broken.

use crate::draw::shapes::{Color, Ink};
use crate::draw::symbols::{Symbol, legend};
use crate::lab::model::action::{Action, QuickAction};
use crate::protocol::service::{ConfigChange, ServiceFrame};
use crate::ui::{Button, Tone};
use yew::prelude::*;

/// Renders the buttons that write or roll out a good or a bad value.
pub(crate) fn service_buttons(on: &Callback<Action>) -> Html {
    let buttons = [
        ("Write bad", "write-bad", QuickAction::Configure { is_bad: true, is_rollout: false }),
        ("Roll out bad", "roll-out-bad", QuickAction::Configure { is_bad: true, is_rollout: true }),
        ("Write good", "write-good", QuickAction::Configure { is_bad: false, is_rollout: false }),
        ("Roll out good", "roll-out-good", QuickAction::Configure { is_bad: false, is_rollout: true }),
    ];
    let buttons = buttons.into_iter().map(|(label, testid, action)| {
        html! { <Button {label} {testid} onclick={on.reform(move |()| Action::Try(action))} /> }
    });
    html! { <div class="service-buttons">{ for buttons }</div> }
}

pub(crate) fn service_changes(service: &ServiceFrame) -> Html {
    let symbols = [
        (true, Symbol::Square(Color::Down, Ink::Fill), "broken"),
        (true, Symbol::Circle(Color::Suspect, Ink::Stroke(2.0)), "staged value"),
    ];
    html! {
        <>
            { legend("lab-legend", &symbols) }
            <ul class="service-changes" data-testid="service-changes">{ for service.changes.iter().map(change_row) }</ul>
        </>
    }
}

fn change_row(change: &ConfigChange) -> Html {
    let method = if change.is_rollout { "Rollout" } else { "Write" };
    let tone = if change.broken_max > 0 { Tone::Bad } else { Tone::Still };
    html! {
        <li>
            { format!("{method} of “{}” ", change.value) }
            <span class={classes!("chip", "num", tone.class())}>{ format!("broke {}", change.broken_max) }</span>
        </li>
    }
}
