//! Versions and plans on stores that exchange rumors and repair batches directly.

use super::replica::{Replica, collect_tombstones, now, repair, store, wait};
use super::{DEFAULT, Directory, SMALL, key, plan_prefix, request, text};
use crate::history::HistoryError;
use rumormill_core::{Instant, State};

#[test]
fn token_name_travels_with_rumors_and_repair_but_not_through_a_store_without_history() {
    let [mut a, mut b, mut c, mut d] = ["a", "b", "c", "d"].map(Replica::new);
    a.history.set_author_token(Some("bot".into()));
    let rumor = a.set("k", "1");
    b.receive(&a.store, rumor.clone());
    repair(&mut b.store, &mut c.store);
    d.receive(&store("released"), rumor);
    assert_eq!([&a, &b, &c].map(|replica| replica.versions("k")), [["1/bot/Current"]; 3]);
    assert_eq!(d.versions("k"), ["1/?/Current"]);
}

#[test]
fn reordered_rumors_keep_their_token_names_and_leave_no_gap() {
    let [mut a, mut b, mut c] = ["a", "b", "c"].map(Replica::new);
    let first = a.set("k", "1");
    repair(&mut a.store, &mut b.store);
    b.history.set_author_token(Some("bot".into()));
    let second = b.set("k", "2");
    c.receive(&b.store, second);
    assert!(c.versions("k").is_empty(), "the rumor waits for its predecessor");
    c.receive(&a.store, first);
    assert_eq!(c.versions("k"), ["2/bot/Current", "1//Replaced"]);
}

#[test]
fn only_skipped_versions_leave_a_gap() {
    let [mut a, mut b] = ["a", "b"].map(Replica::new);
    for name in ["once", "twice"] {
        a.set(name, "1");
    }
    repair(&mut a.store, &mut b.store);
    let before = now();
    a.set("once", "2");
    a.set("twice", "2");
    a.set("twice", "3");
    repair(&mut a.store, &mut b.store);
    assert_eq!(b.versions("once"), ["2//Current", "1//Replaced"]);
    assert_eq!(b.versions("twice"), ["3//Current/gap", "1//Replaced"]);
    assert_eq!(b.plan(before), a.plan(before));
    assert_eq!(a.plan(before).expect("no gap"), ["once=1", "twice=1"]);
    assert_eq!(b.previous("twice"), Err(HistoryError::PreviousUnknown { key: "twice".into() }));
}

#[test]
fn coalesced_rumor_leaves_a_gap() {
    let [mut a, mut b] = ["a", "b"].map(Replica::new);
    let first = a.set("k", "1");
    b.receive(&a.store, first);
    let mut queued = a.set("k", "2");
    queued.join(a.set("k", "3"));
    b.receive(&a.store, queued);
    assert_eq!(b.versions("k"), ["3//Current/gap", "1//Replaced"]);
}

#[test]
fn deletes_without_tombstones_keep_their_time_and_token() {
    let [mut a, mut b, mut c] = ["a", "b", "c"].map(Replica::new);
    let names: Vec<String> = (0..2_500).map(|number| format!("k/{number:04}")).collect();
    names.iter().for_each(|name| drop(a.set(name, "v")));
    repair(&mut a.store, &mut b.store);
    repair(&mut a.store, &mut c.store);
    let before = now();
    a.history.set_author_token(Some("bot".into()));
    names.iter().for_each(|name| drop(a.delete(name)));
    collect_tombstones(&mut a.store);
    repair(&mut a.store, &mut b.store);
    assert_eq!(b.versions("k/0000"), ["deleted/bot/Current", "v//Replaced"]);
    assert_eq!(b.plan(before), Ok(names.iter().map(|name| format!("{name}=v")).collect()));

    // A clone has no history.
    repair(&mut a.store.clone(), &mut c.store);
    assert_eq!(c.versions("k/0000"), ["deleted/?/Current/gap", "v//Replaced"]);
    assert_eq!(c.plan(before), b.plan(before));
}

#[test]
fn key_that_was_created_and_deleted_unseen_blocks_a_rollback() {
    for others in [0, 1_000] {
        let [mut a, mut b] = ["a", "b"].map(Replica::new);
        a.set("brief", "1");
        wait(6);
        let during = now();
        a.delete("brief");
        // Enough further deletes make the store collect the key's tombstone.
        for number in 0..others {
            a.set(&format!("other/{number}"), "1");
            a.delete(&format!("other/{number}"));
        }
        collect_tombstones(&mut a.store);
        repair(&mut a.store, &mut b.store);
        assert!(
            matches!(b.plan(during), Err(HistoryError::Behind { writer, .. }) if writer.as_str() == "a"),
            "{others}"
        );
    }
}

#[test]
fn node_that_synced_later_refuses_earlier_times() {
    let mut a = Replica::new("a");
    let before = now();
    a.set("k", "1");
    let mut late = Replica::unsynced(store("late"), None, DEFAULT);
    repair(&mut a.store, &mut late.store);
    late.history.lock_and_advance().start_recording();
    assert_eq!(late.history.lock().table.lists().count(), 0, "the first sync is not recorded");
    assert!(matches!(late.plan(before), Err(HistoryError::TooOld { .. })));
    assert_eq!(late.plan(now()), Ok(Vec::new()));
}

