use super::*;
use crate::draw::nodes::WriteState;
use crate::draw::views::ViewKind;
use crate::lab::link::{Shared, read, write};
use crate::lab::model::action::QuickAction;
use crate::lab::model::faults;
use crate::lab::model::guide::guide;
use crate::protocol::event_text::{Filter, Topic};
use crate::protocol::paths::PathSymbols;
use crate::protocol::{Flight, Frame, Mark, NodeState, PlaybackCommand, Report, Request, TimedOperation};
use crate::setup::{Edit, LimiterKind};
use crate::viewer::model::action::ViewAction;
use crate::viewer::model::log::LINES_MAX;
use crate::viewer::model::status::ClusterStatus;
use crate::viewer::model::view_query::ViewQuery;
use crate::worker::simulation::worker::SimWorker;
use rumormill_core::Strategy;
use std::cell::Cell;
use std::rc::Rc;

/// The UI state connected to a real worker implementation.
pub(crate) struct Pair {
    pub(crate) sim: Simulation,
    worker: SimWorker,
}

impl Pair {
    pub(crate) fn new() -> Self {
        let (sim, commands) = Simulation::new();
        let mut pair = Self { sim, worker: SimWorker::new(|| 0.0) };
        pair.execute(commands);
        pair
    }

    /// Opens a link in a new page.
    pub(crate) fn of_link(query: &str) -> Self {
        let opened = read(query).expect("the query contains a run").expect("the link is valid");
        let mut pair = Self::new();
        pair.dispatch(Action::OpenLink(Ok(Box::new(opened))));
        pair
    }

    pub(crate) fn dispatch(&mut self, action: impl Into<Action>) {
        let commands = self.sim.dispatch(action);
        self.execute(commands);
        while let Some(seek) = self.sim.viewer.take_seek() {
            self.execute(vec![seek]);
        }
    }

    /// Applies the fault with this shortcut to the selected node.
    fn fault(&mut self, key: &str) {
        let fault =
            faults::of_key(key, self.sim.viewer.state_of_selected()).expect("the key is a fault shortcut");
        self.dispatch(Action::Fault(fault, None));
    }

    pub(crate) fn execute(&mut self, commands: Vec<Command>) {
        for command in commands {
            match self.send(command) {
                Report::Frame(mut frame) => drop(self.sim.apply_frame(&mut frame)),
                other => panic!("{other:?}"),
            }
        }
    }

    fn send(&mut self, command: Command) -> Report {
        self.worker.execute(Request::new(command, self.sim.viewer.report_options()))
    }

    fn play(&mut self, seconds: u64) {
        self.play_to(self.sim.viewer.latest.now_us + seconds * 1_000_000);
    }

    pub(crate) fn play_to(&mut self, to_us: u64) {
        while self.sim.viewer.latest.now_us < to_us {
            self.execute(vec![PlaybackCommand::Advance { to_us }.into()]);
        }
    }
}

#[test]
fn run_is_starting_until_first_frame() {
    let (mut sim, _) = Simulation::new();
    assert_eq!(sim.viewer.cluster_status(), ClusterStatus::Starting);
    sim.viewer.rejection = Some("rejected".to_owned());
    assert_eq!(sim.viewer.cluster_status(), ClusterStatus::Nothing);
    let mut pair = Pair::new();
    pair.play(3);
    let commands = pair.sim.dispatch(Action::NewRun);
    assert_eq!(
        pair.sim.viewer.cluster_status(),
        ClusterStatus::Starting,
        "the previous run's status is cleared"
    );
    pair.execute(commands);
    assert_eq!(pair.sim.viewer.cluster_status(), ClusterStatus::Quiet);
}

#[test]
fn figures_are_independent_of_seek_direction() {
    let mut pair = Pair::new();
    pair.dispatch(Action::Preset("partition".into()));
    let mut then = Vec::new();
    for _ in 0..5 {
        pair.play(1);
        then.push((pair.sim.viewer.latest.now_us, pair.sim.viewer.write_cost()));
    }
    assert!(
        then.iter().filter(|(_, sent)| sent.is_some_and(|sent| !sent.is_complete)).count() >= 2,
        "{then:?}"
    );
    for (us, sent) in then.into_iter().rev() {
        pair.dispatch(ViewAction::Seek(us));
        assert_eq!((pair.sim.viewer.latest.now_us, pair.sim.viewer.write_cost()), (us, sent));
    }
}

