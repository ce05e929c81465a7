//! The decisions of the tasks that a driver runs next to the agent: commits and rate limits.

pub mod commit;
pub mod rate_limit;
