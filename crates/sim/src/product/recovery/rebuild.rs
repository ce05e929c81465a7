//! A cluster that is rebuilt from a backup has exactly the backup and its later writes, until an operator decides
//! about the machines that return with old data.

use super::run::{COUNTER, Contents, Run, contents_of};
use crate::product::cluster::{Disk, Stop};
use crate::product::support::{key, text};
use rumormill_agent::backup::Backup;
use rumormill_agent::keys::write::ValidatedChange;
use rumormill_core::{Duration, Instant};
use std::collections::BTreeSet;

const ACTIONS: usize = 40;

/// The prefix of the keys that were written to the lost cluster.
pub(super) const OLD: &str = "old";

/// The operator's knowledge after the restore.
pub(super) struct Rebuilt {
    /// The machines that were rebuilt before the restore. The first ran it.
    pub(super) founders: Vec<usize>,
    /// The backup and the later writes.
    pub(super) expected: Contents,
    /// The keys that may not have reached the cluster.
    pub(super) uncertain: BTreeSet<String>,
    /// When the cluster was lost.
    pub(super) lost_at: Instant,
    /// A copy of a disk of the lost cluster.
    pub(super) copy: Option<(usize, Disk)>,
}

impl Run {
    pub(super) fn rebuild(&mut self) {
        let nodes = self.nodes();
        let founder_count = self.picker.between(1, nodes.len() as u64 - 1) as usize;
        let (founders, absent) = nodes.split_at(founder_count);
        for node in absent {
            self.cluster.hosts[*node].is_outbound_only = self.picker.chance(30);
            self.cluster.hosts[*node].is_diskless = self.picker.chance(15);
        }
        self.cluster.start_first(nodes.len());
        self.use_old_cluster(&nodes);
        if self.picker.chance(30) {
            // The lost cluster then has an epoch of its own.
            let run = self.draw_restore(usize::MAX);
            self.cluster.restore(0, &self.cluster.back_up(0), run).expect("the node is ready");
            self.converge();
        }
        let copied = self.picker.pick(&nodes[1..]);
        let copy = Some((copied, self.cluster.hosts[copied].disk.copy()));

        self.take_offline(absent);
        self.use_old_cluster(founders);
        let backup = self.cluster.back_up(0);
        self.use_old_cluster(founders);
        for node in founders {
            self.cluster.stop(*node, Stop::Wipe);
        }
        self.cluster.run(Duration::from_millis(self.picker.pick(&[100, 5_000, 60_000])));

        let lost_at = self.cluster.now;
        let mut rebuilt = Rebuilt {
            founders: founders.to_vec(),
            expected: Contents::new(),
            uncertain: BTreeSet::new(),
            lost_at,
            copy,
        };
        self.restore_cluster(&backup, &mut rebuilt);
        self.cluster.isolate(&[]);
        for _ in 0..ACTIONS {
            let node = self.picker.pick(&nodes);
            self.act_after_restore(node, &mut rebuilt);
            self.pause();
            self.check_separation(&rebuilt);
        }
        self.heal(&nodes);
        self.check_holds_and_decide(&rebuilt);
    }

    /// Writes and deletes keys, and waits until these nodes have saved the result.
    fn use_old_cluster(&mut self, nodes: &[usize]) {
        for _ in 0..self.picker.between(1, 12) {
            let node = self.picker.pick(nodes);
            let existing: Vec<String> =
                self.contents(node).into_keys().filter(|name| name.starts_with(OLD)).collect();
            match self.picker.between(0, 9) {
                0..3 if existing.len() > 1 => self.cluster.write(node, &key(&existing[0]), None),
                3..5 => self.increment(node, 1_000),
                5 => {
                    let element = text(&self.next_key("element"));
                    self.cluster.change(node, &key("set"), ValidatedChange::Add(element), None);
                }
                _ => drop(self.create(node, OLD)),
            }
        }
        self.increment(nodes[0], 1_000);
        self.cluster.run(Duration::from_secs(3));
    }