#[test]
fn guide_advances_with_each_action() {
    let mut pair = Pair::new();
    let mut text_of = |quick_action: Option<QuickAction>, to_us: u64| {
        if let Some(quick_action) = quick_action {
            pair.dispatch(Action::Try(quick_action));
        }
        pair.play_to(to_us);
        guide(&pair.sim).unwrap_or_default()
    };
    assert_eq!(text_of(None, 100_000), "", "nothing has happened");
    assert_eq!(
        text_of(None, 520_000),
        "n00 has a new write. It sends the write to several peers, and some of them forward it to the rest."
    );
    assert_eq!(text_of(None, 1_000_000), "All 50 nodes have the write after 2 hops. Now crash a node.");
    assert!(text_of(Some(QuickAction::Crash), 2_000_000).contains("is down. Now write"));
    let words = text_of(Some(QuickAction::Write), 9_000_000);
    assert!(words.starts_with("All 49 nodes have the write"), "{words}");
    assert!(words.ends_with("Now partition the network."), "{words}");
    assert!(text_of(Some(QuickAction::Cut), 10_000_000).ends_with("Now write a value."));
    assert_eq!(
        text_of(Some(QuickAction::Write), 11_000_000),
        "The write cannot cross the partition. Now heal the network."
    );
    assert_eq!(text_of(Some(QuickAction::Heal), 20_000_000), "The cluster has converged.");
    pair.dispatch(Action::Do(Operation::Pause(7)));
    pair.dispatch(Action::Try(QuickAction::Crash));
    pair.play_to(21_000_000);
    assert_eq!(guide(&pair.sim), None, "the guide does not cover pauses");
}

#[test]
fn run_starts_paused() {
    let pair = Pair::new();
    assert!(!pair.sim.viewer.playback.playing);
    assert!(pair.sim.viewer.is_fresh());
    assert_eq!((pair.sim.viewer.latest.now_us, pair.sim.viewer.latest.spread.up), (0, 50));
    assert_eq!(pair.sim.viewer.cluster_status(), ClusterStatus::Quiet);
}

#[test]
fn setup_change_at_start_creates_new_run() {
    let mut pair = Pair::new();
    pair.dispatch(Action::Edit(Edit::Type(Field::Nodes, "12".into())));
    assert_eq!(
        (pair.sim.viewer.run, pair.sim.viewer.latest.spread.up, pair.sim.settings.changed),
        (2, 12, true)
    );
    pair.dispatch(Action::Edit(Edit::Type(Field::Nodes, "0".into())));
    assert!(pair.sim.settings.errors[&Field::Nodes].contains("1 to 10,000"));
    assert_eq!(pair.sim.viewer.latest.spread.up, 12, "the last valid run remains");
    pair.dispatch(Action::NewRun);
    assert_eq!(pair.sim.viewer.run, 2, "an invalid setup does not start a run");
    pair.dispatch(Action::Edit(Edit::Type(Field::Nodes, "20".into())));
    assert!(pair.sim.settings.errors.is_empty());
    assert_eq!(pair.sim.viewer.latest.spread.up, 20);
}

#[test]
fn running_cluster_applies_runtime_settings() {
    let mut pair = Pair::new();
    pair.play(1);
    let run = pair.sim.viewer.run;
    pair.dispatch(Action::Edit(Edit::Strategy(Strategy::Random)));
    pair.dispatch(Action::Edit(Edit::Type(Field::Loss, "30".into())));
    let operations: Vec<_> = pair
        .sim
        .viewer
        .latest
        .series
        .operations()
        .iter()
        .map(|TimedOperation { operation, .. }| operation.clone())
        .collect();
    assert!(
        matches!(operations[1], Operation::Tune(tuning) if tuning.strategy == Strategy::Random),
        "{operations:?}"
    );
    assert!(
        matches!(operations[2], Operation::Network(network) if network.loss_ppm == 300_000),
        "{operations:?}"
    );
    assert_eq!((pair.sim.viewer.run, pair.sim.viewer.tree()), (run, None));
    assert!(!pair.sim.wants_new_run());
    pair.dispatch(Action::Edit(Edit::Type(Field::Nodes, "7".into())));
    assert!(pair.sim.wants_new_run());
    assert!(pair.sim.viewer.run == run);
    pair.dispatch(Action::NewRun);
    assert_eq!((pair.sim.viewer.nodes(), pair.sim.viewer.latest.now_us), (7, 0));
    assert!(!pair.sim.wants_new_run());
    assert!(!pair.sim.viewer.latest.log.has_any(u64::MAX));
}

#[test]
fn every_preset_loads_and_can_be_resized() {
    for preset in presets::all() {
        let mut pair = Pair::new();
        pair.dispatch(Action::Preset(preset.name.to_owned()));
        for nodes in ["1", "2", "9"] {
            pair.dispatch(Action::Edit(Edit::Type(Field::Nodes, nodes.into())));
            pair.play(3);
            assert_eq!(pair.sim.viewer.rejection, None, "{} with {nodes}", preset.name);
            pair.dispatch(Action::NewRun);
        }
    }
}

