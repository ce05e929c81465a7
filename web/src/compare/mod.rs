//! Compare: which strategy suits a cluster. The same cluster is simulated with each of them, in calm and in trouble, many
//! times in the background; here stand what is run, what is made of the outcomes, both pure, and the page that shows it.

pub mod cases;
pub mod answer;
mod cell;
mod curves;
pub mod place;

pub use curves::Curves;
pub use place::{Compare, CompareProps};
