//! Maps single-key shortcuts to actions.

use crate::browser::page::Key;
use crate::draw::views::ViewKind;
use crate::viewer::model::action::ViewAction;
use crate::viewer::model::state::Viewer;

/// The `id` of the cluster diagram's canvas. While it has the focus, the arrow keys select other nodes.
pub const RING_ID: &str = "ring";
/// The `id` of the event search field.
pub const SEARCH_ID: &str = "event-words";

/// The effect of a key press.
#[derive(Clone, Debug, PartialEq)]
pub enum Intent {
    Dispatch(ViewAction),
    Search,
    /// Moves the keyboard focus to the node or message inspector.
    Inspect,
}

/// Shortcuts and their descriptions. Each source adds its own.
pub const HELP: [(&str, &str); 12] = [
    ("Space", "Play or pause"),
    (". ,", "Next event, previous event"),
    ("] [", "Next round, previous round"),
    ("g G", "Go to the start, go to the end"),
    ("+ −", "Faster, slower"),
    ("← → ↑ ↓", "Select a node (in the diagram)"),
    ("Enter", "Focus the inspector (from the diagram)"),
    ("Esc", "Back"),
    ("1 2 3 …", "Switch view"),
    ("/", "Search events"),
    ("m", "Toggle the performance meter"),
    ("?", "Show this help"),
];

/// Returns `false` for a key that was pressed in an input field, in a dialog or with a modifier, and for a
/// character while single-key shortcuts are disabled.
pub fn is_shortcut(key: &Key, shortcuts_enabled: bool) -> bool {
    if key.with_modifier || key.in_field || key.in_dialog {
        return false;
    }
    shortcuts_enabled || !key.is_sign() || key.name == "?"
}

/// Returns the effect of a key that [`is_shortcut`] accepts.
pub fn intent(key: &Key, view: &Viewer) -> Option<Intent> {
    if key.target_id == RING_ID {
        let on_ring = match key.name.as_str() {
            "ArrowRight" => Some(ViewAction::SelectBy(1)),
            "ArrowLeft" => Some(ViewAction::SelectBy(-1)),
            "ArrowDown" => Some(ViewAction::SelectByRows(1)),
            "ArrowUp" => Some(ViewAction::SelectByRows(-1)),
            "PageDown" => Some(ViewAction::SelectBy(10)),
            "PageUp" => Some(ViewAction::SelectBy(-10)),
            "Home" => Some(ViewAction::Select(Some(0))),
            "End" => Some(ViewAction::Select(view.nodes().checked_sub(1))),
            "Enter" if view.selection.node.is_none() && view.selection.message.is_none() => {
                Some(ViewAction::SelectBy(1))
            }
            "Enter" => return Some(Intent::Inspect),
            _ => None,
        };
        if let Some(action) = on_ring {
            return Some(Intent::Dispatch(action));
        }
    }
    // If a key is held down, repeat its action only if it steps through the simulation or changes the
    // playback speed.
    if key.repeated && !matches!(key.name.as_str(), "." | "," | "]" | "[" | "+" | "-") {
        return None;
    }
    let action = match key.name.as_str() {
        " " if !key.on_button => ViewAction::PlayPause,
        "." => ViewAction::StepEvent,
        "," => ViewAction::BackEvent,
        "]" => ViewAction::StepRound,
        "[" => ViewAction::BackRound,
        "g" => ViewAction::Seek(0),
        "G" => ViewAction::ToEnd,
        "+" | "=" => ViewAction::Speed(view.playback.speed + 0.2),
        "-" => ViewAction::Speed(view.playback.speed - 0.2),
        "Escape" => ViewAction::Back,
        "m" => ViewAction::Meter,
        "?" => ViewAction::Help(true),
        "/" => return Some(Intent::Search),
        key => ViewAction::ViewKind(ViewKind::of_key(key)?),
    };
    Some(Intent::Dispatch(action))
}
