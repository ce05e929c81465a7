//! The story: an eight-step gossip tutorial. Each scene applies operations to a simulated cluster, plays
//! until they take effect, and describes the result with figures measured in that simulation.

use super::scenes::{DEFAULT_CLUSTER, SCENES, Scene, took_us};
use crate::lab::model::action::Action;
use crate::lab::model::presets;
use crate::lab::model::state::Simulation;
pub use crate::lab::model::story_state::Move;
use crate::lab::model::story_state::{Phase, Story};
use crate::protocol::Command;
use crate::protocol::TimedOperation;
use crate::route::{Route, Section};
use crate::setup::Field;
use crate::viewer::model::action::Side;
use crate::viewer::model::action::ViewAction;

/// The simulated time that a tutorial scene is given to finish, in microseconds. It is used when the user
/// jumps to a scene that rewinds the simulation, because the preceding scene must be simulated first.
const RESULT_US: u64 = 3_000_000;

/// The tutorial text and button shown above the cluster diagram.
#[derive(Clone, Debug, PartialEq)]
pub struct Caption {
    /// The tutorial step, numbered from 1.
    pub step: u8,
    pub title: &'static str,
    pub text: String,
    /// The label and action of the button that continues the tutorial; `None` after the last scene.
    pub button: Option<StoryButton>,
    pub is_playing: bool,
}

/// The button that continues the tutorial.
#[derive(Clone, Debug, PartialEq)]
pub struct StoryButton {
    pub label: &'static str,
    pub movement: Move,
}

/// Returns the URL fragment that opens the tutorial's first step.
pub fn address() -> String {
    Route::to(Section::Lab, "story=1").to_string()
}

impl Simulation {
    /// Returns the current tutorial step, or `None` if the tutorial is closed or the user has interrupted it.
    pub fn story_step(&self) -> Option<u8> {
        self.story.filter(|story| story.phase != Phase::Left).map(|story| SCENES[story.scene].step)
    }

    /// Returns the caption of the current tutorial scene, if the tutorial is open.
    pub fn story_caption(&self) -> Option<Caption> {
        let story = self.story.as_ref()?;
        let Scene { step, title, during, result, .. } = SCENES[story.scene];
        let next =
            SCENES.get(story.scene + 1).map(|next| StoryButton { label: next.button, movement: Move::Next });
        let (text, button) = match story.phase {
            Phase::Left => (
                "The story is paused while you explore the cluster.".into(),
                Some(StoryButton { label: "Resume the story", movement: Move::To(step) }),
            ),
            Phase::Over => (result(self, story), next),
            _ => (during.into(), next),
        };
        Some(Caption {
            step,
            title,
            text,
            button,
            is_playing: !matches!(story.phase, Phase::Over | Phase::Left),
        })
    }

    pub(super) fn move_story(&mut self, movement: Move) -> Vec<Command> {
        let (scene, continues_run) = match (movement, self.story) {
            (Move::To(step), _) => (SCENES.iter().position(|scene| scene.step == step).unwrap_or(0), false),
            (Move::Next, Some(Story { scene, phase: Phase::Over, .. })) if scene + 1 < SCENES.len() => {
                (scene + 1, SCENES[scene].cluster == SCENES[scene + 1].cluster)
            }
            (Move::Next, _) => return Vec::new(),
            (Move::Close, story) => {
                self.story = None;
                if story.is_some_and(|story| {
                    story.phase != Phase::Left && SCENES[story.scene].cluster != DEFAULT_CLUSTER
                }) {
                    return self.dispatch(Action::Preset(presets::all()[0].name.into()));
                }
                return Vec::new();
            }
        };
        let Scene { view_kind, speed, .. } = SCENES[scene];
        let mut commands = if continues_run { Vec::new() } else { self.catch_up(scene) };
        self.viewer.display.view_kind = view_kind;
        self.viewer.display.view_kind_is_own = true;
        self.viewer.playback.speed = speed;
        self.viewer.selection.write = None;
        self.viewer.display.side = Side::Home;
        self.story = Some(Story { scene, phase: Phase::CatchingUp, took_before_us: 0 });
        commands.extend(self.viewer.select(None));
        commands
    }

    /// Starts a new simulation that replays the operations of the tutorial scenes before `scene`, so that the
    /// user can jump to that scene.
    fn catch_up(&mut self, scene: usize) -> Vec<Command> {
        let Scene { cluster, at_ms, .. } = SCENES[scene];
        let before = SCENES[..scene].iter().filter(|before| before.cluster == cluster);
        let script = before.clone().flat_map(|scene| {
            (scene.operations)().into_iter().map(|what| TimedOperation::new(scene.at_ms * 1_000, what))
        });
        self.load(&presets::all()[0]);
        self.settings.setup.strategy = cluster.strategy;
        self.origin.script = script.collect();
        self.origin.script_is_exact = true;
        self.settings.setup = self.settings.setup.clone().with(Field::Nodes, cluster.nodes.to_string());
        self.settings.changed = cluster != DEFAULT_CLUSTER;
        self.viewer.playback.slow_motion = false;
        let commands = self.start();
        let later = before.map(|before| before.at_ms).find(|before_ms| *before_ms > at_ms);
        self.viewer.seek(later.map_or(at_ms * 1_000, |at_ms| at_ms * 1_000 + RESULT_US));
        commands
    }

    /// Moves the current scene to its next phase after a worker report. Returns the commands to send, or
    /// `None` if nothing changed.
    pub fn advance_story(&mut self) -> Option<Vec<Command>> {
        let mut story = self.story?;
        let is_seeking = self.viewer.playback.seek_us.is_some() || self.viewer.playback.target_us.is_some();
        if is_seeking || self.viewer.latest.run != self.viewer.run {
            return None;
        }
        let scene = &SCENES[story.scene];
        let done = self.viewer.applied_operations().count();
        let operations = (scene.operations)();
        let mut commands = self.viewer.request_report();
        story.phase = match story.phase {
            Phase::CatchingUp if operations.is_empty() => Phase::Acting(done),
            Phase::CatchingUp => {
                story.took_before_us = took_us(self);
                self.viewer.seek(scene.at_ms * 1_000);
                Phase::Seeking
            }
            Phase::Seeking => {
                let expected = done + operations.len();
                commands = self.perform_all(operations);
                Phase::Acting(expected)
            }
            Phase::Acting(expected) if done < expected => return None,
            Phase::Acting(_) | Phase::Playing if (scene.is_over)(self) => {
                self.viewer.playback.pause();
                Phase::Over
            }
            Phase::Acting(_) => {
                self.viewer.playback.playing = true;
                Phase::Playing
            }
            Phase::Playing | Phase::Over | Phase::Left => return None,
        };
        self.story = Some(story);
        Some(commands)
    }

    /// Interrupts the tutorial if `action` changes the playback position or the simulation, because the
    /// tutorial's captions would no longer match what is shown.
    pub(super) fn leave_story_for(&mut self, action: &Action) {
        let Some(story) = &mut self.story else { return };
        match action {
            Action::Preset(_) | Action::TakeOver(_) | Action::OpenLink(Ok(_)) => self.story = None,
            Action::Story(_) => {}
            Action::View(action) if action.only_inspects() => {}
            Action::View(ViewAction::Pause) if story.phase == Phase::Over => {}
            Action::View(ViewAction::PlayPause) if story.phase == Phase::Playing => {}
            _ => story.phase = Phase::Left,
        }
    }
}

#[cfg(test)]
#[path = "story_tests.rs"]
mod tests;
