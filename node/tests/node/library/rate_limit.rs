use crate::support::{cluster, until};
use futures_util::FutureExt;
use rumormill_node::testing::Cluster;
use rumormill_node::{NodeHandle, RateDecision, RateLimit, RateLimitError};
use std::cell::Cell;
use std::sync::Barrier;
use std::thread;
use std::time::Duration;
use tokio::time::sleep;

const MINUTE: Duration = Duration::from_secs(60);

const MONTH: Duration = Duration::from_secs(31 * 24 * 3_600);

async fn open(node: &NodeHandle) -> RateLimit {
    node.rate_limit("api", 50, MINUTE).await.expect("a rate limit")
}

/// Returns the number of admitted requests.
fn send(limit: &RateLimit, user: &str, requests: usize) -> usize {
    let mut admitted = 0;
    for _ in 0..requests {
        let decision = limit.check(user);
        if decision.is_allowed() {
            admitted += 1;
        }
    }
    admitted
}

async fn sleep_until_next_window(limit: &RateLimit) {
    sleep(limit.with_limit(0).check("").retry_after().expect("a limit of zero denies")).await;
}

#[tokio::test]
async fn concurrent_requests_get_exactly_the_limit_and_reach_another_node() {
    let nodes = cluster(2, |builder| builder).await;
    // The test would fail if its window ended.
    let window = [MONTH, MONTH - 24 * 60 * MINUTE].into_iter().max_by_key(time_left_in).expect("two windows");
    let mut limits = Vec::new();
    for _ in 0..200 {
        limits.push(nodes[0].rate_limit("api", 50, window).await.expect("a rate limit"));
    }
    let barrier = Barrier::new(limits.len());
    let request = |limit: &RateLimit| {
        barrier.wait();
        send(limit, "ada", 1)
    };
    let admitted: usize = thread::scope(|scope| {
        let requests: Vec<_> = limits.iter().map(|limit| scope.spawn(|| request(limit))).collect();
        requests.into_iter().map(|request| request.join().expect("no panic")).sum()
    });
    assert_eq!(admitted, 50);

    let remote = nodes[1].rate_limit("api", 1, window).await.expect("a rate limit");
    // Counts arrive in order, so this one follows all others.
    let attempt = Cell::new(0);
    until("a count to arrive", async || {
        let marker = format!("marker-{}", attempt.replace(attempt.get() + 1));
        assert!(limits[0].check(&marker).is_allowed());
        sleep(Duration::from_millis(200)).await;
        (!remote.check(&marker).is_allowed()).then_some(())
    })
    .await;
    assert_eq!(send(&remote.with_limit(60), "ada", 20), 10);
}

fn time_left_in(window: &Duration) -> u64 {
    let now = std::time::UNIX_EPOCH.elapsed().expect("the clock is set");
    window.as_secs() - now.as_secs() % window.as_secs()
}

#[tokio::test(start_paused = true)]
async fn excess_is_at_most_the_requests_of_the_replication_delay() {
    let cluster = Cluster::start(3).await;
    let mut limits = Vec::new();
    for node in cluster.nodes() {
        limits.push(open(&node).await.with_limit(1_000));
    }
    let mut admitted = 0;
    for limit in limits.iter().cycle().take(3_000) {
        admitted += send(limit, "ada", 1);
        sleep(Duration::from_millis(1)).await;
    }
    // Other nodes receive two of three requests, for at most 42 ms.
    assert!((1_000..=1_028).contains(&admitted), "{admitted}");
    assert_eq!(send(&limits[0], "grace", 1), 1);
    sleep_until_next_window(&limits[0]).await;
    assert_eq!(send(&limits[1], "ada", 2_000), 1_000);
}

#[tokio::test(start_paused = true)]
async fn each_side_of_a_partition_has_the_rest_of_the_limit() {
    let cluster = Cluster::start(2).await;
    let limits = [open(&cluster.node(0)).await, open(&cluster.node(1)).await];
    assert_eq!(send(&limits[0], "ada", 20), 20);
    cluster.converged().await;
    cluster.partition(&[0], &[1]);
    for limit in &limits {
        assert_eq!(send(limit, "ada", 100), 30);
        assert_eq!(send(limit, "grace", 20), 20);
        sleep(Duration::from_secs(5)).await;
    }
    cluster.heal();
    cluster.converged().await;
    assert_eq!(send(&limits[1], "grace", 100), 10);
}

#[tokio::test(start_paused = true)]
async fn restart_keeps_the_counts_of_peers_and_of_the_disk() {
    let cluster = Cluster::start(2).await;
    for expected in [20, 20, 10] {
        assert_eq!(send(&open(&cluster.restart(0).await).await, "ada", 20), expected);
        cluster.converged().await;
    }
    assert_eq!(send(&open(&cluster.node(1)).await.with_limit(51), "ada", 20), 1);

    let cluster = Cluster::builder().persistent(true).start(1).await;
    for expected in [30, 20] {
        let node = cluster.restart(0).await;
        let limit = open(&node).await;
        assert_eq!(send(&limit, "ada", 1), 1);
        sleep(Duration::from_millis(1)).await;
        assert_eq!(send(&limit, "ada", 29), expected - 1);
        node.shutdown_now().await;
    }
}

