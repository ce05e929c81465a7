//! The root component of Live. It owns the session and the UI state, and limits how often incoming data is
//! rendered. `actions` implements the user's actions, and `layout` renders the page.

use super::dial::connection::Input;
use super::dial::failover::Failover;
use super::dial::{credentials, parse_address, recents};
use super::member::BrowserNode;
use super::model::gossip_tab::gossip_focus;
use super::model::link::{Link, Tab};
use super::model::nodes_tab::{lab_copy, members};
use super::model::overview_tab::summary::partition_warning;
use super::model::shortcuts;
use super::model::sources::gossip::Focus;
use super::model::sources::queries::Demand;
use super::model::state::View;
use super::msg::{Dismissal, Modal, Msg};
use super::session::{Session, clock_ms};
use super::simulated::demo_address;
use crate::address::NodeAddress;
use crate::browser::page::{self, Tabs};
use crate::browser::repeats::ignore_repeats;
use crate::browser::{Listener, time::Interval};
use crate::draw::views::ViewKind;
use crate::handoff::Handoff;
use crate::ui::share::Copied;
use rumormill_api::ConditionKind;
use rumormill_core::{NodeId, ordered};
use std::{collections::VecDeque, rc::Rc};
use web_sys::File;
use yew::prelude::*;

/// Interval of the timer that drives polling and rendering, in milliseconds.
const TICK_MS: u32 = 100;

/// Minimum interval between renders for incoming data, in milliseconds. The graph animates independently.
const RENDER_MIN_MS: u64 = 250;

/// Interval at which ages and countdowns are rendered if nothing else has changed, in milliseconds.
const RENDER_MAX_MS: u64 = 1_000;

/// Time after a change or a user's action in which data is rendered promptly, in milliseconds. It covers the next polls.
const BUSY_MS: u64 = 3_000;

/// Minimum interval between two requests for the same part of the key history, in milliseconds.
const HISTORY_MIN_MS: u64 = 1_000;

/// Storage key of the preference for showing times in UTC.
const UTC_KEY: &str = "rumormill.utc";

pub(super) const RECENTS_KEY: &str = "rumormill.live.recent";

/// The HTML `id` of the element that contains the current tab.
pub(super) const CONTENT_ID: &str = "live-content-area";

/// The HTML `id` of the address field.
pub(super) const ADDRESS_ID: &str = "live-address";

/// The state of the open share dialog.
#[derive(Debug, Default)]
pub(super) struct Sharing {
    /// The error of the latest export, if it failed.
    pub error: Option<AttrValue>,
    /// The result of the latest copy to the clipboard.
    pub last_copy: Option<Copied>,
}

#[derive(Clone, Debug, PartialEq, Properties)]
pub struct LiveProps {
    /// Live's URL query, in the format that [`Link`] parses. It may be empty.
    pub query: AttrValue,
    /// The address of the node that served the dashboard, if any, as `ws://host:port`.
    pub own_node: Option<AttrValue>,
    /// Called with a new URL query, and whether the change should add a browser history entry.
    pub on_query: Callback<(AttrValue, bool)>,
    /// Called with a copy of the cluster to open in the Lab.
    pub on_lab_copy: Callback<Rc<Handoff>>,
    /// Called with a recording to open in Replay.
    pub on_file: Callback<File>,
    /// Called when the user has lost access to a cluster that was passed to the Lab or to Replay.
    pub on_copies_revoked: Callback<()>,
    /// Whether Live is the visible section of the dashboard. While hidden, it keeps its state and does
    /// not render.
    pub active: bool,
    pub is_dark: bool,
}

