//! The layout of Live: the controls, the cluster diagram and the side panel. This module passes each part its
//! data, and the `Live` component handles the resulting messages.

use super::component::{AGE_EVERY_MS, Live};
use super::member::MemberRow;
use super::model::state::View;
use super::msg::{Beside, Msg};
use super::panel::configure::Configure;
use super::panel::health::HealthPanel;
use super::panel::inspector::inspector;
use super::panel::keys::KeysPanel;
use super::panel::members::MembersTable;
use super::panel::spread::SpreadPanel;
use super::panel::traffic::TrafficPanel;
use crate::route::{Route, Section};
use crate::share::dialog as share;
use crate::ui::{self, Button, ButtonKind, Empty, IconName, Panel, way};
use yew::prelude::*;

impl Live {
    /// Returns `true` if a full-width list replaces the diagram.
    fn is_list(&self) -> bool {
        matches!((self.beside, self.is_wide), (Beside::Keys, true) | (Beside::Members | Beside::Services, _))
    }

    /// Restores the diagram if a list has replaced it.
    pub(super) fn show_picture(&mut self) {
        if self.is_list() {
            (self.beside, self.is_wide) = (Beside::Keys, false);
        }
    }

    /// Renders the Share and Help buttons of the top bar.
    pub(super) fn controls(&self, ctx: &Context<Self>) -> Html {
        html! {
            <>
                <Button label="Share" icon={IconName::Share} testid="live-share"
                    title="A link to this view, a picture, tables, and what the members remember"
                    onclick={ctx.link().callback(|()| Msg::Share(share::Intent::Open))} />
                <Button label="Help" icon={IconName::Help} icon_only=true kind={ButtonKind::Quiet} shortcut="?"
                    testid="live-help-open" onclick={ctx.link().callback(|()| Msg::Help(true))} />
            </>
        }
    }

    /// Renders the diagram and the side panel, once the first snapshot has arrived. Hidden panels stay
    /// mounted, so that they keep tracking their data.
    pub(super) fn panels(&self, ctx: &Context<Self>, view: &View, is_stale: bool) -> Html {
        let link = ctx.link();
        let model = self.shown_model();
        let revisions = &view.revisions;
        let on_ask = link.callback(Msg::Command);
        let deselect = ui::back("live-deselect", link.callback(|()| Msg::Select(None)));
        let ages_ms = model.now_ms() / AGE_EVERY_MS * AGE_EVERY_MS;
        let can_write = if self.writes_as_tab {
            self.tab.is_member()
        } else {
            self.session.connection().is_live() && !view.is_read_only
        };
        html! {
            <>
                <div class={classes!("lab-body", "live-body", is_stale.then_some("is-stale"), self.is_list().then_some("is-list"))}
                    data-beside={self.beside.as_str()}>
                    if !self.is_list() {
                        { self.members_panel(ctx, model, revisions, ages_ms) }
                    }
                    <div class="lab-side">
                    <KeysPanel model={model.clone()} present={self.session.model().clone()} revision={(revisions.entries, revisions.requests)}
                        now_ms={ages_ms} {can_write} {on_ask} sought={self.sought.clone()}
                        on_seek={link.callback(Msg::Seek)} ways={self.ways(ctx, view)} is_wide={self.is_wide} on_wide={link.callback(|()| Msg::Wide)} />
                    if self.beside == Beside::Members {
                        <MembersTable model={model.clone()} revision={(revisions.members, revisions.around)} now_ms={ages_ms}
                            selected={None} on_select={link.callback(Msg::Select)} back={back(ctx)} />
                    }
                    <SpreadPanel model={model.clone()} revision={revisions.around} actions={back(ctx)} writes_as_tab={self.writes_as_tab}
                        active={ctx.props().active && self.beside == Beside::Spread} />
                    { inspector(model, self.selected.as_ref(), deselect, &link.callback(Msg::ConnectTo), ages_ms) }
                    { self.events(ctx, view, back(ctx)) }
                    <HealthPanel model={model.clone()} revision={revisions.around} back={back(ctx)} />
                    <TrafficPanel model={model.clone()} revision={revisions.node} active={ctx.props().active}
                        is_dark={ctx.props().is_dark} actions={back(ctx)} />
                    <Panel title="This tab" testid="live-tab-panel" class="live-own" scrolls=true actions={back(ctx)}>
                        { self.own_tab(ctx, view) }
                    </Panel>
                    </div>
                </div>
                if self.is_configuring {
                    <Configure model={self.session.model().clone()} revision={revisions.around} members={self.configurable()}
                        on_tune={link.callback(|(members, changes)| Msg::Tune(members, changes))}
                        onclose={link.callback(|()| Msg::Configure(false))} />
                }
            </>
        }
    }

