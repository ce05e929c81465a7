//! Tracks the propagation of a write: which nodes have it, when and from which peer they received it, and
//! over how many hops. Tracking does not affect the simulation.

use rumormill_core::id::Writer;
use rumormill_core::store::EntryKey;
use rumormill_core::{Cause, Engine, Instant, MessageKind, Store};

/// Describes how a node received a write.
#[non_exhaustive]
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Delivery {
    /// Simulated time at which the node received the write.
    pub at: Instant,
    /// Number of network hops that the write took from the writing node to this node. 0 at the writing node.
    pub hops: u32,
    /// Index of the peer that sent the write to this node. At the writing node, this is the node's own index.
    pub from: u32,
    /// Kind and cause of the message that carried the write. `None` at the writing node.
    pub by: Option<(MessageKind, Cause)>,
}

/// The traffic of a whole cluster in some period.
#[non_exhaustive]
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Cost {
    /// Number of messages of all kinds.
    pub messages: u64,
    /// Number of rumors and deltas.
    pub payload_messages: u64,
    /// Size of all messages.
    pub bytes: u64,
}

/// The first moment at which all running nodes had a write. A node that loses the write later does not change it.
#[non_exhaustive]
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Completion {
    /// Simulated time of that moment.
    pub at: Instant,
    /// Maximum number of hops over which the write had reached a node.
    pub hops: u32,
    /// The cluster's traffic from the write until then.
    pub cost: Cost,
}

/// A write and the record of its propagation.
#[non_exhaustive]
#[derive(Debug, Clone)]
pub struct Watch {
    /// Position of this write among all writes of the simulation, starting at 1.
    pub number: u64,
    /// Index of the node that made the write.
    pub node: u32,
    /// Writer ID (node name and generation) under which the write was made.
    pub writer: Writer,
    /// Sequence number of the write. Each writer numbers its own writes consecutively.
    pub sequence: u32,
    /// Identifies the store entry that the write changed, such as a register or one element of a set.
    pub place: Option<EntryKey>,
    /// The key that was written.
    pub key: String,
    /// Simulated time of the write.
    pub at: Instant,
    /// For each node, when and from which peer it last received the write. An entry is kept when its node
    /// loses its data, because messages in which that node forwarded the write may still be in flight.
    delivery_by_node: Vec<Option<Delivery>>,
    /// Entries of `delivery_by_node` that were replaced because the node lost its data and received the write
    /// again. Each is paired with the node's index, oldest first.
    replaced_deliveries: Vec<ReplacedDelivery>,
    has_write_by_node: Vec<bool>,
    informed_node_count: u32,
    hops_max: u32,
    /// The cluster's traffic before the write.
    sent_before: Cost,
    completion: Option<Completion>,
}

#[derive(Debug, Clone)]
struct ReplacedDelivery {
    node: u32,
    delivery: Delivery,
}

impl Watch {
    pub(crate) fn for_latest_write(
        number: u64,
        key: &str,
        node: u32,
        engine: &Engine<Store>,
        now: Instant,
        nodes: u32,
        sent_before: Cost,
    ) -> Self {
        let writer = engine.state().writer().clone();
        let sequence = engine.state().sequence();
        let place = engine.state().place(&writer, sequence).cloned();
        let mut delivery_by_node = vec![None; nodes as usize];
        let mut has_write = vec![false; nodes as usize];
        delivery_by_node[node as usize] = Some(Delivery { at: now, hops: 0, from: node, by: None });
        has_write[node as usize] = true;
        let key = key.into();
        let replaced_deliveries = Vec::new();
        Self {
            number,
            node,
            writer,
            sequence,
            place,
            key,
            at: now,
            delivery_by_node,
            replaced_deliveries,
            has_write_by_node: has_write,
            informed_node_count: 1,
            hops_max: 0,
            sent_before,
            completion: None,
        }
    }

    /// Returns how a node received the write, or `None` if the node does not have it.
    pub fn delivery(&self, node: u32) -> Option<Delivery> {
        self.has_write_by_node
            .get(node as usize)
            .filter(|has_write| **has_write)
            .and_then(|_| self.delivery_by_node[node as usize])
    }

