//! The values of registers and sets. Their size and depth are validated on construction.

use super::json_form::{JsonForm, is_canonical, may_be_equivalent, may_lose_precision, to_compact_json};
use alloc::borrow::ToOwned;
use alloc::boxed::Box;
use alloc::string::ToString;
use alloc::sync::Arc;
use core::fmt;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use serde_json::value::{RawValue, to_raw_value};

/// Maximum size of a value, in bytes of JSON text or raw data. The store is designed for small, frequently
/// updated values. For comparison, Consul's limit is 512 KiB.
pub const VALUE_BYTES_MAX: usize = 64 * 1024;

/// Maximum size of a set element, in bytes.
pub(crate) const ELEMENT_BYTES_MAX: usize = VALUE_BYTES_MAX;

/// Maximum nesting depth of JSON arrays and objects in a value. JSON parsers commonly stop at 128 levels. The
/// limit is lower because API listings and events nest a value inside a few more levels.
pub const VALUE_DEPTH_MAX: usize = 100;

/// A register value or set element.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Value {
    /// Compact JSON text.
    Json(Arc<str>),
    /// Opaque bytes.
    Bytes(Arc<[u8]>),
}

/// The reason why a value is invalid.
#[non_exhaustive]
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum InvalidValue {
    /// The value is larger than [`VALUE_BYTES_MAX`].
    #[error("a value must be at most {VALUE_BYTES_MAX} bytes long")]
    TooLong,
    /// The value is nested more deeply than [`VALUE_DEPTH_MAX`].
    #[error("a value may nest at most {VALUE_DEPTH_MAX} lists and objects")]
    TooDeep,
    /// The value contains a number outside the range of an `f64`, or an escape that is not a Unicode character.
    #[error(
        "a number in the value is too large, or a string has an unpaired surrogate; write large numbers as strings"
    )]
    TooLarge,
}

impl Value {
    /// Creates a JSON value, whose fields are sorted. Fails if it is too large or too deeply nested.
    pub fn json(value: &serde_json::Value) -> Result<Self, InvalidValue> {
        let written = Self::json_as_written(value)?;
        if is_canonical(value) { Ok(written) } else { Self::in_form(&written.to_raw(), JsonForm::Canonical) }
    }

    /// Like [`json`](Self::json), but keeps the order of fields.
    #[doc(hidden)]
    pub fn json_as_written(value: &serde_json::Value) -> Result<Self, InvalidValue> {
        if !is_within_depth(value, VALUE_DEPTH_MAX) {
            return Err(InvalidValue::TooDeep);
        }
        let text = value.to_string();
        if text.len() > VALUE_BYTES_MAX { Err(InvalidValue::TooLong) } else { Ok(Self::Json(text.into())) }
    }

    /// Creates a JSON value from unparsed text. Unlike [`json`](Self::json), this preserves all digits of
    /// numbers that would otherwise lose precision.
    pub fn raw(value: &RawValue) -> Result<Self, InvalidValue> {
        if value.get().len() <= VALUE_BYTES_MAX && is_unescaped_string(value.get()) {
            return Ok(Self::Json(value.get().into()));
        }
        // A `RawValue` is valid JSON, so the parser can reject only the nesting, a number or a surrogate. It reports
        // the cause only as text.
        let parsed = match serde_json::from_str(value.get()) {
            Ok(parsed) => parsed,
            Err(error) if error.to_string().starts_with("recursion limit") => {
                return Err(InvalidValue::TooDeep);
            }
            Err(_) => return Err(InvalidValue::TooLarge),
        };
        let plain = Self::json(&parsed)?;
        if !may_lose_precision(value.get()) {
            return Ok(plain);
        }
        Self::in_form(value, JsonForm::Canonical)
    }

    /// Like [`raw`](Self::raw), but keeps the order of fields and the digits of integers.
    #[doc(hidden)]
    pub fn raw_as_written(value: &RawValue) -> Result<Self, InvalidValue> {
        let canonical = Self::raw(value)?;
        if matches!(&canonical, Self::Json(text) if **text == *value.get()) {
            return Ok(canonical);
        }
        // A value with many round integers may fit only in the canonical form.
        Ok(Self::in_form(value, JsonForm::AsWritten).unwrap_or(canonical))
    }

