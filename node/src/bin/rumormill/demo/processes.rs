//! `rumormill demo --processes`: runs each node as a child process, so that nodes can be killed individually.
//!
//! Each child's stdin is a pipe from this process, and the child exits when the pipe closes. The nodes
//! therefore stop even if this process is killed.

use super::cluster::{DemoCluster, NodeSpec, client};
use super::in_process::{announce_dashboard, node_specs, play_and_keep_running, print_nodes};
use crate::args::{DashboardServingArgs, DemoArgs, LogArgs, LogFormat, TuningArgs};
use crate::config::DashboardSettings;
use crate::os::signals;
use crate::support::key_file;
use anyhow::{Context, bail};
use rumormill_api::StatusView;
use rumormill_api::demo::{DemoKind, TAG};
use rumormill_node::trust::Keys;
use std::path::Path;
use std::process::{ExitStatus, Stdio};
use std::time::Duration;
use tokio::process::{Child, Command};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};

/// Maximum time for a new node to respond. It is generous to allow for a loaded machine.
const START_LIMIT: Duration = Duration::from_secs(30);

/// Polling interval while waiting for a new node to respond.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Time that the nodes have to exit before they are killed.
const EXIT_TIMEOUT: Duration = Duration::from_secs(5);

pub(crate) struct NodeProcess {
    pub(crate) name: String,
    pub(crate) child: Child,
}

pub(crate) async fn run(args: DemoArgs, log: LogArgs) -> anyhow::Result<()> {
    let specs = node_specs(&args)?;
    let found = key_file::keys_for_demo(&args.key, args.insecure)?;
    let (key_file, keys) = found.unzip();
    let mut children = Vec::new();
    for spec in &specs {
        let mut command = node_command(spec, &specs[0], &args.tuning, key_file.as_deref())?;
        add_options(&mut command, &args.dashboard, &log);
        command.args(["--tag", &format!("{TAG}={}", DemoKind::Processes.as_str())]);
        children.push(spawn_node(spec, command)?);
        if let Err(error) = wait_for_response(spec, keys.as_ref(), &mut children).await {
            stop_nodes(children).await;
            return Err(error);
        }
    }
    let pids: Vec<u32> = children.iter().map(|node| node.child.id().unwrap_or_default()).collect();
    print_nodes(&specs, |at| pids[at]);
    announce_dashboard(&args, &specs, keys.as_ref()).await?;

    let mut ended = JoinSet::new();
    let mut pipes = Vec::new();
    for NodeProcess { name, mut child } in children {
        pipes.extend(child.stdin.take());
        ended.spawn(async move { (name, child.id(), child.wait().await) });
    }
    let tuning = args.tuning.to_tuning()?;
    let pages = DashboardSettings::default();
    let mut stage = DemoCluster::new(specs, tuning, pages, keys);
    let signal = signals::wait_for_termination();
    let play = play_and_keep_running(args.scenario, &mut stage, None);
    tokio::pin!(signal, play);
    loop {
        tokio::select! {
            () = &mut signal => break,
            outcome = &mut play => return outcome,
            Some(Ok((name, pid, status))) = ended.join_next() => {
                let pid = pid.map_or_else(String::new, |pid| format!(" (process {pid})"));
                println!("{name}{pid} exited: {}", describe_exit(status));
                if ended.is_empty() {
                    bail!("all nodes have exited");
                }
            }
        }
    }
    println!("stopping");
    drop(pipes);
    let all = async { while ended.join_next().await.is_some() {} };
    if timeout(EXIT_TIMEOUT, all).await.is_err() {
        // Dropping the `JoinSet` drops the children, which kills them.
        println!("some nodes did not stop in time and were killed");
    }
    Ok(())
}

