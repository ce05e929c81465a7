//! The menu that a click on a node opens.

use super::director::{can_direct, request};
use crate::draw::stage::MenuItem;
use crate::live::model::gossip_tab::gossip_focus::topic;
use crate::live::model::link::{Link, Tab};
use crate::live::msg::Msg;
use crate::live::screen::Screen;
use rumormill_api::demo::Action;
use rumormill_api::demo::gossip::{ActionArguments, Topic};
use rumormill_core::{NodeId, Strategy};
use std::rc::Rc;
use yew::Callback;

/// Returns the menus of the nodes. `strategy` is that of a plain write.
pub(super) fn node_menu(screen: &Rc<Screen>, strategy: Strategy) -> Callback<String, Vec<MenuItem>> {
    let screen = Rc::clone(screen);
    Callback::from(move |name: String| match screen.rows.iter().find(|row| row.id.as_str() == name) {
        Some(row) => items(&screen, &row.id, row.address.is_some(), strategy),
        None => Vec::new(),
    })
}

fn items(screen: &Screen, member: &NodeId, has_address: bool, strategy: Strategy) -> Vec<MenuItem> {
    let view = screen.view();
    let is_browser_tab = screen.rows.iter().any(|row| row.id == *member && row.is_browser_tab);
    let mut items = Vec::new();
    if can_direct(screen) && !is_browser_tab {
        items = demo_items(screen, member, strategy);
    }
    let open = |link: Link| screen.send(move || Msg::Open(link.clone()));
    if screen.link.tab == Tab::Gossip && has_address && !view.queries.gossip.members.contains(member) {
        let onclick = open(Link { member: Some(member.clone()), ..screen.link.clone() });
        items.push(MenuItem { label: "Query this node".to_owned(), testid: "stage-query", onclick });
    }
    if view.state_kind().is_none() {
        let onclick = open(screen.link.to_member(member));
        items.push(MenuItem { label: "Details".to_owned(), testid: "stage-details", onclick });
    }
    items
}

fn demo_items(screen: &Screen, member: &NodeId, strategy: Strategy) -> Vec<MenuItem> {
    let view = screen.view();
    let topic = topic(&screen.link, &view);
    let arguments = ActionArguments { node: Some(member.clone()), strategy: Some(strategy) };
    let item = |label: &str, testid, action| MenuItem {
        label: label.to_owned(),
        testid,
        onclick: request(screen, action, arguments.clone()),
    };
    if view.queries.gossip.is_stopped(member) {
        return vec![item("Restart", "stage-restart", Action::Restart)];
    }
    let write_action = match topic {
        Some(Topic::Bucket) => Action::Burst,
        Some(Topic::Counter) => Action::Count,
        Some(Topic::Config) => Action::Compete,
        Some(Topic::Spread | Topic::Health | Topic::Room) | None => Action::Write,
    };
    let mut write = item("Write here", "stage-write", write_action);
    if topic == Some(Topic::Health) || screen.link.key.is_some() {
        // This stage would not show the write.
        let link = screen.link.to_topic(Topic::Spread);
        let on = screen.on.clone();
        write.onclick = write.onclick.reform(move |()| on.emit(Msg::Open(link.clone())));
    }
    // In the room, the phones write.
    let mut items = if topic == Some(Topic::Room) { Vec::new() } else { vec![write] };
    if view.node() != Some(member) {
        let action = if topic == Some(Topic::Health) { Action::CrashOne } else { Action::Stop };
        items.push(item("Crash", "stage-crash", action));
    }
    items
}
