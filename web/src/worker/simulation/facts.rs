//! Collects the facts for a recording of the Lab from the simulator's own record of each write.

use crate::protocol::Operation;
use crate::protocol::operation::is_write;
use crate::worker::recording::file::NodeFacts;
use crate::worker::simulation::run::Run;
use rumormill_api::FactList;
use rumormill_core::Instant;
use rumormill_core::sort::{sort, sort_by};
use rumormill_core::store::{ChangeCause, Fact, FactRecord, Key};
use rumormill_sim::Sim;

/// The arrival of the write with this `number` on `node`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Receipt {
    at: Instant,
    number: u64,
    node: u32,
    from: u32,
}

/// The receipts of a run so far. The simulator must keep the watches of all writes.
#[derive(Debug, Default)]
pub(super) struct FactLog {
    /// The receipts, oldest first.
    receipts: Vec<Receipt>,
    /// The numbers of the writes that are deletes.
    deletes: Vec<u64>,
}

impl FactLog {
    /// Applies an operation to `run`.
    pub(super) fn perform(&mut self, run: &mut Run, operation: &Operation) -> Result<(), String> {
        // The simulator reports no receipts for a node that has stopped.
        if !is_write(operation) {
            self.collect(&run.sim);
        }
        let latest = |run: &Run| run.sim.latest().map(|watch| watch.number);
        let before = latest(run);
        run.perform(operation)?;
        if matches!(operation, Operation::Delete { .. }) && latest(run) != before {
            self.deletes.extend(latest(run));
        }
        Ok(())
    }

    fn collect(&mut self, sim: &Sim) {
        for watch in sim.watches() {
            let receipts = (0..).zip(watch.iter()).filter_map(|(node, delivery)| Some((node, delivery?)));
            self.receipts.extend(receipts.map(|(node, delivery)| Receipt {
                at: delivery.at,
                number: watch.number,
                node,
                from: delivery.from,
            }));
        }
        sort(&mut self.receipts);
        self.receipts.dedup();
    }

    /// Returns the facts of each node: a change for each of its own writes, and all its receipts.
    pub(super) fn finish(mut self, sim: &Sim) -> Vec<NodeFacts> {
        self.collect(sim);
        let watches: Vec<_> = sim.watches().collect();
        let mut nodes: Vec<_> =
            sim.iter().map(|node| NodeFacts { node: node.id.clone(), facts: FactList::default() }).collect();
        for watch in &watches {
            let (Ok(key), Some(place)) = (Key::new(&watch.key), &watch.place) else { continue };
            let cause =
                if self.deletes.contains(&watch.number) { ChangeCause::Delete } else { ChangeCause::Write };
            let write = Some((watch.writer.clone(), watch.sequence));
            let fact = Fact::Changed { key, kind: place.kind(), cause, write, from: None };
            nodes[watch.node as usize].facts.records.push(FactRecord::new(watch.at, fact));
        }
        for Receipt { at, number, node, from } in self.receipts {
            let Ok(index) = watches.binary_search_by_key(&number, |watch| watch.number) else { continue };
            let writer = watches[index].writer.clone();
            let sequence = watches[index].sequence;
            let from = (from != node).then(|| sim.node(from).id.clone());
            let fact = Fact::Applied { writer, first: sequence, last: sequence, from };
            nodes[node as usize].facts.records.push(FactRecord::new(at, fact));
        }
        for node in &mut nodes {
            sort_by(&mut node.facts.records, |a, b| a.at.cmp(&b.at));
        }
        nodes
    }
}
