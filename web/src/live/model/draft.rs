//! The contents of the key editor, and the write that they describe. The editor performs basic validation and
//! detects concurrent changes, and leaves the remaining checks to the node.

use crate::live::model::labels;
use crate::live::model::requests::WriteRequest;
use crate::live::model::state::View;
use crate::live::model::values::{JsonType, indented, json_type, parts, shown, typed, value_from};
use rumormill_api::exact::{Command, EntryView, Json};
use rumormill_core::Kind;
use serde_json::Value;

/// Maximum TTL, in seconds. It matches the nodes' limit of one year.
const TTL_S_MAX: u64 = 365 * 24 * 3_600;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Operation {
    #[default]
    Set,
    /// Adds an amount to a counter.
    Increment,
    /// Adds an element to a set.
    Insert,
}

/// A key's value, and whether that value has a TTL.
type Reading = (Json, bool);

/// The contents of the editor.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Draft {
    pub operation: Operation,
    pub key: String,
    pub content: String,
    /// The values that the user is aware of: each key's value when it was first entered since the last write,
    /// followed by the values sent from this form. Any other value is a conflicting write by another client.
    known: Vec<(String, Option<Reading>)>,
    /// The value's remaining TTL when editing began, in milliseconds.
    first_left_ms: Option<u64>,
    /// The text of the TTL field, in seconds. An empty string means no TTL, and `None` keeps the current
    /// value's remaining TTL.
    pub ttl_s: Option<String>,
    /// Whether the user has changed the draft since it was loaded or submitted.
    pub is_edited: bool,
}

impl Draft {
    /// Creates a draft that modifies an entry. `now_us` is the time on the
    /// node's clock.
    pub fn editing(entry: &EntryView, now_us: u64) -> Self {
        let key = entry.key.clone();
        match entry.kind {
            Kind::Set => return Self { operation: Operation::Insert, key, ..Self::default() },
            Kind::Counter => {
                return Self { operation: Operation::Increment, key, content: "1".into(), ..Self::default() };
            }
            Kind::Register | Kind::MultiValue => {}
        }
        let values = if entry.kind == Kind::MultiValue { parts(&entry.value) } else { Vec::new() };
        let value = values.first().unwrap_or(&entry.value);
        let (content, known) =
            (indented(value).unwrap_or_else(|| typed(value)), vec![(key.clone(), Some(reading(entry)))]);
        Self {
            operation: Operation::Set,
            key,
            content,
            known,
            first_left_ms: left_ms(entry, now_us),
            ..Self::default()
        }
    }

    /// Sets the key from the key field. The first time a key is entered, records its current value for
    /// conflict detection.
    pub fn set_key(&mut self, typed: String, view: &View) {
        let before = self.effective_key(view);
        self.key = typed;
        let key = self.effective_key(view);
        if key != before {
            (self.first_left_ms, self.ttl_s) = (None, None);
        }
        if self.known.iter().all(|(known, _)| *known != key) {
            let now = view.register(&key).map(reading);
            self.known.push((key, now));
        }
    }

    /// Returns the key without surrounding whitespace, unless a register exists under exactly the typed key.
    pub fn effective_key(&self, view: &View) -> String {
        if view.register(&self.key).is_some() { &self.key } else { self.key.trim() }.to_owned()
    }

    pub fn is_multi_value(&self, view: &View) -> bool {
        view.register(&self.effective_key(view)).is_some_and(|entry| entry.kind == Kind::MultiValue)
    }

    /// Returns a warning if the key holds another kind of value, in which case the node will reject
    /// the write.
    fn kind_mismatch(&self, view: &View) -> Option<String> {
        let key = self.effective_key(view);
        let operations = [
            (Kind::Register, Operation::Set),
            (Kind::MultiValue, Operation::Set),
            (Kind::Counter, Operation::Increment),
            (Kind::Set, Operation::Insert),
        ];
        let mut held =
            operations.into_iter().filter(|(kind, _)| view.entries.contains_key(&(key.clone(), *kind)));
        let kind = held.clone().next().filter(|_| held.all(|(_, operation)| operation != self.operation))?.0;
        Some(format!("This key is a {}. Delete it before you write another type.", labels::kind(kind)))
    }

    /// Returns the syntax error if a typo would replace a JSON array or object with a plain string.
    fn syntax_error(&self, view: &View) -> Option<String> {
        let entry = view.register(&self.effective_key(view)).filter(|entry| entry.kind == Kind::Register)?;
        let was_json = self.operation == Operation::Set
            && matches!(json_type(&entry.value), JsonType::Array | JsonType::Object);
        let json = Some(&self.content).filter(|content| was_json && is_like_json(content))?;
        let why = serde_json::from_str::<Value>(json).err()?;
        Some(format!(
            "Invalid JSON: {why}. To save the text as a string, write it as a JSON string in quotes."
        ))
    }

