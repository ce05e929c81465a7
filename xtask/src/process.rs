//! Runs child processes with their output shown. Failed commands are not retried.

use crate::cpu_time;
use anyhow::{Context, Result, ensure};
use std::{
    collections::VecDeque,
    env,
    ffi::OsStr,
    io::{BufRead, BufReader, IsTerminal, Read, Write, stderr, stdout},
    path::{Path, PathBuf},
    process::{Child, Command, ExitStatus, Stdio},
    sync::{Mutex, MutexGuard, PoisonError},
    thread,
};

/// Number of lines before an error that are repeated in the summary. They contain a failed test's output and
/// panic message.
const EXCERPT_BEFORE: usize = 30;
/// Number of lines from the start of an error that are repeated in the summary. If a test program was
/// killed, they name the program and the signal.
const EXCERPT_AFTER: usize = 5;
/// Number of lines from the start of a panic that end the summary. They contain its location and its message.
const PANIC_LINES: usize = 5;

/// Prints `description`, and runs a command that installs or builds something. All its output goes to standard error.
pub(crate) fn run_step(description: &str, command: &mut Command) -> Result<()> {
    eprintln!("  {description}");
    run(command.stdin(Stdio::null()).stdout(stderr()))
}

/// Runs a command with its output shown, and returns an error if it fails.
pub(crate) fn run(command: &mut Command) -> Result<()> {
    let mut child = spawn(command)?;
    require_success(command, &mut child)
}

/// Runs a command with its standard error shown, and returns its standard output. Returns an error if it fails.
pub(crate) fn run_and_capture(command: &mut Command) -> Result<Vec<u8>> {
    let mut child = spawn(command.stdout(Stdio::piped()))?;
    let mut output = Vec::new();
    child.stdout.take().expect("stdout is piped").read_to_end(&mut output)?;
    require_success(command, &mut child)?;
    Ok(output)
}

fn spawn(command: &mut Command) -> Result<Child> {
    command.spawn().with_context(|| format!("cannot start `{}`", describe(command)))
}

fn wait(command: &Command, child: &mut Child) -> Result<ExitStatus> {
    cpu_time::wait(child).with_context(|| format!("failed to wait for `{}`", describe(command)))
}

fn require_success(command: &Command, child: &mut Child) -> Result<()> {
    let status = wait(command, child)?;
    ensure!(status.success(), "`{}` failed ({status})", describe(command));
    Ok(())
}

/// The outcome of a [`run_and_read_output`] command.
#[derive(Debug)]
pub(crate) struct Outcome {
    pub(crate) succeeded: bool,
    /// The output lines around each error that the command printed to standard error.
    pub(crate) error_lines: Vec<String>,
}

/// Runs cargo or a test program with its output shown, and also passes each line of its standard output to `on_line`.
pub(crate) fn run_and_read_output(command: &mut Command, mut on_line: impl FnMut(&str)) -> Result<Outcome> {
    let is_unset = |name| env::var_os(name).is_none();
    if stderr().is_terminal()
        && is_unset("CARGO_TERM_COLOR")
        && is_unset("NO_COLOR")
        && env::var("TERM").is_ok_and(|term| term != "dumb")
    {
        // Cargo cannot detect the terminal through the pipe.
        command.env("CARGO_TERM_COLOR", "always");
    }
    let mut child = spawn(command.stdout(Stdio::piped()).stderr(Stdio::piped()))?;
    let out = child.stdout.take().expect("stdout is piped");
    let err = child.stderr.take().expect("stderr is piped");
    let excerpts = Mutex::new(Excerpts::default());
    thread::scope(|scope| {
        scope.spawn(|| {
            for line in lines(err) {
                lock(&excerpts).add(&line, true);
                eprintln!("{line}");
            }
        });
        for line in lines(out) {
            // Record the line before printing it, so that it precedes cargo's error about the failed test,
            // which arrives on stderr.
            lock(&excerpts).add(&line, false);
            writeln!(stdout(), "{line}").context("cannot print")?;
            on_line(&line);
        }
        anyhow::Ok(())
    })?;
    let succeeded = wait(command, &mut child)?.success();
    let Excerpts { recent_lines, kept_lines, panic_lines, .. } =
        excerpts.into_inner().unwrap_or_else(PoisonError::into_inner);
    // A test program that was not started by cargo lists its failures last.
    let mut error_lines = if kept_lines.is_empty() { recent_lines.into() } else { kept_lines };
    // A reader may see only the end of the log.
    error_lines.extend(panic_lines);
    Ok(Outcome { succeeded, error_lines: if succeeded { Vec::new() } else { error_lines } })
}

