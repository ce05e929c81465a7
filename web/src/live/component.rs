//! The root component of Live. It owns the session and the UI state, and re-renders incoming data at most ten
//! times per second. `model` tracks the cluster's state, `dial` decides when to connect, and each panel
//! renders its own content.

use super::component_actions::{RECENTS_KEY, listen_to_keys};
use super::dial::address::NodeAddress;
use super::dial::fallback::Fallback;
use super::dial::{pass, read, recents};
use super::layout::welcome;
use super::member::Tab;
use super::model::around::Wants;
use super::model::knowledge::minority;
use super::model::link::Link;
use super::model::state::Revisions;
use super::model::time::Time;
use super::model::what_if;
use super::msg::{Beside, Msg};
use super::panel::connect_bar::{ADDRESS_ID, connect_bar};
use super::panel::events::first_filter;
use super::panel::help::help;
use super::panel::status;
use super::panel::views::PICTURE_ID;
use super::session::{Session, clock_ms};
use super::sharing::{RECORDING, Sharing};
use super::time_bar::Past;
use crate::format::set_zone;
use crate::lab::model::handoff::Handoff;
use crate::lab::model::view_kind::ViewKind;
use crate::ui::event_text::Filter;
use crate::{
    browser::{
        Listener, files,
        page::{self, Tabs},
        time::{Interval, zone_minutes},
    },
    ui::Announcer,
};
use rumormill_core::{NodeId, ordered};
use std::{collections::VecDeque, rc::Rc};
use web_sys::File;
use yew::prelude::*;

/// Minimum interval between re-renders for incoming data, in milliseconds.
const REPAINT_EVERY_MS: u32 = 100;

/// Interval at which ages and countdowns are re-rendered if nothing else has changed, in milliseconds.
pub(super) const AGE_EVERY_MS: u64 = 500;

/// Initial time window of the sequence diagram, in microseconds.
const WINDOW_US: u64 = 16_000_000;

/// Storage key of the preference for showing times in UTC.
const UTC_KEY: &str = "rumormill.utc";

/// Title of the notice that appears if no recording could be created.
const UNPLAYED: &str = "Nothing to replay";

#[derive(Clone, Debug, PartialEq, Properties)]
pub struct LiveProps {
    /// Live's URL query, in the format that [`Link`] parses. It may be empty.
    pub query: AttrValue,
    /// The address of the node that served the dashboard, if any, as `ws://host:port`.
    pub own_node: Option<AttrValue>,
    /// Called with a new URL query, and whether the change should add a browser history entry.
    pub on_query: Callback<(AttrValue, bool)>,
    /// Called with a copy of the cluster to open in the Lab.
    pub on_what_if: Callback<Rc<Handoff>>,
    /// Called with a recording to open in Replay.
    pub on_file: Callback<File>,
    /// Whether Live is the visible section of the dashboard. While hidden, it keeps its state and does
    /// not repaint.
    pub active: bool,
    pub is_dark: bool,
}

