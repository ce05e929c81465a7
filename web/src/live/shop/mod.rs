//! The shop demo: a picture of its five machines, and one button that leads a visitor through it.
//!
//! `playback` turns the samples of the machines into a scene, and `tour` has the steps and their texts. Neither depends on a
//! browser. `component` polls the node, and renders the scene with `picture` and `comparison`. `traffic` adds the routine gossip.

mod tour;
mod playback;
mod traffic;
mod picture;
mod comparison;
mod component;
#[cfg(test)]
mod tests;

pub(super) use component::{Shop, is_shop};
