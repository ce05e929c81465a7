//! The record of where each node belongs, and the actions that the episodes share.

use super::layout::Layout;
use crate::product::cluster::{Cluster, Disk, Options, Settings, Stop};
use crate::product::operator::Counts;
use crate::product::support::{key, text};
use crate::swarm::picker::Picker;
use rumormill_core::{Duration, Generation, NodeId};
use std::collections::{BTreeMap, BTreeSet};
use std::mem;

const MACHINES: usize = 10;

pub(super) struct Node {
    pub(super) cluster: usize,
    pub(super) settings: Settings,
    /// The machine that has the node's disk.
    pub(super) machine: usize,
    pub(super) wall_offset_us: i64,
}

pub(super) struct Run {
    pub(super) picker: Picker,
    pub(super) sim: Cluster,
    pub(super) counts: Counts,
    pub(super) layouts: [Layout; 2],
    pub(super) nodes: Vec<Node>,
    /// The cluster of each process that has run.
    pub(super) processes: BTreeMap<(NodeId, Generation), usize>,
    /// The machines that each cluster has used or dialled, and so may dial again.
    pub(super) known_machines: BTreeSet<(usize, usize)>,
    /// The keys that all nodes of each cluster have had.
    pub(super) replicated_keys: [BTreeSet<String>; 2],
    key_count: u64,
}

impl Run {
    /// Creates two clusters of two or three nodes that have not started.
    pub(super) fn new(seed: u64, is_verbose: bool) -> Self {
        let mut picker = Picker::new("two clusters", seed);
        let mut sim =
            Cluster::new(MACHINES, &[], Options { seed, tracks_writes: false, ..Options::default() });
        sim.is_verbose = is_verbose;
        sim.has_several_clusters = true;
        let first = picker.pick(&Layout::ALL);
        let layouts = [first, if first == Layout::Twin { first } else { picker.pick(&Layout::ALL[..6]) }];
        let shares_names = first == Layout::Twin || picker.chance(50);
        let mut run = Self {
            picker,
            sim,
            counts: Counts::new(),
            layouts,
            nodes: Vec::new(),
            processes: BTreeMap::new(),
            known_machines: BTreeSet::new(),
            replicated_keys: Default::default(),
            key_count: 0,
        };
        for (cluster, layout) in layouts.into_iter().enumerate() {
            let machines: Vec<usize> = (run.nodes.len()..).take(run.picker.pick(&[2, 3, 3])).collect();
            let requires_seed = !layout.has_fixed_machines() && run.picker.chance(30);
            for (position, &machine) in machines.iter().enumerate() {
                let name = format!("node-{}", if shares_names { position } else { machine });
                let name = NodeId::new(&name).expect("a valid name");
                let mut settings = layout.settings(cluster, position, name, &machines);
                settings.requires_seed |= requires_seed;
                let wall_offset_us = run.draw_clock();
                run.nodes.push(Node { cluster, settings, machine, wall_offset_us });
            }
        }
        run
    }

    pub(super) fn count(&mut self, name: &str) {
        self.sim.log(0, format_args!("=== {name}"));
        *self.counts.entry(name.to_owned()).or_default() += 1;
    }

    /// Returns the offset of a clock that is right, or wrong by up to an hour.
    pub(super) fn draw_clock(&mut self) -> i64 {
        if self.picker.chance(70) { 0 } else { self.picker.between(0, 7_200_000_000) as i64 - 3_600_000_000 }
    }

    /// Returns the nodes of a cluster, beginning with its first one.
    pub(super) fn nodes_of(&self, cluster: usize) -> Vec<usize> {
        (0..self.nodes.len()).filter(|node| self.nodes[*node].cluster == cluster).collect()
    }

    pub(super) fn machines_of(&self, cluster: usize) -> Vec<usize> {
        self.nodes_of(cluster).into_iter().map(|node| self.nodes[node].machine).collect()
    }

    pub(super) fn is_running(&self, node: usize) -> bool {
        self.sim.is_running(self.nodes[node].machine)
    }

