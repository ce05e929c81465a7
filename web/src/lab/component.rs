//! The Lab component, which makes a simulation the source of a viewer.

use super::link;
use super::model::action::Action;
use super::model::keys::{self, OTHER_ID};
use super::model::state::{LinkNote, Simulation};
use super::pointer::Drag;
use super::reload;
use super::share_state::{ShareMsg, Sharing};
use crate::browser::hook::Hook;
use crate::browser::stash::Stash;
use crate::browser::time::Timeout;
use crate::browser::{Job, Listener, page};
use crate::handoff::{LabInput, NumberedInput};
use crate::protocol::{Command, Report, SimCommand};
use crate::viewer::driver::{Driver, DriverEvent, ViewerMsg};
use crate::viewer::model::action::ViewAction;
use crate::viewer::model::keys::{RING_ID, intent, is_shortcut};
use crate::viewer::model::view_query::ViewQuery;
use crate::viewer::panel::picture_panel::Pointer;
use crate::viewer::picture::overlay::Overlay;
use crate::viewer::picture::theory_line::TheoryLine;
use crate::viewer::url::Url;
use crate::worker::batch::Band;
use std::rc::Rc;
use yew::prelude::*;

/// The CSS selector for the time bar button that marks which of the simulation's alternative histories is
/// being played.
const BRANCH: &str = ".module-root > :not([hidden]) .branches [aria-pressed=true]";

/// How long the Lab must stay hidden before it releases memory. The delay is long enough
/// that a brief visit to another dashboard section releases nothing.
const REST_AFTER_MS: u32 = 300_000;

#[derive(Clone, Debug, PartialEq, Properties)]
pub struct LabProps {
    /// Whether the section is visible. A hidden section keeps its state but is idle.
    pub active: bool,
    pub is_dark: bool,
    /// The latest input from another dashboard section. Its sequence number ensures that each input is
    /// applied once.
    #[prop_or_default]
    pub input: Option<NumberedInput>,
    /// The query string of the dashboard's current URL.
    pub query: AttrValue,
    /// Updates the URL query. If the flag is `true`, a browser history entry is added.
    pub on_query: Callback<(AttrValue, bool)>,
}

#[derive(Debug)]
pub enum Msg {
    Viewer(ViewerMsg),
    Action(Action),
    /// The Lab has been hidden long enough that its worker should release memory.
    Rest,
    /// JavaScript on the page, such as a browser test, requested the trace hash of a named scenario.
    TraceHash(u32, String),
    /// Sets or clears the shaded band in the chart, which shows how write propagation varies across
    /// simulations with different random seeds.
    Band(Option<Rc<Band>>),
    /// A message for the share dialog.
    Share(ShareMsg),
}

#[derive(Debug)]
pub struct Lab {
    pub(super) sim: Simulation,
    pub(super) driver: Driver,
    /// The share dialog's state, while it is open.
    pub(super) sharing: Option<Sharing>,
    pub(super) url: Url,
    drag: Drag,
    theory: Option<Rc<TheoryLine>>,
    band: Option<Rc<Band>>,
    /// The index of the branch that was being played at the last render.
    rendered_branch: u32,
    hook: Hook,
    /// The timer that releases memory while the section is hidden.
    idle_timer: Option<Timeout>,
    _key_listener: Listener,
    _stash: Option<Stash>,
}

impl Component for Lab {
    type Message = Msg;
    type Properties = LabProps;

    fn create(ctx: &Context<Self>) -> Self {
        let (sim, commands) = Simulation::new();
        let link = ctx.link().clone();
        let mut lab = Self {
            sim,
            driver: Driver::new(Job::Simulate, ctx.link().callback(Msg::Viewer)),
            sharing: None,
            url: Url::default(),
            drag: Drag::default(),
            theory: None,
            band: None,
            rendered_branch: 0,
            hook: Hook::new(move |id, name| link.send_message(Msg::TraceHash(id, name))),
            idle_timer: None,
            _key_listener: listen_to_keys(ctx),
            _stash: reload::stash_run(ctx, |lab| lab.sim.save(&lab.url.query)),
        };
        lab.send(commands);
        let props = ctx.props();
        let saved_run = reload::take_saved_run(&props.query).filter(|_| props.input.is_none());
        // Play automatically only if nothing specifies what to simulate.
        let is_default_run = saved_run.is_none() && props.query.is_empty() && props.input.is_none();
        if let Some(saved_run) = saved_run {
            lab.dispatch(Action::Restore(Box::new(saved_run)));
            // The saved run continues the one in the address, so that link must not be opened again.
            lab.url.query = link::run_parameters(&props.query).into();
        }
        lab.apply_props(ctx);
        if props.active && is_default_run && !lab.driver.reduced_motion {
            lab.sim.begin_autoplay();
        }
        lab.apply_input(ctx);
        lab
    }