#[derive(Debug)]
pub struct Live {
    pub(super) session: Session,
    /// The current tab and selection.
    pub(super) link: Link,
    /// The link at which the user left their own nodes for the demo in this tab.
    link_before_demo: Link,
    /// The address of the latest node of that demo to which Live was connected.
    demo_node: Option<String>,
    /// The URL queries that Live has emitted and that have not come back as properties yet, oldest first.
    emitted_queries: VecDeque<AttrValue>,
    pub(super) modal: Option<Modal>,
    /// The state of the share dialog, while it is open.
    pub(super) sharing: Option<Sharing>,
    /// Whether the recording that is being collected will be saved as a file instead of opened in Replay.
    pub(super) exports_recording: bool,
    /// Whether the Lab or Replay has received data of the cluster.
    pub(super) has_shared_copy: bool,
    pub(super) canvas: NodeRef,
    pub(super) browser_node: BrowserNode,
    pub(super) writes_through_browser: bool,
    /// Whether Live has already checked if this tab was a member before the page was reloaded.
    pub(super) is_resumed: bool,
    /// The text of the address field, and its error.
    pub(super) address_input: AddressInput,
    /// Whether the address field is shown despite a live connection.
    pub(super) is_editing_address: bool,
    pub(super) recents: Vec<String>,
    /// The title and text of the notice for a failed action.
    pub(super) error: Option<ActionError>,
    pub(super) failover: Failover,
    /// While the failover notice is shown: the node that became unresponsive, and the time of the failover in
    /// microseconds on the new node's clock.
    pub(super) failover_notice: Option<FailoverNotice>,
    /// The connected node's condition when the user dismissed its notice, or that of a partition.
    pub(super) dismissed_warning: Option<ConditionKind>,
    /// The members from which the dashboard has failed over.
    pub(super) unresponsive_members: ordered::Set<NodeId>,
    /// The address that was connected before the user chose another member. Live returns to it if the new
    /// connection fails.
    pub(super) previous_address: Option<String>,
    /// Maps each node's advertised address to the address at which the dashboard reached it. The two differ
    /// behind a tunnel.
    pub(super) reached_addresses: ordered::Map<String, String>,
    /// The HTML `id` of the element to focus once it has been rendered.
    pub(super) focus: Option<&'static str>,
    pub(super) is_utc: bool,
    /// Whether Live is the visible section of the dashboard.
    pub(super) is_active: bool,
    /// The connected node's write count as last passed to the tabs, and the time of that in milliseconds.
    pub(super) store_revision: StoreRevision,
    /// Whether the tab or the selection has changed since the last render.
    has_navigated: bool,
    rendered_ms: u64,
    /// The time of the user's latest action, in milliseconds.
    acted_ms: u64,
    pub(super) is_dirty: bool,
    _ticks: Interval,
    _keys: Listener,
    _repeats: [Listener; 2],
    _tabs: Option<Tabs>,
    _sign_in_links: Listener,
}

/// A sample of the connected node's write count.
#[derive(Debug)]
pub(super) struct StoreRevision {
    pub writes: u64,
    pub sampled_ms: u64,
}

/// The notice that the dashboard has switched to another node.
#[derive(Debug)]
pub(super) struct FailoverNotice {
    pub lost: NodeId,
    pub since_us: u64,
}

/// The notice for a failed action.
#[derive(Debug)]
pub(super) struct ActionError {
    pub title: &'static str,
    pub text: String,
}

/// The contents of the address field.
#[derive(Debug, Default)]
pub(super) struct AddressInput {
    pub text: String,
    pub error: Option<AttrValue>,
}

impl Component for Live {
    type Message = Msg;
    type Properties = LiveProps;

    fn create(ctx: &Context<Self>) -> Self {
        let tick = ctx.link().callback(|()| Msg::Tick);
        let on_credentials = ctx.link().callback(|()| Msg::CredentialsChanged);
        let on_link = on_credentials.clone();
        let mut live = Self {
            session: Session::new(ctx.link().callback(|(attempt, event)| Msg::Session(attempt, event))),
            link: Link::default(),
            link_before_demo: Link::default(),
            demo_node: None,
            emitted_queries: VecDeque::new(),
            modal: None,
            sharing: None,
            exports_recording: false,
            has_shared_copy: false,
            canvas: NodeRef::default(),
            browser_node: BrowserNode::new(ctx.link().callback(|(worker, event)| Msg::Worker(worker, event))),
            writes_through_browser: false,
            is_resumed: false,
            address_input: Default::default(),
            is_editing_address: false,
            recents: page::stored(RECENTS_KEY).map_or_else(Vec::new, |text| recents::from_text(&text)),
            error: None,
            failover: Failover::default(),
            failover_notice: None,
            dismissed_warning: None,
            unresponsive_members: ordered::Set::new(),
            previous_address: None,
            reached_addresses: ordered::Map::new(),
            focus: None,
            is_utc: page::stored(UTC_KEY).as_deref() == Some("on"),
            is_active: ctx.props().active,
            store_revision: StoreRevision { writes: 0, sampled_ms: 0 },
            has_navigated: false,
            rendered_ms: 0,
            acted_ms: 0,
            is_dirty: false,
            _ticks: Interval::new(TICK_MS, move || tick.emit(())),
            _keys: listen_to_keys(ctx),
            _repeats: ignore_repeats(".live"),
            _tabs: credentials::share(move || on_credentials.emit(())),
            _sign_in_links: credentials::on_link_opened(move || on_link.emit(())),
        };
        live.suggest_address(ctx.props().own_node.as_deref());
        live.follow(Link::parse(&ctx.props().query), ctx);
        live
    }

