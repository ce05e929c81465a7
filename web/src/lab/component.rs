//! The Lab component. It connects the state, worker, canvases and panels.

use super::model::action::{Action, Side, ViewKind, ViewQuery};
use super::model::keys::{self, Intent, OTHER_ID, RING_ID, SEARCH_ID};
use super::model::meter::Meter;
use super::model::pace::Pace;
use super::model::state::{LinkNote, View};
use super::model::story::Move;
use super::panel::picture_panel::Pointer;
use super::picture::canvases::Canvases;
use super::picture::theory_line::TheoryLine;
use super::share_state::{ShareMsg, Sharing};
use crate::browser::files;
use crate::browser::hook::Hook;
use crate::browser::time::{Frames, Timeout, now_ms};
use crate::browser::{Background, Job, Listener, page};
use crate::draw::layout::Point;
use crate::handoff::Handoff;
use crate::lab::link;
use crate::lab::scenario_file::{self, Changed};
use crate::protocol::{self, Command, Frame};
use crate::worker::batch::Band;
use crate::worker::recording::file::BYTES_MAX;
use std::{
    cell::{Cell, RefCell},
    rc::Rc,
};
use yew::prelude::*;

/// The browser storage key that records that the user has seen the tutorial, so that it does not open
/// automatically again.
const STORY_KEY: &str = "rumormill.story";

/// The CSS selector for the side panel of the visible section (Lab or Replay).
const SIDE: &str = ".place-root > .place-root:not([hidden]) .lab-side";

/// The CSS selector for the time bar button that marks which of the simulation's alternative histories is
/// being played.
const BRANCH: &str = ".place-root > .place-root:not([hidden]) .branches [aria-pressed=true]";

#[derive(Clone, Debug, PartialEq, Properties)]
pub struct LabProps {
    /// Whether the section is visible. A hidden section keeps its state but is idle.
    pub active: bool,
    pub is_dark: bool,
    /// The latest input from another dashboard section. Its sequence number ensures that each input is
    /// applied once.
    #[prop_or_default]
    pub input: Option<(u32, LabInput)>,
    /// Whether the component acts as the Replay section, which plays recordings instead of simulating.
    #[prop_or_default]
    pub is_replay: bool,
    /// A file dropped on the page.
    #[prop_or_default]
    pub file: Option<web_sys::File>,
    /// A callback that opens a saved simulation in the Lab. Its argument is the URL query that was embedded
    /// in the simulation's scenario file.
    pub on_run: Callback<AttrValue>,
    /// The query string of the dashboard's current URL.
    pub query: AttrValue,
    /// Updates the URL query. If the flag is `true`, a browser history entry is added.
    pub on_query: Callback<(AttrValue, bool)>,
}

/// Data that other sections pass to the Lab.
#[derive(Clone, Debug, PartialEq)]
pub enum LabInput {
    /// A cluster to simulate.
    Cluster(Rc<Handoff>),
    /// The URL query that encodes a saved simulation, as read from its scenario file.
    Run(AttrValue),
}

/// How long the Lab or Replay section must stay hidden before it releases memory. The delay is long enough
/// that a brief visit to another dashboard section releases nothing.
const REST_AFTER_MS: u32 = 300_000;

#[derive(Debug)]
pub enum Msg {
    Dispatch(Action),
    /// The browser is about to repaint, so the animation can advance.
    Frame(f64),
    Report(Vec<u8>),
    Failed(String),
    /// Replaces the failed web worker with a new one.
    Again,
    /// The Lab or Replay section has been hidden long enough that its worker should release memory.
    Rest,
    /// A mouse or touch event on the cluster diagram, with its position.
    Pointer((Pointer, Point)),
    /// JavaScript on the page, such as a browser test, requested the trace hash of a named scenario.
    TraceHash(u32, String),
    /// The reduced-motion preference changed.
    Still(bool),
    /// Sets or clears the shaded band in the chart, which shows how write propagation varies across
    /// simulations with different random seeds.
    Band(Option<Rc<Band>>),
    /// A keyboard shortcut that also moves the focus, and therefore cannot be expressed as an `Action`.
    Intent(Intent),
    /// A message for the share dialog.
    Share(ShareMsg),
}

