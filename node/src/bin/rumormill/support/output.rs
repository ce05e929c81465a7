//! Output to stdout: aligned tables, coloured on a terminal, and print macros that do not panic on a closed
//! pipe.

use anstream::stream::RawStream;
use anstream::{AutoStream, ColorChoice};
use anstyle::{AnsiColor, Style};
use anyhow::Context;
use rumormill_api::duration;
use std::io::{self, Write, stdout};
use std::time::{SystemTime, UNIX_EPOCH};
use unicode_width::UnicodeWidthStr;

/// Headings of the columns whose values are coloured.
const COLOURED: [&str; 2] = ["STATUS", "HEALTH"];

/// Returns `true` if `stream` is a terminal, unless `NO_COLOR`, `CLICOLOR_FORCE` or `TERM=dumb` decides otherwise.
pub(crate) fn is_coloured(stream: &impl RawStream) -> bool {
    AutoStream::choice(stream) != ColorChoice::Never
}

/// Formats a heading and rows as a table. The rows are sorted in natural order, and each column is as wide as its
/// widest cell on a terminal.
pub(crate) fn table<const N: usize>(heading: [&str; N], rows: &[[String; N]]) -> String {
    let mut rows = rows.to_vec();
    rows.sort_by_cached_key(|row| row.each_ref().map(|cell| natural_sort_key(cell)));
    format_table(heading, &rows, is_coloured(&stdout()))
}

/// Returns a sort key in which numbers compare by value, so that `n2` precedes `n10`. The original text breaks
/// ties, such as that between `n02` and `n2`.
pub(crate) fn natural_sort_key(text: &str) -> (Vec<u8>, String) {
    let mut key = Vec::new();
    for run in text.as_bytes().chunk_by(|a, b| a.is_ascii_digit() == b.is_ascii_digit()) {
        let digits = &run[run.iter().take_while(|byte| **byte == b'0').count()..];
        if run[0].is_ascii_digit() {
            // The `0` keeps numbers in their place among other characters. A longer number is greater.
            key.push(b'0');
            key.extend(digits.len().to_be_bytes());
        }
        key.extend(digits);
    }
    (key, text.to_owned())
}

fn format_table<const N: usize>(heading: [&str; N], rows: &[[String; N]], coloured: bool) -> String {
    let width = |column: usize| {
        let cells = rows.iter().map(|row| row[column].width());
        cells.chain([heading[column].width()]).max().unwrap_or(0)
    };
    let widths: Vec<usize> = (0..N).map(width).collect();
    let line = |cells: [&str; N], style: &dyn Fn(usize) -> Style| {
        // Stop at the last non-empty cell to avoid trailing whitespace.
        let last = cells.iter().rposition(|cell| !cell.is_empty()).unwrap_or(0);
        let mut line = String::new();
        for (column, cell) in cells.iter().enumerate().take(last + 1) {
            let style = if coloured { style(column) } else { Style::new() };
            let gap = if column == last { 0 } else { widths[column] - cell.width() + 2 };
            line.push_str(&format!("{style}{cell}{style:#}{:gap$}", ""));
        }
        line.push('\n');
        line
    };
    let mut text = line(heading, &|_| Style::new().bold());
    for row in rows {
        let style = |column: usize| {
            if COLOURED.contains(&heading[column]) { status_style(&row[column]) } else { Style::new() }
        };
        text.push_str(&line(row.each_ref().map(String::as_str), &style));
    }
    text
}

/// Replaces the characters that would control a terminal, except for line feeds and tabs.
pub(crate) fn replace_control_characters(text: &str) -> String {
    text.replace(|c: char| c.is_control() && c != '\n' && c != '\t', "\u{fffd}")
}

/// Formats the time since a Unix time in milliseconds.
pub(crate) fn format_age(at_ms: u64) -> String {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_millis();
    format_age_of(u64::try_from(now).unwrap_or(u64::MAX).saturating_sub(at_ms))
}

/// Formats the age of an event, such as `3 min ago`.
pub(crate) fn format_age_of(age_ms: u64) -> String {
    format!("{} ago", duration::coarse(age_ms))
}

