use super::test_cluster::apply_random_fault;
use crate::support::plain_node;
use crate::support::until;
use futures_util::FutureExt;
use futures_util::future::join_all;
use rumormill_core::rng::Rng;
use rumormill_node::testing::{Cluster, assert_merge_laws};
use rumormill_node::trust::file;
use rumormill_node::{InvalidValue, Merge, MergeError, NodeHandle, Shared, ValueError};
use rumormill_testkit::Binary;
use rumormill_testkit::testing::{Process, data_directory, free_ports, home, program};
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::collections::BTreeSet;
use std::pin::pin;
use std::time::Duration;
use tokio::time::sleep;

/// A set from which an element can be removed permanently.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
struct TwoPhaseSet {
    added: BTreeSet<u64>,
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    removed: BTreeSet<u64>,
}

impl Merge for TwoPhaseSet {
    fn merge(&mut self, other: Self) {
        self.added.merge(other.added);
        self.removed.merge(other.removed);
    }
}

impl TwoPhaseSet {
    /// Adds `step`, and in every third step also removes an earlier element.
    fn apply(&mut self, step: u64) {
        self.added.insert(step);
        if step.is_multiple_of(3) {
            self.removed.insert(step / 2);
        }
    }
}

fn shared<T: Merge>(node: &NodeHandle) -> Shared<T> {
    node.shared("shared")
}

async fn sibling_count(node: &NodeHandle) -> usize {
    node.get_as::<Vec<serde_json::Value>>("shared").await.expect("a list").map_or(0, |values| values.len())
}

fn merge_error<T: std::fmt::Debug>(result: Result<T, ValueError>) -> MergeError {
    match result {
        Err(ValueError::Merge { cause, .. }) => cause,
        other => panic!("{other:?}"),
    }
}

#[tokio::test(start_paused = true)]
#[ignore = "second tier"]
async fn set_converges_under_random_partitions_and_restarts() {
    for seed in 0..10 {
        let cluster = Cluster::builder().random_seed(seed).persistent(true).start(4).await;
        let mut rng = Rng::new(seed);
        let mut expected = TwoPhaseSet::default();
        let mut samples = Vec::new();
        for step in 0..30 {
            apply_random_fault(&cluster, &mut rng).await;
            let node = cluster.node(rng.below(4) as usize);
            shared(&node).update(|set: &mut TwoPhaseSet| set.apply(step)).await.expect("update");
            node.flush().await.expect("flush");
            expected.apply(step);
            samples.push(shared::<TwoPhaseSet>(&node).get().await.expect("get"));
            sleep(Duration::from_millis(rng.below(2_000))).await;
        }
        cluster.heal();
        cluster.converged().await;
        for node in cluster.nodes() {
            assert_eq!(shared(&node).get().await.as_ref(), Ok(&expected), "seed {seed}");
        }
        assert_merge_laws(&samples[..6]);
    }
}

/// Two outbound-only nodes can reach each other only through the relay, whose crashes partition them. `cargo xtask released`
/// runs this test with the latest release as the relay.
#[tokio::test]
async fn set_converges_through_a_relay() {
    let relay_binary = std::env::var_os("TEST_RELAY_BINARY").map_or_else(program, Into::into);
    let listen = free_ports(1);
    let directory = data_directory("merge-relay");
    std::fs::create_dir_all(&directory).expect("create the directory");
    let key_file = directory.join("cluster.key");
    let keys = file::read_or_create(&key_file).expect("a cluster key");
    let start_relay = || {
        let command = Binary::new(&relay_binary, home()).expect("the binary exists").command();
        Process::start_by(command, "relay", &listen, &["--key-file", &key_file.display().to_string()])
    };
    let start_site = async |index: usize| {
        let name = format!("site-{index}");
        let builder = plain_node().name(&name).data_dir(directory.join(&name));
        builder.keys(keys.clone()).outbound_only(true).join(&listen).start().await.expect("the site starts")
    };
    let mut relay = Some(start_relay());
    let mut sites = [start_site(0).await, start_site(1).await];
    let mut expected = TwoPhaseSet::default();
    let mut rng = Rng::new(1);
    for step in 0..12 {
        for (index, site) in sites.iter().enumerate() {
            let step = 2 * step + index as u64;
            shared(site).update(|set: &mut TwoPhaseSet| set.apply(step)).await.expect("update");
            expected.apply(step);
        }
        match rng.below(3) as usize {
            // A site that restarted without its relay would wait ten seconds for it.
            _ if relay.is_none() => relay = Some(start_relay()),
            2 => relay = None,
            index => {
                sites[index].shutdown_checked().await.expect("the data is saved");
                sites[index] = start_site(index).await;
            }
        }
    }
    let _relay = relay.unwrap_or_else(start_relay);
    for site in &sites {
        until("the sets to converge", async || {
            (shared(site).get().await.as_ref() == Ok(&expected)).then_some(())
        })
        .await;
    }
}

