//! Connects a viewer to the browser: its Web Worker, animation frames, canvases and focus.

use super::model::action::{Side, ViewAction};
use super::model::keys::{Intent, SEARCH_ID};
use super::model::meter::Meter;
use super::model::pace::Pace;
use super::model::state::Viewer;
use super::panel::picture_panel::Pointer;
use super::picture::canvases::Canvases;
use super::picture::overlay::Overlay;
use crate::browser::time::{Frames, now_ms};
use crate::browser::{Background, Job, Listener, page};
use crate::draw::layout::Point;
use crate::draw::scene::Hit;
use crate::protocol::{self, Command, Frame, MessageRef, Request};
use crate::ui::share;
use std::cell::Cell;
use yew::Callback;

/// The CSS selector for the side panel of the visible section (Lab or Replay).
const SIDE: &str = ".module-root > :not([hidden]) .lab-side";

/// How far from a node a click can be and still select it, in pixels.
pub const HIT_SLACK_PX: f32 = 10.0;

/// A message from the viewer to the component that owns it.
#[derive(Debug)]
pub enum ViewerMsg {
    Action(ViewAction),
    /// An encoded report from the worker, for [`Driver::receive`].
    Report(Vec<u8>),
    /// The user requested a replacement for the failed worker.
    Restart,
    /// A mouse or touch event on the cluster diagram, with its position.
    Pointer(Pointer, Point),
    Share(share::Intent),
    /// An event for [`Driver::handle`].
    Driver(DriverEvent),
}

/// An event that is handled in the same way for every source.
#[derive(Debug)]
pub enum DriverEvent {
    /// The browser is about to repaint. The value is the time in milliseconds.
    AnimationFrame(f64),
    WorkerFailed(String),
    ReducedMotion(bool),
    Shortcut(Intent),
    /// Enables or disables single-key shortcuts.
    EnableShortcuts(bool),
}

#[derive(Debug)]
pub struct Driver {
    /// The worker's latest frame, from which the canvases are painted.
    pub frame: Frame,
    pub pace: Pace,
    pub canvases: Canvases,
    /// The reason why the worker failed.
    pub error: Option<String>,
    pub reduced_motion: bool,
    /// The `id` of the element to focus after the next render.
    pub focus: Option<&'static str>,
    pub(super) on_message: Callback<ViewerMsg>,
    pub(super) is_dark: bool,
    pub(super) meter: Meter,
    /// The start of the render, or of the handling of a report, that the meter is measuring.
    pub(super) work_started_ms: Cell<f64>,
    /// Whether the panels and tables are out of date. This is the case if the worker's last report contained
    /// only animation data, or if the sequence diagram has since switched to other nodes.
    pub(super) lacks_text: bool,
    /// The number of requests that the worker has not responded to yet.
    pub(super) pending: u32,
    /// The length of time by which the last request was to advance playback.
    pub(super) requested_us: u64,
    /// A counter that forces a repaint when it changes.
    pub(super) revision: u64,
    /// Whether a click selected something, so that the inspector must scroll into view.
    reveals_inspector: bool,
    job: Job,
    worker: Option<Background>,
    animation: Option<Frames>,
    _motion_listener: Option<Listener>,
}

impl Driver {
    /// Creates a driver and starts a worker for `job`.
    pub fn new(job: Job, on_message: Callback<ViewerMsg>) -> Self {
        let on_motion = on_message.reform(ViewerMsg::Driver).reform(DriverEvent::ReducedMotion);
        let listener =
            page::on_media_change(page::REDUCED_MOTION, move |is_reduced| on_motion.emit(is_reduced));
        let mut driver = Self {
            frame: Frame::default(),
            pace: Pace::default(),
            canvases: Canvases::default(),
            error: None,
            reduced_motion: page::matches(page::REDUCED_MOTION),
            focus: None,
            on_message,
            is_dark: false,
            meter: Meter::default(),
            work_started_ms: Cell::new(now_ms()),
            lacks_text: false,
            pending: 0,
            requested_us: 0,
            revision: 0,
            reveals_inspector: false,
            job,
            worker: None,
            animation: None,
            _motion_listener: listener,
        };
        driver.start_worker();
        driver
    }

    /// Starts a worker, which replaces any previous one.
    pub fn start_worker(&mut self) {
        self.error = None;
        self.pending = 0;
        self.frame = Frame::default();
        self.pace.restart();
        let on_report = self.on_message.reform(ViewerMsg::Report);
        let on_error = self.on_event().reform(DriverEvent::WorkerFailed);
        match Background::spawn(self.job, move |bytes| on_report.emit(bytes), move |why| on_error.emit(why)) {
            Ok(worker) => self.worker = Some(worker),
            Err(error) => self.error = Some(error.0),
        }
    }

