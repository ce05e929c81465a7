//! Starts a WebDriver server on a free port.

use crate::{settings, wait::until};
use rumormill_testkit::Guard;
use std::{path::Path, process::Command, time::Duration};

/// Maximum number of attempts to start the driver. Each attempt picks a different port, so several conflicts
/// in a row are very unlikely.
const STARTS_MAX: u32 = 5;

/// Starts a driver and returns it with its port.
///
/// The driver picks a port that is free for IPv6, and exits if the same port is in use for IPv4. Only that
/// failure is retried.
///
/// # Panics
/// Panics if the driver does not start within `limit`, or exits for another reason.
pub(crate) async fn start(program: &Path, limit: Duration) -> (Guard, u16) {
    for _ in 0..STARTS_MAX {
        if let Some(started) = try_start(program, limit).await {
            return started;
        }
    }
    panic!("{STARTS_MAX} drivers in a row picked a port that is in use")
}

/// Starts a driver once. Returns `None` if the port that it picked is in use.
async fn try_start(program: &Path, limit: Duration) -> Option<(Guard, u16)> {
    let mut command = Command::new(program);
    // The browser inherits the driver's environment.
    command.arg("--port=0");
    command.env("FONTCONFIG_PATH", settings::fonts_directory()).env("FONTCONFIG_FILE", settings::fonts());
    let mut driver = Guard::start("chromedriver", &mut command);
    let port = until("chromedriver to report its port", limit, async || {
        let ended = driver.has_ended();
        let lines = driver.lines();
        if let Some(port) = lines.iter().find_map(|line| reported_port(line)) {
            return Some(Some(port));
        }
        if ended && lines.iter().any(|line| port_taken(line)) {
            return Some(None);
        }
        assert!(!ended, "chromedriver failed to start:\n{}", lines.join("\n"));
        None
    })
    .await?;
    Some((driver, port))
}

/// Parses `ChromeDriver was started successfully on port 41235.`
fn reported_port(line: &str) -> Option<u16> {
    let (_, port) = line.split_once("started successfully on port ")?;
    port.trim_end_matches('.').parse().ok()
}

/// Matches `bind() failed: Address already in use (98)` and `IPv4 port not available. Exiting...`
fn port_taken(line: &str) -> bool {
    line.contains("Address already in use") || line.contains("port not available")
}

#[cfg(all(test, unix))]
mod tests {
    use super::start;
    use std::fs;
    use std::os::unix::fs::PermissionsExt;
    use std::sync::{Mutex, MutexGuard, PoisonError};
    use std::time::Duration;
    use tempfile::TempDir;

    /// Serialises the tests. A file cannot be executed while it is open for writing, and a process that
    /// another test forks at that moment would inherit the open descriptor.
    static TURN: Mutex<()> = Mutex::new(());

    /// A script that imitates a driver. It is deleted on drop.
    struct Script(TempDir, #[expect(dead_code, reason = "kept for its drop guard")] MutexGuard<'static, ()>);

    impl Script {
        /// Creates a script that fails with the message `words` until its start number `starts`.
        fn new(words: &str, starts: u32) -> Self {
            // Some of these tests panic on purpose, which poisons the lock.
            let turn = TURN.lock().unwrap_or_else(PoisonError::into_inner);
            let folder = TempDir::new().expect("failed to create the test directory");
            let script = format!(
                "#!/bin/sh\ncd \"$(dirname \"$0\")\"\necho . >> starts\n\
                 [ $(wc -l < starts) -lt {starts} ] && {{ echo '{words}' >&2; exit 1; }}\n\
                 echo 'ChromeDriver was started successfully on port 4123.'\nexec sleep 60\n"
            );
            let file = folder.path().join("driver");
            fs::write(&file, script).expect("failed to write the script");
            fs::set_permissions(&file, fs::Permissions::from_mode(0o755))
                .expect("failed to make the script executable");
            Self(folder, turn)
        }

        fn start_count(&self) -> usize {
            fs::read_to_string(self.0.path().join("starts"))
                .expect("the script never started")
                .lines()
                .count()
        }
    }

    const TAKEN: &str = "[1.2][SEVERE]: bind() failed: Address already in use (98)";

    async fn port(script: &Script) -> u16 {
        start(&script.0.path().join("driver"), Duration::from_secs(20)).await.1
    }

    #[tokio::test]
    async fn driver_is_restarted_after_port_conflict() {
        let script = Script::new(TAKEN, 3);
        assert_eq!((port(&script).await, script.start_count()), (4123, 3));
    }

    #[tokio::test]
    #[should_panic(expected = "5 drivers in a row")]
    async fn restarts_are_limited() {
        port(&Script::new(TAKEN, 99)).await;
    }

    #[tokio::test]
    #[should_panic(expected = "out of memory")]
    async fn other_failures_are_not_retried() {
        port(&Script::new("out of memory", 2)).await;
    }
}
