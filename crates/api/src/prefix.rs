//! Key prefixes that are known to match at least one valid key.
//!
//! A prefix such as `/app/` matches nothing, because no key starts with a slash. Commands parse their prefixes into
//! a [`Prefix`], so that they can distinguish such an error from an empty result.

use rumormill_core::store::{InvalidKey, KEY_BYTES_MAX, Key};
use std::fmt;
use std::str::FromStr;

/// The start of a valid key. The empty prefix, which is the default, matches all keys.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Prefix(String);

/// The error for a prefix that no key can start with. Its message suggests a correction if there is one.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InvalidPrefix {
    prefix: String,
    cause: InvalidKey,
}

impl Prefix {
    /// Validates `prefix`.
    ///
    /// # Errors
    /// Fails if no valid key starts with `prefix`.
    pub fn new(prefix: &str) -> Result<Self, InvalidPrefix> {
        // The empty string and `app/.` are not keys, but one more character makes them keys.
        if let Err(cause) = Key::new(prefix)
            && Key::new(&format!("{prefix}x")).is_err()
        {
            return Err(InvalidPrefix { prefix: prefix.to_owned(), cause });
        }
        Ok(Self(prefix.to_owned()))
    }

    /// Returns the prefix as a string slice.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

/// Returns the hint for a prefix that matches no key, if it contains a `*`, which its author has probably meant as a wildcard.
#[doc(hidden)]
pub fn wildcard_hint(prefix: &str) -> Option<String> {
    let (start, _) = prefix.split_once('*')?;
    let hint = format!("'*' in '{}' is an ordinary character, and not a wildcard", prefix.escape_debug());
    // Suggesting the empty prefix could widen a delete to all keys.
    if start.is_empty() || prefix.trim_end_matches('*') != start {
        return Some(hint);
    }
    Some(format!("{hint}; the prefix '{}' selects all keys that start with it", start.escape_debug()))
}

impl FromStr for Prefix {
    type Err = InvalidPrefix;

    fn from_str(prefix: &str) -> Result<Self, InvalidPrefix> {
        Self::new(prefix)
    }
}

impl fmt::Display for Prefix {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}

impl InvalidPrefix {
    /// Returns the prefix without control characters and without empty or `.` segments, if that is valid.
    ///
    /// It never suggests the empty prefix, and does not resolve `..`. Either could make a delete much wider than
    /// the caller intended.
    fn suggested_prefix(&self) -> Option<Prefix> {
        let printable = self.prefix.replace(char::is_control, "");
        let segments = printable.split_inclusive('/');
        let corrected: String = segments.filter(|segment| !matches!(*segment, "/" | "./")).collect();
        if corrected.is_empty() {
            return None;
        }
        Prefix::new(&corrected).ok()
    }
}

impl fmt::Display for InvalidPrefix {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "no key can start with '{}', because ", self.prefix.escape_debug())?;
        match self.cause {
            InvalidKey::TooLong => write!(f, "keys have at most {KEY_BYTES_MAX} bytes")?,
            InvalidKey::Control => f.write_str("keys have no control characters")?,
            _ if self.prefix.starts_with('/') => f.write_str("keys have no leading slash")?,
            _ => f.write_str("keys have no empty, '.' or '..' segment")?,
        }
        if let Some(correction) = self.suggested_prefix() {
            write!(f, "; did you mean '{correction}'?")?;
        }
        Ok(())
    }
}

impl std::error::Error for InvalidPrefix {}

/// Ends a part of a watch that is a whole key instead of a prefix. No key contains it, and it sorts before every other character.
#[doc(hidden)]
pub const END_OF_KEY: char = '\0';

/// Returns `true` if `key` belongs to a part of a watch, which is a prefix, or a key with [`END_OF_KEY`].
#[doc(hidden)]
pub fn is_in_part(key: &str, part: &str) -> bool {
    match part.strip_suffix(END_OF_KEY) {
        Some(only_key) => key == only_key,
        None => key.starts_with(part),
    }
}

/// Sorts prefixes, and removes those that start with another.
#[doc(hidden)]
pub fn sort_and_remove_nested<T: AsRef<str> + Ord>(prefixes: &mut Vec<T>) {
    prefixes.sort_unstable();
    prefixes.dedup_by(|later, kept| later.as_ref().starts_with(kept.as_ref()));
}

/// Returns the longest prefix of both strings.
#[doc(hidden)]
pub fn common_prefix<'a>(left: &'a str, right: &str) -> &'a str {
    let len = left.bytes().zip(right.bytes()).take_while(|(left, right)| left == right).count();
    &left[..left.floor_char_boundary(len)]
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns all strings of up to `length` characters, with one character of each class that key validation
    /// distinguishes.
    fn strings(length: usize) -> Vec<String> {
        let mut all = vec![String::new()];
        if length > 0 {
            for rest in strings(length - 1) {
                all.extend(['a', 'é', '/', '.', '\n'].map(|first| format!("{first}{rest}")));
            }
        }
        all
    }

    #[test]
    fn prefix_is_valid_exactly_if_a_key_starts_with_it() {
        let endings = strings(2);
        for padding in [0, KEY_BYTES_MAX - 4] {
            for text in strings(5) {
                let prefix = "a".repeat(padding) + &text;
                let can_match = endings.iter().any(|ending| Key::new(&format!("{prefix}{ending}")).is_ok());
                assert_eq!(Prefix::new(&prefix).is_ok(), can_match, "{prefix:?}");
            }
        }
    }

    #[test]
    fn error_suggests_a_correction_that_is_not_wider() {
        let message = |prefix| Prefix::new(prefix).expect_err("an invalid prefix").to_string();
        for prefix in ["/app/", "app//", "./app/", "app/./", "app/\r"] {
            assert!(message(prefix).ends_with("; did you mean 'app/'?"), "{}", message(prefix));
        }
        assert_eq!(message("/"), "no key can start with '/', because keys have no leading slash");
        assert!(!message("app/a/../").contains("did you mean"));
    }
}
