//! Tests for the first sync, in which a starting node copies a peer's store. They cover generated rolling
//! restarts and slow links.

use crate::support::{apply, run_for, set, start};
use rumormill_core::engine::SyncState;
use rumormill_core::{Duration, Instant};
use rumormill_sim::{Act, Network, Scenario, check_until_settled, swarm};

fn rolling_scenarios() -> impl Iterator<Item = Scenario> {
    let is_rolling = |act: &Act| matches!(act, Act::Set { key, .. } if key == "many/00");
    (0..)
        .map(swarm::scenario)
        .filter(move |scenario| scenario.acts.iter().any(|timed| is_rolling(&timed.act)))
}

#[test]
#[ignore = "second tier"]
fn rolling_restarts_over_slow_links_restart_every_node_and_keep_every_key() {
    let mut longest_sync_s = 0;
    for scenario in rolling_scenarios().take(20) {
        let count =
            |is_wanted: fn(&Act) -> bool| scenario.acts.iter().filter(|timed| is_wanted(&timed.act)).count();
        assert_eq!(
            count(|act| matches!(act, Act::Restart { .. })),
            scenario.nodes as usize,
            "{}",
            scenario.name
        );
        let checked = check_until_settled(&scenario).expect("a valid scenario");
        assert_eq!((checked.violation, checked.settled), (None, true), "{}", scenario.name);

        let mut sim = start(scenario.clone());
        let mut syncing_s = 0;
        while sim.now().since(Instant::ZERO) < scenario.acts.last().expect("there are actions").at_us {
            sim.run_until(sim.now() + Duration::from_secs(1), u32::MAX);
            let mut engines = sim.iter().filter_map(|node| node.engine);
            let is_syncing = engines.any(|engine| engine.sync_status().state == SyncState::Syncing);
            syncing_s = if is_syncing { syncing_s + 1 } else { 0 };
            longest_sync_s = longest_sync_s.max(syncing_s);
        }
        for node in sim.iter() {
            let keys = node.engine.expect("the node is up").state().len();
            assert!(keys >= count(|act| matches!(act, Act::Set { .. })), "{}: {}", scenario.name, node.id);
        }
    }
    assert!(longest_sync_s > 10, "some syncs must outlast the wait for a first peer");
}

#[test]
fn sync_over_a_slow_link_does_not_send_batches_repeatedly() {
    const KEYS: u64 = 100;
    const VALUE_BYTES: u64 = 60_000;
    let mut sim = start(Scenario::new(3));
    for key in 0..KEYS {
        set(&mut sim, 1, &format!("k{key}"), "x".repeat(VALUE_BYTES as usize));
    }
    run_for(&mut sim, 10_000);
    // At this bandwidth, one batch of the sync takes three seconds to transfer, which is longer than a gossip
    // round.
    apply(&mut sim, Act::Network(Network { bandwidth_bytes_per_s: 20_000, ..Network::default() }));
    apply(&mut sim, Act::Crash { node: 0 });
    apply(&mut sim, Act::Restart { node: 0, data: false, moved: false });
    let before = sim.totals().bytes;
    run_for(&mut sim, 600_000);
    assert_eq!(sim.node(0).engine.expect("the node is up").sync_status().state, SyncState::Synced);
    let bytes = sim.totals().bytes - before;
    assert!(bytes < KEYS * VALUE_BYTES * 5 / 4, "{bytes} bytes");
}
