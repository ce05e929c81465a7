//! The node's latest responses, and the rollout that it stages.

use crate::keys::fleet::bundle::Bundle;
use rumormill_api::inventory::{MachineCause, MachineState};
use rumormill_api::reports::{Evidence, TrialPhase};
use rumormill_core::Instant;
use rumormill_rollout::consumer::{ConsumerState, RESPONSE_TIMEOUT};

#[derive(Debug, Default)]
pub(super) struct NodeView {
    /// The key's bundle, or the reason that it has none. `None` until the node has responded.
    pub(super) target: Option<Result<Bundle, MachineCause>>,
    pub(super) target_stamp: String,
    pub(super) logged: Logged,
    pub(super) evidence: Evidence,
    pub(super) responded_at: Instant,
    /// The phase that the latest request reported.
    pub(super) reported_phase: TrialPhase,
    /// Whether the service had loaded the desired release when the latest request was sent.
    pub(super) is_request_fresh: bool,
}

/// The conditions that the log shows.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Logged {
    pub(super) state: MachineState,
    pub(super) cause: Option<MachineCause>,
    pub(super) lacks_key: bool,
    pub(super) lacks_service: bool,
}

/// The machine's part in a rollout of the key.
#[derive(Debug)]
pub(super) struct Canary {
    pub(super) consumer: ConsumerState<Option<Bundle>>,
    pub(super) staged: Option<Bundle>,
    /// When the trial of the staged bundle received its turn, on the node's clock.
    pub(super) started_us: Option<u64>,
}

impl NodeView {
    /// Returns `true` if the key's bundle has a limit on failures that is in effect.
    pub(super) fn is_limited(&self) -> bool {
        self.evidence.admission.is_some() || self.evidence.is_halted
    }

    /// Returns `true` if the node responds, and is in contact with its cluster.
    pub(super) fn is_connected(&self, now: Instant) -> bool {
        self.evidence.is_connected && now < self.responded_at + RESPONSE_TIMEOUT
    }
}

impl Canary {
    pub(super) fn new(now: Instant) -> Self {
        Self { consumer: ConsumerState::new(false, now), staged: None, started_us: None }
    }

    pub(super) fn fail_offer(&mut self, output: &str, now: Instant) {
        if self.staged.take().is_some() {
            self.consumer.handle_failure(output, now);
        }
    }
}