#[derive(Debug)]
pub struct Lab {
    /// The UI state. It is shared with the key listener, which must decide synchronously whether to handle a
    /// key.
    pub(super) view: Rc<RefCell<View>>,
    pub(super) frame: Frame,
    pub(super) pace: Pace,
    pub(super) meter: Meter,
    pub(super) canvas_set: Canvases,
    pub(super) background: Option<Background>,
    /// Whether the panels and tables are out of date. This is the case if the worker's last report contained
    /// only animation data, or if the sequence diagram has since switched to other nodes.
    pub(super) lacks_text: bool,
    /// The number of commands sent to the worker that it has not responded to yet.
    pub(super) waiting: u32,
    pub(super) requested_us: u64,
    pub(super) failed: Option<String>,
    /// The share dialog's state, while it is open.
    pub(super) sharing: Option<Sharing>,
    pub(super) still: bool,
    /// Whether a click selected something, so that the inspector must scroll into view.
    pub(super) is_pointed: bool,
    /// Whether the current pointer press dragged a node. If so, the click event that follows is ignored.
    pub(super) was_dragged: bool,
    /// The number of alternative histories of the simulation, and the index of the one being played, at the
    /// last render.
    drawn_branch: (usize, u32),
    /// The element to focus after it is rendered.
    pub(super) wants_focus: Option<&'static str>,
    /// The theoretical prediction of how a write spreads, drawn in the chart.
    pub(super) theory: Option<Rc<TheoryLine>>,
    /// The shaded band in the chart, which shows how write propagation varies across simulations with
    /// different random seeds.
    pub(super) band: Option<Rc<Band>>,
    pub(super) revision: u64,
    /// The URL query string that this component last read or wrote.
    query: AttrValue,
    /// The visualisation that was selected when the URL was last read or written.
    url_view_kind: ViewKind,
    pub(super) hook: Option<Hook>,
    render_started_ms: Cell<f64>,
    frames: Option<Frames>,
    /// The timer that releases memory while the section is hidden.
    rests: Option<Timeout>,
    _listeners: [Option<Listener>; 2],
}

impl Component for Lab {
    type Message = Msg;
    type Properties = LabProps;

    fn create(ctx: &Context<Self>) -> Self {
        let is_replay = ctx.props().is_replay;
        let (mut view, commands) = if is_replay { (View::for_replay(), Vec::new()) } else { View::new() };
        view.keys = page::single_keys();
        let view = Rc::new(RefCell::new(view));
        let still = ctx.link().callback(Msg::Still);
        let on_hash_request = ctx.link().callback(|(id, name)| Msg::TraceHash(id, name));
        let mut lab = Self {
            frame: Frame::default(),
            pace: Pace::default(),
            meter: Meter::default(),
            canvas_set: Canvases::default(),
            background: None,
            lacks_text: false,
            waiting: 0,
            requested_us: 0,
            failed: None,
            sharing: None,
            still: page::matches(page::REDUCED_MOTION),
            is_pointed: false,
            was_dragged: false,
            drawn_branch: (0, 0),
            wants_focus: None,
            theory: None,
            band: None,
            revision: 0,
            query: AttrValue::default(),
            url_view_kind: ViewKind::default(),
            hook: (!is_replay).then(|| Hook::new(move |id, name| on_hash_request.emit((id, name)))),
            render_started_ms: Cell::new(now_ms()),
            frames: None,
            rests: None,
            _listeners: [
                Some(listen_to_keys(ctx, &view)),
                page::on_media_change(page::REDUCED_MOTION, move |is| still.emit(is)),
            ],
            view,
        };
        lab.spawn(ctx);
        lab.send(commands);
        lab.set_active(ctx);
        // Open the tutorial or start playing automatically only if neither the URL nor another dashboard
        // section specifies what to simulate. Do not play automatically if the user prefers reduced motion.
        let is_first_visit = ctx.props().query.is_empty() && ctx.props().input.is_none();
        lab.apply_url(ctx);
        if is_first_visit && ctx.props().active && !is_replay {
            if page::stored(STORY_KEY).is_none() {
                ctx.link().send_message(Msg::Dispatch(Action::Story(Move::To(1))));
            } else if !lab.still {
                lab.view.borrow_mut().begin_autoplay();
            }
        }
        lab.apply_input(ctx);
        lab.take_file(ctx);
        lab
    }