#[test]
fn prefix_plan_restores_deletes_and_lists_the_rest() {
    let mut a = Replica::new("a");
    let ttl = Some(rumormill_core::Duration::from_secs(600));
    for name in ["changed", "deleted", "same", "now-ttl", "reverted"] {
        a.set(name, "old");
    }
    a.store.set(&key("was-ttl"), text("old"), ttl, now()).expect("a register");
    let before = now();
    for name in ["changed", "created", "was-ttl", "reverted", "brief"] {
        a.set(name, "new");
    }
    a.set("reverted", "old");
    a.delete("deleted");
    a.delete("brief");
    for name in ["now-ttl", "lease"] {
        a.store.set(&key(name), text("new"), ttl, now()).expect("a register");
    }
    a.store.increment(&key("hits"), 1, None, now()).expect("a counter");
    a.store.add(&key("tags"), &text("x"), None, now()).expect("a set");
    let changes = ["changed=old", "created deleted", "deleted=old", "now-ttl=old"];
    let skipped = ["hits: counter", "lease: ttl", "tags: set", "was-ttl: ttl"];
    assert_eq!(a.plan(before).expect("no gap"), [changes, skipped].concat());
    assert!(a.versions("lease").is_empty());
    assert!(a.versions("hits").is_empty());
}

#[test]
fn key_that_had_a_ttl_and_was_created_again_is_not_deleted() {
    let [mut a, mut b, mut c] = ["a", "b", "c"].map(Replica::new);
    let lease = a.lease("deleted", 600);
    b.receive(&a.store, lease);
    wait(6);
    let before = now();
    for rumor in [a.delete("deleted"), a.set("deleted", "permanent")] {
        b.receive(&a.store, rumor);
    }
    repair(&mut a.store, &mut c.store);
    for replica in [&a, &b] {
        assert_eq!(replica.plan(before).expect("no gap"), ["deleted: ttl"]);
    }
    assert!(matches!(c.plan(before), Err(HistoryError::Behind { .. })));

    a.lease("expired", 1);
    let before = now();
    assert!(a.history.lock().table.get("expired").is_none(), "a value with a TTL has no versions");
    wait(2);
    a.store.expire(now());
    assert!(a.store.register(&key("expired")).is_none());
    a.set("expired", "permanent");
    assert_eq!(a.plan(before).expect("no gap"), ["expired: ttl"]);
}

#[test]
fn deleted_keys_without_a_history_are_listed_and_their_successors_are_kept() {
    let directory = Directory::default();
    let mut a = Replica::open(store("a"), Some(&directory), DEFAULT);
    let mut b = Replica::new("b");
    for name in ["counter", "recreated", "earlier"] {
        a.store.increment(&key(name), 1, None, now()).expect("a counter");
    }
    for element in ["x", "y"] {
        a.store.add(&key("set"), &text(element), None, now()).expect("a set");
    }
    a.store.set_multi_value(&key("multi"), text("x"), None, now()).expect("a multi-value register");
    a.lease("lease", 600);
    a.set("register", "old");
    a.delete("earlier");
    repair(&mut a.store, &mut b.store);
    a.save(&directory);
    let before = now();
    a.delete("register");
    a.store.increment(&key("register"), 1, None, now()).expect("a counter");
    for name in ["counter", "recreated", "set", "multi", "lease", "register"] {
        a.delete(name);
    }
    a.set("recreated", "new");
    a.set("earlier", "new");
    repair(&mut a.store, &mut b.store);
    let changes = ["earlier deleted", "register=old"];
    let skipped = ["counter: counter", "lease: ttl", "multi: multi-value", "recreated: counter", "set: set"];
    let expected = [&changes[..], &skipped].concat();
    assert_eq!(a.plan(before).expect("no gap"), expected);
    assert_eq!(b.plan(before).expect("no gap"), expected, "after repair");
    a.save(&directory);
    let mut restarted = a.restarted(&directory);
    assert_eq!(restarted.plan(before).expect("no gap"), expected, "from appended records");
    restarted.save(&directory);
    assert_eq!(a.restarted(&directory).plan(before).expect("no gap"), expected, "from a snapshot");
}

#[test]
fn deleted_leases_do_not_evict_the_history_of_registers() {
    let mut a = Replica::open(store("a"), None, SMALL);
    a.set("quiet", "old");
    let before = now();
    a.delete("quiet");
    for name in (0..5_000).map(|number| format!("lease/{number}")) {
        a.lease(&name, 600);
        a.delete(&name);
        assert!(a.history.lock().table.unversioned_values.memory_bytes() <= SMALL.bytes_max / 16);
    }
    assert_eq!(a.plan(before).expect("no gap"), ["quiet=old"]);
}

