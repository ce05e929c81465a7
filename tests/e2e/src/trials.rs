//! Runs tests that are listed at run time.

use libtest_mimic::{Arguments, Trial};
use std::{env, process::ExitCode};

/// Runs the tests like the standard harness: in alphabetical order, on `RUST_TEST_THREADS` threads. `cargo xtask`
/// relies on both to time them.
pub fn run_trials(mut trials: Vec<Trial>) -> ExitCode {
    let mut arguments = Arguments::from_args();
    if let Ok(threads) = env::var("RUST_TEST_THREADS") {
        arguments.test_threads.get_or_insert(threads.parse().expect("RUST_TEST_THREADS is a number"));
    }
    trials.sort_by(|a, b| a.name().cmp(b.name()));
    libtest_mimic::run(&arguments, trials).exit_code()
}
