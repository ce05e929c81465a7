//! The Lab's panels, controls and help. They render the state and emit actions.

pub mod help;
pub mod home_panel;
pub mod node_actions;
pub mod settings_panel;
pub mod sweep;
pub mod run_controls;
pub(crate) mod service_panel;
