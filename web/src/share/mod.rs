//! Lets the user share a simulation from the Lab, as a link or as exported files. Includes the share dialog.

pub mod packed;
pub mod link;
pub mod scenario_file;
pub mod csv;

pub mod dialog;
