use crate::support::{apply, cases, engine, engines, ms, run_for, set, start, within};
use rumormill_core::event::{Event, TraceEvent, TraceRecord};
use rumormill_core::{Duration, MessageKind, NodeId, Strategy, Tuning};
use rumormill_sim::{Act, Latency, Network, Scenario, Sim, Start};

/// In a broadcast tree of two nodes, each node is the other's child, so they dial each other simultaneously.
#[test]
fn simultaneous_dials_leave_one_link_and_lose_no_frames() {
    let latency = Latency::Fixed(ms(20));
    let tuning =
        Tuning { strategy: Strategy::Tree, link_idle_us: Duration::from_secs(2), ..Tuning::default() };
    let mut sim = start(Scenario::new(2).with_tuning(tuning));
    apply(&mut sim, Act::Network(Network { latency, ..Network::default() }));
    sim.keep_trace(u32::MAX);
    run_for(&mut sim, 200);
    assert!(engines(&sim).all(|engine| engine.stats().dials == 1));
    assert!(engines(&sim).all(|engine| engine.link_count() == 2));
    for turn in 0..200 {
        for node in 0..2 {
            apply(&mut sim, Act::Increment { node, key: "n".into(), by: 1 });
        }
        run_for(&mut sim, if turn % 10 == 0 { 250 } else { 3 });
    }
    run_for(&mut sim, 5_000);
    assert!(engines(&sim).all(|engine| engine.link_count() == 1), "the spare link went idle");
    assert!(engines(&sim).all(|engine| engine.stats().broken_links == 0));
    assert!(sim.is_converged());
    assert_eq!(sim.totals().lost, 0);
    run_for(&mut sim, 20_000);
    assert!(
        engines(&sim).all(|engine| engine.link_count() == 1 && engine.stats().dials == 1),
        "the spare link must not be dialled again"
    );
}

#[test]
fn dial_is_refused_by_a_crashed_host_and_times_out_in_a_partition() {
    let down = |sim: &mut Sim| -> Vec<(Duration, String)> {
        let start = sim.now();
        run_for(sim, 3_000);
        let trace = sim.take_trace();
        let downs = trace.into_iter().filter(|record| record.node.as_ref() == Some(sim.node(0).id));
        downs
            .filter_map(|record| match record.event {
                TraceEvent::Node(Event::LinkDown { reason, .. }) => {
                    Some((record.at.since(start), reason.into_owned()))
                }
                _ => None,
            })
            .collect()
    };
    let mut scenario = Scenario::new(2);
    scenario.network.latency = Latency::Fixed(ms(10));
    let mut sim = start(scenario.clone());
    run_for(&mut sim, 1_000);
    sim.take_trace();
    apply(&mut sim, Act::Crash { node: 1 });
    let crashed = down(&mut sim);
    assert_eq!(crashed[0], (ms(10), "connection reset by peer".into()), "one latency after the crash");
    assert!(crashed.contains(&(ms(30), "connection refused".into())), "a round trip later: {crashed:?}");

    scenario.acts = Vec::new();
    let mut sim = start(scenario);
    apply(&mut sim, Act::Partition { groups: vec![vec![0]] });
    let cut = down(&mut sim);
    assert_eq!(cut[0], (ms(1_000), "connection timed out".into()), "the first dial must time out");
}

#[test]
#[ignore = "second tier"]
fn link_count_stays_within_the_limit() {
    let tuning = Tuning { links_max: 6, fanout: 2, ..Tuning::default() };
    let mut sim = start(Scenario::new(60).with_tuning(tuning));
    for _ in 0..200 {
        run_for(&mut sim, 100);
        let most = engines(&sim).map(|engine| engine.link_count()).max().expect("nodes are up");
        assert!(most <= 12, "{most} links; the limit is six outgoing and six incoming");
    }
    set(&mut sim, 11, "color", "red");
    within(&mut sim, 5_000, "informed", |sim| sim.informed() == 60);
    assert!(
        engines(&sim).all(|engine| engine.members().active_count() == 60),
        "all members must stay active"
    );
}

