//! What the Lab's page knows and what the user does to it: one pure reducer from actions and frames to a new state
//! and commands for the worker. No DOM, no clock, no canvas.

use crate::draw::broadcast_tree::BroadcastTree;
use crate::lab::model::action::{Action, Form, Side, ViewKind};
use crate::lab::model::follow::History;
use crate::lab::model::log::Log;
use crate::lab::model::opening::{LinkNote, OWN};
use crate::lab::model::pace::{SPEED_MAX, SPEED_MIN};
use crate::lab::model::presets;
use crate::lab::model::scrub::scale_us;
use crate::lab::model::standing::Standing;
use crate::lab::model::story::Story;
use crate::lab::model::views::WINDOWS;
use crate::lab::wire::paths::PathSigns;
use crate::lab::wire::protocol::{
    Branch, Command, Detail, Mark, MessageLine, MessageRef, Operation, Row, Sent, Shown, Spread, Totals,
    WriteLine,
};
use crate::lab::wire::series::Series;
use crate::lab::wire::setup::{Errors, Field, Setup};
use crate::replay::recording::Facts;
use crate::runs::Plan;
use crate::ui::sentences::{Filter, Line};
use rumormill_sim::Scenario;
use std::rc::Rc;

/// Where the show begins: the first preset writes half a second after its start.
const SHOW_FROM_US: u64 = 400_000;

/// Rows of the table of nodes on one page, so that a large cluster's table stays quick.
pub const ROWS_PER_PAGE: u32 = 100;

/// Everything that the page shows, but for what moves.
#[derive(Clone, Debug, Default)]
pub struct View {
    /// The setup as it stands in the panel.
    pub setup: Setup,
    pub errors: Errors,
    /// The preset that the setup began as.
    pub preset: &'static str,
    pub changed: bool,
    pub(in crate::lab) script: Vec<(u64, Operation)>,
    /// Is the script done as it stands, whatever the size? It is one of a run by hand then.
    pub(in crate::lab) script_is_exact: bool,
    /// The setup with which the run began.
    pub(in crate::lab) began_as: Setup,
    /// The run that a link opened.
    pub linked: Option<u32>,
    /// Is the run of a link on its way to the link's moment? What is set on the way did not come from the panel.
    pub(in crate::lab) on_way: bool,
    /// What is to be said of the link.
    pub link_note: Option<LinkNote>,
    /// Of what the cluster is a model, if it is one.
    pub model_of: Option<String>,
    /// Is it Replay: recordings in place of runs?
    pub(in crate::lab) is_replay: bool,
    /// The number of the file that was sent last.
    pub(in crate::lab) file_sent: u32,
    /// The recording that is looked at, in place of a run.
    pub replay: Option<Rc<Facts>>,
    /// The file that could not be opened, and why.
    pub not_opened: Option<(String, String)>,
    /// What the cluster is called if it is no preset.
    pub own_name: String,
    /// The scenario in force, with the tuning and network of now.
    pub scenario: Option<Scenario>,
    /// What was set when, for whoever goes back.
    pub(in crate::lab) history: History,
    /// The number of the run.
    pub run: u32,
    /// The number of the run of which the worker told last.
    pub(in crate::lab) told_run: u32,
    pub playing: bool,
    /// Does the first preset play by itself, for whoever knows the story?
    pub is_show: bool,
    /// Where the story stands, while it is open.
    pub(in crate::lab) story: Option<Story>,
    /// The moment at which time stops by itself.
    pub(in crate::lab) stops_us: Option<u64>,
    /// The moment at which a step ends.
    pub goal_us: Option<u64>,
    /// The moment that the user wants to see, until it was asked for.
    pub seek_us: Option<u64>,
    /// How far the branch in sight has been played.
    pub end_us: u64,
    pub branches: Vec<Branch>,
    /// The branch in sight.
    pub branch: u32,
    /// The exponent of ten of the speed.
    pub speed: f64,
    /// Does time slow down while messages with state are under way?
    pub legible: bool,
    pub selected: Option<u32>,
    /// The nodes as they were in the last frame.
    pub(in crate::lab) marks: Vec<Mark>,
    pub view_kind: ViewKind,
    /// Did the user choose that?
    pub view_kind_is_own: bool,
    /// How much time the space-time diagram shows, in microseconds.
    pub window_us: u64,
    /// How many nodes stand in a row.
    pub stride: u32,
    /// The write by which nodes are coloured; the latest, if none.
    pub write: Option<u64>,
    /// The writes that are watched, newest first.
    pub writes: Vec<WriteLine>,
    /// What the view asked for.
    pub shown: Shown,
    /// The inspected message.
    pub message: Option<MessageRef>,
    /// What was last known of it.
    pub message_line: Option<Box<MessageLine>>,
    /// What stands beside the picture.
    pub side: Side,
    /// Are the buttons for single steps in sight?
    pub steps: bool,
    /// Does the ring show what the selected node believes?
    pub beliefs: bool,
    pub form: Form,
    pub filter: Filter,
    /// The page of the table.
    pub page: u32,
    /// The moment of the last frame.
    pub now_us: u64,
    /// How it stands with the latest write.
    pub spread: Spread,
    /// In how many parts the network is.
    pub parts: u32,
    /// Which signs of paths stand in the picture.
    pub signs: PathSigns,
    /// Are there nodes of which it is not known whether they have the write?
    pub has_unknown: bool,
    /// Messages under way.
    pub under_way: u32,
    /// Counts of the run.
    pub totals: Totals,
    /// The inspected node.
    pub detail: Option<Box<Detail>>,
    /// The rows in sight.
    pub rows: Vec<Row>,
    /// Whom most suspect, and how many do.
    pub suspect: Option<(rumormill_core::NodeId, u32)>,
    pub log: Log,
    /// The charts' data.
    pub series: Series,
    /// Why something was not possible.
    pub refused: Option<String>,
    pub help: bool,
    /// Is the meter in sight?
    pub meter: bool,
    /// Do single keys work?
    pub keys: bool,
}

