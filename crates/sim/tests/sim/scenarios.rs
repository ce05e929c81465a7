use crate::support::{apply, at, run_for, start};
use rumormill_core::{Duration, LimiterConfig, Tuning};
use rumormill_sim::checkers::check_and_trace;
use rumormill_sim::latency::LATENCY_MAX;
use rumormill_sim::scenario::NODES_MAX;
use rumormill_sim::{Act, ActError, Latency, Network, RolloutStep, Scenario, Sim, Timed};

fn refusal(json: serde_json::Value) -> String {
    match serde_json::from_value::<Scenario>(json) {
        Ok(scenario) => Sim::new(scenario).expect_err("the scenario is invalid").to_string(),
        Err(error) => error.to_string(),
    }
}

#[test]
fn invalid_scenarios_are_rejected_with_the_allowed_values() {
    let cases = [
        (serde_json::json!({"nodes": 0}), "1 to 10000"),
        (serde_json::json!({"nodes": NODES_MAX + 1}), "1 to 10000"),
        (serde_json::json!({"nodes": 3, "names": ["a", "c", "b"]}), "unique names in ascending order"),
        (serde_json::json!({"nodes": 3, "names": ["a", "b"]}), "3 unique names"),
        (serde_json::json!({"network": {"loss_ppm": 1_000_001}}), "0 to 1000000 (100 %)"),
        (serde_json::json!({"network": {"latency": {"fixed": 0}}}), "1 microsecond to 60 seconds"),
        (
            serde_json::json!({"network": {"latency": {"uniform": {"min_us": 9, "max_us": 3}}}}),
            "must not be above",
        ),
        (serde_json::json!({"tuning": {"fanout": 65}}), "0 to 64"),
        (serde_json::json!({"sede": 3}), "unknown field `sede`"),
        (serde_json::json!({"tuning": {"strategy": "telepathy"}}), "expected one of"),
        (
            act(serde_json::json!({"crash": {"node": 5}})),
            "act 0: node 5 does not exist: nodes are numbered 0 to 4",
        ),
        (act(serde_json::json!({"cut-link": {"a": 2, "b": 2}})), "two different nodes"),
        (act(serde_json::json!({"partition": {"groups": [[1], [2, 1]]}})), "node 1 appears twice"),
        (act(serde_json::json!({"set": {"node": 0, "key": "", "value": 1}})), "must not be empty"),
        (
            act(serde_json::json!({"explode": {"node": 0}})),
            "unknown variant `explode`, expected one of `set`",
        ),
        (
            act(serde_json::json!({"crash": {"node": 0, "hard": true}})),
            "unknown field `hard`, expected `node`",
        ),
        (act(serde_json::json!({"cut-one-way": {"from": 4, "to": 4}})), "two different nodes"),
        (act(serde_json::json!({"slow": {"node": 0, "delay_us": 60_000_001}})), "at most 60 s"),
        (
            act(serde_json::json!({"clock": {"node": 0, "skew_us": i64::MIN}})),
            "at most 315360000 s either way",
        ),
        (act(serde_json::json!({"drift": {"node": 0, "ppm": -500_001}})), "-500000 to 500000"),
        (
            act(serde_json::json!({"publish": {"node": 0, "service": "a b", "health": "up"}})),
            "the name of a service must be 1 to 64 letters",
        ),
        (
            act(serde_json::json!({"publish": {"node": 0, "service": "a", "health": "fine"}})),
            "unknown variant `fine`",
        ),
        (
            act(serde_json::json!({"flap": {"a": 0, "b": 1, "up_us": 0, "down_us": 9_000, "until_us": 1}})),
            "at least 1 ms",
        ),
        (act(serde_json::json!({"churn": {"up_us": 1, "down_us": 1, "until_us": 1}})), "at least 1 ms"),
        (
            act(serde_json::json!({"churn": {"nodes": [5], "up_us": 1, "down_us": 1, "until_us": 1}})),
            "numbered 0 to 4",
        ),
        (act(serde_json::json!({"delay-link": {"a": 0, "b": 1, "latency": {"fixed": 0}}})), "1 microsecond"),
        (act(serde_json::json!({"network": {"reorder_ppm": 1_000_001}})), "reordering rate of 1000001"),
    ];
    for (json, words) in cases {
        let refusal = refusal(json.clone());
        assert!(refusal.contains(words), "{json}: '{refusal}' does not contain '{words}'");
    }
}

fn act(act: serde_json::Value) -> serde_json::Value {
    serde_json::json!({"acts": [{"at_us": 1, "act": act}]})
}

