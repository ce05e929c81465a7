//! The animated cluster diagram and its legend.

pub(super) mod input;
pub(super) mod legend;
pub(super) mod view;
