//! The times at which each writer made its writes.
//!
//! Repair and coalesced rumors skip writes that have been superseded, so a node never sees their timestamps. A writer
//! numbers its writes in order, so a few samples per writer bound the age of all of them. Nodes pass the samples on in
//! their [notes](super::notes). Losing a sample can only make writes appear older.

use rumormill_core::{Duration, Instant};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The amount by which a sample must improve the known bound.
const RESOLUTION: Duration = Duration::from_millis(100);

/// Maximum number of samples per writer. Older samples are thinned out first.
const SAMPLES_MAX: usize = 128;

/// Estimated memory of a writer apart from its samples.
const WRITER_BYTES: usize = 96;

/// States that the write with this sequence number and all later ones were made at or after `earliest_write_at`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct WriteTimeSample {
    pub(super) sequence: u32,
    pub(super) earliest_write_at: Instant,
}

#[derive(Debug, Default)]
pub(super) struct WriteTimes {
    /// The samples by the hash of their writer ID. Both of their fields ascend.
    samples_by_writer_hash: BTreeMap<u64, Vec<WriteTimeSample>>,
    sample_count: usize,
}

impl WriteTimes {
    /// Returns the estimated memory use.
    pub(super) fn memory_bytes(&self) -> usize {
        self.samples_by_writer_hash.len() * WRITER_BYTES + self.sample_count * size_of::<WriteTimeSample>()
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (u64, WriteTimeSample)> {
        self.samples_by_writer_hash
            .iter()
            .flat_map(|(writer, samples)| samples.iter().map(|sample| (*writer, *sample)))
    }

    /// Returns the sample that bounds the given write, and the later samples of its writer.
    pub(super) fn bounding_and_later_samples(
        &self,
        writer: u64,
        sequence: u32,
    ) -> (Option<WriteTimeSample>, &[WriteTimeSample]) {
        let Some(samples) = self.samples_by_writer_hash.get(&writer) else { return (None, &[]) };
        let (earlier, later) =
            samples.split_at(samples.partition_point(|sample| sample.sequence <= sequence));
        (earlier.last().copied(), later)
    }

    /// Returns the earliest time at which a write can have been made. `stamp` is the time that its timestamp shows.
    pub(super) fn earliest_write_time(&self, writer: u64, sequence: u32, stamp: Option<Instant>) -> Instant {
        let (Some(bound), later) = self.bounding_and_later_samples(writer, sequence) else {
            return stamp.unwrap_or(Instant::ZERO);
        };
        let latest = later.first().map_or(bound.earliest_write_at, |next| next.earliest_write_at);
        // A timestamp is more precise than thinned samples, unless its clock was ahead.
        match stamp {
            Some(stamp) if stamp <= latest => stamp,
            _ => bound.earliest_write_at,
        }
    }

    /// Returns `true` if the sample adds information.
    pub(super) fn adds_information(&self, writer: u64, sample: WriteTimeSample) -> bool {
        let (bound, _) = self.bounding_and_later_samples(writer, sample.sequence);
        bound.is_none_or(|bound| sample.earliest_write_at >= bound.earliest_write_at + RESOLUTION)
    }

    pub(super) fn insert(&mut self, writer: u64, sample: WriteTimeSample) {
        let samples = self.samples_by_writer_hash.entry(writer).or_default();
        if samples.iter().any(|known| {
            known.sequence <= sample.sequence && known.earliest_write_at >= sample.earliest_write_at
        }) {
            return;
        }
        self.sample_count -= samples.len();
        samples.retain(|known| {
            known.sequence < sample.sequence || known.earliest_write_at > sample.earliest_write_at
        });
        samples.reserve_exact(1);
        samples.insert(samples.partition_point(|known| known.sequence < sample.sequence), sample);
        if samples.len() > SAMPLES_MAX {
            samples.remove(least_useful_sample_index(samples));
        }
        self.sample_count += samples.len();
    }

    /// Forgets the writers that wrote least recently, if the memory use exceeds `bytes_max`.
    pub(super) fn enforce_limit(&mut self, bytes_max: usize) {
        while self.memory_bytes() > bytes_max {
            let last_write =
                |samples: &Vec<WriteTimeSample>| samples.last().map(|sample| sample.earliest_write_at);
            let mut times: Vec<_> = self.samples_by_writer_hash.values().map(last_write).collect();
            let (_, until, _) = times.select_nth_unstable(self.samples_by_writer_hash.len() / 4);
            self.samples_by_writer_hash.retain(|_, samples| last_write(samples) > *until);
            self.sample_count = self.samples_by_writer_hash.values().map(Vec::len).sum();
        }
    }
}

/// Returns the position of the inner sample whose removal causes the smallest error relative to its age.
fn least_useful_sample_index(samples: &[WriteTimeSample]) -> usize {
    let last = samples.len() - 1;
    let relative_error = |position: &usize| {
        let gap = samples[position + 1].earliest_write_at.since(samples[position - 1].earliest_write_at);
        let age = samples[last].earliest_write_at.since(samples[*position].earliest_write_at) + RESOLUTION;
        gap.as_micros() / age.as_millis()
    };
    (1..last).min_by_key(relative_error).expect("a full list has inner samples")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn thinned_samples_never_understate_an_age_and_overstate_it_by_less_than_a_fifth() {
        const WRITES: u32 = 20_000;
        let time = |sequence: u32| Instant::ZERO + Duration::from_secs(sequence.into());
        let mut ages = WriteTimes::default();
        for sequence in 1..=WRITES {
            ages.insert(7, WriteTimeSample { sequence, earliest_write_at: time(sequence) });
        }
        assert_eq!(ages.iter().count(), SAMPLES_MAX);
        for sequence in 1..=WRITES {
            let made = ages.earliest_write_time(7, sequence, None);
            assert!(made <= time(sequence), "{sequence}");
            assert!(time(sequence).since(made) <= time(WRITES).since(time(sequence)) / 5, "{sequence}");
        }
    }
}
