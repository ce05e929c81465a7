//! Translates user actions into cluster operations, and reports an error if the user has not selected a node
//! or filled in a required field. The `operation` module maps the operations to simulator actions.

use crate::draw::views::ViewKind;
use crate::lab::model::action::QuickAction;
use crate::lab::model::faults::{Effect, Fault};
use crate::lab::model::state::Simulation;
use crate::protocol::service::{BAD_PREFIX, CONFIG_KEY};
use crate::protocol::{Command, Flight, Frame, MessageRef, NodeState, Operation, SimCommand};
use crate::viewer::model::action::Side;
use crate::viewer::model::pace::{REAL_TIME, SLOW};
use rumormill_core::Strategy;

impl Simulation {
    pub(crate) fn perform(&mut self, operation: Operation) -> Vec<Command> {
        self.perform_all(vec![operation])
    }

    pub(super) fn perform_all(&mut self, operations: Vec<Operation>) -> Vec<Command> {
        self.viewer.rejection = None;
        self.viewer.playback.seeking_link = false;
        self.link_note = None;
        vec![SimCommand::Do { operations }.into()]
    }

    /// Performs an action that needs no selected node, and resumes playback to show its effect.
    pub(crate) fn quick_action(&mut self, quick_action: QuickAction) -> Vec<Command> {
        let commands = match (quick_action, self.pick_running_node()) {
            (QuickAction::Cut, _) => self.cut_halves(),
            (QuickAction::Heal, _) => self.perform(Operation::Heal),
            (_, None) => {
                self.viewer.rejection =
                    Some("No node is running. Restart a node, or start a new run.".to_owned());
                Vec::new()
            }
            (QuickAction::Configure { is_bad, is_rollout }, Some(node)) => {
                let quality = if is_bad { BAD_PREFIX } else { "good" };
                let value = format!("{quality} {}", self.viewer.applied_operations().count());
                if is_rollout {
                    self.perform(Operation::RollOut { node, value })
                } else {
                    self.perform(Operation::Write { node, key: CONFIG_KEY.to_owned(), value })
                }
            }
            (QuickAction::Crash, Some(node)) => self.perform(Operation::Crash(node)),
            (QuickAction::Write, Some(node)) => {
                let key = self.form.key.clone();
                let value = self.form.value.clone();
                self.form.propose();
                // The tree view always draws the broadcast tree for a write by the first node. This write can
                // start at any node, so switch to the view that shows its actual route.
                if self.viewer.display.view_kind == ViewKind::Tree && !self.viewer.display.view_kind_is_own {
                    self.viewer.display.view_kind = ViewKind::Propagation;
                }
                self.perform(Operation::Write { node, key, value })
            }
        };
        if !commands.is_empty() {
            self.viewer.playback.pause();
            self.viewer.playback.playing = true;
            // Slow playback down for a broadcast, which is too fast to see. Use at least real time for
            // everything else, because failure detection and recovery from a partition take seconds.
            let is_quick = matches!(self.viewer.strategy(), Some(Strategy::Tree | Strategy::Hybrid))
                && !self.viewer.latest.spread.is_partitioned;
            self.viewer.playback.speed = match quick_action {
                QuickAction::Write if is_quick => self.viewer.playback.speed.min(SLOW),
                _ => self.viewer.playback.speed.max(REAL_TIME),
            };
        }
        commands
    }

    /// Picks a running node. The choice changes each time an operation is applied to the cluster.
    fn pick_running_node(&self) -> Option<u32> {
        let is_up =
            |node: &u32| self.viewer.latest.marks.get(*node as usize).is_some_and(|mark| mark.state.is_up());
        // Start at node 7 to avoid node 0, the writer in most presets. Move on by 17 nodes per operation, so
        // that successive choices are far apart.
        let first = 7 + 17 * self.viewer.latest.series.operations().len() as u32;
        let nodes = self.viewer.nodes();
        (0..nodes).map(|step| (first + step) % nodes).find(is_up)
    }

