//! The arguments of `rumormill service`.

use super::target::TargetNode;
use super::{duration, parse};
use clap::{ArgGroup, Args, Subcommand};
use rumormill_api::CheckBody;
use rumormill_core::Health;
use rumormill_core::membership::metadata::read_tag;

#[derive(Debug, Subcommand)]
pub(crate) enum ServiceCommand {
    /// Register an instance of a service on the node
    #[command(after_help = "Examples:\n  rumormill service add shop --port 8080 --tag version=2\n  \
                      rumormill service add shop --id shop-2 --port 8081 --label traefik.enable=true\n  \
                      rumormill service add shop --port 8080 --check-http http://127.0.0.1:8080/healthz\n\n\
                      An instance without --ttl survives restarts of a node that has a data directory. The node's setting check_networks must allow the address of each check.")]
    Add {
        /// Service name
        #[arg(value_parser = parse::validated_service_name)]
        name: String,
        /// Instance ID. An existing instance with this ID on the node is replaced [default: the service name]
        #[arg(long)]
        id: Option<String>,
        /// Port of the service
        #[arg(long, value_parser = clap::value_parser!(u16).range(1..))]
        port: Option<u16>,
        /// IP address or host name of the service [default: the node's host, unless it is outbound-only]
        #[arg(long, value_name = "HOST", value_parser = parse::validated_host)]
        address: Option<String>,
        /// Tag such as version=2; can be repeated
        #[arg(long, value_name = "NAME=VALUE", value_parser = parse_tag)]
        tag: Vec<ServiceTag>,
        /// Free-text label such as traefik.enable=true; can be repeated, and the order is kept
        #[arg(long, value_name = "TEXT")]
        label: Vec<String>,
        /// Health of the service: up, degraded or down
        #[arg(long, default_value_t = Health::Up, value_parser = parse::case_insensitive_keyword::<Health>)]
        health: Health,
        /// Explanation of the health status
        #[arg(long)]
        reason: Option<String>,
        /// Mark the service as down after this time, such as 30s, unless it is added again
        #[arg(long = "ttl", visible_alias = "ttl-ms", value_name = "TIME", value_parser = duration::milliseconds)]
        ttl_ms: Option<u64>,
        /// Keep the instance across restarts even if it has a TTL. The node must have a data directory
        #[arg(long)]
        persist: bool,
        /// End the instance when the node stops
        #[arg(long, conflicts_with = "persist")]
        no_persist: bool,
        #[command(flatten)]
        checks: Box<CheckArgs>,
        #[command(flatten)]
        target: TargetNode,
    },
    /// Remove an instance from the node and list the remaining instances of its service
    #[command(visible_alias = "rm", after_help = "Examples:\n  rumormill service remove shop")]
    Remove {
        /// Instance ID, which is the service name unless the instance was added with --id
        name: String,
        #[command(flatten)]
        target: TargetNode,
    },
    /// List the services of all nodes and their health
    #[command(
        visible_alias = "ls",
        after_help = "Examples:\n  rumormill service list\n  rumormill service ls shop"
    )]
    List {
        /// List only the instances of this service
        name: Option<String>,
        #[command(flatten)]
        target: TargetNode,
    },
}

// The options apply to all checks of the instance.
#[derive(Debug, Args)]
#[command(group = ArgGroup::new("check").multiple(true))]
#[command(group = ArgGroup::new("check_request").multiple(true).args(["check_http", "check_grpc"]))]
pub(crate) struct CheckArgs {
    /// Health check that requests this HTTP or HTTPS URL; can be repeated
    #[arg(long, value_name = "URL", group = "check")]
    check_http: Vec<String>,
    /// Health check that connects to this address; can be repeated
    #[arg(long, value_name = "HOST:PORT", group = "check")]
    check_tcp: Vec<String>,
    /// Health check that calls the standard gRPC health method; can be repeated
    #[arg(long, value_name = "HOST:PORT[/SERVICE]", group = "check")]
    check_grpc: Vec<String>,
    /// Use TLS in gRPC checks
    #[arg(long, requires = "check_grpc")]
    check_tls: bool,
    /// Follow redirects on the same scheme, host and port in HTTP checks, which is also the default
    #[arg(long, requires = "check_http")]
    check_follow_redirects: bool,
    /// Time between the runs of each check [default: 10s]
    #[arg(
        long = "check-interval",
        visible_alias = "check-interval-ms",
        value_name = "TIME",
        requires = "check"
    )]
    #[arg(value_parser = duration::milliseconds)]
    check_interval_ms: Option<u64>,
    /// Time limit of each run [default: 5s]
    #[arg(
        long = "check-timeout",
        visible_alias = "check-timeout-ms",
        value_name = "TIME",
        requires = "check"
    )]
    #[arg(value_parser = duration::milliseconds)]
    check_timeout_ms: Option<u64>,
    /// Number of consecutive failures after which a check is down [default: 1]
    #[arg(long, value_name = "COUNT", requires = "check")]
    check_failures: Option<u32>,
    /// Name to send as Host and to expect in the certificate [default: the URL's host]
    #[arg(long, value_name = "NAME", requires = "check_request")]
    check_server_name: Option<String>,
    /// Accept any certificate in HTTPS and gRPC checks
    #[arg(long, requires = "check_request")]
    check_skip_verify: bool,
}

impl CheckArgs {
    /// Returns the checks in the form of the HTTP API.
    pub(crate) fn to_check_bodies(&self) -> Vec<CheckBody> {
        let mut common = CheckBody::default();
        common.interval_ms = self.check_interval_ms;
        common.timeout_ms = self.check_timeout_ms;
        common.failures = self.check_failures;
        let mut bodies = Vec::new();
        let mut with_tls_options = common.clone();
        with_tls_options.server_name.clone_from(&self.check_server_name);
        with_tls_options.skip_verify = Some(self.check_skip_verify);
        for url in &self.check_http {
            let mut body = with_tls_options.clone();
            body.http = Some(url.clone());
            body.follow_redirects = self.check_follow_redirects.then_some(true);
            bodies.push(body);
        }
        for target in &self.check_grpc {
            let mut body = with_tls_options.clone();
            body.grpc = Some(target.clone());
            body.tls = Some(self.check_tls);
            bodies.push(body);
        }
        for address in &self.check_tcp {
            let mut body = common.clone();
            body.tcp = Some(address.clone());
            bodies.push(body);
        }
        bodies
    }
}

#[derive(Debug, Clone)]
pub(crate) struct ServiceTag {
    pub(crate) name: String,
    pub(crate) value: String,
}

fn parse_tag(text: &str) -> Result<ServiceTag, String> {
    let (name, value) = read_tag(text).map_err(|error| error.to_string())?;
    Ok(ServiceTag { name, value })
}
