//! One cluster forms and restarts under faults, while clients write to nodes that are not ready. The driver checks that no node
//! ever refuses another.

use super::run::Run;
use crate::product::cluster::Stop;

const ACTIONS: usize = 40;

/// The seeds of each node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Seeds {
    /// The first node, which has none itself.
    First,
    /// The first node, which is its own only seed.
    FirstAndItself,
    All,
    /// The previous node.
    Chain,
}

impl Run {
    pub(super) fn form_cluster(&mut self) {
        let seeds = self.picker.pick(&[Seeds::First, Seeds::FirstAndItself, Seeds::All, Seeds::Chain]);
        self.count(&format!("{seeds:?}"));
        let nodes = self.nodes();
        // If a link of a chain loses its disk, no node may know that the two ends belong together.
        let loses_data = seeds != Seeds::Chain;
        if loses_data {
            for node in &nodes {
                self.cluster.hosts[*node].is_diskless = self.picker.chance(30);
            }
            self.cluster.hosts[nodes.len() - 1].is_outbound_only = self.picker.chance(30);
        }
        for _ in 0..ACTIONS {
            let node = self.picker.pick(&nodes);
            match self.picker.between(0, 9) {
                _ if !self.cluster.is_running(node) => self.start_with(seeds, node),
                0..4 => self.write_at_any_time(node),
                4..6 => self.disturb_network(),
                6 if loses_data => self.cluster.stop(node, Stop::Wipe),
                7 if loses_data => {
                    let stop = self.draw_stop();
                    self.cluster.stop(node, stop);
                }
                _ => self.cluster.stop(node, Stop::Shutdown),
            }
            self.pause();
        }
        for node in &nodes {
            if !self.cluster.is_running(*node) {
                self.start_with(seeds, *node);
            }
        }
        self.heal(&nodes);
        self.converge();
    }

    fn start_with(&mut self, seeds: Seeds, node: usize) {
        let mut seeds = match seeds {
            Seeds::First | Seeds::Chain if node == 0 => Vec::new(),
            Seeds::First | Seeds::FirstAndItself => vec![0],
            Seeds::All => self.nodes(),
            Seeds::Chain => vec![node - 1],
        };
        seeds.retain(|seed| !self.cluster.hosts[*seed].is_outbound_only);
        self.cluster.start_with_seeds(node, &seeds);
        if self.picker.chance(50) {
            self.write_at_any_time(node);
        }
    }

    fn write_at_any_time(&mut self, node: usize) {
        if !self.cluster.accepts_requests(node) {
            self.count("early write");
        }
        self.create(node, "key");
    }
}
