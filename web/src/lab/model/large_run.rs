//! The confirmation that a large cluster needs before it starts, and what the page says about such a cluster.

use super::state::Simulation;
use crate::format::{group, nodes};
use crate::protocol::Command;
use crate::setup::is_large;

/// The memory of the whole tab is about this base, which is mostly snapshots, plus an amount for each node. Both are in bytes,
/// and are rounded up from the measured figures of the two largest presets.
const BASE_BYTES: u64 = 400_000_000;
const BYTES_PER_NODE: u64 = 80_000;

/// The step in which the memory is stated, in megabytes.
const MEMORY_STEP_MB: u64 = 100;

impl Simulation {
    /// Returns `true` if the current cluster is [large](is_large).
    pub fn is_large(&self) -> bool {
        is_large(self.viewer.nodes())
    }

    /// Returns the command that starts the current cluster, unless that must wait for [`Self::confirm_start`].
    pub(super) fn start_or_hold(&mut self, start: Command) -> Vec<Command> {
        self.held_start = None;
        if !self.is_large() {
            return vec![start];
        }
        self.held_start = Some(start);
        self.viewer.hold();
        Vec::new()
    }

    pub(super) fn confirm_start(&mut self) -> Vec<Command> {
        self.viewer.is_held = false;
        self.viewer.rejection = None;
        self.held_start.take().into_iter().collect()
    }

    /// Returns the warning to show while the start waits for its confirmation.
    pub fn memory_warning(&self) -> Option<String> {
        self.held_start.as_ref()?;
        let count = self.viewer.nodes();
        let bytes = BASE_BYTES + u64::from(count) * BYTES_PER_NODE;
        let megabytes = bytes.div_ceil(1_000_000).next_multiple_of(MEMORY_STEP_MB);
        Some(format!(
            "Simulating {} needs about {} MB of memory. A partition, or many failures, can need several times as much.",
            nodes(count),
            group(megabytes)
        ))
    }

    /// Returns the number of hops of a write that has reached all nodes of a large cluster, as a sentence.
    pub fn hops_hint(&self) -> Option<String> {
        let spread = &self.viewer.latest.spread;
        if !self.is_large() || spread.complete_us.is_none() {
            return None;
        }
        Some(format!("The write reached all {} in {} hops.", nodes(spread.up), spread.hops))
    }
}

#[cfg(test)]
mod tests {
    use crate::lab::link::{Opened, Shared};
    use crate::lab::model::action::Action;
    use crate::lab::model::presets;
    use crate::lab::model::state::Simulation;
    use crate::protocol::{Command, SimCommand};
    use crate::setup::{Edit, Field};
    use crate::viewer::model::status::ClusterStatus;

    fn starts(commands: &[Command]) -> bool {
        commands.iter().any(|command| matches!(command, Command::Simulation(SimCommand::Start { .. })))
    }

    fn type_nodes(count: &str) -> Action {
        Action::Edit(Edit::Type(Field::Nodes, count.into()))
    }

    fn link_to_largest_preset() -> Action {
        let (mut sim, _) = Simulation::new();
        sim.dispatch(Action::Preset("ten-thousand".into()));
        let shared = Shared { recipe: sim.recipe(), acts: Vec::new(), at_us: 5_000, event: None };
        Action::OpenLink(Ok(Box::new(Opened { shared, damage_note: String::new() })))
    }

    #[test]
    fn large_cluster_starts_only_after_a_confirmation() {
        for action in [Action::Preset("ten-thousand".into()), type_nodes("1001"), link_to_largest_preset()] {
            let (mut sim, _) = Simulation::new();
            assert!(!starts(&sim.dispatch(action)));
            assert_eq!(sim.viewer.cluster_status(), ClusterStatus::Held);
            assert!(sim.memory_warning().is_some_and(|warning| warning.contains("MB of memory")));
            assert!(sim.dispatch(Action::CutHalves).is_empty());
            assert_eq!(sim.viewer.rejection.as_deref(), Some("Start the run first."));
            assert!(starts(&sim.dispatch(Action::ConfirmStart)));
            assert_eq!(sim.viewer.cluster_status(), ClusterStatus::Starting);
            assert_eq!(sim.memory_warning(), None);
            assert_eq!(sim.script_to_sweep(), None, "the sweep would start further simulations");
            assert!(!starts(&sim.dispatch(Action::StartOver)), "each start needs a confirmation");
        }
    }

    #[test]
    fn smaller_cluster_replaces_a_held_one() {
        let (mut sim, _) = Simulation::new();
        sim.dispatch(type_nodes("1001"));
        sim.play_from_first_write();
        assert!(starts(&sim.dispatch(type_nodes("1000"))));
        assert_eq!(sim.viewer.cluster_status(), ClusterStatus::Starting);
        assert!(sim.script_to_sweep().is_some());
        assert!(!starts(&sim.dispatch(Action::ConfirmStart)));
    }

    #[test]
    fn presets_play_from_just_before_their_first_write_or_partition() {
        let (mut sim, _) = Simulation::new();
        for preset in presets::all() {
            sim.dispatch(Action::Preset(preset.name.into()));
            sim.play_from_first_write();
            assert!(sim.viewer.playback.playing);
        }
        for (name, from_us) in
            [("ten-thousand", Some(980_000)), ("partition", Some(500_000)), ("empty", None)]
        {
            sim.dispatch(Action::Preset(name.into()));
            sim.play_from_first_write();
            assert_eq!(sim.viewer.playback.target_us, from_us, "{name}");
        }
    }
}
