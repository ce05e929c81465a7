use crate::support::cases;
use rumormill_core::{Cause, Duration, MessageKind, Mode, Strategy};
use rumormill_sim::experiment::{
    Conditions, Experiment, ExperimentError, Fault, Measure, Setting, Spread, caveats, csv_heading, csv_row,
    follow, json_line, prediction,
};
use rumormill_sim::{Act, Scenario, ScenarioError, Sim, Timed, check, check_until_settled, theory};

fn runs(conditions: &Conditions, count: u64) -> Vec<Spread> {
    (1..=count).map(|seed| conditions.run(seed).expect("valid conditions")).collect()
}

/// Returns the mean of a measure, which all runs must have.
fn mean(measure: Measure, conditions: &Conditions, count: u64) -> f64 {
    let spreads = runs(conditions, count);
    let summary = measure.summarise(&spreads.iter().collect::<Vec<_>>()).expect("there are runs");
    assert_eq!(summary.unfinished, 0, "{conditions:?}");
    summary.figures.expect("all runs have finished").mean
}

fn random(nodes: u32, mode: Mode) -> Conditions {
    Conditions { nodes, mode, strategy: Strategy::Random, ..Conditions::default() }
}

fn mongering(nodes: u32, interest: u32) -> Conditions {
    Conditions { interest, ..random(nodes, Mode::Push) }
}

fn experiment(lists: &[(Setting, &str)]) -> Result<Experiment, ExperimentError> {
    let mut experiment = Experiment::default();
    lists.iter().try_for_each(|(setting, list)| experiment.set(*setting, list))?;
    experiment.points()?;
    Ok(experiment)
}

#[test]
#[ignore = "second tier"]
fn hybrid_reaches_a_hundred_nodes_in_two_hops_with_one_message_each() {
    for spread in runs(&Conditions::default(), 20) {
        assert_eq!(
            (spread.informed, spread.hops_max, spread.traffic.payload_messages),
            (100, 2, 99),
            "{spread:?}"
        );
    }
}

#[test]
#[ignore = "second tier"]
fn tree_reaches_a_hundred_nodes_in_seven_hops_with_198_messages() {
    for strategy in [Strategy::Tree, Strategy::Hybrid] {
        for spread in runs(&Conditions { strategy, ..Conditions::default() }, 20) {
            assert_eq!(spread.informed, 100, "{spread:?}");
            assert!(spread.hops_max <= 7, "{spread:?}");
            assert!(spread.all_informed_us <= Some(70_000), "{spread:?}");
            assert_eq!(spread.rounds, None);
            // With `hybrid`, repair may duplicate a rumor that is in flight.
            let allowed = if strategy == Strategy::Tree { 198 } else { 198 + 20 };
            assert!(spread.traffic.payload_messages <= allowed, "{spread:?}");
            assert!(spread.messages_at_all_informed <= Some(spread.traffic.payload_messages));
        }
    }
}

#[test]
#[ignore = "second tier"]
fn tree_hops_and_messages_stay_within_theoretical_bounds() {
    for arity in [2, 3, 4, 8] {
        for nodes in [1, 2, 3, 10, 64, 65] {
            for spread in
                runs(&Conditions { nodes, arity, strategy: Strategy::Tree, ..Conditions::default() }, 3)
            {
                assert_eq!(spread.informed, nodes, "{spread:?}");
                assert!(Some(spread.hops_max) <= theory::tree_hops(nodes, arity), "{spread:?}");
                assert!(spread.traffic.payload_messages <= theory::tree_messages(nodes, arity), "{spread:?}");
            }
        }
    }
}

/// Pittel's formula holds only up to an additive constant, so the tolerances are empirical.
#[test]
#[ignore = "second tier"]
fn random_push_rounds_match_theory() {
    for (nodes, fanout, seeds) in [(10, 1, 40), (100, 1, 20), (100, 3, 10), (1_000, 1, 3)] {
        let conditions = Conditions { fanout, ..random(nodes, Mode::Push) };
        let expected = prediction(Measure::Rounds, &conditions).expect("the assumptions hold").value;
        let allowed = if nodes == 1_000 { expected / 10.0 } else { 2.0 };
        let rounds = mean(Measure::Rounds, &conditions, seeds);
        assert!((rounds - expected).abs() < allowed, "{nodes} nodes: {rounds} rounds, theory {expected}");
    }
}

#[test]
#[ignore = "second tier"]
fn push_pull_beats_push_and_pull_and_matches_theory() {
    let [push, pull, both] =
        [Mode::Push, Mode::Pull, Mode::PushPull].map(|mode| mean(Measure::Rounds, &random(100, mode), 10));
    assert!(both < push, "push {push}, pull {pull}, push-pull {both}");
    assert!(both < pull, "push {push}, pull {pull}, push-pull {both}");
    assert!((both - theory::push_pull_rounds(100)).abs() < 0.5, "{both}");
    assert!((pull - theory::pull_rounds(100)).abs() < 1.0, "{pull}");
}

