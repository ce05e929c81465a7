//! Dialogs, forms and table cells that several tabs share or that are outside the tabs.

pub(super) mod browser_node;
pub(super) mod bundle_files;
pub(super) mod cells;
pub(super) mod configure;
pub(super) mod confirm;
pub(super) mod connect;
pub(super) mod help;
pub(super) mod sign_in;
pub(super) mod status;
pub(super) mod traffic;
pub(super) mod code_field;
pub(super) mod command;
pub(super) mod diff;
pub(super) mod undo;
pub(super) mod start_rollout;
pub(super) mod waves;
pub(super) mod join_hint;
pub(super) mod menu;
