//! A child process that is killed on drop.

use anyhow::{Context, Result};
use std::process::{Child, Command};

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
