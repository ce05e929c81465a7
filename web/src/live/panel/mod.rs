//! What stands around the picture. Panels show the model and hand on what the user does.

pub(super) mod beliefs;
pub(super) mod chart;
pub(super) mod configure;
pub(super) mod connect_bar;
pub(super) mod day;
pub(super) mod events;
pub(super) mod health;
pub(super) mod help;
pub(super) mod inspector;
pub(super) mod keys;
pub(crate) mod members;
pub(super) mod message_panel;
pub(super) mod spread;
pub(super) mod spread_chart;
pub(super) mod status;
pub(super) mod traffic;
pub(super) mod views;
pub(super) mod write_form;
