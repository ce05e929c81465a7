//! Reads a member's value of a key and the state of its rate limiter, from routes that every version has.

use super::queries::to_json;
use super::source::{QueryError, QuerySource};
use crate::convert::Entry;
use rumormill_api::exact::Json;
use rumormill_api::sample::{Sample, SampleRequest, SampledEntry, SampledValue, VALUE_BYTES_MAX};
use rumormill_core::store::Key;

/// Returns the reply to `request`. The caller checks that the observer may read the key.
///
/// # Errors
/// Fails if the key is invalid, or the member does not respond.
pub async fn take_sample(source: &impl QuerySource, request: &SampleRequest) -> Result<Json, QueryError> {
    let status = source.status().await?.base;
    let mut sample = Sample {
        strategy: status.tuning.strategy,
        limiter: status.tuning.limiter,
        tokens: status.totals.tokens,
        deferred: status.totals.throttled,
        entry: None,
        subject_status: None,
    };
    if let Some(key) = &request.key {
        let key = Key::new(key).map_err(|error| QueryError(error.to_string()))?;
        sample.entry = source.entries(&key).await?.into_iter().next().map(to_sampled_entry);
    }
    if let Some(subject) = &request.subject {
        let members = source.members().await?;
        sample.subject_status =
            members.iter().find(|member| member.id == *subject).map(|member| member.status);
    }
    Ok(to_json(&sample))
}

fn to_sampled_entry(entry: Entry) -> SampledEntry {
    let bytes = entry.value.0.get().len();
    let value = if bytes > VALUE_BYTES_MAX {
        SampledValue::Large { bytes: bytes as u64 }
    } else {
        SampledValue::Json(entry.value)
    };
    SampledEntry { value, version: entry.version, stamp_us: entry.stamp_us }
}
