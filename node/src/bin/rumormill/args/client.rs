//! Argument definitions for the client commands, which send requests to a running node.

use super::service::ServiceCommand;
use super::target::TargetNode;
use super::{duration, parse};
use clap::{Args as ClapArgs, Subcommand};
use rumormill_core::store::{InvalidKey, Key};
use rumormill_node::prefix::Prefix;
use rumormill_node::write::OWN_PREFIX;
use std::ffi::OsString;
use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::time::Duration;

/// A command that sends requests to a running node.
#[derive(Debug, Subcommand)]
pub(crate) enum ClientCommand {
    /// Show the status of a node
    #[command(
        after_help = "Examples:\n  rumormill status\n  rumormill status --node-config /etc/rumormill/node.yaml"
    )]
    Status(TargetNode),
    /// List the cluster members known to a node
    #[command(
        after_help = "Examples:\n  rumormill members\n  rumormill members --url http://10.0.0.2:7700 --json"
    )]
    Members(TargetNode),
    /// List keys and their values
    #[command(visible_aliases = ["ls", "list"])]
    #[command(after_help = "Aliases: ls, list\n\nExamples:\n  rumormill keys\n  rumormill keys app/ --json")]
    Keys {
        /// Include only keys with this prefix
        #[arg(default_value = "")]
        prefix: String,
        #[command(flatten)]
        target: TargetNode,
    },
    /// Print the value of a key
    #[command(after_help = "Examples:\n  rumormill get app/mode\n  rumormill get app/logo --raw > logo.png")]
    Get {
        /// Key to read
        #[arg(value_parser = parse_key)]
        key: String,
        /// Do not print a trailing newline
        #[arg(short = 'n', long)]
        no_newline: bool,
        /// Write the exact bytes of the value, without a trailing newline. Use this for binary values
        #[arg(long, conflicts_with = "json")]
        raw: bool,
        #[command(flatten)]
        target: TargetNode,
    },
    /// Set a key and replicate it to all nodes
    #[command(
        visible_alias = "put",
        after_help = "Alias: put\n\nExamples:\n  rumormill set app/mode dark\n  rumormill set app/limits '{\"max\": 5}' --value-json\n  \
                      rumormill set app/banner sale --ttl 2h\n  rumormill set motd --file motd.txt\n  rumormill set app/logo - --bytes < logo.png"
    )]
    Set(SetArgs),
    /// Delete a key, or all keys with a prefix. A concurrent write on another node survives the delete
    #[command(visible_aliases = ["delete", "rm"], after_help = "Aliases: delete, rm\n\nExamples:\n  rumormill del app/mode\n  rumormill del --prefix app/ --yes")]
    Del {
        /// Key to delete
        #[arg(value_parser = parse_key, required_unless_present = "prefix", conflicts_with_all = ["prefix", "force"])]
        key: Option<String>,
        /// Delete all keys with this prefix, after a confirmation. The keys are deleted one by one, not atomically
        #[arg(long, value_parser = parse_prefix_to_delete)]
        prefix: Option<Prefix>,
        /// Do not ask for confirmation
        #[arg(short, long)]
        yes: bool,
        /// Delete the prefix even if the node is known to be missing data. The missing keys are not deleted
        #[arg(long)]
        force: bool,
        #[command(flatten)]
        target: TargetNode,
    },
    /// Increment or decrement a counter
    #[command(after_help = "Examples:\n  rumormill incr hits\n  rumormill incr stock -3 --json")]
    Incr {
        /// Key of the counter
        #[arg(value_parser = parse_key)]
        counter: String,
        /// Amount to add; a negative number subtracts
        #[arg(default_value_t = 1, value_parser = parse_integer, allow_negative_numbers = true)]
        by: i64,
        #[command(flatten)]
        target: TargetNode,
    },
    /// Stream key changes until interrupted, reconnecting if the node restarts
    #[command(
        after_help = "Examples:\n  rumormill watch\n  rumormill watch app/ --json | jq .entry.value\n  \
                      rumormill watch app/ --state app.state --exec systemctl reload app\n\n\
                      If the node cannot replay the changes missed during a disconnection, --json prints {\"reset\":true} \
                      followed by every current key. Discard all earlier output when you see it."
    )]
    Watch(WatchArgs),
    /// Render a template from keys, services and members, and keep the output file up to date
    Render(RenderArgs),
    /// Register, remove and list services
    #[command(subcommand)]
    #[command(after_help = "Examples:\n  rumormill service add shop --port 8080\n  rumormill service ls")]
    Service(ServiceCommand),
    /// Show the healthy nodes that own a key. Ownership is advisory and is not a lock
    Owners(OwnersArgs),
    /// Show which cluster keys are in use, to check whether an old one can be removed
    #[command(after_help = "Examples:\n  rumormill keyring")]
    Keyring(TargetNode),
    /// Permanently revoke a token on all nodes, and abort its rollouts
    #[command(after_help = "Examples:\n  rumormill revoke \"$TOKEN_ID\"")]
    Revoke {
        /// Token to revoke, or the ID that `rumormill token` has printed. A token's name does not work
        #[arg(value_name = "TOKEN", allow_hyphen_values = true)]
        revoked: String,
        #[command(flatten)]
        target: TargetNode,
    },
    /// Export all keys with their values and TTLs as JSON Lines
    Backup(BackupArgs),
    /// Restore missing keys and missing set elements from a backup, keeping existing values
    Restore(RestoreArgs),
    /// End a node's wait for its seeds, missing data or former peers, if the cluster is new or they are lost
    #[command(
        after_help = "Prefer reconnecting a node that has the data. Otherwise run this on one waiting node, or on each incomplete one. Then \
                      restore a backup and repeat any token revocations that may have been lost.\n\n\
                      Examples:\n  rumormill accept-loss --url http://10.0.0.2:7700"
    )]
    AcceptLoss(TargetNode),
    /// List the nodes whose data is older than a restore, or decide what happens to it
    Held(HeldArgs),
    /// Remove permanently failed members and their inventory reports from all nodes
    Forget(ForgetArgs),
    /// Collect diagnostics from all nodes and print them as JSON
    #[command(
        after_help = "Examples:\n  rumormill report > report.json\n\nThe report contains node names and addresses, key names, tags and service \
                      details. It contains no stored values or secrets."
    )]
    Report(TargetNode),
    /// Make a node leave its cluster permanently, and exit
    #[command(after_help = "Examples:\n  rumormill leave --url http://10.0.0.2:7700")]
    Leave {
        /// Leave even if the node has keys that neither another member nor its disk has
        #[arg(long)]
        force: bool,
        #[command(flatten)]
        target: TargetNode,
    },
    /// Make a node join the cluster of another node
    #[command(
        after_help = "Examples:\n  rumormill join http://10.0.0.2:7700\n  rumormill join http://10.0.0.2:7700 --merge"
    )]
    Join {
        /// URL of a node in the cluster to join
        other: String,
        /// Merge the two clusters, even if both have data. Of two values of a key, the later one wins
        #[arg(long)]
        merge: bool,
        #[command(flatten)]
        target: TargetNode,
    },
}

