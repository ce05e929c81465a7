//! Replicas in a test cluster.

use crate::counter::Counter;
use rumormill_replica::testing::Cluster;
use rumormill_replica::{ExitReason, LeaveError, Status, Stopped, SyncError, WriteError, hash};
use std::time::Duration;
use tokio::time::{sleep, timeout};

async fn sums(cluster: &Cluster<Counter>) -> Vec<u64> {
    let mut sums = Vec::new();
    for node in cluster.nodes() {
        sums.extend(node.peek(Counter::sum).await);
    }
    sums
}

/// Returns the number of writes, each node's sum, and the bytes that the first node has sent.
async fn run_faults(seed: u64) -> (u64, Vec<u64>, u64) {
    const COUNT: usize = 5;
    let cluster = Cluster::builder(Counter::new).random_seed(seed).start(COUNT).await;
    cluster.set_loss(0.05);
    let mut write_count = 0;
    for step in 0..30 {
        let draw = hash::part("step", &[seed, step]) as usize;
        let index = draw / 8 % COUNT;
        match draw % 8 {
            0 => cluster.partition(&[index], &Vec::from_iter((0..COUNT).filter(|other| *other != index))),
            1 => cluster.heal(),
            2 => drop(
                cluster.restart_from(index, cluster.node(index).save().await.expect("it is running")).await,
            ),
            _ => {
                cluster.node(index).write(Counter::increment).await.expect("it is running");
                write_count += 1;
            }
        }
        sleep(Duration::from_millis((draw / 64 % 4 * (draw / 256 % 1_000)) as u64)).await;
    }
    cluster.heal();
    cluster.converged().await;
    (
        write_count,
        sums(&cluster).await,
        cluster.node(0).stats().await.expect("it is running").sent_total().bytes,
    )
}

#[tokio::test(start_paused = true)]
async fn no_write_is_lost_under_partitions_loss_and_restarts() {
    for seed in 0..20 {
        let (write_count, sums, _) = run_faults(seed).await;
        assert_eq!(sums, [write_count; 5], "seed {seed}");
    }
}

#[tokio::test(start_paused = true)]
async fn same_seed_gives_the_same_run() {
    assert_eq!(run_faults(7).await, run_faults(7).await);
}

#[tokio::test(start_paused = true)]
async fn large_cluster_whose_nodes_all_start_with_a_write_is_not_split() {
    let create = |writer| {
        let mut counter = Counter::new(writer);
        counter.increment(rumormill_replica::Instant::ZERO);
        counter
    };
    for seed in 0..3 {
        let cluster = Cluster::builder(create).random_seed(seed).start(30).await;
        assert_eq!(sums(&cluster).await, [30; 30], "seed {seed}");
    }
}

#[tokio::test(start_paused = true)]
async fn restarted_node_has_a_new_writer_and_keeps_its_early_write() {
    let cluster = Cluster::start(Counter::new, 3).await;
    let before = cluster.node(1).peek(|counter| counter.writer.clone()).await.unwrap();
    cluster.node(1).write(Counter::increment).await.unwrap();
    cluster.converged().await;
    let node = cluster.restart(1).await;
    node.write(Counter::increment).await.unwrap();
    assert!(node.peek(|counter| counter.writer.generation).await.unwrap() > before.generation);
    assert_eq!(node.read(Counter::sum).await, Ok(2), "a read waits for the first sync");
}

#[tokio::test(start_paused = true)]
async fn node_that_reaches_no_seed_reports_no_empty_state() {
    let cluster = Cluster::start(Counter::new, 2).await;
    cluster.node(0).write(Counter::increment).await.unwrap();
    cluster.partition(&[0], &[1]);
    let node = cluster.restart(1).await;
    let error = node.read(Counter::sum).await.unwrap_err();
    assert!(
        matches!(&error, SyncError::NotSynced { awaited_seeds, .. } if awaited_seeds == &[cluster.node(0).address().clone()])
    );

    // The saved state of such a node is not the cluster's either.
    node.write(Counter::increment).await.unwrap();
    let node = cluster.restart_from(1, node.save().await.unwrap()).await;
    assert!(matches!(node.read(Counter::sum).await, Err(SyncError::NotSynced { .. })));

    assert_eq!(node.accept_data_loss().await, Ok(true));
    assert_eq!(node.read(Counter::sum).await, Ok(1));
    cluster.heal();
    cluster.converged().await;
    assert_eq!(sums(&cluster).await, [2, 2]);
}

