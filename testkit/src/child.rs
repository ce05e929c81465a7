//! Child processes and process groups that are killed on drop.

use crate::wait::wait_for;
use anyhow::{Context, Result};
use rustix::process::{Pid, Signal, kill_process, kill_process_group};
use std::process::{Child, Command, ExitStatus};

/// A child process that is killed on drop.
#[derive(Debug)]
pub struct Running(pub Child);

impl Running {
    pub(crate) fn spawn(command: &mut Command) -> Result<Self> {
        let child = command.spawn().with_context(|| format!("failed to start {command:?}"))?;
        Ok(Self(child))
    }

    /// Returns the process ID.
    pub fn id(&self) -> u32 {
        self.0.id()
    }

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

    /// Kills the process, but not its children, and waits for it to exit.
    pub fn kill(&mut self) {
        // Both calls fail only if the process has exited already.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        self.kill();
    }
}

/// A child process in its own process group. The whole group is killed on drop.
#[derive(Debug)]
pub struct Group(pub Running);

impl Group {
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
