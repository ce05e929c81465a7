//! Interaction with an operator at a terminal: a progress line and a confirmation prompt. Both use stderr.

use super::exit::Exit;
use anyhow::{Context, ensure};
use std::io::{IsTerminal, Write, stderr, stdin};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};
use tokio::time::sleep;

/// An operation that finishes within this time shows no progress.
const PROGRESS_DELAY: Duration = Duration::from_secs(1);

/// Interval at which the progress line is redrawn.
const REDRAW_INTERVAL: Duration = Duration::from_millis(200);

/// A line such as `restoring: 1200 of 5000 keys (24%)`. It appears only if stderr is a terminal and the operation
/// takes long, and it is erased when this value is dropped.
#[derive(Debug)]
pub(crate) struct Progress(Arc<Mutex<Line>>);

#[derive(Debug, Default)]
struct Line {
    done: usize,
    /// Number of characters on the screen.
    width: usize,
    is_finished: bool,
}

impl Progress {
    /// Starts to count the keys that `activity` has processed, out of `total` if that is known.
    pub(crate) fn start(activity: &'static str, total: Option<usize>) -> Self {
        Self::spawn(move |done| match total {
            Some(total) => format!("{activity}: {done} of {total} keys ({}%)", done * 100 / total.max(1)),
            None => format!("{activity}: {done} keys"),
        })
    }

    /// Starts to show the duration of an `activity` that is a single request.
    pub(crate) fn waiting(activity: &'static str) -> Self {
        let started = Instant::now();
        Self::spawn(move |_| format!("{activity}: {} s", started.elapsed().as_secs()))
    }

    fn spawn(describe: impl Fn(usize) -> String + Send + 'static) -> Self {
        let progress = Self(Arc::default());
        if stderr().is_terminal() {
            tokio::spawn(draw(progress.0.clone(), describe));
        }
        progress
    }

    /// Adds `keys` to the number of processed keys.
    pub(crate) fn advance(&self, keys: usize) {
        lock(&self.0).done += keys;
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        let mut line = lock(&self.0);
        line.is_finished = true;
        if line.width > 0 {
            overwrite(&" ".repeat(line.width));
        }
    }
}

async fn draw(line: Arc<Mutex<Line>>, describe: impl Fn(usize) -> String) {
    sleep(PROGRESS_DELAY).await;
    loop {
        {
            let mut line = lock(&line);
            if line.is_finished {
                return;
            }
            let text = describe(line.done);
            line.width = text.len();
            overwrite(&text);
        }
        sleep(REDRAW_INTERVAL).await;
    }
}

fn lock(line: &Mutex<Line>) -> MutexGuard<'_, Line> {
    line.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Writes `text` and returns the cursor to the start of the line, so that a log message replaces the text.
fn overwrite(text: &str) {
    // A closed terminal must not interrupt the operation.
    let _ = stderr().write_all(format!("{text}\r").as_bytes());
}

/// Asks the operator to confirm `action`, such as "delete 3 keys". Commands skip this call if `--yes` is given.
///
/// # Errors
/// Fails if the operator declines, and with a usage error if there is no terminal.
pub(crate) fn confirm(action: &str) -> anyhow::Result<()> {
    if !stdin().is_terminal() || !stderr().is_terminal() {
        return Err(Exit::usage(format!(
            "refusing to {action} without confirmation; run the command in a terminal, or pass --yes"
        )));
    }
    write!(stderr(), "Do you want to {action}? [y/N] ").context("failed to write the prompt")?;
    let mut reply = String::new();
    stdin().read_line(&mut reply).context("failed to read the confirmation")?;
    if !reply.ends_with('\n') {
        eprintln!("");
    }
    ensure!(matches!(reply.trim().to_lowercase().as_str(), "y" | "yes"), "cancelled; nothing was changed");
    Ok(())
}
