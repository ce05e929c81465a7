//! The six cards on which the Lab opens. Each shows one idea with a small simulated cluster, which runs on the main thread.
//!
//! A card in `model` owns its simulation and returns its picture as shapes. `component` paints them and forwards the controls.

mod component;
mod model;

pub use component::Cards;