/// Collects the lines around each error in a long output.
#[derive(Debug, Default)]
struct Excerpts {
    /// The most recent lines of both streams that are not yet part of an excerpt.
    recent_lines: VecDeque<String>,
    /// Number of further lines that belong to the most recent error.
    lines_to_keep: usize,
    kept_lines: Vec<String>,
    /// Number of further lines that belong to the most recent panic.
    panic_lines_to_keep: usize,
    panic_lines: Vec<String>,
}

impl Excerpts {
    /// Processes one line. An excerpt starts at each `error` line, with which cargo reports a failed or
    /// killed program.
    fn add(&mut self, line: &str, is_error_stream: bool) {
        let plain = strip_colours(line);
        // The test harness prints the panics of failed tests to standard output.
        if !is_error_stream {
            self.keep_if_part_of_panic(&plain);
        }
        if is_error_stream && plain.starts_with("error") {
            self.kept_lines.extend(self.recent_lines.drain(..));
            self.lines_to_keep = EXCERPT_AFTER;
        }
        if is_error_stream && self.lines_to_keep > 0 {
            self.lines_to_keep -= 1;
            self.kept_lines.push(plain);
            return;
        }
        if self.recent_lines.len() == EXCERPT_BEFORE {
            self.recent_lines.pop_front();
        }
        self.recent_lines.push_back(plain);
    }

    fn keep_if_part_of_panic(&mut self, line: &str) {
        if line.starts_with("thread '") && line.contains(" panicked at ") {
            self.panic_lines_to_keep = PANIC_LINES;
        }
        if self.panic_lines_to_keep > 0 {
            self.panic_lines_to_keep -= 1;
            self.panic_lines.push(line.to_owned());
        }
    }
}

/// Removes colour escape sequences (ECMA-48, Select Graphic Rendition).
fn strip_colours(line: &str) -> String {
    let mut parts = line.split("\x1b[");
    let mut plain = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        plain.push_str(part.split_once('m').map_or(part, |(_, rest)| rest));
    }
    plain
}

fn lines(from: impl Read) -> impl Iterator<Item = String> {
    // A read error means that the process has exited. Its exit status reports the failure.
    BufReader::new(from)
        .split(b'\n')
        .map_while(Result::ok)
        .map(|line| String::from_utf8_lossy(&line).into_owned())
}

/// Locks a mutex, even if another thread has panicked.
pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Replaces this process with the command, so that the command receives signals and controls the terminal.
#[cfg(unix)]
pub(crate) fn exec(command: &mut Command) -> Result<()> {
    use std::os::unix::process::CommandExt;
    let error = command.exec();
    Err(error).with_context(|| format!("cannot start {}", command.get_program().display()))
}

#[cfg(not(unix))]
pub(crate) fn exec(command: &mut Command) -> Result<()> {
    run(command)
}

/// Sets the nice value of the current thread, which the threads and processes that it starts inherit. Only Linux
/// has a value per thread, so this does nothing elsewhere.
pub(crate) fn lower_priority(_nice: i32) {
    // This fails if the priority is lower already.
    #[cfg(target_os = "linux")]
    let _ = rustix::process::setpriority_process(None, _nice);
}

