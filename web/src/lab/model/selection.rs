//! Node selection, and the view state stored in the URL. Actions on the selected node are in `operations`.

use crate::lab::model::action::{Action, Side, ViewQuery};
use crate::lab::model::state::View;
use crate::lab::model::story::Move;
use crate::protocol::Command;

impl View {
    /// Selects a node, or clears the selection.
    pub(in crate::lab) fn select(&mut self, node: Option<u32>) -> Vec<Command> {
        self.selected = node.filter(|node| *node < self.nodes());
        self.beliefs &= self.selected.is_some();
        (self.message, self.message_line) = (None, None);
        if self.filter.node.is_some() {
            self.filter.node = self.selected.and_then(|node| self.name(node));
        }
        self.side = match self.side {
            _ if self.selected.is_some() => Side::Chosen,
            Side::Chosen => Side::Home,
            side => side,
        };
        self.request_report()
    }

    /// Goes back one level in the side panel. It closes the settings, events or statistics first, then the
    /// message inspector, then the node inspector.
    pub(in crate::lab) fn back(&mut self) -> Vec<Command> {
        let is_chosen = self.selected.is_some() || self.message.is_some();
        match self.side {
            Side::Chosen if self.message.is_some() => self.dispatch(Action::Message(None)),
            Side::Settings | Side::Events | Side::Figures if is_chosen => {
                self.dispatch(Action::Side(Side::Chosen))
            }
            Side::Home | Side::Chosen => self.select(None),
            _ => self.dispatch(Action::Side(Side::Home)),
        }
    }

    /// Applies the visualisation and selection from a URL query. Omitted parameters use their defaults.
    pub(in crate::lab) fn go_to(&mut self, view_query: ViewQuery) -> Vec<Command> {
        if view_query.story != self.story_step() {
            let commands = self.dispatch(Action::Story(view_query.story.map_or(Move::Close, Move::To)));
            if self.story.is_some() {
                return commands;
            }
        }
        let view_kind = view_query.view_kind.unwrap_or_default();
        if view_kind != self.view_kind {
            (self.view_kind, self.view_kind_is_own) = (view_kind, true);
        }
        self.write = view_query.write;
        if view_query.selected != self.selected {
            // `select` returns a command that requests a report from the worker. Discard it, because this
            // function requests a report at its end anyway.
            let _ = self.select(view_query.selected);
        }
        self.beliefs = view_query.beliefs && self.selected.is_some();
        self.request_report()
    }

    /// Returns the current visualisation and selection as query parameters, for the address bar and for
    /// shared URLs.
    pub fn view_query(&self) -> ViewQuery {
        ViewQuery {
            view_kind: Some(self.view_kind),
            selected: self.selected,
            write: self.write,
            beliefs: self.beliefs,
            story: None,
        }
    }

    fn neighbour(&self, steps: i64) -> Option<u32> {
        let nodes = i64::from(self.nodes());
        if nodes == 0 {
            return None;
        }
        let to = match self.selected {
            Some(node) => (i64::from(node) + steps).rem_euclid(nodes),
            None if steps < 0 => nodes - 1,
            None => 0,
        };
        Some(to as u32)
    }

    pub(in crate::lab) fn select_by(&mut self, steps: i64) -> Vec<Command> {
        match self.neighbour(steps) {
            Some(node) => self.select(Some(node)),
            None => Vec::new(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::setup::Edit;

    #[test]
    fn back_closes_most_recent_panel() {
        let (mut view, _) = View::new();
        view.dispatch(Action::Select(Some(3)));
        view.dispatch(Action::Side(Side::Events));
        let mut seen = Vec::new();
        while (view.side, view.selected) != (Side::Home, None) {
            seen.push((view.side, view.selected));
            view.dispatch(Action::Back);
        }
        assert_eq!(seen, [(Side::Events, Some(3)), (Side::Chosen, Some(3))]);
        view.dispatch(Action::Side(Side::Settings));
        view.dispatch(Action::Back);
        assert_eq!(view.side, Side::Home);
    }

    #[test]
    fn selection_wraps_and_rejects_missing_nodes() {
        let (mut view, _) = View::new();
        view.dispatch(Action::SelectBy(-1));
        assert_eq!(view.selected, Some(49));
        view.dispatch(Action::SelectBy(1));
        assert_eq!(view.selected, Some(0));
        view.dispatch(Action::ViewQuery(ViewQuery { selected: Some(99), ..ViewQuery::default() }));
        assert_eq!(view.selected, None);
    }

    #[test]
    fn smaller_run_keeps_only_valid_selection() {
        let (mut view, _) = View::new();
        view.dispatch(Action::Select(Some(30)));
        view.dispatch(Action::Edit(Edit::Type(crate::setup::Field::Nodes, "35".into())));
        assert_eq!(view.selected, Some(30));
        view.dispatch(Action::Edit(Edit::Type(crate::setup::Field::Nodes, "20".into())));
        assert_eq!(view.selected, None);
    }
}
