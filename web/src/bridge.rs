//! The interface between the shell and the modules that render its sections.
//!
//! The shell, the Lab and Live are separate WebAssembly programs in one document. A section therefore keeps its state, such as a
//! connection or a draft, while another one is visible. Their Yew roots must be siblings: each program numbers its event
//! listeners from zero, so an enclosing root would dispatch another program's events to its own listeners.

use crate::browser::{modules::Module, page, shared::Shared};
use crate::route::Section;
use serde::{Deserialize, Serialize};
use web_sys::File;
use yew::prelude::*;

/// The shell's state, which the modules render.
pub const VIEW: Shared<View> = Shared::new("rumormill.view");

/// The latest request of a section to the shell.
pub const REQUEST: Shared<Request> = Shared::new("rumormill.request");

/// The file to open in Replay. The user dropped it on the page, or Live created it.
pub const RECORDING: Shared<File> = Shared::new("rumormill.recording");

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct View {
    pub visible: Section,
    /// The URL query of each section, in the order of [`Section::ALL`]; `None` until the section is visited.
    pub queries: [Option<String>; Section::ALL.len()],
    pub is_dark: bool,
    /// The data that another section most recently passed to the Lab.
    pub lab_input: Option<EncodedInput>,
    /// The number of times that the Lab and Replay have had to discard their state.
    pub reset_count: u32,
}

/// An encoded [`LabInput`](crate::handoff::LabInput). The shell does not decode it, and so does not contain the simulator's types.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct EncodedInput {
    /// A number that distinguishes the input from an equal, earlier one.
    pub sequence: u32,
    pub bytes: Vec<u8>,
}

#[derive(Debug, Serialize, Deserialize)]
pub enum Request {
    /// The section changed its URL query. If `is_step` is set, the change adds a browser history entry.
    Query { section: Section, query: String, is_step: bool },
    /// Opens the Lab with an encoded [`LabInput`](crate::handoff::LabInput).
    OpenInLab(Vec<u8>),
    /// Resets the Lab and Replay, because they have data of a cluster that the user may no longer read.
    DiscardCopies,
}

/// The properties that all sections have.
#[derive(Debug)]
pub struct SectionProps {
    pub active: bool,
    pub is_dark: bool,
    pub query: AttrValue,
    pub on_query: Callback<(AttrValue, bool)>,
}

impl View {
    /// Renders `section` with `content`. Returns `None` if the user has not visited the section yet.
    pub fn section(&self, section: Section, content: impl FnOnce(SectionProps) -> Html) -> Option<Html> {
        let query = self.queries[section as usize].clone()?.into();
        let active = self.visible == section;
        let on_query = Callback::from(move |(query, is_step): (AttrValue, bool)| {
            REQUEST.set(&Request::Query { section, query: query.to_string(), is_step });
        });
        let content = content(SectionProps { active, is_dark: self.is_dark, query, on_query });
        Some(html! { <div key={section.as_str()} class="place-root" hidden={!active}>{ content }</div> })
    }
}

/// Renders a module's sections in its element of the page, and again whenever the shell's state changes.
pub fn mount(module: Module, sections: fn(&View) -> Html) {
    let root = page::root(&format!("{}-root", module.as_str()));
    let sections = Callback::from(move |view: View| sections(&view));
    yew::Renderer::<Sections>::with_root_and_props(root, SectionsProps { sections }).render();
}

#[derive(PartialEq, Properties)]
struct SectionsProps {
    sections: Callback<View, Html>,
}

struct Sections {
    _view_listener: crate::browser::Listener,
}

impl Component for Sections {
    type Message = ();
    type Properties = SectionsProps;

    fn create(ctx: &Context<Self>) -> Self {
        let link = ctx.link().clone();
        Self { _view_listener: VIEW.on_change(move || link.send_message(())) }
    }

    fn view(&self, ctx: &Context<Self>) -> Html {
        VIEW.get().map(|view| ctx.props().sections.emit(view)).unwrap_or_default()
    }
}
