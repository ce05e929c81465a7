//! Access tokens for clients that do not have the cluster key.
//!
//! A token states a role and a validity period, and is signed with the cluster key. Any node can therefore
//! verify it without storing it. This module defines the format. `proof` manages the keys, and the HTTP layer
//! defines what each role may do.
//!
//! ```text
//! rmt1.KEY.ROLE.FROM.UNTIL.ID[.NAME.PREFIXES][.NODE].SIGNATURE
//! ```

#![allow(missing_docs, reason = "the module is internal, so its items follow the rules for private ones")]

use super::claims::Claims;
use super::key::Keys;
use super::proof::{Credential, Id, KeyProofs};
use super::random;
use crate::clock::since_boot;
use data_encoding::BASE64URL_NOPAD;
use rumormill_api::Role;
use rumormill_api::access::{TOKEN_LIFETIME_MAX, TOKEN_PREFIX, TokenId, signed_token_id};
use rumormill_core::NodeId;
use std::fmt;
use std::hint::black_box;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// Tolerated clock skew in seconds. A token that starts further in the future is rejected.
const CLOCKS_APART_S: u64 = 60;

/// Maximum length of a token in bytes. A plain token has about 120 bytes. The limit fits the longest name, scope
/// and node name.
const TEXT_BYTES_MAX: usize = 2_048;

/// The reason that a token was rejected.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
pub enum BadToken {
    #[error(
        "the token was not issued for this cluster, or the cluster key that signed it was removed; create a new one \
         with `rumormill token`, and pass the node's --cluster and --key-file"
    )]
    Unknown,
    #[error(
        "the token is not valid yet; check the clocks of this node and of the machine that created the token"
    )]
    Early,
    #[error("the token has expired; create a new one with `rumormill token`")]
    Late,
    #[error("the token was revoked")]
    Revoked,
}

fn unix_seconds(time: SystemTime) -> u64 {
    time.duration_since(UNIX_EPOCH).unwrap_or_default().as_secs()
}

/// Encodes a node name for use in a token, because the name may contain the field separator.
fn encode_node_name(node: &NodeId) -> String {
    BASE64URL_NOPAD.encode(node.as_str().as_bytes())
}

/// The fields of a token, without its signature.
struct TokenFields<'a> {
    claims: Claims,
    valid_from_s: u64,
    valid_until_s: u64,
    id: &'a str,
    /// The encoded name of the only node that accepts the token.
    only_valid_at_node: Option<&'a str>,
}

impl<'a> TokenFields<'a> {
    fn parse(token: &'a str) -> Option<Self> {
        let fields: Vec<&str> = token.split('.').collect();
        let [_, _, role, from, until, id, ref optional @ .., _] = fields[..] else { return None };
        let (name, prefixes, node) = match *optional {
            [] => ("", "", None),
            [node] => ("", "", Some(node)),
            [name, prefixes] => (name, prefixes, None),
            [name, prefixes, node] => (name, prefixes, Some(node)),
            _ => return None,
        };
        let claims = Claims::decode(role, name, prefixes)?;
        Some(Self {
            claims,
            valid_from_s: from.parse().ok()?,
            valid_until_s: until.parse().ok()?,
            id,
            only_valid_at_node: node,
        })
    }

    /// Returns the text that the cluster key with the ID `key` signs.
    fn encode(&self, key: &str) -> String {
        let Self { claims, valid_from_s, valid_until_s, id, only_valid_at_node } = self;
        let node_suffix = only_valid_at_node.map(|node| format!(".{node}")).unwrap_or_default();
        format!(
            "{TOKEN_PREFIX}.{key}.{}.{valid_from_s}.{valid_until_s}.{id}{}{node_suffix}",
            claims.role,
            claims.encode()
        )
    }
}

/// A token with a valid signature. It can still have expired or been revoked, and its cluster key can have been removed.
struct SignedToken {
    text: String,
    key_id: Id,
    id: TokenId,
    claims: Claims,
    valid_from_s: u64,
    valid_until_s: u64,
}

