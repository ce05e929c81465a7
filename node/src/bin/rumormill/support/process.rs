//! Runs one user-supplied program without a shell. Health checks, `--exec` and `--check` all use this module.
//!
//! The program leads its own process group, so that a timeout or a forced stop also ends the processes that it
//! started. It inherits the resource limits that this process was started with.

use super::transcript::ChildOutput;
use crate::os::file_limit;
use crate::os::process_group::{self, ProcessGroupGuard};
use anyhow::Context;
use std::ffi::OsStr;
use std::future::pending;
use std::path::Path;
use std::pin::pin;
use std::process::{ExitStatus, Stdio};
use std::time::Duration;
use tokio::io::{self, AsyncRead, AsyncReadExt, AsyncWriteExt};
use tokio::process::{Child, Command};
use tokio::time::{sleep, timeout};

/// Time between SIGTERM and SIGKILL. It lets wrappers such as `sudo` and `timeout` forward the signal.
pub(super) const KILL_GRACE: Duration = Duration::from_secs(1);

/// How long to keep reading after a program has exited. A process that left the group can keep the pipes open.
const OUTPUT_GRACE: Duration = Duration::from_millis(100);

/// A program with its arguments and environment.
pub(crate) struct Program {
    pub(crate) name: String,
    pub(crate) command: Command,
}

/// The purpose of a program, which determines its standard streams and the fate of its child processes.
#[derive(Clone, Copy)]
pub(crate) enum ProgramRole<'a> {
    /// A health check. The start of each output stream is captured, and its process group is killed when it
    /// ends. If this process receives SIGKILL, a running check continues without its time limit.
    Probe { output_bytes_max: usize },
    /// A command that reads `input` and shares this process's output. It may leave a daemon running.
    /// With `keeps_output`, the output passes through this process, and its end is captured.
    /// `on_start` receives its process ID.
    Action { input: &'a str, keeps_output: bool, on_start: &'a (dyn Fn(u32) + Sync) },
}

pub(crate) enum ExitCause {
    Exited(ExitStatus),
    TimedOut(Duration),
    Cancelled,
}

pub(crate) struct FinishedProgram {
    pub(crate) exit_cause: ExitCause,
    /// The captured output. For a probe, stderr precedes stdout.
    pub(crate) output: String,
}

impl Program {
    /// Creates a program from its name followed by its arguments. Panics if `words` is empty.
    pub(crate) fn new(words: &[impl AsRef<OsStr>]) -> Self {
        let (name, arguments) = words.split_first().expect("empty commands are rejected during parsing");
        let mut command = Command::from(file_limit::command_with_original_limit(name.as_ref()));
        command.args(arguments).kill_on_drop(true);
        Self { name: name.as_ref().display().to_string(), command }
    }

    /// Runs the program until it exits, `limit` elapses or `cancel` completes. Dropping the future kills it.
    pub(crate) async fn run(
        self,
        role: ProgramRole<'_>,
        limit: Option<Duration>,
        cancel: impl Future<Output = ()>,
    ) -> anyhow::Result<FinishedProgram> {
        let (mut child, group) = self.spawn(role)?;
        if let ProgramRole::Action { on_start, .. } = role
            && let Some(process_id) = child.id()
        {
            on_start(process_id);
        }
        let (input, bytes_max) = match role {
            ProgramRole::Probe { output_bytes_max } => ("", output_bytes_max),
            ProgramRole::Action { input, .. } => (input, 0),
        };
        let transcript = match role {
            ProgramRole::Action { keeps_output: true, .. } => Some(ChildOutput::start(&mut child)),
            _ => None,
        };
        let stdin = child.stdin.take();
        let stdout = child.stdout.take();
        let stderr = child.stderr.take();
        let mut out = Vec::new();
        let mut err = Vec::new();
        let end = {
            let feed = async {
                if let Some(mut stdin) = stdin {
                    // The program is not required to read its input.
                    let _ = stdin.write_all(input.as_bytes()).await;
                }
                pending().await
            };
            let mut read = pin!(async {
                tokio::join!(
                    capture_output_start(stdout, &mut out, bytes_max),
                    capture_output_start(stderr, &mut err, bytes_max)
                )
            });
            let mut wait = pin!(wait(child, group, role, limit, cancel));
            tokio::select! {
                never = feed => never,
                end = async {
                    tokio::select! {
                        _ = &mut read => wait.await,
                        end = &mut wait => {
                            let _ = timeout(OUTPUT_GRACE, read).await;
                            end
                        }
                    }
                } => end?,
            }
        };
        let output = match transcript {
            Some(transcript) => transcript.finish(OUTPUT_GRACE).await,
            None => format!("{} {}", String::from_utf8_lossy(&err), String::from_utf8_lossy(&out)),
        };
        Ok(FinishedProgram { exit_cause: end, output })
    }

    fn spawn(self, role: ProgramRole<'_>) -> anyhow::Result<(Child, ProcessGroupGuard)> {
        let Self { name, mut command } = self;
        let has_group = match role {
            ProgramRole::Probe { .. } => {
                command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
                // A check must not report to the service manager on behalf of the node.
                command.env_remove("NOTIFY_SOCKET");
                true
            }
            ProgramRole::Action { keeps_output, .. } => {
                command.stdin(Stdio::piped());
                if keeps_output {
                    command.stdout(Stdio::piped()).stderr(Stdio::piped());
                }
                // Only the terminal's foreground group can prompt for a password. Ctrl-C reaches all its members.
                !process_group::is_in_foreground()
            }
        };
        let hint = if name.contains(' ') { " (no shell is used; pass each argument separately)" } else { "" };
        process_group::spawn(&mut command, has_group).with_context(|| format!("cannot start '{name}'{hint}"))
    }
}

async fn wait(
    mut child: Child,
    group: ProcessGroupGuard,
    role: ProgramRole<'_>,
    limit: Option<Duration>,
    cancel: impl Future<Output = ()>,
) -> io::Result<ExitCause> {
    let is_action = matches!(role, ProgramRole::Action { .. });
    let expiry = async {
        let Some(limit) = limit else { return pending().await };
        sleep(limit).await;
        limit
    };
    let end = tokio::select! {
        biased;
        status = child.wait() => ExitCause::Exited(status?),
        limit = expiry => ExitCause::TimedOut(limit),
        () = cancel => ExitCause::Cancelled,
    };
    match end {
        ExitCause::Exited(_) if is_action => group.disarm(),
        _ if is_action && group.terminate(&child) => drop(timeout(KILL_GRACE, child.wait()).await),
        _ => {}
    }
    // Dropping the group and the child kills them. The runtime then reaps the child.
    Ok(end)
}

/// Appends the first `bytes_max` bytes from `pipe` to `head`. The rest is discarded, so the writer never blocks.
async fn capture_output_start(
    pipe: Option<impl AsyncRead + Unpin>,
    head: &mut Vec<u8>,
    bytes_max: usize,
) -> io::Result<()> {
    if let Some(mut pipe) = pipe {
        (&mut pipe).take(bytes_max as u64).read_to_end(head).await?;
        io::copy(&mut pipe, &mut io::sink()).await?;
    }
    Ok(())
}

/// Substitutes `path` for `{}` in `words`, or appends it if there is no placeholder. A check without the path
/// would silently validate the old file.
pub(crate) fn substitute_path_placeholder(words: &[String], path: &Path) -> Vec<String> {
    let last = words.iter().all(|word| !word.contains("{}")).then_some("{}");
    words
        .iter()
        .map(String::as_str)
        .chain(last)
        .map(|word| word.replace("{}", &path.to_string_lossy()))
        .collect()
}
