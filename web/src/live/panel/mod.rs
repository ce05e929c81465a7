//! The panels and controls around the cluster diagram. They display the model and forward the user's actions.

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
