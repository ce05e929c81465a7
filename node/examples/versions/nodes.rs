//! Binaries and node processes, which are controlled only through the command line.

use anyhow::{Context, bail, ensure};
use serde_json::Value;
use std::fs::{self, File};
use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::sync::atomic::{AtomicU16, Ordering};
use std::thread::sleep;
use std::time::{Duration, Instant};

/// Timeout for every wait. It is well above the few seconds that failure detection takes.
const TIMEOUT: Duration = Duration::from_secs(60);

/// The counter that every node increments.
const COUNTER: &str = "visits";

/// A `rumormill` binary.
#[derive(Debug, Clone)]
pub(crate) struct Program {
    path: PathBuf,
    /// The directory for the cluster key, logs and data.
    home: PathBuf,
}

impl Program {
    pub(crate) fn new(path: PathBuf, home: &Path) -> Self {
        Self { path, home: home.to_owned() }
    }

    /// Returns `true` if this is version 0.1.0, which has fewer commands and needs an extra step to be upgraded.
    pub(crate) fn is_first_release(&self) -> anyhow::Result<bool> {
        Ok(self.ask("--version")?.split_whitespace().nth(1) == Some("0.1.0"))
    }

    /// Returns `true` if this is a version 0.1, which has neither service instances nor named and scoped tokens.
    pub(crate) fn is_before_0_2(&self) -> anyhow::Result<bool> {
        Ok(self.ask("--version")?.contains(" 0.1."))
    }

    pub(crate) fn home(&self) -> &Path {
        &self.home
    }

    pub(crate) fn command<'a>(&self, arguments: impl IntoIterator<Item = &'a str>) -> Command {
        let mut command = Command::new(&self.path);
        command
            .args(arguments)
            .stdin(Stdio::null())
            .env_remove("RUST_LOG")
            .env("XDG_CONFIG_HOME", &self.home);
        command
    }

    /// Runs a command that must succeed and returns its output. The arguments in `words` are separated by
    /// spaces.
    pub(crate) fn ask(&self, words: &str) -> anyhow::Result<String> {
        let Output { status, stdout, stderr } =
            self.command(words.split(' ')).output().context("failed to run the binary")?;
        ensure!(status.success(), "`{words}` failed with {status}: {}", String::from_utf8_lossy(&stderr));
        Ok(String::from_utf8(stdout)?)
    }
}

/// A running node.
#[derive(Debug)]
pub(crate) struct Node {
    program: Program,
    name: String,
    url: String,
    child: Child,
}

impl Node {
    /// Starts a node on a free port and waits until it is ready.
    pub(crate) fn start(program: &Program, name: &str, further: &[&str]) -> anyhow::Result<Self> {
        Self::start_at(program, name, &free_address()?, further)
    }

    pub(crate) fn start_at(
        program: &Program,
        name: &str,
        listen: &str,
        further: &[&str],
    ) -> anyhow::Result<Self> {
        let mut command = program.command(["run", "--name", name, "--listen", listen]);
        let log = File::options().create(true).append(true).open(program.home.join(format!("{name}.log")))?;
        let child = command.args(further).stderr(log).spawn().context("failed to run the binary")?;
        let mut node =
            Self { program: program.clone(), name: name.to_owned(), url: format!("http://{listen}"), child };
        until(&format!("{name} to be ready"), || {
            ensure!(node.child.try_wait()?.is_none(), "{name} exited");
            Ok(is_ready(listen))
        })?;
        Ok(node)
    }

    pub(crate) fn name(&self) -> &str {
        &self.name
    }

    pub(crate) fn url(&self) -> &str {
        &self.url
    }

    /// Sends SIGTERM and waits for the process to exit.
    pub(crate) fn stop(&mut self) -> anyhow::Result<()> {
        let sent = Command::new("kill").arg(self.child.id().to_string()).status()?;
        ensure!(sent.success(), "failed to send SIGTERM to {}", self.name);
        let child = &mut self.child;
        until(&format!("{} to exit", self.name), || Ok(child.try_wait()?.is_some()))
    }

    pub(crate) fn ask(&self, words: &str) -> anyhow::Result<String> {
        self.program.ask(&format!("{words} --url {}", self.url))
    }

    /// Returns the number of members that this node considers alive.
    pub(crate) fn alive(&self) -> anyhow::Result<usize> {
        let status: Value = serde_json::from_str(&self.ask("status --json")?)?;
        Ok(status["members"]["alive"].as_u64().unwrap_or(0) as usize)
    }

    /// Writes `keys` keys that contain this node's name, and increments the counter.
    pub(crate) fn write(&self, when: &str, keys: usize) -> anyhow::Result<()> {
        let file = self.program.home.join(format!("{}-{when}.jsonl", self.name));
        let line = |number| {
            format!(
                "{{\"key\":\"{when}/{}/{number}\",\"kind\":\"register\",\"value\":{number}}}\n",
                self.name
            )
        };
        fs::write(&file, (0..keys).map(line).collect::<String>())?;
        self.ask(&format!("restore {}", file.display()))?;
        self.ask(&format!("incr {COUNTER}"))?;
        Ok(())
    }

    /// Returns the output of `backup`.
    pub(crate) fn backup(&self) -> anyhow::Result<String> {
        self.ask("backup")
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        // The process may have exited already.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Waits until all nodes have the same `keys` keys, and returns their backup.
pub(crate) fn agree(nodes: &[Node], keys: usize) -> anyhow::Result<String> {
    let mut backups = Vec::new();
    let waited = until(&format!("all nodes to have the same {keys} keys"), || {
        backups = nodes.iter().map(Node::backup).collect::<anyhow::Result<_>>()?;
        let first = &backups[0];
        Ok(first.lines().count() == keys && backups.iter().all(|backup| backup == first))
    });
    waited.with_context(|| {
        let counts = backups.iter().map(|backup| backup.lines().count());
        format!("key counts: {:?}", counts.collect::<Vec<_>>())
    })?;
    Ok(backups.swap_remove(0))
}

/// Polls until a condition is true.
pub(crate) fn until(what: &str, mut is_so: impl FnMut() -> anyhow::Result<bool>) -> anyhow::Result<()> {
    let begun = Instant::now();
    while !is_so()? {
        ensure!(begun.elapsed() < TIMEOUT, "timed out waiting for {what}");
        sleep(Duration::from_millis(20));
    }
    Ok(())
}

/// Returns `true` if `/readyz` responds with 200.
fn is_ready(listen: &str) -> bool {
    let ask = || -> std::io::Result<String> {
        let mut stream = TcpStream::connect(listen)?;
        write!(stream, "GET /readyz HTTP/1.1\r\nhost: {listen}\r\nconnection: close\r\n\r\n")?;
        let mut answer = String::new();
        stream.read_to_string(&mut answer)?;
        Ok(answer)
    };
    ask().is_ok_and(|answer| answer.starts_with("HTTP/1.1 200"))
}

/// Returns a free address below the ephemeral port range, so that no outgoing connection takes it during a
/// restart.
fn free_address() -> anyhow::Result<String> {
    static NEXT: AtomicU16 = AtomicU16::new(21_000);
    for _ in 0..10_000 {
        let address = format!("127.0.0.1:{}", NEXT.fetch_add(1, Ordering::Relaxed));
        if TcpListener::bind(&address).is_ok() {
            return Ok(address);
        }
    }
    bail!("no port is free")
}
