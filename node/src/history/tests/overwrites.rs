//! Tests of the queue of overwrites.

use super::{DEFAULT, Replica, SMALL, contents, key, now, repair, store, text};
use crate::history::record::History;
use crate::history::saver::Settings;
use crate::history::table::Table;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use rumormill_core::store::{Delta, KeyRange, Kind, Recorder, RegisterChange, SentDelta, Value};
use std::sync::{Arc, Weak};

/// Records each change in two histories, of which only the first uses the queue.
#[derive(Debug)]
struct Pair([Arc<History>; 2]);

impl Recorder for Pair {
    fn on_change(&self, change: &RegisterChange<'_>) {
        self.0[0].on_change(change);
        self.0[1].lock().apply_change(change, false);
    }

    fn on_unrecorded_delete(&self, key: &str, kind: Kind, now_us: u64) {
        self.0.iter().for_each(|history| history.on_unrecorded_delete(key, kind, now_us));
    }

    fn notes(&self, delta: &SentDelta<'_>) -> Vec<u8> {
        let [queued, direct] = self.0.each_ref().map(|history| history.notes(delta));
        assert_eq!(queued, direct);
        queued
    }

    fn on_notes(&self, notes: &[u8]) {
        self.0.iter().for_each(|history| history.on_notes(notes));
    }

    fn on_listing(&self, range: KeyRange<'_>, now_us: u64) {
        self.0.iter().for_each(|history| history.on_listing(range, now_us));
    }
}

/// Returns a replica and a second history of its store. The key `k/0` is older than both histories.
fn paired(name: &str, settings: Settings) -> (Replica, Arc<History>) {
    let mut store = store(name);
    store.set(&key("k/0"), text(name), None, now()).expect("a register");
    let [queued, direct] = [(); 2].map(|()| {
        let history = History::new(Table::new(settings.bytes_max as usize, 0), None, &store, 0);
        history.on_synced();
        Arc::new(history)
    });
    store.set_recorder(Arc::new(Pair([queued.clone(), direct.clone()])));
    (Replica { store, history: queued }, direct)
}

#[test]
fn queue_changes_neither_the_versions_nor_the_notes() {
    for seed in 0..20 {
        let mut random = StdRng::seed_from_u64(seed);
        let mut nodes = ["a", "b"].map(|name| paired(name, if seed % 2 == 0 { DEFAULT } else { SMALL }));
        // The rumors that each node has not received yet.
        let mut inboxes: [Vec<Delta>; 2] = Default::default();
        for step in 0..1_000 {
            if random.random_ratio(1, 4) {
                nodes.reverse();
                inboxes.reverse();
            }
            let ([(node, direct), (peer, _)], [_, inbox]) = (&mut nodes, &mut inboxes);
            let name = format!("k/{}", random.random_range(0..20));
            let token = [None, Some("bot")][random.random_range(0..2)].map(Arc::from);
            [&node.history, direct].iter().for_each(|history| history.set_token(token.clone()));
            match random.random_range(0..200) {
                0 => node.purge(&name),
                1..4 => inbox.push(node.lease(&name, 600)),
                4..8 => inbox.extend(node.store.delete(&key(&name), now()).1.news.map(|it| it.delta)),
                8..12 => repair(&mut node.store, &mut peer.store),
                12..14 => inbox.clear(),
                14..18 => inbox.reverse(),
                18..100 => inbox.drain(..).for_each(|rumor| peer.receive(&node.store, rumor)),
                _ => inbox.push(node.set(&name, &step.to_string())),
            }
            if step % 100 == 99 {
                let (queued, direct) = (node.history.lock(), direct.lock());
                assert_eq!(contents(&queued.table), contents(&direct.table), "seed {seed}, step {step}");
                assert_eq!(queued.checkpoint(), direct.checkpoint(), "seed {seed}, step {step}");
            }
        }
    }
}

/// Sets `name` to a value of `len` bytes, and returns a reference that shows when the value has been freed.
fn set_tracked(replica: &mut Replica, name: &str, len: usize) -> Weak<[u8]> {
    let bytes = Arc::<[u8]>::from(vec![0; len]);
    let tracked = Arc::downgrade(&bytes);
    replica.store.set(&key(name), Value::Bytes(bytes), None, now()).expect("a register");
    tracked
}

#[test]
fn queue_is_bounded_even_if_the_history_is_never_read() {
    let mut a = Replica::open(store("a"), None, SMALL);
    let values: Vec<_> = (0..1_000).map(|_| set_tracked(&mut a, "k", 1 << 10)).collect();
    let kept = values.iter().filter(|value| value.strong_count() > 0).count();
    assert!((32..=128).contains(&kept), "{kept} KiB in a table and a queue of 64 KiB each");
}

#[test]
fn queue_keeps_no_purged_value() {
    let mut a = Replica::new("a");
    let [replaced, current] = [(); 2].map(|()| set_tracked(&mut a, "secret", 8));
    a.purge("secret");
    assert_eq!(replaced.strong_count(), 0);
    a.set("secret", "new");
    assert_eq!(current.strong_count(), 0);
}
