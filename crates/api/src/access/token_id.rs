//! Token IDs, which identify an access token without disclosing it.

use crate::Role;
use data_encoding::BASE64URL_NOPAD;
use std::fmt;
use std::str::FromStr;
use std::sync::Arc;

/// The prefix of every access token.
pub const TOKEN_PREFIX: &str = "rmt1";

/// Maximum lifetime of an access token, and therefore the time for which a revocation is stored.
pub const TOKEN_LIFETIME_MAX: std::time::Duration = std::time::Duration::from_secs(365 * 24 * 3_600);

/// Identifies an access token without disclosing it. Tokens are revoked by ID.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct TokenId(Arc<str>);

/// Wraps the ID of a token whose signature has been verified.
pub fn signed_token_id(id: &str) -> TokenId {
    TokenId(id.into())
}

impl fmt::Display for TokenId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// The string is neither an access token nor a token ID.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "is neither a token ({TOKEN_PREFIX}…) nor a token ID (11 letters, digits, - or _); a token cannot be revoked by its name"
)]
pub struct InvalidTokenId;

impl FromStr for TokenId {
    type Err = InvalidTokenId;

    /// Parses a token ID, or extracts it from a complete token.
    fn from_str(text: &str) -> Result<Self, InvalidTokenId> {
        let id = if text.starts_with(TOKEN_PREFIX) { text.split('.').nth(5) } else { Some(text) };
        let id = id.filter(|id| BASE64URL_NOPAD.decode(id.as_bytes()).is_ok_and(|id| id.len() == 8));
        id.map(|id| Self(id.into())).ok_or(InvalidTokenId)
    }
}

/// Returns the role that a token names. Only the node can verify it.
pub fn claimed_role(token: &str) -> Option<Role> {
    token.split('.').nth(2)?.parse().ok()
}

/// Returns the start and the end of a token's validity, in seconds since the Unix epoch. Only the node can verify them.
pub fn validity_s(token: &str) -> Option<(u64, u64)> {
    let mut fields = token.split('.').skip(3);
    let from_s = fields.next()?.parse().ok()?;
    let until_s = fields.next()?.parse().ok()?;
    Some((from_s, until_s))
}
