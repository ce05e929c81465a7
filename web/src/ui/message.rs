//! Sender and receiver of a message that is inspected.

use super::Button;
use yew::prelude::*;

/// Each end is a name and what selects that node; none where a link's other end has not said its name.
pub fn message_ends(prefix: &str, [from, to]: [Option<(String, Callback<()>)>; 2]) -> Html {
    let end = |end: Option<(String, Callback<()>)>, name: &str, title: &'static str| match end {
        Some((label, onclick)) => {
            html! { <Button {label} testid={[prefix, name].concat()} {title} {onclick} /> }
        }
        None => "a new link".into(),
    };
    html! {
        <div class="buttons message-ends">
            { end(from, "message-from", "Inspect the sender") }
            <span aria-label="to">{ "→" }</span>
            { end(to, "message-to", "Inspect the receiver") }
        </div>
    }
}
