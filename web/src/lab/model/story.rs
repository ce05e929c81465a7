//! The story: an eight-step gossip tutorial. Each scene applies operations to a simulated cluster, plays
//! until they take effect, and describes the result with figures measured in that simulation.

use crate::draw::views::ViewKind;
use crate::format::{hops, span};
use crate::lab::model::action::Action;
use crate::lab::model::presets;
use crate::lab::model::state::Simulation;
pub use crate::lab::model::story_state::Move;
use crate::lab::model::story_state::{Phase, Story};
use crate::protocol::{Command, Operation};
use crate::route::{Route, Section};
use crate::viewer::model::action::Side;
use crate::viewer::model::action::ViewAction;
use crate::viewer::model::pace::{REAL_TIME, SLOW};
use rumormill_core::Strategy;

/// The number of steps in the tutorial.
pub const STEPS: u8 = SCENES[SCENES.len() - 1].step;

/// The playback speed for tutorial scenes that show several network round trips, as a base-10 exponent; 0 is
/// real time.
const CALM: f64 = -0.55;

/// The simulated time that a tutorial scene is given to finish, in microseconds. It is used when the user
/// jumps to a scene that rewinds the simulation, because the preceding scene must be simulated first.
const RESULT_US: u64 = 3_000_000;

/// One scene of the tutorial: its operations, view and caption. Each numbered step has one or more scenes.
#[derive(Debug)]
struct Scene {
    step: u8,
    title: &'static str,
    /// The label of the button that leads to this scene.
    button: &'static str,
    /// The simulated time at which the scene starts, in milliseconds. If it is earlier than the previous
    /// scene, the simulation rewinds and starts an alternative history.
    at_ms: u64,
    /// The scene's gossip strategy. If it differs from the previous scene's, a new simulation starts.
    strategy: Strategy,
    view_kind: ViewKind,
    speed: f64,
    operations: fn() -> Vec<Operation>,
    is_over: fn(&Simulation) -> bool,
    /// The caption shown while this scene is playing. Once the scene has ended, the text from `result`
    /// replaces it.
    during: &'static str,
    result: fn(&Simulation, &Story) -> String,
}

const FIRST: Scene = Scene {
    step: 1,
    title: "One copy on every node",
    button: "",
    at_ms: 500,
    strategy: Strategy::Hybrid,
    view_kind: ViewKind::Tree,
    speed: SLOW,
    operations: || vec![write(0, "water")],
    is_over: |_| true,
    during: "",
    result: |_, _| {
        "Fifty computers, called nodes, each keep a copy of the same data: a replica. There is no \
         leader. n00 has just written a new value. Green nodes have it; hollow nodes do not yet."
            .into()
    },
};

const CUT: Scene = Scene {
    step: 5,
    title: "The network splits",
    button: "Split the network",
    at_ms: 5_000,
    view_kind: ViewKind::Ring,
    operations: || vec![Operation::Cut((25..50).collect())],
    result: |_, _| {
        "No message passes between the halves: a network partition. Both halves still accept writes. \
         A node that does not respond is first suspected, then marked down until it responds again. \
         This failure detector is called SWIM."
            .into()
    },
    ..FIRST
};

const HEAL: Scene = Scene {
    step: 6,
    title: "The halves reconnect",
    button: "Heal the network",
    at_ms: 8_500,
    speed: CALM,
    operations: || vec![Operation::Heal],
    is_over: |sim| sim.viewer.latest.spread.converged,
    during: "Every second, each node compares a hash of its data with another node. If the hashes differ, \
        they exchange the missing writes. This is anti-entropy.",
    result: |sim, _| {
        format!(
            "Anti-entropy sent the missing writes, and all {} nodes agree. The drink is coffee, the \
             later write (last-writer-wins). Both visits count, because the counter is a CRDT: a data \
             type whose copies merge automatically.",
            sim.viewer.latest.spread.up
        )
    },
    ..CUT
};

