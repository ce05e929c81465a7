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

#[doc(hidden)]
pub mod badge;
mod certificate;
mod claims;
mod dial;
pub mod file;
#[doc(hidden)]
pub mod https;
#[doc(hidden)]
pub mod key;
#[doc(hidden)]
pub mod proof;
#[doc(hidden)]
pub mod random;
mod stream;
mod token;
#[doc(hidden)]
pub mod tls;
pub(crate) mod turns;

pub use certificate::{CertificateError, CertificateFiles, RENEW_BEFORE};
pub use claims::{Claims, InvalidTokenName};
pub use file::KeyFileError;
pub use key::{InvalidKey, InvalidKeys, KEY_PREFIX, KEYS_MAX, Key, Keys};
pub use rumormill_api::Role;
pub use rumormill_api::access::{InvalidScope, InvalidTokenId, TOKEN_LIFETIME_MAX, TOKEN_PREFIX, TokenId};

#[doc(hidden)]
pub use certificate::Certificate;
#[doc(hidden)]
pub use dial::{KeyHandshake, NoKey, as_tls_error, begin, is_plaintext_peer, is_untrusted_certificate};
#[doc(hidden)]
pub use proof::{Credential, Invalidated, KEY, KeyProofs, ROLE, invalidated, while_valid};
#[doc(hidden)]
pub use stream::Stream;
#[doc(hidden)]
pub use token::{BadToken, LatestToken};
