use crate::support::cases;
use rumormill_core::{Duration, Mode, Strategy};
use rumormill_sim::spread::{self, SpreadConfig, SpreadResult};
use rumormill_sim::theory;

fn runs(config: SpreadConfig) -> Vec<SpreadResult> {
    spread::runs(&config).map(|result| result.expect("a valid configuration")).collect()
}

fn random(nodes: u32, mode: Mode, runs: u32) -> SpreadConfig {
    SpreadConfig { nodes, mode, strategy: Strategy::Random, runs, ..SpreadConfig::default() }
}

#[test]
#[ignore = "second tier"]
fn hybrid_reaches_a_hundred_nodes_in_two_hops_with_one_message_each() {
    for result in runs(SpreadConfig { runs: 20, ..SpreadConfig::default() }) {
        assert_eq!(
            (result.informed, result.hops_max, result.messages_until_quiet),
            (100, 2, 99),
            "{result:?}"
        );
    }
}

#[test]
#[ignore = "second tier"]
fn tree_reaches_a_hundred_nodes_in_seven_hops_with_198_messages() {
    for strategy in [Strategy::Tree, Strategy::Hybrid] {
        for result in runs(SpreadConfig { strategy, runs: 20, ..SpreadConfig::default() }) {
            assert_eq!(result.informed, 100, "{result:?}");
            assert!(result.hops_max <= 7, "{result:?}");
            assert!(result.all_informed_ms <= Some(70.0), "{result:?}");
            assert_eq!(result.rounds, None);
            // With `hybrid`, repair may duplicate a rumor that is in flight.
            let allowed = if strategy == Strategy::Tree { 198 } else { 198 + 20 };
            assert!(result.messages_until_quiet <= allowed, "{result:?}");
            assert!(result.messages_at_all_informed <= Some(result.messages_until_quiet));
        }
    }
}

#[test]
#[ignore = "second tier"]
fn tree_hops_and_messages_stay_within_theoretical_bounds() {
    for arity in [2, 3, 4, 8] {
        for nodes in [1, 2, 3, 10, 64, 65] {
            let config =
                SpreadConfig { nodes, arity, strategy: Strategy::Tree, runs: 3, ..SpreadConfig::default() };
            for result in runs(config) {
                assert_eq!(result.informed, nodes, "{result:?}");
                assert!(Some(result.hops_max) <= theory::tree_hops(nodes, arity), "{result:?}");
                assert!(result.messages_until_quiet <= theory::tree_messages(nodes, arity), "{result:?}");
            }
        }
    }
}

/// The mean number of rounds that push gossip needs to reach n nodes is close to log2 n + ln n. This formula
/// (Pittel 1987) holds only up to an additive constant, so the tolerance of two rounds is empirical.
#[test]
#[ignore = "second tier"]
fn random_push_rounds_match_theory() {
    for (nodes, seeds) in cases(2, [(10, 40), (100, 20), (1_000, 2)]) {
        let expected = theory::push_rounds(nodes);
        let results = runs(random(nodes, Mode::Push, seeds));
        assert!(results.iter().all(|result| result.informed == nodes));
        let total: u64 = results.iter().filter_map(|result| result.rounds).sum();
        let mean = total as f64 / f64::from(seeds);
        assert!((mean - expected).abs() < 2.0, "{nodes} nodes: {mean} rounds, theory {expected}");
    }
}

#[test]
#[ignore = "second tier"]
fn push_pull_beats_push_and_pull_and_matches_theory() {
    let mean = |mode| {
        let results = runs(random(100, mode, 10));
        assert!(results.iter().all(|result| result.informed == 100));
        results.iter().filter_map(|result| result.rounds).sum::<u64>() as f64 / 10.0
    };
    let push = mean(Mode::Push);
    let pull = mean(Mode::Pull);
    let both = mean(Mode::PushPull);
    assert!(both < push, "push {push}, pull {pull}, push-pull {both}");
    assert!(both < pull, "push {push}, pull {pull}, push-pull {both}");
    assert!((both - theory::push_pull_rounds(100)).abs() < 2.0, "{both}");
}

#[test]
#[ignore = "second tier"]
fn under_loss_tree_misses_nodes_and_hybrid_reaches_all() {
    let config = SpreadConfig { loss_ppm: 200_000, runs: 5, ..SpreadConfig::default() };
    let tree = runs(SpreadConfig { strategy: Strategy::Tree, ..config.clone() });
    assert!(tree.iter().any(|result| result.informed < 100), "{tree:?}");
    for result in tree.iter().filter(|result| result.informed < 100) {
        assert_eq!((result.all_informed_ms, result.messages_at_all_informed), (None, None));
    }
    for result in runs(SpreadConfig { strategy: Strategy::Hybrid, ..config }) {
        assert_eq!(result.informed, 100, "{result:?}");
        assert!((result.loss - 0.2).abs() < 1e-9);
    }
}

#[test]
fn result_has_stable_json_fields() {
    let result = &runs(random(10, Mode::Push, 1))[0];
    let json = serde_json::to_value(result).expect("encodes");
    let fields: Vec<&str> = json.as_object().expect("an object").keys().map(String::as_str).collect();
    let mut expected = [
        "nodes",
        "strategy",
        "mode",
        "fanout",
        "arity",
        "loss",
        "seed",
        "informed",
        "rounds",
        "all_informed_ms",
        "messages_at_all_informed",
        "messages_until_quiet",
        "bytes_until_quiet",
        "hops_max",
    ];
    expected.sort_unstable();
    let mut found = fields;
    found.sort_unstable();
    assert_eq!(found, expected);
    assert_eq!(json["mode"], "push");
    let rounds = (result.all_informed_ms.expect("all informed") / 1_000.0).ceil() as u64;
    assert_eq!(result.rounds, Some(rounds));
}

#[test]
fn experiment_terminates_when_the_write_is_never_delivered() {
    let lost = SpreadConfig { nodes: 5, loss_ppm: 1_000_000, ..SpreadConfig::default() };
    let fast = SpreadConfig { interval_us: Duration::from_millis(100), ..lost };
    for strategy in [Strategy::Tree, Strategy::Random, Strategy::Hybrid, Strategy::Plumtree] {
        let result = spread::run(&SpreadConfig { strategy, ..fast.clone() }).expect("valid");
        assert_eq!((result.informed, result.all_informed_ms, result.hops_max), (1, None, 0));
    }
    assert!(spread::run(&SpreadConfig { nodes: 0, ..SpreadConfig::default() }).is_err());
}
