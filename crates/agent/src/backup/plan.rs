//! Plans the writes that restore one key.
//!
//! A plan uses ordinary writes where they suffice, because all releases accept those. Concurrent writes can also produce a set
//! beyond its limit, more values than fit in a request, and several kinds. Those need [`RestoreStep::Append`].

use super::line::{BackupLine, StoredEntry, array_elements, canonical_text, counter_value};
use super::parser::BackupKey;
use crate::keys::fleet::chunks::{ChunkHash, manifest_in_json};
use crate::keys::write::{APPENDED_VALUES_MAX, Condition, TTL_MAX};
use rumormill_api::access::TokenId;
use rumormill_api::exact::Json;
use rumormill_core::Kind;
use rumormill_core::store::{InvalidValue, Limits};
use serde_json::value::to_raw_value;
use std::collections::BTreeSet;

/// Maximum size of the values in one step. It is a quarter of the limit on a request body, and more than one value.
pub(super) const BATCH_BYTES_MAX: usize = 128 << 10;

/// The largest expected difference between the clocks of a client and a node. One day covers any time zone.
const CLOCK_ERROR_MS_MAX: u64 = 24 * 3_600 * 1_000;

/// The outcome of restoring one key. Of the outcomes for a key's kinds, the last in this list counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum RestoreOutcome {
    /// The entry's TTL has expired.
    Expired,
    /// The key already has the value from the backup.
    Unchanged,
    /// The key has another value, which must not be overwritten.
    Differs,
    Written,
    /// The key had a different value, which was overwritten.
    Replaced,
}

/// One write to a key.
#[derive(Debug, Clone, PartialEq)]
pub enum RestoreStep {
    Revoke(TokenId),
    Delete(Condition),
    Set {
        value: Json,
        is_binary: bool,
        ttl_ms: Option<u64>,
        condition: Condition,
    },
    /// Replaces the values of a multi-value register.
    PutAll {
        values: Vec<Json>,
        condition: Condition,
    },
    Increment {
        by: i64,
        condition: Condition,
    },
    Add(Json),
    Remove(Json),
    /// See [`ValidatedChange::append`](crate::keys::write::ValidatedChange::append).
    Append {
        kind: Kind,
        values: Vec<Json>,
        offset: usize,
    },
}

/// The reason that a well-formed key cannot be restored.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum KeyRefusal {
    #[error(
        "the key is a {stored} in the cluster and a {wanted} in the backup; use --overwrite to replace it"
    )]
    KindConflict { stored: Kind, wanted: Kind },
    #[error(transparent)]
    Value(#[from] InvalidValue),
}

#[derive(Debug)]
pub(super) struct KeyPlan {
    pub(super) outcome: RestoreOutcome,
    /// The bundle whose chunks the node needs before the steps. A key that already has the bundle may have lost them.
    pub(super) manifest: Option<ChunkHash>,
    pub(super) steps: Vec<RestoreStep>,
}

/// The value of one kind that a key should have, in the node's own encoding.
#[derive(Debug)]
struct Wanted {
    line: BackupLine,
    ttl_ms: Option<u64>,
}

/// Plans the restore of a key. `stored` are the node's entries for it, in the order of their kinds.
pub(super) fn plan_key(
    key: &BackupKey,
    mut stored: &[StoredEntry],
    overwrites: bool,
    now_us: u64,
) -> Result<KeyPlan, KeyRefusal> {
    if let Some(error) = key.exceeded_limit {
        return Err(error.into());
    }
    let wanted = wanted_values(key, now_us);
    let mut plan = KeyPlan { outcome: RestoreOutcome::Expired, manifest: None, steps: Vec::new() };
    let Some((first, other_kinds)) = wanted.split_first() else { return Ok(plan) };
    if let Some(token) = first.line.revoked_token() {
        match stored {
            [] => plan.add(RestoreOutcome::Written, vec![RestoreStep::Revoke(token)]),
            _ => plan.add(RestoreOutcome::Unchanged, Vec::new()),
        }
        return Ok(plan);
    }

    let mut condition = Condition::Absent;
    if let Some(current) = stored.first() {
        let is_unchanged = Condition::OneOf(vec![current.version.clone()]);
        let has_other_kind = current.kind != first.line.kind;
        if has_other_kind && !overwrites {
            return Err(KeyRefusal::KindConflict { stored: current.kind, wanted: first.line.kind });
        }
        if overwrites && (has_other_kind || wanted.iter().any(|value| value.is_beyond_increment(stored))) {
            plan.add(RestoreOutcome::Replaced, vec![RestoreStep::Delete(is_unchanged)]);
            stored = &[];
        } else {
            condition = is_unchanged;
        }
    }
    match stored.first() {
        None => plan.add(RestoreOutcome::Written, first.writes(None, condition)),
        Some(current) => plan.update(first, current, condition, overwrites),
    }
    let keeps_other_files = plan.outcome == RestoreOutcome::Differs
        && manifest_in_json(stored[0].value.0.get()) != first.line.manifest();
    if !keeps_other_files {
        plan.manifest = first.line.manifest();
    }
    for value in other_kinds {
        match value.find_in(stored) {
            None => plan.add(RestoreOutcome::Written, appends(value.line.kind, &value.elements(), 0)),
            // A condition applies only to the first kind.
            Some(current) => plan.update(value, current, Condition::Always, overwrites),
        }
    }
    Ok(plan)
}