/// Parses actions as a user would write them, with optional fields omitted.
#[test]
fn actions_round_trip_through_json() {
    let text = r#"[
        {"set": {"node": 0, "key": "k", "value": {"any": ["json"]}}},
        {"set-for": {"node": 0, "key": "k", "value": 1, "ttl_us": 5}},
        {"put": {"node": 0, "key": "k", "value": 1}},
        {"increment": {"node": 0, "key": "n", "by": -1}},
        {"add": {"node": 0, "key": "s", "value": 1}},
        {"remove": {"node": 0, "key": "s", "value": 1}},
        {"delete": {"node": 0, "key": "k"}},
        {"crash": {"node": 1}},
        {"restart": {"node": 1}},
        {"restart": {"node": 1, "data": true, "moved": true}},
        {"leave": {"node": 1}},
        {"pause": {"node": 1}},
        {"resume": {"node": 1}},
        {"slow": {"node": 1, "delay_us": 100000}},
        {"clock": {"node": 1, "skew_us": -3600000000}},
        {"drift": {"node": 1, "ppm": -200}},
        {"partition": {"groups": [[0, 1], [2]]}},
        {"cut-link": {"a": 0, "b": 1}},
        {"cut-one-way": {"from": 0, "to": 1}},
        "heal",
        {"delay-link": {"a": 0, "b": 1, "latency": {"fixed": 200000}}},
        {"delay-link": {"a": 0, "b": 1}},
        {"flap": {"a": 0, "b": 1, "up_us": 3000, "down_us": 2000, "until_us": 60000}},
        {"churn": {"up_us": 3000, "down_us": 2000, "until_us": 60000}},
        {"tune": {"fanout": 2}},
        {"network": {"loss_ppm": 5, "duplicate_ppm": 6, "reorder_ppm": 7, "bandwidth_bytes_per_s": 8}}
    ]"#;
    let acts: Vec<Act> = serde_json::from_str(text).expect("all actions are valid");
    assert!(acts.iter().all(|act| act.check(3) == Ok(())));
    let written = serde_json::to_string(&acts).expect("actions are serializable");
    assert_eq!(serde_json::from_str::<Vec<Act>>(&written).expect("actions are deserializable"), acts);
}

#[test]
fn scenarios_with_boundary_values_run_to_the_end() {
    let one = Scenario::new(1);
    let slow = Network { latency: Latency::Fixed(LATENCY_MAX), ..Network::default() };
    let none = Tuning {
        limiter: LimiterConfig::Bucket { capacity: 0, refill_per_s: 0, reserve: 0 },
        ..Tuning::default()
    };
    let all_lost = Network { loss_ppm: 1_000_000, ..Network::default() };
    let still = Tuning { fanout: 0, arity: 0, ..Tuning::default() };
    let scenarios = [
        one.clone(),
        Scenario::default().with_network(slow),
        Scenario::default().with_tuning(none),
        Scenario::default().with_network(all_lost),
        Scenario::default().with_tuning(still),
        one.with_start(rumormill_sim::Start::Join),
    ];
    for scenario in scenarios {
        let mut sim = start(scenario);
        sim.apply(Act::Set { node: 0, key: "k".into(), value: 1.into() }).expect("the node is running");
        sim.run_to_end();
        assert_eq!(sim.now(), at(30_000));
        assert!(sim.informed() >= 1);
        assert!(sim.up() == sim.nodes());
    }
}

#[test]
fn default_names_sort_in_index_order() {
    for nodes in [1, 2, 10, 11, 100, 101, 1_000, NODES_MAX] {
        let scenario = Scenario::new(nodes);
        let last = nodes - 1;
        assert!((1..nodes).all(|index| scenario.node_id(index - 1) < scenario.node_id(index)));
        assert_eq!(scenario.node_id(last).as_str(), format!("n{last}"));
    }
    let hundred = Scenario::new(100);
    assert_eq!(hundred.address(7).as_str(), "ws://n07.sim/gossip");
    let sim = start(hundred);
    assert!(sim.iter().all(|node| sim.index_of(node.id) == Some(node.index)));
}

#[test]
fn inapplicable_actions_return_an_error_and_have_no_effect() {
    let mut sim = start(Scenario::default());
    run_for(&mut sim, 100);
    sim.apply(Act::Crash { node: 2 }).expect("the node is running");
    let before = sim.trace_hash();
    assert_eq!(sim.apply(Act::Crash { node: 2 }), Err(ActError::NotUp(2)));
    assert_eq!(sim.apply(Act::Restart { node: 1, data: false, moved: false }), Err(ActError::Up(1)));
    let set = Act::Set { node: 2, key: "k".into(), value: 1.into() };
    assert_eq!(sim.apply(set), Err(ActError::NotUp(2)));
    sim.apply(Act::Increment { node: 0, key: "n".into(), by: 1 }).expect("the node is running");
    let wrong = sim.apply(Act::Set { node: 0, key: "n".into(), value: 1.into() });
    assert!(matches!(wrong, Err(ActError::Write(_))), "{wrong:?}");
    assert_eq!(sim.acts_done().len(), 2);
    assert_ne!(sim.trace_hash(), before, "the increment must change the trace");

    let twice = Timed { at_us: Duration::from_secs(1), act: Act::Crash { node: 0 } };
    let mut sim = start(Scenario::default().with_acts(vec![twice.clone(), twice.clone()]));
    sim.run_to_end();
    assert_eq!(sim.acts_refused(), [(twice, ActError::NotUp(0))]);
}

