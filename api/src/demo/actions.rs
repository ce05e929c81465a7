//! The actions that the dashboard offers, and their descriptions.

use super::shop::{CONFIG_KEY, SERVICE, bad_config};
use super::views::ActionView;

#[derive(Debug, Clone, Copy)]
pub enum Action {
    Push,
    RollOut,
    Split,
    Crash,
    Reset,
}

impl Action {
    pub const ALL: [Self; 5] = [Self::Push, Self::RollOut, Self::Split, Self::Crash, Self::Reset];

    /// Describes the action for the dashboard of a node. `url` is set unless commands reach that node by default.
    pub fn view(self, url: Option<&str>) -> ActionView {
        let (id, label, hint) = match self {
            Self::Push => (
                "push",
                "Push a bad value",
                "The bad value breaks every shop: click Roll back in the incident, and then roll it out instead.",
            ),
            Self::RollOut => (
                "roll-out",
                "Roll it out instead",
                "After a reset, the same value fails on one machine and is reverted, while the other four keep serving.",
            ),
            Self::Split => (
                "split",
                "Split the network",
                "Each side marks the other as down but accepts a write under split/, and Reset merges them.",
            ),
            Self::Crash => (
                "crash",
                "Crash four nodes",
                "The last node marks the others as down (slowly, after a recent split), and still accepts writes under Key/Value.",
            ),
            Self::Reset => (
                "reset",
                "Reset",
                "All five machines run and are connected, with the good value and every write that survived on one of them.",
            ),
        };
        let target = url.map(|url| format!(" --url {url}")).unwrap_or_default();
        let value = bad_config();
        let command = match self {
            Self::Push => Some(format!("rumormill set {CONFIG_KEY} '{value}' --value-json{target}")),
            Self::RollOut => {
                Some(format!("rumormill rollout start {CONFIG_KEY} '{value}' --service {SERVICE}{target}"))
            }
            Self::Split | Self::Crash | Self::Reset => None,
        };
        ActionView { id: id.to_owned(), label: label.to_owned(), hint: hint.to_owned(), command }
    }
}
