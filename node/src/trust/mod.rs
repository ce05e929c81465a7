//! Authentication based on a shared cluster key.
//!
//! Any process that has the cluster key is a member. [`Key`] is the secret, and [`file`](mod@file) stores it on disk. Clients without
//! the key present an [access token](Keys::token). [`rumormill_replica::trust`] explains the handshake.

pub mod file;
pub(crate) mod leaf;

pub use rumormill_agent::tokens::REVOKED_PREFIX;
pub use rumormill_replica::trust::{
    CertificateError, CertificateFiles, Claims, InvalidKey, InvalidKeys, InvalidScope, InvalidTokenId,
    InvalidTokenName, KEY_PREFIX, KEYS_MAX, Key, KeyFileError, Keys, RENEW_BEFORE, Role, TOKEN_LIFETIME_MAX,
    TOKEN_PREFIX, TokenId,
};

use rumormill_api::stopped::Stopped;

/// An error from rotating the cluster keys. The active keys are unchanged.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum RotateKeysError {
    /// The node was started without a cluster key and does not use TLS.
    #[error("the node was started without a cluster key; restart it with one")]
    Keyless,
    /// The node has stopped.
    #[error(transparent)]
    Stopped(#[from] Stopped),
}
