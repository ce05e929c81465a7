//! Interaction with an operator at a terminal: a progress line and a confirmation prompt. Both use stderr.

use super::exit::ExitError;
use anyhow::{Context, ensure};
use std::io::{IsTerminal, Write, stderr, stdin};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};
use tokio::time::sleep;

/// An operation that finishes within this time shows no progress.
const PROGRESS_DELAY: Duration = Duration::from_secs(1);

/// Interval at which the progress line is redrawn.
const REDRAW_INTERVAL: Duration = Duration::from_millis(200);

/// Interval at which an upload reports to a log. CI systems cancel jobs that print nothing for several minutes.
const LOG_INTERVAL: Duration = Duration::from_secs(15);

/// A line such as `restoring: 1200 of 5000 keys (24%)`. It appears only if stderr is a terminal and the operation
/// takes long, and it is erased when this value is dropped.
#[derive(Debug)]
pub(crate) struct Progress(Arc<Mutex<ProgressLine>>);

#[derive(Debug, Default)]
struct ProgressLine {
    processed: usize,
    /// Number of characters on the screen.
    drawn_width: usize,
    is_finished: bool,
}

impl Progress {
    /// Starts to count the keys that `activity` has processed, out of `total` if that is known.
    pub(crate) fn start_counter(activity: &'static str, total: Option<usize>) -> Self {
        Self::spawn_redraw_task(move |done| match total {
            Some(total) => format!("{activity}: {done} of {total} keys ({}%)", done * 100 / total.max(1)),
            None => format!("{activity}: {done} keys"),
        })
    }

    /// Starts to count the uploaded chunks. Without a terminal, it prints whole lines.
    pub(crate) fn start_upload(total: usize) -> Self {
        let describe =
            move |done| format!("uploading: {done} of {total} chunks ({}%)", done * 100 / total.max(1));
        let progress = Self::spawn_redraw_task(describe);
        if !stderr().is_terminal() {
            tokio::spawn(report(progress.0.clone(), move |done| eprintln!("{}", describe(done))));
        }
        progress
    }

    /// Starts to show the duration of an `activity` that is a single request.
    pub(crate) fn start_timer(activity: &'static str) -> Self {
        let started = Instant::now();
        Self::spawn_redraw_task(move |_| format!("{activity}: {} s", started.elapsed().as_secs()))
    }

    fn spawn_redraw_task(describe: impl Fn(usize) -> String + Send + 'static) -> Self {
        let progress = Self(Arc::default());
        if stderr().is_terminal() {
            tokio::spawn(draw(progress.0.clone(), describe));
        }
        progress
    }

    /// Adds to the number of processed keys or chunks.
    pub(crate) fn advance(&self, count: usize) {
        lock(&self.0).processed += count;
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        let mut line = lock(&self.0);
        line.is_finished = true;
        if line.drawn_width > 0 {
            overwrite_line(&" ".repeat(line.drawn_width));
        }
    }
}

async fn draw(line: Arc<Mutex<ProgressLine>>, describe: impl Fn(usize) -> String) {
    sleep(PROGRESS_DELAY).await;
    loop {
        {
            let mut line = lock(&line);
            if line.is_finished {
                return;
            }
            let text = describe(line.processed);
            line.drawn_width = text.len();
            overwrite_line(&text);
        }
        sleep(REDRAW_INTERVAL).await;
    }
}

/// Passes the count to `print` at intervals, until the operation ends.
async fn report(line: Arc<Mutex<ProgressLine>>, mut print: impl FnMut(usize)) {
    loop {
        sleep(LOG_INTERVAL).await;
        let line = lock(&line);
        if line.is_finished {
            return;
        }
        print(line.processed);
    }
}

fn lock(line: &Mutex<ProgressLine>) -> MutexGuard<'_, ProgressLine> {
    line.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Writes `text` and returns the cursor to the start of the line, so that a log message replaces the text.
fn overwrite_line(text: &str) {
    // A closed terminal must not interrupt the operation.
    let _ = stderr().write_all(format!("{text}\r").as_bytes());
}

/// Asks the operator to confirm `action`, such as "delete 3 keys". Commands skip this call if `--yes` is given.
///
/// # Errors
/// Fails if the operator declines, and with a usage error if there is no terminal.
pub(crate) fn confirm(action: &str) -> anyhow::Result<()> {
    if !stdin().is_terminal() || !stderr().is_terminal() {
        return Err(ExitError::usage(format!(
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

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn log_receives_the_count_until_the_operation_ends() {
        let progress = Progress(Arc::default());
        let mut counts = Vec::new();
        let reports = report(progress.0.clone(), |count| counts.push(count));
        let operation = async move {
            for _ in 0..2 {
                progress.advance(3);
                sleep(LOG_INTERVAL + Duration::from_secs(1)).await;
            }
            drop(progress);
        };
        tokio::join!(reports, operation);
        assert_eq!(counts, [3, 6]);
    }
}