pub(super) fn has_expired(key: &BackupKey, now_us: u64) -> bool {
    key.lines.iter().all(|line| remaining_ms(line, now_us) == Some(0))
}

impl KeyPlan {
    fn add(&mut self, outcome: RestoreOutcome, steps: Vec<RestoreStep>) {
        self.outcome = self.outcome.max(outcome);
        self.steps.extend(steps);
    }

    /// Plans a kind that the key already has.
    fn update(&mut self, wanted: &Wanted, current: &StoredEntry, condition: Condition, overwrites: bool) {
        let must_replace_ttl = overwrites && !wanted.has_expiry_of(current);
        if wanted.has_value_of(current) && !must_replace_ttl {
            return self.add(RestoreOutcome::Unchanged, Vec::new());
        }
        if overwrites {
            return self.add(RestoreOutcome::Replaced, wanted.writes(Some(&current.value), condition));
        }
        let steps = wanted.completion(&current.value);
        self.add(if steps.is_empty() { RestoreOutcome::Differs } else { RestoreOutcome::Written }, steps);
    }
}

impl Wanted {
    fn find_in<'a>(&self, stored: &'a [StoredEntry]) -> Option<&'a StoredEntry> {
        stored.iter().find(|entry| entry.kind == self.line.kind)
    }

    fn has_value_of(&self, current: &StoredEntry) -> bool {
        if current.binary != self.line.binary {
            return false;
        }
        current.value == self.line.value || canonical_text(&current.value) == canonical_text(&self.line.value)
    }

    /// A restore sends a TTL, which the node adds to its own clock. A repeated restore therefore finds only a similar time.
    fn has_expiry_of(&self, current: &StoredEntry) -> bool {
        // A line that was written by hand can have a TTL for a kind that cannot expire.
        if self.line.kind != Kind::Register {
            return true;
        }
        match (self.line.expires_us, current.expires_us) {
            (Some(wanted_us), Some(current_us)) => {
                wanted_us.abs_diff(current_us) / 1_000 <= CLOCK_ERROR_MS_MAX
            }
            (None, None) => true,
            _ => false,
        }
    }

    /// Returns the elements of a set, the values of a multi-value register, or the sum of a counter.
    fn elements(&self) -> Vec<Json> {
        array_elements(&self.line.value).unwrap_or_else(|| vec![self.line.value.clone()])
    }

    /// Returns `true` for a counter that no increment of the stored one produces.
    fn is_beyond_increment(&self, stored: &[StoredEntry]) -> bool {
        let Some(current) = self.find_in(stored) else { return false };
        if current.kind != Kind::Counter || current.value == self.line.value {
            return false;
        }
        let present = sum_of(&current.value);
        // A counter that has overflowed during a partition reads as the limit.
        present == i64::MAX || present == i64::MIN || sum_of(&self.line.value).checked_sub(present).is_none()
    }

    /// Returns the writes that turn `stored`, which has the same kind, into this value.
    fn writes(&self, stored: Option<&Json>, condition: Condition) -> Vec<RestoreStep> {
        match self.line.kind {
            Kind::Register => {
                let value = self.line.value.clone();
                vec![RestoreStep::Set { value, is_binary: self.line.binary, ttl_ms: self.ttl_ms, condition }]
            }
            Kind::Counter => {
                let by = sum_of(&self.line.value) - stored.map_or(0, sum_of);
                vec![RestoreStep::Increment { by, condition }]
            }
            Kind::MultiValue => {
                let values = self.elements();
                let first_count = batch_length(&values);
                let mut steps =
                    vec![RestoreStep::PutAll { values: values[..first_count].to_vec(), condition }];
                steps.extend(appends(Kind::MultiValue, &values, first_count));
                steps
            }
            Kind::Set => {
                let wanted = self.elements();
                let present = stored.and_then(array_elements).unwrap_or_default();
                let additions = set_additions(&wanted, &present);
                let removals: Vec<_> =
                    difference(&present, &wanted).into_iter().map(RestoreStep::Remove).collect();
                // Adding first never shows an empty set to its readers, but needs room for the old and the new elements.
                if fits_in_set(wanted.len() + removals.len()) {
                    [additions, removals].concat()
                } else {
                    [removals, additions].concat()
                }
            }
        }
    }

    /// Returns the writes that only add to `stored`: missing set elements, and the values that an interrupted restore has left out.
    fn completion(&self, stored: &Json) -> Vec<RestoreStep> {
        let wanted = self.elements();
        let present = array_elements(stored).unwrap_or_default();
        match self.line.kind {
            Kind::Set => set_additions(&wanted, &present),
            Kind::MultiValue
                if wanted.starts_with(&present)
                    && present.len() >= batch_length(&wanted).min(APPENDED_VALUES_MAX) =>
            {
                appends(Kind::MultiValue, &wanted, present.len())
            }
            _ => Vec::new(),
        }
    }
}

