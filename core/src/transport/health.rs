//! Decides whether one link works. A link's health is not its member's: a firewall can forget one connection, and a path can
//! drop large packets, while the member responds to everyone else.
//!
//! Any received byte shows that a link works, so a slow link is never replaced. If a request gets no response, the node sends a
//! *check*, to which the peer responds immediately and on the same link. The link is dead if the check gets no response either.

use crate::time::{Duration, Instant};

/// Number of timeouts after which a dead link is closed although nothing has replaced it.
const TIMEOUTS_UNTIL_ABANDONED: u64 = 16;

/// A link that dies within this time after its handshake has probably stalled on a large frame. The handshake consists of small
/// packets, and the first repair batch follows it within seconds.
const EARLY_STALL: Duration = Duration::from_secs(30);

/// The state of a link with an unanswered request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum LinkVerdict {
    /// The response may still be on its way.
    Waiting,
    /// The link needs a check.
    Late,
    /// The link needs a replacement.
    Dead,
    /// The link must be closed.
    Abandoned,
}

/// The evidence about one link.
#[derive(Debug, Clone, Default)]
pub(crate) struct LinkHealth {
    pub(crate) established_at: Instant,
    /// When the first request was sent since anything was last received.
    unanswered_since: Option<Instant>,
    /// When the first check of that period was sent.
    checked_at: Option<Instant>,
    /// The longest recent wait for a response.
    response_time: Duration,
    /// Whether the peer's other links are preferred until this one responds.
    pub(crate) is_doubted: bool,
    /// Whether the link has been found dead since anything was last received.
    pub(crate) is_known_dead: bool,
}

impl LinkHealth {
    pub(crate) fn on_request(&mut self, now: Instant) {
        self.unanswered_since.get_or_insert(now);
    }

    pub(crate) fn on_check(&mut self, now: Instant) {
        self.on_request(now);
        self.checked_at.get_or_insert(now);
    }

    pub(crate) fn on_received(&mut self, now: Instant) {
        if let Some(since) = self.unanswered_since.take() {
            self.response_time = now.since(since).max(self.response_time / 2);
        }
        self.checked_at = None;
        self.is_doubted = false;
        self.is_known_dead = false;
    }

    pub(crate) fn awaits_response(&self) -> bool {
        self.unanswered_since.is_some()
    }

    /// Returns `true` if a link that last received anything at `last_received_at` has stalled soon after its handshake.
    pub(crate) fn has_stalled_early(&self, last_received_at: Instant) -> bool {
        last_received_at.since(self.established_at) < EARLY_STALL
    }

    /// Returns the link's state. `timeout_min` is the timeout of a link that has responded quickly so far.
    pub(crate) fn verdict(&self, timeout_min: Duration, now: Instant) -> LinkVerdict {
        let timeout = timeout_min.max(self.response_time * 2);
        let Some(checked_at) = self.checked_at else {
            let is_late = self.unanswered_since.is_some_and(|since| now.since(since) >= timeout);
            return if is_late { LinkVerdict::Late } else { LinkVerdict::Waiting };
        };
        let waited = now.since(checked_at);
        if waited >= timeout * TIMEOUTS_UNTIL_ABANDONED {
            LinkVerdict::Abandoned
        } else if waited >= timeout {
            LinkVerdict::Dead
        } else {
            LinkVerdict::Late
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TIMEOUT: Duration = Duration::from_secs(1);

    fn at(seconds: u64) -> Instant {
        Instant::ZERO + Duration::from_secs(seconds)
    }

    #[test]
    fn link_is_dead_only_after_an_unanswered_check() {
        let mut health = LinkHealth::default();
        assert_eq!(health.verdict(TIMEOUT, at(10)), LinkVerdict::Waiting);
        health.on_request(at(10));
        assert_eq!(health.verdict(TIMEOUT, at(10)), LinkVerdict::Waiting);
        assert_eq!(health.verdict(TIMEOUT, at(100)), LinkVerdict::Late, "this node may have been paused");
        health.on_check(at(100));
        assert_eq!(health.verdict(TIMEOUT, at(101)), LinkVerdict::Dead);
        assert_eq!(health.verdict(TIMEOUT, at(116)), LinkVerdict::Abandoned);
    }

    #[test]
    fn slow_response_extends_the_timeout() {
        let mut health = LinkHealth::default();
        health.on_request(at(0));
        health.on_received(at(3));
        health.on_request(at(10));
        assert_eq!(health.verdict(TIMEOUT, at(15)), LinkVerdict::Waiting);
        assert_eq!(health.verdict(TIMEOUT, at(16)), LinkVerdict::Late);
    }
}
