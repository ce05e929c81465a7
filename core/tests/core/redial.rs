//! Lost peers are dialled again: purged members after a long partition, restarted members, and hubs behind a proxy.

use crate::net::{LinkClose, Net, address, config, id};
use rumormill_core::engine::ForgetError;
use rumormill_core::store::Key;
use rumormill_core::{CloseCode, Duration, Event, Generation, Status, Store, Tuning, Value};

const MINUTE: Duration = Duration::from_secs(60);

fn tuning() -> Tuning {
    Tuning { forget_us: MINUTE, ..Tuning::default() }
}

/// Starts a cluster and retires its only seed, so that no join address can reconnect the nodes.
pub(crate) fn without_seed(names: &[&str]) -> Net {
    let mut net = Net::joined(&[&["seed"], names].concat(), tuning());
    leave(&mut net, "seed");
    net
}

fn leave(net: &mut Net, name: &str) {
    net.command(name, |engine, now| engine.leave(now)).expect("the node is running");
    net.run_until("the node has stopped", |net| net.engine(name).is_stopped());
    net.kill(name);
}

/// Runs until `forget_us` has passed, and checks that `observers` have purged `member`.
pub(crate) fn purge(net: &mut Net, member: &str, observers: &[&str]) {
    net.run(MINUTE * 2);
    for observer in observers {
        assert_eq!(net.engine(observer).members().status(&id(member)), None, "at {observer}");
    }
}

/// Returns how often all nodes together dial `name` in the next ten minutes.
fn dials_to(net: &mut Net, name: &str) -> usize {
    net.dials.clear();
    net.run(MINUTE * 10);
    net.dials.iter().filter(|to| **to == address(name)).count()
}

#[test]
fn partition_heals_after_both_sides_purged_each_other() {
    let mut net = without_seed(&["a", "b", "c", "d"]);
    net.cut(&["a", "b"], &["c", "d"]);
    purge(&mut net, "c", &["a", "b"]);
    purge(&mut net, "a", &["c", "d"]);
    let key = Key::new("k").expect("valid");
    let value = Value::json(&1.into()).expect("valid");
    net.command("a", |engine, now| engine.set(&key, value.clone(), None, now)).expect("the write succeeds");

    net.cuts.clear();
    net.run_until("the partition has healed", |net| {
        net.agree() && net.engines.values().all(|engine| engine.members().active_count() == 4)
    });
    assert_eq!(net.engine("d").state().register(&key), Some(&value));
}

#[test]
fn redials_back_off_and_report_no_failures() {
    let mut net = Net::joined(&["a", "b"], tuning());
    net.kill("b");
    purge(&mut net, "b", &["a"]);
    let broken_links = net.engine("a").stats().broken_links;
    let dials = dials_to(&mut net, "b");
    assert!((15..=25).contains(&dials), "expected one dial every 30 s, got {dials} in 10 min");
    assert_eq!(net.engine("a").stats().broken_links, broken_links);
}

#[test]
fn redial_rejects_another_node_at_the_remembered_address() {
    let mut net = Net::joined(&["a", "b"], tuning());
    net.kill("b");
    purge(&mut net, "b", &["a"]);
    let mut other = config("other", &[], tuning());
    other.address = Some(address("b"));
    net.add_as(id("b"), other, Store::new(id("other"), Generation(1)));
    net.closes.clear();

    assert_eq!(dials_to(&mut net, "b"), 1, "the address is dropped after the first mismatch");
    assert!(net.closes.contains(&LinkClose { node: id("a"), code: CloseCode::Misdirected }));
    assert!(net.engines.values().all(|engine| engine.members().len() == 1));
}

#[test]
fn member_that_left_is_not_redialled() {
    let mut net = Net::joined(&["a", "b", "c"], tuning());
    leave(&mut net, "c");
    purge(&mut net, "c", &["a", "b"]);
    assert_eq!(dials_to(&mut net, "c"), 0);
}

#[test]
fn member_removed_before_the_purge_is_not_redialled_by_any_node() {
    let mut net = Net::joined(&["a", "b", "c", "d"], tuning());
    net.kill("d");
    net.run_until("d is down", |net| net.engine("b").members().status(&id("d")) == Some(Status::Down));
    net.command("b", |engine, now| engine.forget(&id("d"), now)).expect("d is down");
    purge(&mut net, "d", &["a", "b", "c"]);
    assert_eq!(dials_to(&mut net, "d"), 0);
}

#[test]
fn member_removed_after_the_purge_is_not_redialled_by_any_node() {
    let mut net = Net::joined(&["a", "b", "c", "d"], tuning());
    net.kill("d");
    purge(&mut net, "d", &["a", "b", "c"]);
    let forget = |net: &mut Net| net.command("b", |engine, now| engine.forget(&id("d"), now));
    assert_eq!(forget(&mut net), Ok(()));
    purge(&mut net, "d", &["a", "b", "c"]);
    assert_eq!(dials_to(&mut net, "d"), 0);
    assert_eq!(forget(&mut net), Err(ForgetError::Unknown));
}

#[test]
fn node_that_missed_a_removal_learns_of_it_and_stops_redialling() {
    let mut net = Net::joined(&["a", "b", "c", "d"], tuning());
    net.kill("d");
    net.cut(&["a", "b"], &["c"]);
    net.run_until("d is down", |net| net.engine("b").members().status(&id("d")) == Some(Status::Down));
    net.command("b", |engine, now| engine.forget(&id("d"), now)).expect("d is down");
    purge(&mut net, "d", &["a", "b", "c"]);
    assert!(dials_to(&mut net, "d") > 0, "c cannot know of the removal yet");

    net.cuts.clear();
    net.run(MINUTE * 2);
    assert_eq!(dials_to(&mut net, "d"), 0);
}

#[test]
fn restarted_first_node_is_dialled_although_many_departed_members_do_not_respond() {
    let mut net = Net::joined(&["server-1", "server-2"], Tuning::default());
    for number in 0..80 {
        let worker = format!("app-{number}");
        net.start(config(&worker, &["server-2"], Tuning::default()), 1);
        net.run(Duration::from_millis(500));
        leave(&mut net, &worker);
        net.silent_addresses.insert(address(&worker));
    }
    net.run(Duration::from_secs(3));
    let link_count = net.engine("server-2").link_count();
    assert!(link_count <= 32, "{link_count}");

    leave(&mut net, "server-1");
    net.start(config("server-1", &[], Tuning::default()), 2);
    net.run(Duration::from_secs(1));
    assert_eq!(net.engine("server-1").members().status(&id("server-2")), Some(Status::Alive));
}

#[test]
fn site_behind_a_reloading_proxy_reconnects_before_it_marks_members_as_down() {
    let mut net = Net::joined(&["hub"], Tuning::default());
    let mut site = config("site", &["hub"], Tuning::default());
    site.dials_only_seeds = true;
    net.add_site(site);
    for outage_ms in (0..2_500).step_by(125) {
        net.run(Duration::from_secs(10));
        net.reject("site", "hub");
        net.run(Duration::from_millis(outage_ms));
        net.rejected.clear();
        net.run(Duration::from_secs(1));
        assert_eq!(net.engine("site").linked_peers().len(), 1, "after {outage_ms} ms");
    }
    let is_down = |event: &Event| matches!(event, Event::Member { status: Status::Down, .. });
    assert!(!net.events.iter().any(|emitted| is_down(&emitted.event)));
}
