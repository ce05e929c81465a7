//! Mutual proof of the cluster key, bound to one TLS connection.
//!
//! The client sends one proof for each of its keys. The server responds with its own proof for a key that
//! both have. The two directions use different derived keys, which prevents reflection attacks. This module
//! also signs tokens and badges, and stores the current TLS configuration. It performs no I/O.

use super::key::{KEYS_MAX, Key, Keys};
use super::tls::{ChannelBinding, Tls};
use crate::clock::{since_boot, sleep_until};
use data_encoding::BASE64URL_NOPAD;
use hyper::header::{HeaderName, HeaderValue};
use ring::hkdf::{HKDF_SHA256, KeyType, Salt};
use ring::hmac;
use rumormill_api::access::TokenId;
use std::collections::BTreeSet;
use std::fmt;
use std::future::{pending, poll_fn};
use std::pin::pin;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;
use tokio::sync::watch;

/// The header that carries proofs in both directions, as a comma-separated list of `ID.HMAC`.
pub const KEY: HeaderName = HeaderName::from_static("rumormill-key");

/// The header in which a client that has the cluster key selects its role. A node that proxies a request
/// sends the role of the original client. A request without this header has no permissions.
pub const ROLE: HeaderName = HeaderName::from_static("rumormill-role");

/// Prefix of the HKDF info string. Changing it breaks compatibility with other versions.
const PROTOCOL: &[u8] = b"rumormill 1 ";

/// Length of a key ID in bytes.
const ID_BYTES: usize = 8;

/// A public identifier of a cluster key. It reveals nothing about the key.
pub(super) type Id = [u8; ID_BYTES];

/// The keys that are derived from one cluster key and the cluster name.
pub struct DerivedKeys {
    id: Id,
    /// Signs the client's proof.
    pub client_proof: hmac::Key,
    /// Signs the server's proof.
    pub server_proof: hmac::Key,
    /// Signs access tokens.
    token_signing: hmac::Key,
    /// Signs the badges of browser clients.
    browser_credential_signing: hmac::Key,
}

/// An HKDF output length in bytes.
struct OutputLength(usize);

impl KeyType for OutputLength {
    fn len(&self) -> usize {
        self.0
    }
}

/// Fills `bytes` with HKDF-SHA256 (RFC 5869). The cluster name is an input, so two clusters that share a key remain isolated.
pub fn expand(key: &Key, purpose: &str, cluster: &str, bytes: &mut [u8]) {
    let secret = Salt::new(HKDF_SHA256, &[]).extract(key.bytes());
    let info = [PROTOCOL, purpose.as_bytes(), &[0], cluster.as_bytes()];
    let derived = secret.expand(&info, OutputLength(bytes.len())).and_then(|derived| derived.fill(bytes));
    derived.expect("the length is within the HKDF limit");
}

impl DerivedKeys {
    pub fn new(key: &Key, cluster: &str) -> Self {
        let mac_key = |purpose| {
            let mut bytes = [0; 32];
            expand(key, purpose, cluster, &mut bytes);
            hmac::Key::new(hmac::HMAC_SHA256, &bytes)
        };
        let mut id = [0; ID_BYTES];
        expand(key, "id", cluster, &mut id);
        let [dial, accept, token, badge] = ["dial", "accept", "token", "badge"].map(mac_key);
        Self {
            id,
            client_proof: dial,
            server_proof: accept,
            token_signing: token,
            browser_credential_signing: badge,
        }
    }

    pub fn prove(&self, with: &hmac::Key, binding: &ChannelBinding) -> String {
        let mac = hmac::sign(with, binding.as_ref());
        format!("{}.{}", BASE64URL_NOPAD.encode(&self.id), BASE64URL_NOPAD.encode(mac.as_ref()))
    }

    /// Builds a string from this key's ID with `text`, and appends its signature.
    fn sign(&self, text: impl FnOnce(&str) -> String) -> String {
        let text = text(&BASE64URL_NOPAD.encode(&self.id));
        let mac = hmac::sign(&self.token_signing, text.as_bytes());
        format!("{text}.{}", BASE64URL_NOPAD.encode(mac.as_ref()))
    }
}

/// A decoded, unverified proof.
struct UnverifiedProof {
    key_id: Vec<u8>,
    mac: Vec<u8>,
}

/// Parses the proofs in a header, skipping malformed entries.
fn parse_proofs(header: &HeaderValue) -> Vec<UnverifiedProof> {
    let text = header.to_str().unwrap_or_default();
    let read = |proof: &str| {
        let (id, mac) = proof.trim().split_once('.')?;
        let decode = |text: &str| BASE64URL_NOPAD.decode(text.as_bytes()).ok();
        Some(UnverifiedProof { key_id: decode(id)?, mac: decode(mac)? })
    };
    text.split(',').take(KEYS_MAX).filter_map(read).collect()
}

