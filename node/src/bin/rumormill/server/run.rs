//! `rumormill run`: runs one node until a signal or the `leave` command stops it. SIGHUP reloads the
//! configuration.
//!
//! A node that loses a name conflict exits with an error, so that a supervisor can distinguish this from a
//! requested leave. So does a node that is stopped while it cannot save its latest changes.

use super::checks::DeclaredInstances;
use super::data_dir::DefaultDirectory;
use super::{keys, start_error};
use crate::args::{NODE_CONFIG_VARIABLE, RunArgs};
use crate::config::{self, Settings, all_keys};
use crate::os::signals::{self, Termination};
use crate::os::systemd;
use crate::support::connect::{connector, warn_of_missing_port};
use crate::support::exit::ExitError;
use crate::support::key_file::KeyFileWatcher;
use crate::support::logs::LogHandle;
use crate::support::output;
use anyhow::{Context, anyhow};
use rumormill_core::Address;
use rumormill_node::checks::reload_system_roots;
use rumormill_node::consul::{ConsulServer, Pause};
use rumormill_node::dns::DnsServer;
use rumormill_node::leaf_uplink::LeafFile;
use rumormill_node::trust::file::{self, default_path};
use rumormill_node::trust::{KeyFileError, Keys};
use rumormill_node::{ExitReason, FlushError, LogControl, Node, NodeBuilder, NodeHandle, Stopped};
use std::io::{IsTerminal, stdin};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::io::AsyncReadExt;
use tokio::time::{sleep, timeout};
use tracing::{error, info, warn};

/// How long the Consul API waits for the first results of health checks. It is a check's default timeout.
const FIRST_CHECKS_WAIT: Duration = Duration::from_secs(5);

