use super::*;
use crate::protocol::{Operation, Report, Request, SimCommand};
use crate::viewer::model::action::ViewAction;
use crate::worker::recording::worker::Player;
use std::collections::VecDeque;

const ONE_NODE: &str = r#"{"at":1000000,"node":"a","event":"crashed"}"#;
const TWO_NODES: &str = r#"{"at":1000000,"node":"a","event":"crashed"}
{"at":3000000,"node":"b","event":"paused"}"#;

/// The UI state connected to a real worker implementation.
struct Pair {
    state: State,
    worker: Player,
}

impl Pair {
    fn new() -> Self {
        Self { state: State::default(), worker: Player::new(|| 0.0) }
    }

    /// Sends all `files` before the worker responds to the first.
    fn open(&mut self, files: &[&str]) {
        let mut commands = VecDeque::new();
        for text in files {
            let file = LoadedFile { name: "run.jsonl".into(), bytes: Ok(text.as_bytes().to_vec()) };
            commands.extend(self.state.open_file(file));
        }
        self.execute(commands);
    }

    fn seek(&mut self, to_us: u64) {
        self.state.viewer.dispatch(ViewAction::Seek(to_us));
        let commands = self.state.viewer.take_seek().into_iter().collect();
        self.execute(commands);
    }

    fn execute(&mut self, mut commands: VecDeque<Command>) {
        while let Some(command) = commands.pop_front() {
            match self.worker.execute(Request::new(command, self.state.viewer.report_options())) {
                Report::Frame(mut frame) => drop(self.state.viewer.apply_frame(&mut frame)),
                Report::Opened { run, opened } => commands.extend(self.state.on_opened(run, opened)),
                other => panic!("{other:?}"),
            }
        }
    }
}

#[test]
fn recording_opens_and_invalid_file_changes_nothing() {
    let mut pair = Pair::new();
    pair.open(&[TWO_NODES]);
    assert_eq!(pair.state.viewer.latest.spread.up, 2);
    pair.seek(2_000_000);
    assert_eq!(pair.state.viewer.latest.spread.up, 1);
    pair.open(&["no trace"]);
    let FileStatus::Failed { name, error } = &pair.state.file else { panic!("the file was accepted") };
    assert_eq!(name, "run.jsonl");
    assert!(error.contains("not a recording"), "{error}");
    assert_eq!(pair.state.viewer.run, 1);
    assert_eq!(pair.state.viewer.nodes(), 2);
    assert_eq!(pair.state.viewer.latest.now_us, 2_000_000);
}

#[test]
fn worker_rejects_simulation_commands() {
    let mut pair = Pair::new();
    pair.open(&[TWO_NODES]);
    let crash = SimCommand::Do { operations: vec![Operation::Crash(1)] };
    for command in [SimCommand::Fork, SimCommand::Switch { branch: 0 }, SimCommand::Rest, crash] {
        let report = pair.worker.execute(Request::new(command, pair.state.viewer.report_options()));
        assert_eq!(report, Report::Rejected("recordings are read-only".to_owned()));
    }
}

#[test]
fn last_valid_of_two_pending_files_is_played() {
    for (last, nodes) in [(ONE_NODE, 1), ("no trace", 2)] {
        let mut pair = Pair::new();
        pair.open(&[TWO_NODES, last]);
        pair.seek(1_000_000);
        let viewer = &pair.state.viewer;
        assert_eq!(viewer.nodes(), nodes, "{last}");
        assert_eq!(viewer.latest.now_us, 1_000_000, "{last}");
        assert_eq!(viewer.latest.spread.up, nodes - 1, "{last}");
    }
}

#[test]
fn replay_restarts_empty_after_worker_failure() {
    let mut pair = Pair::new();
    pair.open(&[ONE_NODE]);
    pair.state.close();
    assert!(!pair.state.viewer.has_run());
    assert_eq!(pair.state.viewer.nodes(), 0);
    pair.open(&[ONE_NODE]);
    assert_eq!(pair.state.viewer.nodes(), 1);
    assert_eq!(pair.state.viewer.run, 2, "run numbers are not reused");
}
