//! The link table, the seed list and the rate limiter. This layer does not know the contents of messages.

pub mod limiter;
pub(crate) mod links;
pub(crate) mod seeds;

pub use links::{CONTROL_FRAMES_MAX, HELLO_TIMEOUT, LINK_FRAMES_MAX};