pub(crate) async fn run(args: RunArgs, mut settings: Settings, log: Arc<LogHandle>) -> anyhow::Result<()> {
    warn_of_ignored_node_config(&args);
    let mut builder = Node::builder()
        .cluster(&settings.cluster)
        .listen(&settings.listen)
        .tuning(settings.tuning)
        .store_bytes_max(settings.store_bytes_max)
        .history_retention(Duration::from_millis(settings.history_retention_ms))
        .log(log.clone());
    builder = settings.dashboard.apply_to(builder);
    let leaf = settings.leaf.as_deref().map(read_leaf_file).transpose()?;
    let default_directory = DefaultDirectory::choose(&settings, leaf.as_ref().map(LeafFile::name))?;
    let keys = keys::find_or_create(&settings)?;
    let key_file = keys.as_ref().map_or_else(|| "none".to_owned(), |(path, _)| path.display().to_string());
    if let Some((_, keys)) = &keys {
        builder = builder.keys(keys.clone());
    }
    if let Some(file) = settings.key_file.clone().or_else(default_path) {
        builder = builder.client_key_file(file);
    }
    let mut watched = KeyFileWatcher::new(keys);
    if settings.insecure {
        builder = builder.insecure();
    }
    if let Some(path) = &settings.fleet_key_file {
        builder = builder.fleet_keys(file::read(path).context("cannot use the fleet key file")?);
    }
    if let Some(leaf) = leaf {
        builder = builder.leaf(leaf);
    }
    if let Some(files) = &settings.certificate {
        builder = builder.certificate(files.clone());
    }
    if let Some(name) = &settings.name {
        builder = builder.name(name);
    }
    let data_dir = settings.data_dir.clone().or_else(|| Some(default_directory.as_ref()?.path.clone()));
    if let Some(folder) = &data_dir {
        builder = builder.data_dir(folder).adopt_data(settings.adopt_data);
        builder = builder.ignore_stored_name(settings.data_dir.is_none());
    }
    if let Some(bytes) = settings.store_memory_max {
        builder = builder.store_memory_max(bytes);
    }
    if let Some(bytes) = settings.history_bytes_max {
        builder = builder.history_bytes_max(bytes);
    }
    if let Some(advertise) = &settings.advertise {
        builder = builder.advertise(advertise);
    }
    for (name, value) in &settings.tags {
        builder = builder.tag(name, value);
    }
    if let Some(zone_tag) = &settings.zone_tag {
        builder = builder.zone_tag(zone_tag);
    }
    builder = builder.crash_detection(settings.crash_detection).ack_limit(settings.ack_limit);
    builder = builder.outbound_only(settings.outbound_only);
    builder = builder.heartbeat(Duration::from_millis(settings.heartbeat_ms));
    builder = builder
        .tunnel(settings.tunnel)
        .connector(connector(settings.proxy.clone(), settings.ca_file.as_deref())?);
    builder = builder.require_all_seeds(settings.require_all_seeds).durable(settings.is_durable);
    if let Some(is_required) = settings.require_seed {
        builder = builder.require_seed(is_required);
    }
    if let Some(peers) = settings.outbound_peers_max {
        builder = builder.outbound_peers_max(peers);
    }
    for network in &settings.check_networks {
        builder = builder.check_network(*network);
    }
    builder = builder.found_cluster(args.found_cluster);
    for url in &settings.join {
        builder = builder.join(url);
    }
    // Install the signal handlers first, so that a signal during startup is not lost.
    let mut ends = signals::Terminations::new()?;
    let mut hangups = signals::Hangups::new()?;
    let consul = bind_consul(&settings).await?;
    let consul_pause = consul.as_ref().map(ConsulServer::pause);
    let (node, dns) = start_with_dns(builder, consul, &settings).await?;
    if let Some(directory) = &default_directory {
        directory.on_started();
    }
    let gossip = match (&settings.leaf, settings.outbound_only) {
        (Some(_), _) => "leaf",
        (None, true) => "outbound-only",
        (None, false) => node.address().as_str(),
    };
    let shown_data_dir =
        data_dir.as_ref().map_or_else(|| "none".to_owned(), |path| path.display().to_string());
    info!(node = %node.id(), url = node.url(), %gossip, key_file, data_dir = shown_data_dir, pid = std::process::id(), "started");
    for address in settings.join.iter().chain(&settings.advertise) {
        warn_of_missing_port(address);
    }
    // With the operator's certificate, programs can send their tokens over HTTPS.
    if !settings.insecure && settings.certificate.is_none() && !serves_loopback(node.local_addr()) {
        warn!(
            listen = settings.listen,
            "local programs cannot use tokens, because plain HTTP carries them only over loopback, where this node does not listen; listen on 0.0.0.0 or [::], and set `advertise` to this address"
        );
    }
    let mut checks = DeclaredInstances::default();
    checks.configure(&settings.services, &node).await;
    if let Some(dns) = dns {
        dns.start(&node, settings.dns_ttl_s).await?;
    }
    if let Some(pause) = consul_pause {
        tokio::spawn(resume_consul_after_first_checks(pause, node.clone()));
    }
    tokio::spawn(notify_systemd_of_start(node.clone()));
    let in_terminal = stdin().is_terminal();
    // A parent process stops all nodes together, as a demo does.
    let can_lose_keys = data_dir.is_none() && settings.leaf.is_none() && !args.until_stdin_ends;
    let parent = wait_for_stdin_close(args.until_stdin_ends);
    tokio::pin!(parent);
    loop {
        tokio::select! {
            end = ends.next() => {
                systemd::notify_stopping();
                if end == Termination::Terminate {
                    drain(&node, &settings, &mut ends).await;
                }
                leave(&node, &settings, &mut ends).await;
                if can_lose_keys {
                    warn_of_unreplicated_keys(&node).await;
                }
                break;
            }
            () = hangups.next() => {
                // Closing a terminal also sends SIGHUP, and a node that was started in that terminal should
                // then exit.
                if in_terminal && !stdin().is_terminal() {
                    leave(&node, &settings, &mut ends).await;
                    break;
                }
                reload_system_roots();
                settings = reload_settings(&args, settings, &node, &log).await;
                checks.configure(&settings.services, &node).await;
                watched.poll_now();
            }
            keys = watched.changed() => rotate_keys(&node, keys).await,
            () = &mut parent => {
                info!("the parent process closed stdin; stopping");
                break;
            }
            ending = node.exited() => {
                if can_lose_keys {
                    warn_of_unreplicated_keys(&node).await;
                }
                node.shutdown_now().await;
                return match ending {
                    ExitReason::NameTaken { other } => Err(name_conflict_error(&node, other, data_dir.as_deref())),
                    ExitReason::Failed => Err(anyhow!("the engine failed, which is a bug; restart the node")),
                    _ => Ok(()),
                };
            }
        }
    }
    // The node has already left, or must stop without a leave.
    node.shutdown_now().await;
    node.shutdown_checked().await.map_err(flush_error)?;
    info!("stopped");
    Ok(())
}

/// Prints the settings with their origins, and the default data directory if the node would use it.
pub(crate) fn print_config(args: &RunArgs, mut settings: Settings) -> anyhow::Result<()> {
    if let Some(path) = find_default_data_dir(&settings) {
        let value = (Some(path.to_string_lossy().into()), config::DEFAULT.to_owned());
        settings.value_origins.insert("data_dir".to_owned(), value);
    }
    if args.json {
        output::print(&format!("{}\n", config::as_json(&settings.value_origins)))
    } else {
        output::print(&config::as_yaml(&settings.value_origins))
    }
}

/// Ignores errors, because a configuration is often checked by another user than the node's, or on another machine.
fn find_default_data_dir(settings: &Settings) -> Option<PathBuf> {
    let leaf = settings.leaf.as_deref().map(LeafFile::read).transpose().ok()?;
    Some(DefaultDirectory::choose(settings, leaf.as_ref().map(LeafFile::name)).ok()??.path)
}

