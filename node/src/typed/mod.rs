//! Values of the application's own types.
//!
//! The application's code, such as a deserialiser or a merge function, runs in the caller's task or in the task of a watch. It
//! never runs in the driver, so a panic that unwinds does not affect the node.

mod error;
mod watched;
mod follow;
mod register;
mod shared;

pub use error::ValueError;
pub use shared::Shared;
pub use watched::Watched;

pub(crate) use watched::Publisher;
