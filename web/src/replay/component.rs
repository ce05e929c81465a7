//! The Replay component, which opens files and makes a recording the source of a viewer.

use super::keys;
use super::state::{FileStatus, State};
use crate::browser::files::{self, LoadedFile};
use crate::browser::{Job, Listener, page};
use crate::lab::model::keys as lab_keys;
use crate::lab::scenario_file::{self, Changed};
use crate::protocol::{PlaybackCommand, Record, Report};
use crate::ui::share::{Intent, REFUSED};
use crate::viewer::driver::{Driver, DriverEvent, ViewerMsg};
use crate::viewer::export;
use crate::viewer::model::action::ViewAction;
use crate::viewer::model::keys::{intent, is_shortcut};
use crate::viewer::model::view_query::ViewQuery;
use crate::viewer::panel::picture_panel::Pointer;
use crate::viewer::picture::overlay::Overlay;
use crate::viewer::url::Url;
use crate::worker::recording::file::BYTES_MAX;
use yew::prelude::*;

const READ_ONLY: &str = "Recordings are read-only. Use the simulator to write or to inject faults.";

#[derive(Clone, Debug, PartialEq, Properties)]
pub struct ReplayProps {
    /// Whether the section is visible. A hidden section keeps its state but is idle.
    pub active: bool,
    pub is_dark: bool,
    /// A file that the user dropped on the page, or that another section created.
    pub file: Option<web_sys::File>,
    /// Opens a saved simulation in the Lab. The argument is the URL query from its scenario file.
    pub on_run: Callback<AttrValue>,
    /// The query string of the dashboard's current URL.
    pub query: AttrValue,
    /// Updates the URL query. If the flag is `true`, a browser history entry is added.
    pub on_query: Callback<(AttrValue, bool)>,
}

#[derive(Debug)]
pub enum Msg {
    Viewer(ViewerMsg),
    OpenFile(LoadedFile),
    /// Dismisses the error about a file that failed to open.
    DismissFile,
    /// The user pressed a key that changes the cluster in the Lab.
    LabShortcut,
}

#[derive(Debug)]
pub struct Replay {
    pub(super) state: State,
    pub(super) driver: Driver,
    /// The export dialog's state, while it is open.
    pub(super) dialog: Option<ExportDialog>,
    url: Url,
    _key_listener: Listener,
}

#[derive(Debug, Default)]
pub(super) struct ExportDialog {
    /// The data to export, once the worker has sent it.
    pub(super) record: Option<Box<Record>>,
    /// The error of the last download, if it failed.
    pub(super) error: Option<AttrValue>,
}

impl Component for Replay {
    type Message = Msg;
    type Properties = ReplayProps;

    fn create(ctx: &Context<Self>) -> Self {
        let mut replay = Self {
            state: State::default(),
            driver: Driver::new(Job::Replay, ctx.link().callback(Msg::Viewer)),
            dialog: None,
            url: Url::default(),
            _key_listener: listen_to_keys(ctx),
        };
        replay.apply_props(ctx);
        replay.read_file(ctx);
        replay
    }

    fn changed(&mut self, ctx: &Context<Self>, old: &ReplayProps) -> bool {
        self.apply_props(ctx);
        if ctx.props().file != old.file {
            self.read_file(ctx);
        }
        self.driver.invalidate();
        true
    }

    fn update(&mut self, ctx: &Context<Self>, message: Msg) -> bool {
        let mut needs_render = true;
        match message {
            Msg::Viewer(message) => needs_render = self.on_viewer(ctx, message),
            Msg::OpenFile(file) => self.open_file(ctx, file),
            Msg::DismissFile => self.state.file = FileStatus::Idle,
            Msg::LabShortcut => self.state.viewer.rejection = Some(READ_ONLY.to_owned()),
        }
        if needs_render {
            self.driver.invalidate();
        }
        needs_render
    }

    fn rendered(&mut self, _ctx: &Context<Self>, _first: bool) {
        if self.state.viewer.has_run() {
            self.driver.after_render();
        }
    }

    fn view(&self, ctx: &Context<Self>) -> Html {
        // The Lab and Replay share element IDs, so only the active one is rendered.
        if ctx.props().active { self.render(ctx) } else { Html::default() }
    }
}

impl Replay {
    /// Handles a message from the viewer. Returns `true` if the HTML must be rendered again.
    fn on_viewer(&mut self, ctx: &Context<Self>, message: ViewerMsg) -> bool {
        let overlay = Overlay::default();
        match message {
            ViewerMsg::Action(action) => self.on_action(ctx, action),
            ViewerMsg::Report(bytes) => return self.on_report(&bytes),
            ViewerMsg::Restart => self.restart(),
            ViewerMsg::Pointer(Pointer::Click, at) => {
                let action = self.driver.click(at, &self.state.viewer, &overlay);
                self.on_action(ctx, action);
            }
            ViewerMsg::Pointer(..) => return false,
            ViewerMsg::Share(intent) => self.on_export(intent),
            ViewerMsg::Driver(event) => return self.driver.handle(event, &mut self.state.viewer, &overlay),
        }
        true
    }

