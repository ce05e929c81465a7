//! Portable handling of termination and reload signals.

use std::io::{self, IsTerminal};

/// The source of a termination request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Termination {
    /// Ctrl-C (SIGINT), from a user who is waiting for the process to exit.
    Interrupt,
    /// SIGTERM, from a supervisor. Requests may still be routed to the node.
    Terminate,
}

/// A stream of requests to stop: Ctrl-C, SIGTERM, and the SIGHUP of a terminal that has closed. Any other SIGHUP
/// is left to [`Hangups`], and does not end the process.
pub(crate) struct StopSignals {
    terminations: Terminations,
    hangups: Hangups,
    /// Whether stdin, stdout and stderr are terminals. Under `nohup`, none is.
    stdio_is_terminal: [bool; 3],
}

impl StopSignals {
    pub(crate) fn new() -> io::Result<Self> {
        Ok(Self {
            stdio_is_terminal: stdio_is_terminal(),
            terminations: Terminations::new()?,
            hangups: Hangups::new()?,
        })
    }

    /// Waits for the next request.
    pub(crate) async fn next(&mut self) {
        loop {
            tokio::select! {
                _ = self.terminations.next() => return,
                () = self.hangups.next() => if std::mem::replace(&mut self.stdio_is_terminal, stdio_is_terminal()) != self.stdio_is_terminal {
                    return;
                },
            }
        }
    }
}

fn stdio_is_terminal() -> [bool; 3] {
    [io::stdin().is_terminal(), io::stdout().is_terminal(), io::stderr().is_terminal()]
}

/// Waits for a request to stop.
pub(crate) async fn wait_for_termination() {
    match StopSignals::new() {
        Ok(mut stops) => stops.next().await,
        Err(_) => std::future::pending().await,
    }
}

/// Makes the process exit with status 0 on a request to stop, for commands that only print. A separate thread
/// waits for the request, because the main thread blocks while the reader of its output is stalled.
pub(crate) fn exit_on_termination() -> io::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build()?;
    let mut stops = runtime.block_on(async { StopSignals::new() })?;
    std::thread::Builder::new().spawn(move || {
        runtime.block_on(stops.next());
        std::process::exit(0)
    })?;
    Ok(())
}

#[cfg(unix)]
mod system {
    use super::{Termination, io};
    use tokio::signal::unix::{Signal, SignalKind, signal};

    /// Keeps signals that have no meaning for this program from killing it. Log rotation often sends SIGUSR1 or
    /// SIGUSR2. SIGXFSZ accompanies a write beyond the file size limit, which then fails with an error instead.
    pub(crate) fn ignore_unused_signals() -> io::Result<()> {
        let file_size = SignalKind::from_raw(rustix::process::Signal::XFSZ.as_raw());
        // Tokio never removes a handler. Unlike an ignored signal, a handler is not inherited by child processes.
        [SignalKind::user_defined1(), SignalKind::user_defined2(), file_size]
            .into_iter()
            .try_for_each(|kind| signal(kind).map(drop))
    }

    /// A stream of termination signals: Ctrl-C and SIGTERM.
    pub(crate) struct Terminations {
        interrupts: Signal,
        terminations: Signal,
    }

    impl Terminations {
        pub(crate) fn new() -> io::Result<Self> {
            let interrupts = signal(SignalKind::interrupt())?;
            let terminations = signal(SignalKind::terminate())?;
            Ok(Self { interrupts, terminations })
        }

        /// Waits for the next signal.
        pub(crate) async fn next(&mut self) -> Termination {
            tokio::select! {
                _ = self.interrupts.recv() => Termination::Interrupt,
                _ = self.terminations.recv() => Termination::Terminate,
            }
        }
    }

    /// A stream of SIGHUP signals, which request a configuration reload.
    pub(crate) struct Hangups(Signal);

    impl Hangups {
        pub(crate) fn new() -> io::Result<Self> {
            Ok(Self(signal(SignalKind::hangup())?))
        }

        /// Waits for the next signal.
        pub(crate) async fn next(&mut self) {
            self.0.recv().await;
        }
    }
}

#[cfg(windows)]
mod system {
    use super::{Termination, io};
    use tokio::signal::windows::{self, CtrlBreak, CtrlC, CtrlClose, CtrlShutdown};

    pub(crate) fn ignore_unused_signals() -> io::Result<()> {
        Ok(())
    }

    /// A stream of console events: Ctrl-C, Ctrl-Break, the closing of the console and system shutdown.
    pub(crate) struct Terminations {
        interrupts: CtrlC,
        breaks: CtrlBreak,
        closes: CtrlClose,
        shutdowns: CtrlShutdown,
    }

    impl Terminations {
        pub(crate) fn new() -> io::Result<Self> {
            Ok(Self {
                interrupts: windows::ctrl_c()?,
                breaks: windows::ctrl_break()?,
                closes: windows::ctrl_close()?,
                shutdowns: windows::ctrl_shutdown()?,
            })
        }

        /// Waits for the next event.
        pub(crate) async fn next(&mut self) -> Termination {
            tokio::select! {
                _ = self.interrupts.recv() => {}
                _ = self.breaks.recv() => {}
                _ = self.closes.recv() => {}
                _ = self.shutdowns.recv() => {}
            }
            // Windows kills the process a few seconds after the last two events, which leaves no time to drain.
            Termination::Interrupt
        }
    }

    /// A placeholder for platforms without SIGHUP.
    pub(crate) struct Hangups;

    impl Hangups {
        pub(crate) fn new() -> io::Result<Self> {
            Ok(Self)
        }

        /// Never completes.
        pub(crate) async fn next(&mut self) {
            std::future::pending::<()>().await;
        }
    }
}

pub(crate) use system::{Hangups, Terminations, ignore_unused_signals};
