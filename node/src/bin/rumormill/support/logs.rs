//! Log output, with a filter that can be changed at run time.
//!
//! Logs go to stderr, so that stdout contains only command output. Logging never blocks a node: if the reader
//! stalls or the disk is full, lines are dropped and counted.

use super::output;
use crate::args::LogFormat;
use crate::args::parse;
use rumormill_node::LogControl;
use std::io::{self, Write, stderr};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use tracing_appender::non_blocking::{ErrorCounter, NonBlockingBuilder, WorkerGuard};
use tracing_subscriber::filter::{LevelFilter, Targets};
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::util::SubscriberInitExt;
use tracing_subscriber::{Registry, reload};

/// Maximum number of buffered log lines. This is a few hundred kilobytes, or several minutes of typical
/// output.
const LINES_MAX: usize = 2_048;

/// A guard that flushes buffered lines when dropped, waiting up to one second for the reader.
pub(crate) type FlushGuard = WorkerGuard;

/// A handle for changing the log filter and reading the number of dropped lines.
#[derive(Debug)]
pub(crate) struct LogHandle {
    /// Number of lines dropped because the buffer was full.
    dropped_lines: ErrorCounter,
    /// Number of lines dropped because the write failed.
    failed_writes: Arc<AtomicU64>,
    filter: Mutex<String>,
    filter_handle: reload::Handle<Targets, Registry>,
}

/// Installs the global logger. The filter is `wanted` if given, otherwise `RUST_LOG`, otherwise `default`.
///
/// # Errors
/// If the filter is invalid, returns its source (such as `--log`) and a message that describes the valid
/// syntax.
pub(crate) fn install_logger(
    wanted: Option<&str>,
    format: LogFormat,
    default: &str,
) -> Result<(Arc<LogHandle>, FlushGuard), (&'static str, String)> {
    let from_environment = std::env::var("RUST_LOG").ok().filter(|filter| !filter.is_empty());
    let (wanted, named) = match (wanted, from_environment) {
        (Some(wanted), _) => (wanted.to_owned(), "--log"),
        (None, Some(filter)) => (filter, "RUST_LOG"),
        (None, None) => (default.to_owned(), "the default"),
    };
    let filter = parse_filter(&wanted).map_err(|why| (named, why))?;
    let (filter, handle) = reload::Layer::new(filter);
    let registry = tracing_subscriber::registry().with(filter);
    let failed_writes = Arc::default();
    let to = LossyLineWriter {
        output: stderr(),
        failed_writes: Arc::clone(&failed_writes),
        has_partial_line: false,
    };
    let (writer, written) = NonBlockingBuilder::default().buffered_lines_limit(LINES_MAX).finish(to);
    let dropped = writer.error_counter();
    let lines = tracing_subscriber::fmt::layer().with_writer(writer);
    match format {
        LogFormat::Text => {
            registry.with(lines.with_ansi(output::is_coloured(&stderr())).with_target(false)).init()
        }
        LogFormat::Json => registry.with(lines.json().flatten_event(true)).init(),
    }
    Ok((
        Arc::new(LogHandle {
            dropped_lines: dropped,
            failed_writes,
            filter: Mutex::new(wanted),
            filter_handle: handle,
        }),
        written,
    ))
}

impl LogControl for LogHandle {
    fn filter(&self) -> String {
        self.filter.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    fn dropped(&self) -> u64 {
        self.dropped_lines.dropped_lines() as u64 + self.failed_writes.load(Ordering::Relaxed)
    }

    fn set_filter(&self, filter: &str) -> Result<(), String> {
        let parsed = parse_filter(filter)?;
        self.filter_handle.reload(parsed).map_err(|error| error.to_string())?;
        *self.filter.lock().unwrap_or_else(PoisonError::into_inner) = filter.to_owned();
        Ok(())
    }
}

/// A line writer that counts failed writes instead of returning errors.
#[derive(Debug)]
struct LossyLineWriter<W> {
    output: W,
    failed_writes: Arc<AtomicU64>,
    /// Whether the last write failed and may have left a partial line in the output.
    has_partial_line: bool,
}

impl<W: Write> Write for LossyLineWriter<W> {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        let end = if self.has_partial_line { "\n" } else { "" };
        self.has_partial_line =
            self.output.write_all(end.as_bytes()).and_then(|()| self.output.write_all(line)).is_err();
        self.failed_writes.fetch_add(self.has_partial_line.into(), Ordering::Relaxed);
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.output.flush()
    }
}

