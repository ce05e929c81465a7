//! Learn: one article on gossip, whose figures run small simulated clusters on the main thread.
//!
//! `model` has the text and the experiment of each chapter, and does not depend on a browser. `player` plays an experiment on the
//! stage, `figure` adds its controls, and `article` lays out the page.

pub(crate) mod model;
pub(crate) mod player;
mod figure;
mod article;

pub use article::Article;
