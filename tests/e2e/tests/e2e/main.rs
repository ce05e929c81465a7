//! End-to-end tests, with one module for each user-visible feature. They cover only behaviour that needs a
//! browser. The dashboard's logic has much faster unit tests next to its code.

/// Loading of the bundle.
mod bundle;
/// The page Experiments.
mod experiments;
/// Identical simulation results in the browser and natively.
mod determinism;
/// Cross-origin access to a node.
mod cross_origin;
/// The examples in `docs/reference/clients.md`.
mod quick_start;
/// Tests of the test harness.
mod harness;
/// The simulator.
mod lab;
/// The start page and the article.
mod learn;
/// The Live view with real nodes.
mod live;
/// Accessibility and layout checks.
mod page_checks;
mod offline;
