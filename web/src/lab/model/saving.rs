//! Saves the run on the screen before a reload, and restores it afterwards.

use super::presets;
use super::saved_run::{BYTES_MAX, SavedRun};
use super::state::{Origin, Simulation};
use crate::lab::link;
use crate::packed::pack;
use crate::protocol::Command;
use crate::viewer::model::view_query::ViewQuery;

impl Simulation {
    /// Encodes the run, whose URL has this `query`. Returns `None` for a run that is too large, and for a copy of a live cluster,
    /// whose data must not outlive the sign-in.
    pub fn save(&self, query: &str) -> Option<String> {
        if self.origin.model_description.is_some() {
            return None;
        }
        let playback = &self.viewer.playback;
        let (at_us, event) = if playback.is_seeking() {
            (
                playback.seek_us.or(playback.target_us).unwrap_or(self.viewer.latest.now_us),
                playback.seek_event,
            )
        } else {
            (self.viewer.latest.now_us, self.viewer.latest.event)
        };
        let saved = SavedRun {
            link: if self.is_linked() { link::run_parameters(query) } else { String::new() },
            preset: self.origin.preset.to_owned(),
            own_name: self.origin.own_name.clone(),
            origin_script: self.origin.script.clone(),
            origin_script_is_exact: self.origin.script_is_exact,
            initial: self.settings.initial.clone(),
            has_changed_settings: self.settings.changed,
            script: self.script(),
            at_us,
            event,
            speed: playback.speed,
            view: self.viewer.view_query().write(""),
        };
        pack(&saved, BYTES_MAX)
    }

    /// Starts a saved run, and seeks to its position.
    pub(super) fn restore(&mut self, saved: SavedRun) -> Vec<Command> {
        self.origin = Origin {
            preset: presets::find(&saved.preset).map_or("", |preset| preset.name),
            own_name: saved.own_name,
            model_description: None,
            result: None,
            script: saved.origin_script,
            script_is_exact: saved.origin_script_is_exact,
        };
        self.settings.setup = saved.initial;
        self.settings.changed = saved.has_changed_settings;
        let mut commands = self.start_with(Some(saved.script));
        self.linked_run = (!saved.link.is_empty()).then_some(self.viewer.run);
        self.viewer.playback.speed = saved.speed;
        self.seek_saved_position(saved.at_us, saved.event);
        let view_commands = self.viewer.apply_query(ViewQuery::parse(&saved.view));
        if !self.viewer.is_held {
            commands.extend(view_commands);
        }
        commands
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::draw::views::ViewKind;
    use crate::handoff::Handoff;
    use crate::lab::model::action::Action;
    use crate::lab::model::state::tests::{Pair, link};
    use crate::protocol::Operation;
    use crate::setup::Setup;
    use crate::setup::{Edit, Field};
    use crate::viewer::model::action::ViewAction;
    use rumormill_core::Strategy;

    fn restore_action(sim: &Simulation, query: &str) -> Action {
        let text = sim.save(query).expect("the run can be saved");
        Action::Restore(Box::new(SavedRun::read(&text, query).expect("the address is the same")))
    }

    /// Reloads the page, checks that it shows the same, and returns it.
    fn reload(before: &Pair, query: &str) -> Pair {
        let mut after = Pair::new();
        after.dispatch(restore_action(&before.sim, query));
        let [now, then] = [&after.sim, &before.sim];
        assert_eq!(now.viewer.latest.now_us, then.viewer.latest.now_us);
        assert_eq!(now.viewer.latest.spread, then.viewer.latest.spread);
        assert_eq!(now.viewer.latest.totals, then.viewer.latest.totals);
        assert_eq!(now.viewer.view_query(), then.viewer.view_query());
        assert_eq!(now.settings.setup, then.settings.setup);
        assert_eq!(now.recipe(), then.recipe());
        assert_eq!(now.script(), then.script());
        assert_eq!(now.is_linked(), then.is_linked());
        after
    }

    #[test]
    fn reload_keeps_the_preset_the_actions_and_the_time() {
        let mut pair = Pair::new();
        pair.dispatch(Action::Preset("conflict".into()));
        pair.dispatch(Action::Do(Operation::Crash(1)));
        reload(&pair, "");
        pair.play_to(1_000_000);
        pair.dispatch(Action::Edit(Edit::Strategy(Strategy::Random)));
        pair.dispatch(ViewAction::ViewKind(ViewKind::Grid));
        pair.play_to(1_500_000);
        let mut reloaded = reload(&pair, "view=grid");
        reloaded.dispatch(Action::StartOver);
        assert_eq!(reloaded.sim.script(), presets::find("conflict").expect("the preset exists").script);
    }

    #[test]
    fn reload_keeps_actions_after_a_link_and_another_link_wins() {
        let mut pair = Pair::new();
        pair.play_to(100_000);
        let query = link(&mut pair);
        let mut linked = Pair::of_link(&query);
        linked.dispatch(Action::Do(Operation::Crash(1)));
        linked.play_to(200_000);
        reload(&linked, &query);
        let text = linked.sim.save(&query).expect("the run can be saved");
        assert_eq!(SavedRun::read(&text, &link(&mut linked)), None);
    }

    #[test]
    fn large_run_waits_for_a_confirmation_and_keeps_its_time() {
        let (mut sim, _) = Simulation::new();
        sim.dispatch(Action::Edit(Edit::Type(Field::Nodes, "1001".into())));
        sim.viewer.latest.now_us = 5_000;
        for _ in 0..2 {
            let action = restore_action(&sim, "");
            (sim, _) = Simulation::new();
            assert!(sim.dispatch(action).is_empty());
            assert!(sim.memory_warning().is_some());
            assert_eq!(sim.viewer.playback.seek_us, Some(5_000));
        }
    }

    #[test]
    fn copy_of_a_live_cluster_is_not_saved() {
        let (mut sim, _) = Simulation::new();
        sim.dispatch(Action::TakeOver(Box::new(Handoff {
            name: "Copy".into(),
            setup: Setup::default(),
            script: Vec::new(),
            from_us: 0,
            model_description: Some("Copy of cluster a".into()),
            result: None,
        })));
        for action in [Action::NewRun, Action::Open(7), Action::NewSeed(8)] {
            assert_eq!(sim.save(""), None);
            sim.dispatch(action);
        }
        assert_eq!(sim.save(""), None);
    }
}
