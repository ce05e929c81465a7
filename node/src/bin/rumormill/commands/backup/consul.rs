//! Converts the output of `consul kv export` to the entries of a backup.
//!
//! An export is one JSON array of keys, each with its flags and its value in Base64.

use crate::support::connect::count_with_noun;
use crate::support::input::decode_base64;
use rumormill_agent::backup::{BackupLine, describe_json_error};
use rumormill_agent::keys::write::parse_client_key;
use rumormill_api::exact::Json;
use rumormill_core::Kind;
use rumormill_core::store::Value;
use serde::Deserialize;
use serde::de::IgnoredAny;
use std::collections::BTreeMap;
use tracing::warn;

/// The converted content of an export.
#[derive(Debug, Default)]
pub(super) struct ConsulExport {
    pub(super) lines: Vec<BackupLine>,
    pub(super) unsupported_keys: Vec<UnsupportedKey>,
    warnings: Vec<String>,
}

/// A key that cannot be stored.
#[derive(Debug, thiserror::Error)]
#[error("{key:?}: {reason}")]
pub(super) struct UnsupportedKey {
    pub(super) key: String,
    reason: String,
}

type Fields = serde_json::Map<String, serde_json::Value>;

#[derive(Deserialize)]
struct ConsulEntry {
    key: String,
    flags: Option<u64>,
    #[serde(rename = "value")]
    value_base64: Option<String>,
    /// Only Consul Enterprise exports a namespace and a partition.
    #[serde(default)]
    namespace: String,
    #[serde(default)]
    partition: String,
    #[serde(flatten)]
    unknown_fields: BTreeMap<String, IgnoredAny>,
}

/// The further fields in the response to `GET /v1/kv/?recurse`, which Consul imports too.
const LISTING_FIELDS: [&str; 4] = ["createindex", "modifyindex", "lockindex", "session"];

/// Returns `true` if `text` is an array whose entries, unlike those of a backup, have no `kind`. Go writes no entries as `null`.
pub(super) fn is_export(text: &str) -> bool {
    let Ok(entries) = serde_json::from_str::<Option<Vec<BTreeMap<String, IgnoredAny>>>>(text) else {
        return false;
    };
    entries.iter().flatten().all(|entry| entry.contains_key("flags") || !entry.contains_key("kind"))
}

/// Converts an export, and logs a warning for each key that is skipped or doubtful.
///
/// Fails if the export is malformed. Without `skip_unsupported`, also fails if a key cannot be stored.
pub(super) fn read_export(text: &str, skip_unsupported: bool) -> Result<ConsulExport, String> {
    let export = parse(text).map_err(|reason| format!("invalid Consul export: {reason}"))?;
    if !export.unsupported_keys.is_empty() && !skip_unsupported {
        return Err(format!(
            "{} of the Consul export cannot be stored:\n  {}\nchange the export, or pass --skip-unsupported to \
             restore only the other keys",
            count_with_noun(export.unsupported_keys.len() as u64, "key"),
            export.unsupported_keys.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n  ")
        ));
    }
    for unsupported in &export.unsupported_keys {
        warn!("skipping {unsupported}");
    }
    for warning in &export.warnings {
        warn!("{warning}");
    }
    Ok(export)
}

fn parse(text: &str) -> Result<ConsulExport, String> {
    let entries: Option<Vec<Fields>> =
        serde_json::from_str(text).map_err(|error| describe_json_error(&error))?;
    let mut export = ConsulExport::default();
    let mut lines = BTreeMap::new();
    for (fields, number) in entries.into_iter().flatten().zip(1..) {
        let entry = parse_entry(fields)
            .map_err(|error| format!("entry {number}: {}", describe_json_error(&error)))?;
        let key = &entry.key;
        let bytes = decode_base64(entry.value_base64.as_deref().unwrap_or_default());
        let bytes = bytes.ok_or_else(|| format!("the value of {key:?} is not Base64"))?;
        // The field may be a misspelt `value`.
        if let Some(name) = entry.unknown_names().next()
            && entry.value_base64.is_none()
        {
            return Err(format!("{key:?} has no value, but the unknown field {name:?}"));
        }
        let line = match to_backup_line(&entry, &bytes) {
            Ok(line) => line,
            Err(reason) => {
                export.unsupported_keys.push(UnsupportedKey { key: key.clone(), reason });
                continue;
            }
        };
        export.warnings.extend(entry.warnings(&bytes));
        if let Some((earlier_number, earlier)) = lines.get(key)
            && *earlier != line
        {
            return Err(format!(
                "entry {earlier_number} and entry {number} have different values of {key:?}, so remove one of them"
            ));
        }
        lines.insert(key.clone(), (number, line));
    }
    export.lines = lines.into_values().map(|(_, line)| line).collect();
    Ok(export)
}

/// Reads an entry as Go does: names ignore case, and `null` means absent.
fn parse_entry(fields: Fields) -> serde_json::Result<ConsulEntry> {
    let present = fields.into_iter().filter(|(_, value)| !value.is_null());
    serde_json::from_value(present.map(|(name, value)| (name.to_lowercase(), value)).collect())
}

impl ConsulEntry {
    fn unknown_names(&self) -> impl Iterator<Item = &String> {
        self.unknown_fields.keys().filter(|name| !LISTING_FIELDS.contains(&name.as_str()))
    }

    /// Describes the parts of the entry that are dropped, or that are probably mistakes.
    fn warnings(&self, bytes: &[u8]) -> Vec<String> {
        let key = &self.key;
        let mut warnings = Vec::new();
        if self.flags.is_some_and(|flags| flags != 0) {
            warnings.push(format!("dropping the flags of {key:?}; Consul clients will read them as 0"));
        }
        for name in self.unknown_names() {
            warnings.push(format!("ignoring the unknown field {name:?} of {key:?}"));
        }
        match &self.value_base64 {
            None if !key.ends_with('/') => {
                warnings.push(format!("{key:?} has no value; storing an empty one"))
            }
            // Words such as `true` are valid Base64.
            Some(text) if text.chars().all(char::is_alphanumeric) && str::from_utf8(bytes).is_err() => {
                warnings.push(format!(
                    "the value of {key:?} decodes to binary data; if it is plain text, encode it as Base64"
                ))
            }
            _ => {}
        }
        warnings
    }
}

/// Returns the register that a write through the Consul API would create, or the reason that there is none.
fn to_backup_line(entry: &ConsulEntry, bytes: &[u8]) -> Result<BackupLine, String> {
    for (field, name) in [("namespace", &entry.namespace), ("partition", &entry.partition)] {
        if !matches!(name.as_str(), "" | "default") {
            return Err(format!("it is in the {field} {name:?}, and only the default one is supported"));
        }
    }
    parse_client_key(&entry.key).map_err(|error| error.to_string())?;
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
        mark: None,
    })
}
