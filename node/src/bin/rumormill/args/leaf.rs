//! The subcommands of `rumormill leaf`.

use super::target::TargetNode;
use clap::{Args, Subcommand};
use rumormill_core::NodeId;
use rumormill_node::InvalidAddress;
use rumormill_node::address::{parse_address, to_url};

#[derive(Debug, Subcommand)]
pub(crate) enum LeafCommand {
    /// Add a leaf, and print the file for its `run --leaf`
    #[command(after_help = "\
The command needs the cluster key, and --url must name a hub. The output contains the leaf's credential, and cannot be printed again.

Examples:
  rumormill leaf add shop-17 --prefix shop/ --service shop --hub https://hub.example > shop-17.leaf")]
    #[command(mut_arg("prefixes", |prefixes| prefixes.required(true)))]
    Add {
        #[command(flatten)]
        grant: LeafGrantArgs,
        /// URL at which the leaf reaches a hub. Repeat it for each hub
        #[arg(long = "hub", value_name = "URL", required = true, value_parser = parse_hub)]
        hubs: Vec<String>,
    },
    /// Replace the prefixes or the services of a leaf. Its file stays valid
    #[command(
        after_help = "Give all prefixes or all services that the leaf should have. A list that you omit stays as it is.\n\n\
                      Examples:\n  rumormill leaf set shop-17 --prefix shop/ --prefix prices/"
    )]
    Set(LeafGrantArgs),
    /// List the leaves, with their hubs and the state of their directories
    #[command(visible_alias = "ls", after_help = "Examples:\n  rumormill leaf list")]
    List {
        #[command(flatten)]
        target: TargetNode,
    },
    /// Permanently exclude a leaf, and close its connection
    #[command(
        visible_alias = "rm",
        after_help = "\
The exit status is 1 if a hub has not confirmed the removal within 5 s. The command can be repeated.

Examples:
  rumormill leaf remove shop-17"
    )]
    Remove {
        /// Name of the leaf
        #[arg(value_parser = |name: &str| NodeId::new(name))]
        name: NodeId,
        #[command(flatten)]
        target: TargetNode,
    },
}

#[derive(Debug, Args)]
pub(crate) struct LeafGrantArgs {
    /// Name of the leaf
    #[arg(value_parser = |name: &str| NodeId::new(name))]
    pub(crate) name: NodeId,
    /// Prefix of the keys that the leaf receives, such as shop/. Can be repeated
    #[arg(long = "prefix", value_name = "PREFIX")]
    pub(crate) prefixes: Vec<String>,
    /// Service for which the leaf may run `sync` or `render --staged`. Can be repeated
    #[arg(long = "service", value_name = "NAME")]
    pub(crate) services: Vec<String>,
    #[command(flatten)]
    pub(crate) target: TargetNode,
}

fn parse_hub(url: &str) -> Result<String, InvalidAddress> {
    parse_address(url, true)?;
    Ok(to_url(url.trim()))
}
