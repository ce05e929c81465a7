//! A private Wine installation, and tests of the job objects that replace process groups on Windows.

use super::machine::{Machine, wait_for_exit};
use anyhow::{Context, Result, ensure};
use rumormill_testkit::{Process, consecutive_ports, loopback, wait_for};
use std::ffi::OsString;
use std::fs::{self, File};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The name of the machine that runs under Wine.
pub(super) const NAME: &str = "windows";

/// A Wine prefix. Dropping it kills its processes and removes it.
pub(super) struct Wine {
    prefix: PathBuf,
}

impl Wine {
    pub(super) fn start(home: &Path) -> Result<Self> {
        let wine = Self { prefix: home.join("wine") };
        fs::create_dir(&wine.prefix)?;
        // Otherwise the first client would start Wine's services, and they would keep its pipes open.
        wine.run(&["wineserver", "--persistent"])?;
        wine.run(&["wineboot", "--init"])?;
        Ok(wine)
    }

    /// Returns the arguments with which `env` runs a Windows program.
    pub(super) fn launcher(&self) -> Vec<OsString> {
        let mut launcher = self.variables();
        launcher.push("wine".into());
        launcher
    }

    fn variables(&self) -> Vec<OsString> {
        let mut prefix = OsString::from("WINEPREFIX=");
        prefix.push(&self.prefix);
        // The overrides keep Wine from downloading Mono and Gecko, and from changing the user's menus.
        vec![prefix, "WINEDEBUG=-all".into(), "WINEDLLOVERRIDES=mscoree,mshtml,winemenubuilder.exe=".into()]
    }

    fn run(&self, words: &[&str]) -> Result<()> {
        let log = File::options().append(true).create(true).open(self.prefix.with_extension("log"))?;
        let mut command = Command::new("env");
        command.args(self.variables()).args(words).stdout(log.try_clone()?).stderr(log);
        let status = command.status().context("failed to run Wine")?;
        ensure!(status.success(), "{words:?} failed with {status}");
        Ok(())
    }
}

impl Drop for Wine {
    fn drop(&mut self) {
        // This fails if the server has not started.
        let _ = self.run(&["wineserver", "--kill"]);
        let _ = fs::remove_dir_all(&self.prefix);
    }
}

pub(super) fn timeout_kills_descendants(machine: &Machine) -> Result<()> {
    let mut render = start_descendant(machine, "timeout", "--command-timeout-ms 20000 --exec cmd /c")?;
    render.wait_until_listening()?;
    ensure!(!wait_for_exit(&mut render.running)?.success(), "the command did not time out");
    wait_for("the descendant to be killed", || Ok(TcpStream::connect(render.listen()).is_err()))
}

/// The daemon runs until Wine stops.
pub(super) fn daemon_survives(machine: &Machine) -> Result<()> {
    let mut render = start_descendant(machine, "daemon", "--exec cmd /c start /b")?;
    ensure!(wait_for_exit(&mut render.running)?.success(), "the command failed");
    machine.wait_until(&format!("members --url {}", render.url), |list| list["members"][0]["id"] == "daemon")
}

/// Runs `render` with a command that starts a node. Returns the process of `render` with the address of that node.
fn start_descendant(machine: &Machine, name: &str, flags: &str) -> Result<Process> {
    fs::write(machine.path("constant"), "text")?;
    let listen = loopback(consecutive_ports(1));
    // Wine maps the root directory to drive Z.
    let program = format!("Z:{}", machine.program().display()).replace('/', r"\");
    let mut command = machine.command(&format!("render constant {name}.conf --once {flags}"));
    command.args([&program, "run", "--name", name, "--listen", &listen]);
    machine.spawn(&mut command, &listen)
}
