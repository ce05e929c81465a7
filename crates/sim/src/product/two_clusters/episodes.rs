//! The events in the life of the two clusters. Each episode begins and ends with two whole clusters.

use super::layout::Layout;
use super::run::{Node, Run};
use crate::product::cluster::{Settings, Stop};
use crate::product::operator::Outcome;
use crate::product::support::address;
use rumormill_agent::request::Leave;
use rumormill_core::{Duration, NodeId};
use std::mem;

const EPISODES: usize = 5;

/// The time in which every node resolves its seeds and dials them.
const REDIAL_TIME: Duration = Duration::from_secs(45);

/// Runs one seed, and panics if a guarantee is broken.
pub(crate) fn run_seed(seed: u64, is_verbose: bool) -> Outcome {
    let mut run = Run::new(seed, is_verbose);
    for cluster in 0..2 {
        run.form(cluster);
    }
    for _ in 0..EPISODES {
        let episode: fn(&mut Run, usize) = run.picker.pick_weighted(&[
            (3, Run::reschedule as fn(&mut Run, usize)),
            (6, Run::replace_node),
            (2, Run::restart_empty_without_seed),
            (6, Run::take_over_machine),
            (2, Run::use_wrong_seed),
            (1, Run::replace_first_node_long_before),
            (2, Run::reuse_machine_after_leave),
        ]);
        let cluster = run.picker.pick(&[0, 1]);
        episode(&mut run, cluster);
        run.settle();
    }
    Outcome { counts: run.counts, trace_hash: run.sim.trace_hash }
}

impl Run {
    /// Starts the nodes in any order, while the name of their seed is incomplete, and a firewall may block a wrong seed.
    fn form(&mut self, cluster: usize) {
        let layout = self.layouts[cluster];
        self.count(&format!("{layout:?}"));
        let nodes = self.nodes_of(cluster);
        let mistaken =
            (cluster == 1 && layout.has_seedless_node() && self.picker.chance(50)).then_some(nodes[1]);
        if let Some(node) = mistaken {
            self.count("blocked seed");
            self.add_wrong_seed(node);
            self.isolate(&self.machines_of(cluster));
        }
        self.publish(cluster);
        let mut waiting = nodes.clone();
        while !waiting.is_empty() {
            let node = waiting.remove(self.picker.between(0, waiting.len() as u64 - 1) as usize);
            self.publish_partially(node);
            self.start_and_write(node);
            self.pause();
        }
        self.publish(cluster);
        self.await_whole(cluster);
        self.write(nodes[0]);
        self.await_whole(cluster);
        if let Some(node) = mistaken {
            self.stop(node);
            self.start(node);
            self.pause();
            self.isolate(&[]);
            self.await_incident(node, "refused");
            self.stop(node);
            self.nodes[node].settings.seeds.pop();
            self.start(node);
        }
        if cluster == 1 {
            // Each node saves that its members were responding when the other cluster began.
            self.run(Duration::from_secs(15));
            self.write(0);
            self.settle();
        }
    }

    /// Restarts some nodes with their disks, on other machines if the layout allows that.
    fn reschedule(&mut self, cluster: usize) {
        self.count("restart");
        let mut nodes = self.nodes_of(cluster);
        nodes.retain(|_| self.picker.chance(70));
        for node in &nodes {
            self.stop(*node);
        }
        for node in nodes {
            self.pause();
            self.move_if_possible(node);
            self.publish_partially(node);
            self.start_and_write(node);
        }
        self.disturb(&[]);
    }