    fn changed(&mut self, ctx: &Context<Self>, old: &LabProps) -> bool {
        self.apply_props(ctx);
        if ctx.props().input != old.input {
            self.apply_input(ctx);
        }
        self.driver.invalidate();
        true
    }

    fn update(&mut self, ctx: &Context<Self>, message: Msg) -> bool {
        let mut needs_render = true;
        match message {
            Msg::Viewer(message) => needs_render = self.on_viewer(ctx, message),
            Msg::Action(action) => self.on_action(ctx, action),
            Msg::Rest => self.send(vec![SimCommand::Rest.into()]),
            Msg::TraceHash(id, name) => self.send(vec![SimCommand::TraceHash { id, name }.into()]),
            Msg::Band(band) => self.band = band,
            Msg::Share(message) => self.on_share(ctx, message),
        }
        if needs_render {
            self.driver.invalidate();
        }
        needs_render
    }

    fn rendered(&mut self, _ctx: &Context<Self>, _first: bool) {
        if self.rendered_branch != self.sim.viewer.latest.branch {
            self.rendered_branch = self.sim.viewer.latest.branch;
            page::reveal_across(BRANCH);
        }
        self.driver.after_render();
    }

    fn view(&self, ctx: &Context<Self>) -> Html {
        // The Lab and Replay share element IDs, so only the active one is rendered.
        if ctx.props().active { self.render(ctx) } else { Html::default() }
    }
}

impl Lab {
    pub(super) fn overlay(&self) -> Overlay {
        Overlay { theory: self.theory.clone(), band: self.band.clone() }
    }

    pub(super) fn send(&mut self, commands: Vec<Command>) {
        self.driver.send(&mut self.sim.viewer, commands);
    }

    pub(super) fn dispatch(&mut self, action: Action) {
        let action = match action {
            Action::View(ViewAction::PlayPause) if self.sim.viewer.is_held => Action::ConfirmStart,
            action => action,
        };
        match &action {
            Action::NewRun
            | Action::StartOver
            | Action::NewSeed(_)
            | Action::Open(_)
            | Action::Preset(_)
            | Action::TakeOver(_)
            | Action::OpenLink(Ok(_)) => self.driver.pace.restart(),
            _ => {}
        }
        // Start playing the new simulation automatically, unless the user prefers reduced motion.
        let may_play = !self.driver.reduced_motion;
        let plays_script = match action {
            Action::Preset(_) | Action::StartOver => may_play,
            // A link or a reloaded run opens at its own time.
            Action::ConfirmStart => {
                may_play && !self.sim.is_linked() && !self.sim.viewer.playback.is_seeking()
            }
            _ => false,
        };
        let plays_from_us = match &action {
            Action::TakeOver(handoff) if may_play && handoff.model_description.is_none() => {
                Some(handoff.from_us)
            }
            _ => None,
        };
        let is_embedded_link = matches!(action, Action::OpenLink(Ok(_))) && page::is_embedded();
        let drops_message = matches!(action, Action::DropNext);
        let previous_run = self.sim.viewer.run;
        let was_large = self.sim.is_large();
        let mut commands = self.sim.dispatch(action);
        let is_new_run = self.sim.viewer.run != previous_run;
        if is_new_run && (was_large || self.sim.is_large() || self.driver.error.is_some()) {
            // WebAssembly never returns memory, so only a new worker frees that of the previous run.
            self.driver.start_worker();
            self.theory = None;
        }
        if drops_message {
            commands.extend(self.sim.drop_next(&self.driver.frame));
        }
        if is_embedded_link {
            self.sim.link_note.take_if(|note| matches!(note, LinkNote::Opened(_)));
            self.sim.play_link();
        } else if plays_script && !self.sim.viewer.is_held {
            self.sim.play_from_first_write();
        } else if let Some(from_us) = plays_from_us {
            self.sim.viewer.play_from(from_us);
        }
        self.send(commands);
    }

    /// Handles a message from the viewer. Returns `true` if the HTML must be rendered again.
    fn on_viewer(&mut self, ctx: &Context<Self>, message: ViewerMsg) -> bool {
        let overlay = self.overlay();
        match message {
            ViewerMsg::Action(action) => self.on_action(ctx, action.into()),
            ViewerMsg::Report(bytes) => return self.on_report(ctx, &bytes),
            ViewerMsg::Restart => {
                self.driver.start_worker();
                self.theory = None;
                let commands = self.sim.dispatch(Action::StartOver);
                self.send(commands);
            }
            ViewerMsg::Pointer(Pointer::Down, at) => {
                self.drag = Drag::start(at, &self.sim.viewer, &self.driver.canvases)
            }
            ViewerMsg::Pointer(Pointer::Moved, at) => {
                return self.drag.move_to(at, &self.sim.viewer, &mut self.driver.canvases);
            }
            ViewerMsg::Pointer(Pointer::Up, _) => {
                let Some(operation) = self.drag.release(&mut self.driver.canvases) else { return false };
                self.on_action(ctx, Action::Do(operation));
            }
            ViewerMsg::Pointer(Pointer::Click, _) if self.drag.has_moved => return false,
            ViewerMsg::Pointer(Pointer::Click, at) => {
                let action = self.driver.click(at, &self.sim.viewer, &overlay);
                self.on_action(ctx, action.into());
            }
            ViewerMsg::Share(intent) => self.on_share(ctx, ShareMsg::Intent(intent)),
            ViewerMsg::Driver(event) => return self.driver.handle(event, &mut self.sim.viewer, &overlay),
        }
        true
    }

