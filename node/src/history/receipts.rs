//! Records the [ages](super::ages) of the writes that the store sees, and a [lag](super::lag) for each late one.

use super::ages::Sample;
use super::coverage::after;
use super::lag::{IN_TRANSIT_MAX, Lag};
use super::notes::EncodedNotes;
use super::record::Record;
use super::state::State;
use rumormill_core::hash::chain;
use rumormill_core::store::{ChangeSource, RESERVED_PREFIX, Receipt};
use rumormill_core::{Duration, Instant};

/// Records the notes on a delta that the store is about to merge.
pub(super) fn on_notes(state: &mut State, bytes: &[u8], now: Instant) {
    let notes = EncodedNotes::decode(bytes);
    // A stalled connection delays the notes too. It cannot be distinguished from a sender whose clock is behind.
    let sent = state.coverage.time_of_reading(notes.sent_us).min(now);
    for writer in &notes.ages {
        for note in &writer.samples {
            let age = Duration::from_micros(note.age_ms.saturating_mul(1_000));
            add_sample(
                state,
                u64::from_le_bytes(writer.hash),
                Sample { sequence: note.sequence, at: sent - age },
            );
        }
    }
    state.received.replace(notes);
}

pub(super) fn on_receipt(state: &mut State, receipt: &Receipt<'_>) {
    let Receipt { writer_hash, sequence, source, .. } = *receipt;
    let now = state.advance_to_reading(receipt.now_us);
    if source == ChangeSource::Local {
        return add_sample(state, writer_hash, Sample { sequence, at: now });
    }
    state.has_repaired |= source == ChangeSource::Repair;
    let note = state.received.get(chain(writer_hash, sequence.into()));
    let written_us = note.and_then(|note| note.written_us).unwrap_or(receipt.stamp_us);
    let stamp = (written_us > 0).then(|| state.coverage.time_of_reading(written_us).min(now));
    // Browser clients, older releases and nodes without a history send no ages.
    if !state.received.has_ages && (stamp.is_some() || source == ChangeSource::Rumor) {
        add_sample(state, writer_hash, Sample { sequence, at: stamp.unwrap_or(now) });
    }
    let since = after(state.table.ages.earliest_write_time(writer_hash, sequence, stamp) + IN_TRANSIT_MAX);
    let key = receipt.key.unwrap_or_default();
    if since >= now || key.starts_with(RESERVED_PREFIX) || state.is_copying() {
        return;
    }
    let lag = Lag { since, until: now, writer: receipt.writer.node.clone(), prefix: key.to_owned() };
    if state.table.lags.is_new(&lag) {
        state.record("", Record::Lag(lag));
        state.enforce_limit();
    }
}

fn add_sample(state: &mut State, writer_hash: u64, sample: Sample) {
    if state.table.ages.is_new(writer_hash, sample) {
        state.record("", Record::Age { writer_hash, sample });
        state.enforce_limit();
    }
}
