//! Membership rules, tested on a few engines: suspicion and refutation, leaving, name conflicts, purging,
//! services and client nodes. The simulator tests whole clusters under faults.

use crate::net::{LinkClose, Net, NodeEvent, address, client, config, id};
use rumormill_core::config::LimiterConfig;
use rumormill_core::state::State;
use rumormill_core::store::Key;
use rumormill_core::wire::{CloseReason, Codec};
use rumormill_core::{
    CloseCode, Duration, Event, Incarnation, Input, Member, MessageKind, Status, Store, Strategy, Tuning,
    Value,
};
use rumormill_core::{ForgetError, Generation, Health, LinkId, Service, Tags};

const ABCDE: [&str; 5] = ["a", "b", "c", "d", "e"];

fn status(net: &Net, at: &str, of: &str) -> Option<Status> {
    net.engine(at).members().status(&id(of))
}

fn record(net: &Net, at: &str, of: &str) -> Member {
    net.engine(at).members().member(&id(of)).expect("a member").clone()
}

/// Returns `true` if any node has ever given the member this status.
fn was_ever(net: &Net, of: &str, what: Status) -> bool {
    let it = id(of);
    net.events
        .iter()
        .any(|NodeEvent { event, .. }| matches!(event, Event::Member { id, status, .. } if *id == it && *status == what))
}

fn service(name: &str, health: Health, reason: &str) -> Service {
    Service::new(name).with_health(health, reason)
}

fn services(net: &Net, at: &str) -> Vec<(String, String, Health, String)> {
    let views = net.services(at);
    views.map(|(node, s)| (node.to_string(), s.name, s.health, s.reason)).collect()
}

#[test]
fn indirect_probes_bridge_a_broken_path() {
    let mut net = Net::joined(&ABCDE, Tuning::default());
    net.cut(&["a"], &["b"]);
    net.run(Duration::from_secs(120));
    for of in ["a", "b"] {
        assert!(!was_ever(&net, of, Status::Down), "{of} was never down");
    }
    assert_eq!(status(&net, "a", "b"), Some(Status::Alive));
    let failed: u64 = net.engines.values().map(|engine| engine.stats().probes_failed).sum();
    assert_eq!(failed, 0, "an indirect probe always succeeded");
}

#[test]
fn broken_path_without_indirect_probes_causes_a_refuted_suspicion() {
    let mut net = Net::joined(&ABCDE, Tuning { indirect_probes: 0, ..Tuning::default() });
    net.cut(&["a"], &["b"]);
    net.run(Duration::from_secs(120));
    assert!(was_ever(&net, "a", Status::Suspect) || was_ever(&net, "b", Status::Suspect));
    assert!(!was_ever(&net, "a", Status::Down));
    assert!(!was_ever(&net, "b", Status::Down));
    assert!(net.engines.values().any(|engine| engine.stats().refutations > 0));
}

#[test]
fn suspect_stays_active_and_refutation_clears_the_suspicion() {
    let mut net = Net::joined(&ABCDE, Tuning::default());
    let before = record(&net, "a", "c").incarnation;
    net.cut(&["c"], &["a", "b", "d", "e"]);
    net.run_until("c is suspected", |net| status(net, "a", "c") == Some(Status::Suspect));
    assert_eq!(net.engine("a").members().active_count(), 5);
    assert!(!record(&net, "a", "c").accusers.is_empty());
    net.cuts.clear();
    net.run_until("c is alive on all nodes", |net| {
        ABCDE.iter().all(|at| status(net, at, "c") == Some(Status::Alive))
    });
    assert!(record(&net, "e", "c").incarnation > before);
    assert!(!was_ever(&net, "c", Status::Down));
}

#[test]
fn confirmations_shorten_a_suspicion() {
    let time_to_down = |tuning: Tuning| {
        let mut net = Net::joined(&ABCDE, tuning);
        net.kill("c");
        let began = net.now;
        net.run_until("c is down", |net| status(net, "a", "c") == Some(Status::Down));
        net.now.since(began)
    };
    let confirmed = time_to_down(Tuning::default());
    // The maximum timeout always applies here, as it does without confirmations.
    let unconfirmed = time_to_down(Tuning {
        suspicion_mult: Tuning::default().suspicion_mult * Tuning::default().suspicion_max_mult,
        suspicion_max_mult: 1,
        ..Tuning::default()
    });
    assert!(confirmed < Duration::from_secs(12), "{confirmed:?}");
    assert!(unconfirmed >= Duration::from_secs(24), "{unconfirmed:?}");
}

