//! The duties of PID 1, for containers that have no init process.
//!
//! PID 1 inherits every orphaned process, such as the children of a health check that timed out, and must reap
//! them. Reaping in the node's own process would race with the runtime, which waits for specific children. The
//! first process therefore starts the command again as a child, forwards signals to it, and reaps everything.

use futures_util::{StreamExt, stream};
use rustix::process::{Pid, Signal, WaitOptions, kill_process, wait};
use std::io;
use std::os::unix::process::CommandExt;
use std::process::{Command, ExitCode};
use tokio::signal::unix::{SignalKind, signal};

const FORWARDED: [Signal; 6] =
    [Signal::TERM, Signal::INT, Signal::HUP, Signal::QUIT, Signal::USR1, Signal::USR2];

/// Runs the command as a child and returns its exit code, if this process is PID 1.
///
/// Returns `None` if the caller should run the command itself. That includes a failure to start the child,
/// because a node that does not reap orphans is better than none.
pub(crate) fn supervise_if_pid_1() -> Option<ExitCode> {
    if std::process::id() != 1 {
        return None;
    }
    let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build().ok()?;
    runtime.block_on(supervise_child()).ok()
}

async fn supervise_child() -> io::Result<ExitCode> {
    let program = std::env::current_exe()?;
    let listen = |kind: Signal| {
        let mut listener = signal(SignalKind::from_raw(kind.as_raw()))?;
        io::Result::Ok(stream::poll_fn(move |cx| listener.poll_recv(cx)).map(move |()| kind))
    };
    let listeners = FORWARDED.into_iter().chain([Signal::CHILD]).map(listen);
    let mut signals = stream::select_all(listeners.collect::<io::Result<Vec<_>>>()?);

    // The child gets its own process group, so that it receives Ctrl-C from the terminal only once.
    let child = Command::new(program).args(std::env::args_os().skip(1)).process_group(0).spawn()?;
    let child = Pid::from_child(&child);
    if rustix::termios::tcsetpgrp(io::stdin(), child).is_ok() {
        // The system has stopped the child if it read from the terminal in the meantime.
        let _ = kill_process(child, Signal::CONT);
    }
    while let Some(received) = signals.next().await {
        if received != Signal::CHILD {
            // This fails only if the child has just exited.
            let _ = kill_process(child, received);
        }
        while let Ok(Some((pid, status))) = wait(WaitOptions::NOHANG) {
            if pid == child {
                // Shells report death by a signal as 128 plus its number.
                let code = status.exit_status().or(status.terminating_signal().map(|number| 128 + number));
                return Ok(code.map_or(ExitCode::FAILURE, |code| ExitCode::from(code as u8)));
            }
        }
    }
    Ok(ExitCode::FAILURE)
}
