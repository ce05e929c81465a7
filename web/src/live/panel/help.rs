//! The help dialog, which describes Live and lists its keyboard shortcuts.

use crate::live::model::shortcuts::HELP;
use crate::ui::{Check, Dialog, key_list};
use yew::prelude::*;

/// Renders the help dialog. `keys` is whether single-key shortcuts are enabled.
pub(in crate::live) fn help(keys: bool, on_keys: Callback<bool>, onclose: Callback<()>) -> Html {
    html! {
        <Dialog title="Live" testid="live-help" {onclose}>
            <p>
                { "A real cluster, as one of its nodes sees it. What other members say is asked of them through that node. \
                   Nothing is made up: what is not known says so, and what is old shows its age. “In sync” means that a \
                   member has seen the same writes as that node." }
            </p>
            <p>
                { "Replay plays what the members remember. “Try it in the Lab” simulates a cluster like this one, to be \
                   broken without harm. A write is followed to every member, over what the simulator predicts." }
            </p>
            <h3>{ "Keys" }</h3>
            { key_list(&HELP) }
            <Check label="Enable single-key shortcuts" id="live-keys-on" checked={keys} onchange={on_keys} />
        </Dialog>
    }
}
