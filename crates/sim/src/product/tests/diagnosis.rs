//! The changes that a node suggests as the cause of a failure.

use crate::product::cluster::{Cluster, Options, Stop};
use crate::product::support::{CONFIG, SHOP, key, text};
use crate::scenario::{Defect, Symptom};
use rumormill_agent::request::{Leave, Publish, SetHealth, StartRollout};
use rumormill_api::exact::Json;
use rumormill_api::rollouts::{RolloutRequest, RolloutState};
use rumormill_core::{Duration, Health, Service};

/// Starts the shop on nodes 1 to 3. The tests query node 0, which has no consumer.
fn shop() -> Cluster {
    let mut cluster = Cluster::new(4, &[], Options::default());
    cluster.environment.value_defects.push(Defect::new("bad", Symptom::FailsChecks, Duration::ZERO));
    for node in 1..4 {
        cluster.deploy(node);
    }
    cluster.start_first(4);
    for name in [CONFIG, "shop/banner"] {
        set(&mut cluster, name, "first");
    }
    cluster.run(Duration::from_secs(10));
    cluster
}

fn set(cluster: &mut Cluster, name: &str, value: &str) {
    cluster.write(0, &key(name), Some(text(value)));
}

fn fail_shop(cluster: &mut Cluster, node: usize) {
    let request = SetHealth { id: SHOP.into(), health: Health::Down, reason: String::new() };
    cluster.request(node, request).expect("the node runs").expect("the instance exists");
}

fn fail_db(cluster: &mut Cluster) {
    let service = Service::new("db").with_health(Health::Down, "");
    cluster.request(1, Publish { service }).expect("the node runs").expect("a valid service");
}

fn start_rollout(cluster: &mut Cluster, value: &str) {
    let mut body = RolloutRequest::new(SHOP, Json(text(value).to_raw()));
    body.soak_ms = Some(2_000);
    let response = cluster.request(0, StartRollout { key: CONFIG.into(), body, token: None });
    response.expect("the node runs").expect("the rollout starts");
}

/// Lets 20 seconds pass, and compares the diagnosis.
#[track_caller]
fn check(cluster: &mut Cluster, service: &str, expected: &[&str]) {
    cluster.run(Duration::from_secs(20));
    let now = cluster.engine_time(0);
    let diagnosis = cluster.process_mut(0).agent.diagnose(service, now);
    let rollouts = diagnosis.rollouts.iter().map(|rollout| format!("rollout {}", rollout.key));
    let changes = diagnosis.candidates.iter().map(|found| format!("{} {}", found.evidence, found.change.key));
    assert_eq!(rollouts.chain(changes).collect::<Vec<_>>(), expected);
}

#[test]
fn leave_crash_and_partition_have_no_candidate() {
    let mut cluster = shop();
    cluster.request(1, Leave { limit: Duration::from_secs(5), is_forced: true, is_permanent: false });
    check(&mut cluster, SHOP, &[]);
    cluster.stop(2, Stop::Kill);
    check(&mut cluster, SHOP, &[]);
    cluster.isolate(&[3]);
    check(&mut cluster, SHOP, &[]);
}

#[test]
fn instance_that_returns_unhealthy_from_a_crash_has_no_candidate() {
    let mut cluster = shop();
    set(&mut cluster, "db/url", "first");
    cluster.stop(1, Stop::Kill);
    cluster.run(Duration::from_secs(20));
    cluster.start(1);
    fail_db(&mut cluster);
    check(&mut cluster, "db", &[]);
}

#[test]
fn consumed_key_precedes_a_later_change() {
    let mut cluster = shop();
    set(&mut cluster, CONFIG, "bad");
    set(&mut cluster, "shop/banner", "second");
    check(&mut cluster, "Shop", &["consumed app/config", "named shop/banner"]);
}

#[test]
fn repeated_write_does_not_hide_the_change() {
    let mut cluster = shop();
    for _ in 0..3 {
        set(&mut cluster, CONFIG, "bad");
        check(&mut cluster, SHOP, &["consumed app/config", "named shop/banner"]);
    }
}

#[test]
fn fix_is_no_candidate_for_a_later_failure() {
    let mut cluster = shop();
    set(&mut cluster, CONFIG, "bad");
    cluster.run(Duration::from_secs(20));
    set(&mut cluster, CONFIG, "first");
    check(&mut cluster, SHOP, &[]);
    cluster.stop(3, Stop::Kill);
    check(&mut cluster, SHOP, &[]);
    fail_shop(&mut cluster, 2);
    check(&mut cluster, SHOP, &["named shop/banner"]);
}

#[test]
fn failure_of_a_staged_machine_belongs_to_its_rollout() {
    let mut cluster = shop();
    start_rollout(&mut cluster, "good");
    cluster.run(Duration::from_secs(60));
    assert_eq!(cluster.rollout(0).expect("a rollout").state, RolloutState::Committed);
    start_rollout(&mut cluster, "bad");
    cluster.run(Duration::from_secs(1));
    fail_shop(&mut cluster, 1);
    check(&mut cluster, SHOP, &["rollout app/config"]);

    set(&mut cluster, CONFIG, "bad");
    check(&mut cluster, SHOP, &["rollout app/config", "consumed app/config", "named shop/banner"]);
}

#[test]
#[ignore = "second tier"]
fn other_writes_do_not_displace_a_candidate() {
    let mut cluster = shop();
    set(&mut cluster, "db/max_connections", "100");
    set(&mut cluster, "db/max_connections", "0");
    for number in 0..1_100 {
        set(&mut cluster, &format!("orders/{number}"), "new");
    }
    for number in 0..10 {
        set(&mut cluster, &format!("db/{number}"), "new");
    }
    fail_db(&mut cluster);
    check(&mut cluster, "db", &["named db/max_connections", "named db/9", "named db/8"]);
}

#[test]
#[ignore = "second tier"]
fn partial_name_old_change_and_later_change_are_no_evidence() {
    let mut cluster = shop();
    set(&mut cluster, "db/old", "first");
    cluster.run(Duration::from_secs(16 * 60));
    set(&mut cluster, "feedback/url", "first");
    set(&mut cluster, "postgres/max_connections", "0");
    fail_db(&mut cluster);
    cluster.run(Duration::from_secs(3));
    set(&mut cluster, "db/later", "first");
    check(&mut cluster, "db", &[]);
}