/// A counter with one count for each node.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
struct Counts([u32; 2]);

impl Merge for Counts {
    fn merge(&mut self, other: Self) {
        self.0 = [0, 1].map(|index| self.0[index].max(other.0[index]));
    }
}

#[tokio::test(start_paused = true)]
async fn concurrent_updates_on_one_node_are_all_applied() {
    let cluster = Cluster::start(2).await;
    let increment = async |number: usize| {
        let index = number % 2;
        shared(&cluster.node(index))
            .update(|counts: &mut Counts| counts.0[index] += 1)
            .await
            .expect("update");
    };
    join_all((0..200).map(increment)).await;
    cluster.converged().await;
    assert_eq!(shared(&cluster.node(0)).get().await, Ok(Counts([100, 100])));
}

/// Lets `remote_write` arrive between the read and the write of an update that removes 1 and adds 2.
async fn update_during(cluster: &Cluster, remote_write: impl Future<Output = ()>) -> Result<(), ValueError> {
    let set = shared::<BTreeSet<u8>>(&cluster.node(0));
    cluster.partition(&[0], &[1]);
    set.update(|set| set.insert(1)).await.expect("update");
    let mut update = pin!(set.update(|set| *set = BTreeSet::from([2])));
    // The update queues its read, and is not polled again until the remote write has arrived.
    assert!(update.as_mut().now_or_never().is_none());
    remote_write.await;
    cluster.heal();
    cluster.converged().await;
    assert_eq!(sibling_count(&cluster.node(0)).await, 2);
    update.await
}

#[tokio::test(start_paused = true)]
async fn remote_write_during_an_update_is_merged() {
    let cluster = Cluster::start(2).await;
    let remote = shared::<BTreeSet<u8>>(&cluster.node(1));
    let remote_write = async { drop(remote.update(|set| set.insert(3)).await) };
    assert_eq!(update_during(&cluster, remote_write).await, Ok(()));
    cluster.converged().await;
    assert_eq!(remote.get().await, Ok(BTreeSet::from([2, 3])));
}

