//! Plans the writes that restore one key.

use super::line::{BackupLine, StoredEntry, array_elements, counter_value};
use crate::tokens::TokenId;
use crate::write::Condition;
use rumormill_api::exact::Json;
use rumormill_core::Kind;

/// The outcome of restoring one key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RestoreOutcome {
    Written,
    /// The key had a different value, which was overwritten.
    Replaced,
    /// The key already has the value from the backup, or has another value that must not be overwritten.
    Kept,
    /// The entry's TTL has expired.
    Expired,
}

/// One write to the key of a line.
#[derive(Debug, Clone, PartialEq)]
pub enum RestoreStep {
    Revoke(TokenId),
    Delete(Condition),
    /// Writes the line's value to a register or a multi-value register.
    Set {
        ttl_ms: Option<u64>,
        condition: Condition,
    },
    Increment {
        by: i64,
        condition: Condition,
    },
    Add(Json),
    Remove(Json),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the key is a {stored} in the cluster and a {wanted} in the backup; use --overwrite to replace it")]
pub struct KindConflict {
    stored: Kind,
    wanted: Kind,
}

#[derive(Debug)]
pub(super) struct KeyPlan {
    pub(super) outcome: RestoreOutcome,
    pub(super) steps: Vec<RestoreStep>,
}

impl KeyPlan {
    const KEPT: Self = Self { outcome: RestoreOutcome::Kept, steps: Vec::new() };
}

/// Plans the restore of a line that has not expired. `current` is the entry that the node returns for its key.
pub(super) fn plan_key(
    line: &BackupLine,
    current: Option<&StoredEntry>,
    ttl_ms: Option<u64>,
    overwrites: bool,
) -> Result<KeyPlan, KindConflict> {
    let Some(current) = current else {
        let steps = match line.revoked_token() {
            Some(token) => vec![RestoreStep::Revoke(token)],
            None => plan_writes(line, None, ttl_ms, Condition::Absent),
        };
        return Ok(KeyPlan { outcome: RestoreOutcome::Written, steps });
    };
    let is_equal = current.kind == line.kind && current.value == line.value && current.binary == line.binary;
    if is_equal || line.revoked_token().is_some() {
        return Ok(KeyPlan::KEPT);
    }
    let is_unchanged = Condition::OneOf(vec![current.version.clone()]);
    if current.kind != line.kind {
        if !overwrites {
            return Err(KindConflict { stored: current.kind, wanted: line.kind });
        }
        let mut steps = vec![RestoreStep::Delete(is_unchanged)];
        steps.extend(plan_writes(line, None, ttl_ms, Condition::Absent));
        return Ok(KeyPlan { outcome: RestoreOutcome::Replaced, steps });
    }
    let mut steps = plan_writes(line, Some(&current.value), ttl_ms, is_unchanged);
    if overwrites {
        return Ok(KeyPlan { outcome: RestoreOutcome::Replaced, steps });
    }
    // Missing set elements are always added.
    steps.retain(|step| matches!(step, RestoreStep::Add(_)));
    Ok(if steps.is_empty() { KeyPlan::KEPT } else { KeyPlan { outcome: RestoreOutcome::Written, steps } })
}

/// Returns the writes that turn `stored`, which has the line's kind, into the line's value.
fn plan_writes(
    line: &BackupLine,
    stored: Option<&Json>,
    ttl_ms: Option<u64>,
    condition: Condition,
) -> Vec<RestoreStep> {
    match line.kind {
        Kind::Register | Kind::MultiValue => vec![RestoreStep::Set { ttl_ms, condition }],
        Kind::Counter => {
            let wanted = counter_value(&line.value).unwrap_or(0);
            let present = stored.and_then(counter_value).unwrap_or(0);
            vec![RestoreStep::Increment { by: wanted.wrapping_sub(present), condition }]
        }
        Kind::Set => {
            let wanted = array_elements(&line.value).unwrap_or_default();
            let present = stored.and_then(array_elements).unwrap_or_default();
            let additions = difference(&wanted, &present).map(RestoreStep::Add);
            additions.chain(difference(&present, &wanted).map(RestoreStep::Remove)).collect()
        }
    }
}

/// Returns the elements of `set` that `other` does not contain.
fn difference(set: &[Json], other: &[Json]) -> impl Iterator<Item = Json> {
    set.iter().filter(|element| !other.contains(element)).cloned()
}