#[test]
#[ignore = "second tier"]
fn caveat_has_the_measured_difference_from_synchronous_rounds() {
    let push = random(100, Mode::Push);
    let (engine, model) =
        (mean(Measure::Rounds, &push, 60), theory::synchronous_rounds(Mode::Push, 100, 1_000));
    let figures = format!(
        "takes {engine:.1} rounds, a model with that assumption takes {model:.1}, and the formula gives {:.1}",
        theory::push_rounds(100)
    );
    assert!(caveats(&[Measure::Rounds], &[push])[0].contains(&figures), "{figures}");
}

#[test]
fn list_with_a_decimal_comma_is_refused() {
    for (setting, list) in [
        (Setting::Loss, "0,5%, 1,5%"),
        (Setting::Loss, "0,5%,1,5%"),
        (Setting::Loss, "0,1"),
        (Setting::Failed, "0,5 %"),
        (Setting::Latency, "1,5ms"),
        (Setting::Latency, "1,5, 2,5"),
        (Setting::Interval, "1s, 1,5s"),
    ] {
        assert_eq!(experiment(&[(setting, list)]), Err(ExperimentError::DecimalComma(setting)), "{list}");
    }
    for (setting, list) in [
        (Setting::Loss, "0,10%,20%"),
        (Setting::Loss, "0,0.1"),
        (Setting::Loss, "0, 5%"),
        (Setting::Latency, "1,10,100"),
        (Setting::Nodes, "3,5"),
    ] {
        assert_eq!(
            experiment(&[(setting, list)]).expect(list).axes()[0].values.len(),
            list.split(',').count()
        );
    }
}

#[test]
#[ignore = "second tier"]
fn residue_of_rumor_mongering_matches_theory() {
    for (nodes, seeds) in cases(1, [(200, 20), (1_000, 10)]) {
        for k in 1..=3 {
            let residue = mean(Measure::Residue, &mongering(nodes, k), seeds);
            assert!((residue / theory::residue(k) - 1.0).abs() < 0.2, "{nodes} nodes, k = {k}: {residue}");
        }
    }
}

#[test]
fn mongering_node_makes_exactly_k_useless_contacts() {
    for k in 1..=3 {
        let (scenario, _) = mongering(30, k).scenario(1).expect("valid conditions");
        let mut sim = Sim::new(scenario.with_until(Duration::from_secs(60))).expect("a valid scenario");
        sim.run_to_end();
        assert_eq!(sim.interested(), 0);
        // A contact with a node that has the write is the only summary to which `InSync` responds.
        let useless = sim.sent_of_kind(MessageKind::InSync).messages;
        let allowed = u64::from(sim.informed() * k);
        assert!((allowed * 8 / 10..=allowed).contains(&useless), "k = {k}: {useless} of {allowed}");
    }
}

#[test]
fn only_a_new_write_revives_a_dead_rumor() {
    let (scenario, write) = mongering(40, 1).scenario(1).expect("valid conditions");
    let mut sim = Sim::new(scenario).expect("a valid scenario");
    sim.run_to_end();
    let informed = sim.informed();
    assert!(informed < 40);
    assert_eq!(
        sim.iter().filter(|node| node.engine.is_some_and(|engine| engine.has_lost_interest())).count(),
        informed as usize
    );
    let ignorant = (0..40).find(|node| !sim.has_latest(*node)).expect("the rumor has died out");
    let faults = [
        Act::Crash { node: ignorant },
        Act::Restart { node: ignorant, data: true, moved: false },
        Act::Partition { groups: vec![(0..20).collect()] },
        Act::Heal,
    ];
    for fault in faults {
        sim.apply(fault).expect("the fault applies");
        sim.run_until(sim.now() + Duration::from_secs(8), u32::MAX);
    }
    assert_eq!(sim.informed(), informed, "new links, retries and probes carry no state");
    sim.apply(Act::Set { node: write.node, key: "other".into(), value: true.into() }).expect("the node runs");
    assert_eq!(sim.interested(), 1);
    sim.run_until(sim.now() + Duration::from_secs(2), u32::MAX);
    assert!(sim.informed() > 1);
}

#[test]
fn mongering_run_is_checked_without_convergence() {
    let (scenario, _) = mongering(40, 1).scenario(1).expect("valid conditions");
    let scenario = scenario.with_until(Duration::from_secs(90));
    let whole = check(&scenario).expect("a valid scenario");
    let early = check_until_settled(&scenario).expect("a valid scenario");
    assert_eq!((whole.violation, whole.settled), (None, false));
    assert!(early.events < whole.events / 2, "the run ends when no node is interested");
    assert_eq!(Scenario::new(5).with_interest(1).check(), Err(ScenarioError::Interest));
}

