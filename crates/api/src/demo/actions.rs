//! The actions that the dashboard offers, and the commands that have the same effect.

use super::shop::{CONFIG_KEY, SERVICE, WARM_UP_S, bad_config};
use super::views::{ActionView, DemoKind, DemoView, Endpoints};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Action {
    Push,
    RollOut,
    /// Crashes all other machines of the shop.
    Crash,
    /// One node writes with one strategy.
    Write,
    /// One node writes once with each strategy.
    Race,
    /// One node writes faster than a small token bucket allows.
    Burst,
    /// The named node, or else every running node, increments the counter.
    Count,
    /// Two nodes write different values to one key while the network is split.
    Compete,
    /// One node crashes, and the news spreads by random gossip.
    CrashOne,
    Split,
    Heal,
    /// One node crashes, and no setting changes.
    Stop,
    Restart,
    /// Ends all faults, and restores the gossip settings.
    Reset,
}

impl Action {
    /// All actions. Those that need the shop come first.
    pub const ALL: [Self; 14] = [
        Self::Push,
        Self::RollOut,
        Self::Crash,
        Self::Write,
        Self::Race,
        Self::Burst,
        Self::Count,
        Self::Compete,
        Self::CrashOne,
        Self::Split,
        Self::Heal,
        Self::Stop,
        Self::Restart,
        Self::Reset,
    ];

    const SHOP_ONLY_COUNT: usize = 3;

    /// Returns the last segment of the action's route.
    pub fn id(self) -> &'static str {
        match self {
            Self::Push => "push",
            Self::RollOut => "roll-out",
            Self::Crash => "crash",
            Self::Write => "write",
            Self::Race => "race",
            Self::Burst => "burst",
            Self::Count => "count",
            Self::Compete => "compete",
            Self::CrashOne => "crash-one",
            Self::Split => "split",
            Self::Heal => "heal",
            Self::Stop => "stop",
            Self::Restart => "restart",
            Self::Reset => "reset",
        }
    }

    /// Returns `true` if the shop performs the action itself, after it has ended the running experiment. Its split and its reset
    /// also write keys.
    pub fn belongs_to_shop(self) -> bool {
        matches!(self, Self::Push | Self::RollOut | Self::Crash | Self::Split | Self::Reset)
    }

    /// Describes the action for the dashboard of a node. `url` is set unless commands reach that node by default.
    pub fn view(self, url: Option<&str>) -> ActionView {
        let value = bad_config();
        let arguments = match self {
            Self::Push => Some(format!("set {CONFIG_KEY} '{value}' --value-json")),
            Self::RollOut => Some(format!(
                "rollout start {CONFIG_KEY} '{value}' --service {SERVICE} --warm-up {WARM_UP_S}s"
            )),
            _ => None,
        };
        ActionView { id: self.id().to_owned(), command: arguments.map(|arguments| command(&arguments, url)) }
    }
}

impl DemoKind {
    /// Returns the actions that such a demo can perform.
    pub fn actions(self) -> &'static [Action] {
        match self {
            Self::Shop => &Action::ALL,
            Self::InProcess => &Action::ALL[Action::SHOP_ONLY_COUNT..],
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
