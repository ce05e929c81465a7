//! `rumormill demo`: runs a cluster of real nodes in this process, on consecutive ports.

use super::cluster::{DemoCluster, NodeSpec, client};
use super::{actions, audience, scenarios};
use crate::args::{DemoArgs, Scenario};
use crate::commands::dashboard;
use crate::config;
use crate::os::{browser::open_in_browser, signals};
use crate::support::connect;
use crate::support::exit::ExitError;
use crate::support::{key_file, output};
use rumormill_api::Role;
use rumormill_api::demo::DemoKind;
use rumormill_api::demo::gossip::Topic;
use rumormill_node::NodeHandle;
use rumormill_node::http::DemoRequest;
use rumormill_node::trust::Keys;
use std::io::{IsTerminal, Write, stdout};
use std::net::SocketAddr;
use std::time::Duration;
use tokio::sync::mpsc;

/// Lifetime of the login code in the printed dashboard link.
const LINK_LIFETIME: Duration = Duration::from_secs(3_600);

pub(crate) async fn run(args: DemoArgs) -> anyhow::Result<()> {
    let mut cluster = configure(&args)?;
    let requests = cluster.add_controls(DemoKind::InProcess);
    for at in 0..cluster.specs.len() {
        match cluster.start_node(at, 0).await {
            Ok(node) => cluster.nodes.push(node),
            Err(error) => {
                stop_nodes(&cluster.nodes).await;
                return Err(error);
            }
        }
    }
    let pid = std::process::id();
    print_nodes(&cluster.specs, |_| pid);
    if let Some(address) = args.audience_address {
        cluster.room = Some(audience::open_listener(address, &cluster).await?);
    }
    announce_dashboard(&args, &cluster.specs, cluster.keys.as_ref()).await?;
    let outcome = tokio::select! {
        () = signals::wait_for_termination() => Ok(()),
        outcome = play_and_keep_running(args.scenario, &mut cluster, Some(requests)) => outcome,
    };
    println!("stopping");
    stop_nodes(&cluster.nodes).await;
    outcome
}

/// Returns a cluster whose nodes have not started.
pub(super) fn configure(args: &DemoArgs) -> anyhow::Result<DemoCluster> {
    let pages = config::load_dashboard_settings(&args.dashboard, std::env::vars_os())
        .map_err(config::InvalidConfig::into_error)?;
    let specs = node_specs(args)?;
    let tuning = args.tuning.to_tuning()?;
    let keys = key_file::keys_for_demo(&args.key, args.insecure)?.map(|(_, keys)| keys);
    Ok(DemoCluster::new(specs, tuning, pages, keys))
}

/// Runs the scenario, if any, and then serves the dashboard's actions. They wait for the scenario, which a crash could fail.
/// Returns only if the scenario fails.
pub(crate) async fn play_and_keep_running(
    scenario: Option<Scenario>,
    cluster: &mut DemoCluster,
    requests: Option<mpsc::Receiver<DemoRequest>>,
) -> anyhow::Result<()> {
    let watchers = match scenario {
        Some(scenario) => scenarios::play(scenario, cluster).await?,
        None => None,
    };
    let print_changes = async {
        match watchers {
            Some(watchers) => watchers.print_changes().await,
            None => Ok(()),
        }
    };
    let serve_actions = async {
        if let Some(requests) = requests {
            actions::serve(cluster, requests).await;
        }
        Ok(())
    };
    tokio::try_join!(print_changes, serve_actions)?;
    std::future::pending().await
}

async fn stop_nodes(nodes: &[NodeHandle]) {
    let stops: Vec<_> =
        nodes.iter().cloned().map(|node| tokio::spawn(async move { node.shutdown_now().await })).collect();
    for stop in stops {
        // The panic hook has already reported any panic.
        let _ = stop.await;
    }
}

/// Assigns a name and a consecutive port to each node. Names are zero-padded so that they sort numerically.
pub(crate) fn node_specs(args: &DemoArgs) -> anyhow::Result<Vec<NodeSpec>> {
    let first = args.listen;
    let count = args.nodes;
    let why = if first.port() == 0 {
        Some("uses port 0, but a demo needs consecutive ports; choose a fixed port".to_owned())
    } else if first.ip().is_unspecified() {
        Some(format!("is a wildcard address; choose a specific one, such as 127.0.0.1:{}", first.port()))
    } else if first.port().checked_add(count - 1).is_none() {
        Some(format!("is too high for {count} consecutive ports; choose a lower port"))
    } else {
        None
    };
    if let Some(why) = why {
        return Err(ExitError::usage(format!("--listen {first} {why}")));
    }
    let digits = count.to_string().len();
    Ok((0..count)
        .map(|at| NodeSpec {
            name: format!("n{:0digits$}", at + 1),
            listen: SocketAddr::new(first.ip(), first.port() + at),
        })
        .collect())
}

pub(crate) fn print_nodes(specs: &[NodeSpec], pid: impl Fn(usize) -> u32) {
    let row = |(at, spec): (usize, &NodeSpec)| {
        [spec.name.clone(), spec.url(), format!("ws://{}/gossip", spec.listen), pid(at).to_string()]
    };
    let rows: Vec<_> = specs.iter().enumerate().map(row).collect();
    print!("{}", output::table(["NODE", "DASHBOARD AND API", "GOSSIP", "PID"], &rows));
}

/// Prints the dashboard link, and opens it in a browser if stdout is a terminal.
pub(crate) async fn announce_dashboard(
    args: &DemoArgs,
    specs: &[NodeSpec],
    keys: Option<&Keys>,
) -> anyhow::Result<()> {
    let client = client(&specs[0], keys)?;
    let topic =
        if args.audience_address.is_some() { Some(Topic::Room) } else { scenarios::topic(args.scenario) };
    // Login codes are single-use, so the printed link and the browser each get their own.
    let link = async || {
        let code = dashboard::create_login_code(&client, Role::Admin, None, Some(LINK_LIFETIME)).await;
        let code = code.map_err(connect::explain_client_error)?;
        anyhow::Ok(dashboard::format_link(client.url(), code.as_deref(), topic))
    };
    println!("\nDashboard: {}", link().await?);
    if keys.is_some() {
        // Use the path that the binary was started with, because it may not be on `PATH`.
        let program = std::env::args().next().unwrap_or_else(|| "rumormill".to_owned());
        println!(
            "The link works once and expires in an hour. To get a new one: {program} dashboard --url {}",
            client.url()
        );
    }
    if args.scenario.is_none() && args.audience_address.is_none() {
        println!("This cluster is empty. For one that you can break and repair, use --scenario shop.");
    }
    println!("Ctrl-C stops the demo.");
    // Flush so that a reader on a pipe sees the output immediately.
    let _ = stdout().flush();
    if !args.no_open && stdout().is_terminal() && !open_in_browser(&link().await?) {
        println!("Failed to start a browser. Open the link manually.");
    }
    Ok(())
}