    pub(super) fn start(&mut self, node: usize) {
        let Node { cluster, settings, machine, wall_offset_us } = &self.nodes[node];
        self.sim.log(*machine, format_args!("gets {settings:?}"));
        self.sim.hosts[*machine].settings = Some(settings.clone());
        self.sim.hosts[*machine].wall_offset_us = *wall_offset_us;
        self.sim.start_with_seeds(*machine, &[]);
        let config = self.sim.agent(*machine).engine().config();
        self.processes.insert((config.id.clone(), config.generation), *cluster);
        self.known_machines.insert((*cluster, *machine));
    }

    /// Stops a node in any way that keeps its disk.
    pub(super) fn stop(&mut self, node: usize) {
        let stop = self.picker.pick(&[Stop::Shutdown, Stop::Kill, Stop::PowerFailure { kept_percent: 50 }]);
        self.sim.stop(self.nodes[node].machine, stop);
    }

    /// Erases the disk of a stopped node.
    pub(super) fn wipe(&mut self, node: usize) {
        self.sim.replace_disk(self.nodes[node].machine, Disk::default());
    }

    /// Moves a stopped node and its disk to a machine that has no node.
    pub(super) fn move_to(&mut self, node: usize, machine: usize) {
        let previous = mem::replace(&mut self.nodes[node].machine, machine);
        self.sim.hosts[machine].disk = mem::take(&mut self.sim.hosts[previous].disk);
    }

    pub(super) fn draw_free_machine(&mut self) -> usize {
        let is_free = |machine: &usize| self.nodes.iter().all(|node| node.machine != *machine);
        let free: Vec<usize> = (0..MACHINES).filter(is_free).collect();
        self.picker.pick(&free)
    }

    /// Makes the names of a cluster lead to its present machines.
    pub(super) fn publish(&mut self, cluster: usize) {
        let mut machines = self.machines_of(cluster);
        if self.layouts[cluster] == Layout::NameOfFirst {
            machines.truncate(1);
        }
        self.publish_service(cluster, machines);
        for Node { settings, machine, .. } in self.nodes.iter().filter(|node| node.cluster == cluster) {
            if let Some(name) = &settings.advertised {
                self.sim.routes.insert((cluster, name.clone()), vec![*machine]);
            }
        }
    }

    pub(super) fn publish_service(&mut self, cluster: usize, machines: Vec<usize>) {
        self.sim.log(0, format_args!("resolves the service of cluster {cluster} to {machines:?}"));
        self.sim.routes.insert((cluster, self.layouts[cluster].service(cluster)), machines);
    }

    /// Separates these machines from all others.
    pub(super) fn isolate(&mut self, machines: &[usize]) {
        self.sim.log(0, format_args!("isolates {machines:?}"));
        self.sim.isolate(&machines.iter().map(|machine| *machine as u32).collect::<Vec<_>>());
    }

    /// Writes a new key, whose name begins with the number of the node's cluster.
    pub(super) fn write(&mut self, node: usize) {
        self.key_count += 1;
        let name = format!("{}/{}", self.nodes[node].cluster, self.key_count);
        self.sim.write(self.nodes[node].machine, &key(&name), Some(text(&name)));
    }

    pub(super) fn pause(&mut self) {
        let pause_max_ms = self.picker.pick(&[1, 20, 300, 3_000, 15_000]);
        let pause = Duration::from_micros(self.picker.between(0, pause_max_ms * 1_000));
        self.run(pause);
    }

    pub(super) fn run(&mut self, span: Duration) {
        self.sim.run(span);
        self.check_separation();
    }

    /// Lets time pass, in which the running nodes receive writes, and those that are not `spared` may restart.
    pub(super) fn disturb(&mut self, spared: &[usize]) {
        for _ in 0..self.picker.between(0, 4) {
            let node = self.picker.between(0, self.nodes.len() as u64 - 1) as usize;
            if self.is_running(node) && (spared.contains(&node) || self.picker.chance(50)) {
                self.write(node);
            } else if self.is_running(node) {
                self.stop(node);
                self.pause();
                self.start(node);
            }
            self.pause();
        }
    }
}
