//! Questions to a running node, as data, and which node is asked. How they are asked is not known here.

use super::key::KeyArgs;
use crate::words;
use clap::{Args as ClapArgs, Subcommand};
use rumormill_core::Health;
use rumormill_core::membership::metadata::read_tag;
use rumormill_core::store::{InvalidKey, Key};
use rumormill_node::builder::DEFAULT_CLUSTER;
use std::ffi::OsString;
use std::path::PathBuf;

/// A question to a running node.
#[derive(Debug, Subcommand)]
pub(crate) enum Ask {
    /// Show a node as it sees itself
    Status(Target),
    /// List the members that a node knows
    Members(Target),
    /// List keys and counters
    Keys {
        /// Only keys that start with this
        #[arg(default_value = "")]
        prefix: String,
        #[command(flatten)]
        target: Target,
    },
    /// Show the value of a key
    Get {
        /// The key
        #[arg(value_parser = key)]
        key: String,
        /// Print no line end after the value
        #[arg(short = 'n', long)]
        no_newline: bool,
        #[command(flatten)]
        target: Target,
    },
    /// Set a key; it spreads to every node
    #[command(
        after_help = "Examples:\n  rumormill set app/mode dark\n  rumormill set app/limits '{\"max\": 5}' --value-json\n  \
                      rumormill set motd - < motd.txt"
    )]
    Set {
        /// The key
        #[arg(value_parser = key)]
        key: String,
        /// Its new value: text, unless --value-json is given. `-` reads it from stdin
        #[arg(allow_hyphen_values = true)]
        value: String,
        /// The value is JSON
        #[arg(long)]
        value_json: bool,
        /// The key expires after so many milliseconds, unless it is set again
        #[arg(long, value_name = "MS")]
        ttl_ms: Option<u64>,
        #[command(flatten)]
        target: Target,
    },
    /// Delete a key. A write that another node makes at the same time survives
    #[command(after_help = "Examples:\n  rumormill del app/mode")]
    Del {
        /// The key
        #[arg(value_parser = key)]
        key: String,
        #[command(flatten)]
        target: Target,
    },
    /// Add to a counter
    #[command(after_help = "Examples:\n  rumormill incr hits\n  rumormill incr stock -3 --json")]
    Incr {
        /// The counter
        #[arg(value_parser = key)]
        counter: String,
        /// How much; a negative number subtracts
        #[arg(default_value_t = 1, value_parser = integer, allow_negative_numbers = true)]
        by: i64,
        #[command(flatten)]
        target: Target,
    },
    /// Follow changes as they arrive, until stopped; it goes on after the node was started again
    #[command(
        after_help = "Examples:\n  rumormill watch\n  rumormill watch app/ --json | jq .entry.value\n  \
                      rumormill watch app/ --state app.state --exec systemctl reload app\n\n\
                      If the node cannot tell which changes were missed, --json prints {\"reset\":true} and then every current \
                      key. Discard what was printed before."
    )]
    Watch(WatchArgs),
    /// Write a file from a template of keys, services and members, and again when they change
    Render(RenderArgs),
    /// Publish, withdraw and list services
    #[command(subcommand)]
    Service(ServiceCommand),
    /// Name the healthy nodes that a key belongs to: a preference, not a lock
    Owners(OwnersArgs),
    /// Show which keys are in force at which nodes, to see whether an old one can go
    Keyring(Target),
    /// Make a token worth nothing, everywhere and for good
    Revoke {
        /// The token, or its id (the second-to-last part, between the dots)
        #[arg(value_name = "TOKEN")]
        revoked: String,
        #[command(flatten)]
        target: Target,
    },
    /// Print all keys, with their values and times to live, one to a line of JSON
    #[command(after_help = "Examples:\n  rumormill backup > all.jsonl\n  rumormill backup app/ > app.jsonl")]
    Backup {
        /// Only keys that start with this
        #[arg(default_value = "")]
        prefix: String,
        #[command(flatten)]
        target: Target,
    },
    /// Restore missing keys from a backup. Existing keys stay as they are; sets get missing elements
    Restore(RestoreArgs),
    /// Let all nodes forget a member that is down and will not come back
    #[command(after_help = "Examples:\n  rumormill forget db-7")]
    Forget {
        /// The member's name
        node: String,
        #[command(flatten)]
        target: Target,
    },
    /// Print what all nodes say of themselves, in one JSON value, for whoever looks for a fault
    #[command(
        after_help = "Examples:\n  rumormill report > report.json\n\nIt holds names and addresses of nodes, names of keys, labels, and what services say of \
                      themselves, but no values and no secrets."
    )]
    Report(Target),
    /// Make a node leave its cluster, with a goodbye
    Leave(Target),
    /// Make a node join another node's cluster
    Join {
        /// The node to join through
        other: String,
        #[command(flatten)]
        target: Target,
    },
}