    /// Handles a user action, and updates the focus and the URL.
    fn on_action(&mut self, ctx: &Context<Self>, action: Action) {
        let opens_prompt = matches!(action, Action::PromptOther(_));
        let submits_prompt = matches!(action, Action::OtherNamed);
        self.dispatch(action);
        match self.sim.form.pending_link_fault {
            Some(_) if opens_prompt => self.driver.focus = Some(OTHER_ID),
            None if submits_prompt => self.driver.focus = Some(RING_ID),
            _ => {}
        }
        self.update_url(ctx);
    }

    fn update_url(&mut self, ctx: &Context<Self>) {
        // A shared simulation stays in the URL until another one starts.
        let base =
            if self.sim.is_linked() { self.url.query.to_string() } else { link::without(&self.url.query) };
        let view_query = self.sim.viewer.view_query();
        self.url.write(&view_query, &base, &ctx.props().on_query);
    }

    fn on_report(&mut self, ctx: &Context<Self>, bytes: &[u8]) -> bool {
        let Some(report) = self.driver.receive(bytes) else { return true };
        let mut needs_render = true;
        match report {
            Report::Frame(frame) => {
                needs_render = self.driver.show_frame(*frame, &mut self.sim);
                if needs_render {
                    self.theory = self.sim.theory().map(Rc::new);
                }
                self.request_record();
            }
            Report::Rejected(why) => self.sim.viewer.rejection = Some(why),
            Report::Record(record) => self.on_record(ctx, *record),
            Report::TraceHash { id, hash } => self.hook.resolve(id, hash),
            Report::Idle => needs_render = false,
            Report::Opened { .. } | Report::Replayed(_) | Report::Measured(_) => {
                self.driver.error = Some("unexpected response from the worker".to_owned())
            }
        }
        needs_render
    }

    /// Applies the visibility and the theme. Also applies the URL query if something other than this component
    /// changed it, such as the browser's Back button.
    fn apply_props(&mut self, ctx: &Context<Self>) {
        let props = ctx.props();
        self.driver.set_active(props.active);
        self.driver.set_dark(props.is_dark);
        self.idle_timer = None;
        if !props.active {
            self.dispatch(ViewAction::Pause.into());
            let link = ctx.link().clone();
            self.idle_timer = Some(Timeout::new(REST_AFTER_MS, move || link.send_message(Msg::Rest)));
        }
        if props.query != self.url.query {
            if link::run_parameters(&props.query) != link::run_parameters(&self.url.query) {
                self.open_link(&props.query);
            }
            self.apply_query(&props.query);
        }
        self.url.view_kind = self.sim.viewer.display.view_kind;
    }

    fn apply_input(&mut self, ctx: &Context<Self>) {
        match &ctx.props().input {
            Some(NumberedInput { input: LabInput::Cluster(handoff), .. }) => {
                self.dispatch(Action::TakeOver(Box::new((**handoff).clone())))
            }
            Some(NumberedInput { input: LabInput::Run(query), .. }) => {
                let query = AttrValue::from(query.clone());
                self.open_link(&query);
                self.apply_query(&query);
                ctx.props().on_query.emit((query, false));
            }
            None => {}
        }
    }

    /// Opens the simulation that `query` encodes, if any.
    fn open_link(&mut self, query: &str) {
        if let Some(result) = link::read(query) {
            self.dispatch(Action::OpenLink(result.map(Box::new)));
        }
    }

    fn apply_query(&mut self, query: &AttrValue) {
        self.url.query = query.clone();
        self.dispatch(ViewAction::ViewQuery(ViewQuery::parse(query)).into());
    }

    fn shortcut(&self, key: &page::Key) -> Option<Msg> {
        if !self.driver.is_active() || !is_shortcut(key, page::single_keys()) {
            return None;
        }
        match intent(key, &self.sim.viewer) {
            Some(intent) => Some(Msg::Viewer(ViewerMsg::Driver(DriverEvent::Shortcut(intent)))),
            None => keys::action(key, &self.sim.viewer).map(Msg::Action),
        }
    }
}

fn listen_to_keys(ctx: &Context<Lab>) -> Listener {
    let link = ctx.link().clone();
    page::on_key(move |key| {
        let message = link.get_component().and_then(|section| section.shortcut(&key));
        let Some(message) = message else { return false };
        link.send_message(message);
        true
    })
}
