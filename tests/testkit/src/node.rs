//! A node process, its address and its log.

use crate::binary::remove_inherited_settings;
use crate::child::Running;
use crate::http;
use crate::log::Log;
use crate::wait::wait_for;
use anyhow::{Context, Result, bail, ensure};
use serde_json::Value;
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Command, Stdio};

/// A node process, which is killed on drop.
#[derive(Debug)]
pub struct Process {
    /// The process.
    pub running: Running,
    /// The node's URL, without a trailing slash.
    pub url: String,
    log: Log,
}

impl Process {
    /// Starts a command that will listen on `listen`, without waiting for it. Its output is appended to `log_file`.
    pub fn spawn(command: &mut Command, listen: &str, log_file: &Path) -> Result<Self> {
        let log = Log::redirect(command, log_file)?;
        let running = Running::spawn(command)?;
        Ok(Self { running, url: format!("http://{listen}"), log })
    }

    /// Starts a node that logs JSON, and waits until it logs its URL. The node can therefore listen on port 0.
    /// Only the log lines after that one are kept.
    pub(crate) fn spawn_and_read_url(command: &mut Command) -> Result<Self> {
        remove_inherited_settings(command);
        let mut running = Running::spawn(command.stderr(Stdio::piped()))?;
        let mut stderr = BufReader::new(running.0.stderr.take().expect("stderr is piped"));
        let url = read_url(&mut stderr)?;
        Ok(Self { running, url, log: Log::collect(vec![Box::new(stderr)]) })
    }

    /// Returns the node's address, as `host:port`.
    pub fn listen(&self) -> &str {
        self.url.trim_start_matches("http://")
    }

    /// Returns the log so far.
    pub fn log(&self) -> String {
        self.log.text()
    }

    /// Waits until the node responds to requests.
    pub fn wait_until_listening(&mut self) -> Result<()> {
        self.wait_until_ok("/healthz")
    }

    /// Waits until the node reports that it is ready.
    pub fn wait_until_ready(&mut self) -> Result<()> {
        self.wait_until_ok("/readyz")
    }

    fn wait_until_ok(&mut self, path: &str) -> Result<()> {
        let result = wait_for(&format!("{}{path}", self.url), || {
            if let Some(status) = self.running.0.try_wait()? {
                bail!("the node exited with {status}");
            }
            Ok(http::is_ok(self.listen(), path))
        });
        result.with_context(|| {
            format!("the node at {} did not start; its log follows\n{}", self.url, self.log.tail())
        })
    }
}

fn read_url(log: &mut impl BufRead) -> Result<String> {
    let mut earlier_lines = String::new();
    loop {
        let mut line = String::new();
        ensure!(log.read_line(&mut line)? > 0, "the node exited:\n{earlier_lines}");
        let record: Value =
            serde_json::from_str(&line).with_context(|| format!("the log is not JSON: {line}"))?;
        if record["message"] == "started"
            && let Some(url) = record["url"].as_str()
        {
            return Ok(url.to_owned());
        }
        earlier_lines.push_str(&line);
    }
}