/// Makes this process, and a program that replaces it, receive SIGTERM when its parent exits. Only Linux supports that.
pub(crate) fn end_with_parent() {
    // This fails only for an invalid signal.
    #[cfg(target_os = "linux")]
    let _ = rustix::process::set_parent_process_death_signal(Some(rustix::process::Signal::TERM));
}

/// Returns the width of the terminal on standard error, if it is known.
pub(crate) fn terminal_columns() -> Option<u16> {
    #[cfg(target_os = "linux")]
    if let Ok(size) = rustix::termios::tcgetwinsize(stderr())
        && size.ws_col > 0
    {
        return Some(size.ws_col);
    }
    None
}

/// Returns the standard output of a program without trailing whitespace, or `None` if it is missing or fails.
pub(crate) fn stdout_of(program: impl AsRef<OsStr>, arguments: &[&str]) -> Option<String> {
    let output = Command::new(program).args(arguments).stderr(Stdio::null()).output().ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim_end().to_owned())
}

/// Searches the directories in `path` for an executable, as a shell does.
pub(crate) fn find(name: &str, path: Option<&OsStr>) -> Option<PathBuf> {
    let file = format!("{name}{}", env::consts::EXE_SUFFIX);
    let folders = path.map(env::split_paths).into_iter().flatten();
    folders.map(|folder| folder.join(&file)).find(|candidate| is_program(candidate))
}

#[cfg(unix)]
fn is_program(path: &Path) -> bool {
    use std::os::unix::fs::PermissionsExt;
    path.metadata().is_ok_and(|data| data.is_file() && data.permissions().mode() & 0o111 != 0)
}

#[cfg(not(unix))]
fn is_program(path: &Path) -> bool {
    path.is_file()
}

fn describe(command: &Command) -> String {
    let program = Path::new(command.get_program()).file_name().unwrap_or(command.get_program());
    let words = std::iter::once(program).chain(command.get_args());
    words.map(OsStr::to_string_lossy).collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn excerpts_keep_only_lines_around_errors() {
        let mut excerpts = Excerpts::default();
        for index in 0..100 {
            excerpts.add(&format!("test {index} ... ok"), false);
        }
        excerpts.add("\x1b[1m\x1b[91merror\x1b[0m\x1b[1m:\x1b[0m test failed", true);
        excerpts.add("Caused by:", true);
        excerpts.add("     Running the next", true);
        for index in 0..100 {
            excerpts.add(&format!("more {index} ... ok"), false);
        }
        let kept_lines = excerpts.kept_lines;
        assert_eq!(kept_lines.len(), EXCERPT_BEFORE + 3);
        assert_eq!(kept_lines[0], format!("test {} ... ok", 100 - EXCERPT_BEFORE));
        assert_eq!(
            kept_lines[EXCERPT_BEFORE..],
            ["error: test failed", "Caused by:", "     Running the next"]
        );
    }

    #[test]
    fn panic_is_kept_despite_later_output() {
        let mut excerpts = Excerpts::default();
        excerpts.add("thread 'a' panicked at a.rs:1", false);
        for index in 1..100 {
            excerpts.add(&index.to_string(), false);
        }
        assert_eq!(excerpts.panic_lines, ["thread 'a' panicked at a.rs:1", "1", "2", "3", "4"]);
    }

    #[cfg(unix)]
    #[test]
    fn failed_command_reports_its_error_lines() {
        let script = "echo one; echo two >&2; echo 'error: test failed' >&2; echo 'died of it' >&2; exit 3";
        let mut seen = Vec::new();
        let outcome =
            run_and_read_output(Command::new("sh").args(["-c", script]), |line| seen.push(line.to_owned()))
                .unwrap();
        assert!(!outcome.succeeded);
        assert_eq!(seen, ["one"]);
        let errors: Vec<&String> = outcome.error_lines.iter().filter(|line| *line != "one").collect();
        assert_eq!(errors, ["two", "error: test failed", "died of it"]);
    }
}