    /// Returns the remaining TTL of the value that this draft replaces, in milliseconds. If that value
    /// expired during editing, the original TTL is used, so that the new value does not become permanent.
    pub fn left_ms(&self, view: &View, now_ms: u64) -> Option<u64> {
        view.register(&self.effective_key(view))
            .map_or(self.first_left_ms, |entry| left_ms(entry, view.node_clock_us(now_ms)))
            .filter(|_| self.operation == Operation::Set)
    }

    /// Returns the TTL of the write in milliseconds, or a message if the TTL field is invalid.
    pub fn ttl_ms(&self, view: &View, now_ms: u64) -> Result<Option<u64>, String> {
        let Some(text) = &self.ttl_s else { return Ok(self.left_ms(view, now_ms)) };
        match Some(text.trim()).filter(|text| !text.is_empty()).map(str::parse) {
            None => Ok(None),
            Some(Ok(seconds @ 1..=TTL_S_MAX)) => Ok(Some(seconds * 1_000)),
            Some(_) => Err("The TTL must be a whole number of seconds, from 1 second to 1 year.".to_owned()),
        }
    }

    /// Builds the write command. If the key has changed since editing began, the first call fails with a
    /// warning, and the next call overwrites the value.
    ///
    /// # Errors
    /// Returns a message for the user if the input is incomplete or invalid, or if the key has changed.
    pub fn command(&mut self, view: &View) -> Result<Command, String> {
        let key = self.effective_key(view);
        if key.is_empty() {
            return Err("Enter a key, such as config/color.".to_owned());
        }
        let (is_multi_value, syntax_error) = (self.is_multi_value(view), self.syntax_error(view));
        let expires = matches!(self.ttl_ms(view, 0), Ok(Some(_)));
        self.first_left_ms.take_if(|_| !expires);
        let Self { operation, content, known, .. } = self;
        match operation {
            Operation::Set => {
                let now = (key.clone(), view.register(&key).map(reading));
                known.retain(|(known, _)| *known == key);
                // Accept only the newest known value, unless the last write has not succeeded and an earlier
                // value may still be current.
                if view
                    .requests
                    .iter()
                    .find(|request| request.command.key() == key)
                    .is_none_or(WriteRequest::is_done)
                {
                    known.drain(..known.len().saturating_sub(1));
                }
                if !known.contains(&now) {
                    let expired = known.iter().any(|(_, known)| matches!(known, Some((_, true))));
                    let change = match &now.1 {
                        None => "It was deleted or has expired.".to_owned(),
                        Some((value, true)) => format!("It now has a TTL, and this value:\n{}", shown(value)),
                        Some((value, _)) if expired => {
                            format!("It now has no TTL, and this value:\n{}", shown(value))
                        }
                        Some((value, _)) => format!("It now has this value:\n{}", shown(value)),
                    };
                    *known = vec![now];
                    return Err(format!(
                        "The key has changed since you began editing. Save again to overwrite it. {change}"
                    ));
                }
                let value = value_from(content);
                if let Some(text) = syntax_error {
                    return Err(text);
                }
                if is_multi_value {
                    known.push((now.0, Some((value_from(&format!("[{}]", value.0)), false))));
                    return Ok(Command::Put { key, value });
                }
                known.push((now.0, Some((value.clone(), expires))));
                Ok(Command::Set { key, value })
            }
            Operation::Insert if content.trim().is_empty() => Err("Enter an element.".to_owned()),
            Operation::Insert => Ok(Command::Add { key, element: value_from(content) }),
            Operation::Increment => match content.trim().parse() {
                Ok(by) => Ok(Command::Increment { key, by }),
                Err(_) => Err("The amount must be a whole number, such as 1 or -3.".to_owned()),
            },
        }
    }
}

fn reading(entry: &EntryView) -> Reading {
    (entry.value.clone(), entry.expires_us.is_some())
}

fn left_ms(entry: &EntryView, now_us: u64) -> Option<u64> {
    Some((entry.expires_us?.saturating_sub(now_us) / 1_000).max(1))
}

/// Returns `true` if a text starts like a JSON array or object.
pub fn is_like_json(text: &str) -> bool {
    text.trim_start().starts_with(['{', '['])
}

