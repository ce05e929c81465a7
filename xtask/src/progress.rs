//! Displays the progress of long-running steps.
//!
//! A line is printed when a step starts and when it ends. In between, a terminal shows a status line, and
//! other outputs get a line at intervals. The state is global because steps run concurrently.

use std::{
    env,
    fmt::Write as _,
    io::{IsTerminal, Write as _, stderr},
    sync::{Mutex, MutexGuard, Once, PoisonError},
    thread,
    time::{Duration, Instant},
};

/// Interval at which the status line is redrawn on a terminal.
const TICK_TERMINAL: Duration = Duration::from_millis(200);
/// Interval at which progress is logged without a terminal, so that a long step does not appear to hang.
const TICK_PLAIN: Duration = Duration::from_secs(20);
/// Maximum width of the status line. A wrapped line could not be redrawn.
const LINE_COLUMNS: usize = 79;

/// A handle to the global progress display.
pub(crate) struct Progress(());

static STATE: Mutex<State> = Mutex::new(State { is_terminal: false, rows: Vec::new(), next_id: 0 });

struct State {
    is_terminal: bool,
    rows: Vec<Row>,
    next_id: u64,
}

struct Row {
    id: u64,
    name: String,
    status: String,
    started: Instant,
}

/// A handle with which a running step reports its progress.
pub(crate) struct Step {
    id: u64,
}

impl Progress {
    pub(crate) fn new() -> Self {
        static STARTED: Once = Once::new();
        STARTED.call_once(|| {
            let is_terminal = stderr().is_terminal()
                && env::var_os("CI").is_none()
                && env::var_os("TERM").is_none_or(|term| term != "dumb");
            state().is_terminal = is_terminal;
            let tick = if is_terminal { TICK_TERMINAL } else { TICK_PLAIN };
            // The thread runs until the program exits. It prints nothing while no step is running.
            thread::spawn(move || {
                loop {
                    thread::sleep(tick);
                    state().redraw();
                }
            });
        });
        Self(())
    }

    /// Runs `work` on this thread as the step `name`. `about` describes the step and its expected duration.
    pub(crate) fn run<T>(
        &self,
        name: &str,
        about: &str,
        work: impl FnOnce(&Step) -> anyhow::Result<T>,
    ) -> anyhow::Result<T> {
        let started = Instant::now();
        let step = {
            let mut state = state();
            state.print(&format!("  {name}: {about}"));
            let id = state.next_id;
            state.next_id += 1;
            state.rows.push(Row { id, name: name.to_owned(), status: String::new(), started });
            Step { id }
        };
        let result = work(&step);
        let mut state = state();
        state.rows.retain(|row| row.id != step.id);
        let outcome = if result.is_ok() { "done" } else { "FAILED" };
        state.print(&format!("  {name}: {outcome} after {}", format_duration(started.elapsed())));
        result
    }

    /// Prints a line above the status line.
    pub(crate) fn print(&self, line: &str) {
        state().print(line);
    }
}

impl Step {
    /// Sets the progress text of this step.
    pub(crate) fn set_status(&self, text: &str) {
        let mut state = state();
        if let Some(row) = state.rows.iter_mut().find(|row| row.id == self.id) {
            text.clone_into(&mut row.status);
        }
    }
}

impl State {
    fn print(&mut self, line: &str) {
        self.clear_line();
        eprintln!("{line}");
    }

    fn clear_line(&self) {
        if self.is_terminal {
            eprint!("\r\x1b[2K");
            // A closed terminal must not stop the work.
            let _ = stderr().flush();
        }
    }

    fn redraw(&self) {
        if self.rows.is_empty() {
            return;
        }
        if self.is_terminal {
            eprint!("\r\x1b[2K{}", status_line(&self.rows, LINE_COLUMNS));
            let _ = stderr().flush();
        } else {
            for row in &self.rows {
                eprintln!("  {}: {} {}", row.name, format_duration(row.started.elapsed()), row.status);
            }
        }
    }
}

fn status_line(rows: &[Row], columns: usize) -> String {
    let each = columns / rows.len().max(1);
    let mut line = String::new();
    for row in rows {
        let mut part = format!("{} {}", row.name, format_duration(row.started.elapsed()));
        let _ = write!(part, " {}", row.status);
        let shown: String = part.chars().take(each.saturating_sub(3)).collect();
        if !line.is_empty() {
            line.push_str(" | ");
        }
        line.push_str(shown.trim_end());
    }
    line
}

/// Formats a duration in seconds, or in minutes and seconds from one minute on.
pub(crate) fn format_duration(time: Duration) -> String {
    let seconds = time.as_secs();
    if seconds >= 60 {
        format!("{} min {:02} s", seconds / 60, seconds % 60)
    } else if seconds >= 10 {
        format!("{seconds} s")
    } else {
        format!("{:.1} s", time.as_secs_f64())
    }
}

/// Locks the state. Poisoning is ignored, so that other steps continue after one has panicked.
fn state() -> MutexGuard<'static, State> {
    STATE.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_are_formatted_by_magnitude() {
        assert_eq!(format_duration(Duration::from_millis(1_240)), "1.2 s");
        assert_eq!(format_duration(Duration::from_secs(42)), "42 s");
        assert_eq!(format_duration(Duration::from_secs(125)), "2 min 05 s");
    }

    #[test]
    fn status_line_divides_width_between_steps() {
        let row = |name: &str| Row {
            id: 0,
            name: name.to_owned(),
            status: "x".repeat(100),
            started: Instant::now(),
        };
        let line = status_line(&[row("trunk"), row("node")], LINE_COLUMNS);
        assert!(line.len() <= LINE_COLUMNS, "{line}");
        assert!(line.contains("trunk"), "{line}");
        assert!(line.contains(" | node"), "{line}");
    }
}