/// With a large k, a node keeps pushing, but only in its rounds. That removes the extra exchanges, and nothing else.
#[test]
#[ignore = "second tier"]
fn faults_speed_up_random_gossip_only_through_extra_exchanges() {
    let time =
        |conditions: &Conditions, fault| mean(Measure::Time, &Conditions { fault, ..conditions.clone() }, 10);
    let plain = random(50, Mode::Push);
    let control = mongering(50, 25);
    assert!(time(&plain, Fault::Crashes) < time(&plain, Fault::None));
    for fault in [Fault::Crashes, Fault::Loss(100_000)] {
        assert!(time(&plain, fault) < time(&control, fault), "{fault:?}");
        assert!(time(&control, fault) > 0.95 * time(&control, Fault::None), "{fault:?}");
        let (scenario, _) = Conditions { fault, ..plain.clone() }.scenario(1).expect("valid conditions");
        let mut sim = Sim::new(scenario).expect("a valid scenario");
        sim.run_to_end();
        let extra =
            [Cause::Reconnect, Cause::Silence].map(|cause| sim.sent(MessageKind::Summary, cause).messages);
        assert_ne!(extra, [0, 0]);
    }
}

#[test]
#[ignore = "second tier"]
fn plumtree_has_no_redundancy_after_its_first_writes() {
    let plumtree = |warm_up| Conditions { strategy: Strategy::Plumtree, warm_up, ..Conditions::default() };
    assert!(mean(Measure::Redundancy, &plumtree(0), 3) > 3.0);
    assert!(mean(Measure::Redundancy, &plumtree(3), 5) < 0.05);
}

#[test]
#[ignore = "second tier"]
fn under_loss_tree_misses_nodes_until_links_break_and_hybrid_reaches_all() {
    let lossy = Conditions { loss_ppm: 200_000, ..Conditions::default() };
    for spread in runs(&Conditions { strategy: Strategy::Tree, ..lossy.clone() }, 5) {
        let by_broadcast = spread.arrivals_us.iter().filter(|us| **us < 1_000_000).count();
        assert!(by_broadcast < 100, "{spread:?}");
    }
    assert!(runs(&lossy, 5).iter().all(|spread| spread.informed == 100));
}

#[test]
fn anti_entropy_is_not_free() {
    let spread = random(20, Mode::Push).run(1).expect("valid conditions");
    assert_eq!(spread.traffic.payload_messages, 19);
    assert!(
        spread.traffic.other_messages >= 2 * 20 * (spread.rounds.expect("all have the write") - 1),
        "{spread:?}"
    );
    assert!(spread.traffic.bytes > spread.traffic.added_bytes);
}

#[test]
fn silent_failure_takes_seconds_to_detect() {
    let spread = Conditions { nodes: 12, failed_ppm: 100_000, ..Conditions::default() }
        .run(1)
        .expect("valid conditions");
    assert_eq!((spread.running, spread.informed), (10, 10));
    assert!(spread.detection_us.is_some_and(|us| (3_000_000..30_000_000).contains(&us)), "{spread:?}");
}

#[test]
fn json_keeps_the_released_fields_and_csv_has_the_same() {
    let conditions = Conditions { loss_ppm: 10_000, ..random(10, Mode::Push) };
    let spread = conditions.run(1).expect("valid conditions");
    let json: serde_json::Value = serde_json::from_str(&json_line(&conditions, &spread)).expect("valid JSON");
    let counts = "nodes fanout arity seed informed rounds messages_at_all_informed messages_until_quiet bytes_until_quiet hops_max";
    for name in counts.split(' ') {
        assert!(json[name].is_u64(), "{name}");
    }
    assert_eq!(
        (&json["strategy"], &json["mode"], &json["loss"]),
        (&"random".into(), &"push".into(), &0.01.into())
    );
    let rounds = (json["all_informed_ms"].as_f64().expect("all informed") / 1_000.0).ceil() as u64;
    assert_eq!(json["rounds"], rounds);
    let row = csv_row(&conditions, &spread);
    let heading = csv_heading();
    assert_eq!(row.split(',').count(), json.as_object().expect("an object").len());
    for (name, cell) in heading.trim_end().split(',').zip(row.trim_end().split(',')) {
        assert_eq!(json[name].to_string().replace("null", "").trim_matches('"'), cell, "{name}");
    }
}

