use crate::support::node;
use crate::support::plain_node;
use rumormill_node::dns::DnsServer;
use rumormill_node::testing::Cluster;
use rumormill_node::trust::{Key, Keys};
use rumormill_node::{ChangeError, ClusterKeyError, Condition};
use rumormill_testkit::testing::free_ports;
use serde_json::json;
use std::time::Duration;
use tokio::net::TcpSocket;
use tokio::runtime::{self, Runtime};
use tokio::time::{Instant, timeout};

#[tokio::test(start_paused = true)]
async fn first_instance_returns_its_keys_immediately_and_waits_for_a_condition() {
    let started = Instant::now();
    let cluster = Cluster::builder().configure(|_, node| node.require_seed(false)).start_without_waiting(2);
    cluster.partition(&[0], &[1]);
    let node = cluster.node(0);
    node.set("own", 1).await.expect("set");
    assert_eq!(node.get("own").await, Ok(Some(json!(1))));
    assert_eq!(node.get("/invalid").await, Ok(None));
    assert!(node.delete("/invalid").await.is_err());
    assert_eq!(started.elapsed().as_secs(), 0);
    node.set_if("pool", 10, Condition::Absent).await.expect("the node becomes the first of its cluster");
    assert_eq!(started.elapsed().as_secs(), 10);
}

#[tokio::test(start_paused = true)]
async fn reads_wait_for_the_seed_without_a_limit_and_deletes_fail() {
    let started = Instant::now();
    let cluster = Cluster::builder().start_without_waiting(2);
    cluster.partition(&[0], &[1]);
    let node = cluster.node(0);
    node.set("own", 1).await.expect("set");
    let delete = node.delete("pool").await;
    assert!(matches!(delete, Err(ChangeError::NotReady(_))), "{delete:?}");
    assert_eq!(started.elapsed().as_secs(), 15);
    assert!(node.delete("pool").await.is_err());
    assert_eq!(started.elapsed().as_secs(), 20);

    let limit = Duration::from_secs(300);
    let (read, listing) = tokio::join!(timeout(limit, node.get("pool")), timeout(limit, node.keys("")));
    assert!(read.is_err(), "{read:?}");
    assert!(listing.is_err(), "{listing:?}");
    assert_eq!(node.get("own").await, Ok(Some(json!(1))));

    assert_eq!(node.accept_data_loss().await, Ok(true));
    assert_eq!(node.get("pool").await, Ok(None));
}

#[tokio::test]
async fn rejected_key_is_an_error_unless_a_peer_has_accepted_it() {
    let [right, wrong] = [Key::random(), Key::random()].map(Keys::from);
    let seed = node("seed").keys(right.clone()).start().await.expect("the node starts");
    let foreign = node("foreign").keys(wrong.clone()).start().await.expect("the node starts");
    // The port refuses connections, like a seed that has not started yet.
    let absent = TcpSocket::new_v4().expect("a socket");
    absent.bind(([127, 0, 0, 1], 0).into()).expect("a port");
    let own_address = free_ports(1);
    let cases = [
        (node("wrong").keys(wrong.clone()).join(seed.url()), true),
        (node("own-seed").keys(wrong).listen(&own_address).join(&own_address).join(seed.url()), true),
        (node("keyless").join(seed.url()), true),
        (node("accepted").keys(right.clone()).join(foreign.url()).join(seed.url()), false),
        (node("first").keys(right).join(absent.local_addr().expect("an address").to_string()), false),
    ];
    let checks = cases.map(async |(builder, is_rejected)| {
        let node = builder.start().await.expect("the node starts");
        let result = node.check_cluster_key().await;
        assert_eq!(
            matches!(result, Err(ClusterKeyError::Rejected { .. })),
            is_rejected,
            "{}: {result:?}",
            node.id()
        );
        let sync = node.status().await.expect("the node runs").sync.expect("a sync state");
        assert_eq!(sync.ready, node.id().as_str() == "accepted", "{}", node.id());
    });
    futures_util::future::join_all(checks).await;
}

