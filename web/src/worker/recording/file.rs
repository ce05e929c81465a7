//! Reads and writes trace files: JSON Lines from `rumormill sim run --trace` or the Lab, or the JSON array
//! from `/api/v1/trace`. Input size is bounded, and damaged records are counted and reported.
//!
//! The header line can have the fields `facts`, `missing` and `incidents`; see [`HeaderExtension`].

use crate::protocol::recording_summary::Incident;
use rumormill_api::FactList;
use rumormill_core::event::{TRACE_VERSION, TraceHeader};
use rumormill_core::{NodeId, TraceRecord};
use serde::de::{DeserializeSeed, Deserializer, SeqAccess, Visitor};
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

/// Maximum size of a trace file, in bytes. The limit bounds memory use, because the file is copied several
/// times on its way to the Web Worker.
pub const BYTES_MAX: u64 = 64_000_000;

/// Maximum number of trace records that are read from a file; the rest are skipped. Each record uses about
/// 200 bytes of memory.
pub const RECORDS_MAX: usize = 300_000;

/// If a file starts with this many invalid lines, it is rejected as not being a trace file.
const FOREIGN_LINES: u64 = 100;

/// Maximum number of unreadable lines in a file for which an individual error is reported.
const NAMED_MAX: usize = 3;

/// A description of the accepted file formats, which is appended to error messages.
pub const ACCEPTED: &str = "Replay opens recordings from the simulator's Share dialog, from “rumormill sim run FILE --trace OUT” and \
    from a node's /api/v1/trace. Scenario files that the simulator has saved open there.";

/// The writes that one node applied, with times on the recording's clock.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeFacts {
    pub node: NodeId,
    pub facts: FactList,
}

/// The fields that the header line has in addition to a [`TraceHeader`].
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct HeaderExtension {
    pub facts: Vec<NodeFacts>,
    /// The members whose traces could not be collected.
    pub missing: Vec<NodeId>,
    /// The incidents that Live listed, with times on the recording's clock. Without them, Replay derives incidents from the records.
    pub incidents: Option<Vec<Incident>>,
}

/// Serialises a header, facts and records as JSON Lines.
pub fn lines<'a>(
    header: &TraceHeader,
    facts: &[NodeFacts],
    records: impl IntoIterator<Item = &'a TraceRecord>,
) -> String {
    let mut line = open_header(header);
    append_facts(&mut line, facts);
    finish(line, records)
}

/// Serialises a recording of Live like [`lines`].
pub fn extended_lines<'a>(
    header: &TraceHeader,
    extension: &HeaderExtension,
    records: impl IntoIterator<Item = &'a TraceRecord>,
) -> String {
    let mut line = open_header(header);
    if !extension.missing.is_empty() {
        append_field(&mut line, "missing", &extension.missing);
    }
    append_facts(&mut line, &extension.facts);
    if let Some(incidents) = &extension.incidents {
        append_field(&mut line, "incidents", incidents);
    }
    finish(line, records)
}

/// Serialises a header without its closing brace, so that fields can follow.
fn open_header(header: &TraceHeader) -> String {
    let mut line = serde_json::to_string(header).expect("headers are serialisable");
    line.pop();
    line
}

fn append_facts(line: &mut String, facts: &[NodeFacts]) {
    if !facts.is_empty() {
        append_field(line, "facts", &facts);
    }
}

fn append_field(line: &mut String, name: &str, value: &impl Serialize) {
    let json = serde_json::to_string(value).expect("the fields of a header are serialisable");
    *line += &format!(",\"{name}\":{json}");
}

/// Closes the header in `lines`, and appends the records.
fn finish<'a>(mut lines: String, records: impl IntoIterator<Item = &'a TraceRecord>) -> String {
    lines.push('}');
    for record in records {
        lines.push('\n');
        lines.push_str(&serde_json::to_string(record).expect("records are serialisable"));
    }
    lines.push('\n');
    lines
}

/// The contents of a trace file.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Read {
    /// The trace header from the file's first line, if it has one.
    pub header: Option<TraceHeader>,
    pub facts: Vec<NodeFacts>,
    /// The members whose traces could not be collected.
    pub missing: Vec<NodeId>,
    /// The incidents that the header lists, if it has that field.
    pub incidents: Option<Vec<Incident>>,
    /// The records in file order.
    pub records: Vec<TraceRecord>,
    /// The number of unreadable lines.
    pub damaged: u64,
    /// Error messages, with line numbers, for the first few lines of the file that could not be parsed.
    pub line_errors: Vec<String>,
    /// Whether the file ends in the middle of a record.
    pub is_truncated: bool,
    /// The number of trace records that were skipped because the file has more than [`RECORDS_MAX`].
    pub skipped_records: u64,
}

