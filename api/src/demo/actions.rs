//! The actions that the dashboard offers, and their descriptions.

use super::website::{CONFIG_KEY, SERVICE, bad_config};
use rumormill_api::demo::ActionView;
use rumormill_node::builder::DEFAULT_LISTEN;

#[derive(Debug, Clone, Copy)]
pub(super) enum Action {
    Push,
    RollOut,
    Split,
    Crash,
    Reset,
}

impl Action {
    pub(super) const ALL: [Self; 5] = [Self::Push, Self::RollOut, Self::Split, Self::Crash, Self::Reset];

    /// Describes the action for the dashboard of the node at `url`.
    pub(super) fn view(self, url: &str) -> ActionView {
        let (id, label, hint) = match self {
            Self::Push => (
                "push",
                "Push a bad value",
                "The bad value breaks every shop, until you click Roll back in the incident.",
            ),
            Self::RollOut => (
                "roll-out",
                "Roll it out instead",
                "The same value fails on one machine and is reverted, while the other four keep serving.",
            ),
            Self::Split => (
                "split",
                "Split the network",
                "Each side marks the other as down but accepts a write under split/, and Reset merges them.",
            ),
            Self::Crash => (
                "crash",
                "Crash four nodes",
                "The last node marks the others as down, and still accepts your writes on the Key/Value tab.",
            ),
            Self::Reset => (
                "reset",
                "Reset",
                "All five machines run and are connected, with the good value and the writes that they missed.",
            ),
        };
        let target = if url.ends_with(DEFAULT_LISTEN) { String::new() } else { format!(" --url {url}") };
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
