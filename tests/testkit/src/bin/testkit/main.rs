//! The benchmark, platform, soak and version programs. `cargo xtask` builds the binaries that they need, and runs them.

mod bench;
mod connection;
mod fleet;
mod platforms;
mod soak;
mod versions;

use clap::Parser;

/// Runs node processes on this machine. Needs Linux.
#[derive(Parser)]
#[command(name = "testkit")]
enum Command {
    /// Run one benchmark, and print its table as JSON
    Bench(bench::Options),
    /// Test a cluster of binaries for Linux, Windows and ARM
    Platforms(platforms::Options),
    /// Run nodes under a write load while injecting faults
    Soak(soak::Options),
    /// Test a released binary together with the current one
    Versions(versions::Options),
}

fn main() -> anyhow::Result<()> {
    match Command::parse() {
        Command::Bench(options) => bench::run(&options),
        Command::Platforms(options) => platforms::run(&options),
        Command::Soak(options) => soak::run(&options),
        Command::Versions(options) => versions::run(&options),
    }
}
