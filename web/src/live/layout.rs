//! The layout of Live: the tab bar, the status line, the notices and the current tab.

use super::component::{ActionError, CONTENT_ID, FailoverNotice, Live};
use super::dial::token::Claims;
use super::gossip::{GossipTab, RoomTab, StateTab};
use super::model::gossip_tab::gossip_focus::topic;
use super::model::labels::Severity;
use super::model::link::{Link, Tab};
use super::model::nodes_tab::members;
use super::model::overview_tab::summary::{Summary, partition_warning};
use super::model::state::View;
use super::msg::{Dismissal, Modal, Msg};
use super::panel::browser_node::BrowserNodePanel;
use super::panel::cells::{tone, with_code};
use super::panel::configure::Configure;
use super::panel::connect::{address_form, node_selector, welcome};
use super::panel::help::help;
use super::panel::menu::live_menu;
use super::panel::sign_in::SignIn;
use super::panel::status;
use super::panel::undo::{abort_dialog, undo_dialog};
use super::screen::Screen;
use super::session::clock_ms;
use super::shop::{Shop, is_shop};
use super::tabs::{
    events::EventsTab, keys::KeysTab, node::NodePage, nodes::NodesTab, overview, services::ServicesTab,
    topology,
};
use crate::browser::{page, time::zone_minutes};
use crate::format::{capitalized, set_zone};
use crate::ui::{Announcer, Button, Notice, Tone};
use rumormill_api::demo::gossip::Topic;
use rumormill_api::{NodeCondition, Protection, Role};
use rumormill_core::Status;
use std::rc::Rc;
use yew::prelude::*;

impl Live {
    pub(super) fn page(&self, ctx: &Context<Self>) -> Html {
        set_zone((!self.is_utc).then(zone_minutes));
        let connection = self.session.connection();
        let now_ms = clock_ms();
        let view = self.session.model.borrow();
        let screen = Rc::new(self.screen(ctx, &view, now_ms));
        let has_data = view.status.is_some();
        html! {
            <div class="live" data-testid="live" data-state={status::state_name(connection)} data-node={view.node().map(ToString::to_string)}>
                if has_data {
                    <div class="live-bar">{ tab_bar(&screen) }{ node_selector(self.candidates(&view), &view, &screen.on) }</div>
                }
                { status::source_bar(connection, &screen, now_ms) }
                if screen.is_active { { live_menu(self, &screen) } }
                if has_data && (!connection.is_live() || self.is_editing_address) {
                    { address_form(self, &screen.on) }
                }
                { self.notices(&screen, now_ms) }
                if has_data {
                    <div class={classes!("live-content", (!view.is_current()).then_some("is-stale"))} id={CONTENT_ID} tabindex="-1"
                        data-testid="live-content-area" data-tab={screen.link.tab.as_str()}>
                        if view.state_kind().is_some() {
                            <StateTab screen={Rc::clone(&screen)} />
                        } else {
                            { self.tab(&screen) }
                            // The editor keeps an unsaved value while another tab is shown.
                            <KeysTab screen={Rc::clone(&screen)} />
                        }
                    </div>
                } else {
                    <div class="live-cards">
                        { welcome(self, &screen.on) }
                        if let Some((challenge, address)) = connection.challenge().zip(connection.address()) {
                            <SignIn address={address.clone()} challenge={challenge.clone()} on_sign_in={screen.on.reform(Msg::SignIn)} />
                        }
                    </div>
                }
                { self.share_dialog(&screen) }
                { self.modal(&screen) }
                <Announcer text={status::announcement(connection, &screen)} testid="live-announcer" />
            </div>
        }
    }

