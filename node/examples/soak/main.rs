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

mod clocks;
mod findings;
mod network;
mod nodes;
mod writers;

use anyhow::{Context, bail, ensure};
use findings::{Findings, Settled};
use network::Network;
use nodes::{Nodes, Programs};
use rumormill_api::StatusView;
use rumormill_core::Status;
use rumormill_core::rng::Rng;
use rumormill_core::state::hlc::AHEAD_MAX;
use std::time::{Duration, Instant};
use tokio::time::sleep;
use writers::Writers;

/// Maximum time for the nodes to converge after a fault. Down members are redialled within seconds, but
/// thirty processes share one machine.
const AGREED_WITHIN: Duration = Duration::from_secs(120);

/// A fault to inject.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Fault {
    /// One node is killed with SIGKILL.
    Kill,
    /// One node is stopped with SIGTERM.
    Stop,
    /// One node is suspended with SIGSTOP.
    Hang,
    /// All nodes are killed simultaneously.
    PowerCut,
    /// The nodes restart gracefully one at a time, and every second node switches to the other version.
    RollingRestart,
    /// The nodes restart one at a time with an empty disk, and must recover all data from their peers.
    EmptyRestart,
    /// One node's disk is full.
    FullDisk,
    /// One node's network link is down.
    CutCable,
    /// The network is partitioned into two halves.
    Halves,
    /// One node's clock jumps, and is corrected later.
    WrongClock,
}

impl Fault {
    const ALL: [Self; 10] = [
        Self::Kill,
        Self::Stop,
        Self::Hang,
        Self::PowerCut,
        Self::RollingRestart,
        Self::EmptyRestart,
        Self::FullDisk,
        Self::CutCable,
        Self::Halves,
        Self::WrongClock,
    ];

    /// Returns `true` if this fault can be injected on this system.
    fn is_possible(self, nodes: &Nodes) -> bool {
        match self {
            Self::FullDisk | Self::CutCable | Self::Halves => nodes.network().is_own(),
            Self::WrongClock => nodes.clocks().can_be_set(),
            _ => true,
        }
    }
}

/// The command-line options.
#[derive(Debug, Clone)]
struct Plan {
    programs: Programs,
    minutes: u64,
    nodes: u8,
    seed: u64,
    /// If set, injects this many power cuts and no other faults.
    power_cuts: Option<u64>,
    /// Number of writers that use durable writes. Each one writes about nine times per second.
    writers: usize,
}

fn plan() -> anyhow::Result<Plan> {
    let mut arguments = std::env::args().skip(1).filter(|argument| argument != network::INSIDE);
    let mut plan = Plan {
        programs: Programs { current: "target/release/rumormill".into(), next: None },
        minutes: 10,
        nodes: 30,
        seed: 1,
        power_cuts: None,
        writers: 100,
    };
    while let Some(name) = arguments.next() {
        let value = arguments.next().with_context(|| format!("{name} needs a value"))?;
        match name.as_str() {
            "--program" => plan.programs.current = value.into(),
            "--next" => plan.programs.next = Some(value.into()),
            "--minutes" => plan.minutes = value.parse().context("--minutes")?,
            "--nodes" => plan.nodes = value.parse().context("--nodes")?,
            "--seed" => plan.seed = value.parse().context("--seed")?,
            "--power-cuts" => plan.power_cuts = Some(value.parse().context("--power-cuts")?),
            "--writers" => plan.writers = value.parse().context("--writers")?,
            _ => {
                bail!(
                    "unknown option {name}; expected --program, --next, --minutes, --nodes, --seed, --power-cuts \
                     or --writers"
                )
            }
        }
    }
    ensure!((3..=100).contains(&plan.nodes), "--nodes must be between 3 and 100");
    for program in [Some(&mut plan.programs.current), plan.programs.next.as_mut()].into_iter().flatten() {
        *program = program.canonicalize().with_context(|| format!("{}", program.display()))?;
    }
    Ok(plan)
}

