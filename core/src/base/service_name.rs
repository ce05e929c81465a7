//! The comparison of service names, which ignores ASCII case as DNS does.
//!
//! This module is not covered by the compatibility promise.

use alloc::string::String;
use core::cmp::Ordering;

/// Returns `true` if both names refer to the same service.
pub fn is_same(a: &str, b: &str) -> bool {
    a.eq_ignore_ascii_case(b)
}

/// Returns the form of `name` that is equal for all of its spellings, for use as a map key.
pub fn normalize(name: &str) -> String {
    name.to_ascii_lowercase()
}

/// Orders names by their normalized forms.
pub fn compare(a: &str, b: &str) -> Ordering {
    let lowercase = |byte: u8| byte.to_ascii_lowercase();
    a.bytes().map(lowercase).cmp(b.bytes().map(lowercase))
}
