//! The decisions of the tasks that a driver runs next to the agent: commits, the resolution of seeds, and rate limits.

pub mod commit;
pub mod seeds;
pub mod rate_limit;