#[test]
fn key_that_was_created_after_an_expired_delete_is_deleted() {
    let mut a = Replica::new("a");
    a.set("k", "1");
    a.delete("k");
    let cutoff = now();
    a.set("k", "2");
    a.history.lock_and_advance().expire(cutoff);
    assert_eq!(a.plan(cutoff).expect("no gap"), ["k deleted"]);
}

#[test]
fn key_rollback_selects_the_latest_different_value() {
    let [mut a, mut b] = ["a", "b"].map(Replica::new);
    a.set("k", "good");
    repair(&mut a.store, &mut b.store);
    a.set("k", "bad");
    a.set("k", "bad");
    assert_eq!(a.previous("k"), Ok("\"good\"".into()));
    repair(&mut a.store, &mut b.store);
    b.set("k", "bad");
    assert_eq!(b.previous("k"), Err(HistoryError::PreviousUnknown { key: "k".into() }));

    a.lease("k", 600);
    assert_eq!(a.previous("k"), Ok("\"bad\"".into()));
    a.set("k", "new");
    assert_eq!(a.previous("k"), Err(HistoryError::PreviousHadTtl { key: "k".into() }));
}

#[test]
fn key_rollback_selects_a_value_that_lost_a_conflict() {
    let [mut a, mut b] = ["a", "b"].map(Replica::new);
    a.set("k", "ancient");
    repair(&mut a.store, &mut b.store);
    a.set("k", "good");
    b.set("k", "bad");
    repair(&mut b.store, &mut a.store);
    assert_eq!(a.previous("k"), Ok("\"good\"".into()));
}

#[test]
fn nodes_that_differed_restore_their_own_reads() {
    let [mut a, mut b] = ["a", "b"].map(Replica::new);
    for name in ["later", "earlier"] {
        a.set(name, "old");
    }
    repair(&mut a.store, &mut b.store);
    b.set("earlier", "concurrent");
    for name in ["later", "earlier"] {
        a.delete(name);
    }
    let before = now();
    b.set("later", "concurrent");
    repair(&mut a.store, &mut b.store);
    repair(&mut b.store, &mut a.store);
    let rumor = a.set("earlier", "new");
    b.receive(&a.store, rumor);
    assert_eq!(a.plan(before).expect("no gap"), ["earlier deleted", "later deleted"]);
    assert_eq!(b.plan(before).expect("no gap"), ["earlier=concurrent", "later=old"]);
}

#[test]
fn evicted_or_purged_history_never_makes_a_rollback_delete_a_key() {
    let mut a = Replica::open(store("a"), None, SMALL);
    a.set("kept", "1");
    let before = now();
    a.set("kept", "2");
    assert_eq!(a.history.stats().evicted_keys, 0);
    a.purge("kept");
    assert_eq!(a.plan(before).expect("no gap"), ["kept: purged"]);

    a.set("evicted", "1");
    let before = now();
    a.set("evicted", "2");
    for number in 0..1_000 {
        a.set(&format!("other/{number}"), "1");
        a.set(&format!("other/{number}"), "2");
    }
    assert!(matches!(a.plan(before), Err(HistoryError::Gap { .. })));
    assert!(a.history.stats().evicted_keys > 0);

    a.delete("evicted");
    (0..1_000).for_each(|number| drop(a.set(&format!("other/{number}"), "3")));
    assert!(matches!(a.plan(before), Err(HistoryError::Gap { .. })));
}

#[test]
fn purge_covers_a_value_that_is_replaced_later() {
    let [mut a, mut b] = ["a", "b"].map(Replica::new);
    a.set("secret", "hunter2");
    repair(&mut a.store, &mut b.store);
    a.purge("secret");
    repair(&mut a.store, &mut b.store);
    b.set("secret", "new");
    b.set("secret", "newer");
    assert_eq!(b.versions("secret"), ["newer//Current", "new//Replaced/gap"]);
}

#[test]
fn versions_expire_by_the_time_since_they_were_replaced() {
    let mut a = Replica::new("a");
    a.set("k", "1");
    a.set("k", "2");
    a.set("gone", "1");
    a.delete("gone");
    let cutoff = now();
    a.set("k", "3");
    a.history.lock_and_advance().expire(cutoff);
    assert_eq!(a.versions("k"), ["3//Current", "2//Replaced"]);
    assert!(a.history.lock().table.get("gone").is_none());
    assert_eq!(a.plan(cutoff).expect("no gap"), ["k=2"]);
    assert!(matches!(a.plan(Instant::from_micros(cutoff.as_micros() - 1)), Err(HistoryError::TooOld { .. })));
}

#[test]
fn late_write_affects_only_rollbacks_that_include_its_key() {
    let [mut a, mut b] = ["a", "b"].map(Replica::new);
    a.set("web/k", "1");
    wait(6);
    let during_us = now().as_micros();
    repair(&mut a.store, &mut b.store);
    let plan = |prefix| plan_prefix(&b.history, &b.store, &request(prefix, during_us));
    assert!(matches!(plan("web/"), Err(HistoryError::Behind { .. })));
    assert!(plan("app/").is_ok());
}
