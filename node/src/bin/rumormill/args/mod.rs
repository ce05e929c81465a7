//! The definition of the command line. Arguments are validated here as far as that needs no I/O; clap prints
//! the error and exits with status 2.

mod client;
pub(crate) mod duration;
mod help;
mod history;
mod key;
pub(crate) mod parse;
mod quantity;
pub(crate) mod size;
mod rollout;
mod deploy;
mod deploy_apply;
mod sync;
mod service;
#[cfg(feature = "program")]
pub(crate) mod sim;
pub(crate) mod spread;
mod leaf;
mod target;
mod token;
pub(crate) mod mistakes;
#[cfg(test)]
mod conventions;

pub(crate) use client::{
    BackupArgs, ClientCommand, ForgetArgs, HeldAction, HeldArgs, OwnersArgs, RenderArgs, RestoreArgs,
    SetArgs, WatchArgs,
};
pub(crate) use deploy::*;
pub(crate) use deploy_apply::*;
pub(crate) use history::{HistoryArgs, RollbackArgs, Time, parse_prefix_to_purge};
pub(crate) use key::KeyArgs;
pub(crate) use leaf::{LeafCommand, LeafGrantArgs};
pub(crate) use rollout::{RolloutCommand, RolloutStartArgs};
pub(crate) use service::ServiceCommand;
pub(crate) use sync::*;
pub(crate) use target::{NODE_CONFIG, NODE_CONFIG_VARIABLE, TargetNode};
pub(crate) use token::TokenArgs;

use clap::{Args as ClapArgs, Parser, Subcommand, ValueEnum};
use help::GroupedHelp;
use rumormill_api::Role;
use rumormill_core::{Mode, Strategy};
use rumormill_node::builder::DEFAULT_LISTEN;
use rumormill_node::maelstrom::Workload;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::str::FromStr;

/// Maximum number of nodes in a demo. Each needs a port and several connections.
const DEMO_NODES_MAX: u16 = 1_000;

#[derive(Debug, Parser)]
#[command(
    name = "rumormill",
    version,
    about = "A gossip cluster that you can watch in a browser, for shared configuration and service discovery",
    after_help = help::FOOTER,
    max_term_width = help::WIDTH,
    grouped_help()
)]
pub(crate) struct Args {
    #[command(flatten)]
    pub(crate) log: LogArgs,
    #[command(subcommand)]
    pub(crate) command: Command,
}

#[derive(Debug, Clone, Default, ClapArgs)]
pub(crate) struct LogArgs {
    /// Log filter for stderr: off, error, warn, info, debug, trace, or a list such as
    /// rumormill_node=debug,warn [default: RUST_LOG, else info for `run` and `sync`, and warn for other commands]
    #[arg(long, global = true, help_heading = "Logging", value_name = "LEVEL")]
    pub(crate) log: Option<String>,
    /// Log format [default: text]
    #[arg(long, global = true, help_heading = "Logging", value_enum, ignore_case = true)]
    pub(crate) log_format: Option<LogFormat>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum LogFormat {
    Text,
    Json,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Start a local cluster of real nodes and open the dashboard
    Demo(DemoArgs),
    /// Run one node in the foreground
    Run(Box<RunArgs>),
    /// Simulate a cluster without a real network
    #[cfg(feature = "program")]
    #[command(after_help = "Examples:\n  rumormill sim spread --nodes 1000")]
    Sim(sim::SimArgs),
    /// Benchmark real nodes on this machine
    #[command(after_help = "Examples:\n  rumormill bench spread --nodes 100")]
    Bench(BenchArgs),
    /// Run as a Maelstrom node on stdin and stdout
    Maelstrom(MaelstromArgs),
    #[command(flatten)]
    ClientCommand(ClientCommand),
    /// List the earlier versions of a key, or the recent changes of all keys
    History(HistoryArgs),
    /// Restore an earlier version of a key, or an earlier state of a prefix
    Rollback(RollbackArgs),
    /// Roll out a value in waves, and revert it automatically if a service fails
    #[command(subcommand)]
    #[command(
        after_help = "Examples:\n  rumormill rollout start app/mode dark --service shop\n  rumormill rollout ls"
    )]
    Rollout(RolloutCommand),
    /// Deploy a directory to machines that may be offline, and show what each one runs
    #[command(subcommand)]
    #[command(
        after_help = "Examples:\n  rumormill deploy apply shop/conf ./shop --service shop\n  rumormill deploy status"
    )]
    Deploy(DeployCommand),
    /// Keep a directory up to date with a bundle, and revert a version that fails here
    Sync(SyncArgs),
    /// Add and remove leaves: machines that receive only their own keys, and have no cluster key
    #[command(subcommand)]
    #[command(after_help = "Examples:\n  rumormill leaf ls\n  rumormill leaf remove shop-17")]
    Leaf(LeafCommand),
    /// Generate a cluster key or a fleet key
    Keygen(KeygenArgs),
    /// Create an access token for a client that should not have the cluster key
    Token(TokenArgs),
    /// Open a node's dashboard in a browser
    #[command(after_help = "Examples:\n  rumormill dashboard\n  rumormill dashboard --role read --no-open")]
    Dashboard(DashboardArgs),
    /// Print a shell completion script
    Completions(CompletionsArgs),
    /// Print the man page of rumormill or of one of its commands
    Man(ManArgs),
}

