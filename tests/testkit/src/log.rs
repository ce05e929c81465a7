//! Captures the output of a child process.

use anyhow::{Context, Result};
use std::fs::{self, File};
use std::io::{BufRead, BufReader, Read};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Arc, Mutex};
use std::thread;

/// Number of lines that are shown after a failure.
const TAIL_LINES: usize = 200;

#[derive(Debug)]
pub(crate) enum Log {
    /// One thread for each pipe appends complete lines to this string.
    Memory(Arc<Mutex<String>>),
    /// The process appends to this file, which needs no thread and outlasts a restart.
    File(PathBuf),
}

impl Log {
    /// Makes the command append its stdout and stderr to the file at `path`.
    pub(crate) fn redirect(command: &mut Command, path: &Path) -> Result<Self> {
        let file = File::options().create(true).append(true).open(path);
        let file = file.with_context(|| format!("failed to open {}", path.display()))?;
        command.stdout(file.try_clone()?).stderr(file);
        Ok(Self::File(path.to_owned()))
    }

    /// Reads the pipes in the background until they close.
    pub(crate) fn collect(pipes: Vec<Box<dyn Read + Send>>) -> Self {
        let text = Arc::new(Mutex::new(String::new()));
        for pipe in pipes {
            let text = Arc::clone(&text);
            thread::spawn(move || {
                for line in BufReader::new(pipe).split(b'\n').map_while(Result::ok) {
                    let mut text = text.lock().expect("no thread panics with the lock");
                    text.push_str(String::from_utf8_lossy(&line).trim_end());
                    text.push('\n');
                }
            });
        }
        Self::Memory(text)
    }

    pub(crate) fn has_open_pipes(&self) -> bool {
        match self {
            // Each thread holds a reference until its pipe closes.
            Self::Memory(text) => Arc::strong_count(text) > 1,
            Self::File(_) => false,
        }
    }

    pub(crate) fn text(&self) -> String {
        match self {
            Self::Memory(text) => text.lock().expect("no thread panics with the lock").clone(),
            Self::File(path) => {
                String::from_utf8_lossy(&fs::read(path).expect("the log file exists")).into_owned()
            }
        }
    }

    pub(crate) fn tail(&self) -> String {
        let text = self.text();
        let lines: Vec<&str> = text.lines().collect();
        lines[lines.len().saturating_sub(TAIL_LINES)..].join("\n")
    }
}