/// Describes the write that the draft will make, or why it will fail.
pub fn hint(draft: &Draft, view: &View) -> String {
    let (is_blank, value) = (draft.content.trim().is_empty(), value_from(&draft.content));
    let what = match json_type(&value) {
        JsonType::Number if value.0.get() != draft.content.trim() => {
            format!("the number {} (a string needs quotes)", value.0)
        }
        JsonType::Null => "JSON null".into(),
        JsonType::Boolean => "a Boolean".into(),
        JsonType::Number => "a number".into(),
        JsonType::String => "a string".into(),
        JsonType::Array => "a JSON array".into(),
        JsonType::Object => "a JSON object".into(),
    };
    draft.kind_mismatch(view).or_else(|| draft.syntax_error(view)).unwrap_or_else(|| match draft.operation {
        Operation::Increment => "The increments of all nodes add up. A negative number subtracts.".to_owned(),
        _ if is_blank && draft.key.trim().is_empty() => {
            "A value is a string or JSON: 12 is a number, and \"12\" is a string.".to_owned()
        }
        Operation::Set if draft.content.is_empty() => "Will be saved as an empty string.".to_owned(),
        Operation::Set if draft.is_multi_value(view) => {
            format!("Will be saved as {what}, which replaces all values.")
        }
        Operation::Set => format!("Will be saved as {what}."),
        Operation::Insert if is_blank => "Enter an element.".to_owned(),
        Operation::Insert => format!("Added as {what}."),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::live::fixtures::{entry, status};
    use rumormill_api::exact::{Reply, ServerMessage};
    use serde_json::json;

    fn draft(operation: Operation, key: &str, content: &str) -> Draft {
        let mut draft = Draft { operation, content: content.to_owned(), ..Draft::default() };
        draft.set_key(key.to_owned(), &View::default());
        draft
    }

    fn holding(entry: EntryView) -> View {
        let mut view = View::default();
        let (status, entries) = (Box::new(status("a", 1)), vec![entry]);
        view.apply(ServerMessage::Update { at_us: 0, status, members: vec![], entries, gone: vec![] }, 0);
        view
    }

    #[test]
    fn edited_value_keeps_its_remaining_ttl() {
        let lease = EntryView { expires_us: Some(90_000_000), ..entry("lease", 1) };
        let (draft, view) = (Draft::editing(&lease, 0), holding(lease));
        assert_eq!(draft.ttl_ms(&view, 15_000), Ok(Some(75_000)));
        assert_eq!(
            draft.ttl_ms(&View::default(), 99_000),
            Ok(Some(90_000)),
            "a value that expired during editing keeps a TTL"
        );
        assert_eq!(Draft::editing(&entry("k", 1), 0).ttl_ms(&view, 0), Ok(None));
        let typed = |text: &str| Draft { ttl_s: Some(text.to_owned()), ..draft.clone() }.ttl_ms(&view, 0);
        assert_eq!(typed(" "), Ok(None));
        assert!(["0", "-1", "soon", "18446744073709551615"].into_iter().all(|text| typed(text).is_err()));
    }

    #[test]
    fn ttl_added_or_removed_by_another_client_is_a_conflict() {
        let views = [None, Some(90_000_000)].map(|expires_us| EntryView { expires_us, ..entry("k", 1) });
        for (before, now) in [(0, 1), (1, 0)] {
            let (mut draft, view) = (Draft::editing(&views[before], 0), holding(views[now].clone()));
            assert!(draft.command(&view).is_err_and(|why| why.contains("TTL")));
            assert!(draft.command(&view).is_ok(), "the second attempt overwrites the value");
            assert!(draft.command(&view).is_ok(), "the form's own write is not a conflict");
            assert_eq!(draft.ttl_ms(&View::default(), 0), Ok(None), "the TTL does not return after a delete");
        }
    }

    #[test]
    fn editing_a_multi_value_register_resolves_its_conflict() {
        let conflict = EntryView { kind: Kind::MultiValue, value: json!(["a", "b"]).into(), ..entry("k", 0) };
        let command = Draft::editing(&conflict, 0).command(&holding(conflict));
        assert_eq!(command, Ok(Command::Put { key: "k".to_owned(), value: json!("a").into() }));
    }

    #[test]
    fn long_json_is_indented_for_editing_and_written_unchanged() {
        let value: Json = json!({ "hosts": ["a".repeat(40), "b\nc"], "port": 8080 }).into();
        let entry = EntryView { value: value.clone(), ..entry("k", 0) };
        let mut draft = Draft::editing(&entry, 0);
        assert!(draft.content.contains("\n  \"port\": 8080\n"), "{}", draft.content);
        assert_eq!(draft.command(&holding(entry)), Ok(Command::Set { key: "k".to_owned(), value }));
    }

    #[test]
    fn typo_does_not_replace_json_with_a_string() {
        let view = holding(EntryView { value: json!({"id": 1}).into(), ..entry("k", 0) });
        let set = |key: &str, content| {
            let mut draft = draft(Operation::Set, "", content);
            draft.set_key(key.to_owned(), &view);
            draft.command(&view)
        };
        assert!(set("k", r#"{"id":1,}"#).is_err_and(|why| why.contains("column 9")));
        assert!(set("k", "plain").is_ok());
        assert!(set("other", "[draft] title").is_ok());
    }

    #[test]
    fn hint_describes_the_value_that_will_be_written() {
        let set = |key: &str, value: &str| hint(&draft(Operation::Set, key, value), &View::default());
        assert!(set("", " ").starts_with("A value is a string or JSON"));
        assert_eq!(set("k", ""), "Will be saved as an empty string.");
        assert!(set("k", "1.10").starts_with("Will be saved as the number 1.1 "));
        let counter = holding(EntryView { kind: Kind::Counter, ..entry("k", 1) });
        assert_eq!(
            [Operation::Set, Operation::Increment]
                .map(|operation| draft(operation, "k", "7").kind_mismatch(&counter).is_some()),
            [true, false]
        );
        assert!(set("", "7").starts_with("Will be saved as a number."));
        let insert =
            |key: &str, element: &str| hint(&draft(Operation::Insert, key, element), &View::default());
        assert!(insert("", "").starts_with("A value is a string or JSON"));
        assert_eq!(insert("k", ""), "Enter an element.");
        assert_eq!(insert("k", "x"), "Added as a string.");
    }

    #[test]
    fn draft_builds_a_command_or_rejects_invalid_input() {
        let view = View::default();
        let set = |key: &str, value: &str| draft(Operation::Set, key, value).command(&view);
        let add = |key: &str, by: &str| draft(Operation::Increment, key, by).command(&view);
        assert_eq!(set(" k ", "[1]"), Ok(Command::Set { key: "k".to_owned(), value: json!([1]).into() }));
        assert_eq!(add("c", " -3 "), Ok(Command::Increment { key: "c".to_owned(), by: -3 }));
        assert!(set("  ", "v").is_err());
        assert!(add("c", "1.5").is_err());
        assert!(add("c", "").is_err());
        assert!(add("", "1").is_err());
    }

    #[test]
    fn conflict_is_still_detected_after_a_pending_or_rejected_write() {
        let mine = Draft { content: "2".to_owned(), ..Draft::editing(&entry("k", 1), 0) };
        for reply in [None, Some(Reply::Refused("too large".to_owned())), Some(Reply::Done(entry("k", 2)))] {
            let is_warned = |now| {
                let (mut draft, mut view) = (mine.clone(), holding(entry("k", now)));
                let id = view
                    .requests
                    .add(draft.command(&holding(entry("k", 1))).expect("the key should be unchanged"), 0)
                    .id;
                reply.iter().for_each(|reply| view.requests.on_reply(id, reply.clone(), 0));
                draft.command(&view).is_err()
            };
            assert_eq!(
                [1, 2, 3].map(is_warned),
                [matches!(reply, Some(Reply::Done(_))), false, true],
                "{reply:?}"
            );
        }
    }

    #[test]
    fn retyping_the_key_does_not_hide_a_conflict() {
        let view = holding(entry("k", 2));
        for typed in [&["k"][..], &["k "], &["kx", "k"], &["", "k"]] {
            let mut draft = Draft::editing(&entry("k", 1), 0);
            typed.iter().for_each(|key| draft.set_key((*key).to_owned(), &view));
            assert!(draft.command(&view).is_err(), "{typed:?}");
        }
    }

    #[test]
    fn concurrent_change_is_reported_before_it_is_overwritten() {
        let reads = |text: &str| holding(EntryView { value: json!(text).into(), ..entry("color ", 0) });
        let view = reads("green");
        let mut draft = draft(Operation::Set, "", "red");
        draft.set_key("color ".to_owned(), &reads("blue"));
        let warning = draft.command(&view).expect_err("the changed value should be reported");
        assert!(warning.contains("value:\ngreen"), "{warning}");
        let sent = Command::Set { key: "color ".to_owned(), value: json!("red").into() };
        assert_eq!(draft.command(&view), Ok(sent.clone()), "the second attempt overwrites the value");
        assert_eq!(draft.command(&reads("red")), Ok(sent), "the form's own write is not a conflict");
        assert!(
            draft
                .command(&View::default())
                .expect_err("the delete should be reported")
                .contains("was deleted")
        );
        assert!(
            draft.command(&view).expect_err("the recreated key should be reported").contains("value:\ngreen")
        );
    }
}