#[derive(Debug, Clone, ClapArgs)]
#[command(after_help = "\
Maelstrom's --bin takes no arguments, so put the first line into a script, such as maelstrom-node.

Examples:
  rumormill maelstrom --workload broadcast
  maelstrom test -w broadcast --bin maelstrom-node --node-count 25 --rate 100 --latency 100 --time-limit 20")]
pub(crate) struct MaelstromArgs {
    /// The workload: broadcast, g-set, g-counter or pn-counter. Required only for g-set, because Maelstrom
    /// reads an empty set and an unused counter in the same way [default: detected]
    #[arg(long)]
    pub(crate) workload: Option<Workload>,
    #[command(flatten)]
    pub(crate) tuning: TuningArgs,
}

#[derive(Debug, Clone, ClapArgs)]
#[command(arg = target::node_config_option(), after_help = "\
Examples:
  rumormill keygen
  rumormill keygen --key-file /etc/rumormill/key
  rumormill keygen --print | kubectl create secret generic rumormill --from-file=key=/dev/stdin
  rumormill keygen --add    # to rotate the cluster key")]
pub(crate) struct KeygenArgs {
    #[command(flatten)]
    pub(crate) key: KeyArgs,
    /// Write a fleet key, for the hubs of leaves, to this file instead
    #[arg(long, value_name = "FILE", conflicts_with = "print", value_parser = parse::path_value_parser())]
    pub(crate) fleet_key_file: Option<PathBuf>,
    /// Append a new cluster key or fleet key to the existing file
    #[arg(long)]
    pub(crate) add: bool,
    /// Print a new cluster key instead of writing a file
    #[arg(long, conflicts_with = "add")]
    pub(crate) print: bool,
    /// Print the path of the file as JSON, or with --print the cluster key
    #[arg(long)]
    pub(crate) json: bool,
}

#[derive(Debug, Clone, ClapArgs)]
pub(crate) struct DashboardArgs {
    /// The dashboard's role: read, write or admin
    #[arg(long, default_value_t = Role::Admin)]
    pub(crate) role: Role,
    /// Name that the history records for the session's writes, such as alice. Requires a cluster key
    #[arg(id = "name", long = "name", value_name = "NAME")]
    pub(crate) session_name: Option<String>,
    /// Print the link without opening a browser
    #[arg(long)]
    pub(crate) no_open: bool,
    /// Write the dashboard's files to a new or empty directory, for any static host, instead of opening it
    #[arg(long, value_name = "DIRECTORY", conflicts_with_all = ["role", "name", "no_open"])]
    pub(crate) export: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) target: TargetNode,
}

#[derive(Debug, Clone, ClapArgs)]
#[command(after_help = "\
Examples:
  source <(rumormill completions bash)
  rumormill completions fish > ~/.config/fish/completions/rumormill.fish")]
pub(crate) struct CompletionsArgs {
    /// The shell to generate the script for
    pub(crate) shell: clap_complete::Shell,
}

#[derive(Debug, Clone, ClapArgs)]
#[command(after_help = "\
Examples:
  rumormill man | man -l -
  rumormill man run > /usr/local/share/man/man1/rumormill-run.1")]
pub(crate) struct ManArgs {
    /// The command to document [default: rumormill itself]
    pub(crate) command: Vec<String>,
}

/// A scripted workload for a demo.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Scenario {
    /// All nodes increment one counter concurrently and converge on the exact sum
    Counter,
    /// Settings change on different nodes, and a watcher on each node reports their arrival
    Config,
    /// Nodes fail and recover, and every node reports the health of all services
    Health,
    /// A few keys and services to explore
    Sample,
    /// A shop on five nodes, which you can break and repair in the dashboard
    Shop,
}

