//! The user's actions on zones: their number, the latency between them, and partitions that follow their borders.

use super::state::Simulation;
use crate::protocol::operation::even_zones;
use crate::protocol::{Command, Operation};
use crate::setup::{Field, Setup};

impl Simulation {
    /// Returns the text of the field for the latency between zones, in milliseconds.
    pub fn zone_latency_text(&self) -> String {
        if let Some(typed) = &self.form.zone_latency {
            return typed.clone();
        }
        let (_, latency_us) = self.viewer.zone_sizes();
        (latency_us as f64 / 1_000.0).to_string()
    }

    pub(super) fn set_zone_count(&mut self, count: u32) -> Vec<Command> {
        let (_, latency_us) = self.viewer.zone_sizes();
        self.perform(even_zones(count, self.viewer.nodes(), latency_us))
    }

    pub(super) fn apply_zone_latency(&mut self) -> Vec<Command> {
        let Some(typed) = self.form.zone_latency.take() else { return Vec::new() };
        // The field has the syntax and the range of the latency within a zone.
        match Setup::default().with(Field::Latency, typed).value(Field::Latency) {
            Ok(latency_us) => {
                let (sizes, _) = self.viewer.zone_sizes();
                self.perform(Operation::Zones { sizes: sizes.to_vec(), latency_us })
            }
            Err(why) => {
                self.viewer.rejection = Some(why);
                Vec::new()
            }
        }
    }

    /// Splits the network into two halves of the zones, or of the nodes if there is only one zone.
    pub(crate) fn cut_halves(&mut self) -> Vec<Command> {
        let nodes = self.viewer.nodes();
        let side = match self.viewer.zone_count() {
            1 => (nodes / 2..nodes).collect(),
            count => self.nodes_in_zones(|zone| zone >= count.div_ceil(2)),
        };
        self.perform(Operation::Cut(side))
    }

    /// Partitions the selected node's zone from all others.
    pub(super) fn cut_zone(&mut self) -> Vec<Command> {
        let Some(node) = self.viewer.selection.node else { return self.prompt_selection() };
        let selected = self.viewer.zone_by_node()[node as usize];
        self.perform(Operation::Cut(self.nodes_in_zones(|zone| zone == selected)))
    }

    fn nodes_in_zones(&self, is_wanted: impl Fn(usize) -> bool) -> Vec<u32> {
        let zones = (0..).zip(self.viewer.zone_by_node());
        zones.filter(|(_, zone)| is_wanted(*zone)).map(|(node, _)| node).collect()
    }
}

#[cfg(test)]
mod tests {
    use crate::lab::model::action::Action;
    use crate::lab::model::state::tests::Pair;
    use crate::protocol::Operation;
    use crate::viewer::model::action::ViewAction;

    /// Returns a run of the preset "Two zones" in which the user has chosen three zones of eight nodes.
    fn three_zones() -> Pair {
        let mut pair = Pair::new();
        pair.dispatch(Action::Preset("ocean".into()));
        pair.dispatch(Action::ZoneCount(3));
        pair
    }

    #[test]
    fn preset_does_not_overwrite_the_zones() {
        let mut pair = three_zones();
        pair.play_to(500_000);
        assert_eq!(pair.sim.viewer.zone_count(), 3);
    }

    #[test]
    fn partitions_follow_the_borders_of_zones() {
        let mut pair = three_zones();
        let latest = |pair: &Pair| pair.sim.viewer.applied_operations().last().cloned();
        pair.dispatch(Action::CutHalves);
        assert_eq!(latest(&pair), Some(Operation::Cut((16..24).collect())));
        pair.dispatch(ViewAction::Select(Some(9)));
        pair.dispatch(Action::CutZone);
        assert_eq!(latest(&pair), Some(Operation::Cut((8..16).collect())));
    }

    #[test]
    fn latency_is_validated_and_survives_a_change_of_the_count() {
        let mut pair = three_zones();
        assert_eq!(pair.sim.zone_latency_text(), "300");
        for typed in ["40", "far"] {
            pair.dispatch(Action::ZoneLatency(typed.into()));
            pair.dispatch(Action::ApplyZoneLatency);
        }
        assert!(pair.sim.viewer.rejection.as_ref().is_some_and(|why| why.contains("not a valid number")));
        pair.dispatch(Action::ZoneCount(2));
        assert_eq!(pair.sim.viewer.zone_sizes(), (&[12, 12][..], 40_000));
        assert_eq!(pair.sim.zone_latency_text(), "40");
    }
}