#[test]
fn node_actions_require_a_selection() {
    let mut pair = Pair::new();
    pair.dispatch(Action::Write);
    assert!(pair.sim.viewer.rejection.as_ref().is_some_and(|why| why.contains("Select a node")));
    pair.dispatch(ViewAction::SelectBy(1));
    pair.dispatch(ViewAction::SelectBy(-1));
    assert_eq!(pair.sim.viewer.selection.node, Some(49), "the selection wraps around");
    pair.dispatch(Action::Write);
    pair.dispatch(Action::Increment);
    assert_eq!(pair.sim.form.value, "blue", "the next value is proposed");
    let entries = &pair
        .sim
        .viewer
        .latest
        .detail
        .as_ref()
        .and_then(|detail| detail.internals.as_ref())
        .expect("the node is running")
        .entries;
    let entries: Vec<_> = entries.iter().map(|entry| (entry.key.as_str(), entry.value.as_str())).collect();
    assert_eq!(entries, [("color", "\"red\""), ("visits", "1")]);
    pair.fault("k");
    assert_eq!(pair.sim.viewer.latest.detail.as_ref().map(|detail| detail.state), Some(NodeState::Down));
    pair.dispatch(Action::Write);
    assert!(pair.sim.viewer.rejection.as_ref().is_some_and(|why| why.contains("not running")));
    pair.fault("k");
    assert!(pair.sim.viewer.latest.detail.as_ref().is_some_and(|detail| detail.state.is_up()));
}

#[test]
fn custom_value_stays_in_form() {
    let mut pair = Pair::new();
    pair.dispatch(ViewAction::Select(Some(3)));
    pair.dispatch(Action::Value("{\"a\": [1]}".into()));
    pair.dispatch(Action::Write);
    assert_eq!(pair.sim.form.value, "{\"a\": [1]}");
    let inside = pair
        .sim
        .viewer
        .latest
        .detail
        .as_ref()
        .and_then(|detail| detail.internals.clone())
        .expect("the node is running");
    assert_eq!(inside.entries[0].value, "{\"a\":[1]}", "a JSON value is parsed");
}

#[test]
fn partition_and_heal_update_status() {
    let mut pair = Pair::new();
    pair.dispatch(Action::CutHalves);
    assert_eq!(
        (pair.sim.viewer.cluster_status(), pair.sim.viewer.latest.partition_sides),
        (ClusterStatus::Partitioned, 2)
    );
    pair.dispatch(ViewAction::Select(Some(0)));
    pair.fault("p");
    assert_eq!(pair.sim.viewer.latest.partition_sides, 3);
    pair.dispatch(Action::Do(Operation::Heal));
    assert_eq!(pair.sim.viewer.latest.partition_sides, 1);
    assert!(!pair.sim.viewer.latest.spread.has_cuts());
}

#[test]
fn one_way_cut_is_reported_and_healed_without_partition() {
    let mut pair = Pair::new();
    pair.dispatch(ViewAction::Select(Some(3)));
    pair.dispatch(Action::Other("7".into()));
    pair.fault("o");
    let words = |sim: &Simulation| sim.viewer.cluster_status().label(&sim.viewer.latest.spread);
    assert_eq!(words(&pair.sim), "No writes yet, 1 path blocked");
    assert_eq!((pair.sim.viewer.latest.partition_sides, pair.sim.viewer.latest.spread.has_cuts()), (1, true));
    assert_eq!(pair.sim.viewer.latest.fault_symbols, PathSymbols { cut: true, ..PathSymbols::default() });
    let trouble = |sim: &Simulation| sim.viewer.latest.detail.as_ref().expect("selected").faults.facts();
    assert_eq!(trouble(&pair.sim), [("Blocked paths", "to n07".to_owned())]);
    pair.fault("l");
    assert_eq!(trouble(&pair.sim)[1], ("Slow paths", "to and from n07".to_owned()));
    pair.dispatch(ViewAction::Select(Some(7)));
    assert_eq!(trouble(&pair.sim)[0], ("Blocked paths", "from n03".to_owned()));
    pair.play(20);
    assert_eq!(words(&pair.sim), "Converged, 50 of 50, 1 path blocked");
    pair.dispatch(Action::Do(Operation::Heal));
    assert_eq!(words(&pair.sim), "Converged, 50 of 50");
    pair.dispatch(Action::Do(Operation::Slow { node: 7, delay_us: 500_000 }));
    pair.dispatch(Action::Do(Operation::Skew { node: 7, skew_us: 60_000_000 }));
    let names: Vec<&str> = trouble(&pair.sim).into_iter().map(|(name, _)| name).collect();
    assert_eq!(names, ["Processing delay", "Clock skew", "Slow paths"]);
}

#[test]
fn nat_preset_delays_a_write_until_the_nodes_are_outbound_only() {
    let mut pair = Pair::new();
    pair.dispatch(Action::Preset("nat".into()));
    let status = |sim: &Simulation| sim.viewer.cluster_status().label(&sim.viewer.latest.spread);
    pair.play_to(2_000_000);
    assert!(!status(&pair.sim).contains("12 of 12"), "{}", status(&pair.sim));
    pair.play_to(12_050_000);
    assert!(status(&pair.sim).contains(" 1 of 12"), "{}", status(&pair.sim));
    pair.play_to(12_350_000);
    assert_eq!(status(&pair.sim), "Converged, 12 of 12");
}

