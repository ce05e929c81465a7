//! Reachability and latency between pairs of nodes: partitions, directed cuts, zones and latency overrides.

use crate::latency::Latency;
use crate::scenario::{ScenarioError, zones};
use rumormill_core::ordered::{Map, Set};
use rumormill_core::{Duration, hash};
use std::ops::{Range, RangeInclusive};

#[derive(Debug, Clone, Default)]
pub(crate) struct NetworkPaths {
    /// For each node, the number of the partition group that it belongs to. Empty if the network is not
    /// partitioned.
    partition_group_by_node: Vec<u32>,
    /// Pairs of node indices (sender, receiver) for which traffic is blocked in that direction.
    directed_cuts: Set<(u32, u32)>,
    /// The nodes of each zone that is cut off.
    cut_zones: Vec<Range<u32>>,
    /// Latency overrides, keyed by the sorted pair of nodes.
    latency_overrides: Map<(u32, u32), Latency>,
    /// Number of nodes in each zone. Nodes are assigned to zones in index order, and any remaining nodes form
    /// one more zone.
    zone_sizes: Vec<u32>,
    latency_between_zones: Option<Latency>,
    /// The latencies set by `Act::ZoneLatency`, keyed by the sorted pair of zones.
    latency_by_zones: Map<(usize, usize), Latency>,
    /// Minimum and maximum latency set by `Act::Distances`. Each pair of nodes gets a constant latency from
    /// this range.
    pair_latency_range: Option<RangeInclusive<Duration>>,
    /// For each node affected by `Act::ReadLate`, the delay with which it reads incoming frames.
    read_delay_by_node: Map<u32, Latency>,
    /// For each node affected by `Act::Move`, the latency added to all frames to and from it.
    extra_latency_by_node: Map<u32, Duration>,
    /// For each node behind NAT, the number of its router.
    nat_router_by_node: Map<u32, u32>,
    nat_router_count: u32,
}

impl NetworkPaths {
    pub(crate) fn is_cut(&self, from: u32, to: u32) -> bool {
        let group = |node: u32| self.partition_group_by_node.get(node as usize);
        group(from) != group(to)
            || self.directed_cuts.contains(&(from, to))
            || self.cut_zones.iter().any(|zone| zone.contains(&from) != zone.contains(&to))
    }

    /// Returns the number of the NAT router that a node is behind.
    pub(crate) fn nat_router_of(&self, node: u32) -> Option<u32> {
        self.nat_router_by_node.get(&node).copied()
    }

    /// Returns `false` if a NAT router drops connection requests from one node to the other.
    pub(crate) fn can_dial(&self, from: u32, to: u32) -> bool {
        self.nat_router_of(to).is_none() || self.nat_router_of(to) == self.nat_router_of(from)
    }

    pub(super) fn put_behind_nat(&mut self, nodes: &[u32]) {
        self.nat_router_count += 1;
        for node in nodes {
            self.nat_router_by_node.insert(*node, self.nat_router_count);
        }
    }

    pub(crate) fn remove_from_nat(&mut self, node: u32) {
        self.nat_router_by_node.remove(&node);
    }

    pub(crate) fn has_cuts(&self) -> bool {
        !self.directed_cuts.is_empty()
            || !self.partition_group_by_node.is_empty()
            || !self.cut_zones.is_empty()
    }

    /// Returns the sorted pairs (sender, receiver) for which traffic was cut individually. Pairs that are
    /// separated only by a partition are not included.
    pub(crate) fn directed_cuts(&self) -> impl Iterator<Item = (u32, u32)> {
        self.directed_cuts.iter().copied()
    }

    /// Returns the latency overrides, with the lower node index first.
    pub(crate) fn latency_overrides(&self) -> impl Iterator<Item = (u32, u32, Latency)> {
        self.latency_overrides.iter().map(|(&(a, b), latency)| (a, b, *latency))
    }

    /// Returns the latency between two nodes if it differs from the network's default.
    pub(super) fn non_default_latency(&self, a: u32, b: u32) -> Option<Latency> {
        let link = (a.min(b), a.max(b));
        if let Some(latency) = self.latency_overrides.get(&link) {
            return Some(*latency);
        }
        if let Some(zones) = self.zone_of(link.0).zip(self.zone_of(link.1)) {
            if let Some(latency) = self.latency_by_zones.get(&zones) {
                return Some(*latency);
            }
            if zones.0 != zones.1 {
                return self.latency_between_zones;
            }
        }
        let (min, max) = self.pair_latency_range.clone()?.into_inner();
        let span = max.as_micros() - min.as_micros() + 1;
        let drawn = hash::part("distance", &[u64::from(link.0), u64::from(link.1)]) % span;
        Some(Latency::Fixed(min + Duration::from_micros(drawn)))
    }