#[test]
fn suspending_the_whole_cluster_marks_no_member_down() {
    let mut net = Net::joined(&ABCDE, Tuning::default());
    net.now = net.now + Duration::from_secs(600);
    net.run(Duration::from_secs(60));
    for of in ABCDE {
        assert!(!was_ever(&net, of, Status::Down), "{of}");
    }
    assert!(net.engines.values().all(|engine| engine.members().active_count() == 5));
}

#[test]
fn leaving_node_hands_off_unreplicated_writes() {
    for strategy in [Strategy::Random, Strategy::Tree, Strategy::Hybrid] {
        let mut net = Net::joined(&ABCDE, Tuning { strategy, ..Tuning::default() });
        let key = Key::new("last").expect("valid");
        net.command("c", |engine, now| {
            engine.set(&key, Value::text("words").expect("the value is valid"), None, now)
        })
        .expect("the write succeeds");
        net.command("c", |engine, now| engine.leave(now)).expect("the node is running");
        net.run(Duration::from_secs(3));
        assert!(net.engine("c").is_stopped(), "{strategy}: the leave finishes in time");
        let departed = net.engines.remove(&id("c")).expect("the entry exists");
        net.run_until("all nodes have the write", |net| net.agree());
        assert_eq!(net.engine("a").state().version().hash, departed.state().version().hash, "{strategy}");
        assert!(ABCDE.iter().filter(|at| **at != "c").all(|at| status(&net, at, "c") == Some(Status::Left)));
        assert!(!was_ever(&net, "c", Status::Suspect), "{strategy}");
    }
}

#[test]
fn write_during_leave_is_handed_off_and_expires_on_time() {
    for strategy in [Strategy::Random, Strategy::Hybrid] {
        let mut net = Net::joined(&ABCDE, Tuning { strategy, ..Tuning::default() });
        net.command("c", |engine, now| engine.leave(now)).expect("the node is running");
        let key = Key::new("late").expect("valid");
        let value = Value::text("words").expect("the value is valid");
        let ttl = Duration::from_millis(200);
        net.command("c", |engine, now| engine.set(&key, value, Some(ttl), now)).expect("the write succeeds");
        assert!(net.engine("c").state().register(&key).is_some());
        let told = ABCDE.iter().filter(|at| net.engine(at).state().register(&key).is_some());
        assert!(told.count() > 1, "{strategy}: the write is replicated immediately");
        net.run(Duration::from_millis(300));
        assert!(!net.engine("c").is_stopped());
        assert!(ABCDE.iter().all(|at| net.engine(at).state().register(&key).is_none()), "{strategy}");
    }
}

#[test]
fn member_that_left_rejoins_immediately() {
    let mut net = Net::joined(&ABCDE, Tuning::default());
    net.command("c", |engine, now| engine.leave(now)).expect("the node is running");
    net.run(Duration::from_secs(3));
    net.start(config("c", &["d"], Tuning::default()), 2);
    assert_eq!(status(&net, "d", "c"), Some(Status::Alive));
    assert_eq!(record(&net, "d", "c").generation, Generation(2));
    net.run(Duration::from_secs(2));
    assert!(net.agree());
}

/// Starts a second node called `name`. The network refers to it as "twin".
fn second(net: &mut Net, name: &str, join: &str, generation: u64) {
    let mut twin = config("twin", &[join], Tuning::default());
    twin.id = id(name);
    twin.generation = Generation(generation);
    net.add_as(id("twin"), twin, Store::new(id(name), Generation(generation)));
}

#[test]
fn name_conflict_stops_the_later_node_with_a_reason() {
    let mut net = Net::joined(&ABCDE, Tuning::default());
    second(&mut net, "b", "d", 5);
    net.run_until("the newcomer has stopped", |net| net.engine("twin").is_stopped());
    let told = net.events.iter().any(|NodeEvent { node, event }| {
        let Event::NameTaken { address: theirs, kept: false, .. } = event else { return false };
        *node == id("twin") && *theirs == Some(address("b"))
    });
    assert!(told, "the event names the other node");
    net.engines.remove(&id("twin"));
    net.run_until("all nodes list the original b", |net| {
        ABCDE.iter().all(|at| {
            let held = record(net, at, "b");
            held.status == Status::Alive && held.address == Some(address("b"))
        })
    });
    assert!(!net.engine("b").is_stopped());
}

