//! Tests of browser clients, which may submit only their own writes and their own member record. Their writes
//! replicate like those of any member, and their claims about other nodes are ignored.

use crate::faulty_peer::{
    FaultyPeer, StoreMessage, assert_quiet, claim, key, news, readings, rumor, text, two_nodes,
};
use crate::net::{Net, address, client, config, id};
use rumormill_core::store::SEQUENCE_MAX;
use rumormill_core::transport::CONTROL_FRAMES_MAX;
use rumormill_core::wire::{self, CloseReason, Frame};
use rumormill_core::{CloseCode, Codec, Duration, Input, Status, Tuning};
use serde_json::json;

#[test]
fn browser_client_writes_replicate_and_supersede_values() {
    let mut net = two_nodes();
    net.start(client("tab-1", &["a"]), 1);
    net.run_until("the client is synced", |net| readings(net, "tab-1") == readings(net, "a"));
    net.command("tab-1", |engine, now| engine.set(&key("r1"), text("by the client"), None, now))
        .expect("a valid write");
    net.command("tab-1", |engine, now| engine.set_multi_value(&key("m1"), text("by the client"), None, now))
        .expect("a valid write");
    net.command("tab-1", |engine, now| engine.increment(&key("count"), 1, None, now)).expect("in range");
    net.command("tab-1", |engine, now| engine.remove(&key("set"), &text("3"), now)).expect("a valid write");
    assert!(net.command("tab-1", |engine, now| engine.delete(&key("r2"), now)));
    net.run_until("all agree", Net::agree);
    assert_eq!(net.engine("b").state().register(&key("r1")), Some(&text("by the client")));
    assert_eq!(net.engine("b").state().counter(&key("count")), Some(11));
    assert_eq!(net.engine("b").state().register(&key("r2")), None);
    assert_eq!(readings(&net, "tab-1"), readings(&net, "b"));
    assert_quiet(&mut net);
}

/// Writes made while disconnected can arrive only through anti-entropy repair.
#[test]
fn offline_writes_of_browser_client_are_repaired() {
    let mut net = two_nodes();
    net.start(client("tab-1", &["a"]), 1);
    net.run_until("the client is synced", |net| readings(net, "tab-1") == readings(net, "a"));
    net.cut(&["tab-1"], &["a", "b"]);
    for n in 0..5 {
        let value = text(&format!("alone {n}"));
        net.command("tab-1", |engine, now| engine.set(&key("r1"), value, None, now)).expect("a valid write");
    }
    net.command("tab-1", |engine, now| engine.increment(&key("count"), 1, None, now)).expect("in range");
    net.command("b", |engine, now| engine.set(&key("r3"), text("meanwhile"), None, now))
        .expect("a valid write");
    net.run(Duration::from_secs(5));
    net.cuts.clear();
    net.run_until("all agree", Net::agree);
    assert_eq!(net.engine("b").state().register(&key("r1")), Some(&text("alone 4")));
    assert_eq!(net.engine("tab-1").state().register(&key("r3")), Some(&text("meanwhile")));
    assert_eq!(net.engine("b").state().counter(&key("count")), Some(11));
    assert_quiet(&mut net);
}

/// The client still refers to earlier writers that none of the restarted nodes know.
#[test]
fn browser_client_keeps_writing_after_all_nodes_restart() {
    let mut net = two_nodes();
    net.start(client("tab-1", &["a"]), 1);
    net.run_until("the client is synced", |net| readings(net, "tab-1") == readings(net, "a"));
    net.kill("a");
    net.kill("b");
    for (name, join) in [("a", &[][..]), ("b", &["a"])] {
        net.start(config(name, join, Tuning::default()), 2);
    }
    net.command("tab-1", |engine, now| engine.set(&key("r1"), text("again"), None, now))
        .expect("a valid write");
    net.command("tab-1", |engine, now| engine.set(&key("new"), text("first"), None, now))
        .expect("a valid write");
    let has_both = |net: &Net| {
        let store = net.engine("b").state();
        store.register(&key("r1")) == Some(&text("again"))
            && store.register(&key("new")) == Some(&text("first"))
    };
    net.run_until("b has the client's writes", has_both);
}

/// A handoff target must be able to replicate the data further, which a browser client cannot.
#[test]
fn leaving_node_hands_off_to_node_not_browser_client() {
    let mut net = two_nodes();
    net.start(client("tab-1", &["a"]), 1);
    net.run_until("the client is synced", |net| readings(net, "tab-1") == readings(net, "a"));
    net.command("a", |engine, now| {
        engine.set(&key("last"), text("word"), None, now).expect("a valid write");
        engine.leave(now).expect("the node is running");
    });
    net.run_until("b has the final write", |net| net.engine("b").state().register(&key("last")).is_some());
}

#[test]
fn browser_client_needs_its_authenticated_name_and_no_address() {
    let mut net = two_nodes();
    for (proved, name, at, is_in) in [
        ("tab-1", "b", None, false),
        ("b", "b", None, false),
        ("tab-1", "tab-2", None, false),
        ("tab-1", "tab-1", Some(address("x")), false),
        ("tab-1", "tab-1", None, true),
    ] {
        let end = net.browser_socket("a", proved);
        let client = FaultyPeer::handshake(&mut net, end, name, at);
        assert_eq!(client.is_linked(&net), is_in, "{name}");
    }
    assert_eq!(
        net.engine("a").members().member(&id("b")).and_then(|b| b.address.clone()),
        Some(address("b"))
    );
}

