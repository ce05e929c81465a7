//! The Lab's panels, time bar and help. They render the state and emit actions.

pub mod events_panel;
pub mod statistics_panel;
pub mod help;
pub mod home_panel;
pub mod diagnostics_panel;
pub mod inspector;
pub mod message_panel;
pub mod node_actions;
pub mod node_state;
pub mod node_table;
pub mod picture_panel;
pub mod settings_panel;
pub mod story_panel;
pub mod time_bar;
pub mod view_options;
pub mod sweep;
pub mod recording_panel;
pub mod recording_timeline;
pub mod recorded_node;
