//! The contents of the key editor, and the write that they describe. The editor performs basic validation and
//! detects concurrent changes, and leaves the remaining checks to the node.

use crate::live::model::keys_tab::text_format::Format;
use crate::live::model::labels;
use crate::live::model::sources::requests::WriteRequest;
use crate::live::model::state::View;
use crate::live::model::values::{JsonType, array_elements, json_type, summary_text, value_from};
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
    pub format: Format,
    /// The value from which the draft was loaded.
    pub original: Option<Json>,
    /// The values that the user is aware of: each key's value when it was first entered since the last write,
    /// followed by the values sent from this form. Any other value is a conflicting write by another client.
    known_values: Vec<KnownValue>,
    /// The value's remaining TTL when editing began, in milliseconds.
    first_left_ms: Option<u64>,
    /// The text of the TTL field, in seconds. An empty string means no TTL, and `None` keeps the current
    /// value's remaining TTL.
    pub ttl_s: Option<String>,
    /// The value about whose failed rollout the user has been warned.
    warned_value: Option<Json>,
    /// Whether the user has changed the draft since it was loaded or submitted.
    pub is_edited: bool,
}

/// The state of a key that the user has seen or written.
#[derive(Clone, Debug, PartialEq, Eq)]
struct KnownValue {
    key: String,
    reading: Option<Reading>,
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
        let values = if entry.kind == Kind::MultiValue { array_elements(&entry.value) } else { Vec::new() };
        let value = values.first().unwrap_or(&entry.value);
        let (format, content) = Format::of(value);
        let known = vec![KnownValue { key: key.clone(), reading: Some(reading(entry)) }];
        Self {
            format,
            original: Some(value.clone()),
            operation: Operation::Set,
            key,
            content,
            known_values: known,
            first_left_ms: left_ms(entry, now_us),
            ..Self::default()
        }
    }

    /// Returns the value that the draft will write.
    pub fn value(&self) -> Json {
        self.format.parse(&self.content)
    }

    /// Returns `true` unless the stored value has a type that only JSON can express.
    pub fn can_be_text(&self) -> bool {
        self.original.as_ref().is_none_or(|value| json_type(value) == JsonType::String)
    }

    /// Shows a string without its quotes and escapes. Any other input becomes the text of a string.
    pub fn switch_to_text(&mut self) {
        let value = self.value();
        if json_type(&value) == JsonType::String {
            (self.format, self.content) = Format::of(&value);
        } else {
            self.format = Format::Text;
        }
    }

    /// Shows the value as JSON. A stored string stays a string, whereas the input for a new key is read as JSON.
    pub fn switch_to_json(&mut self) {
        if self.original.is_some() {
            self.content = self.value().0.get().to_owned();
        }
        self.format = Format::Json;
    }

    /// Sets the key from the key field. The first time a key is entered, records its current value for
    /// conflict detection.
    pub fn set_key(&mut self, typed: String, view: &View) {
        let before = self.effective_key(view);
        self.key = typed;
        let key = self.effective_key(view);
        if key != before {
            self.first_left_ms = None;
            self.ttl_s = None;
        }
        if self.known_values.iter().all(|known| known.key != key) {
            let now = view.register(&key).map(reading);
            self.known_values.push(KnownValue { key, reading: now });
        }
    }

    /// Returns the key without surrounding whitespace, unless a register exists under exactly the typed key.
    pub fn effective_key(&self, view: &View) -> String {
        if view.register(&self.key).is_some() { &self.key } else { self.key.trim() }.to_owned()
    }

    pub fn is_multi_value(&self, view: &View) -> bool {
        view.register(&self.effective_key(view)).is_some_and(|entry| entry.kind == Kind::MultiValue)
    }

    /// Returns `true` if the draft replaces the values of a multi-value register, which cannot be undone.
    pub fn replaces_values(&self, view: &View) -> bool {
        self.operation == Operation::Set && self.is_multi_value(view)
    }

    /// Returns a warning if the key holds another kind of value, in which case the node will reject
    /// the write.
    pub fn kind_mismatch(&self, view: &View) -> Option<String> {
        let key = self.effective_key(view);
        let operations = [
            (Kind::Register, Operation::Set),
            (Kind::MultiValue, Operation::Set),
            (Kind::Counter, Operation::Increment),
            (Kind::Set, Operation::Insert),
        ];
        let mut held =
            operations.into_iter().filter(|(kind, _)| view.entries.contains_key(&(key.clone(), *kind)));
        let (kind, _) = held.clone().next()?;
        if held.any(|(_, operation)| operation == self.operation) {
            return None;
        }
        Some(format!("This key is a {}. Delete it before you write another type.", labels::kind(kind)))
    }

    /// Returns the syntax error if a typo would turn JSON into a plain string.
    fn syntax_error(&self, view: &View) -> Option<String> {
        match self.format {
            Format::Text | Format::CrlfText => return None,
            Format::Json => {
                return Some(format!(
                    "Invalid JSON: {}.",
                    serde_json::from_str::<Json>(&self.content).err()?
                ));
            }
            Format::Detect => {}
        }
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
        if self.operation != Operation::Set {
            return None;
        }
        view.register(&self.effective_key(view))
            .map_or(self.first_left_ms, |entry| left_ms(entry, view.node_clock_us(now_ms)))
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

    /// Returns `true` if the key has changed to exactly the draft's value, so that no input remains to be saved.
    pub fn is_stored_in(&self, entry: &EntryView) -> bool {
        let has_changed = self.original.as_ref().is_some_and(|original| *original != entry.value);
        let has_ttl = entry.expires_us.is_some() || self.ttl_s.as_ref().is_some_and(|text| !text.is_empty());
        has_changed && !has_ttl && entry.kind == Kind::Register && entry.value == self.value()
    }

    /// Returns `true` if the draft replaces an existing register without a TTL, as a rollout requires.
    pub fn can_roll_out(&self, view: &View) -> bool {
        let Some(entry) = view.register(&self.key) else { return false };
        self.operation == Operation::Set && entry.kind == Kind::Register && entry.expires_us.is_none()
    }

    /// Returns a message for the user if the input cannot be rolled out.
    pub fn rollout_error(&self, view: &View) -> Option<String> {
        if self.ttl_ms(view, 0) != Ok(None) {
            return Some("A rollout cannot set a TTL. Clear the field.".to_owned());
        }
        self.syntax_error(view)
    }

    /// Builds the write command. If the key has changed since editing began, or the value has failed in a rollout,
    /// the first call fails with a warning, and the next call overwrites the value.
    ///
    /// # Errors
    /// Returns a message for the user if the input is incomplete or invalid, or if the key has changed.
    pub fn command(&mut self, view: &View) -> Result<Command, String> {
        let key = self.effective_key(view);
        if key.is_empty() {
            return Err("Enter a key, such as config/color.".to_owned());
        }
        let is_multi_value = self.is_multi_value(view);
        let syntax_error = self.syntax_error(view);
        let expires = matches!(self.ttl_ms(view, 0), Ok(Some(_)));
        self.first_left_ms.take_if(|_| !expires);
        let value = self.value();
        let Self { operation, content, known_values, warned_value, .. } = self;
        match operation {
            Operation::Set => {
                let now = KnownValue { key: key.clone(), reading: view.register(&key).map(reading) };
                known_values.retain(|known| known.key == key);
                // Accept only the newest known value, unless the last write has not succeeded and an earlier
                // value may still be current.
                if view
                    .requests
                    .iter()
                    .find(|request| request.command.key() == key)
                    .is_none_or(WriteRequest::is_done)
                {
                    known_values.drain(..known_values.len().saturating_sub(1));
                }
                if !known_values.contains(&now) {
                    let expired = known_values.iter().any(|known| matches!(known.reading, Some((_, true))));
                    let change = match &now.reading {
                        None => "It was deleted or has expired.".to_owned(),
                        Some((value, true)) => {
                            format!("It now has a TTL, and this value:\n{}", summary_text(&key, value))
                        }
                        Some((value, _)) if expired => {
                            format!("It now has no TTL, and this value:\n{}", summary_text(&key, value))
                        }
                        Some((value, _)) => format!("It now has this value:\n{}", summary_text(&key, value)),
                    };
                    *known_values = vec![now];
                    return Err(format!(
                        "The key has changed since you began editing. Save again to overwrite it. {change}"
                    ));
                }

                if let Some(text) = syntax_error {
                    return Err(text);
                }
                if warned_value.take().as_ref() != Some(&value)
                    && view.queries.rollouts.has_failed(&key, &value)
                {
                    *warned_value = Some(value);
                    return Err(
                        "This value has just failed in a rollout. Save again to apply it on all nodes."
                            .to_owned(),
                    );
                }
                if is_multi_value {
                    known_values.push(KnownValue {
                        key: now.key,
                        reading: Some((value_from(&format!("[{}]", value.0)), false)),
                    });
                    return Ok(Command::Put { key, value });
                }
                known_values.push(KnownValue { key: now.key, reading: Some((value.clone(), expires)) });
                Ok(Command::Set { key, value })
            }
            Operation::Insert if content.trim().is_empty() => Err("Enter an element.".to_owned()),
            Operation::Insert => Ok(Command::Add { key, element: value }),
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

/// Returns `true` if the stored string contains a JSON document, and the edited text does not.
fn breaks_document(draft: &Draft) -> bool {
    let Some((_, stored)) = draft.original.as_ref().map(Format::of) else { return false };
    is_like_json(&stored) && Format::Detect.is_json(&stored) && !Format::Detect.is_json(&draft.content)
}

/// Describes the write that the draft will make, or why it will fail.
pub fn hint(draft: &Draft, view: &View) -> String {
    let is_blank = draft.content.trim().is_empty();
    let value = draft.value();
    let what = match json_type(&value) {
        JsonType::Number if value.0.get() != draft.content.trim() => {
            format!("the number {} (a string needs quotes)", value.0)
        }
        JsonType::Null => "JSON null".into(),
        JsonType::Boolean => "a Boolean".into(),
        JsonType::Number => "a number".into(),
        JsonType::String if breaks_document(draft) => "a string. Its text is no longer valid JSON".into(),
        JsonType::String => "a string".into(),
        JsonType::Array => "a JSON array".into(),
        JsonType::Object => "a JSON object".into(),
    };
    draft.kind_mismatch(view).or_else(|| draft.syntax_error(view)).unwrap_or_else(|| match draft.operation {
        Operation::Increment => "The increments of all nodes add up. A negative number subtracts.".to_owned(),
        _ if is_blank && draft.key.trim().is_empty() => {
            "A value is a string or JSON: 12 is a number, and \"12\" is a string.".to_owned()
        }
        Operation::Set if view.queries.rollouts.is_running(&draft.key) => {
            "Saving cancels the running rollout, and changes all nodes immediately.".to_owned()
        }
        Operation::Set if draft.content.is_empty() => "Will be saved as an empty string.".to_owned(),
        Operation::Set if draft.is_multi_value(view) => {
            format!("Will be saved as {what}, which replaces all values.")
        }
        Operation::Set
            if view.register(&draft.effective_key(view)).is_some_and(|entry| entry.expires_us.is_some()) =>
        {
            format!("Will be saved as {what}. {}", labels::TTL_WITHOUT_HISTORY)
        }
        Operation::Set => format!("Will be saved as {what}."),
        Operation::Insert if is_blank => "Enter an element.".to_owned(),
        Operation::Insert => format!("Added as {what}."),
    })
}

#[cfg(test)]
#[path = "draft_tests.rs"]
mod tests;
