//! The IDs and revocations of access tokens. The driver verifies the tokens themselves.

mod id;
mod revoked;

pub use id::{InvalidTokenId, TOKEN_PREFIX, TokenId, signed_token_id, validity_s};
pub use revoked::{REVOKED_PREFIX, TOKEN_LIFETIME_MAX};
pub(crate) use revoked::{carry_over_revocations, protect_revocations, revoked_token_id, stored_revocations};
