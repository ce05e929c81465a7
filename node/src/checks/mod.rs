//! Runs HTTP, gRPC and TCP health checks, for instances that are declared in a configuration or registered through an API.
//!
//! A [`Monitor`] repeats a check and reports the changes of its result. Nothing here can start a program: the binary
//! supplies command checks itself.

pub(crate) mod policy;
pub(crate) mod request;
pub(crate) mod monitor;
pub(crate) mod probe;
mod lookup;
#[cfg(feature = "grpc")]
mod grpc;
mod http;
mod redirect;
mod tls;

pub use monitor::Monitor;
pub use probe::run_declared;
pub use request::parse_http_options;
pub use rumormill_agent::services::network_checks::{HttpTarget, Outcome, Report, Schedule, Target};
pub use rumormill_replica::trust::https::{parse_ca, reload_system_roots};
