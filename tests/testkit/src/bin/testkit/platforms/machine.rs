//! A binary, its emulator and its node. All machines share a working directory, and use relative paths.

use anyhow::{Context, Result, ensure};
use rumormill_testkit::{Binary, Process, Running, consecutive_ports, loopback, stdout_of, wait_for};
use rustix::process::Signal;
use serde_json::Value;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus};

pub(super) struct Machine {
    pub(super) name: &'static str,
    /// The arguments of `env` that precede the binary: environment variables, the emulator and its options.
    launcher: Vec<OsString>,
    binary: Binary,
    listen: String,
    node: Option<Process>,
}

impl Machine {
    pub(super) fn new(name: &'static str, launcher: Vec<OsString>, binary: Binary) -> Self {
        Self { name, launcher, binary, listen: loopback(consecutive_ports(1)), node: None }
    }

    pub(super) fn url(&self) -> String {
        format!("http://{}", self.listen)
    }

    pub(super) fn program(&self) -> &Path {
        self.binary.path()
    }

    /// Returns the path of a file in the working directory.
    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.binary.home().join(name)
    }

    /// Returns a command that runs the binary with space-separated arguments. Clients connect to this machine's node.
    pub(super) fn command(&self, arguments: &str) -> Command {
        let mut command = self.binary.configure(Command::new("env"));
        command.args(&self.launcher).arg(self.program()).args(arguments.split(' '));
        command.current_dir(self.binary.home());
        command.env("RUMORMILL_KEY_FILE", "key").env("RUMORMILL_URL", self.url());
        command
    }

    /// Runs a command that must succeed, and returns its trimmed output.
    pub(super) fn run(&self, arguments: &str) -> Result<String> {
        Ok(stdout_of(&mut self.command(arguments))?.trim().to_owned())
    }

    pub(super) fn json(&self, arguments: &str) -> Result<Value> {
        Ok(serde_json::from_str(&self.run(&format!("{arguments} --json"))?)?)
    }

    /// Starts a command in the background, and appends its output to this machine's log.
    pub(super) fn spawn(&self, command: &mut Command, listen: &str) -> Result<Process> {
        Process::spawn(command, listen, &self.path(&format!("{}.log", self.name)))
    }

    /// Starts a client command in the background.
    pub(super) fn spawn_client(&self, command: &mut Command) -> Result<Running> {
        Ok(self.spawn(command, &self.listen)?.running)
    }

    /// Repeats a command until its JSON output satisfies `condition`. The command may fail in the meantime.
    pub(super) fn wait_until(&self, arguments: &str, condition: impl Fn(&Value) -> bool) -> Result<()> {
        let mut last = Ok(Value::Null);
        let result = wait_for(&format!("`{arguments}` on {}", self.name), || {
            last = self.json(arguments);
            Ok(last.as_ref().is_ok_and(&condition))
        });
        result.with_context(|| format!("the last result was {last:?}"))
    }

    /// Starts the node, and waits until it is ready.
    pub(super) fn start(&mut self, seed: &str) -> Result<()> {
        let mut command = self.command("run --check-networks client");
        command.args([
            "--name",
            self.name,
            "--data-dir",
            self.name,
            "--listen",
            &self.listen,
            "--join",
            seed,
        ]);
        let node = self.spawn(&mut command, &self.listen)?;
        self.node.insert(node).wait_until_ready()
    }

    pub(super) fn crash(&mut self) {
        self.node = None;
    }

    /// Sends SIGINT, which Wine translates to Ctrl-C. Fails unless the node exits successfully.
    pub(super) fn interrupt(&mut self) -> Result<()> {
        let mut node = self.node.take().context("the node is not running")?;
        let earlier_bytes = node.log().len();
        node.running.signal(Signal::INT)?;
        let status = wait_for_exit(&mut node.running)?;
        ensure!(status.success(), "{} exited with {status}", self.name);
        ensure!(node.log()[earlier_bytes..].contains("stopped"), "{} did not shut down", self.name);
        Ok(())
    }
}

pub(super) fn wait_for_exit(process: &mut Running) -> Result<ExitStatus> {
    wait_for("the process to exit", || Ok(process.0.try_wait()?.is_some()))?;
    Ok(process.0.wait()?)
}