#[derive(Debug, Clone, ClapArgs)]
#[command(after_help = "\
Examples:
  rumormill demo --scenario shop
  rumormill demo
  rumormill demo --scenario counter
  rumormill demo --nodes 20 --strategy plumtree --no-open
  rumormill demo --processes")]
pub(crate) struct DemoArgs {
    /// Number of nodes
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u16).range(1..=i64::from(DEMO_NODES_MAX)))]
    pub(crate) nodes: u16,
    /// Listen address of the first node; the others use the following ports
    #[arg(long, default_value = DEFAULT_LISTEN)]
    pub(crate) listen: SocketAddr,
    /// Scripted workload to run [default: no workload]
    #[arg(long, value_enum, conflicts_with = "manual")]
    pub(crate) scenario: Option<Scenario>,
    /// Run each node in its own process
    #[arg(id = "processes", long = "processes")]
    pub(crate) process_per_node: bool,
    /// Show a QR code that lets phones on this network join the cluster and start rumors [default: this machine's address and
    /// the port after the last node's]
    #[arg(id = "room", long = "room", value_name = "ADDRESS")]
    #[arg(conflicts_with_all = ["processes", "manual", "insecure", "scenario"])]
    pub(crate) audience_address: Option<Option<SocketAddr>>,
    /// Do not open the dashboard in a browser
    #[arg(long)]
    pub(crate) no_open: bool,
    /// Run a minimal demo with fixed nodes and one string. Each press of Enter sends it to one random peer
    #[arg(id = "manual", long = "manual", conflicts_with_all = ["processes", "page", "origins", "hosts"])]
    pub(crate) manual_gossip: bool,
    #[command(flatten)]
    pub(crate) key: KeyArgs,
    /// Start the nodes without a cluster key
    #[arg(long)]
    pub(crate) insecure: bool,
    #[command(flatten)]
    pub(crate) dashboard: DashboardServingArgs,
    #[command(flatten)]
    pub(crate) tuning: TuningArgs,
}

#[derive(Debug, Clone, Default, ClapArgs)]
#[command(after_help = "\
Flags override environment variables (such as RUMORMILL_DATA_DIR for --data-dir), which override the configuration \
file. SIGHUP reloads the configuration. SIGTERM makes the node leave the cluster and exit.

Examples:
  rumormill run
  rumormill run --name b --listen 127.0.0.1:7711 --join http://127.0.0.1:7700
  rumormill run --config node.yaml --print-config
  rumormill keygen && rumormill run --listen 0.0.0.0:7700 --advertise http://10.0.0.1:7700")]
