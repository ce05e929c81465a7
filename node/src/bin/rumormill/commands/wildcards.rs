//! Warns, for every command, of a prefix with a `*` that matches no key.

use crate::args::{ClientCommand, Command, LeafCommand, TargetNode};
use crate::support::connect::client;
use rumormill_api::KeyList;
use rumormill_api::prefix::{Prefix, wildcard_hint};
use rumormill_node::client::query_value;
use serde::de::IgnoredAny;

/// The prefixes of a command that contain a `*`.
pub(crate) struct Wildcards {
    prefixes: Vec<String>,
    /// `None` if the command contacts no node.
    target: Option<TargetNode>,
}

impl Wildcards {
    /// Returns `None` if the command has no such prefix.
    pub(crate) fn of(command: &Command) -> Option<Self> {
        let (mut prefixes, target) = prefixes_and_target(command)?;
        prefixes.retain(|prefix| prefix.contains('*'));
        if prefixes.is_empty() {
            return None;
        }
        Some(Self { prefixes, target: target.cloned() })
    }

    pub(crate) async fn warn_unless_literal(self) -> anyhow::Result<()> {
        for prefix in &self.prefixes {
            if !self.is_known_to_match(prefix).await
                && let Some(hint) = wildcard_hint(prefix)
            {
                eprintln!("warning: {hint}");
            }
        }
        Ok(())
    }

    /// The command itself reports a node that cannot be queried.
    async fn is_known_to_match(&self, prefix: &str) -> bool {
        let Some(Ok(client)) = self.target.as_ref().map(client) else { return false };
        let path = format!("keys?prefix={}&limit=1", query_value(prefix));
        client.get::<KeyList<IgnoredAny>>(&path).await.is_ok_and(|page| !page.keys.is_empty())
    }
}

fn prefixes_and_target(command: &Command) -> Option<(Vec<String>, Option<&TargetNode>)> {
    let (prefix, target) = match command {
        Command::Token(args) => return Some((args.prefix.iter().map(Prefix::to_string).collect(), None)),
        Command::Leaf(LeafCommand::Add { grant, .. } | LeafCommand::Set(grant)) => {
            return Some((grant.prefixes.clone(), Some(&grant.target)));
        }
        Command::History(args) => (args.prefix.as_deref()?, &args.target),
        Command::Rollback(args) => (args.prefix.as_ref()?.as_str(), &args.target),
        Command::ClientCommand(command) => match command {
            ClientCommand::Keys { prefix, target } => (prefix.as_str(), target),
            ClientCommand::Watch(args) => (args.prefix.as_str(), &args.target),
            ClientCommand::Backup(args) => (args.prefix.as_str(), &args.target),
            ClientCommand::Restore(args) => (args.prune.as_ref()?.as_str(), &args.target),
            ClientCommand::Del { prefix, target, .. } => (prefix.as_ref()?.as_str(), target),
            _ => return None,
        },
        _ => return None,
    };
    Some((vec![prefix.to_owned()], Some(target)))
}