#[tokio::test(start_paused = true)]
async fn denied_requests_write_nothing_and_counts_are_hidden_and_expire() {
    let cluster = Cluster::builder().configure(|_, node| node.rate_limit_users_max(2)).start(1).await;
    let node = cluster.node(0);
    let mut watch = node.watch("").await.expect("watch");
    let limit = open(&node).await;
    assert_eq!(send(&limit, "ada", 50), 50);
    assert!(matches!(limit.check("grace"), RateDecision::Allowed { remaining: 49, .. }));
    cluster.converged().await;

    let before = node.status().await.expect("status").store;
    assert!(matches!(limit.check("ada"), RateDecision::Denied { .. }));
    assert!(matches!(limit.check("edsger"), RateDecision::TooManyUsers { .. }));
    cluster.converged().await;
    assert_eq!(node.status().await.expect("status").store, before);
    assert_eq!(send(&limit, "grace", 1), 1, "a known user is unaffected by the capacity");

    assert_eq!(node.keys("").await, Ok(Vec::new()));
    assert_eq!(watch.next().now_or_never(), None);
    sleep(2 * MINUTE).await;
    assert_eq!(node.status().await.expect("status").store.keys, 0);
}

#[tokio::test(start_paused = true)]
async fn segment_has_its_released_format() {
    let cluster = Cluster::start(1).await;
    assert_eq!(send(&open(&cluster.node(0)).await, "abc", 2), 2);
    cluster.converged().await;
    let window = (1_893_456_000_u64 / 60).to_le_bytes();
    // The start of the SHA-256 hash of "abc", from FIPS 180-2.
    let user = [0xba, 0x78, 0x16, 0xbf, 0x8f, 0x01, 0xcf, 0xea];
    let segment =
        cluster.node(0).get_as::<Vec<u8>>("rumormill:rate:api:60000:node-0:0").await.expect("bytes");
    assert_eq!(segment, Some([&[1][..], &window, &user, &[2, 0, 0, 0]].concat()));
}

#[tokio::test(start_paused = true)]
#[ignore = "second tier"]
async fn million_users_and_a_restart_in_every_window_leave_the_store_usable() {
    let builder = Cluster::builder().persistent(true);
    let cluster = builder
        .configure(|_, node| node.store_memory_max(8 << 20).history_bytes_max(64 << 10))
        .start(2)
        .await;
    for colour in ["blue", "red"] {
        cluster.node(0).set("colour", colour).await.expect("set");
        cluster.converged().await;
    }
    let mut users = 0_u64..;
    for window in 0..5 {
        let mut admitted = 0;
        // The second restart must continue the segments of the first.
        for user_count in [60_000, 140_000] {
            let limit = open(&cluster.restart(window % 2).await).await;
            for user in users.by_ref().take(user_count) {
                admitted += usize::from(limit.check(user.to_le_bytes()).is_allowed());
            }
            sleep(Duration::from_secs(2)).await;
            cluster.converged().await;
        }
        assert_eq!(admitted, 100_000);
        for node in cluster.nodes() {
            node.set(&format!("orders/{window}"), 1).await.expect("the store has room");
            assert_eq!(node.history("colour", 10).await.expect("history").versions.len(), 2);
            let status = node.status().await.expect("status");
            assert!(status.store.keys <= 2 * 3_125 + 10, "{status:?}");
        }
        sleep_until_next_window(&open(&cluster.node(0)).await).await;
    }
}

#[tokio::test(start_paused = true)]
async fn counts_of_many_nodes_do_not_fill_a_small_store() {
    let cluster = Cluster::builder().configure(|_, node| node.store_memory_max(1 << 20)).start(5).await;
    for node in cluster.nodes() {
        let limit = open(&node).await;
        assert!((0..20_000_u32).all(|user| limit.check(user.to_le_bytes()).is_allowed()));
    }
    sleep(Duration::from_secs(1)).await;
    cluster.converged().await;
    for node in cluster.nodes() {
        node.set(node.id().as_str(), 1).await.expect("the store has room");
        let used_percent = node.status().await.expect("status").capacity.expect("a limit").used_percent;
        assert!((70..90).contains(&used_percent), "{used_percent}");
        assert_eq!(send(&open(&node).await, "ada", 60), 50, "the limit is still exact on each node");
    }
}

#[tokio::test(start_paused = true)]
async fn invalid_limits_are_refused() {
    let cluster = Cluster::start(1).await;
    let node = cluster.node(0);
    assert_eq!(node.rate_limit("a:b", 1, MINUTE).await.err(), Some(RateLimitError::Name));
    assert_eq!(node.rate_limit("api", 1, Duration::ZERO).await.err(), Some(RateLimitError::Window));
    for number in 0..64 {
        node.rate_limit(&format!("user-{number}"), 1, MINUTE).await.expect("a rate limit");
    }
    assert_eq!(node.rate_limit("api", 1, MINUTE).await.err(), Some(RateLimitError::TooMany));
}
