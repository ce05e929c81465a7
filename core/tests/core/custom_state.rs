//! An application's state whose deltas cannot be sent or decoded.

use crate::net::{Net, config};
use rumormill_core::engine::Notice;
use rumormill_core::hash::StateHash;
use rumormill_core::state::{Comparison, DecodeError, InvalidDelta, Merged, Part, State, Version};
use rumormill_core::{Duration, Instant, Tuning, Writer};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt::Debug;

/// A value that is written at most once.
struct Once<T>(Option<T>);

impl<T: Clone + Debug + Serialize + DeserializeOwned> State for Once<T> {
    type Digest = bool;
    type Delta = T;

    fn version(&self) -> Version {
        let writes = u64::from(self.0.is_some());
        Version { hash: StateHash(writes), writes }
    }

    fn digest(&mut self, _theirs: Option<&bool>) -> bool {
        self.0.is_some()
    }

    fn compare(&self, theirs: &bool) -> Comparison {
        match (self.0.is_some(), theirs) {
            (true, false) => Comparison::Newer,
            (false, true) => Comparison::Older,
            _ => Comparison::Equal,
        }
    }

    fn delta(&self, _theirs: &bool, _now: Instant) -> Option<Part<T>> {
        Some(Part { delta: self.0.clone()?, writes: Vec::new() })
    }

    fn merge(&mut self, delta: T, _only: Option<&Writer>, _now: Instant) -> Result<Merged<T>, InvalidDelta> {
        self.0 = Some(delta);
        Ok(Merged::default())
    }

    fn join(_waiting: &mut T, _waited: Duration, _more: Option<T>) {}

    fn marshal(&self) -> Vec<u8> {
        unreachable!("the tests save nothing")
    }

    fn unmarshal(_bytes: &[u8], _writer: Writer) -> Result<Self, DecodeError> {
        Err(DecodeError)
    }
}

/// Lets `a` send `value` to `b`, and returns the reason in the first notice of a failure on `node`.
fn failure_on<T: Clone + Debug + Serialize + DeserializeOwned>(node: &str, value: T) -> Option<String> {
    let mut net = Net::empty();
    net.add(config("a", &[], Tuning::default()), Once(Some(value)));
    net.add(config("b", &["a"], Tuning::default()), Once(None));
    net.run(Duration::from_secs(2));
    let notices: Vec<Notice> = net.take_notices(node);
    let reason = notices.into_iter().find_map(|notice| match notice {
        Notice::MessageNotSent { reason, .. } | Notice::MessageNotDecoded { reason, .. } => Some(reason),
        _ => None,
    });
    assert_eq!(net.engine("b").state().0.is_some(), reason.is_none());
    reason
}

#[test]
fn oversized_delta_is_reported_with_its_size() {
    assert_eq!(failure_on("a", "x".repeat(7 << 20)), None);
    let reason = failure_on("a", "x".repeat(9 << 20)).expect("a notice");
    assert!(reason.starts_with("a delta message has 9437"), "{reason}");
}

#[test]
fn flattened_field_is_reported_by_the_sender() {
    #[derive(Debug, Clone, Serialize, Deserialize)]
    struct Silence {
        #[serde(flatten)]
        labels: BTreeMap<String, String>,
    }
    let reason = failure_on("a", Silence { labels: BTreeMap::new() }).expect("a notice");
    assert!(reason.starts_with("failed to encode a delta message"), "{reason}");
}

#[test]
fn skipped_field_is_reported_by_the_receiver() {
    #[derive(Debug, Clone, Serialize, Deserialize)]
    struct Silence {
        #[serde(skip_serializing_if = "Option::is_none")]
        comment: Option<String>,
        minutes: u32,
    }
    let reason = failure_on("b", Silence { comment: None, minutes: 30 }).expect("a notice");
    assert!(reason.contains("must not skip"), "{reason}");
}
