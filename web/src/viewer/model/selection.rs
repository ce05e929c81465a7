//! Node selection, and the view state stored in the URL.

use crate::protocol::Command;
use crate::viewer::model::action::Side;
use crate::viewer::model::action::ViewAction;
use crate::viewer::model::state::Viewer;
use crate::viewer::model::view_query::ViewQuery;

impl Viewer {
    /// Selects a node, or clears the selection.
    pub(crate) fn select(&mut self, node: Option<u32>) -> Vec<Command> {
        self.selection.node = node.filter(|node| *node < self.nodes());
        self.selection.message = None;
        self.selection.message_line = None;
        if self.display.filter.node.is_some() {
            self.display.filter.node = self.selection.node.and_then(|node| self.name(node));
        }
        if self.selection.node.is_some() {
            self.display.side = Side::Chosen;
        } else {
            // The member statuses and the inspector both describe the selected node.
            self.display.member_statuses = false;
            if self.display.side == Side::Chosen {
                self.display.side = Side::Home;
            }
        }
        self.request_report()
    }

    /// Goes back one level in the side panel. It closes the settings, events or statistics first, then the
    /// message inspector, then the node inspector.
    pub(crate) fn back(&mut self) -> Vec<Command> {
        let is_chosen = self.selection.node.is_some() || self.selection.message.is_some();
        match self.display.side {
            Side::Chosen if self.selection.message.is_some() => self.dispatch(ViewAction::Message(None)),
            Side::Settings | Side::Events | Side::Figures if is_chosen => {
                self.dispatch(ViewAction::Side(Side::Chosen))
            }
            Side::Home | Side::Chosen => self.select(None),
            _ => self.dispatch(ViewAction::Side(Side::Home)),
        }
    }

    /// Applies the visualisation and selection from a URL query. Omitted parameters use their defaults.
    pub(crate) fn apply_query(&mut self, view_query: ViewQuery) -> Vec<Command> {
        let view_kind = view_query.view_kind.unwrap_or_default();
        if view_kind != self.display.view_kind {
            self.display.view_kind = view_kind;
            self.display.view_kind_is_own = true;
        }
        self.selection.write = view_query.write;
        if view_query.selected != self.selection.node {
            // `select` returns a command that requests a report from the worker. Discard it, because this
            // function requests a report at its end anyway.
            let _ = self.select(view_query.selected);
        }
        self.display.member_statuses = view_query.member_statuses && self.selection.node.is_some();
        self.request_report()
    }

    /// Returns the current visualisation and selection as query parameters, for the address bar and for
    /// shared URLs.
    pub fn view_query(&self) -> ViewQuery {
        ViewQuery {
            view_kind: Some(self.display.view_kind),
            selected: self.selection.node,
            write: self.selection.write,
            member_statuses: self.display.member_statuses,
        }
    }

    fn neighbour(&self, steps: i64) -> Option<u32> {
        let nodes = i64::from(self.nodes());
        if nodes == 0 {
            return None;
        }
        let to = match self.selection.node {
            Some(node) => (i64::from(node) + steps).rem_euclid(nodes),
            None if steps < 0 => nodes - 1,
            None => 0,
        };
        Some(to as u32)
    }

    pub(crate) fn select_by(&mut self, steps: i64) -> Vec<Command> {
        match self.neighbour(steps) {
            Some(node) => self.select(Some(node)),
            None => Vec::new(),
        }
    }
}