#[test]
fn member_keeps_its_name_against_a_joining_node_regardless_of_clocks() {
    for (count, join, generation) in [2, 3, 5]
        .into_iter()
        .flat_map(|count| [("a", 5), ("a", 15), ("b", 5), ("b", 15)].map(|(a, g)| (count, a, g)))
    {
        let mut net = Net::empty();
        for name in &ABCDE[..count] {
            net.start(config(name, if *name == "a" { &[] } else { &["a"] }, Tuning::default()), 10);
        }
        net.run(Duration::from_secs(3));
        second(&mut net, "b", join, generation);
        net.run(Duration::from_secs(1));
        let case = format!("{count} nodes, seed {join}, generation {generation}");
        assert!(net.engine("twin").is_stopped(), "{case}");
        net.engines.remove(&id("twin"));
        net.run(Duration::from_secs(30));
        assert!(!net.engine("b").is_stopped(), "{case}");
        assert_eq!(record(&net, "a", "b").address, Some(address("b")), "{case}");
    }
}

/// A node that ran alone until an operator made it join loses a name conflict, like any other joining node.
#[test]
fn lone_node_that_joins_loses_a_name_conflict() {
    for generation in [5, 15] {
        let mut net = Net::joined(&["a", "b"], Tuning::default());
        let mut twin = config("b", &[], Tuning::default());
        twin.generation = Generation(generation);
        twin.address = Some(address("twin"));
        net.add_as(id("twin"), twin, Store::new(id("b"), Generation(generation)));
        net.run(Duration::from_secs(2));
        net.command("twin", |engine, now| engine.join(address("a"), now));
        net.run(Duration::from_secs(10));
        assert!(net.engine("twin").is_stopped(), "generation {generation}");
        assert!(!net.engine("b").is_stopped(), "generation {generation}");
    }
}

/// A peer that was recently isolated would conclude from `NameTaken` that its own name is taken, and would stop too.
#[test]
fn node_that_loses_its_name_does_not_stop_its_peers() {
    let mut net = Net::joined(&["a", "b"], Tuning::default());
    net.now = net.now + Duration::from_secs(60);
    let link = LinkId::Accepted(1_000);
    net.hand("b", Input::LinkUp { link, codec: Codec::Postcard });
    net.hand("b", Input::LinkClosed { link, refusal: CloseReason::new(CloseCode::NameTaken, "replaced") });
    net.run(Duration::from_secs(1));
    assert!(net.engine("b").is_stopped());
    assert!(!net.engine("a").is_stopped());
}

#[test]
fn restart_at_a_new_address_is_not_a_name_conflict() {
    let mut net = Net::joined(&ABCDE, Tuning::default());
    net.kill("b");
    second(&mut net, "b", "d", 2);
    net.run_until("all nodes know the new address of b", |net| {
        ["a", "c", "d", "e", "twin"].iter().all(|at| {
            let held = record(net, at, "b");
            held.status == Status::Alive && held.address == Some(address("twin"))
        })
    });
    assert!(
        !net.events
            .iter()
            .any(|NodeEvent { event, .. }| matches!(event, Event::NameTaken { kept: false, .. }))
    );
}

#[test]
fn moved_node_that_arrives_on_two_links_is_admitted_on_both() {
    let mut net = Net::joined(&["a", "b"], Tuning::default());
    net.cut(&["a"], &["b"]);
    let mut twin = config("twin", &["a"], Tuning::default());
    twin.id = id("b");
    twin.generation = Generation(2);
    twin.join.push(rumormill_core::Address::new("ws://a/gossip#alias").expect("a valid address"));
    net.add_as(id("twin"), twin, Store::new(id("b"), Generation(2)));
    net.run_until("a knows the new address of b", |net| {
        record(net, "a", "b").address == Some(address("twin"))
    });
    net.run(Duration::from_secs(10));
    let is_error = |code| matches!(code, CloseCode::Version | CloseCode::Malformed | CloseCode::Timeout);
    assert!(!net.closes.iter().any(|close| is_error(close.code)), "{:?}", net.closes);
}

