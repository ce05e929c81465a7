//! The animated graph of the cluster.

pub(super) mod canvas;
pub(super) mod input;
pub(super) mod symbols;