impl View {
    /// The page as a visitor finds it, paused at the start of the first preset; and the commands that begin it.
    pub fn new() -> (Self, Vec<Command>) {
        let preset = &presets::all()[0];
        let mut view = Self {
            began_as: preset.setup.clone(),
            own_name: OWN.to_owned(),
            setup: preset.setup.clone(),
            preset: preset.name,
            script: preset.script.clone(),
            speed: preset.speed,
            view_kind: preset.view_kind.unwrap_or_default(),
            window_us: WINDOWS[1].0,
            stride: 1,
            parts: 1,
            keys: true,
            ..Self::default()
        };
        let commands = view.start();
        (view, commands)
    }

    /// The page before a recording is open.
    pub fn for_replay() -> Self {
        let (mut view, _) = Self::new();
        (view.scenario, view.preset, view.run, view.is_replay) = (None, "", 0, true);
        view
    }

    pub fn act(&mut self, action: Action) -> Vec<Command> {
        if self.is_out_of_place(&action) {
            return Vec::new();
        }
        if self.told_run == self.run {
            // Whoever goes on has read it.
            self.refused = None;
        }
        self.leave_story_for(&action);
        match action {
            Action::Story(wish) => return self.move_story(wish),
            Action::Preset(name) => return self.take_preset(&name),
            Action::OpenFile(given) => return self.open_file(*given),
            Action::DismissFile => self.not_opened = None,
            Action::OpenLink(Ok(opened)) => return self.open_link(*opened),
            Action::OpenLink(Err(why)) => self.link_note = Some(LinkNote::Refused(why)),
            Action::TakeOver(handover) => return self.take_over(*handover),
            Action::Edit(edit) => return self.set_up(self.setup.clone().edited(edit)),
            Action::NewRun | Action::StartOver => return self.start(),
            Action::NewSeed(seed) => {
                self.setup = self.setup.clone().with(Field::Seed, seed.to_string());
                return self.start();
            }
            Action::Open(seed) => return self.open(seed),
            Action::PlayPause if !self.has_run() => {}
            Action::PlayPause => {
                let playing = !self.playing;
                self.stand_still();
                self.playing = playing;
            }
            Action::Pause => self.stand_still(),
            Action::StepEvent => {
                self.stand_still();
                return vec![Command::Step { look: self.look() }];
            }
            Action::BackEvent => {
                self.stand_still();
                return vec![Command::StepBack { look: self.look() }];
            }
            Action::StepRound => {
                self.stand_still();
                self.goal_us = Some(self.now_us + self.interval_us());
            }
            Action::BackRound => self.seek(self.now_us.saturating_sub(self.interval_us())),
            Action::Seek(to_us) => self.seek(to_us),
            Action::ToEnd => self.seek(self.end_us),
            Action::Fork if self.scenario.is_some() => {
                self.stand_still();
                return vec![Command::Fork { look: self.look() }];
            }
            Action::Fork => {}
            Action::Branch(branch) => {
                self.stand_still();
                // On a slow machine it takes more than one tick to come as far there as here.
                let end_us = self.branches.get(branch as usize).map_or(0, |branch| branch.end_us);
                self.goal_us = Some(self.now_us.min(end_us));
                return vec![Command::Switch { branch, look: self.look() }];
            }
            Action::Legible(legible) => self.legible = legible,
            Action::Speed(speed) => self.speed = speed.clamp(SPEED_MIN, SPEED_MAX),
            Action::Select(node) => return self.select(node),
            Action::SelectBy(steps) => return self.select_by(steps),
            Action::SelectByRows(rows) => return self.select_by(rows * i64::from(self.stride)),
            Action::Do(operation) => return self.perform(operation),
            Action::Fault(fault, node) => return self.inflict(fault, node),
            Action::Try(trial) => return self.attempt(trial),
            Action::CutHalves => return self.cut_halves(),
            Action::Write => return self.write(),
            Action::Increment => {
                let key = self.form.counter.clone();
                return self.at_selected(|node| Operation::Increment { node, key: key.clone(), by: 1 });
            }
            Action::DeleteKey => {
                let key = self.form.key.clone();
                return self.at_selected(|node| Operation::Delete { node, key: key.clone() });
            }
            Action::AskOther(what) => return self.ask_other(what),
            Action::Other(other) => self.form.other = other,
            Action::OtherNamed => {
                return self.form.between.map(|fault| self.inflict(fault, None)).unwrap_or_default();
            }
            // Which message that is shows in the frame, which the place keeps.
            Action::DropNext => {}
            Action::Key(key) => self.form.key = key,
            Action::Value(value) => self.form.value = value,
            Action::Counter(counter) => self.form.counter = counter,
            Action::ViewKind(view_kind) => {
                (self.view_kind, self.view_kind_is_own) = (view_kind, true);
                return self.ask();
            }
            Action::ViewQuery(view_query) => return self.go_to(view_query),
            Action::Window(window_us) => {
                self.window_us = window_us;
                return self.ask();
            }
            Action::ByWrite(write) => {
                self.write = write;
                return self.ask();
            }
            Action::MessageOf(id, number) => {
                let from = (0..self.nodes()).find(|&node| self.name(node).as_ref() == Some(&id));
                return self.act(Action::Message(from.map(|from| MessageRef::Number(from, number))));
            }
            Action::Message(message) => {
                (self.message, self.message_line) = (message, None);
                if message.is_some() {
                    self.side = Side::Chosen;
                } else if self.selected.is_none() {
                    self.side = Side::Home;
                }
                return self.ask();
            }
            Action::Side(side) => self.side = side,
            Action::Back => return self.back(),
            Action::Steps => self.steps = !self.steps,
            Action::Beliefs(beliefs) => self.beliefs = beliefs,
            Action::Filter(edit) => self.filter.edit(edit),
            Action::OnlySelected(only) => {
                self.filter.node = self.selected.filter(|_| only).and_then(|node| self.name(node));
            }
            Action::Page(page) => {
                self.page = page.min(self.pages().saturating_sub(1));
                return self.ask();
            }
            Action::Dismiss => self.refused = None,
            Action::DismissLink => self.link_note = None,
            Action::Help(open) => self.help = open,
            Action::Meter => self.meter = !self.meter,
            Action::Keys(on) => self.keys = on,
        }
        Vec::new()
    }

