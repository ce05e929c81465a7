//! The directions in which new connections work.

use rumormill_api::reports::Evidence;
use rumormill_core::Duration;

/// How long a trial waits for a peer's connection before it concludes that none can arrive.
const DIAL_BACK_TIME: Duration = Duration::from_secs(3);

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Reach {
    /// Whether the node can open a connection to a seed or hub.
    pub(super) outgoing: bool,
    /// Whether a peer can open a connection to the node.
    pub(super) incoming: bool,
}

impl Reach {
    /// Returns the directions to test while a trial waits. Each dial costs a hub a handshake, so a success is not repeated.
    pub(super) fn needed_before_trial(evidence: &Evidence) -> Self {
        let turn_since_us = evidence.trial.and_then(|tests| tests.turn_since_us);
        let has_dialled = turn_since_us.is_some_and(|since_us| Self::observed(evidence, since_us).outgoing);
        Self { outgoing: !has_dialled, incoming: true }
    }

    /// Returns the directions that have worked since a time on the node's clock.
    fn observed(evidence: &Evidence, since_us: u64) -> Self {
        let tests = evidence.trial.unwrap_or_default();
        Self {
            outgoing: tests.dial_passed_since_us >= Some(since_us),
            incoming: tests.accepted_us >= Some(since_us),
        }
    }

    /// Returns the result of the tests that started at `since_us`, or `None` while one of them is running.
    pub(super) fn tested(evidence: &Evidence, since_us: u64) -> Option<Self> {
        let tests = evidence.trial?;
        let reach = Self::observed(evidence, since_us);
        let has_dialled = reach.outgoing || tests.dial_failed_since_us >= Some(since_us);
        let has_waited = evidence.now_us >= since_us + DIAL_BACK_TIME.as_micros();
        (has_dialled && (reach.incoming || !tests.expects_dial_back || has_waited)).then_some(reach)
    }

    /// Returns the directions among these that have not worked since `since_us`.
    pub(super) fn unconfirmed(self, evidence: &Evidence, since_us: u64) -> Self {
        let observed = Self::observed(evidence, since_us);
        Self { outgoing: self.outgoing && !observed.outgoing, incoming: self.incoming && !observed.incoming }
    }

    pub(super) fn is_empty(self) -> bool {
        self == Self::default()
    }
}
