//! Puts the guard against old data between the driver and the rest of the agent.

use super::output::Output;
use super::state::Agent;
use crate::history::purge::carry_over_purge_marks;
use crate::rebuild::DiscardedCopy;
use crate::tokens::{carry_over_revocations, protect_revocations};
use rumormill_api::held::HeldView;
use rumormill_core::{Address, Event, Input, Instant, Store};
use std::convert::Infallible;

impl Agent {
    /// Handles an event of a link, or the passing of the deadline.
    pub fn handle(&mut self, input: Input, now: Instant) {
        self.input_time.set(now);
        let was_held = self.guard.held_by().is_some();
        self.guard.handle(input, &mut self.engine, now);
        // A discard can end a hold before the next round.
        if self.guard.held_by().is_some() != was_held {
            self.update_hold_incidents(now);
        }
        if let Some(previous) = self.guard.replaced_store.take() {
            self.on_store_replaced(previous, now);
        }
        self.handle_admitted_inputs(now);
    }

    /// Returns the next output.
    pub fn poll(&mut self, now: Instant) -> Option<Output> {
        self.handle_admitted_inputs(now);
        loop {
            if let Some(output) = self.guard.next_output() {
                return Some(Output::Engine(output));
            }
            let output = match self.next_unfiltered_output(now)? {
                Output::Engine(output) => output,
                other => return Some(other),
            };
            if let rumormill_core::Output::Event(event) = &output {
                self.on_event_for_leaves(event, now);
            }
            if matches!(output, rumormill_core::Output::Event(Event::Round { .. })) {
                self.guard.on_round(&mut self.engine, now);
                self.update_hold_incidents(now);
            }
            if let Some(output) = self.guard.filter_output(output) {
                return Some(Output::Engine(output));
            }
        }
    }

    /// Joins the cluster of these seeds at an operator's request.
    pub fn join(&mut self, seeds: Vec<Address>, now: Instant) {
        self.guard.on_deliberate_join(seeds.clone(), now);
        for seed in seeds {
            self.engine_mut(now).join(seed, now);
        }
    }

    pub fn held_view(&self) -> HeldView {
        let mut view = self.guard.view(self.engine.state());
        view.has_copy_in_memory = self.discarded.latest().is_some();
        view
    }

    /// Returns the data that this node has discarded, if it is not in a file.
    pub fn discarded_copy(&self) -> Option<DiscardedCopy> {
        self.discarded.latest().cloned()
    }

    fn next_unfiltered_output(&mut self, now: Instant) -> Option<Output> {
        // The engine's events come first, so that a hub has seen a removal before it notifies that leaf of other changes.
        let output = self.poll_unguarded(now);
        if output.is_some() || (self.hub.is_none() && self.uplink.is_none()) {
            return output;
        }
        self.poll_leaves(now).or_else(|| self.poll_unguarded(now))
    }

    fn update_hold_incidents(&mut self, now: Instant) {
        let view = self.guard.view(self.engine.state());
        self.incidents.on_holds(
            self.engine.id(),
            &view,
            self.engine.members(),
            self.engine.state().unix(now),
        );
    }

    fn handle_admitted_inputs(&mut self, now: Instant) {
        while let Some(input) = self.guard.next_input() {
            self.handle_unguarded(input, now);
        }
    }

    fn on_store_replaced(&mut self, previous: Store, now: Instant) {
        let Ok(()) = self.engine.write(now, |store| {
            protect_revocations(store, now);
            Ok::<_, Infallible>(((), Default::default()))
        });
        if let Some(history) = &self.history {
            history.on_store_replaced(self.engine.state());
        }
        self.chunks.on_store_replaced(self.engine.state());
        carry_over_revocations(&previous, &mut self.engine, now);
        self.on_store_replaced_for_leaves(&previous, now);
        carry_over_purge_marks(&previous, &mut self.engine, now);
        self.discarded.keep(previous, self.engine.state().unix(now));
    }
}
