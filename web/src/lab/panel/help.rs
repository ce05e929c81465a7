//! The help dialog: legend, shortcuts and performance meter.

use crate::lab::model::action::Action;
use crate::lab::model::faults::FAULTS;
use crate::lab::model::keys::HELP;
use crate::lab::picture::legend::{legend, path_legend};
use crate::lab::wire::paths::PathSymbols;
use crate::ui::{Check, Dialog, key_list};
use yew::prelude::*;

/// Renders the help dialog. `keys` and `meter` are the states of its checkboxes for single-key shortcuts and
/// the performance meter.
pub fn help(keys: bool, meter: bool, on: &Callback<Action>) -> Html {
    html! {
        <Dialog title="Lab help" testid="help" onclose={on.reform(|()| Action::Help(false))}>
            <p>
                { "The Lab simulates a cluster in this tab. Each node runs the real engine on a \
                    simulated network. The same setup and seed always produce the same run." }
            </p>
            { legend(true, true) }
            { path_legend(PathSymbols { cut: true, slow: true, parts: true }) }
            <h3>{ "Keyboard shortcuts" }</h3>
            { key_list(&HELP) }
            <h3>{ "Selected node" }</h3>
            { key_list(&FAULTS.iter().map(|fault| (fault.key, fault.label)).collect::<Vec<_>>()) }
            <Check label="Enable single-key shortcuts" id="keys-on" checked={keys} onchange={on.reform(Action::Keys)} />
            <Check label="Show the performance meter" id="meter-on" checked={meter}
                onchange={on.reform(|_| Action::Meter)} />
        </Dialog>
    }
}
