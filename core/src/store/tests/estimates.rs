//! Tests of expiry times that depend on a wall clock.

use super::{assert_sound, deliver, key, number, repair, store, travel, writer};
use crate::rng::Rng;
use crate::state::State;
use crate::state::StateExtras;
use crate::store::{DOUBTED_MAX, Key, Limits, Store};
use crate::time::{Duration, Instant};
use alloc::format;
use alloc::vec::Vec;

const HOUR: Duration = Duration::from_secs(3_600);
const YEAR: Duration = Duration::from_secs(365 * 86_400);
const START: Instant = Instant::from_micros(1_000_000_000_000_000);

fn expire(store: &mut Store, now: Instant) {
    store.expire(now);
    while store.deadline().is_some_and(|at| at <= now) {
        store.expire(now);
    }
    assert_sound(store);
}

fn restart(store: &mut Store, wall_clock: Instant, now: Instant) {
    *store = Store::decode(&store.encode(), store.writer().clone(), store.limits).expect("the store decodes");
    store.set_wall_clock(wall_clock, now);
    store.protect_from_early_expiry("revoked", YEAR, now);
    store.defer_expiry(now);
}

/// Sends all queries that are due to `peer`. Returns their number.
fn query(store: &mut Store, peer: &Store, now: Instant) -> usize {
    let name = &peer.writer().node;
    let mut count = 0;
    while let Some(request) = store.expiry_query(name, now) {
        count += 1;
        let Some(response) = peer.delta(&request, now) else { break };
        let (_, response) = travel(&response.delta);
        let changes = store.on_expiry_response(name, &response, now);
        assert!(changes.expect("a valid delta").is_some());
    }
    assert_sound(store);
    count
}

/// Returns a hub with one value, a board that has lost that value to a clock correction, and the time.
fn after_correction() -> (Store, Store, Instant) {
    let mut hub = store("hub");
    let mut board = store("board");
    board.set_wall_clock(Instant::ZERO, START);
    deliver(&hub.set(&key("k"), number(1), Some(HOUR), START).expect("unused key"), &mut board, START);
    restart(&mut board, START, START);
    let now = START + DOUBTED_MAX;
    expire(&mut board, now);
    assert!(board.is_empty());
    assert_eq!(board.version(), hub.version());
    (hub, board, now)
}

#[test]
fn delayed_response_does_not_revive_an_expired_value() {
    let (hub, mut board, now) = after_correction();
    let name = &hub.writer().node;
    let request = board.expiry_query(name, now).expect("a query is due");
    let response = hub.delta(&request, now).expect("the request is unambiguous").delta;
    board.on_expiry_response(name, &response, now + HOUR).expect("a valid delta");
    assert!(board.is_empty());
}

#[test]
fn estimate_that_no_peer_knows_costs_few_queries_and_ends() {
    let (_, mut board, now) = after_correction();
    let peer = store("peer");
    let queries: usize = (0..3_600).map(|n| query(&mut board, &peer, now + Duration::from_secs(n))).sum();
    assert!(queries < 130, "{queries}");
    expire(&mut board, now + Limits::default().counters_us);
    assert!(board.estimates.is_empty());
}

#[test]
fn protected_value_survives_every_combination_of_clocks() {
    let clocks = [Instant::ZERO, START, START + YEAR / 2, START + YEAR * 2];
    for (saved, started) in clocks.iter().flat_map(|saved| clocks.map(|started| (*saved, started))) {
        let mut board = store("board");
        board.set_wall_clock(saved, START);
        board.set(&key("revoked"), number(1), Some(YEAR), START).expect("unused key");
        let version = board.version();
        restart(&mut board, started, START);
        assert_eq!(board.version(), version, "the hash shows peers that they are missing the value");
        board.set_wall_clock(START, START);
        let mut joiner = store("joiner");
        repair(&mut joiner, &mut board, START);
        for store in [&mut board, &mut joiner] {
            expire(store, START + YEAR - HOUR);
            assert_eq!(store.len(), 1, "saved at {saved:?}, started at {started:?}");
        }
    }
}

