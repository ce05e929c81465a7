//! Decides with which peers a node exchanges data, and warns of members that are misconfigured or outdated.

pub mod identity;
pub(crate) mod lineage;
pub mod rebuild;
pub mod misconfiguration;
pub(crate) mod outdated;