fn read_leaf_file(path: &Path) -> anyhow::Result<LeafFile> {
    LeafFile::read(path)
        .map_err(|error| ExitError::usage(format!("cannot use the leaf file {}: {error}", path.display())))
}

fn serves_loopback(listen: SocketAddr) -> bool {
    let ip = listen.ip().to_canonical();
    ip.is_loopback() || ip.is_unspecified()
}

/// Warns if the variable of `--node-config` is set and the node has no configuration file. Only other commands read that variable.
fn warn_of_ignored_node_config(args: &RunArgs) {
    let is_set = std::env::var_os(NODE_CONFIG_VARIABLE).is_some_and(|path| !path.is_empty());
    // The nodes of a demo have no configuration file.
    if is_set && args.config.is_none() && !args.until_stdin_ends {
        warn!(
            "this node has no configuration file, because only other commands read {NODE_CONFIG_VARIABLE}; to start it with that file, add --config FILE"
        );
    }
}

/// Ends the start of the unit when the node is ready or has stalled, so that a machine without a network finishes its boot.
async fn notify_systemd_of_start(node: NodeHandle) -> Result<(), Stopped> {
    tokio::select! {
        ready = node.ready() => {
            ready?;
            systemd::notify_ready();
        }
        reason = node.wait_for_stalled_start() => {
            systemd::notify_status(&format!("not ready: {}", reason?));
            systemd::notify_ready();
            node.ready().await?;
            systemd::notify_status("ready");
        }
    }
    Ok(())
}

fn flush_error(error: FlushError) -> anyhow::Error {
    let cause = match error {
        FlushError::Refused(why) => why,
        _ => "the write did not complete in time".to_owned(),
    };
    anyhow!(
        "failed to save the latest changes before exiting: {cause}; changes that no other node received are lost. \
         Check the data directory's disk before restarting"
    )
}

/// Binds the port of the Consul-compatible API, if it is enabled.
async fn bind_consul(settings: &Settings) -> anyhow::Result<Option<ConsulServer>> {
    let Some(listen) = &settings.consul_listen else { return Ok(None) };
    let mut server = ConsulServer::bind(listen).await.with_context(|| {
        format!("cannot serve the Consul API on {listen} (choose another address with --consul)")
    })?;
    if let Some(datacenter) = &settings.consul_datacenter {
        server = server.datacenter(datacenter);
    }
    Ok(Some(server.cas(settings.consul_cas)))
}

/// Ends the pause of the Consul API once all services have been checked. Until then they are reported as
/// down, so a proxy would stop using them after every restart of the node.
async fn resume_consul_after_first_checks(_pause: Pause, node: NodeHandle) {
    // A slow check must not keep clients from the rest of the API.
    let _ = timeout(FIRST_CHECKS_WAIT, node.wait_for_first_checks()).await;
}

/// Starts the node and binds its DNS server. The DNS port is bound first, so that the node does not join its
/// cluster and then exit.
async fn start_with_dns(
    builder: NodeBuilder,
    consul: Option<ConsulServer>,
    settings: &Settings,
) -> anyhow::Result<(NodeHandle, Option<DnsServer>)> {
    let start = async || {
        let started = match consul {
            Some(consul) => builder.start_with_consul(consul).await,
            None => builder.start().await,
        };
        started.map_err(|error| match settings.data_dir {
            Some(_) => start_error::explain(error),
            None => start_error::explain_with_default_data_dir(error),
        })
    };
    let Some(listen) = &settings.dns_listen else {
        return Ok((start().await?, None));
    };
    let dns = DnsServer::bind(listen).await;
    let dns =
        dns.with_context(|| format!("cannot serve DNS on {listen} (choose another address with --dns)"))?;
    let mut dns = dns.domains(settings.dns_domains.clone());
    if let Some(datacenter) = &settings.consul_datacenter {
        dns = dns.datacenter(datacenter);
    }
    if !dns.local_addr().ip().is_loopback() {
        warn!(
            dns = listen,
            "DNS is unauthenticated: anyone who can reach this address can look up nodes and services"
        );
    }
    let node = start().await?;
    Ok((node, Some(dns)))
}

fn name_conflict_error(node: &NodeHandle, other: Option<Address>, data_dir: Option<&Path>) -> anyhow::Error {
    let at = other.map_or_else(String::new, |other| format!(" at {other}"));
    let to_keep_data = data_dir.map_or_else(String::new, |path| {
        format!(
            "; to keep its data, pass --data-dir {}, and add --adopt-data and --join once",
            path.display()
        )
    });
    anyhow!(
        "the cluster has another node{at} with the name '{}'; start this one with another --name{to_keep_data}",
        node.id()
    )
}

