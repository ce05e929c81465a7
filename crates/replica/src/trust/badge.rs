//! Credentials for browser clients.
//!
//! A badge is a node name together with a proof that a cluster member issued it. A browser client has no
//! secret of its own, so without a badge it could impersonate another client. A cluster without a key signs
//! and verifies badges with an empty key, which gives no protection. The caller decides when a badge is
//! required.

use super::proof::KeyProofs;
use super::random;
use data_encoding::BASE64URL_NOPAD;
use ring::hmac;
use rumormill_core::NodeId;

/// Prefix of the node names of browser clients.
const PREFIX: &str = "tab-";

/// Alphabet of the rest of the name. It omits characters that look alike.
const LETTERS: &[u8; 32] = b"abcdefghijkmnpqrstuvwxyz23456789";

/// Number of random characters in a name. A client with write access can request any number of badges, so the
/// name space (32^8, about 10^12) must be too large to obtain another client's name by repetition.
const LENGTH: usize = 8;

/// Issues a badge with a random name. It is signed with every active key, so any node that shares one of the
/// keys accepts it.
pub fn issue_browser_credential(proofs: Option<&KeyProofs>) -> String {
    let entropy = random::secure_random_bytes::<LENGTH>();
    let letters = entropy.iter().map(|entropy| char::from(LETTERS[usize::from(entropy % 32)]));
    let name: String = PREFIX.chars().chain(letters).collect();
    let proofs = signing_keys(proofs).into_iter().map(|key| hmac::sign(&key, name.as_bytes()));
    proofs.fold(name.clone(), |badge, proof| badge + "." + &BASE64URL_NOPAD.encode(proof.as_ref()))
}

/// Returns the name in `badge` if one of its signatures matches an active key.
pub(crate) fn verify_browser_credential(badge: &str, proofs: Option<&KeyProofs>) -> Option<NodeId> {
    let mut parts = badge.split('.');
    let name = parts.next().filter(|name| name.starts_with(PREFIX))?;
    let keys = signing_keys(proofs);
    let is_proved = |proof: &str| {
        let proof = BASE64URL_NOPAD.decode(proof.as_bytes()).unwrap_or_default();
        keys.iter().any(|key| hmac::verify(key, name.as_bytes(), &proof).is_ok())
    };
    if !parts.take(super::KEYS_MAX).any(is_proved) {
        return None;
    }
    NodeId::new(name).ok()
}

fn signing_keys(proofs: Option<&KeyProofs>) -> Vec<hmac::Key> {
    proofs.map_or_else(|| vec![hmac::Key::new(hmac::HMAC_SHA256, &[])], KeyProofs::browser_credential_keys)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::trust::{Key, Keys};

    #[test]
    fn badge_is_valid_only_for_its_name_and_a_shared_key() {
        let old = Key::random();
        let new = Key::random();
        let both: Keys = format!("{}\n{}", old.to_secret_text(), new.to_secret_text()).parse().expect("keys");
        let old = Keys::from(old);
        let new = Keys::from(new);
        let [before, during, after] = [&old, &both, &new].map(|keys| KeyProofs::new(keys, "a"));
        for (drawn, checked, is_good) in [
            (Some(&before), Some(&before), true),
            (Some(&before), Some(&during), true),
            (Some(&during), Some(&before), true),
            (Some(&during), Some(&after), true),
            (Some(&before), Some(&after), false),
            (Some(&before), Some(&KeyProofs::new(&old, "b")), false),
            (None, Some(&before), false),
            (None, None, true),
        ] {
            let badge = issue_browser_credential(drawn);
            let name = badge.split('.').next().and_then(|name| NodeId::new(name).ok());
            let expected = if is_good { name } else { None };
            assert_eq!(verify_browser_credential(&badge, checked), expected, "{badge}");
        }
        let mine = issue_browser_credential(Some(&before));
        let other = issue_browser_credential(Some(&before));
        let name = mine.split('.').next().expect("a name");
        let (_, proof) = other.split_once('.').expect("a proof");
        for forged in [name, &format!("{name}."), &format!("{name}.{proof}"), &mine[1..], ""] {
            assert_eq!(verify_browser_credential(forged, Some(&before)), None, "{forged}");
        }
    }
}
