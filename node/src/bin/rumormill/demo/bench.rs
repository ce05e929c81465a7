//! `rumormill bench spread`: measures how long a write takes to reach every node of a real cluster on
//! loopback.
//!
//! Writes are issued one at a time on randomly chosen nodes, by default to a separate key per node. A watcher
//! on each node reports their arrival. In-process nodes are watched through their handles. Child processes
//! are watched through server-sent events, whose latency is included in the result. Idle cost is measured
//! before the first write.

use super::cluster::{self, DemoCluster, NodeSpec};
use super::processes::{self, NodeProcess};
use crate::args::{BenchSpreadArgs, DashboardServingArgs, LogArgs};
use crate::config::DashboardSettings;
use crate::support::exit::ExitError;
use crate::support::{key_file, output};
use anyhow::{Context, bail};
use rumormill_api::{EntryView, SetBody, StatusView};
use rumormill_core::Status;
use rumormill_core::wire::MessageKind;
use rumormill_node::NodeHandle;
use rumormill_node::client::{Client, WatchItem, key_path};
use serde::Serialize;
use std::fs;
use std::io::{IsTerminal, Write, stderr};
use std::net::SocketAddr;
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout_at};

/// The key that is written with `--one-key`, and otherwise the prefix of the per-node keys. The value is the
/// number of the update.
const KEY: &str = "bench/";

/// Maximum time for all nodes to discover each other.
const JOIN_LIMIT: Duration = Duration::from_secs(300);

/// Time after which an update counts as lost: thirty gossip rounds at the default interval.
const UPDATE_LIMIT: Duration = Duration::from_secs(30);

/// Polling interval while waiting for membership to converge.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Clock ticks per second in `/proc/PID/stat` (Linux's `USER_HZ`).
const TICKS_PER_S: f64 = 100.0;

/// The messages that carry, announce or request writes. An idle cluster sends none of them. Its own traffic varies with the
/// machine's load, and so cannot be subtracted from a total.
const UPDATE_KINDS: [MessageKind; 6] = [
    MessageKind::Rumor,
    MessageKind::Digest,
    MessageKind::Delta,
    MessageKind::Announce,
    MessageKind::Graft,
    MessageKind::Prune,
];

/// The measurement of one update.
#[derive(Debug, Serialize)]
struct UpdateMeasurement {
    #[serde(rename = "update")]
    number: u32,
    #[serde(rename = "node")]
    writing_node: String,
    /// Time until the last node received the update, or `None` if it did not reach all nodes in time.
    #[serde(rename = "ms")]
    propagation_ms: Option<f64>,
    #[serde(rename = "reached")]
    reached_nodes: usize,
}

#[derive(Debug, Serialize)]
struct BenchSummary {
    nodes: usize,
    processes: bool,
    one_key: bool,
    strategy: String,
    interval_ms: u64,
    updates: u32,
    #[serde(rename = "lost")]
    lost_updates: usize,
    #[serde(rename = "joined_ms")]
    join_duration_ms: f64,
    median_ms: Option<f64>,
    p99_ms: Option<f64>,
    max_ms: Option<f64>,
    /// Counts only the [`UPDATE_KINDS`], without transport overhead.
    messages_per_update: f64,
    bytes_per_update: f64,
    idle_messages_per_second_per_node: f64,
    idle_bytes_per_second_per_node: f64,
    /// `None` if the operating system does not report CPU time.
    cpu_seconds_per_second_per_node_idle: Option<f64>,
    rss_bytes_per_node: Option<f64>,
    /// Anonymous resident memory. Excludes the executable and other mapped files, which processes share.
    #[serde(rename = "own_bytes_per_node")]
    private_bytes_per_node: Option<f64>,
}

