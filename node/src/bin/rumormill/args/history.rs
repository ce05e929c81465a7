//! Argument definitions for the `history` and `rollback` commands.

use super::client::parse_writable_prefix;
use super::target::TargetNode;
use clap::{ArgGroup, Args};
use rumormill_core::store::Key;
use rumormill_node::prefix::Prefix;
use std::str::FromStr;
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

#[derive(Debug, Clone, Args)]
#[command(group = ArgGroup::new("subject"), after_help = "\
Each node lists the versions that it has seen, so this is not a complete audit log. Requires the cluster key or the \
admin role.

Examples:
  rumormill history app/pool
  rumormill history --prefix app/ --before 5m
  rumormill history app/password --purge
  rumormill history --prefix secret/ --purge")]
pub(crate) struct HistoryArgs {
    /// Key whose versions to list [default: the recent changes of all keys]
    #[arg(id = "name", value_name = "KEY", value_parser = Key::new, group = "subject")]
    pub(crate) key: Option<Key>,
    /// List the recent changes of the keys with this prefix, or purge these keys
    #[arg(long, group = "subject")]
    pub(crate) prefix: Option<String>,
    /// List the changes before this time: an age such as 10m, or a timestamp such as 2026-01-31T14:00:00Z.
    /// Cannot be combined with KEY
    #[arg(long, value_name = "TIME", conflicts_with = "name")]
    pub(crate) before: Option<Time>,
    /// Maximum number of versions
    #[arg(long, default_value_t = 50, value_parser = clap::value_parser!(u32).range(1..=1_000))]
    pub(crate) limit: u32,
    /// Permanently remove the earlier versions of the key or the prefix from all nodes, including nodes that return
    /// later
    #[arg(long, requires = "subject", conflicts_with_all = ["limit", "before"])]
    pub(crate) purge: bool,
    /// Purge without asking for confirmation
    #[arg(long, short, requires = "purge")]
    pub(crate) yes: bool,
    #[command(flatten)]
    pub(crate) target: TargetNode,
}

#[derive(Debug, Clone, Args)]
#[command(group = ArgGroup::new("subject").required(true), after_help = "\
A rollback makes new writes, so it can be rolled back too. It aborts the running rollouts of its keys. Without \
--to, such a key keeps its stable value. Requires the cluster key or the admin role.

Examples:
  rumormill rollback app/pool
  rumormill rollback app/pool --to 5f0c1e9a7b3d2c48
  rumormill rollback --prefix app/ --to 10m --dry-run
  rumormill rollback --all --to 2026-01-31T14:00:00Z")]
pub(crate) struct RollbackArgs {
    /// Key to roll back
    #[arg(id = "name", value_name = "KEY", value_parser = Key::new, group = "subject")]
    pub(crate) key: Option<Key>,
    /// Roll back all keys with this prefix: deleted keys return, and keys that were created since are deleted
    #[arg(long, group = "subject", requires = "to", value_parser = parse_prefix_to_roll_back)]
    pub(crate) prefix: Option<Prefix>,
    /// Like --prefix, for all keys
    #[arg(id = "all", long = "all", group = "subject", requires = "to")]
    pub(crate) all_keys: bool,
    /// For a key, a version from `rumormill history` [default: the latest different value, or for a bundle the target of
    /// `deploy rollback`]. For a prefix, an age such as
    /// 10m, or a timestamp such as 2026-01-31T14:00:00Z
    #[arg(id = "to", long = "to", value_name = "VERSION|TIME")]
    pub(crate) to_version_or_time: Option<String>,
    /// Show the changes without making them
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Restore what the node returned at that time, even if it was behind other nodes
    #[arg(long, conflicts_with = "name")]
    pub(crate) force: bool,
    /// Roll back a prefix without asking for confirmation
    #[arg(long, short)]
    pub(crate) yes: bool,
    #[command(flatten)]
    pub(crate) target: TargetNode,
}

/// Validates a prefix to roll back. An empty one is rejected because an unset shell variable would select every key.
fn parse_prefix_to_roll_back(text: &str) -> Result<Prefix, String> {
    match text {
        "" | "/" => Err("must be the start of a key; to roll back every key, use --all".to_owned()),
        _ => parse_writable_prefix(text),
    }
}

/// Validates a prefix to purge. An empty one is rejected for the same reason as in a rollback.
pub(crate) fn parse_prefix_to_purge(text: &str) -> Result<Prefix, String> {
    match text {
        "" => Err("must not be empty, because that would purge every key".to_owned()),
        _ => parse_writable_prefix(text),
    }
}

/// A point in time. Both variants are in microseconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Time {
    /// An age, measured on the node's clock.
    Ago(u64),
    /// A Unix time.
    At(u64),
}

impl FromStr for Time {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let ago = super::duration::with_unit_ms(text).ok().and_then(|ms| ms.checked_mul(1_000));
        let at =
            || u64::try_from(OffsetDateTime::parse(text, &Rfc3339).ok()?.unix_timestamp_nanos() / 1_000).ok();
        ago.map(Self::Ago)
            .or_else(|| at().map(Self::At))
            .ok_or("expected an age such as 90s, 10m, 2h or 1d, or a timestamp such as 2026-01-31T14:00:00Z")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn time_is_an_age_or_a_timestamp_with_an_offset() {
        assert_eq!("10m".parse(), Ok(Time::Ago(600_000_000)));
        assert_eq!("250ms".parse(), Ok(Time::Ago(250_000)));
        assert_eq!("1970-01-01T01:00:02.000003+01:00".parse(), Ok(Time::At(2_000_003)));
        for invalid in ["10", "m", "-1s", "2026-01-31T14:00:00", "1969-01-01T00:00:00Z", "99999999999999d"] {
            assert!(invalid.parse::<Time>().is_err(), "{invalid}");
        }
    }
}
