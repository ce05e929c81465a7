//! The details of the opened gossip message: its sender, receiver, cause, contents and outcome.

use crate::live::model::message::Looked;
use crate::ui::{close, fact_list, message_ends};
use rumormill_core::NodeId;
use yew::prelude::*;

pub(super) fn message(looked: &Looked, on_select: &Callback<Option<NodeId>>, onclose: Callback<()>) -> Html {
    let message = &looked.message;
    let end = |node: NodeId| (node.to_string(), on_select.reform(move |()| Some(node.clone())));
    html! {
        <section class="live-message" aria-label="Message" data-testid="live-message">
            <div class="live-message-head">
                <h3>{ message.kind.as_str() }</h3>
                { message_ends("live-", message.ends().map(|node| node.cloned().map(end))) }
                { close("Close the message", "live-message-close".into(), onclose) }
            </div>
            { fact_list("live-message-facts", looked.facts()) }
        </section>
    }
}