#[test]
fn ordinary_restart_does_not_extend_a_protected_value() {
    let mut node = store("node");
    node.set(&key("revoked"), number(1), Some(YEAR), START).expect("unused key");
    restart(&mut node, START + YEAR / 2, START + YEAR / 2);
    expire(&mut node, START + YEAR - HOUR);
    assert_eq!(node.len(), 1);
    expire(&mut node, START + YEAR);
    assert!(node.is_empty());
}

/// Boards restart with random clocks, lose their disks, and sync with each other and rarely with a hub that never
/// restarts. The hub must always have exactly the unexpired values, and so must the boards once they have reached it.
#[test]
#[ignore = "second tier"]
fn random_clocks_neither_lose_nor_revive_values() {
    for seed in 0..500 {
        let mut rng = Rng::new(seed);
        let page_bytes = [1, 65_536][rng.below(2) as usize];
        let limits = Limits { page_bytes, deletes: rng.below(3) as u32, ..Limits::default() };
        let empty = |node, generation| Store::with_limits(writer(&format!("n{node}"), generation), limits);
        let mut stores: Vec<Store> = (0..4).map(|node| empty(node, 1)).collect();
        let mut written: Vec<(Key, Instant)> = Vec::new();
        let mut now = START;
        for step in 0..80 {
            now = now + Duration::from_secs(rng.below(12));
            stores.iter_mut().for_each(|store| expire(store, now));
            let node = 1 + rng.below(3) as usize;
            let other = (node + 1 + rng.below(3) as usize) % 4;
            let clocks = [now, now - Duration::from_secs(50), now - YEAR, now + YEAR];
            let clock = clocks[rng.below(4) as usize];
            let [store, peer] = stores.get_disjoint_mut([node, other]).expect("different nodes");
            match rng.below(12) {
                0..2 => restart(store, clock, now),
                2 => store.set_wall_clock(clock, now),
                3 => *store = empty(node, (step + 1) << 32),
                4..7 => drop(repair(store, peer, now)),
                7 => drop(repair(peer, store, now)),
                8 => drop(query(store, peer, now)),
                _ => {
                    let key = key(&format!("k{step:02}"));
                    let ttl = [Duration::from_secs(30), HOUR * 10][rng.below(2) as usize];
                    write_random_kind(&mut stores[0], &key, ttl, &mut rng, now);
                    written.push((key, now + ttl));
                }
            }
            assert_unexpired(&stores[0], &written, seed, now);
        }
        now = now + HOUR;
        stores.iter_mut().for_each(|store| expire(store, now));
        let (hub, boards) = stores.split_first_mut().expect("four stores");
        for board in boards {
            repair(board, hub, now);
            query(board, hub, now);
            assert_unexpired(board, &written, seed, now);
            assert!(board.estimates.is_empty(), "seed {seed}");
            assert_eq!(board.version(), hub.version(), "seed {seed}");
        }
    }
}

fn write_random_kind(store: &mut Store, key: &Key, ttl: Duration, rng: &mut Rng, now: Instant) {
    let written = match rng.below(4) {
        0 => store.set(key, number(1), Some(ttl), now).map(drop),
        1 => store.set_multi_value(key, number(1), Some(ttl), now).map(drop),
        2 => store.add(key, &number(1), Some(ttl), now).map(drop),
        _ => store.increment(key, 1, Some(ttl), now).map(drop),
    };
    written.expect("unused key");
}

#[track_caller]
fn assert_unexpired(store: &Store, written: &[(Key, Instant)], seed: u64, now: Instant) {
    let expected: Vec<Key> =
        written.iter().filter(|(_, end)| now < *end).map(|(key, _)| key.clone()).collect();
    let found: Vec<Key> = store.iter().map(|entry| entry.key).collect();
    assert_eq!(found, expected, "seed {seed}, {}", store.writer());
}