    fn on_action(&mut self, ctx: &Context<Self>, action: ViewAction) {
        self.dispatch(action);
        let base = self.url.query.clone();
        self.url.write(&self.state.viewer.view_query(), &base, &ctx.props().on_query);
    }

    fn dispatch(&mut self, action: ViewAction) {
        let commands = self.state.viewer.dispatch(action);
        self.driver.send(&mut self.state.viewer, commands);
    }

    fn on_report(&mut self, bytes: &[u8]) -> bool {
        let Some(report) = self.driver.receive(bytes) else { return true };
        let mut needs_render = true;
        let mut commands = Vec::new();
        match report {
            Report::Frame(frame) => needs_render = self.driver.show_frame(*frame, &mut self.state.viewer),
            Report::Opened { run, opened } => {
                if opened.is_ok() {
                    self.driver.pace.restart();
                }
                commands = self.state.on_opened(run, opened);
            }
            Report::Record(record) => {
                if let Some(dialog) = &mut self.dialog {
                    dialog.record = Some(record);
                }
            }
            Report::Rejected(why) => self.state.viewer.rejection = Some(why),
            Report::Idle => needs_render = false,
            Report::TraceHash { .. } | Report::Replayed(_) | Report::Measured(_) => {
                self.driver.error = Some("unexpected response from the worker".to_owned())
            }
        }
        self.driver.send(&mut self.state.viewer, commands);
        needs_render
    }

    fn on_export(&mut self, intent: Intent) {
        match intent {
            Intent::Open => {
                self.dispatch(ViewAction::Pause);
                self.dialog = Some(ExportDialog::default());
                self.driver.send(&mut self.state.viewer, vec![PlaybackCommand::Record.into()]);
            }
            Intent::Close => self.dialog = None,
            Intent::Save(file) => {
                let Some(ExportDialog { record: Some(record), error }) = &mut self.dialog else { return };
                let is_saved =
                    export::save(file, "rumormill-replay", record, &self.state.viewer, &self.driver);
                *error = if is_saved { None } else { Some(REFUSED.into()) };
            }
            // The dialog has no text field.
            Intent::Copy(_) => {}
        }
    }

    /// Applies the visibility, the theme and the URL query.
    fn apply_props(&mut self, ctx: &Context<Self>) {
        let props = ctx.props();
        self.driver.set_active(props.active);
        self.driver.set_dark(props.is_dark);
        if !props.active {
            self.dispatch(ViewAction::Pause);
        }
        if props.query != self.url.query {
            self.url.query = props.query.clone();
            self.dispatch(ViewAction::ViewQuery(ViewQuery::parse(&props.query)));
        }
        self.url.view_kind = self.state.viewer.display.view_kind;
    }

    /// Starts reading the file in the properties, if any.
    fn read_file(&mut self, ctx: &Context<Self>) {
        if let Some(file) = &ctx.props().file {
            self.state.file = FileStatus::Loading;
            let link = ctx.link().clone();
            files::read(file.clone(), BYTES_MAX, move |file| link.send_message(Msg::OpenFile(file)));
        }
    }

    /// Opens a recording, or passes a scenario file to the Lab.
    fn open_file(&mut self, ctx: &Context<Self>, mut file: LoadedFile) {
        match file.bytes.as_deref().ok().and_then(scenario_file::run_in) {
            Some(Ok(query)) => {
                ctx.props().on_run.emit(query.to_owned().into());
                self.state.file = FileStatus::Idle;
                return;
            }
            Some(Err(Changed)) => {
                file.bytes = Err(format!(
                    "This scenario was edited after the simulator saved it, and the dashboard opens only \
                     unmodified files. To run it, use: rumormill sim run {}",
                    file.name
                ));
            }
            None => {}
        }
        if self.driver.error.is_some() {
            self.restart();
        }
        let commands = self.state.open_file(file);
        self.driver.send(&mut self.state.viewer, commands);
    }

    /// Replaces a failed worker.
    fn restart(&mut self) {
        self.driver.start_worker();
        self.state.close();
    }

    fn shortcut(&self, key: &page::Key) -> Option<Msg> {
        let viewer = &self.state.viewer;
        if !self.driver.is_active() || !viewer.has_run() || !is_shortcut(key, page::single_keys()) {
            return None;
        }
        if let Some(action) = keys::action(&key.name, viewer) {
            return Some(Msg::Viewer(ViewerMsg::Action(action)));
        }
        if lab_keys::action(key, viewer).is_some() {
            return Some(Msg::LabShortcut);
        }
        Some(Msg::Viewer(ViewerMsg::Driver(DriverEvent::Shortcut(intent(key, viewer)?))))
    }
}

fn listen_to_keys(ctx: &Context<Replay>) -> Listener {
    let link = ctx.link().clone();
    page::on_key(move |key| {
        let message = link.get_component().and_then(|section| section.shortcut(&key));
        let Some(message) = message else { return false };
        link.send_message(message);
        true
    })
}