/// Returns the trace hash of a stored scenario after two seconds, which must be the same with and without checkers.
fn hash_of_stored(lists: serde_json::Value) -> u64 {
    let mut scenario: Scenario = serde_json::from_value(lists).expect("a scenario");
    scenario.until_us = Duration::from_secs(2);
    let checked = check_and_trace(&scenario, &mut |_| ()).expect("the scenario is valid");
    let mut sim = start(scenario);
    sim.run_to_end();
    assert_eq!(checked.sim.trace_hash(), sim.trace_hash(), "the checkers changed the order");
    sim.trace_hash()
}

#[test]
fn actions_of_one_instant_run_in_list_order_after_stored_conditions() {
    let write = Act::Set { node: 4, key: "k".into(), value: 1.into() };
    let restart = Act::OutboundOnly { node: 4 };
    let applied = |acts: [&Act; 2]| {
        let mut sim = start(Scenario::default());
        run_for(&mut sim, 1_000);
        acts.into_iter().for_each(|act| apply(&mut sim, act.clone()));
        run_for(&mut sim, 1_000);
        sim.trace_hash()
    };
    let write_first = applied([&write, &restart]);
    let restart_first = applied([&restart, &write]);
    assert_ne!(write_first, restart_first);

    let timed = |act: &Act| serde_json::json!({"at_us": 1_000_000, "act": act});
    assert_eq!(hash_of_stored(serde_json::json!({"acts": [timed(&write), timed(&restart)]})), write_first);
    assert_eq!(hash_of_stored(serde_json::json!({"acts": [timed(&restart), timed(&write)]})), restart_first);
    let two_lists = serde_json::json!({
        "acts": [timed(&write)],
        "conditions": [{"at_us": 1_000_000, "condition": restart}],
    });
    assert_eq!(hash_of_stored(two_lists), restart_first);
}

#[test]
fn two_full_lists_keep_their_orders_and_are_saved_as_one() {
    let nodes = || (0..10_000).map(|number| number % 5);
    let acts: Vec<_> =
        nodes().map(|node| serde_json::json!({"at_us": 1, "act": Act::Crash { node }})).collect();
    let conditions: Vec<_> =
        nodes().map(|node| serde_json::json!({"at_us": 1, "condition": Act::Public { node }})).collect();
    let scenario: Scenario =
        serde_json::from_value(serde_json::json!({"acts": acts, "conditions": conditions}))
            .expect("a scenario");
    assert_eq!(scenario.check(), Ok(()));
    let expected = nodes().map(|node| Act::Public { node }).chain(nodes().map(|node| Act::Crash { node }));
    assert!(scenario.acts.iter().map(|timed| timed.act.clone()).eq(expected));
    let saved = serde_json::to_value(&scenario).expect("scenarios are serializable");
    assert_eq!(saved.get("conditions"), None);
    assert_eq!(serde_json::from_value::<Scenario>(saved).expect("a scenario"), scenario);
}

#[test]
fn applied_action_follows_the_scheduled_ones_of_its_instant() {
    let mut scenario = Scenario::default();
    scenario.schedule(Duration::ZERO, Act::Crash { node: 0 });
    let mut sim = start(scenario);
    assert_eq!(sim.apply(Act::Crash { node: 0 }), Err(ActError::NotUp(0)));
}

#[test]
fn checked_run_reports_refused_actions() {
    let mut scenario = Scenario::default();
    scenario.until_us = Duration::from_secs(1);
    scenario.schedule(Duration::ZERO, Act::Rollout(RolloutStep::StopConsumer { node: 0, consumer: 0 }));
    let run = check_and_trace(&scenario, &mut |_| ()).expect("the scenario is valid");
    assert!(matches!(run.sim.acts_refused(), [(_, ActError::Rollout(_))]), "{:?}", run.sim.acts_refused());
}

#[test]
fn nodes_use_the_configured_names() {
    let named = serde_json::from_value(serde_json::json!({"nodes": 3, "names": ["a", "c", "d"]}));
    let sim = Sim::new(named.expect("a scenario")).expect("the scenario is valid");
    assert_eq!(sim.iter().map(|node| node.id.as_str()).collect::<Vec<_>>(), ["a", "c", "d"]);
    assert!(sim.iter().all(|node| sim.index_of(node.id) == Some(node.index)));
}
