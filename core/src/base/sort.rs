//! A stable sort that is optimised for code size.
//!
//! The dashboard's WebAssembly bundle has a size limit (see `xtask/src/bundle_size.rs`), and the
//! standard library's sort adds 4 to 5 kB for each combination of item type and comparator. This module sorts
//! indices through a `dyn` comparator, so the standard library's sort is instantiated only once.

use alloc::vec::Vec;
use core::cmp::Ordering;

/// Slices up to this length are sorted by insertion, without allocating. The standard library uses the same
/// threshold.
const FEW: usize = 20;

/// Sorts `items` with a comparator. The sort is stable.
pub fn sort_by<T>(items: &mut [T], compare: impl Fn(&T, &T) -> Ordering) {
    if items.len() <= FEW {
        for end in 1..items.len() {
            let mut at = end;
            while at > 0 && compare(&items[at], &items[at - 1]).is_lt() {
                items.swap(at - 1, at);
                at -= 1;
            }
        }
        return;
    }
    let mut places = sorted_positions(items.len(), &|a, b| compare(&items[a], &items[b]));
    for at in 0..items.len() {
        // Each swap moves one item to its final position.
        while places[at] != at {
            let place = places[at];
            items.swap(at, place);
            places.swap(at, place);
        }
    }
}

/// Sorts `items` in ascending order. The sort is stable.
pub fn sort<T: Ord>(items: &mut [T]) {
    sort_by(items, T::cmp);
}

/// Returns the position of each item in the sorted order.
fn sorted_positions(count: usize, compare: &dyn Fn(usize, usize) -> Ordering) -> Vec<usize> {
    let mut order: Vec<usize> = (0..count).collect();
    order.sort_by(|&a, &b| compare(a, b));
    let mut places = alloc::vec![0; count];
    for (place, item) in order.into_iter().enumerate() {
        places[item] = place;
    }
    places
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rng::Rng;

    #[test]
    fn sort_is_stable_and_matches_std() {
        let mut rng = Rng::new(5);
        for count in (0..40).chain([200, 3_000]) {
            let items: Vec<(u64, usize)> =
                (0..count).map(|at| (rng.below(count as u64 / 2 + 1), at)).collect();
            let mut ours = items.clone();
            let mut theirs = items;
            sort_by(&mut ours, |a, b| a.0.cmp(&b.0));
            theirs.sort_by_key(|item| item.0);
            assert_eq!(ours, theirs);
            ours.reverse();
            sort(&mut ours);
            assert_eq!(ours, theirs);
        }
    }
}
