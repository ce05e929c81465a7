use super::scenario::{partition_ttl_and_crash, runtime_without_sockets};
use rumormill_core::rng::Rng;
use rumormill_node::testing::Cluster;
use rumormill_node::{NodeHandle, Service, Status};
use serde_json::json;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// Applies one random fault or repair to a cluster of four.
pub(super) async fn apply_random_fault(cluster: &Cluster, rng: &mut Rng) {
    let node = rng.below(4) as usize;
    let others: Vec<usize> = (0..4).filter(|other| *other != node).collect();
    match rng.below(6) {
        0 => cluster.partition(&[node], &others),
        1 => cluster.partition(&[0, 1], &[2, 3]),
        2 => cluster.heal(),
        3 => drop(cluster.restart(node).await),
        4 => cluster.set_loss(rng.below(30) as f64 / 100.0),
        _ => cluster.set_latency(Duration::from_millis(rng.below(100))),
    }
}

async fn statuses(node: &NodeHandle) -> Vec<Status> {
    node.members().await.expect("members").iter().map(|member| member.status).collect()
}

#[test]
fn partition_ttl_and_crash_need_no_socket() {
    runtime_without_sockets().block_on(partition_ttl_and_crash());
}

#[test]
fn shutdown_hands_off_writes_unless_the_node_has_a_disk() {
    for is_persistent in [false, true] {
        runtime_without_sockets().block_on(async {
            let cluster = Cluster::builder().persistent(is_persistent).start(2).await;
            cluster.partition(&[0], &[1]);
            cluster.node(0).set("last", 1).await.expect("set");
            let heal_later = async {
                sleep(Duration::from_millis(500)).await;
                cluster.heal();
            };
            let first = cluster.node(0);
            tokio::join!(first.shutdown(), heal_later);
            sleep(Duration::from_secs(60)).await;
            let expected = if is_persistent { Status::Down } else { Status::Left };
            assert_eq!(statuses(&cluster.node(1)).await[0], expected);
            if !is_persistent {
                assert_eq!(cluster.node(1).get_as("last").await.expect("get"), Some(1));
            }
        });
    }
}

/// Returns the events of all nodes, with their times, and the final entries.
fn record_run(cluster_seed: u64) -> String {
    runtime_without_sockets().block_on(async {
        let cluster = Cluster::builder().random_seed(cluster_seed).persistent(true).start(4).await;
        let mut rng = Rng::new(7);
        for step in 0..40 {
            apply_random_fault(&cluster, &mut rng).await;
            for node in cluster.nodes() {
                node.set("last", step).await.expect("set");
                node.increment("sum", 1).await.expect("increment");
            }
            sleep(Duration::from_millis(rng.below(3_000))).await;
        }
        cluster.heal();
        cluster.converged().await;
        let mut record = String::new();
        for node in cluster.nodes() {
            record += &format!("{:?}\n{:?}\n", node.trace().await, node.keys("").await);
        }
        record
    })
}

#[test]
#[ignore = "second tier"]
fn same_seed_repeats_every_event() {
    let first = record_run(1);
    for _ in 0..3 {
        assert!(record_run(1) == first, "the runs differ");
    }
    assert!(record_run(2) != first, "the seed has no effect");
}

/// Returns the time that a write takes from the first node to the second.
async fn replication_time(cluster: &Cluster) -> Duration {
    let mut watch = cluster.node(1).watch("k").await.expect("watch");
    let started = Instant::now();
    cluster.node(0).increment("k", 1).await.expect("increment");
    watch.next().await.expect("the node is running");
    started.elapsed()
}

#[tokio::test(start_paused = true)]
async fn latency_delays_every_write_and_loss_delays_some() {
    let cluster = Cluster::start(2).await;
    cluster.set_latency(Duration::from_millis(80));
    assert_eq!(replication_time(&cluster).await, Duration::from_millis(80));

    cluster.set_latency(Duration::ZERO);
    cluster.set_loss(0.2);
    let mut retransmitted = 0;
    for _ in 0..200 {
        retransmitted += u32::from(replication_time(&cluster).await >= Duration::from_millis(200));
    }
    assert!((25..80).contains(&retransmitted), "{retransmitted}");
}

