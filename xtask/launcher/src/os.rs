//! Starts the next program, and ties the file server to its lifetime.

#[cfg(not(unix))]
pub(crate) use other::{exec, serve_if_requested, serve_until_exit};
#[cfg(unix)]
pub(crate) use unix::{exec, serve_if_requested, serve_until_exit};

#[cfg(unix)]
mod unix {
    use crate::server;
    use std::{
        env,
        io::{self, stdin},
        net::TcpListener,
        os::{
            fd::{AsFd, OwnedFd},
            unix::process::{CommandExt, parent_id},
        },
        process::{self, Command, ExitStatus, Stdio},
        thread,
        time::Duration,
    };

    /// The environment variable that makes this program the file server. It contains the ID of the command's process.
    const SERVE_FOR: &str = "XTASK_SERVE_FOR_PROCESS";

    const PARENT_CHECK_INTERVAL: Duration = Duration::from_millis(100);

    /// Replaces this process with the command, so that the command receives signals and controls the terminal.
    pub(crate) fn exec(command: &mut Command) -> io::Result<ExitStatus> {
        Err(command.exec())
    }

    /// Serves the dashboard until this process exits. The server is a child process, because [`exec`] would end a thread, and
    /// the open page loads its modules on demand.
    pub(crate) fn serve_until_exit(listener: TcpListener) -> io::Result<()> {
        let mut server = Command::new(env::current_exe()?);
        server.env(SERVE_FOR, process::id().to_string());
        server.stdin(OwnedFd::from(listener)).stdout(Stdio::null()).stderr(Stdio::null());
        server.spawn().map(drop)
    }

    /// Runs the file server and exits, if [`serve_until_exit`] has started this process.
    pub(crate) fn serve_if_requested() {
        let Ok(command_id) = env::var(SERVE_FOR) else { return };
        let socket = stdin().as_fd().try_clone_to_owned().expect("standard input is the listening socket");
        thread::spawn(|| server::serve(&TcpListener::from(socket)));
        // An orphan gets another parent, even if the command was killed. A pipe could not show that, because the demo's other
        // children, such as the browser, would inherit it.
        while parent_id().to_string() == command_id {
            thread::sleep(PARENT_CHECK_INTERVAL);
        }
        process::exit(0);
    }
}

#[cfg(not(unix))]
mod other {
    use crate::server;
    use std::{
        io,
        net::TcpListener,
        process::{Command, ExitStatus},
        thread,
    };

    /// Runs the command, because this system cannot replace a process.
    pub(crate) fn exec(command: &mut Command) -> io::Result<ExitStatus> {
        command.status()
    }

    /// Serves the dashboard until this process exits.
    pub(crate) fn serve_until_exit(listener: TcpListener) -> io::Result<()> {
        thread::Builder::new().spawn(move || server::serve(&listener)).map(drop)
    }

    /// Does nothing, because the server is a thread.
    pub(crate) fn serve_if_requested() {}
}
