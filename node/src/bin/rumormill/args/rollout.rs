//! The arguments of `rumormill rollout`.

use super::client::parse_key;
use super::target::TargetNode;
use super::{duration, parse};
use clap::{Args as ClapArgs, Subcommand};
use rumormill_core::NodeId;

#[derive(Debug, Subcommand)]
pub(crate) enum RolloutCommand {
    /// Show the change and the waves, start the rollout and wait for its outcome
    Start(RolloutStartArgs),
    /// Show the latest rollout of a key, with the state of each participant
    #[command(after_help = "Examples:\n  rumormill rollout status app/mode --follow")]
    Status {
        /// Key of the rollout
        #[arg(value_parser = parse_key)]
        key: String,
        /// Wait for the outcome, and exit with status 1 unless the value is committed
        #[arg(long)]
        follow: bool,
        #[command(flatten)]
        target: TargetNode,
    },
    /// List the latest rollout of each key
    #[command(visible_alias = "ls", after_help = "Examples:\n  rumormill rollout list")]
    List(TargetNode),
    /// Stop a running rollout, so that its participants restore the stable value
    #[command(aliases = ["cancel", "stop"], after_help = "Examples:\n  rumormill rollout abort app/mode")]
    Abort {
        /// Key of the rollout
        #[arg(value_parser = parse_key)]
        key: String,
        /// Abort the rollout only if it has this ID
        #[arg(long)]
        id: Option<String>,
        #[command(flatten)]
        target: TargetNode,
    },
}

#[derive(Debug, ClapArgs)]
#[command(after_help = "\
Each node of the service needs a health check, and `render` or `watch --exec` with --staged SERVICE. The exit status is 0 if the \
value is committed, and 1 if the rollout is refused or fails. Interrupting the command does not stop the rollout.

Examples:
  rumormill rollout start app/mode dark --service shop
  rumormill rollout start app/config @new.json --service shop --waves 1,3,6 --soak 1m --yes")]
pub(crate) struct RolloutStartArgs {
    /// Key to change. It must be an existing register without a TTL
    #[arg(value_parser = parse_key)]
    pub(crate) key: String,
    /// New value, `@FILE` to read it from a file, or `-` for stdin. By default, it is stored like the current value: as a
    /// string, as JSON or as bytes
    #[arg(allow_negative_numbers = true)]
    pub(crate) value: String,
    /// Service whose nodes try the value
    #[arg(long, value_parser = parse::validated_service_name)]
    pub(crate) service: String,
    /// Size of each wave, as a count or a percentage of all participants. The remaining nodes form a last wave
    /// [default: 1,10%,100%]
    #[arg(long, value_name = "SIZES")]
    pub(crate) waves: Option<String>,
    /// How long each participant must stay healthy with the value [default: 30s]
    #[arg(long = "soak", value_name = "TIME", value_parser = duration::with_unit_ms)]
    pub(crate) soak_ms: Option<u64>,
    /// Time limit of the whole rollout, after which it is reverted [default: 15m]
    #[arg(long = "deadline", value_name = "TIME", value_parser = duration::with_unit_ms)]
    pub(crate) deadline_ms: Option<u64>,
    /// Tolerate failed checks for this long after a participant has received the value. The soak follows [default: while the
    /// consumer's command runs, for up to 10s]
    #[arg(long = "warm-up", value_name = "TIME", value_parser = duration::with_unit_ms)]
    pub(crate) warm_up_ms: Option<u64>,
    /// Accept unhealthy participants, and require the value to make them healthy
    #[arg(long)]
    pub(crate) repair: bool,
    /// Start although the node is cut off from its cluster, because the other nodes no longer exist
    #[arg(long)]
    pub(crate) alone: bool,
    /// Exclude this node, which then receives the value at the commit; can be repeated
    #[arg(id = "without", long = "without", value_name = "NODE", value_delimiter = ',')]
    #[arg(value_parser = |name: &str| NodeId::new(name))]
    pub(crate) excluded_nodes: Vec<NodeId>,
    /// Accept participants whose service has no health check
    #[arg(id = "unchecked", long = "unchecked")]
    pub(crate) allow_missing_checks: bool,
    /// Store the value as a string
    #[arg(id = "string", long = "string", group = "encoding")]
    pub(crate) as_string: bool,
    /// Parse the value as JSON
    #[arg(long, group = "encoding")]
    pub(crate) value_json: bool,
    /// Store the exact bytes as a binary value
    #[arg(id = "bytes", long = "bytes", group = "encoding")]
    pub(crate) as_bytes: bool,
    /// Show the change and the waves, and check the participants, without starting
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Exit as soon as the rollout has started
    #[arg(long)]
    pub(crate) detach: bool,
    /// Do not ask for confirmation
    #[arg(short, long)]
    pub(crate) yes: bool,
    #[command(flatten)]
    pub(crate) target: TargetNode,
}
