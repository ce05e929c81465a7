//! The dashboard: an in-browser cluster simulator and a viewer for live nodes.

#![allow(missing_docs, reason = "only the dashboard binary uses this library")]

pub mod browser;
pub mod route;
pub mod theme;
pub mod ui;
pub mod draw;
pub mod lab;
pub mod compare;
pub mod share;
pub mod replay;
pub mod runs;
pub mod format;
pub mod live;
pub mod app;
#[cfg(test)]
mod released;
