//! Reads a member's value of a key, the state of its rate limiter and its latest messages, from routes that every version has.

use super::facts::FactFilter;
use super::source::{QueryError, QuerySource};
use crate::keys::convert::Entry;
use rumormill_api::sample::{
    Activity, CHANGES_MAX, Cursor, KeyChange, Sample, SampleRequest, SampledEntry, SampledValue,
    VALUE_BYTES_MAX, WriteId,
};
use rumormill_core::store::{Fact, FactRecord, Key};

/// Returns the reply to `request`. The caller checks that the observer may read the key.
///
/// # Errors
/// Fails if the key is invalid, or the member does not respond.
pub async fn take_sample(source: &impl QuerySource, request: &SampleRequest) -> Result<Sample, QueryError> {
    let status = source.status().await?;
    let mut sample = Sample::new(&status);
    if let Some(key) = &request.key {
        let key = Key::new(key).map_err(|error| QueryError(error.to_string()))?;
        sample.entry = source.entries(&key).await?.into_iter().next().map(to_sampled_entry);
    }
    if let Some(subject) = &request.subject {
        let members = source.members().await?;
        sample.subject_status =
            members.iter().find(|member| member.id == *subject).map(|member| member.status);
    }
    if let Some(cursor) = request.after {
        sample.activity = Some(read_activity(source, request.key.as_deref(), cursor, status.at_us).await?);
    }
    Ok(sample)
}

async fn read_activity(
    source: &impl QuerySource,
    key: Option<&str>,
    after: Cursor,
    at_us: u64,
) -> Result<Activity, QueryError> {
    let mut activity = Activity::new(&source.trace(Some(after.trace_us)).await?, after, at_us);
    if let Some(key) = key {
        let filter = FactFilter { after_us: Some(after.facts_us), ..FactFilter::default() };
        let facts = source.replication_facts(filter).await?.records;
        if let Some(newest) = facts.last() {
            activity.cursor.facts_us = newest.at.as_micros();
        }
        activity.changes =
            facts.iter().rev().filter_map(|record| to_key_change(record, key)).take(CHANGES_MAX).collect();
        activity.changes.reverse();
    }
    Ok(activity)
}

fn to_key_change(record: &FactRecord, wanted: &str) -> Option<KeyChange> {
    let Fact::Changed { key, write, from, .. } = &record.fact else { return None };
    if key.as_str() != wanted {
        return None;
    }
    let write = write.clone().map(|(writer, sequence)| WriteId { writer, sequence });
    Some(KeyChange { at_us: record.at.as_micros(), from: from.clone(), write })
}

fn to_sampled_entry(entry: Entry) -> SampledEntry {
    let bytes = entry.value.0.get().len();
    let value = if bytes > VALUE_BYTES_MAX {
        SampledValue::Large { bytes: bytes as u64 }
    } else {
        SampledValue::Json(entry.value)
    };
    SampledEntry { value, version: entry.version, stamp_us: entry.stamp_us, writes: None }
}
