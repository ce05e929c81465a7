//! Entry keys, which identify where in the store a write is stored.
//!
//! An entry key consists of the user's key, the kind of its value and, for sets and counters, a suffix called
//! the *part*. The part is a set element, or the ID of the writer whose counter subtotal the entry stores.
//! Each element and each subtotal is thus a separate entry, so the size of an entry does not grow with the
//! set or the cluster. Entry keys sort in the same order as user keys.

use super::small_str::SmallStr;
use super::value::Value;
use crate::id::deserialize_cow_str;
use crate::state::key::{Key, Kind};
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::borrow::Borrow;
use core::fmt;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

/// The key of one store entry.
///
/// It is encoded as a single string: the user's key, a zero byte (which keys cannot contain), a digit for the
/// kind of value, and a suffix. The suffix is the element for a set, the writer ID for a counter, and empty
/// otherwise.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct EntryKey(SmallStr);

impl EntryKey {
    /// Creates an entry key. `part` is the encoded element for a set, the writer ID for a counter, and empty
    /// for registers and multi-value registers.
    pub(super) fn new(key: &Key, kind: Kind, part: &str) -> Self {
        let mut text = Self::format_key_and_kind_prefix(key.as_str(), kind);
        text.push_str(part);
        Self(SmallStr::new(&text))
    }

    /// Creates the entry key of a set element.
    pub(super) fn of_element(key: &Key, element: &Value) -> Self {
        let part = match element {
            Value::Json(text) => format!("j{text}"),
            Value::Bytes(bytes) => {
                bytes.iter().fold(String::from("x"), |text, byte| text + &format!("{byte:02x}"))
            }
        };
        Self::new(key, Kind::Set, &part)
    }

    /// Returns the prefix that all entry keys of this key and kind share.
    pub(super) fn format_key_and_kind_prefix(key: &str, kind: Kind) -> String {
        let mut text = String::with_capacity(key.len() + 2);
        text.push_str(key);
        text.push('\0');
        text.push(char::from(b'0' + kind as u8));
        text
    }

    /// Parses and validates an encoded entry key.
    pub(super) fn parse(text: &str) -> Result<Self, String> {
        let (key, rest) = text.split_once('\0').ok_or("entry key has no separator")?;
        Key::check(key).map_err(|invalid| invalid.to_string())?;
        let mut kinds = Kind::ALL.iter().map(|kind| b'0' + *kind as u8);
        let digit = match rest.as_bytes().first() {
            Some(digit) if rest.len() <= PART_BYTES_MAX => digit,
            _ => {
                return Err("entry key has no kind or is too long".into());
            }
        };
        if !kinds.any(|kind| kind == *digit) {
            return Err("entry key has an unknown kind".into());
        }
        Ok(Self(SmallStr::new(text)))
    }

    /// Returns the encoded entry key.
    pub fn as_str(&self) -> &str {
        self.0.as_str()
    }

    /// Returns the bytes of the encoded entry key. This is faster than [`as_str`](Self::as_str).
    pub(super) fn as_bytes(&self) -> &[u8] {
        self.0.as_bytes()
    }

    /// Returns the encoded entry key in its stored form.
    pub(super) fn as_small_str(&self) -> &SmallStr {
        &self.0
    }

    /// Returns the user's key.
    pub fn key(&self) -> &str {
        &self.as_str()[..self.separator_index()]
    }

    /// Returns the prefix that all entry keys of the same key and kind share.
    pub(super) fn key_and_kind_prefix(&self) -> &str {
        &self.as_str()[..self.separator_index() + 2]
    }

    /// Returns the suffix after the key and kind: the encoded element for a set, or the writer ID for a
    /// counter.
    pub(super) fn element_or_writer_suffix(&self) -> &str {
        &self.as_str()[self.separator_index() + 2..]
    }

    /// Returns the kind of value that the entry stores.
    pub fn kind(&self) -> Kind {
        Kind::ALL[usize::from(self.as_bytes()[self.separator_index() + 1] - b'0')]
    }

    /// Returns the set element that the entry key encodes, or `None` if it does not encode one.
    pub fn element(&self) -> Option<Value> {
        let part = self.element_or_writer_suffix();
        if let Some(text) = part.strip_prefix('j') {
            return Some(Value::Json(text.into()));
        }
        let digits = part.strip_prefix('x')?.as_bytes();
        let byte = |pair: &[u8]| u8::from_str_radix(core::str::from_utf8(pair).ok()?, 16).ok();
        digits.chunks(2).map(byte).collect::<Option<Vec<u8>>>().map(|bytes| Value::Bytes(bytes.into()))
    }

    fn separator_index(&self) -> usize {
        self.as_bytes().iter().position(|byte| *byte == 0).expect("entry key has a separator")
    }
}

impl Borrow<str> for EntryKey {
    fn borrow(&self) -> &str {
        self.as_str()
    }
}

impl fmt::Debug for EntryKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}", self.as_str())
    }
}

impl Serialize for EntryKey {
    fn serialize<S: Serializer>(&self, s: S) -> Result<S::Ok, S::Error> {
        s.serialize_str(self.as_str())
    }
}

impl<'de> Deserialize<'de> for EntryKey {
    fn deserialize<D: Deserializer<'de>>(d: D) -> Result<Self, D::Error> {
        Self::parse(&deserialize_cow_str(d)?).map_err(de::Error::custom)
    }
}

/// Maximum length of an entry key after its zero byte, in bytes. This allows for the kind digit, a type tag
/// and the largest set element in hexadecimal.
const PART_BYTES_MAX: usize = 2 + 2 * super::value::ELEMENT_BYTES_MAX;
