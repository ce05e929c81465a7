//! The keys in the store that record revoked tokens.

use super::proof::KeyProofs;
use super::token::TOKEN_LIFETIME_MAX;
use super::token_id::{InvalidTokenId, TokenId};
use rumormill_core::{Duration, Instant, Store};

/// Prefix of the keys that record revoked tokens. Such a key expires after the maximum lifetime of a token.
pub const REVOKED_PREFIX: &str = "rumormill:revoked:";

/// Returns the ID of the token that `key` revokes, or `None` if the key is not a revocation.
pub(crate) fn revoked_token_id(key: &str) -> Option<Result<TokenId, InvalidTokenId>> {
    key.strip_prefix(REVOKED_PREFIX).map(str::parse)
}

/// Keeps a wrong wall clock from expiring the revocations that were loaded from disk.
pub(crate) fn protect_revocations(store: &mut Store, now: Instant) {
    store.protect_from_early_expiry(REVOKED_PREFIX, Duration::from_secs(TOKEN_LIFETIME_MAX.as_secs()), now);
}

/// Applies all revocations that the store contains.
pub(crate) fn apply_stored_revocations(store: &Store, proofs: &KeyProofs) {
    let revoked = store.iter_from(REVOKED_PREFIX).map_while(|entry| revoked_token_id(entry.key.as_str()));
    revoked.flatten().for_each(|token| proofs.revoke(token));
}