    /// Stops some of these nodes, and cuts off the others.
    fn take_offline(&mut self, nodes: &[usize]) {
        self.cluster.isolate(&nodes.iter().map(|node| *node as u32).collect::<Vec<_>>());
        for node in nodes {
            if self.picker.chance(65) {
                let stop = if self.picker.chance(25) { Stop::Wipe } else { self.draw_stop() };
                self.cluster.stop(*node, stop);
            }
        }
    }

    /// Follows the manual. Applications may write before the restore, and a founder may miss it.
    fn restore_cluster(&mut self, backup: &Backup, rebuilt: &mut Rebuilt) {
        for node in &rebuilt.founders {
            self.cluster.start(*node);
        }
        for node in &rebuilt.founders {
            self.cluster.await_first_start(*node);
        }
        for _ in 0..self.picker.pick(&[0, 0, 1, 3]) {
            let node = self.picker.pick(&rebuilt.founders);
            self.write_later_key(node, rebuilt);
            self.pause();
        }
        if rebuilt.founders.len() > 1 && self.picker.chance(30) {
            self.cluster.stop(1, Stop::Shutdown);
            self.count("founder missed the restore");
        }
        if self.picker.chance(20) {
            let writes_max = self.picker.between(0, 3) as usize;
            let run = self.draw_restore(writes_max);
            if self.cluster.restore(0, backup, run).is_err() {
                self.count("interrupted restore");
            }
        }
        let run = self.draw_restore(usize::MAX);
        self.cluster.restore(0, backup, run).expect("the node is ready");
        self.cluster.commit(0);
        rebuilt.expected.extend(contents_of(backup));
    }

    fn write_later_key(&mut self, node: usize, rebuilt: &mut Rebuilt) {
        let name = self.create(node, "later");
        self.cluster.commit(node);
        // Only the first node is certain to keep its disk and to belong to the rebuilt cluster.
        if node != 0 {
            rebuilt.uncertain.insert(name.clone());
        }
        rebuilt.expected.insert(name.clone(), format!("\"{name}\""));
    }

    fn write_on_old_node(&mut self, node: usize, rebuilt: &mut Rebuilt) {
        let name = self.create(node, OLD);
        // The write of a new process is a later write. An empty node may receive it without any old data, and pass it on.
        if self.cluster.agent(node).engine().config().generation.0 >= rebuilt.lost_at.as_micros() / 1_000 {
            rebuilt.uncertain.insert(name.clone());
            rebuilt.expected.insert(name.clone(), format!("\"{name}\""));
        }
    }

    /// Starts a node whose seeds include the first one, even if that is down. An empty machine without such a seed, which the
    /// rebuilt cluster has never met, would begin a cluster of its own.
    fn start_after_restore(&mut self, node: usize) {
        if node == 0 || self.cluster.is_running(0) || self.cluster.hosts[node].is_outbound_only {
            return self.cluster.start(node);
        }
        let mut seeds = self.cluster.running();
        seeds.retain(|seed| !self.cluster.hosts[*seed].is_outbound_only);
        seeds.push(0);
        self.cluster.start_with_seeds(node, &seeds);
    }

    fn act_after_restore(&mut self, node: usize, rebuilt: &mut Rebuilt) {
        if !self.cluster.is_running(node) {
            return self.start_after_restore(node);
        }
        let is_writable = self.cluster.accepts_requests(node);
        match self.picker.between(0, 99) {
            0..30 if is_writable && self.has_old_data(node, rebuilt) => self.write_on_old_node(node, rebuilt),
            0..30 if is_writable => self.write_later_key(node, rebuilt),
            30..45 if self.cluster.accepts_requests(0) => {
                self.increment(0, 1);
                self.cluster.commit(0);
                let count = rebuilt.expected.get_mut(COUNTER).expect("the backup has the counter");
                *count = (count.parse::<i64>().expect("a number") + 1).to_string();
            }
            45..60 => self.disturb_network(),
            60..75 => {
                let stop = self.draw_stop();
                self.cluster.stop(node, stop);
            }
            75..85 if node != 0 => self.cluster.stop(node, Stop::Wipe),
            85..90 => {
                if let Some((owner, disk)) = rebuilt.copy.take() {
                    self.cluster.replace_disk(owner, disk);
                    self.count("copied disk");
                }
            }
            _ => {}
        }
    }
}
