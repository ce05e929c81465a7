//! A client for a node's HTTP API, used by the CLI and by tests.
//!
//! By default, each request uses its own connection. With a cluster key, the client uses TLS and sends the request
//! only after the node has proved that it has the key too. The client classifies failures and leaves the
//! interpretation of responses to the caller.

mod error;
mod keys;
mod mismatch;
mod pool;
mod timeouts;
mod requests;
mod reconnect;
mod rollouts;
mod services;
mod watch;

pub use error::ClientError;
#[doc(hidden)]
pub use reconnect::{RECONNECT_PAUSE, retry_connecting};
pub(crate) use requests::NODE;
pub use requests::{Client, RESPONSE_BYTES_MAX, key_path, query_value};
pub use timeouts::RESPONSE_TIMEOUT;
pub(crate) use watch::{
    KEEP_ALIVE_INTERVAL, declare_limit, declare_omitted_parts, requested_parts, requests_omitted_parts,
};
pub use watch::{WatchItem, WatchStream};
