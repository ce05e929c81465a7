//! The viewer's browser-independent model: a reducer over user actions and worker reports, and the values
//! derived from its state.

pub mod state;
pub mod playback;
pub mod latest;
pub mod action;
pub mod dispatch;
pub mod keys;
pub mod view_query;
pub mod announce;
pub mod apply_frame;
pub mod log;
pub mod meter;
pub mod pace;
pub mod selection;
pub mod status;
pub mod time_scale;
pub mod views;
pub mod zones;
pub mod write_period;
pub mod zoom;
pub mod wait;
