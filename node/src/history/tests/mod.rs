//! Tests of the history with stores that exchange rumors and repair batches directly.

mod overwrites;
mod snapshot;

use super::error::HistoryError;
use super::plan::Plan;
use super::purge::mark_key;
use super::record::History;
use super::saver::{Settings, Writer, open};
use super::table::Table;
use super::timeline::Timeline;
use super::version::{Author, Content, Version};
use crate::runtime::clock;
use rumormill_core::store::{Delta, Key, Limits, Value};
use rumormill_core::{Generation, Instant, NodeId, State, Store};
use std::cell::Cell;
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

const DEFAULT: Settings = Settings { bytes_max: 16 << 20, retention: Duration::from_secs(3_600) };
const SMALL: Settings = Settings { bytes_max: 64 << 10, ..DEFAULT };

/// Returns a time that is later than all earlier results and than the wall clock.
fn now() -> Instant {
    thread_local!(static LAST_US: Cell<u64> = const { Cell::new(0) });
    LAST_US.set(LAST_US.get().max(clock::unix().as_micros()) + 10);
    Instant::from_micros(LAST_US.get())
}

fn key(text: &str) -> Key {
    Key::new(text).expect("a valid key")
}

fn text(text: &str) -> Value {
    Value::text(text).expect("a valid value")
}

fn store(name: &str) -> Store {
    Store::new(NodeId::new(name).expect("a valid name"), Generation(1))
}

fn directory(test: &str) -> PathBuf {
    let path = std::env::temp_dir().join(format!("rumormill-history-{test}-{}", std::process::id()));
    fs::create_dir_all(&path).expect("create the directory");
    path
}

/// Returns all versions by key.
fn contents(table: &Table) -> BTreeMap<Key, Vec<Version>> {
    table.iter().map(|(key, versions)| (key.clone(), versions.list().to_vec())).collect()
}

struct Replica {
    store: Store,
    history: Arc<History>,
}

impl Replica {
    fn new(name: &str) -> Self {
        Self::open(store(name), None, DEFAULT)
    }

    fn open(mut store: Store, directory: Option<&Path>, settings: Settings) -> Self {
        let history = open(&mut store, directory, settings).expect("the history is enabled");
        history.on_synced();
        Self { store, history }
    }

    fn restarted(&self, directory: &Path) -> Self {
        let writer = rumormill_core::Writer { generation: Generation(2), ..self.store.writer().clone() };
        let store =
            Store::decode(&self.store.encode(), writer, Limits::default()).expect("the store decodes");
        Self::open(store, Some(directory), DEFAULT)
    }

    fn set(&mut self, name: &str, value: &str) -> Delta {
        self.store.set(&key(name), text(value), None, now()).expect("a register").news.expect("a rumor").delta
    }

    fn delete(&mut self, name: &str) -> Delta {
        self.store.delete(&key(name), now()).1.news.expect("a rumor").delta
    }

    fn lease(&mut self, name: &str, seconds: u64) -> Delta {
        let ttl = Some(rumormill_core::Duration::from_secs(seconds));
        self.store
            .set(&key(name), text("lease"), ttl, now())
            .expect("a register")
            .news
            .expect("a rumor")
            .delta
    }

    /// Returns the JSON text that a rollback to the previous value writes.
    fn previous(&self, name: &str) -> Result<String, HistoryError> {
        let view = Plan::for_key(&self.history.lock(), &self.store, &key(name), None)?.view(false);
        Ok(view.changes[0].value.as_ref().map_or("deleted", |value| value.0.get()).to_owned())
    }

    fn purge(&mut self, name: &str) {
        let until = Value::json(&now().as_micros().into()).expect("a valid value");
        self.store.set(&key(&mark_key(name)), until, None, now()).expect("a register");
    }

    fn receive(&mut self, from: &Store, delta: Delta) {
        self.store.on_notes(&from.notes(&delta, None));
        self.store.merge(delta, None, now()).expect("a valid delta");
    }

    /// Returns the versions of a key, newest first, as `value/token/state` with a suffix for a gap.
    fn versions(&self, name: &str) -> Vec<String> {
        let timeline = Timeline::new(&self.history.lock().table, &self.store, &key(name), |_| true);
        let describe = |version: &Version| {
            let view = version.view(name, Some(version.id) == timeline.current);
            let value = view.value.as_ref().map_or("deleted", |value| value.0.get().trim_matches('"'));
            let gap = if view.gap_before { "/gap" } else { "" };
            format!("{value}/{}/{:?}{gap}", view.token.as_deref().unwrap_or("?"), view.state)
        };
        timeline.newest_first().filter(|version| version.content != Content::Ttl).map(describe).collect()
    }

