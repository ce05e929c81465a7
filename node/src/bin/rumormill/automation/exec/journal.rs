//! Records the value of each key for which the `--exec` command last ran.
//!
//! The `--state` file is in JSON Lines format. A [`JournalHeader`] is followed by one `[key, record]` line before
//! and one after each run. The record is `null` once a deletion has been processed. The last line for a key
//! takes precedence.

use crate::support::exit::ExitError;
use crate::support::locked_file::LockedFile;
use anyhow::{Context, ensure};
use rumormill_agent::fleet::Bundle;
use rumormill_agent::keys::reserved::{is_reserved, is_watched};
use rumormill_api::exact::EntryView;
use rumormill_core::Kind;
use rumormill_core::store::{JsonForm, to_compact_json};
use rumormill_node::atomic_file::{self, PRIVATE};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Write};
use xxhash_rust::xxh3::xxh3_128;

const FORMAT: u32 = 1;

/// The file is compacted once the number of appended lines reaches the number of keys plus this slack.
const SLACK_LINES: usize = if cfg!(test) { 4 } else { 1_000 };

#[derive(Serialize, Deserialize)]
struct JournalHeader {
    #[serde(rename = "rumormill_watch")]
    format_version: u32,
    prefix: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct RunRecord {
    pub(super) kind: Kind,
    /// Hash of the processed value, or `None` if the run has not completed successfully.
    #[serde(rename = "done")]
    processed_value_hash: Option<String>,
}

impl RunRecord {
    /// Returns the record of a run in progress. It matches no value, because a failed or interrupted run may
    /// have had partial effects and must be repeated.
    pub(super) fn in_progress(kind: Kind) -> Self {
        Self { kind, processed_value_hash: None }
    }

    pub(super) fn completed(entry: &EntryView) -> Self {
        // A hash map has another order in each write. A bundle has a fixed one, which existing state files have recorded.
        let text = match Bundle::parse(entry.value.0.get()) {
            Some(_) => entry.value.0.get().to_owned(),
            None => to_compact_json(&entry.value.0, JsonForm::Canonical),
        };
        Self { kind: entry.kind, processed_value_hash: Some(format!("{:032x}", xxh3_128(text.as_bytes()))) }
    }
}

pub(super) struct RunJournal {
    watched_prefix: String,
    records: BTreeMap<String, RunRecord>,
    file: Option<LockedFile>,
    is_new: bool,
    /// Number of lines that can be appended before the file is rewritten. It starts at zero because an
    /// existing file may end in a partial line.
    appends_until_rewrite: usize,
}

impl RunJournal {
    pub(super) fn open(prefix: &str, file: Option<LockedFile>) -> anyhow::Result<Self> {
        let mut records = None;
        if let Some(path) = file.as_ref().map(LockedFile::path).filter(|path| path.exists()) {
            let bytes = fs::read(path).with_context(|| format!("failed to read {}", path.display()))?;
            let refuse = |why| {
                ExitError::usage(format!("{}: {why}; pass a different file to --state", path.display()))
            };
            records = parse_state_file(prefix, &bytes).map_err(refuse)?;
        }
        let is_new = records.is_none();
        let mut records = records.unwrap_or_default();
        // Releases before 0.6.0 recorded reserved keys, which would now appear to have been deleted.
        records.retain(|key, _| !is_reserved(key) || is_watched(key, prefix));
        Ok(Self { watched_prefix: prefix.to_owned(), records, file, is_new, appends_until_rewrite: 0 })
    }

    /// Returns `true` if there was no saved state to resume from.
    pub(super) fn is_new(&self) -> bool {
        self.is_new
    }

    pub(super) fn file(&self) -> Option<&LockedFile> {
        self.file.as_ref()
    }

    pub(super) fn keys(&self) -> impl Iterator<Item = &String> {
        self.records.keys()
    }

    pub(super) fn record(&self, key: &str) -> Option<&RunRecord> {
        self.records.get(key)
    }