#[derive(Debug)]
pub struct Live {
    pub(super) session: Session,
    /// The state of the share dialog, while it is open.
    pub(super) sharing: Option<Sharing>,
    /// Whether the recording that is being collected will be saved as a file instead of opened in Replay.
    pub(super) saves_past: bool,
    /// The canvas of the cluster diagram.
    pub(super) picture: NodeRef,
    pub(super) tab: Tab,
    pub(super) writes_as_tab: bool,
    /// Whether the other members are polled for their events.
    pub(super) from_all: bool,
    pub(super) filter: Filter,
    pub(super) is_configuring: bool,
    /// Whether Live is the visible section of the dashboard.
    pub(super) is_active: bool,
    /// The playback state of the timeline.
    pub(super) time: Time,
    /// The past state that is displayed, or `None` in live mode.
    pub(super) past: Option<Past>,
    /// Whether times are shown in UTC instead of local time.
    pub(super) is_utc: bool,
    pub(super) is_helping: bool,
    /// The HTML `id` of the element to focus after the next render.
    pub(super) focus: Option<&'static str>,
    /// Whether Live has already checked if this tab was a member before the page was reloaded.
    pub(super) is_resumed: bool,
    pub(super) typed: String,
    pub(super) error: Option<AttrValue>,
    pub(super) recents: Vec<String>,
    pub(super) is_remembered: bool,
    pub(super) selected: Option<NodeId>,
    pub(super) shown: ViewKind,
    /// Time window of the sequence diagram, in microseconds.
    pub(super) window_us: u64,
    /// The key that the user chose to track. The diagram shows which members have it.
    pub(super) sought: Option<String>,
    /// The title and text of the notice for a failed replay or a failed switch to another member.
    pub(super) unmade: Option<(&'static str, AttrValue)>,
    /// The URL queries that Live has emitted and that have not come back as properties yet, oldest first.
    pub(super) told: VecDeque<AttrValue>,
    pub(super) beside: Beside,
    /// Whether the key list uses the full width.
    pub(super) is_wide: bool,
    /// Length of the extended timeline in hours, or `None` to show only this tab's history.
    pub(super) hours: Option<u64>,
    /// Whether the timeline's step buttons are visible.
    pub(super) steps: bool,
    pub(super) fallback: Fallback,
    /// While the failover notice is shown: the node that became unresponsive, and the time of the failover in
    /// microseconds on the new node's clock.
    pub(super) moved_from: Option<(NodeId, u64)>,
    /// Whether the user has dismissed the warning that the observed node may be partitioned.
    pub(super) knows_minority: bool,
    /// The address that was observed before the user chose another member. Live returns to it if the new
    /// connection fails.
    pub(super) back_to: Option<String>,
    /// Maps each node's advertised address to the address at which the dashboard reached it. The two differ
    /// behind a tunnel.
    pub(super) reached: ordered::Map<AttrValue, AttrValue>,
    /// Whether to focus the diagram once the connection succeeds, because the focused address field
    /// disappears then.
    is_dialling: bool,
    /// Whether the side panel must be scrolled into view, because the user selected a member or a panel.
    is_pointed: bool,
    /// Whether the address field is shown despite a live connection, so that the user can enter another node.
    pub(super) is_elsewhere: bool,
    pub(super) painted: (Revisions, u64),
    pub(super) is_dirty: bool,
    _ticks: Interval,
    _keys: Listener,
    _tabs: Option<Tabs>,
}

impl Component for Live {
    type Message = Msg;
    type Properties = LiveProps;

    fn create(ctx: &Context<Self>) -> Self {
        let on_word = ctx.link().callback(|(turn, word)| Msg::Word(turn, word));
        let on_tab = ctx.link().callback(|(turn, word)| Msg::Tab(turn, word));
        let tick = ctx.link().callback(|()| Msg::Tick);
        let on_pass = ctx.link().callback(|()| Msg::LetIn);
        let mut place = Self {
            session: Session::new(on_word),
            sharing: None,
            saves_past: false,
            picture: NodeRef::default(),
            tab: Tab::new(on_tab),
            writes_as_tab: false,
            from_all: false,
            filter: first_filter(),
            is_configuring: false,
            is_active: ctx.props().active,
            time: Time::Following,
            past: None,
            is_utc: page::stored(UTC_KEY).as_deref() == Some("on"),
            is_helping: false,
            focus: None,
            is_resumed: false,
            typed: String::new(),
            error: None,
            recents: page::stored(RECENTS_KEY).map_or_else(Vec::new, |text| recents::from_text(&text)),
            is_remembered: false,
            selected: None,
            shown: ViewKind::Ring,
            window_us: WINDOW_US,
            sought: None,
            unmade: None,
            told: VecDeque::new(),
            beside: Beside::Keys,
            is_wide: false,
            hours: None,
            steps: false,
            fallback: Fallback::default(),
            moved_from: None,
            knows_minority: false,
            back_to: None,
            reached: ordered::Map::new(),
            is_dialling: false,
            is_pointed: false,
            is_elsewhere: false,
            painted: (Revisions::default(), 0),
            is_dirty: false,
            _ticks: Interval::new(REPAINT_EVERY_MS, move || tick.emit(())),
            _keys: listen_to_keys(ctx),
            _tabs: pass::share(move || on_pass.emit(())),
        };
        place.suggest(ctx.props().own_node.as_deref());
        place.follow(&Link::parse(&ctx.props().query), ctx);
        place
    }

