//! Which way through the network is open, and how long it is: partitions, cuts
//! (each way by itself), and links with a latency of their own. What travels
//! is not known here.

use crate::latency::Latency;
use rumormill_core::ordered::{Map, Set};
use rumormill_core::{Duration, hash};

#[derive(Debug, Clone, Default)]
pub(crate) struct Paths {
    /// The group of each node; empty without a partition.
    groups: Vec<u32>,
    /// From whom to whom nothing passes.
    cuts: Set<(u32, u32)>,
    /// By the lesser node and the greater.
    latencies: Map<(u32, u32), Latency>,
    /// How many nodes each zone has, but for the last, and how long it takes from one to another.
    zones: Vec<u32>,
    between_zones: Option<Latency>,
    /// Each two nodes have a latency of their own between these.
    distances: Option<(Duration, Duration)>,
    /// Who reads frames so much after they came.
    late: Map<u32, Latency>,
    /// Who stands so much further from all others.
    away: Map<u32, Duration>,
}

impl Paths {
    pub(crate) fn is_cut(&self, from: u32, to: u32) -> bool {
        let group = |node: u32| self.groups.get(node as usize);
        group(from) != group(to) || self.cuts.contains(&(from, to))
    }

    pub(crate) fn has_cuts(&self) -> bool {
        !self.cuts.is_empty() || !self.groups.is_empty()
    }

    /// From whom to whom nothing passes, in order; the parts of a partition are no such ways.
    pub(crate) fn cuts(&self) -> impl Iterator<Item = (u32, u32)> {
        self.cuts.iter().copied()
    }

    /// The lesser node of each link with a latency of its own, and the greater.
    pub(crate) fn delayed(&self) -> impl Iterator<Item = (u32, u32, Latency)> {
        self.latencies.iter().map(|(&(a, b), latency)| (a, b, *latency))
    }

    /// How long a frame travels between two nodes, if not as everywhere.
    pub(super) fn latency(&self, a: u32, b: u32) -> Option<Latency> {
        let link = (a.min(b), a.max(b));
        let own = self.latencies.get(&link).copied();
        own.or_else(|| self.between_zones.filter(|_| self.zone(a) != self.zone(b))).or_else(|| {
            let (min, max) = self.distances?;
            let span = max.as_micros() - min.as_micros() + 1;
            let drawn = hash::part("distance", &[u64::from(link.0), u64::from(link.1)]) % span;
            Some(Latency::Fixed(min + Duration::from_micros(drawn)))
        })
    }

    /// In which zone a node is, if there are any.
    pub(crate) fn zone(&self, node: u32) -> Option<usize> {
        let mut first = 0;
        let ends = self.zones.iter().map(|size| {
            first += size;
            first
        });
        (!self.zones.is_empty()).then(|| ends.take_while(|end| *end <= node).count())
    }

    pub(crate) fn part_zones(&mut self, sizes: &[u32], latency: Latency) {
        (self.zones, self.between_zones) = (sizes.to_vec(), Some(latency));
    }

    pub(crate) fn part_nodes(&mut self, min: Duration, max: Duration) {
        self.distances = Some((min, max));
    }

    pub(crate) fn move_away(&mut self, node: u32, by: Duration) {
        self.away.insert(node, by);
    }

    /// How much longer frames to and from a node take.
    pub(super) fn away(&self, node: u32) -> Duration {
        self.away.get(&node).copied().unwrap_or_default()
    }

    /// How long after it came a node reads a frame, if not at once.
    pub(super) fn late(&self, node: u32) -> Option<Latency> {
        self.late.get(&node).copied()
    }

    pub(super) fn read_late(&mut self, node: u32, by: Option<Latency>) {
        match by {
            Some(by) => self.late.insert(node, by),
            None => self.late.remove(&node),
        };
    }

    pub(super) fn partition(&mut self, groups: &[Vec<u32>], nodes: u32) {
        self.groups = vec![groups.len() as u32; nodes as usize];
        for (number, group) in (0..).zip(groups) {
            for &node in group {
                self.groups[node as usize] = number;
            }
        }
    }

    pub(super) fn cut(&mut self, from: u32, to: u32) {
        self.cuts.insert((from, to));
    }

    /// Ends what was cut between two nodes, but no partition.
    pub(super) fn mend(&mut self, a: u32, b: u32) {
        self.cuts.remove(&(a, b));
        self.cuts.remove(&(b, a));
    }

    pub(super) fn heal(&mut self) {
        self.groups.clear();
        self.cuts.clear();
    }

    pub(super) fn delay(&mut self, a: u32, b: u32, latency: Option<Latency>) {
        let link = (a.min(b), a.max(b));
        match latency {
            Some(latency) => self.latencies.insert(link, latency),
            None => self.latencies.remove(&link),
        };
    }
}