fn main() -> anyhow::Result<()> {
    let plan = plan()?;
    if let Some(status) = network::inside()? {
        std::process::exit(status);
    }
    tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build()?.block_on(soak(&plan))
}

async fn soak(plan: &Plan) -> anyhow::Result<()> {
    let mut nodes = Nodes::start(&plan.programs, Network::new(plan.nodes)?).await?;
    let (possible, left_out): (Vec<_>, Vec<_>) =
        Fault::ALL.into_iter().partition(|fault| fault.is_possible(&nodes));
    if !left_out.is_empty() {
        println!("SKIPPED (network namespaces or a C compiler are unavailable): {left_out:?}");
    }
    if plan.programs.next.is_none() {
        println!("SKIPPED (no second binary was given with --next): mixed versions");
    }
    let faults = if plan.power_cuts.is_some() { vec![Fault::PowerCut] } else { possible };
    println!("{} nodes, seed {}; logs and data are in {}", plan.nodes, plan.seed, nodes.folder().display());
    let writers = Writers::start(nodes.clients(), plan.writers);
    agree(0, &nodes, &writers).await?;
    let (mut rng, begun) = (Rng::new(plan.seed), Instant::now());
    let (mut findings, mut drawn) = (Findings::default(), Vec::new());
    loop {
        let done = match plan.power_cuts {
            Some(cuts) => findings.faults() as f64 / cuts as f64,
            None => begun.elapsed().as_secs_f64() / (plan.minutes * 60) as f64,
        };
        findings.weigh(done, &nodes)?;
        if done >= 1.0 {
            break;
        }
        let (before, since) = (writers.answered(), Instant::now());
        sleep(Duration::from_millis(1_000 + rng.below(4_000))).await;
        let rate = (writers.answered() - before) as f64 / since.elapsed().as_secs_f64();
        // Draw without replacement, so that a short run covers every kind of fault.
        if drawn.is_empty() {
            drawn.clone_from(&faults);
        }
        let fault = drawn.swap_remove(rng.below(drawn.len() as u64) as usize);
        let node = rng.below(plan.nodes.into()) as usize;
        let span = Duration::from_millis(200 + rng.below(20_000));
        println!(
            "{:>6.0?} {fault:?}, node {node}, {span:.1?}, at {rate:.0} writes per second",
            begun.elapsed()
        );
        if fault == Fault::WrongClock {
            writers.pause().await.doubt(span + 2 * AGREED_WITHIN);
        }
        inject(fault, node, span, &mut nodes, &mut rng).await.with_context(|| format!("{fault:?}"))?;
        let settled =
            agree(node, &nodes, &writers).await.with_context(|| format!("after {fault:?}, node {node}"))?;
        if fault == Fault::WrongClock {
            // Other nodes' hybrid logical clocks may have advanced by up to `AHEAD_MAX`, and stay ahead until
            // real time catches up.
            writers.pause().await.doubt(Duration::from_micros(AHEAD_MAX.as_micros()));
        }
        findings.note(fault, settled, rate);
    }
    let (attempted, promised) = writers.pause().await.count();
    let seconds = begun.elapsed().as_secs_f64();
    println!(
        "\n{attempted} writes in {seconds:.0} s, {promised} of them acknowledged as durable; none was lost"
    );
    findings.show(&nodes)?;
    nodes.remove_folder();
    Ok(())
}

