//! Keys, which are validated on construction, and the kinds of value that a key can have.

use alloc::string::String;
use alloc::sync::Arc;
use core::fmt;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

/// Maximum length of a key, in bytes.
pub const KEY_BYTES_MAX: usize = 256;

/// The data type (CRDT) of a value.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Kind {
    /// A last-writer-wins register.
    Register,
    /// A counter that any node can increment or decrement.
    Counter,
    /// A multi-value register. It keeps all concurrently written values until a node that has seen those
    /// values writes a new value.
    MultiValue,
    /// An add-wins set: an element remains if it is added and removed concurrently.
    Set,
}

impl Kind {
    /// All kinds, in ascending order.
    pub const ALL: [Self; 4] = [Self::Register, Self::Counter, Self::MultiValue, Self::Set];
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Register => "register",
            Self::Counter => "counter",
            Self::MultiValue => "multi-value register",
            Self::Set => "set",
        })
    }
}

/// A key: 1 to 256 bytes of UTF-8 without control characters.
///
/// Keys appear in URL paths, which clients and proxies normalise. A key therefore must not start with `/`,
/// contain `//`, or have `.` or `..` as a path segment.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Key(Arc<str>);

/// The reason why a key is invalid.
#[non_exhaustive]
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum InvalidKey {
    /// The key is empty.
    #[error("a key must not be empty")]
    Empty,
    /// The key is longer than [`KEY_BYTES_MAX`].
    #[error("a key must be at most {KEY_BYTES_MAX} bytes long")]
    TooLong,
    /// The key contains a control character.
    #[error("a key must not contain control characters")]
    Control,
    /// URL path normalisation would turn the key into a different key.
    #[error(
        "a key must not start with '/' or contain '//' or a '.' or '..' segment, because URLs normalise them"
    )]
    Path,
}

impl Key {
    /// Validates `key` and creates a key from it.
    pub fn new(key: &str) -> Result<Self, InvalidKey> {
        Self::check(key)?;
        Ok(Self(key.into()))
    }

    /// Checks that `key` is a valid key.
    pub(crate) fn check(key: &str) -> Result<(), InvalidKey> {
        match key {
            "" => Err(InvalidKey::Empty),
            _ if key.len() > KEY_BYTES_MAX => Err(InvalidKey::TooLong),
            _ if key.chars().any(char::is_control) => Err(InvalidKey::Control),
            _ if key.starts_with('/') || key.contains("//") => Err(InvalidKey::Path),
            _ if key.split('/').any(|part| matches!(part, "." | "..")) => Err(InvalidKey::Path),
            _ => Ok(()),
        }
    }

    /// Creates a key from a string that was validated before it was stored.
    pub(crate) fn from_validated(key: &str) -> Self {
        Self(key.into())
    }

    /// Returns the key as a string slice.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl fmt::Debug for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}", &*self.0)
    }
}

impl Serialize for Key {
    fn serialize<S: Serializer>(&self, s: S) -> Result<S::Ok, S::Error> {
        s.serialize_str(&self.0)
    }
}

impl<'de> Deserialize<'de> for Key {
    fn deserialize<D: Deserializer<'de>>(d: D) -> Result<Self, D::Error> {
        Self::new(&String::deserialize(d)?).map_err(de::Error::custom)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn validation_rejects_malformed_keys_and_unnormalised_paths() {
        for good in ["a", "a/b", "a/", ".a", "a..b", "a/...", "rumormill:x", "é ?#%"] {
            assert!(Key::new(good).is_ok(), "{good}");
        }
        for bad in ["/a", "a//b", "a/../b", "..", ".", "a/.", "./a", "//"] {
            assert_eq!(Key::new(bad), Err(InvalidKey::Path), "{bad}");
        }
        assert_eq!(Key::new(""), Err(InvalidKey::Empty));
        assert_eq!(Key::new("a\n"), Err(InvalidKey::Control));
        assert_eq!(Key::new(&"a".repeat(KEY_BYTES_MAX + 1)), Err(InvalidKey::TooLong));
    }
}
