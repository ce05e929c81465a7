//! A shell command with a button that copies it.

use crate::browser::files;
use crate::ui::{Button, ButtonKind};
use yew::prelude::*;

#[derive(Clone, Debug, PartialEq, Properties)]
pub(in crate::live) struct ShellCommandProps {
    pub text: AttrValue,
    pub testid: AttrValue,
}

#[component]
pub(in crate::live) fn ShellCommand(ShellCommandProps { text, testid }: &ShellCommandProps) -> Html {
    let label = use_state(|| "Copy");
    let set_label = label.setter();
    let command = text.clone();
    let onclick = Callback::from(move |()| {
        let set_label = set_label.clone();
        files::copy(&command, move |is_done| set_label.set(if is_done { "Copied" } else { "Copy failed" }));
    });
    // Each word has an element of its own, because a browser would otherwise break lines at the hyphens of a flag.
    let word = |(index, word): (usize, &str)| html! { <>if index > 0 { { " " } }<span>{ word }</span></> };
    html! {
        <div class="command">
            <code data-testid={testid}>{ for text.split(' ').enumerate().map(word) }</code>
            <Button label={*label} kind={ButtonKind::Quiet} testid={format!("{testid}-copy")} {onclick} />
        </div>
    }
}
