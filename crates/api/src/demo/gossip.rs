//! The topics of the Gossip tab, and the effects of their actions. Every driver of a demo performs the same effects.

use super::actions::Action;

/// An idea that the Gossip tab shows on the nodes of a demo.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Topic {
    #[default]
    Spread,
    Bucket,
    Counter,
    Config,
    Health,
}

impl Topic {
    pub const ALL: [Self; 5] = [Self::Spread, Self::Bucket, Self::Counter, Self::Config, Self::Health];

    /// Returns the name that identifies the topic in links.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Spread => "spread",
            Self::Bucket => "bucket",
            Self::Counter => "counter",
            Self::Config => "config",
            Self::Health => "health",
        }
    }

    /// Returns the key that the topic writes and shows.
    pub fn key(self) -> Option<&'static str> {
        match self {
            Self::Spread => Some(SPREAD_KEY),
            Self::Bucket => Some(BURST_KEY),
            Self::Counter => Some(COUNTER_KEY),
            Self::Config => Some(CONFIG_KEY),
            Self::Health => None,
        }
    }

    /// Returns the dashboard's route to the topic, without `#`.
    pub fn route(self) -> String {
        format!("/live?topic={}", self.as_str())
    }
}

pub const SPREAD_KEY: &str = "demo/rumor";
pub const BURST_KEY: &str = "demo/burst";
pub const COUNTER_KEY: &str = "demo/hits";
pub const CONFIG_KEY: &str = "demo/mode";

/// One operation on one node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Effect<Node> {
    Increment { node: Node, key: &'static str },
    Set { node: Node, key: &'static str, value: String },
    Crash { node: Node },
}

/// Plans the actions of the topics.
#[derive(Debug, Default)]
pub struct Planner {
    /// The number of times that two writes have competed. It makes their values differ from the previous ones.
    contest_count: u32,
}

impl Planner {
    /// Returns the effects of an action in order, or none if it belongs to no topic. `own` is the node that has received it,
    /// and `others` are the other running nodes.
    ///
    /// # Errors
    /// Fails if the action needs a second node.
    pub fn plan<Node: Clone>(
        &mut self,
        action: Action,
        own: Node,
        others: Vec<Node>,
    ) -> Result<Vec<Effect<Node>>, TooFewNodes> {
        let last = others.last().cloned().ok_or(TooFewNodes);
        Ok(match action {
            Action::Count => {
                let nodes = others.into_iter().chain([own]);
                nodes.map(|node| Effect::Increment { node, key: COUNTER_KEY }).collect()
            }
            Action::Compete => {
                self.contest_count += 1;
                let number = self.contest_count;
                vec![
                    Effect::Set { node: own, key: CONFIG_KEY, value: format!("A{number}") },
                    Effect::Set { node: last?, key: CONFIG_KEY, value: format!("B{number}") },
                ]
            }
            // The shop's last node is outbound-only, so only its hubs would probe it.
            Action::CrashOne => vec![Effect::Crash { node: others.into_iter().next().ok_or(TooFewNodes)? }],
            Action::Push | Action::RollOut | Action::Split | Action::Crash | Action::Reset => Vec::new(),
        })
    }
}

/// The error of an action that needs a second running node.
#[derive(Debug, PartialEq, Eq)]
pub struct TooFewNodes;

impl std::fmt::Display for TooFewNodes {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("only one node is running; reset the demo, or start it with more nodes")
    }
}

impl std::error::Error for TooFewNodes {}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn node_that_serves_the_dashboard_never_crashes() {
        let mut planner = Planner::default();
        assert_eq!(planner.plan(Action::CrashOne, 0, vec![2, 3]), Ok(vec![Effect::Crash { node: 2 }]));
        assert_eq!(planner.plan(Action::CrashOne, 0, Vec::new()), Err(TooFewNodes));
    }
}
