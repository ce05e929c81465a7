//! The link table, the health of links, flow control, the seed list and the rate limiter. This layer does not know the contents of messages.

pub(crate) mod flow;
pub(crate) mod health;
pub mod limiter;
pub(crate) mod links;
pub(crate) mod seeds;
pub(crate) mod segments;

pub use flow::PROGRESS_INTERVAL;
pub use links::{CONTROL_FRAMES_MAX, HELLO_TIMEOUT, LINK_FRAMES_MAX};
