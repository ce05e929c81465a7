//! The data from which one render of the tabs is built.

use super::api::Api;
use super::dial::token::Claims;
use super::model::link::Link;
use super::model::nodes_tab::members::MemberRow;
use super::model::overview_tab::summary::Summary;
use super::model::state::View;
use super::msg::Msg;
use super::session::Model;
use rumormill_api::Role;
use std::{cell::Ref, rc::Rc};
use yew::prelude::*;

#[derive(Debug)]
pub(super) struct Screen {
    pub model: Model,
    pub link: Link,
    /// The members except for closed browser tabs, in natural order.
    pub rows: Vec<MemberRow>,
    pub closed_tabs: Vec<MemberRow>,
    pub summary: Summary,
    /// The time of the render, in microseconds on the connected node's clock.
    pub now_us: u64,
    /// The session's permissions. Without a cluster key, it has the admin role.
    pub claims: Claims,
    /// The connected node's HTTP API, while the dashboard is connected.
    pub api: Option<Api>,
    /// Whether the dashboard is connected and authorised to write.
    pub can_write: bool,
    /// Changes when the store does, but at most once per second.
    pub store_revision: u64,
    /// The canvas of the graph.
    pub canvas: NodeRef,
    /// Whether Live is the visible section of the dashboard.
    pub is_active: bool,
    pub is_dark: bool,
    pub on: Callback<Msg>,
}

/// Each render creates a new screen, so screens are compared by identity.
impl PartialEq for Screen {
    fn eq(&self, other: &Self) -> bool {
        std::ptr::eq(self, other)
    }
}

impl Screen {
    pub(super) fn view(&self) -> Ref<'_, View> {
        self.model.borrow()
    }

    /// Returns the API if the session has the admin role.
    pub(super) fn admin_api(&self) -> Option<&Api> {
        if self.claims.role == Role::Admin { self.api.as_ref() } else { None }
    }

    /// Returns the API if the session may read the history.
    pub(super) fn history_api(&self) -> Option<Api> {
        self.admin_api().cloned()
    }

    /// Returns the API if the session may start and abort rollouts, and the connected node has listed them.
    pub(super) fn rollout_api(&self) -> Option<&Api> {
        let is_supported = self.view().queries.rollouts.list.is_some();
        if is_supported && self.claims.role >= Role::Write { self.api.as_ref() } else { None }
    }

    /// Returns the API if the connected node can compare bundles.
    pub(super) fn bundle_api(&self) -> Option<Api> {
        if self.view().supports_deployments() { self.api.clone() } else { None }
    }

    /// Returns the API if the connected node can list the leaves, and the session may read that list.
    pub(super) fn leaves_api(&self) -> Option<Api> {
        if self.view().supports_leaves() && self.claims.prefixes.is_empty() { self.api.clone() } else { None }
    }

    /// Returns a callback that stores its text in a field of the link.
    pub(super) fn filter(&self, field: fn(&mut Link) -> &mut String) -> Callback<String> {
        self.on.reform(move |text| Msg::Filter(field, text))
    }

    /// Returns a callback that sends the message that `message` creates.
    pub(super) fn send<E: 'static>(&self, message: impl Fn() -> Msg + 'static) -> Callback<E> {
        self.on.reform(move |_| message())
    }
}

#[derive(Clone, Debug, PartialEq, Properties)]
pub(super) struct ScreenProps {
    pub screen: Rc<Screen>,
}
