//! Errors with a specific exit code, so that scripts can distinguish them. All other errors exit with status
//! 1.

use std::fmt;

/// An error message and the exit code to report it with.
#[derive(Debug)]
pub(crate) struct ExitError {
    /// Exit code of the process.
    pub(crate) code: u8,
    message: String,
}

impl ExitError {
    /// Creates an error with a status that one command documents. An empty message is not printed.
    pub(crate) fn with_code(code: u8, why: impl fmt::Display) -> anyhow::Error {
        Self { code, message: why.to_string() }.into()
    }

    /// Creates a usage error, which exits with status 2 like clap's own errors. The message should state
    /// which input is valid.
    pub(crate) fn usage(why: impl fmt::Display) -> anyhow::Error {
        Self { code: 2, message: why.to_string() }.into()
    }

    /// Creates a "not found" error, which exits with status 3.
    pub(crate) fn not_found(why: impl fmt::Display) -> anyhow::Error {
        Self { code: 3, message: why.to_string() }.into()
    }
}

impl fmt::Display for ExitError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl std::error::Error for ExitError {}
