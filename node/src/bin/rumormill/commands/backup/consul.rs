//! Converts the output of `consul kv export` to the entries of a backup.
//!
//! An export is one JSON array of keys, each with its flags and its value in Base64.

use super::file::BackupLine;
use crate::support::connect::count_with_noun;
use data_encoding::BASE64;
use rumormill_api::exact::Json;
use rumormill_core::Kind;
use rumormill_core::store::{Key, Value};
use rumormill_node::write::OWN_PREFIX;
use serde::Deserialize;
use serde::de::IgnoredAny;
use std::collections::BTreeSet;
use tracing::warn;

/// The converted content of an export.
#[derive(Debug, Default)]
pub(super) struct ConsulExport {
    pub(super) lines: Vec<BackupLine>,
    /// The name of each key that cannot be stored, with the reason.
    pub(super) unsupported_keys: Vec<String>,
    /// The keys in `lines` whose flags are not 0.
    keys_with_flags: Vec<String>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ConsulEntry {
    key: String,
    #[serde(default)]
    flags: u64,
    #[serde(rename = "value")]
    value_base64: String,
    /// Only Consul Enterprise exports a namespace and a partition.
    #[serde(default)]
    namespace: String,
    #[serde(default)]
    partition: String,
}

/// Returns `true` if `text` is an array with an entry that has `flags` and, unlike a backup entry, no `kind`.
pub(super) fn is_export(text: &str) -> bool {
    #[derive(Deserialize)]
    struct FormatMarkers {
        flags: Option<IgnoredAny>,
        kind: Option<IgnoredAny>,
    }
    let Ok(entries) = serde_json::from_str::<Vec<FormatMarkers>>(text) else { return false };
    entries.iter().any(|entry| entry.flags.is_some() && entry.kind.is_none())
}

/// Converts an export, and logs a warning for each key that is skipped or loses its flags.
///
/// Fails if the export is malformed. Without `skip_unsupported`, also fails if a key cannot be stored.
pub(super) fn read_export(text: &str, skip_unsupported: bool) -> Result<ConsulExport, String> {
    let export = parse(text).map_err(|reason| format!("invalid Consul export: {reason}"))?;
    if !export.unsupported_keys.is_empty() && !skip_unsupported {
        return Err(format!(
            "{} of the Consul export cannot be stored:\n  {}\nchange the export, or pass --skip-unsupported to \
             restore only the other keys",
            count_with_noun(export.unsupported_keys.len() as u64, "key"),
            export.unsupported_keys.join("\n  ")
        ));
    }
    for unsupported in &export.unsupported_keys {
        warn!(target: "rumormill::backup", "skipping {unsupported}");
    }
    for key in &export.keys_with_flags {
        warn!(target: "rumormill::backup", "dropping the flags of {key:?}; Consul clients will read them as 0");
    }
    Ok(export)
}

fn parse(text: &str) -> Result<ConsulExport, String> {
    let entries: Vec<ConsulEntry> = serde_json::from_str(text).map_err(|error| error.to_string())?;
    let mut export = ConsulExport::default();
    let mut converted_keys = BTreeSet::new();
    for entry in &entries {
        let key = &entry.key;
        let bytes = BASE64.decode(entry.value_base64.as_bytes());
        let bytes = bytes.map_err(|error| format!("the value of {key:?} is not Base64 ({error})"))?;
        let line = match to_backup_line(entry, &bytes) {
            Ok(line) => line,
            Err(reason) => {
                export.unsupported_keys.push(format!("{key:?}: {reason}"));
                continue;
            }
        };
        if !converted_keys.insert(key) {
            return Err(format!("the key {key:?} occurs more than once"));
        }
        if entry.flags != 0 {
            export.keys_with_flags.push(key.clone());
        }
        export.lines.push(line);
    }
    Ok(export)
}

/// Returns the register that a write through the Consul API would create, or the reason that there is none.
fn to_backup_line(entry: &ConsulEntry, bytes: &[u8]) -> Result<BackupLine, String> {
    for (field, name) in [("namespace", &entry.namespace), ("partition", &entry.partition)] {
        if !matches!(name.as_str(), "" | "default") {
            return Err(format!("it is in the {field} {name:?}, and only the default one is supported"));
        }
    }
    Key::new(&entry.key).map_err(|error| error.to_string())?;
    if entry.key.starts_with(OWN_PREFIX) {
        return Err(format!("keys that start with '{OWN_PREFIX}' are reserved"));
    }
    let value = match str::from_utf8(bytes).map(Value::text) {
        Ok(Ok(text)) => text,
        // Text that is too long with JSON's escapes may still fit as bytes.
        _ => Value::bytes(bytes).map_err(|error| format!("{error}, and this one has {}", bytes.len()))?,
    };
    Ok(BackupLine {
        key: entry.key.clone(),
        kind: Kind::Register,
        value: Json(value.to_raw()),
        expires_us: None,
        binary: matches!(value, Value::Bytes(_)),
    })
}