/// Parses a trace file. Errors describe the problem and the accepted formats.
pub fn read(bytes: &[u8]) -> Result<Read, String> {
    let start = bytes.iter().position(|byte| !byte.is_ascii_whitespace());
    let mut read = Read::default();
    match start.map(|start| bytes[start]) {
        None => return Err(format!("The file is empty. {ACCEPTED}")),
        Some(b'[') => read.list(bytes),
        Some(b'{') => read.lines(bytes)?,
        Some(_) => return Err(format!("The file is not a recording. {ACCEPTED}")),
    }
    if !read.records.is_empty() {
        return Ok(read);
    }
    Err(match (read.header, read.line_errors.first()) {
        (_, Some(line_errors)) => format!("The file has no valid records: {line_errors}. {ACCEPTED}"),
        (Some(_), None) => "The recording has a header but no records.".to_owned(),
        (None, None) => format!("The file has no records. {ACCEPTED}"),
    })
}

impl Read {
    fn lines(&mut self, bytes: &[u8]) -> Result<(), String> {
        let mut lines = (1u64..).zip(bytes.split(|byte| *byte == b'\n')).peekable();
        while let Some((number, line)) = lines.next() {
            let line = line.trim_ascii();
            if line.is_empty() {
                continue;
            }
            let is_last = lines.peek().is_none();
            // A truncated file may end in the middle of a UTF-8 sequence, so use the valid prefix of the
            // line. The line is parsed as `str` because a second JSON parser for bytes would enlarge the
            // WebAssembly binary.
            let whole = line.utf8_chunks().next().map_or("", |chunk| chunk.valid());
            let is_truncated =
                is_last && str::from_utf8(line).is_err_and(|error| error.error_len().is_none());
            if whole.len() < line.len() && !is_truncated {
                self.record_damage(format!("line {number}: invalid UTF-8"));
            } else if number == 1
                && let Ok(header) = serde_json::from_str::<TraceHeader>(whole)
            {
                if header.rumormill_trace > TRACE_VERSION {
                    return Err(format!(
                        "The recording has format version {}, but this dashboard reads version \
                         {TRACE_VERSION}. Reload the page to check for a newer dashboard.",
                        header.rumormill_trace
                    ));
                }
                self.header = Some(header);
                match serde_json::from_str(whole) {
                    Ok(HeaderExtension { facts, missing, incidents }) => {
                        self.incidents = incidents;
                        self.facts = facts;
                        self.missing = missing;
                    }
                    Err(error) => self.record_damage(format!("line 1: invalid facts: {error}")),
                }
            } else {
                self.line(number, whole, is_last);
            }
            if self.records.is_empty() && self.damaged >= FOREIGN_LINES {
                break;
            }
        }
        Ok(())
    }

    fn line(&mut self, number: u64, line: &str, is_last: bool) {
        match serde_json::from_str(line) {
            Ok(record) => self.take(record),
            // The last line is incomplete, possibly because the file is still being written.
            Err(error) if is_last && error.is_eof() && !self.records.is_empty() => self.is_truncated = true,
            Err(error) if error.is_syntax() || error.is_eof() => {
                self.record_damage(format!("line {number}: invalid JSON at column {}", error.column()));
            }
            // Remove the line number from the JSON parser's message. It is always 1, because each line is
            // parsed separately.
            Err(error) => {
                let what = error.to_string().replace(" at line 1 column ", " at column ");
                self.record_damage(format!("line {number}: {what}"));
            }
        }
    }

    fn list(&mut self, bytes: &[u8]) {
        let mut reader = serde_json::Deserializer::from_slice(bytes);
        if let Err(error) = List(self).deserialize(&mut reader) {
            self.is_truncated = error.is_eof() && !self.records.is_empty();
            if !self.is_truncated {
                self.record_damage(format!("line {}: {error}", error.line()));
            }
        }
    }

    fn take(&mut self, record: TraceRecord) {
        if self.records.len() < RECORDS_MAX { self.records.push(record) } else { self.skipped_records += 1 }
    }

    fn record_damage(&mut self, what: String) {
        self.damaged += 1;
        if self.line_errors.len() < NAMED_MAX {
            self.line_errors.push(what);
        }
    }
}

/// Deserialises a JSON array of trace records one at a time, so that the valid records are kept if the file
/// is truncated or one record is invalid.
struct List<'a>(&'a mut Read);

impl<'de> DeserializeSeed<'de> for List<'_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<(), D::Error> {
        deserializer.deserialize_seq(self)
    }
}

