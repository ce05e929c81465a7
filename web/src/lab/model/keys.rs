//! The shortcuts that change the simulated cluster.

use super::action::Action;
use super::faults;
use crate::browser::page::Key;
use crate::protocol::Operation;
use crate::viewer::model::state::Viewer;

/// The `id` of the input field that names the second node of a two-node fault.
pub const OTHER_ID: &str = "other-node";

/// Shortcuts and their descriptions. Fault shortcuts are listed in the fault table.
pub const HELP: [(&str, &str); 7] = [
    ("f", "Fork the run"),
    ("w", "Write on the selected node"),
    ("i", "Increment on the selected node"),
    ("d", "Delete the key in the form"),
    ("x", "Drop the node's next message"),
    ("c", "Partition the network"),
    ("h", "Heal the network"),
];

/// Returns the action of a key. A key that is held down does not repeat its action.
pub fn action(key: &Key, viewer: &Viewer) -> Option<Action> {
    if key.repeated {
        return None;
    }
    Some(match key.name.as_str() {
        "f" => Action::Fork,
        "x" => Action::DropNext,
        "d" => Action::DeleteKey,
        "w" => Action::Write,
        "i" => Action::Increment,
        "c" => Action::CutHalves,
        "h" => Action::Do(Operation::Heal),
        name => {
            let fault = faults::of_key(name, viewer.state_of_selected())?;
            if fault.is_of_link() { Action::PromptOther(fault) } else { Action::Fault(fault, None) }
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::lab::model::state::Simulation;
    use crate::viewer::model::action::ViewAction;
    use crate::viewer::model::keys::{self, Intent, RING_ID, intent, is_shortcut};

    fn key(name: &str) -> Key {
        Key { name: name.into(), ..Key::default() }
    }

    /// Returns the action of a key in the Lab, including the viewer's shortcuts.
    fn any_action(key: &Key, sim: &Simulation) -> Option<Action> {
        if !is_shortcut(key, true) {
            return None;
        }
        match intent(key, &sim.viewer) {
            Some(Intent::Dispatch(action)) => Some(action.into()),
            _ => action(key, &sim.viewer),
        }
    }

    fn check(key: Key, expected: Option<Action>) {
        let (sim, _) = Simulation::new();
        assert_eq!(any_action(&key, &sim), expected, "{key:?}");
    }

    #[test]
    fn shortcuts_match_help() {
        check(key(" "), Some(ViewAction::PlayPause.into()));
        check(key("]"), Some(ViewAction::StepRound.into()));
        check(key(","), Some(ViewAction::BackEvent.into()));
        check(key("G"), Some(ViewAction::ToEnd.into()));
        check(key("k"), Some(Action::Fault(faults::named("node-crash"), None)));
        check(key("x"), Some(Action::DropNext));
        check(key("y"), None);
        check(key("z"), Some(Action::Fault(faults::named("node-pause"), None)));
        check(Key { target_id: RING_ID.into(), ..key("ArrowLeft") }, Some(ViewAction::SelectBy(-1).into()));
        check(Key { target_id: RING_ID.into(), ..key("End") }, Some(ViewAction::Select(Some(49)).into()));
        check(key("ArrowLeft"), None);
        check(key("K"), None);
    }

    #[test]
    fn every_documented_key_has_an_action() {
        let (mut sim, _) = Simulation::new();
        sim.dispatch(ViewAction::Select(Some(3)));
        for (keys, what) in HELP.into_iter().chain(keys::HELP) {
            let keys = match keys {
                "Space" => " ",
                "1 2 3 …" => "1 2 3 4 5 6 7 8",
                "+ −" => "+ -",
                "Esc" => "Escape",
                "← → ↑ ↓" => "ArrowLeft ArrowRight ArrowUp ArrowDown",
                keys => keys,
            };
            let keys: Vec<&str> = if keys == " " { vec![keys] } else { keys.split(' ').collect() };
            for name in keys {
                let key = Key { target_id: RING_ID.into(), ..key(name) };
                assert!(
                    intent(&key, &sim.viewer).is_some() || any_action(&key, &sim).is_some(),
                    "{name}: {what}"
                );
            }
        }
    }

    #[test]
    fn fault_shortcuts_work_in_every_applicable_state() {
        use crate::protocol::{Mark, NodeState};
        let (mut sim, _) = Simulation::new();
        sim.dispatch(ViewAction::Select(Some(0)));
        for state in [NodeState::Alive, NodeState::Paused, NodeState::Down, NodeState::Left] {
            sim.viewer.latest.marks = vec![Mark { state, write: false.into() }];
            for fault in faults::FAULTS.iter().filter(|fault| (fault.applies)(state)) {
                let either = [Action::PromptOther(fault), Action::Fault(fault, None)].map(Some);
                assert!(either.contains(&any_action(&key(fault.key), &sim)), "{}, {state:?}", fault.name);
            }
        }
    }

    #[test]
    fn link_fault_shortcut_prompts_for_second_node() {
        let (mut sim, _) = Simulation::new();
        assert_eq!(any_action(&key("o"), &sim), Some(Action::PromptOther(faults::named("cut-one-way"))));
        sim.dispatch(Action::PromptOther(faults::named("cut-one-way")));
        assert!(sim.form.pending_link_fault.is_none(), "no node is selected");
        assert!(sim.viewer.rejection.is_some(), "no node is selected");
        sim.dispatch(ViewAction::Select(Some(3)));
        assert_eq!(sim.dispatch(Action::PromptOther(faults::named("cut-one-way"))), []);
        sim.dispatch(Action::Other("n3".into()));
        assert_eq!(sim.dispatch(Action::OtherNamed), []);
        assert!(sim.viewer.rejection.is_some(), "the same node is rejected, and the prompt stays");
        assert!(sim.form.pending_link_fault.is_some(), "the same node is rejected, and the prompt stays");
        sim.dispatch(Action::Other("n7".into()));
        assert_eq!(sim.dispatch(Action::OtherNamed).len(), 1);
        assert_eq!(sim.form.pending_link_fault, None);
        assert_eq!(sim.dispatch(Action::OtherNamed), [], "no fault is pending");
    }

    #[test]
    fn enter_moves_focus_to_inspector() {
        let (mut sim, _) = Simulation::new();
        let enter = Key { target_id: RING_ID.into(), ..key("Enter") };
        assert_eq!(
            intent(&enter, &sim.viewer),
            Some(Intent::Dispatch(ViewAction::SelectBy(1))),
            "a node must be selected first"
        );
        sim.dispatch(ViewAction::Select(Some(3)));
        assert_eq!(intent(&enter, &sim.viewer), Some(Intent::Inspect));
        assert_eq!(intent(&key("Enter"), &sim.viewer), None);
    }

    #[test]
    fn keys_for_other_controls_are_ignored() {
        check(Key { on_button: true, ..key(" ") }, None);
        check(Key { in_field: true, ..key("w") }, None);
        check(Key { in_dialog: true, ..key("w") }, None);
        check(Key { with_modifier: true, ..key("p") }, None);
        check(Key { repeated: true, ..key("k") }, None);
        check(Key { repeated: true, ..key(".") }, Some(ViewAction::StepEvent.into()));
        assert!(!is_shortcut(&key("w"), false));
        assert!(is_shortcut(&key("Escape"), false));
        assert!(is_shortcut(&key("?"), false));
        let (sim, _) = Simulation::new();
        assert_eq!(intent(&key("Escape"), &sim.viewer), Some(Intent::Dispatch(ViewAction::Back)));
        assert_eq!(intent(&key("?"), &sim.viewer), Some(Intent::Dispatch(ViewAction::Help(true))));
    }
}