#[derive(Debug, Clone, ClapArgs)]
#[command(
    after_help = "Examples:\n  rumormill restore all.jsonl\n  rumormill restore all.jsonl --overwrite --dry-run\n  \
                        grep '\"app/' all.jsonl | rumormill restore"
)]
pub(crate) struct RestoreArgs {
    /// The backup [default: stdin]
    #[arg(value_parser = words::path_flag())]
    pub(crate) file: Option<PathBuf>,
    /// Also replace what is there with what the backup has
    #[arg(long)]
    pub(crate) overwrite: bool,
    /// Say what would be written, and write nothing
    #[arg(long)]
    pub(crate) dry_run: bool,
    #[command(flatten)]
    pub(crate) target: Target,
}

#[derive(Debug, Clone, ClapArgs)]
pub(crate) struct WatchArgs {
    /// Only keys that start with this
    #[arg(default_value = "")]
    pub(crate) prefix: String,
    /// Run a command, without a shell, for each key whose value differs from the one that it last ran for. All that
    /// follows is the command. It gets RUMORMILL_KEY, RUMORMILL_VALUE, RUMORMILL_KIND and RUMORMILL_EVENT (change or
    /// gone), and the entry as JSON on stdin
    #[arg(long, value_name = "CMD", num_args = 1.., allow_hyphen_values = true, conflicts_with = "json")]
    pub(crate) exec: Vec<OsString>,
    /// Do not run it for what is there at the first start
    #[arg(long, requires = "exec")]
    pub(crate) only_new: bool,
    /// Note in this file what it has run for, and go on from there after a restart
    #[arg(long, value_name = "FILE", requires = "exec", value_parser = words::path_flag())]
    pub(crate) state: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) target: Target,
}

#[derive(Debug, Clone, ClapArgs)]
#[command(after_help = "Examples:\n  rumormill owners user/17 --n 3\n  rumormill owners cron --watch")]
pub(crate) struct OwnersArgs {
    /// The key; it need not be in the store
    #[arg(value_name = "KEY", value_parser = key)]
    pub(crate) owned: String,
    /// How many nodes, first choice first
    #[arg(short, long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..))]
    pub(crate) n: u32,
    /// Print another line whenever the list changes, until stopped
    #[arg(long)]
    pub(crate) watch: bool,
    #[command(flatten)]
    pub(crate) target: Target,
}

#[derive(Debug, Clone, ClapArgs)]
#[command(mut_arg("json", |json| json.hide(true)), after_help = "\
A template is Jinja, with key(KEY), keys(PREFIX), service(NAME), services(), members(), node() and owners(KEY, N).

Examples:
  rumormill render app.conf.j2 -
  rumormill render nginx.conf.j2 nginx.conf --check 'nginx -t -c {}' --exec nginx -s reload")]
