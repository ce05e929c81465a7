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

/// States that the write with this sequence number and all later ones were made at or after `at`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Sample {
    pub(super) sequence: u32,
    pub(super) at: Instant,
}

#[derive(Debug, Default)]
pub(super) struct Ages {
    /// The samples by the hash of their writer ID. Both of their fields ascend.
    writers: BTreeMap<u64, Vec<Sample>>,
    samples: usize,
}

impl Ages {
    /// Returns the estimated memory use.
    pub(super) fn bytes(&self) -> usize {
        self.writers.len() * WRITER_BYTES + self.samples * size_of::<Sample>()
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (u64, Sample)> {
        self.writers.iter().flat_map(|(writer, samples)| samples.iter().map(|sample| (*writer, *sample)))
    }

    /// Returns the sample that bounds the given write, and the later samples of its writer.
    pub(super) fn lookup(&self, writer: u64, sequence: u32) -> (Option<Sample>, &[Sample]) {
        let Some(samples) = self.writers.get(&writer) else { return (None, &[]) };
        let (earlier, later) =
            samples.split_at(samples.partition_point(|sample| sample.sequence <= sequence));
        (earlier.last().copied(), later)
    }

    /// Returns the earliest time at which a write can have been made. `stamp` is the time that its timestamp shows.
    pub(super) fn earliest_write_time(&self, writer: u64, sequence: u32, stamp: Option<Instant>) -> Instant {
        let (Some(bound), later) = self.lookup(writer, sequence) else {
            return stamp.unwrap_or(Instant::ZERO);
        };
        let latest = later.first().map_or(bound.at, |next| next.at);
        // A timestamp is more precise than thinned samples, unless its clock was ahead.
        match stamp {
            Some(stamp) if stamp <= latest => stamp,
            _ => bound.at,
        }
    }

    /// Returns `true` if the sample adds information.
    pub(super) fn is_new(&self, writer: u64, sample: Sample) -> bool {
        let (bound, _) = self.lookup(writer, sample.sequence);
        bound.is_none_or(|bound| sample.at >= bound.at + RESOLUTION)
    }

    pub(super) fn insert(&mut self, writer: u64, sample: Sample) {
        let samples = self.writers.entry(writer).or_default();
        if samples.iter().any(|known| known.sequence <= sample.sequence && known.at >= sample.at) {
            return;
        }
        self.samples -= samples.len();
        samples.retain(|known| known.sequence < sample.sequence || known.at > sample.at);
        samples.reserve_exact(1);
        samples.insert(samples.partition_point(|known| known.sequence < sample.sequence), sample);
        if samples.len() > SAMPLES_MAX {
            samples.remove(least_useful(samples));
        }
        self.samples += samples.len();
    }

    /// Forgets the writers that wrote least recently, if the memory use exceeds `bytes_max`.
    pub(super) fn enforce_limit(&mut self, bytes_max: usize) {
        while self.bytes() > bytes_max {
            let last_write = |samples: &Vec<Sample>| samples.last().map(|sample| sample.at);
            let mut times: Vec<_> = self.writers.values().map(last_write).collect();
            let (_, until, _) = times.select_nth_unstable(self.writers.len() / 4);
            self.writers.retain(|_, samples| last_write(samples) > *until);
            self.samples = self.writers.values().map(Vec::len).sum();
        }
    }
}

/// Returns the position of the inner sample whose removal causes the smallest error relative to its age.
fn least_useful(samples: &[Sample]) -> usize {
    let last = samples.len() - 1;
    let relative_error = |position: &usize| {
        let gap = samples[position + 1].at.since(samples[position - 1].at);
        let age = samples[last].at.since(samples[*position].at) + RESOLUTION;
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
        let mut ages = Ages::default();
        for sequence in 1..=WRITES {
            ages.insert(7, Sample { sequence, at: time(sequence) });
        }
        assert_eq!(ages.iter().count(), SAMPLES_MAX);
        for sequence in 1..=WRITES {
            let made = ages.earliest_write_time(7, sequence, None);
            assert!(made <= time(sequence), "{sequence}");
            assert!(time(sequence).since(made) <= time(WRITES).since(time(sequence)) / 5, "{sequence}");
        }
    }
}
