//! Maps key presses to Live's keyboard shortcuts.

use crate::browser::page::Key;
use crate::live::model::link::Tab;

/// The HTML `id` of the current tab's search field.
pub const SEARCH_ID: &str = "live-search";

/// The HTML `id` of the editor's key field.
pub const KEY_FIELD_ID: &str = "live-write-key";

/// The HTML `id` of the Gossip tab's view selector.
pub const VIEW_ID: &str = "live-view";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Shortcut {
    Help,
    /// Focuses the search field of the current tab.
    Search,
    /// Opens the editor for a new key.
    Write,
    Replay,
    Tab(Tab),
}

/// The shortcuts and their descriptions, for the help dialog.
pub const HELP: [(&str, &str); 7] = [
    ("1 … 6", "Open a tab"),
    ("/", "Search"),
    ("w", "Write a key"),
    ("r", "Open Replay"),
    ("← → ↑ ↓", "Select a node in the graph"),
    ("Enter", "Open the selected node"),
    ("?", "Show this help"),
];

/// Returns the shortcut for a key press, if any. Presses in a field or dialog, and presses with a modifier, are
/// ignored. `is_enabled` is whether single-key shortcuts are enabled.
pub fn shortcut(key: &Key, is_enabled: bool) -> Option<Shortcut> {
    if key.with_modifier || key.in_field || key.in_dialog || key.repeated {
        return None;
    }
    match key.name.as_str() {
        "?" => Some(Shortcut::Help),
        _ if !is_enabled => None,
        "/" => Some(Shortcut::Search),
        "w" => Some(Shortcut::Write),
        "r" => Some(Shortcut::Replay),
        digit => Tab::ALL.get(digit.parse::<usize>().ok()?.checked_sub(1)?).copied().map(Shortcut::Tab),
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
        let check = |name: &str, expected| assert_eq!(shortcut(&key(name), true), expected, "{name}");
        check("0", None);
        check("1", Some(Shortcut::Tab(Tab::Overview)));
        check("2", Some(Shortcut::Tab(Tab::Gossip)));
        check("6", Some(Shortcut::Tab(Tab::Events)));
        check("7", None);
        check("/", Some(Shortcut::Search));
        check("w", Some(Shortcut::Write));
        check("r", Some(Shortcut::Replay));
        check("?", Some(Shortcut::Help));
    }

    #[test]
    fn shortcuts_are_ignored_in_controls_with_modifiers_and_when_disabled() {
        assert_eq!(shortcut(&Key { in_field: true, ..key("w") }, true), None);
        assert_eq!(shortcut(&Key { in_dialog: true, ..key("w") }, true), None);
        assert_eq!(shortcut(&Key { with_modifier: true, ..key("1") }, true), None);
        assert_eq!(shortcut(&Key { repeated: true, ..key("r") }, true), None);
        assert_eq!(shortcut(&key("w"), false), None, "single-key shortcuts are disabled");
        assert_eq!(shortcut(&key("?"), false), Some(Shortcut::Help), "the help contains the switch");
    }
}
