use crate::support::{apply, ms, run_for, set, start};
use rumormill_core::{Strategy, Tuning};
use rumormill_sim::scenarios::{find, named};
use rumormill_sim::{Act, Scenario, Sim, trace_hash_of};
use std::fmt::Write as _;

fn hash(scenario: Scenario) -> u64 {
    let mut sim = start(scenario);
    sim.run_to_end();
    sim.trace_hash()
}

#[test]
#[ignore = "second tier"]
fn seed_determines_the_trace_hash() {
    for scenario in named() {
        let once = hash(scenario.clone());
        let again = hash(scenario.clone());
        assert_eq!(once, again, "{}", scenario.name);
        let other = scenario.clone().with_seed(scenario.seed + 1);
        assert_ne!(once, hash(other.clone()), "{}", other.name);
    }
}

/// The expected hashes are stored in a file, so that all targets are compared with the same values. After an
/// intended change to the engine's behaviour, run `RUMORMILL_BLESS=1 cargo xtask test optimized`.
#[test]
#[ignore = "second tier"]
fn trace_hashes_are_the_same_on_every_target() {
    let mut found = String::new();
    for scenario in named() {
        let hash = trace_hash_of(&scenario.name).expect("a named scenario");
        writeln!(found, "{} {hash:016x}", scenario.name).expect("writing to memory does not fail");
    }
    // Also compare the trace hashes of the first ten seconds of some generated scenarios, so that a random
    // seed identifies the same simulation on every target.
    for seed in 0..10 {
        let mut sim = start(rumormill_sim::swarm::scenario(seed));
        run_for(&mut sim, 10_000);
        writeln!(found, "swarm-{seed} {:016x}", sim.trace_hash()).expect("writing to memory does not fail");
    }
    for seed in [0, 2, 4, 5, 6, 7] {
        let scenario = rumormill_sim::swarm::infrastructure_scenario(seed);
        assert_ne!(scenario, rumormill_sim::swarm::scenario(seed), "seed {seed} adds no action");
        let mut sim = Sim::new(scenario).expect("generated scenarios are valid");
        run_for(&mut sim, 10_000);
        writeln!(found, "conditions-{seed} {:016x}", sim.trace_hash())
            .expect("writing to memory does not fail");
    }
    for seed in 0..3 {
        let mut sim =
            Sim::new(rumormill_sim::swarm::rollout_scenario(seed)).expect("generated scenarios are valid");
        run_for(&mut sim, 30_000);
        writeln!(found, "rollouts-{seed} {:016x}", sim.trace_hash())
            .expect("writing to memory does not fail");
    }
    let file = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/sim/trace_hashes.txt");
    if std::env::var_os("RUMORMILL_BLESS").is_some() {
        std::fs::write(file, &found).expect("the repository is writable");
        return;
    }
    let expected = include_str!("trace_hashes.txt");
    assert_eq!(found, expected, "if the change is intended, run once with RUMORMILL_BLESS=1");
}

#[test]
#[ignore = "second tier"]
fn reading_the_trace_does_not_affect_the_run() {
    let scenario = find("crash-and-restart").expect("a built-in scenario");
    let expected = hash(scenario.clone());
    let mut sim = start(scenario.clone());
    let end = sim.now() + scenario.until_us;
    while sim.next_at().is_some_and(|next| next <= end) {
        sim.step();
        sim.take_trace();
    }
    assert_eq!(sim.trace_hash(), expected);
}

#[test]
#[ignore = "second tier"]
fn interactive_run_replays_from_its_recording() {
    let tuning = Tuning { strategy: Strategy::Tree, ..Tuning::default() };
    for seed in 1..6 {
        let mut by_hand = start(Scenario::new(12).with_seed(seed).with_tuning(tuning));
        // Stop after a fixed number of events, which can be between two events of the same instant. The
        // replay then matches only if it orders the following actions and those events in the same way.
        by_hand.run_until(by_hand.now() + tuning.interval_us, 137);
        set(&mut by_hand, 4, "color", "red");
        apply(&mut by_hand, Act::Crash { node: 0 });
        apply(&mut by_hand, Act::CutLink { a: 1, b: 3 });
        run_for(&mut by_hand, 2_345);
        by_hand.run_until(by_hand.now() + tuning.interval_us, 41);
        apply(&mut by_hand, Act::Increment { node: 3, key: "visits".into(), by: -4 });
        apply(&mut by_hand, Act::Restart { node: 0, data: false, moved: false });
        run_for(&mut by_hand, 1_000);
        apply(&mut by_hand, Act::Tune(Tuning::default()));
        apply(&mut by_hand, Act::Heal);
        assert!(by_hand.apply(Act::Crash { node: 99 }).is_err());
        run_for(&mut by_hand, 3_000);

        let recorded = by_hand.recorded();
        let text = serde_json::to_string(&recorded).expect("scenarios are serializable");
        let shared: Scenario = serde_json::from_str(&text).expect("scenarios are deserializable");
        assert_eq!(shared, recorded);
        let mut replayed = Sim::new(shared).expect("valid");
        replayed.run_until(by_hand.now(), u32::MAX);
        assert_eq!(replayed.trace_hash(), by_hand.trace_hash(), "seed {seed}");
        assert_eq!(replayed.totals(), by_hand.totals());
        assert_eq!(replayed.acts_refused(), []);
    }
}

#[test]
fn latencies_do_not_depend_on_the_loss_rate() {
    let first_arrival = |loss_ppm: u32| {
        let mut scenario = Scenario::new(8);
        scenario.network.loss_ppm = loss_ppm;
        let mut sim = start(scenario);
        while sim.in_flight().count() < 12 {
            sim.step();
        }
        sim.in_flight().map(|frame| frame.arrives_at).collect::<Vec<_>>()
    };
    assert_eq!(first_arrival(0), first_arrival(1));
}

/// Clones a simulation halfway through its scenario, with messages in flight and faults active.
#[test]
#[ignore = "second tier"]
fn clone_continues_independently_with_the_same_trace() {
    for mut scenario in named().into_iter().chain((0..4).map(rumormill_sim::swarm::scenario)) {
        scenario.until_us = scenario.until_us.min(ms(20_000));
        let expected = hash(scenario.clone());
        let mut sim = start(scenario.clone());
        run_for(&mut sim, scenario.until_us.as_micros() / 2_000);
        let mut copy = sim.clone();
        assert_eq!(copy.trace_hash(), sim.trace_hash(), "{}", scenario.name);
        // Make an extra write in the original simulation. This must not affect the state that it shares with
        // the clone.
        set(&mut sim, 0, "only-here", 1);
        run_for(&mut sim, 1_000);
        copy.run_to_end();
        assert_eq!(copy.trace_hash(), expected, "{}", scenario.name);
    }
}

#[test]
fn clone_shares_unmodified_nodes() {
    let mut sim = start(Scenario::new(50));
    run_for(&mut sim, 3_000);
    let copy = sim.clone();
    assert_eq!(sim.unshared(&copy).count(), 0);
    for _ in 0..5 {
        sim.step();
    }
    let unshared: Vec<u32> = sim.unshared(&copy).map(|node| node.index).collect();
    assert!((1..=10).contains(&unshared.len()), "an event involves at most two nodes: {unshared:?}");
    assert!(copy.unshared(&sim).map(|node| node.index).eq(unshared));
}
