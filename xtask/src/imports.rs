//! Makes the import names of the dashboard's WebAssembly modules compressible.
//!
//! wasm-bindgen ends each name with a random-looking hash, as in `__wbg_fill_0123456789abcdef`, and writes it to
//! both the module and its script. The hash only has to be unique, so it is replaced with a counter of the same
//! length. Keeping the length keeps the module valid without parsing it.

use anyhow::Result;
use std::{collections::BTreeMap, fs, path::PathBuf};

const PREFIX: &[u8] = b"__wbg_";
const HASH_DIGITS: usize = 16;

/// Shortens the import names in `files`: one WebAssembly module and the script that loads it.
pub(crate) fn shorten(files: impl Iterator<Item = PathBuf>) -> Result<()> {
    let mut hashes = Hashes::default();
    for path in files {
        let mut bytes = fs::read(&path)?;
        hashes.replace(&mut bytes);
        fs::write(path, bytes)?;
    }
    Ok(())
}

/// For each import name without its hash, the hashes that have been found. A hash is replaced with its index
/// in that list.
#[derive(Default)]
struct Hashes(BTreeMap<Vec<u8>, Vec<Vec<u8>>>);

impl Hashes {
    fn replace(&mut self, bytes: &mut [u8]) {
        for word in bytes.split_mut(|byte| !byte.is_ascii_alphanumeric() && *byte != b'_') {
            // In a WebAssembly module, each name is preceded by its length, and that byte may look like a
            // letter or a digit.
            let Some(start) = word.windows(PREFIX.len()).position(|window| window == PREFIX) else {
                continue;
            };
            let name = &mut word[start..];
            let (stem, hash) = name.split_at_mut(name.len().saturating_sub(HASH_DIGITS));
            if stem.ends_with(b"_") && hash.iter().all(u8::is_ascii_hexdigit) {
                let known = self.0.entry(stem.to_vec()).or_default();
                let index = known.iter().position(|other| other == hash).unwrap_or_else(|| {
                    known.push(hash.to_vec());
                    known.len() - 1
                });
                hash.copy_from_slice(format!("{index:0HASH_DIGITS$}").as_bytes());
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_stay_unique_and_match_in_both_files() {
        let mut hashes = Hashes::default();
        let mut script = *b"__wbg_new_0123456789abcdef: __wbg_new_fedcba9876543210, __wbg_init";
        let mut module = *b"A__wbg_new_fedcba9876543210\0";
        hashes.replace(&mut script);
        hashes.replace(&mut module);
        assert_eq!(&script, b"__wbg_new_0000000000000000: __wbg_new_0000000000000001, __wbg_init");
        assert_eq!(&module, b"A__wbg_new_0000000000000001\0");
    }
}