pub(crate) async fn measure_spread(args: BenchSpreadArgs) -> anyhow::Result<()> {
    let started_at = Instant::now();
    let mut cluster = BenchCluster::start(&args).await?;
    for at in 0..cluster.names.len() {
        cluster.wait_for_all_members(at, started_at).await?;
    }
    let joined_ms = millis(started_at.elapsed());
    show_progress(&format!("{} nodes joined in {joined_ms:.0} ms; measuring idle cost", args.nodes));
    let arrivals = cluster.watch_arrivals().await?;
    // Let the traffic caused by joining subside before measuring the idle cost.
    sleep(Duration::from_secs(2)).await;
    let idle = cluster.measure_idle(Duration::from_secs(args.idle_s)).await?;
    let (updates, spent) = cluster.measure_updates(&args, arrivals).await?;
    let tuning = args.tuning.to_tuning()?;
    let mut times: Vec<f64> = updates.iter().filter_map(|update| update.propagation_ms).collect();
    times.sort_by(f64::total_cmp);
    let per_update = |total: u64| total as f64 / f64::from(args.updates);
    let summary = BenchSummary {
        nodes: usize::from(args.nodes),
        processes: args.process_per_node,
        one_key: args.one_key,
        strategy: tuning.strategy.to_string(),
        interval_ms: tuning.interval_us.as_millis(),
        updates: args.updates,
        lost_updates: updates.iter().filter(|update| update.propagation_ms.is_none()).count(),
        join_duration_ms: joined_ms,
        median_ms: quantile(&times, 0.5),
        p99_ms: quantile(&times, 0.99),
        max_ms: times.last().copied(),
        messages_per_update: per_update(spent.messages),
        bytes_per_update: per_update(spent.bytes),
        idle_messages_per_second_per_node: idle.messages_per_s,
        idle_bytes_per_second_per_node: idle.bytes_per_s,
        cpu_seconds_per_second_per_node_idle: idle.cpu_seconds_per_s,
        rss_bytes_per_node: idle.rss_bytes,
        private_bytes_per_node: idle.private_bytes,
    };
    cluster.stop_nodes().await;
    if args.json {
        output::print(&format!("{}\n", serde_json::to_string(&summary)?))
    } else {
        print_summary(&summary)
    }
}

fn print_summary(summary: &BenchSummary) -> anyhow::Result<()> {
    let fields = serde_json::to_value(summary)?;
    let lines = fields.as_object().into_iter().flatten().map(|(name, value)| match value.as_f64() {
        Some(number) if value.is_f64() => format!("{name:37} {number:.3}\n"),
        _ => format!("{name:37} {value}\n"),
    });
    output::print(&lines.collect::<String>())
}

/// The nodes under test, running either in this process or as child processes.
struct BenchCluster {
    clients: Vec<Client>,
    names: Vec<String>,
    handles: Vec<NodeHandle>,
    children: Vec<NodeProcess>,
}

/// Traffic sent by all nodes.
#[derive(Default)]
struct Traffic {
    messages: u64,
    bytes: u64,
}

/// Average resource usage of one idle node.
struct IdleUsage {
    messages_per_s: f64,
    bytes_per_s: f64,
    cpu_seconds_per_s: Option<f64>,
    rss_bytes: Option<f64>,
    private_bytes: Option<f64>,
}

/// Receives `(node index, update number)` whenever an update arrives at a node.
type Arrivals = mpsc::UnboundedReceiver<(usize, u64)>;

