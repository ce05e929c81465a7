//! Starts a program so that it can be killed together with its descendants.

use std::io;
use tokio::process::{Child, Command};

pub(crate) use system::{ProcessGroupGuard, is_in_foreground, spawn};

#[cfg(unix)]
mod system {
    use super::{Child, Command, io};
    use rustix::process::{Pid, Signal, getpgrp, kill_process, kill_process_group};
    use rustix::termios::tcgetpgrp;
    use std::fs::File;

    /// A guard that kills a program's process group, if it has its own, when dropped.
    pub(crate) struct ProcessGroupGuard(Option<Pid>);

    pub(crate) fn is_in_foreground() -> bool {
        File::open("/dev/tty").is_ok_and(|terminal| tcgetpgrp(terminal) == Ok(getpgrp()))
    }

    pub(crate) fn spawn(command: &mut Command, has_group: bool) -> io::Result<(Child, ProcessGroupGuard)> {
        if has_group {
            command.process_group(0);
        }
        let child = command.spawn()?;
        let group = ProcessGroupGuard(if has_group { pid(&child) } else { None });
        Ok((child, group))
    }

    fn pid(child: &Child) -> Option<Pid> {
        Pid::from_raw(child.id()?.cast_signed())
    }

    impl ProcessGroupGuard {
        /// Lets the remaining processes keep running.
        pub(crate) fn disarm(mut self) {
            self.0 = None;
        }

        /// Sends SIGTERM to the group, or to `child` if it has none. Returns `true` on success.
        pub(crate) fn terminate(&self, child: &Child) -> bool {
            match self.0 {
                Some(group) => kill_process_group(group, Signal::TERM).is_ok(),
                None => pid(child).is_some_and(|child| kill_process(child, Signal::TERM).is_ok()),
            }
        }
    }

    impl Drop for ProcessGroupGuard {
        fn drop(&mut self) {
            if let Some(group) = self.0 {
                // This usually fails because all processes in the group have already exited.
                let _ = kill_process_group(group, Signal::KILL);
            }
        }
    }
}

#[cfg(not(unix))]
mod system {
    use super::{Child, Command, io};

    /// A placeholder for platforms without process groups.
    pub(crate) struct ProcessGroupGuard;

    pub(crate) fn is_in_foreground() -> bool {
        false
    }

    pub(crate) fn spawn(command: &mut Command, _has_group: bool) -> io::Result<(Child, ProcessGroupGuard)> {
        Ok((command.spawn()?, ProcessGroupGuard))
    }

    impl ProcessGroupGuard {
        pub(crate) fn disarm(self) {}

        pub(crate) fn terminate(&self, _child: &Child) -> bool {
            false
        }
    }
}