/// Injects a fault and then recovers from it.
async fn inject(
    fault: Fault,
    node: usize,
    span: Duration,
    nodes: &mut Nodes,
    rng: &mut Rng,
) -> anyhow::Result<()> {
    match fault {
        Fault::Kill => {
            nodes.signal(node, "KILL")?;
            nodes.ended(node).await?;
            sleep(span).await;
            nodes.run(node).await
        }
        Fault::Stop => {
            nodes.signal(node, "TERM")?;
            nodes.ended(node).await?;
            sleep(span).await;
            nodes.run(node).await
        }
        Fault::Hang => {
            nodes.signal(node, "STOP")?;
            sleep(span).await;
            nodes.signal(node, "CONT")
        }
        Fault::PowerCut => {
            (0..nodes.len()).try_for_each(|node| nodes.signal(node, "KILL"))?;
            for node in 0..nodes.len() {
                nodes.ended(node).await?;
            }
            for node in 0..nodes.len() {
                nodes.run(node).await?;
            }
            Ok(())
        }
        Fault::RollingRestart => {
            // The next rolling restart switches the other half, so the faults in between hit a mixed-version
            // cluster.
            let half = usize::from(nodes.is_half_updated());
            for node in 0..nodes.len() {
                nodes.signal(node, "TERM")?;
                nodes.ended(node).await?;
                if node % 2 == half {
                    nodes.change_version(node);
                }
                nodes.run(node).await?;
            }
            println!("        {} of {} nodes now run the future version", nodes.updated(), nodes.len());
            Ok(())
        }
        Fault::EmptyRestart => {
            for node in 0..nodes.len() {
                nodes.signal(node, "TERM")?;
                nodes.ended(node).await?;
                nodes.empty_disk(node)?;
                nodes.run(node).await?;
                nodes.ready(node).await?;
            }
            Ok(())
        }
        Fault::FullDisk => {
            nodes.fill_disk(node)?;
            sleep(span).await;
            nodes.free_disk(node)
        }
        Fault::CutCable => {
            nodes.network().cut(node)?;
            sleep(span).await;
            nodes.network().reconnect(node)
        }
        Fault::Halves => {
            (0..nodes.len() / 2).try_for_each(|node| nodes.network().move_apart(node))?;
            sleep(span).await;
            (0..nodes.len() / 2).try_for_each(|node| nodes.network().reconnect(node))
        }
        Fault::WrongClock => {
            // The offset ranges from one second to about nine hours.
            let off_s = 1 << rng.below(16);
            let ahead_s = if rng.below(2) == 0 { off_s } else { -off_s };
            println!("        its clock is {ahead_s} s ahead");
            nodes.clocks().set(node, ahead_s)?;
            let begun = Instant::now();
            while begun.elapsed() < span {
                let statuses = nodes.statuses().await?;
                let dead = statuses.iter().find(|status| status.members.contains_key(&Status::Down));
                if let Some(status) = dead {
                    bail!("{} marked a member as down during clock skew: {:?}", status.node, status.members);
                }
                sleep(Duration::from_millis(200)).await;
            }
            nodes.clocks().set(node, 0)
        }
    }
}

/// Waits until membership and data have converged, then verifies the data on the node at index `node`. One
/// node is enough because all stores are equal.
async fn agree(node: usize, nodes: &Nodes, writers: &Writers) -> anyhow::Result<Settled> {
    let asked = &nodes.clients()[node];
    let members = until_none(nodes, nodes::wrong_list).await?;
    let mut paused = writers.pause().await;
    let values = until_none(nodes, nodes::difference).await?;
    paused.check(asked).await?;
    if paused.is_in_doubt() {
        paused.rewrite_all(asked).await?;
        until_none(nodes, nodes::difference).await?;
        paused.check(asked).await.context("after the clock skew was corrected")?;
    }
    Ok(Settled { members, values })
}

/// Polls the node statuses until `wrong` finds no problem, and returns the elapsed time.
async fn until_none(
    nodes: &Nodes,
    wrong: impl Fn(&[StatusView]) -> Option<String>,
) -> anyhow::Result<Duration> {
    let begun = Instant::now();
    loop {
        let wrong = match nodes.statuses().await {
            Ok(statuses) => wrong(&statuses),
            Err(error) => Some(format!("{error:#}")),
        };
        match wrong {
            None => return Ok(begun.elapsed()),
            Some(wrong) if begun.elapsed() > AGREED_WITHIN => {
                bail!("the nodes did not converge within {AGREED_WITHIN:?}: {wrong}")
            }
            Some(_) => sleep(Duration::from_millis(100)).await,
        }
    }
}
