//! Runs one cluster of binaries for Linux, Windows and ARM. Each node is controlled by its own platform's binary.

mod machine;
mod steps;
mod windows;

use anyhow::{Context, Result};
use machine::Machine;
use rumormill_testkit::Binary;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Instant;
use tempfile::TempDir;

#[derive(clap::Args)]
pub(crate) struct Options {
    /// The binary for this machine
    native: PathBuf,
    /// The binary for Windows
    windows: PathBuf,
    /// The binary for 64-bit ARM Linux
    arm64: PathBuf,
    /// The binary for 32-bit ARM Linux
    armv7: PathBuf,
}

pub(crate) fn run(options: &Options) -> Result<()> {
    let home = TempDir::with_prefix("rumormill-platforms-")?.keep();
    check_all(options, &home).with_context(|| format!("the logs are in {}", home.display()))?;
    fs::remove_dir_all(&home).context("failed to remove the nodes' directory")
}

fn check_all(options: &Options, home: &Path) -> Result<()> {
    let wine = windows::Wine::start(home)?;
    let binary = |path| Binary::new(path, home);
    let qemu = |program: &str, libraries: &str| vec![program.into(), "-L".into(), libraries.into()];
    let mut machines = [
        Machine::new("linux", Vec::new(), binary(&options.native)?),
        Machine::new(windows::NAME, wine.launcher(), binary(&options.windows)?),
        Machine::new("arm64", qemu("qemu-aarch64", "/usr/aarch64-linux-gnu"), binary(&options.arm64)?),
        Machine::new("armv7", qemu("qemu-arm", "/usr/arm-linux-gnueabihf"), binary(&options.armv7)?),
    ];
    check("start the nodes", || steps::form_cluster(&mut machines))?;
    check("replicate keys and a counter", || steps::replicate(&machines))?;
    check("register a service", || steps::check_service(&machines))?;
    check("crash three nodes", || steps::crash_and_catch_up(&mut machines))?;
    check("undo a bad write", || steps::undo_bad_write(&machines))?;
    check("commit and revert a rollout", || steps::roll_out(&machines))?;
    check("a timeout kills descendants on Windows", || windows::timeout_kills_descendants(&machines[1]))?;
    check("a command can leave a daemon on Windows", || windows::daemon_survives(&machines[1]))?;
    check("compare the hashes", || steps::compare_hashes(&machines))?;
    check("stop the nodes with Ctrl-C", || machines.iter_mut().try_for_each(Machine::interrupt))
}

fn check(name: &str, step: impl FnOnce() -> Result<()>) -> Result<()> {
    let started = Instant::now();
    step().with_context(|| format!("the step '{name}' failed"))?;
    println!("ok  {name} ({} s)", started.elapsed().as_secs());
    Ok(())
}
