//! Computes the layout of the zone view, which groups nodes by network zone. The user can drag a node out of
//! its zone, which adds latency in proportion to the distance.

use crate::draw::layout::Point;
use crate::draw::zones::{Discs, Outlier, Zones};
use crate::format::{nodes, span};
use crate::protocol::Operation;
use crate::protocol::operation::ZONE_LATENCY_US;
use crate::viewer::model::state::Viewer;

/// A node that is dragged out of its zone gains `RADIUS_US` of latency for each zone radius of distance, up
/// to `AWAY_MAX_US`.
const RADIUS_US: f32 = 600_000.0;
const AWAY_MAX_US: u64 = 2_000_000;

/// Returns the index of the zone that contains `node`. Zones are filled in node order with the node counts in
/// `sizes`, and any remaining nodes form an additional zone.
fn zone_of(node: u32, sizes: &[u32]) -> usize {
    let mut end = 0;
    let is_behind = |size: &&u32| {
        end = size.saturating_add(end);
        end <= node
    };
    sizes.iter().take_while(is_behind).count()
}

impl Viewer {
    /// Returns the current number of nodes in each zone, and the latency between zones in microseconds.
    pub fn zone_sizes(&self) -> (&[u32], u64) {
        let set = self.applied_operations().filter_map(|operation| match operation {
            Operation::Zones { sizes, latency_us } => Some((sizes.as_slice(), *latency_us)),
            _ => None,
        });
        set.last().unwrap_or((&[], ZONE_LATENCY_US))
    }

    pub fn zone_count(&self) -> usize {
        zone_of(self.nodes().saturating_sub(1), self.zone_sizes().0) + 1
    }

    /// Returns the index of each node's zone.
    pub fn zone_by_node(&self) -> Vec<usize> {
        let (sizes, _) = self.zone_sizes();
        (0..self.nodes()).map(|node| zone_of(node, sizes)).collect()
    }

    /// Returns the zones to draw. If the user is dragging a node, `moving` is the `Move` operation that
    /// releasing it would apply.
    pub fn zones(&self, moving: Option<&Operation>) -> Zones {
        let (_, latency_us) = self.zone_sizes();
        let zones = self.zone_by_node();
        let count = self.zone_count();
        let title = |zone: usize| {
            let nodes = nodes(zones.iter().filter(|other| **other == zone).count() as u32);
            match count {
                1 => [nodes, String::new()],
                _ => [format!("zone z{zone}, {nodes}"), format!("{} to other zones", span(latency_us))],
            }
        };
        let mut moves = vec![(0, 0); zones.len()];
        for operation in self.applied_operations().chain(moving) {
            if let Operation::Move { node, away_us, degrees } = *operation
                && let Some(last) = moves.get_mut(node as usize)
            {
                *last = (away_us, degrees);
            }
        }
        let moved = moves.into_iter().enumerate().filter(|(_, (away_us, _))| *away_us > 0);
        let outliers = moved.map(|(node, (away_us, degrees))| Outlier {
            node,
            angle: f32::from(degrees).to_radians(),
            distance: 1.0 + away_us as f32 / RADIUS_US,
            label: format!("+{} ms", away_us / 1_000),
        });
        Zones { titles: (0..count).map(title).collect(), of_nodes: zones, outliers: outliers.collect() }
    }

    /// Returns the `Move` operation for dragging `node` to the position `at`. The further the node is outside
    /// its zone, the more latency it gains. Inside its zone, it has no extra latency.
    pub fn move_to(&self, node: u32, at: Point, discs: &Discs) -> Option<Operation> {
        if node >= self.nodes() {
            return None;
        }
        let center = *discs.centers.get(zone_of(node, self.zone_sizes().0))?;
        let away_us = ((at.distance(center) / discs.radius - 1.0) * RADIUS_US) as u64 / 10_000 * 10_000;
        let degrees = (at.y - center.y).atan2(at.x - center.x).to_degrees().round() as i16;
        Some(Operation::Move { node, away_us: away_us.min(AWAY_MAX_US), degrees })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn zones_fill_in_order_with_remainder_in_extra_zone() {
        assert_eq!([0, 1, 2, 3, 99].map(|node| zone_of(node, &[2, 0, 1])), [0, 0, 2, 3, 3]);
        assert_eq!(zone_of(7, &[]), 0);
    }
}