/// Dependencies that emit logs. A filter that names any other external crate is rejected, because a typo
/// would otherwise silently match nothing.
const LIBRARIES: [&str; 10] = [
    "axum",
    "hyper",
    "hyper_util",
    "mio",
    "rustls",
    "tokio",
    "tokio_tungstenite",
    "tower",
    "tungstenite",
    "want",
];

/// Parses a log filter: either a level, or a comma-separated list of levels, modules and `module=level`
/// pairs.
pub(crate) fn parse_filter(wanted: &str) -> Result<Targets, String> {
    let wanted_items =
        parse::trim_and_unquote(wanted).split(',').map(|item| item.replace(char::is_whitespace, ""));
    let items: Vec<String> = wanted_items.filter(|item| !item.is_empty()).collect();
    let is_level = |item: &str| item.parse::<LevelFilter>().is_ok();
    let is_module = |item: &str| {
        let library = item.split("::").next().unwrap_or_default();
        library.starts_with("rumormill") || LIBRARIES.contains(&library)
    };
    let is_known = |item: &String| match item.split_once('=') {
        Some((module, level)) => is_module(module) && is_level(level),
        None => is_level(item) || is_module(item),
    };
    let filter = match &items[..] {
        // A single level applies to Rumormill only. Dependencies stay at `warn`.
        [level] if is_level(level) => format!("warn,rumormill_node={level},rumormill={level}"),
        _ => items.join(","),
    };
    let is_valid = !items.is_empty() && items.iter().all(is_known);
    let filter = if is_valid { filter.parse().ok() } else { None };
    filter.ok_or_else(|| {
        format!(
            "'{wanted}' is not a valid log filter; use off, error, warn, info, debug, trace, or a list such as \
             rumormill_node=debug,warn"
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn filter_is_normalised_and_unknown_targets_are_rejected() {
        for (wanted, expected) in [
            ("info ", "warn,rumormill_node=info,rumormill=info"),
            ("\"info\"", "warn,rumormill_node=info,rumormill=info"),
            ("WARN", "warn,rumormill_node=warn,rumormill=warn"),
            ("warn,", "warn,rumormill_node=warn,rumormill=warn"),
            ("rumormill_node = debug , warn", "rumormill_node=debug,warn"),
            ("hyper", "hyper"),
            ("rumormill_node::net=trace", "rumormill_node::net=trace"),
        ] {
            assert_eq!(parse_filter(wanted), Ok(expected.parse().expect("valid filter")), "{wanted}");
        }
        for wanted in ["", "info.", "verbose", "inof,warn", "rumormill=loud", "ruormill_node=debug", "\"\""] {
            assert!(parse_filter(wanted).is_err(), "{wanted}");
        }
    }

    #[test]
    fn output_resumes_on_new_line_after_failed_write() {
        let mut full = [0; 10];
        let mut roomy = [0; 8];
        let mut lines =
            LossyLineWriter { output: &mut full[..], failed_writes: Arc::default(), has_partial_line: false };
        for line in ["first\n", "second\n", "third\n"] {
            lines.write_all(line.as_bytes()).expect("write errors are not propagated");
        }
        lines.output = &mut roomy;
        lines.write_all(b"fourth\n").expect("write errors are not propagated");
        assert_eq!(lines.failed_writes.load(Ordering::Relaxed), 2);
        assert_eq!((&full, &roomy), (b"first\nseco", b"\nfourth\n"));
    }
}
