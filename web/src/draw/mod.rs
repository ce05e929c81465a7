//! How the page draws a cluster, wherever what it knows of it comes from: shapes, their colours, where nodes and their names
//! stand, and the canvas that they are painted on. It knows neither simulations nor connections.

pub mod views;
pub mod figure;
pub mod scene;
pub mod chart;
pub mod broadcast_tree;
pub mod layout;
pub mod layout_rows;
pub mod names;
pub mod nodes;
pub mod painter;
pub mod palette;
pub mod shapes;
pub mod sign;
pub mod space_time;
pub mod zones;
