//! The parts of the dialogs that hand on what is in sight: texts to copy, and files to save.

use crate::live::dial::address::{NodeAddress, PageOrigin};
use crate::ui::{Button, ButtonKind, IconName, Notice, Tone};
use yew::prelude::*;

/// The `id` of the link's field.
pub const LINK_ID: &str = "share-link";
/// The `id` of the command's field.
pub const COMMAND_ID: &str = "share-command";

/// What is said where the browser takes no file.
pub const REFUSED: &str = "The browser did not take the file. Look whether it blocks what pages save, or is out of memory or space.";

/// Something that can be saved as a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kept {
    /// What the view shows, as a picture.
    Picture,
    /// The curve of coverage and messages, as a table.
    Curve,
    /// The table of nodes.
    Nodes,
    /// Everything that happened, as lines of JSON.
    Trace,
    Scenario,
}

/// What the user does in the dialog.
#[derive(Clone, Debug, PartialEq)]
pub enum Intent {
    Open,
    Close,
    /// Wants the text of a field on the clipboard.
    Copy(&'static str),
    Save(Kept),
}

/// What became of a copy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Copied {
    /// The `id` of the field.
    pub field: &'static str,
    /// Is it on the clipboard?
    pub done: bool,
}

/// A text to be copied, and what became of its copy.
pub fn field(
    id: &'static str,
    label: &'static str,
    text: &AttrValue,
    testid: &'static str,
    copied: Option<Copied>,
    on: &Callback<Intent>,
) -> Html {
    let copied = copied.filter(|copied| copied.field == id);
    let words = match copied {
        Some(Copied { done: true, .. }) => "Copied",
        _ => "Copy",
    };
    let kind = if id == COMMAND_ID { ButtonKind::Plain } else { ButtonKind::Primary };
    html! {
        <>
            <div class="share-field">
                <input class="input mono" {id} readonly=true value={text.clone()} aria-label={label} data-testid={id} />
                <Button label={words} {kind} {testid} disabled={text.is_empty()}
                    onclick={on.reform(move |()| Intent::Copy(id))} />
            </div>
            if NodeAddress::parse(text, PageOrigin::Plain).is_ok_and(|page| page.is_loopback()) {
                <p class="field-hint">{ "It leads to this machine, so nobody can open it elsewhere." }</p>
            }
            if copied.is_some_and(|copied| !copied.done) {
                <p class="field-hint" role="status" data-testid="copy-denied">
                    { "This browser does not let the page copy here. The text is selected: copy it with Ctrl+C, or hold it \
                       and choose Copy." }
                </p>
            }
        </>
    }
}

/// A heading, what it is about, and its controls.
pub fn part(title: &'static str, hint: &str, body: Html) -> Html {
    html! { <section class="share-part" aria-label={title}><h3>{ title }</h3><p class="field-hint">{ hint }</p>{ body }</section> }
}

/// A file, its button's label and `data-testid`, and why it cannot be saved now.
pub type Offer = (Kept, &'static str, &'static str, Option<&'static str>);

/// `unsaved` is why the file that was wanted last was not saved.
pub fn offers(offers: &[Offer], unsaved: Option<&AttrValue>, on: &Callback<Intent>) -> Html {
    let buttons = offers.iter().map(|&(kept, label, testid, why_not)| {
        html! {
            <Button {label} icon={IconName::Save} {testid} disabled={why_not.is_some()} title={why_not}
                onclick={on.reform(move |()| Intent::Save(kept))} />
        }
    });
    html! {
        <>
            <div class="buttons">{ for buttons }</div>
            if let Some(why) = unsaved {
                <Notice tone={Tone::Bad} title="Not saved" testid="unsaved">{ why }</Notice>
            }
        </>
    }
}