    fn changed(&mut self, ctx: &Context<Self>, old: &LabProps) -> bool {
        self.set_active(ctx);
        self.apply_url(ctx);
        if ctx.props().input != old.input {
            self.apply_input(ctx);
        }
        if ctx.props().file != old.file {
            self.take_file(ctx);
        }
        self.revision += 1;
        true
    }

    fn update(&mut self, ctx: &Context<Self>, message: Msg) -> bool {
        match message {
            Msg::Dispatch(action) => {
                if !self.on_action(ctx, action) {
                    return false;
                }
            }
            Msg::Frame(at_ms) => return self.on_frame(ctx, at_ms),
            Msg::Report(bytes) => return self.on_report(ctx, &bytes),
            Msg::Failed(why) => {
                self.failed = Some(why);
                self.view.borrow_mut().playing = false;
                self.background = None;
            }
            Msg::Again => self.begin_again(ctx),
            Msg::Rest => {
                let look = self.view.borrow().look();
                self.send(vec![Command::Rest { look }]);
                return false;
            }
            Msg::Pointer((pointer, at)) => {
                if !self.on_pointer(ctx, pointer, at) {
                    return false;
                }
            }
            Msg::TraceHash(id, name) => {
                self.send(vec![Command::TraceHash { id, name }]);
                return false;
            }
            Msg::Still(still) => self.still = still,
            Msg::Band(band) => self.band = band,
            Msg::Share(message) => self.on_share(ctx, message),
            Msg::Intent(intent) => self.handle_intent(intent),
        }
        self.revision += 1;
        true
    }

    fn rendered(&mut self, _ctx: &Context<Self>, _first: bool) {
        self.canvas_set.attach();
        if let Some(id) = self.wants_focus.take() {
            page::focus(id);
        }
        if std::mem::take(&mut self.is_pointed) {
            // Scroll the side panel into view, because on a phone it is below the diagram and off screen.
            page::lift(SIDE);
        }
        let view = self.view.borrow();
        let branch = (view.branches.len(), view.branch);
        drop(view);
        if std::mem::replace(&mut self.drawn_branch, branch) != branch {
            page::reveal_across(BRANCH);
        }
        self.meter.work(now_ms() - self.render_started_ms.get());
    }

    fn view(&self, ctx: &Context<Self>) -> Html {
        // The Lab and Replay share element IDs, so only the active one is rendered.
        if !ctx.props().active {
            return Html::default();
        }
        self.render_started_ms.set(now_ms());
        let on = ctx.link().callback(Msg::Dispatch);
        self.render(ctx, &on)
    }
}

fn listen_to_keys(ctx: &Context<Lab>, view: &Rc<RefCell<View>>) -> Listener {
    let view = Rc::clone(view);
    let link = ctx.link().clone();
    let scope = ctx.link().clone();
    page::on_key(move |key| {
        let active = scope.get_component().is_some_and(|lab| lab.frames.is_some());
        if !active {
            return false;
        }
        // Reload the single-key shortcut preference, because another dashboard section may have changed it.
        view.borrow_mut().keys = page::single_keys();
        let Some(intent) = keys::intent(&key, &view.borrow()) else { return false };
        link.send_message(match intent {
            Intent::Dispatch(action) => Msg::Dispatch(action),
            intent => Msg::Intent(intent),
        });
        true
    })
}

impl Lab {
    /// Opens the file that the user dropped on the page, if any.
    fn take_file(&self, ctx: &Context<Self>) {
        if let Some(file) = &ctx.props().file {
            self.view.borrow_mut().has_chosen_file = true;
            let given = ctx.link().callback(|given| Msg::Dispatch(Action::OpenFile(Box::new(given))));
            files::read(file.clone(), BYTES_MAX, move |it| given.emit(it));
        }
    }

