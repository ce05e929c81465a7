use crate::nat::hubs_and_spokes;
use crate::support::*;
use rumormill_core::engine::ReplicationStall;
use rumormill_core::{LimiterConfig, Status, Strategy, Tuning};
use rumormill_sim::checkers::agreement::read_the_same;
use rumormill_sim::{Act, Scenario, Sim};

fn settled(scenario: Scenario) -> Sim {
    let mut sim = start(scenario);
    sim.keep_trace(u32::MAX);
    run_for(&mut sim, 40_000);
    sim
}

fn stall(sim: &Sim, node: u32) -> Option<ReplicationStall> {
    engine(sim, node).replication_stall()
}

fn dial_count(sim: &Sim) -> u64 {
    engines(sim).map(|engine| engine.stats().dials).sum()
}

/// Makes a small write every 200 ms, and calls `check` after each.
fn keep_writing(sim: &mut Sim, seconds: u32, check: impl Fn(&Sim)) {
    for number in 0..seconds * 5 {
        increment(sim, number % sim.nodes());
        run_for(sim, 200);
        check(sim);
    }
}

#[test]
fn firewall_that_forgets_all_links_causes_no_false_death() {
    for seed in 0..10 {
        let mut sim = settled(Scenario::new(5).with_seed(seed));
        for node in 0..5 {
            apply(&mut sim, Act::ForgetLinks { node, peer: None });
        }
        increment(&mut sim, 0);
        within(&mut sim, 10_000, "replicated", |sim| counter_is(sim, 1));
        run_for(&mut sim, 20_000);
        assert_eq!(marked_as(&mut sim, &[Status::Down]), [], "seed {seed}");
    }
}

#[test]
fn small_segments_pass_a_path_that_drops_large_packets() {
    for (seed, bytes) in [1_400, 1_280, 1_000, 576].into_iter().enumerate() {
        for writer in [0, 4] {
            let mut sim = settled(Scenario::new(5).with_seed(seed as u64));
            apply(&mut sim, Act::Mtu { node: 4, bytes });
            set(&mut sim, writer, "certificate", "x".repeat(2_000));
            within(&mut sim, 30_000, "replicated", read_the_same);
            assert_eq!(marked_as(&mut sim, &[Status::Down]), [], "{bytes} bytes, from {writer}");
        }
    }
}

#[test]
fn site_behind_a_path_that_drops_large_packets_stays_in_sync() {
    for writer in [0, 2] {
        let mut sim = hubs_and_spokes(2, 1);
        apply(&mut sim, Act::Mtu { node: 2, bytes: 1_400 });
        set(&mut sim, writer, "certificate", "x".repeat(2_000));
        within(&mut sim, 50_000, "replicated", read_the_same);
    }
}

/// The frames in the other direction make a blocked link look congested, which suspends the site's probes.
#[test]
fn site_replaces_links_that_are_blocked_in_one_direction() {
    for writers in [&[3][..], &[3, 0], &[2, 3, 0]] {
        let mut sim = hubs_and_spokes(3, 1);
        apply(&mut sim, Act::Mtu { node: 3, bytes: 1_000 });
        for writer in writers {
            set(&mut sim, *writer, &format!("large/{writer}"), "x".repeat(40_000));
        }
        keep_writing(&mut sim, 60, |_| {});
        within(&mut sim, 1_000, "replicated", read_the_same);
    }
}

#[test]
fn node_that_has_all_writes_reports_no_stall() {
    let mut sim = settled(Scenario::new(5));
    apply(&mut sim, Act::Mtu { node: 4, bytes: 85 });
    set(&mut sim, 0, "certificate", "x".repeat(2_000));
    for _ in 0..150 {
        run_for(&mut sim, 1_000);
        assert!((0..4).all(|node| stall(&sim, node).is_none()));
    }
}

