//! Selects the scene that a tab shows.

use super::cast::{Cast, all_nodes};
use super::{health_scene, room_scene, route_scene, state_scene, value_scene};
use crate::draw::stage::{Look, Moment, Scene};
use crate::format::{capitalized, counted};
use crate::live::model::nodes_tab::members::MemberRow;
use crate::live::model::overview_tab::summary::Summary;
use crate::live::model::state::View;
use rumormill_api::demo::gossip::Topic;

/// The subject of the Gossip tab.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Subject<'a> {
    Topic(Topic),
    /// The latest write to this key, and each node's value of it.
    Key(&'a str),
    LatestWrite,
    /// An application's own state, on nodes without a store.
    OwnState,
}

pub fn gossip_scene(view: &View, rows: &[MemberRow], subject: Subject<'_>, moment: Moment) -> Scene {
    if subject == Subject::Topic(Topic::Room) && view.is_current() {
        return room_scene::scene(view, rows, moment);
    }
    let mut cast = Cast::new(view, rows, moment);
    match (subject, &view.queries.gossip.latest) {
        _ if !view.is_current() => cast.scene.headline = "No current data".to_owned(),
        (Subject::OwnState, _) => state_scene::draw(&mut cast),
        (Subject::Topic(Topic::Health), _) => health_scene::draw(&mut cast),
        (Subject::Topic(topic), _) if topic != Topic::Spread => {
            value_scene::draw(&mut cast, topic.key().expect("the topic has a key"), Some(topic));
        }
        (_, Some(route)) => {
            route_scene::draw(&mut cast, route, matches!(subject, Subject::Key(_)));
            route_scene::narrate(&mut cast, route);
        }
        (Subject::Key(key), None) => value_scene::draw(&mut cast, key, None),
        (_, None) => narrate_idle(&mut cast),
    }
    cast.finish()
}

/// Returns the scene of Overview, whose headline is the health of the nodes.
pub fn overview_scene(view: &View, rows: &[MemberRow], summary: &Summary, moment: Moment) -> Scene {
    let mut cast = Cast::new(view, rows, moment);
    if !view.is_current() {
        cast.scene.headline = "No current data".to_owned();
        return cast.finish();
    }
    if let Some(route) = &view.queries.gossip.latest {
        route_scene::draw(&mut cast, route, false);
    }
    let up = format!("{} of {} up", summary.nodes_up, counted(summary.nodes, "node", "nodes"));
    let in_sync = format!("{} in sync", summary.nodes_in_sync);
    let (headline, detail) = if !summary.problems.is_empty() || summary.nodes_up < summary.nodes {
        (up, in_sync)
    } else if view.queries.instances.is_none() {
        ("Waiting for the node’s instances…".to_owned(), up)
    } else if summary.nodes > 1 && summary.nodes_in_sync == summary.nodes {
        ("No failures".to_owned(), format!("{} are in sync", capitalized(&all_nodes(summary.nodes))))
    } else {
        ("No failures".to_owned(), up)
    };
    cast.scene.headline = headline;
    cast.scene.detail = detail;
    // The headline does not follow the replay.
    cast.scene.is_playing = false;
    cast.finish()
}

fn narrate_idle(cast: &mut Cast<'_>) {
    let running = cast.count(Look::Hollow);
    cast.scene.headline =
        if running == 1 { "One node".to_owned() } else { format!("{running} nodes are gossiping") };
    cast.scene.detail = match running {
        1 => "The next write appears here",
        _ => "In each round, a node compares its data with a peer’s",
    }
    .to_owned();
}
