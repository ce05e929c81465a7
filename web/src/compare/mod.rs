//! Compare: simulates one cluster with each strategy under several faults, in the background, and recommends
//! a strategy.

pub mod cases;
pub mod summary;
mod cell;
pub mod component;

pub use component::{Compare, CompareProps};
