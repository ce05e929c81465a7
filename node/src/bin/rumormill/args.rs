//! The command line as data. It checks what can be checked without doing
//! anything; clap prints what is wrong and exits with 2.

mod ask;
mod key;

pub(crate) use ask::{
    Ask, BackupArgs, OwnersArgs, RenderArgs, RestoreArgs, ServiceCommand, Target, WatchArgs,
};
pub(crate) use key::KeyArgs;

use crate::words;
use clap::{Args as ClapArgs, Parser, Subcommand, ValueEnum};
use rumormill_api::Role;
use rumormill_core::{Mode, Strategy};
use rumormill_node::builder::{DEFAULT_CLUSTER, DEFAULT_LISTEN};
use rumormill_node::maelstrom::Workload;
use rumormill_node::trust::TOKEN_LIFETIME_MAX;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::str::FromStr;

/// Most nodes of one demo: each has a port and a handful of connections.
const DEMO_NODES_MAX: u16 = 1_000;

#[derive(Debug, Parser)]
#[command(
    name = "rumormill",
    version,
    about = "Gossip that you can see: nodes that share state over WebSockets, with a dashboard",
    after_help = "Start with `rumormill demo`: five nodes on this machine and the dashboard's address.",
    max_term_width = 100
)]
pub(crate) struct Args {
    #[command(flatten)]
    pub(crate) log: LogArgs,
    #[command(subcommand)]
    pub(crate) command: Command,
}

#[derive(Debug, Clone, Default, ClapArgs)]
pub(crate) struct LogArgs {
    /// What to log to stderr: off, error, warn, info, debug, trace, or a list like
    /// rumormill_node=debug,warn
    /// [default: RUST_LOG, else warn for demos and info for `run`]
    #[arg(long, global = true, value_name = "LEVEL")]
    pub(crate) log: Option<String>,
    /// How to log [default: text]
    #[arg(long, global = true, value_enum, ignore_case = true)]
    pub(crate) log_format: Option<LogFormat>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum LogFormat {
    Text,
    Json,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Start a cluster of real nodes on this machine, with the dashboard
    Demo(DemoArgs),
    /// Run one node until it is told to stop
    Run(Box<RunArgs>),
    /// Simulate a cluster, without any network
    Sim(SimArgs),
    /// Measure real nodes on this machine
    Bench(BenchArgs),
    /// Be a node of Maelstrom's test bench, on stdin and stdout
    Maelstrom(MaelstromArgs),
    #[command(flatten)]
    Ask(Ask),
    /// Make the key that keeps strangers out of a cluster
    Keygen(KeygenArgs),
    /// Make a token, for people and programs that are not to have the cluster's key
    Token(TokenArgs),
    /// Open a node's dashboard in a browser
    Dashboard(DashboardArgs),
    /// Print a script that completes commands and flags in a shell
    Completions(CompletionsArgs),
    /// Print a manual page, of the program or of one of its commands
    Man(ManArgs),
}

#[derive(Debug, Clone, ClapArgs)]
#[command(after_help = "\
Examples:
  maelstrom test -w broadcast --bin maelstrom-node --node-count 25 --rate 100 --latency 100 --time-limit 20
where maelstrom-node is a script: exec rumormill maelstrom")]
pub(crate) struct MaelstromArgs {
    /// What is tested: broadcast, g-set, g-counter or pn-counter. Needed only for g-set, because
    /// Maelstrom reads an empty set and an unused counter in the same way [default: detected]
    #[arg(long)]
    pub(crate) workload: Option<Workload>,
    #[command(flatten)]
    pub(crate) tuning: TuningArgs,
}

#[derive(Debug, Clone, ClapArgs)]
#[command(after_help = "\
Examples:
  rumormill keygen
  rumormill keygen --key-file /etc/rumormill/key
  rumormill keygen --print | kubectl create secret generic rumormill --from-file=key=/dev/stdin
  rumormill keygen --add                                  # to exchange the key, while the cluster runs")]
pub(crate) struct KeygenArgs {
    #[command(flatten)]
    pub(crate) key: KeyArgs,
    /// Add a new key to the file, after those that stand in it
    #[arg(long)]
    pub(crate) add: bool,
    /// Print a new key and write no file
    #[arg(long, conflicts_with = "add")]
    pub(crate) print: bool,
}

#[derive(Debug, Clone, ClapArgs)]
#[command(after_help = "\
Roles, each of which may do all that the ones before it may:
  metrics  read /metrics
  read     read keys, members, services, configuration and trace
  write    write keys, publish services, take part as a page in a browser
  admin    change the configuration, join and leave, forget members, revoke tokens

Examples:
  rumormill token --role read --for 30d
  curl -H \"Authorization: Bearer $(rumormill token --role read)\" http://127.0.0.1:7700/api/v1/keys
  rumormill revoke TOKEN")]
pub(crate) struct TokenArgs {
    /// What it allows: metrics, read, write or admin
    #[arg(long, default_value_t = Role::Read)]
    pub(crate) role: Role,
    /// For how long it is good, like 30d, 12h or 15m; 365d at most
    #[arg(long = "for", value_name = "TIME", default_value = "1h", value_parser = lifetime)]
    pub(crate) lifetime: std::time::Duration,
    #[command(flatten)]
    pub(crate) key: KeyArgs,
    /// The name of the cluster for which it is good
    #[arg(long, default_value = DEFAULT_CLUSTER, env = "RUMORMILL_CLUSTER")]
    pub(crate) cluster: String,
}

#[derive(Debug, Clone, ClapArgs)]
pub(crate) struct DashboardArgs {
    /// What the page may do: read, write or admin
    #[arg(long, default_value_t = Role::Admin)]
    pub(crate) role: Role,
    /// Print the link only
    #[arg(long)]
    pub(crate) no_open: bool,
    #[command(flatten)]
    pub(crate) target: Target,
}

/// A time as people write it: a number and s, m, h or d.
fn lifetime(text: &str) -> Result<std::time::Duration, String> {
    let units = [('s', 1), ('m', 60), ('h', 3_600), ('d', 24 * 3_600)];
    let read = units.iter().find_map(|(unit, seconds)| {
        let number: u64 = text.strip_suffix(*unit)?.parse().ok()?;
        number.checked_mul(*seconds).map(std::time::Duration::from_secs)
    });
    match read {
        Some(time) if time.is_zero() || time > TOKEN_LIFETIME_MAX => Err("it may be 1s to 365d".to_owned()),
        Some(time) => Ok(time),
        None => Err("write a number and s, m, h or d, like 30d".to_owned()),
    }
}

#[derive(Debug, Clone, ClapArgs)]
#[command(after_help = "\
Examples:
  source <(rumormill completions bash)
  rumormill completions fish > ~/.config/fish/completions/rumormill.fish")]
pub(crate) struct CompletionsArgs {
    /// The shell
    pub(crate) shell: clap_complete::Shell,
}

#[derive(Debug, Clone, ClapArgs)]
#[command(after_help = "\
Examples:
  rumormill man | man -l -
  rumormill man run > /usr/local/share/man/man1/rumormill-run.1")]
pub(crate) struct ManArgs {
    /// The command [default: the program itself]
    pub(crate) command: Vec<String>,
}

/// What happens in a demo.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Scenario {
    /// Every node increments one counter at once; it ends exact
    Counter,
    /// Settings are changed here and there; a watcher on each node tells when they arrive
    Config,
    /// Each node's service, as all nodes see it, while nodes fail and come back
    Health,
}