    /// Returns `true` if the values differ at most in the order of fields and in the spelling of integers.
    #[doc(hidden)]
    pub fn is_equivalent(&self, other: &Self) -> bool {
        let canonical = |value: &Self| to_compact_json(&value.to_raw(), JsonForm::Canonical);
        match (self, other) {
            _ if self == other => true,
            (Self::Json(a), Self::Json(b)) => may_be_equivalent(a, b) && canonical(self) == canonical(other),
            _ => false,
        }
    }

    fn in_form(value: &RawValue, form: JsonForm) -> Result<Self, InvalidValue> {
        let text = to_compact_json(value, form);
        if text.len() > VALUE_BYTES_MAX { Err(InvalidValue::TooLong) } else { Ok(Self::Json(text.into())) }
    }

    /// Creates a JSON string value. Fails if it is too large.
    pub fn text(text: &str) -> Result<Self, InvalidValue> {
        Self::json(&serde_json::Value::String(text.to_owned()))
    }

    /// Creates a value from raw bytes. Fails if it is too large.
    pub fn bytes(bytes: &[u8]) -> Result<Self, InvalidValue> {
        if bytes.len() > VALUE_BYTES_MAX { Err(InvalidValue::TooLong) } else { Ok(Self::Bytes(bytes.into())) }
    }

    /// Converts the value to JSON. Raw bytes become an array of numbers.
    pub fn to_json(&self) -> serde_json::Value {
        match self {
            // JSON text that a peer sent in the binary wire format has not been validated. If the text is
            // invalid or too deeply nested, return it as a JSON string.
            Self::Json(text) => match serde_json::from_str(text) {
                Ok(value) if is_within_depth(&value, VALUE_DEPTH_MAX) => value,
                _ => serde_json::Value::String(text.to_string()),
            },
            Self::Bytes(bytes) => bytes.iter().copied().collect(),
        }
    }

    /// Like [`to_json`](Self::to_json), but returns JSON text in which numbers keep all of their digits.
    pub fn to_raw(&self) -> Box<RawValue> {
        let kept = match self {
            Self::Json(text) if is_unescaped_string(text) => RawValue::from_string(text.to_string()).ok(),
            Self::Json(text) => serde_json::from_str::<serde_json::Value>(text)
                .is_ok_and(|value| is_within_depth(&value, VALUE_DEPTH_MAX))
                .then(|| RawValue::from_string(text.to_string()).ok())
                .flatten(),
            Self::Bytes(_) => None,
        };
        kept.unwrap_or_else(|| to_raw_value(&self.to_json()).expect("JSON encodes"))
    }

    /// Returns the size of the value in bytes.
    pub fn len(&self) -> usize {
        match self {
            Self::Json(text) => text.len(),
            Self::Bytes(bytes) => bytes.len(),
        }
    }

    /// Returns `true` if the size of the value is zero.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }
}

/// Returns `true` for a JSON string without escapes. It is in canonical form, and cannot exceed the parser's limits.
fn is_unescaped_string(json: &str) -> bool {
    json.starts_with('"') && !json.contains('\\')
}

/// Returns `true` if arrays and objects are nested at most `depth` levels deep.
fn is_within_depth(value: &serde_json::Value, depth: usize) -> bool {
    let within = |value: &serde_json::Value| is_within_depth(value, depth - 1);
    match value {
        serde_json::Value::Array(values) => depth > 0 && values.iter().all(within),
        serde_json::Value::Object(fields) => depth > 0 && fields.values().all(within),
        _ => true,
    }
}

impl fmt::Debug for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Json(text) => f.write_str(text),
            Self::Bytes(bytes) => write!(f, "{bytes:?}"),
        }
    }
}