    /// The newest lines that the filter takes, newest first.
    pub fn shown_lines(&self, count: usize) -> Vec<Line> {
        self.log.newest(&self.filter, self.now_us, count)
    }

    pub fn nodes(&self) -> u32 {
        if let Some(replay) = &self.replay {
            return replay.names.len() as u32;
        }
        self.scenario.as_ref().map_or(0, |scenario| scenario.nodes)
    }

    /// What was done to the cluster until now.
    pub(in crate::lab) fn done(&self) -> impl Iterator<Item = &Operation> {
        self.series
            .operations()
            .iter()
            .filter(|(at_us, _)| *at_us <= self.now_us)
            .map(|(_, operation)| operation)
    }

    pub fn pages(&self) -> u32 {
        self.nodes().div_ceil(ROWS_PER_PAGE)
    }

    pub fn name(&self, node: u32) -> Option<rumormill_core::NodeId> {
        if let Some(replay) = &self.replay {
            return replay.names.get(node as usize).cloned();
        }
        self.scenario.as_ref().filter(|scenario| node < scenario.nodes).map(|scenario| scenario.node_id(node))
    }

    /// What a node is called wherever it is named; nothing if it is not there.
    pub fn called(&self, node: u32) -> String {
        self.name(node).map_or_else(String::new, |name| name.to_string())
    }

