use super::form::{Edit, Form};
use super::headline::{headline, unfinished_runs};
use super::questions::{self, QUESTIONS};
use super::results::{csv, lines};
use super::scale::Scale;
use super::study::Study;
use super::words::{proposed_values, round_figure};
use crate::protocol::{PlaybackCommand, Report, ReportOptions, Request, SimCommand};
use crate::route::{Route, Section};
use crate::setup::{Field, LimiterKind, Setup};
use crate::worker::batch::Queue;
use crate::worker::batch::queue::tests::work;
use crate::worker::simulation::worker::SimWorker;
use rumormill_sim::experiment::{Measure, Setting};

fn study(query: &str) -> Study {
    Study::new(&Form::parse(query).expect("a valid link")).expect("a valid question")
}

fn finished(study: &Study) -> Queue {
    let mut queue = Queue::default();
    let (points, seeds) = study.work();
    queue.schedule(points, seeds);
    work(&mut queue, 2);
    queue
}

fn answer(query: &str) -> String {
    let study = study(query);
    headline(&study, &lines(&study, &finished(&study))).expect("all runs have finished")
}

#[test]
fn link_reproduces_each_prepared_question() {
    for question in QUESTIONS {
        let prepared = study(&format!("question={}", question.name));
        assert_eq!(study(&prepared.query()), prepared);
    }
    assert!(Setting::ALL.into_iter().enumerate().all(|(index, setting)| setting as usize == index));
}

#[test]
fn released_links_keep_their_settings() {
    for link in include_str!("../../../../tests/released/0.8.0/experiment-links.txt").lines() {
        let route = Route::parse(link).expect("a valid route");
        assert_eq!(route.section, Section::Experiments);
        let study = study(&route.query);
        // A prepared question may change its settings.
        if !route.query.starts_with("question=") {
            assert_eq!(study.query(), route.query);
        }
    }
}

#[test]
fn chart_shows_the_means_of_the_csv_file() {
    let study = study("measure=time&nodes=5,9&strategy=random,hybrid&variation=even&runs=3");
    let queue = finished(&study);
    let text = csv(&study, &queue);
    let mut rows = text.lines().map(|row| row.split(',').collect::<Vec<_>>());
    let column = rows
        .next()
        .and_then(|names| names.iter().position(|name| *name == "all_informed_ms"))
        .expect("a heading");
    let values: Vec<f64> = rows.map(|row| row[column].parse().expect("a number")).collect();
    let lines = lines(&study, &queue);
    assert_eq!(values.len(), 12);
    for (dot, runs) in lines.iter().flat_map(|line| &line.dots).zip(values.chunks(3)) {
        let mean = runs.iter().sum::<f64>() / 3.0;
        assert!((dot.mean().expect("all runs finish") - mean).abs() < 1e-9);
        let typical = runs[dot.summary.expect("there are runs").typical_seed as usize - 1];
        assert!(runs.iter().all(|run| (run - mean).abs() + 1e-9 >= (typical - mean).abs()));
    }
}

#[test]
fn simulator_plays_the_run_of_a_point() {
    for query in [
        "fault=none,loss:20%,crashes,partition&strategy=random,plumtree&nodes=9&warm-up=2&variation=long-tail",
        "failed=0%,20%&interval=200ms,2s&nodes=8&latency=300ms&limiter=window:45:10s",
        "interest=1,3&mode=push&strategy=random&nodes=20&latency=0.5ms",
    ] {
        let study = study(query);
        for (point, conditions) in study.points.iter().enumerate() {
            let expected = conditions.run(7).expect("valid conditions");
            let handoff = study.handoff(point, 7).expect("the simulator can represent the run");
            let scenario = Box::new(handoff.setup.scenario().expect("a valid setup"));
            let mut worker = SimWorker::new(|| 0.0);
            let start = SimCommand::Start { run: 1, scenario, script: handoff.script, is_seekable: false };
            worker.execute(Request::new(start, ReportOptions::default()));
            let to_us = handoff.from_us + 200_000 + expected.all_informed_us.unwrap_or(20_000_000);
            let report =
                worker.execute(Request::new(PlaybackCommand::Seek { to_us }, ReportOptions::default()));
            let Report::Frame(frame) = report else { panic!("{report:?}") };
            let took_us = frame.spread.complete_us.zip(frame.spread.since_us).map(|(end, start)| end - start);
            let shown = (took_us, frame.spread.informed, frame.spread.hops);
            assert_eq!(
                shown,
                (expected.all_informed_us, expected.informed, expected.hops_max),
                "{conditions:?}"
            );
        }
    }
}

#[test]
fn run_of_a_point_states_its_measure_and_value() {
    let study = study("measure=hops&nodes=4,8&strategy=tree");
    let run = study.points[1].run(2).expect("valid conditions");
    let expected =
        format!("The experiment's run with seed 2 (8 nodes): its number of hops was {}.", run.hops_max);
    assert_eq!(study.result_of_run(1, &run), expected);
}

#[test]
fn headline_states_the_results() {
    assert_eq!(
        answer("measure=messages&nodes=9,3&runs=2"),
        "From 3 to 9 nodes, the number of messages with the write grows from 2.0 to 8.0"
    );
    assert_eq!(
        answer("measure=hops&arity=2,8&strategy=tree,hybrid&nodes=8&runs=1"),
        "Tree: from arity 2 to 8, the number of hops falls from 3.0 to 1.0"
    );
    assert_eq!(answer("strategy=random,hybrid&nodes=4&runs=1"), "The time is lowest with hybrid: 10.0 ms");
    assert_eq!(answer("mode=push,pull&nodes=4&runs=1"), "The time is 10.0 ms in each case");
    assert!(
        answer("measure=rounds&strategy=tree,random&nodes=4&runs=1")
            .starts_with("Only random has a number of rounds")
    );
    assert_eq!(answer("nodes=2,3&loss=1&interval=50ms&runs=2"), "4 of 4 runs never finished");
}

