//! The actions that the dashboard offers, and the commands that have the same effect.

use super::shop::{CONFIG_KEY, SERVICE, WARM_UP_S, bad_config};
use super::views::{ActionView, DemoKind, DemoView, Endpoints};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Action {
    Push,
    RollOut,
    Split,
    Crash,
    /// Every running node increments the counter.
    Count,
    /// Two nodes write different values to one key.
    Compete,
    CrashOne,
    /// Ends all faults, and restores the gossip settings.
    Reset,
}

impl Action {
    pub const ALL: [Self; 8] = [
        Self::Push,
        Self::RollOut,
        Self::Split,
        Self::Crash,
        Self::Count,
        Self::Compete,
        Self::CrashOne,
        Self::Reset,
    ];

    /// Returns the last segment of the action's route.
    pub fn id(self) -> &'static str {
        match self {
            Self::Push => "push",
            Self::RollOut => "roll-out",
            Self::Split => "split",
            Self::Crash => "crash",
            Self::Count => "count",
            Self::Compete => "compete",
            Self::CrashOne => "crash-one",
            Self::Reset => "reset",
        }
    }

    /// Describes the action for the dashboard of a node. `url` is set unless commands reach that node by default.
    pub fn view(self, url: Option<&str>) -> ActionView {
        let value = bad_config();
        let arguments = match self {
            Self::Push => Some(format!("set {CONFIG_KEY} '{value}' --value-json")),
            Self::RollOut => Some(format!(
                "rollout start {CONFIG_KEY} '{value}' --service {SERVICE} --warm-up {WARM_UP_S}s"
            )),
            Self::Split | Self::Crash | Self::Count | Self::Compete | Self::CrashOne | Self::Reset => None,
        };
        ActionView { id: self.id().to_owned(), command: arguments.map(|arguments| command(&arguments, url)) }
    }
}

impl DemoKind {
    /// Returns the actions that such a demo can perform.
    pub fn actions(self) -> &'static [Action] {
        match self {
            Self::Shop => &Action::ALL,
            Self::InProcess => &[Action::Count, Action::Compete, Action::CrashOne, Action::Reset],
            Self::Processes => &[],
        }
    }
}

impl DemoView {
    /// Describes the demo for the dashboard of a node. `url` is as for [`Action::view`].
    pub fn new(kind: DemoKind, url: Option<&str>, endpoints: Option<Endpoints>) -> Self {
        Self {
            actions: kind.actions().iter().map(|action| action.view(url)).collect(),
            undo_command: command(&format!("rollback {CONFIG_KEY}"), url),
            endpoints,
        }
    }
}

fn command(arguments: &str, url: Option<&str>) -> String {
    match url {
        Some(url) => format!("rumormill {arguments} --url {url}"),
        None => format!("rumormill {arguments}"),
    }
}
