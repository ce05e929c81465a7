//! The environment and the input of the `--exec` command.

use crate::support::connect::plain_text;
use crate::support::process::Program;
use rumormill_api::exact::EntryView;
use rumormill_core::Kind;
use serde_json::json;
use std::ffi::OsString;
use std::time::Duration;

/// Environment variables passed to the command. The first one is always set.
pub(crate) const VARIABLES: [&str; 4] =
    ["RUMORMILL_EVENT", "RUMORMILL_KEY", "RUMORMILL_KIND", "RUMORMILL_VALUE"];

/// Maximum size of a value passed in an environment variable. Every register value fits. Linux refuses to
/// execute a program if one variable reaches 128 KiB.
const VARIABLE_BYTES_MAX: usize = 64 * 1024;

/// One invocation of the command.
pub(super) struct ExecJob {
    pub(super) key: String,
    pub(super) kind: Kind,
    /// The current entry, or `None` if the key was deleted or has expired.
    pub(super) entry: Option<EntryView>,
    pub(super) purpose: JobPurpose,
    /// Backoff delay that preceded this attempt. It is zero for a first attempt.
    pub(super) retry_delay: Duration,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum JobPurpose {
    /// Applies an ordinary change.
    Update,
    Stage,
    Restore,
}

impl ExecJob {
    pub(super) fn for_rollout(entry: EntryView, purpose: JobPurpose) -> Self {
        Self {
            key: entry.key.clone(),
            kind: entry.kind,
            entry: Some(entry),
            purpose,
            retry_delay: Duration::ZERO,
        }
    }

    pub(super) fn to_program(&self, words: &[OsString]) -> Program {
        let [event, key, kind, value] = VARIABLES;
        let mut program = Program::new(words);
        let command = &mut program.command;
        command.env(event, if self.entry.is_some() { "change" } else { "gone" });
        command.env(key, &self.key).env(kind, self.kind.to_string());
        match self.entry.as_ref().map(|entry| plain_text(&entry.value)) {
            Some(text) if text.len() <= VARIABLE_BYTES_MAX && !text.contains('\0') => {
                command.env(value, text)
            }
            _ => command.env_remove(value),
        };
        program
    }

    pub(super) fn stdin_text(&self) -> String {
        let line = match &self.entry {
            Some(entry) => serde_json::to_string(entry).expect("an entry always encodes"),
            None => json!({ "key": self.key, "kind": self.kind, "gone": true }).to_string(),
        };
        line + "\n"
    }
}