#[test]
fn unfinished_runs_are_counted() {
    let study = study("loss=0%,100%&nodes=3&interval=50ms&runs=2");
    let queue = finished(&study);
    let sentence = unfinished_runs(&study, &lines(&study, &queue)).expect("no message arrives");
    assert!(sentence.starts_with("2 runs never reached all nodes"), "{sentence}");
    assert_eq!(csv(&study, &queue).matches(",false,").count(), 2);
}

#[test]
#[ignore = "second tier"]
fn hybrid_wins_the_grid_and_is_cheapest_with_repair() {
    let study = study("question=strategy&runs=3");
    let queue = finished(&study);
    let lines = lines(&study, &queue);
    assert!(headline(&study, &lines).is_some_and(|text| text.starts_with("The time is lowest with hybrid")));
    let bytes = |row: usize| {
        Measure::Bytes.summarise(&lines[row].dots[0].spreads)?.figures.map(|figures| figures.mean)
    };
    assert!(bytes(0) < bytes(2));
    assert!(bytes(0) < bytes(3));
    assert!(
        bytes(3) < bytes(0).map(|bytes| 3.0 * bytes),
        "the warm-up must exclude Plumtree's initial flood"
    );
}

#[test]
fn link_to_compare_shows_the_grid_of_its_cluster() {
    let open = |hash: &str| Form::parse(&Route::parse(hash).expect("a known route").query);
    let grid = study("question=strategy");
    assert_eq!(open("#/compare").map(|form| Study::new(&form)), Ok(Ok(grid.clone())));
    assert_eq!(questions::strategies_for(&Setup::default()).map(|query| study(&query)), Some(grid));
    let setup =
        Setup::default().with(Field::Nodes, "77").with(Field::Loss, "2,5").with_limiter(LimiterKind::Window);
    let link = format!("#/compare?setup={}", crate::packed::pack(&setup, 10_000).expect("a small setup"));
    let command = Study::new(&open(&link).expect("a valid link")).expect("a valid question").command();
    for part in
        ["--fault none,loss:2.5%,crashes,partition --strategy", "--nodes 77", "--limiter window:45:10s"]
    {
        assert!(command.contains(part), "{command}");
    }
    assert!(open(&link[..40]).is_err_and(|why| why.contains("damaged")));
}

#[test]
fn refusal_names_its_cause_or_advises_the_command() {
    let refusal = |query: &str| Study::new(&Form::parse(query).expect("a valid link")).expect_err(query);
    let large = refusal("nodes=100,2000&runs=2");
    assert!(large.reason.contains("1,000 nodes"));
    assert_eq!(
        large.command.as_deref(),
        Some("rumormill sim spread --nodes 100,2000 --runs 2 --measure time")
    );
    assert_eq!(refusal("nodes=5,many").reason, "Nodes must be 1 to 10000, not 'many'.");
    assert!(refusal("nodes=5,5").reason.contains("at least two values"));
    assert!(refusal("nodes=10,1,000").reason.contains("Commas separate"));
    assert!(refusal("nodes=5,6&measure=detection").reason.contains("No node fails"));
    for query in
        ["nodes=5", "node=5,6", "question=why", "nodes=5,6&measure=joy", "nodes=5,6&arity=2,3&fanout=1,2"]
    {
        assert!(Form::parse(query).is_err(), "{query}");
    }
}

#[test]
fn choosing_any_setting_or_measure_gives_a_valid_question_or_names_the_conflict() {
    let edits = Setting::ALL
        .map(Edit::Against)
        .into_iter()
        .chain(Setting::ALL.map(|setting| Edit::Lines(Some(setting))));
    for question in QUESTIONS {
        for edit in edits.clone().chain(Measure::ALL.map(Edit::Measure)) {
            let mut form = Form::parse(question.query).expect("a valid link");
            form.edit(edit.clone());
            // The form cannot adapt a setting that the user varies.
            let may_conflict =
                form.axes().any(|(setting, _)| matches!(setting, Setting::Strategy | Setting::Interest));
            if let Err(refusal) = Study::new(&form) {
                assert!(
                    may_conflict && refusal.reason.contains("strategy random"),
                    "{}, {edit:?}: {refusal:?}",
                    question.name
                );
            }
        }
    }
    let mut form = Form::default();
    form.edit(Edit::Against(Setting::Mode));
    assert_eq!(form.against.1, proposed_values(Setting::Mode));
    assert_eq!(form.lines.map(|(setting, _)| setting), Some(Setting::Nodes), "the axes swap");
}

#[test]
fn axes_have_round_ticks() {
    let ticks = |measure, scale: Scale| {
        scale.ticks().map(|tick| round_figure(measure, tick)).collect::<Vec<_>>().join(", ")
    };
    assert_eq!(ticks(Measure::Rounds, Scale::from_zero(&[3.0, 17.2])), "0, 5, 10, 15, 20");
    assert_eq!(ticks(Measure::Residue, Scale::from_zero(&[0.23])), "0, 5%, 10%, 15%, 20%, 25%");
    assert_eq!(ticks(Measure::Time, Scale::for_times(&[20.0, 6_500.0])), "10 ms, 100 ms, 1 s, 10 s");
    assert_eq!(Scale::from_zero(&[]).position(0.0), 0.0);
    assert!((Scale::spanning(&[10.0, 1_000.0]).position(100.0) - 0.5).abs() < 1e-9);
}