impl BenchCluster {
    async fn start(args: &BenchSpreadArgs) -> anyhow::Result<Self> {
        let count = usize::from(args.nodes);
        let mut cluster =
            Self { clients: Vec::new(), names: Vec::new(), handles: Vec::new(), children: Vec::new() };
        let digits = count.to_string().len();
        let name = |at: usize| format!("n{:0digits$}", at + 1);
        let tuning = args.tuning.to_tuning()?;
        let pages = DashboardSettings::default();
        let found = args
            .key_file
            .as_deref()
            .map(|path| key_file::find_cluster_keys(Some(path)))
            .transpose()?
            .flatten();
        let (key_file, keys) = found.unzip();
        let mut stage = DemoCluster::new(Vec::new(), tuning, pages, keys);
        for at in 0..count {
            let port = if args.process_per_node { node_port(args, at)? } else { 0 };
            let spec = NodeSpec { name: name(at), listen: SocketAddr::new(args.listen.ip(), port) };
            stage.specs.push(spec);
        }
        for at in 0..count {
            cluster.names.push(stage.specs[at].name.clone());
            if args.process_per_node {
                let spec = &stage.specs[at];
                let first = &stage.specs[0];
                let mut command = processes::node_command(spec, first, &args.tuning, key_file.as_deref())?;
                processes::add_options(&mut command, &DashboardServingArgs::default(), &LogArgs::default());
                let child = processes::spawn_node(spec, command)?;
                cluster.children.push(child);
                if at == 0 {
                    processes::wait_for_response(spec, stage.keys.as_ref(), &mut cluster.children).await?;
                }
            } else {
                // Join in a binary tree, two new nodes per existing node. A single seed would reach its
                // connection limit.
                let node = stage.start_node(at, at / 2).await?;
                // Record the port that the system assigned, so that later nodes can join through it.
                stage.specs[at].listen = node.local_addr();
                cluster.handles.push(node);
            }
            cluster.clients.push(cluster::client(&stage.specs[at], stage.keys.as_ref())?);
        }
        Ok(cluster)
    }

    async fn node_status(&self, at: usize) -> anyhow::Result<StatusView> {
        match self.handles.get(at) {
            Some(node) => Ok(node.status().await?),
            None => Ok(self.clients[at].get("status").await?),
        }
    }

