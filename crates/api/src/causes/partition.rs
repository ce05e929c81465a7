//! Recognises partitions that have healed.
//!
//! One side cannot tell a partition from a crash or a frozen process. The proof is that two nodes had lost
//! contact with each other at the same time, and that both returned without a restart.

use super::model::{Input, REFUTATION_US, Record, Symptom, distinct, is_browser_tab};
use rumormill_core::NodeId;
use rumormill_core::sort::sort_by;

/// Time after healing in which outdated rumors can still mark a node as down, in microseconds.
const SETTLING_US: u64 = 10_000_000;

/// A period in microseconds since the Unix epoch.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Period {
    since_us: u64,
    until_us: u64,
}

impl Period {
    fn of(record: &Record) -> Self {
        Self { since_us: record.view.since_us, until_us: record.view.until_us.unwrap_or(u64::MAX) }
    }

    fn intersection(self, other: Self) -> Self {
        Self { since_us: self.since_us.max(other.since_us), until_us: self.until_us.min(other.until_us) }
    }

    fn length_us(self) -> u64 {
        self.until_us.saturating_sub(self.since_us)
    }
}

/// Two nodes that had lost contact with each other throughout a period.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct MutualOutage<'a> {
    period: Period,
    witnesses: [&'a NodeId; 2],
}

#[derive(Debug)]
pub(super) struct Partition {
    /// The nodes of each side, with the larger side first.
    pub(super) sides: [Vec<NodeId>; 2],
    period: Period,
}

impl Partition {
    /// Returns `true` if the partition caused a symptom.
    pub(super) fn explains(&self, symptom: &Symptom) -> bool {
        let (Some(since_us), Some(until_us)) = (symptom.since_us, symptom.until_us) else { return false };
        symptom.then.as_deref() == Some("alive") && self.covers(&symptom.node, Period { since_us, until_us })
    }

    /// Returns `true` if all symptoms were on one side, and overlapped the partition.
    pub(super) fn confines(&self, symptoms: &[Symptom]) -> bool {
        let overlaps = |symptom: &Symptom| {
            symptom.since_us < Some(self.period.until_us) && symptom.until_us > Some(self.period.since_us)
        };
        let contains_all = |side: &Vec<NodeId>| symptoms.iter().all(|symptom| side.contains(&symptom.node));
        symptoms.iter().all(overlaps) && self.sides.iter().any(contains_all)
    }

    fn covers(&self, node: &NodeId, period: Period) -> bool {
        period.until_us >= self.period.since_us
            && period.since_us <= self.period.until_us.saturating_add(SETTLING_US)
            && self.sides.iter().any(|side| side.contains(node))
    }
}

/// Returns the partitions that the records prove, longest first.
pub(super) fn find(input: &Input<'_>) -> Vec<Partition> {
    let is_outage = |record: &&Record| record.is_lost_contact();
    let witnesses = distinct(input.reconnections.iter().map(|record| &record.witness).collect());
    let mut outages: Vec<&Record> = input.reconnections.iter().filter(is_outage).collect();
    outages.retain(|record| witnesses.contains(&&record.view.node));
    let mut proofs = Vec::new();
    for a in outages.iter().filter(|record| record.witness < record.view.node) {
        for b in outages.iter().filter(|b| b.witness == a.view.node && b.view.node == a.witness) {
            let period = Period::of(a).intersection(Period::of(b));
            // A node that wakes from a freeze briefly suspects the peers that have marked it as down.
            if period.length_us() >= REFUTATION_US {
                proofs.push(MutualOutage { period, witnesses: [&a.witness, &b.witness] });
            }
        }
    }
    sort_by(&mut proofs, |a, b| b.period.length_us().cmp(&a.period.length_us()).then(a.cmp(b)));
    let mut partitions: Vec<Partition> = Vec::new();
    for proof in proofs {
        if !partitions.iter().any(|known| known.covers(proof.witnesses[0], proof.period)) {
            partitions.push(Partition { sides: sides(&proof, input), period: proof.period });
        }
    }
    partitions
}

/// Assigns each node to the witness that lost contact with it for the shorter time.
fn sides(proof: &MutualOutage<'_>, input: &Input<'_>) -> [Vec<NodeId>; 2] {
    let overlap_us = |record: &Record| Period::of(record).intersection(proof.period).length_us();
    let relevant: Vec<&Record> = input.reconnections.iter().filter(|record| overlap_us(record) > 0).collect();
    let mut sides = [Vec::new(), Vec::new()];
    let mut absent = Vec::new();
    for node in distinct(relevant.iter().map(|record| &record.view.node).collect()) {
        let [first_us, second_us] = proof.witnesses.map(|witness| {
            let own =
                relevant.iter().filter(|record| record.witness == *witness && record.view.node == *node);
            own.map(|record| overlap_us(record)).max().unwrap_or(0)
        });
        if first_us.min(second_us) > proof.period.length_us() / 2 {
            absent.push(node);
        } else if first_us != second_us {
            sides[usize::from(first_us > second_us)].push(node.clone());
        }
    }
    if sides[0].len() < sides[1].len() {
        sides.swap(0, 1);
    }
    // A small side takes long to probe all other nodes. The nodes that it missed belong to the larger side.
    for member in input.members.iter().filter(|member| member.status.is_active() && !is_browser_tab(member)) {
        // The generation of a native node is its start time in milliseconds.
        let was_running = member.generation.0 <= proof.period.since_us / 1_000;
        if was_running && !sides[1].contains(&member.id) && !absent.contains(&&member.id) {
            sides[0].push(member.id.clone());
        }
    }
    sides.map(distinct)
}
