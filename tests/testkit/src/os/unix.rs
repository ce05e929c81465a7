//! Signals and process groups.

use crate::child::Running;
use crate::wait::wait_for;
use anyhow::{Context, Result};
use rustix::process::{Pid, Signal, kill_process, kill_process_group};
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, ExitStatus};

impl Running {
    /// Sends a signal to the process.
    pub fn signal(&self, signal: Signal) -> Result<()> {
        kill_process(Pid::from_child(&self.0), signal).with_context(|| format!("failed to send {signal:?}"))
    }

    /// Sends SIGTERM and waits for the process to exit.
    pub fn stop(&mut self) -> Result<ExitStatus> {
        self.signal(Signal::TERM)?;
        wait_for("the process to exit", || Ok(self.0.try_wait()?.is_some()))?;
        Ok(self.0.wait()?)
    }
}

/// A child process in its own process group. The whole group is killed on drop.
#[derive(Debug)]
pub struct Group(pub Running);

impl Group {
    /// Starts the command as the leader of a new process group.
    pub fn spawn(command: &mut Command) -> Result<Self> {
        Running::spawn(command.process_group(0)).map(Self)
    }

    /// Sends SIGTERM to the process, and asserts that it exits successfully.
    #[track_caller]
    pub fn stop(mut self) {
        let status = self.0.stop().expect("the process stops");
        assert!(status.success(), "{status}");
    }

    /// Kills the process, but not its children.
    pub fn kill(&mut self) {
        self.0.kill();
    }
}

impl Drop for Group {
    fn drop(&mut self) {
        // All processes in the group may have exited already.
        let _ = kill_process_group(Pid::from_child(&self.0.0), Signal::KILL);
    }
}

/// Sends SIGTERM.
pub fn terminate(child: &Child) {
    signal(Signal::TERM, child.id());
}

/// Sends SIGKILL.
pub fn kill(process: u32) {
    signal(Signal::KILL, process);
}

/// Sends a signal to the process with this ID.
pub fn signal(signal: Signal, process: u32) {
    let pid = Pid::from_raw(process.cast_signed()).expect("a process ID");
    kill_process(pid, signal).expect("send the signal");
}
