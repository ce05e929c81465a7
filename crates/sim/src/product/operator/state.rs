//! The operator's memory, and the setup of its cluster.

use crate::product::cluster::{Cluster, Options};
use crate::product::support::CONFIG;
use crate::scenario::{Defect, Symptom};
use crate::swarm::picker::Picker;
use rumormill_agent::backup::Backup;
use rumormill_api::access::TokenId;
use rumormill_core::{Duration, Instant};
use std::collections::BTreeMap;

/// The consumers' key comes last.
pub(super) const KEYS: [&str; 7] = ["app/a", "app/b", "app/c", "app/d/e", "apple", "web/a", CONFIG];

/// Each run enables a random subset of these, so that frequent refusals for one fault do not hide another.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Fault {
    Partition,
    /// Frames wait in their connections for seconds.
    Stall,
    Loss,
    Kill,
    PowerFailure,
    /// Nodes leave, and start with an empty data directory.
    Join,
    /// Some nodes are outbound-only.
    Hubs,
    /// Nodes shut down, and keep their data directories.
    Restart,
    WrongClock,
    TombstoneCollection,
    Eviction,
    Retention,
    Purge,
    StoppedConsumer,
    /// `sync` stops, its disk fills up, or its service fails.
    Site,
}

pub(super) const FAULTS: [Fault; 15] = [
    Fault::Partition,
    Fault::Stall,
    Fault::Loss,
    Fault::Kill,
    Fault::PowerFailure,
    Fault::Join,
    Fault::Hubs,
    Fault::Restart,
    Fault::WrongClock,
    Fault::TombstoneCollection,
    Fault::Eviction,
    Fault::Retention,
    Fault::Purge,
    Fault::StoppedConsumer,
    Fault::Site,
];

/// How often each kind of request had an effect, and each outcome occurred.
pub(crate) type Counts = BTreeMap<String, u64>;

pub(super) struct Revocation {
    pub(super) token: TokenId,
    pub(super) node: usize,
    /// The node's number of crashes at the time. A later crash may lose the revocation.
    pub(super) crash_count: u64,
}

/// A rollback of the bundle by one step.
pub(super) struct Withdrawal {
    /// The files that it replaced.
    pub(super) digest: String,
    /// The position of its write in the truth.
    pub(super) position: usize,
    /// The ID of its write in the history.
    pub(super) write_id: Option<String>,
}

pub(super) struct Operator {
    pub(super) picker: Picker,
    pub(super) faults: Vec<Fault>,
    pub(super) cluster: Cluster,
    pub(super) started_at: Instant,
    pub(super) value_count: u64,
    /// The symptoms that values can have. A harmful value starts with the name of its symptom.
    pub(super) symptoms: Vec<Symptom>,
    pub(super) revocations: Vec<Revocation>,
    pub(super) withdrawals: Vec<Withdrawal>,
    pub(super) backup: Backup,
    /// Whether a restore may have been taken for a rebuild.
    pub(super) may_hold_nodes: bool,
    pub(super) counts: Counts,
}

impl Operator {
    pub(super) fn new(seed: u64, is_verbose: bool) -> Self {
        let mut picker = Picker::new("product", seed);
        let faults = draw_faults(seed, &mut picker);
        let size = picker.between(2, 4) as usize;
        let mut cluster = Cluster::new(size, &KEYS, draw_options(seed, &faults, &mut picker));
        cluster.is_verbose = is_verbose;
        if faults.contains(&Fault::Hubs) {
            let hub_count = picker.between(1, size as u64 - 1) as usize;
            for host in &mut cluster.hosts[hub_count..] {
                host.is_outbound_only = true;
            }
        }
        cluster.log(0, format_args!("is one of {size} nodes with {faults:?}"));

        let mut symptoms = vec![Symptom::Rejected, Symptom::FailsChecks, Symptom::CrashLoop];
        if faults.contains(&Fault::PowerFailure) {
            symptoms.extend([Symptom::KillsNode, Symptom::KillsMachine]);
        }
        for symptom in &symptoms {
            let delay = Duration::from_millis(picker.pick(&[0, 200, 1_500]));
            cluster.environment.value_defects.push(Defect::new(&format!("{symptom:?}"), *symptom, delay));
        }
        cluster.environment.service.restarts = picker.chance(50);
        cluster.environment.service.failures = picker.pick(&[1, 1, 2]);
        for node in usize::from(picker.chance(30))..size {
            cluster.deploy(node);
            cluster.install_site(node, Duration::from_millis(picker.pick(&[300, 1_000, 3_000])));
            cluster.site(node).holds_directory = picker.chance(10);
        }
        cluster.start_first(if faults.contains(&Fault::Join) { 1 } else { size });
        Self {
            picker,
            faults,
            started_at: cluster.now,
            cluster,
            value_count: 0,
            symptoms,
            revocations: Vec::new(),
            withdrawals: Vec::new(),
            backup: Backup::default(),
            may_hold_nodes: false,
            counts: Counts::new(),
        }
    }

    pub(super) fn has(&self, fault: Fault) -> bool {
        self.faults.contains(&fault)
    }

    pub(super) fn random_node(&mut self) -> usize {
        self.picker.between(0, self.cluster.hosts.len() as u64 - 1) as usize
    }

    pub(super) fn count(&mut self, name: impl Into<String>) {
        *self.counts.entry(name.into()).or_default() += 1;
    }
}

fn draw_faults(seed: u64, picker: &mut Picker) -> Vec<Fault> {
    let mut faults = FAULTS.to_vec();
    match seed % 10 {
        0 => faults.clear(),
        1 => faults = vec![Fault::Kill],
        _ => faults.retain(|_| picker.chance(40)),
    }
    if faults.contains(&Fault::WrongClock) {
        // A node does not remember the steps of its clock for longer than its versions.
        faults.retain(|fault| *fault != Fault::Retention);
    }
    faults
}

fn draw_options(seed: u64, faults: &[Fault], picker: &mut Picker) -> Options {
    let command_duration = Duration::from_millis(picker.pick(&[1, 50, 400]));
    let mut options = Options { seed, command_duration, ..Options::default() };
    if faults.contains(&Fault::Retention) {
        options.history.retention = Duration::from_secs(25);
    }
    if faults.contains(&Fault::Eviction) {
        options.history.bytes_max = picker.between(8_000, 32_000) as usize;
    }
    if faults.contains(&Fault::TombstoneCollection) {
        options.limits.deletes = 0;
        options.limits.deletes_us = Duration::from_secs(picker.between(1, 20));
        options.limits.page_bytes = 100 << picker.between(0, 5);
    }
    options
}
