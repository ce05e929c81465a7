//! Translates user actions into cluster operations, and reports an error if the user has not selected a node
//! or filled in a required field. The `operation` module maps the operations to simulator actions.

use crate::lab::model::action::{QuickAction, Side, ViewKind};
use crate::lab::model::faults::{Effect, Fault};
use crate::lab::model::presets::{REAL_TIME, SLOW};
use crate::lab::model::state::View;
use crate::protocol::{Command, Detail, Flight, Frame, MessageRef, NodeState, Operation};
use rumormill_core::Strategy;

const UNCHANGEABLE: &str = "Recordings are read-only. Use the Lab to write or to inject faults.";

impl View {
    pub(in crate::lab) fn perform(&mut self, operation: Operation) -> Vec<Command> {
        self.perform_all(vec![operation])
    }

    pub(super) fn perform_all(&mut self, operations: Vec<Operation>) -> Vec<Command> {
        if self.replay.is_some() {
            self.refused = Some(UNCHANGEABLE.to_owned());
        }
        if self.scenario.is_none() {
            return Vec::new();
        }
        (self.refused, self.seeking_link) = (None, false);
        self.link_note = None;
        vec![Command::Do { operations, look: self.look() }]
    }

    pub(in crate::lab) fn cut_halves(&mut self) -> Vec<Command> {
        let nodes = self.nodes();
        self.perform(Operation::Cut((nodes / 2..nodes).collect()))
    }

    /// Performs an action that needs no selected node, and resumes playback to show its effect.
    pub(in crate::lab) fn quick_action(&mut self, trial: QuickAction) -> Vec<Command> {
        let commands = match (trial, self.pick_running_node()) {
            (QuickAction::Cut, _) => self.cut_halves(),
            (QuickAction::Heal, _) => self.perform(Operation::Heal),
            (_, None) => {
                self.refused = Some("No node is running. Restart a node, or start a new run.".to_owned());
                Vec::new()
            }
            (QuickAction::Crash, Some(node)) => self.perform(Operation::Crash(node)),
            (QuickAction::Write, Some(node)) => {
                let (key, value) = (self.form.key.clone(), self.form.value.clone());
                self.form.propose();
                // The tree view always draws the broadcast tree for a write by the first node. This write can
                // start at any node, so switch to the view that shows its actual route.
                if self.view_kind == ViewKind::Tree && !self.view_kind_is_own {
                    self.view_kind = ViewKind::Propagation;
                }
                self.perform(Operation::Write { node, key, value })
            }
        };
        if !commands.is_empty() {
            self.pause_playback();
            self.playing = true;
            // Slow playback down for a broadcast, which is too fast to see. Use at least real time for
            // everything else, because failure detection and recovery from a partition take seconds.
            let is_quick =
                matches!(self.strategy(), Some(Strategy::Tree | Strategy::Hybrid)) && !self.spread.cut;
            self.speed = match trial {
                QuickAction::Write if is_quick => self.speed.min(SLOW),
                _ => self.speed.max(REAL_TIME),
            };
        }
        commands
    }

    /// Picks a running node. The choice changes each time an operation is applied to the cluster.
    fn pick_running_node(&self) -> Option<u32> {
        let is_up = |node: &u32| self.marks.get(*node as usize).is_some_and(|mark| mark.state.is_up());
        // Start at node 7 to avoid node 0, the writer in most presets. Move on by 17 nodes per operation, so
        // that successive choices are far apart.
        let first = 7 + 17 * self.series.operations().len() as u32;
        let nodes = self.nodes();
        (0..nodes).map(|step| (first + step) % nodes).find(is_up)
    }

    /// Applies an operation to the selected node. If no node is selected, it shows an error that asks the
    /// user to select one.
    pub(in crate::lab) fn at_selected(&mut self, operation: impl FnOnce(u32) -> Operation) -> Vec<Command> {
        match self.selected {
            Some(node) => self.perform(operation(node)),
            None => self.prompt_selection(),
        }
    }

