//! Soak test: runs real nodes under a write load while injecting faults.
//!
//! The faults are kills, graceful stops, hangs, link failures, network partitions, full disks, clock skew,
//! rolling upgrades and downgrades, and simultaneous crashes of all nodes. After each fault, all nodes must
//! converge and contain every write that was acknowledged as durable.
//!
//! Run it with `cargo xtask soak --minutes 60`. The seed determines the sequence of faults, but timing varies
//! between runs.
//!
//! This file chooses the faults and checks the results. `nodes`, `network` and `clocks` control the
//! environment, `writers` generates and verifies the load, and `findings` prints the final report.

mod client;
mod clocks;
mod faults;
mod findings;
mod network;
mod nodes;
mod writers;

use anyhow::{Context, bail};
use faults::{Fault, inject};
use findings::{ConvergenceTimes, Findings};
use network::Network;
use nodes::Nodes;
use rumormill_api::StatusView;
use rumormill_core::rng::Rng;
use rumormill_core::state::hlc::AHEAD_MAX;
use rumormill_testkit::namespace::Namespace;
use std::path::PathBuf;
use std::time::{Duration, Instant};
use tokio::time::sleep;
use writers::Writers;

/// Maximum time for the nodes to converge after a fault. Down members are redialled within seconds, but
/// thirty processes share one machine.
const CONVERGENCE_TIMEOUT: Duration = Duration::from_secs(120);

#[derive(clap::Args)]
pub(crate) struct Options {
    /// The binary to test
    #[arg(long, overrides_with = "program")]
    program: PathBuf,
    /// A second binary for rolling upgrades
    #[arg(long, overrides_with = "next")]
    next: Option<PathBuf>,
    /// The duration of the run
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u64).range(1..))]
    minutes: u64,
    /// The number of nodes
    #[arg(long, default_value_t = 30, value_parser = clap::value_parser!(u8).range(3..=100))]
    nodes: u8,
    /// The seed of the sequence of faults
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Inject this many power cuts and no other faults
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..))]
    power_cuts: Option<u64>,
    /// The number of writers that use durable writes
    #[arg(long, default_value_t = 100)]
    writers: usize,
}

pub(crate) fn run(options: &Options) -> anyhow::Result<()> {
    let has_namespaces = Namespace::enter()?.is_some();
    soak(options, has_namespaces)
}

/// The writers run on the worker threads, so they continue while this thread blocks on a process.
#[tokio::main(worker_threads = 2)]
async fn soak(options: &Options, has_namespaces: bool) -> anyhow::Result<()> {
    let network = Network::new(options.nodes, has_namespaces)?;
    let mut nodes = Nodes::start(&options.program, options.next.as_deref(), network)?;
    let (possible, left_out): (Vec<_>, Vec<_>) =
        Fault::ALL.into_iter().partition(|fault| fault.is_possible(&nodes));
    if !left_out.is_empty() {
        println!("SKIPPED (network namespaces or a C compiler are unavailable): {left_out:?}");
    }
    if options.next.is_none() {
        println!("SKIPPED (no second binary was given with --next): mixed versions");
    }
    let faults = if options.power_cuts.is_some() { vec![Fault::PowerCut] } else { possible };
    println!(
        "{} nodes, seed {}; logs and data are in {}",
        options.nodes,
        options.seed,
        nodes.directory().display()
    );
    let writers = Writers::start(nodes.clients(), options.writers);
    converge_and_verify(0, &nodes, &writers).await?;
    let mut rng = Rng::new(options.seed);
    let started = Instant::now();
    let mut findings = Findings::default();
    let mut remaining = Vec::new();
    loop {
        let progress = match options.power_cuts {
            Some(cuts) => findings.fault_count() as f64 / cuts as f64,
            None => started.elapsed().as_secs_f64() / (options.minutes * 60) as f64,
        };
        findings.sample_memory(progress, &nodes)?;
        if progress >= 1.0 {
            break;
        }
        let before = writers.acknowledged_writes();
        let since = Instant::now();
        sleep(Duration::from_millis(1_000 + rng.below(4_000))).await;
        let rate = (writers.acknowledged_writes() - before) as f64 / since.elapsed().as_secs_f64();
        // Draw without replacement, so that a short run covers every kind of fault.
        if remaining.is_empty() {
            remaining.clone_from(&faults);
        }
        let fault = remaining.swap_remove(rng.below(remaining.len() as u64) as usize);
        let node = rng.below(options.nodes.into()) as usize;
        let span = Duration::from_millis(200 + rng.below(20_000));
        println!(
            "{:>6.0?} {fault:?}, node {node}, {span:.1?}, at {rate:.0} writes per second",
            started.elapsed()
        );
        if fault == Fault::ClockSkew {
            writers.pause().await.tolerate_skew_for(span + 2 * CONVERGENCE_TIMEOUT);
        }
        inject(fault, node, span, &mut nodes, &mut rng).await.with_context(|| format!("{fault:?}"))?;
        let times = converge_and_verify(node, &nodes, &writers)
            .await
            .with_context(|| format!("after {fault:?}, node {node}"))?;
        if fault == Fault::ClockSkew {
            // Other nodes' hybrid logical clocks may have advanced by up to `AHEAD_MAX`, and stay ahead until
            // real time catches up.
            writers.pause().await.tolerate_skew_for(Duration::from_micros(AHEAD_MAX.as_micros()));
        }
        findings.record_fault(fault, times, rate);
    }
    let (attempted, durable) = writers.pause().await.write_counts();
    let seconds = started.elapsed().as_secs_f64();
    println!(
        "\n{attempted} writes in {seconds:.0} s, {durable} of them acknowledged as durable; none was lost"
    );
    findings.print_report(&nodes)?;
    nodes.remove_directory();
    Ok(())
}

/// Waits until membership and data have converged, then verifies the data on the node at index `node`. One
/// node is enough because all stores are equal.
async fn converge_and_verify(
    node: usize,
    nodes: &Nodes,
    writers: &Writers,
) -> anyhow::Result<ConvergenceTimes> {
    let client = &nodes.clients()[node];
    let members = wait_until_consistent(nodes, nodes::membership_mismatch).await?;
    let mut paused = writers.pause().await;
    let values = wait_until_consistent(nodes, nodes::store_mismatch).await?;
    paused.check(client).await?;
    if paused.wrote_during_skew() {
        paused.rewrite_all(client).await?;
        wait_until_consistent(nodes, nodes::store_mismatch).await?;
        paused.check(client).await.context("after the clock skew was corrected")?;
    }
    Ok(ConvergenceTimes { members, values })
}

/// Polls the node statuses until `mismatch` finds no problem, and returns the elapsed time.
async fn wait_until_consistent(
    nodes: &Nodes,
    mismatch: impl Fn(&[StatusView]) -> Option<String>,
) -> anyhow::Result<Duration> {
    let started = Instant::now();
    loop {
        let mismatch = match nodes.statuses().await {
            Ok(statuses) => mismatch(&statuses),
            Err(error) => Some(format!("{error:#}")),
        };
        match mismatch {
            None => return Ok(started.elapsed()),
            Some(mismatch) if started.elapsed() > CONVERGENCE_TIMEOUT => {
                bail!("the nodes did not converge within {CONVERGENCE_TIMEOUT:?}: {mismatch}")
            }
            Some(_) => sleep(Duration::from_millis(100)).await,
        }
    }
}