#[derive(Debug, Clone, ClapArgs)]
pub(crate) struct SetArgs {
    /// Key to write
    #[arg(value_parser = parse_key)]
    pub(crate) key: String,
    /// New value, stored as a string unless --value-json or --bytes is given. Use `-` to read it from stdin. After `--`,
    /// every value is text, even `-` or one that looks like an option
    #[arg(allow_hyphen_values = true, required_unless_present = "file")]
    pub(crate) value: Option<String>,
    /// Read the value from this file. One trailing line ending is removed, unless --bytes is given
    #[arg(long, conflicts_with = "value")]
    pub(crate) file: Option<PathBuf>,
    /// Parse the value as JSON
    #[arg(long)]
    pub(crate) value_json: bool,
    /// Store the exact bytes as a binary value, which `get --raw` returns
    #[arg(long, conflicts_with = "value_json")]
    pub(crate) bytes: bool,
    /// Expire the key after this time, such as 30s, unless it is set again
    #[arg(long = "ttl", visible_alias = "ttl-ms", value_name = "TIME", value_parser = duration::milliseconds)]
    pub(crate) ttl_ms: Option<u64>,
    #[command(flatten)]
    pub(crate) target: TargetNode,
}

#[derive(Debug, Clone, ClapArgs)]
#[command(
    after_help = "Examples:\n  rumormill held\n  rumormill held discard\n\nRun this on a node of the rebuilt cluster. A decision \
                        also applies to the nodes that return later."
)]
pub(crate) struct HeldArgs {
    /// Action to perform [default: list the held nodes]
    pub(crate) action: Option<HeldAction>,
    /// Merge or discard without asking for confirmation
    #[arg(short, long, requires = "action")]
    pub(crate) yes: bool,
    #[command(flatten)]
    pub(crate) target: TargetNode,
}

