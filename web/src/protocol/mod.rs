//! The data types exchanged between the UI and the Web Workers that run simulations and play recordings.

pub mod service;
pub mod operation;
pub mod frame;
pub mod diagnostics;
pub mod paths;
pub mod event_text;
pub mod recording_summary;
pub mod series;
mod bare;
mod command;
mod point;

pub use command::*;
pub use frame::*;
pub use operation::{Operation, TimedOperation};
pub use point::Point;