#[derive(Debug, Clone, ClapArgs)]
#[command(after_help = "\
Examples:
  rumormill demo
  rumormill demo --scenario counter
  rumormill demo --nodes 20 --strategy plumtree --no-open
  rumormill demo --processes")]
pub(crate) struct DemoArgs {
    /// How many nodes
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u16).range(1..=i64::from(DEMO_NODES_MAX)))]
    pub(crate) nodes: u16,
    /// Where the first node listens; the others take the ports after it
    #[arg(long, default_value = DEFAULT_LISTEN)]
    pub(crate) listen: SocketAddr,
    /// What happens in it [default: nothing but what you do]
    #[arg(long, value_enum, conflicts_with = "manual")]
    pub(crate) scenario: Option<Scenario>,
    /// Make each node a process of its own
    #[arg(long)]
    pub(crate) processes: bool,
    /// Print a QR code by which phones in this network become members [default: this machine's address, the port after the nodes']
    #[arg(long, value_name = "ADDRESS", conflicts_with_all = ["processes", "manual", "insecure", "scenario"])]
    pub(crate) room: Option<Option<SocketAddr>>,
    /// Do not open the dashboard in a browser
    #[arg(long)]
    pub(crate) no_open: bool,
    /// The simplest form: fixed nodes, one string, and a send to one random peer each time you press Enter
    #[arg(long, conflicts_with_all = ["processes", "no_open", "page", "origins", "hosts"])]
    pub(crate) manual: bool,
    #[command(flatten)]
    pub(crate) key: KeyArgs,
    /// Start the nodes without a key
    #[arg(long)]
    pub(crate) insecure: bool,
    #[command(flatten)]
    pub(crate) pages: PageArgs,
    #[command(flatten)]
    pub(crate) tuning: TuningArgs,
}