pub(crate) struct RunArgs {
    /// Configuration file (.yaml, .yml, .toml or .json). A file that contains only a list is read as the
    /// nodes to join
    #[arg(long, value_name = "FILE", env = "RUMORMILL_CONFIG", value_parser = parse::path_value_parser())]
    pub(crate) config: Option<PathBuf>,
    /// Node name, unique in the cluster [default: the name in --data-dir, else the host name and the port]
    #[arg(long)]
    pub(crate) name: Option<String>,
    /// Address and port for gossip, the HTTP API and the dashboard [default: 127.0.0.1:7700]
    #[arg(long)]
    pub(crate) listen: Option<String>,
    /// URL at which other nodes reach this node, if it differs from the listen address
    #[arg(long, value_name = "URL")]
    pub(crate) advertise: Option<String>,
    /// Serve DNS for NAME.service.rumormill and NAME.node.rumormill on this address, such as 127.0.0.1:7753
    #[arg(long, value_name = "ADDRESS")]
    pub(crate) dns: Option<String>,
    /// Serve the Consul-compatible HTTP API on this address, such as 127.0.0.1:8500
    #[arg(long, value_name = "ADDRESS")]
    pub(crate) consul: Option<String>,
    /// Let clients register HTTP and TCP checks of this network, such as 10.0.0.0/8, or of their own address with
    /// the word client; can be repeated
    #[arg(long, value_name = "NETWORK", value_delimiter = ',')]
    pub(crate) check_networks: Vec<String>,
    /// Tag that is visible to all members, such as zone=eu-1; can be repeated
    #[arg(long, value_name = "NAME=VALUE")]
    pub(crate) tag: Vec<String>,
    /// Seed node to join through; can be repeated. A host name may resolve to several nodes
    #[arg(long, value_name = "URL")]
    pub(crate) join: Vec<String>,
    /// JSON or YAML file with a list of seed nodes
    #[arg(long, value_name = "FILE", value_parser = parse::path_value_parser())]
    pub(crate) join_file: Option<PathBuf>,
    /// Cluster name; nodes of other clusters are rejected [default: rumormill]
    #[arg(long)]
    pub(crate) cluster: Option<String>,
    /// File with the cluster keys [default: rumormill/key in your configuration directory, which a leaf or a node
    /// on loopback without a remote seed creates]
    #[arg(long, value_name = "FILE", value_parser = parse::path_value_parser())]
    pub(crate) key_file: Option<PathBuf>,
    /// PEM certificate to present to browsers and other nodes [default: a self-signed certificate]
    #[arg(long, value_name = "FILE", value_parser = parse::path_value_parser())]
    pub(crate) tls_cert: Option<PathBuf>,
    /// PEM private key of the certificate
    #[arg(long, value_name = "FILE", value_parser = parse::path_value_parser())]
    pub(crate) tls_key: Option<PathBuf>,
    /// PEM certificate of the CA that must have signed every node's certificate. Clients need no certificate
    #[arg(long, value_name = "FILE", value_parser = parse::path_value_parser())]
    pub(crate) tls_ca: Option<PathBuf>,
    /// Run without a cluster key. Anyone who can connect can read and write, and tokens are rejected
    #[arg(long)]
    pub(crate) insecure: bool,
    /// Accept no links from other nodes, and keep links to two members instead. Such a node needs no open port, so it
    /// can run behind NAT
    #[arg(long)]
    pub(crate) outbound_only: bool,
    /// Interval at which an idle outbound-only node probes each hub, such as 30s on a metered link. A leaf accepts up to
    /// 60s [default: one hub in each gossip round; 50s on a leaf]
    #[arg(long = "heartbeat", visible_alias = "heartbeat-ms", value_name = "TIME", value_parser = duration::milliseconds)]
    pub(crate) heartbeat_ms: Option<u64>,
    /// HTTP proxy through which an outbound-only node reaches its hubs [default: HTTPS_PROXY, for https:// seeds]
    #[arg(long, value_name = "URL")]
    pub(crate) proxy: Option<String>,
    /// PEM file with the CA certificates for https:// seeds [default: those of the system]
    #[arg(long, value_name = "FILE", value_parser = parse::path_value_parser())]
    pub(crate) ca_file: Option<PathBuf>,
    /// Accept outbound-only nodes and leaves at /tunnel, through a reverse proxy that terminates TLS
    #[arg(long)]
    pub(crate) tunnel: bool,
    /// Serve leaves, whose credentials are derived from the fleet key in this file. Create it with
    /// `rumormill keygen --fleet-key-file FILE`
    #[arg(long, value_name = "FILE", value_parser = parse::path_value_parser())]
    pub(crate) fleet_key_file: Option<PathBuf>,
    /// Run as a leaf, with this file from `rumormill leaf add`
    #[arg(long, value_name = "FILE", value_parser = parse::path_value_parser())]
    pub(crate) leaf: Option<PathBuf>,
    /// Directory for persistent data. After a restart, the node loads its data and rejoins its cluster
    /// automatically [default: one for each cluster and node, under rumormill in your state directory]
    #[arg(long, value_name = "DIR", value_parser = parse::path_value_parser())]
    pub(crate) data_dir: Option<PathBuf>,
    /// Keep no data on disk, unless a data directory is set. Port 0 implies this
    #[arg(long)]
    pub(crate) in_memory: bool,
    /// Open the data directory under this node's name and cluster, and remove its saved peer addresses. Use it with another
    /// --cluster to inspect a copy, or with --join to rename a node
    #[arg(long)]
    pub(crate) adopt_data: bool,
    /// Limit on the total size of keys and values, such as 512MiB [default: 1073741824]
    #[arg(long, value_name = "BYTES", value_parser = size::bytes, allow_negative_numbers = true)]
    pub(crate) store_bytes_max: Option<u64>,
    /// Limit on the store's estimated memory use; 0 disables it [default: derived from the cgroup memory limit, if any]
    #[arg(long, value_name = "BYTES", value_parser = size::bytes, allow_negative_numbers = true)]
    pub(crate) store_memory_max: Option<u64>,
    /// Limit on the history of replaced and deleted values; 0 disables it [default: 16777216, and at most a
    /// sixteenth of the cgroup memory limit]
    #[arg(long, value_name = "BYTES", value_parser = size::bytes, allow_negative_numbers = true)]
    pub(crate) history_bytes_max: Option<u64>,
    /// Time to keep serving after SIGTERM while /readyz reports not ready [default: 1s]
    #[arg(long = "drain", visible_alias = "drain-ms", value_name = "TIME", allow_negative_numbers = true)]
    #[arg(value_parser = duration::milliseconds)]
    pub(crate) drain_ms: Option<u64>,
    /// Time limit for leaving the cluster gracefully [default: 5s]
    #[arg(
        long = "leave-timeout",
        visible_alias = "leave-timeout-ms",
        value_name = "TIME",
        allow_negative_numbers = true
    )]
    #[arg(value_parser = duration::milliseconds)]
    pub(crate) leave_timeout_ms: Option<u64>,
    #[command(flatten)]
    pub(crate) dashboard: DashboardServingArgs,
    #[command(flatten)]
    pub(crate) tuning: TuningArgs,
    /// Print the configuration with the origin of each value, and exit
    #[arg(long, help_heading = None)]
    pub(crate) print_config: bool,
    /// Print the configuration as JSON
    #[arg(long, help_heading = None, requires = "print_config")]
    pub(crate) json: bool,
    /// Exit when stdin is closed, so that the node exits with its parent process
    #[arg(long, hide = true)]
    pub(crate) until_stdin_ends: bool,
    /// Refuse other clusters even while the node is empty, as the first node of a demo does
    #[arg(long, hide = true)]
    pub(crate) found_cluster: bool,
    /// The global logging options.
    #[arg(skip)]
    pub(crate) log: LogArgs,
}