    /// Replaces a node with an empty one, perhaps under another name or on another machine.
    fn replace_node(&mut self, cluster: usize) {
        let nodes = self.nodes_of(cluster);
        let node = if self.picker.chance(50) { nodes[0] } else { self.picker.pick(&nodes) };
        self.stop(node);
        self.move_if_possible(node);
        if self.is_undecidable_when_empty(node, self.nodes[node].machine) {
            return self.start(node);
        }
        self.count(if node == nodes[0] { "first node replaced" } else { "node replaced" });
        self.wipe(node);
        if self.layouts[cluster] != Layout::Twin && self.picker.chance(40) {
            self.count("new name");
            let name = format!("new-{}", self.processes.len());
            self.nodes[node].settings.name = NodeId::new(&name).expect("a valid name");
            self.nodes[node].wall_offset_us = self.draw_clock();
        }
        let is_isolated = self.picker.chance(50);
        if is_isolated {
            self.isolate(&[self.nodes[node].machine]);
        }
        self.pause();
        self.publish_partially(node);
        self.start(node);
        let has_written = self.picker.chance(70);
        if has_written {
            self.write(node);
        }
        let is_reported =
            is_isolated && has_written && node == nodes[0] && self.layouts[cluster].has_seedless_node();
        self.disturb(&[]);
        if is_reported {
            self.count("reported replacement");
            // The node becomes ready.
            self.run(Duration::from_secs(2));
            self.write(node);
            self.settle();
            self.await_incident(node, "merged");
            self.await_incident(nodes[1], "merged");
        }
    }

    /// Restarts a node empty while its only seed is down. The remaining member must supply its data.
    fn restart_empty_without_seed(&mut self, cluster: usize) {
        let [first, node, other] = self.nodes_of(cluster)[..] else { return };
        if !self.layouts[cluster].has_only_first_as_seed() {
            return;
        }
        self.count("seed down");
        self.stop(first);
        // The two others now gossip only with each other.
        self.run(Duration::from_secs(5));
        self.stop(node);
        self.wipe(node);
        self.pause();
        self.start_and_write(node);
        if self.picker.chance(50) {
            self.stop(other);
            self.start(other);
        }
        self.await_whole(cluster);
        self.start(first);
    }

    /// Runs a node of the other cluster on the machine of a stopped one, to which this cluster's seeds and names still lead.
    fn take_over_machine(&mut self, cluster: usize) {
        let stopped = self.picker.pick(&self.nodes_of(cluster));
        let intruder = self.picker.pick(&self.nodes_of(1 - cluster));
        let (machine, intruder_home) = (self.nodes[stopped].machine, self.nodes[intruder].machine);
        self.stop(stopped);
        self.stop(intruder);
        let spare = self.draw_free_machine();
        self.move_to(stopped, spare);
        self.move_to(intruder, machine);
        self.publish(1 - cluster);
        let is_empty = self.picker.chance(50) && !self.is_undecidable_when_empty(intruder, machine);
        self.count(if is_empty { "empty intruder" } else { "intruder with data" });
        if is_empty {
            self.wipe(intruder);
        }
        if self.picker.chance(60) {
            let mut own_peers = self.machines_of(1 - cluster);
            own_peers.retain(|peer| *peer != machine);
            self.isolate(&own_peers);
        }
        self.start_and_write(intruder);
        self.disturb(&[]);
        self.run(REDIAL_TIME);
        self.stop(intruder);
        self.move_to(intruder, intruder_home);
        self.move_to(stopped, machine);
        self.publish(1 - cluster);
        self.start(intruder);
        self.start(stopped);
    }

    /// Restarts a node with its disk and a seed of the other cluster. While it has no peer, it must not serve.
    fn use_wrong_seed(&mut self, cluster: usize) {
        self.count("wrong seed");
        let node = self.picker.pick(&self.nodes_of(cluster));
        let machine = self.nodes[node].machine;
        let is_alone = self.picker.chance(50);
        self.stop(node);
        if is_alone {
            let mut own_peers = self.machines_of(cluster);
            own_peers.retain(|peer| *peer != machine);
            self.isolate(&own_peers);
        }
        self.add_wrong_seed(node);
        self.start_and_write(node);
        self.await_incident(node, "refused");
        self.run(REDIAL_TIME);
        assert_eq!(self.sim.accepts_requests(machine), !is_alone, "the readiness of n{machine}");
        self.stop(node);
        self.nodes[node].settings.seeds.pop();
        self.start(node);
    }