    fn changed(&mut self, ctx: &Context<Self>, old: &LiveProps) -> bool {
        let props = ctx.props();
        self.is_active = props.active;
        if !props.active {
            self.told.clear();
        }
        if props.query != old.query && self.is_echo(&props.query) {
            // Ignore a query that Live emitted itself. It may have emitted newer ones since.
        } else if props.query != old.query && !props.query.is_empty() {
            self.follow(&Link::parse(&props.query), ctx);
        } else if props.active && !old.active {
            // When the user returns to Live, keep its state and restore the matching URL.
            self.tell(ctx, false);
        }
        if props.own_node != old.own_node {
            self.suggest(props.own_node.as_deref());
        }
        true
    }

    fn update(&mut self, ctx: &Context<Self>, message: Msg) -> bool {
        match message {
            Msg::Word(turn, word) => {
                let state_before = status::state_word(self.session.connection().phase());
                self.session.hear(turn, word);
                self.is_dirty |= status::state_word(self.session.connection().phase()) != state_before;
                self.remember();
                self.resume();
                return false;
            }
            Msg::Tick => return self.on_tick(ctx),
            Msg::Typed(text) => {
                self.typed = text;
                self.error = None;
            }
            Msg::Connect => {
                self.fallback.reset();
                let typed = self.typed.clone();
                (self.selected, self.is_dialling) = (None, true);
                self.connect_to(&typed, ctx);
            }
            Msg::ConnectTo(text) => {
                self.fallback.reset();
                self.selected = None;
                let connection = self.session.connection();
                let before = connection.address().filter(|_| connection.is_live()).map(NodeAddress::label);
                self.connect_to(&text, ctx);
                self.back_to = before;
            }
            Msg::Disconnect => {
                self.back_to = None;
                self.session.end();
            }
            Msg::Now => self.session.now(),
            Msg::LetIn => {
                let connection = self.session.connection();
                if let Some(address) = connection.address().filter(|_| !connection.is_live()).cloned() {
                    self.session.connect(address);
                }
            }
            Msg::AcceptCluster => self.session.accept_cluster(),
            Msg::AcceptMinority => self.knows_minority = true,
            Msg::AcceptLoss(run) => self.session.model().view.borrow_mut().around.at_risk.dismiss(&run),
            Msg::Select(node) => {
                self.beside = if node.is_some() { Beside::Member } else { Beside::Keys };
                self.is_pointed = node.is_some();
                self.selected = node;
                self.tell(ctx, false);
            }
            Msg::Show(what) => {
                self.shown = what;
                self.show_picture();
                self.tell(ctx, true);
            }
            Msg::Window(us) => self.window_us = us,
            Msg::Seek(key) => {
                self.sought = key;
                self.show_picture();
                self.tell(ctx, true);
            }
            Msg::Beside(what) => (self.beside, self.is_pointed) = (what, true),
            Msg::Wide => self.is_wide = !self.is_wide,
            Msg::Hours(hours) => self.hours = hours,
            Msg::Steps => self.steps = !self.steps,
            Msg::Here => self.is_elsewhere = false,
            Msg::Elsewhere => (self.is_elsewhere, self.focus) = (true, Some(ADDRESS_ID)),
            Msg::Command((ask, ttl_ms)) => self.ask(ask, ttl_ms),
            Msg::Tab(turn, word) => {
                if let Some((id, outcome)) = self.tab.hear(turn, word) {
                    self.session.noted(id, outcome);
                }
                self.writes_as_tab &= self.tab.is_wanted();
                self.is_dirty = true;
                return false;
            }
            Msg::Join => self.join(),
            Msg::Leave => self.tab.leave(),
            Msg::WhatIf => {
                if let Some(handover) = what_if::handover(&self.session.model().view.borrow()) {
                    ctx.props().on_what_if.emit(Rc::new(handover));
                }
            }
            Msg::Replay => {
                self.unmade = None;
                self.saves_past = false;
                self.ask_past();
            }
            Msg::Share(intent) => self.on_share(intent, ctx),
            Msg::Copied(copied) => self.on_copied(copied),
            Msg::Unmade => self.unmade = None,
            Msg::Moved => self.moved_from = None,
            Msg::Message(message) => self.session.look_at(message),
            Msg::MessageOfPicture(message) => {
                // The message's details are shown in the events panel.
                self.beside = Beside::Events;
                self.session.look_at(message);
            }
            Msg::FromAll(all) => self.from_all = all,
            Msg::Filter(edit) => self.filter.edit(edit),
            Msg::Turn(turn) => self.turn(turn),
            Msg::Key(intent) => return self.on_key(intent, ctx),
            Msg::Help(open) => self.is_helping = open,
            Msg::Utc => {
                self.is_utc = !self.is_utc;
                page::store(UTC_KEY, if self.is_utc { "on" } else { "off" });
            }
            Msg::Keys(on) => page::set_single_keys(on),
            Msg::Configure(open) => {
                self.is_configuring = open;
                if open {
                    self.session.ask_config();
                }
            }
            Msg::Tune(members, changes) => self.session.tune(members, &changes),
            Msg::WriteAsTab(as_tab) => self.writes_as_tab = as_tab,
        }
        true
    }

