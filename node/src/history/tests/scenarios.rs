//! Fixed sequences of faults on a simulated cluster.

use super::cluster::{Cluster, Options, Release, Stop};
use super::{describe_plan, key, request, text};
use crate::history::HistoryError;
use rumormill_core::Duration;

const KEY: &str = "app/k";
const HOUR_US: i64 = 3_600_000_000;

/// Creates a cluster of three machines, and starts `count` nodes.
fn cluster(count: usize) -> Cluster {
    let mut cluster = Cluster::new(3, &[KEY], Options::default());
    cluster.start_first(count);
    cluster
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

    fn plan(&self, node: usize, to_us: u64) -> Result<String, HistoryError> {
        Ok(describe_plan(&self.check_rollback(node, &request("app/", to_us))?).join(", "))
    }

    fn forced_plan(&self, node: usize, to_us: u64) -> Result<String, HistoryError> {
        let mut request = request("app/", to_us);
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
        cluster.commit();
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
    cluster.start(1, Release::Current);
    cluster.wait(3);
    let to_us = cluster.wall_us(1);
    cluster.set(1, "bad");
    assert_eq!(cluster.plan(1, to_us), Ok("app/k deleted".into()));
}

#[test]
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
    assert!(cluster.process(1).versions(&key(KEY)).len() < 3_000, "the rate limiter coalesces rumors");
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
        cluster.check_purges(node);
        assert_eq!(cluster.process(node).versions(&key(KEY)).len(), 1);
        assert_eq!(cluster.process(node).engine.state().register(&key(KEY)), Some(&text("harmless")));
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
