//! Distributes the prefixes that a template reads over a limited number of watches.

use rumormill_agent::keys::reserved::{is_reserved, is_within_watch};
use rumormill_api::prefix::{END_OF_KEY, common_prefix, sort_and_remove_nested};
use rumormill_core::store::RESERVED_PREFIX;
use rumormill_node::client::query_value;
use std::collections::BTreeSet;
use std::sync::Arc;

/// Maximum number of key watches, each of which uses a connection. Reserved keys need one more, because no other watch
/// reports them.
const WATCHES_MAX: usize = 16;

/// Maximum size of the header that lists the prefixes of a watch. Proxies accept headers of 8 KB by default.
const HEADER_BYTES_MAX: usize = 6_000;

/// The prefixes of one watch. They are sorted and disjoint, and there is at least one.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Watched(Arc<[String]>);

impl Watched {
    fn new(prefixes: &[&str]) -> Self {
        Self(prefixes.iter().copied().map(str::to_owned).collect())
    }

    /// Returns `true` if the watch reports all keys that start with `prefix`.
    pub(super) fn covers(&self, prefix: &str) -> bool {
        let preceding = &self.0[..self.0.partition_point(|watched| watched.as_str() <= prefix)];
        preceding.last().is_some_and(|watched| is_within_watch(prefix, watched))
    }

    pub(super) fn common_prefix(&self) -> &str {
        common_prefix(&self.0[0], &self.0[self.0.len() - 1]).trim_end_matches(END_OF_KEY)
    }

    /// Returns the prefixes that narrow the common one.
    pub(super) fn parts(&self) -> &[String] {
        if self.0[0] == self.common_prefix() { &[] } else { &self.0 }
    }
}

/// Returns the prefix that matches only `key`, and no longer one.
pub(super) fn exactly(key: &str) -> String {
    format!("{key}{END_OF_KEY}")
}

/// Returns watches that cover `wanted`. They include the `current` ones if possible, so that loaded keys stay loaded.
pub(super) fn plan(mut current: Vec<Watched>, wanted: &BTreeSet<String>) -> Vec<Watched> {
    let is_covered = |prefix: &str| current.iter().any(|watched| watched.covers(prefix));
    let ordinary = || wanted.iter().map(String::as_str).filter(|prefix| !is_reserved(prefix));
    let missing = disjoint(ordinary().filter(|prefix| !is_covered(prefix)));
    let room = WATCHES_MAX.saturating_sub(current.len());
    let added =
        if missing.len() <= room { missing.chunks(1).map(Watched::new).collect() } else { pack(&missing) };
    if added.len() <= room {
        current.extend(added);
    } else {
        current = pack_shortened(&ordinary().collect::<Vec<_>>());
    }
    let reserved = Watched::new(&[RESERVED_PREFIX]);
    if wanted.iter().any(|prefix| is_reserved(prefix)) && !current.contains(&reserved) {
        current.push(reserved);
    }
    current
}

/// Truncates the prefixes to the greatest length at which they fit in the watches.
fn pack_shortened(prefixes: &[&str]) -> Vec<Watched> {
    let longest = prefixes.iter().map(|prefix| prefix.len()).max().unwrap_or(0);
    let mut plans = (0..=longest).rev().map(|length| {
        pack(&disjoint(prefixes.iter().map(|prefix| &prefix[..prefix.floor_char_boundary(length)])))
    });
    plans.find(|plan| plan.len() <= WATCHES_MAX).expect("the empty prefix covers every key")
}

/// Distributes sorted and disjoint prefixes over as few watches as possible.
fn pack(prefixes: &[&str]) -> Vec<Watched> {
    let mut watches = Vec::new();
    let mut start = 0;
    let mut header_bytes = 0;
    for (index, prefix) in prefixes.iter().enumerate() {
        let bytes = query_value(prefix).len() + 1;
        if header_bytes + bytes > HEADER_BYTES_MAX && index > start {
            watches.push(Watched::new(&prefixes[start..index]));
            start = index;
            header_bytes = 0;
        }
        header_bytes += bytes;
    }
    watches.extend((start < prefixes.len()).then(|| Watched::new(&prefixes[start..])));
    watches
}

fn disjoint<'a>(prefixes: impl Iterator<Item = &'a str>) -> Vec<&'a str> {
    let mut prefixes: Vec<&str> = prefixes.collect();
    sort_and_remove_nested(&mut prefixes);
    prefixes
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_watched(prefix: &str, watches: &[Watched]) -> bool {
        watches.iter().any(|watched| watched.covers(prefix))
    }

    #[test]
    fn few_prefixes_have_a_watch_each() {
        let wanted = ["app/ä", "app/ö", "db/", "db/port", "rumormill:hub:a"].map(str::to_owned).into();
        let watches = plan(Vec::new(), &wanted);
        let prefixes: Vec<_> = watches.iter().map(Watched::common_prefix).collect();
        assert_eq!(prefixes, ["app/ä", "app/ö", "db/", "rumormill:"]);
        assert_eq!(Watched::new(&["app/ä", "app/ö"]).common_prefix(), "app/");
    }

    #[test]
    fn key_does_not_load_the_keys_that_start_with_it() {
        let watches = plan(Vec::new(), &[exactly("user")].into());
        assert_eq!((watches[0].common_prefix(), watches[0].parts()), ("user", &[exactly("user")][..]));
        assert!(is_watched(&exactly("user"), &watches));
        assert!(!is_watched("user", &watches));
        assert!(!is_watched(&exactly("users/1"), &watches));
    }

    #[test]
    fn added_keys_stay_within_the_limit_of_watches_and_load_no_others() {
        let mut watches = Vec::new();
        let mut wanted = BTreeSet::new();
        for added_count in [1; 40].into_iter().chain([100, 3_000]) {
            for _ in 0..added_count {
                wanted.insert(format!("{}/host", wanted.len()));
            }
            watches = plan(watches, &wanted);
            assert!(watches.len() <= WATCHES_MAX);
            assert!(wanted.iter().all(|key| is_watched(key, &watches)));
            assert!(!is_watched("0/other", &watches));
        }
    }

    #[test]
    fn prefixes_are_shortened_only_if_they_do_not_fit() {
        let wanted: BTreeSet<_> = (0..10_000).map(|number| format!("hosts/{number:05}/weight")).collect();
        let watches = plan(Vec::new(), &wanted);
        assert!(watches.len() <= WATCHES_MAX);
        assert!(wanted.iter().all(|key| is_watched(key, &watches)));
        assert!(!is_watched("hosts/10000/weight", &watches));
    }
}
