//! The keyboard shortcut list for help panels.

use yew::prelude::*;

/// Renders a list of keyboard shortcuts. Each entry has the key names, separated by spaces, and a
/// description.
pub fn key_list(keys: &[(&'static str, &'static str)]) -> Html {
    html! {
        <dl class="keys">
            { for keys.iter().map(|(key, what)| html! {
                <><dt>{ for key.split(' ').map(|key| html! { <kbd>{ key }</kbd> }) }</dt><dd>{ *what }</dd></>
            }) }
        </dl>
    }
}
