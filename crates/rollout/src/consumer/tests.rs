use super::*;
use alloc::collections::BTreeSet;
use rumormill_core::rng::Rng;
use rumormill_core::state::hlc::Hlc;

fn at(seconds: u64) -> Instant {
    Instant::ZERO + Duration::from_secs(seconds)
}

fn offer(origin: u32) -> Offer<()> {
    Offer { id: RolloutId { stamp: Hlc(1), origin }, value: (), expires_at: at(60), is_repair: false }
}

fn response(offer: Option<Offer<()>>) -> Response<()> {
    Response { offer, is_committed: false }
}

/// Returns a consumer whose worker has taken the first offer.
fn applying() -> ConsumerState<()> {
    let mut state = ConsumerState::new(false, at(0));
    state.handle_response(response(Some(offer(1))), at(0));
    assert_eq!(state.next_step(at(0)), Some(Step::Stage(offer(1))));
    state
}

#[test]
fn command_and_its_lock_share_one_grace_period() {
    let mut state = applying();
    assert_eq!(state.kill_command_at(), None);
    state.handle_stop(at(1));
    assert_eq!(state.kill_command_at(), Some(at(3)));
    assert_eq!(state.handle_failure("killed", at(3)), None);
    assert!(matches!(state.next_step(at(3)), Some(Step::Restore { .. })));
    assert_eq!(state.break_lock_at(), Some(at(3)));
    assert_eq!(state.kill_command_at(), None);
    state.handle_success();
    assert_eq!(state.break_lock_at(), None);
}

#[test]
fn failed_restore_backs_off_until_a_change_or_an_offer() {
    let mut state = ConsumerState::new(true, at(0));
    for delay in [RETRY_DELAY_MIN, RETRY_DELAY_MIN * 2] {
        state.skip_backoff(at(0));
        assert_eq!(state.next_step(at(0)), Some(Step::Restore { reason: None }));
        assert_eq!(state.handle_failure("unhealthy", at(0)), Some(delay));
        assert_eq!(state.next_step(at(0)), None);
        assert_eq!(state.next_step_at(), Some(at(0) + delay));
    }
    state.handle_response(response(Some(offer(1))), at(0));
    assert_eq!(state.next_step(at(0)), Some(Step::Stage(offer(1))));
    assert_eq!(state.kill_command_at(), None);
}

#[test]
fn offer_interrupts_a_command_only_for_a_repair_or_after_a_failure() {
    for (is_repair, has_failed, expected) in
        [(false, false, None), (true, false, Some(at(3))), (false, true, Some(at(3)))]
    {
        let mut state = ConsumerState::new(false, at(0));
        if has_failed {
            state.handle_failure("unhealthy", at(0));
        }
        state.handle_response(response(Some(Offer { is_repair, ..offer(1) })), at(1));
        assert_eq!(state.kill_command_at(), expected);
        assert_eq!(state.break_lock_at(), Some(at(3)));
    }
}

#[test]
fn only_consecutive_request_failures_end_a_staged_value() {
    let mut state = applying();
    assert_eq!(state.handle_request_failure("closed", at(1)), Reconnect::Immediately);
    state.handle_response(response(Some(offer(1))), at(1));
    assert_eq!(state.handle_request_failure("closed", at(2)), Reconnect::Immediately);
    assert!(state.is_staged());
    assert_eq!(state.deadline(), Some(at(1) + RESPONSE_TIMEOUT));
    assert_eq!(state.handle_request_failure("refused", at(2)), Reconnect::AfterPause);
    assert!(state.needs_restore());
}

#[test]
fn failed_rollout_is_not_applied_when_the_node_offers_it_again() {
    let mut state = applying();
    state.handle_timeout(at(0) + RESPONSE_TIMEOUT);
    assert!(matches!(state.next_step(at(5)), Some(Step::Restore { .. })));
    state.handle_success();
    state.handle_response(response(None), at(6));
    state.handle_response(response(Some(offer(1))), at(7));
    assert_eq!(state.next_step(at(7)), None);
}