#[test]
fn inspector_shows_nat_and_outbound_only_mode() {
    let mut pair = Pair::new();
    pair.dispatch(ViewAction::Select(Some(3)));
    let faults = |sim: &Simulation| sim.viewer.latest.detail.as_ref().expect("selected").faults.facts();
    pair.fault("n");
    assert_eq!(faults(&pair.sim), [("Network", "behind NAT".to_owned())]);
    pair.fault("N");
    pair.fault("b");
    assert_eq!(faults(&pair.sim), [("Mode", "outbound-only".to_owned())]);
}

#[test]
fn url_preserves_view_state() {
    let mut pair = Pair::new();
    pair.play(5);
    pair.dispatch(ViewAction::Select(Some(3)));
    pair.dispatch(Action::Write);
    pair.play(5);
    assert_eq!(pair.sim.viewer.latest.writes.len(), 2);
    pair.dispatch(ViewAction::ByWrite(Some(1)));
    pair.dispatch(ViewAction::Beliefs(true));
    pair.dispatch(ViewAction::ViewKind(ViewKind::Propagation));
    let view_query = pair.sim.viewer.view_query();
    pair.dispatch(ViewAction::ViewQuery(ViewQuery::default()));
    assert_eq!(
        pair.sim.viewer.view_query(),
        ViewQuery { view_kind: Some(ViewKind::Ring), ..ViewQuery::default() }
    );
    pair.dispatch(ViewAction::ViewQuery(view_query.clone()));
    assert_eq!(pair.sim.viewer.view_query(), view_query);
    assert_eq!((view_query.write, view_query.member_statuses, view_query.selected), (Some(1), true, Some(3)));
    pair.dispatch(ViewAction::ViewQuery(ViewQuery { write: Some(9), ..view_query }));
    assert_eq!(pair.sim.viewer.selection.write, None, "there is no such write");
}

#[test]
fn round_step_advances_one_interval() {
    let mut pair = Pair::new();
    pair.dispatch(ViewAction::PlayPause);
    pair.dispatch(ViewAction::StepRound);
    assert_eq!(
        (pair.sim.viewer.playback.playing, pair.sim.viewer.playback.target_us),
        (false, Some(1_000_000))
    );
    pair.play(1);
    assert_eq!(pair.sim.viewer.playback.target_us, None);
    pair.dispatch(ViewAction::StepEvent);
    assert!(pair.sim.viewer.latest.now_us > 1_000_000);
}

#[test]
fn highlights_are_not_evicted_by_messages() {
    let mut pair = Pair::new();
    (0..60).for_each(|_| pair.play(1));
    let shown = pair.sim.viewer.shown_lines(500);
    assert!(shown.iter().any(|line| line.text.contains("write request: set")), "{}", shown.len());
}

#[test]
fn frames_of_an_earlier_run_are_ignored() {
    let mut pair = Pair::new();
    let mark = Mark { state: NodeState::Down, write: WriteState::Has };
    let mut late = Frame { run: 0, now_us: 99, marks: vec![mark], ..Frame::default() };
    assert!(!pair.sim.apply_frame(&mut late));
    assert_eq!(pair.sim.viewer.latest.now_us, 0);
}

#[test]
fn log_size_is_bounded() {
    let mut pair = Pair::new();
    (0..30).for_each(|_| pair.play(1));
    pair.sim.viewer.display.filter = Filter::with_topics(&Topic::ALL);
    assert!((LINES_MAX..=2 * LINES_MAX).contains(&pair.sim.viewer.shown_lines(usize::MAX).len()));
    let shown = pair.sim.viewer.shown_lines(300);
    let numbers: Vec<u64> = shown.iter().map(|line| line.number).collect();
    assert!(numbers.len() == 300);
    assert!(numbers.is_sorted_by(|a, b| a > b));
}

#[test]
fn table_requests_visible_rows() {
    let mut pair = Pair::new();
    pair.dispatch(Action::Preset("thousand".into()));
    pair.dispatch(ViewAction::ViewKind(ViewKind::Table));
    pair.dispatch(ViewAction::Page(99));
    assert_eq!(
        (
            pair.sim.viewer.display.page,
            pair.sim.viewer.latest.rows.len(),
            pair.sim.viewer.latest.rows[0].node
        ),
        (9, 100, 900)
    );
    pair.dispatch(ViewAction::ViewKind(ViewKind::Ring));
    assert!(pair.sim.viewer.latest.rows.is_empty());
}

