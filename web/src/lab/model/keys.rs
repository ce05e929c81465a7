//! Maps single-key shortcuts to actions.

use crate::browser::page::Key;
use crate::lab::model::action::{Action, ViewKind};
use crate::lab::model::faults::{self, Fault};
use crate::lab::model::state::View;
use crate::lab::model::zoom::Zoom;
use crate::protocol::Operation;

/// The `id` of the cluster diagram's canvas. While it has the focus, the arrow keys select other nodes.
pub const RING_ID: &str = "ring";
/// The `id` of the event search field.
pub const SEARCH_ID: &str = "event-words";
/// The `id` of the input field that names the second node of a two-node fault.
pub const OTHER_ID: &str = "other-node";

/// The effect of a key press.
#[derive(Clone, Debug, PartialEq)]
pub enum Intent {
    Dispatch(Action),
    Search,
    /// Moves the keyboard focus to the node or message inspector.
    Inspect,
    /// Moves the keyboard focus to the field that names the second node of this fault.
    Name(&'static Fault),
}

/// Shortcuts and their descriptions. Fault shortcuts are listed in the fault table.
pub const HELP: [(&str, &str); 19] = [
    ("Space", "Play or pause"),
    (". ,", "Next event, previous event"),
    ("] [", "Next round, previous round"),
    ("g G", "Go to the start, go to the end"),
    ("f", "Fork the run"),
    ("+ −", "Faster, slower"),
    ("← → ↑ ↓", "Select a node (in the diagram)"),
    ("Enter", "Focus the inspector (from the diagram)"),
    ("Esc", "Back"),
    ("w", "Write on the selected node"),
    ("i", "Increment on the selected node"),
    ("d", "Delete the key in the form"),
    ("x", "Drop the node's next message"),
    ("c", "Partition the network"),
    ("h", "Heal the network"),
    ("1 2 3 …", "Switch view"),
    ("/", "Search events"),
    ("m", "Toggle the performance meter"),
    ("?", "Show this help"),
];

/// The shortcuts for the timeline of a recording. They replace the Lab's shortcuts for the same keys.
pub const REPLAY_HELP: [(&str, &str); 4] = [
    ("w s", "Zoom in, zoom out (or use the wheel)"),
    ("a d", "Pan left, pan right (or Shift and the wheel)"),
    ("0", "Show the whole recording"),
    ("n N", "Next incident, previous incident"),
];

/// Returns the action of one of the keys in [`REPLAY_HELP`], if a recording is open.
fn replay_action(key: &str, view: &View) -> Option<Action> {
    let mut incidents = view.replay.as_ref()?.incidents.iter().map(|incident| incident.at_us);
    Some(match key {
        "w" => Action::Zoom(Zoom::IN),
        "s" => Action::Zoom(Zoom::OUT),
        "a" => Action::Zoom(Zoom::EARLIER),
        "d" => Action::Zoom(Zoom::LATER),
        "0" => Action::Zoom(Zoom::Reset),
        "n" => Action::Seek(incidents.find(|at_us| *at_us > view.now_us).unwrap_or(view.now_us)),
        "N" => Action::Seek(incidents.rfind(|at_us| *at_us < view.now_us).unwrap_or(view.now_us)),
        _ => return None,
    })
}

/// Returns the effect of a key press. Keys pressed in an input field, in a dialog or with a modifier are
/// ignored.
pub fn intent(key: &Key, view: &View) -> Option<Intent> {
    if key.with_modifier || key.in_field || key.in_dialog {
        return None;
    }
    if key.target_id == RING_ID {
        let on_ring = match key.name.as_str() {
            "ArrowRight" => Some(Action::SelectBy(1)),
            "ArrowLeft" => Some(Action::SelectBy(-1)),
            "ArrowDown" => Some(Action::SelectByRows(1)),
            "ArrowUp" => Some(Action::SelectByRows(-1)),
            "PageDown" => Some(Action::SelectBy(10)),
            "PageUp" => Some(Action::SelectBy(-10)),
            "Home" => Some(Action::Select(Some(0))),
            "End" => Some(Action::Select(view.nodes().checked_sub(1))),
            "Enter" if view.selected.is_none() && view.message.is_none() => Some(Action::SelectBy(1)),
            "Enter" => return Some(Intent::Inspect),
            _ => None,
        };
        if let Some(action) = on_ring {
            return Some(Intent::Dispatch(action));
        }
    }
    if !view.keys && key.is_sign() && key.name != "?" {
        return None;
    }
    if let Some(action) = replay_action(&key.name, view) {
        return Some(Intent::Dispatch(action));
    }
    // If a key is held down, repeat its action only if it steps through the simulation or changes the
    // playback speed.
    if key.repeated && !matches!(key.name.as_str(), "." | "," | "]" | "[" | "+" | "-") {
        return None;
    }
    let action = match key.name.as_str() {
        " " if !key.on_button => Action::PlayPause,
        "." => Action::StepEvent,
        "," => Action::BackEvent,
        "]" => Action::StepRound,
        "[" => Action::BackRound,
        "g" => Action::Seek(0),
        "G" => Action::ToEnd,
        "f" => Action::Fork,
        "+" | "=" => Action::Speed(view.speed + 0.2),
        "-" => Action::Speed(view.speed - 0.2),
        "Escape" => Action::Back,
        "x" => Action::DropNext,
        "d" => Action::DeleteKey,
        "w" => Action::Write,
        "i" => Action::Increment,
        "c" => Action::CutHalves,
        "h" => Action::Do(Operation::Heal),
        "m" => Action::Meter,
        "?" => Action::Help(true),
        "/" => return Some(Intent::Search),
        key => match faults::of_key(key, view.state_of_selected()) {
            Some(fault) if fault.is_of_link() => return Some(Intent::Name(fault)),
            Some(fault) => Action::Fault(fault, None),
            None => Action::ViewKind(ViewKind::of_key(key)?),
        },
    };
    Some(Intent::Dispatch(action))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(name: &str) -> Key {
        Key { name: name.into(), ..Key::default() }
    }

    fn check(key: Key, expected: Option<Action>) {
        let (view, _) = View::new();
        assert_eq!(intent(&key, &view), expected.map(Intent::Dispatch), "{key:?}");
    }

    #[test]
    fn shortcuts_match_help() {
        check(key(" "), Some(Action::PlayPause));
        check(key("]"), Some(Action::StepRound));
        check(key(","), Some(Action::BackEvent));
        check(key("G"), Some(Action::ToEnd));
        check(key("k"), Some(Action::Fault(faults::named("node-crash"), None)));
        check(key("x"), Some(Action::DropNext));
        check(key("y"), None);
        check(key("z"), Some(Action::Fault(faults::named("node-pause"), None)));
        check(Key { target_id: RING_ID.into(), ..key("ArrowLeft") }, Some(Action::SelectBy(-1)));
        check(Key { target_id: RING_ID.into(), ..key("End") }, Some(Action::Select(Some(49))));
        check(key("ArrowLeft"), None);
        check(key("K"), None);
    }

    #[test]
    fn every_documented_key_has_an_action() {
        let (mut view, _) = View::new();
        view.dispatch(Action::Select(Some(3)));
        for (keys, what) in HELP {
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
                assert!(intent(&key, &view).is_some(), "{name}: {what}");
            }
        }
    }