const SCENES: &[Scene] = &[
    FIRST,
    Scene {
        step: 2,
        title: "The write spreads",
        button: "Spread the write",
        speed: SLOW - 0.3,
        operations: Vec::new,
        is_over: has_spread,
        during: "n00 sends the write to several nodes, and some of them forward it to the rest.",
        result: |sim, _| {
            format!(
                "n00 sent the write to several nodes, and some of them forwarded it: a gossip broadcast. \
                 All {} have it after {} and {}. Ten times as many nodes need one more hop.",
                sim.viewer.latest.spread.up,
                hops(sim.viewer.latest.spread.hops),
                span(took_us(sim))
            )
        },
        ..FIRST
    },
    Scene {
        step: 3,
        title: "A node crashes",
        button: "Crash n20",
        at_ms: 1_500,
        operations: || vec![Operation::Crash(20)],
        result: |_, _| {
            "n20 has crashed, and nine nodes receive their writes through it. No other node knows \
             yet, because failure detection takes time."
                .into()
        },
        ..FIRST
    },
    Scene {
        step: 4,
        title: "The write takes a detour",
        button: "Write again",
        at_ms: 1_500,
        speed: SLOW - 0.3,
        operations: || vec![write(0, "juice")],
        is_over: |sim| sim.viewer.latest.spread.informed >= 40,
        during: "n00 sends to the same nodes as before. Its message to n20 is lost.",
        result: |sim, _| {
            format!(
                "The message to n20 was lost, and {} nodes are still waiting: their replicas are \
                 stale. Click a hollow node to see why.",
                sim.viewer.latest.spread.up - sim.viewer.latest.spread.informed
            )
        },
        ..FIRST
    },
    Scene {
        step: 4,
        title: "The write takes a detour",
        button: "Continue",
        at_ms: 1_500,
        view_kind: ViewKind::Propagation,
        speed: SLOW - 0.3,
        operations: Vec::new,
        is_over: has_spread,
        during: "n00 detects that its link to n20 is broken, and sends to the nine nodes itself.",
        result: |sim, _| {
            format!(
                "n00 detected the broken link and sent to the nine nodes itself. All {} have the \
                 write after {}. This is fault tolerance: a write is lost only if every node that has \
                 it loses its data.",
                sim.viewer.latest.spread.up,
                span(took_us(sim))
            )
        },
        ..FIRST
    },
    CUT,
    Scene {
        button: "Write on the right",
        operations: || vec![visit(0), write(0, "tea")],
        is_over: |sim| sim.viewer.latest.spread.informed >= 24,
        during: "n00 sets the drink to tea and counts a visit.",
        result: |_, _| {
            "n00 has set the drink to tea and counted a visit. Its half has the write and is green. \
             The other half receives nothing."
                .into()
        },
        ..CUT
    },
    Scene {
        button: "Write on the left",
        at_ms: 5_500,
        operations: || vec![visit(25), write(25, "coffee")],
        is_over: |sim| sim.viewer.latest.spread.informed >= 25,
        during: "n25 sets the drink to coffee and counts a visit. Green nodes have this latest write.",
        result: |_, _| {
            "The green half has coffee, the hollow half has tea, and each has counted one visit. The \
             replicas have diverged. Click a node to see its data."
                .into()
        },
        ..CUT
    },
    HEAL,
    Scene {
        step: 7,
        title: "Change the past",
        button: "What if it had healed sooner?",
        at_ms: 6_500,
        during: "The run rewinds, and the partition heals two seconds earlier.",
        result: |sim, story| {
            format!(
                "With the earlier heal, all nodes have coffee {} after the write instead of {}. This \
                 is a deterministic simulation: you can drag the timeline back in any run and try \
                 something else. Both branches are kept below.",
                span(took_us(sim)),
                span(story.took_before_us)
            )
        },
        ..HEAL
    },
    Scene {
        step: 8,
        title: "Broadcast and anti-entropy",
        button: "Why not only compare?",
        strategy: Strategy::Random,
        view_kind: ViewKind::Ring,
        speed: REAL_TIME,
        is_over: has_spread,
        during: "This cluster does not broadcast. Each node only compares its data with one other node every second.",
        result: |sim, _| {
            format!(
                "Anti-entropy alone took {} in this run, but it repairs any loss. A broadcast is \
                 fast, but can lose messages. Nodes use both, so all replicas converge: eventual \
                 consistency.",
                span(took_us(sim))
            )
        },
        ..FIRST
    },
];

