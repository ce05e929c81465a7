//! The phases of a run: random actions, healing, and the checks of the healed cluster.

use super::operations::{GRACE, Operator};
use crate::product::cluster::{Cluster, Options, Stop};
use crate::product::operator::Outcome;
use crate::swarm::picker::Picker;
use rumormill_core::Duration;

const ACTIONS: usize = 70;

/// Runs one seed, and panics if a guarantee is broken.
pub(crate) fn run_seed(seed: u64, is_verbose: bool) -> Outcome {
    let mut picker = Picker::new("chunks", seed);
    let mut options = Options { seed, ..Options::default() };
    // With small batches, claims, chunks and bundles arrive separately.
    options.limits.page_bytes = picker.pick(&[100, 400, 65_536]);
    if picker.chance(25) {
        options.limits.deletes = 0;
        options.limits.deletes_us = Duration::from_secs(picker.between(1, 20));
    }
    let size = picker.between(2, 4) as usize;
    let mut cluster = Cluster::new(size, &[], options);
    cluster.is_verbose = is_verbose;
    cluster.hosts[size - 1].is_outbound_only = picker.chance(25);
    if picker.chance(50) {
        cluster.install_site(size - 1, Duration::from_secs(1));
    }
    let mut operator = Operator::new(picker, cluster);
    for node in 0..size {
        operator.start(node);
    }
    operator.cluster.run(Duration::from_secs(3));
    for _ in 0..ACTIONS {
        operator.act();
        let pause_max_ms = operator.picker.pick(&[1, 10, 100, 1_000, 1_000, 8_000]);
        operator.cluster.run(Duration::from_micros(operator.picker.between(0, pause_max_ms * 1_000)));
    }
    operator.heal();
    operator.check_retained_bundles();
    operator.check_installation();
    if operator.picker.chance(50) {
        operator.check_rollbacks_after_a_fresh_node_collects();
    }
    if operator.picker.chance(50) {
        operator.cluster.run(GRACE);
        operator.check_collection();
    } else {
        operator.check_purge();
    }
    Outcome { counts: operator.counts, trace_hash: operator.cluster.trace_hash }
}

impl Operator {
    fn act(&mut self) {
        let node = self.picker.between(0, self.cluster.hosts.len() as u64 - 1) as usize;
        if !self.cluster.is_running(node) {
            return self.start(node);
        }
        match self.picker.between(0, 99) {
            0..10 => self.partition(),
            10..13 => self.cluster.connections.network.loss_ppm = self.picker.pick(&[0, 20_000, 200_000]),
            13..21 => self.crash(node),
            21..23 => self.cluster.set_clock(node, self.picker.pick(&[0, 4, -4, 60, -60]) * 1_000_000),
            _ if !self.cluster.accepts_requests(node) => {}
            23..27 => self.purge(node),
            27..42 => {
                let to = if self.picker.chance(50) { self.pick_version(node) } else { None };
                let _ = self.roll_back(node, to);
            }
            _ => self.apply_random_change(node),
        }
    }

    fn partition(&mut self) {
        let mut isolated = Vec::new();
        for host in 0..self.cluster.hosts.len() as u32 {
            if self.picker.chance(35) {
                isolated.push(host);
            }
        }
        self.cluster.log(0, format_args!("isolates {isolated:?}"));
        self.cluster.isolate(&isolated);
    }

    fn crash(&mut self, node: usize) {
        let power_failure = Stop::PowerFailure { kept_percent: 50 };
        let stop = self.picker.pick(&[
            Stop::Shutdown,
            Stop::Kill,
            Stop::Kill,
            Stop::KillDuringCommit,
            power_failure,
            Stop::Wipe,
        ]);
        self.stop(node, stop);
    }

    fn heal(&mut self) {
        self.cluster.log(0, format_args!("is healed with all others"));
        self.cluster.isolate(&[]);
        self.cluster.connections.network.loss_ppm = 0;
        for node in 0..self.cluster.hosts.len() {
            self.cluster.set_clock(node, 0);
            if !self.cluster.is_running(node) {
                self.start(node);
            }
        }
        self.converge();
    }
}
