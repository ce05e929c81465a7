//! The arguments of `rumormill token`.

use super::key::KeyArgs;
use super::target::node_config_option;
use super::{duration, parse};
use clap::Args as ClapArgs;
use rumormill_api::Role;
use rumormill_node::builder::DEFAULT_CLUSTER;
use rumormill_node::prefix::Prefix;
use rumormill_node::trust::TOKEN_LIFETIME_MAX;
use std::time::Duration;

#[derive(Debug, Clone, ClapArgs)]
#[command(arg = node_config_option(), after_help = "\
Roles (each includes the permissions of those above it):
  metrics  read /metrics
  read     read keys, members, services, configuration and trace
  write    write keys, publish services, join as a browser client
  admin    change the configuration, join and leave, forget members, revoke tokens,
           read the history, roll back

A token with --prefix can read members and services, but cannot publish services, read /metrics or join as a browser client.

Examples:
  rumormill token --role read --for 30d
  rumormill token --role write --name deploy-bot --prefix app/
  curl -H \"Authorization: Bearer $(rumormill token --role read)\" http://127.0.0.1:7700/api/v1/keys
  rumormill revoke TOKEN")]
pub(crate) struct TokenArgs {
    /// The token's role: metrics, read, write or admin
    #[arg(long, default_value_t = Role::Read)]
    pub(crate) role: Role,
    /// Name that the history records for the token's writes, such as deploy-bot
    #[arg(long)]
    pub(crate) name: Option<String>,
    /// Limit the token to keys with this prefix; can be repeated. `app` also matches `apple`, so end the prefix with
    /// a separator. The role must be read or write
    #[arg(long)]
    pub(crate) prefix: Vec<Prefix>,
    /// Let a read token confirm and reject the staged values of this service, as `render --staged` does
    #[arg(id = "staged", long = "staged", value_name = "SERVICE", value_parser = parse::validated_service_name)]
    pub(crate) staged_service: Option<String>,
    /// Let a write token run `deploy history` and `deploy rollback` in its scope, and so read earlier bundles
    #[arg(long)]
    pub(crate) rollback: bool,
    /// The token's lifetime, such as 30d, 12h or 15m; at most 365d
    #[arg(long = "for", value_name = "TIME", default_value = "1h", value_parser = parse_lifetime)]
    pub(crate) lifetime: Duration,
    #[command(flatten)]
    pub(crate) key: KeyArgs,
    /// Name of the cluster in which the token is valid
    #[arg(long, default_value = DEFAULT_CLUSTER, env = "RUMORMILL_CLUSTER")]
    pub(crate) cluster: String,
    /// Print the token, its ID, its cluster and its expiry time as JSON
    #[arg(long)]
    pub(crate) json: bool,
}

fn parse_lifetime(text: &str) -> Result<Duration, &'static str> {
    let lifetime = Duration::from_millis(duration::with_unit_ms(text)?);
    if lifetime < Duration::from_secs(1) || lifetime > TOKEN_LIFETIME_MAX {
        return Err("must be between 1s and 365d");
    }
    Ok(lifetime)
}