/// After a power failure, the peers still have links to the previous process.
#[test]
fn node_whose_clock_is_behind_keeps_its_name_after_a_power_failure() {
    for (place, outage_s) in [("b", 0), ("b", 2), ("b", 30), ("twin", 0), ("twin", 2), ("twin", 30)] {
        let mut net = Net::empty();
        for name in ABCDE {
            net.start(config(name, if name == "a" { &[] } else { &["a"] }, Tuning::default()), 1_000);
        }
        net.run(Duration::from_secs(3));
        net.cut_power("b");
        net.run(Duration::from_secs(outage_s));
        let mut restarted = config(place, &["a", "c"], Tuning::default());
        restarted.id = id("b");
        restarted.generation = Generation(5);
        restarted.join.push(rumormill_core::Address::new("ws://a/gossip#alias").expect("a valid address"));
        net.add_as(id(place), restarted, Store::new(id("b"), Generation(5)));
        net.run(Duration::from_secs(15));
        assert!(!net.engine(place).is_stopped(), "at {place} after {outage_s} s");
        for at in ["a", "c", "d", "e"] {
            let Member { status, generation, .. } = record(&net, at, "b");
            assert_eq!((status, generation), (Status::Alive, Generation(5)), "at {place} after {outage_s} s");
        }
    }
}

/// A node that replaces a failed member keeps that member's name (hashicorp/consul #4879).
#[test]
fn replacement_keeps_the_name_when_the_old_node_resumes() {
    for count in [2, 5] {
        let mut net = Net::joined(&ABCDE[..count], Tuning::default());
        let asleep = net.engines.remove(&id("b")).expect("the node is running");
        net.run_until("b is down", |net| status(net, "a", "b") == Some(Status::Down));
        second(&mut net, "b", "a", 5);
        net.run(Duration::from_secs(5));
        net.engines.insert(id("b"), asleep);
        net.run_until("the old one has stopped", |net| net.engine("b").is_stopped());
        net.run(Duration::from_secs(60));
        assert!(!net.engine("twin").is_stopped(), "{count} nodes");
        assert_eq!(record(&net, "a", "b").address, Some(address("twin")));
        assert_eq!(status(&net, "a", "b"), Some(Status::Alive));
    }
}

/// A node of another cluster takes over a member's address (prometheus/alertmanager #2250,
/// grafana/mimir #6187).
#[test]
fn address_reused_by_another_cluster_does_not_merge_them() {
    let mut net = Net::joined(&["a", "b"], Tuning::default());
    net.start(config("other", &[], Tuning::default()), 1);
    net.kill("b");
    let mut target = config("target", &["other"], Tuning::default());
    target.address = Some(address("b"));
    net.add_as(id("b"), target, Store::new(id("target"), Generation(1)));
    net.run_until("b is down", |net| status(net, "a", "b") == Some(Status::Down));
    net.run(Duration::from_secs(60));
    assert_eq!((status(&net, "a", "target"), status(&net, "a", "other")), (None, None));
    assert_eq!((status(&net, "b", "a"), status(&net, "other", "a")), (None, None));
    assert_eq!(status(&net, "other", "target"), Some(Status::Alive));
    let refused = net.closes.iter().filter(|close| close.code == CloseCode::Misdirected).count();
    assert!((1..=2).contains(&refused), "the address must not be redialled: {refused} rejections");
}

#[test]
fn suspension_during_a_probe_causes_no_suspicion() {
    let mut net = Net::joined(&["a", "b"], Tuning { probe_us: Duration::from_secs(3), ..Tuning::default() });
    net.cut(&["a"], &["b"]);
    net.run(Duration::from_millis(1_100));
    net.command("a", |engine, now| engine.handle(Input::Timeout, now + Duration::from_secs(60)));
    assert_eq!(status(&net, "a", "b"), Some(Status::Alive));
}

/// A response that was queued during the suspension must not count as a slow response.
#[test]
fn suspension_during_a_probe_does_not_slow_failure_detection() {
    let mut net = Net::joined(&["a", "b"], Tuning::default());
    net.cut(&["a"], &["b"]);
    net.run(Duration::from_millis(1_100));
    net.cuts.clear();
    net.now = net.now + Duration::from_secs(3_600);
    net.command("b", |engine, now| engine.gossip_once(now));
    net.kill("b");
    let killed_at = net.now;
    net.run_until("b is down", |net| status(net, "a", "b") == Some(Status::Down));
    let took = net.now.since(killed_at);
    assert!(took < Duration::from_secs(20), "{took:?}");
}

/// Values expire in batches that all have the same deadline. The delay must be counted only once.
#[test]
fn mass_expiry_after_suspension_does_not_slow_failure_detection() {
    let mut net = Net::joined(&["a", "b"], Tuning::default());
    for n in 0..5_000 {
        let key = Key::new(&format!("k{n}")).expect("valid");
        let ttl = Some(Duration::from_secs(30));
        net.command("a", |engine, now| {
            engine
                .set(&key, Value::text("words").expect("the value is valid"), ttl, now)
                .expect("the write succeeds");
        });
    }
    net.now = net.now + Duration::from_secs(60);
    net.kill("b");
    let killed_at = net.now;
    net.run_until("b is down", |net| status(net, "a", "b") == Some(Status::Down));
    let took = net.now.since(killed_at);
    assert!(net.engine("a").state().is_empty(), "{took:?}");
    assert!(took < Duration::from_secs(20), "{took:?}");
}

