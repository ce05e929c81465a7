//! Rollbacks and purges after fixed sequences of faults.

use crate::product::cluster::{Cluster, Options, Stop};
use crate::product::support::{dry_run, key, text};
use rumormill_agent::history::HistoryError;
use rumormill_agent::keys::write::ValidatedChange;
use rumormill_api::history::RollbackView;
use rumormill_core::Duration;

const KEY: &str = "app/k";
const HOUR_US: i64 = 3_600_000_000;

/// Creates a cluster of three machines, and starts `count` nodes.
fn cluster(count: usize) -> Cluster {
    let mut cluster = Cluster::new(3, &[KEY], Options::default());
    cluster.start_first(count);
    cluster
}

/// Returns the items of a plan as `key=value`, `key deleted` and `key: reason`.
fn describe_plan(plan: &RollbackView) -> Vec<String> {
    let changes = plan.changes.iter().map(|change| match &change.value {
        Some(value) => format!("{}={}", change.key, value.0.get().trim_matches('"')),
        None => format!("{} deleted", change.key),
    });
    let skipped = plan.skipped.iter().map(|skipped| format!("{}: {}", skipped.key, skipped.reason));
    changes.chain(skipped).collect()
}

impl Cluster {
    fn wait(&mut self, seconds: u64) {
        self.run(Duration::from_secs(seconds));
    }

    fn set(&mut self, node: usize, value: &str) {
        self.write(node, &key(KEY), Some(text(value)));
        self.wait(1);
    }

    fn delete(&mut self, node: usize) {
        self.write(node, &key(KEY), None);
        self.wait(1);
    }

    /// Isolates node 0, and waits until its connections have closed.
    fn partition(&mut self) {
        self.isolate(&[0]);
        self.wait(60);
    }

    fn heal(&mut self) {
        self.isolate(&[]);
        self.wait(60);
    }

    fn plan(&mut self, node: usize, to_us: u64) -> Result<String, HistoryError> {
        Ok(describe_plan(&self.check_rollback(node, &dry_run("app/", to_us))?).join(", "))
    }

    fn forced_plan(&mut self, node: usize, to_us: u64) -> Result<String, HistoryError> {
        let mut request = dry_run("app/", to_us);
        request.force = true;
        Ok(describe_plan(&self.check_rollback(node, &request)?).join(", "))
    }
}

#[test]
fn key_that_was_deleted_just_before_a_crash_stays_deleted() {
    for stop in [Stop::Kill, Stop::PowerFailure { kept_percent: 99 }] {
        let mut cluster = cluster(1);
        cluster.set(0, "oldest");
        cluster.set(0, "old");
        cluster.write(0, &key(KEY), None);
        cluster.commit(0);
        cluster.stop(0, stop);
        cluster.start_first(1);
        let to_us = cluster.wall_us(0);
        cluster.set(0, "bad");
        assert_eq!(cluster.plan(0, to_us), Ok("app/k deleted".into()), "{stop:?}");
    }
}

#[test]
fn value_that_won_against_a_collected_delete_is_restored() {
    let mut cluster = cluster(2);
    cluster.set(0, "old");
    cluster.partition();
    cluster.set(0, "good");
    cluster.delete(1);
    for number in 0..300 {
        let other = key(&format!("other/{number}"));
        cluster.write(1, &other, Some(text("brief")));
        cluster.write(1, &other, None);
    }
    cluster.heal();
    let to_us = cluster.wall_us(0);
    cluster.set(0, "bad");
    for node in 0..2 {
        assert_eq!(cluster.plan(node, to_us), Ok("app/k=good".into()));
    }
}

#[test]
fn write_from_a_clock_that_was_ahead_does_not_affect_later_rollbacks() {
    let mut cluster = cluster(2);
    cluster.set(0, "ancient");
    cluster.set_clock(1, HOUR_US);
    cluster.set(1, "old");
    cluster.set_clock(1, 0);
    cluster.set(0, "good");
    let to_us = cluster.wall_us(0);
    cluster.set(0, "bad");
    for node in 0..2 {
        assert_eq!(cluster.plan(node, to_us), Ok("app/k=good".into()));
    }
}

#[test]
fn write_from_a_clock_that_is_behind_is_undone() {
    let mut cluster = cluster(2);
    cluster.set_clock(1, -60_000_000);
    cluster.set(0, "good");
    let to_us = cluster.wall_us(0);
    cluster.set(1, "bad");
    assert_eq!(cluster.forced_plan(0, to_us), Ok("app/k=good".into()));
}

#[test]
fn key_that_was_deleted_before_a_join_is_deleted_again() {
    let mut cluster = cluster(1);
    cluster.set(0, "old");
    cluster.delete(0);
    cluster.start(1);
    cluster.wait(3);
    let to_us = cluster.wall_us(1);
    cluster.set(1, "bad");
    assert_eq!(cluster.plan(1, to_us), Ok("app/k deleted".into()));
}

#[test]
#[ignore = "second tier"]
fn every_node_accepts_a_time_during_a_burst() {
    let mut cluster = cluster(3);
    cluster.wait(10);
    let mut targets_us = Vec::new();
    for number in 0..3_000 {
        cluster.write(0, &key(KEY), Some(text(&number.to_string())));
        cluster.run(Duration::from_millis(1));
        targets_us.push(cluster.wall_us(0));
    }
    cluster.wait(3);
    assert!(cluster.versions(1, &key(KEY)).len() < 3_000, "the rate limiter coalesces rumors");
    for to_us in targets_us.into_iter().step_by(300) {
        for node in 0..3 {
            cluster.plan(node, to_us).expect("the node accepts");
        }
    }
}

