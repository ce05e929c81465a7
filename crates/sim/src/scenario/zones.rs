//! The division of nodes into zones.

use super::{Act, ScenarioError, Timed};
use std::ops::Range;

/// Returns the nodes of a zone, or an error if it has none. `sizes` is that of [`Act::Zones`], and empty without zones.
pub(crate) fn nodes_of_zone(zone: u32, sizes: &[u32], nodes: u32) -> Result<Range<u32>, ScenarioError> {
    if sizes.is_empty() {
        return Err(ScenarioError::NoZones);
    }
    let start_of = |zone: usize| match sizes.get(..zone) {
        Some(earlier) => earlier.iter().fold(0, |sum: u32, size| sum.saturating_add(*size)).min(nodes),
        None => nodes,
    };
    let range = start_of(zone as usize)..start_of((zone as usize).saturating_add(1));
    if range.is_empty() {
        let last = (0..=sizes.len()).take_while(|zone| start_of(*zone) < nodes).count() - 1;
        return Err(ScenarioError::NoSuchZone { zone, last: last as u32 });
    }
    Ok(range)
}

/// Checks that each action refers only to zones that exist at its time.
pub(super) fn check_zones_exist(acts: &[Timed], nodes: u32) -> Result<(), ScenarioError> {
    let mut in_order: Vec<(usize, &Timed)> = acts.iter().enumerate().collect();
    rumormill_core::sort::sort_by(&mut in_order, |(_, a), (_, b)| a.at_us.cmp(&b.at_us));
    let mut current_sizes: &[u32] = &[];
    for (index, timed) in in_order {
        let zones = match &timed.act {
            Act::Zones { sizes, .. } => {
                current_sizes = sizes;
                continue;
            }
            Act::CutZone { zone } => [*zone, *zone],
            Act::ZoneLatency { a, b, .. } => [*a, *b],
            _ => continue,
        };
        for zone in zones {
            let outcome = nodes_of_zone(zone, current_sizes, nodes);
            outcome.map_err(|why| ScenarioError::Act { index, why: Box::new(why) })?;
        }
    }
    Ok(())
}