    fn prompt_selection(&mut self) -> Vec<Command> {
        self.refused =
            Some("Select a node first: click it, or use the arrow keys in the diagram.".to_owned());
        Vec::new()
    }

    /// Returns the selected node's state. Until the worker has sent that node's details, it uses the state
    /// with which the node is drawn.
    pub(super) fn state_of_selected(&self) -> Option<NodeState> {
        let is_selected = |detail: &&Detail| Some(detail.node) == self.selected;
        let reported = self.detail.as_deref().filter(is_selected).map(|detail| detail.state);
        reported.or_else(|| self.marks.get(self.selected? as usize).map(|mark| mark.state))
    }

    /// Prompts for the second node of the two-node fault `what`. The selected node must be running, because
    /// the inspector shows the field for the second node only for running nodes.
    pub(in crate::lab) fn prompt_other(&mut self, what: &'static Fault) -> Vec<Command> {
        let is_up = self.state_of_selected().is_none_or(NodeState::is_up);
        if self.selected.is_none() {
            return self.prompt_selection();
        }
        if self.replay.is_some() {
            self.refused = Some(UNCHANGEABLE.to_owned());
        } else if is_up {
            (self.form.between, self.side, self.refused) = (Some(what), Side::Chosen, None);
        } else {
            self.refused = Some("The selected node is not running. Restart it first.".to_owned());
        }
        Vec::new()
    }

    /// Applies a fault to `node` or the selected node. A two-node fault reads its second node from the
    /// inspector's "Other node" field.
    pub(in crate::lab) fn inject_fault(&mut self, fault: &Fault, node: Option<u32>) -> Vec<Command> {
        let Some(node) = node.or(self.selected) else { return self.prompt_selection() };
        match (fault.effect, self.find_node(self.form.other.trim()).filter(|other| *other != node)) {
            (Effect::Node(operations), _) => self.perform_all(operations(node)),
            (Effect::Link(operations), Some(other)) => {
                self.form.between = None;
                self.perform_all(operations(node, other))
            }
            (Effect::Link(_), None) => {
                let last = self.display_name(self.nodes().saturating_sub(1));
                self.refused = Some(format!(
                    "Enter a node from {} to {last}, other than the selected one.",
                    self.display_name(0)
                ));
                Vec::new()
            }
        }
    }

    /// Finds a node by name, or by number if the names are generated.
    fn find_node(&self, text: &str) -> Option<u32> {
        let is_numbered = self.scenario.as_ref().is_some_and(|scenario| scenario.names.is_empty());
        let number = || text.trim_start_matches('n').parse().ok().filter(|node| *node < self.nodes());
        let named = (0..self.nodes()).find(|node| self.display_name(*node) == text);
        named.or_else(|| number().filter(|_| is_numbered))
    }

    /// Drops the selected node's next in-flight message.
    pub fn drop_next(&mut self, frame: &Frame) -> Vec<Command> {
        // If the user is inspecting a message that is still in flight, drop that message instead.
        let is_inspected = |flight: &&Flight| self.message == Some(MessageRef::Id(flight.id)) && !flight.lost;
        if let Some(flight) = frame.flights.iter().find(is_inspected) {
            return self.perform(Operation::Drop(flight.id));
        }
        let Some(node) = self.selected else { return self.prompt_selection() };
        let of_it = |flight: &&Flight| {
            !flight.lost && (u32::from(flight.from) == node || u32::from(flight.to) == node)
        };
        let arrives_us = |flight: &&Flight| flight.sent_us + u64::from(flight.travels_us);
        match frame.flights.iter().filter(of_it).min_by_key(arrives_us) {
            Some(flight) => self.perform(Operation::Drop(flight.id)),
            None => {
                self.refused = Some("No message to or from this node is in flight.".to_owned());
                Vec::new()
            }
        }
    }

    pub(in crate::lab) fn write(&mut self) -> Vec<Command> {
        let (key, value) = (self.form.key.clone(), self.form.value.clone());
        let commands =
            self.at_selected(|node| Operation::Write { node, key: key.clone(), value: value.clone() });
        if !commands.is_empty() {
            self.form.propose();
        }
        commands
    }
}
