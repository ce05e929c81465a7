//! An application's own merge function on bare engines, and the check of its laws.

use crate::net::Net;
use rumormill_core::merge::{Merge, MergeError, MergeRegister, assert_merge_laws};
use rumormill_core::store::{InvalidValue, Key, Value};
use rumormill_core::{Duration, Store, Tuning};
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use std::collections::{BTreeMap, BTreeSet};

fn key() -> Key {
    Key::new("shared").expect("a valid key")
}

fn update<T: Merge>(net: &mut Net<Store>, name: &str, change: impl FnOnce(&mut T)) -> Result<(), MergeError> {
    net.command(name, |engine, now| MergeRegister::new(key()).update(engine, change, now))
}

fn get<T: Merge>(net: &Net<Store>, name: &str) -> Result<T, MergeError> {
    MergeRegister::new(key()).get(net.engine(name).state())
}

#[test]
fn concurrent_updates_are_merged_and_the_next_update_replaces_them() {
    let mut net = Net::joined(&["a", "b"], Tuning::default());
    net.cut(&["a"], &["b"]);
    for (name, element) in [("a", 1), ("b", 2)] {
        update(&mut net, name, |set: &mut BTreeSet<u8>| set.extend([element])).expect("update");
    }
    net.cuts.clear();
    net.run_until("both values", |net| net.engine("a").state().values(&key()).len() == 2);
    assert_eq!(get(&net, "a"), Ok(BTreeSet::from([1, 2])));

    update(&mut net, "a", |set: &mut BTreeSet<u8>| set.extend([3])).expect("update");
    net.run(Duration::from_secs(1));
    assert_eq!(net.engine("b").state().values(&key()).len(), 1);
    assert_eq!(get(&net, "b"), Ok(BTreeSet::from([1, 2, 3])));
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
struct Maximum(f64);

impl Merge for Maximum {
    fn merge(&mut self, other: Self) {
        self.0 = self.0.max(other.0);
    }
}

#[test]
fn failed_update_leaves_the_value_unchanged() {
    let mut net = Net::joined(&["a"], Tuning::default());
    update(&mut net, "a", |maximum: &mut Maximum| maximum.0 = 1.5).expect("update");
    let unreadable = update(&mut net, "a", |maximum: &mut Maximum| maximum.0 = f64::NAN);
    assert!(matches!(unreadable, Err(MergeError::Encode(_))), "{unreadable:?}");
    let other_type = update(&mut net, "a", |_: &mut BTreeSet<u8>| {});
    assert!(matches!(other_type, Err(MergeError::Decode(_))), "{other_type:?}");
    assert_eq!(get(&net, "a"), Ok(Maximum(1.5)));

    net.command("a", |engine, now| engine.delete(&key(), now));
    let large = update(&mut net, "a", |set: &mut BTreeSet<u32>| set.extend(0..20_000));
    assert_eq!(large, Err(MergeError::Value(InvalidValue::TooLong)));
}

#[test]
fn key_of_another_kind_is_not_read_as_the_default() {
    let mut net = Net::joined(&["a"], Tuning::default());
    let value = Value::text("plain").expect("a short text");
    net.command("a", |engine, now| engine.set(&key(), value, None, now)).expect("set");
    assert!(matches!(get::<Maximum>(&net, "a"), Err(MergeError::Write(_))));
}

#[test]
fn only_fields_with_data_count_as_unknown() {
    #[derive(Default, Serialize, Deserialize)]
    struct Items {
        items: Vec<Item>,
    }
    #[derive(Serialize, Deserialize)]
    struct Item {
        id: u128,
        level: Option<Level>,
    }
    #[derive(Serialize, Deserialize)]
    enum Level {
        Low,
        #[serde(other)]
        Unknown,
    }
    impl Merge for Items {
        fn merge(&mut self, other: Self) {
            self.items.extend(other.items);
        }
    }
    for (stored, expected) in [
        (r#"{"items":[{"id":340282366920938463463374607431768211455}]}"#, Ok(())),
        (r#"{"items":[{"id":1,"note":null}],"tags":[]}"#, Ok(())),
        (r#"{"items":[{"id":1,"level":"Low"}]}"#, Ok(())),
        (r#"{"items":[{"id":1,"level":"High"}]}"#, Err(MergeError::UnknownField("/items/level".into()))),
        (r#"{"items":[{"id":1},{"id":2,"note":"x"}]}"#, Err(MergeError::UnknownField("/items/note".into()))),
    ] {
        let mut net = Net::joined(&["a"], Tuning::default());
        net.command("a", |engine, now| engine.set_multi_value(&key(), Value::Json(stored.into()), None, now))
            .expect("put");
        assert_eq!(update(&mut net, "a", |_: &mut Items| {}), expected, "{stored}");
    }
}

#[test]
fn collections_obey_the_merge_laws() {
    let map = |key: u8, element: u8| BTreeMap::from([(key, BTreeSet::from([element]))]);
    assert_merge_laws(&[map(1, 1), map(1, 2), map(2, 1)]);
}

/// A number whose merge function is selected by `LAW`.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
struct Violates<const LAW: char>(u8);

impl<const LAW: char> Merge for Violates<LAW> {
    fn merge(&mut self, other: Self) {
        self.0 = match LAW {
            _ if self.0 == 0 || other.0 == 0 => self.0 + other.0,
            'i' => self.0 + other.0,
            'c' => other.0,
            _ => self.0.midpoint(other.0),
        };
    }
}

#[test]
#[should_panic(expected = "not idempotent")]
fn sum_is_reported() {
    assert_merge_laws(&[1, 2].map(Violates::<'i'>));
}

#[test]
#[should_panic(expected = "not commutative")]
fn overwrite_is_reported() {
    assert_merge_laws(&[1, 2].map(Violates::<'c'>));
}

#[test]
#[should_panic(expected = "not associative")]
fn average_is_reported() {
    assert_merge_laws(&[10, 50].map(Violates::<'a'>));
}

#[test]
#[should_panic(expected = "into the default changes it")]
fn default_that_wins_is_reported() {
    #[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
    struct Stuck(u8);
    impl Merge for Stuck {
        fn merge(&mut self, _other: Self) {}
    }
    assert_merge_laws(&[Stuck(1), Stuck(2)]);
}

#[test]
fn update_that_only_reorders_an_ordered_map_is_written() {
    /// Keeps the order of its fields, as an `IndexMap` does.
    #[derive(Default, Serialize, Deserialize)]
    struct Ordered(Box<RawValue>);

    impl Merge for Ordered {
        fn merge(&mut self, other: Self) {
            if other.0.get() > self.0.get() {
                *self = other;
            }
        }
    }

    let mut net = Net::joined(&["a"], Tuning::default());
    for text in [r#"{"a":1,"b":2}"#, r#"{"b":2,"a":1}"#] {
        let fields = RawValue::from_string(text.to_owned()).expect("JSON");
        update(&mut net, "a", |map: &mut Ordered| map.0 = fields.clone()).expect("update");
        assert_eq!(get::<Ordered>(&net, "a").expect("the same type").0.get(), text);
    }
}