/// Creates and verifies proofs with the active cluster keys, which can change at run time.
pub struct KeyProofs {
    cluster: String,
    keys: watch::Sender<Vec<DerivedKeys>>,
    /// IDs of revoked tokens. Entries are never removed.
    revoked_tokens: watch::Sender<BTreeSet<TokenId>>,
    /// The TLS configuration for new connections.
    tls: watch::Sender<Tls>,
}

impl fmt::Debug for KeyProofs {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Proofs({} keys)", self.keys.borrow().len())
    }
}

/// The credential that authenticated a connection: a cluster key, or a token signed with it.
#[derive(Debug, Clone)]
pub struct Credential {
    proofs: Arc<KeyProofs>,
    key_id: Id,
    token: Option<TokenValidity>,
}

/// The token of a [`Credential`].
#[derive(Debug, Clone)]
struct TokenValidity {
    id: TokenId,
    /// The expiry time on the boot clock, which advances during system suspend.
    expires_since_boot: Duration,
}

/// The reason that a credential is no longer valid.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Invalidated {
    #[error("the cluster key that authenticated the request was removed")]
    KeyRemoved,
    #[error("the token has expired")]
    Expired,
    #[error("the token was revoked")]
    Revoked,
}

impl Credential {
    /// Returns the ID of the token, or `None` for a cluster key.
    pub fn token_id(&self) -> Option<&TokenId> {
        self.token.as_ref().map(|token| &token.id)
    }

    /// Returns `true` if both credentials are the same key or the same token, and this one does not expire later. The expiry
    /// times of one token differ after a step of the wall clock.
    pub(crate) fn can_stand_for(&self, other: &Self) -> bool {
        let expiry = |credential: &Self| credential.token.as_ref().map(|token| token.expires_since_boot);
        self.key_id == other.key_id && self.token_id() == other.token_id() && expiry(self) <= expiry(other)
    }

    /// Checks that the credential is still valid.
    pub fn check(&self) -> Result<(), Invalidated> {
        if !self.proofs.has_key(self.key_id) {
            return Err(Invalidated::KeyRemoved);
        }
        match &self.token {
            Some(token) if self.proofs.is_revoked(&token.id) => Err(Invalidated::Revoked),
            Some(token) if since_boot() >= token.expires_since_boot => Err(Invalidated::Expired),
            _ => Ok(()),
        }
    }

    /// Waits for the notification that the credential is invalid.
    async fn wait_for_invalidation(&self) -> Invalidated {
        // `proofs` keeps the senders alive, so waiting cannot fail.
        let removed = async {
            let _ = self
                .proofs
                .keys
                .subscribe()
                .wait_for(|keys| keys.iter().all(|key| key.id != self.key_id))
                .await;
            Invalidated::KeyRemoved
        };
        let Some(token) = &self.token else { return removed.await };
        let revoked = async {
            let _ =
                self.proofs.revoked_tokens.subscribe().wait_for(|revoked| revoked.contains(&token.id)).await;
        };
        tokio::select! {
            reason = removed => reason,
            () = revoked => Invalidated::Revoked,
            () = sleep_until(token.expires_since_boot) => Invalidated::Expired,
        }
    }
}

/// Resolves when the credential becomes invalid. Never resolves if there is no credential.
///
/// Every poll checks the credential, because timers and notifications can be late. As the first branch of a biased
/// `select!`, it therefore keeps the other branches from resuming with an invalid credential.
pub async fn invalidated(credential: Option<Credential>) -> Invalidated {
    let Some(credential) = credential else { return pending().await };
    let mut invalidation = pin!(credential.wait_for_invalidation());
    poll_fn(|cx| match credential.check() {
        Ok(()) => invalidation.as_mut().poll(cx),
        Err(reason) => Poll::Ready(reason),
    })
    .await
}

/// Returns the result of `work` if the credential is still valid afterwards. Cancels it otherwise.
pub async fn while_valid<T>(
    credential: Option<&Credential>,
    work: impl Future<Output = T>,
) -> Result<T, Invalidated> {
    let Some(credential) = credential else { return Ok(work.await) };
    tokio::select! {
        biased;
        reason = invalidated(Some(credential.clone())) => Err(reason),
        result = work => credential.check().map(|()| result),
    }
}

impl KeyProofs {
    /// Returns the cluster name for which the keys were derived.
    pub fn cluster(&self) -> &str {
        &self.cluster
    }

