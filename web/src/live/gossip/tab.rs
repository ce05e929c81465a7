//! The layout of the tab, its texts and its errors.

use super::cluster_controls::ClusterControls;
use super::demo_controls::DemoControls;
use super::routes::routes;
use super::tiles::tiles;
use crate::draw::nodes::{State, WriteState};
use crate::draw::shapes::{Color, Ink};
use crate::draw::symbols::{Symbol, legend};
use crate::live::model::gossip_tab::gossip_focus::{focus, topic};
use crate::live::model::sources::requests::Outcome;
use crate::live::model::state::View;
use crate::live::panel::cells::key_link;
use crate::live::panel::join_hint::join_hint;
use crate::live::screen::Screen;
use crate::live::tabs::topology::view_selector;
use rumormill_api::demo::gossip::Topic;
use std::rc::Rc;
use yew::prelude::*;

pub(in crate::live) fn gossip_tab(screen: &Rc<Screen>) -> Html {
    let view = screen.view();
    let shown = topic(&screen.link, &view);
    let shows_routes = focus(&screen.link, &view).shows_routes;
    let topic_link = |topic: Topic| {
        html! {
            <a href={screen.link.to_topic(topic).href()} aria-current={(shown == Some(topic)).then_some("page")}
                data-testid={format!("gossip-topic-{}", topic.as_str())}>{ title(topic) }</a>
        }
    };
    html! {
        <section class="panel gossip" aria-label="Gossip" data-testid="gossip">
            <header class="panel-head">
                if view.demo_kind().is_some() {
                    <h2 class="sr-only">{ "Gossip" }</h2>
                    <nav class="gossip-topics" aria-label="Topics">{ for Topic::ALL.map(topic_link) }</nav>
                } else {
                    <h2 class="panel-title">{ "How writes spread" }</h2>
                }
                { view_selector(screen, None) }
            </header>
            <div class="gossip-body">
                if let Some((kind, topic)) = view.demo_kind().zip(shown) {
                    <p class="muted" data-testid="gossip-explanation">{ explanation(topic) }</p>
                    <DemoControls screen={Rc::clone(screen)} {kind} {topic} />
                } else {
                    <ClusterControls screen={Rc::clone(screen)} />
                }
                if let Some(text) = error(&view) { <p class="field-error" role="alert" data-testid="gossip-error">{ text }</p> }
                { join_hint(screen) }
                if shows_routes { { routes(screen) } }
                <div class="gossip-heading">
                    if let Some(key) = &view.queries.gossip.key {
                        <h3>{ "Each node’s own value of " }{ key_link(screen, key) }</h3>
                    } else {
                        <h3>{ "Nodes" }</h3>
                    }
                    { symbols(&view, shows_routes) }
                </div>
                { tiles(screen, shows_routes) }
            </div>
        </section>
    }
}

fn title(topic: Topic) -> &'static str {
    match topic {
        Topic::Spread => "Strategies",
        Topic::Bucket => "Token bucket",
        Topic::Counter => "Counter",
        Topic::Config => "Configuration",
        Topic::Health => "Node health",
    }
}

fn explanation(topic: Topic) -> &'static str {
    match topic {
        Topic::Spread => "Select a strategy and write. Then select another one, and write again.",
        Topic::Bucket => {
            "Each message costs a token. Give the writer a small bucket: its sends wait, but the last value reaches every node."
        }
        Topic::Counter => {
            "All nodes count without coordination. With random gossip or a split, their sums differ before they add up."
        }
        Topic::Config => {
            "Two nodes set the same key, and the later write wins. With random gossip or a split, both values are visible first."
        }
        Topic::Health => {
            "Each node forms its own view of a failed peer: it suspects the peer, and then marks it as down."
        }
    }
}

fn symbols(view: &View, shows_routes: bool) -> Html {
    let state = &view.queries.gossip;
    let has_key = state.key.is_some();
    let mut stops = state.latest.iter().chain(&state.previous).flat_map(|measurement| measurement.stops());
    legend(
        "live-legend",
        &[
            (has_key, Symbol::Node(State::Alive, WriteState::Has), "has the latest write"),
            (has_key, Symbol::Node(State::Alive, WriteState::Lacks), "may lack it"),
            (!has_key, Symbol::Circle(Color::Healthy, Ink::Fill), "running"),
            (true, Symbol::Node(State::Alive, WriteState::Unknown), "unknown"),
            (true, Symbol::Circle(Color::Token, Ink::Fill), "tokens"),
            (
                shows_routes && stops.any(|stop| stop.is_indirect),
                Symbol::Arrow(Color::Fresh, Ink::Dashed(1.0)),
                "through unknown nodes",
            ),
        ],
    )
}

/// Describes the failure of the latest write to the key, of the connected node's sample, or of the latest change of settings.
fn error(view: &View) -> Option<String> {
    let state = &view.queries.gossip;
    let write = view.requests.iter().find(|request| Some(request.command.key()) == state.key.as_deref());
    match write.map(|write| &write.outcome) {
        Some(Outcome::Rejected(reason)) => return Some(format!("The write failed: {reason}")),
        Some(Outcome::Unknown) => {
            return Some(
                "The connection was lost, so the write may or may not have been applied.".to_owned(),
            );
        }
        _ => {}
    }
    if let Some(Err(reason)) = state.readings.get(view.node()?) {
        if !view.supports_samples() {
            return Some("Values and tokens need a connected node of version 0.6 or newer.".to_owned());
        }
        return Some(format!("Failed to read the nodes: {reason}"));
    }
    view.queries.config_results.iter().find_map(|(member, result)| match result {
        Some(Err(reason)) => Some(format!("Failed to change the settings of {member}: {reason}")),
        _ => None,
    })
}
