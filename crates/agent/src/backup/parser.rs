//! Parses a backup. A malformed line fails the whole file, but a value that exceeds a limit fails only its own key.

use super::line::{BackupLine, array_elements, canonical_text, counter_value};
use super::marks::Marks;
use crate::keys::fleet::chunks::Chunk;
use crate::keys::reserved::is_reserved;
use crate::keys::write::parse_byte_list;
use rumormill_api::exact::Json;
use rumormill_api::leaves::LeafRecord;
use rumormill_core::Kind;
use rumormill_core::store::{InvalidKey, InvalidValue, Key, Value};
use serde_json::value::to_raw_value;
use std::collections::BTreeMap;
use std::fmt;

/// Maximum number of errors reported for an invalid file.
const ERRORS_MAX: usize = 10;

/// The content of a well-formed file.
#[derive(Debug, Clone, Default)]
pub struct Backup {
    pub revocations: Vec<BackupKey>,
    /// Sorted by name.
    pub keys: Vec<BackupKey>,
    pub chunks: Vec<Chunk>,
    pub leaves: Vec<LeafRecord>,
    pub marks: Marks,
}

/// The lines of one key, in the order of their kinds. Concurrent writes can give a key several kinds, and an edited file can
/// repeat a line, or have several lines of a set.
#[derive(Debug, Clone, PartialEq)]
pub struct BackupKey {
    pub(super) lines: Vec<BackupLine>,
    pub(super) exceeded_limit: Option<InvalidValue>,
}

/// The errors in a file, each with its line number.
#[derive(Debug, Default, thiserror::Error)]
pub struct MalformedBackup(Vec<String>);

#[derive(Debug, thiserror::Error)]
enum MalformedLine {
    #[error("{}", describe_json_error(.0))]
    Json(#[from] serde_json::Error),
    #[error(transparent)]
    Key(#[from] InvalidKey),
    #[error("'{0}' is a reserved key")]
    Reserved(String),
    #[error("'{0}' is damaged, because it does not match its hash")]
    DamagedChunk(String),
    #[error("'{0}' is binary, so it must be a register with a list of bytes")]
    Binary(String),
    #[error("'{key}' is a {kind}, so its value must be {expected}")]
    Value { key: String, kind: Kind, expected: &'static str },
}

/// How much of a file a text contains.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Extent {
    WholeFile,
    Start,
}

enum ParsedLine {
    /// A client's key, or a revocation.
    Key(BackupLine),
    Chunk(Chunk),
    Leaf(LeafRecord),
}

impl Backup {
    /// Parses JSON Lines, pretty-printed objects, or a single array. `hash_chunk` is the driver's hash function.
    ///
    /// # Errors
    /// Fails if any line is malformed, or if two lines contradict each other.
    pub fn parse(text: &str, hash_chunk: impl Fn(&[u8]) -> Chunk) -> Result<Self, MalformedBackup> {
        Self::parse_extent(text, Extent::WholeFile, hash_chunk)
    }

    /// Checks that `start` can be the start of a longer backup or Consul export, so that a wrong file need not be read completely.
    ///
    /// # Errors
    /// Fails if a complete line is malformed, or if the text names no field of an entry.
    pub fn check_start(start: &str, hash_chunk: impl Fn(&[u8]) -> Chunk) -> Result<(), MalformedBackup> {
        // The parser would report the start of a number as invalid, and not as incomplete.
        let start = start.trim_end_matches(['-', '+', '.', 'e', 'E']);
        Self::parse_extent(start, Extent::Start, hash_chunk)?;
        // One entry, or one array of entries, can be longer than the text.
        let start = start.to_ascii_lowercase();
        if !start.contains("\"key\"") && !start.contains("\"value\"") {
            return Err(MalformedBackup(vec!["it does not start with a backup entry".to_owned()]));
        }
        Ok(())
    }

    fn parse_extent(
        text: &str,
        extent: Extent,
        hash_chunk: impl Fn(&[u8]) -> Chunk,
    ) -> Result<Self, MalformedBackup> {
        let mut lines = Vec::new();
        let mut line_numbers = Vec::new();
        let mut chunks = Vec::new();
        let mut leaves = Vec::new();
        let mut marks = Marks::default();
        let mut errors = Vec::new();
        let mut values = serde_json::Deserializer::from_str(text).into_iter::<Json>();
        let mut number = 1;
        let mut counted_bytes = 0;
        loop {
            let start = text.len() - text[values.byte_offset()..].trim_start().len();
            number += text[counted_bytes..start].matches('\n').count();
            counted_bytes = start;
            let entries = match values.next() {
                None => break,
                Some(Err(error)) if error.is_eof() && extent == Extent::Start => break,
                Some(Ok(value)) => array_elements(&value).unwrap_or_else(|| vec![value]),
                Some(Err(error)) => {
                    errors.push(format!("the entry at line {number} is not valid JSON ({error})"));
                    break;
                }
            };
            for entry in entries {
                match parse_line(&entry, &hash_chunk, &mut marks) {
                    Ok(ParsedLine::Key(line)) => {
                        lines.push(line);
                        line_numbers.push(number);
                    }
                    Ok(ParsedLine::Chunk(chunk)) => chunks.push(chunk),
                    Ok(ParsedLine::Leaf(record)) => leaves.push(record),
                    Err(error) => errors.push(format!("line {number} is not a valid backup entry: {error}")),
                }
            }
        }
        errors.extend(find_contradictions(&lines, &line_numbers));
        if !errors.is_empty() {
            return Err(MalformedBackup(errors));
        }
        Ok(Self { chunks, leaves, marks, ..Self::from_lines(lines) })
    }

    /// Groups well-formed lines of keys and revocations.
    pub fn from_lines(mut lines: Vec<BackupLine>) -> Self {
        lines.sort_by(|a, b| a.key.cmp(&b.key).then(a.kind.cmp(&b.kind)));
        let mut backup = Self::default();
        for mut line in lines {
            // Large values take time, which must not delay requests that are in progress.
            let exceeded_limit = normalize(&mut line).err();
            let keys =
                if line.revoked_token().is_some() { &mut backup.revocations } else { &mut backup.keys };
            match keys.last_mut() {
                Some(key) if key.name() == line.key => {
                    key.lines.push(line);
                    key.exceeded_limit = key.exceeded_limit.or(exceeded_limit);
                }
                _ => keys.push(BackupKey { lines: vec![line], exceeded_limit }),
            }
        }
        backup
    }

    /// Returns the number of keys, including revocations.
    pub fn key_count(&self) -> usize {
        self.revocations.len() + self.keys.len()
    }
}

impl BackupKey {
    pub fn name(&self) -> &str {
        &self.first_line().key
    }

    /// Returns the line of the kind that a plain read returns.
    pub fn first_line(&self) -> &BackupLine {
        &self.lines[0]
    }

    /// Returns `true` if one of the key's values has no TTL.
    pub fn is_permanent(&self) -> bool {
        self.lines.iter().any(|line| line.expires_us.is_none())
    }

    pub fn has_several_kinds(&self) -> bool {
        self.lines.iter().any(|line| line.kind != self.first_line().kind)
    }
}

impl fmt::Display for MalformedBackup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (shown, omitted) = self.0.split_at(self.0.len().min(ERRORS_MAX));
        f.write_str(&shown.join("; "))?;
        if !omitted.is_empty() {
            write!(f, "; and {} more", omitted.len())?;
        }
        Ok(())
    }
}

