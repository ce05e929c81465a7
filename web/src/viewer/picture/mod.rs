//! Draws the cluster and manages its canvases.

pub mod chart;
pub mod partitions;
pub mod input;
pub mod lanes;
pub mod legend;
pub mod matrix_scene;
pub mod canvases;
pub mod theory_line;
pub mod overlay;
