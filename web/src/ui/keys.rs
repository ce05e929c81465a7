//! The keyboard shortcut list for help panels.

use yew::prelude::*;

/// Renders pairs of space-separated keys and their description.
pub fn key_list(keys: &[(&'static str, &'static str)]) -> Html {
    html! {
        <dl class="keys">
            { for keys.iter().map(|(key, what)| html! {
                <><dt>{ for key.split(' ').map(|key| html! { <kbd>{ key }</kbd> }) }</dt><dd>{ *what }</dd></>
            }) }
        </dl>
    }
}