    /// Applies an operation to the selected node. If no node is selected, it shows an error that asks the
    /// user to select one.
    pub(crate) fn at_selected(&mut self, operation: impl FnOnce(u32) -> Operation) -> Vec<Command> {
        match self.viewer.selection.node {
            Some(node) => self.perform(operation(node)),
            None => self.prompt_selection(),
        }
    }

    pub(super) fn prompt_selection(&mut self) -> Vec<Command> {
        self.viewer.rejection =
            Some("Select a node first: click it, or use the arrow keys in the diagram.".to_owned());
        Vec::new()
    }

    /// Prompts for the second node of the two-node fault `what`. The selected node must be running, because
    /// the inspector shows the field for the second node only for running nodes.
    pub(crate) fn prompt_other(&mut self, what: &'static Fault) -> Vec<Command> {
        let is_up = self.viewer.state_of_selected().is_none_or(NodeState::is_up);
        if self.viewer.selection.node.is_none() {
            return self.prompt_selection();
        }
        if is_up {
            self.form.pending_link_fault = Some(what);
            self.viewer.display.side = Side::Chosen;
            self.viewer.rejection = None;
        } else {
            self.viewer.rejection = Some("The selected node is not running. Restart it first.".to_owned());
        }
        Vec::new()
    }

    /// Applies a fault to `node` or the selected node. A two-node fault reads its second node from the
    /// inspector's "Other node" field.
    pub(crate) fn inject_fault(&mut self, fault: &Fault, node: Option<u32>) -> Vec<Command> {
        let Some(node) = node.or(self.viewer.selection.node) else { return self.prompt_selection() };
        match (fault.effect, self.find_node(self.form.other_node.trim()).filter(|other| *other != node)) {
            (Effect::Node(operations), _) => self.perform_all(operations(node)),
            (Effect::Link(operations), Some(other)) => {
                self.form.pending_link_fault = None;
                self.perform_all(operations(node, other))
            }
            (Effect::Link(_), None) => {
                let last = self.viewer.display_name(self.viewer.nodes().saturating_sub(1));
                self.viewer.rejection = Some(format!(
                    "Enter a node from {} to {last}, other than the selected one.",
                    self.viewer.display_name(0)
                ));
                Vec::new()
            }
        }
    }

    /// Finds a node by name, or by number if the names are generated.
    fn find_node(&self, text: &str) -> Option<u32> {
        let is_numbered = self.viewer.scenario().is_some_and(|scenario| scenario.names.is_empty());
        let number = || text.trim_start_matches('n').parse().ok().filter(|node| *node < self.viewer.nodes());
        let named = (0..self.viewer.nodes()).find(|node| self.viewer.display_name(*node) == text);
        if is_numbered { named.or_else(number) } else { named }
    }

    /// Drops the selected node's next in-flight message.
    pub fn drop_next(&mut self, frame: &Frame) -> Vec<Command> {
        // If the user is inspecting a message that is still in flight, drop that message instead.
        let is_inspected = |flight: &&Flight| {
            self.viewer.selection.message == Some(MessageRef::Id(flight.id)) && !flight.lost
        };
        if let Some(flight) = frame.flights.iter().find(is_inspected) {
            return self.perform(Operation::Drop(flight.id));
        }
        let Some(node) = self.viewer.selection.node else { return self.prompt_selection() };
        let involves_node = |flight: &&Flight| {
            !flight.lost && (u32::from(flight.from) == node || u32::from(flight.to) == node)
        };
        let arrives_us = |flight: &&Flight| flight.sent_us + u64::from(flight.transit_us);
        match frame.flights.iter().filter(involves_node).min_by_key(arrives_us) {
            Some(flight) => self.perform(Operation::Drop(flight.id)),
            None => {
                self.viewer.rejection = Some("No message to or from this node is in flight.".to_owned());
                Vec::new()
            }
        }
    }

    pub(crate) fn write(&mut self) -> Vec<Command> {
        let key = self.form.key.clone();
        let value = self.form.value.clone();
        let commands =
            self.at_selected(|node| Operation::Write { node, key: key.clone(), value: value.clone() });
        if !commands.is_empty() {
            self.form.propose();
        }
        commands
    }
}
