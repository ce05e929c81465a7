//! Who belongs to a cluster: whoever has its key. [`Key`] is the secret as text, [`file`](mod@file) is where it lies, `proof` is
//! what both ends of a connection show each other of it, `tls` is that connection, and `dial` begins one. `token` is for those
//! who have no key, and `badge` for pages that take part. Nobody here knows what is said.
//!
//! Certificates alone prove nothing. A process makes one for itself, or a node has one of its own (`certificate`). Who signed
//! it matters only where a CA is named, and then beside the key. What counts is an HMAC over a value that only the two ends of
//! one TLS connection know (its exporter, RFC 8446, section 7.5). Whoever sits between two nodes has two connections with two
//! such values, so no proof passes from one to the other; nor does a recorded one.

pub(crate) mod badge;
mod certificate;
mod dial;
pub mod file;
mod key;
mod proof;
pub(crate) mod random;
mod token;
mod token_id;
pub(crate) mod tls;

pub(crate) use certificate::Certificate;
pub use certificate::{CertificateError, CertificateFiles, RENEW_BEFORE};
pub(crate) use dial::{NoKey, Stream, begin, is_uncertified, speaks_no_tls};
pub use file::KeyFileError;
pub use key::{InvalidKey, InvalidKeys, KEY_PREFIX, KEYS_MAX, Key, Keys};
pub use proof::ExchangeError;
pub(crate) use proof::{Bond, KEY, Proofs, ROLE, ended};
pub(crate) use token::BadToken;
pub use token::TOKEN_LIFETIME_MAX;
pub use token_id::{InvalidTokenId, TOKEN_PREFIX, TokenId};