    /// Returns the plan of a rollback of all keys, as `key=value`, `key deleted` and `key: reason`.
    fn plan(&self, to: Instant) -> Result<Vec<String>, HistoryError> {
        let (mut plan, mut after) = (Plan::default(), None);
        while let Some(last) =
            plan.extend(&self.history.lock(), &self.store, ("", after.as_ref()), to.as_micros())?
        {
            after = Some(last);
        }
        let view = plan.view(false);
        let changes = view.changes.iter().map(|change| match &change.value {
            Some(value) => format!("{}={}", change.key, value.0.get().trim_matches('"')),
            None => format!("{} deleted", change.key),
        });
        Ok(changes.chain(view.skipped.iter().map(|it| format!("{}: {}", it.key, it.reason))).collect())
    }
}

/// Runs anti-entropy repair until `to` has all writes of `from`.
fn repair(from: &mut Store, to: &mut Store) {
    loop {
        let request = to.digest(Some(&from.digest(None)));
        let delta = from.delta(&request, now()).expect("the request is detailed enough").delta;
        to.on_notes(&from.notes(&delta, Some(&request)));
        if to.merge(delta, None, now()).expect("a valid delta").more.is_none() {
            return;
        }
    }
}

fn collect_tombstones(store: &mut Store) {
    while store.deletes() > Limits::default().deletes as usize + store.len() {
        store.expire(now());
    }
}

#[test]
fn token_name_travels_with_rumors_and_repair_but_not_through_a_store_without_history() {
    let [mut a, mut b, mut c, mut d] = ["a", "b", "c", "d"].map(Replica::new);
    a.history.set_token(Some("bot".into()));
    let rumor = a.set("k", "1");
    b.receive(&a.store, rumor.clone());
    repair(&mut b.store, &mut c.store);
    d.receive(&store("released"), rumor);
    assert_eq!([&a, &b, &c].map(|it| it.versions("k")), [["1/bot/Current"]; 3]);
    assert_eq!(d.versions("k"), ["1/?/Current"]);
}

#[test]
fn reordered_rumors_keep_their_token_names_and_leave_no_gap() {
    let [mut a, mut b, mut c] = ["a", "b", "c"].map(Replica::new);
    let first = a.set("k", "1");
    repair(&mut a.store, &mut b.store);
    b.history.set_token(Some("bot".into()));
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
    assert_eq!(b.plan(before), Err(HistoryError::Gap { key: "twice".into() }));
    assert_eq!(a.plan(before).expect("no gap"), ["once=1", "twice=1"]);
    let previous = Plan::for_key(&b.history.lock(), &b.store, &key("twice"), None);
    assert_eq!(previous.err(), Some(HistoryError::PreviousUnknown { key: "twice".into() }));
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
    a.history.set_token(Some("bot".into()));
    names.iter().for_each(|name| drop(a.delete(name)));
    collect_tombstones(&mut a.store);
    repair(&mut a.store, &mut b.store);
    assert_eq!(b.versions("k/0000"), ["deleted/bot/Current", "v//Replaced"]);
    assert_eq!(b.plan(before), Ok(names.iter().map(|name| format!("{name}=v")).collect()));

    // A clone has no history, like a released node.
    repair(&mut a.store.clone(), &mut c.store);
    assert_eq!(c.versions("k/0000"), ["deleted/?/Current/gap", "v//Replaced"]);
    assert!(matches!(c.plan(before), Err(HistoryError::TooOld { .. })));
}

#[test]
fn key_that_was_created_and_deleted_unseen_blocks_a_rollback() {
    for others in [0, 1_000] {
        let [mut a, mut b] = ["a", "b"].map(Replica::new);
        a.set("brief", "1");
        let during = now();
        a.delete("brief");
        // Enough further deletes make the store collect the key's tombstone.
        for number in 0..others {
            a.set(&format!("other/{number}"), "1");
            a.delete(&format!("other/{number}"));
        }
        collect_tombstones(&mut a.store);
        repair(&mut a.store, &mut b.store);
        assert_eq!(b.plan(during), Err(HistoryError::Gap { key: "brief".into() }), "{others}");
    }
}

#[test]
fn node_that_synced_later_refuses_earlier_times() {
    let mut a = Replica::new("a");
    let before = now();
    a.set("k", "1");
    let mut late = store("late");
    let history = open(&mut late, None, DEFAULT).expect("the history is enabled");
    repair(&mut a.store, &mut late);
    history.on_synced();
    let late = Replica { store: late, history };
    assert_eq!(late.history.lock().table.iter().count(), 0, "the first sync is not recorded");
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
    assert!(a.versions("lease").is_empty() && a.versions("hits").is_empty());
}

