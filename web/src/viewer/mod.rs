//! The viewer, which plays a cluster's history in a Web Worker and displays it.
//!
//! The Lab and Replay are its sources. Each is a component that owns a `Viewer` (the state) and a `Driver` (the
//! worker and the canvases), and adds its own controls through `Slots`. The viewer imports neither source, and
//! creates only playback commands.

pub mod model;
pub mod picture;
pub mod panel;
pub mod driver;
mod frame_loop;
pub mod render;
pub mod url;
pub mod export;
mod csv;