#[test]
fn only_the_node_without_any_repair_is_cut_off() {
    for (seed, writer) in [(1, 0), (2, 0), (3, 4), (4, 4)] {
        let mut sim = settled(Scenario::new(5).with_seed(seed));
        apply(&mut sim, Act::Mtu { node: 4, bytes: 500 });
        set(&mut sim, writer, "certificate", "x".repeat(2_000));
        keep_writing(&mut sim, 55, |sim| (0..5).for_each(|node| assert_eq!(stall(sim, node), None)));
        keep_writing(&mut sim, 25, |_| {});
        let stalls: Vec<_> = (0..5).map(|node| stall(&sim, node)).collect();
        assert!(stalls[..4].iter().flatten().all(|stall| !stall.is_cut_off), "seed {seed}: {stalls:?}");
        if writer == 0 {
            assert!(stalls[4].as_ref().is_some_and(|stall| stall.is_cut_off), "seed {seed}: {stalls:?}");
        } else {
            assert!(stalls[..4].iter().any(Option::is_some), "seed {seed}: {stalls:?}");
        }
        apply(&mut sim, Act::Mtu { node: 4, bytes: 0 });
        within(&mut sim, 30_000, "repaired", |sim| {
            read_the_same(sim) && (0..5).all(|node| stall(sim, node).is_none())
        });
    }
}

#[test]
#[ignore = "second tier"]
fn slow_progress_is_no_stall() {
    let assert_no_stall =
        |sim: &Sim| (0..5).for_each(|node| assert_eq!(stall(sim, node), None, "{:?}", sim.scenario()));
    for strategy in [Strategy::Hybrid, Strategy::Random, Strategy::Plumtree] {
        for refill_per_s in [1, 4] {
            let limiter = LimiterConfig::Bucket { capacity: 4, refill_per_s, reserve: 1 };
            let tuning = Tuning { limiter, strategy, ..Tuning::default() };
            let mut sim = settled(Scenario::new(5).with_tuning(tuning));
            keep_writing(&mut sim, 300, assert_no_stall);
        }
    }
    let mut sim = settled(Scenario::new(5));
    apply(&mut sim, Act::Uplink { node: 4, down_bytes_per_s: 8_000, up_bytes_per_s: 8_000 });
    for number in 0..30 {
        set(&mut sim, 0, &format!("large/{number}"), "x".repeat(50_000));
    }
    keep_writing(&mut sim, 150, assert_no_stall);
}

#[test]
#[ignore = "second tier"]
fn slow_download_of_a_site_is_no_stall_of_its_hubs() {
    for (hubs, site_writes_at_s) in [(1, 10), (2, 10), (3, 0), (3, 40), (3, u32::MAX), (12, 10)] {
        let mut sim = hubs_and_spokes(hubs, 1);
        (0..=hubs).for_each(|node| increment(&mut sim, node));
        run_for(&mut sim, 60_000);
        apply(&mut sim, Act::Uplink { node: hubs, down_bytes_per_s: 8_000, up_bytes_per_s: 8_000 });
        for number in 0..20 {
            set(&mut sim, 0, &format!("large/{number}"), "x".repeat(60_000));
            run_for(&mut sim, 20);
        }
        for second in 0..170 {
            if second == site_writes_at_s {
                set(&mut sim, hubs, "small", "value".to_owned());
            }
            run_for(&mut sim, 1_000);
            for node in 0..=hubs {
                assert_eq!(stall(&sim, node), None, "{hubs} hubs, node {node}, after {second} s");
            }
        }
    }
}

#[test]
fn writes_that_are_lost_with_their_node_are_no_stall() {
    let mut sim = settled(Scenario::new(5));
    apply(&mut sim, Act::Mtu { node: 4, bytes: 500 });
    set(&mut sim, 4, "certificate", "x".repeat(2_000));
    run_for(&mut sim, 20_000);
    apply(&mut sim, Act::Crash { node: 4 });
    for _ in 0..120 {
        run_for(&mut sim, 1_000);
        assert!((0..4).all(|node| stall(&sim, node).is_none()));
    }
}

#[test]
#[ignore = "second tier"]
fn quiet_cluster_dials_rarely_until_a_member_fails() {
    let mut sim = settled(Scenario::new(100));
    let dials_in_ten_rounds = |sim: &mut Sim| {
        let before = dial_count(sim);
        run_for(sim, 10_000);
        dial_count(sim) - before
    };
    let quiet = dials_in_ten_rounds(&mut sim);
    assert!((1..25).contains(&quiet), "{quiet}");
    apply(&mut sim, Act::Leave { node: 0 });
    let alert = dials_in_ten_rounds(&mut sim);
    assert!(alert > 50, "{alert}");
}
