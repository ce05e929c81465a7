//! Selects the size of long tests.

/// Returns `true` if long tests must run at their full size, as they do in the nightly workflow.
pub(crate) fn is_nightly() -> bool {
    std::env::var_os("RUMORMILL_NIGHTLY").is_some_and(|value| value == "1")
}