/// Builds the command that starts the node at `spec` and joins it through `first`.
pub(crate) fn node_command(
    spec: &NodeSpec,
    first: &NodeSpec,
    tuning: &TuningArgs,
    key_file: Option<&Path>,
) -> anyhow::Result<Command> {
    let program = std::env::current_exe().context("failed to locate the rumormill executable")?;
    let mut command = Command::new(program);
    command.args(["run", "--until-stdin-ends", "--in-memory", "--name", &spec.name]);
    command.args(["--listen", &spec.listen.to_string()]);
    match key_file {
        Some(path) => command.arg("--key-file").arg(path),
        None => command.arg("--insecure"),
    };
    if spec.listen == first.listen {
        command.arg("--found-cluster");
    } else {
        command.args(["--join", &first.url()]);
    }
    let numbers = [
        ("--strategy", tuning.strategy.map(|strategy| strategy.to_string())),
        ("--mode", tuning.exchange_mode.map(|mode| mode.to_string())),
        ("--fanout", tuning.fanout.map(|fanout| fanout.to_string())),
        ("--arity", tuning.arity.map(|arity| arity.to_string())),
        ("--interval-ms", tuning.interval_ms.map(|ms| ms.to_string())),
        ("--probe-ms", tuning.probe_ms.map(|ms| ms.to_string())),
        ("--limiter", tuning.limiter.clone()),
    ];
    for (flag, value) in numbers {
        if let Some(value) = value {
            command.args([flag, &value]);
        }
    }
    Ok(command)
}

/// Adds the logging and dashboard options to a node's command line.
pub(crate) fn add_options(command: &mut Command, pages: &DashboardServingArgs, log: &LogArgs) {
    command.args(["--log", log.log.as_deref().unwrap_or("warn")]);
    if log.log_format == Some(LogFormat::Json) {
        command.args(["--log-format", "json"]);
    }
    if let Some(folder) = &pages.dashboard_dir {
        command.arg("--page").arg(folder);
    }
    for (flag, values) in [("--origins", &pages.allowed_origins), ("--hosts", &pages.allowed_hosts)] {
        command.args(values.iter().flat_map(|value| [flag, value]));
    }
}

pub(crate) fn spawn_node(spec: &NodeSpec, mut command: Command) -> anyhow::Result<NodeProcess> {
    command.stdin(Stdio::piped()).stdout(Stdio::null()).kill_on_drop(true);
    let child = command.spawn().with_context(|| format!("failed to start the process for {}", spec.name))?;
    Ok(NodeProcess { name: spec.name.clone(), child })
}

/// Waits until the most recently started node responds. If the node exits instead, it prints the cause to the
/// inherited stderr.
pub(crate) async fn wait_for_response(
    spec: &NodeSpec,
    keys: Option<&Keys>,
    children: &mut [NodeProcess],
) -> anyhow::Result<()> {
    let client = client(spec, keys)?;
    let limit = Instant::now() + START_LIMIT;
    let NodeProcess { name, child } = children.last_mut().context("no node process was started")?;
    loop {
        if let Some(status) = child.try_wait()? {
            bail!("{name} did not start ({status}); see its output above");
        }
        // Compare the name and process ID, because another node may already own the port. In that case the
        // child exits, which the check above detects.
        if let Ok(status) = client.get::<StatusView>("status").await
            && status.node.as_str() == name
            && Some(status.pid) == child.id()
        {
            return Ok(());
        }
        if Instant::now() > limit {
            bail!("{name} did not respond at {} within {} s", spec.url(), START_LIMIT.as_secs());
        }
        sleep(POLL_INTERVAL).await;
    }
}

pub(crate) async fn stop_nodes(children: Vec<NodeProcess>) {
    for NodeProcess { mut child, .. } in children {
        drop(child.stdin.take());
        // If the child does not exit in time, dropping it kills it.
        let _ = timeout(EXIT_TIMEOUT, child.wait()).await;
    }
}

fn describe_exit(status: std::io::Result<ExitStatus>) -> String {
    match status {
        Ok(status) => status.to_string(),
        Err(error) => error.to_string(),
    }
}
