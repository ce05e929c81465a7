//! The text format of cluster keys: a prefix, followed by 32 random bytes and a checksum in base64url.
//!
//! Shorter secrets and passphrases are rejected, because an attacker who observes a proof can test guesses
//! offline at full speed.

use super::random;
use data_encoding::BASE64URL_NOPAD;
use ring::digest::{SHA256, digest};
use std::fmt;
use std::str::FromStr;

/// The prefix of every cluster key. It lets people and secret scanners recognise a key.
pub const KEY_PREFIX: &str = "rmk1.";

/// Length of a key in bytes.
pub const KEY_BYTES: usize = 32;

/// Length of the checksum in bytes. A typing error goes undetected with a probability of 2^-32.
const CHECK_BYTES: usize = 4;

/// Maximum number of active cluster keys. A key rotation needs two.
pub const KEYS_MAX: usize = 8;

/// A cluster key. Its `Debug` output does not contain the secret.
#[derive(Clone, PartialEq, Eq)]
pub struct Key([u8; KEY_BYTES]);

impl fmt::Debug for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Key(…)")
    }
}

/// An error from parsing a cluster key. The message never includes the input, which may be a secret.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum InvalidKey {
    /// The prefix is missing. The input may be a passphrase or another program's secret.
    #[error(
        "is not a cluster key: keys start with {KEY_PREFIX}, and passphrases are rejected because they can \
         be guessed; create a key with `rumormill keygen`"
    )]
    Other,
    /// The prefix is correct, but the encoding, length or checksum is not.
    #[error("is a truncated or mistyped key; copy the whole line again")]
    Damaged,
}

impl Key {
    /// Generates a key with the operating system's secure random number generator.
    ///
    /// # Panics
    /// Panics if the generator fails.
    pub fn random() -> Self {
        Self(random::secure_random_bytes())
    }

    /// Returns the key in the format of a key file. This string grants full access to the cluster.
    pub fn to_secret_text(&self) -> String {
        let whole = [self.0.as_slice(), &checksum(&self.0)].concat();
        format!("{KEY_PREFIX}{}", BASE64URL_NOPAD.encode(&whole))
    }

    #[doc(hidden)]
    pub fn from_bytes(bytes: [u8; KEY_BYTES]) -> Self {
        Self(bytes)
    }

    #[doc(hidden)]
    pub fn bytes(&self) -> &[u8; KEY_BYTES] {
        &self.0
    }
}

impl FromStr for Key {
    type Err = InvalidKey;

    fn from_str(text: &str) -> Result<Self, InvalidKey> {
        let rest = text.strip_prefix(KEY_PREFIX).ok_or(InvalidKey::Other)?;
        let whole = BASE64URL_NOPAD.decode(rest.as_bytes()).map_err(|_| InvalidKey::Damaged)?;
        let (bytes, check) = whole.split_first_chunk::<KEY_BYTES>().ok_or(InvalidKey::Damaged)?;
        if check == checksum(bytes) { Ok(Self(*bytes)) } else { Err(InvalidKey::Damaged) }
    }
}

fn checksum(bytes: &[u8; KEY_BYTES]) -> [u8; CHECK_BYTES] {
    let whole = digest(&SHA256, &[KEY_PREFIX.as_bytes(), bytes].concat());
    *whole.as_ref().first_chunk().expect("a SHA-256 digest is longer than the checksum")
}

/// The active cluster keys: normally one, and several during a rotation. Two nodes trust each other if they
/// share any key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Keys(Vec<Key>);

/// An error from parsing a list of cluster keys.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum InvalidKeys {
    /// The input contains only comments and blank lines.
    #[error("contains no key; create one with `rumormill keygen`")]
    Empty,
    /// The input contains more than [`KEYS_MAX`] keys.
    #[error("contains more than {KEYS_MAX} keys; remove the unused ones")]
    TooMany,
    /// A line is not a valid key.
    #[error("line {line} {why}")]
    Line {
        /// The line number, starting at 1.
        line: usize,
        /// The reason that the line is invalid.
        why: InvalidKey,
    },
}

