//! Restarts with values that have a TTL, and with wrong clocks.

use crate::product::cluster::{Cluster, Options, Stop};
use crate::product::support::{dry_run, key, node_id, text};
use rumormill_agent::keys::write::ValidatedChange;
use rumormill_agent::request::RollBackPrefix;
use rumormill_core::{Duration, Status};

#[test]
#[ignore = "second tier"]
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
    cluster.start(1);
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

#[test]
fn site_that_restarts_after_a_clock_correction_returns_on_the_other_site() {
    let mut cluster = Cluster::new(3, &[], Options::default());
    cluster.hosts[1].is_outbound_only = true;
    cluster.hosts[2].is_outbound_only = true;
    cluster.set_clock(2, 3_600_000_000);
    cluster.start_first(3);
    // After its restart, the hub does not know the generation of the fast clock.
    cluster.stop(0, Stop::Shutdown);
    cluster.run(Duration::from_secs(10));
    cluster.stop(2, Stop::Shutdown);
    cluster.set_clock(2, 0);
    cluster.isolate(&[1]);
    cluster.start(0);
    cluster.start(2);
    cluster.run(Duration::from_secs(1));
    cluster.isolate(&[]);
    cluster.run(Duration::from_secs(90));
    assert_eq!(cluster.agent(1).engine().members().status(&node_id(2)), Some(Status::Alive));
}

#[test]
fn confirmation_of_a_ttl_after_a_restart_does_not_prevent_a_rollback() {
    let mut cluster = Cluster::new(2, &[], Options::default());
    cluster.start_first(2);
    // The first value expires while its node is stopped.
    for (name, ttl_s) in [("app/short", 21), ("app/long", 600)] {
        cluster.change(
            0,
            &key(name),
            ValidatedChange::Set(text("held"), Some(Duration::from_secs(ttl_s))),
            None,
        );
    }
    cluster.run(Duration::from_secs(10));
    let request = dry_run("app/", cluster.wall_us(0));
    cluster.run(Duration::from_secs(10));
    cluster.stop(0, Stop::Shutdown);
    cluster.run(Duration::from_secs(2));
    cluster.start(0);
    cluster.run(Duration::from_secs(5));
    let response = cluster.request(0, RollBackPrefix { request }).expect("the node is running");
    assert_eq!(response.map(|plan| plan.changes), Ok(Vec::new()));
}