    /// Marks `entries` as processed without running the command.
    pub(super) fn mark_as_processed<'a>(
        &mut self,
        entries: impl Iterator<Item = &'a EntryView>,
    ) -> anyhow::Result<()> {
        self.records.extend(entries.map(|entry| (entry.key.clone(), RunRecord::completed(entry))));
        self.append_or_rewrite(None)
    }

    pub(super) fn set_record(&mut self, key: &str, record: Option<RunRecord>) -> anyhow::Result<()> {
        let line = to_json_line(&(key, &record));
        insert_or_remove_record(&mut self.records, key.to_owned(), record);
        self.append_or_rewrite(Some(&line))
    }

    /// Appends the line `new` to the file. Rewrites the whole file instead if there is no new line,
    /// compaction is due or appending fails.
    fn append_or_rewrite(&mut self, new: Option<&str>) -> anyhow::Result<()> {
        let Some(file) = &self.file else { return Ok(()) };
        if self.appends_until_rewrite > 0 && new.is_some_and(|line| append_line(file, line).is_ok()) {
            self.appends_until_rewrite -= 1;
            return Ok(());
        }
        let mut text =
            to_json_line(&JournalHeader { format_version: FORMAT, prefix: self.watched_prefix.clone() });
        text.extend(self.records.iter().map(|record| to_json_line(&record)));
        self.appends_until_rewrite = self.records.len() + SLACK_LINES;
        let written = file
            .write_temporary(&text, None, PRIVATE)
            .and_then(|draft| atomic_file::replace(draft, file.path()));
        written.with_context(|| format!("failed to write {}", file.path().display()))
    }
}

fn append_line(file: &LockedFile, line: &str) -> io::Result<()> {
    let mut file = File::options().append(true).open(file.path())?;
    file.write_all(line.as_bytes())?;
    file.sync_data()
}

fn to_json_line(value: &impl Serialize) -> String {
    serde_json::to_string(value).expect("records always encode") + "\n"
}

fn insert_or_remove_record(
    records: &mut BTreeMap<String, RunRecord>,
    key: String,
    record: Option<RunRecord>,
) {
    match record {
        Some(record) => records.insert(key, record),
        None => records.remove(&key),
    };
}

/// Parses a state file, ignoring a partial last line. Returns `None` for an empty file, such as one created
/// by `mktemp`.
fn parse_state_file(prefix: &str, bytes: &[u8]) -> anyhow::Result<Option<BTreeMap<String, RunRecord>>> {
    let mut lines = bytes.split_inclusive(|byte| *byte == b'\n');
    let Some(first) = lines.next() else { return Ok(None) };
    let header: JournalHeader = serde_json::from_slice(first).context("not a watch state file")?;
    ensure!(header.format_version == FORMAT, "the state file was written by a newer version");
    ensure!(header.prefix == prefix, "the state file belongs to the prefix '{}'", header.prefix);
    let mut records = BTreeMap::new();
    for (line, number) in lines.filter(|line| line.ends_with(b"\n")).zip(2..) {
        let (key, record) =
            serde_json::from_slice(line).with_context(|| format!("line {number} is corrupt"))?;
        insert_or_remove_record(&mut records, key, record);
    }
    Ok(Some(records))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn state_file_is_compacted_and_survives_torn_write() {
        let folder = tempfile::tempdir().expect("a temporary directory");
        let path = folder.path().join("state");
        let stored = "{\"rumormill_watch\":1,\"prefix\":\"\"}\n[\"old\",{\"kind\":\"set\",\"done\":\"1\"}]\n[\"old\",nu";
        fs::write(&path, stored).expect("write file");
        let mut journal =
            RunJournal::open("", Some(LockedFile::acquire(&path).expect("lock file"))).expect("open journal");
        assert!(journal.record("old").is_some());
        for run in 0..20 {
            journal
                .set_record("key", (run % 2 == 0).then(|| RunRecord::in_progress(Kind::Register)))
                .expect("record run");
            let text = fs::read_to_string(&path).expect("read file");
            assert_eq!(
                parse_state_file("", text.as_bytes()).expect("valid").as_ref(),
                Some(&journal.records)
            );
            assert!(text.lines().count() <= 5 + SLACK_LINES, "{text}");
        }
    }
}
