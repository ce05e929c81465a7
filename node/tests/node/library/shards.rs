use crate::support::{LIMIT, node};
use rumormill_node::testing::Cluster;
use rumormill_node::{ExitReason, Health, Service, Shards, Watched};
use tokio::time::timeout;

const COUNT: u16 = 256;

/// Starts four nodes, of which the first three run the service.
async fn start() -> (Cluster, Vec<Watched<Shards>>) {
    let cluster = Cluster::start(4).await;
    let mut watches = Vec::new();
    for (index, node) in cluster.nodes().iter().enumerate() {
        let service = if index < 3 { "api" } else { "other" };
        node.register_service(Service::new(service)).await.expect("register");
        watches.push(node.watch_shards("api", COUNT).await.expect("watch"));
    }
    cluster.converged().await;
    (cluster, watches)
}

fn local_shards(watches: &[Watched<Shards>]) -> Vec<Vec<u16>> {
    watches.iter().map(|watched| watched.get().local()).collect()
}

#[track_caller]
fn assert_each_shard_has_one_owner(local_shards: &[Vec<u16>]) {
    let mut all = local_shards.concat();
    all.sort_unstable();
    assert_eq!(all, Vec::from_iter(0..COUNT));
}

#[tokio::test(start_paused = true)]
async fn only_instances_of_the_service_own_shards() {
    let (_cluster, watches) = start().await;
    let local = local_shards(&watches);
    assert_each_shard_has_one_owner(&local);
    let shares: Vec<usize> = local.iter().map(Vec::len).collect();
    assert_eq!(shares, [86, 83, 87, 0], "the assignment is stable across versions");

    let shards = watches[3].get();
    assert_eq!(shards.shard_of("user-17"), 129, "the shard of a key is stable across versions");
    assert_eq!(shards.owner(local[1][0]).expect("an owner").node.as_str(), "node-1");
    assert_eq!(shards.owner(COUNT), None);
}

#[tokio::test(start_paused = true)]
async fn only_the_shards_of_a_failed_instance_move() {
    for failure in ["unhealthy", "maintenance", "leave", "crash"] {
        let (cluster, watches) = start().await;
        let before = local_shards(&watches);
        let earlier: Vec<Shards> = watches.iter().map(Watched::get).collect();
        let node = cluster.node(0);
        node.set_health("api", Health::Degraded, "slow").await.expect("set the health");
        cluster.converged().await;
        assert_eq!(local_shards(&watches), before);

        match failure {
            "unhealthy" => node.set_health("api", Health::Down, "broken").await.expect("set the health"),
            "maintenance" => node.set_maintenance("api", Some("upgrade")).await.expect("start maintenance"),
            "leave" => node.leave().await.expect("leave"),
            _ => cluster.crash(0).await,
        }
        cluster.converged().await;
        let after = local_shards(&watches);
        assert_eq!(after[0], [0; 0], "{failure}");
        assert_each_shard_has_one_owner(&after);
        assert_eq!(watches[0].get().lost_since(&earlier[0]), before[0]);
        for index in [1, 2] {
            let shards = watches[index].get();
            assert_eq!(shards.lost_since(&earlier[index]), [0; 0], "{failure}");
            assert_eq!(shards.gained_since(&earlier[index]).len(), after[index].len() - before[index].len());
        }
    }
}

#[tokio::test(start_paused = true)]
async fn each_side_of_a_partition_assigns_all_shards() {
    let (cluster, watches) = start().await;
    let before = local_shards(&watches);
    cluster.partition(&[0, 1], &[2, 3]);
    cluster.converged().await;
    assert_each_shard_has_one_owner(&local_shards(&watches[..2]));
    assert_each_shard_has_one_owner(&local_shards(&watches[2..]));
    cluster.heal();
    cluster.converged().await;
    assert_eq!(local_shards(&watches), before);
}

#[tokio::test(start_paused = true)]
async fn service_without_a_healthy_instance_has_no_owner() {
    let cluster = Cluster::start(1).await;
    let node = cluster.node(0);
    node.register_service(Service::new("api").with_health(Health::Down, "starting")).await.expect("register");
    assert_eq!(node.watch_shards("api", 1).await.expect("watch").get().owner(0), None);
}

#[tokio::test]
async fn node_that_has_lost_its_name_owns_no_shard() {
    let first = node("twin").start().await.expect("start");
    first.ready().await.expect("ready");
    let second = node("twin").start().await.expect("start");
    second.register_service(Service::new("api")).await.expect("register");
    let mut watched = second.watch_shards("api", 1).await.expect("watch");
    assert!(watched.get().is_local(0));

    let joiner = second.clone();
    tokio::spawn(async move { joiner.join(&first.url()).await });
    let lost = watched.wait_for(|shards| !shards.is_local(0));
    timeout(LIMIT, lost).await.expect("in time").expect("a last assignment");
    assert!(matches!(second.exited().await, ExitReason::NameTaken { .. }));
}
