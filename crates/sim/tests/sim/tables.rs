use rumormill_core::{Duration, Strategy, Tuning};
use rumormill_sim::tables::detection::{self, Processes};
use rumormill_sim::tables::{self, arrival, edits, formation, idle, split};

const REPAIRED: [Strategy; 2] = [Strategy::Hybrid, Strategy::Plumtree];

#[test]
#[ignore = "second tier"]
fn concurrent_edits_settle_with_messages_linear_in_nodes_and_edits() {
    for seed in [1, 2] {
        for strategy in REPAIRED {
            let per_node_and_edit = |nodes: u32, count: u32| {
                let settled = edits::run(nodes, count, strategy, seed);
                assert!(settled.took.is_some(), "{strategy}, {nodes} nodes, {count} edits: {settled:?}");
                settled.messages as f64 / f64::from(nodes * count)
            };
            // Limit on the messages per node and write. `hybrid` sends each write to each node once. Plumtree
            // has not built its tree yet, so each node forwards the write to about six neighbours and also
            // sends announcements and prunes.
            let bound = if strategy == Strategy::Hybrid { 1.1 } else { 10.0 };
            for (nodes, count) in [(16, 1), (16, 16), (32, 8), (32, 32)] {
                let cost = per_node_and_edit(nodes, count);
                assert!(cost < bound, "{strategy}, {nodes} nodes, {count} edits: {cost}");
            }
        }
    }
}

#[test]
#[ignore = "second tier"]
fn healed_partition_converges_within_two_intervals_with_little_traffic() {
    for strategy in REPAIRED {
        for writes in [200, 2_000] {
            let healed = split::run(30, writes, Duration::from_secs(5), strategy, 1);
            assert!(healed.took.is_some_and(|took| took <= Duration::from_secs(2)), "{strategy}: {healed:?}");
            // Compute the bytes per delivery. Each of the two sides made `writes` writes, and each write must
            // reach the 15 nodes of the other side.
            let each = healed.bytes / u64::from(writes * 2 * 15);
            assert!(each < 120, "{strategy}, {writes} writes: {each} bytes per write and node");
        }
    }
}

#[test]
#[ignore = "second tier"]
fn idle_traffic_per_node_is_low_and_independent_of_cluster_size() {
    for strategy in REPAIRED {
        let [small, large] = [20, 100].map(|nodes| idle::run(nodes, strategy, Duration::from_secs(10), 1));
        assert!(large.bytes < 150.0, "{strategy}: {large:?}");
        let growth = (large.bytes - large.greeting_bytes) / (small.bytes - small.greeting_bytes);
        assert!(growth < 1.2, "{strategy}: {small:?}, {large:?}");
    }
}

#[test]
#[ignore = "second tier"]
fn impaired_members_cause_little_traffic_and_no_false_deaths() {
    let watched = |processes| detection::run(Tuning::default(), 0, processes, 1);
    let calm = watched(Processes::Steady);
    assert_eq!((calm.suspicions, calm.deaths), (0, 0));
    let [stopped, far] = [Duration::from_secs(6), Duration::from_millis(800)];
    for troubled in [
        Processes::Blocked { count: 4, pause: stopped },
        Processes::Far { count: 4, latency: far },
        Processes::HalfCut,
    ] {
        let found = watched(troubled);
        assert!(
            found.messages <= calm.messages * 2,
            "{troubled:?}: {} messages, {} in a healthy cluster",
            found.messages,
            calm.messages
        );
        assert_eq!(found.deaths, 0, "{troubled:?}");
        // `doubted` counts the suspicions of impaired members over two simulated minutes.
        assert!(found.doubted <= 20, "{troubled:?}: suspected {} times", found.doubted);
    }
}

#[test]
#[ignore = "second tier"]
fn every_write_reaches_every_node() {
    for strategy in REPAIRED {
        for loss_ppm in [0, 50_000] {
            let arrival = arrival::run(20, 1_000, strategy, loss_ppm, 1);
            assert_eq!(arrival.missing, 0, "{strategy}, {loss_ppm} ppm lost: {arrival:?}");
            assert!(arrival.took.is_some(), "{strategy}, {loss_ppm} ppm lost: {arrival:?}");
        }
    }
}

/// A node forwards each write to 13 peers, and its rate limiter allows 128 messages per second. Throttling
/// therefore adds at most about 100 ms to each of the two hops that a write takes.
#[test]
#[ignore = "second tier"]
fn throttled_writes_do_not_wait_for_repair() {
    let arrival = arrival::run(50, 3_000, Strategy::Hybrid, 0, 1);
    assert!(arrival.took.is_some_and(|took| took < Duration::from_millis(300)), "{arrival:?}");
}

#[test]
fn ten_simultaneous_joiners_learn_all_members_from_the_seed() {
    let formed = formation::run(10, 1, |_, _| {});
    assert!(formed.took.is_some_and(|took| took < Duration::from_millis(100)), "{formed:?}");
}

/// Forming a cluster must be cheap. When 1,000 nodes share two CPUs, unnecessary links and member lists leave
/// them no time to respond to probes.
#[test]
#[ignore = "second tier"]
fn three_hundred_simultaneous_joiners_need_few_dials_and_little_traffic() {
    let formed = formation::run(300, 1, |_, _| {});
    assert!(formed.took.is_some_and(|took| took < Duration::from_secs(3)), "{formed:?}");
    assert!(formed.dials < 10.0, "{formed:?}");
    assert!(formed.bytes < 28_000.0, "{formed:?}");
}

#[test]
fn document_contains_every_table_with_one_cell_per_column() {
    let tables = tables::all();
    let cells = |table: &tables::Table| vec![vec!["1".to_owned(); table.columns.len()]; table.rows.len()];
    let measured: Vec<_> = tables.iter().map(|table| (table, cells(table))).collect();
    let page = tables::page(&measured);
    for table in &tables {
        assert!(page.contains(&format!("## {}\n\n{}", table.title, table.about)), "{}", table.name);
    }
    assert_eq!((tables[3].rows[0])().len(), tables[3].columns.len());
}