/// The tutorial text and button shown above the cluster diagram.
#[derive(Clone, Debug, PartialEq)]
pub struct Caption {
    /// The tutorial step, numbered from 1.
    pub step: u8,
    pub title: &'static str,
    pub text: String,
    /// The label and action of the button that continues the tutorial; `None` after the last scene.
    pub button: Option<(&'static str, Move)>,
    pub is_playing: bool,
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
        let next = SCENES.get(story.scene + 1).map(|next| (next.button, Move::Next));
        let (text, button) = match story.phase {
            Phase::Left => (
                "The story is paused while you explore the cluster.".into(),
                Some(("Resume the story", Move::To(step))),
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

    pub(super) fn move_story(&mut self, wish: Move) -> Vec<Command> {
        let (scene, goes_on) = match (wish, self.story) {
            (Move::To(step), _) => (SCENES.iter().position(|scene| scene.step == step).unwrap_or(0), false),
            (Move::Next, Some(Story { scene, phase: Phase::Over, .. })) if scene + 1 < SCENES.len() => {
                (scene + 1, SCENES[scene].strategy == SCENES[scene + 1].strategy)
            }
            (Move::Next, _) => return Vec::new(),
            (Move::Close, story) => {
                self.story = None;
                if story
                    .is_some_and(|it| it.phase != Phase::Left && SCENES[it.scene].strategy != FIRST.strategy)
                {
                    return self.dispatch(Action::Preset(presets::all()[0].name.into()));
                }
                return Vec::new();
            }
        };
        let Scene { view_kind, speed, .. } = SCENES[scene];
        let mut commands = if goes_on { Vec::new() } else { self.catch_up(scene) };
        (self.viewer.display.view_kind, self.viewer.display.view_kind_is_own, self.viewer.playback.speed) =
            (view_kind, true, speed);
        (self.viewer.selection.write, self.viewer.display.side) = (None, Side::Home);
        self.story = Some(Story { scene, phase: Phase::CatchingUp, took_before_us: 0 });
        commands.extend(self.viewer.select(None));
        commands
    }

    /// Starts a new simulation that replays the operations of the tutorial scenes before `scene`, so that the
    /// user can jump to that scene.
    fn catch_up(&mut self, scene: usize) -> Vec<Command> {
        let Scene { strategy, at_ms, .. } = SCENES[scene];
        let before = SCENES[..scene].iter().filter(|before| before.strategy == strategy);
        let script =
            before.clone().flat_map(|it| (it.operations)().into_iter().map(|what| (it.at_ms * 1_000, what)));
        self.load(&presets::all()[0]);
        (self.settings.setup.strategy, self.origin.script, self.origin.script_is_exact) =
            (strategy, script.collect(), true);
        (self.settings.changed, self.viewer.playback.slow_motion) = (strategy != FIRST.strategy, false);
        let commands = self.start();
        let later = before.map(|before| before.at_ms).find(|before_ms| *before_ms > at_ms);
        self.viewer.seek(later.map_or(at_ms * 1_000, |at_ms| at_ms * 1_000 + RESULT_US));
        commands
    }

    /// Moves the current scene to its next phase after a worker report. Returns the commands to send, or
    /// `None` if nothing changed.
    pub fn advance_story(&mut self) -> Option<Vec<Command>> {
        let mut story = self.story.filter(|_| {
            self.viewer.latest.run == self.viewer.run
                && self.viewer.playback.seek_us.or(self.viewer.playback.goal_us).is_none()
        })?;
        let (scene, done) = (&SCENES[story.scene], self.viewer.done().count());
        let (operations, mut commands) = ((scene.operations)(), self.viewer.request_report());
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

fn has_spread(sim: &Simulation) -> bool {
    sim.viewer.latest.spread.complete_us.is_some()
}

/// Returns how long the latest write took to reach all nodes.
fn took_us(sim: &Simulation) -> u64 {
    sim.viewer
        .latest
        .spread
        .complete_us
        .zip(sim.viewer.latest.spread.since_us)
        .map_or(0, |(end_us, since_us)| end_us - since_us)
}

fn write(node: u32, drink: &str) -> Operation {
    Operation::Write { node, key: "drink".into(), value: drink.into() }
}

fn visit(node: u32) -> Operation {
    Operation::Increment { node, key: "visits".into(), by: 1 }
}

#[cfg(test)]
#[path = "story_tests.rs"]
mod tests;