    /// Returns the zone of a node, or `None` if there are no zones.
    pub(crate) fn zone_of(&self, node: u32) -> Option<usize> {
        let mut first = 0;
        let ends = self.zone_sizes.iter().map(|size| {
            first += size;
            first
        });
        (!self.zone_sizes.is_empty()).then(|| ends.take_while(|end| *end <= node).count())
    }

    pub(crate) fn set_zones(&mut self, sizes: &[u32], latency: Latency) {
        self.zone_sizes = sizes.to_vec();
        self.latency_between_zones = Some(latency);
        self.latency_by_zones = Map::new();
    }

    /// Returns the nodes of a zone in a cluster of `nodes` nodes, or an error if it has none.
    pub(crate) fn nodes_of_zone(&self, zone: u32, nodes: u32) -> Result<Range<u32>, ScenarioError> {
        zones::nodes_of_zone(zone, &self.zone_sizes, nodes)
    }

    pub(crate) fn set_zone_latency(&mut self, a: usize, b: usize, latency: Latency) {
        self.latency_by_zones.insert((a.min(b), a.max(b)), latency);
    }

    pub(super) fn cut_off(&mut self, zone: Range<u32>) {
        if !self.cut_zones.contains(&zone) {
            self.cut_zones.push(zone);
        }
    }

    /// Returns the nodes outside the largest group of the partition. Of equally large groups, the last one counts.
    pub(crate) fn partitioned_minority(&self) -> Vec<u32> {
        let groups = &self.partition_group_by_node;
        let mut sizes = vec![0_u32; groups.iter().max().map_or(0, |last| *last as usize + 1)];
        for group in groups {
            sizes[*group as usize] += 1;
        }
        let largest = (0..sizes.len() as u32).max_by_key(|group| sizes[*group as usize]);
        (0..).zip(groups).filter(|(_, group)| Some(**group) != largest).map(|(node, _)| node).collect()
    }

    pub(crate) fn set_pair_latency_range(&mut self, min: Duration, max: Duration) {
        self.pair_latency_range = Some(min..=max);
    }

    pub(crate) fn set_extra_latency(&mut self, node: u32, by: Duration) {
        self.extra_latency_by_node.insert(node, by);
    }

    /// Returns the additional latency of frames to and from a node.
    pub(super) fn extra_latency(&self, node: u32) -> Duration {
        self.extra_latency_by_node.get(&node).copied().unwrap_or_default()
    }

    /// Returns the delay with which a node reads incoming frames, if it has one.
    pub(super) fn read_delay(&self, node: u32) -> Option<Latency> {
        self.read_delay_by_node.get(&node).copied()
    }

    pub(super) fn set_read_delay(&mut self, node: u32, by: Option<Latency>) {
        match by {
            Some(by) => self.read_delay_by_node.insert(node, by),
            None => self.read_delay_by_node.remove(&node),
        };
    }

    pub(super) fn partition(&mut self, groups: &[Vec<u32>], nodes: u32) {
        self.partition_group_by_node = vec![groups.len() as u32; nodes as usize];
        for (number, group) in (0..).zip(groups) {
            for &node in group {
                self.partition_group_by_node[node as usize] = number;
            }
        }
    }

    pub(super) fn cut_one_way(&mut self, from: u32, to: u32) {
        self.directed_cuts.insert((from, to));
    }

    /// Removes the cuts between two nodes. A partition is unaffected.
    pub(super) fn restore_path(&mut self, a: u32, b: u32) {
        self.directed_cuts.remove(&(a, b));
        self.directed_cuts.remove(&(b, a));
    }

    pub(super) fn restore_all_paths(&mut self) {
        self.partition_group_by_node.clear();
        self.directed_cuts.clear();
        self.cut_zones.clear();
    }

    pub(super) fn set_latency_override(&mut self, a: u32, b: u32, latency: Option<Latency>) {
        let link = (a.min(b), a.max(b));
        match latency {
            Some(latency) => self.latency_overrides.insert(link, latency),
            None => self.latency_overrides.remove(&link),
        };
    }
}
