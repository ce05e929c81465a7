//! The dashboard: an in-browser cluster simulator and a viewer for live nodes.
//!
//! The modules are listed lowest layer first.

#![allow(missing_docs, reason = "only the dashboard binaries use this library")]

pub mod format;
pub mod route;
pub mod address;
pub mod packed;
pub mod reserved;
pub mod browser;
pub mod theme;
pub mod draw;
pub mod bridge;

pub mod setup;
pub mod protocol;
pub mod handoff;
pub mod worker;
pub mod ui;
pub mod viewer;

pub mod compare;
pub mod lab;
pub mod learn;
pub mod replay;
pub mod live;
pub mod start;
pub mod app;
#[cfg(test)]
mod released;
