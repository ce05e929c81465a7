//! Compare: simulates one cluster with each strategy under several faults, in the background, and recommends
//! a strategy.

pub mod cases;
pub mod answer;
mod cell;
mod curves;
pub mod place;

pub use curves::Curves;
pub use place::{Compare, CompareProps};