    /// Lets the replacement of a first node run for over ten minutes before it meets the others, so that it needs `--merge`.
    fn replace_first_node_long_before(&mut self, cluster: usize) {
        let nodes = self.nodes_of(cluster);
        let machine = self.nodes[nodes[0]].machine;
        if !self.layouts[cluster].has_seedless_node() || self.is_undecidable_when_empty(nodes[0], machine) {
            return;
        }
        self.count("late meeting");
        self.stop(nodes[0]);
        self.wipe(nodes[0]);
        self.isolate(&[machine]);
        self.start(nodes[0]);
        self.write(nodes[0]);
        self.run(Duration::from_secs(610));
        self.isolate(&[]);
        self.await_incident(nodes[0], "refused");
        self.await_incident(nodes[1], "refused");
        let member = self.nodes[nodes[1]].machine;
        let now = self.sim.engine_time(member);
        self.sim.process_mut(member).agent.join(vec![address(machine)], true, now);
        self.await_incident(nodes[0], "merged");
    }

    /// Retires a member, and starts an unrelated node without seeds under its name and on its machine.
    fn reuse_machine_after_leave(&mut self, cluster: usize) {
        let node = self.nodes_of(cluster)[1];
        let machine = self.nodes[node].machine;
        if !self.layouts[cluster].has_only_first_as_seed()
            || self.known_machines.contains(&(1 - cluster, machine))
        {
            return;
        }
        self.count("leave");
        let leave = Leave { limit: Duration::from_secs(5), is_forced: true, is_permanent: true };
        assert_eq!(self.sim.request(machine, leave), Some(Ok(())));
        self.run(Duration::from_secs(6));
        self.wipe(node);
        let Node { settings, wall_offset_us, .. } = &self.nodes[node];
        let settings = Settings { seeds: Vec::new(), seed_name: None, ..settings.clone() };
        let scratch = Node { cluster: 2, settings, machine, wall_offset_us: *wall_offset_us };
        let retired = mem::replace(&mut self.nodes[node], scratch);
        self.start_and_write(node);
        self.disturb(&[]);
        self.run(REDIAL_TIME);
        self.sim.stop(machine, Stop::Wipe);
        self.nodes[node] = retired;
        self.start(node);
    }

    fn start_and_write(&mut self, node: usize) {
        self.start(node);
        if self.picker.chance(50) {
            self.write(node);
        }
    }

    fn move_if_possible(&mut self, node: usize) {
        if !self.layouts[self.nodes[node].cluster].has_fixed_machines() && self.picker.chance(60) {
            let machine = self.draw_free_machine();
            self.move_to(node, machine);
        }
    }

    /// Makes the names of the node's cluster current, leaves them stale, or lets its service lead only to that node.
    fn publish_partially(&mut self, node: usize) {
        let Node { cluster, machine, .. } = self.nodes[node];
        match self.picker.between(0, 2) {
            0 if !self.layouts[cluster].has_only_first_as_seed() => {
                self.publish_service(cluster, vec![machine])
            }
            1 => {}
            _ => self.publish(cluster),
        }
    }

    fn add_wrong_seed(&mut self, node: usize) {
        let cluster = self.nodes[node].cluster;
        let machine = self.picker.pick(&self.machines_of(1 - cluster));
        self.known_machines.insert((cluster, machine));
        self.nodes[node].settings.seeds.push(address(machine));
    }

    /// Returns `true` if the other cluster may dial the machine, and could not tell the empty node from a replacement of its own.
    fn is_undecidable_when_empty(&self, node: usize, machine: usize) -> bool {
        let cluster = self.nodes[node].cluster;
        let layout = self.layouts[cluster];
        let is_seedless = layout.has_seedless_node() && node == self.nodes_of(cluster)[0];
        (is_seedless || layout == Layout::Twin) && self.known_machines.contains(&(1 - cluster, machine))
    }
}