#[derive(Debug, Clone, Copy, clap::ValueEnum)]
pub(crate) enum HeldAction {
    /// List the held nodes (alias: ls)
    #[value(alias = "ls")]
    List,
    /// Replace their data with the cluster's. Each node keeps a copy
    Discard,
    /// Merge their data. Counters are added up, deleted keys return, and the backup's values win. Each node keeps a copy
    Merge,
    /// Withdraw the decision, so that further nodes are held back
    Hold,
    /// On a held node: keep its cluster's data and end the hold, because the other side was restored by mistake
    Dismiss,
    /// Print, as a backup, the old data of a node without a data directory, from before its discard or merge
    Copy,
}

#[derive(Debug, Clone, ClapArgs)]
#[command(after_help = "Examples:\n  rumormill forget db-7 db-8\n  rumormill forget --down-for 2h")]
pub(crate) struct ForgetArgs {
    /// Names of the members, which must be down
    #[arg(value_name = "NODE", required_unless_present = "down_for_ms", conflicts_with = "down_for_ms")]
    pub(crate) nodes: Vec<String>,
    /// List the members that have been down for at least this time, and remove them after confirmation
    #[arg(long = "down-for", value_name = "TIME", value_parser = duration::with_unit_ms)]
    pub(crate) down_for_ms: Option<u64>,
    /// Remove those members without asking for confirmation
    #[arg(short, long)]
    pub(crate) yes: bool,
    #[command(flatten)]
    pub(crate) target: TargetNode,
}

#[derive(Debug, Clone, ClapArgs)]
#[command(
    after_help = "Examples:\n  rumormill backup --output all.jsonl\n  rumormill backup app/ --output app.jsonl"
)]
pub(crate) struct BackupArgs {
    /// Include only keys with this prefix
    #[arg(default_value = "")]
    pub(crate) prefix: Prefix,
    /// Write to this file, which only its owner can read. An existing file is replaced only after success, and not if it
    /// is from another cluster, or has over twice as many keys without a TTL [default: stdout]
    #[arg(short, long, value_name = "FILE", value_parser = parse::path_value_parser())]
    pub(crate) output: Option<PathBuf>,
    /// Include the token revocations in the backup of a prefix too. Restoring them requires the admin role
    #[arg(id = "revocations", long = "revocations")]
    pub(crate) include_revocations: bool,
    /// Succeed even if the node is missing data or the prefix has no keys, and replace a file that --output would keep
    #[arg(long)]
    pub(crate) force: bool,
    #[command(flatten)]
    pub(crate) target: TargetNode,
}

#[derive(Debug, Clone, ClapArgs)]
#[command(
    after_help = "Examples:\n  rumormill restore all.jsonl\n  rumormill restore all.jsonl --overwrite --dry-run\n  \
                        rumormill restore defaults.jsonl --import"
)]
pub(crate) struct RestoreArgs {
    /// Backup file, or the output of `consul kv export` [default: stdin]
    #[arg(value_parser = parse::path_value_parser())]
    pub(crate) file: Option<PathBuf>,
    /// Write the file's data as new writes, and hold back no node. Use this for initial data and for single keys, on a node that has
    /// joined its cluster, but not to rebuild a lost cluster. A Consul export is always imported
    #[arg(long)]
    pub(crate) import: bool,
    /// Also overwrite existing keys with the values in the backup, and abort their running rollouts
    #[arg(long)]
    pub(crate) overwrite: bool,
    /// Also delete the keys with this prefix that the file lacks, and abort their running rollouts
    #[arg(long, value_name = "PREFIX", value_parser = parse_prefix_to_delete, conflicts_with = "force")]
    pub(crate) prune: Option<Prefix>,
    /// Delete those keys without asking for confirmation
    #[arg(short, long, requires = "prune")]
    pub(crate) yes: bool,
    /// List the keys that would change, without changing anything
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Skip the keys of a Consul export that cannot be stored, such as those with values over 64 KiB. By default,
    /// they are listed and nothing is written
    #[arg(long)]
    pub(crate) skip_unsupported: bool,
    /// Restore even if the node waits for its seeds or for missing data, and end that wait. If the data returns, counters are
    /// counted twice and newer values are replaced
    #[arg(id = "force", long = "force")]
    pub(crate) allow_incomplete_store: bool,
    #[command(flatten)]
    pub(crate) target: TargetNode,
}