    fn view(&self, ctx: &Context<Self>) -> Html {
        let now_ms = clock_ms();
        set_zone((!self.is_utc).then(zone_minutes));
        let connection = self.session.connection();
        let view = self.session.model().view.borrow();
        let link = ctx.link();
        let has_data = view.status.is_some();
        let shown = self.shown_model().view.borrow();
        let past = self.past.is_some().then(|| (&*shown, self.behind_words()));
        let is_stale = has_data && !shown.is_current();
        html! {
            <div class="live" data-testid="live" data-state={status::state_word(connection.phase())}>
                { status::source_bar(connection, &view, past, now_ms, self.controls(ctx)) }
                if !has_data || !connection.is_live() || self.is_elsewhere {
                    { connect_bar(self, &link.callback(|message: Msg| message)) }
                }
                { self.notices(ctx, &view, now_ms) }
                if has_data {
                    { self.panels(ctx, &view, is_stale) }
                    { self.time_bar(ctx, &view) }
                } else {
                    { welcome(connection.address().is_some() && connection.trouble().is_none()) }
                }
                { self.export_dialog(ctx, &view) }
                if self.is_helping {
                    { help(page::single_keys(), link.callback(Msg::Keys), link.callback(|()| Msg::Help(false))) }
                }
                <Announcer text={status::announcement(connection, &view, now_ms)} testid="live-announcer" />
            </div>
        }
    }

