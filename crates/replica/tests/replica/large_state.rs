//! A state that needs many batches, and the handoff at a shutdown. It uses only the exports of this package.

use crate::counter::{KEY, cluster_name, within_limit};
use rumormill_replica::testing::Cluster;
use rumormill_replica::{
    Change, Comparison, DecodeError, Duration, Instant, InvalidDelta, Merged, Part, Progress, Replica, State,
    StateHash, SyncError, Version, WriteError, WriteId, Writer, hash, key,
};
use std::collections::BTreeSet;
use std::time;
use tokio::time::{sleep, timeout};

const COUNT: usize = 2_000;
const BATCH: usize = 100;
const LATENCY: time::Duration = time::Duration::from_millis(20);

type Set = BTreeSet<u64>;

/// Some numbers, and the size of the sender's set if it has more.
type Delta = (Set, Option<u64>);

#[derive(Default)]
struct Numbers {
    set: Set,
    /// Contents that the hash does not cover.
    unhashed: u64,
}

impl Numbers {
    fn add(&mut self, numbers: &Set) -> Merged<Delta> {
        let new = numbers - &self.set;
        if new.is_empty() {
            return Merged::default();
        }
        self.set.extend(&new);
        let change = Change { key: key::Key::new("numbers").expect("a valid key"), kind: key::Kind::Set };
        Merged { news: Some(to_part((new, None))), changes: vec![change], ..Merged::default() }
    }

    fn count(&self) -> usize {
        self.set.len()
    }
}

fn to_part(delta: Delta) -> Part<Delta> {
    Part { writes: delta.0.iter().copied().map(WriteId).collect(), delta }
}

impl State for Numbers {
    type Digest = Set;
    type Delta = Delta;

    fn version(&self) -> Version {
        let hash = self.set.iter().fold(0, |sum, number| sum ^ hash::part("", &[*number]));
        Version { hash: StateHash(hash), writes: self.count() as u64 }
    }

    fn digest(&mut self, _theirs: Option<&Set>) -> Set {
        self.set.clone()
    }

    fn compare(&self, theirs: &Set) -> Comparison {
        Comparison::from_inclusion(self.set.is_superset(theirs), self.set.is_subset(theirs))
    }

    fn delta(&self, theirs: &Set, _now: Instant) -> Option<Part<Delta>> {
        let mut missing = self.set.difference(theirs).copied();
        let batch = missing.by_ref().take(BATCH).collect();
        Some(to_part((batch, missing.next().map(|_| self.count() as u64))))
    }

    fn merge(
        &mut self,
        delta: Delta,
        _only: Option<&Writer>,
        _now: Instant,
    ) -> Result<Merged<Delta>, InvalidDelta> {
        let (numbers, total) = delta;
        let merged = self.add(&numbers);
        Ok(Merged { more: total.map(|there| Progress { here: self.count() as u64, there }), ..merged })
    }

    fn join(waiting: &mut Delta, _waited: Duration, more: Option<Delta>) {
        waiting.0.extend(more.unwrap_or_default().0);
    }

    fn marshal(&self) -> Vec<u8> {
        postcard::to_vec(&self.set).expect("encoding to memory does not fail")
    }

    fn unmarshal(bytes: &[u8], _writer: Writer) -> Result<Self, DecodeError> {
        Ok(Self { set: postcard::from_bytes(bytes).map_err(|_| DecodeError)?, unhashed: 0 })
    }
}

async fn full_cluster(node_count: usize, seed: u64) -> Cluster<Numbers> {
    let cluster = Cluster::builder(|_| Numbers::default()).random_seed(seed).start(node_count).await;
    cluster
        .node(0)
        .write(|numbers, _| numbers.add(&(0..COUNT as u64).collect()))
        .await
        .expect("it is running");
    cluster.converged().await;
    cluster.set_latency(LATENCY);
    cluster
}

async fn wait_for_first_batch(replica: &Replica<Numbers>) {
    while replica.peek(Numbers::count).await == Ok(0) {
        sleep(LATENCY / 4).await;
    }
}

#[tokio::test(start_paused = true)]
async fn first_sync_ends_with_the_last_batch() {
    for seed in 0..6 {
        let cluster = full_cluster(1 + seed as usize % 3, seed).await;
        // Two new replicas must not confirm each other.
        let new = [cluster.add_node(), cluster.add_node()];
        let counts = tokio::join!(new[0].read(Numbers::count), new[1].read(Numbers::count));
        assert_eq!(counts, (Ok(COUNT), Ok(COUNT)), "seed {seed}");
    }
}

#[tokio::test(start_paused = true)]
async fn another_synced_peer_ends_an_interrupted_transfer() {
    for source in 0..2 {
        let cluster = full_cluster(2, 0).await;
        let new = cluster.add_node();
        wait_for_first_batch(&new).await;
        cluster.restart(source).await;
        assert_eq!(new.read(Numbers::count).await, Ok(COUNT));
    }
}

