//! Checks a merge function in a test.

use super::function::Merge;
use super::siblings::encode;
use core::fmt::Debug;

/// Checks that replicas of `T` converge, for all pairs and triples of `samples`.
///
/// Merging must be idempotent, commutative and associative, merging the default must change nothing, and each value must be
/// stored without loss. Include samples that conflict, such as two changes of one item with the same timestamp.
///
/// # Panics
/// Panics with the law and the samples that violate it, or if there are fewer than two samples.
#[track_caller]
pub fn assert_merge_laws<T: Merge + Clone + PartialEq + Debug>(samples: &[T]) {
    assert!(samples.len() >= 2, "the merge laws need at least two samples");
    let default = T::default();
    for a in samples {
        assert_is_storable(a);
        assert_eq!(merged(a, a), *a, "merge is not idempotent: merging {a:?} with itself changes it");
        assert_eq!(merged(a, &default), *a, "merging the default into {a:?} changes it");
        assert_eq!(merged(&default, a), *a, "merging {a:?} into the default changes it");
        for b in samples {
            let ab = merged(a, b);
            assert_eq!(ab, merged(b, a), "merge is not commutative: the order of {a:?} and {b:?} matters");
            for c in samples {
                assert_eq!(
                    merged(&ab, c),
                    merged(a, &merged(b, c)),
                    "merge is not associative: the grouping of {a:?}, {b:?} and {c:?} matters"
                );
            }
        }
    }
}

fn merged<T: Merge + Clone>(first: &T, second: &T) -> T {
    let mut result = first.clone();
    result.merge(second.clone());
    result
}

#[track_caller]
fn assert_is_storable<T: Merge + PartialEq + Debug>(value: &T) {
    let json = match encode(value) {
        Ok(encoded) => encoded.to_raw(),
        Err(error) => panic!("{value:?} cannot be stored: {error}"),
    };
    let decoded: T = serde_json::from_str(json.get()).expect("`encode` has decoded this text");
    assert_eq!(decoded, *value, "storing {value:?} as JSON changes it");
}
