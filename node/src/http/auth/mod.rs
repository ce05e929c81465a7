//! Identifies the client of a request, and decides whether it is served. Start with `guard`, which applies the other modules.

pub(super) mod access;
pub(super) mod admission;
pub(super) mod authentication;
pub(super) mod authorization;
pub(super) mod codes;
pub(super) mod guard;
pub(super) mod origin;
pub(super) mod refusal;
pub(super) mod refusal_page;