/// The dashboard directory and the options for browser access.
#[derive(Debug, Clone, Default, ClapArgs)]
#[command(next_help_heading = "Browser access")]
pub(crate) struct DashboardServingArgs {
    /// Directory with the dashboard's files, as built by `cargo xtask bundle` [default: the built-in
    /// dashboard]
    #[arg(id = "page", long = "page", value_name = "DIR", value_parser = parse::path_value_parser())]
    pub(crate) dashboard_dir: Option<PathBuf>,
    /// Allow browser requests from this origin, such as `https://gossip.example`; can be repeated. The node's
    /// own dashboard and those of nodes on loopback addresses are always allowed
    #[arg(id = "origins", long = "origins", value_name = "ORIGIN")]
    pub(crate) allowed_origins: Vec<String>,
    /// Allow this name in the Host header; can be repeated. IP addresses, localhost and the names in the
    /// node's configuration are always allowed
    #[arg(id = "hosts", long = "hosts", value_name = "NAME")]
    pub(crate) allowed_hosts: Vec<String>,
}

#[derive(Debug, Clone, Default, ClapArgs)]
#[command(next_help_heading = "Tuning")]
pub(crate) struct TuningArgs {
    /// Dissemination strategy: random, tree, hybrid or plumtree [default: hybrid]
    #[arg(long, value_parser = parse::case_insensitive_keyword::<Strategy>)]
    pub(crate) strategy: Option<Strategy>,
    /// Direction of an exchange with the random strategy: push, pull or push-pull [default: push-pull]
    #[arg(id = "mode", long = "mode", value_name = "MODE", value_parser = parse::case_insensitive_keyword::<Mode>)]
    pub(crate) exchange_mode: Option<Mode>,
    /// Number of members contacted per round [default: 1]
    #[arg(long, value_parser = parse_whole_number::<u32>, allow_negative_numbers = true)]
    pub(crate) fanout: Option<u32>,
    /// Number of children per node in the broadcast tree [default: 2]
    #[arg(long, value_parser = parse_whole_number::<u32>, allow_negative_numbers = true)]
    pub(crate) arity: Option<u32>,
    /// Interval between gossip rounds [default: 1s]
    #[arg(
        long = "interval",
        visible_alias = "interval-ms",
        value_name = "TIME",
        allow_negative_numbers = true
    )]
    #[arg(value_parser = duration::milliseconds)]
    pub(crate) interval_ms: Option<u64>,
    /// Time for a member to respond to a direct or indirect probe before it is suspected
    /// [default: 1s]
    #[arg(long = "probe", visible_alias = "probe-ms", value_name = "TIME", allow_negative_numbers = true)]
    #[arg(value_parser = duration::milliseconds)]
    pub(crate) probe_ms: Option<u64>,
    /// Rate limit for sending: unlimited, or YAML or JSON such as '{bucket: {capacity: 256, refill_per_s: 128,
    /// reserve: 32}}'
    #[arg(long)]
    pub(crate) limiter: Option<String>,
}

