//! The content of the stage, in the Gossip tab and in Overview.
//!
//! `cast` has what all scenes share. `route_scene`, `value_scene`, `health_scene`, `state_scene` and `room_scene` each add one subject
//! to it.

pub mod gossip_focus;
mod cast;
mod route_scene;
mod value_scene;
mod health_scene;
mod state_scene;
mod room_scene;
pub mod failure;
pub mod race;
pub mod scenes;
#[cfg(test)]
mod gossip_tests;
#[cfg(test)]
mod state_tests;
#[cfg(test)]
mod random_tests;
#[cfg(test)]
mod room_tests;
