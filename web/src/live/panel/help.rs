//! The help dialog, which describes Live and lists its keyboard shortcuts.

use crate::live::model::shortcuts::HELP;
use crate::ui::{Check, Dialog, key_list};
use yew::prelude::*;

/// Renders the help dialog. `single_keys` is whether single-key shortcuts are enabled.
pub(in crate::live) fn help(
    has_store: bool,
    single_keys: bool,
    on_single_keys: Callback<bool>,
    onclose: Callback<()>,
) -> Html {
    html! {
        <Dialog title="Live" testid="live-help" {onclose}>
            <p>
                { "Live shows a running cluster as the connected node sees it. That node queries the other nodes for the \
                   dashboard. A node is “in sync” if it has seen the same writes as the connected node." }
            </p>
            if has_store {
                <p>{ "Replay shows the nodes’ recent events on a timeline, including individual messages." }</p>
                <h3>{ "Keyboard shortcuts" }</h3>
                { key_list(&HELP) }
                <Check label="Enable single-key shortcuts" id="live-keys-on" checked={single_keys} onchange={on_single_keys} />
            }
        </Dialog>
    }
}