    fn screen(&self, ctx: &Context<Self>, view: &View, now_ms: u64) -> Screen {
        let (closed_tabs, rows): (Vec<_>, Vec<_>) =
            members::rows(view, now_ms).into_iter().partition(|row| row.is_closed_tab());
        let has_key = view.status.as_ref().is_some_and(|status| status.protection == Protection::Key);
        // A proxy may add the credential, in which case only the badge indicates the role.
        let role = if !has_key {
            Role::Admin
        } else if view.can_join {
            Role::Write
        } else {
            Role::Read
        };
        let token = if has_key { self.session.credential() } else { None };
        let claims = token.and_then(|token| Claims::of(&token));
        let claims = claims.unwrap_or(Claims { role, name: String::new(), prefixes: Vec::new() });
        Screen {
            model: Rc::clone(&self.session.model),
            // A node without a store has only the stage.
            link: if view.state_kind().is_some() {
                Link { tab: Tab::Gossip, view: None, ..self.link.clone() }
            } else {
                self.link.clone()
            },
            summary: Summary::new(view, &rows),
            rows,
            closed_tabs,
            now_us: if view.is_current() { view.node_clock_us(now_ms) } else { view.updated_us() },
            can_write: match self.writes_through_browser {
                true => self.browser_node.is_member(),
                false => self.session.connection().is_live() && claims.role >= Role::Write,
            },
            claims,
            api: self.session.api(),
            store_revision: self.store_revision.writes,
            canvas: self.canvas.clone(),
            is_active: ctx.props().active,
            is_dark: ctx.props().is_dark,
            on: ctx.link().callback(|message: Msg| message),
        }
    }

    fn tab(&self, screen: &Rc<Screen>) -> Html {
        let props = || Rc::clone(screen);
        match self.link.tab {
            Tab::Overview => {
                html! { <>if is_shop(screen) { <Shop screen={props()} /> }{ overview::overview(screen) }</> }
            }
            Tab::Nodes if self.link.member.is_some() => html! { <NodePage screen={props()} /> },
            Tab::Nodes => {
                let panel = BrowserNodePanel {
                    node: &self.browser_node,
                    screen,
                    writes_through_browser: self.writes_through_browser,
                };
                html! { <><NodesTab screen={props()} />{ panel.html() }</> }
            }
            Tab::Services => html! { <ServicesTab screen={props()} /> },
            Tab::Keys => Html::default(),
            Tab::Events => html! { <EventsTab screen={props()} /> },
            Tab::Gossip => match self.link.view {
                Some(view) => topology::topology(screen, view),
                None if topic(&self.link, &screen.view()) == Some(Topic::Room) => {
                    html! { <RoomTab screen={props()} /> }
                }
                None => html! { <GossipTab screen={props()} /> },
            },
        }
    }

