//! `cargo xtask platforms`, which checks other operating systems and processors from x86-64 Linux.
//!
//! The steps of the mixed cluster are in `testkit`, and the supporting files are in `xtask/platforms`.

use crate::{
    checks::Checks,
    isolation::{self, isolated},
    process, programs,
    project::Project,
    testkit,
    tools::{self, targets},
};
use anyhow::{Context, Result, ensure};
use std::{
    path::{Path, PathBuf},
    process::Command,
};

const MACOS: &str = "aarch64-apple-darwin";
const WINDOWS: &str = "x86_64-pc-windows-gnu";
const ARM64: &str = "aarch64-unknown-linux-gnu";
const ARMV7: &str = "armv7-unknown-linux-gnueabihf";
const CORTEX_M4: &str = "thumbv7em-none-eabi";

const PROFILE: &str = "platforms";

pub(crate) fn run(project: &Project) -> Result<()> {
    ensure!(cfg!(all(target_os = "linux", target_arch = "x86_64")), "this command needs Linux on x86-64");
    tools::cross::ensure()?;
    let qemu = tools::cross::board_emulator(project)?;
    isolation::check()?;
    targets::add(&[MACOS, WINDOWS, ARM64, ARMV7, CORTEX_M4])?;
    let (python_packages, _) = tools::maturin(project)?;
    let zig = python_packages.join("ziglang").join("zig");

    let checks = Checks::default();
    checks.run("lints for macOS", || lint(project, MACOS, &zig));
    checks.run("lints for Windows", || lint(project, WINDOWS, &zig));
    checks.run("mixed cluster", || run_mixed_cluster(project));
    checks.run("firmware lints", || lint_firmware(project));
    checks.run("Cortex-M4", || run_firmware(project, &qemu));
    checks.finish()
}

/// Runs Clippy on the code that `cargo test` and `cargo xtask demo` compile.
fn lint(project: &Project, target: &str, zig: &Path) -> Result<()> {
    for selection in ["--all-targets", "--package=xtask", "--package=xtask-launcher"] {
        let mut command = cross_cargo(project, "clippy", target);
        command.env("ZIG", zig).env("CC_aarch64_apple_darwin", supporting_file(project, "macos-cc"));
        command.env("AR_aarch64_apple_darwin", "ar");
        process::run(command.args([selection, "--keep-going", "--", "--deny", "warnings"]))?;
    }
    Ok(())
}

fn run_mixed_cluster(project: &Project) -> Result<()> {
    let windows = build_binary(project, WINDOWS)?.with_extension("exe");
    let mut compiler = Command::new("x86_64-w64-mingw32-gcc");
    compiler.arg("-shared").arg(supporting_file(project, "bcryptprimitives.c"));
    process::run(compiler.arg("-o").arg(windows.with_file_name("bcryptprimitives.dll")))?;
    let arm64 = build_binary(project, ARM64)?;
    let armv7 = build_binary(project, ARMV7)?;
    programs::build_binary(project)?;

    let mut command = testkit::debug_build(project)?;
    command.arg("platforms").args([programs::binary_path(project), windows, arm64, armv7]);
    process::run(&mut isolated(&command))
}

/// Builds `rumormill` for `target`, and returns its path without an extension.
fn build_binary(project: &Project, target: &str) -> Result<PathBuf> {
    let mut command = cross_cargo(project, "build", target);
    command.env("CARGO_TARGET_AARCH64_UNKNOWN_LINUX_GNU_LINKER", "aarch64-linux-gnu-gcc");
    command.env("CARGO_TARGET_ARMV7_UNKNOWN_LINUX_GNUEABIHF_LINKER", "arm-linux-gnueabihf-gcc");
    process::run(command.args(["--bin", "rumormill"]))?;
    Ok(project.target().join(target).join(PROFILE).join("rumormill"))
}

/// Checks the firmware, which `verify` omits because it is a separate workspace.
fn lint_firmware(project: &Project) -> Result<()> {
    process::run(firmware_cargo(project).args(["fmt", "--check"]))?;
    process::run(firmware_cargo(project).args([
        "clippy",
        "--locked",
        "--release",
        "--",
        "--deny",
        "warnings",
    ]))
}

fn run_firmware(project: &Project, qemu: &Path) -> Result<()> {
    process::run(firmware_cargo(project).args(["build", "--locked", "--release"]))?;
    let firmware = firmware_target(project).join(CORTEX_M4).join("release").join("firmware");
    // After a processor fault, the firmware loops forever.
    let mut board = Command::new("timeout");
    board.arg("60s").arg(qemu).args([
        "-machine",
        "mps2-an386",
        "-nodefaults",
        "-display",
        "none",
        "-semihosting",
    ]);
    process::run(board.arg("-kernel").arg(&firmware))?;
    let flash_bytes = flash_bytes(&firmware).context("failed to measure the size of the firmware")?;
    println!("flash: {flash_bytes} bytes");
    Ok(())
}

/// Returns the size of the code, the constants and the initial values of variables.
fn flash_bytes(firmware: &Path) -> Option<u64> {
    let table = process::stdout_of("arm-linux-gnueabihf-size", &[firmware.to_str()?])?;
    let mut columns = table.lines().nth(1)?.split_whitespace();
    let text: u64 = columns.next()?.parse().ok()?;
    let data: u64 = columns.next()?.parse().ok()?;
    Some(text + data)
}

fn firmware_cargo(project: &Project) -> Command {
    let mut command = project.cargo();
    command.current_dir(supporting_file(project, "firmware"));
    command.env("CARGO_BUILD_TARGET", CORTEX_M4).env("CARGO_TARGET_DIR", firmware_target(project));
    command
}

fn firmware_target(project: &Project) -> PathBuf {
    project.target().join("firmware")
}

fn cross_cargo(project: &Project, subcommand: &str, target: &str) -> Command {
    let mut command = project.cargo();
    command.args([subcommand, "--locked", "--profile", PROFILE, "--target", target]);
    command
}

fn supporting_file(project: &Project, name: &str) -> PathBuf {
    project.root().join("xtask").join("platforms").join(name)
}
