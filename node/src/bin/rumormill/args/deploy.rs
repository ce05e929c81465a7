//! The subcommands of `rumormill deploy`.

use super::client::parse_key;
use super::deploy_apply::{DeployApplyArgs, DeployDiffArgs};
use super::target::TargetNode;
use clap::Subcommand;
use rumormill_core::NodeId;

#[derive(Debug, Subcommand)]
pub(crate) enum DeployCommand {
    /// Print a unified diff between the key's bundle and a directory
    Diff(DeployDiffArgs),
    /// Test a directory on the canaries, and then commit it for all machines
    Apply(Box<DeployApplyArgs>),
    /// Show the revision and the state of each machine
    #[command(after_help = "\
The exit status is 0 even if machines have drifted. It is 3 if KEY has neither a bundle nor a machine.")]
    Status {
        /// Key to show [default: all keys that machines have reported]
        #[arg(value_parser = parse_key)]
        key: Option<String>,
        #[command(flatten)]
        target: TargetNode,
    },
    /// Remove a machine that no longer uses a key from that key's inventory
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
