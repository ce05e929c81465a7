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

#[cfg(windows)]
mod system {
    use super::{Child, Command, io};
    use tracing::debug;
    use win32job::{ExtendedLimitInfo, Job};

    /// A job object. Windows kills its processes when it is dropped, or when this process exits.
    pub(crate) struct ProcessGroupGuard(Job);

    /// Returns `false`, because a job does not separate a program from the console.
    pub(crate) fn is_in_foreground() -> bool {
        false
    }

    /// Starts a program and adds it to a job. Processes that it starts between these steps are not in the job.
    pub(crate) fn spawn(command: &mut Command, _has_group: bool) -> io::Result<(Child, ProcessGroupGuard)> {
        let job = Job::create_with_limit_info(limits().limit_kill_on_job_close())?;
        let child = command.spawn()?;
        let handle = child.raw_handle().expect("the child has not been awaited");
        // This fails if the program has exited already.
        if let Err(error) = job.assign_process(handle as isize) {
            debug!(%error, "failed to add a command to its job");
        }
        Ok((child, ProcessGroupGuard(job)))
    }

    /// Lets a process leave the job on request, as it can leave a process group on Unix.
    fn limits() -> ExtendedLimitInfo {
        let mut limits = ExtendedLimitInfo::new();
        limits.limit_breakaway_ok();
        limits
    }

    impl ProcessGroupGuard {
        /// Lets the remaining processes keep running.
        pub(crate) fn disarm(self) {
            if self.0.set_extended_limit_info(&limits()).is_err() {
                // Closing the job would kill them.
                std::mem::forget(self.0);
            }
        }

        /// Returns `false`, because Windows has no equivalent of SIGTERM.
        pub(crate) fn terminate(&self, _child: &Child) -> bool {
            false
        }
    }
}