#[test]
fn key_that_had_a_ttl_and_was_created_again_is_not_deleted() {
    let [mut a, mut b, mut c] = ["a", "b", "c"].map(Replica::new);
    let mut rumors = vec![a.lease("deleted", 600)];
    let before = now();
    rumors.extend([a.delete("deleted"), a.set("deleted", "permanent")]);
    rumors.into_iter().for_each(|rumor| b.receive(&a.store, rumor));
    repair(&mut a.store, &mut c.store);
    for replica in [&a, &b] {
        assert_eq!(replica.plan(before).expect("no gap"), ["deleted: ttl"]);
    }
    assert_eq!(c.plan(before), Err(HistoryError::Gap { key: "deleted".into() }));

    a.lease("expired", 1);
    let before = now();
    assert!(a.history.lock().table.get("expired").is_none(), "a value with a TTL uses no memory");
    a.store.expire(Instant::from_micros(before.as_micros() + 2_000_000));
    assert!(a.store.register(&key("expired")).is_none());
    a.set("expired", "permanent");
    assert_eq!(a.plan(before).expect("no gap"), ["expired: ttl"]);
}

#[test]
fn deleted_keys_without_a_history_are_listed_and_their_successors_are_kept() {
    let directory = directory("unrecorded");
    let (mut a, mut b) = (Replica::open(store("a"), Some(&directory), DEFAULT), Replica::new("b"));
    let mut writer = Writer::new(directory.clone());
    for name in ["counter", "recreated", "earlier"] {
        a.store.increment(&key(name), 1, None, now()).expect("a counter");
    }
    for element in ["x", "y"] {
        a.store.add(&key("set"), &text(element), None, now()).expect("a set");
    }
    a.store.put(&key("multi"), text("x"), None, now()).expect("a multi-value register");
    a.lease("lease", 600);
    a.set("register", "old");
    a.delete("earlier");
    repair(&mut a.store, &mut b.store);
    writer.save(&a.history, true).expect("save");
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
    // The first writer appends to the file, and a new one rewrites it.
    for mut writer in [writer, Writer::new(directory.clone())] {
        writer.save(&a.history, true).expect("save");
        assert_eq!(a.restarted(&directory).plan(before).expect("no gap"), expected, "after a restart");
    }
    fs::remove_dir_all(directory).expect("remove the directory");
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
        assert!(a.history.lock().table.unrecorded.bytes() as u64 <= SMALL.bytes_max / 16);
    }
    let plan = a.plan(before).expect("no gap");
    assert_eq!((&*plan[0], &*plan[plan.len() - 1]), ("quiet=old", "lease/4999: ttl"));
}