#[tokio::test(start_paused = true)]
async fn undecodable_write_during_an_update_is_not_replaced() {
    let cluster = Cluster::start(2).await;
    let remote_write = async { drop(cluster.node(1).set_multi_value("shared", "text").await) };
    assert!(matches!(merge_error(update_during(&cluster, remote_write).await), MergeError::Decode(_)));
    assert_eq!(cluster.node(0).get("shared").await, Ok(Some(json!([[1], "text"]))));
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
struct Fragile(u8);

impl Merge for Fragile {
    fn merge(&mut self, other: Self) {
        assert_ne!(other.0, 13, "an expected panic");
        self.0 = self.0.max(other.0);
    }
}

#[tokio::test(start_paused = true)]
async fn merge_that_panics_affects_only_its_caller() {
    let cluster = Cluster::start(2).await;
    let value = shared::<Fragile>(&cluster.node(0));
    value.update(|value| value.0 = 1).await.expect("update");
    let mut watched = value.watch().await.expect("watch");
    cluster.converged().await;
    shared::<Fragile>(&cluster.node(1)).update(|value| value.0 = 13).await.expect("update");
    assert!(matches!(watched.next().await, Some(Err(ValueError::Panicked { .. }))));
    assert_eq!(watched.get(), Fragile(1));

    let clone = value.clone();
    let update = tokio::spawn(async move { clone.update(|value| value.0 = 20).await });
    assert!(update.await.expect_err("the merge panics").is_panic());
    assert_eq!(cluster.node(0).get("shared").await, Ok(Some(json!([13]))));

    cluster.node(0).delete("shared").await.expect("the node is running");
    value.update(|value| value.0 = 2).await.expect("the panic has released the lock");
    assert_eq!(watched.wait_for(|value| value.0 == 2).await, Ok(Fragile(2)));
}

#[tokio::test(start_paused = true)]
async fn old_version_reads_the_data_of_a_new_one_but_does_not_erase_it() {
    #[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
    struct OldSet {
        added: BTreeSet<u64>,
    }
    impl Merge for OldSet {
        fn merge(&mut self, other: Self) {
            self.added.merge(other.added);
        }
    }
    let cluster = Cluster::start(2).await;
    let old = shared::<OldSet>(&cluster.node(0));
    let new = shared::<TwoPhaseSet>(&cluster.node(1));
    new.update(|set| set.added.insert(1)).await.expect("update");
    cluster.converged().await;
    old.update(|set| set.added.insert(2)).await.expect("the new field has no data yet");
    new.update(|set| set.removed.insert(1)).await.expect("update");
    cluster.converged().await;

    assert_eq!(old.get().await, Ok(OldSet { added: [1, 2].into() }));
    assert_eq!(
        merge_error(old.update(|set| set.added.insert(3)).await),
        MergeError::UnknownField("/removed".into())
    );
    assert_eq!(new.get().await, Ok(TwoPhaseSet { added: [1, 2].into(), removed: [1].into() }));

    old.discard_unknown_fields().update(|_| {}).await.expect("update");
    cluster.converged().await;
    assert_eq!(new.get().await, Ok(TwoPhaseSet { added: [1, 2].into(), removed: [].into() }));
}

#[tokio::test(start_paused = true)]
async fn values_that_together_exceed_the_limit_can_be_read_and_shrunk() {
    let cluster = Cluster::start(2).await;
    let sets = [0, 1].map(|index| shared::<BTreeSet<u32>>(&cluster.node(index)));
    cluster.partition(&[0], &[1]);
    sets[0].update(|set| set.extend(100_000..107_000)).await.expect("update");
    sets[1].update(|set| set.extend(200_000..207_000)).await.expect("update");
    cluster.heal();
    cluster.converged().await;
    assert_eq!(sets[0].watch().await.expect("watch").with(BTreeSet::len), 14_000);
    assert_eq!(
        merge_error(sets[0].update(|set| set.insert(1)).await),
        MergeError::Value(InvalidValue::TooLong)
    );

    sets[0].update(|set| set.retain(|element| element % 2 == 0)).await.expect("update");
    cluster.converged().await;
    assert_eq!(sets[1].get().await.expect("get").len(), 7_000);
    assert_eq!(sibling_count(&cluster.node(1)).await, 1);
}

#[tokio::test(start_paused = true)]
async fn unchanged_value_is_not_written_and_another_kind_is_refused() {
    let cluster = Cluster::start(1).await;
    let node = cluster.node(0);
    let set = shared::<BTreeSet<u8>>(&node);
    assert_eq!(set.update(|set| set.insert(1)).await, Ok(true));
    let before = node.status().await.expect("status").store.hash;
    assert_eq!(set.update(|set| set.insert(1)).await, Ok(false));
    assert_eq!(node.status().await.expect("status").store.hash, before);

    node.set("plain", vec![1]).await.expect("set");
    assert!(matches!(merge_error(node.shared::<BTreeSet<u8>>("plain").get().await), MergeError::Write(_)));
}

#[tokio::test(start_paused = true)]
async fn update_without_a_change_keeps_concurrent_values_but_discards_unknown_fields() {
    let cluster = Cluster::start(2).await;
    cluster.partition(&[0], &[1]);
    for (user, node) in (0..).zip(cluster.nodes()) {
        node.shared::<TwoPhaseSet>("users").update(|set| set.added.insert(user)).await.expect("update");
    }
    cluster.heal();
    cluster.converged().await;
    let node = cluster.node(0);
    let users = node.shared::<TwoPhaseSet>("users").discard_unknown_fields();
    users.update(|set| set.added.insert(0)).await.expect("update");
    assert_eq!(node.get("users").await, Ok(Some(json!([{ "added": [0] }, { "added": [1] }]))));

    node.set_multi_value("users", json!({ "added": [0], "retired": 1 })).await.expect("put");
    users.update(|_| ()).await.expect("update");
    assert_eq!(node.get("users").await, Ok(Some(json!([{ "added": [0] }]))));
}