    /// Starts or stops the animation, as the section becomes visible or hidden.
    pub fn set_active(&mut self, is_active: bool) {
        if !is_active {
            self.animation = None;
        } else if self.animation.is_none() {
            let on_frame = self.on_event().reform(DriverEvent::AnimationFrame);
            self.animation = Some(Frames::new(move |at_ms| on_frame.emit(at_ms)));
        }
    }

    pub fn is_active(&self) -> bool {
        self.animation.is_some()
    }

    pub fn set_dark(&mut self, is_dark: bool) {
        self.is_dark = is_dark;
    }

    /// Returns `true` if the worker has responded to every request.
    pub fn is_idle(&self) -> bool {
        self.pending == 0
    }

    /// Repaints the canvases in the next animation frame.
    pub fn invalidate(&mut self) {
        self.revision += 1;
    }

    /// Sends `commands` to the worker. If that leaves the worker idle, sends any pending seek.
    pub fn send(&mut self, viewer: &mut Viewer, commands: Vec<Command>) {
        if viewer.is_held {
            return;
        }
        for command in commands {
            self.send_request(&Request::new(command, viewer.report_options()));
        }
        self.send_seek(viewer);
    }

    /// Handles an event. Returns `true` if the HTML must be rendered again.
    pub fn handle(&mut self, event: DriverEvent, viewer: &mut Viewer, overlay: &Overlay) -> bool {
        match event {
            DriverEvent::AnimationFrame(at_ms) => {
                self.on_animation_frame(viewer, overlay, at_ms);
                return false;
            }
            DriverEvent::Shortcut(intent) => {
                self.on_shortcut(intent, viewer);
                return false;
            }
            DriverEvent::WorkerFailed(why) => {
                self.error = Some(why);
                self.worker = None;
                viewer.playback.playing = false;
            }
            DriverEvent::ReducedMotion(is_reduced) => self.reduced_motion = is_reduced,
            DriverEvent::EnableShortcuts(is_enabled) => page::set_single_keys(is_enabled),
        }
        true
    }

    /// Returns the action for a click at `at`, which selects a node or a message, or clears the selection.
    pub fn click(&mut self, at: Point, viewer: &Viewer, overlay: &Overlay) -> ViewAction {
        let options = self.paint_options(viewer, overlay);
        let hit = self.canvases.hit(viewer, &self.frame, &options, at, HIT_SLACK_PX);
        self.reveals_inspector = hit.is_some();
        match hit {
            Some(Hit::Message(message)) => ViewAction::Message(Some(MessageRef::Id(message))),
            Some(Hit::Node(node)) => ViewAction::Select(Some(node)),
            None => ViewAction::Select(None),
        }
    }

    /// Attaches the canvases and moves the focus. The component calls this after each render.
    pub fn after_render(&mut self) {
        self.canvases.attach();
        if let Some(id) = self.focus.take() {
            page::focus(id);
        }
        if std::mem::take(&mut self.reveals_inspector) {
            // On a phone, the side panel is below the diagram and off screen.
            page::scroll_into_view(SIDE);
        }
        if self.is_active() {
            self.meter.work(now_ms() - self.work_started_ms.get());
        }
    }

    pub(super) fn on_event(&self) -> Callback<DriverEvent> {
        self.on_message.reform(ViewerMsg::Driver)
    }

    /// Sends the seek that the user last requested, unless the worker is busy.
    pub(super) fn send_seek(&mut self, viewer: &mut Viewer) {
        if self.is_idle()
            && let Some(seek) = viewer.take_seek()
        {
            self.requested_us = 0;
            self.send_request(&Request::new(seek, viewer.report_options()));
        }
    }

    pub(super) fn send_request(&mut self, request: &Request) {
        if let Some(worker) = &self.worker {
            self.pending += 1;
            worker.send(&protocol::encode(request));
        }
    }

    fn on_shortcut(&mut self, intent: Intent, viewer: &Viewer) {
        let action = match intent {
            Intent::Dispatch(action) => action,
            Intent::Search => {
                self.focus = Some(SEARCH_ID);
                ViewAction::Side(Side::Events)
            }
            Intent::Inspect => {
                let is_message = viewer.selection.message.is_some();
                self.focus = Some(if is_message { "message-body" } else { "inspector-body" });
                ViewAction::Side(Side::Chosen)
            }
        };
        self.on_message.emit(ViewerMsg::Action(action));
    }
}
