//! A guard that kills its child process, by handle, when it is dropped.

use std::{
    io::{BufRead, BufReader, Read},
    process::{Child, Command, Stdio},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    thread,
};

/// Maximum number of output lines that are kept.
const LINES_MAX: usize = 10_000;

/// A running process and its output so far.
#[derive(Debug)]
pub struct Guard {
    name: String,
    child: Child,
    lines: Arc<Mutex<Vec<String>>>,
}

impl Guard {
    /// Starts a process.
    ///
    /// # Panics
    /// Panics if it cannot be started.
    pub fn start(name: &str, command: &mut Command) -> Self {
        let mut child = command
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap_or_else(|error| panic!("failed to start {name} ({command:?}): {error}"));
        let lines = Arc::default();
        collect(child.stdout.take().expect("stdout is piped"), Arc::clone(&lines));
        collect(child.stderr.take().expect("stderr is piped"), Arc::clone(&lines));
        Self { name: name.to_owned(), child, lines }
    }

    /// Returns the lines of standard output and standard error so far.
    pub fn lines(&self) -> Vec<String> {
        locked(&self.lines).clone()
    }

    /// Returns the process ID.
    pub(crate) fn id(&self) -> u32 {
        self.child.id()
    }

    /// Returns `true` if the process has exited and all of its output has been collected.
    pub(crate) fn has_ended(&mut self) -> bool {
        // Each collector thread holds a reference until its stream ends.
        matches!(self.child.try_wait(), Ok(Some(_))) && Arc::strong_count(&self.lines) == 1
    }

    /// # Panics
    /// Panics with the output of the process if it has exited.
    pub(crate) fn assert_running(&mut self) {
        if let Ok(Some(status)) = self.child.try_wait() {
            panic!("{} exited ({status}):\n{}", self.name, self.lines().join("\n"));
        }
    }
}

impl Drop for Guard {
    fn drop(&mut self) {
        // Both calls fail only if the process has already exited.
        let _ = self.child.kill();
        let _ = self.child.wait();
        if thread::panicking() {
            eprintln!("--- output of {}:\n{}", self.name, self.lines().join("\n"));
        }
    }
}

fn collect(from: impl Read + Send + 'static, into: Arc<Mutex<Vec<String>>>) {
    thread::spawn(move || {
        for line in BufReader::new(from).split(b'\n').map_while(Result::ok) {
            let mut lines = locked(&into);
            if lines.len() == LINES_MAX {
                lines.remove(0);
            }
            lines.push(String::from_utf8_lossy(&line).trim_end().to_owned());
        }
    });
}

fn locked(lines: &Mutex<Vec<String>>) -> MutexGuard<'_, Vec<String>> {
    lines.lock().unwrap_or_else(PoisonError::into_inner)
}