    pub fn new(keys: &Keys, cluster: &str) -> Self {
        let keys = watch::Sender::new(derive_keys(keys, cluster));
        let revoked = watch::Sender::default();
        Self { cluster: cluster.to_owned(), keys, revoked_tokens: revoked, tls: watch::Sender::default() }
    }

    /// Returns the current TLS configuration.
    pub fn tls(&self) -> Tls {
        self.tls.borrow().clone()
    }

    /// Replaces the TLS configuration for new connections. Open connections are unaffected.
    pub fn replace_tls(&self, tls: Tls) {
        self.tls.send_replace(tls);
    }

    /// Revokes a token, which closes the connections that it authenticated.
    pub fn revoke(&self, token: TokenId) {
        self.revoked_tokens.send_if_modified(|revoked| revoked.insert(token));
    }

    /// Returns the IDs of the active keys, in order.
    pub fn key_ids(&self) -> Vec<String> {
        self.keys.borrow().iter().map(|key| BASE64URL_NOPAD.encode(&key.id)).collect()
    }

    pub(super) fn has_key(&self, id: Id) -> bool {
        self.keys.borrow().iter().any(|key| key.id == id)
    }

    pub(crate) fn is_revoked(&self, token: &TokenId) -> bool {
        self.revoked_tokens.borrow().contains(token)
    }

    pub(super) fn credential(self: &Arc<Self>, key: Id, token: Option<(TokenId, Duration)>) -> Credential {
        let token = token.map(|(id, expires_since_boot)| TokenValidity { id, expires_since_boot });
        Credential { proofs: self.clone(), key_id: key, token }
    }

    /// Signs a string with the newest key. `text` builds the string from that key's ID.
    pub(super) fn sign(&self, text: impl FnOnce(&str) -> String) -> String {
        self.keys.borrow().last().expect("there is at least one key").sign(text)
    }

    /// Signs a string with the given key. Returns `None` if the key is no longer active.
    pub(super) fn sign_with_key(&self, key: Id, text: impl FnOnce(&str) -> String) -> Option<String> {
        self.keys.borrow().iter().find(|known| known.id == key).map(|key| key.sign(text))
    }

    /// Returns the ID of the active key that signed `signed`, if any.
    pub(super) fn signing_key_id(&self, signed: &str) -> Option<Id> {
        let (text, mac) = signed.rsplit_once('.')?;
        let mac = BASE64URL_NOPAD.decode(mac.as_bytes()).ok()?;
        let keys = self.keys.borrow();
        let mut keys = keys.iter();
        keys.find(|key| hmac::verify(&key.token_signing, text.as_bytes(), &mac).is_ok()).map(|key| key.id)
    }

    /// Returns the badge signing key for each active key.
    pub(super) fn browser_credential_keys(&self) -> Vec<hmac::Key> {
        self.keys.borrow().iter().map(|key| key.browser_credential_signing.clone()).collect()
    }

    /// Replaces the active keys, which closes the connections that a removed key authenticated.
    pub fn replace_keys(&self, keys: &Keys) {
        self.keys.send_replace(derive_keys(keys, &self.cluster));
    }

    /// Returns the client's header value, which contains one proof for each key.
    pub fn client_proof_header(&self, binding: &ChannelBinding) -> HeaderValue {
        let proofs: Vec<_> =
            self.keys.borrow().iter().map(|key| key.prove(&key.client_proof, binding)).collect();
        to_header_value(&proofs.join(", "))
    }

    /// Verifies a client's proofs. Returns the server's proof and the credential for the matching key, or `None` if
    /// no key matches.
    pub(crate) fn respond_to_client_proof(
        self: &Arc<Self>,
        offer: &HeaderValue,
        binding: &ChannelBinding,
    ) -> Option<(HeaderValue, Credential)> {
        let keys = self.keys.borrow();
        let matched = find_matching_key(&keys, offer, binding, |key| &key.client_proof)?;
        let credential = self.credential(matched.id, None);
        Some((to_header_value(&matched.prove(&matched.server_proof, binding)), credential))
    }

    /// Verifies the server's proof and returns the credential for the shared key. The client must send nothing else
    /// until this succeeds.
    pub fn verify_server_proof(
        self: &Arc<Self>,
        answer: &HeaderValue,
        binding: &ChannelBinding,
    ) -> Option<Credential> {
        let keys = self.keys.borrow();
        let matched = find_matching_key(&keys, answer, binding, |key| &key.server_proof)?;
        Some(self.credential(matched.id, None))
    }
}

fn derive_keys(keys: &Keys, cluster: &str) -> Vec<DerivedKeys> {
    keys.iter().map(|key| DerivedKeys::new(key, cluster)).collect()
}

