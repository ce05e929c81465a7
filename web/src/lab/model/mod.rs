//! The Lab's browser-independent UI model: a reducer over user actions and worker reports, and the values
//! derived from its state.

pub mod action;
pub mod zones;
pub mod operations;
pub mod faults;
pub mod settings_sync;
pub mod log;
pub mod guide;
pub mod apply_frame;
pub mod keys;
pub mod meter;
pub mod loading;
pub mod pace;
pub mod presets;
pub mod time_scale;
pub mod zoom;
pub mod selection;
pub mod view_kind;
pub mod status;
pub mod state;
pub mod story;
pub mod story_state;
mod setup_history;
pub mod views;