#[derive(Debug, Clone, ClapArgs)]
pub(crate) struct WatchArgs {
    /// Watch only keys with this prefix
    #[arg(default_value = "")]
    pub(crate) prefix: String,
    /// Run a command, without a shell, for each key whose value has changed since the command last ran for
    /// that key. All remaining arguments form the command. It receives the environment variables
    /// RUMORMILL_KEY, RUMORMILL_VALUE, RUMORMILL_KIND and RUMORMILL_EVENT (change or gone), and the entry as
    /// JSON on stdin
    #[arg(long, value_name = "CMD", num_args = 1.., allow_hyphen_values = true, conflicts_with = "json")]
    pub(crate) exec: Vec<OsString>,
    /// Do not run the command for values that already exist when the watcher first starts
    #[arg(long, requires = "exec")]
    pub(crate) only_new: bool,
    /// Record the processed values in this file, and resume from it after a restart
    #[arg(id = "state", long = "state", value_name = "FILE", requires = "exec")]
    #[arg(value_parser = parse::path_value_parser())]
    pub(crate) state_file: Option<PathBuf>,
    /// Participate in the rollouts of this service: run the command with a staged value, and again with the stable value
    /// if the rollout fails. Requires --state
    #[arg(id = "staged", long = "staged", value_name = "SERVICE", requires = "state")]
    #[arg(value_parser = parse::validated_service_name)]
    pub(crate) staged_service: Option<String>,
    /// If a crash left a staged value in use, run the command with the stable value. Then exit. No node is needed
    #[arg(id = "restore", long = "restore", requires = "state")]
    pub(crate) restore_stable: bool,
    /// Kill the command if it runs for longer than this, and retry it [default: no limit]
    #[arg(
        long = "command-timeout",
        visible_alias = "command-timeout-ms",
        value_name = "TIME",
        requires = "exec"
    )]
    #[arg(value_parser = duration::positive_milliseconds)]
    pub(crate) command_timeout_ms: Option<u64>,
    #[command(flatten)]
    pub(crate) target: TargetNode,
}

#[derive(Debug, Clone, ClapArgs)]
#[command(after_help = "Examples:\n  rumormill owners user/17 --n 3\n  rumormill owners cron --watch")]
pub(crate) struct OwnersArgs {
    /// Key to look up; it does not have to exist in the store
    #[arg(id = "owned", value_name = "KEY", value_parser = parse_key)]
    pub(crate) key: String,
    /// Number of owners to print, in order of preference
    #[arg(id = "n", short = 'n', long = "n", value_name = "N", default_value_t = 1)]
    #[arg(value_parser = clap::value_parser!(u32).range(1..))]
    pub(crate) owner_count: u32,
    /// Keep running and print a new line whenever the list changes
    #[arg(long)]
    pub(crate) watch: bool,
    #[command(flatten)]
    pub(crate) target: TargetNode,
}

#[derive(Debug, Clone, ClapArgs)]
#[command(mut_arg("json", |json| json.hide(true)), after_help = "\
Templates use Jinja syntax. Functions: key(KEY), keys(PREFIX), service(NAME), services(), members(), node(), owners(KEY, N), env(NAME).

Examples:
  rumormill render app.conf.j2 -
  rumormill render nginx.conf.j2 nginx.conf --check 'nginx -t -c {}' --exec nginx -s reload")]
