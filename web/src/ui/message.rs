//! Renders the sender and receiver in the panel that shows the details of a gossip message.

use super::button::Button;
use yew::prelude::*;

/// Renders buttons for a message's sender and receiver. Each is given as a node name and a callback that
/// selects the node, or as `None` for an unidentified peer.
pub fn message_ends(prefix: &str, [from, to]: [Option<(String, Callback<()>)>; 2]) -> Html {
    let end = |end: Option<(String, Callback<()>)>, name: &str, title: &'static str| match end {
        Some((label, onclick)) => {
            html! { <Button {label} testid={[prefix, name].concat()} {title} {onclick} /> }
        }
        None => "unidentified peer".into(),
    };
    html! {
        <div class="buttons message-ends">
            { end(from, "message-from", "Inspect the sender") }
            <span aria-label="to">{ "→" }</span>
            { end(to, "message-to", "Inspect the receiver") }
        </div>
    }
}
