//! The content of the Nodes tab.

pub mod lab_copy;
pub mod members;
pub mod zones;
