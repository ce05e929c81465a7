//! The stage: nodes on a ring, the messages between them, and a headline that states what is happening.
//!
//! A caller describes one moment as a [`Scene`], from any source. `ring` and `room` place the nodes and their names, and `layers`
//! turns both into shapes. Only `component` depends on a browser.

mod scene;
mod names;
mod ring;
mod room;
mod layers;
mod component;

pub use super::looks::Look;
pub use component::{MenuItem, Moment, Stage};
pub use scene::{Arrangement, Device, Dot, LegendItem, Scene, StageNode, Tokens, Trail};
