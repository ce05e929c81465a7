use rumormill_node::Status;
use rumormill_node::testing::Cluster;
use std::time::Duration;
use tokio::runtime::{Builder, Runtime};
use tokio::time::sleep;

/// Returns a runtime with a paused clock and without an I/O driver, on which opening a socket would panic.
pub(crate) fn runtime_without_sockets() -> Runtime {
    Builder::new_current_thread().enable_time().start_paused(true).build().expect("a runtime")
}

/// Runs three nodes through a partition of 60 s, a TTL of 30 s and a crash.
pub(crate) async fn partition_ttl_and_crash() {
    let cluster = Cluster::start(3).await;
    let [a, b, c] = [0, 1, 2].map(|index| cluster.node(index));
    a.set_for("lease", "a", Duration::from_secs(30)).await.expect("set");
    cluster.converged().await;

    cluster.partition(&[0], &[1, 2]);
    a.increment("hits", 1).await.expect("increment");
    b.increment("hits", 2).await.expect("increment");
    sleep(Duration::from_secs(29)).await;
    assert_eq!(c.get("lease").await, Ok(Some("a".into())));
    sleep(Duration::from_secs(31)).await;
    assert_eq!(c.get("lease").await, Ok(None));
    assert_eq!(c.get("hits").await, Ok(Some(2.into())));
    assert_eq!(c.members().await.expect("members")[0].status, Status::Down);

    cluster.heal();
    cluster.crash(1).await;
    cluster.converged().await;
    assert_eq!(a.get("hits").await, Ok(Some(3.into())));
    assert_eq!(a.members().await.expect("members")[1].status, Status::Down);
    assert!(b.get("hits").await.is_err());
}
