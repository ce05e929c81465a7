//! An empty package whose dev-dependencies enable every feature that the workspace's tests enable.
//!
//! Cargo derives the features of a dependency from the selected packages, and compiles it and its dependents again for each set
//! of features. All selections that include this package therefore share one build.