/// Describes an error in the structure of a JSON value, without its position or its content, which may be secret.
pub fn describe_json_error(error: &serde_json::Error) -> String {
    let text = error.to_string();
    let text = text.rsplit_once(" at line ").map_or(&*text, |(text, _)| text);
    match text.rsplit_once(", expected ") {
        Some((found, expected)) if !found.starts_with("unknown field") => format!("expected {expected}"),
        _ => text.to_owned(),
    }
}

/// Describes each line that has another value than an earlier line of its key and kind. The lines of a set are united instead.
fn find_contradictions(lines: &[BackupLine], line_numbers: &[usize]) -> Vec<String> {
    let content = |line: &BackupLine| (canonical_text(&line.value), line.binary, line.expires_us);
    let mut first_lines = BTreeMap::new();
    let mut contradictions = Vec::new();
    for (line, number) in lines.iter().zip(line_numbers) {
        if line.kind == Kind::Set || line.revoked_token().is_some() {
            continue;
        }
        let (first, first_number) = *first_lines.entry((&line.key, line.kind)).or_insert((line, number));
        if first != line && content(first) != content(line) {
            contradictions.push(format!(
                "line {first_number} and line {number} have different values of '{}', so remove one of them",
                line.key
            ));
        }
    }
    contradictions
}

fn parse_line(
    entry: &Json,
    hash_chunk: impl Fn(&[u8]) -> Chunk,
    marks: &mut Marks,
) -> Result<ParsedLine, MalformedLine> {
    let mut line: BackupLine = serde_json::from_str(entry.0.get())?;
    marks.add_line(line.mark.take().unwrap_or_default());
    Key::new(&line.key)?;
    if let Some(hash) = line.chunk_hash() {
        return match line.chunk_bytes().as_deref().map(hash_chunk) {
            Some(chunk) if chunk.hash == hash => Ok(ParsedLine::Chunk(chunk)),
            _ => Err(MalformedLine::DamagedChunk(line.key)),
        };
    }
    // The node validates a leaf, before the first write of the restore.
    if let Some(record) = line.leaf_record() {
        return Ok(ParsedLine::Leaf(record));
    }
    if is_reserved(&line.key) && line.revoked_token().is_none() {
        return Err(MalformedLine::Reserved(line.key));
    }
    if line.binary && (line.kind != Kind::Register || parse_byte_list(&line.value).is_err()) {
        return Err(MalformedLine::Binary(line.key));
    }
    let expected = match line.kind {
        Kind::Counter if counter_value(&line.value).is_none() => "a whole number",
        Kind::Set if array_elements(&line.value).is_none() => "a list",
        Kind::MultiValue if array_elements(&line.value).is_none_or(|values| values.is_empty()) => {
            "a list of at least one value"
        }
        _ => return Ok(ParsedLine::Key(line)),
    };
    Err(MalformedLine::Value { key: line.key, kind: line.kind, expected })
}