/// Data that was queued during the suspension is discarded, and so is any response that arrives while the
/// queue drains.
#[test]
fn resumed_node_requests_missed_writes_once() {
    let tuning = Tuning { limiter: LimiterConfig::Unlimited, ..Tuning::default() };
    let mut net = Net::joined(&["a", "b"], tuning);
    net.cut(&["a"], &["b"]);
    let key = Key::new("k").expect("valid");
    let value = Value::text("new").expect("the value is valid");
    net.command("a", |engine, now| engine.set(&key, value, None, now)).expect("the write succeeds");
    net.cuts.clear();
    net.now = net.now + Duration::from_secs(5);
    net.run_until("both are equal", Net::agree);
}

/// Two clusters without a key use the same node names, and a node of one takes over an address of the other.
#[test]
fn merged_clusters_keep_one_node_per_name() {
    let mut net = Net::joined(&["a", "b", "c"], Tuning::default());
    let mut later = config("a", &[], Tuning::default());
    later.address = Some(address("later"));
    later.generation = Generation(2);
    net.add_as(id("later"), later, Store::new(id("a"), Generation(2)));
    net.kill("b");
    let before = net.engine("a").stats().dials;
    net.start(config("b", &["later"], Tuning::default()), 3);
    net.run(Duration::from_secs(60));
    let refused = net.closes.iter().filter(|close| close.code == CloseCode::NameTaken).count();
    let dials = net.engine("a").stats().dials - before;
    assert!(refused > 0, "{dials} dials in a minute, {refused} links refused");
    assert!(dials <= 10, "{dials} dials in a minute, {refused} links refused");
    let live = ["a", "later"].into_iter().filter(|name| !net.engine(name).is_stopped());
    assert_eq!(live.count(), 1, "one node per name remains");
}

#[test]
fn stale_peer_does_not_resurrect_a_purged_member() {
    let tuning = Tuning { forget_us: Duration::from_secs(60), ..Tuning::default() };
    let mut net = Net::joined(&ABCDE, tuning);
    // A suspended process keeps its outdated member list.
    let asleep = net.engines.remove(&id("e")).expect("the node is running");
    net.kill("c");
    assert_eq!(asleep.members().status(&id("c")), Some(Status::Alive));
    net.run_until("c is down", |net| status(net, "a", "c") == Some(Status::Down));
    net.run(Duration::from_secs(50));
    assert_eq!(status(&net, "a", "c"), Some(Status::Down), "c has not been purged yet");
    net.run(Duration::from_secs(30));
    for at in ["a", "b", "d"] {
        assert_eq!(status(&net, at, "c"), None, "{at} has forgotten c");
    }
    net.events.clear();
    net.engines.insert(id("e"), asleep);
    net.run_until("all agree", Net::agree);
    net.run_until("e marks c as down too", |net| net.engine("e").members().active_count() == 4);
    net.run(Duration::from_secs(30));
    assert!(net.engines.values().all(|engine| engine.members().active_count() == 4), "a, b, d, e");
    let elsewhere: Vec<_> = net.events.iter().filter(|emitted| emitted.node != id("e")).cloned().collect();
    net.events = elsewhere;
    for believed in [Status::Joining, Status::Alive, Status::Suspect] {
        assert!(!was_ever(&net, "c", believed), "c is {believed} again");
    }
}

#[test]
fn forget_purges_a_down_member_on_all_nodes() {
    let tuning = Tuning { forget_us: Duration::from_secs(300), ..Tuning::default() };
    let mut net = Net::joined(&ABCDE, tuning);
    net.run(Duration::from_secs(300));
    let forget = |net: &mut Net, name: &str| net.command("b", |engine, now| engine.forget(&id(name), now));
    assert_eq!(forget(&mut net, "c"), Err(ForgetError::NotDown(Status::Alive)));
    assert_eq!(forget(&mut net, "nobody"), Err(ForgetError::Unknown));
    net.kill("c");
    let all = |net: &Net, wanted: Option<Status>| {
        ["a", "b", "d", "e"].iter().all(|at| status(net, at, "c") == wanted)
    };
    net.run_until("c is down", |net| all(net, Some(Status::Down)));
    assert_eq!(forget(&mut net, "c"), Ok(()));
    assert_eq!(forget(&mut net, "c"), Ok(()), "a second time");
    net.run_until("c is marked as left on all nodes", |net| all(net, Some(Status::Left)));
    net.run(Duration::from_secs(60));
    assert!(all(&net, None), "c is purged before forget_us");
    assert!(net.agree());
}