impl Keys {
    /// Returns the keys in their original order.
    pub fn iter(&self) -> impl Iterator<Item = &Key> {
        self.0.iter()
    }
}

impl From<Key> for Keys {
    fn from(key: Key) -> Self {
        Self(vec![key])
    }
}

impl FromStr for Keys {
    type Err = InvalidKeys;

    /// Parses one key per line. `#` starts a comment. LF, CRLF and CR line endings are accepted.
    fn from_str(text: &str) -> Result<Self, InvalidKeys> {
        let text = text.strip_prefix('\u{feff}').unwrap_or(text).replace("\r\n", "\n");
        let mut keys: Vec<Key> = Vec::new();
        for (at, line) in text.split(['\n', '\r']).enumerate() {
            let line = line.split('#').next().unwrap_or_default().trim();
            if line.is_empty() {
                continue;
            }
            let key = line.parse().map_err(|why| InvalidKeys::Line { line: at + 1, why })?;
            if !keys.contains(&key) {
                keys.push(key);
            }
        }
        match keys.len() {
            0 => Err(InvalidKeys::Empty),
            1..=KEYS_MAX => Ok(Self(keys)),
            _ => Err(InvalidKeys::TooMany),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn key_round_trips_through_text() {
        let key = Key::random();
        let text = key.to_secret_text();
        assert_eq!(text.parse(), Ok(key.clone()));
        assert_eq!(text.len(), KEY_PREFIX.len() + 48);
        assert_ne!(key, Key::random());
        assert!(!format!("{key:?}").contains(&text[KEY_PREFIX.len()..]));
    }

    #[test]
    fn checksum_detects_typos_and_truncation() {
        let text = Key([7; KEY_BYTES]).to_secret_text();
        for at in KEY_PREFIX.len()..text.len() {
            for other in ['A', 'b', '_', '!'] {
                let mut changed: Vec<char> = text.chars().collect();
                if std::mem::replace(&mut changed[at], other) != other {
                    let changed: String = changed.into_iter().collect();
                    assert_eq!(changed.parse::<Key>(), Err(InvalidKey::Damaged), "{changed}");
                }
            }
            assert_eq!(text[..at].parse::<Key>(), Err(InvalidKey::Damaged));
        }
        assert_eq!(format!("{text}A").parse::<Key>(), Err(InvalidKey::Damaged));
    }

    #[test]
    fn key_list_accepts_comments_and_all_line_endings() {
        let one = Key([1; KEY_BYTES]);
        let two = Key([2; KEY_BYTES]);
        let first = one.to_secret_text();
        let second = two.to_secret_text();
        for text in [
            format!("{first}\n{second}\n"),
            format!("\u{feff}# ours\r\n\r\n  {first}  # since May\r\n{second}"),
            format!("{first}\r{second}\r"),
            format!("{first}\n{second}\n{first}"),
        ] {
            assert_eq!(text.parse::<Keys>(), Ok(Keys(vec![one.clone(), two.clone()])), "{text}");
        }
    }

    #[test]
    fn parse_error_suggests_a_fix_and_omits_the_secret() {
        let check = |text: &str, parts: &[&str]| {
            let error = text.parse::<Keys>().expect_err(text).to_string();
            assert!(parts.iter().all(|part| error.contains(part)), "{error}");
            assert!(!error.contains("hunter2"), "{error}");
        };
        check("", &["no key", "rumormill keygen"]);
        check("# nothing yet\n", &["no key", "rumormill keygen"]);
        check("hunter2 is my dog\n", &["line 1", "passphrase", "rumormill keygen"]);
        check("\r\nrmk1.hunter2", &["line 2", "truncated or mistyped"]);
        let many: String = (0..=8).map(|at| Key([at; KEY_BYTES]).to_secret_text() + "\n").collect();
        check(&many, &["more than 8"]);
    }
}