#[derive(Debug, ClapArgs)]
pub(crate) struct BenchArgs {
    #[command(subcommand)]
    pub(crate) command: Bench,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Bench {
    /// Measure propagation latency, and the cost of writes and of an idle cluster
    Spread(BenchSpreadArgs),
}

#[derive(Debug, Clone, ClapArgs)]
#[command(after_help = "\
Examples:
  rumormill bench spread --nodes 100 --updates 200
  rumormill bench spread --nodes 100 --processes --json | tail -1")]
pub(crate) struct BenchSpreadArgs {
    /// Number of nodes
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u16).range(1..=5_000))]
    pub(crate) nodes: u16,
    /// Run each node in its own process
    #[arg(id = "processes", long = "processes")]
    pub(crate) process_per_node: bool,
    /// File with the cluster keys [default: no cluster key and no TLS]
    #[arg(long, value_name = "FILE", value_parser = parse::path_value_parser())]
    pub(crate) key_file: Option<PathBuf>,
    /// Write to one shared key instead of one key per node. Each message then also names up to three earlier
    /// writes
    #[arg(long)]
    pub(crate) one_key: bool,
    /// Number of sequential writes, each on a random node
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..=1_000_000))]
    pub(crate) updates: u32,
    /// Pause between the arrival of one write and the next write
    #[arg(long = "pause", visible_alias = "pause-ms", value_name = "TIME", default_value = "50ms", value_parser = duration::milliseconds)]
    pub(crate) pause_ms: u64,
    /// Duration of the idle measurement
    #[arg(long = "idle", visible_alias = "idle-s", value_name = "TIME", default_value = "10s", value_parser = parse_idle_seconds)]
    pub(crate) idle_s: u64,
    /// Seed for choosing the nodes that write
    #[arg(long, default_value_t = 1)]
    pub(crate) seed: u64,
    /// Listen address of the nodes. With --processes, the port is that of the first node
    #[arg(long, default_value = "127.0.0.1:7800")]
    pub(crate) listen: SocketAddr,
    /// Print one line of JSON per write and one with the summary
    #[arg(long)]
    pub(crate) json: bool,
    #[command(flatten)]
    pub(crate) tuning: TuningArgs,
}

fn parse_idle_seconds(text: &str) -> Result<u64, &'static str> {
    match duration::seconds(text)? {
        idle_s @ 1..=3_600 => Ok(idle_s),
        _ => Err("must be between 1s and 1h"),
    }
}

fn parse_whole_number<T: FromStr>(text: &str) -> Result<T, String> {
    parse::trim_and_unquote(text).parse().map_err(|_| "must be a whole number".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::CommandFactory;
    use rumormill_core::Duration;

    #[test]
    fn command_line_definition_is_consistent() {
        Args::command().debug_assert();
    }

    #[test]
    fn help_lists_every_command_once_and_only_general_ones_as_other() {
        let help = Args::command().render_help().to_string();
        for command in Args::command().get_subcommands() {
            assert_eq!(help.matches(&format!("\n  {} ", command.get_name())).count(), 1, "{help}");
        }
        let other = help.split("\n\n").find(|section| section.starts_with("Other commands:"));
        let names = other.expect("the last group").lines().skip(1).filter_map(|line| line.split(' ').nth(2));
        assert_eq!(names.collect::<Vec<_>>(), ["completions", "man", "help"]);
    }

    #[test]
    fn connection_and_logging_options_have_their_own_headings() {
        let help =
            Args::try_parse_from(["rumormill", "service", "add", "--help"]).expect_err("help").to_string();
        for (heading, option) in
            [("Connection:", "--key-file"), ("Logging:", "--log "), ("Options:", "--json")]
        {
            let section = help.split("\n\n").find(|section| section.starts_with(heading));
            assert!(section.is_some_and(|section| section.contains(option)), "{heading} {help}");
        }
    }

    #[test]
    fn tuning_flags_override_defaults() {
        let args = TuningArgs { interval_ms: Some(5_000), probe_ms: Some(300), ..TuningArgs::default() };
        let tuning = args.to_tuning().expect("no limiter was given");
        assert_eq!(tuning.interval_us, Duration::from_secs(5));
        assert_eq!(tuning.probe_us, Duration::from_millis(300));
        assert!(tuning.check().is_ok());
    }
}