#[derive(Debug, Clone, Default, ClapArgs)]
#[command(after_help = "\
Values come from the file, then variables RUMORMILL_* (RUMORMILL_INTERVAL_MS for --interval-ms), then flags, each over
the one before. SIGHUP reads them again; SIGTERM leaves the cluster and ends.

Examples:
  rumormill run
  rumormill run --name b --listen 127.0.0.1:7711 --join http://127.0.0.1:7700
  rumormill run --config node.yaml --print-config
  rumormill keygen && rumormill run --listen 0.0.0.0:7700 --advertise http://10.0.0.1:7700")]
pub(crate) struct RunArgs {
    /// Configuration file (.yaml, .yml, .toml or .json). A file that holds only a list is read as nodes to join
    #[arg(long, value_name = "FILE", env = "RUMORMILL_CONFIG", value_parser = words::path_flag())]
    pub(crate) config: Option<PathBuf>,
    /// The node's name, unique in its cluster [default: as in its data, or else the machine's name and the port]
    #[arg(long)]
    pub(crate) name: Option<String>,
    /// Address and port for everything: gossip, API, dashboard [default: 127.0.0.1:7700]
    #[arg(long)]
    pub(crate) listen: Option<String>,
    /// URL at which other nodes reach this one, if not where it listens
    #[arg(long, value_name = "URL")]
    pub(crate) advertise: Option<String>,
    /// Answer DNS queries for NAME.service.rumormill and NAME.node.rumormill here, like 127.0.0.1:7753
    #[arg(long, value_name = "ADDRESS")]
    pub(crate) dns: Option<String>,
    /// A label of this node that all others see, like zone=eu-1; may be given several times
    #[arg(long, value_name = "NAME=VALUE")]
    pub(crate) tag: Vec<String>,
    /// A node to join through; may be given several times. A name may stand for several nodes
    #[arg(long, value_name = "URL")]
    pub(crate) join: Vec<String>,
    /// A file that holds a list of nodes to join through, in JSON or YAML
    #[arg(long, value_name = "FILE", value_parser = words::path_flag())]
    pub(crate) join_file: Option<PathBuf>,
    /// The cluster's name; nodes of other clusters are refused [default: rumormill]
    #[arg(long)]
    pub(crate) cluster: Option<String>,
    /// The file with the cluster's keys [default: where `rumormill keygen` puts it, if it is there]
    #[arg(long, value_name = "FILE", value_parser = words::path_flag())]
    pub(crate) key_file: Option<PathBuf>,
    /// The node's own certificate in PEM, for browsers and other nodes [default: one that the node makes for itself]
    #[arg(long, value_name = "FILE", value_parser = words::path_flag())]
    pub(crate) tls_cert: Option<PathBuf>,
    /// The private key of that certificate, in PEM
    #[arg(long, value_name = "FILE", value_parser = words::path_flag())]
    pub(crate) tls_key: Option<PathBuf>,
    /// The CA, in PEM, that has to have signed the certificate of every node; people need none
    #[arg(long, value_name = "FILE", value_parser = words::path_flag())]
    pub(crate) tls_ca: Option<PathBuf>,
    /// Run without a key, even where other machines reach the node: whoever does may read and write
    #[arg(long)]
    pub(crate) insecure: bool,
    /// A folder for the node's data: it comes back with what it had, and finds its cluster by itself
    /// [default: it keeps nothing on disk]
    #[arg(long, value_name = "FOLDER", value_parser = words::path_flag())]
    pub(crate) data_dir: Option<PathBuf>,
    /// Most bytes of keys and values that the node takes from its writers [default: 1073741824]
    #[arg(long, value_name = "BYTES", value_parser = whole::<u64>, allow_negative_numbers = true)]
    pub(crate) store_bytes_max: Option<u64>,
    /// Limit on the store's estimated memory use; 0 disables it [default: derived from the cgroup memory limit, if any]
    #[arg(long, value_name = "BYTES", value_parser = whole::<u64>, allow_negative_numbers = true)]
    pub(crate) store_memory_max: Option<u64>,
    /// How long the node goes on serving after SIGTERM while /readyz says that it is not ready, in milliseconds
    /// [default: 1000]
    #[arg(long, value_name = "MS", value_parser = whole::<u64>, allow_negative_numbers = true)]
    pub(crate) drain_ms: Option<u64>,
    /// How long the goodbye may take when the node is told to stop, in milliseconds [default: 5000]
    #[arg(long, value_name = "MS", value_parser = whole::<u64>, allow_negative_numbers = true)]
    pub(crate) leave_timeout_ms: Option<u64>,
    #[command(flatten)]
    pub(crate) pages: PageArgs,
    #[command(flatten)]
    pub(crate) tuning: TuningArgs,
    /// Print the configuration with the origin of each value, and end
    #[arg(long)]
    pub(crate) print_config: bool,
    /// Print the configuration as JSON
    #[arg(long, requires = "print_config")]
    pub(crate) json: bool,
    /// End when stdin does: how a node started by another program ends with it
    #[arg(long, hide = true)]
    pub(crate) until_stdin_ends: bool,
    /// What was said of the log, which holds for all commands.
    #[arg(skip)]
    pub(crate) log: LogArgs,
}