#[test]
fn purge_removes_a_value_that_lost_a_conflict() {
    let mut cluster = cluster(2);
    cluster.partition();
    cluster.set(0, "secret");
    cluster.set(1, "harmless");
    cluster.heal();
    cluster.purge(1, KEY);
    cluster.wait(1);
    for node in 0..2 {
        assert_eq!(cluster.check_purges(node), Ok(()));
        assert_eq!(cluster.versions(node, &key(KEY)).len(), 1);
        assert_eq!(cluster.store(node).register(&key(KEY)), Some(&text("harmless")));
    }
}

#[test]
fn purge_covers_an_unseen_write_from_a_clock_that_is_ahead() {
    let mut cluster = cluster(2);
    cluster.partition();
    cluster.set_clock(0, HOUR_US);
    cluster.set(0, "secret");
    cluster.delete(0);
    assert!(cluster.history_file(0).contains("secret"));
    cluster.purge(1, KEY);
    cluster.heal();
    assert!(!cluster.history_file(0).contains("secret"));
}

#[test]
fn node_that_was_behind_names_the_writer_whatever_its_clock_shows() {
    for offset_us in [0, HOUR_US] {
        let mut cluster = cluster(2);
        cluster.set_clock(1, offset_us);
        cluster.set(0, "stale");
        cluster.partition();
        cluster.set(1, "good");
        let in_transit_us = cluster.wall_us(0);
        cluster.wait(5);
        let behind_us = cluster.wall_us(0);
        cluster.set(1, "bad");
        cluster.heal();
        assert_eq!(cluster.plan(0, in_transit_us), Ok("app/k=stale".into()));
        let refusal = cluster.plan(0, behind_us).expect_err("the node was behind").to_string();
        assert!(refusal.contains("had not received a write from node 'n1'"), "{refusal}");
        assert_eq!(cluster.forced_plan(0, behind_us), Ok("app/k=stale".into()));
    }
}

#[test]
fn time_that_the_clock_has_shown_twice_is_refused() {
    let mut cluster = cluster(1);
    cluster.set(0, "early");
    let once_us = cluster.wall_us(0);
    cluster.wait(10);
    let twice_us = cluster.wall_us(0);
    cluster.set(0, "late");
    cluster.set_clock(0, -5_000_000);
    cluster.wait(10);
    assert!(matches!(cluster.forced_plan(0, twice_us), Err(HistoryError::AmbiguousTime { .. })));
    assert_eq!(cluster.plan(0, once_us), Ok("app/k=early".into()));
}

#[test]
fn rollback_of_a_key_does_not_skip_a_purged_value() {
    let mut cluster = cluster(2);
    cluster.partition();
    cluster.purge(0, KEY);
    cluster.set(0, "older");
    // This value wins, but its writer did not know the purge.
    cluster.set(1, "secret");
    cluster.heal();
    cluster.set(0, "bad");
    assert_eq!(cluster.versions(0, &key(KEY)).len(), 2, "the purged value lay between two that remain");
    let plan = cluster.plan_key(0, &key(KEY), None);
    assert!(plan.is_err(), "{plan:?}");
}

#[test]
fn purge_covers_a_write_from_a_fast_clock_whose_record_was_lost() {
    let mut cluster = cluster(2);
    cluster.partition();
    cluster.set_clock(0, HOUR_US);
    cluster.set(0, "secret");
    cluster.stop(0, Stop::PowerFailure { kept_percent: 0 });
    cluster.start(0);
    assert_eq!(cluster.versions(0, &key(KEY))[0].token, None, "the node has no record of the write");
    cluster.purge(1, KEY);
    cluster.heal();
    cluster.set(0, "harmless");
    cluster.run_until_all_pass(|cluster, node| cluster.check_purges(node));
}

#[test]
fn purge_covers_a_write_that_followed_a_concurrent_purge_with_a_fast_clock() {
    let mut cluster = cluster(2);
    cluster.partition();
    cluster.set_clock(0, HOUR_US);
    cluster.purge(0, KEY);
    cluster.set(0, "secret");
    cluster.set(0, "harmless");
    assert!(cluster.history_file(0).contains("secret"), "the first purge precedes the write");
    cluster.purge(1, KEY);
    cluster.heal();
    cluster.run_until_all_pass(|cluster, node| cluster.check_purges(node));
}

#[test]
fn repeated_purge_covers_a_write_that_followed_a_concurrent_purge_of_its_prefix() {
    let mut cluster = cluster(2);
    cluster.purge(1, KEY);
    cluster.wait(1);
    cluster.partition();
    cluster.set_clock(0, HOUR_US);
    cluster.purge(0, "app/");
    cluster.set(0, "secret");
    cluster.purge(1, KEY);
    cluster.heal();
    cluster.set(0, "harmless");
    cluster.run_until_all_pass(|cluster, node| cluster.check_purges(node));
}

#[test]
fn value_whose_ttl_was_confirmed_after_a_restart_is_skipped() {
    let mut cluster = cluster(2);
    cluster.change(1, &key(KEY), ValidatedChange::Set(text("lease"), Some(Duration::from_secs(600))), None);
    cluster.wait(1);
    cluster.stop(0, Stop::Shutdown);
    cluster.set_clock(0, HOUR_US);
    cluster.start(0);
    cluster.wait(10);
    assert_eq!(cluster.store(0).register(&key(KEY)), Some(&text("lease")), "the peer has confirmed the TTL");
    let to_us = cluster.wall_us(0);
    cluster.set(0, "bad");
    assert_eq!(cluster.plan(0, to_us), Ok("app/k: ttl".into()));
}