/// The encoding of a value in binary formats, which stores the JSON text or bytes verbatim. JSON frames use
/// `Readable` instead, which embeds the value as nested JSON.
#[derive(Serialize, Deserialize)]
enum Compact<J, B> {
    Json(J),
    Bytes(B),
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Readable {
    /// A JSON value. It stays unparsed until its length has been checked, because parsing can multiply its
    /// size: an array of zeros takes sixteen times as much memory as its text.
    Json(Box<RawValue>),
    Bytes(Arc<[u8]>),
}

impl Serialize for Value {
    fn serialize<S: Serializer>(&self, s: S) -> Result<S::Ok, S::Error> {
        match (self, s.is_human_readable()) {
            (Self::Json(_), true) => Readable::Json(self.to_raw()).serialize(s),
            (Self::Bytes(bytes), true) => Readable::Bytes(bytes.clone()).serialize(s),
            (Self::Json(text), false) => Compact::<_, ()>::Json(text).serialize(s),
            (Self::Bytes(bytes), false) => Compact::<(), _>::Bytes(bytes).serialize(s),
        }
    }
}

impl<'de> Deserialize<'de> for Value {
    fn deserialize<D: Deserializer<'de>>(d: D) -> Result<Self, D::Error> {
        if d.is_human_readable() {
            match Readable::deserialize(d)? {
                Readable::Json(text) if text.get().len() > VALUE_BYTES_MAX => {
                    Err(de::Error::custom(InvalidValue::TooLong))
                }
                Readable::Json(text) => Self::raw_as_written(&text).map_err(de::Error::custom),
                Readable::Bytes(bytes) => Self::bytes(&bytes).map_err(de::Error::custom),
            }
        } else {
            match Compact::<Arc<str>, Arc<[u8]>>::deserialize(d)? {
                Compact::Json(text) if text.len() > VALUE_BYTES_MAX => {
                    Err(de::Error::custom(InvalidValue::TooLong))
                }
                Compact::Json(text) => Ok(Self::Json(text)),
                Compact::Bytes(bytes) if bytes.len() > VALUE_BYTES_MAX => {
                    Err(de::Error::custom(InvalidValue::TooLong))
                }
                Compact::Bytes(bytes) => Ok(Self::Bytes(bytes)),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn nested(depth: usize) -> serde_json::Value {
        (1..depth)
            .fold(serde_json::Value::Array([].into()), |inner, _| serde_json::Value::Array([inner].into()))
    }

    #[test]
    fn raw_string_equals_the_parsed_string_with_and_without_escapes() {
        let longest = "x".repeat(VALUE_BYTES_MAX - 2);
        let too_long = longest.clone() + "x";
        for content in ["", "1e999", "é/\u{7f}\u{2028}", r"\u00e9\/", r"a\nb", &longest, &too_long] {
            let text = [" \"", content, "\" "].concat();
            let parsed = serde_json::from_str(&text).expect("valid JSON");
            let raw = RawValue::from_string(text).expect("valid JSON");
            assert_eq!(Value::raw(&raw), Value::json(&parsed));
        }
        let unterminated = Value::Json("\"a".into());
        assert_eq!(unterminated.to_raw().get(), r#""\"a""#);
    }

    #[test]
    fn overly_nested_value_is_rejected_or_read_as_string() {
        let deepest = nested(VALUE_DEPTH_MAX);
        assert_eq!(Value::json(&deepest).map(|value| value.to_json()), Ok(deepest));
        assert_eq!(Value::json(&nested(VALUE_DEPTH_MAX + 1)), Err(InvalidValue::TooDeep));
        for depth in [VALUE_DEPTH_MAX + 1, 128, 10_000] {
            let text = "[".repeat(depth) + &"]".repeat(depth);
            let raw = RawValue::from_string(text).expect("valid JSON");
            assert_eq!(Value::raw(&raw), Err(InvalidValue::TooDeep));
        }
        let forged = nested(120).to_string();
        assert_eq!(Value::Json(forged.as_str().into()).to_json(), serde_json::Value::String(forged));
    }
}