/// Returns the style for a member status or service health.
fn status_style(word: &str) -> Style {
    let of = |colour: AnsiColor| colour.on_default();
    match word {
        "alive" | "up" | "passed" | "committed" | "current" => of(AnsiColor::Green),
        "joining" | "suspect" | "leaving" | "degraded" | "started" | "running" => of(AnsiColor::Yellow),
        "down" | "failed" | "rejected" | "failing" | "modified" | "no-consumer" => of(AnsiColor::Red),
        "left" => Style::new().dimmed(),
        _ => Style::new(),
    }
}

/// Writes `text` to stdout and flushes it. If the reader has closed the pipe, as `head` does, the text is discarded, so
/// that the command still finishes and reports its own exit status.
pub(crate) fn print(text: &str) -> anyhow::Result<()> {
    print_bytes(text.as_bytes())
}

/// Like [`print`](fn@print), but for binary data.
pub(crate) fn print_bytes(bytes: &[u8]) -> anyhow::Result<()> {
    write_to_stdout(bytes).map(drop)
}

/// Writes a part of a stream, whose only purpose is its output. Exits with status 0 if the reader has closed the pipe.
pub(crate) fn print_streaming(text: &str) -> anyhow::Result<()> {
    match write_to_stdout(text.as_bytes())? {
        Reader::Open => Ok(()),
        Reader::Closed => std::process::exit(0),
    }
}

enum Reader {
    Open,
    Closed,
}

fn write_to_stdout(bytes: &[u8]) -> anyhow::Result<Reader> {
    let mut out = stdout().lock();
    match out.write_all(bytes).and_then(|()| out.flush()) {
        Ok(()) => Ok(Reader::Open),
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(Reader::Closed),
        Err(error) => Err(error).context("failed to write to stdout"),
    }
}

/// Replaces `std::println!`, which panics if stdout is closed.
macro_rules! println {
    () => { $crate::support::output::print_or_exit("\n") };
    ($($text:tt)*) => { $crate::support::output::print_or_exit(&format!("{}\n", format_args!($($text)*))) };
}

/// Replaces `std::print!`, which panics if stdout is closed.
macro_rules! print {
    ($($text:tt)*) => { $crate::support::output::print_or_exit(&format!($($text)*)) };
}

/// Replaces `std::eprintln!` with a version that ignores write errors.
macro_rules! eprintln {
    ($($text:tt)*) => { drop(std::io::Write::write_fmt(&mut std::io::stderr(), format_args!("{}\n", format_args!($($text)*)))) };
}

pub(crate) fn print_or_exit(text: &str) {
    if let Err(error) = print_streaming(text) {
        eprintln!("error: {error:#}");
        std::process::exit(1);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn natural_order_compares_numbers_by_value() {
        let sorted = [
            "",
            "0",
            "9",
            "10",
            "n",
            "n-3",
            "n02",
            "n2",
            "n2a9",
            "n2a10",
            "n10",
            "n99999999999999999999",
            "na",
        ];
        assert!(sorted.is_sorted_by(|a, b| natural_sort_key(a) < natural_sort_key(b)));
    }

    #[test]
    fn columns_align() {
        let rows = [["a".to_owned(), "1".to_owned()], ["longer".to_owned(), "22".to_owned()]];
        assert_eq!(format_table(["NAME", "N"], &rows, false), "NAME    N\na       1\nlonger  22\n");
    }

    #[test]
    fn wide_and_combining_characters_keep_column_alignment() {
        let rows = [["日本語", "1"], ["e\u{301}", "2"], ["🦀", "3"]].map(|row| row.map(str::to_owned));
        assert_eq!(
            format_table(["KEY", "N"], &rows, false),
            "KEY     N\n日本語  1\ne\u{301}       2\n🦀      3\n"
        );
    }

    #[test]
    fn coloured_status_keeps_column_alignment() {
        let rows = [["a", "down", ""], ["down", "alive", "note"]].map(|row| row.map(str::to_owned));
        let heading = ["NODE", "STATUS", "NOTE"];
        let plain_text = "NODE  STATUS  NOTE\na     down\ndown  alive   note\n";
        assert_eq!(format_table(heading, &rows, false), plain_text);
        let coloured = format_table(heading, &rows, true);
        assert!(coloured.starts_with("\x1b[1mNODE\x1b[0m  \x1b[1mSTATUS\x1b[0m"), "{coloured:?}");
        assert!(coloured.contains("\na     \x1b[31mdown\x1b[0m\n"), "{coloured:?}");
        assert!(coloured.contains("\ndown  \x1b[32malive\x1b[0m   note\n"), "{coloured:?}");
    }
}
