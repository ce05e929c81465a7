//! The content of the stage, in the Gossip tab and in Overview.
//!
//! `cast` has what all scenes share. `route_scene`, `value_scene`, `health_scene` and `state_scene` each add one subject to it.

pub mod gossip_focus;
mod cast;
mod route_scene;
mod value_scene;
mod health_scene;
mod state_scene;
pub mod race;
pub mod scenes;
#[cfg(test)]
mod gossip_tests;
#[cfg(test)]
mod state_tests;
