//! Reachability and latency between pairs of nodes: partitions, directed cuts, zones and latency overrides.

use crate::latency::Latency;
use rumormill_core::ordered::{Map, Set};
use rumormill_core::{Duration, hash};
use std::ops::RangeInclusive;

#[derive(Debug, Clone, Default)]
pub(crate) struct Paths {
    /// For each node, the number of the partition group that it belongs to. Empty if the network is not
    /// partitioned.
    groups: Vec<u32>,
    /// Pairs of node indices (sender, receiver) for which traffic is blocked in that direction.
    cuts: Set<(u32, u32)>,
    /// Latency overrides, keyed by the sorted pair of nodes.
    latencies: Map<(u32, u32), Latency>,
    /// Number of nodes in each zone. Nodes are assigned to zones in index order, and any remaining nodes form
    /// one more zone.
    zones: Vec<u32>,
    between_zones: Option<Latency>,
    /// Minimum and maximum latency set by `Act::Distances`. Each pair of nodes gets a constant latency from
    /// this range.
    distances: Option<RangeInclusive<Duration>>,
    /// For each node affected by `Act::ReadLate`, the delay with which it reads incoming frames.
    read_delay: Map<u32, Latency>,
    /// For each node affected by `Act::Move`, the latency added to all frames to and from it.
    extra_latency: Map<u32, Duration>,
    /// For each node behind NAT, the number of its router.
    sites: Map<u32, u32>,
    routers: u32,
}

impl Paths {
    pub(crate) fn is_cut(&self, from: u32, to: u32) -> bool {
        let group = |node: u32| self.groups.get(node as usize);
        group(from) != group(to) || self.cuts.contains(&(from, to))
    }

    /// Returns the number of the NAT router that a node is behind.
    pub(crate) fn site(&self, node: u32) -> Option<u32> {
        self.sites.get(&node).copied()
    }

    /// Returns `false` if a NAT router drops connection requests from one node to the other.
    pub(crate) fn can_dial(&self, from: u32, to: u32) -> bool {
        self.site(to).is_none() || self.site(to) == self.site(from)
    }

    pub(super) fn add_site(&mut self, nodes: &[u32]) {
        self.routers += 1;
        for node in nodes {
            self.sites.insert(*node, self.routers);
        }
    }

    pub(crate) fn make_public(&mut self, node: u32) {
        self.sites.remove(&node);
    }

    pub(crate) fn has_cuts(&self) -> bool {
        !self.cuts.is_empty() || !self.groups.is_empty()
    }

    /// Returns the sorted pairs (sender, receiver) for which traffic was cut individually. Pairs that are
    /// separated only by a partition are not included.
    pub(crate) fn cuts(&self) -> impl Iterator<Item = (u32, u32)> {
        self.cuts.iter().copied()
    }

    /// Returns the latency overrides, with the lower node index first.
    pub(crate) fn delayed(&self) -> impl Iterator<Item = (u32, u32, Latency)> {
        self.latencies.iter().map(|(&(a, b), latency)| (a, b, *latency))
    }

    /// Returns the latency between two nodes if it differs from the network's default.
    pub(super) fn latency(&self, a: u32, b: u32) -> Option<Latency> {
        let link = (a.min(b), a.max(b));
        if let Some(latency) = self.latencies.get(&link) {
            return Some(*latency);
        }
        if self.between_zones.is_some() && self.zone(a) != self.zone(b) {
            return self.between_zones;
        }
        let (min, max) = self.distances.clone()?.into_inner();
        let span = max.as_micros() - min.as_micros() + 1;
        let drawn = hash::part("distance", &[u64::from(link.0), u64::from(link.1)]) % span;
        Some(Latency::Fixed(min + Duration::from_micros(drawn)))
    }

    /// Returns the zone of a node, or `None` if there are no zones.
    pub(crate) fn zone(&self, node: u32) -> Option<usize> {
        let mut first = 0;
        let ends = self.zones.iter().map(|size| {
            first += size;
            first
        });
        (!self.zones.is_empty()).then(|| ends.take_while(|end| *end <= node).count())
    }

    pub(crate) fn set_zones(&mut self, sizes: &[u32], latency: Latency) {
        self.zones = sizes.to_vec();
        self.between_zones = Some(latency);
    }

    pub(crate) fn set_distances(&mut self, min: Duration, max: Duration) {
        self.distances = Some(min..=max);
    }

    pub(crate) fn set_extra_latency(&mut self, node: u32, by: Duration) {
        self.extra_latency.insert(node, by);
    }

    /// Returns the additional latency of frames to and from a node.
    pub(super) fn extra_latency(&self, node: u32) -> Duration {
        self.extra_latency.get(&node).copied().unwrap_or_default()
    }

    /// Returns the delay with which a node reads incoming frames, if it has one.
    pub(super) fn read_delay(&self, node: u32) -> Option<Latency> {
        self.read_delay.get(&node).copied()
    }

    pub(super) fn read_late(&mut self, node: u32, by: Option<Latency>) {
        match by {
            Some(by) => self.read_delay.insert(node, by),
            None => self.read_delay.remove(&node),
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

    /// Removes the cuts between two nodes. A partition is unaffected.
    pub(super) fn restore(&mut self, a: u32, b: u32) {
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