    fn apply_input(&mut self, ctx: &Context<Self>) {
        match &ctx.props().input {
            Some((_, LabInput::Cluster(handoff))) => {
                self.dispatch(Action::TakeOver(Box::new((**handoff).clone())));
            }
            Some((_, LabInput::Run(query))) => self.open_run(ctx, query),
            None => {}
        }
    }

    /// Handles a user action. Returns `false` if the component does not need to be rendered again.
    pub(super) fn on_action(&mut self, ctx: &Context<Self>, mut action: Action) -> bool {
        if let Action::OpenFile(given) = &mut action {
            match given.bytes.as_ref().ok().and_then(|bytes| scenario_file::run_in(bytes)) {
                Some(Ok(run)) => {
                    ctx.props().on_run.emit(AttrValue::from(run.to_owned()));
                    self.view.borrow_mut().has_chosen_file = false;
                    return true;
                }
                Some(Err(Changed)) => {
                    given.bytes = Err(format!(
                        "This scenario was edited after the Lab saved it, and the Lab opens only \
                         unmodified files. To run it, use: rumormill sim run {}",
                        given.name
                    ));
                }
                None => {}
            }
            if self.background.is_none() {
                self.begin_again(ctx);
            }
        }
        let names_other = action == Action::OtherNamed;
        self.dispatch(action);
        if names_other && self.view.borrow().form.between.is_none() {
            self.wants_focus = Some(RING_ID);
        }
        self.update_url(ctx);
        true
    }

    /// Handles a keyboard shortcut. If the shortcut moves the focus, that happens after the target element
    /// has been rendered.
    fn handle_intent(&mut self, intent: Intent) {
        match intent {
            Intent::Dispatch(action) => self.dispatch(action),
            Intent::Search => {
                self.dispatch(Action::Side(Side::Events));
                self.wants_focus = Some(SEARCH_ID);
            }
            Intent::Inspect => {
                self.dispatch(Action::Side(Side::Chosen));
                let is_message = self.view.borrow().message.is_some();
                self.wants_focus = Some(if is_message { "message-body" } else { "inspector-body" });
            }
            Intent::Name(what) => {
                self.dispatch(Action::PromptOther(what));
                self.wants_focus = self.view.borrow().form.between.map(|_| OTHER_ID);
            }
        }
    }

    /// Replaces a failed web worker, and resets the simulation or playback that it was running.
    fn begin_again(&mut self, ctx: &Context<Self>) {
        (self.failed, self.waiting) = (None, 0);
        self.spawn(ctx);
        self.pace.restart();
        (self.frame, self.theory) = (Frame::default(), None);
        let commands = self.view.borrow_mut().begin_again();
        self.send(commands);
    }

    fn spawn(&mut self, ctx: &Context<Self>) {
        let on_report = ctx.link().callback(Msg::Report);
        let on_error = ctx.link().callback(Msg::Failed);
        let job = if ctx.props().is_replay { Job::Replay } else { Job::Simulate };
        match Background::spawn(job, move |bytes| on_report.emit(bytes), move |why| on_error.emit(why)) {
            Ok(background) => self.background = Some(background),
            Err(error) => self.failed = Some(error.0),
        }
    }

    /// Subscribes to animation frames if the component is visible. Otherwise, it unsubscribes and pauses
    /// playback.
    fn set_active(&mut self, ctx: &Context<Self>) {
        let active = ctx.props().active;
        if active && self.frames.is_none() {
            let link = ctx.link().clone();
            self.frames = Some(Frames::new(move |at_ms| link.send_message(Msg::Frame(at_ms))));
        } else if !active {
            self.frames = None;
            let mut view = self.view.borrow_mut();
            let commands = view.dispatch(Action::Pause);
            debug_assert!(commands.is_empty());
        }
        let link = ctx.link().clone();
        self.rests = (!active).then(|| Timeout::new(REST_AFTER_MS, move || link.send_message(Msg::Rest)));
    }