    #[test]
    fn fault_shortcuts_work_in_every_applicable_state() {
        use crate::protocol::{Mark, NodeState};
        let (mut view, _) = View::new();
        view.dispatch(Action::Select(Some(0)));
        for state in [NodeState::Alive, NodeState::Paused, NodeState::Down, NodeState::Left] {
            view.marks = vec![Mark { state, write: false.into() }];
            for fault in faults::FAULTS.iter().filter(|fault| (fault.applies)(state)) {
                let either = [Intent::Name(fault), Intent::Dispatch(Action::Fault(fault, None))].map(Some);
                assert!(either.contains(&intent(&key(fault.key), &view)), "{}, {state:?}", fault.name);
            }
        }
    }

    #[test]
    fn link_fault_shortcut_prompts_for_second_node() {
        let (mut view, _) = View::new();
        assert_eq!(intent(&key("o"), &view), Some(Intent::Name(faults::named("cut-one-way"))));
        view.dispatch(Action::PromptOther(faults::named("cut-one-way")));
        assert!(view.form.between.is_none() && view.refused.is_some(), "no node is selected");
        view.dispatch(Action::Select(Some(3)));
        assert_eq!(view.dispatch(Action::PromptOther(faults::named("cut-one-way"))), []);
        view.dispatch(Action::Other("n3".into()));
        assert_eq!(view.dispatch(Action::OtherNamed), []);
        assert!(
            view.refused.is_some() && view.form.between.is_some(),
            "the same node is rejected, and the prompt stays"
        );
        view.dispatch(Action::Other("n7".into()));
        assert_eq!(view.dispatch(Action::OtherNamed).len(), 1);
        assert_eq!(view.form.between, None);
        assert_eq!(view.dispatch(Action::OtherNamed), [], "no fault is pending");
    }

    #[test]
    fn enter_moves_focus_to_inspector() {
        let (mut view, _) = View::new();
        let enter = Key { target_id: RING_ID.into(), ..key("Enter") };
        assert_eq!(
            intent(&enter, &view),
            Some(Intent::Dispatch(Action::SelectBy(1))),
            "a node must be selected first"
        );
        view.dispatch(Action::Select(Some(3)));
        assert_eq!(intent(&enter, &view), Some(Intent::Inspect));
        assert_eq!(intent(&key("Enter"), &view), None);
    }

    #[test]
    fn keys_for_other_controls_are_ignored() {
        check(Key { on_button: true, ..key(" ") }, None);
        check(Key { in_field: true, ..key("w") }, None);
        check(Key { in_dialog: true, ..key("w") }, None);
        check(Key { with_modifier: true, ..key("p") }, None);
        check(Key { repeated: true, ..key("k") }, None);
        check(Key { repeated: true, ..key(".") }, Some(Action::StepEvent));
        let (mut view, _) = View::new();
        view.keys = false;
        assert_eq!(intent(&key("w"), &view), None);
        assert_eq!(intent(&key("Escape"), &view), Some(Intent::Dispatch(Action::Back)));
        assert_eq!(intent(&key("?"), &view), Some(Intent::Dispatch(Action::Help(true))));
    }
}