/// Reports the node as not ready and keeps serving for `drain_ms`, so that load balancers stop sending
/// requests.
async fn drain(node: &NodeHandle, settings: &Settings, ends: &mut signals::Terminations) {
    info!(for_ms = settings.drain_ms, "shutting down; reporting not ready while requests drain");
    // A node that has stopped is not ready anyway.
    let _ = node.drain().await;
    tokio::select! {
        () = sleep(Duration::from_millis(settings.drain_ms)) => {}
        _ = ends.next() => info!("received a second signal; skipping the drain period"),
    }
}

/// Leaves the cluster gracefully. Gives up after `leave_timeout_ms` or on a second signal.
async fn leave(node: &NodeHandle, settings: &Settings, ends: &mut signals::Terminations) {
    info!("leaving the cluster");
    let limit = Duration::from_millis(settings.leave_timeout_ms);
    tokio::select! {
        left = timeout(limit, node.leave_within(limit)) => if left.is_err() {
            warn!(after_ms = settings.leave_timeout_ms, "graceful leave timed out; peers will detect this node as down");
        },
        _ = ends.next() => warn!("received another signal; exiting without a graceful leave"),
    }
}

/// Warns about keys that no other node is known to have.
async fn warn_of_unreplicated_keys(node: &NodeHandle) {
    if let Ok(keys @ 1..) = node.unreplicated_keys().await {
        let status = node.status().await;
        let has_other_member =
            status.is_ok_and(|status| status.members.keys().any(|status| status.is_active()));
        let advice = if has_other_member {
            "; increase --leave-timeout to allow more time for the handoff"
        } else {
            ""
        };
        warn!(
            keys,
            "some keys may be lost: no other node is known to have them, and this node has no data directory{advice}"
        );
    }
}

async fn rotate_keys(node: &NodeHandle, keys: Result<Keys, KeyFileError>) {
    let exchanged = match keys {
        Ok(keys) => node.rotate_keys(&keys).await.map_err(|error| error.to_string()),
        Err(error) => Err(error.to_string()),
    };
    match exchanged {
        Ok(()) => info!("reloaded the cluster keys"),
        Err(why) => {
            error!(%why, "failed to reload the key file; keeping the previous keys")
        }
    }
}

/// Reloads the settings that can change at run time. Keeps the previous settings if the configuration is
/// invalid.
async fn reload_settings(args: &RunArgs, settings: Settings, node: &NodeHandle, log: &LogHandle) -> Settings {
    let next = match config::load(args, std::env::vars_os()) {
        Ok(next) => next,
        Err(invalid) => {
            error!(%invalid, "failed to reload the configuration; keeping the previous settings");
            return settings;
        }
    };
    // The filter may have been changed through the HTTP API.
    if next.log_filter != settings.log_filter
        || next.log_filter.as_ref().is_some_and(|filter| *filter != log.filter())
    {
        let filter = next.log_filter.as_deref().unwrap_or("info");
        if let Err(why) = node.set_log_filter(filter).await {
            error!(%why, "failed to reload the configuration; keeping the previous settings");
            return settings;
        }
    }
    if let Err(why) = node.tune(next.tuning).await {
        error!(%why, "failed to apply the reloaded configuration");
        return settings;
    }
    info!(log = log.filter(), tuning = %serde_json::json!(next.tuning), "reloaded the configuration");
    let fixed = all_keys()
        .into_iter()
        .filter(|key| key.tuning_field.is_none() && !["log", "services"].contains(&key.name.as_str()));
    let changed = fixed.filter(|key| {
        next.value_origins.get(&key.name).map(|now| &now.0)
            != settings.value_origins.get(&key.name).map(|was| &was.0)
    });
    let changed: Vec<String> = changed.map(|key| key.name).collect();
    if !changed.is_empty() {
        warn!(keys = changed.join(", "), "these settings take effect only after a restart");
    }
    // Keep the old values of the other settings, so that the next reload warns about them again.
    Settings { log_filter: next.log_filter, tuning: next.tuning, services: next.services, ..settings }
}

async fn wait_for_stdin_close(wanted: bool) {
    if !wanted {
        std::future::pending::<()>().await;
    }
    let mut scratch = [0; 256];
    let mut stdin = tokio::io::stdin();
    while stdin.read(&mut scratch).await.is_ok_and(|read| read > 0) {}
}

#[cfg(test)]
mod tests {
    use super::serves_loopback;

    #[test]
    fn only_a_specific_outside_address_excludes_loopback() {
        for listen in ["127.0.0.2:1", "0.0.0.0:1", "[::]:1", "[::1]:1", "[::ffff:127.0.0.1]:1"] {
            assert!(serves_loopback(listen.parse().expect("an address")), "{listen}");
        }
        assert!(!serves_loopback("192.0.2.1:1".parse().expect("an address")));
    }
}
