//! The viewer's panels, time bar and help. They render the state and emit actions.

pub mod diagnostics_panel;
pub mod events_panel;
pub mod inspector;
pub mod message_panel;
pub mod node_state;
pub mod node_table;
pub mod picture_panel;
pub mod statistics_panel;
pub mod time_bar;
pub mod view_options;
pub mod recording_timeline;
pub mod recorded_node;
pub mod navigation;
pub mod help;
