//! The help dialog: legend, shortcuts and performance meter.

use crate::browser::page;
use crate::protocol::paths::PathSymbols;
use crate::ui::{Check, Dialog, key_list};
use crate::viewer::model::action::ViewAction;
use crate::viewer::model::keys::HELP;
use crate::viewer::model::state::Viewer;
use crate::viewer::picture::legend::{legend, path_legend};
use yew::prelude::*;

/// The parts of the help that describe the source.
#[derive(Debug)]
pub struct SourceHelp {
    pub title: &'static str,
    pub introduction: Option<&'static str>,
    pub shortcuts: fn() -> Html,
}

pub fn help(
    view: &Viewer,
    source: &SourceHelp,
    on_shortcuts: Callback<bool>,
    on: &Callback<ViewAction>,
) -> Html {
    html! {
        <Dialog title={source.title} testid="help" onclose={on.reform(|()| ViewAction::Help(false))}>
            if let Some(introduction) = source.introduction {
                <p>{ introduction }</p>
            }
            { legend(true, true, true) }
            { path_legend(PathSymbols { cut: true, slow: true, partition_circles: true, border: true }) }
            <h3>{ "Keyboard shortcuts" }</h3>
            { key_list(&HELP) }
            { (source.shortcuts)() }
            <Check label="Enable single-key shortcuts" id="keys-on" checked={page::single_keys()} onchange={on_shortcuts} />
            <Check label="Show the performance meter" id="meter-on" checked={view.display.meter}
                onchange={on.reform(|_| ViewAction::Meter)} />
        </Dialog>
    }
}
