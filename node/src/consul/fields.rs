//! JSON objects in request bodies, read as leniently as Consul reads them: field names ignore case and underscores,
//! and `null` means absent.

use super::duration;
use super::error::Error;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};
use std::collections::BTreeMap;
use std::time::Duration;

/// Maximum length of notes and check output in bytes. Longer text is cut, so that it cannot make a heartbeat fail.
const NOTE_BYTES_MAX: usize = 256;

pub(super) struct BodyFields {
    /// The values other than `null`, by folded name.
    values: BTreeMap<String, Value>,
    /// All names as they were sent.
    original_names: Vec<String>,
}

impl BodyFields {
    pub(super) fn parse(body: &[u8]) -> Result<Self, Error> {
        let object = serde_json::from_slice(body);
        Self::new(object.map_err(|error| Error::invalid(format!("the body must be a JSON object: {error}")))?)
    }

    /// Fails if two spellings of a name have different values, because one of them would be lost.
    pub(super) fn new(object: Map<String, Value>) -> Result<Self, Error> {
        let names = object.keys().cloned().collect();
        let mut values = BTreeMap::new();
        for (name, value) in object.into_iter().filter(|(_, value)| !value.is_null()) {
            let known = values.entry(normalize_name(&name)).or_insert(Value::Null);
            if is_zero(known) {
                *known = value;
            } else if *known != value && !is_zero(&value) {
                return Err(Error::invalid(format!("the field {name} appears in two spellings; remove one")));
            }
        }
        Ok(Self { values, original_names: names })
    }

    /// Rejects the fields that are not in `known`. `place` describes the object.
    pub(super) fn reject_unknown_names(&self, place: &str, known: &[&str]) -> Result<(), Error> {
        let known: Vec<String> = known.iter().map(|name| normalize_name(name)).collect();
        match self.original_names.iter().find(|name| !known.contains(&normalize_name(name))) {
            Some(name) => Err(Error::invalid(format!(
                "unknown field '{}' in {place}; check its spelling",
                to_single_line(name)
            ))),
            None => Ok(()),
        }
    }

    /// Returns the fields of a nested object, which are empty if it is absent.
    pub(super) fn object(&self, name: &str) -> Result<Self, Error> {
        Self::new(self.get(name)?)
    }

    /// Returns a field, or the default value of its type if it is absent.
    pub(super) fn get<T: DeserializeOwned + Default>(&self, name: &str) -> Result<T, Error> {
        let Some(value) = self.values.get(&normalize_name(name)) else { return Ok(T::default()) };
        T::deserialize(value).map_err(|error| Error::invalid(format!("invalid field {name}: {error}")))
    }

    /// Returns a string field, or `None` if it is absent or empty.
    pub(super) fn text(&self, name: &str) -> Result<Option<String>, Error> {
        Ok(Some(self.get::<String>(name)?).filter(|text| !text.is_empty()))
    }

    /// Returns a duration that is given as a string or in nanoseconds, or `None` if it is absent or zero.
    pub(super) fn duration(&self, name: &str) -> Result<Option<Duration>, Error> {
        let duration = match self.values.get(&normalize_name(name)) {
            Some(Value::String(text)) if text.is_empty() => Duration::ZERO,
            Some(Value::String(text)) => duration::parse(name, text)?,
            _ => Duration::from_nanos(self.get(name)?),
        };
        Ok(Some(duration).filter(|duration| !duration.is_zero()))
    }

    pub(super) fn has(&self, name: &str) -> bool {
        self.values.contains_key(&normalize_name(name))
    }

    /// Returns `true` if a field contains anything but zero values, which Go clients send for unused fields.
    pub(super) fn has_nonzero_value(&self, name: &str) -> bool {
        self.values.get(&normalize_name(name)).is_some_and(|value| !is_zero(value))
    }
}

/// Turns free text into one line that fits in an instance.
pub(super) fn to_single_line(text: &str) -> String {
    text[..text.floor_char_boundary(NOTE_BYTES_MAX)].replace(char::is_control, " ")
}

fn normalize_name(name: &str) -> String {
    name.replace('_', "").to_ascii_lowercase()
}

fn is_zero(value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::Bool(value) => !value,
        Value::Number(number) => number.as_u64() == Some(0),
        Value::String(text) => text.is_empty(),
        Value::Array(values) => values.is_empty(),
        Value::Object(fields) => fields.values().all(is_zero),
    }
}