#[tokio::test(start_paused = true)]
async fn leave_fails_until_a_peer_has_the_writes() {
    let cluster = Cluster::start(Counter::new, 3).await;
    let node = cluster.node(0);
    cluster.partition(&[0], &[1, 2]);
    node.write(Counter::increment).await.unwrap();
    assert_eq!(node.leave().await, Err(LeaveError::Unconfirmed));
    node.write(Counter::increment).await.expect("the node is still a member");

    cluster.heal();
    assert_eq!(node.leave().await, Ok(()));
    assert_eq!(node.exited().await, ExitReason::Left);
    assert_eq!(node.write(Counter::increment).await, Err(WriteError::Left));
    assert_eq!(node.read(Counter::sum).await, Ok(2));
    cluster.crash(0).await;
    cluster.converged().await;
    assert_eq!(sums(&cluster).await, [2, 2]);
}

#[tokio::test(start_paused = true)]
async fn last_node_can_leave_only_without_data() {
    for create in [Counter::new, Counter::without_write_count] {
        let empty = Cluster::start(create, 1).await;
        assert_eq!(empty.node(0).leave().await, Ok(()));
        let cluster = Cluster::start(create, 1).await;
        cluster.node(0).write(Counter::increment).await.unwrap();
        assert_eq!(cluster.node(0).leave().await, Err(LeaveError::Unconfirmed));
    }
}

#[tokio::test(start_paused = true)]
async fn state_without_a_write_count_leaves_only_after_a_handoff() {
    let cluster = Cluster::start(Counter::without_write_count, 2).await;
    cluster.partition(&[0], &[1]);
    cluster.node(0).write(Counter::increment).await.unwrap();
    assert_eq!(cluster.node(0).leave().await, Err(LeaveError::Unconfirmed));
    cluster.heal();
    cluster.converged().await;
    assert_eq!(cluster.node(0).leave().await, Ok(()));
    assert_eq!(cluster.node(1).read(Counter::sum).await, Ok(1));
}

#[tokio::test(start_paused = true)]
async fn changes_report_writes_and_not_routine_gossip() {
    let cluster = Cluster::start(Counter::new, 3).await;
    let mut changes = cluster.node(2).changes();
    for writer in [0, 2] {
        assert!(timeout(Duration::from_secs(60), changes.changed()).await.is_err());
        cluster.node(writer).write(Counter::increment).await.unwrap();
        assert_eq!(timeout(Duration::from_secs(1), changes.changed()).await, Ok(Ok(())));
    }
    cluster.crash(2).await;
    assert_eq!(changes.changed().await, Err(Stopped));
}

#[tokio::test(start_paused = true)]
async fn member_events_report_a_new_member_and_its_crash() {
    let cluster = Cluster::start(Counter::new, 2).await;
    let mut events = cluster.node(0).member_events().await.unwrap();
    let new = cluster.add_node();
    let event = events.next().await.expect("the node is running");
    assert_eq!((&event.id, event.was), (new.id(), None));
    cluster.converged().await;
    cluster.crash(2).await;
    while events.next().await.expect("the node is running").status != Status::Down {}
    let statuses: Vec<Status> =
        cluster.node(0).members().await.unwrap().iter().map(|member| member.status).collect();
    assert_eq!(statuses, [Status::Alive, Status::Alive, Status::Down]);
}

#[tokio::test(start_paused = true)]
async fn panic_in_a_read_reaches_only_the_caller() {
    let cluster = Cluster::start(Counter::new, 1).await;
    let node = cluster.node(0);
    let reader = tokio::spawn(async move { node.read(|counter| assert_eq!(counter.sum(), 1)).await });
    assert!(reader.await.unwrap_err().is_panic());
    assert_eq!(cluster.node(0).read(Counter::sum).await, Ok(0));
}
