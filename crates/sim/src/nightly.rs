//! Selects the size of the workspace's simulation tests. No simulation reads this switch.
//!
//! This module is internal, and outside the compatibility promise.

/// Returns `true` if `RUMORMILL_NIGHTLY` is 1. Long tests then run at their full size.
pub fn is_nightly() -> bool {
    std::env::var_os("RUMORMILL_NIGHTLY").is_some_and(|value| value == "1")
}
