//! Runs shell commands as a user would type them, and single server processes on loopback.

use crate::{settings, wait::until};
use rumormill_testkit::testing::{LIMIT, free_ports};
use rumormill_testkit::{Guard, consecutive_ports};
use std::process::Command;
use tokio::net::TcpStream;

/// Runs `line` in a shell that has the `rumormill` binary on its `PATH`, and returns the trimmed output.
///
/// # Panics
/// Panics if the command fails.
pub fn shell(line: &str) -> String {
    let output = settings::shell(line).output().expect("failed to run the shell");
    assert!(output.status.success(), "{line}: {output:?}");
    String::from_utf8(output.stdout).expect("the output is UTF-8").trim().to_owned()
}

/// Returns a loopback address on which no server listens, as `host:port`.
pub fn free_address() -> String {
    free_ports(1)
}

/// A server process. Dropping it kills the process.
#[derive(Debug)]
pub struct Server {
    _guard: Guard,
    address: String,
}

impl Server {
    /// Starts `rumormill run` with `arguments`, listening on `address`.
    ///
    /// # Panics
    /// Panics if the process exits, or does not listen in time.
    pub async fn node(address: &str, arguments: &[&str]) -> Self {
        let mut command = settings::node_binary();
        command.args(["run", "--listen", address]).args(arguments).env("RUMORMILL_PAGE", settings::dist());
        Self::start("rumormill run", command, address).await
    }

    /// Starts the shell command `line`, which must listen on `address`. See [`shell`].
    ///
    /// # Panics
    /// Panics if the process exits, or does not listen in time.
    pub async fn from_shell(address: &str, line: &str) -> Self {
        // `exec` replaces the shell, so that the guard kills the server itself.
        Self::start(line, settings::shell(&format!("exec {line}")), address).await
    }

    /// Serves the dashboard with `python3 -m http.server`.
    ///
    /// # Panics
    /// Panics if Python cannot be started, or does not listen in time.
    pub async fn python() -> Self {
        let port = consecutive_ports(1).to_string();
        let mut command = Command::new("python3");
        command
            .args(["-m", "http.server", "--bind", "127.0.0.1", &port, "--directory"])
            .arg(settings::dist());
        Self::start("python3 -m http.server", command, &format!("127.0.0.1:{port}")).await
    }

    async fn start(name: &str, mut command: Command, address: &str) -> Self {
        let mut guard = Guard::start(name, &mut command);
        until(&format!("{name} to listen"), LIMIT, async || {
            guard.assert_running();
            TcpStream::connect(address).await.ok()
        })
        .await;
        Self { _guard: guard, address: address.to_owned() }
    }

    /// Returns the server's address, as `host:port`.
    pub fn address(&self) -> &str {
        &self.address
    }

    /// Returns the URL of the server's root.
    pub fn url(&self) -> String {
        format!("http://{}/", self.address)
    }
}
