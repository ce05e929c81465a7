//! Short-lived commands: requests to a running node, credentials and reference output.

pub(crate) mod client;
mod aborts;
mod backup;
pub(crate) mod dashboard;
mod delete;
mod forget;
mod held;
pub(crate) mod history;
pub(crate) mod rollback;
pub(crate) mod rollout;
pub(crate) mod deploy;
pub(crate) mod keygen;
mod keyring;
pub(crate) mod leaf;
mod owners;
pub(crate) mod reference;
mod revoke;
mod service;
pub(crate) mod token;
pub(crate) mod wildcards;