    /// Waits until the node at index `at` sees all nodes as alive.
    async fn wait_for_all_members(&mut self, at: usize, started_at: Instant) -> anyhow::Result<()> {
        let count = self.names.len();
        loop {
            let alive = self
                .node_status(at)
                .await
                .map_or(0, |status| status.members.get(&Status::Alive).copied().unwrap_or(0));
            if alive as usize == count {
                return Ok(());
            }
            if started_at.elapsed() > JOIN_LIMIT {
                bail!(
                    "membership did not converge: {} sees {alive} of {count} nodes as alive after {} s",
                    self.names[at],
                    JOIN_LIMIT.as_secs()
                );
            }
            for NodeProcess { name, child } in &mut self.children {
                if let Some(status) = child.try_wait()? {
                    bail!("{name} exited ({status}); see its output above");
                }
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Starts a watcher on every node and returns the channel on which they report arrivals.
    async fn watch_arrivals(&self) -> anyhow::Result<Arrivals> {
        let (sender, arrivals) = mpsc::unbounded_channel();
        for at in 0..self.names.len() {
            let sender = sender.clone();
            if let Some(node) = self.handles.get(at) {
                let mut watch = node.watch(KEY).await?;
                tokio::spawn(async move {
                    while let Some(event) = watch.next().await {
                        let number = event.entry.and_then(|entry| entry.value.as_u64());
                        if number.is_some_and(|number| sender.send((at, number)).is_err()) {
                            return;
                        }
                    }
                });
            } else {
                let mut follow = self.clients[at].watch(KEY, None).await?;
                tokio::spawn(async move {
                    while let Ok(Some(item)) = follow.next().await {
                        let WatchItem::Event(event) = item else { continue };
                        let number = event.entry.and_then(|entry| entry.value.as_u64());
                        if number.is_some_and(|number| sender.send((at, number)).is_err()) {
                            return;
                        }
                    }
                });
            }
        }
        Ok(arrivals)
    }

    async fn total_traffic(&self) -> anyhow::Result<Traffic> {
        let mut traffic = Traffic::default();
        for at in 0..self.names.len() {
            let totals = self.node_status(at).await?.totals;
            traffic.messages += totals.sent_messages;
            traffic.bytes += totals.sent_bytes;
        }
        Ok(traffic)
    }

    async fn update_traffic(&self) -> anyhow::Result<Traffic> {
        let mut traffic = Traffic::default();
        for client in &self.clients {
            let metrics = client.metrics().await?;
            for kind in UPDATE_KINDS {
                traffic.messages += sent_counter(&metrics, "rumormill_messages_total", kind)?;
                traffic.bytes += sent_counter(&metrics, "rumormill_message_bytes_total", kind)?;
            }
        }
        Ok(traffic)
    }

    async fn measure_idle(&self, span: Duration) -> anyhow::Result<IdleUsage> {
        let before = self.total_traffic().await?;
        let started_at = Instant::now();
        let cpu_before = self.cpu_seconds();
        sleep(span).await;
        let seconds = started_at.elapsed().as_secs_f64();
        let cpu_after = self.cpu_seconds();
        let after = self.total_traffic().await?;
        let nodes = self.names.len() as f64;
        let rate = |before: u64, after: u64| (after - before) as f64 / seconds / nodes;
        Ok(IdleUsage {
            messages_per_s: rate(before.messages, after.messages),
            bytes_per_s: rate(before.bytes, after.bytes),
            cpu_seconds_per_s: cpu_before
                .zip(cpu_after)
                .map(|(before, after)| (after - before) / seconds / nodes),
            rss_bytes: self.memory_bytes("VmRSS:").map(|bytes| bytes as f64 / nodes),
            private_bytes: self.memory_bytes("RssAnon:").map(|bytes| bytes as f64 / nodes),
        })
    }

    async fn measure_updates(
        &self,
        args: &BenchSpreadArgs,
        mut arrivals: Arrivals,
    ) -> anyhow::Result<(Vec<UpdateMeasurement>, Traffic)> {
        let before = self.update_traffic().await?;
        let mut updates = Vec::new();
        let mut seed = args.seed;
        for number in 0..args.updates {
            let at = next_random(&mut seed) as usize % self.names.len();
            let key = if args.one_key { KEY.to_owned() } else { format!("{KEY}{}", self.names[at]) };
            let update = self.measure_update(number, at, &key, &mut arrivals).await?;
            if args.json {
                output::print_streaming(&format!("{}\n", serde_json::to_string(&update)?))?;
            } else {
                show_progress(&format!("update {} of {}", number + 1, args.updates));
            }
            updates.push(update);
            sleep(Duration::from_millis(args.pause_ms)).await;
        }
        let after = self.update_traffic().await?;
        if !args.json {
            show_progress("");
        }
        Ok((
            updates,
            Traffic { messages: after.messages - before.messages, bytes: after.bytes - before.bytes },
        ))
    }

    async fn measure_update(
        &self,
        number: u32,
        at: usize,
        key: &str,
        arrivals: &mut Arrivals,
    ) -> anyhow::Result<UpdateMeasurement> {
        let started_at = Instant::now();
        if let Some(node) = self.handles.get(at) {
            node.set(key, number).await?;
        } else {
            let body = SetBody::new(number);
            let path = format!("keys/{}", key_path(key));
            let _: EntryView = self.clients[at].send(hyper::Method::PUT, &path, Some(&body)).await?;
        }
        let mut reached = vec![false; self.names.len()];
        let mut last = started_at.elapsed();
        while reached.contains(&false) {
            let Ok(arrival) = timeout_at(started_at + UPDATE_LIMIT, arrivals.recv()).await else { break };
            let (at, arrived) = arrival.context("all nodes stopped during the benchmark")?;
            if arrived == u64::from(number) {
                reached[at] = true;
                last = started_at.elapsed();
            }
        }
        let reached = reached.into_iter().filter(|reached| *reached).count();
        let ms = (reached == self.names.len()).then(|| millis(last));
        Ok(UpdateMeasurement {
            number,
            writing_node: self.names[at].clone(),
            propagation_ms: ms,
            reached_nodes: reached,
        })
    }

    /// Returns the `/proc` directory names of the processes that run the nodes.
    fn pids(&self) -> Vec<String> {
        if self.children.is_empty() {
            return vec!["self".to_owned()];
        }
        self.children.iter().filter_map(|node| Some(node.child.id()?.to_string())).collect()
    }

    fn cpu_seconds(&self) -> Option<f64> {
        let ticks = |pid: String| -> Option<u64> {
            let text = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
            // The process name can contain any character, so count fields from its closing parenthesis. utime
            // and stime are fields 14 and 15.
            let mut fields = text.rsplit_once(')')?.1.split_whitespace().skip(11);
            let user: u64 = fields.next()?.parse().ok()?;
            let system: u64 = fields.next()?.parse().ok()?;
            Some(user + system)
        };
        let total: Option<u64> = self.pids().into_iter().map(ticks).sum();
        total.map(|ticks| ticks as f64 / TICKS_PER_S)
    }

    /// Returns the field `name` of `/proc/PID/status` in bytes, summed over all processes.
    fn memory_bytes(&self, name: &str) -> Option<u64> {
        let bytes = |pid: String| -> Option<u64> {
            let text = fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
            let line = text.lines().find_map(|line| line.strip_prefix(name))?;
            Some(line.trim().strip_suffix(" kB")?.parse::<u64>().ok()? * 1_024)
        };
        self.pids().into_iter().map(bytes).sum()
    }

    async fn stop_nodes(self) {
        let mut stops = JoinSet::new();
        for node in self.handles {
            stops.spawn(async move { node.shutdown_now().await });
        }
        stops.join_all().await;
        processes::stop_nodes(self.children).await;
    }
}

/// Returns the value of the counter `name` for the sent messages of one kind.
fn sent_counter(metrics: &str, name: &str, kind: MessageKind) -> anyhow::Result<u64> {
    let series = format!(r#"{name}{{direction="sent",kind="{}"}}"#, kind.as_str());
    let value = metrics.lines().find_map(|line| line.strip_prefix(&series));
    let value = value.with_context(|| format!("the node's metrics have no {series}"))?;
    Ok(value.trim().parse()?)
}

fn node_port(args: &BenchSpreadArgs, at: usize) -> anyhow::Result<u16> {
    let port = u16::try_from(at).ok().and_then(|at| args.listen.port().checked_add(at));
    port.ok_or_else(|| {
        ExitError::usage(format!(
            "--listen {} is too high for {} consecutive ports; choose a lower port",
            args.listen, args.nodes
        ))
    })
}

/// Returns the nearest-rank quantile: the smallest sample that at least `share` of the samples do not exceed.
fn quantile(sorted: &[f64], share: f64) -> Option<f64> {
    let rank = (sorted.len() as f64 * share).ceil() as usize;
    sorted.get(rank.saturating_sub(1)).copied()
}

fn millis(span: Duration) -> f64 {
    span.as_secs_f64() * 1_000.0
}

/// SplitMix64 (Steele, Lea and Flood 2014), used to choose the writing nodes reproducibly.
fn next_random(state: &mut u64) -> u64 {
    *state = state.wrapping_add(0x9e37_79b9_7f4a_7c15);
    let mut mixed = *state;
    mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    mixed ^ (mixed >> 31)
}

/// Overwrites the progress line on stderr if stderr is a terminal.
fn show_progress(line: &str) {
    if stderr().is_terminal() {
        eprint!("\r\x1b[K{line}");
        // Progress output is optional, so ignore errors.
        let _ = stderr().flush();
    }
}

#[cfg(test)]
mod tests {
    use super::quantile;

    #[test]
    fn quantile_returns_a_measured_sample() {
        let times: Vec<f64> = (1..=100).map(f64::from).collect();
        assert_eq!(
            [0.5, 0.99, 1.0].map(|share| quantile(&times, share)),
            [Some(50.0), Some(99.0), Some(100.0)]
        );
        assert_eq!(quantile(&times[..1], 0.5), Some(1.0));
        assert_eq!(quantile(&[], 0.5), None);
    }
}
