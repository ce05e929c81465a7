//! JSON objects in request bodies, read as leniently as Consul reads them: field names ignore case and underscores,
//! and `null` means absent.

use super::duration;
use super::error::Error;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};
use std::collections::BTreeMap;
use std::time::Duration;

pub(super) struct Fields(BTreeMap<String, Value>);

impl Fields {
    pub(super) fn parse(body: &[u8]) -> Result<Self, Error> {
        let object = serde_json::from_slice(body);
        object
            .map(Self::new)
            .map_err(|error| Error::invalid(format!("the body must be a JSON object: {error}")))
    }

    pub(super) fn new(object: Map<String, Value>) -> Self {
        let present = object.into_iter().filter(|(_, value)| !value.is_null());
        Self(present.map(|(name, value)| (fold(&name), value)).collect())
    }

    /// Returns a field, or the default value of its type if it is absent.
    pub(super) fn get<T: DeserializeOwned + Default>(&self, name: &str) -> Result<T, Error> {
        let Some(value) = self.0.get(&fold(name)) else { return Ok(T::default()) };
        T::deserialize(value).map_err(|error| Error::invalid(format!("invalid field {name}: {error}")))
    }

    /// Returns a string field, or `None` if it is absent or empty.
    pub(super) fn text(&self, name: &str) -> Result<Option<String>, Error> {
        Ok(Some(self.get::<String>(name)?).filter(|text| !text.is_empty()))
    }

    /// Returns a duration that is given as a string or in nanoseconds, or `None` if it is absent or zero.
    pub(super) fn duration(&self, name: &str) -> Result<Option<Duration>, Error> {
        let duration = match self.0.get(&fold(name)) {
            Some(Value::String(text)) if text.is_empty() => Duration::ZERO,
            Some(Value::String(text)) => duration::parse(name, text)?,
            _ => Duration::from_nanos(self.get(name)?),
        };
        Ok(Some(duration).filter(|duration| !duration.is_zero()))
    }

    pub(super) fn has(&self, name: &str) -> bool {
        self.0.contains_key(&fold(name))
    }

    /// Returns `true` if a field contains anything but zero values, which Go clients send for unused fields.
    pub(super) fn is_set(&self, name: &str) -> bool {
        self.0.get(&fold(name)).is_some_and(|value| !is_zero(value))
    }
}

fn fold(name: &str) -> String {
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
