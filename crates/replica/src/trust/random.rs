//! Secure random bytes for keys, tokens and login codes.

use ring::rand::{SecureRandom, SystemRandom};

/// Returns bytes from the operating system's secure generator. Panics if the generator fails.
pub fn secure_random_bytes<const N: usize>() -> [u8; N] {
    let mut bytes = [0; N];
    SystemRandom::new().fill(&mut bytes).expect("the system random number generator is available");
    bytes
}