#[tokio::test(start_paused = true)]
async fn source_that_restarts_empty_does_not_end_its_transfer() {
    let cluster = full_cluster(1, 0).await;
    let new = cluster.add_node();
    // This replica receives its part from the other new one.
    let indirect = cluster.add_node();
    cluster.partition(&[0], &[2]);
    wait_for_first_batch(&new).await;
    sleep(LATENCY * 10).await;
    let restarted = cluster.restart(0).await;
    cluster.heal();
    sleep(time::Duration::from_secs(300)).await;
    for replica in [&new, &indirect, &restarted] {
        assert!(timeout(LATENCY, replica.synced()).await.is_err(), "{replica:?}");
    }
    assert!(matches!(new.read(Numbers::count).await, Err(SyncError::NotSynced { .. })));
    assert_eq!(new.accept_data_loss().await, Ok(true));
    assert!(new.read(Numbers::count).await.is_ok_and(|count| count < COUNT));
}

#[tokio::test(start_paused = true)]
async fn replicas_with_different_snapshots_do_not_wait_for_each_other() {
    let cluster = Cluster::start(|_| Numbers::default(), 2).await;
    cluster.node(0).write(|numbers, _| numbers.add(&[0].into())).await.expect("it is running");
    cluster.converged().await;
    cluster.partition(&[0], &[1]);
    let mut snapshots = Vec::new();
    for (index, node) in cluster.nodes().iter().enumerate() {
        let half = (index as u64..COUNT as u64).step_by(2).collect();
        node.write(move |numbers, _| numbers.add(&half)).await.expect("it is running");
        snapshots.push(node.save().await.expect("it is running"));
        cluster.crash(index).await;
    }
    cluster.heal();
    cluster.set_latency(LATENCY * 5);
    let first = cluster.restart_from(0, snapshots[0].clone()).await;
    let second = cluster.restart_from(1, snapshots[1].clone()).await;
    let counts = tokio::join!(first.read(Numbers::count), second.read(Numbers::count));
    assert_eq!(counts, (Ok(COUNT), Ok(COUNT)));
}

#[tokio::test(start_paused = true)]
async fn shutdown_hands_off_the_state_and_shutdown_now_does_not() {
    for is_immediate in [false, true] {
        let cluster = full_cluster(1, 0).await;
        let new = cluster.add_node();
        wait_for_first_batch(&new).await;
        if is_immediate {
            cluster.node(0).shutdown_now().await;
        } else {
            cluster.node(0).shutdown().await;
        }
        assert_eq!(new.read(Numbers::count).await.ok(), (!is_immediate).then_some(COUNT));
    }
}

#[tokio::test(start_paused = true)]
async fn shutdown_without_a_reachable_peer_ends() {
    let cluster = full_cluster(2, 0).await;
    cluster.partition(&[0], &[1]);
    timeout(time::Duration::from_secs(6), cluster.node(0).shutdown())
        .await
        .expect("the handoff has a time limit");
}

#[tokio::test(start_paused = true)]
#[should_panic(expected = "the contents of node-1 differ from those of node-0")]
async fn converged_compares_the_contents() {
    let builder = Cluster::builder(|_| Numbers::default()).compare_contents(|numbers| numbers.unhashed);
    let cluster = builder.start(2).await;
    let write = |numbers: &mut Numbers, _| {
        numbers.unhashed = 1;
        numbers.add(&[1].into())
    };
    cluster.node(0).write(write).await.expect("it is running");
    cluster.converged().await;
}

/// `Numbers` has no `writers`.
#[tokio::test]
async fn state_without_writers_refuses_another_cluster() {
    let builder = |name| {
        let builder = Replica::builder("numbers", |_| Numbers::default()).name(name);
        builder.cluster(cluster_name()).listen("127.0.0.1:0").keys(KEY.clone())
    };
    let [a, lone] = [builder("a").start().await.unwrap(), builder("b").start().await.unwrap()];
    a.write(|numbers, _| numbers.add(&[1].into())).await.unwrap();
    lone.write(|numbers, _| numbers.add(&[2].into())).await.unwrap();
    let saved = lone.save().await.unwrap();
    lone.shutdown_now().await;

    let b = builder("b").restore(saved).join(a.url()).start().await.unwrap();
    assert!(matches!(within_limit(b.synced()).await, Err(SyncError::Rejected { .. })));
    assert_eq!(b.write(|numbers, _| numbers.add(&[3].into())).await, Err(WriteError::Refused));
    assert_eq!(b.accept_data_loss().await, Ok(false));
    assert_eq!((a.peek(Numbers::count).await, b.peek(Numbers::count).await), (Ok(1), Ok(1)));
}

#[tokio::test(start_paused = true)]
async fn state_without_writers_stays_in_one_cluster_when_nodes_restart_empty_and_write() {
    for seed in 0..10 {
        let cluster = Cluster::builder(|_| Numbers::default()).random_seed(seed).start(3).await;
        for number in 0..6 {
            let node = cluster.restart(hash::part("node", &[seed, number]) as usize % 3).await;
            node.write(move |numbers, _| numbers.add(&[number].into())).await.expect("it is running");
            cluster.converged().await;
        }
        assert_eq!(cluster.node(0).read(Numbers::count).await, Ok(6), "seed {seed}");
    }
}