#[test]
fn browser_client_claims_about_other_nodes_are_ignored() {
    let mut net = two_nodes();
    let before = readings(&net, "a");
    let end = net.browser_socket("a", "tab-1");
    let mut client = FaultyPeer::handshake(&mut net, end, "tab-1", None);
    for status in ["suspect", "down", "left"] {
        client.send(&mut net, claim("b", &json!({ "status": status })));
    }
    client.send(&mut net, json!({"probe-reply": {"target": "b", "heard": false}}));
    client.answer(&mut net, json!([]), json!({"others": []}));
    let writer = |node: &str| json!({"node": node, "generation": 1});
    let all = json!({"all": [[1, SEQUENCE_MAX - 1]], "from": []});
    let context = json!([[0, all, SEQUENCE_MAX], [1, all, SEQUENCE_MAX]]);
    client.answer(&mut net, json!([writer("a"), writer("b")]), json!({"context": context, "others": []}));
    // Send a write that impersonates another node, and a write to a reserved key.
    client.send(&mut net, news(&["b".into()], rumor(0, [].into_iter())));
    let mut own = rumor(0, [].into_iter());
    own["place"] = json!("rumormill:x\u{0}0");
    own["writes"][0]["content"] = json!({"Value": {"json": 1}});
    client.send(&mut net, news(&["tab-1".into()], own));
    assert!(client.is_linked(&net));
    assert_eq!(net.engine("a").members().status(&id("b")), Some(Status::Alive));
    assert!(["a", "b"].iter().all(|at| readings(&net, at) == before));
    for node in ["a", "b"] {
        net.command(node, |engine, now| engine.set(&key(node), text("new"), None, now))
            .expect("a valid write");
    }
    net.run_until("a and b agree", |net| readings(net, "a") == readings(net, "b"));
    assert_eq!(readings(&net, "a").len(), before.len() + 2, "later writes are not suppressed");
}

/// The client reads nothing. Its last frame completes a probe, whose reply closes the stalled link before the frame's message is
/// handled.
#[test]
fn browser_client_gains_no_permissions_when_its_link_closes_during_a_frame() {
    let mut net = two_nodes();
    let end = net.browser_socket("a", "tab-1");
    let link = end.1;
    FaultyPeer::handshake(&mut net, end, "tab-1", None);
    let mut messages = vec![json!("survey"); CONTROL_FRAMES_MAX];
    messages.push(json!({"probe-request": {"target": "tab-1"}}));
    messages.push(claim("b", &json!({"status": "left"})));
    net.command("a", |engine, now| {
        for (number, message) in (1..).zip(messages) {
            assert!(engine.linked_peers().contains(&id("tab-1")));
            let message: StoreMessage = serde_json::from_value(message).expect("a message");
            let frame = wire::encode(&Frame { number, message }, Codec::Postcard);
            engine.handle(Input::Received { link, frame }, now);
        }
        assert_eq!(engine.stats().closed(CloseCode::Stalled), 1);
        assert_eq!(engine.members().status(&id("b")), Some(Status::Alive));
    });
}

#[test]
fn name_conflict_from_browser_client_does_not_stop_node() {
    let mut net = two_nodes();
    net.kill("b");
    net.run(Duration::from_secs(30));
    // Node `a` has been isolated for long enough to accept a name conflict reported by a real node.
    let (_, link) = net.browser_socket("a", "tab-1");
    let refusal = CloseReason::new(CloseCode::NameTaken, "a lie");
    net.command("a", |engine, now| engine.handle(Input::LinkClosed { link, refusal }, now));
    assert!(!net.engine("a").is_stopped());
}

#[test]
fn browser_clients_do_not_exhaust_node_links() {
    let mut net = two_nodes();
    let tuning = Tuning { links_max: 4, ..Tuning::default() };
    net.command("a", |engine, now| engine.tune(tuning, now)).expect("valid");
    let clients: Vec<FaultyPeer> = (0..20)
        .map(|number| {
            let name = format!("tab-{number}");
            let end = net.browser_socket("a", &name);
            FaultyPeer::handshake(&mut net, end, &name, None)
        })
        .collect();
    assert_eq!(
        clients.iter().filter(|client| client.is_linked(&net)).count(),
        8,
        "browser clients have a separate link limit"
    );
    net.start(config("c", &["a"], Tuning::default()), 1);
    net.command("c", |engine, now| engine.set(&key("new"), text("x"), None, now)).expect("a valid write");
    net.run_until("a has it", |net| net.engine("a").state().register(&key("new")).is_some());
    assert!(net.engine("a").linked_peers().contains(&id("c")));
}

#[test]
fn closed_browser_client_is_marked_left_after_relay_restart() {
    let mut net = two_nodes();
    net.start(client("tab-1", &["a"]), 1);
    net.run_until("b knows the client", |net| net.engine("b").members().is_active(&id("tab-1")));
    net.kill("a");
    net.kill("tab-1");
    net.start(config("a", &["b"], Tuning::default()), 2);
    net.run(Duration::from_secs(60));
    assert_eq!(net.engine("b").members().status(&id("tab-1")), Some(Status::Left));
}