    fn own_tab(&self, ctx: &Context<Self>, view: &View) -> Html {
        let link = ctx.link();
        let row = MemberRow {
            can_join: view.is_current(),
            node_store: view.status.as_ref().map(|status| status.store.hash.clone()),
            writes_as_tab: self.writes_as_tab,
            on_join: link.callback(|()| Msg::Join),
            on_leave: link.callback(|()| Msg::Leave),
            on_writes_as_tab: link.callback(Msg::WriteAsTab),
        };
        row.html(&self.tab)
    }

    /// Renders the links to the other panels and actions.
    fn ways(&self, ctx: &Context<Self>, view: &View) -> Html {
        let link = ctx.link();
        let beside = |what| link.callback(move |_: MouseEvent| Msg::Beside(what));
        let around = &self.shown_model().view.borrow().around;
        let open = around.remembered.troubles.iter().filter(|it| it.is_open()).count();
        html! {
            <nav class="ways live-ways" aria-label="More">
                { way(marked("Events", open, "ongoing"), "live-open-events", beside(Beside::Events)) }
                { way("Members", "live-open-members", beside(Beside::Members)) }
                { way(marked("Services", around.services_not_up(), "not up"), "live-open-services", beside(Beside::Services)) }
                { way("How it spread", "live-open-spread", beside(Beside::Spread)) }
                { way("Traffic", "live-open-traffic", beside(Beside::Traffic)) }
                if !view.is_read_only {
                    { way(if self.writes_as_tab { "You write as this tab" } else { "Join from here" }, "live-open-tab", beside(Beside::Tab)) }
                }
                { way("Try it in the Lab", "live-what-if", link.callback(|_: MouseEvent| Msg::WhatIf)) }
                if view.is_current() {
                    { way("Configure", "live-configure-open", link.callback(|_: MouseEvent| Msg::Configure(true))) }
                }
            </nav>
        }
    }
}

/// Renders a link's label, with the number of items that need attention if there are any.
fn marked(label: &'static str, count: usize, what: &str) -> Html {
    html! { <>{ label } if count > 0 { <b class="way-count num" title={format!("{count} {what}")}>{ count }</b> }</> }
}

/// Renders the button that returns to the key list.
fn back(ctx: &Context<Live>) -> Html {
    ui::back("live-back", ctx.link().callback(|()| Msg::Beside(Beside::Keys)))
}

/// Renders the placeholder that is shown until the first snapshot arrives.
pub(super) fn welcome(is_trying: bool) -> Html {
    if is_trying {
        return html! {
            <Empty title="Waiting for the node’s first word">
                <p>{ "As soon as it speaks, its members, keys and traffic stand here." }</p>
            </Empty>
        };
    }
    html! {
        <Empty title="A window on a real cluster">
            <p>{ "Type the address of any node above. The page then shows the cluster as that node sees it: who is \
                alive, what each knows, keys and counters, and every message as it happens." }</p>
            <p>{ "No cluster at hand? The " }<a href={Route::to(Section::Lab, "").to_string()}>{ "Lab" }</a>{ " runs one in \
                this page. " }<code>{ "rumormill demo" }</code>{ " starts five nodes on this machine, and opens their \
                dashboard." }</p>
        </Empty>
    }
}
