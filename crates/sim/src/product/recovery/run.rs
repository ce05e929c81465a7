//! The state of a run, and the actions that all operations share.

use crate::product::cluster::{Cluster, Options, RestoreRun, Stop};
use crate::product::operator::{Counts, Outcome};
use crate::product::support::{key, text};
use crate::swarm::picker::Picker;
use rumormill_agent::backup::Backup;
use rumormill_agent::keys::write::ValidatedChange;
use rumormill_core::Duration;
use std::collections::BTreeMap;

pub(super) const COUNTER: &str = "orders";

/// The JSON text of each key that is not reserved.
pub(super) type Contents = BTreeMap<String, String>;

pub(super) struct Run {
    pub(super) picker: Picker,
    pub(super) cluster: Cluster,
    pub(super) counts: Counts,
    key_count: u64,
}

/// Runs one seed, and panics if a guarantee is broken.
pub(crate) fn run_seed(seed: u64, is_verbose: bool) -> Outcome {
    let mut run = Run::new(seed, 3, is_verbose);
    match seed % 4 {
        0 => run.update_pods(),
        1 => run.use_faulty_disks(),
        _ => run.rebuild(),
    }
    Outcome { counts: run.counts, trace_hash: run.cluster.trace_hash }
}

/// Like [`run_seed`], for the holds that no operator decides.
pub(crate) fn run_undecided_seed(seed: u64, is_verbose: bool) -> Outcome {
    let mut run = Run::new(seed, 4, is_verbose);
    match seed % 4 {
        0 => run.update_during_hold(),
        1 => run.rebuild_with_leaves(),
        _ => run.restore_by_mistake(),
    }
    Outcome { counts: run.counts, trace_hash: run.cluster.trace_hash }
}

/// Like [`run_seed`], for a cluster that forms under faults.
pub(crate) fn run_formation_seed(seed: u64, is_verbose: bool) -> Outcome {
    let mut run = Run::new(seed, 3, is_verbose);
    run.form_cluster();
    Outcome { counts: run.counts, trace_hash: run.cluster.trace_hash }
}

pub(super) fn contents_of(backup: &Backup) -> Contents {
    backup.keys.iter().map(|key| (key.name().to_owned(), key.first_line().value.0.get().to_owned())).collect()
}

impl Run {
    /// Creates `size_min` machines, or up to two more.
    fn new(seed: u64, size_min: u64, is_verbose: bool) -> Self {
        let mut picker = Picker::new("recovery", seed);
        let mut options = Options { seed, ..Options::default() };
        // Small batches make every transfer take several.
        options.limits.page_bytes = picker.pick(&[100, 400, 65_536]);
        let mut cluster = Cluster::new(picker.between(size_min, size_min + 2) as usize, &[], options);
        cluster.is_verbose = is_verbose;
        Self { picker, cluster, counts: Counts::new(), key_count: 0 }
    }

    pub(super) fn count(&mut self, name: &str) {
        *self.counts.entry(name.to_owned()).or_default() += 1;
    }

    pub(super) fn nodes(&self) -> Vec<usize> {
        (0..self.cluster.hosts.len()).collect()
    }

    pub(super) fn pause(&mut self) {
        let pause_max_ms = self.picker.pick(&[1, 20, 300, 3_000]);
        self.cluster.run(Duration::from_micros(self.picker.between(0, pause_max_ms * 1_000)));
    }

    /// Returns a key that the run has not used yet.
    pub(super) fn next_key(&mut self, prefix: &str) -> String {
        self.key_count += 1;
        format!("{prefix}/{}", self.key_count)
    }

    /// Writes a new key, and returns its name.
    pub(super) fn create(&mut self, node: usize, prefix: &str) -> String {
        let name = self.next_key(prefix);
        self.cluster.write(node, &key(&name), Some(text(&name)));
        name
    }

    pub(super) fn increment(&mut self, node: usize, by: i64) {
        self.cluster.change(node, &key(COUNTER), ValidatedChange::Increment(by), None);
    }

    pub(super) fn contents(&self, node: usize) -> Contents {
        contents_of(&self.cluster.back_up(node))
    }

    pub(super) fn draw_restore(&mut self, writes_max: usize) -> RestoreRun {
        let round_trip = Duration::from_millis(self.picker.pick(&[0, 1, 50]));
        RestoreRun { round_trip, writes_max, ..RestoreRun::default() }
    }

    /// Changes the partition or the loss of frames.
    pub(super) fn disturb_network(&mut self) {
        if self.picker.chance(25) {
            self.cluster.connections.network.loss_ppm = self.picker.pick(&[0, 20_000, 200_000]);
            return;
        }
        let isolated: Vec<u32> =
            (0..self.cluster.hosts.len() as u32).filter(|_| self.picker.chance(30)).collect();
        self.cluster.log(0, format_args!("isolates {isolated:?}"));
        self.cluster.isolate(&isolated);
    }

    pub(super) fn draw_stop(&mut self) -> Stop {
        self.picker.pick(&[
            Stop::Shutdown,
            Stop::Kill,
            Stop::KillDuringCommit,
            Stop::PowerFailure { kept_percent: 50 },
        ])
    }

    /// Ends the faults of the network and of the disks, and starts these nodes.
    pub(super) fn heal(&mut self, nodes: &[usize]) {
        self.cluster.log(0, format_args!("is healed with {nodes:?}"));
        self.cluster.isolate(&[]);
        self.cluster.connections.network.loss_ppm = 0;
        for node in nodes {
            self.cluster.set_disk_fault(*node, None);
            if !self.cluster.is_running(*node) {
                self.cluster.start(*node);
            }
        }
    }

    /// Runs until all nodes agree, and returns their data.
    pub(super) fn converge(&mut self) -> Contents {
        self.cluster
            .run_until_all_pass(|cluster, node| cluster.check_members(node).and(cluster.check_keys(node)));
        self.contents(0)
    }
}