pub fn find_matching_key<'a>(
    keys: &'a [DerivedKeys],
    header: &HeaderValue,
    binding: &ChannelBinding,
    with: impl Fn(&DerivedKeys) -> &hmac::Key,
) -> Option<&'a DerivedKeys> {
    let sent = parse_proofs(header);
    let is_proved = |key: &&DerivedKeys| {
        // `verify` runs in constant time.
        let mut same = sent.iter().filter(|sent| sent.key_id == key.id);
        same.any(|sent| hmac::verify(with(key), binding.as_ref(), &sent.mac).is_ok())
    };
    // Prefer the newest key, which is last, so that the connection survives the removal of the old key.
    keys.iter().rev().find(is_proved)
}

pub fn to_header_value(text: &str) -> HeaderValue {
    text.parse().expect("base64url and separators are valid in headers")
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    fn keys(keys: &[&Key]) -> Keys {
        let text: String = keys.iter().map(|key| key.to_secret_text() + "\n").collect();
        text.parse().expect("keys")
    }

    fn proofs(some: &[&Key], cluster: &str) -> Arc<KeyProofs> {
        Arc::new(KeyProofs::new(&keys(some), cluster))
    }

    #[test]
    fn only_peers_with_a_shared_key_authenticate() {
        let old = Key::random();
        let new = Key::random();
        let other = Key::random();
        let here = ChannelBinding::for_tests(1);
        let check = |dialler: &[&Key], listener: &[&Key], is_known: bool| {
            let dialler = proofs(dialler, "a");
            let listener = proofs(listener, "a");
            let answer = listener.respond_to_client_proof(&dialler.client_proof_header(&here), &here);
            assert_eq!(answer.is_some(), is_known);
            assert_eq!(
                answer.is_some_and(|(answer, _)| dialler.verify_server_proof(&answer, &here).is_some()),
                is_known
            );
        };
        check(&[&old], &[&old], true);
        // Every stage of a key rotation.
        check(&[&old], &[&old, &new], true);
        check(&[&new, &old], &[&new], true);
        check(&[&old, &new], &[&new, &old], true);
        check(&[&old], &[&new], false);
        check(&[&other, &old], &[&new], false);
    }

    #[test]
    fn proof_is_bound_to_connection_direction_and_cluster() {
        let key = Key::random();
        let here = ChannelBinding::for_tests(1);
        let there = ChannelBinding::for_tests(2);
        let ours = proofs(&[&key], "ours");
        let others = proofs(&[&key], "others");
        let offer = ours.client_proof_header(&here);
        assert!(ours.respond_to_client_proof(&offer, &there).is_none(), "recorded on another connection");
        assert!(others.respond_to_client_proof(&offer, &here).is_none(), "for another cluster");
        assert!(ours.verify_server_proof(&offer, &here).is_none(), "reflected to the client");
        let (answer, _) = ours.respond_to_client_proof(&offer, &here).expect("the proof is valid");
        assert!(
            ours.respond_to_client_proof(&answer, &here).is_none(),
            "a server proof used as a client proof"
        );
        assert!(ours.verify_server_proof(&answer, &there).is_none());
    }

    #[tokio::test]
    async fn credential_is_invalidated_when_its_key_is_removed() {
        let old = Key::random();
        let new = Key::random();
        let here = ChannelBinding::for_tests(1);
        let ours = proofs(&[&old], "a");
        let theirs = proofs(&[&old], "a");
        let (_, credential) = ours
            .respond_to_client_proof(&theirs.client_proof_header(&here), &here)
            .expect("the proof is valid");
        let is_broken = async || {
            tokio::time::timeout(Duration::from_millis(10), invalidated(Some(credential.clone())))
                .await
                .is_ok()
        };
        ours.replace_keys(&keys(&[&old, &new]));
        assert!(!is_broken().await);
        ours.replace_keys(&keys(&[&new]));
        assert!(is_broken().await);
        assert!(ours.respond_to_client_proof(&theirs.client_proof_header(&here), &here).is_none());
    }

    #[test]
    fn malformed_proof_is_rejected() {
        let key = Key::random();
        let ours = proofs(&[&key], "a");
        let here = ChannelBinding::for_tests(1);
        let offer = ours.client_proof_header(&here).to_str().expect("text").to_owned();
        let id = offer.split('.').next().expect("an id");
        for text in
            ["", ",", ".", "a.b", id, &format!("{id}."), &offer[..offer.len() - 4], &format!("{offer}AAAA")]
        {
            assert!(ours.respond_to_client_proof(&to_header_value(text), &here).is_none(), "{text}");
        }
        assert!(
            ours.respond_to_client_proof(&HeaderValue::from_bytes(&[0xff; 9]).expect("opaque"), &here)
                .is_none()
        );
    }
}