impl SignedToken {
    /// Compares in constant time, because a proxy can send the requests of several clients over one connection.
    fn has_text(&self, text: &str) -> bool {
        let pairs = self.text.bytes().zip(text.bytes());
        let difference = pairs.fold(0, |difference, (ours, theirs)| difference | (ours ^ theirs));
        black_box(difference) == 0 && self.text.len() == text.len()
    }
}

/// The latest token that a connection has presented. Its signature is verified only once.
#[derive(Default)]
pub struct LatestToken(Mutex<Option<SignedToken>>);

impl fmt::Debug for LatestToken {
    /// Omits the token, which is a secret.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LatestToken").finish_non_exhaustive()
    }
}

impl Keys {
    /// Creates an access token that is valid from now for `lifetime`, capped at [`TOKEN_LIFETIME_MAX`].
    ///
    /// The token is signed with the last key, so distribute that key to all nodes first.
    pub fn token(&self, cluster: &str, role: Role, lifetime: Duration) -> String {
        self.token_with(cluster, &Claims::new(role), lifetime)
    }

    /// Like [`Keys::token`], but the token can also have a name and a scope.
    pub fn token_with(&self, cluster: &str, claims: &Claims, lifetime: Duration) -> String {
        KeyProofs::new(self, cluster).issue_token(claims, lifetime, SystemTime::now())
    }
}

impl KeyProofs {
    /// Creates a token that is valid from `now`, signed with the newest key.
    pub fn issue_token(&self, claims: &Claims, lifetime: Duration, now: SystemTime) -> String {
        let id = BASE64URL_NOPAD.encode(&random::secure_random_bytes::<8>());
        let from = unix_seconds(now);
        let until = from + lifetime.min(TOKEN_LIFETIME_MAX).as_secs();
        self.sign(|key| {
            TokenFields {
                claims: claims.clone(),
                valid_from_s: from,
                valid_until_s: until,
                id: &id,
                only_valid_at_node: None,
            }
            .encode(key)
        })
    }

    /// Derives a token that only `node` accepts, so it is useless to any other process that listens at that
    /// node's address. It has the same claims as `token`, is signed with the same key, and becomes invalid when that
    /// key is removed.
    ///
    /// Returns `None` if `token` is already restricted to a node, or if its key is no longer active.
    pub fn derive_token_for_node(&self, token: &str, node: &NodeId) -> Option<String> {
        let fields = TokenFields::parse(token).filter(|fields| fields.only_valid_at_node.is_none())?;
        let node = encode_node_name(node);
        self.sign_with_key(self.signing_key_id(token)?, |key| {
            TokenFields { only_valid_at_node: Some(&node), ..fields }.encode(key)
        })
    }

    /// Verifies a token at `node`. Returns its claims and the credential that limits its lifetime.
    pub fn verify_token(
        self: &Arc<Self>,
        token: &str,
        node: &NodeId,
        latest: &LatestToken,
        wall_clock: impl FnOnce() -> SystemTime,
    ) -> Result<(Claims, Credential), BadToken> {
        let mut latest = latest.0.lock().unwrap_or_else(PoisonError::into_inner);
        let token = match &mut *latest {
            Some(known) if known.has_text(token) => known,
            other => other.insert(self.verify_signature(token, node).ok_or(BadToken::Unknown)?),
        };
        let from = token.valid_from_s;
        let until = token.valid_until_s;
        // The boot clock is read first, so that a delay between the two readings cannot extend the token's lifetime.
        let verified_since_boot = since_boot();
        let since_epoch = wall_clock().duration_since(UNIX_EPOCH).unwrap_or_default();
        let remaining = Duration::from_secs(until).saturating_sub(since_epoch);
        let now = since_epoch.as_secs();
        match () {
            () if !self.has_key(token.key_id) => Err(BadToken::Unknown),
            () if from > now + CLOCKS_APART_S => Err(BadToken::Early),
            () if until.saturating_sub(from) > TOKEN_LIFETIME_MAX.as_secs() => Err(BadToken::Unknown),
            () if until <= now => Err(BadToken::Late),
            () if self.is_revoked(&token.id) => Err(BadToken::Revoked),
            () => {
                let validity = (token.id.clone(), verified_since_boot + remaining);
                Ok((token.claims.clone(), self.credential(token.key_id, Some(validity))))
            }
        }
    }

