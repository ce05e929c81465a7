//! The Gossip tab, which puts real nodes on the stage. Outside a demo, it sends no write and changes no setting until the user
//! confirms that.

mod director;
mod node_menu;
mod race_view;
mod demo_controls;
mod process_controls;
mod cluster_controls;
mod overview_stage;
mod state_tab;
mod tab;
mod room_tab;

pub(super) use overview_stage::OverviewStage;
pub(super) use room_tab::RoomTab;
pub(super) use state_tab::StateTab;
pub(super) use tab::GossipTab;
