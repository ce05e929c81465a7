//! Values with a TTL under wrong clocks.

use crate::product::cluster::{Cluster, Options, Release, Stop};
use crate::product::support::{key, text};
use rumormill_agent::write::ValidatedChange;
use rumormill_core::Duration;

#[test]
fn value_that_a_fast_clock_expired_returns_although_all_nodes_have_restarted() {
    let lease = key("lease");
    let mut cluster = Cluster::new(2, &[], Options::default());
    cluster.start_first(2);
    cluster.change(0, &lease, ValidatedChange::Set(text("held"), Some(Duration::from_secs(600))), None);
    // The estimated tombstone of this value marks the whole response as unconfirmed.
    cluster.change(0, &key("short"), ValidatedChange::Set(text("held"), Some(Duration::from_secs(5))), None);
    cluster.run(Duration::from_secs(1));
    for node in 0..2 {
        cluster.stop(node, Stop::Shutdown);
    }
    cluster.isolate(&[1]);
    cluster.set_clock(1, 3_600_000_000);
    cluster.start_first(1);
    cluster.start(1, Release::Current);
    cluster.run(Duration::from_secs(15));
    assert_eq!(cluster.store(1).register(&lease), None);

    cluster.isolate(&[]);
    cluster.run(Duration::from_secs(60));
    assert_eq!(cluster.store(1).register(&lease), Some(&text("held")));
    cluster.run(Duration::from_secs(530));
    for node in 0..2 {
        assert_eq!(cluster.store(node).register(&lease), None, "the value still expires on time");
    }
}