/// What a node has to do with pages in a browser.
#[derive(Debug, Clone, Default, ClapArgs)]
#[command(next_help_heading = "Pages")]
pub(crate) struct PageArgs {
    /// The folder with the dashboard's files, as `cargo xtask bundle` builds it [default: what is built into the program]
    #[arg(long, value_name = "FOLDER", value_parser = words::path_flag())]
    pub(crate) page: Option<PathBuf>,
    /// An origin whose pages may use the node, like `https://gossip.example`; may be given several times. The node's own
    /// page may, and those of nodes at loopback addresses
    #[arg(long, value_name = "ORIGIN")]
    pub(crate) origins: Vec<String>,
    /// A name by which browsers and programs find the node; may be given several times. Numbers, localhost and the names
    /// in the node's own configuration are known
    #[arg(long, value_name = "NAME")]
    pub(crate) hosts: Vec<String>,
}

#[derive(Debug, Clone, Default, ClapArgs)]
#[command(next_help_heading = "Tuning")]
pub(crate) struct TuningArgs {
    /// How news spreads: random, tree, hybrid or plumtree [default: hybrid]
    #[arg(long, value_parser = words::word::<Strategy>)]
    pub(crate) strategy: Option<Strategy>,
    /// For the strategy random only: who gives in an exchange, push, pull or push-pull [default: push-pull]
    #[arg(long, value_parser = words::word::<Mode>)]
    pub(crate) mode: Option<Mode>,
    /// Members asked each interval [default: 1]
    #[arg(long, value_parser = whole::<u32>, allow_negative_numbers = true)]
    pub(crate) fanout: Option<u32>,
    /// Children per node of the tree [default: 2]
    #[arg(long, value_parser = whole::<u32>, allow_negative_numbers = true)]
    pub(crate) arity: Option<u32>,
    /// Time between rounds in milliseconds [default: 1000]
    #[arg(long, value_name = "MS", value_parser = whole::<u64>, allow_negative_numbers = true)]
    pub(crate) interval_ms: Option<u64>,
    /// How long a member has to answer, directly or through others, before it is suspected, in milliseconds
    /// [default: 1000]
    #[arg(long, value_name = "MS", value_parser = whole::<u64>, allow_negative_numbers = true)]
    pub(crate) probe_ms: Option<u64>,
    /// What a node may send: unlimited, or JSON like {"bucket": {"capacity": 256, "refill_per_s": 128, "reserve": 32}}
    #[arg(long)]
    pub(crate) limiter: Option<String>,
}

#[derive(Debug, ClapArgs)]
pub(crate) struct SimArgs {
    #[command(subcommand)]
    pub(crate) command: Sim,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Sim {
    /// Measure how one change on one node spreads over a quiet cluster
    Spread(SpreadArgs),
    /// Run a scenario under every checker, over one seed or many
    #[command(after_help = "Examples:\n  rumormill sim run split.yaml --seeds 0..1000")]
    Run(crate::sim::RunArgs),
    /// Run random scenarios under every checker until a property does not hold
    #[command(
        after_help = "Examples:\n  rumormill sim swarm --minutes 10\n  rumormill sim swarm --seeds 0..1000"
    )]
    Swarm(crate::sim::SwarmArgs),
}