/// Returns one value for each kind that has not expired. Repeated lines of a set are united, and others are equal.
fn wanted_values(key: &BackupKey, now_us: u64) -> Vec<Wanted> {
    let live: Vec<&BackupLine> =
        key.lines.iter().filter(|line| remaining_ms(line, now_us) != Some(0)).collect();
    let mut wanted = Vec::new();
    for lines in live.chunk_by(|a, b| a.kind == b.kind) {
        let line = lines[0];
        let value = if line.kind == Kind::Set { unite(lines) } else { line.value.clone() };
        let ttl_ms = remaining_ms(line, now_us);
        wanted
            .push(Wanted { line: BackupLine { key: line.key.clone(), value, mark: None, ..*line }, ttl_ms });
    }
    wanted
}

fn remaining_ms(line: &BackupLine, now_us: u64) -> Option<u64> {
    let remaining_ms = line.expires_us?.saturating_sub(now_us) / 1_000;
    let limit_ms = TTL_MAX.as_millis() as u64;
    if remaining_ms <= limit_ms + CLOCK_ERROR_MS_MAX {
        Some(remaining_ms.min(limit_ms))
    } else {
        Some(remaining_ms)
    }
}

/// Returns the elements of these lines, in the order in which a node lists them.
fn unite(lines: &[&BackupLine]) -> Json {
    let mut elements: Vec<Json> =
        lines.iter().filter_map(|line| array_elements(&line.value)).flatten().collect();
    elements.sort_by(|a, b| a.0.get().cmp(b.0.get()));
    elements.dedup();
    Json(to_raw_value(&elements).expect("JSON always encodes"))
}

fn sum_of(counter: &Json) -> i64 {
    counter_value(counter).unwrap_or(0)
}

fn fits_in_set(element_count: usize) -> bool {
    element_count <= Limits::default().elements as usize
}

fn set_additions(wanted: &[Json], present: &[Json]) -> Vec<RestoreStep> {
    let missing = difference(wanted, present);
    if fits_in_set(wanted.len()) {
        missing.into_iter().map(RestoreStep::Add).collect()
    } else {
        appends(Kind::Set, &missing, 0)
    }
}

/// Returns the steps that append `values`, starting with the one at `offset`.
fn appends(kind: Kind, values: &[Json], mut offset: usize) -> Vec<RestoreStep> {
    let mut steps = Vec::new();
    while offset < values.len() {
        let count = batch_length(&values[offset..]).min(APPENDED_VALUES_MAX);
        steps.push(RestoreStep::Append { kind, values: values[offset..offset + count].to_vec(), offset });
        offset += count;
    }
    steps
}

/// Returns the number of leading values that fit in one request.
fn batch_length(values: &[Json]) -> usize {
    let mut bytes = 0;
    for (count, value) in values.iter().enumerate() {
        bytes += value.0.get().len() + ",".len();
        if bytes > BATCH_BYTES_MAX {
            return count;
        }
    }
    values.len()
}

/// Returns the elements of `set` that `other` does not contain.
fn difference(set: &[Json], other: &[Json]) -> Vec<Json> {
    let other: BTreeSet<String> = other.iter().map(canonical_text).collect();
    set.iter().filter(|element| !other.contains(&canonical_text(element))).cloned().collect()
}
