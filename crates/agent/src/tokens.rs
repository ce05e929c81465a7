//! The keys in the store that record revoked tokens.

use crate::keys::reserved::{Family, apply_write};
use rumormill_api::access::{InvalidTokenId, TOKEN_LIFETIME_MAX, TokenId};
use rumormill_core::{Duration, Engine, Instant, Store};
use rumormill_rollout::Write;

/// Prefix of the keys that record revoked tokens. Such a key expires after the maximum lifetime of a token.
pub const REVOKED_PREFIX: &str = Family::Revocation.prefix();

/// Returns the ID of the token that `key` revokes, or `None` if the key is not a revocation.
pub(crate) fn revoked_token_id(key: &str) -> Option<Result<TokenId, InvalidTokenId>> {
    key.strip_prefix(REVOKED_PREFIX).map(str::parse)
}

/// Keeps a wrong wall clock from expiring the revocations that were loaded from disk.
pub(crate) fn protect_revocations(store: &mut Store, now: Instant) {
    store.protect_from_early_expiry(REVOKED_PREFIX, Duration::from_secs(TOKEN_LIFETIME_MAX.as_secs()), now);
}

/// Returns the tokens whose revocations the store contains.
pub(crate) fn stored_revocations(store: &Store) -> impl Iterator<Item = TokenId> {
    store.iter_from(REVOKED_PREFIX).map_while(|entry| revoked_token_id(entry.key.as_str())).flatten()
}

/// Repeats the revocations of a discarded store that the engine's store lacks.
pub(crate) fn carry_over_revocations(discarded: &Store, engine: &mut Engine<Store>, now: Instant) {
    let ttl = Duration::from_secs(TOKEN_LIFETIME_MAX.as_secs());
    for register in Family::Revocation.scan("", discarded) {
        if engine.state().register(&register.key).is_none() {
            let write =
                Write { key: register.key, value: register.value.clone(), ttl: Some(ttl), stamp: None };
            apply_write(write, engine, now);
        }
    }
}
