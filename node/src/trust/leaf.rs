//! The keys of leaves, and their proofs.
//!
//! A leaf's key is derived from a fleet key, the cluster name and the leaf's identity. Both ends then run the proof of `proof`
//! with that key, in other headers. The result is a [`LeafIdentity`] and never a `Credential`, so it grants no role.

use hyper::HeaderMap;
use hyper::header::{HeaderName, HeaderValue};
use rumormill_agent::fleet::LeafIdentity;
use rumormill_replica::trust::key::{KEY_BYTES, Key, Keys};
use rumormill_replica::trust::proof::{DerivedKeys, expand, find_matching_key, to_header_value};
use rumormill_replica::trust::tls::ChannelBinding;

/// The header in which a leaf names itself, as `NAME:ID`.
const IDENTITY: HeaderName = HeaderName::from_static("rumormill-leaf");

/// The header that carries the proofs of a leaf's key in both directions.
pub(crate) const LEAF_PROOF: HeaderName = HeaderName::from_static("rumormill-leaf-key");

/// The keys from which a hub derives those of its leaves. New leaves use the last one.
#[derive(Debug)]
pub(crate) struct FleetKeys {
    keys: Keys,
    cluster: String,
}

/// The identity and the key of one leaf.
#[derive(Debug, Clone)]
pub(crate) struct LeafCredential {
    pub(crate) identity: LeafIdentity,
    pub(crate) key: Key,
}

impl FleetKeys {
    pub(crate) fn new(keys: Keys, cluster: &str) -> Self {
        Self { keys, cluster: cluster.to_owned() }
    }

    pub(crate) fn issue(&self, identity: &LeafIdentity) -> Key {
        self.derive(self.keys.iter().last().expect("there is at least one key"), identity)
    }

    /// Verifies the headers of a request. Returns the leaf, and the hub's proof for the response.
    pub(crate) fn authenticate(
        &self,
        headers: &HeaderMap,
        binding: &ChannelBinding,
    ) -> Option<(LeafIdentity, HeaderValue)> {
        let identity = LeafIdentity::parse(headers.get(IDENTITY)?.to_str().ok()?)?;
        let candidates: Vec<_> =
            self.keys.iter().map(|fleet_key| proof_keys(&self.derive(fleet_key, &identity))).collect();
        let matched =
            find_matching_key(&candidates, headers.get(LEAF_PROOF)?, binding, |key| &key.client_proof)?;
        Some((identity, to_header_value(&matched.prove(&matched.server_proof, binding))))
    }

    /// The cluster name is an input, so a copy of a hub under another name admits no leaf.
    fn derive(&self, fleet_key: &Key, identity: &LeafIdentity) -> Key {
        let mut bytes = [0; KEY_BYTES];
        expand(fleet_key, &format!("leaf {identity}"), &self.cluster, &mut bytes);
        Key::from_bytes(bytes)
    }
}

impl LeafCredential {
    pub(crate) fn request_headers(&self, binding: &ChannelBinding) -> [(HeaderName, HeaderValue); 2] {
        let keys = proof_keys(&self.key);
        let proof = keys.prove(&keys.client_proof, binding);
        [(IDENTITY, to_header_value(&self.identity.to_string())), (LEAF_PROOF, to_header_value(&proof))]
    }

    /// Returns `true` if the headers of a response prove that the server has the fleet key.
    pub(crate) fn is_proved_by_hub(&self, headers: &HeaderMap, binding: &ChannelBinding) -> bool {
        let keys = [proof_keys(&self.key)];
        headers
            .get(LEAF_PROOF)
            .is_some_and(|proof| find_matching_key(&keys, proof, binding, |key| &key.server_proof).is_some())
    }
}

/// No cluster has an empty name, so these keys differ from those of any cluster.
fn proof_keys(leaf_key: &Key) -> DerivedKeys {
    DerivedKeys::new(leaf_key, "")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fleet(cluster: &str) -> FleetKeys {
        FleetKeys::new(Key::from_bytes([7; KEY_BYTES]).into(), cluster)
    }

    fn identity(text: &str) -> LeafIdentity {
        LeafIdentity::parse(text).expect("a valid identity")
    }

    /// Leaf files do not expire, so the derivation must never change. The value is from Python's `hmac`.
    #[test]
    fn derived_key_is_stable() {
        let key = fleet("rumormill").issue(&identity("shop:0000000000000001"));
        assert_eq!(
            data_encoding::HEXLOWER.encode(key.bytes()),
            "de549131c46954a7d2a7fb483812ee3d985a2fde32d125eac734561db774926d"
        );
    }

    #[test]
    fn proof_is_valid_only_for_its_identity_cluster_and_connection() {
        let own = identity("shop:0000000000000001");
        let key = fleet("a").issue(&own);
        let binding = ChannelBinding::for_tests(1);
        let headers = |identity: &LeafIdentity| {
            let credential = LeafCredential { identity: identity.clone(), key: key.clone() };
            HeaderMap::from_iter(credential.request_headers(&binding))
        };
        let (authenticated, proof) =
            fleet("a").authenticate(&headers(&own), &binding).expect("a valid proof");
        assert_eq!(authenticated, own);
        assert_eq!(fleet("b").authenticate(&headers(&own), &binding), None);
        assert_eq!(fleet("a").authenticate(&headers(&own), &ChannelBinding::for_tests(2)), None);
        for other in ["till:0000000000000001", "shop:0000000000000002"] {
            assert_eq!(fleet("a").authenticate(&headers(&identity(other)), &binding), None);
        }
        let credential = LeafCredential { identity: own.clone(), key: key.clone() };
        assert!(credential.is_proved_by_hub(&HeaderMap::from_iter([(LEAF_PROOF, proof)]), &binding));
        assert!(!credential.is_proved_by_hub(&headers(&own), &binding), "a reflected proof was accepted");
    }
}
