//! Nodes agree about the members that are down, and about their instances.

use crate::net::{Net, config, id};
use rumormill_core::{Duration, Event, Instance, MessageKind, Service, Status, Tuning};

/// Registers an instance that does not fit in a member record, kills its node, and waits for the detection.
fn register_and_kill(net: &mut Net, name: &str) {
    let instance = Instance::new(Service::new("shop")).with_id(&format!("shop-{name}"));
    net.command(name, |engine, now| engine.register(instance, now)).expect("a valid instance");
    net.run(Duration::from_secs(3));
    net.kill(name);
    net.run_until("the member is marked as down", |net| {
        net.engines.values().all(|engine| engine.members().status(&id(name)) == Some(Status::Down))
    });
}

fn instances(net: &Net, at: &str) -> Vec<(String, Status)> {
    net.engine(at).instances().map(|(member, instance)| (instance.id.to_string(), member.status)).collect()
}

#[test]
fn restarted_node_learns_of_a_dead_member_from_a_node_that_was_alone() {
    let mut net = Net::joined(&["a", "b", "c"], Tuning::default());
    register_and_kill(&mut net, "c");
    // In the second restart, the record comes from a node that never met the member.
    for (restarted, seed) in [("b", "a"), ("a", "b")] {
        net.kill(restarted);
        net.run(Duration::from_secs(10));
        net.start(config(restarted, &[seed], Tuning::default()), 2);
        net.run(Duration::from_secs(2));
        assert_eq!(instances(&net, restarted), [("shop-c".to_owned(), Status::Down)], "{restarted}");
    }
}

/// A long list is compared in parts, and a part without active members has the hash of an empty one.
#[test]
#[ignore = "second tier"]
fn new_node_learns_of_all_dead_members_in_a_long_list() {
    let names: Vec<String> = (0..24).map(|number| format!("n{number:02}")).collect();
    let names: Vec<&str> = names.iter().map(String::as_str).collect();
    let mut net = Net::joined(&names, Tuning::default());
    for name in &names[4..] {
        register_and_kill(&mut net, name);
    }
    net.start(config("new", &["n00"], Tuning::default()), 1);
    net.run(Duration::from_secs(3));
    assert_eq!(instances(&net, "new").len(), 20);
    assert_eq!(instances(&net, "new"), instances(&net, "n00"));
}

#[test]
fn partitioned_node_learns_of_a_member_that_joined_and_died_meanwhile() {
    let mut net = Net::joined(&["a", "b"], Tuning::default());
    net.cut(&["a", "c"], &["b"]);
    net.start(config("c", &["a"], Tuning::default()), 1);
    net.run(Duration::from_secs(3));
    net.kill("c");
    net.run(Duration::from_secs(60));
    net.cuts.clear();
    net.run(Duration::from_secs(20));
    assert_eq!(net.engine("b").members().status(&id("c")), Some(Status::Down));
}

#[test]
fn node_that_missed_the_removal_of_a_dead_member_removes_it_too() {
    let forget_us = Duration::from_secs(600);
    let mut net = Net::joined(&["a", "b", "c"], Tuning { forget_us, ..Tuning::default() });
    // A removal backdates the record, which cannot go beyond the start of the clock.
    net.run(forget_us);
    register_and_kill(&mut net, "c");
    net.cut(&["a"], &["b"]);
    net.command("a", |engine, now| engine.forget(&id("c"), now)).expect("the member is down");
    net.run(Duration::from_secs(60));
    net.cuts.clear();
    net.run(Duration::from_secs(30));
    for name in ["a", "b"] {
        assert_eq!(net.engine(name).members().status(&id("c")), None, "{name}");
    }
}

#[test]
fn down_records_are_not_repeated_to_equal_peers() {
    let mut net = Net::joined(&["a", "b", "c"], Tuning::default());
    register_and_kill(&mut net, "c");
    net.start(config("new", &["a"], Tuning::default()), 1);
    net.run(Duration::from_secs(10));
    let received =
        |net: &Net| ["b", "new"].map(|at| net.engine(at).stats().received(MessageKind::Members).messages);
    let before = received(&net);
    net.run(Duration::from_secs(60));
    assert_eq!(received(&net), before);
}

/// Returns a cluster of a hub, an outbound-only node and another node.
fn cluster_with_a_site() -> Net {
    let mut net = Net::joined(&["hub"], Tuning::default());
    net.start(config("other", &["hub"], Tuning::default()), 1);
    net.start_site("site", "hub");
    net.run(Duration::from_secs(15));
    assert_eq!(status_of_site(&net, "other"), Some(Status::Alive));
    net
}

fn status_of_site(net: &Net, at: &str) -> Option<Status> {
    net.engine(at).members().status(&id("site"))
}

#[test]
fn dead_outbound_only_member_stays_down_until_it_is_removed() {
    let mut net = cluster_with_a_site();
    register_and_kill(&mut net, "site");
    net.run(Duration::from_secs(10));
    net.start(config("new", &["other"], Tuning::default()), 1);
    net.run(Duration::from_secs(20));
    assert_eq!(status_of_site(&net, "hub"), Some(Status::Down));
    assert_eq!(status_of_site(&net, "new"), Some(Status::Down));

    net.command("hub", |engine, now| engine.forget(&id("site"), now)).expect("the member is down");
    net.run_until("the removal", |net| status_of_site(net, "new") == Some(Status::Left));
}

#[test]
fn graceful_leave_of_an_outbound_only_member_is_no_failure() {
    let mut net = cluster_with_a_site();
    net.command("site", |engine, now| engine.leave(now)).expect("the node is running");
    net.run(Duration::from_secs(20));
    net.start(config("new", &["other"], Tuning::default()), 1);
    net.run(Duration::from_secs(20));
    assert_eq!(status_of_site(&net, "hub"), Some(Status::Left));
    for emitted in &net.events {
        assert!(!matches!(emitted.event, Event::Member { status: Status::Down, .. }), "{emitted:?}");
    }
}