    /// Renders the notices about connection failures and their consequences.
    fn notices(&self, screen: &Screen, now_ms: u64) -> Html {
        let view = screen.view();
        let notice = |title: String, text: Html, testid: &'static str, dismissal: Dismissal| {
            let onclose: Callback<()> = screen.send(move || Msg::Dismiss(dismissal.clone()));
            html! { <Notice tone={Tone::Warn} {title} {testid} {onclose}><p>{ text }</p></Notice> }
        };
        let cluster = self.session.previous_cluster.as_ref().zip(view.status.as_ref()).map(|(before, status)| {
            let text = format!("The node at this address now belongs to the cluster {}, and no longer to {before}. Check the address.", status.cluster);
            notice("Different cluster".into(), text.into(), "live-other-cluster", Dismissal::OtherCluster)
        });
        let failover =
            self.failover_notice.as_ref().zip(view.node()).map(|(FailoverNotice { lost, .. }, own)| {
                let has_left =
                    view.members.get(lost).is_some_and(|member| member.view.status == Status::Left);
                notice(
                    format!("{lost} {}", if has_left { "has left the cluster" } else { "is not responding" }),
                    format!("The dashboard has switched to {own}.").into(),
                    "live-failover",
                    Dismissal::Failover,
                )
            });
        let condition = view.condition();
        let warning = if !view.is_current() || self.dismissed_warning == Some(condition.kind) {
            None
        } else if condition.is_well() {
            partition_warning(&screen.rows)
                .map(|(title, text)| notice(title, text.into(), "live-partition", Dismissal::Warning))
        } else {
            // A node of 0.8.0 is unknown until it has been queried.
            let title = view.sync().and(view.doubt());
            title.map(|title| {
                notice(title, with_code(&explain(&condition)), "live-condition", Dismissal::Warning)
            })
        };
        let error = self.error.as_ref().map(|ActionError { title, text }| {
            notice((*title).into(), text.clone().into(), "live-error", Dismissal::Error)
        });
        let lost = view.queries.lost_writes.warnings(&view, now_ms).into_iter().map(|(writer, text)| {
            notice(
                "Writes may be lost".into(),
                text.into(),
                "live-lost-writes",
                Dismissal::LostWrites(writer),
            )
        });
        let failure =
            status::failure(self.session.connection(), view.node(), now_ms, screen.send(|| Msg::Retry));
        html! { <div class="live-notices">{ failure }{ cluster }{ failover }{ warning }{ error }{ unrecorded(screen) }{ for lost }</div> }
    }

    fn modal(&self, screen: &Rc<Screen>) -> Html {
        let onclose = screen.send(|| Msg::Modal(None));
        match &self.modal {
            None => Html::default(),
            Some(Modal::Undo(undo)) => undo_dialog(screen, undo),
            Some(Modal::AbortRollout { key, id }) => abort_dialog(screen, key, id),
            Some(Modal::Help) => help(
                screen.view().state_kind().is_none(),
                page::single_keys(),
                screen.on.reform(Msg::SingleKeys),
                onclose,
            ),
            Some(Modal::Configure) => {
                // The edits must not reach another node after a failover.
                let node = screen.view().node().map(ToString::to_string).unwrap_or_default();
                html! { <Configure key={node} screen={Rc::clone(screen)} members={self.queryable()} {onclose} /> }
            }
        }
    }
}

/// Renders the links to the tabs, each with the number of items in it that need attention.
fn tab_bar(screen: &Screen) -> Html {
    let tab = |tab: Tab| {
        let summary = &screen.summary;
        let (count, what, severity) = match tab {
            Tab::Nodes => (summary.nodes - summary.nodes_up, "not up", summary.nodes_severity()),
            Tab::Services => (summary.instances.failing(), "failing instances", summary.services_severity()),
            Tab::Events => (summary.failure_count(), "open", summary.worst_severity()),
            _ => (0, "", Severity::Info),
        };
        let class = classes!("live-count", "num", tone(severity, Tone::Still).class());
        html! {
            <a class="live-tab-link" href={screen.link.to(tab).href()} aria-current={(tab == screen.link.tab).then_some("page")}
                data-testid={format!("live-tab-{}", tab.as_str())}>
                { tab.title() }
                if count > 0 { <b {class} title={format!("{count} {what}")}>{ count }</b> }
            </a>
        }
    };
    let tabs = if screen.view().state_kind().is_some() { &[Tab::Gossip][..] } else { &Tab::ALL };
    html! { <nav class="live-tabs" aria-label="Cluster">{ for tabs.iter().copied().map(tab) }</nav> }
}

/// Returns the reason and the remedy as sentences.
fn explain(condition: &NodeCondition) -> String {
    let parts = condition.reason.iter().chain(&condition.remedy);
    parts.map(|part| capitalized(part) + ".").collect::<Vec<_>>().join(" ")
}

/// Renders the notice for a recording from which members are missing.
fn unrecorded(screen: &Screen) -> Html {
    let missing = &screen.view().queries.missing_from_recording;
    let onclose: Callback<()> = screen.send(|| Msg::Dismiss(Dismissal::Unrecorded));
    html! {
        if !missing.is_empty() {
            <Notice tone={Tone::Warn} title="The recording is incomplete" testid="live-unrecorded" {onclose}>
                <p class="live-retry">
                    { format!("It has no trace from {missing}.") }
                    <Button label="Retry" testid="live-record-again" onclick={screen.send(|| Msg::RetryRecording)} />
                </p>
            </Notice>
        }
    }
}
