//! The list of held nodes, after a held node has restarted.

use crate::product::cluster::{Cluster, Options, RestoreRun, Stop};
use crate::product::recovery;
use crate::product::support::{key, text};
use rumormill_core::Duration;

/// In this run, the report of a held node arrives just after that node has restarted. The node then merges its data.
#[test]
fn hold_ends_although_its_report_arrived_after_a_restart() {
    let outcome = recovery::run_seed(3291, false);
    assert!(outcome.counts.contains_key("merge"), "the seed no longer ends a hold");
}

#[test]
fn hold_of_a_wiped_node_ends_although_the_restored_side_has_a_fast_clock() {
    let mut cluster = Cluster::new(2, &[], Options::default());
    cluster.start_first(2);
    cluster.write(1, &key("old"), Some(text("value")));
    cluster.run(Duration::from_secs(3));
    let backup = cluster.back_up(0);
    cluster.stop(1, Stop::Shutdown);
    cluster.stop(0, Stop::Wipe);

    cluster.set_clock(0, 45_000_000);
    cluster.start_first(1);
    cluster.restore(0, &backup, RestoreRun::default()).expect("the node is ready");
    cluster.start(1);
    cluster.run(Duration::from_secs(10));
    assert_eq!(cluster.agent(0).held_view().nodes.len(), 1);

    cluster.stop(1, Stop::Wipe);
    cluster.start(1);
    cluster.run(Duration::from_secs(5));
    assert_eq!(cluster.agent(0).held_view().nodes, []);
}
