//! The dashboard: an in-browser cluster simulator and a viewer for live nodes.
//!
//! # Where to start
//!
//! | To see | Read |
//! |---|---|
//! | Random gossip, the tree and the token bucket at work | `random.rs`, `tree.rs` and `bucket.rs` in `learn/model`. Each is a section of [`learn`], with a test of its claim. |
//! | How a page starts | `main.rs`, and then [`app`], the shell, which loads each section through the [`bridge`] |
//! | How engines run in a browser | [`lab`] controls a simulation, which [`worker`] runs in a Web Worker. [`protocol`] has their messages. |
//! | How a cluster is painted | [`draw`] |
//! | How the dashboard follows real nodes | [`live`] |
//!
//! The gossip protocol itself is in `rumormill-core`. The modules below are listed lowest layer first.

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

pub mod experiments;
pub mod lab;
pub mod learn;
pub mod replay;
pub mod live;
pub mod start;
pub mod app;
#[cfg(test)]
mod released;
