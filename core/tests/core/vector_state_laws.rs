//! A state that numbers the writes of each writer, with planted mistakes that `assert_state_laws` must reveal.

use rumormill_core::state::assert_state_laws;
use rumormill_core::{
    Comparison, DecodeError, Duration, Generation, Instant, InvalidDelta, Merged, Part, State, StateHash,
    Version, VersionVector, WriteId, Writer, hash,
};
use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, PartialEq)]
enum Mistake {
    None,
    SkipsGaps,
    IgnoresGeneration,
    IdLacksWriter,
    NoIds,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
struct Record {
    writer: Writer,
    sequence: u64,
    number: u64,
}

/// Every number that any node has appended.
struct Log {
    records: Vec<Record>,
    seen: VersionVector,
    writer: Writer,
    mistake: Mistake,
}

impl Log {
    fn new(mut writer: Writer, mistake: Mistake) -> Self {
        if mistake == Mistake::IgnoresGeneration {
            writer.generation = Generation(1);
        }
        Self { records: Vec::new(), seen: VersionVector::default(), writer, mistake }
    }

    fn append(&mut self, number: u64) -> Merged<Vec<Record>> {
        let sequence = self.seen.sequence(&self.writer) + 1;
        self.apply(vec![Record { writer: self.writer.clone(), sequence, number }])
    }

    fn apply(&mut self, records: Vec<Record>) -> Merged<Vec<Record>> {
        let mut new_records = Vec::new();
        for record in records {
            let next = self.seen.sequence(&record.writer) + 1;
            let skips_gap = self.mistake == Mistake::SkipsGaps && record.sequence > next;
            if record.sequence == next || skips_gap {
                self.seen.raise(&record.writer, record.sequence);
                self.records.push(record.clone());
                new_records.push(record);
            }
        }
        if new_records.is_empty() {
            return Merged::default();
        }
        Merged { news: Some(self.to_part(new_records)), ..Merged::default() }
    }

    fn to_part(&self, records: Vec<Record>) -> Part<Vec<Record>> {
        let id_of = |record: &Record| match self.mistake {
            Mistake::NoIds => None,
            Mistake::IdLacksWriter => Some(WriteId(record.sequence)),
            _ => Some(WriteId(hash::part(&record.writer.to_string(), &[record.sequence]))),
        };
        Part { writes: records.iter().filter_map(id_of).collect(), delta: records }
    }

    fn sorted_numbers(&self) -> Vec<u64> {
        let mut numbers: Vec<u64> = self.records.iter().map(|record| record.number).collect();
        numbers.sort_unstable();
        numbers
    }
}

impl State for Log {
    type Digest = VersionVector;
    type Delta = Vec<Record>;

    fn version(&self) -> Version {
        Version { hash: StateHash(hash::part("", &self.sorted_numbers())), writes: self.records.len() as u64 }
    }

    fn digest(&mut self, _theirs: Option<&VersionVector>) -> VersionVector {
        self.seen.clone()
    }

    fn compare(&self, theirs: &VersionVector) -> Comparison {
        Comparison::from_inclusion(self.seen.covers(theirs), theirs.covers(&self.seen))
    }

    fn delta(&self, theirs: &VersionVector, _now: Instant) -> Option<Part<Vec<Record>>> {
        let missing = self.records.iter().filter(|record| record.sequence > theirs.sequence(&record.writer));
        Some(self.to_part(missing.cloned().collect()))
    }

    fn merge(
        &mut self,
        delta: Vec<Record>,
        _only: Option<&Writer>,
        _now: Instant,
    ) -> Result<Merged<Vec<Record>>, InvalidDelta> {
        Ok(self.apply(delta))
    }

    fn join(waiting: &mut Vec<Record>, _waited: Duration, more: Option<Vec<Record>>) {
        waiting.extend(more.unwrap_or_default());
    }

    fn marshal(&self) -> Vec<u8> {
        unreachable!("the tests save nothing")
    }

    fn unmarshal(_bytes: &[u8], _writer: Writer) -> Result<Self, DecodeError> {
        Err(DecodeError)
    }
}

fn check(mistake: Mistake) {
    assert_state_laws(
        |writer| Log::new(writer, mistake),
        |log, number, _| log.append(number),
        Log::sorted_numbers,
    );
}

#[test]
fn correct_log_obeys_the_laws() {
    check(Mistake::None);
}

#[test]
#[should_panic(expected = "must not record the lost write as seen")]
fn vector_that_skips_a_gap_is_caught() {
    check(Mistake::SkipsGaps);
}

#[test]
#[should_panic(expected = "by the whole `Writer`")]
fn ignored_generation_is_caught() {
    check(Mistake::IgnoresGeneration);
}

#[test]
#[should_panic(expected = "needs a new `WriteId`")]
fn write_id_without_the_writer_is_caught() {
    check(Mistake::IdLacksWriter);
}

#[test]
#[should_panic(expected = "needs a new `WriteId`")]
fn write_without_an_id_is_caught() {
    check(Mistake::NoIds);
}