#[tokio::test(start_paused = true)]
async fn each_side_of_a_partition_converges_and_a_third_node_relays() {
    let cluster = Cluster::start(3).await;
    cluster.partition(&[0], &[1]);
    cluster.node(0).set("relayed", true).await.expect("set");
    cluster.converged().await;
    assert_eq!(cluster.node(1).get("relayed").await, Ok(Some(true.into())));

    cluster.partition(&[0], &[2]);
    cluster.converged().await;
    assert_eq!(statuses(&cluster.node(0)).await, [Status::Alive, Status::Down, Status::Down]);
    assert_eq!(statuses(&cluster.node(2)).await, [Status::Down, Status::Alive, Status::Alive]);
}

#[tokio::test(start_paused = true)]
async fn crash_loses_exactly_the_writes_that_were_neither_sent_nor_saved() {
    for (is_persistent, expected) in [(true, json!(["saved", "sent"])), (false, json!(["sent"]))] {
        let builder = Cluster::builder().persistent(is_persistent);
        let cluster = builder.configure(|_, node| node.durable(false)).start(2).await;
        let node = cluster.node(1);
        node.set("sent", 1).await.expect("set");
        cluster.converged().await;
        cluster.partition(&[0], &[1]);
        cluster.converged().await;
        node.set("saved", 1).await.expect("set");
        assert_eq!(node.flush().await.is_ok(), is_persistent);
        node.set("lost", 1).await.expect("set");
        cluster.restart(1).await;
        cluster.heal();
        cluster.converged().await;
        let entries = cluster.node(0).keys("").await.expect("keys");
        assert_eq!(json!(entries.into_iter().map(|entry| entry.key).collect::<Vec<_>>()), expected);
    }
}

#[tokio::test(start_paused = true)]
async fn nodes_can_leave_join_late_and_have_their_own_settings() {
    let cluster = Cluster::builder()
        .configure(|index, node| node.require_seed(true).outbound_only(index == 2))
        .start(3)
        .await;
    cluster.node(2).register_service(Service::new("shop")).await.expect("register");
    cluster.node(0).leave().await.expect("leave");
    let late = cluster.add_node();
    cluster.converged().await;
    assert_eq!(late.catalog().await.expect("services").instances.len(), 1);
    assert_eq!(statuses(&cluster.node(1)).await[0], Status::Left);

    cluster.restart(0).await;
    cluster.converged().await;
    assert_eq!(statuses(&late).await, [Status::Alive; 4]);
    drop(cluster);
    late.exited().await;
}

#[tokio::test(start_paused = true)]
#[should_panic(expected = "seed 0 did not converge: node-0 lists the members")]
async fn cluster_that_cannot_converge_names_the_difference() {
    let cluster = Cluster::start(2).await;
    cluster.set_loss(1.0);
    sleep(Duration::from_secs(10)).await;
    cluster.converged().await;
}

#[tokio::test(start_paused = true)]
async fn flush_that_races_with_a_crash_succeeds_only_if_the_write_survives() {
    let cluster = Cluster::builder().persistent(true).configure(|_, node| node.durable(false)).start(1).await;
    for yields in 0..8 {
        let node = cluster.node(0);
        node.set("k", yields).await.expect("set");
        let crash = async {
            for _ in 0..yields {
                tokio::task::yield_now().await;
            }
            cluster.crash(0).await;
        };
        let (flushed, ()) = tokio::join!(node.flush(), crash);
        let has_survived = cluster.restart(0).await.get("k").await == Ok(Some(yields.into()));
        assert!(has_survived || flushed.is_err(), "{yields}");
    }
}
