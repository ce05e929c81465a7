//! A button with three dots that opens what is seldom wanted. The browser opens and closes it, also by Escape and by a
//! click elsewhere.

use super::icon::{IconName, icon};
use yew::prelude::*;

#[derive(Clone, Debug, PartialEq, Properties)]
pub struct MenuProps {
    /// What a screen reader says.
    pub label: AttrValue,
    /// Its `id`, by which tests find it too.
    pub id: AttrValue,
    /// Links and buttons.
    pub children: Html,
}

#[component]
pub fn Menu(props: &MenuProps) -> Html {
    let MenuProps { label, id, children } = props.clone();
    html! {
        <>
            <button type="button" class="button button-quiet button-icon" popovertarget={id.clone()} aria-label={label.clone()}
                title={label} data-testid={id.clone()}>
                { icon(IconName::More) }
            </button>
            <div class="menu" popover="auto" {id}>{ children }</div>
        </>
    }
}