#[test]
fn forget_purges_a_member_that_left() {
    let tuning = Tuning { forget_us: Duration::from_secs(300), ..Tuning::default() };
    let mut net = Net::joined(&ABCDE, tuning);
    net.run(Duration::from_secs(300));
    net.command("c", |engine, now| engine.leave(now)).expect("the node is running");
    net.run(Duration::from_secs(10));
    assert_eq!(status(&net, "a", "c"), Some(Status::Left));
    net.command("b", |engine, now| engine.forget(&id("c"), now)).expect("it has left");
    net.run(Duration::from_secs(60));
    assert!(["a", "b", "d", "e"].iter().all(|at| status(&net, at, "c").is_none()));
}

#[test]
fn forgotten_member_rejoins_if_it_is_alive() {
    let tuning = Tuning { forget_us: Duration::from_secs(300), ..Tuning::default() };
    let mut net = Net::joined(&ABCDE[..3], tuning);
    net.run(Duration::from_secs(300));
    net.cut(&["c"], &["a", "b"]);
    net.run_until("c is down", |net| status(net, "a", "c") == Some(Status::Down));
    net.command("a", |engine, now| engine.forget(&id("c"), now)).expect("it is down");
    net.run(Duration::from_secs(60));
    assert_eq!(status(&net, "b", "c"), None);
    net.cuts.clear();
    net.run_until("c is back", |net| ABCDE[..3].iter().all(|at| status(net, at, "c") == Some(Status::Alive)));
}

#[test]
fn purged_member_rejoins_with_a_greater_incarnation() {
    let tuning = Tuning { forget_us: Duration::from_secs(60), ..Tuning::default() };
    let mut net = Net::joined(&ABCDE, tuning);
    net.kill("c");
    net.run_until("c is down", |net| status(net, "a", "c") == Some(Status::Down));
    net.run(Duration::from_secs(70));
    assert_eq!(status(&net, "a", "c"), None);
    // The node was restored from a snapshot, so its clock went backwards.
    net.start(config("c", &["b"], tuning), 1);
    net.run_until("c is alive on all nodes", |net| {
        ABCDE.iter().all(|at| status(net, at, "c") == Some(Status::Alive))
    });
    assert!(record(&net, "a", "c").incarnation > Incarnation(1), "c has refuted its purged record");
}

#[test]
fn services_replicate_and_follow_their_node_status() {
    let mut net = Net::joined(&ABCDE, Tuning::default());
    net.command("c", |engine, now| engine.register(service("web", Health::Up, "").into(), now))
        .expect("valid");
    net.command("c", |engine, now| {
        engine.register(service("web", Health::Degraded, "the disk is 91 % full").into(), now)
    })
    .expect("valid");
    let row = |health, reason: &str| vec![("c".to_string(), "web".to_string(), health, reason.to_string())];
    assert!(
        ABCDE.iter().all(|at| services(&net, at) == row(Health::Degraded, "the disk is 91 % full")),
        "the change is broadcast immediately"
    );
    net.kill("c");
    net.run_until("web is down", |net| services(net, "e") == row(Health::Down, "its node is down"));
    let down = net.events.iter().filter(|NodeEvent { node, event }| {
        *node == id("e") && matches!(event, Event::Service { health: Some(Health::Down), .. })
    });
    assert_eq!(down.count(), 1, "one event is emitted");

    net.start(config("c", &["a"], Tuning::default()), 2);
    assert!(services(&net, "e").is_empty(), "services of the earlier generation are ignored");
    net.command("c", |engine, now| engine.register(service("web", Health::Up, "").into(), now))
        .expect("valid");
    assert!(
        ABCDE.iter().all(|at| services(&net, at) == row(Health::Up, "")),
        "the change is broadcast immediately"
    );
    assert!(net.command("c", |engine, now| engine.withdraw("web", now)));
    assert!(!net.command("c", |engine, now| engine.withdraw("web", now)), "only once");
    assert!(ABCDE.iter().all(|at| services(&net, at).is_empty()));
    let withdrawn = net.events.iter().filter(|NodeEvent { node, event }| {
        *node == id("e") && matches!(event, Event::Service { health: None, .. })
    });
    assert_eq!(withdrawn.count(), 2, "once by the restart and once explicitly");
}