#[derive(Debug, Clone, ClapArgs)]
pub(crate) struct SpreadArgs {
    /// How many nodes
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..=i64::from(rumormill_sim::scenario::NODES_MAX)))]
    pub(crate) nodes: u32,
    /// How news spreads: random, tree, hybrid or plumtree
    #[arg(long, default_value_t = Strategy::default())]
    pub(crate) strategy: Strategy,
    /// Who gives in a random exchange: push, pull or push-pull
    #[arg(long, default_value_t = Mode::default())]
    pub(crate) mode: Mode,
    /// Members asked each interval
    #[arg(long, default_value_t = 1)]
    pub(crate) fanout: u32,
    /// Children per node of the tree
    #[arg(long, default_value_t = 2)]
    pub(crate) arity: u32,
    /// Share of messages lost, 0 to 1
    #[arg(long, default_value_t = 0.0, value_parser = share)]
    pub(crate) loss: f64,
    /// Time that a message takes, in milliseconds
    #[arg(long, default_value_t = 10)]
    pub(crate) latency_ms: u64,
    /// Nodes in each zone, but for the last: 40,20 makes three
    #[arg(long, value_delimiter = ',')]
    pub(crate) zones: Vec<u32>,
    /// Time that a message takes from one zone to another, in milliseconds
    #[arg(long, default_value_t = 80, requires = "zones")]
    pub(crate) zone_latency_ms: u64,
    /// Draw once for each two nodes how many milliseconds a message takes between them, like 10..150
    #[arg(long, value_parser = span)]
    pub(crate) distances_ms: Option<(u64, u64)>,
    /// Time between rounds, in milliseconds
    #[arg(long, default_value_t = 1_000)]
    pub(crate) interval_ms: u64,
    /// Seed of the first run; the runs after it take the seeds after it
    #[arg(long, default_value_t = 1)]
    pub(crate) seed: u64,
    /// How many runs
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=1_000_000))]
    pub(crate) runs: u32,
    /// Print one line of JSON per run
    #[arg(long)]
    pub(crate) json: bool,
}

#[derive(Debug, ClapArgs)]
pub(crate) struct BenchArgs {
    #[command(subcommand)]
    pub(crate) command: Bench,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Bench {
    /// Measure how long changes take to reach every node, and what that and being idle costs
    Spread(BenchSpreadArgs),
}

#[derive(Debug, Clone, ClapArgs)]
#[command(after_help = "\
Examples:
  rumormill bench spread --nodes 100 --updates 200
  rumormill bench spread --nodes 100 --processes --json | tail -1")]
pub(crate) struct BenchSpreadArgs {
    /// How many nodes
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u16).range(1..=5_000))]
    pub(crate) nodes: u16,
    /// Make each node a process of its own
    #[arg(long)]
    pub(crate) processes: bool,
    /// The file with the nodes' keys [default: they have none, and speak no TLS]
    #[arg(long, value_name = "FILE", value_parser = words::path_flag())]
    pub(crate) key_file: Option<PathBuf>,
    /// Let all nodes write to one key, not each to its own: each message then also names up to three earlier writes
    #[arg(long)]
    pub(crate) one_key: bool,
    /// How many changes, one after another, each on a node chosen at random
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..=1_000_000))]
    pub(crate) updates: u32,
    /// Time between a change that has arrived and the next, in milliseconds
    #[arg(long, default_value_t = 50)]
    pub(crate) pause_ms: u64,
    /// How long to measure what the nodes do when idle, in seconds
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u64).range(1..=3_600))]
    pub(crate) idle_s: u64,
    /// Chooses the nodes that write
    #[arg(long, default_value_t = 1)]
    pub(crate) seed: u64,
    /// Address of all nodes, and the first port of those that are processes
    #[arg(long, default_value = "127.0.0.1:7800")]
    pub(crate) listen: SocketAddr,
    /// Print one line of JSON per change, and one with the figures
    #[arg(long)]
    pub(crate) json: bool,
    #[command(flatten)]
    pub(crate) tuning: TuningArgs,
}

fn whole<T: FromStr>(text: &str) -> Result<T, String> {
    words::bare(text).parse().map_err(|_| "must be a whole number".to_owned())
}

fn share(text: &str) -> Result<f64, String> {
    match text.parse::<f64>() {
        Ok(share) if (0.0..=1.0).contains(&share) => Ok(share),
        _ => Err("must be a number from 0 to 1".to_owned()),
    }
}

fn span(text: &str) -> Result<(u64, u64), String> {
    let ends = text.split_once("..").and_then(|(min, max)| Some((min.parse().ok()?, max.parse().ok()?)));
    ends.ok_or_else(|| "must be two numbers, like 10..150".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::CommandFactory;
    use rumormill_core::Duration;

    #[test]
    fn the_definition_is_consistent() {
        Args::command().debug_assert();
    }

    #[test]
    fn flags_stand_over_defaults() {
        let args = TuningArgs { interval_ms: Some(5_000), probe_ms: Some(300), ..TuningArgs::default() };
        let tuning = args.tuning().expect("no limiter was given");
        assert_eq!(tuning.interval_us, Duration::from_secs(5));
        assert_eq!(tuning.probe_us, Duration::from_millis(300));
        assert!(tuning.check().is_ok());
    }
}