#[test]
fn seeking_back_keeps_later_history() {
    let mut pair = Pair::new();
    pair.play(6);
    let lines = pair.sim.viewer.shown_lines(usize::MAX);
    let samples = pair.sim.viewer.latest.series.samples().len();
    pair.dispatch(ViewAction::Seek(2_000_000));
    assert_eq!(
        (pair.sim.viewer.latest.now_us, pair.sim.viewer.latest.end_us, pair.sim.viewer.playback.target_us),
        (2_000_000, 6_000_000, None)
    );
    let expected: Vec<_> =
        lines.iter().filter(|line| line.at_us <= 2_000_000).map(|line| &line.text).collect();
    let shown = pair.sim.viewer.shown_lines(usize::MAX);
    assert_eq!(shown.iter().map(|line| &line.text).collect::<Vec<_>>(), expected);
    assert_eq!(pair.sim.viewer.latest.series.samples().len(), samples, "the chart keeps its later samples");
    pair.dispatch(ViewAction::BackRound);
    assert_eq!(pair.sim.viewer.latest.now_us, 1_000_000);
    pair.dispatch(ViewAction::StepEvent);
    let stepped = pair.sim.viewer.latest.totals.events;
    pair.dispatch(ViewAction::BackEvent);
    assert_eq!(pair.sim.viewer.latest.totals.events, stepped - 1);
    pair.dispatch(ViewAction::ToEnd);
    assert_eq!((pair.sim.viewer.latest.now_us, pair.sim.viewer.latest.branches.len()), (6_000_000, 1));
}

#[test]
fn fork_is_named_and_keeps_original_branch() {
    let mut pair = Pair::new();
    pair.play(5);
    pair.dispatch(ViewAction::Seek(3_000_000));
    pair.dispatch(ViewAction::Select(Some(12)));
    pair.fault("k");
    assert_eq!(
        (pair.sim.viewer.latest.branch, pair.sim.viewer.latest.branches[1].name.as_str()),
        (1, "crash n12")
    );
    assert_eq!(
        pair.sim.viewer.latest.series.operations().last(),
        Some(&TimedOperation::new(3_000_000, Operation::Crash(12)))
    );
    assert!(pair.sim.viewer.latest.series.samples().iter().all(|sample| sample.at_us <= 3_000_000));
    pair.play(1);
    assert_eq!(pair.sim.viewer.latest.spread.up, 49);
    pair.dispatch(Action::Branch(0));
    assert_eq!(
        (pair.sim.viewer.latest.now_us, pair.sim.viewer.latest.end_us, pair.sim.viewer.latest.spread.up),
        (4_000_000, 5_000_000, 50)
    );
    pair.dispatch(Action::Branch(1));
    assert_eq!((pair.sim.viewer.latest.now_us, pair.sim.viewer.latest.spread.up), (4_000_000, 49));
    pair.dispatch(Action::NewRun);
    assert_eq!((pair.sim.viewer.latest.branches.len(), pair.sim.viewer.latest.end_us), (1, 0));
}

#[test]
fn link_faults_require_second_node() {
    let mut pair = Pair::new();
    pair.dispatch(ViewAction::Select(Some(3)));
    pair.dispatch(Action::Other("3".into()));
    pair.fault("o");
    assert!(pair.sim.viewer.rejection.as_ref().is_some_and(|why| why.contains("n00 to n49")));
    pair.dispatch(Action::Other("n07".into()));
    for what in ["v", "l", "L", "o"] {
        pair.fault(what);
    }
    pair.fault("a");
    pair.dispatch(Action::Do(Operation::Pause(5)));
    assert_eq!(
        (pair.sim.viewer.rejection.clone(), pair.sim.viewer.latest.series.operations().len()),
        (None, 8)
    );
    pair.play(20);
    let entries = pair
        .sim
        .viewer
        .latest
        .detail
        .as_ref()
        .and_then(|detail| detail.internals.as_ref())
        .map(|inside| &inside.entries);
    assert!(
        entries.is_some_and(|entries| entries.iter().any(|entry| entry.value.contains(" or "))),
        "{entries:?}"
    );
}

#[test]
fn next_message_of_node_can_be_dropped() {
    let mut pair = Pair::new();
    pair.dispatch(ViewAction::Select(Some(0)));
    let mut flights = 0;
    while pair.sim.viewer.latest.now_us < 900_000 && flights == 0 {
        let to_us = pair.sim.viewer.latest.now_us + 10_000;
        let Report::Frame(frame) = pair.send(PlaybackCommand::Advance { to_us }.into()) else {
            panic!("no frame")
        };
        pair.sim.viewer.latest.now_us = frame.now_us;
        let involves_node = |flight: &&Flight| (flight.from == 0 || flight.to == 0) && flight.payload;
        flights = frame.flights.iter().filter(involves_node).count();
        if flights > 0 {
            let commands = pair.sim.drop_next(&frame);
            assert!(
                matches!(commands[..], [Command::Simulation(SimCommand::Do { ref operations })] if matches!(operations[..], [Operation::Drop(_)])),
                "{commands:?}"
            );
            pair.execute(commands);
        }
    }
    assert!(flights > 0);
    assert!(
        pair.sim
            .viewer
            .latest
            .series
            .operations()
            .iter()
            .any(|TimedOperation { operation, .. }| matches!(operation, Operation::Drop(_)))
    );
}