#[test]
fn service_is_down_everywhere_after_its_ttl() {
    let mut net = Net::joined(&ABCDE, Tuning::default());
    let web = Service { port: Some(8080), ttl_ms: Some(3_000), ..Service::new("web") };
    net.command("c", |engine, now| engine.register(web.clone().into(), now)).expect("valid");
    let told = net.engine("c").stats().sent(MessageKind::Members).messages;
    for _ in 0..5 {
        net.run(Duration::from_secs(2));
        net.command("c", |engine, now| engine.register(web.clone().into(), now)).expect("valid");
    }
    assert_eq!(
        net.engine("c").stats().sent(MessageKind::Members).messages,
        told,
        "a renewal sends no message"
    );
    assert!(ABCDE.iter().all(|at| net.services(at).all(|(_, seen)| seen == web)));
    net.run(Duration::from_secs(4));
    let why = "TTL expired: no health update for 3 s";
    let down = vec![("c".to_string(), "web".to_string(), Health::Down, why.to_string())];
    assert!(ABCDE.iter().all(|at| services(&net, at) == down));
}

#[test]
fn tags_replicate_and_do_not_survive_a_restart() {
    let mut net = Net::joined(&ABCDE, Tuning::default());
    let tags = |zone: &str| Tags::from([("zone".to_string(), zone.to_string())]);
    let seen = |net: &Net| -> Vec<Option<Tags>> {
        ABCDE.iter().map(|at| record(net, at, "c").tags().cloned()).collect()
    };
    net.command("c", |engine, now| engine.set_tags(tags("eu-1"), now)).expect("valid");
    net.command("c", |engine, now| engine.set_tags(tags("eu-2"), now)).expect("valid");
    assert_eq!(seen(&net), vec![Some(tags("eu-2")); 5], "the change is broadcast immediately");
    net.kill("c");
    net.start(config("c", &["a"], Tuning::default()), 2);
    net.run(Duration::from_secs(2));
    assert!(seen(&net).iter().flatten().all(Tags::is_empty), "{:?}", seen(&net));
    net.command("c", |engine, now| engine.set_tags(tags("eu-3"), now)).expect("valid");
    assert_eq!(seen(&net), vec![Some(tags("eu-3")); 5], "the earlier generation had a greater version");
}

#[test]
fn services_go_down_as_soon_as_their_node_is_leaving() {
    let mut net = Net::joined(&ABCDE, Tuning::default());
    net.command("c", |engine, now| engine.register(service("web", Health::Up, "").into(), now))
        .expect("valid");
    net.command("c", |engine, now| engine.leave(now)).expect("the node is running");
    for at in ["a", "b", "d", "e"] {
        assert!(services(&net, at).iter().all(|(_, _, health, _)| *health == Health::Down), "at {at}");
    }
}

#[test]
fn client_node_gossips_through_its_relay_and_is_not_on_the_ring() {
    let mut net = Net::joined(&ABCDE, Tuning::default());
    net.start(client("tab", &["b"]), 1);
    net.run(Duration::from_secs(3));
    assert!(net.agree());
    for at in ABCDE {
        let members = net.engine(at).members();
        let tab = members.member(&id("tab")).expect("known");
        assert_eq!((tab.status, tab.relay.clone()), (Status::Alive, Some(id("b"))), "{at}");
        assert_eq!((members.active_count(), members.tree_count()), (6, 5), "{at}");
        assert_eq!(members.tree_position(&id("tab")), None);
    }
    let key = Key::new("from").expect("valid");
    net.command("tab", |engine, now| {
        engine.set(&key, Value::text("the tab").expect("the value is valid"), None, now)
    })
    .expect("the write succeeds");
    assert!(net.agree(), "the write is forwarded by the relay");
    net.command("e", |engine, now| {
        engine.set(&key, Value::text("e").expect("the value is valid"), None, now)
    })
    .expect("the write succeeds");
    assert!(net.agree(), "the relay forwards writes to the client");
    net.run(Duration::from_secs(60));
    assert_eq!(net.engine("tab").link_count(), 1);
    assert!(!was_ever(&net, "tab", Status::Suspect));

    net.kill("tab");
    net.run_until("all nodes mark the client as down", |net| {
        ABCDE.iter().all(|at| status(net, at, "tab") == Some(Status::Down))
    });
}