    fn changed(&mut self, ctx: &Context<Self>, old: &LiveProps) -> bool {
        let props = ctx.props();
        self.is_active = props.active;
        self.acted_ms = clock_ms();
        if !props.active {
            self.emitted_queries.clear();
        }
        let is_entered = props.active && (!old.active || props.query != old.query);
        if props.query != old.query && self.is_echo(&props.query) {
            // Ignore a query that Live emitted itself. It may have emitted newer ones since.
        } else if props.query != old.query && !props.query.is_empty() {
            let mut link = Link::parse(&props.query);
            // The demo's first node may have crashed since the user selected another.
            if link.href() == demo_address() && self.demo_node.is_some() {
                link.node.clone_from(&self.demo_node);
            }
            self.follow(link, ctx);
        } else if is_entered && props.query.is_empty() && self.link.is_simulated() {
            self.leave_demo(ctx);
        } else if is_entered {
            // When the user returns to Live, keep its state and restore the matching URL.
            self.update_url(ctx, false);
        }
        true
    }

    fn update(&mut self, ctx: &Context<Self>, message: Msg) -> bool {
        match message {
            Msg::Session(attempt, event) => {
                let was_live = self.session.connection().is_live();
                let was_pending = self.has_pending_write();
                self.session.on_event(attempt, event);
                if self.session.take_rejection() {
                    self.discard_copies(ctx);
                    return true;
                }
                if !was_live && self.session.connection().is_live() {
                    self.remember_address();
                    if self.modal == Some(Modal::Configure) {
                        self.session.request_config();
                    }
                }
                self.resume_browser_node();
                self.is_dirty = true;
                // Show the outcome of the user's write without delay.
                return was_pending && !self.has_pending_write();
            }
            Msg::Worker(worker, event) => {
                if let Some((id, reply)) = self.browser_node.on_event(worker, event) {
                    self.session.model.borrow_mut().requests.on_reply(id, reply, clock_ms());
                }
                self.writes_through_browser &= self.browser_node.is_running();
                self.is_dirty = true;
                return false;
            }
            Msg::Tick => return self.on_tick(ctx),
            Msg::Open(link) => self.open(link, ctx),
            Msg::Filter(field, text) => {
                *field(&mut self.link) = text;
                self.update_url(ctx, false);
            }
            Msg::Typed(text) => self.address_input = AddressInput { text, error: None },
            Msg::Connect => self.connect_to_typed(ctx),
            Msg::ConnectTo(address) => self.switch_to(&address, ctx),
            Msg::EditAddress(is_shown) => {
                self.is_editing_address = is_shown;
                self.focus = is_shown.then_some(ADDRESS_ID);
            }
            Msg::Disconnect => {
                self.previous_address = None;
                self.session.handle(Input::Disconnect);
            }
            Msg::Retry => self.session.handle(Input::Retry),
            Msg::SignIn(credential) => self.sign_in(&credential),
            Msg::SignOut => {
                credentials::sign_out();
                self.on_credentials_changed(ctx);
            }
            Msg::CredentialsChanged => self.on_credentials_changed(ctx),
            Msg::Dismiss(Dismissal::OtherCluster) => self.session.previous_cluster = None,
            Msg::Dismiss(Dismissal::Warning) => {
                self.dismissed_warning = Some(self.session.model.borrow().condition().kind)
            }
            Msg::Dismiss(Dismissal::Failover) => self.failover_notice = None,
            Msg::Dismiss(Dismissal::Unrecorded) => {
                self.session.model.borrow_mut().queries.missing_from_recording.clear()
            }
            Msg::Dismiss(Dismissal::Error) => self.error = None,
            Msg::Dismiss(Dismissal::LostWrites(writer)) => {
                self.session.model.borrow_mut().queries.lost_writes.dismiss(&writer)
            }
            Msg::Write((command, ttl_ms)) => self.write(command, ttl_ms),
            Msg::AddSampleData => self.add_sample_data(ctx),
            Msg::Failed(title, text) => self.error = Some(ActionError { title, text }),
            Msg::Join => self.join(),
            Msg::Leave => self.browser_node.leave(),
            Msg::WriteThroughBrowser(is_on) => self.writes_through_browser = is_on,
            Msg::OpenInLab => {
                let copy = lab_copy::handoff(&self.session.model.borrow());
                self.has_shared_copy |= copy.is_some();
                copy.into_iter().for_each(|copy| ctx.props().on_lab_copy.emit(Rc::new(copy)));
            }
            Msg::Replay => {
                self.sharing = None;
                self.collect_recording(false);
            }
            Msg::RetryRecording => self.collect_recording(self.exports_recording),
            Msg::Shortcut(shortcut) => self.on_shortcut(shortcut, ctx),
            Msg::Share(intent) => self.on_share(intent, ctx),
            Msg::Copied(copied) => self.on_copied(copied),
            Msg::Modal(modal) => {
                self.modal = modal;
                if self.modal == Some(Modal::Configure) {
                    self.session.request_config();
                }
            }
            Msg::ToggleUtc => {
                self.is_utc = !self.is_utc;
                page::store(UTC_KEY, if self.is_utc { "on" } else { "off" });
            }
            Msg::SingleKeys(is_on) => page::set_single_keys(is_on),
            Msg::Configure(members, changes) => self.session.configure(&members, &changes),
        }
        self.acted_ms = clock_ms();
        true
    }