/// Idle links to earlier random partners are closed without being treated as failures. The links of the
/// dissemination strategy stay open.
#[test]
#[ignore = "second tier"]
fn idle_cluster_keeps_only_the_links_of_its_strategy() {
    // `made` is the number of links that the strategy needs. The broadcast tree has 28 edges for 15 nodes.
    // With `hybrid`, each of the 200 nodes keeps links to 19 peers at fixed offsets on the member ring.
    for (strategy, nodes, made) in [(Strategy::Tree, 15, 28), (Strategy::Hybrid, 200, 19 * 200)] {
        let tuning = Tuning { fanout: 0, strategy, ..Tuning::default() };
        let mut sim = start(Scenario::new(nodes).with_tuning(tuning));
        run_for(&mut sim, 60_000);
        let links: u32 = engines(&sim).map(|engine| engine.link_count()).sum();
        assert!(links <= 2 * made, "{strategy}: {links} link ends where {made} links are made");
        assert!((0..nodes).all(|node| engine(&sim, node).link_count() >= 2));
        set(&mut sim, 8, "color", "red");
        within(&mut sim, 100, "informed", |sim| sim.informed() == nodes);
    }
}

/// Each join shifts the positions of the members in the broadcast tree. A node must not dial every member
/// that is briefly its child.
#[test]
#[ignore = "second tier"]
fn simultaneous_joins_do_not_create_a_full_mesh() {
    for nodes in cases(1, [100, 300]) {
        for strategy in [Strategy::Tree, Strategy::Hybrid, Strategy::Plumtree] {
            let tuning = Tuning { strategy, ..Tuning::default() };
            let scenario = Scenario::new(nodes).with_tuning(tuning).with_start(Start::Join);
            let mut sim = start(scenario);
            within(&mut sim, 20_000, "complete", |sim| {
                engines(sim).all(|engine| engine.members().active_count() == nodes)
            });
            let dials: u64 = engines(&sim).map(|engine| engine.stats().dials).sum();
            let each = dials / u64::from(nodes);
            println!(
                "{nodes} nodes, {strategy}: {each} dials each after {} s",
                sim.now().as_micros() as f64 / 1e6
            );
            assert!(each <= 15, "{nodes} nodes, {strategy}: {each} dials each");
        }
    }
}

#[test]
#[ignore = "second tier"]
fn write_crosses_between_zones_once() {
    let mut sim = start(Scenario::new(60));
    apply(&mut sim, Act::Zones { sizes: vec![12], latency: Latency::Fixed(ms(80)) });
    run_for(&mut sim, 30_000);
    for writer in [3, 40] {
        sim.take_trace();
        set(&mut sim, writer, "color", writer);
        within(&mut sim, 150, "informed", |sim| sim.informed() == 60);
        let trace = sim.take_trace();
        let is_here = |id: &NodeId| sim.index_of(id).expect("a node") < 12;
        let crosses = |record: &&TraceRecord| match (&record.node, &record.event) {
            (Some(from), TraceEvent::Node(Event::Sent { to: Some(to), kind: MessageKind::Rumor, .. })) => {
                is_here(from) != is_here(to)
            }
            _ => false,
        };
        let crossed = trace.iter().filter(crosses).count();
        assert_eq!(crossed, 1, "by n{writer}");
    }
}

#[test]
fn pairwise_latencies_are_constant() {
    let network = Network { latency: Latency::Fixed(ms(5)), ..Network::default() };
    let mut sim = start(Scenario::new(30).with_network(network));
    apply(&mut sim, Act::Distances { min_us: ms(10), max_us: ms(150) });
    run_for(&mut sim, 5_000);
    let mut took = Vec::new();
    for value in [1, 2] {
        set(&mut sim, 7, "color", value);
        took.push(within(&mut sim, 500, "informed", |sim| sim.informed() == 30));
    }
    assert!(took[0] == took[1], "{took:?}");
    assert!(took[0] > ms(100), "{took:?}");
}
