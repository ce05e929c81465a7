//! An application's state with planted mistakes, which `assert_state_laws` or a notice must reveal.

use crate::net::{Net, config};
use rumormill_core::engine::Notice;
use rumormill_core::state::assert_state_laws;
use rumormill_core::store::Key;
use rumormill_core::{
    Comparison, DecodeError, Duration, Instant, InvalidDelta, Merged, Part, State, StateHash, Store, Text,
    Tuning, Value, Version, WriteId, Writer, hash,
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
enum Mistake {
    None,
    ConstantHash,
    HashIsLength,
    HashIncludesWriter,
    SwappedComparison,
    ConflictIsEqual,
    ConflictIsNewer,
    EmptyDelta,
    MissingDelta,
    OversizedDelta,
    SkippedField,
    MergeFails,
    MergeReplaces,
    LastArrivalWins,
    RepeatsCount,
    NoNews,
    EmptyNews,
    AlwaysNews,
    SilentWrite,
    JoinDoesNothing,
    JoinReplaces,
}

/// A set that only grows.
struct Numbers {
    numbers: BTreeSet<u64>,
    /// A further value that the application reads. Only a mistake changes it.
    extra: u64,
    writer: Writer,
    mistake: Mistake,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
struct Added {
    numbers: BTreeSet<u64>,
    /// `join` has no access to the state.
    mistake: Mistake,
    #[serde(skip_serializing_if = "Option::is_none")]
    padding: Option<String>,
}

impl Numbers {
    fn add(&mut self, number: u64) -> Merged<Added> {
        self.numbers.insert(number);
        if self.mistake == Mistake::LastArrivalWins {
            self.extra = number;
        }
        if self.mistake == Mistake::SilentWrite {
            return Merged::default();
        }
        Merged { news: Some(self.to_part([number].into())), ..Merged::default() }
    }

    fn to_part(&self, numbers: BTreeSet<u64>) -> Part<Added> {
        let padding = match self.mistake {
            Mistake::OversizedDelta => Some("x".repeat(9 << 20)),
            Mistake::SkippedField => None,
            _ => Some(String::new()),
        };
        let writes = numbers.iter().copied().map(WriteId).collect();
        Part { delta: Added { numbers, mistake: self.mistake, padding }, writes }
    }
}

impl State for Numbers {
    type Digest = BTreeSet<u64>;
    type Delta = Added;

    fn version(&self) -> Version {
        let writes = self.numbers.len() as u64;
        let numbers: Vec<u64> = self.numbers.iter().copied().collect();
        let hash = match self.mistake {
            Mistake::ConstantHash => 0,
            Mistake::HashIsLength => writes,
            Mistake::HashIncludesWriter => hash::part(self.writer.node.as_str(), &numbers),
            _ => hash::part("", &numbers),
        };
        Version { hash: StateHash(hash), writes }
    }

    fn digest(&mut self, _theirs: Option<&Self::Digest>) -> Self::Digest {
        self.numbers.clone()
    }

    fn compare(&self, theirs: &Self::Digest) -> Comparison {
        let order =
            Comparison::from_inclusion(self.numbers.is_superset(theirs), self.numbers.is_subset(theirs));
        match (self.mistake, order) {
            (Mistake::SwappedComparison, Comparison::Newer) => Comparison::Older,
            (Mistake::SwappedComparison, Comparison::Older) => Comparison::Newer,
            (Mistake::ConflictIsEqual, Comparison::Conflict) => Comparison::Equal,
            (Mistake::ConflictIsNewer, Comparison::Conflict) => Comparison::Newer,
            _ => order,
        }
    }

    fn delta(&self, theirs: &Self::Digest, _now: Instant) -> Option<Part<Added>> {
        match self.mistake {
            Mistake::EmptyDelta => Some(self.to_part(BTreeSet::new())),
            Mistake::MissingDelta => None,
            _ => Some(self.to_part(&self.numbers - theirs)),
        }
    }

    fn merge(&mut self, delta: Added, _: Option<&Writer>, _: Instant) -> Result<Merged<Added>, InvalidDelta> {
        let is_new = !delta.numbers.is_subset(&self.numbers);
        match self.mistake {
            Mistake::MergeFails => return Err(InvalidDelta("a planted error")),
            Mistake::MergeReplaces => self.numbers.clone_from(&delta.numbers),
            _ => self.numbers.extend(&delta.numbers),
        }
        match self.mistake {
            Mistake::LastArrivalWins if is_new => self.extra = delta.numbers.last().copied().unwrap_or(0),
            Mistake::RepeatsCount if !is_new => self.extra += 1,
            _ => {}
        }
        let news = match self.mistake {
            Mistake::NoNews => None,
            Mistake::AlwaysNews => Some(delta.numbers),
            _ if !is_new => None,
            Mistake::EmptyNews => Some(BTreeSet::new()),
            _ => Some(delta.numbers),
        };
        Ok(Merged { news: news.map(|numbers| self.to_part(numbers)), ..Merged::default() })
    }

    fn join(waiting: &mut Added, _waited: Duration, more: Option<Added>) {
        let Some(more) = more else { return };
        match waiting.mistake {
            Mistake::JoinDoesNothing => {}
            Mistake::JoinReplaces => *waiting = more,
            _ => waiting.numbers.extend(more.numbers),
        }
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
        |writer| Numbers { numbers: BTreeSet::new(), extra: 0, writer, mistake },
        |state, number, _| state.add(number),
        |state| (state.numbers.clone(), state.extra),
    );
}

/// Declares one test for each mistake. WebAssembly cannot catch a panic, so one test cannot check several.
macro_rules! is_caught {
    ($($name:ident: $mistake:ident => $message:literal,)*) => {$(
        #[test]
        #[should_panic(expected = $message)]
        fn $name() {
            check(Mistake::$mistake);
        }
    )*};
}

is_caught! {
    constant_hash_is_caught: ConstantHash => "`version` must return different hashes",
    weak_hash_is_caught: HashIsLength => "`version` must return different hashes",
    hash_of_local_data_is_caught: HashIncludesWriter => "`version` must return the same hash",
    swapped_comparison_is_caught: SwappedComparison => "`compare` must return `Newer`",
    ignored_conflict_is_caught: ConflictIsEqual => "`compare` must not return `Equal`",
    one_sided_conflict_is_caught: ConflictIsNewer => "`compare` must give opposite results",
    empty_delta_is_caught: EmptyDelta => "`delta` must return the missing writes",
    missing_delta_is_caught: MissingDelta => "`delta` must return the missing writes",
    oversized_delta_is_caught: OversizedDelta => "must fit in one message",
    skipped_field_is_caught: SkippedField => "must not skip",
    failing_merge_is_caught: MergeFails => "a planted error",
    replacing_merge_is_caught: MergeReplaces => "`merge` must apply",
    dependence_on_order_is_caught: LastArrivalWins => "the same result in any order",
    dependence_on_repetition_is_caught: RepeatsCount => "`merge` must ignore a repeated delta",
    merge_without_news_is_caught: NoNews => "`merge` must return `news`",
    incomplete_news_is_caught: EmptyNews => "must contain the new write",
    endless_news_is_caught: AlwaysNews => "`merge` must return no `news`",
    write_without_news_is_caught: SilentWrite => "a local write must",
    empty_join_is_caught: JoinDoesNothing => "`join` must keep",
    replacing_join_is_caught: JoinReplaces => "`join` must keep",
}

#[test]
fn correct_set_obeys_the_laws() {
    check(Mistake::None);
}

#[test]
fn text_obeys_the_laws() {
    assert_state_laws(
        |writer| Text::new(writer.node, writer.generation),
        |text, number, now| text.set(&number.to_string(), now).expect("a short text"),
        |text| text.value().to_owned(),
    );
}

#[test]
fn store_obeys_the_laws() {
    let [register, counter, set] = ["register", "counter", "set"].map(|name| Key::new(name).expect("a key"));
    let write = |store: &mut Store, number: u64, now| {
        let value = Value::text(&number.to_string()).expect("a short value");
        match number % 4 {
            0 => store.increment(&counter, 1, None, now).expect("a counter").1,
            1 => store.add(&set, &value, None, now).expect("a set").1,
            2 if store.register(&register).is_some() => store.delete(&register, now).1,
            _ => store.set(&register, value, None, now).expect("a register"),
        }
    };
    let read =
        |store: &Store| (store.register(&register).cloned(), store.counter(&counter), store.elements(&set));
    assert_state_laws(|writer| Store::new(writer.node, writer.generation), write, read);
}

/// Lets two nodes gossip for 30 s, and returns the number of divergence notices on one of them.
fn divergence_count(mistake: Mistake) -> usize {
    let mut net = Net::empty();
    for (number, name) in (1..).zip(["a", "b"]) {
        let config = config(name, &["a"], Tuning::default());
        let writer = Writer { node: config.id.clone(), generation: config.generation };
        net.add(config, Numbers { numbers: [number].into(), extra: 0, writer, mistake });
    }
    net.run(Duration::from_secs(30));
    let notices: Vec<Notice> = net.take_notices("a");
    notices.iter().filter(|notice| matches!(notice, Notice::StatesDiverged { .. })).count()
}

#[test]
fn equal_digests_with_different_hashes_cause_a_notice() {
    assert_eq!(divergence_count(Mistake::None), 0);
    assert_eq!(divergence_count(Mistake::HashIncludesWriter), 1);
    assert_eq!(divergence_count(Mistake::ConflictIsEqual), 1);
}
