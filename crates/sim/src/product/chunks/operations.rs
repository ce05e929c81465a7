//! The requests of the operator, and its record of the bundles that may have lost a write.

use super::losses::stop_and_find_losses;
use crate::product::cluster::{Cluster, Stop};
use crate::product::directory::Directory;
use crate::product::operator::Counts;
use crate::product::site::Files;
use crate::product::support::{BUNDLE, SITE, key};
use crate::swarm::picker::Picker;
use rumormill_agent::RevisionError;
use rumormill_agent::fleet::{Bundle, ChunkHash, manifest_of, missing_chunks, retained_manifests};
use rumormill_agent::request::{Deploy, PurgeKey, RollBackBundle, UploadChunks};
use rumormill_api::deployments::DeployRequest;
use rumormill_api::revisions::BundleRollback;
use rumormill_core::{Duration, State};
use std::collections::{BTreeMap, BTreeSet};

pub(super) const GRACE: Duration = Duration::from_secs(5);

pub(super) struct Operator {
    pub(super) picker: Picker,
    pub(super) cluster: Cluster,
    pub(super) counts: Counts,
    /// Every uploaded directory, by its manifest.
    pub(super) directories: BTreeMap<ChunkHash, Directory>,
    /// The manifests of the bundles that a crash has taken out of the guarantees.
    pub(super) lost_with_a_disk: BTreeSet<ChunkHash>,
    latest: Directory,
    last_content: u64,
}

impl Operator {
    pub(super) fn new(picker: Picker, cluster: Cluster) -> Self {
        Self {
            picker,
            cluster,
            counts: Counts::new(),
            directories: BTreeMap::new(),
            lost_with_a_disk: BTreeSet::new(),
            latest: Directory::default(),
            last_content: 10,
        }
    }

    pub(super) fn count(&mut self, name: &str) {
        *self.counts.entry(name.to_owned()).or_default() += 1;
    }

    pub(super) fn start(&mut self, node: usize) {
        self.cluster.start(node);
        self.cluster.process_mut(node).agent.set_chunk_grace(GRACE);
    }

    pub(super) fn stop(&mut self, node: usize, stop: Stop) {
        let manifests: Vec<ChunkHash> = self.directories.keys().copied().collect();
        self.lost_with_a_disk.extend(stop_and_find_losses(&mut self.cluster, node, stop, &manifests));
    }

    /// Deploys new files, some of which had been deployed earlier. The upload may stop halfway.
    pub(super) fn apply_random_change(&mut self, node: usize) {
        let mut body = DeployRequest::default();
        match self.picker.between(0, 9) {
            0..3 => body.force = true,
            3..7 => body.no_canaries = true,
            _ => body.dry_run = self.picker.chance(10),
        }
        if self.picker.chance(8) {
            self.last_content += 1;
            body.archive = serde_json::to_string(&Files::default()).expect("the files encode");
            return self.deploy(node, body, format!("small-{}", self.last_content), None);
        }
        if !self.picker.chance(15) {
            let file = self.picker.between(0, 3) as usize;
            self.last_content += 1;
            self.latest.0[file] =
                if self.picker.chance(50) { self.picker.between(0, 2) } else { self.last_content };
        }
        let directory = self.latest.clone();
        let chunks_max = if self.picker.chance(15) { self.picker.between(0, 1) as usize } else { usize::MAX };
        self.upload(node, &directory, chunks_max);
        let delay_ms = self.picker.pick(&[0, 0, 0, 50, 7_000]);
        self.cluster.run(Duration::from_millis(delay_ms));
        if self.cluster.accepts_requests(node) {
            let manifest = directory.manifest().hash;
            self.deploy(node, body, manifest.to_string(), Some(manifest));
        }
    }

    /// Deploys a directory with a new file, and waits until all nodes have it. Returns its manifest.
    pub(super) fn apply_and_converge(&mut self, node: usize) -> ChunkHash {
        self.last_content += 1;
        self.latest.0[0] = self.last_content;
        let directory = self.latest.clone();
        self.upload(node, &directory, usize::MAX);
        let mut body = DeployRequest::default();
        body.force = true;
        let manifest = directory.manifest().hash;
        self.deploy(node, body, manifest.to_string(), Some(manifest));
        self.converge();
        assert_eq!(self.current_manifest(node), Some(manifest));
        manifest
    }