#[test]
fn setup_follows_current_time() {
    let mut pair = Pair::new();
    pair.play(2);
    pair.dispatch(Action::Edit(Edit::Strategy(Strategy::Random)));
    pair.dispatch(Action::Edit(Edit::Type(Field::Loss, "20".into())));
    pair.play(2);
    let shown = |pair: &Pair| {
        (pair.sim.settings.setup.strategy, pair.sim.settings.setup.text(Field::Loss).to_owned())
    };
    assert_eq!(shown(&pair), (Strategy::Random, "20".to_owned()));
    pair.dispatch(Action::Edit(Edit::Type(Field::Nodes, "60".into())));
    pair.dispatch(ViewAction::Seek(1_000_000));
    assert_eq!(shown(&pair), (Strategy::Hybrid, "0".to_owned()));
    assert_eq!(pair.sim.viewer.scenario().map(|scenario| scenario.tuning.strategy), Some(Strategy::Hybrid));
    assert_eq!(pair.sim.settings.setup.text(Field::Nodes), "60", "the node count applies to the next run");
    pair.play(2);
    assert_eq!(shown(&pair), (Strategy::Random, "20".to_owned()), "playing forward reapplies the settings");
    pair.dispatch(ViewAction::Seek(1_000_000));
    pair.dispatch(Action::Edit(Edit::Strategy(Strategy::Tree)));
    pair.play(1);
    assert_eq!((pair.sim.viewer.latest.branch, shown(&pair)), (1, (Strategy::Tree, "0".to_owned())));
    pair.dispatch(Action::Branch(0));
    assert_eq!(shown(&pair).0, Strategy::Random);
}

#[test]
fn setup_survives_operation_limit() {
    let mut pair = Pair::new();
    pair.play(2);
    pair.dispatch(Action::Edit(Edit::Strategy(Strategy::Random)));
    pair.dispatch(Action::Edit(Edit::Type(Field::Loss, "20".into())));
    for _ in 0..501 {
        pair.dispatch(Action::Do(Operation::Increment { node: 3, key: "visits".to_owned(), by: 1 }));
    }
    pair.play(1);
    let shown = |pair: &Pair| {
        (pair.sim.settings.setup.strategy, pair.sim.settings.setup.text(Field::Loss).to_owned())
    };
    pair.dispatch(ViewAction::Seek(1_000_000));
    assert_eq!(shown(&pair), (Strategy::Hybrid, "0".to_owned()));
    pair.dispatch(ViewAction::ToEnd);
    assert_eq!(shown(&pair), (Strategy::Random, "20".to_owned()));
    pair.dispatch(ViewAction::Seek(2_500_000));
    pair.dispatch(Action::Do(Operation::Crash(1)));
    assert_eq!(pair.sim.viewer.latest.branch, 1);
    pair.dispatch(ViewAction::Seek(2_400_000));
    assert_eq!(shown(&pair), (Strategy::Random, "20".to_owned()), "a branch inherits the settings");
}

#[test]
fn branch_switch_completes_on_slow_machine() {
    let (sim, commands) = Simulation::new();
    let tick_ms = Rc::new(Cell::new(0.0));
    let now_ms = Cell::new(0.0);
    let by_ms = Rc::clone(&tick_ms);
    let machine = SimWorker::new(move || {
        now_ms.set(now_ms.get() + by_ms.get());
        now_ms.get()
    });
    let mut pair = Pair { sim, worker: machine };
    pair.execute(commands);
    pair.play(5);
    pair.dispatch(ViewAction::Seek(3_000_000));
    pair.dispatch(Action::Do(Operation::Crash(12)));
    pair.play(1);
    assert_eq!((pair.sim.viewer.latest.branch, pair.sim.viewer.latest.now_us), (1, 4_000_000));
    tick_ms.set(100.0);
    pair.dispatch(Action::Branch(0));
    assert!(pair.sim.viewer.latest.now_us < 4_000_000, "one tick is not enough");
    while let Some(to_us) = pair.sim.viewer.playback.target_us {
        pair.execute(vec![PlaybackCommand::Advance { to_us }.into()]);
    }
    assert_eq!((pair.sim.viewer.latest.branch, pair.sim.viewer.latest.now_us), (0, 4_000_000));
}

/// Returns the URL query that encodes the current simulation for sharing.
pub(crate) fn link(pair: &mut Pair) -> String {
    let Report::Record(record) = pair.send(PlaybackCommand::Record.into()) else { panic!("a run is open") };
    write(&Shared { recipe: pair.sim.recipe(), acts: record.log, at_us: record.now_us, event: record.event })
        .expect("within the size limit")
}

