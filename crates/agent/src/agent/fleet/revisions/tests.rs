//! The default target of a rollback after fixed sequences of writes.

use super::lineage::{Lineage, NoTarget, parse_bundle};
use crate::history::timeline::KeyWrite;
use rumormill_api::history::VersionState;
use rumormill_core::store::Value;
use serde_json::json;

/// Returns a bundle whose files are the letter of `name`, and whose creation time is its number.
fn bundle(name: &str, format: u32) -> Value {
    let (files, number) = name.split_at(1);
    let fields = json!({
        "bundle": format, "revision": name, "service": "shop", "created_us": number.parse::<u64>().unwrap() * 100,
        "soak_ms": 0, "warm_up_ms": 0, "spread_ms": 0, "unchecked": false, "force": false, "digest": files, "archive": "",
    });
    Value::Json(fields.to_string().into())
}

/// Parses writes, oldest first. `|` is a gap, `-` a delete, `text` another value, `(a1)` a write that lost a conflict, and
/// `?a1` a bundle in an unknown format. After a leading `..`, the first write is not the creation of the key.
fn writes(script: &str) -> Vec<KeyWrite> {
    let mut writes: Vec<KeyWrite> = Vec::new();
    let mut has_gap_before = false;
    let mut written_at_us = 0;
    for word in script.trim_start_matches("..").split_whitespace() {
        let name = word.trim_matches(['(', ')']);
        let value = match name {
            "|" => {
                has_gap_before = true;
                continue;
            }
            "-" => None,
            "text" => Some(Value::text("text").unwrap()),
            _ => Some(name.strip_prefix('?').map_or_else(|| bundle(name, 1), |name| bundle(name, 999))),
        };
        let created_us = value.as_ref().and_then(parse_bundle).map_or(0, |bundle| bundle.fields.created_us);
        written_at_us = created_us.max(written_at_us) + 1;
        writes.push(KeyWrite {
            id: writes.len() as u64,
            is_delete: value.is_none(),
            value,
            is_creation: writes.is_empty() && !has_gap_before && !script.starts_with(".."),
            has_gap_before: std::mem::take(&mut has_gap_before),
            state: if name == word { VersionState::Replaced } else { VersionState::Lost },
            written_at_us,
            node: None,
            token_name: None,
        });
    }
    writes.last_mut().unwrap().state = VersionState::Current;
    writes
}

#[track_caller]
fn check(script: &str, expected: Result<&str, NoTarget>) {
    let writes = writes(script);
    let current = writes.last().unwrap().value.as_ref().and_then(parse_bundle);
    let lineage = Lineage::new(writes, 0);
    let target = lineage.previous(current.as_ref()).map(|target| target.bundle.fields.revision.as_str());
    assert_eq!(target, expected, "{script}");
}

#[test]
fn each_rollback_goes_one_step_further_back() {
    check("a1 b2 c3", Ok("b2"));
    check("a1 b2 c3 b2", Ok("a1"));
    check("a1 b2 c3 b2 a1", Err(NoTarget::Exhausted));
    check("a1", Err(NoTarget::Exhausted));
}

#[test]
fn withdrawn_files_are_skipped_until_they_are_deployed_again() {
    check("a1 b2 a1 c3", Ok("a1"));
    check("a1 b2 c3 a1 d4 a1", Err(NoTarget::Exhausted));
    check("a1 b2 c3 b4 c3", Ok("a1"));
    check("a1 b2 a1 b3 c4", Ok("b3"));
    check("a1 b2 a1 b2", Ok("a1"));
}

#[test]
fn repeated_files_are_one_step() {
    check("a1 b2 b3 b4", Ok("a1"));
    check("a1 b2 b2", Ok("a1"));
    check("a1 b2 b3 c4", Ok("b3"));
    check("a1 b2 b3 c4 b3", Ok("a1"));
    check("a1 b2 b3 b2 c4", Ok("b2"));
}

#[test]
fn deletes_and_other_values_are_never_the_target() {
    check("a1 b2 -", Ok("b2"));
    check("a1 b2 text -", Ok("b2"));
    check("a1 b2 - b2", Ok("a1"));
    check("a1 b2 a1 text", Ok("a1"));
    check("text a1", Err(NoTarget::Exhausted));
}

#[test]
fn target_is_never_before_a_gap() {
    check("a1 | c3", Err(NoTarget::Unknown));
    check("a1 | -", Err(NoTarget::Unknown));
    check("a1 | c3 d4", Ok("c3"));
    check("a1 | c3 d4 c3", Err(NoTarget::Unknown));
    check("a1 b2 | d4 b2", Err(NoTarget::Unknown));
    check("a1 b2 | d4 b2 e5", Ok("b2"));
    check(".. b2 c3 b2", Err(NoTarget::Unknown));
}

#[test]
fn older_bundle_after_a_gap_may_be_a_rollback() {
    check("| c3 b2", Err(NoTarget::Unknown));
    check(".. c3 b2", Err(NoTarget::Unknown));
    check("| c3 b2 c3", Err(NoTarget::Unknown));
    check("| c3 b2 d4", Ok("b2"));
    // A complete history does not depend on clocks.
    check("c3 b2", Ok("c3"));
}

#[test]
fn bundle_from_before_the_retention_may_be_a_rollback_after_the_key_was_created_again() {
    let current = parse_bundle(&bundle("b2", 1));
    let lineage = Lineage::new(writes("c3 b2"), 250);
    assert_eq!(lineage.previous(current.as_ref()).err(), Some(NoTarget::Unknown));
}

#[test]
fn bundle_in_an_unknown_format_is_not_skipped() {
    check("a1 ?b2 c3", Err(NoTarget::Unknown));
    check("a1 ?b2", Err(NoTarget::Unknown));
    check("a1 ?b2 c3 d4", Ok("c3"));
}

#[test]
fn write_that_lost_a_conflict_is_no_target_but_withdraws() {
    check("a1 (b2) c3", Ok("a1"));
    check("a1 b2 (a1) c3", Ok("a1"));
    check("a1 b2 a1 (b2) c3", Ok("a1"));
    check("a1 b2 (b2) c3", Ok("b2"));
    check("a1 b2 (c3) c3", Ok("a1"));
    // The node that deployed c3 has not seen the concurrent rollback, and steps back to b2.
    check("a1 b2 (a1) c3 b2", Err(NoTarget::Unknown));
}
