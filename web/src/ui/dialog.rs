//! A modal dialog: the browser's own element, which traps the focus, closes on Escape and gives the focus back.

use crate::browser::element;
use yew::prelude::*;

#[derive(Clone, Debug, PartialEq, Properties)]
pub struct DialogProps {
    pub title: AttrValue,
    pub testid: AttrValue,
    /// Called when it has been closed, by whatever means.
    pub onclose: Callback<()>,
    #[prop_or_default]
    pub children: Html,
}

/// A modal dialog, open for as long as it is rendered.
#[component]
pub fn Dialog(props: &DialogProps) -> Html {
    let node = use_node_ref();
    {
        let node = node.clone();
        use_effect_with((), move |()| element::open_dialog(&node));
    }
    let close = {
        let node = node.clone();
        Callback::from(move |()| element::close_dialog(&node))
    };
    let onclose = props.onclose.reform(|_: Event| ());
    let title_id = format!("{}-title", props.testid);
    html! {
        <dialog class="dialog" ref={node} {onclose} aria-labelledby={title_id.clone()}
            data-testid={props.testid.clone()}>
            <header class="dialog-head">
                <h2 id={title_id}>{ &props.title }</h2>
                { super::close("Close", format!("{}-close", props.testid).into(), close) }
            </header>
            <div class="dialog-body">{ props.children.clone() }</div>
        </dialog>
    }
}
