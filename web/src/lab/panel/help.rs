//! The help dialog: legend, shortcuts and performance meter.

use crate::lab::model::action::Action;
use crate::lab::model::faults::FAULTS;
use crate::lab::model::keys::{HELP, REPLAY_HELP};
use crate::lab::model::state::View;
use crate::lab::picture::legend::{legend, path_legend};
use crate::protocol::paths::PathSymbols;
use crate::ui::{Check, Dialog, key_list};
use yew::prelude::*;

/// Renders the help dialog of the Lab or of Replay.
pub fn help(view: &View, on: &Callback<Action>) -> Html {
    let (keys, meter, is_replay) = (view.keys, view.meter, view.replay.is_some());
    // These keys change the cluster, which is not possible in a recording.
    let applies =
        |(keys, _): &(&str, &str)| !is_replay || !["f", "w", "i", "d", "x", "c", "h"].contains(keys);
    let shortcuts: Vec<_> = HELP.into_iter().filter(applies).collect();
    html! {
        <Dialog title={if is_replay { "Replay help" } else { "Lab help" }} testid="help" onclose={on.reform(|()| Action::Help(false))}>
            if !is_replay {
                <p>
                    { "The Lab simulates a cluster in this tab. Each node runs the real engine on a \
                        simulated network. The same setup and seed always produce the same run." }
                </p>
            }
            { legend(true, true) }
            { path_legend(PathSymbols { cut: true, slow: true, parts: true, border: true }) }
            <h3>{ "Keyboard shortcuts" }</h3>
            { key_list(&shortcuts) }
            if is_replay {
                <h3>{ "Timeline" }</h3>
                { key_list(&REPLAY_HELP) }
            } else {
                <h3>{ "Selected node" }</h3>
                { key_list(&FAULTS.iter().map(|fault| (fault.key, fault.label)).collect::<Vec<_>>()) }
            }
            <Check label="Enable single-key shortcuts" id="keys-on" checked={keys} onchange={on.reform(Action::Keys)} />
            <Check label="Show the performance meter" id="meter-on" checked={meter}
                onchange={on.reform(|_| Action::Meter)} />
        </Dialog>
    }
}
