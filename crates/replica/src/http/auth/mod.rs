//! Identifies the client of a request, and checks its permissions.

pub mod access;
pub mod admission;
pub mod authentication;
pub mod authorization;
pub mod codes;
pub mod origin;
pub mod refusal;
