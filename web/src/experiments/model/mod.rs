//! The state and the results of Experiments, independent of a browser.

pub mod words;
pub mod questions;
pub mod form;
pub mod study;
pub mod results;
pub mod headline;
pub mod scale;
#[cfg(test)]
mod tests;
