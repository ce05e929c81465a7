//! The arguments of `rumormill service`.

use super::parse;
use super::target::Target;
use clap::Subcommand;
use rumormill_core::Health;
use rumormill_core::membership::metadata::read_tag;

#[derive(Debug, Subcommand)]
pub(crate) enum ServiceCommand {
    /// Register an instance of a service on the node, without a health check
    #[command(after_help = "Examples:\n  rumormill service add shop --port 8080 --tag version=2\n  \
                      rumormill service add shop --id shop-2 --port 8081 --label traefik.enable=true --persist\n\n\
                      The instance ends when the node stops, unless --persist is given. To add a health check, use `services` in the node's configuration.")]
    Add {
        /// Service name
        #[arg(value_parser = parse::service_name)]
        name: String,
        /// Instance ID. An existing instance with this ID on the node is replaced [default: the service name]
        #[arg(long)]
        id: Option<String>,
        /// Port of the service
        #[arg(long, value_parser = clap::value_parser!(u16).range(1..))]
        port: Option<u16>,
        /// IP address or host name of the service [default: the node's host]
        #[arg(long, value_name = "HOST", value_parser = parse::host)]
        address: Option<String>,
        /// Tag such as version=2; can be repeated
        #[arg(long, value_name = "NAME=VALUE", value_parser = read_tag)]
        tag: Vec<(String, String)>,
        /// Free-text label such as traefik.enable=true; can be repeated, and the order is kept
        #[arg(long, value_name = "TEXT")]
        label: Vec<String>,
        /// Health of the service: up, degraded or down
        #[arg(long, default_value_t = Health::Up, value_parser = parse::word::<Health>)]
        health: Health,
        /// Explanation of the health status
        #[arg(long)]
        reason: Option<String>,
        /// Mark the service as down after this many milliseconds, unless it is added again
        #[arg(long, value_name = "MS")]
        ttl_ms: Option<u64>,
        /// Keep the instance across restarts of the node, which must have a data directory
        #[arg(long)]
        persist: bool,
        #[command(flatten)]
        target: Target,
    },
    /// Remove an instance from the node and list the remaining instances of its service
    Remove {
        /// Instance ID, which is the service name unless the instance was added with --id
        name: String,
        #[command(flatten)]
        target: Target,
    },
    /// List the services of all nodes and their health
    List {
        /// List only the instances of this service
        name: Option<String>,
        #[command(flatten)]
        target: Target,
    },
}
