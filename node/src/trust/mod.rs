//! Authentication based on a shared cluster key.
//!
//! Any process that has the cluster key is a member. [`Key`] is the secret, and [`file`](mod@file) stores it
//! on disk. `tls` encrypts connections, `proof` authenticates both ends, and `dial` performs the client side
//! of that handshake. `token` implements access tokens for clients without the key, and `badge` implements
//! credentials for browser clients. This module does not interpret the traffic that follows the handshake.
//!
//! A certificate alone does not authenticate a peer. A process uses either a self-signed certificate or one
//! that the operator provides (`certificate`). The issuer is checked only if a CA is configured, and the
//! cluster key is still required in that case. Each end proves that it has the key with an HMAC over the TLS
//! exporter value (RFC 8446, section 7.5), which is unique to the connection. A man in the middle has two
//! connections with different exporter values, so it can neither relay a proof nor replay a recorded one.

pub(crate) mod badge;
mod certificate;
mod claims;
mod dial;
pub mod file;
pub(crate) mod https;
mod key;
pub(crate) mod leaf;
mod proof;
pub(crate) mod random;
mod stream;
mod token;
pub(crate) mod tls;
pub(crate) mod turns;

pub(crate) use certificate::Certificate;
pub use certificate::{CertificateError, CertificateFiles, RENEW_BEFORE};
pub use claims::{Claims, InvalidTokenName};
pub(crate) use dial::{NoKey, as_tls_error, begin, is_plaintext_peer, is_untrusted_certificate};
pub use file::KeyFileError;
pub use key::{InvalidKey, InvalidKeys, KEY_PREFIX, KEYS_MAX, Key, Keys};
pub use proof::RotateKeysError;
pub(crate) use proof::{Credential, Invalidated, KEY, KeyProofs, ROLE, invalidated, while_valid};
pub use rumormill_agent::keys::scope::InvalidScope;
pub(crate) use rumormill_agent::keys::scope::Scope;
pub use rumormill_agent::tokens::{
    InvalidTokenId, REVOKED_PREFIX, TOKEN_LIFETIME_MAX, TOKEN_PREFIX, TokenId,
};
pub use rumormill_api::Role;
pub(crate) use stream::Stream;
pub(crate) use token::{BadToken, LatestToken};
