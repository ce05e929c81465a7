//! Compares the frames and responses of a few runs with stored hashes.

use crate::product::operator::run_seed;
use crate::product::{chunks, leaves, recovery};

/// After an intended change of behaviour, run `RUMORMILL_BLESS=1 cargo xtask test optimized`.
#[test]
#[ignore = "second tier"]
fn trace_hashes_are_the_same_on_every_target() {
    let mut found = String::new();
    for seed in 2..8 {
        found += &format!("product-{seed} {:016x}\n", run_seed(seed, false).trace_hash);
    }
    for seed in 0..4 {
        found += &format!("recovery-{seed} {:016x}\n", recovery::run_seed(seed, false).trace_hash);
    }
    for seed in 0..2 {
        found += &format!("chunks-{seed} {:016x}\n", chunks::run_seed(seed, false).trace_hash);
        found += &format!("leaves-{seed} {:016x}\n", leaves::run_seed(seed, false).trace_hash);
    }
    if std::env::var_os("RUMORMILL_BLESS").is_some() {
        let file = concat!(env!("CARGO_MANIFEST_DIR"), "/src/product/tests/trace_hashes.txt");
        return std::fs::write(file, found).expect("the repository is writable");
    }
    assert_eq!(
        found,
        include_str!("trace_hashes.txt"),
        "if the change is intended, run once with RUMORMILL_BLESS=1"
    );
}
