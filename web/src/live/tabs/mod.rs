//! The tabs of Live, and the panels that they consist of.

pub(super) mod events;
pub(super) mod keys;
pub(super) mod node;
pub(crate) mod nodes;
pub(super) mod overview;
pub(super) mod services;
pub(super) mod topology;

mod change_row;
mod changes;
mod demo;
mod deployments;
mod editor;
mod filters;
mod fleet;
mod history;
mod incidents;
mod key_list;
mod leaves;
mod matrix;
mod replication;
mod rollouts;
mod timeline;
