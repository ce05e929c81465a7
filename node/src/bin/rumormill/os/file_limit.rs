//! Raises the limit on open files for this process, but not for the programs that it runs. A high limit breaks
//! programs that use `select`, and slows down those that close every possible descriptor.
//!
//! Setting a limit between `fork` and `exec` needs unsafe code. A program is therefore started through this
//! binary, which restores the limit and then replaces itself with the program.

#[cfg(unix)]
mod system {
    use rumormill_node::rlimit;
    use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
    use std::ffi::OsStr;
    use std::io::Write;
    use std::os::unix::process::CommandExt;
    use std::path::PathBuf;
    use std::process::{Command, ExitCode};
    use std::sync::OnceLock;

    /// The first argument of the intermediate process. The limit, the program and its arguments follow.
    const FLAG: &str = "--exec-with-file-limit";

    /// The exit status with which shells report that a program could not be started.
    const NOT_STARTED: u8 = 127;

    /// The original soft limit, if it was raised.
    static ORIGINAL: OnceLock<u64> = OnceLock::new();

    /// Raises the soft limit to the hard limit.
    pub(crate) fn raise_open_file_limit() {
        let original = getrlimit(Resource::Nofile).current;
        if let Some(original) = original
            && rlimit::raise_limit() != Some(original)
        {
            ORIGINAL.get_or_init(|| original);
        }
    }

    /// Returns a command that runs `program` with the original limit.
    pub(crate) fn command_with_original_limit(program: &OsStr) -> Command {
        let Some((limit, binary)) = ORIGINAL.get().zip(own_binary()) else { return Command::new(program) };
        let mut command = Command::new(binary);
        command.args([FLAG, &limit.to_string()]).arg(program);
        command
    }

    /// Returns the path of this binary. The link in `/proc` also works after an upgrade has replaced the file.
    fn own_binary() -> Option<PathBuf> {
        Some(PathBuf::from("/proc/self/exe"))
            .into_iter()
            .chain(std::env::current_exe())
            .find(|path| path.exists())
    }

    /// Executes the program if this process was started by [`command_with_original_limit`], and returns an exit code
    /// if that fails. Returns `None` in any other process.
    pub(crate) fn exec_if_requested() -> Option<ExitCode> {
        let mut arguments = std::env::args_os().skip(1);
        arguments.next().filter(|first| first == FLAG)?;
        let current = Some(arguments.next()?.to_str()?.parse().ok()?);
        let program = arguments.next()?;
        // This fails only if the hard limit has since dropped below the original limit.
        let _ = setrlimit(Resource::Nofile, Rlimit { current, ..getrlimit(Resource::Nofile) });
        let error = Command::new(&program).args(arguments).exec();
        let _ = writeln!(std::io::stderr(), "cannot start '{}': {error}", program.display());
        Some(NOT_STARTED.into())
    }
}

#[cfg(not(unix))]
mod system {
    use std::ffi::OsStr;
    use std::process::{Command, ExitCode};

    pub(crate) fn raise_open_file_limit() {}

    pub(crate) fn command_with_original_limit(program: &OsStr) -> Command {
        Command::new(program)
    }

    pub(crate) fn exec_if_requested() -> Option<ExitCode> {
        None
    }
}

pub(crate) use system::{command_with_original_limit, exec_if_requested, raise_open_file_limit};
