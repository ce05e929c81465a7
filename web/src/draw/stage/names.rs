//! Shortens the names of nodes so that they stay distinct.

use std::collections::BTreeSet;

const SEPARATORS: [char; 3] = ['-', '.', '_'];

/// Returns the names with at most `chars_max` characters each. Node names are ASCII.
pub(super) fn shorten(names: &[&str], chars_max: usize) -> Vec<String> {
    let mut parts = names.to_vec();
    remove_common_ends(&mut parts, chars_max);
    // The long names may have more in common with each other than with the short ones.
    let mut long_parts: Vec<&str> = parts.iter().copied().filter(|part| part.len() > chars_max).collect();
    remove_common_ends(&mut long_parts, chars_max);
    for (part, shortened) in parts.iter_mut().filter(|part| part.len() > chars_max).zip(long_parts) {
        *part = shortened;
    }
    // Of all places for the ellipsis, the best one leaves the most names distinct. The middle wins a tie.
    let kept = chars_max.saturating_sub(1);
    let distinct_count = |start: &usize| {
        let elided: BTreeSet<String> = parts.iter().map(|part| elide(part, *start, kept)).collect();
        (elided.len(), usize::MAX - start.abs_diff(kept / 2))
    };
    let start = if fit(&parts, chars_max) { 0 } else { (0..=kept).max_by_key(distinct_count).unwrap_or(0) };
    parts.iter().map(|part| elide(part, start, kept)).collect()
}

fn fit(names: &[&str], chars_max: usize) -> bool {
    names.iter().all(|name| name.len() <= chars_max)
}

/// Removes the common suffix and then the common prefix, as long as a name is too long.
fn remove_common_ends(names: &mut Vec<&str>, chars_max: usize) {
    if !fit(names, chars_max) {
        remove_common_words(names, |name| name.rsplit_once(SEPARATORS));
    }
    if !fit(names, chars_max) {
        remove_common_words(names, |name| name.split_once(SEPARATORS).map(|(word, rest)| (rest, word)));
    }
}

/// Removes the words that all names have at one end. `split` returns the rest of a name, and its word at that end.
fn remove_common_words<'a>(names: &mut Vec<&'a str>, split: impl Fn(&'a str) -> Option<(&'a str, &'a str)>) {
    while names.len() > 1 {
        let Some(pairs) = names.iter().map(|name| split(name)).collect::<Option<Vec<_>>>() else { return };
        let (_, common) = pairs[0];
        if pairs.iter().any(|(rest, word)| *word != common || rest.is_empty()) {
            return;
        }
        *names = pairs.into_iter().map(|(rest, _)| rest).collect();
    }
}

/// Keeps `kept` characters of a longer name, of which `start` precede the ellipsis.
fn elide(name: &str, start: usize, kept: usize) -> String {
    if name.len() <= kept + 1 {
        return name.to_owned();
    }
    format!("{}…{}", &name[..start], &name[name.len() - (kept - start)..])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shortened_names_keep_the_part_that_differs() {
        let check =
            |names: &[&str], chars_max, expected: &[&str]| assert_eq!(shorten(names, chars_max), expected);
        check(&["alpha-7700", "beta-7700"], 10, &["alpha-7700", "beta-7700"]);
        check(&["alpha-7700", "beta-7700", "gamma-7700"], 6, &["alpha", "beta", "gamma"]);
        check(&["laptop-7700", "laptop-7701"], 6, &["7700", "7701"]);
        check(&["ip-10-0-1-5.ec2.internal-7700", "ip-10-0-2-9.ec2.internal-7700"], 6, &["1-5", "2-9"]);
        check(&["averylongname1", "averylongname2", "x"], 5, &["av…e1", "av…e2", "x"]);
        check(&["abc1longtail", "abc2longtail"], 5, &["abc1…", "abc2…"]);
        check(&["db", "web-13.eu.internal", "web-14.eu.internal"], 6, &["db", "web-13", "web-14"]);
        check(&["lonely-node-7700"], 7, &["lon…700"]);
    }
}
