//! Decides whether a formula applies to the selected write, and with which settings.

use super::setup_history::RuntimeSettings;
use super::state::Simulation;
use crate::protocol::Operation;
use crate::protocol::operation::{changes_settings, is_fault, is_write};
use crate::viewer::picture::theory_line::{self, TheoryLine};

impl Simulation {
    /// Predicts the propagation of the selected write, or of the first one if there is none yet. Returns `None` unless the
    /// assumptions of a formula hold until all nodes have the write.
    pub fn theory(&self) -> Option<TheoryLine> {
        if self.viewer.scenario()?.interest > 0 {
            return None;
        }
        let period = self.viewer.write_period();
        let until_us = period.and_then(|period| period.complete_us).unwrap_or(self.viewer.latest.now_us);
        let operations = &self.script[..self.script.partition_point(|timed| timed.at_us <= until_us)];
        // A node can suspect a peer long after a fault has ended, so every earlier fault counts.
        if self.viewer.latest.totals.throttled > 0
            || operations.iter().any(|timed| breaks_formulas(&timed.operation))
        {
            return None;
        }
        let write_index = match period {
            Some(period) => operations
                .iter()
                .position(|timed| timed.at_us == period.start_us && is_write(&timed.operation))?,
            None => operations.len(),
        };
        let (before, during) = operations.split_at(write_index);
        if during.iter().any(|timed| changes_settings(&timed.operation)) {
            return None;
        }
        let RuntimeSettings { tuning, network } =
            self.settings_after(before.iter().map(|timed| &timed.operation))?;
        theory_line::line(self.viewer.nodes(), &tuning, &network)
    }
}

/// Returns `true` if the operation is a fault, or makes some nodes harder to reach than others.
fn breaks_formulas(operation: &Operation) -> bool {
    match operation {
        Operation::Zones { sizes, .. } => sizes.len() > 1,
        Operation::Move { away_us, .. } => *away_us > 0,
        Operation::OutboundOnly(_) => true,
        operation => is_fault(operation),
    }
}

#[cfg(test)]
mod tests {
    use crate::lab::model::action::{Action, QuickAction};
    use crate::lab::model::state::tests::Pair;
    use crate::setup::{Edit, Field};
    use crate::viewer::model::action::ViewAction;
    use rumormill_core::Strategy;

    /// Returns the strategy that the theory names.
    fn predicted(pair: &Pair) -> Option<String> {
        Some(pair.sim.theory()?.summary.split(':').next()?.to_owned())
    }

    #[test]
    fn theory_has_the_settings_under_which_the_selected_write_spread() {
        let mut pair = Pair::new();
        pair.play_to(1_000_000);
        pair.dispatch(Action::Edit(Edit::Strategy(Strategy::Random)));
        assert_eq!(predicted(&pair).as_deref(), Some("Hybrid"));
        pair.dispatch(Action::Try(QuickAction::Write));
        assert_eq!(predicted(&pair).as_deref(), Some("Push-pull"));
        pair.dispatch(Action::Edit(Edit::Strategy(Strategy::Tree)));
        assert_eq!(predicted(&pair), None, "the settings changed while the write was spreading");
        pair.dispatch(Action::Try(QuickAction::Crash));
        pair.dispatch(ViewAction::ByWrite(Some(1)));
        assert_eq!(predicted(&pair).as_deref(), Some("Hybrid"));
    }

    #[test]
    fn no_theory_with_faults_loss_or_zones() {
        let loss = Action::Edit(Edit::Type(Field::Loss, "1".into()));
        for action in [Action::Try(QuickAction::Crash), Action::CutHalves, Action::ZoneCount(2), loss] {
            let mut pair = Pair::new();
            assert!(predicted(&pair).is_some());
            pair.dispatch(action.clone());
            pair.play_to(550_000);
            assert_eq!(predicted(&pair), None, "{action:?}");
        }
    }
}
