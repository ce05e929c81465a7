//! The guarantees of a healed cluster. They are judged by the uploaded directories, and not by the stored manifests.

use super::operations::Operator;
use crate::product::cluster::Stop;
use crate::product::support::{BUNDLE, key};
use rumormill_agent::fleet::{Bundle, ChunkHash, manifest_of, stored_chunks};
use rumormill_core::Duration;
use std::collections::BTreeSet;

impl Operator {
    /// C1: the key's value and the retained revisions have all their chunks, unless a crash has lost one of their writes.
    pub(super) fn check_retained_bundles(&mut self) {
        let stored = self.stored_chunks();
        for manifest in self.current_manifest(0).into_iter().chain(self.retained_manifests(0)) {
            let missing: Vec<ChunkHash> =
                self.directories[&manifest].hashes().difference(&stored).copied().collect();
            let is_complete = missing.is_empty();
            assert!(
                is_complete || self.lost_with_a_disk.contains(&manifest),
                "C1: {manifest} lacks {missing:?}"
            );
            self.count(if is_complete { "retained: complete" } else { "retained: lost with a disk" });
        }
        let versions = &self.cluster.deploy_observer.versions;
        if versions.values().any(|version| !version.canaries.is_empty()) {
            self.count("run with canaries");
        }
    }

    /// C5: a machine installs the key's bundle, however long it has waited for the chunks.
    pub(super) fn check_installation(&mut self) {
        let Some(node) = self.cluster.sites.keys().next().copied() else { return };
        if self.cluster.sites[&node].waits_for_chunks > 0 {
            self.count("sync: waited for chunks");
        }
        let Some(bundle) = Bundle::read(&key(BUNDLE), self.cluster.store(node)) else { return };
        let is_lost = manifest_of(&bundle).is_some_and(|manifest| self.lost_with_a_disk.contains(&manifest));
        // Crashes and partitions can have used up the attempts.
        let trials =
            self.cluster.deploy_observer.versions[&bundle.version].trials_by_node.get(&node).copied();
        if is_lost || trials.is_some() {
            return;
        }
        self.cluster.run_until_all_pass(|cluster, _| {
            let linked = cluster.sites[&node].linked();
            let is_installed = linked.is_some_and(|linked| linked.bundle.version == bundle.version);
            if is_installed { Ok(()) } else { Err(format!("C5: n{node} has not installed {bundle:?}")) }
        });
        self.count("sync: installed");
    }

    /// C2: two rollbacks work, also if the latest deployment went through a node without a history, and followed a rollback.
    pub(super) fn check_rollbacks_after_a_fresh_node_collects(&mut self) {
        // Otherwise a node whose clock was ahead would still date its writes in the future.
        self.cluster.run(Duration::from_secs(60));
        let first = self.apply_and_converge(0);
        let second = self.apply_and_converge(0);
        let version_of = |operator: &Self, position: usize| {
            let now = operator.cluster.engine_time(0);
            let mut list = operator.cluster.agent(0).revisions(&key(BUNDLE), 2, now).expect("a history");
            list.revisions.remove(position).version
        };
        let targets = [(second, version_of(self, 0)), (first, version_of(self, 1))];
        self.apply_and_converge(0);
        self.roll_back(0, targets[0].1.clone()).expect("C2: the previous revision is retained");
        self.converge();

        self.stop(1, Stop::Wipe);
        self.start(1);
        self.converge();
        self.apply_and_converge(1);
        for (manifest, version) in targets {
            self.roll_back(0, version).expect("C2: two earlier revisions are retained");
            assert_eq!(self.current_manifest(0), Some(manifest));
        }
        self.converge();
    }

    /// C3: after the grace period, a deployment leaves only the chunks of three revisions.
    pub(super) fn check_collection(&mut self) {
        // A node whose clock was ahead has dated its writes in the future.
        self.cluster.run(Duration::from_secs(60));
        self.apply_and_converge(0);
        let retained = self.retained_manifests(0);
        assert!((1..=3).contains(&retained.len()), "C3: {retained:?}");
        let needed: BTreeSet<ChunkHash> =
            retained.iter().flat_map(|manifest| self.directories[manifest].hashes()).collect();
        assert_eq!(self.stored_chunks().difference(&needed).next(), None, "C3: a chunk is left");
    }

    /// C4: a purge leaves only the chunks of the key's value.
    pub(super) fn check_purge(&mut self) {
        let current = self.apply_and_converge(0);
        self.purge(0);
        self.converge();
        assert_eq!(self.stored_chunks(), self.directories[&current].hashes(), "C4");
    }

    fn stored_chunks(&self) -> BTreeSet<ChunkHash> {
        stored_chunks(&key(BUNDLE), self.cluster.store(0))
    }
}
