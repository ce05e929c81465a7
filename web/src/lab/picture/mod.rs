//! The simulated cluster as shapes, and the canvases that they are painted on.

pub mod chart;
pub mod cuts;
pub mod input;
pub mod lanes;
pub mod legend;
pub mod matrix_scene;
pub mod stage;
pub mod theory_line;
