//! The nightly run also builds this file in a dependent crate, with the feature `preserve_order` of `serde_json`.

use rumormill_core::rng::Rng;
use rumormill_core::store::{Key, Store, Value};
use rumormill_core::{Generation, Instant, NodeId};
use rumormill_node::history::KeyRollback;
use rumormill_node::testing::Cluster;
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::collections::{BTreeMap, HashMap};
use std::ffi::CString;

/// Every type of serde's data model. This enum is externally tagged.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) enum Sample {
    Unit,
    Small(bool, i8, i16, i32, u8, u16, u32, (), UnitStruct),
    Word { unsigned: u64, signed: i64 },
    Wide(u128, i128),
    Floats(f32, f64),
    Text(char, String, CString),
    Optional(Option<Box<Sample>>),
    Sequence(Vec<Newtype>),
    Tuple(Box<(Sample, TupleStruct)>),
    Map(BTreeMap<i32, Sample>),
    Internal(Box<Internal>),
    Adjacent(Box<Adjacent>),
    Untagged(Box<Untagged>),
    Flattened(Flattened),
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct UnitStruct;

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Newtype(Sample);

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct TupleStruct(u8, Sample);

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(tag = "type")]
pub(crate) enum Internal {
    Only { inner: Sample },
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(tag = "type", content = "data")]
pub(crate) enum Adjacent {
    Only(Sample),
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(untagged)]
pub(crate) enum Untagged {
    Integer(u64),
    Other(Sample),
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Flattened {
    name: String,
    #[serde(flatten)]
    others: BTreeMap<String, Sample>,
}

/// Returns random values that survive `serde_json`.
pub(crate) fn samples(seed: u64, count: usize) -> Vec<Sample> {
    let survives = |sample: &Sample| {
        let text = serde_json::to_string(sample).expect("all keys are scalars");
        serde_json::from_str::<Sample>(&text).is_ok_and(|decoded| decoded == *sample)
    };
    let mut rng = Rng::new(seed);
    std::iter::repeat_with(|| draw(&mut rng, 3)).filter(survives).take(count).collect()
}

fn draw(rng: &mut Rng, depth: u32) -> Sample {
    let bits = rng.below(u64::MAX);
    let round = u128::from(rng.below(17)) * 10_u128.pow(rng.below(38) as u32);
    let wide = [round, round + 1, u128::MAX, 1 << 127, u128::from(bits).pow(2)][rng.below(5) as usize];
    let character = char::from_u32(rng.below(0x300) as u32).expect("no surrogate");
    let variant = rng.below(if depth == 0 { 7 } else { 17 });
    let mut inner = || draw(rng, depth - 1);
    match variant {
        0 => Sample::Unit,
        1 => Sample::Small(
            true,
            bits as i8,
            bits as i16,
            bits as i32,
            bits as u8,
            bits as u16,
            bits as u32,
            (),
            UnitStruct,
        ),
        2 => Sample::Word { unsigned: wide as u64, signed: bits as i64 },
        3 => Sample::Wide(wide, (wide as i128).wrapping_neg()),
        4 => Sample::Floats(f32::from_bits(bits as u32), f64::from_bits(bits)),
        5 => Sample::Floats(round as f32, -(round as f64)),
        6 => Sample::Text(character, format!("\"{character}\u{2028}🦀 {wide}"), c"\xff".into()),
        7 => Sample::Optional((!bits.is_multiple_of(4)).then(|| inner().into())),
        8 => Sample::Sequence((0..bits % 3).map(|_| Newtype(inner())).collect()),
        9 => Sample::Tuple((inner(), TupleStruct(0, inner())).into()),
        10 => Sample::Map([(-1, inner()), (9, inner()), (10, inner())].into()),
        11 => Sample::Internal(Internal::Only { inner: inner() }.into()),
        12 => Sample::Untagged(Untagged::Integer(bits).into()),
        13 => Sample::Untagged(Untagged::Other(inner()).into()),
        14 => Sample::Flattened(Flattened {
            name: String::new(),
            others: [(character.to_string(), inner())].into(),
        }),
        _ => Sample::Adjacent(Adjacent::Only(inner()).into()),
    }
}

#[tokio::test(start_paused = true)]
async fn value_survives_replication_a_restart_and_a_rollback() {
    let cluster = Cluster::builder().persistent(true).start(2).await;
    for seed in 0..10 {
        let written = Some(samples(seed, 60));
        cluster.node(0).set_as("value", &written).await.expect("a valid value");
        cluster.converged().await;
        let restarted = cluster.restart(1).await;
        assert_eq!(restarted.get_as("value").await.expect("the same type"), written, "seed {seed}");

        cluster.node(0).set("value", "overwritten").await.expect("set");
        cluster.node(0).shutdown_now().await;
        let restarted = cluster.restart(0).await;
        restarted.rollback("value", KeyRollback::default()).await.expect("an earlier version");
        cluster.converged().await;
        assert_eq!(cluster.node(1).get_as("value").await.expect("the same type"), written, "seed {seed}");
    }
}

#[tokio::test(start_paused = true)]
async fn infinity_is_accepted_and_stored_as_null() {
    let cluster = Cluster::start(1).await;
    cluster.node(0).set_as("ceiling", &Some(f64::INFINITY)).await.expect("set");
    assert_eq!(cluster.node(0).get("ceiling").await, Ok(Some(json!(null))));
}

#[tokio::test(start_paused = true)]
async fn rollback_skips_the_same_map_in_another_order() {
    let cluster = Cluster::start(1).await;
    let node = cluster.node(0);
    node.set("map", "good").await.expect("set");
    for _ in 0..3 {
        node.set_as("map", &HashMap::<_, _>::from_iter((0..20).zip(0..))).await.expect("set");
    }
    node.rollback("map", KeyRollback::default()).await.expect("an earlier version");
    assert_eq!(node.get("map").await, Ok(Some(json!("good"))));
}

#[tokio::test(start_paused = true)]
async fn set_element_does_not_depend_on_the_order_of_its_fields() {
    let cluster = Cluster::start(1).await;
    let node = cluster.node(0);
    assert_eq!(node.set_add("grants", json!({ "user": "ada", "role": "admin" })).await, Ok(true));
    assert_eq!(node.set_add("grants", json!({ "role": "admin", "user": "ada" })).await, Ok(false));
    let stored = node.get("grants").await.expect("get").expect("a set");
    assert_eq!(stored.to_string(), r#"[{"role":"admin","user":"ada"}]"#);
}

#[test]
fn removal_matches_the_unsorted_elements_of_earlier_releases() {
    let mut store = Store::new(NodeId::new("a").expect("a name"), Generation(1));
    let key = Key::new("grants").expect("a key");
    let elements = [r#"{"a":2,"b":1}"#, r#"{"b":2,"a":1}"#].map(|text| Value::Json(text.into()));
    for element in &elements {
        store.add(&key, element, None, Instant::ZERO).expect("add");
    }
    let sorted = Value::json(&json!({ "a": 1, "b": 2 })).expect("a value");
    let (was_present, _) = store.remove(&key, &sorted, Instant::ZERO).expect("remove");
    assert!(was_present);
    assert_eq!(store.elements(&key), elements[..1]);
}