#[tokio::test]
async fn rejected_cluster_name_is_an_error_without_keys() {
    let seed = node("seed").start().await.expect("the node starts");
    let joiner = node("joiner").cluster("misspelt").join(seed.url()).start().await.expect("the node starts");
    let result = joiner.check_cluster_key().await;
    let Err(ClusterKeyError::Rejected { reason, .. }) = result else { panic!("{result:?}") };
    assert!(reason.contains("misspelt"), "{reason}");
    assert_eq!(seed.check_cluster_key().await, Ok(()));
}

/// Restarts two instances without disks. The first has no seeds, so only its former peer can find it.
async fn restart_200_times_and_write_the_default() {
    let addresses = [free_ports(1), free_ports(1)];
    let start = async |index: usize| {
        let mut builder = plain_node().name(format!("n{index}")).listen(&addresses[index]);
        if index > 0 {
            builder = builder.join(&addresses[0]);
        }
        builder.start().await.expect("the node starts")
    };
    let mut nodes = [start(0).await, start(1).await];
    nodes[0].set_as("pool", &50).await.expect("set");
    for number in 1..=200 {
        let index = usize::from(number % 4 != 0);
        if number % 3 == 0 {
            nodes[index].leave().await.expect("leave");
        }
        nodes[index].shutdown_now().await;
        nodes[index] = start(index).await;
        if nodes[index].get_as::<u32>("pool").await.expect("a number").is_none() {
            nodes[index].set_as("pool", &10).await.expect("set");
        }
        assert_eq!(nodes[index].get("pool").await, Ok(Some(json!(50))), "start {number}");
    }
}

#[tokio::test]
#[ignore = "second tier"]
async fn default_never_replaces_the_value_on_one_thread() {
    restart_200_times_and_write_the_default().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "second tier"]
async fn default_never_replaces_the_value_on_several_threads() {
    restart_200_times_and_write_the_default().await;
}

/// A new child process shares its parent's sockets until it has loaded its own program.
#[cfg(target_os = "linux")]
#[tokio::test]
async fn shutdown_releases_the_port_while_the_program_starts_processes() {
    let address = free_ports(1);
    let spawner = std::thread::spawn(|| {
        for _ in 0..200 {
            std::process::Command::new("true").status().expect("the command runs");
        }
    });
    while !spawner.is_finished() {
        let node = node("a").listen(&address).start().await.expect("the port is free again");
        node.shutdown_now().await;
    }
    spawner.join().expect("all commands have run");
}

#[cfg(target_os = "linux")]
#[test]
fn shutdown_waits_until_the_dns_server_has_closed_its_sockets() {
    let node_runtime = Runtime::new().expect("a runtime");
    // This runtime runs its tasks only during `block_on`, so the test controls when the DNS server can exit.
    let dns_runtime = runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
    let address = free_ports(1);
    let node = node_runtime.block_on(node("a").start()).expect("the node starts");
    let server = dns_runtime.block_on(DnsServer::bind(&address)).expect("a free port");
    dns_runtime.block_on(server.start(&node, 0)).expect("the node is running");

    let early = node_runtime.block_on(async { timeout(Duration::from_millis(200), node.shutdown()).await });
    assert!(early.is_err(), "the shutdown has finished although the DNS server is running");

    dns_runtime.block_on(node.shutdown());
    std::net::TcpListener::bind(&address).expect("the port is free again");
}

#[tokio::test(start_paused = true)]
async fn short_job_hands_off_its_write_over_a_distant_link() {
    for latency_ms in [60, 300] {
        let cluster = Cluster::start(3).await;
        cluster.set_latency(Duration::from_millis(latency_ms));
        let job = cluster.add_node();
        job.set("result", 1).await.expect("set");
        job.leave().await.expect("the node leaves");
        assert_eq!(job.unreplicated_keys().await, Ok(0));
        job.shutdown_now().await;
        tokio::time::sleep(Duration::from_secs(10)).await;
        assert_eq!(cluster.node(0).get("result").await, Ok(Some(json!(1))));
    }
}
