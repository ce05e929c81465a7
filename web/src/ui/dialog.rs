//! A modal dialog. The native element traps the focus, closes on Escape and restores the focus.

use crate::browser::element;
use yew::prelude::*;

#[derive(Clone, Debug, PartialEq, Properties)]
pub struct DialogProps {
    pub title: AttrValue,
    pub testid: AttrValue,
    /// Called after the dialog closes for any reason.
    pub onclose: Callback<()>,
    #[prop_or_default]
    pub children: Html,
}

/// A modal dialog that is open while rendered.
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
                { super::panel::close("Close", format!("{}-close", props.testid).into(), close) }
            </header>
            <div class="dialog-body">{ props.children.clone() }</div>
        </dialog>
    }
}
