//! Benchmarks of node processes on loopback. Each prints one table, which `cargo xtask bench` records.

// Benchmarks
mod busy;
mod checks;
mod deploy;
mod formation;
mod gossip;
mod gossip_tab;
mod memory;
mod paired;
mod queries;
mod servers;
mod simulator;
mod spread;
mod stalls;
mod store;
mod sync;
// Helpers
mod cluster;
mod etcd;
mod load;
mod nats;
mod reader;
mod table;

use anyhow::Result;
use formation::Layout;
use std::path::PathBuf;

#[derive(clap::Args)]
pub(crate) struct Options {
    /// The binary to measure
    binary: PathBuf,
    /// Use small sizes and short times, to test the benchmark itself
    #[arg(long, global = true)]
    quick: bool,
    #[command(subcommand)]
    benchmark: Benchmark,
}

#[derive(clap::Subcommand)]
enum Benchmark {
    /// Propagation, failure detection and idle cost, compared with Serf from PATH
    Gossip {
        /// The size of each cluster
        #[arg(long, value_delimiter = ',', default_value = "100,10", value_parser = clap::value_parser!(u16).range(6..=500))]
        nodes: Vec<u16>,
        /// Compare with this Rumormill binary instead
        #[arg(long)]
        other: Option<PathBuf>,
    },
    /// Throughput and latency of three nodes, compared with NATS, etcd and Consul from PATH
    Servers,
    /// Memory and sync time of a large store
    Store,
    /// The first sync over a distant link
    Sync,
    /// Memory before and after a restart
    Restart,
    /// CPU time of a service change, while Consul's clients watch other services
    Queries,
    /// The time of `sim run` for 1,000 nodes, and of `sim spread` for 10,000
    Simulator,
    /// Write throughput and memory with and without the history
    History,
    /// The messages and bytes of a write, and those of an idle node
    Spread,
    /// Many processes that start together
    Formation {
        /// Measure only a cluster of this size
        #[arg(long, value_parser = clap::value_parser!(u16).range(3..=4_000))]
        nodes: Option<u16>,
        /// The layout of that cluster
        #[arg(long, value_enum, default_value = "flat", requires = "nodes")]
        layout: Layout,
    },
    /// Time and traffic of a deployment
    Deploy {
        /// The size of each fleet
        #[arg(long, value_delimiter = ',', default_value = "30,300", value_parser = clap::value_parser!(u16).range(5..=500))]
        sites: Vec<u16>,
    },
    /// Peak memory during large reads
    Memory,
    /// The longest time for which a read delays gossip
    Stalls,
    /// Response times of a node that serves dashboards and listings
    Busy,
    /// Write throughput of 24 nodes while the Gossip tab samples them
    GossipTab,
    /// CPU use of registered health checks
    Checks,
    /// Read throughput, compared with another binary
    Reads {
        /// The other binary
        other: PathBuf,
    },
    /// Write throughput, compared with another binary
    Writes {
        /// The other binary
        other: PathBuf,
    },
}

#[tokio::main(flavor = "current_thread")]
pub(crate) async fn run(options: &Options) -> Result<()> {
    let program = &options.binary;
    let quick = options.quick;
    let table = match &options.benchmark {
        Benchmark::Gossip { other, .. } if quick => {
            gossip::run(program, &[6], other.as_deref(), quick).await?
        }
        Benchmark::Gossip { nodes, other } => gossip::run(program, nodes, other.as_deref(), quick).await?,
        Benchmark::Servers => servers::run(program, quick).await?,
        Benchmark::Store => store::run(program, quick).await?,
        Benchmark::Sync => sync::run(program, quick).await?,
        Benchmark::Restart => store::restart_memory(program, quick).await?,
        Benchmark::Queries => queries::run(program, quick).await?,
        Benchmark::Simulator => simulator::run(program, quick)?,
        Benchmark::History => paired::history_cost(program, quick).await?,
        Benchmark::Spread => spread::run(program, quick)?,
        Benchmark::Formation { nodes: Some(nodes), layout } => {
            formation::run(program, &[(*nodes, *layout)]).await?
        }
        Benchmark::Formation { .. } if quick => formation::run(program, &formation::QUICK_CASES).await?,
        Benchmark::Formation { .. } => formation::run(program, &formation::CASES).await?,
        Benchmark::Deploy { .. } if quick => deploy::run(program, &[6], quick)?,
        Benchmark::Deploy { sites } => deploy::run(program, sites, quick)?,
        Benchmark::Memory => memory::run(program, quick).await?,
        Benchmark::Stalls => stalls::run(program, quick).await?,
        Benchmark::Busy => busy::run(program, quick).await?,
        Benchmark::GossipTab => gossip_tab::run(program, quick).await?,
        Benchmark::Checks => checks::run(program, quick).await?,
        Benchmark::Reads { other } => paired::read_rates(program, other, quick).await?,
        Benchmark::Writes { other } => paired::write_rates(program, other, quick).await?,
    };
    println!("{}", serde_json::to_string(&table)?);
    Ok(())
}
