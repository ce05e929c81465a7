//! Draws the fleet, the bundle and the conditions of one run.

use super::setup::{Kind, Layout};
use crate::product::site::Flaw;
use crate::swarm::picker::Picker;
use rumormill_core::Duration;

/// Each run enables a random subset of these.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Condition {
    /// Machines are off when the deployment starts, and boot together or one by one.
    Boot,
    /// Machines are degraded or down throughout the run.
    Broken,
    /// A dependency of all services fails for some seconds.
    Outage,
    Maintenance,
    /// Machines lose their power, or their `sync` is killed.
    Crash,
}

const CONDITIONS: [Condition; 5] =
    [Condition::Boot, Condition::Broken, Condition::Outage, Condition::Maintenance, Condition::Crash];

#[derive(Debug)]
pub(super) struct Plan {
    pub(super) layout: Layout,
    pub(super) conditions: Vec<Condition>,
    /// The flaw that the bundle has on every machine. One that breaks the uplink affects only the machines that share theirs.
    pub(super) flaw: Option<Flaw>,
    /// `None` only for a bundle that breaks the uplink.
    pub(super) limit: Option<usize>,
    pub(super) is_repair: bool,
    pub(super) start_time: Duration,
}

impl Plan {
    pub(super) fn draw(picker: &mut Picker) -> Self {
        let flaw = picker.pick(&[
            None,
            None,
            Some(Flaw::Check),
            Some(Flaw::Unhealthy),
            Some(Flaw::KillsService),
            Some(Flaw::KillsService),
            Some(Flaw::FailsAfterPass),
            Some(Flaw::Template),
            Some(Flaw::CutsUplink),
            Some(Flaw::BlocksNewConnections),
        ]);
        let has_shared_uplink = matches!(flaw, Some(Flaw::CutsUplink | Flaw::BlocksNewConnections));
        let choices: &[Kind] = match flaw {
            // Only a member can acknowledge the report of its neighbour.
            Some(Flaw::CutsUplink) => &[Kind::Member],
            Some(Flaw::Template) => &[Kind::Leaf],
            _ => picker.pick(&[&[Kind::Member], &[Kind::Leaf], &[Kind::Member, Kind::Site, Kind::Leaf]]),
        };
        let machine_count = if has_shared_uplink { 3 } else { picker.between(5, 8) };
        let layout = Layout {
            hub_count: picker.between(1, 2) as usize,
            kinds: (0..machine_count).map(|_| picker.pick(choices)).collect(),
            check_interval: Duration::from_secs(picker.pick(&[1, 3, 10])),
            has_shared_uplink,
        };
        let mut conditions = CONDITIONS.to_vec();
        conditions.retain(|_| picker.chance(30));
        let has_limit = !has_shared_uplink || picker.chance(30);
        let limit = picker.pick(&[1, 2]);
        Self {
            layout,
            conditions,
            flaw,
            limit: has_limit.then_some(limit),
            is_repair: picker.chance(10),
            start_time: Duration::from_secs(picker.pick(&[0, 2, 8])),
        }
    }

    pub(super) fn has(&self, condition: Condition) -> bool {
        self.conditions.contains(&condition)
    }
}
