//! Requests that check their own effect, and the checks of a healed cluster.

mod writes;
mod confirmations;
mod rollbacks;
mod purges;
mod rollouts;
mod inventory;
mod healed;

pub(super) use rollbacks::Verdict;
