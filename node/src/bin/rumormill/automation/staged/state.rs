//! The consumer's side of the rollout protocol, without I/O.
//!
//! The polling task passes in the node's responses. The worker, which is `render` or `watch`, takes an offer, confirms or
//! rejects it, and later takes its ending. The worker can lag behind by any number of responses while a command runs.

use rumormill_api::rollouts::{ConsumerBody, ConsumerView, StagedValue};
use rumormill_core::rollout::DEADLINE_MAX;
use std::time::Duration;
use tokio::time::Instant;

/// What the worker must do with the staged value that it has taken.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum OfferOutcome {
    /// Keep the value, which is now the stable one.
    Commit,
    /// Return to the stable value.
    Restore { reason: String },
}

/// The value that the node currently stages.
#[derive(Debug)]
struct StagedOffer {
    value: StagedValue,
    deadline: Instant,
}

#[derive(Debug, Default, PartialEq, Eq)]
enum WorkerPhase {
    #[default]
    Stable,
    /// The worker has taken the current offer.
    Applying,
    /// The worker has confirmed the current offer.
    Applied,
    /// The offer that the worker took has ended. The current offer, if there is one, belongs to another rollout.
    Outdated(OfferOutcome),
}

#[derive(Debug)]
struct Rejection {
    rollout_id: String,
    reason: String,
}

#[derive(Debug, Default)]
pub(super) struct ConsumerState {
    /// The rollout in the latest response.
    received_rollout_id: Option<String>,
    offer: Option<StagedOffer>,
    worker_phase: WorkerPhase,
    rejection: Option<Rejection>,
}

impl ConsumerState {
    /// Returns the fields of the next request that describe rollouts.
    pub(super) fn to_request_body(&self) -> ConsumerBody {
        let mut body = ConsumerBody::default();
        body.received = self.received_rollout_id.clone();
        if self.worker_phase == WorkerPhase::Applied {
            body.applied = self.received_rollout_id.clone();
        }
        if let Some(rejection) = &self.rejection {
            body.failed = Some(rejection.rollout_id.clone());
            body.output = rejection.reason.clone();
        }
        body
    }

    pub(super) fn handle_response(&mut self, response: ConsumerView, now: Instant) {
        let rollout = response.staged.as_ref().map(|value| value.rollout.clone());
        // The node repeats a value until it has processed the rejection. That is not a new offer.
        if rollout == self.received_rollout_id {
            return;
        }
        self.received_rollout_id = rollout;
        if response.committed && self.worker_phase == WorkerPhase::Applied {
            self.end_offer(OfferOutcome::Commit);
        } else {
            self.end_offer(OfferOutcome::Restore { reason: "the node withdrew the staged value".to_owned() });
        }
        if let Some(value) = response.staged {
            let remaining = Duration::from_millis(value.remaining_ms.min(DEADLINE_MAX.as_millis()));
            self.offer = Some(StagedOffer { value, deadline: now + remaining });
        }
    }

    pub(super) fn offer_deadline(&self) -> Option<Instant> {
        self.offer.as_ref().map(|offer| offer.deadline)
    }

    pub(super) fn handle_timeout(&mut self, now: Instant) {
        if self.offer_deadline().is_some_and(|deadline| deadline <= now) {
            self.abandon_offer("the deadline expired".to_owned());
        }
    }

    /// Fails the current offer, whether or not the worker has taken it.
    pub(super) fn abandon_offer(&mut self, reason: String) {
        let Some(offer) = &self.offer else { return };
        self.rejection = Some(Rejection { rollout_id: offer.value.rollout.clone(), reason: reason.clone() });
        self.end_offer(OfferOutcome::Restore { reason });
    }

    /// Returns the offer that the worker can take.
    pub(super) fn available_offer(&self) -> Option<&StagedValue> {
        match (&self.worker_phase, &self.offer) {
            (WorkerPhase::Stable, Some(offer)) => Some(&offer.value),
            _ => None,
        }
    }

    pub(super) fn take_offer(&mut self) -> Option<StagedValue> {
        let value = self.available_offer()?.clone();
        self.worker_phase = WorkerPhase::Applying;
        Some(value)
    }

    /// Confirms the offer that the worker has taken, unless it has ended.
    pub(super) fn confirm_offer(&mut self) {
        if self.is_trying_offer() {
            self.worker_phase = WorkerPhase::Applied;
        }
    }

    /// Fails the offer that the worker has taken, unless it has ended.
    pub(super) fn reject_offer(&mut self, reason: String) {
        if self.is_trying_offer() {
            self.abandon_offer(reason);
        }
    }

    pub(super) fn offer_outcome(&self) -> Option<&OfferOutcome> {
        match &self.worker_phase {
            WorkerPhase::Outdated(ending) => Some(ending),
            _ => None,
        }
    }

    pub(super) fn take_offer_outcome(&mut self) -> Option<OfferOutcome> {
        let ending = self.offer_outcome()?.clone();
        self.worker_phase = WorkerPhase::Stable;
        Some(ending)
    }

    /// Returns `true` if the worker has taken the current offer.
    pub(super) fn is_trying_offer(&self) -> bool {
        matches!(self.worker_phase, WorkerPhase::Applying | WorkerPhase::Applied)
    }

    fn end_offer(&mut self, ending: OfferOutcome) {
        self.offer = None;
        if self.is_trying_offer() {
            self.worker_phase = WorkerPhase::Outdated(ending);
        }
    }
}