pub(crate) struct RenderArgs {
    /// The template; it is read at the start
    #[arg(value_parser = words::path_flag())]
    pub(crate) template: PathBuf,
    /// The file to write. `-` prints the text once
    #[arg(value_parser = words::path_flag())]
    pub(crate) out: PathBuf,
    /// Write it once and end
    #[arg(long)]
    pub(crate) once: bool,
    /// A command, in quotes, that must accept each new text first. It gets the path of a file with that text in place
    /// of {}, or else as its last argument
    #[arg(long, value_name = "CMD", value_parser = words::command)]
    pub(crate) check: Option<Box<[String]>>,
    /// Run a command, without a shell, when the file has changed. All that follows is the command
    #[arg(long, value_name = "CMD", num_args = 1.., allow_hyphen_values = true)]
    pub(crate) exec: Vec<OsString>,
    #[command(flatten)]
    pub(crate) target: Target,
}

#[derive(Debug, Subcommand)]
pub(crate) enum ServiceCommand {
    /// Publish a service of the asked node, without a check, until that node stops
    #[command(after_help = "Examples:\n  rumormill service add shop --port 8080 --tag version=2\n\n\
                      For a service that has a check or outlasts a restart, use `services` in the node's configuration.")]
    Add {
        /// What it is called; it replaces one of this name
        #[arg(value_parser = words::service_name)]
        name: String,
        /// Its port
        #[arg(long, value_parser = clap::value_parser!(u16).range(1..))]
        port: Option<u16>,
        /// Its host, as an IP address or a name [default: that of the node]
        #[arg(long, value_name = "HOST", value_parser = words::host)]
        address: Option<String>,
        /// A label, like version=2; may be given several times
        #[arg(long, value_name = "NAME=VALUE", value_parser = read_tag)]
        tag: Vec<(String, String)>,
        /// up, degraded or down
        #[arg(long, default_value_t = Health::Up, value_parser = words::word::<Health>)]
        health: Health,
        /// Why it has that health
        #[arg(long)]
        reason: Option<String>,
        /// It is down after so many milliseconds, unless it is added again
        #[arg(long, value_name = "MS")]
        ttl_ms: Option<u64>,
        #[command(flatten)]
        target: Target,
    },
    /// Withdraw a service of the asked node, and list the instances that are left
    Remove {
        /// What it is called
        name: String,
        #[command(flatten)]
        target: Target,
    },
    /// List the services of all nodes, with their health
    List {
        /// Only those of this name
        name: Option<String>,
        #[command(flatten)]
        target: Target,
    },
}

/// The node that is asked.
#[derive(Debug, Clone, ClapArgs)]
pub(crate) struct Target {
    /// The node's URL
    #[arg(long, default_value = "http://127.0.0.1:7700", env = "RUMORMILL_URL", value_parser = words::text)]
    pub(crate) url: String,
    #[command(flatten)]
    pub(crate) key: KeyArgs,
    /// The name of the node's cluster. The key works only together with the right name
    #[arg(long, default_value = DEFAULT_CLUSTER, env = "RUMORMILL_CLUSTER", value_parser = words::text)]
    pub(crate) cluster: String,
    /// Ask without a key, in plain HTTP
    #[arg(long, env = "RUMORMILL_INSECURE", value_parser = words::switch)]
    pub(crate) insecure: bool,
    /// A token to ask with, in place of the key
    #[arg(long, env = "RUMORMILL_TOKEN", hide_env_values = true, value_parser = words::text)]
    pub(crate) token: Option<String>,
    /// Print JSON: one value, or one per line
    #[arg(long)]
    pub(crate) json: bool,
}

/// Checked before it becomes part of a path, which proxies rewrite.
fn key(text: &str) -> Result<String, InvalidKey> {
    Key::new(text).map(|key| key.as_str().to_owned())
}

fn integer(text: &str) -> Result<i64, String> {
    text.parse().map_err(|_| "must be a whole number, like 3 or -3".to_owned())
}