#[test]
fn run_that_never_finishes_is_counted() {
    let lost = Conditions {
        nodes: 5,
        loss_ppm: 1_000_000,
        interval_us: Duration::from_millis(100),
        ..Conditions::default()
    };
    let finished = Conditions { nodes: 5, ..Conditions::default() }.run(2).expect("valid conditions");
    for strategy in [Strategy::Tree, Strategy::Random, Strategy::Hybrid, Strategy::Plumtree] {
        let spread = Conditions { strategy, ..lost.clone() }.run(1).expect("valid conditions");
        assert_eq!((spread.informed, spread.all_informed_us, spread.hops_max), (1, None, 0));
        assert_eq!(spread.messages_at_all_informed, None);
        for measure in [Measure::Time, Measure::Hops, Measure::Bytes] {
            let summary = measure.summarise(&[&spread, &finished]).expect("there are runs");
            assert_eq!((summary.runs, summary.unfinished, summary.typical_seed), (2, 1, 2));
        }
    }
    assert!(Conditions { nodes: 0, ..Conditions::default() }.run(1).is_err());
}

#[test]
fn loss_of_a_fault_adds_to_that_of_the_cluster() {
    let loss = |loss_ppm| {
        Conditions { loss_ppm, fault: Fault::Loss(100_000), ..Conditions::default() }.effective_loss_ppm()
    };
    assert_eq!([0, 500_000, 1_000_000].map(loss), [100_000, 550_000, 1_000_000]);
}

#[test]
fn theory_needs_its_assumptions() {
    let push = random(100, Mode::Push);
    assert!(prediction(Measure::Rounds, &push).is_some());
    let violations = [
        (Setting::Loss, "1%"),
        (Setting::Failed, "1%"),
        (Setting::Fault, "partition"),
        (Setting::Latency, "300ms"),
        (Setting::Interest, "2"),
        (Setting::Fanout, "0"),
        (Setting::Limiter, "bucket:1:1"),
    ];
    for (setting, value) in violations {
        let mut conditions = push.clone();
        setting.set(&mut conditions, value).expect("a valid value");
        assert_eq!(prediction(Measure::Rounds, &conditions), None, "{setting:?}");
    }
}

#[test]
fn experiment_lists_its_points_line_by_line() {
    let lists = [(Setting::Loss, "0, 0.1,10%"), (Setting::Latency, "1.5s"), (Setting::Nodes, "5,3")];
    let experiment = experiment(&lists).expect("a valid experiment");
    let points: Vec<_> = experiment
        .points()
        .expect("valid points")
        .iter()
        .map(|point| (point.loss_ppm, point.nodes))
        .collect();
    assert_eq!(points, [(0, 5), (100_000, 5), (0, 3), (100_000, 3)]);
    assert_eq!(
        experiment.command(Measure::Time),
        "rumormill sim spread --loss 0%,10% --nodes 5,3 --latency 1500ms --runs 1 --measure time"
    );
}

#[test]
fn invalid_experiment_names_its_cause() {
    let error = |lists: &[(Setting, &str)]| experiment(lists).expect_err("an invalid experiment").to_string();
    assert_eq!(error(&[(Setting::Nodes, "10,0")]), "nodes must be 1 to 10000, not '0'");
    assert!(error(&[(Setting::Nodes, "10,")]).contains("not ''"));
    assert!(error(&[(Setting::Fanout, "1,000")]).contains("commas separate the values"));
    assert!(error(&[(Setting::Loss, "10")]).contains("0% to 100%"));
    assert!(error(&[(Setting::Loss, "NaN")]).contains("0% to 100%"));
    assert!(error(&[(Setting::Interest, "1,2")]).contains("strategy random and the mode push"));
    assert!(
        error(&[(Setting::Nodes, "2,3"), (Setting::Arity, "2,3"), (Setting::Fanout, "2,3")])
            .contains("give fanout a single")
    );
}

#[test]
fn all_figures_agree_on_the_time_of_a_write_after_a_restart_without_data() {
    let (scenario, write) =
        Conditions { nodes: 12, ..Conditions::default() }.scenario(1).expect("valid conditions");
    let node = (write.node + 1) % 12;
    let later = |seconds| write.at_us + Duration::from_secs(seconds);
    let mut acts = scenario.acts.clone();
    acts.push(Timed { at_us: later(1), act: Act::Crash { node } });
    acts.push(Timed { at_us: later(3), act: Act::Restart { node, data: false, moved: false } });
    let scenario = scenario.with_acts(acts).with_until(later(8));
    let expected = follow(scenario.clone(), &write).expect("a valid scenario");

    let mut sim = Sim::new(scenario).expect("a valid scenario");
    sim.run_to_end();
    let watch = sim.latest().expect("the run has a write");
    let completion = watch.completion().expect("all nodes have had the write");
    assert!(watch.delivery(node).is_some_and(|again| again.at > completion.at));
    assert_eq!(Some(completion.at.since(watch.at).as_micros()), expected.all_informed_us);
    assert_eq!(sim.cost_of_latest().map(|cost| cost.payload_messages), expected.messages_at_all_informed);
}
