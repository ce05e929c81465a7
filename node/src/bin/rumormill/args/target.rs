//! The options that select the node for a client command.

use super::key::KeyArgs;
use super::parse;
use clap::{Arg, Args as ClapArgs};
use rumormill_node::builder::DEFAULT_CLUSTER;
use std::path::PathBuf;

/// The ID of `--node-config`.
pub(crate) const NODE_CONFIG: &str = "node_config";

/// The environment variable of `--node-config`.
pub(crate) const NODE_CONFIG_VARIABLE: &str = "RUMORMILL_NODE_CONFIG";

/// Connection and output options shared by the client commands.
#[derive(Debug, Clone, ClapArgs)]
#[command(arg = node_config_option())]
pub(crate) struct TargetNode {
    /// URL of the node. An https:// URL is reached through the proxy in HTTPS_PROXY
    #[arg(long, default_value = "http://127.0.0.1:7700", env = "RUMORMILL_URL", value_parser = parse::unquoted_text)]
    pub(crate) url: String,
    /// PEM file with the CA certificates for an https:// URL [default: those of the system]
    #[arg(long, value_name = "FILE", env = "RUMORMILL_CA_FILE", value_parser = parse::path_value_parser())]
    pub(crate) ca_file: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) key: KeyArgs,
    /// Name of the node's cluster. The cluster key is accepted only with the matching name
    #[arg(long, default_value = DEFAULT_CLUSTER, env = "RUMORMILL_CLUSTER", value_parser = parse::unquoted_text)]
    pub(crate) cluster: String,
    /// Connect over plain HTTP without a cluster key
    #[arg(long, env = "RUMORMILL_INSECURE", value_parser = parse::boolean)]
    pub(crate) insecure: bool,
    /// Access token to use instead of the cluster key
    #[arg(long, env = "RUMORMILL_TOKEN", hide_env_values = true, value_parser = parse::unquoted_text)]
    pub(crate) token: Option<String>,
    /// Print JSON: a single value, or one value per line
    #[arg(long)]
    pub(crate) json: bool,
}

/// Returns `--node-config`. It has no field, because it only changes the defaults of other options.
pub(super) fn node_config_option() -> Arg {
    Arg::new(NODE_CONFIG)
        .long("node-config")
        .value_name("FILE")
        .env(NODE_CONFIG_VARIABLE)
        .value_parser(parse::path_value_parser())
        .help(
            "A node's configuration file, from which to take its address, cluster name and cluster key file. Other \
             options override it, and their variables override only RUMORMILL_NODE_CONFIG",
        )
}
