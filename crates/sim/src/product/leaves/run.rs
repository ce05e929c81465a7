//! The phases of a run: random actions, healing, and the checks of the healed cluster.

use super::operations::Operator;
use crate::product::cluster::{Cluster, Options, Stop};
use crate::product::operator::Outcome;
use crate::product::support::node_id;
use crate::swarm::picker::Picker;
use rumormill_agent::fleet::LeafIdentity;
use rumormill_core::Duration;

const ACTIONS: usize = 70;

/// Runs one seed, and panics if a guarantee is broken.
pub(crate) fn run_seed(seed: u64, is_verbose: bool) -> Outcome {
    let mut picker = Picker::new("leaves", seed);
    let mut options = Options { seed, ..Options::default() };
    if picker.chance(25) {
        options.limits.deletes = 0;
        options.limits.deletes_us = Duration::from_secs(picker.between(1, 20));
    }
    let member_count = picker.between(2, 3) as usize;
    let size = member_count + 2;
    let mut cluster = Cluster::new(size, &[], options);
    cluster.is_verbose = is_verbose;
    cluster.hub_count = picker.between(2, member_count as u64) as usize;
    let has_sites = picker.chance(50);
    let first_site = if picker.chance(30) { member_count - 1 } else { member_count };
    for node in (first_site..size).filter(|_| has_sites) {
        cluster.install_site(node, Duration::from_secs(1));
    }
    for (leaf, host) in cluster.hosts.iter_mut().enumerate().take(size).skip(member_count) {
        host.leaf = Some(LeafIdentity { name: node_id(leaf), id: 0 });
    }
    cluster.start_first(member_count);
    let mut operator = Operator::new(picker, cluster, member_count);
    for leaf in operator.leaves.clone() {
        operator.enrol(0, leaf);
    }
    if has_sites {
        operator.deploy(0);
    }
    for _ in 0..ACTIONS {
        operator.act();
        let pause_max_ms = operator.picker.pick(&[1, 100, 100, 1_000, 1_000, 3_000, 3_000, 20_000]);
        operator.cluster.run(Duration::from_micros(operator.picker.between(0, pause_max_ms * 1_000)));
        operator.count_leaves_that_are_ahead();
    }
    operator.heal();
    operator.check_removals();
    operator.enrol_excluded_leaves();
    operator.check_healed();
    operator.check_idle_fleet();
    operator.check_stopped_leaf();
    operator.count_outcomes();
    Outcome { counts: operator.counts, trace_hash: operator.cluster.trace_hash }
}

impl Operator {
    fn act(&mut self) {
        let any = self.picker.between(0, self.leaves.end as u64 - 1) as usize;
        let member = self.picker.between(0, self.members.end as u64 - 1) as usize;
        let leaf = self.picker.between(self.leaves.start as u64, self.leaves.end as u64 - 1) as usize;
        if !self.cluster.is_running(any) {
            return self.cluster.start(any);
        }
        match self.picker.between(0, 99) {
            0..16 => self.partition(),
            16..28 => self.crash(any),
            // S3 assumes that the clocks differ by less than a minute.
            28..31 => self.cluster.set_clock(any, self.picker.pick(&[0, 4, -4, 25, -25]) * 1_000_000),
            _ if !self.cluster.accepts_requests(member) => {}
            31..33 => self.remove(member, leaf),
            33..38 => self.change_grant(member, leaf),
            38..43 => self.enrol(member, leaf),
            43..46 => self.back_up_or_restore(member),
            46 => self.write_many(member),
            47..53 if !self.cluster.sites.is_empty() => self.deploy(member),
            _ => self.write(member),
        }
    }

    fn partition(&mut self) {
        let mut isolated = Vec::new();
        for host in 0..self.cluster.hosts.len() as u32 {
            if self.picker.chance(40) {
                isolated.push(host);
            }
        }
        self.cluster.log(0, format_args!("isolates {isolated:?}"));
        self.cluster.isolate(&isolated);
        // Often only the members are separated, and the leaves reach all of them.
        if self.picker.chance(50) {
            self.cluster.reconnect_leaves(&isolated);
        }
    }

    fn crash(&mut self, node: usize) {
        let power_failure = Stop::PowerFailure { kept_percent: 50 };
        let stop = self.picker.pick(&[
            Stop::Shutdown,
            Stop::Shutdown,
            Stop::Kill,
            Stop::Kill,
            power_failure,
            Stop::Wipe,
        ]);
        self.stop(node, stop);
    }

    fn heal(&mut self) {
        self.cluster.log(0, format_args!("is healed with all others"));
        self.cluster.isolate(&[]);
        // A member whose first bundle has cut its uplink has no files to restore.
        for site in self.cluster.sites.values_mut().filter(|site| self.members.contains(&site.node)) {
            site.harden(self.cluster.now);
        }
        for node in 0..self.cluster.hosts.len() {
            self.cluster.set_clock(node, 0);
            if !self.cluster.is_running(node) {
                self.cluster.start(node);
            }
        }
        self.converge_members();
    }
}