    /// Returns the token if an active key has signed it, for `node` or for all nodes.
    fn verify_signature(&self, token: &str, node: &NodeId) -> Option<SignedToken> {
        if token.len() > TEXT_BYTES_MAX || !token.starts_with(TOKEN_PREFIX) {
            return None;
        }
        let key_id = self.signing_key_id(token)?;
        // The signature is valid, so a holder of the cluster key wrote every field.
        let TokenFields { claims, valid_from_s, valid_until_s, id, only_valid_at_node } =
            TokenFields::parse(token)?;
        if only_valid_at_node.is_some_and(|only| only != encode_node_name(node)) {
            return None;
        }
        let id = signed_token_id(id);
        Some(SignedToken { text: token.to_owned(), key_id, id, claims, valid_from_s, valid_until_s })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::trust::TokenId;
    use crate::trust::key::Key;

    fn node(name: &str) -> NodeId {
        NodeId::new(name).expect("a valid name")
    }

    fn proofs(key: &Key, cluster: &str) -> Arc<KeyProofs> {
        Arc::new(KeyProofs::new(&Keys::from(key.clone()), cluster))
    }

    const HOUR: Duration = Duration::from_secs(3_600);

    #[test]
    fn delay_during_verification_does_not_extend_the_lifetime() {
        let key = Key::random();
        let token = Keys::from(key.clone()).token("shop", Role::Read, HOUR);
        let expiry = UNIX_EPOCH + Duration::from_secs(TokenFields::parse(&token).unwrap().valid_until_s);
        let preempted_reading = || {
            std::thread::sleep(Duration::from_millis(100));
            expiry - Duration::from_millis(50)
        };
        let (_, credential) = proofs(&key, "shop")
            .verify_token(&token, &node("a"), &LatestToken::default(), preempted_reading)
            .unwrap();
        assert_eq!(credential.check(), Err(crate::trust::Invalidated::Expired));
    }

    /// The token has long expired, so it is verified at the time of its creation.
    #[test]
    fn released_token_keeps_its_role_name_and_scope() {
        assert_released_token(
            include_str!("../../../../tests/released/0.2.0/test-cluster-key"),
            include_str!("../../../../tests/released/0.2.0/scoped-token"),
            1_798_428_720,
        );
        assert_released_token(
            include_str!("../../../../tests/released/0.3.0/test-cluster-key"),
            include_str!("../../../../tests/released/0.3.0/scoped-token"),
            1_798_523_648,
        );
        assert_released_token(
            include_str!("../../../../tests/released/0.4.0/test-cluster-key"),
            include_str!("../../../../tests/released/0.4.0/scoped-token"),
            1_798_692_448,
        );
        assert_released_token(
            include_str!("../../../../tests/released/0.5.0/test-cluster-key"),
            include_str!("../../../../tests/released/0.5.0/scoped-token"),
            1_798_858_592,
        );
        assert_released_token(
            include_str!("../../../../tests/released/0.6.0/test-cluster-key"),
            include_str!("../../../../tests/released/0.6.0/scoped-token"),
            1_799_056_121,
        );
        assert_released_token(
            include_str!("../../../../tests/released/0.7.0/test-cluster-key"),
            include_str!("../../../../tests/released/0.7.0/scoped-token"),
            1_799_167_588,
        );
        assert_released_token(
            include_str!("../../../../tests/released/0.8.0/test-cluster-key"),
            include_str!("../../../../tests/released/0.8.0/scoped-token"),
            1_799_525_185,
        );
    }

    fn assert_released_token(key_file: &str, token: &str, created_s: u64) {
        let keys: Keys = key_file.parse().expect("a key file");
        let token = token.trim();
        let created = UNIX_EPOCH + Duration::from_secs(created_s);
        let proofs = Arc::new(KeyProofs::new(&keys, "rumormill"));
        let verify = |at| {
            proofs.verify_token(token, &node("a"), &LatestToken::default(), || at).map(|(claims, _)| claims)
        };
        let named = Claims::new(Role::Write).named("deploy-bot").expect("a valid name");
        let expected = named.scoped(["app/", "web/"]).expect("a valid scope");
        assert_eq!(verify(created), Ok(expected));
        assert_eq!(verify(created + HOUR), Err(BadToken::Late));
    }

    #[test]
    fn token_is_valid_for_its_role_period_and_cluster() {
        let key = Key::random();
        let now = SystemTime::now();
        let ours = proofs(&key, "ours");
        let token = ours.issue_token(&Claims::new(Role::Write), HOUR, now);
        let verify = |by: &Arc<KeyProofs>, at| {
            by.verify_token(&token, &node("a"), &LatestToken::default(), || at).map(|(claims, _)| claims.role)
        };
        assert_eq!(verify(&ours, now), Ok(Role::Write));
        assert_eq!(verify(&proofs(&key, "ours"), now + HOUR / 2), Ok(Role::Write), "any node accepts it");
        assert_eq!(verify(&ours, now + HOUR), Err(BadToken::Late));
        assert_eq!(verify(&ours, now - 2 * HOUR), Err(BadToken::Early));
        assert_eq!(verify(&ours, now - Duration::from_secs(30)), Ok(Role::Write), "clocks differ a little");
        assert_eq!(verify(&proofs(&key, "others"), now), Err(BadToken::Unknown));
        assert_eq!(verify(&proofs(&Key::random(), "ours"), now), Err(BadToken::Unknown));
        ours.revoke(token.parse().expect("its id"));
        assert_eq!(verify(&ours, now), Err(BadToken::Revoked));
    }

    #[test]
    fn modified_token_is_rejected() {
        assert_tamper_proof(&Claims::new(Role::Read));
        assert_tamper_proof(&Claims::new(Role::Read).named("bot").unwrap().scoped(["app/"]).unwrap());
    }

    fn assert_tamper_proof(claims: &Claims) {
        let key = Key::random();
        let now = SystemTime::now();
        let ours = proofs(&key, "ours");
        let token = ours.issue_token(claims, HOUR, now);
        for at in 0..token.len() {
            let mut changed = token.clone().into_bytes();
            changed[at] = if changed[at] == b'A' { b'B' } else { b'A' };
            let changed = String::from_utf8(changed).expect("ASCII");
            assert!(
                ours.verify_token(&changed, &node("a"), &LatestToken::default(), || now).is_err(),
                "{changed}"
            );
            assert!(
                ours.verify_token(&token[..at], &node("a"), &LatestToken::default(), || now).is_err(),
                "{}",
                &token[..at]
            );
        }
        for longer in
            [format!("{token}A"), format!("{token}."), format!("{token}AAAA"), token.replace('.', "..")]
        {
            assert!(
                ours.verify_token(&longer, &node("a"), &LatestToken::default(), || now).is_err(),
                "{longer}"
            );
        }
        assert!(
            ours.verify_token(
                &token.replace(".read.", ".admin."),
                &node("a"),
                &LatestToken::default(),
                || now
            )
            .is_err()
        );
    }

    #[test]
    fn derived_token_is_valid_at_one_node_and_ends_with_its_parent() {
        let now = SystemTime::now();
        let [a, b] = ["a", "b"].map(node);
        let ours = proofs(&Key::random(), "ours");
        let token = ours.issue_token(&Claims::new(Role::Read), HOUR, now);
        let only_b = ours.derive_token_for_node(&token, &b).expect("it is a token");
        let verify = |token: &str, at, now| {
            ours.verify_token(token, at, &LatestToken::default(), || now).map(|(claims, _)| claims.role)
        };
        assert_eq!(
            [verify(&only_b, &b, now), verify(&only_b, &a, now)],
            [Ok(Role::Read), Err(BadToken::Unknown)]
        );
        assert_eq!(verify(&only_b, &b, now + HOUR), Err(BadToken::Late));
        assert_eq!(ours.derive_token_for_node(&only_b, &a), None, "a derived token cannot be derived again");
        ours.revoke(token.parse().expect("its id"));
        assert_eq!(verify(&only_b, &b, now), Err(BadToken::Revoked));
        let longest = node(&"n".repeat(64));
        let token = ours
            .derive_token_for_node(&ours.issue_token(&Claims::new(Role::Metrics), HOUR, now), &longest)
            .expect("it is a token");
        assert!(
            ours.verify_token(&token, &longest, &LatestToken::default(), || now).is_ok(),
            "{}",
            token.len()
        );
    }

    #[test]
    fn derived_token_is_rejected_after_its_signing_key_is_removed() {
        let now = SystemTime::now();
        let b = node("b");
        let old = Key::random();
        let new = Key::random();
        let ours = proofs(&old, "ours");
        let token = ours.issue_token(&Claims::new(Role::Admin), HOUR, now);
        let both = format!("{}\n{}", old.to_secret_text(), new.to_secret_text());
        ours.replace_keys(&both.parse().expect("keys"));
        let only_b = ours.derive_token_for_node(&token, &b).expect("its key is active");
        assert!(ours.verify_token(&only_b, &b, &LatestToken::default(), || now).is_ok());
        ours.replace_keys(&Keys::from(new));
        assert!(ours.verify_token(&only_b, &b, &LatestToken::default(), || now).is_err());
        assert!(ours.derive_token_for_node(&token, &b).is_none());
    }

    #[test]
    fn name_and_scope_survive_signing_and_derivation() {
        let now = SystemTime::now();
        let longest = node(&"n".repeat(64));
        let ours = proofs(&Key::random(), "ours");
        let write = || Claims::new(Role::Write);
        let largest = write().named(&"n".repeat(64)).unwrap().scoped((0..16).map(|n| format!("{n:064}")));
        let largest = largest.unwrap();
        for claims in [
            write().named("a.b@c").unwrap(),
            write().scoped(["é.~/", "b"]).unwrap(),
            write().with_rollback(),
            largest.clone().staging("shop").unwrap().with_rollback(),
            largest,
        ] {
            let token = ours.issue_token(&claims, HOUR, now);
            let derived = ours.derive_token_for_node(&token, &longest).expect("it is a token");
            let verify = |token: &str, at: &NodeId| {
                ours.verify_token(token, at, &LatestToken::default(), || now).map(|(claims, _)| claims)
            };
            assert_eq!(verify(&token, &node("a")).as_ref(), Ok(&claims));
            assert_eq!(verify(&derived, &longest).as_ref(), Ok(&claims));
            assert_eq!(verify(&derived, &node("a")), Err(BadToken::Unknown));
            assert_eq!(ours.derive_token_for_node(&derived, &node("a")), None);
            assert!(derived.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.~".contains(&byte)));
            assert_eq!([&token, &derived].map(|token| token.split('.').count()), [9, 10]);
            ours.revoke(token.parse().expect("its id"));
            assert_eq!(verify(&derived, &longest), Err(BadToken::Revoked));
        }
        assert_eq!(
            ours.issue_token(&write(), HOUR, now).split('.').count(),
            7,
            "a plain token has the released format"
        );
    }

    #[test]
    fn only_the_rollback_claim_changes_the_released_format() {
        let named = Claims::new(Role::Write).named("a").unwrap().scoped(["a"]).unwrap();
        assert_eq!(named.encode(), ".YQ.YQ");
        assert_eq!(named.clone().staging("a").unwrap().encode(), ".YQ~YQ.YQ");
        assert_eq!(named.with_rollback().encode(), ".YQ~~rollback.YQ");
    }

    #[test]
    fn signed_token_with_invalid_claims_is_rejected() {
        let now = SystemTime::now();
        let ours = proofs(&Key::random(), "ours");
        let is_valid = |role: &str, rest: &str| {
            let from = unix_seconds(now);
            let until = unix_seconds(now + HOUR);
            let token = ours.sign(|key| format!("rmt1.{key}.{role}.{from}.{until}.AAAAAAAAAAA.{rest}"));
            ours.verify_token(&token, &node("a"), &LatestToken::default(), || now).is_ok()
        };
        // `YQ` encodes `a`, `cg` encodes `r`, and `Cg` encodes a line feed.
        assert!(is_valid("write", "YQ.YQ"));
        assert!(is_valid("write", "YQ~~rollback.YQ"));
        for rest in ["YQ~.YQ", "YQ~~.YQ", "YQ~~purge.YQ", "YQ~~rollback~purge.YQ"] {
            assert!(!is_valid("write", rest), "{rest}");
        }
        assert!(!is_valid("admin", "YQ.YQ"));
        assert!(!is_valid("metrics", "YQ.YQ"));
        for rest in ["YQ.YQ~", "YQ.~", "YQ.cg", "YQ.!", "Cg.YQ", "YQ.YQ.YQ.YQ"] {
            assert!(!is_valid("write", rest), "{rest}");
        }
    }

    #[test]
    fn token_id_parses_from_id_or_token() {
        let ours = proofs(&Key::random(), "ours");
        let token = ours.issue_token(&Claims::new(Role::Read), HOUR, SystemTime::now());
        let id: TokenId = token.parse().expect("a token has one");
        assert_eq!(id.to_string().parse(), Ok(id));
        for text in ["", "rmt1", "rmt1.a.b", "short", "AAAAAAAAAAAA", "AAAAAAAAAA!"] {
            assert!(text.parse::<TokenId>().is_err(), "{text}");
        }
    }

    #[test]
    fn connection_parses_its_token_once_and_checks_its_validity_every_time() {
        let keys = Keys::from(Key::random());
        let ours = Arc::new(KeyProofs::new(&keys, "shop"));
        let now = SystemTime::now();
        let lifetime = Duration::from_secs(600);
        let writer = ours.issue_token(&Claims::new(Role::Write).named("writer").unwrap(), lifetime, now);
        let reader = ours.issue_token(&Claims::new(Role::Read), lifetime, now);
        let latest = LatestToken::default();
        let verify =
            |token: &str, at| ours.verify_token(token, &node("a"), &latest, || at).map(|(claims, _)| claims);

        let first_name = verify(&writer, now).unwrap().name.unwrap();
        let second_name = verify(&writer, now).unwrap().name.unwrap();
        assert!(Arc::ptr_eq(&first_name, &second_name), "the token was parsed again");

        assert_eq!(verify(&writer[..writer.len() - 1], now), Err(BadToken::Unknown));
        assert_eq!(verify(&format!("{writer}A"), now), Err(BadToken::Unknown));
        assert_eq!(verify(&writer.replace(".write.", ".admin."), now), Err(BadToken::Unknown));
        assert_eq!(verify(&writer, now - lifetime), Err(BadToken::Early));
        assert_eq!(verify(&writer, now + lifetime), Err(BadToken::Late));
        ours.revoke(writer.parse().unwrap());
        assert_eq!(verify(&writer, now), Err(BadToken::Revoked));

        assert_eq!(verify(&reader, now), Ok(Claims::new(Role::Read)));
        ours.replace_keys(&Keys::from(Key::random()));
        assert_eq!(verify(&reader, now), Err(BadToken::Unknown));
    }
}
