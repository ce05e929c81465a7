//! Queries for the writes that a store has applied.

use rumormill_api::sample::WRITER_RANDOM_BITS;
use rumormill_api::{FactList, SeenView};
use rumormill_core::store::{Fact, FactRecord};
use rumormill_core::{Instant, Store, Writer};

/// Number of facts that the store retains. A write causes about two, and each takes about 100 bytes.
pub const FACTS_MAX: usize = 4_096;

/// Selects the facts that match all fields that are set.
#[derive(Debug, Default)]
pub struct FactFilter {
    pub after_us: Option<u64>,
    /// The writer as `NODE@GENERATION`.
    pub writer: Option<String>,
    pub sequence: Option<u32>,
}

impl FactFilter {
    pub fn select(&self, store: &Store) -> FactList {
        to_fact_list(store, store.facts_after(0).filter(|record| self.matches(record)))
    }

    fn matches(&self, record: &FactRecord) -> bool {
        let writes = match &record.fact {
            Fact::Applied { writer, first, last, .. } => Some((writer, *first..=*last)),
            Fact::Changed { write: Some((writer, sequence)), .. } => Some((writer, *sequence..=*sequence)),
            _ => None,
        };
        let writes = writes.as_ref();
        self.after_us.is_none_or(|after_us| record.at.as_micros() > after_us)
            && self.sequence.is_none_or(|wanted| writes.is_some_and(|(_, range)| range.contains(&wanted)))
            && self
                .writer
                .as_ref()
                .is_none_or(|wanted| writes.is_some_and(|(writer, _)| writer.to_string() == *wanted))
    }
}

/// Returns the facts that follow the first `count` facts.
pub fn facts_after(store: &Store, count: u64) -> FactList {
    to_fact_list(store, store.facts_after(count))
}

/// Returns the sequence number up to which the store has all writes of a writer. The request may name the generation of
/// the node instead of the number of the writer.
pub fn seen_sequence(store: &Store, requested: &Writer) -> SeenView {
    let mut writers = store.writers_of(&requested.node);
    let in_generation =
        writers.find(|writer| writer.generation.0 >> WRITER_RANDOM_BITS == requested.generation.0);
    SeenView { writes: store.seen_up_to(in_generation.unwrap_or(requested)) }
}

fn to_fact_list<'a>(store: &Store, records: impl Iterator<Item = &'a FactRecord>) -> FactList {
    FactList::new(records.cloned().collect(), store.facts_evicted_at().map(Instant::as_micros))
}