    fn rendered(&mut self, _ctx: &Context<Self>, _first: bool) {
        let revisions = self.session.model().view.borrow().revisions;
        self.painted = (revisions, clock_ms());
        self.is_dirty = false;
        if std::mem::take(&mut self.is_pointed) {
            page::lift(".live .lab-side");
        }
        if let Some(id) = self.focus.take() {
            page::focus(id);
        }
    }
}

impl Live {
    fn on_tick(&mut self, ctx: &Context<Self>) -> bool {
        let is_active = ctx.props().active;
        let phase_before = self.session.connection().phase().clone();
        let missed_ms = self.session.tick();
        self.fallback.on_missed(missed_ms);
        let past = self.session.take_past();
        self.is_dirty |= past.is_some();
        if let Some(past) = past.and_then(|past| self.save_past(past)) {
            let file = past.and_then(|lines| {
                files::made(RECORDING, &lines).ok_or_else(|| "the browser makes no file of it".to_owned())
            });
            match file {
                Ok(file) if is_active => ctx.props().on_file.emit(file),
                // Do not open Replay if the user has left Live in the meantime.
                Ok(_) => {}
                Err(why) => {
                    let words = format!("No recording could be made of what the members remember: {why}.");
                    self.unmade = Some((UNPLAYED, words.into()));
                }
            }
        }
        self.go_back(ctx);
        self.go_on(ctx);
        self.knows_minority = self.knows_minority && minority(&self.session.model().view.borrow()).is_some();
        if let Time::Behind(_) = self.time {
            self.is_dirty |= self.set_time(self.time);
        }
        // Set the tracked key on every tick, because switching nodes resets it. Without a chosen key, track
        // the most recently written one.
        let latest = self.session.model().view.borrow().latest.clone();
        self.session.seek(self.sought.as_ref().or(latest.as_ref()).map(String::as_str));
        if is_active {
            if self.is_dialling && self.session.connection().is_live() {
                (self.is_dialling, self.focus, self.is_dirty) = (false, Some(PICTURE_ID), true);
            }
            self.session.look_around(Wants {
                beliefs: self.shown == ViewKind::Matrix,
                events: self.from_all,
                talk: self.shown == ViewKind::Sequence,
                minutes: self.hours.is_some(),
            });
        }
        self.is_dirty |= *self.session.connection().phase() != phase_before;
        let (revisions, painted_ms) = self.painted;
        let is_new = self.session.model().view.borrow().revisions != revisions;
        let is_old = clock_ms().saturating_sub(painted_ms) >= AGE_EVERY_MS;
        is_active && (is_new || is_old || self.is_dirty)
    }

    /// Applies the state in a URL, and connects to its node if that is not the current one.
    fn follow(&mut self, link: &Link, ctx: &Context<Self>) {
        (self.shown, self.selected) = (link.shown, link.selected.clone());
        if self.selected.is_some() {
            self.beside = Beside::Member;
        }
        self.sought.clone_from(&link.key);
        if let Some(node) = &link.node {
            let is_present =
                read(node).is_ok_and(|address| Some(&address) == self.session.connection().address());
            if !is_present {
                self.connect_to(node, ctx);
            }
        }
    }

    /// Returns the current state in the form that is stored in the URL.
    pub(super) fn link(&self) -> Link {
        let node = self.session.connection().address().map(NodeAddress::label);
        let (key, selected) = (self.sought.clone(), self.selected.clone());
        Link { node, shown: self.shown, key, selected }
    }

    /// Returns `true` if Live emitted this query itself. If so, removes it and all older queries from `told`.
    fn is_echo(&mut self, query: &AttrValue) -> bool {
        let at = self.told.iter().position(|told| told == query);
        if let Some(at) = at {
            self.told.drain(..=at);
        }
        at.is_some()
    }

    /// Updates the URL to match the current state. If `is_step` is set, the change adds a browser
    /// history entry.
    pub(super) fn tell(&mut self, ctx: &Context<Self>, is_step: bool) {
        let query: AttrValue = self.link().to_string().into();
        if self.told.back().unwrap_or(&ctx.props().query) != &query {
            self.told.push_back(query.clone());
        }
        ctx.props().on_query.emit((query, is_step));
    }

    /// Requests the full trace of every member that can be queried.
    pub(super) fn ask_past(&mut self) {
        let members = self.configurable();
        self.session.ask_past(&members);
    }
}
