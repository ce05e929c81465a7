//! The entry point of Live's module, which renders Live or audience mode.

use rumormill_web::bridge::{self, RECORDING, REQUEST, Request, SectionProps, View};
use rumormill_web::browser::{modules::Module, page};
use rumormill_web::handoff::LabInput;
use rumormill_web::live::Live;
use rumormill_web::live::member::room::{self, Room};
use rumormill_web::route::Section;
use yew::prelude::*;

fn main() {
    if room::token().is_some() {
        yew::Renderer::<Room>::new().render();
    } else {
        bridge::mount(Module::Live, sections);
    }
}

fn sections(view: &View) -> Html {
    let live = view.section(Section::Live, |SectionProps { active, is_dark, query, on_query }| {
        let own_node = page::own_node().map(AttrValue::from);
        let on_lab_copy = Callback::from(|cluster| LabInput::Cluster(cluster).open());
        let on_file = Callback::from(|file| RECORDING.set_file(&file));
        let on_copies_revoked = Callback::from(|()| REQUEST.set(&Request::DiscardCopies));
        html! { <Live {active} {is_dark} {query} {on_query} {own_node} {on_lab_copy} {on_file} {on_copies_revoked} /> }
    });
    live.unwrap_or_default()
}