    /// What a sweep runs with other seeds.
    pub fn plan(&self) -> Option<Plan> {
        let scenario = self.scenario.as_ref()?;
        Some(Plan::new(scenario, &self.script_for(scenario.nodes)))
    }

    fn open(&mut self, seed: u64) -> Vec<Command> {
        self.setup = self.setup.clone().with(Field::Seed, seed.to_string());
        self.changed = true;
        self.start()
    }

    pub fn standing(&self) -> Standing {
        match () {
            () if !self.has_run() => Standing::Nothing,
            () if self.told_run == self.run => Standing::of(&self.spread),
            // The worker has not told of it yet, or could not start it.
            () if self.refused.is_none() => Standing::Starting,
            () => Standing::Nothing,
        }
    }

    /// What was sent since the latest write, until all had it.
    pub fn of_change(&self) -> Option<Sent> {
        let since_us = self.spread.since_us?;
        let complete_us = self.spread.complete_us;
        let (before, after) = self.series.around(since_us, complete_us.unwrap_or(since_us))?;
        let now = self.totals;
        // There is a point for the moment at which the last one learned it, but for now there need be none.
        let (messages, payload, bytes) = match complete_us {
            Some(_) => (after.messages, after.payload, after.bytes),
            None => (now.messages, now.payload, now.bytes),
        };
        Some(Sent {
            is_whole: complete_us.is_some(),
            messages: messages.saturating_sub(before.messages),
            payload: payload.saturating_sub(before.payload),
            bytes: bytes.saturating_sub(before.bytes),
        })
    }

    /// The tree along which news is forwarded, if the strategy has one.
    pub fn tree(&self) -> Option<BroadcastTree> {
        BroadcastTree::of(&self.scenario.as_ref()?.tuning, self.zone_count() > 1)
    }

    /// The moment at the right end of the time bar.
    pub fn scale_us(&self) -> u64 {
        scale_us(self.replay.is_some(), self.end_us.max(self.now_us))
    }

    /// Is the run at its start, with nothing done to it?
    pub fn is_fresh(&self) -> bool {
        self.now_us == 0 && self.series.operations().is_empty()
    }

    /// Does the setup ask for another number of nodes or another seed than the run has?
    pub fn wants_new_run(&self) -> bool {
        let asked = self.setup.scenario().ok();
        let asked = asked.map(|asked| (asked.nodes, asked.seed));
        asked.is_some_and(|asked| Some(asked) != self.scenario.as_ref().map(|s| (s.nodes, s.seed)))
    }

    pub(in crate::lab) fn stand_still(&mut self) {
        (self.playing, self.goal_us, self.seek_us, self.on_way) = (false, None, None, false);
        (self.is_show, self.stops_us) = (false, None);
    }

    /// Plays the first preset by itself, from just before its write until all have it.
    pub fn begin_show(&mut self) {
        self.play_from(SHOW_FROM_US);
        self.is_show = true;
    }

    /// Plays a run that has just begun, and skips what comes before this moment.
    pub fn play_from(&mut self, from_us: u64) {
        (self.playing, self.goal_us) = (self.has_run(), (from_us > 0).then_some(from_us));
    }

    /// Plays the run that a link has just opened from its start to the link's moment, in place of going there at once.
    pub fn play_link(&mut self) {
        (self.playing, self.legible, self.speed) = (true, true, presets::REAL_TIME);
        self.stops_us = self.seek_us.take();
    }

    pub(in crate::lab) fn seek(&mut self, to_us: u64) {
        self.stand_still();
        self.seek_us = self.has_run().then_some(to_us);
    }

    pub(in crate::lab) fn interval_us(&self) -> u64 {
        if let Some(replay) = &self.replay {
            return replay.round_us;
        }
        self.scenario.as_ref().map_or(0, |scenario| scenario.tuning.interval_us.as_micros())
    }

    /// The jump that the user wants, once. It may take several reports, which the goal counts on.
    pub fn take_seek(&mut self) -> Option<Command> {
        let to_us = self.seek_us.take()?;
        self.goal_us = Some(to_us);
        Some(Command::Seek { to_us, look: self.look() })
    }

    pub(in crate::lab) fn ask(&self) -> Vec<Command> {
        vec![Command::Look(self.look())]
    }
}

#[cfg(test)]
#[path = "state_tests.rs"]
pub(super) mod tests;
