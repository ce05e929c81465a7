//! The subcommands of `rumormill deploy`.

use super::client::parse_key;
use super::deploy_apply::{DeployApplyArgs, DeployDiffArgs};
use super::target::TargetNode;
use clap::{Args, Subcommand};
use rumormill_core::NodeId;

#[derive(Debug, Subcommand)]
pub(crate) enum DeployCommand {
    /// Print a unified diff between the key's bundle and a directory
    Diff(DeployDiffArgs),
    /// Test a directory on the canaries, and then commit it for all machines
    Apply(Box<DeployApplyArgs>),
    /// Show the revision and the state of each machine
    #[command(visible_aliases = ["ls", "list"], after_help = "\
The exit status is 0 even if machines have drifted. It is 3 if KEY has neither a bundle nor a machine.

Examples:
  rumormill deploy status
  rumormill deploy status shop/conf --json")]
    Status {
        /// Key to show [default: all keys that machines have reported]
        #[arg(value_parser = parse_key)]
        key: Option<String>,
        #[command(flatten)]
        target: TargetNode,
    },
    /// List the revisions of a key that this node has seen
    #[command(
        after_help = "The command needs the admin role, or a token from `rumormill token --role write --rollback`.\n\n\
                      Examples:\n  rumormill deploy history shop/conf --limit 10"
    )]
    History(DeployHistoryArgs),
    /// Stop a deployment that its canaries are still testing, so that they restore their files
    #[command(aliases = ["cancel", "stop"], after_help = "\
After the canaries have passed, the bundle is committed. To undo it then, use `rumormill deploy rollback`.

Examples:
  rumormill deploy abort shop/conf")]
    Abort {
        /// Key of the bundle
        #[arg(value_parser = parse_key)]
        key: String,
        #[command(flatten)]
        target: TargetNode,
    },
    /// Return all machines to an earlier revision
    #[command(after_help = "\
Each rollback goes one step further back through different files, and skips the files that earlier rollbacks have withdrawn. If a \
deployment is running, a rollback without --to only aborts it.

The command needs the admin role, or a token from `rumormill token --role write --rollback`. The exit status is 3 if there is no \
such revision.

Examples:
  rumormill deploy rollback shop/conf --dry-run
  rumormill deploy rollback shop/conf --to v41 --yes")]
    Rollback(DeployRollbackArgs),
    /// Continue a deployment that --max-failures has halted or stalled
    #[command(after_help = "\
After a halt, the command removes the limit: all remaining machines test the bundle within its spread, and further failures do not \
halt it again. To continue with a limit, use `rumormill deploy apply --retry` instead.

After a stall, the limit still applies. The machines without a pass lose their places to others, or those that fail after a pass are \
excused. A stall can turn into a halt at any time, so pass --stalled unless you want to remove the limit.

Examples:
  rumormill deploy resume --stalled shop/conf
  rumormill deploy resume shop/conf")]
    Resume {
        /// Key of the bundle
        #[arg(value_parser = parse_key)]
        key: String,
        /// Continue only after a stall, and fail if the deployment is halted
        #[arg(long)]
        stalled: bool,
        #[command(flatten)]
        target: TargetNode,
    },
    /// Remove a machine that no longer uses a key from that key's inventory
    #[command(after_help = "Examples:\n  rumormill deploy forget shop/conf web-3")]
    Forget {
        /// Key of the inventory
        #[arg(value_parser = parse_key)]
        key: String,
        /// Name of the machine's node
        #[arg(value_parser = |name: &str| NodeId::new(name))]
        node: NodeId,
        #[command(flatten)]
        target: TargetNode,
    },
}

#[derive(Debug, Args)]
pub(crate) struct DeployHistoryArgs {
    /// Key of the bundle
    #[arg(value_parser = parse_key)]
    pub(crate) key: String,
    /// Maximum number of rows
    #[arg(long, default_value_t = 50, value_parser = clap::value_parser!(u32).range(1..=1_000))]
    pub(crate) limit: u32,
    #[command(flatten)]
    pub(crate) target: TargetNode,
}

#[derive(Debug, Args)]
pub(crate) struct DeployRollbackArgs {
    /// Key of the bundle
    #[arg(value_parser = parse_key)]
    pub(crate) key: String,
    /// A revision or a version from `deploy history` [default: one step back]
    #[arg(long, value_name = "REVISION")]
    pub(crate) to: Option<String>,
    /// Show the preview without rolling back
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Roll back without asking for confirmation
    #[arg(long, short)]
    pub(crate) yes: bool,
    #[command(flatten)]
    pub(crate) target: TargetNode,
}
