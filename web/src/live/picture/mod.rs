//! The members on canvases that move.

pub(super) mod input;
pub(super) mod legend;
pub(super) mod view;
