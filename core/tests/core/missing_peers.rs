//! A node knows which of its peers it is cut off from, also after a restart.

use crate::merge::start_from_disk;
use crate::net::{Net, address, config, id};
use rumormill_core::{Address, Duration, Engine, Store, Tuning};

const NAMES: [&str; 3] = ["a", "b", "c"];

/// Returns a network without nodes, and the disks of the three that it had.
fn after_outage() -> (Net, [Engine<Store>; 3]) {
    let mut net = Net::joined(&NAMES, Tuning::default());
    let disks = NAMES.map(|name| net.copy(name).0);
    net.kill_together(&NAMES);
    (net, disks)
}

#[track_caller]
fn assert_missing(net: &mut Net, node: &str, expected: &[&str]) {
    net.run(Duration::from_secs(40));
    let expected: Vec<Address> = expected.iter().map(|name| address(name)).collect();
    assert_eq!(net.engine(node).missing_peers(), expected);
}

#[test]
fn peers_from_before_an_outage_are_missing_until_they_return() {
    let (mut net, [a, b, c]) = after_outage();
    start_from_disk(&mut net, &b, &[]);
    assert_missing(&mut net, "b", &["a", "c"]);
    start_from_disk(&mut net, &a, &[]);
    net.run(Duration::from_secs(900));
    assert_missing(&mut net, "a", &["c"]);
    assert_missing(&mut net, "b", &["c"]);
    start_from_disk(&mut net, &c, &[]);
    for name in NAMES {
        assert_missing(&mut net, name, &[]);
    }
}

#[test]
fn members_at_other_addresses_account_for_as_many_peers() {
    let (mut net, [a, ..]) = after_outage();
    start_from_disk(&mut net, &a, &[]);
    net.start(config("d", &["a"], Tuning::default()), 1);
    assert_missing(&mut net, "a", &["b", "c"]);
    net.start(config("e", &["a"], Tuning::default()), 1);
    assert_missing(&mut net, "a", &[]);
}

#[test]
fn member_that_has_run_much_longer_accounts_for_all_peers() {
    let (mut net, [a, b, _]) = after_outage();
    start_from_disk(&mut net, &b, &[]);
    net.start(config("a", &[], Tuning::default()), 3_600_000);
    net.command("a", |engine, now| engine.rejoin(a.contacts(), now));
    assert_missing(&mut net, "a", &[]);
    assert_missing(&mut net, "b", &["c"]);
}

#[test]
fn peers_that_were_given_up_are_not_saved_again() {
    let (mut net, [a, ..]) = after_outage();
    start_from_disk(&mut net, &a, &[]);
    net.command("a", |engine, _| engine.give_up_on_former_peers());
    assert_missing(&mut net, "a", &[]);
    assert_eq!(net.engine("a").contacts(), []);
}

#[test]
fn down_members_are_missing_only_if_no_other_is_active() {
    let mut net = Net::joined(&NAMES, Tuning::default());
    net.kill("c");
    assert_missing(&mut net, "a", &[]);
    net.kill("b");
    assert_missing(&mut net, "a", &["b", "c"]);
}

#[test]
fn forgotten_member_is_not_saved() {
    // The command backdates the departure by this time, so the clock must have run for longer.
    let mut net = Net::joined(&NAMES, Tuning { forget_us: Duration::from_secs(300), ..Tuning::default() });
    net.run(Duration::from_secs(300));
    net.kill("c");
    assert_missing(&mut net, "a", &[]);
    net.command("a", |engine, now| engine.forget(&id("c"), now)).expect("the member is down");
    net.run(Duration::from_secs(2));
    for (name, other) in [("a", "b"), ("b", "a")] {
        assert_eq!(net.engine(name).contacts(), [address(other)]);
    }
}