    /// Returns the nodes through which the write travelled from the writing node to `node`. Each element is a
    /// node index, with when and from which peer that node received the write.
    ///
    /// The result is empty if `node` does not have the write. An intermediate node may since have lost its
    /// data and received the write again. Its element still describes the delivery that it forwarded.
    pub fn path(&self, node: u32) -> Vec<(u32, Delivery)> {
        let mut path = Vec::new();
        let mut next = self.delivery(node).map(|delivery| (node, delivery));
        while let Some((node, delivery)) = next {
            path.push((node, delivery));
            let replaced_deliveries =
                self.replaced_deliveries.iter().filter(|replaced| replaced.node == delivery.from);
            let mut of_sender = replaced_deliveries
                .map(|replaced| replaced.delivery)
                .chain(self.delivery_by_node[delivery.from as usize]);
            let previous =
                of_sender.rfind(|earlier| earlier.hops < delivery.hops && earlier.at <= delivery.at);
            next = previous.map(|earlier| (delivery.from, earlier));
        }
        path.reverse();
        path
    }

    /// Returns the number of running nodes that have the write.
    pub fn informed(&self) -> u32 {
        self.informed_node_count
    }

    /// Returns the maximum number of hops over which the write reached a node.
    pub fn hops_max(&self) -> u32 {
        self.hops_max
    }

    /// Returns the first moment at which all running nodes had the write, if there has been one.
    pub fn completion(&self) -> Option<Completion> {
        self.completion
    }

    /// Returns the part of the run's traffic `sent` that has followed the write.
    pub(crate) fn cost(&self, sent: Cost) -> Cost {
        Cost {
            messages: sent.messages - self.sent_before.messages,
            payload_messages: sent.payload_messages - self.sent_before.payload_messages,
            bytes: sent.bytes - self.sent_before.bytes,
        }
    }

    pub(crate) fn complete_if_everywhere(&mut self, running_count: u32, sent: Cost, now: Instant) {
        if self.completion.is_none() && self.informed_node_count == running_count.max(1) {
            self.completion = Some(Completion { at: now, hops: self.hops_max, cost: self.cost(sent) });
        }
    }

    /// Returns the result of [`Watch::delivery`] for each node, in index order.
    pub fn iter(&self) -> impl Iterator<Item = Option<Delivery>> {
        self.delivery_by_node
            .iter()
            .zip(&self.has_write_by_node)
            .map(|(delivery, has_write)| if *has_write { *delivery } else { None })
    }

    /// Returns `true` if the engine's store reports that it has seen the write.
    pub fn is_seen(&self, engine: &Engine<Store>) -> bool {
        let place = self.place.as_ref();
        place.is_some_and(|place| engine.state().has_seen(&self.writer, self.sequence, place))
    }

    /// Records a delivery if `node` obtained the tracked write from the rumor or delta that it has just
    /// handled. Returns `true` if it did.
    pub(crate) fn record_delivery(
        &mut self,
        node: u32,
        from: u32,
        kind: MessageKind,
        cause: Cause,
        engine: &Engine<Store>,
        now: Instant,
    ) -> bool {
        if self.has_write_by_node[node as usize] || !self.is_seen(engine) {
            return false;
        }
        let hops = self.delivery_by_node[from as usize].map_or(0, |delivery| delivery.hops).saturating_add(1);
        let before = self.delivery_by_node[node as usize].replace(Delivery {
            at: now,
            hops,
            from,
            by: Some((kind, cause)),
        });
        self.replaced_deliveries.extend(before.map(|delivery| ReplacedDelivery { node, delivery }));
        self.has_write_by_node[node as usize] = true;
        self.informed_node_count += 1;
        self.hops_max = self.hops_max.max(hops);
        true
    }

    /// Counts a restarted node as having the tracked write again if its recovered store contains the write.
    /// The time and sender of the original delivery are kept.
    pub(crate) fn on_node_recovered(&mut self, node: u32, engine: &Engine<Store>, now: Instant) {
        if self.is_seen(engine) {
            self.delivery_by_node[node as usize].get_or_insert(Delivery {
                at: now,
                hops: 0,
                from: node,
                by: None,
            });
            self.has_write_by_node[node as usize] = true;
            self.informed_node_count += 1;
        }
    }

    /// Removes a stopped node from the set of nodes that have the tracked write.
    pub(crate) fn on_node_stopped(&mut self, node: u32) {
        let had = std::mem::take(&mut self.has_write_by_node[node as usize]);
        self.informed_node_count -= u32::from(had);
    }
}
