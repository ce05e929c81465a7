//! The parts of credentials that need no cryptography. `rumormill-node` exports those that are stable.

mod basic;
mod scope;
mod token_id;

pub use basic::basic_authorization;
pub use scope::{InvalidScope, Scope};
pub use token_id::{
    InvalidTokenId, TOKEN_LIFETIME_MAX, TOKEN_PREFIX, TokenId, claimed_role, signed_token_id, validity_s,
};
