//! Restores the keys that need only one write of a register, many at a time.

use super::parser::BackupKey;
use super::plan::{BATCH_BYTES_MAX, KeyPlan, RestoreOutcome, RestoreStep, plan_key};
use super::target::{ErrorEffect, RestoreOptions, RestoreTarget};
use crate::keys::write::Condition;
use rumormill_api::restores::{BATCH_REGISTERS_MAX, RestoredRegister};
use std::iter::from_fn;

/// A key with its result, or with `None` if it must be restored on its own.
type KeyResult<'a, E> = (&'a BackupKey, Option<Result<RestoreOutcome, E>>);

/// Splits keys into batches that fit in a request.
pub(super) fn split_keys(mut keys: &[BackupKey]) -> impl Iterator<Item = &[BackupKey]> {
    from_fn(move || {
        let mut bytes = 0;
        let fitting = keys.iter().take(BATCH_REGISTERS_MAX).take_while(|key| {
            bytes += key.lines.iter().map(|line| line.key.len() + line.value.0.get().len()).sum::<usize>();
            bytes <= BATCH_BYTES_MAX
        });
        keys.split_off(..fitting.count().max(1))
    })
}

pub(super) async fn restore_batch<'a, T: RestoreTarget>(
    target: &T,
    keys: &'a [BackupKey],
    options: RestoreOptions,
) -> Vec<KeyResult<'a, T::Error>> {
    let mut results = Vec::new();
    let mut sent = Vec::new();
    let mut registers = Vec::new();
    for key in keys {
        match plan_register(target, key, options).await {
            Some((outcome, register)) => {
                sent.push((key, outcome));
                registers.push(register);
            }
            None => results.push((key, None)),
        }
    }
    let Some(&(first, _)) = sent.first() else { return results };
    let written = match target.apply_batch(registers).await {
        Ok(written) => written.unwrap_or_default(),
        Err(error) => {
            // The error ends the restore at this key, or else the others are tried on their own.
            results.push((first, Some(Err(error))));
            sent.remove(0);
            Vec::new()
        }
    };
    let mut written = written.into_iter();
    for (key, outcome) in sent {
        let result = match written.next() {
            Some(Err(error)) if T::effect_of(&error) == ErrorEffect::RetriesKey => None,
            result => result.map(|result| result.map(|()| outcome)),
        };
        results.push((key, result));
    }
    results
}

/// Returns the only write that a key needs, if that is the write of a register.
async fn plan_register<T: RestoreTarget>(
    target: &T,
    key: &BackupKey,
    options: RestoreOptions,
) -> Option<(RestoreOutcome, RestoredRegister)> {
    // The restore of the single key reports any error.
    let stored = target.read(key, false).await.ok()?;
    let KeyPlan { outcome, manifest: None, steps } =
        plan_key(key, &stored, options.overwrites, target.now_us()).ok()?
    else {
        return None;
    };
    let Ok([RestoreStep::Set { value, is_binary, ttl_ms, condition }]) = <[_; 1]>::try_from(steps) else {
        return None;
    };
    let mut register = RestoredRegister::new(key.name().to_owned(), value);
    register.binary = is_binary;
    register.ttl_ms = ttl_ms;
    register.version = match condition {
        Condition::Absent => None,
        Condition::OneOf(mut versions) if versions.len() == 1 => versions.pop(),
        _ => return None,
    };
    Some((outcome, register))
}
