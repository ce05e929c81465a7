//! Runs random interleavings of a node, a clock and a worker against a model that records facts about each rollout.

use super::state::{ConsumerState, OfferOutcome};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use rumormill_api::rollouts::{ConsumerView, StagedValue};
use serde_json::json;
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::Instant;

const DEADLINE_S: u64 = 3;

/// Rollouts are identified by the step at which they started.
#[derive(Default)]
struct Model {
    on_node: Option<String>,
    in_worker: Option<String>,
    age_s: u64,
    confirmed: BTreeSet<String>,
    failed: BTreeSet<String>,
    committed: BTreeSet<String>,
}

impl Model {
    fn is_live(&self, rollout: &String) -> bool {
        self.on_node.as_ref() == Some(rollout) && !self.failed.contains(rollout)
    }

    fn live_in_worker(&self) -> Option<String> {
        self.in_worker.clone().filter(|rollout| self.is_live(rollout))
    }

    fn applied(&self) -> Option<String> {
        self.live_in_worker().filter(|rollout| self.confirmed.contains(rollout))
    }

    fn response(&self, committed: bool) -> ConsumerView {
        let mut view = ConsumerView::default();
        view.committed = committed;
        if let Some(rollout) = self.on_node.clone() {
            view.staged = Some(StagedValue::new(rollout, "key".into(), json!(1).into(), DEADLINE_S * 1_000));
        }
        view
    }

    fn check(&self, state: &ConsumerState, seed: u64) {
        let report = state.to_request_body();
        assert_eq!(report.received, self.on_node, "seed {seed}");
        assert_eq!(report.applied, self.applied(), "seed {seed}");
        if let Some(rollout) = &self.on_node {
            assert_eq!(report.failed == self.on_node, self.failed.contains(rollout), "seed {seed}");
        }
        let offer = state.available_offer().map(|value| &value.rollout);
        let Some(rollout) = &self.in_worker else {
            assert_eq!(offer, self.on_node.as_ref().filter(|rollout| self.is_live(rollout)), "seed {seed}");
            assert_eq!(state.offer_outcome(), None, "seed {seed}");
            return;
        };
        assert_eq!(offer, None, "seed {seed}");
        assert_eq!(state.offer_outcome().is_none(), self.is_live(rollout), "seed {seed}");
        assert_eq!(
            state.offer_outcome() == Some(&OfferOutcome::Commit),
            self.committed.contains(rollout),
            "seed {seed}"
        );
    }
}

/// Runs one schedule, and returns its number of commits.
fn run(seed: u64) -> usize {
    let mut rng = StdRng::seed_from_u64(seed);
    let mut state = ConsumerState::default();
    let mut model = Model::default();
    let mut now = Instant::now();
    for step in 0..200 {
        match rng.random_range(0..16) {
            0..2 => {
                let is_committed = rng.random();
                if is_committed {
                    model.committed.extend(model.applied());
                }
                model.on_node = if rng.random() { Some(step.to_string()) } else { None };
                model.age_s = 0;
                state.handle_response(model.response(is_committed), now);
            }
            2..4 => state.handle_response(model.response(false), now),
            4..6 => {
                now += Duration::from_secs(1);
                model.age_s += 1;
                if model.age_s >= DEADLINE_S {
                    model.failed.extend(model.on_node.clone());
                }
                state.handle_timeout(now);
            }
            6 => {
                model.failed.extend(model.on_node.clone());
                state.abandon_offer("the node is unreachable".to_owned());
            }
            7 => {
                model.failed.extend(model.in_worker.clone());
                state.reject_offer("the command failed".to_owned());
            }
            8..11 => {
                model.confirmed.extend(model.in_worker.clone());
                state.confirm_offer();
            }
            _ => {
                if let Some(value) = state.take_offer() {
                    model.in_worker = Some(value.rollout);
                } else if state.take_offer_outcome().is_some() {
                    model.in_worker = None;
                }
            }
        }
        model.check(&state, seed);
    }
    model.committed.len()
}

#[test]
fn consumer_matches_the_model_in_random_schedules() {
    let commits: usize = (0..1_000).map(run).sum();
    assert!(commits > 100, "the schedules reached only {commits} commits");
}
