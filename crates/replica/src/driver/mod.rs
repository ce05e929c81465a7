//! The task that owns a state machine and its links.
//!
//! The driver passes link events, calls from handles and timeouts to the logic, performs its outputs, and sleeps until
//! the next deadline. It makes no decisions.

mod acceptor;
mod dial_errors;
mod handoff;
mod links;
mod logic;
pub mod scheduling;
mod task;

pub use acceptor::{AcceptedConnection, Acceptor};
pub(crate) use dial_errors::DialErrors;
pub(crate) use handoff::{LEAVE_MAX, LEAVE_POLL_INTERVAL};
pub use logic::{ExitReason, Logic};
pub use task::{Driver, DriverHandle, Environment};
