//! The actions of the `Live` component: connecting, joining the cluster, writing, handling shortcuts and
//! storing recent addresses. `component.rs` decides when they run, and the session holds their results.

use super::component::Live;
use super::dial::{read, recents};
use super::model::around;
use super::model::shortcuts::{self, Intent, SEARCH_ID, WRITE_ID};
use super::model::time::Turn;
use super::msg::{Beside, Msg};
use super::panel::status;
use crate::browser::{Listener, page};
use rumormill_api::exact::{Command, Reply};
use rumormill_core::{NodeId, sort::sort_by};
use yew::prelude::*;

/// Maximum number of seed addresses for this tab's member: the observed node, and two others in case
/// it fails.
const JOIN_AT_MAX: usize = 3;

pub(super) const RECENTS_KEY: &str = "rumormill.live.recent";

impl Live {
    pub(super) fn connect_to(&mut self, text: &str, ctx: &Context<Self>) {
        match read(text) {
            Ok(address) => {
                self.typed = address.label();
                self.error = None;
                self.is_remembered = false;
                self.is_elsewhere = false;
                self.back_to = None;
                self.turn(Turn::Follow);
                self.session.connect(address);
                self.tell(ctx, true);
            }
            Err(error) => {
                self.typed = text.to_owned();
                self.error = Some(error.to_string().into());
            }
        }
    }

    /// Switches to another node automatically. Unlike a switch that the user requests, this adds no browser
    /// history entry.
    pub(super) fn look_through(&mut self, text: &str, ctx: &Context<Self>) {
        if let Ok(address) = read(text) {
            self.typed = address.label();
            self.is_remembered = false;
            self.session.connect(address);
            self.tell(ctx, false);
        }
    }

    pub(super) fn on_key(&mut self, intent: Intent, ctx: &Context<Self>) -> bool {
        match intent {
            Intent::Help => self.is_helping = true,
            Intent::Search => (self.beside, self.focus) = (Beside::Events, Some(SEARCH_ID)),
            Intent::Write => (self.beside, self.focus) = (Beside::Keys, Some(WRITE_ID)),
            Intent::Close if self.is_wide && self.beside == Beside::Keys => self.is_wide = false,
            Intent::Show(what) => ctx.link().send_message(Msg::Show(what)),
            Intent::Turn(turn) => self.turn(turn),
            Intent::Close if self.session.model().view.borrow().around.message.is_some() => {
                self.session.look_at(None);
            }
            Intent::Close
                if !matches!(self.beside, Beside::Keys | Beside::Member) && self.selected.is_some() =>
            {
                self.beside = Beside::Member;
            }
            Intent::Close => ctx.link().send_message(Msg::Select(None)),
        }
        true
    }

    /// Returns the members that can be queried and configured, with the observed node first.
    pub(super) fn configurable(&self) -> Vec<NodeId> {
        let view = self.session.model().view.borrow();
        let mut members: Vec<_> = around::asked(view.members.values()).map(|member| &member.view).collect();
        sort_by(&mut members, |a, b| b.is_self.cmp(&a.is_self));
        members.into_iter().map(|member| member.id.clone()).collect()
    }

    /// Joins the cluster as a browser client through the observed node, with other members as fallbacks.
    pub(super) fn join(&mut self) {
        let view = self.session.model().view.borrow();
        let (Some(status), Some(address)) = (&view.status, self.session.connection().address()) else {
            return;
        };
        let mut at = vec![address.gossip_url()];
        for (_, other) in status::addressed_members(&view, rumormill_core::Status::is_active) {
            if at.len() < JOIN_AT_MAX
                && let Ok(other) = read(&other)
                && !at.contains(&other.gossip_url())
            {
                at.push(other.gossip_url());
            }
        }
        let (cluster, tuning) = (status.cluster.clone(), status.tuning);
        drop(view);
        self.tab.join(cluster, at, tuning);
    }

    /// Rejoins the cluster if this tab was a member before the page was reloaded.
    pub(super) fn resume(&mut self) {
        if self.is_resumed || !self.session.connection().is_live() {
            return;
        }
        let cluster = self.session.model().view.borrow().status.as_ref().map(|status| status.cluster.clone());
        let Some(cluster) = cluster else { return };
        self.is_resumed = true;
        if !self.tab.is_wanted() && self.tab.was_member_of(&cluster) {
            self.join();
        }
    }

    pub(super) fn ask(&mut self, ask: Command, ttl_ms: Option<u64>) {
        // A write applies to the present, so return to live mode to show its result.
        self.turn(Turn::Follow);
        if !self.writes_as_tab {
            self.session.ask(ask, ttl_ms);
            return;
        }
        let id = self.session.note(ask.clone());
        if !self.tab.write(id, &ask, ttl_ms) {
            let outcome = Reply::Refused("this tab is no member, so a write would reach nobody".to_owned());
            self.session.noted(id, outcome);
        }
    }

    /// Fills an empty address field with the node that served the dashboard, or else the most recently
    /// used address.
    pub(super) fn suggest(&mut self, own_node: Option<&str>) {
        if self.typed.is_empty() {
            let own = own_node.and_then(|node| read(node).ok()).map(|address| address.label());
            self.typed = own.or_else(|| self.recents.first().cloned()).unwrap_or_default();
        }
    }

    /// Adds the current address to the recent addresses once a node has responded there.
    pub(super) fn remember(&mut self) {
        if self.is_remembered || !self.session.connection().is_live() {
            return;
        }
        self.is_remembered = true;
        if let Some(address) = self.session.connection().address() {
            self.recents = recents::with(&self.recents, &address.label());
            // If the browser denies storage, the list lasts only until the page is closed.
            page::store(RECENTS_KEY, &recents::to_text(&self.recents));
        }
    }
}

/// Installs the listener for keyboard shortcuts, which apply only while Live is visible.
pub(super) fn listen_to_keys(ctx: &Context<Live>) -> Listener {
    let link = ctx.link().clone();
    page::on_key(move |key| {
        let is_active = link.get_component().is_some_and(|place| place.is_active);
        let intent = shortcuts::intent(&key, page::single_keys()).filter(|_| is_active);
        let is_heard = intent.is_some();
        intent.into_iter().for_each(|intent| link.send_message(Msg::Key(intent)));
        is_heard
    })
}