/// Converts the value of a well-formed line to the node's encoding. The limits of a value apply to each element of a list.
fn normalize(line: &mut BackupLine) -> Result<(), InvalidValue> {
    let text = match line.kind {
        Kind::Register if line.binary => {
            Value::bytes(&parse_byte_list(&line.value).expect("the line is well-formed"))?.to_raw()
        }
        Kind::Register | Kind::Counter => Value::raw_as_written(&line.value.0)?.to_raw(),
        Kind::MultiValue | Kind::Set => {
            let parse = if line.kind == Kind::Set { Value::raw } else { Value::raw_as_written };
            let mut elements = Vec::new();
            for element in array_elements(&line.value).expect("the line is well-formed") {
                elements.push(parse(&element.0)?.to_raw());
            }
            to_raw_value(&elements).expect("JSON always encodes")
        }
    };
    line.value = Json(text);
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse_backup(text: &str) -> Result<Vec<BackupLine>, String> {
        let backup = Backup::parse(text, |_| unreachable!("the text has no chunk"))
            .map_err(|error| error.to_string())?;
        Ok(backup.keys.into_iter().flat_map(|key| key.lines).collect())
    }

    #[test]
    fn every_start_of_a_backup_passes_and_other_starts_fail() {
        let check = |start: &str| Backup::check_start(start, |_| unreachable!("the text has no chunk"));
        let line = r#"{"key":"a","kind":"register","value":[-1.5e+30,true,null,"\u00e9\n"]}"#;
        for text in [format!("{line}\n{line}\n"), format!("[{line},\n{line}]")] {
            for length in "[{\"key\"".len()..text.len() {
                assert!(check(&text[..length]).is_ok(), "{}", &text[..length]);
            }
        }
        for start in
            ["\0\0\0", "\n\n\n", "y\ny\n", "1\n1\n", "{\"key\":1}\n{", "[1,2,3", "{\"rows\":[{\"id\":1},"]
        {
            assert!(check(start).is_err(), "{start:?}");
        }
    }

    #[test]
    fn backup_is_parsed_in_any_json_layout() {
        let value: Json = serde_json::from_str("1").expect("JSON");
        let line = |key: &str| BackupLine {
            key: key.into(),
            kind: Kind::Register,
            value: value.clone(),
            expires_us: None,
            binary: false,
            mark: None,
        };
        let expected = vec![line("a"), line("b")];
        for text in [
            "{\"key\":\"a\",\"kind\":\"register\",\"value\":1}\n\n{\"key\":\"b\",\"kind\":\"register\",\"value\":1}\n\n",
            "{\n  \"key\": \"a\",\n  \"kind\": \"register\",\n  \"value\": 1\n}\n{\"key\":\"b\",\"kind\":\"register\",\"value\":1}",
            "[{\"key\":\"a\",\"kind\":\"register\",\"value\":1}, {\"key\":\"b\",\"kind\":\"register\",\"value\":1}]",
        ] {
            assert_eq!(parse_backup(text), Ok(expected.clone()), "{text}");
        }
        assert_eq!(parse_backup("\n"), Ok(Vec::new()));
    }

    #[test]
    fn invalid_entry_is_reported_with_its_line() {
        for (text, expected) in [
            (
                "\n{\"key\":\"a\",\"kind\":\"counter\",\"value\":1.5}",
                "line 2 is not a valid backup entry: 'a' is a counter, so",
            ),
            ("{\"key\":\"a\",\"kind\":\"set\",\"value\":1}", "must be a list"),
            (r#"{"key":"a","kind":"register","value":[256],"binary":true}"#, "a list of bytes"),
            (r#"{"key":"a","kind":"set","value":[1],"binary":true}"#, "must be a register"),
            ("{\"key\":\"a\",\"kind\":\"multi-value\",\"value\":[]}", "at least one value"),
            ("{\"key\":\"a\",\"kind\":\"register\"}", "missing field `value`"),
            ("{\"key\":\"\",\"kind\":\"register\",\"value\":1}", "line 1"),
            ("{\"key\":\"rumormill:x\",\"kind\":\"register\",\"value\":1}", "a reserved key"),
            (
                "{\"key\":\"a\",\"kind\":\"counter\",\"value\":1}\n\n{\"key\":\"a\",\"kind\":\"counter\",\"value\":2}",
                "line 1 and line 3 have different values of 'a'",
            ),
            ("{}\n{}\n{}", "line 1 is not a valid backup entry: missing field `key`; line 2"),
            ("{\"key\":\"a\",\n\"kind\"", "the entry at line 1 is not valid JSON"),
        ] {
            let error = parse_backup(text).expect_err(text);
            assert!(error.contains(expected), "{text}: {error}");
        }
    }
}
