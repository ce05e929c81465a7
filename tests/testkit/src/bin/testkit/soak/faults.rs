//! The kinds of faults, and their injection.

use super::nodes::Nodes;
use anyhow::bail;
use rumormill_core::Status;
use rumormill_core::rng::Rng;
use rustix::process::Signal;
use std::time::{Duration, Instant};
use tokio::time::sleep;

/// A fault to inject.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Fault {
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
    LinkDown,
    /// The network is partitioned into two halves.
    Partition,
    /// One node's clock jumps, and is corrected later.
    ClockSkew,
}

impl Fault {
    pub(crate) const ALL: [Self; 10] = [
        Self::Kill,
        Self::Stop,
        Self::Hang,
        Self::PowerCut,
        Self::RollingRestart,
        Self::EmptyRestart,
        Self::FullDisk,
        Self::LinkDown,
        Self::Partition,
        Self::ClockSkew,
    ];

    /// Returns `true` if this fault can be injected on this system.
    pub(crate) fn is_possible(self, nodes: &Nodes) -> bool {
        match self {
            Self::FullDisk | Self::LinkDown | Self::Partition => nodes.network().has_namespaces(),
            Self::ClockSkew => nodes.clocks().can_be_set(),
            _ => true,
        }
    }
}

/// Injects a fault and then recovers from it.
pub(crate) async fn inject(
    fault: Fault,
    node: usize,
    span: Duration,
    nodes: &mut Nodes,
    rng: &mut Rng,
) -> anyhow::Result<()> {
    match fault {
        Fault::Kill => {
            nodes.process(node).running.kill();
            sleep(span).await;
            nodes.restart(node)
        }
        Fault::Stop => {
            nodes.process(node).running.stop()?;
            sleep(span).await;
            nodes.restart(node)
        }
        Fault::Hang => {
            nodes.process(node).running.signal(Signal::STOP)?;
            sleep(span).await;
            nodes.process(node).running.signal(Signal::CONT)
        }
        Fault::PowerCut => {
            (0..nodes.len()).try_for_each(|node| nodes.process(node).running.signal(Signal::KILL))?;
            for node in 0..nodes.len() {
                nodes.process(node).running.kill();
            }
            for node in 0..nodes.len() {
                nodes.restart(node)?;
            }
            Ok(())
        }
        Fault::RollingRestart => {
            // The next rolling restart switches the other half, so the faults in between hit a mixed-version
            // cluster.
            let half = usize::from(nodes.is_half_updated());
            for node in 0..nodes.len() {
                nodes.process(node).running.stop()?;
                if node % 2 == half {
                    nodes.change_version(node);
                }
                nodes.restart(node)?;
            }
            println!(
                "        {} of {} nodes now run the future version",
                nodes.next_version_count(),
                nodes.len()
            );
            Ok(())
        }
        Fault::EmptyRestart => {
            for node in 0..nodes.len() {
                nodes.process(node).running.stop()?;
                nodes.empty_disk(node)?;
                nodes.restart(node)?;
                nodes.process(node).wait_until_ready()?;
            }
            Ok(())
        }
        Fault::FullDisk => {
            nodes.fill_disk(node)?;
            sleep(span).await;
            nodes.free_disk(node)
        }
        Fault::LinkDown => {
            nodes.network().cut(node)?;
            sleep(span).await;
            nodes.network().reconnect(node)
        }
        Fault::Partition => {
            (0..nodes.len() / 2).try_for_each(|node| nodes.network().move_to_second_bridge(node))?;
            sleep(span).await;
            (0..nodes.len() / 2).try_for_each(|node| nodes.network().reconnect(node))
        }
        Fault::ClockSkew => {
            // The offset ranges from one second to about nine hours.
            let off_s = 1 << rng.below(16);
            let ahead_s = if rng.below(2) == 0 { off_s } else { -off_s };
            println!("        its clock is {ahead_s} s ahead");
            nodes.clocks().set(node, ahead_s)?;
            let started = Instant::now();
            while started.elapsed() < span {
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
