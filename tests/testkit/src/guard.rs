//! Runs any program in the background, and shows its output if the test fails.

use crate::child::Running;
use crate::log::Log;
use std::path::Path;
use std::process::{Command, Stdio};
use std::thread;

/// A running process and its output so far. Dropping it kills the process.
#[derive(Debug)]
pub struct Guard {
    /// The process.
    pub running: Running,
    name: String,
    log: Log,
}

impl Guard {
    /// Starts a process, and collects its output in memory.
    ///
    /// # Panics
    /// Panics if it cannot be started.
    pub fn start(name: &str, command: &mut Command) -> Self {
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut running = Running::spawn(command).expect("the program is installed");
        let stdout = running.0.stdout.take().expect("stdout is piped");
        let stderr = running.0.stderr.take().expect("stderr is piped");
        let log = Log::collect(vec![Box::new(stdout), Box::new(stderr)]);
        Self { running, name: name.to_owned(), log }
    }

    /// Starts a process in `directory`, and appends its output to the file `log` there.
    ///
    /// # Panics
    /// Panics if it cannot be started.
    pub fn start_in(command: &mut Command, directory: &Path) -> Self {
        let log = Log::redirect(command, &directory.join("log")).expect("the directory is writable");
        let running = Running::spawn(command.current_dir(directory)).expect("the program is installed");
        Self { running, name: format!("the process in {}", directory.display()), log }
    }

    /// Returns stdout and stderr so far.
    pub fn output(&self) -> String {
        self.log.text()
    }

    /// Returns the lines of stdout and stderr so far.
    pub fn lines(&self) -> Vec<String> {
        self.output().lines().map(str::to_owned).collect()
    }

    /// Returns `true` if the process has exited and all of its output has been collected.
    pub fn has_ended(&mut self) -> bool {
        matches!(self.running.0.try_wait(), Ok(Some(_))) && !self.log.has_open_pipes()
    }

    /// Panics with the output of the process if it has exited.
    pub fn assert_running(&mut self) {
        if let Ok(Some(status)) = self.running.0.try_wait() {
            panic!("{} exited ({status}):\n{}", self.name, self.log.tail());
        }
    }
}

impl Drop for Guard {
    fn drop(&mut self) {
        if thread::panicking() {
            eprintln!("--- output of {}:\n{}", self.name, self.log.tail());
        }
    }
}