    pub(super) fn roll_back(&mut self, node: usize, to: Option<String>) -> Result<(), RevisionError> {
        let before = self.current_manifest(node);
        let mut request = BundleRollback::default();
        request.to = to;
        request.dry_run = true;
        let preview =
            self.cluster.request(node, RollBackBundle { key: BUNDLE.into(), request: request.clone() });
        if let Err(error) = preview.expect("a dry run does not wait") {
            self.count(if error.to_string().contains("chunks") {
                "rollback: missing chunks"
            } else {
                "rollback: refused"
            });
            return Err(error);
        }
        request.dry_run = false;
        self.cluster.submit(node, RollBackBundle { key: BUNDLE.into(), request }, None, |_, response| {
            response.expect("nothing has changed since the preview");
        });
        if let Some(manifest) = self.current_manifest(node).filter(|manifest| Some(*manifest) != before) {
            assert_eq!(
                missing_chunks(&key(BUNDLE), manifest, self.cluster.store(node)),
                [],
                "n{node} has rolled back"
            );
            self.count("rollback");
        }
        Ok(())
    }

    pub(super) fn pick_version(&mut self, node: usize) -> Option<String> {
        let position = self.picker.between(0, 6) as usize;
        let list = self
            .cluster
            .agent(node)
            .revisions(&key(BUNDLE), usize::MAX, self.cluster.engine_time(node))
            .ok()?;
        list.revisions.into_iter().nth(position)?.version
    }

    pub(super) fn purge(&mut self, node: usize) {
        self.cluster.submit(node, PurgeKey { key: BUNDLE.into() }, None, |_, response| {
            response.expect("the purge succeeds");
        });
        self.count("purge");
    }

    /// Runs until all nodes are synced, and have the same store without a running rollout.
    pub(super) fn converge(&mut self) {
        self.cluster.run_until_all_pass(|cluster, node| {
            cluster.abort_deployments();
            cluster.check_members(node)?;
            cluster.accept_loss_if_incomplete(node);
            let is_idle = !cluster.has_pending_requests() && cluster.running_deployment(node).is_none();
            let is_equal = cluster.store(node).version() == cluster.store(0).version();
            if is_idle && is_equal && cluster.process(node).is_synced() {
                Ok(())
            } else {
                Err(format!("n{node} has not settled"))
            }
        });
    }

    pub(super) fn current_manifest(&self, node: usize) -> Option<ChunkHash> {
        manifest_of(&Bundle::read(&key(BUNDLE), self.cluster.store(node))?)
    }

    pub(super) fn retained_manifests(&self, node: usize) -> Vec<ChunkHash> {
        retained_manifests(&key(BUNDLE), self.cluster.store(node))
    }

    /// Uploads the manifest, and then at most `chunks_max` of the chunks that the node lacks.
    fn upload(&mut self, node: usize, directory: &Directory, chunks_max: usize) {
        let manifest = directory.manifest();
        self.directories.insert(manifest.hash, directory.clone());
        let request = |chunks| UploadChunks { key: BUNDLE.into(), manifest: manifest.hash, chunks };
        let Some(Ok(missing)) = self.cluster.request(node, request(vec![manifest.clone()])) else { return };
        let chunks = directory.chunks().into_iter().filter(|chunk| missing.contains(&chunk.hash));
        let response = self.cluster.request(node, request(chunks.take(chunks_max).collect()));
        let still_missing = response.expect("the node runs").expect("nothing has changed");
        assert_eq!(still_missing.len(), missing.len().saturating_sub(chunks_max));
        self.count(if still_missing.is_empty() { "UploadChunks" } else { "upload: interrupted" });
    }

    fn deploy(&mut self, node: usize, mut body: DeployRequest, digest: String, manifest: Option<ChunkHash>) {
        body.service = SITE.into();
        body.create = true;
        body.soak_ms = Some(100);
        let is_dry_run = body.dry_run;
        let chunked = manifest.map(|manifest| self.directories[&manifest].archive());
        body.no_failure_limit = body.max_failures.is_none();
        let request = Deploy { key: BUNDLE.into(), body, digest, chunked, token: None };
        self.cluster.submit(node, request, None, move |cluster, response| {
            let Ok(start) = response else { return };
            if is_dry_run {
                return;
            }
            if let Some(manifest) = manifest {
                assert_eq!(
                    missing_chunks(&key(BUNDLE), manifest, cluster.store(node)),
                    [],
                    "n{node} has deployed"
                );
            }
            cluster.deploy_observer.observe_start(start);
        });
    }
}