#[test]
fn leaving_client_node_is_marked_left_although_its_relay_died() {
    let mut net = Net::joined(&ABCDE, Tuning::default());
    net.start(client("tab", &["b"]), 1);
    net.run_until("all nodes know the client", |net| {
        ABCDE.iter().all(|at| status(net, at, "tab") == Some(Status::Alive))
    });
    let life = record(&net, "a", "tab").incarnation;
    net.kill("b");
    net.command("tab", |engine, now| engine.leave(now)).expect("the node is running");
    net.run_until("the node has stopped", |net| net.engine("tab").is_stopped());
    net.engines.remove(&id("tab"));
    let others = ["a", "c", "d", "e"];
    net.run_until("all nodes mark the client as left", |net| {
        others.iter().all(|at| status(net, at, "tab") == Some(Status::Left))
    });
    assert_eq!(record(&net, "a", "tab").incarnation, life, "the incarnation is unchanged");
}

/// A node that starts while its predecessor of the same name is leaving must not be stopped.
#[test]
fn leaving_node_does_not_defend_its_name() {
    let mut net = Net::joined(&ABCDE, Tuning::default());
    net.run(Duration::from_secs(1));
    net.command("c", |engine, now| engine.leave(now)).expect("the node is running");
    let moved = Some(address("moved"));
    let mut newcomer = config("c", &["c"], Tuning::default());
    newcomer.generation = Generation(9);
    newcomer.address = moved;
    net.add_as(id("moved"), newcomer, Store::new(id("c"), Generation(9)));
    net.run(Duration::from_millis(200));
    assert!(
        net.closes.contains(&LinkClose { node: id("c"), code: CloseCode::GoingAway }),
        "{:?}",
        net.closes
    );
    assert!(!net.engine("moved").is_stopped());
}

#[test]
fn earlier_client_node_wins_a_name_conflict() {
    let mut net = Net::joined(&ABCDE, Tuning::default());
    net.start(client("tab", &["b"]), 2);
    let mut twin = client("tab", &["d"]);
    twin.generation = Generation(5);
    net.add_as(id("twin"), twin, Store::new(id("tab"), Generation(5)));
    net.run_until("the newcomer has stopped", |net| net.engine("twin").is_stopped());
    net.engines.remove(&id("twin"));
    net.run_until("all nodes list the first client as alive", |net| {
        ABCDE.iter().all(|at| {
            let held = record(net, at, "tab");
            held.status == Status::Alive && held.generation == Generation(2)
        })
    });
    assert!(!net.engine("tab").is_stopped());
}

#[test]
fn restarted_client_node_is_not_a_name_conflict() {
    let mut net = Net::joined(&ABCDE, Tuning::default());
    net.start(client("tab", &["b"]), 2);
    net.run(Duration::from_secs(1));
    net.kill("tab");
    net.start(client("tab", &["d"]), 3);
    net.run_until("all nodes know the new generation", |net| {
        ABCDE.iter().all(|at| {
            let held = record(net, at, "tab");
            held.status == Status::Alive && held.relay == Some(id("d"))
        })
    });
    assert!(!net.engine("tab").is_stopped());
}

/// No link breaks. The client closes it when the relay is marked as down.
#[test]
fn client_node_switches_relay_when_its_relay_falls_silent() {
    let mut net = Net::joined(&ABCDE, Tuning::default());
    net.start(client("tab", &["e", "a"]), 1);
    net.run(Duration::from_secs(3));
    assert_eq!(record(&net, "tab", "tab").relay, Some(id("e")));
    net.cut(&["e"], &["a", "b", "c", "d", "tab"]);
    net.run_until("the link is closed", |net| !net.engine("tab").linked_peers().contains(&id("e")));
    let relay = record(&net, "tab", "tab").relay.expect("the client has a relay");
    assert!(net.engine("tab").linked_peers().contains(&relay), "{relay} is not connected");
    assert_eq!(record(&net, "a", "tab").relay, Some(relay));
}

#[test]
fn client_node_switches_relay_when_its_relay_dies() {
    let mut net = Net::joined(&ABCDE, Tuning::default());
    net.start(client("tab", &["b", "d"]), 1);
    net.run(Duration::from_secs(3));
    let relay = record(&net, "a", "tab").relay.expect("the client has a relay");
    net.kill(relay.as_str());
    net.run_until("the client node has another relay", |net| {
        let others = ABCDE.iter().filter(|at| **at != relay.as_str());
        others.clone().all(|at| {
            let tab = record(net, at, "tab");
            tab.status == Status::Alive && tab.relay.is_some_and(|now| now != relay)
        })
    });
}