pub(crate) struct RenderArgs {
    /// Template file, which is read at startup and on SIGHUP
    #[arg(value_parser = parse::path_value_parser())]
    pub(crate) template: PathBuf,
    /// Output file. Use `-` to render once to stdout
    #[arg(value_parser = parse::path_value_parser())]
    pub(crate) out: PathBuf,
    /// Render once and exit
    #[arg(long)]
    pub(crate) once: bool,
    /// After a change, render once the data has been unchanged for MIN, and at the latest after MAX, such as 200ms:2s.
    /// MAX defaults to four times MIN
    #[arg(long, value_name = "MIN:MAX", value_parser = parse_quiet_period)]
    pub(crate) wait: Option<RangeInclusive<Duration>>,
    /// Permissions of the output file in octal, such as 644 [default: those of the existing file, or 600]
    #[arg(long, value_parser = parse_mode)]
    pub(crate) mode: Option<u32>,
    /// Participate in the rollouts of this service: render a staged value, and restore the stable output if the rollout
    /// fails
    #[arg(id = "staged", long = "staged", value_name = "SERVICE", conflicts_with = "once")]
    #[arg(value_parser = parse::validated_service_name)]
    pub(crate) staged_service: Option<String>,
    /// If a crash left a staged value in the file, restore the stable output. Then exit. No node is needed
    #[arg(id = "restore", long = "restore", conflicts_with = "once")]
    pub(crate) restore_stable: bool,
    /// Command, as one quoted string, that validates new output before it replaces the file. The path of a
    /// temporary file with the output is substituted for {}, or appended if there is no {}
    #[arg(id = "check", long = "check", value_name = "CMD", value_parser = parse::split_command_line)]
    pub(crate) check_command: Option<Box<[String]>>,
    /// Kill a --check or --exec command that runs for longer than this, which counts as a failure [default: no limit]
    #[arg(long = "command-timeout", visible_alias = "command-timeout-ms", value_name = "TIME")]
    #[arg(value_parser = duration::positive_milliseconds)]
    pub(crate) command_timeout_ms: Option<u64>,
    /// Run a command, without a shell, after the file changes. All remaining arguments form the command
    #[arg(long, value_name = "CMD", num_args = 1.., allow_hyphen_values = true)]
    pub(crate) exec: Vec<OsString>,
    #[command(flatten)]
    pub(crate) target: TargetNode,
}

/// Validates a key before it is put into a URL path, because proxies normalise segments such as `..`.
pub(super) fn parse_key(text: &str) -> Result<String, InvalidKey> {
    Key::new(text).map(|key| key.as_str().to_owned())
}

/// Validates a prefix to delete. An empty one is rejected because an unset shell variable would delete every key.
fn parse_prefix_to_delete(text: &str) -> Result<Prefix, String> {
    match text {
        "" => Err("must not be empty, because that would delete every key".to_owned()),
        _ => parse_writable_prefix(text),
    }
}

/// Validates the prefix of keys that clients can write.
pub(super) fn parse_writable_prefix(text: &str) -> Result<Prefix, String> {
    if text.starts_with(OWN_PREFIX) {
        return Err(format!("keys that start with '{OWN_PREFIX}' are reserved"));
    }
    Prefix::new(text).map_err(|error| error.to_string())
}

fn parse_quiet_period(text: &str) -> Result<RangeInclusive<Duration>, &'static str> {
    let parse = |text| duration::with_unit_ms(text).map(Duration::from_millis);
    let period = match text.split_once(':') {
        Some((min, max)) => parse(min)?..=parse(max)?,
        None => parse(text)?..=4 * parse(text)?,
    };
    if period.is_empty() || *period.end() > Duration::from_secs(86_400) {
        return Err("MAX must be between MIN and 24h");
    }
    Ok(period)
}

pub(super) fn parse_mode(text: &str) -> Result<u32, &'static str> {
    match u32::from_str_radix(text, 8) {
        Ok(mode @ 0o400..=0o777) => Ok(mode),
        _ => Err("must be octal permissions that let the owner read, such as 600 or 0644"),
    }
}

fn parse_integer(text: &str) -> Result<i64, String> {
    text.parse().map_err(|_| "must be a whole number, such as 3 or -3".to_owned())
}
