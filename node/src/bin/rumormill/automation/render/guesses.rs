//! Guesses the keys that are not loaded yet, so that one pass over a template discovers many reads.
//!
//! A template fails when it prints a missing key, so it would need a pass for each key. The output of a pass with a guess is never
//! used.

use std::collections::BTreeMap;

/// Number of guesses that every pass may make.
const GUESSES_MIN: usize = 256;

/// Number of further guesses for each read of loaded data. It bounds the reads that a wrong guess can cause.
const GUESSES_PER_LOADED_READ: usize = 8;

/// The value of a key without a similar one. A template can print it, compare it and calculate with it.
pub(super) const DEFAULT_GUESS: &str = "1";

/// The state of one pass.
#[derive(Default)]
pub(super) struct Guesses {
    /// The first loaded key or prefix with each last segment.
    by_name: BTreeMap<String, String>,
    /// The first loaded key or prefix in each folder.
    by_folder: BTreeMap<String, String>,
    loaded_count: usize,
    guess_count: usize,
}

pub(super) enum Guess {
    /// The value is probably like that of this loaded key or prefix.
    Like(String),
    Default,
}

impl Guesses {
    pub(super) fn on_loaded_read(&mut self, name: &str) {
        self.loaded_count += 1;
        let (folder, last) = split(name);
        for (samples, part) in [(&mut self.by_folder, folder), (&mut self.by_name, last)] {
            if !samples.contains_key(part) {
                samples.insert(part.to_owned(), name.to_owned());
            }
        }
    }

    /// Returns `None` if the pass has made too many guesses.
    pub(super) fn guess(&mut self, name: &str) -> Option<Guess> {
        self.guess_count += 1;
        if self.guess_count > GUESSES_MIN + GUESSES_PER_LOADED_READ * self.loaded_count {
            return None;
        }
        let (folder, last) = split(name);
        let similar = self.by_name.get(last).or_else(|| self.by_folder.get(folder));
        Some(similar.cloned().map_or(Guess::Default, Guess::Like))
    }
}

fn split(name: &str) -> (&str, &str) {
    name.trim_end_matches('/').rsplit_once('/').unwrap_or(("", name))
}
