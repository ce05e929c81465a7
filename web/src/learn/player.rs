//! Plays a run on the stage, in step with the browser's clock.

use super::model::run::{NodeAction, Run, node_name};
use crate::draw::stage::{MenuItem, Moment, Scene};
use yew::Callback;

/// Maximum real time that one frame covers, in milliseconds. A run therefore pauses while the stage requests no scenes.
const FRAME_MAX_MS: f64 = 100.0;

pub(crate) struct Player {
    pub run: Run,
    /// The time of the previous scene, in milliseconds. `None` before the first one.
    shown_at_ms: Option<f64>,
}

impl Player {
    pub(crate) fn new(run: Run) -> Self {
        Self { run, shown_at_ms: None }
    }

    /// Advances the run to `moment`, and returns its scene.
    pub(crate) fn play(&mut self, moment: Moment) -> Scene {
        let previous_ms = self.shown_at_ms.replace(moment.now_ms).unwrap_or(moment.now_ms);
        if moment.is_still {
            self.run.finish();
        } else {
            self.run.advance((moment.now_ms - previous_ms).min(FRAME_MAX_MS) as f32);
        }
        self.run.scene()
    }

    /// Returns the menu of the node with this name.
    pub(crate) fn menu(&self, name: &str, on_action: &Callback<(NodeAction, u32)>) -> Vec<MenuItem> {
        let Some(node) = (0..self.run.sim.nodes()).find(|node| node_name(*node) == name) else {
            return Vec::new();
        };
        let item = |action| {
            let (label, testid) = match action {
                NodeAction::Write => ("Write here", "node-write"),
                NodeAction::Crash => ("Crash", "node-crash"),
                NodeAction::Revive => ("Bring back", "node-revive"),
            };
            MenuItem { label: label.to_owned(), testid, onclick: on_action.reform(move |()| (action, node)) }
        };
        self.run.actions_at(node).into_iter().map(item).collect()
    }
}