#[test]
fn consumer_matches_the_model_in_random_schedules() {
    let commits: usize = (0..1_000).map(run_random_schedule).sum();
    assert!(commits > 100, "the schedules reached only {commits} commits");
}

/// The facts about each rollout in a random schedule.
#[derive(Default)]
struct Model {
    on_node: Option<Offer<()>>,
    /// The rollout whose value the worker has taken, until the worker's next step.
    in_worker: Option<RolloutId>,
    confirmed: BTreeSet<RolloutId>,
    failed: BTreeSet<RolloutId>,
    committed: BTreeSet<RolloutId>,
}

impl Model {
    fn received(&self) -> Option<RolloutId> {
        self.on_node.as_ref().map(|offer| offer.id)
    }

    fn live(&self) -> Option<RolloutId> {
        self.received().filter(|id| !self.failed.contains(id))
    }

    fn applied(&self) -> Option<RolloutId> {
        self.live().filter(|id| self.confirmed.contains(id))
    }

    fn check(&self, state: &ConsumerState<()>, seed: u64, now: Instant) {
        let request = state.request();
        assert_eq!(request.received, self.received(), "seed {seed}");
        assert_eq!(request.applied, self.applied(), "seed {seed}");
        if let Some(id) = self.received() {
            let is_rejected = request.rejection.is_some_and(|rejection| rejection.id == id);
            assert_eq!(is_rejected, self.failed.contains(&id), "seed {seed}");
        }
        let step = state.clone().next_step(now);
        assert_eq!(step.is_some(), state.next_step_at().is_some_and(|at| at <= now), "seed {seed}");
        match (self.in_worker, step) {
            (Some(id), step) if self.live() == Some(id) => assert_eq!(step, None, "seed {seed}"),
            (Some(id), step) if self.committed.contains(&id) => {
                assert_eq!(step, Some(Step::Commit), "seed {seed}")
            }
            (Some(_), step) => assert!(matches!(step, Some(Step::Restore { .. })), "seed {seed}"),
            (None, Some(Step::Stage(offer))) => assert_eq!(Some(offer.id), self.live(), "seed {seed}"),
            (None, Some(step)) => assert_eq!(step, Step::Restore { reason: None }, "seed {seed}"),
            (None, None) => assert!(self.live().is_none() || state.needs_restore(), "seed {seed}"),
        }
    }
}

/// Interleaves a node, a clock and a worker, and returns the number of commits.
fn run_random_schedule(seed: u64) -> usize {
    let mut rng = Rng::new(seed);
    let mut now = at(0);
    let mut state = ConsumerState::new(false, now);
    let mut model = Model::default();
    for round in 0..200 {
        match rng.below(16) {
            0..2 => {
                let is_committed = rng.below(2) == 0;
                if is_committed {
                    model.committed.extend(model.applied());
                }
                let offer = Offer { expires_at: now + Duration::from_secs(3), ..offer(round) };
                model.on_node = (rng.below(2) == 0).then_some(offer);
                state.handle_response(Response { offer: model.on_node.clone(), is_committed }, now);
            }
            2..4 => state.handle_response(response(model.on_node.clone()), now),
            4..6 => {
                now = now + Duration::from_secs(1);
                if model.on_node.as_ref().is_some_and(|offer| offer.expires_at <= now) {
                    model.failed.extend(model.received());
                }
                state.handle_timeout(now);
            }
            6 => {
                if state.handle_request_failure("refused", now) == Reconnect::AfterPause {
                    model.failed.extend(model.received());
                }
            }
            7 => {
                model.failed.extend(model.in_worker);
                state.handle_failure("the command failed", now);
            }
            8..11 => {
                model.confirmed.extend(model.in_worker);
                state.handle_success();
            }
            _ => match state.next_step(now) {
                Some(Step::Stage(offer)) => model.in_worker = Some(offer.id),
                Some(Step::Commit | Step::Restore { .. }) => model.in_worker = None,
                None => {}
            },
        }
        model.check(&state, seed, now);
    }
    model.committed.len()
}
