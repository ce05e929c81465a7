//! The user's actions in Live: connecting, signing in, writing, joining the cluster and using shortcuts.

use super::component::{AddressInput, CONTENT_ID, Live, RECENTS_KEY};
use super::dial::{credentials, parse_address, recents, token};
use super::model::link::Tab;
use super::model::shortcuts::{KEY_FIELD_ID, SEARCH_ID, Shortcut};
use super::model::values::value_from;
use super::msg::{Modal, Msg};
use super::session::clock_ms;
use crate::address::NodeAddress;
use crate::browser::page;
use rumormill_api::exact::{Command, Reply};
use rumormill_core::{NodeId, sort::sort_by};
use serde_json::json;
use yew::prelude::*;

/// Maximum number of seed addresses for the browser node: the connected node, and two others in case it fails.
const SEEDS_MAX: usize = 3;

/// The keys and values of the sample data.
const SAMPLE_KEYS: [(&str, &str); 4] = [
    ("sample/db/pool_size", "20"),
    ("sample/db/url", "postgres://db.example:5432/shop"),
    ("sample/features", r#"{"dark_mode":true,"checkout":"v2"}"#),
    ("sample/greeting", "hello"),
];

/// The service names, instance IDs and ports of the sample data.
const SAMPLE_INSTANCES: [(&str, &str, u16); 3] = [
    ("sample-web", "sample-web-1", 8080),
    ("sample-web", "sample-web-2", 8081),
    ("sample-db", "sample-db", 5432),
];

impl Live {
    /// Connects to the address in the address field. If it is a dashboard link, its login code signs the user in.
    pub(super) fn connect_to_typed(&mut self, ctx: &Context<Self>) {
        let typed = self.address_input.text.clone();
        if let Some((address, code)) = parse_address(&typed).ok().zip(token::credential(&typed)) {
            credentials::set(&address.observe_url(), Some(code));
        }
        self.failover.reset();
        self.focus = Some(CONTENT_ID);
        self.connect_to(&typed, true, ctx);
    }

    /// Switches to another member. If that fails, Live returns to the current one.
    pub(super) fn switch_to(&mut self, address: &str, ctx: &Context<Self>) {
        let connection = self.session.connection();
        let before = if connection.is_live() { connection.address().map(NodeAddress::label) } else { None };
        self.failover.reset();
        self.connect_to(address, true, ctx);
        self.previous_address = before;
    }

    /// Connects to an address. If `is_step` is set, the change adds a browser history entry.
    pub(super) fn connect_to(&mut self, text: &str, is_step: bool, ctx: &Context<Self>) {
        match parse_address(text) {
            // A token that was pasted into the address field must not reach the URL or a DNS server.
            _ if token::credential(text).is_some() && !text.contains(token::CODE_FRAGMENT) => {
                self.address_input = AddressInput {
                    text: String::new(),
                    error: Some("That is a token. Enter the node’s address first, and then sign in.".into()),
                };
            }
            Ok(address) => {
                self.address_input = AddressInput { text: address.label(), error: None };
                self.is_editing_address = false;
                self.previous_address = None;
                self.session.connect(address);
                self.update_url(ctx, is_step);
            }
            Err(error) => {
                self.address_input =
                    AddressInput { text: text.to_owned(), error: Some(error.to_string().into()) }
            }
        }
    }

    pub(super) fn sign_in(&mut self, credential: &str) {
        if let Some(address) = self.session.connection().address() {
            credentials::set(&address.observe_url(), Some(credential));
            self.focus = Some(CONTENT_ID);
            self.session.restart();
        }
    }

    pub(super) fn on_credentials_changed(&mut self, ctx: &Context<Self>) {
        if self.session.credential().is_none() {
            self.discard_copies(ctx);
        }
        self.session.restart();
    }

    /// Removes the cluster's data from every place outside the session.
    pub(super) fn discard_copies(&mut self, ctx: &Context<Self>) {
        self.browser_node.leave();
        self.writes_through_browser = false;
        self.modal = None;
        self.sharing = None;
        self.error = None;
        if std::mem::take(&mut self.has_shared_copy) {
            ctx.props().on_copies_revoked.emit(());
        }
    }

    pub(super) fn on_shortcut(&mut self, shortcut: Shortcut, ctx: &Context<Self>) {
        let has_store = self.session.model.borrow().state_kind().is_none();
        match shortcut {
            Shortcut::Help => self.modal = Some(Modal::Help),
            _ if !has_store => {}
            Shortcut::Search => page::focus(SEARCH_ID),
            Shortcut::Write => {
                self.focus = Some(KEY_FIELD_ID);
                self.open(self.link.to(Tab::Keys), ctx);
            }
            Shortcut::Replay => self.collect_recording(false),
            Shortcut::Tab(tab) => self.open(self.link.to(tab), ctx),
        }
    }

    /// Returns the members that can be queried and configured, with the connected node first.
    pub(super) fn queryable(&self) -> Vec<NodeId> {
        let view = self.session.model.borrow();
        let mut members: Vec<_> = view.queryable().collect();
        sort_by(&mut members, |a, b| b.is_self.cmp(&a.is_self));
        members.into_iter().map(|member| member.id.clone()).collect()
    }

    /// Joins the cluster as a browser node through the connected node, with other members as fallbacks.
    pub(super) fn join(&mut self) {
        let view = self.session.model.borrow();
        let (Some(status), Some(address)) = (&view.status, self.session.connection().address()) else {
            return;
        };
        let mut seeds = vec![address.gossip_url()];
        for other in view.queryable().filter_map(|member| parse_address(member.address.as_ref()?).ok()) {
            if seeds.len() < SEEDS_MAX && !seeds.contains(&other.gossip_url()) {
                seeds.push(other.gossip_url());
            }
        }
        self.browser_node.join(status.cluster.clone(), seeds, status.tuning);
    }

    /// Rejoins the cluster if this tab was a member before the page was reloaded.
    pub(super) fn resume_browser_node(&mut self) {
        if self.is_resumed || !self.session.connection().is_live() {
            return;
        }
        let Some(cluster) = self.session.model.borrow().status.as_ref().map(|status| status.cluster.clone())
        else {
            return;
        };
        self.is_resumed = true;
        if !self.browser_node.is_running() && self.browser_node.was_member_of(&cluster) {
            self.join();
        }
    }

    pub(super) fn write(&mut self, command: Command, ttl_ms: Option<u64>) {
        if !self.writes_through_browser {
            return self.session.write(command, ttl_ms);
        }
        let requests = &mut self.session.model.borrow_mut().requests;
        let request = requests.add(command, clock_ms());
        if !self.browser_node.write(request.id, &request.command, ttl_ms) {
            requests.on_reply(
                request.id,
                Reply::Refused("this tab is not a member of the cluster".to_owned()),
                clock_ms(),
            );
        }
    }

    /// Writes a few keys, and registers a few instances on the connected node.
    pub(super) fn add_sample_data(&mut self, ctx: &Context<Self>) {
        for (key, value) in SAMPLE_KEYS {
            self.write(Command::Set { key: key.to_owned(), value: value_from(value) }, None);
        }
        self.write(Command::Increment { key: "sample/visits".to_owned(), by: 42 }, None);
        let done = ctx.link().batch_callback(|result: Result<String, String>| {
            result.err().map(|why| Msg::Failed("Cannot register the sample services", why))
        });
        let Some(api) = self.session.api() else { return };
        for (name, id, port) in SAMPLE_INSTANCES {
            api.send(
                "POST",
                "services",
                Some(json!({ "name": name, "id": id, "port": port, "persist": false })),
                done.clone(),
            );
        }
    }

    /// Fills the address field with the node that served the dashboard, or else the most recently used address.
    pub(super) fn suggest_address(&mut self, own_node: Option<&str>) {
        let own = own_node.and_then(|node| parse_address(node).ok()).map(|address| address.label());
        self.address_input.text = own.or_else(|| self.recents.first().cloned()).unwrap_or_default();
    }

    /// Adds the current address to the recent addresses.
    pub(super) fn remember_address(&mut self) {
        if let Some(address) = self.session.connection().address()
            && address.simulated_host().is_none()
        {
            self.recents = recents::with(&self.recents, &address.label());
            // If the browser denies storage, the list lasts only until the page is closed.
            page::store(RECENTS_KEY, &recents::to_text(&self.recents));
        }
    }
}
