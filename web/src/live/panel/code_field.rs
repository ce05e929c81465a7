//! The line numbers of the editor.
//!
//! An invisible copy of the text lies under the text area. It gives the area its height in every browser, and
//! keeps the numbers next to their lines when these wrap.

use yew::prelude::*;

#[derive(Clone, Debug, PartialEq, Properties)]
pub(in crate::live) struct LineNumbersProps {
    pub text: AttrValue,
}

#[component]
pub(in crate::live) fn LineNumbers(LineNumbersProps { text }: &LineNumbersProps) -> Html {
    let lines = text.split('\n').map(|line| html! { <div>{ line }</div> });
    html! { <div class="live-code-lines" aria-hidden="true">{ for lines }</div> }
}
