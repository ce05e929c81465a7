//! Cluster rendering: shapes, colours, layouts and canvas painting. It is independent of the data source.

pub mod views;
pub mod figure;
pub mod uplinks;
pub mod scene;
pub mod chart;
pub mod line_chart;
pub mod hover;
pub mod keys;
pub mod broadcast_tree;
pub mod layout;
pub mod layout_rows;
pub mod labels;
pub mod looks;
pub mod nodes;
pub mod painter;
pub mod palette;
pub mod shapes;
pub mod stage;
pub mod symbols;
pub mod sequence_diagram;
pub mod zones;