#[test]
fn key_that_was_created_after_an_expired_delete_is_deleted() {
    let mut a = Replica::new("a");
    a.set("k", "1");
    a.delete("k");
    let cutoff = now();
    a.set("k", "2");
    assert!(a.history.lock().table.expire(cutoff.as_micros()));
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
fn delete_loses_a_conflict_only_from_the_time_of_the_concurrent_value() {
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
    for replica in [&a, &b] {
        assert_eq!(replica.plan(before).expect("no gap"), ["earlier=concurrent", "later deleted"]);
    }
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
    assert_eq!(a.plan(before), Err(HistoryError::Gap { key: "evicted".into() }));
    assert!(a.history.stats().evicted_keys > 0);

    a.delete("evicted");
    (0..1_000).for_each(|number| drop(a.set(&format!("other/{number}"), "3")));
    assert!(matches!(a.plan(before), Err(HistoryError::TooOld { .. })));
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
    assert!(a.history.lock().table.expire(cutoff.as_micros()));
    assert_eq!(a.versions("k"), ["3//Current", "2//Replaced"]);
    assert!(a.history.lock().table.get("gone").is_none());
    assert_eq!(a.plan(cutoff).expect("no gap"), ["k=2"]);
    assert!(matches!(a.plan(Instant::from_micros(cutoff.as_micros() - 1)), Err(HistoryError::TooOld { .. })));
}

#[test]
fn busy_key_stays_within_the_limit_and_does_not_evict_quiet_keys() {
    let directory = directory("busy");
    let mut a = Replica::open(store("a"), Some(&directory), SMALL);
    let mut writer = Writer::new(directory.clone());
    for value in ["old", "new"] {
        (0..50).for_each(|number| drop(a.set(&format!("quiet/{number}"), value)));
    }
    let busy = "b".repeat(256);
    for number in 0..10_000 {
        a.history.set_token(Some(format!("{:064}", number % 2).into()));
        a.set(&busy, &number.to_string());
        assert!(a.history.lock().table.bytes() as u64 <= SMALL.bytes_max);
        if number % 50 == 0 {
            writer.save(&a.history, true).expect("save");
            assert!(fs::metadata(directory.join("history.log")).expect("a file").len() <= SMALL.bytes_max);
        }
    }
    for number in 0..50 {
        assert_eq!(a.versions(&format!("quiet/{number}")), ["new//Current", "old//Replaced"]);
    }
    let busy = a.versions(&busy);
    assert!(busy.len() > 50 && busy[busy.len() - 1].ends_with("/gap"), "{}", busy.len());
    fs::remove_dir_all(directory).expect("remove the directory");
}

#[test]
fn steady_overwrites_of_a_full_history_need_no_further_evictions() {
    let mut a = Replica::open(store("a"), None, SMALL);
    let mut overwrite = |rounds: std::ops::Range<usize>| {
        let mut evictions = 0;
        for number in rounds.start * 20..rounds.end * 20 {
            let before = a.history.lock().table.bytes();
            a.set(&format!("key/{}", number % 20), &format!("{:04}", number / 20));
            evictions += usize::from(a.history.lock().table.bytes() < before);
        }
        evictions
    };
    assert!(overwrite(0..100) > 0);
    assert_eq!(overwrite(100..300), 0);
    let versions = a.versions("key/7");
    let expected: Vec<_> =
        (300 - versions.len()..299).rev().map(|round| format!("{round:04}//Replaced")).collect();
    assert!(versions.len() > 10, "{versions:?}");
    assert_eq!(versions[1..].join(" "), expected.join(" ") + "/gap");

    // The lists grow again once there is room.
    assert!(a.history.lock().table.expire(now().as_micros()));
    (0..100).for_each(|round| drop(a.set("key/7", &round.to_string())));
    assert_eq!(a.versions("key/7").len(), 101);
}

#[test]
fn damaged_or_outdated_file_keeps_intact_versions_but_is_not_trusted() {
    let directory = directory("damaged");
    let file = directory.join("history.log");
    let mut a = Replica::open(store("a"), Some(&directory), DEFAULT);
    let mut writer = Writer::new(directory.clone());
    a.set("k", "1");
    // A restart compares times with the wall clock, which `now` runs ahead of.
    std::thread::sleep(Duration::from_millis(2));
    let before = clock::unix();
    a.set("k", "2");
    writer.save(&a.history, false).expect("save");
    let outdated = fs::read(&file).expect("a file");
    a.set("k", "3");
    writer.save(&a.history, false).expect("save");
    let intact = fs::read(&file).expect("a file");
    assert!(intact.starts_with(&outdated), "the second save appends");
    assert_eq!(a.restarted(&directory).plan(before).expect("no gap"), ["k=1"]);

    for position in 0..intact.len() {
        let mut flipped = intact.clone();
        flipped[position] ^= 0x55;
        for damaged in [&flipped, &intact[..position]] {
            fs::write(&file, damaged).expect("write the file");
            let restarted = a.restarted(&directory);
            assert!(matches!(restarted.plan(before), Err(HistoryError::TooOld { .. })), "{position}");
            let expected = ["3/?/Current/gap", "1//Replaced"];
            assert_eq!(restarted.versions("k"), expected[..1 + usize::from(position >= outdated.len())]);
        }
    }
    assert!(open(&mut store("a"), Some(&directory), Settings { bytes_max: 0, ..DEFAULT }).is_none());
    assert!(!file.exists(), "disabling the history removes its file");
    fs::remove_dir_all(directory).expect("remove the directory");
}

#[test]
#[ignore = "takes minutes without optimisation"]
fn ten_million_overwrites_stay_within_the_default_limit() {
    let directory = directory("ten-million");
    let a = Replica::open(store("a"), Some(&directory), DEFAULT);
    let mut writer = Writer::new(directory.clone());
    let author = a.history.lock().table.intern(Author::default());
    let (mut memory_max, mut file_max) = (0, 0);
    // Half of the writes go to one key, and the others to 10,000 keys.
    let mut last = vec![0; 10_001];
    for number in 1..=10_000_000_u64 {
        let slot = if number % 2 == 0 { 10_000 } else { (number / 2 % 10_000) as usize };
        let version = |number| Version::bare(number, author.clone(), number, Content::Value);
        let value = Some(Value::Json("\"0123456789abcdef0123456789abcdef\"".into()));
        let replaced =
            Version { value, ended_us: number, ..version(std::mem::replace(&mut last[slot], number)) };
        let mut state = a.history.lock();
        state.put(&format!("bench/{slot}"), [replaced, version(number)]);
        memory_max = memory_max.max(state.table.bytes() as u64);
        drop(state);
        if number % 10_000 == 0 {
            writer.save(&a.history, number % 500_000 == 0).expect("save");
            file_max = file_max.max(fs::metadata(directory.join("history.log")).expect("a file").len());
        }
    }
    println!("largest size: {memory_max} bytes in memory, {file_max} bytes on disk");
    assert!(memory_max <= DEFAULT.bytes_max && file_max <= DEFAULT.bytes_max);
    assert_eq!(a.history.lock().table.iter().count(), last.len(), "every key has a history");
    fs::remove_dir_all(directory).expect("remove the directory");
}
