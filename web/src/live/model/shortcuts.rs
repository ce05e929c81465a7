//! Maps key presses to Live's keyboard shortcuts.

use crate::browser::page::Key;
use crate::lab::model::view_kind::ViewKind;
use crate::live::model::history::Step;
use crate::live::model::time::Turn;

/// The HTML `id` of the field that the search shortcut focuses.
pub const SEARCH_ID: &str = "live-event-words";

/// The HTML `id` of the field that the write shortcut focuses.
pub const WRITE_ID: &str = "live-write-key";

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Intent {
    Help,
    /// Focuses the search field of the event list.
    Search,
    /// Focuses the write form.
    Write,
    Show(ViewKind),
    /// Moves along the timeline.
    Turn(Turn),
    /// Closes the open message, or clears the selection.
    Close,
}

/// The shortcuts and their descriptions, for the help dialog.
pub const HELP: [(&str, &str); 11] = [
    ("1 … 7", "The views, in the order of their list; 9 the zones"),
    ("Space", "Pause, or go back to live"),
    (". ,", "One event further, back"),
    ("] [", "One round further, back"),
    ("g G", "As far back as is known, back to live"),
    ("p", "Go on from here, behind the present"),
    ("/", "Search events"),
    ("w", "Write"),
    ("← → ↑ ↓", "Select a member, on the picture"),
    ("Esc", "Close the message, select nobody"),
    ("?", "This help"),
];

/// Returns the action for a key press, if any. Presses in a field or dialog, and presses with a modifier, are
/// ignored. `is_on` is whether single-key shortcuts are enabled.
pub fn intent(key: &Key, is_on: bool) -> Option<Intent> {
    if key.with_modifier || key.in_field || key.in_dialog {
        return None;
    }
    if !is_on && key.is_sign() && key.name != "?" {
        return None;
    }
    // Only the step shortcuts repeat while their key is held down.
    let step = match key.name.as_str() {
        "." => Some(Step::Event),
        "," => Some(Step::BackEvent),
        "]" => Some(Step::Round),
        "[" => Some(Step::BackRound),
        _ => None,
    };
    if let Some(step) = step {
        return Some(Intent::Turn(Turn::Step(step)));
    }
    if key.repeated {
        return None;
    }
    match key.name.as_str() {
        "?" => Some(Intent::Help),
        "/" => Some(Intent::Search),
        "w" => Some(Intent::Write),
        " " if !key.on_button => Some(Intent::Turn(Turn::PauseOrFollow)),
        "g" => Some(Intent::Turn(Turn::Step(Step::Start))),
        "G" => Some(Intent::Turn(Turn::Follow)),
        "p" => Some(Intent::Turn(Turn::GoOn)),
        "Escape" => Some(Intent::Close),
        key => ViewKind::of_key(key).filter(ViewKind::is_live).map(Intent::Show),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(name: &str) -> Key {
        Key { name: name.into(), ..Key::default() }
    }

    #[test]
    fn shortcuts_match_the_help() {
        let check = |name: &str, expected| assert_eq!(intent(&key(name), true), expected, "{name}");
        check("1", Some(Intent::Show(ViewKind::Ring)));
        check("5", Some(Intent::Show(ViewKind::Matrix)));
        check("7", Some(Intent::Show(ViewKind::Table)));
        check("8", None);
        check(" ", Some(Intent::Turn(Turn::PauseOrFollow)));
        check(",", Some(Intent::Turn(Turn::Step(Step::BackEvent))));
        check("G", Some(Intent::Turn(Turn::Follow)));
        check("/", Some(Intent::Search));
        check("w", Some(Intent::Write));
        check("Escape", Some(Intent::Close));
        check("?", Some(Intent::Help));
    }

    #[test]
    fn shortcuts_are_ignored_in_controls_with_modifiers_and_when_disabled() {
        assert_eq!(intent(&Key { on_button: true, ..key(" ") }, true), None);
        assert_eq!(intent(&Key { in_field: true, ..key("w") }, true), None);
        assert_eq!(intent(&Key { in_dialog: true, ..key("Escape") }, true), None);
        assert_eq!(intent(&Key { with_modifier: true, ..key("1") }, true), None);
        assert_eq!(intent(&Key { repeated: true, ..key(" ") }, true), None);
        assert!(intent(&Key { repeated: true, ..key(".") }, true).is_some(), "a step shortcut repeats");
        assert_eq!(intent(&key("w"), false), None, "single-key shortcuts are disabled");
        assert_eq!(intent(&key("Escape"), false), Some(Intent::Close));
        assert_eq!(
            intent(&key("?"), false),
            Some(Intent::Help),
            "the help stays reachable, because it contains the switch"
        );
    }
}