impl<'de> Visitor<'de> for List<'_> {
    type Value = ();

    fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("a list of trace records")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<(), A::Error> {
        let mut number = 0u64;
        while let Some(item) = items.next_element::<Box<RawValue>>()? {
            number += 1;
            match serde_json::from_str(item.get()) {
                Ok(record) => self.0.take(record),
                Err(error) => self.0.record_damage(format!("record {number}: {error}")),
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HEADER: &str = r#"{"rumormill_trace":1,"of":"a test","known":true}"#;
    const CRASH: &str = r#"{"at":5,"node":"n1","event":"crashed"}"#;
    const HEAL: &str = r#"{"at":9,"node":null,"event":"healed"}"#;

    fn refused(text: &str, part: &str) {
        let why = read(text.as_bytes()).expect_err(text);
        assert!(why.contains(part), "{text}: {why}");
    }

    #[test]
    fn json_lines_and_arrays_are_parsed() {
        let lines = read(format!("{HEADER}\n{CRASH}\r\n\n{HEAL}\n").as_bytes()).expect("a valid trace");
        assert_eq!((lines.records.len(), lines.damaged, lines.is_truncated), (2, 0, false));
        assert!(lines.header.is_some_and(|header| header.known));
        let list = read(format!("[{CRASH},\n {HEAL}]").as_bytes()).expect("a valid trace");
        assert_eq!((list.records, list.header), (lines.records, None));
    }

    #[test]
    fn facts_round_trip_and_leave_the_released_format_intact() {
        let plain = read(format!("{HEADER}\n{CRASH}").as_bytes()).expect("a valid trace");
        let node = NodeId::new("n1").expect("a valid name");
        let facts = vec![NodeFacts { node, facts: FactList::new(Vec::new(), Some(7)) }];
        let text = lines(plain.header.as_ref().expect("a header"), &facts, &plain.records);
        let (header, records) = text.split_once('\n').expect("two lines");
        assert_eq!((serde_json::from_str(header).ok(), records.trim()), (plain.header.clone(), CRASH));
        assert_eq!(read(text.as_bytes()), Ok(Read { facts, ..plain }));
        let damaged = read(text.replace(":7}", ":-7}").as_bytes()).expect("the records are valid");
        assert!(damaged.facts.is_empty());
        assert!(damaged.line_errors[0].starts_with("line 1: invalid facts"));
    }

    #[test]
    fn non_utf8_line_is_reported_and_skipped() {
        let wrote = r#"{"at":5,"node":"n1","event":{"wrote":{"key":"gr?n","what":"set 1"}}}"#;
        let windows_1252: Vec<u8> = format!("{HEADER}\n{wrote}\n{HEAL}")
            .bytes()
            .map(|byte| if byte == b'?' { 0xFC } else { byte })
            .collect();
        let read = read(&windows_1252).expect("a valid trace");
        assert_eq!((read.records.len(), read.line_errors), (1, vec!["line 2: invalid UTF-8".to_owned()]));
    }

    #[test]
    fn damaged_lines_are_counted_and_reported() {
        let text = format!("{HEADER}\n{CRASH}\nnonsense\n{{\"at\":1}}\n{HEAL}\n\u{0}\n\u{1}\n{HEAL}");
        let read = read(text.as_bytes()).expect("a valid trace");
        assert_eq!((read.records.len(), read.damaged, read.line_errors.len()), (3, 4, 3));
        assert!(read.line_errors[0] == "line 3: invalid JSON at column 2");
        assert!(read.line_errors[1].starts_with("line 4: missing field"));
        let list = super::read(format!("[{CRASH}, {{\"at\":2}}, {HEAL}]").as_bytes()).expect("a valid trace");
        assert_eq!((list.records.len(), list.damaged), (2, 1));
        assert!(list.line_errors[0].starts_with("record 2: "), "{:?}", list.line_errors);
    }

    #[test]
    fn truncated_file_is_read_up_to_truncation() {
        for text in [format!("{CRASH}\n{}", &HEAL[..20]), format!("[{CRASH},{}", &HEAL[..20])] {
            let read = read(text.as_bytes()).expect("a valid trace");
            assert_eq!((read.records.len(), read.damaged, read.is_truncated), (1, 0, true), "{text}");
        }
    }

    #[test]
    fn non_trace_error_lists_accepted_formats() {
        refused("", "The file is empty");
        refused(" \n ", "The file is empty");
        refused("PK\u{3}\u{4} a zip", "is not a recording");
        refused("nodes: 3\nacts: []", "Replay opens recordings");
        refused("[]", "has no records");
        refused("[1, 2]", "record 1");
        refused("{\"a\": 1}\n{\"b\": 2}", "line 1: ");
        refused(HEADER, "a header but no records");
        refused("{\"rumormill_trace\":2,\"of\":\"later\"}", "format version 2");
        refused(&"{}\n".repeat(100_000), "line 1: missing field");
    }
}
