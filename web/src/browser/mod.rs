//! Rust wrappers for browser APIs. Other modules use these instead of `web-sys` and `js-sys`.

mod background;
pub mod repeats;
pub mod scope;
pub mod stash;
mod listener;
pub mod http;
pub mod page;
pub mod element;
pub mod time;
pub mod canvas;
pub mod device;
pub mod hook;
pub mod files;
pub mod math;
pub mod modules;
pub mod shared;
pub mod socket;
pub mod visibility;

pub use background::{Background, Job, SpawnError};
pub use listener::Listener;
