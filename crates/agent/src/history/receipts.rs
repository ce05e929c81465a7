//! Records the [ages](super::ages) of the writes that the store sees, and a [lag](super::lag) for each late one.

use super::ages::WriteTimeSample;
use super::coverage::next_instant;
use super::lag::{IN_TRANSIT_MAX, LagPeriod};
use super::notes::DeltaNotes;
use super::record::HistoryRecord;
use super::state::HistoryState;
use crate::keys::reserved::is_reserved;
use rumormill_core::hash::chain;
use rumormill_core::store::{ChangeSource, Receipt};
use rumormill_core::{Duration, Instant};

/// Records the notes on a delta that the store is about to merge.
pub(super) fn on_delta_notes(state: &mut HistoryState, bytes: &[u8], now: Instant) {
    let notes = DeltaNotes::decode(bytes);
    // A stalled connection delays the notes too. It cannot be distinguished from a sender whose clock is behind.
    let sent = state.coverage.history_time_of_wall_clock(notes.sent_at_us).min(now);
    for writer in &notes.write_ages {
        for note in &writer.samples {
            let age = Duration::from_micros(note.age_ms.saturating_mul(1_000));
            add_write_time_sample(
                state,
                u64::from_le_bytes(writer.writer_hash),
                WriteTimeSample { sequence: note.sequence, earliest_write_at: sent - age },
            );
        }
    }
    state.received_notes.replace(notes);
}

pub(super) fn on_receipt(state: &mut HistoryState, receipt: &Receipt<'_>) {
    let Receipt { writer_hash, sequence, source, .. } = *receipt;
    let now = state.advance_to_wall_clock(receipt.now_us);
    if source == ChangeSource::Local {
        return add_write_time_sample(
            state,
            writer_hash,
            WriteTimeSample { sequence, earliest_write_at: now },
        );
    }
    state.has_received_repair |= source == ChangeSource::Repair;
    let note = state.received_notes.get(chain(writer_hash, sequence.into()));
    let written_us = note.and_then(|note| note.written_us).unwrap_or(receipt.stamp_us);
    let stamp = (written_us > 0).then(|| state.coverage.history_time_of_wall_clock(written_us).min(now));
    // Browser clients and nodes without a history send no ages.
    if !state.received_notes.sender_has_write_ages && (stamp.is_some() || source == ChangeSource::Rumor) {
        add_write_time_sample(
            state,
            writer_hash,
            WriteTimeSample { sequence, earliest_write_at: stamp.unwrap_or(now) },
        );
    }
    let since = next_instant(
        state.table.write_times.earliest_write_time(writer_hash, sequence, stamp) + IN_TRANSIT_MAX,
    );
    let key = receipt.key.unwrap_or_default();
    if since >= now || is_reserved(key) || state.is_in_initial_sync() {
        return;
    }
    let lag = LagPeriod {
        since,
        until: now,
        late_writer: receipt.writer.node.clone(),
        common_key_prefix: key.to_owned(),
    };
    if state.table.lag_periods.adds_information(&lag) {
        state.apply_and_journal("", HistoryRecord::Lag(lag));
        state.enforce_limit();
    }
}

fn add_write_time_sample(state: &mut HistoryState, writer_hash: u64, sample: WriteTimeSample) {
    if state.table.write_times.adds_information(writer_hash, sample) {
        state.apply_and_journal("", HistoryRecord::Age { writer_hash, sample });
        state.enforce_limit();
    }
}
