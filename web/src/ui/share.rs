//! Components of the share dialogs: copyable text and file downloads.

use crate::address::{NodeAddress, PageOrigin};
use crate::ui::{Button, ButtonKind, IconName, Notice, Tone};
use yew::prelude::*;

/// The `id` of the text field that contains the link to share.
pub const LINK_ID: &str = "share-link";
/// The `id` of the text field that contains a command line to copy.
pub const COMMAND_ID: &str = "share-command";

/// The error shown if the browser rejects a download.
pub const REFUSED: &str =
    "The browser rejected the download. Check that it allows downloads and has enough memory and disk space.";

/// A downloadable file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Export {
    /// An image of the current view.
    Picture,
    /// The chart data as CSV: the number of nodes that have the write, and message counts, over time.
    Curve,
    /// The table of nodes.
    Nodes,
    /// The full trace as JSON Lines.
    Trace,
    Scenario,
}

/// A user action in the share dialog.
#[derive(Clone, Debug, PartialEq)]
pub enum Intent {
    Open,
    Close,
    /// Copies the text field with this `id` to the clipboard.
    Copy(&'static str),
    Save(Export),
}

/// The result of copying a text field to the clipboard.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Copied {
    /// The `id` of the text field that was copied.
    pub field: &'static str,
    /// Whether the copy succeeded.
    pub done: bool,
}

/// Renders a read-only text field with a Copy button, and shows whether copying to the clipboard succeeded.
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
                <p class="field-hint">{ "This is a loopback link, so it works only on this machine." }</p>
            }
            if copied.is_some_and(|copied| !copied.done) {
                <p class="field-hint" role="status" data-testid="copy-denied">
                    { "The browser denied clipboard access. The text is selected: press Ctrl+C, or \
                        long-press it and choose Copy." }
                </p>
            }
        </>
    }
}

/// Renders one section of a share dialog, with a heading, a hint and the controls in `body`.
pub fn section(title: &'static str, hint: &str, body: Html) -> Html {
    html! { <section class="share-part" aria-label={title}><h3>{ title }</h3><p class="field-hint">{ hint }</p>{ body }</section> }
}

/// A download button: the file to export, the button's label, its `data-testid`, and the reason if the export
/// is unavailable.
pub type Offer = (Export, &'static str, &'static str, Option<&'static str>);

/// Renders the share dialog's download buttons. `unsaved` is the error message to show if the last download
/// failed.
pub fn offers(offers: &[Offer], unsaved: Option<&AttrValue>, on: &Callback<Intent>) -> Html {
    let buttons = offers.iter().map(|&(export, label, testid, why_not)| {
        html! {
            <Button {label} icon={IconName::Save} {testid} disabled={why_not.is_some()} title={why_not}
                onclick={on.reform(move |()| Intent::Save(export))} />
        }
    });
    html! {
        <>
            <div class="buttons">{ for buttons }</div>
            if let Some(why) = unsaved {
                <Notice tone={Tone::Bad} title="Download failed" testid="unsaved">{ why }</Notice>
            }
        </>
    }
}
