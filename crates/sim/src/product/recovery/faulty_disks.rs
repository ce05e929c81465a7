//! A running cluster keeps its durable writes through failing, stalled and copied disks, and no restore into it holds
//! a node back.

use super::run::Run;
use crate::product::cluster::{Disk, DiskFault, Stop};
use crate::product::support::{key, text};
use rumormill_agent::backup::Backup;
use rumormill_agent::keys::write::ValidatedChange;
use rumormill_core::Duration;
use std::sync::mpsc::Receiver;

const ACTIONS: usize = 60;

/// The time within which a node reports a stalled commit.
const REPORT_TIME: Duration = Duration::from_secs(7);

struct DurableWrite {
    key: String,
    node: usize,
    /// The node's number of lost disks at the time.
    wipe_count: u64,
    is_saved: Receiver<bool>,
}

#[derive(Default)]
struct Records {
    durable_writes: Vec<DurableWrite>,
    /// An earlier state of a node's disk.
    snapshot: Option<(usize, Disk)>,
    backup: Backup,
}

impl Run {
    pub(super) fn use_faulty_disks(&mut self) {
        let nodes = self.nodes();
        self.cluster.start_first(nodes.len());
        let first_writer = self.picker.pick(&nodes);
        let first_key = self.create(first_writer, "first");
        self.converge();
        self.cluster.run(Duration::from_millis(200));

        let mut records = Records::default();
        for _ in 0..ACTIONS {
            let node = self.picker.pick(&nodes);
            if !self.cluster.is_running(node) {
                self.cluster.start(node);
            } else if self.cluster.accepts_requests(node) {
                self.act_on_faulty_disk(node, &first_key, &mut records);
            }
            self.pause();
        }
        self.heal(&nodes);
        self.cluster.run(REPORT_TIME);
        let contents = self.converge();
        assert!(!self.cluster.has_held_node, "an ordinary run has held a node back");
        for write in records.durable_writes {
            let has_disk = self.cluster.hosts[write.node].wipe_count == write.wipe_count;
            if has_disk && write.is_saved.try_recv() == Ok(true) {
                assert!(contents.contains_key(&write.key), "the durable write of {} is lost", write.key);
                self.count("durable write");
            }
        }
        for node in nodes {
            assert!(
                !self.cluster.has_open_incident(node, node, "disk-fault"),
                "n{node} blames a healthy disk"
            );
        }
    }

    fn act_on_faulty_disk(&mut self, node: usize, first_key: &str, records: &mut Records) {
        match self.picker.between(0, 99) {
            0..40 => {
                let name = self.next_key("durable");
                let change = ValidatedChange::Set(text(&name), None);
                let acks = self.picker.pick(&[None, Some(1), Some(2)]);
                let is_saved = self.cluster.write_confirmed(node, &key(&name), change, true, acks);
                let wipe_count = self.cluster.hosts[node].wipe_count;
                records.durable_writes.push(DurableWrite { key: name, node, wipe_count, is_saved });
            }
            40..48 => self.break_disk(node),
            48..60 => self.cluster.set_disk_fault(node, None),
            60..70 => {
                let stop = self.draw_stop();
                self.cluster.stop(node, stop);
            }
            70..73 => self.cluster.stop(node, Stop::Wipe),
            73..80 => match records.snapshot.take() {
                Some((owner, disk)) => {
                    self.cluster.replace_disk(owner, disk);
                    self.count("disk rolled back");
                }
                None => records.snapshot = Some((node, self.cluster.hosts[node].disk.copy())),
            },
            80..88 => self.disturb_network(),
            88..93 => records.backup = self.cluster.back_up(node),
            // A restore on a node that has lost all data is a rebuild.
            _ if self.contents(node).contains_key(first_key) && !records.backup.keys.is_empty() => {
                let run = self.draw_restore(usize::MAX);
                self.cluster.restore(node, &records.backup, run).expect("the node is ready");
                self.count("restore into a running cluster");
            }
            _ => {}
        }
    }

    fn break_disk(&mut self, node: usize) {
        let fault = self.picker.pick(&[DiskFault::Failing, DiskFault::Stalled]);
        self.cluster.set_disk_fault(node, Some(fault));
        if self.picker.chance(50) {
            self.create(node, "unsaved");
            self.cluster.run(REPORT_TIME);
            assert!(self.cluster.has_open_incident(node, node, "disk-fault"), "n{node} hides {fault:?}");
            assert_eq!(self.cluster.agent(node).check_ready(), Ok(()));
            self.count(&format!("{fault:?} disk"));
        }
    }
}