    fn view(&self, ctx: &Context<Self>) -> Html {
        self.page(ctx)
    }

    fn rendered(&mut self, ctx: &Context<Self>, _first: bool) {
        self.rendered_ms = clock_ms();
        self.is_dirty = false;
        if let Some(id) = self.focus.take_if(|id| page::has_element(id)) {
            page::focus(id);
            // On a phone, the focus would scroll the status line and the tabs out of view.
            if id == CONTENT_ID {
                page::to_top();
            }
        }
        // A link usually disappears with the page that contains it, and keyboard users would lose their place.
        if std::mem::take(&mut self.has_navigated) && ctx.props().active && page::is_focus_lost() {
            page::focus(CONTENT_ID);
            page::to_top();
        }
        if let Some(status) = self.session.model.borrow().status.as_ref()
            && ctx.props().active
        {
            let subject = status.state_kind.as_deref().unwrap_or(self.link.tab.title());
            page::set_title(&format!("{subject} · {} · Rumormill", status.cluster));
        }
    }
}

impl Live {
    fn on_tick(&mut self, ctx: &Context<Self>) -> bool {
        let phase = std::mem::discriminant(self.session.connection().phase());
        let now_ms = clock_ms();
        let suspended_ms = self.session.tick();
        self.failover.on_suspended(suspended_ms);
        if let Some(recording) = self.session.take_recording() {
            self.on_recording(recording, ctx);
        }
        self.return_after_failed_switch(ctx);
        self.fail_over(ctx);
        if !self.is_active {
            return false;
        }
        let mut demand = demand(&self.link, &self.session.model.borrow());
        if page::is_hidden() {
            // Samples make the members trace their messages.
            demand.gossip = None;
        }
        self.session.poll(demand);
        let shows_samples = demand.gossip.is_some_and(|focus| focus.takes_samples);
        // A later problem gets a new notice.
        self.dismissed_warning.take_if(|kind| {
            let view = self.session.model.borrow();
            let condition = view.condition();
            condition.kind != *kind
                || (condition.is_well() && partition_warning(&members::rows(&view, now_ms)).is_none())
        });
        let writes = self.session.model.borrow().writes_at(u64::MAX);
        if writes != self.store_revision.writes && now_ms >= self.store_revision.sampled_ms + HISTORY_MIN_MS {
            self.store_revision = StoreRevision { writes, sampled_ms: now_ms };
        }
        self.is_dirty |= std::mem::discriminant(self.session.connection().phase()) != phase;
        let changed_ms = self.session.model.borrow().changed_ms.max(self.acted_ms);
        let is_busy = shows_samples || now_ms < changed_ms + BUSY_MS || !self.session.connection().is_live();
        now_ms >= self.rendered_ms + if self.is_dirty && is_busy { RENDER_MIN_MS } else { RENDER_MAX_MS }
    }

    fn has_pending_write(&self) -> bool {
        self.session.model.borrow().requests.iter().any(|request| request.is_pending())
    }

