//! The message that is looked at: from whom to whom, why, what it carries, what became of it.

use crate::live::model::message::Looked;
use crate::ui::{Button, ButtonKind, Facts, IconName};
use rumormill_core::NodeId;
use yew::prelude::*;

pub(super) fn message(looked: &Looked, on_select: &Callback<Option<NodeId>>, onclose: Callback<()>) -> Html {
    let message = &looked.message;
    let [from, to] = message.ends();
    let facts: Vec<(AttrValue, AttrValue)> =
        looked.facts().into_iter().map(|(name, value)| (name.into(), value.into())).collect();
    html! {
        <section class="live-message" aria-label="Message" data-testid="live-message">
            <div class="live-message-head">
                <h3>{ message.kind.as_str() }</h3>
                { end(from, "live-message-from", "Inspect the sender", on_select) }
                <span aria-label="to">{ "→" }</span>
                { end(to, "live-message-to", "Inspect the receiver", on_select) }
                <Button label="Close the message" icon={IconName::Close} icon_only=true kind={ButtonKind::Quiet}
                    testid="live-message-close" onclick={onclose} />
            </div>
            <Facts {facts} testid="live-message-facts" />
        </section>
    }
}

/// A member at one end.
fn end(
    node: Option<&NodeId>,
    testid: &'static str,
    title: &'static str,
    on_select: &Callback<Option<NodeId>>,
) -> Html {
    let Some(node) = node.cloned() else { return html! { <span class="muted">{ "a new link" }</span> } };
    let label = node.to_string();
    let onclick = on_select.reform(move |()| Some(node.clone()));
    html! { <Button {label} kind={ButtonKind::Quiet} {testid} {title} {onclick} /> }
}
