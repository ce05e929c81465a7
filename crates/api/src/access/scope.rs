//! The scope of an access token: the keys that it may read and write.

use crate::prefix::{Prefix, sort_and_remove_nested};
use rumormill_core::store::{KEY_BYTES_MAX, RESERVED_PREFIX};
use std::fmt;
use std::sync::Arc;

/// Maximum number of prefixes in a scope.
const PREFIXES_MAX: usize = 16;

/// Maximum total length of a scope's prefixes in bytes. It keeps a token below 2 KiB, so that the token fits in the
/// header limits of common proxies.
const SCOPE_BYTES_MAX: usize = 1_024;

/// The reason that a list of prefixes is not a valid scope.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InvalidScope {
    /// The list is empty, or contains an empty prefix.
    #[error("a prefix must not be empty; omit it to allow all keys")]
    Empty,
    /// No key can start with one of the prefixes.
    #[error(
        "a prefix must be the start of a valid key: at most {KEY_BYTES_MAX} bytes, without control characters, a leading \
         slash, or an empty, `.` or `..` segment"
    )]
    Malformed,
    /// This prefix matches reserved keys.
    #[error("the prefix '{0}' matches the reserved keys under '{RESERVED_PREFIX}'; use another one")]
    Reserved(String),
    /// There are too many prefixes, or they are too long in total.
    #[error("a token can have at most {PREFIXES_MAX} prefixes, with {SCOPE_BYTES_MAX} bytes in total")]
    TooLarge,
    /// The role is neither `read` nor `write`.
    #[error("a token with a prefix must have the role read or write")]
    Role,
}

/// A set of keys: either all keys, or those that start with one of several prefixes.
///
/// The prefixes are sorted and none starts with another, so they describe disjoint ranges in key order.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Scope(Option<Arc<[String]>>);

impl Scope {
    /// The scope that contains every key.
    pub const ALL: Self = Self(None);

    /// Creates a scope that is limited to `prefixes`. It never contains a reserved key.
    pub fn new(mut prefixes: Vec<String>) -> Result<Self, InvalidScope> {
        if prefixes.is_empty() || prefixes.iter().any(String::is_empty) {
            return Err(InvalidScope::Empty);
        }
        for prefix in &prefixes {
            if Prefix::new(prefix).is_err() {
                return Err(InvalidScope::Malformed);
            }
            if prefix_intersection(prefix, RESERVED_PREFIX).is_some() {
                return Err(InvalidScope::Reserved(prefix.clone()));
            }
        }
        sort_and_remove_nested(&mut prefixes);
        if prefixes.len() > PREFIXES_MAX || prefixes.iter().map(String::len).sum::<usize>() > SCOPE_BYTES_MAX
        {
            return Err(InvalidScope::TooLarge);
        }
        Ok(Self(Some(prefixes.into())))
    }

    /// Returns `true` unless the scope contains every key.
    pub fn is_limited(&self) -> bool {
        self.0.is_some()
    }

    /// Returns the prefixes to which the scope is limited. The list is empty for [`Scope::ALL`].
    pub fn prefixes(&self) -> &[String] {
        self.0.as_deref().unwrap_or_default()
    }

    /// Returns `true` if the scope contains `key`. It then also contains every key that starts with `key`.
    pub fn contains(&self, key: &str) -> bool {
        !self.is_limited() || self.prefixes().iter().any(|prefix| key.starts_with(prefix))
    }

    /// Returns disjoint prefixes, in key order, that match exactly the keys in the scope that start with `prefix`.
    pub fn intersect_prefix(&self, prefix: &str) -> Vec<String> {
        if !self.is_limited() {
            return vec![prefix.to_owned()];
        }
        self.prefixes().iter().filter_map(|own| prefix_intersection(own, prefix)).map(str::to_owned).collect()
    }
}

/// Returns the prefix of the keys that start with both `a` and `b`, or `None` if there can be no such key.
fn prefix_intersection<'a>(a: &'a str, b: &'a str) -> Option<&'a str> {
    let (short, long) = if a.len() <= b.len() { (a, b) } else { (b, a) };
    long.starts_with(short).then_some(long)
}

impl fmt::Display for Scope {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.0 {
            Some(prefixes) => write!(f, "keys that start with '{}'", prefixes.join("' or '")),
            None => f.write_str("all keys"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn scope(prefixes: &[&str]) -> Result<Scope, InvalidScope> {
        Scope::new(prefixes.iter().map(|prefix| (*prefix).to_owned()).collect())
    }

    #[test]
    fn narrowed_prefixes_are_sorted_and_disjoint() {
        let scope = scope(&["web/", "app/b/", "app/a", "app/a/x", "web/"]).expect("a valid scope");
        assert_eq!(scope.intersect_prefix(""), ["app/a", "app/b/", "web/"]);
        assert_eq!(scope.intersect_prefix("app"), ["app/a", "app/b/"]);
        assert_eq!(scope.intersect_prefix("app/a/x/y"), ["app/a/x/y"]);
        assert!(scope.intersect_prefix("app/c").is_empty());
        assert!(scope.contains("web/"));
        assert!(!scope.contains("web"));
        assert_eq!(Scope::ALL.intersect_prefix("app"), ["app"]);
    }

    #[test]
    fn invalid_prefixes_are_rejected() {
        assert_eq!(scope(&[]), Err(InvalidScope::Empty));
        assert_eq!(scope(&["app/", ""]), Err(InvalidScope::Empty));
        for malformed in ["a\n", "/app", "app//", "app/../"] {
            assert_eq!(scope(&[malformed]), Err(InvalidScope::Malformed), "{malformed}");
        }
        assert_eq!(scope(&[&"a".repeat(KEY_BYTES_MAX + 1)]), Err(InvalidScope::Malformed));
        for reserved in ["r", "rumormill", "rumormill:", "rumormill:revoked:"] {
            assert_eq!(scope(&[reserved]), Err(InvalidScope::Reserved(reserved.to_owned())));
        }
        assert!(scope(&["rumormill/", "app/."]).is_ok());
        let many =
            |count: usize, width: usize| Scope::new((0..count).map(|n| format!("{n:0width$}")).collect());
        assert!(many(PREFIXES_MAX, SCOPE_BYTES_MAX / PREFIXES_MAX).is_ok());
        assert_eq!(many(PREFIXES_MAX + 1, 2), Err(InvalidScope::TooLarge));
        assert_eq!(many(5, KEY_BYTES_MAX), Err(InvalidScope::TooLarge));
    }
}