    /// Applies the URL query if something other than this component changed it, such as the browser's Back
    /// button.
    fn apply_url(&mut self, ctx: &Context<Self>) {
        let query = &ctx.props().query;
        if *query != self.query {
            let is_new = link::part(query) != link::part(&self.query);
            self.query = query.clone();
            if let Some(read) = link::read(query).filter(|_| is_new && !ctx.props().is_replay) {
                self.dispatch(Action::OpenLink(read.map(Box::new)));
            }
            self.dispatch(Action::ViewQuery(ViewQuery::parse(query)));
        }
        self.url_view_kind = self.view.borrow().view_kind;
    }

    /// Opens the simulation that `query` encodes, even if the same simulation is already open. The query
    /// comes from a scenario file.
    fn open_run(&mut self, ctx: &Context<Self>, query: &AttrValue) {
        self.query = query.clone();
        if let Some(read) = link::read(query) {
            self.dispatch(Action::OpenLink(read.map(Box::new)));
        }
        self.dispatch(Action::ViewQuery(ViewQuery::parse(query)));
        ctx.props().on_query.emit((query.clone(), false));
    }

    /// Writes the chosen visualisation and the selection to the URL. If the URL encodes a shared simulation,
    /// that part is kept until another simulation starts. Changing the visualisation adds a browser history
    /// entry, but changing the selection does not.
    pub(super) fn update_url(&mut self, ctx: &Context<Self>) {
        let view = self.view.borrow();
        let view_kind = view.view_kind;
        let view_query = ViewQuery {
            view_kind: Some(view.view_kind).filter(|view_kind| *view_kind != ViewKind::Ring),
            story: view.story_step(),
            ..view.view_query()
        };
        let is_linked = view.linked == Some(view.run);
        drop(view);
        let rest = if is_linked { self.query.to_string() } else { link::without(&self.query) };
        let query = view_query.write(&rest);
        if *query != *self.query {
            self.query = query.into();
            let is_step = std::mem::replace(&mut self.url_view_kind, view_kind) != view_kind;
            ctx.props().on_query.emit((self.query.clone(), is_step));
        }
    }

    pub(super) fn dispatch(&mut self, action: Action) {
        match &action {
            Action::Story(Move::Next | Move::Close) => drop(page::store(STORY_KEY, "begun")),
            Action::Keys(on) => page::set_single_keys(*on),
            Action::NewRun
            | Action::StartOver
            | Action::NewSeed(_)
            | Action::Preset(_)
            | Action::TakeOver(_)
            | Action::OpenLink(Ok(_)) => self.pace.restart(),
            _ => {}
        }
        // Start playing the new simulation automatically, unless the user prefers reduced motion.
        let plays_from_us = match &action {
            _ if self.still => None,
            Action::Preset(_) | Action::StartOver => Some(0),
            Action::TakeOver(handoff) if handoff.model_of.is_none() => Some(handoff.from_us),
            _ => None,
        };
        let is_embedded_link = matches!(action, Action::OpenLink(Ok(_))) && page::is_embedded();
        let commands = match action {
            Action::DropNext => {
                let mut view = self.view.borrow_mut();
                [view.dispatch(action), view.drop_next(&self.frame)].concat()
            }
            action => self.view.borrow_mut().dispatch(action),
        };
        if is_embedded_link {
            let mut view = self.view.borrow_mut();
            view.link_note.take_if(|note| matches!(note, LinkNote::Opened(_)));
            view.play_link();
        } else if let Some(from_us) = plays_from_us {
            self.view.borrow_mut().play_from(from_us);
        }
        self.send(commands);
        // If the worker is idle, send any pending seek now instead of waiting for the next animation frame.
        if self.waiting == 0 {
            self.seek();
        }
    }

    /// Sends the worker the seek that the user last requested. Returns `false` if no seek is waiting to be
    /// sent.
    pub(super) fn seek(&mut self) -> bool {
        let seek = self.view.borrow_mut().take_seek();
        let Some(seek) = seek else { return false };
        self.requested_us = 0;
        self.send(vec![seek]);
        true
    }

    pub(super) fn send(&mut self, commands: Vec<Command>) {
        let Some(background) = &self.background else { return };
        for command in commands {
            self.waiting += 1;
            background.send(&protocol::encode(&command));
        }
    }
}