#[test]
fn link_reproduces_run_with_setting_changes() {
    let mut pair = Pair::new();
    pair.dispatch(Action::Preset("partition".into()));
    pair.play(2);
    pair.dispatch(Action::Edit(Edit::Strategy(Strategy::Random)));
    pair.dispatch(Action::Do(Operation::Cut(vec![1, 2, 3])));
    pair.play(1);
    let link = link(&mut pair);
    let mut other = Pair::new();
    let opened = read(&link).expect("the query contains a run").expect("the input is valid");
    other.dispatch(Action::OpenLink(Ok(Box::new(opened))));
    while other.sim.viewer.latest.now_us < pair.sim.viewer.latest.now_us {
        other.execute(vec![PlaybackCommand::Advance { to_us: pair.sim.viewer.latest.now_us }.into()]);
    }
    assert!(!other.sim.viewer.playback.playing);
    assert!(other.sim.linked_run == Some(other.sim.viewer.run));
    assert_eq!(
        other.sim.link_note,
        Some(LinkNote::Opened(pair.sim.viewer.latest.series.operations().len() + 1))
    );
    let figures = |sim: &Simulation| {
        (
            sim.viewer.latest.spread,
            sim.viewer.latest.partition_sides,
            sim.viewer.latest.totals,
            sim.origin.preset,
            sim.recipe(),
        )
    };
    assert_eq!(figures(&other.sim), figures(&pair.sim));
    assert_eq!(
        other.sim.viewer.latest.partition_sides, 3,
        "the partition is restored exactly, not as halves"
    );
    other.dispatch(Action::NewRun);
    other.play(3);
    assert_eq!(other.sim.viewer.latest.partition_sides, 3, "a new run keeps the exact partition");
}

#[test]
fn linked_run_shows_settings_at_link_time() {
    let mut pair = Pair::new();
    pair.play(2);
    pair.dispatch(Action::Edit(Edit::Strategy(Strategy::Random)));
    pair.dispatch(Action::Edit(Edit::Limiter(LimiterKind::Window)));
    pair.dispatch(Action::Edit(Edit::Type(Field::Loss, "2.5".into())));
    pair.dispatch(Action::Edit(Edit::Type(Field::Latency, "33.3".into())));
    pair.play(1);
    let link = link(&mut pair);
    let mut other = Pair::new();
    other.dispatch(Action::OpenLink(Ok(Box::new(
        read(&link).expect("the query contains a run").expect("the input is valid"),
    ))));
    while let Some(to_us) = other.sim.viewer.playback.target_us {
        other.execute(vec![PlaybackCommand::Advance { to_us }.into()]);
    }
    let shown = |pair: &Pair| {
        let scenario = pair.sim.viewer.scenario().expect("a run is open");
        (pair.sim.viewer.latest.now_us, pair.sim.settings.setup.clone(), scenario.tuning, scenario.network)
    };
    assert_eq!(shown(&other), shown(&pair));
    assert!(!other.sim.viewer.playback.seeking_link);
    assert!(other.sim.recipe() == pair.sim.recipe());
    // Once the simulation in the shared URL has been restored, the settings panel must keep the user's own
    // edits again.
    other.dispatch(Action::Edit(Edit::Strategy(Strategy::Tree)));
    other.play(1);
    assert_eq!(shown(&other).1.strategy, Strategy::Tree);
}

#[test]
fn simulation_restarts_after_worker_failure() {
    let (mut sim, _) = Simulation::new();
    assert!(matches!(
        sim.dispatch(Action::StartOver)[..],
        [Command::Simulation(SimCommand::Start { run: 2, .. })]
    ));
}

#[test]
fn script_has_all_operations_of_the_current_branch() {
    let mut pair = Pair::new();
    pair.dispatch(Action::Preset("flapping".into()));
    let preset = pair.sim.script();
    assert_eq!(preset.len(), 6);
    assert!(preset.is_sorted_by_key(|timed| timed.at_us));
    let with_crash = |at_us, node| {
        let mut script = preset.clone();
        script.insert(0, TimedOperation::new(at_us, Operation::Crash(node)));
        script
    };
    pair.play(1);
    pair.dispatch(Action::Do(Operation::Crash(1)));
    assert_eq!(pair.sim.script(), with_crash(1_000_000, 1));
    pair.dispatch(ViewAction::Seek(500_000));
    assert_eq!(pair.sim.script(), with_crash(1_000_000, 1));
    pair.dispatch(Action::Do(Operation::Crash(2)));
    assert_eq!(pair.sim.script(), with_crash(500_000, 2));
    pair.dispatch(Action::Branch(0));
    assert_eq!(pair.sim.script(), with_crash(1_000_000, 1));
}

#[test]
fn another_seed_repeats_the_run_with_the_actions_of_the_user() {
    let mut pair = Pair::new();
    pair.play(1);
    pair.dispatch(Action::CutHalves);
    pair.dispatch(Action::Edit(Edit::Strategy(Strategy::Random)));
    let script = pair.sim.script();
    pair.dispatch(Action::Open(7));
    assert_eq!(pair.sim.script(), script);
    assert_eq!(pair.sim.settings.initial, presets::initial().setup.clone().with(Field::Seed, "7"));
    pair.play(2);
    assert_eq!(pair.sim.viewer.latest.partition_sides, 2);
    assert_eq!(pair.sim.settings.setup.strategy, Strategy::Random);
    pair.dispatch(Action::StartOver);
    assert_eq!(pair.sim.script(), presets::initial().script);
}

