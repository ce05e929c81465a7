//! The help dialog: legend, shortcuts and performance meter.

use crate::lab::model::action::Action;
use crate::lab::model::faults::FAULTS;
use crate::lab::model::keys::HELP;
use crate::lab::picture::legend::{legend, path_legend};
use crate::lab::wire::paths::PathSigns;
use crate::ui::{Check, Dialog, key_list};
use yew::prelude::*;

/// Renders the dialog. `keys` and `meter` are the states of its toggles.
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
