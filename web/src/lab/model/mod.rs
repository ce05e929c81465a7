//! The Lab's browser-independent UI model: a reducer over user actions and worker reports, and the values
//! derived from its state.

pub mod action;
pub mod operations;
pub mod faults;
pub mod settings_sync;
pub mod guide;
pub mod keys;
pub mod loading;
pub mod presets;
mod large_run;
pub mod saved_run;
mod saving;
mod theory;
mod zones;
pub mod state;
pub mod sweep;
pub(crate) mod setup_history;
#[cfg(test)]
mod viewer_tests;