#[test]
fn link_opens_between_the_same_events_of_one_instant() {
    let mut pair = Pair::new();
    pair.play_to(598_000);
    while pair.sim.viewer.latest.spread.informed < 5 {
        pair.dispatch(ViewAction::StepEvent);
    }
    let query = link(&mut pair);
    let position = |pair: &Pair| (pair.sim.viewer.latest.now_us, pair.sim.viewer.latest.spread.informed);
    assert_eq!(position(&pair), (600_000, 5));
    assert_eq!(position(&Pair::of_link(&query)), (600_000, 5));
    let (without_event, _) = query.split_once("&event=").expect("the link names the event");
    for ending in ["", "&event=1", "&event=99999999"] {
        assert_eq!(position(&Pair::of_link(&format!("{without_event}{ending}"))), (600_000, 14));
    }
}

#[test]
fn preset_does_not_overwrite_a_write_of_the_user() {
    let mut pair = Pair::new();
    pair.dispatch(Action::Try(QuickAction::Write));
    pair.play(1);
    assert_eq!(pair.sim.viewer.latest.spread.since_us, Some(0));
    assert_eq!(pair.sim.script().len(), 1);
    pair.dispatch(Action::StartOver);
    pair.dispatch(Action::Key("shape".into()));
    pair.dispatch(Action::Try(QuickAction::Write));
    assert_eq!(pair.sim.script().len(), 2, "the preset writes another key");
}

#[test]
fn sweep_measures_the_selected_write_of_the_users_run() {
    let mut pair = Pair::new();
    pair.play(2);
    pair.dispatch(Action::Try(QuickAction::Cut));
    pair.dispatch(Action::Try(QuickAction::Write));
    pair.play(2);
    pair.dispatch(Action::Try(QuickAction::Heal));
    pair.play(8);
    let seed = pair.sim.viewer.scenario().expect("a run is open").seed;
    let measure = |sim: &Simulation| {
        let point = sim
            .script_to_sweep()
            .expect("a small run")
            .point(&sim.write_to_sweep().expect("there are writes"));
        point.measure(seed).expect("a valid run").all_informed_us
    };
    let spread = pair.sim.viewer.latest.spread;
    let shown_us = spread.complete_us.zip(spread.since_us).map(|(end, start)| end - start);
    assert!(shown_us > Some(2_000_000), "the write waits for the partition to heal");
    assert_eq!(measure(&pair.sim), shown_us);
    pair.sim.viewer.selection.write = Some(1);
    assert!(measure(&pair.sim).is_some_and(|us| us < 1_000_000), "the preset's write precedes the partition");
}

#[test]
fn rumor_dies_out_and_its_nodes_lose_interest() {
    let mut pair = Pair::new();
    let edits = [
        Edit::Strategy(Strategy::Random),
        Edit::Mode(rumormill_core::Mode::Push),
        Edit::Type(Field::Interest, "1".into()),
    ];
    edits.into_iter().for_each(|edit| pair.dispatch(Action::Edit(edit)));
    pair.play(40);
    assert_eq!(pair.sim.viewer.cluster_status(), ClusterStatus::DiedOut);
    assert!(pair.sim.theory().is_none(), "the formula for push assumes that no node stops");
    let Report::Frame(frame) = pair.send(PlaybackCommand::Report.into()) else { panic!("no frame") };
    assert!(
        frame
            .marks
            .iter()
            .all(|mark| (mark.state == NodeState::Uninterested) == (mark.write == WriteState::Has))
    );
}

#[test]
fn invalid_field_does_not_block_the_others() {
    for (field, played_us) in [(Field::Nodes, 0), (Field::Nodes, 100_000), (Field::Latency, 100_000)] {
        let mut pair = Pair::new();
        pair.play_to(played_us);
        pair.dispatch(Action::Edit(Edit::Type(field, "many".into())));
        for action in [Action::Edit(Edit::Strategy(Strategy::Tree)), Action::StartOver] {
            pair.dispatch(action);
            assert_eq!(pair.sim.viewer.strategy(), Some(Strategy::Tree));
            assert_eq!(pair.sim.viewer.nodes(), 50);
            assert!(pair.sim.settings.errors.contains_key(&field));
        }
        assert_eq!(pair.sim.viewer.latest.now_us, 0);
    }
}

#[test]
fn chart_fits_the_selected_write() {
    let mut pair = Pair::new();
    let range = |pair: &Pair| (pair.sim.viewer.range().start_us, pair.sim.viewer.range().span_us);
    pair.dispatch(ViewAction::FitWrite);
    assert_eq!(range(&pair), (0, 5_000_000), "there is no write yet");
    pair.play_to(550_000);
    assert_eq!(range(&pair), (500_000, 250_000));
    pair.play_to(2_000_000);
    let took_us = pair.sim.viewer.latest.spread.complete_us.expect("all nodes have the write") - 500_000;
    pair.dispatch(Action::Try(QuickAction::Write));
    assert_eq!(range(&pair), (2_000_000, 250_000));
    pair.dispatch(ViewAction::ByWrite(Some(1)));
    assert_eq!(range(&pair), (500_000, took_us * 5 / 4));
    pair.dispatch(ViewAction::FitWrite);
    assert_eq!(range(&pair), (0, 5_000_000));
}
