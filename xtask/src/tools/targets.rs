//! Installs the standard libraries of cross-compilation targets.

use super::need::Need;
use crate::process;
use anyhow::{Context, Result};
use std::{path::Path, process::Command};

/// The target of the dashboard and its worker.
pub(crate) const BROWSER: &str = "wasm32-unknown-unknown";
/// The target of the WebAssembly tests. The test harness needs WASI to print.
pub(crate) const TESTS: &str = "wasm32-wasip1";
/// A target without an operating system, used to check `no_std` builds.
pub(crate) const BARE: &str = "x86_64-unknown-none";

/// Installs the targets that `needs` require.
pub(crate) fn ensure(needs: &[Need]) -> Result<()> {
    let wanted = needs.iter().filter_map(|need| match need {
        Need::Bundle => Some(BROWSER),
        Need::WasmTests => Some(TESTS),
        Need::Bare => Some(BARE),
        Need::Optimizer
        | Need::Browser
        | Need::System
        | Need::Clients
        | Need::Interop
        | Need::Smoke
        | Need::Screenshots => None,
    });
    add(&wanted.collect::<Vec<_>>())
}

/// Installs those of `wanted` that the active toolchain does not have.
pub(crate) fn add(wanted: &[&str]) -> Result<()> {
    let missing: Vec<&str> = wanted.iter().copied().filter(|target| !is_installed(target)).collect();
    if missing.is_empty() {
        return Ok(());
    }
    process::run_step("adding Rust targets", Command::new("rustup").args(["target", "add"]).args(&missing))
        .with_context(|| {
            format!(
                "failed to install the Rust targets {0}; run `rustup target add {0}`, or install your \
                     distribution's packages for them",
                missing.join(" ")
            )
        })
}

fn is_installed(target: &str) -> bool {
    process::stdout_of("rustc", &["--print", "target-libdir", "--target", target])
        .and_then(|folder| Path::new(&folder).read_dir().ok())
        .is_some_and(|mut files| files.next().is_some())
}
