//! Where keys, tokens and codes get their random bytes.

use ring::rand::{SecureRandom, SystemRandom};

/// Bytes from the system's secure generator. Panics if that gives none.
pub(crate) fn bytes<const N: usize>() -> [u8; N] {
    let mut bytes = [0; N];
    SystemRandom::new().fill(&mut bytes).expect("the system gives random numbers");
    bytes
}
