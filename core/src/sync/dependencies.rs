//! The [dependencies](Dependency) that acknowledgements must cover, in addition to this node's own writes.
//!
//! Dependencies only grow, and each change gets a new *revision*. A peer confirms a revision as a whole, so a
//! request contains only the dependencies that have changed since the peer's last confirmation.

use crate::id::Writer;
use crate::ordered::Map;
use crate::state::Dependency;
use alloc::vec::Vec;

/// The latest dependency on each writer.
#[derive(Debug, Clone, Default)]
pub(super) struct AckDependencies {
    revision: u64,
    by_writer: Map<Writer, RevisedDependency>,
}

#[derive(Debug, Clone)]
struct RevisedDependency {
    dependency: Dependency,
    /// The revision in which the dependency last changed.
    changed_in_revision: u64,
}

impl AckDependencies {
    /// Returns the current revision, which is 0 while there are no dependencies.
    pub(super) fn revision(&self) -> u64 {
        self.revision
    }

    /// Replaces the dependencies that differ from those in `latest`.
    pub(super) fn update(&mut self, latest: Vec<Dependency>) {
        for dependency in latest {
            let known = self.by_writer.get(&dependency.writer);
            if known.is_none_or(|known| known.dependency != dependency) {
                self.revision += 1;
                self.by_writer.insert(
                    dependency.writer.clone(),
                    RevisedDependency { dependency, changed_in_revision: self.revision },
                );
            }
        }
    }

    /// Returns the dependencies that have changed after `revision`.
    pub(super) fn changed_after(&self, revision: u64) -> impl Iterator<Item = &Dependency> {
        let changed = self.by_writer.values().filter(move |known| known.changed_in_revision > revision);
        changed.map(|known| &known.dependency)
    }
}