    /// Applies the state in a URL, and connects to its node if that is not the current one.
    fn follow(&mut self, link: Link, ctx: &Context<Self>) {
        let is_current =
            |node: &String| parse_address(node).ok().as_ref() == self.session.connection().address();
        let node = link
            .node
            .clone()
            .filter(|node| self.session.connection().address().is_none() || !is_current(node));
        // After a failover, older entries of the browser's history name the failed node.
        let node = node.filter(|node| !self.is_abandoned(node));
        if link.is_simulated() && !self.link.is_simulated() {
            self.link_before_demo = self.link.clone();
        }
        self.set_link(link);
        match node {
            Some(node) => self.connect_to(&node, false, ctx),
            None => self.update_url(ctx, false),
        }
    }

    /// Navigates to a tab or a selection, and adds a browser history entry.
    pub(super) fn open(&mut self, link: Link, ctx: &Context<Self>) {
        // Another view can replace the selector.
        if page::has_focus(shortcuts::VIEW_ID) && link.tab == Tab::Gossip {
            self.focus = Some(shortcuts::VIEW_ID);
        }
        self.set_link(link);
        self.update_url(ctx, true);
    }

    fn set_link(&mut self, link: Link) {
        if link.tab != self.link.tab {
            // A phone scrolls the page. On a wider screen, the tabs share one scrolling element.
            page::to_top();
            page::scroll_to_start(CONTENT_ID);
        }
        self.link = link;
        self.has_navigated = true;
    }

    /// Returns from the demo in this tab to the user's own nodes, or to the form that asks for their address.
    fn leave_demo(&mut self, ctx: &Context<Self>) {
        let own_node = ctx.props().own_node.as_deref();
        self.session.close();
        self.failover.reset();
        self.failover_notice = None;
        self.suggest_address(own_node);
        let mut link = std::mem::take(&mut self.link_before_demo);
        link.node = link.node.or(own_node.map(str::to_owned));
        self.follow(link, ctx);
    }

    /// Returns `true` if Live emitted this query itself. If so, forgets it and all older queries.
    fn is_echo(&mut self, query: &AttrValue) -> bool {
        let at = self.emitted_queries.iter().position(|emitted_queries| emitted_queries == query);
        if let Some(at) = at {
            self.emitted_queries.drain(..=at);
        }
        at.is_some()
    }

    /// Updates the URL to match the current state. If `is_step` is set, the change adds a browser
    /// history entry.
    pub(super) fn update_url(&mut self, ctx: &Context<Self>, is_step: bool) {
        self.link.node = self.session.connection().address().map(NodeAddress::label);
        if self.link.is_simulated() {
            self.demo_node.clone_from(&self.link.node);
        }
        let query: AttrValue = self.link.to_string().into();
        if self.emitted_queries.back().unwrap_or(&ctx.props().query) != &query {
            self.emitted_queries.push_back(query.clone());
        }
        ctx.props().on_query.emit((query, is_step));
    }
}

/// Returns the data that the tab in `link` needs from the members.
fn demand<'a>(link: &'a Link, view: &View) -> Demand<'a> {
    if view.state_kind().is_some() {
        let focus = Focus { member: link.member.as_ref(), takes_samples: true, ..Focus::default() };
        return Demand { gossip: Some(focus), ..Demand::default() };
    }
    let key = link.key.as_deref();
    let gossip = gossip_focus::focus(link, view);
    match link.tab {
        Tab::Overview => Demand { reports: true, gossip, ..Demand::default() },
        // The hint for a single node needs that node's report.
        Tab::Gossip if link.view.is_none() => {
            Demand { reports: view.members.len() == 1, gossip, ..Demand::default() }
        }
        Tab::Gossip => {
            Demand { reports: true, propagation: link.view != Some(ViewKind::Matrix), key, gossip: None }
        }
        Tab::Nodes => Demand { reports: true, ..Demand::default() },
        Tab::Keys => Demand { reports: false, propagation: key.is_some(), key, gossip: None },
        Tab::Services | Tab::Events => Demand::default(),
    }
}

/// Installs the listener for keyboard shortcuts, which apply only while Live is visible.
fn listen_to_keys(ctx: &Context<Live>) -> Listener {
    let link = ctx.link().clone();
    page::on_key(move |key| {
        let is_active = link.get_component().is_some_and(|live| live.is_active);
        let shortcut = if is_active { shortcuts::shortcut(&key, page::single_keys()) } else { None };
        shortcut.inspect(|shortcut| link.send_message(Msg::Shortcut(*shortcut))).is_some()
    })
}
