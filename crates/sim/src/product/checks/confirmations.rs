//! A response to `durable` or `acks` is true, and a fault of the disk is reported.

use crate::product::cluster::Cluster;
use crate::product::support::node_id;
use rumormill_agent::keys::write::{ChangeError, Condition, ValidatedChange};
use rumormill_agent::request::{ConfirmError, ConfirmedWrite, WriteKey};
use rumormill_core::store::{EntryKey, Key, Store};
use rumormill_core::{Generation, State, Writer};
use std::sync::mpsc;

impl Cluster {
    /// Writes a key, and checks the response when it arrives. The node must accept requests, and the change must succeed.
    ///
    /// The receiver yields `true` if the write is on the node's disk, and nothing if the node stops first.
    pub(crate) fn write_confirmed(
        &mut self,
        node: usize,
        key: &Key,
        change: ValidatedChange,
        is_durable: bool,
        acks: Option<u32>,
    ) -> mpsc::Receiver<bool> {
        let write = WriteKey { key: key.to_string(), change, condition: Condition::Always };
        let writer = self.store(node).writer().clone();
        let sequence = self.store(node).last_write().expect("a store numbers its writes").1 + 1;
        let start_counts: Vec<u64> = self.hosts.iter().map(|host| host.start_count).collect();
        let (sender, receiver) = mpsc::channel();
        let (place_sender, place_receiver) = mpsc::channel::<Option<EntryKey>>();
        let own = writer.clone();
        self.submit(
            node,
            ConfirmedWrite { write, is_durable: Some(is_durable), acks },
            None,
            move |cluster, response| {
                let confirmed = match response {
                    Ok(confirmed) => confirmed,
                    Err(ConfirmError::Change(ChangeError::DiskFailing { .. })) => {
                        assert!(cluster.hosts[node].has_had_disk_fault, "n{node} blames a healthy disk");
                        return assert_eq!(
                            cluster.store(node).place(&own, sequence),
                            None,
                            "n{node} applied a rejected write"
                        );
                    }
                    Err(ConfirmError::Change(ChangeError::NotSaved { .. })) => {
                        return assert!(
                            cluster.hosts[node].has_had_disk_fault,
                            "n{node} blames a healthy disk"
                        );
                    }
                    Err(error) => panic!("n{node}: {error}"),
                };
                // A response without a wait precedes the lookup of the place.
                let place = place_receiver.try_recv().ok().flatten();
                let place = place.or_else(|| cluster.store(node).place(&own, sequence).cloned());
                let Some(place) = place else { return };
                if is_durable {
                    let saved = cluster.saved_store(node);
                    assert!(saved.has_seen(&own, sequence, &place), "n{node} has not saved a durable write");
                }
                let others = (0..cluster.hosts.len()).filter(|other| *other != node);
                let may_have_write = |other: &usize| {
                    let has_stopped = !cluster.is_running(*other)
                        || cluster.hosts[*other].start_count > start_counts[*other];
                    has_stopped || cluster.store(*other).has_seen(&own, sequence, &place)
                };
                let received = confirmed.acks.map_or(0, |acks| acks.received);
                assert!(
                    others.filter(may_have_write).count() >= received as usize,
                    "n{node} reported {received} acks"
                );
                // The caller need not wait.
                let _ = sender.send(is_durable);
            },
        );
        let _ = place_sender.send(self.store(node).place(&writer, sequence).cloned());
        receiver
    }

    /// Returns the store with which a node would start.
    pub(crate) fn saved_store(&self, node: usize) -> Store {
        let writer = Writer { node: node_id(node), generation: Generation(0) };
        Store::load(&self.hosts[node].disk.records, writer, self.options.limits).expect("the store loads")
    }

    pub(crate) fn has_open_incident(&mut self, node: usize, subject: usize, state: &str) -> bool {
        let incidents = self.process_mut(node).agent.incidents().incidents;
        let mut open = incidents.iter().filter(|incident| incident.until_us.is_none());
        open.any(|incident| incident.node == node_id(subject) && incident.state == state)
    }
}
