//! The search field and the status filter of a tab. Their values are part of the URL.

use crate::browser::element;
use crate::live::model::link::Link;
use crate::live::model::shortcuts::SEARCH_ID;
use crate::live::msg::Msg;
use crate::live::screen::Screen;
use crate::ui::{Choice, Select};
use yew::prelude::*;

pub(super) fn search_field(label: &'static str, link: &Link, on: &Callback<Msg>) -> Html {
    let oninput = on.reform(|event: InputEvent| Msg::Filter(|link| &mut link.search, element::value(&event)));
    html! {
        <input class="input live-search" type="search" id={SEARCH_ID} data-testid={SEARCH_ID} placeholder="Search"
            aria-label={label} value={link.search.clone()} {oninput} autocomplete="off" spellcheck="false" />
    }
}

/// Renders the status filter. Each option is a value and its label.
pub(super) fn status_filter(screen: &Screen, options: &[(&'static str, &'static str)]) -> Html {
    let options: Vec<_> = options.iter().map(|&(value, label)| Choice::new(value, label)).collect();
    html! {
        <>
            <label class="sr-only" for="live-status-filter">{ "Status" }</label>
            <Select testid="live-status-filter" id="live-status-filter" value={screen.link.status.clone()} {options}
                onchange={screen.filter(|link| &mut link.status)} />
        </>
    }
}
