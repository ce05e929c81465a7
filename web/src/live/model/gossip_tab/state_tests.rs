//! Tests the scene of an application's own state.

use super::scenes::{Subject, gossip_scene};
use crate::draw::shapes::Color;
use crate::draw::stage::{Look, Moment, Scene};
use crate::live::fixtures::{id, member, own, snapshot, status};
use crate::live::model::nodes_tab::members;
use crate::live::model::overview_tab::summary::Summary;
use crate::live::model::sources::gossip::Focus;
use crate::live::model::sources::queries::{Demand, Outgoing};
use crate::live::model::state::View;
use rumormill_api::sample::{Activity, Cursor, KeyChange, Sample, SampledEntry, SampledValue};
use rumormill_core::Status;
use serde_json::{Value, json};

const BLUE: Look = Look::Filled(Color::Fresh);

/// Returns the view of the nodes `a`, `b` and `c`, and the first requests of its tab.
fn open(status_of_c: Status) -> (View, Vec<Outgoing>) {
    let mut status = status("a", 0);
    status.state_kind = Some("counter".into());
    status.members = [(Status::Alive, 3)].into();
    let mut view = View::default();
    view.apply(snapshot(1, status, vec![own("a"), member("b", Status::Alive), member("c", status_of_c)]), 0);
    let gossip = Some(Focus { takes_samples: true, ..Focus::default() });
    let requests = view.due_queries(Demand { gossip, ..Demand::default() }, 0);
    (view, requests)
}

/// Reports a node's hash, number of writes and text. `change` is the time of its latest change in milliseconds, and the sender.
fn report(
    view: &mut View,
    node: &str,
    state: (&str, u64, Value),
    change: Option<(u64, Option<&str>)>,
    now_ms: u64,
) {
    let (hash, writes, text) = state;
    let mut sample = Sample::new(&status(node, writes));
    let value = SampledValue::Json(text.into());
    sample.entry = Some(SampledEntry { value, version: hash.into(), stamp_us: None, writes: Some(writes) });
    let mut activity = Activity::new(&[], Cursor::default(), now_ms * 1_000);
    activity.changes.extend(change.map(|(at_ms, from)| KeyChange {
        at_us: at_ms * 1_000,
        from: from.map(id),
        write: None,
    }));
    sample.activity = Some(activity);
    view.queries.gossip.on_sample(id(node), Ok(sample), now_ms);
}

fn scene(view: &View, now_ms: u64) -> Scene {
    gossip_scene(
        view,
        &members::rows(view, now_ms),
        Subject::OwnState,
        Moment { now_ms: now_ms as f64, is_still: false },
    )
}

fn looks(scene: &Scene) -> Vec<Look> {
    scene.nodes.iter().map(|node| node.look).collect()
}

#[test]
fn nodes_without_a_store_are_only_sampled() {
    let (_, requests) = open(Status::Alive);
    assert_eq!(requests.len(), 3);
    assert!(requests.iter().all(|request| matches!(request, Outgoing::Sample(_))));
}

#[test]
fn change_spreads_along_the_reported_messages() {
    let (mut view, _) = open(Status::Alive);
    for node in ["a", "b", "c"] {
        report(&mut view, node, ("00000000", 0, json!("0")), None, 100);
    }
    assert_eq!(scene(&view, 100).headline, "All 3 nodes have the same state");
    for (node, change) in [("a", (900, None)), ("b", (901, Some("a"))), ("c", (902, Some("b")))] {
        report(&mut view, node, ("abcdef01", 1, json!("1")), Some(change), 1_000);
    }
    let scenes: Vec<Scene> = (10..60).map(|step| scene(&view, step * 100)).collect();
    let mut story: Vec<Vec<Look>> = scenes.iter().map(looks).collect();
    story.dedup();
    assert_eq!(story, [[BLUE; 3], [BLUE, Look::Hollow, Look::Hollow], [BLUE, BLUE, Look::Hollow], [BLUE; 3]]);
    let mut hops: Vec<_> =
        scenes.iter().flat_map(|scene| &scene.dots).map(|dot| (dot.from, dot.to, dot.color)).collect();
    hops.dedup();
    assert_eq!(hops, [(0, 1, Some(Color::Fresh)), (1, 2, Some(Color::Fresh))]);
    assert!(scenes.iter().all(|scene| scene.trails.is_empty()));
    assert_eq!(scenes.last().unwrap().detail, "1 · 1 write · hash abcd");
}

#[test]
fn concurrent_states_look_different_and_a_long_text_leaves_the_hash_as_label() {
    let (mut view, _) = open(Status::Alive);
    report(&mut view, "a", ("aaaa0000", 2, json!("<b>two items</b>")), None, 100);
    report(&mut view, "b", ("bbbb0000", 2, Value::Null), None, 100);
    report(&mut view, "c", ("aaaa0000", 2, json!("<b>two items</b>")), None, 100);
    let scene = scene(&view, 100);
    assert_eq!(looks(&scene), [BLUE, Look::Hollow, BLUE]);
    assert_eq!(Vec::from_iter(scene.nodes.iter().map(|node| node.label.as_str())), ["aaaa", "bbbb", "aaaa"]);
    assert_eq!(scene.headline, "2 different states");
    assert_eq!(scene.nodes[0].description, "<b>two items</b> · 2 writes · hash aaaa");
}

#[test]
fn node_that_is_down_or_silent_never_counts_as_equal() {
    let (mut view, _) = open(Status::Down);
    report(&mut view, "a", ("aaaa0000", 2, Value::Null), None, 100);
    view.queries.gossip.on_sample(id("b"), Err("no response".into()), 100);
    let scene = scene(&view, 100);
    assert_eq!(looks(&scene), [BLUE, Look::Unknown, Look::Down]);
    assert_eq!(scene.headline, "1 of 3 nodes reports this state");
    assert_eq!(Summary::new(&view, &members::rows(&view, 100)).status().1, "c is down");
}
