//! The Lab's browser-independent UI model: a reducer over actions and frames, and the values derived from its
//! state.

pub mod action;
pub mod distance;
pub mod doing;
pub mod faults;
pub mod follow;
pub mod log;
pub mod guide;
pub mod handover;
pub mod intake;
pub mod keys;
pub mod meter;
pub mod opening;
pub mod pace;
pub mod presets;
pub mod scrub;
pub mod selection;
pub mod view_kind;
pub mod standing;
pub mod state;
pub mod story;
pub mod views;
