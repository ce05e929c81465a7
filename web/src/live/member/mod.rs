//! Runs this browser tab as a member of a live cluster.
//!
//! The engine runs in a dedicated worker, whose timers keep running while the tab is in the background.
//! `machine` wraps the engine and executes the page's commands, and `driver` provides its sockets and clock.
//! On the page, `tab` controls the worker. `room` is the stand-alone page for audience mode.

mod clock;
pub mod driver;
pub mod machine;
pub mod protocol;
pub(super) mod tab;
pub mod room;

pub(super) use tab::BrowserNode;
