//! The state machine of the connection to the connected node: dialling, reconnect backoff and timeouts. It
//! uses no socket, clock or random number generator; the caller passes in the time and the random values.

use crate::address::NodeAddress;
use crate::live::dial::failure::{Challenge, Failure, Probe};

/// Initial reconnect delay, in milliseconds. It is short, so that a restarted node reappears promptly.
const WAIT_FIRST_MS: u64 = 1_000;

/// Maximum reconnect delay after a transient failure, in milliseconds, before jitter is applied.
const WAIT_MAX_MS: u64 = 15_000;

/// Reconnect delay after a failure that a retry is unlikely to fix, in milliseconds.
const WAIT_PERSISTENT_MS: u64 = 15_000;

/// Random variation of each reconnect delay, in percent, so that dashboards do not all reconnect to a
/// restarted node at the same time.
const JITTER_PERCENT: u64 = 20;

/// Timeout for a connection attempt or an HTTP probe, in milliseconds. Browsers' own timeouts are several
/// minutes long.
const CONNECT_TIMEOUT_MS: u64 = 8_000;

/// The view counts as stale after this many milliseconds without a message. A node sends at least one message
/// per second.
pub const LATE_AFTER_MS: u64 = 3_000;

/// The connection counts as dead after this many milliseconds without a message (ten missed heartbeats).
const DEAD_AFTER_MS: u64 = 10_000;

/// If the tab was suspended for at least this many milliseconds, it reconnects immediately on resuming, so
/// that the returning user need not wait.
const SUSPENDED_MIN_MS: u64 = 3_000;

/// The state of the connection.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Phase {
    /// No connection has been requested, the user disconnected, or the user must sign in.
    Idle,
    /// The socket is opening, or is waiting for the node's first message.
    Connecting {
        /// Number of this attempt since the last successful connection, starting at 1.
        attempt: u32,
        since_ms: u64,
        /// Whether the socket has opened, so that only the node's first message is outstanding.
        is_open: bool,
    },
    /// The socket failed to open, and the address is being probed over HTTP to find the cause.
    Probing {
        /// Number of this attempt since the last successful connection, starting at 1.
        attempt: u32,
        since_ms: u64,
    },
    /// The socket is open, and the node has sent a valid message.
    Live {
        /// Arrival time of the node's latest message, in milliseconds.
        received_ms: u64,
    },
    /// The connection failed, and will be retried automatically.
    Waiting {
        /// Number of failed attempts since the last successful connection.
        attempt: u32,
        /// Time of the next attempt, in milliseconds.
        until_ms: u64,
    },
}

/// An input to the connection state machine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Input {
    /// The user wants to connect to this address.
    Connect(NodeAddress),
    /// The user wants to retry immediately.
    Retry,
    /// The user disconnected.
    Disconnect,
    Opened,
    /// The node sent a valid message.
    Received,
    /// The node announced that it is shutting down, for the given reason.
    Shutdown(String),
    /// The node sent a message that the dashboard cannot decode.
    Malformed(String),
    /// The socket closed, or failed to open.
    Closed {
        /// The WebSocket close code.
        code: u16,
        reason: String,
    },
    /// The browser refused to create the socket, with the given error.
    Blocked(String),
    /// The HTTP probe of the address finished.
    Probed(Probe),
    Tick,
    /// The tab did not run for this many milliseconds, because it was busy or frozen, or the machine
    /// was asleep.
    Suspended(u64),
}

/// An action that the connection state machine asks its caller to perform.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Action {
    /// Close the current socket, if any, and open one to this address.
    Dial(NodeAddress),
    /// Probe this address over HTTP to find out why the socket failed to open.
    Probe(NodeAddress),
    /// Close the current socket, if any.
    Close,
}

/// The connection to the connected node, including its reconnect attempts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Connection {
    address: Option<NodeAddress>,
    phase: Phase,
    failure: Option<Failure>,
}

impl Default for Connection {
    fn default() -> Self {
        Self { address: None, phase: Phase::Idle, failure: None }
    }
}

impl Connection {
    /// Returns the current or most recent address.
    pub fn address(&self) -> Option<&NodeAddress> {
        self.address.as_ref()
    }

    pub fn phase(&self) -> &Phase {
        &self.phase
    }

    /// Returns the latest failure. It is cleared when the node sends a valid message.
    pub fn failure(&self) -> Option<&Failure> {
        self.failure.as_ref()
    }

    /// Returns the node's demand for a credential, if the user must sign in.
    pub fn challenge(&self) -> Option<&Challenge> {
        match &self.failure {
            Some(Failure::SignIn(challenge)) => Some(challenge),
            _ => None,
        }
    }

    /// Returns `true` if the connection is established and the node has sent a valid message.
    pub fn is_live(&self) -> bool {
        matches!(self.phase, Phase::Live { .. })
    }

    /// Returns the time until the next automatic attempt in milliseconds, if one is scheduled.
    pub fn retry_in_ms(&self, now_ms: u64) -> Option<u64> {
        match self.phase {
            Phase::Waiting { until_ms, .. } => Some(until_ms.saturating_sub(now_ms)),
            _ => None,
        }
    }

    /// Returns the time since the node's latest message in milliseconds, if it has reached `LATE_AFTER_MS`.
    pub fn late_ms(&self, now_ms: u64) -> Option<u64> {
        match self.phase {
            Phase::Live { received_ms } => {
                Some(now_ms.saturating_sub(received_ms)).filter(|late| *late >= LATE_AFTER_MS)
            }
            _ => None,
        }
    }

    /// Processes an input, and returns the action to perform. `random` is a random number from 0 to 99 that
    /// determines the jitter of the reconnect delay.
    pub fn handle(&mut self, input: Input, random: u64, now_ms: u64) -> Option<Action> {
        match input {
            Input::Connect(address) => {
                self.address = Some(address);
                self.failure = None;
                self.dial(1, now_ms)
            }
            Input::Retry => match self.phase {
                Phase::Waiting { attempt, .. } => self.dial(attempt + 1, now_ms),
                Phase::Idle => self.dial(1, now_ms),
                _ => None,
            },
            Input::Disconnect => {
                self.phase = Phase::Idle;
                self.failure = None;
                Some(Action::Close)
            }
            Input::Opened => {
                if let Phase::Connecting { is_open, .. } = &mut self.phase {
                    *is_open = true;
                }
                None
            }
            Input::Received => self.on_message(now_ms),
            Input::Shutdown(reason) => self.fail(Failure::Shutdown { reason }, random, now_ms),
            Input::Malformed(detail) => self.fail(Failure::Malformed { detail }, random, now_ms),
            Input::Blocked(detail) => self.fail(Failure::Blocked { detail }, random, now_ms),
            Input::Closed { code, reason } => self.on_closed(code, reason, random, now_ms),
            Input::Probed(probe) => match self.phase {
                Phase::Probing { .. } => self.fail(Failure::from_probe(probe), random, now_ms),
                _ => None,
            },
            Input::Tick => self.on_tick(random, now_ms),
            Input::Suspended(for_ms) => self.on_suspended(for_ms, now_ms),
        }
    }

    fn on_message(&mut self, now_ms: u64) -> Option<Action> {
        if matches!(self.phase, Phase::Connecting { .. } | Phase::Live { .. }) {
            self.phase = Phase::Live { received_ms: now_ms };
            self.failure = None;
        }
        None
    }

    fn on_closed(&mut self, code: u16, reason: String, random: u64, now_ms: u64) -> Option<Action> {
        match self.phase {
            Phase::Live { .. } | Phase::Connecting { is_open: true, .. } => {
                self.fail(Failure::Closed { code, reason }, random, now_ms)
            }
            Phase::Connecting { attempt, .. } => {
                // Browsers do not report why a WebSocket failed to open, but an HTTP request can reveal
                // the cause.
                self.phase = Phase::Probing { attempt, since_ms: now_ms };
                self.address.clone().map(Action::Probe)
            }
            _ => None,
        }
    }

    fn on_tick(&mut self, random: u64, now_ms: u64) -> Option<Action> {
        match self.phase {
            Phase::Waiting { attempt, until_ms } if now_ms >= until_ms => self.dial(attempt + 1, now_ms),
            Phase::Live { received_ms } if now_ms.saturating_sub(received_ms) >= DEAD_AFTER_MS => {
                self.fail(Failure::Unresponsive { for_ms: now_ms - received_ms }, random, now_ms)
            }
            Phase::Connecting { since_ms, .. } | Phase::Probing { since_ms, .. }
                if now_ms.saturating_sub(since_ms) >= CONNECT_TIMEOUT_MS =>
            {
                self.fail(Failure::TimedOut { for_ms: now_ms - since_ms }, random, now_ms)
            }
            _ => None,
        }
    }

    /// Excludes the time for which the tab was suspended from all timeouts. Messages from that period may
    /// still be queued, and the node may have been suspended together with the tab.
    fn on_suspended(&mut self, for_ms: u64, now_ms: u64) -> Option<Action> {
        match &mut self.phase {
            Phase::Live { received_ms: since_ms }
            | Phase::Connecting { since_ms, .. }
            | Phase::Probing { since_ms, .. } => *since_ms = now_ms.min(*since_ms + for_ms),
            Phase::Waiting { attempt, .. } if for_ms >= SUSPENDED_MIN_MS => {
                let attempt = *attempt;
                return self.dial(attempt + 1, now_ms);
            }
            Phase::Waiting { .. } | Phase::Idle => {}
        }
        None
    }

    fn dial(&mut self, attempt: u32, now_ms: u64) -> Option<Action> {
        let address = self.address.clone()?;
        self.phase = Phase::Connecting { attempt, since_ms: now_ms, is_open: false };
        Some(Action::Dial(address))
    }

    fn fail(&mut self, failure: Failure, random: u64, now_ms: u64) -> Option<Action> {
        let attempt = match self.phase {
            Phase::Connecting { attempt, .. } | Phase::Probing { attempt, .. } => attempt,
            Phase::Live { .. } => 0,
            Phase::Idle | Phase::Waiting { .. } => return None,
        };
        let wait_ms = wait_ms(attempt, failure.is_persistent(), random);
        // A retry with the same credential would fail again.
        self.phase = match failure {
            Failure::SignIn(_) => Phase::Idle,
            _ => Phase::Waiting { attempt, until_ms: now_ms + wait_ms },
        };
        self.failure = Some(failure);
        Some(Action::Close)
    }
}

/// Returns the reconnect delay in milliseconds: capped exponential backoff, or a fixed delay if
/// `is_persistent`, with jitter.
fn wait_ms(attempt: u32, is_persistent: bool, random: u64) -> u64 {
    let doublings = attempt.saturating_sub(1).min(8);
    let plain =
        if is_persistent { WAIT_PERSISTENT_MS } else { (WAIT_FIRST_MS << doublings).min(WAIT_MAX_MS) };
    let spread = plain * JITTER_PERCENT / 100;
    plain - spread + 2 * spread * random.min(99) / 99
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::address::PageOrigin;

    fn address() -> NodeAddress {
        NodeAddress::parse("127.0.0.1:9100", PageOrigin::Plain).expect("a valid address")
    }

    fn connecting() -> Connection {
        let mut connection = Connection::default();
        let action = connection.handle(Input::Connect(address()), 0, 1_000);
        assert_eq!(action, Some(Action::Dial(address())));
        connection
    }

    fn live() -> Connection {
        let mut connection = connecting();
        assert_eq!(connection.handle(Input::Opened, 0, 1_050), None);
        assert!(!connection.is_live(), "the connection is not live before the first message");
        assert_eq!(connection.handle(Input::Received, 0, 1_100), None);
        assert!(connection.is_live());
        connection
    }

    fn closed(code: u16) -> Input {
        Input::Closed { code, reason: String::new() }
    }

    #[test]
    fn refused_address_is_probed_and_retried() {
        let mut connection = connecting();
        assert_eq!(connection.handle(closed(1006), 0, 1_010), Some(Action::Probe(address())));
        assert_eq!(connection.handle(Input::Probed(Probe::NoResponse), 0, 1_020), Some(Action::Close));
        assert_eq!(connection.failure(), Some(&Failure::Unreachable));
        assert_eq!(connection.retry_in_ms(1_020), Some(800));
        assert_eq!(connection.handle(Input::Tick, 0, 1_819), None);
        assert_eq!(connection.handle(Input::Tick, 0, 1_820), Some(Action::Dial(address())));
        assert_eq!(connection.phase(), &Phase::Connecting { attempt: 2, since_ms: 1_820, is_open: false });
        assert_eq!(
            connection.failure(),
            Some(&Failure::Unreachable),
            "the failure is kept until the node sends a message"
        );
    }

    #[test]
    fn rejected_credential_is_not_retried() {
        let mut connection = connecting();
        connection.handle(closed(1006), 0, 1_010);
        connection.handle(Input::Probed(Probe::SignIn(Challenge::default())), 0, 1_020);
        assert_eq!(connection.handle(Input::Tick, 0, 900_000), None);
        assert!(connection.challenge().is_some());
    }

    #[test]
    fn backoff_doubles_up_to_a_limit_with_jitter() {
        let waits = |random| [0, 1, 2, 3, 4, 5, 6, 60].map(|attempt| wait_ms(attempt, false, random));
        assert_eq!(waits(0), [800, 800, 1_600, 3_200, 6_400, 12_000, 12_000, 12_000]);
        assert_eq!(waits(99), [1_200, 1_200, 2_400, 4_800, 9_600, 18_000, 18_000, 18_000]);
        assert!(wait_ms(1, true, 0) > wait_ms(1, false, 99));
    }

    #[test]
    fn lost_connection_is_retried_soon_or_immediately_on_request() {
        let mut connection = live();
        assert_eq!(connection.handle(closed(1006), 50, 2_000), Some(Action::Close));
        assert!(matches!(connection.failure(), Some(Failure::Closed { code: 1006, .. })));
        assert!(connection.retry_in_ms(2_000).is_some_and(|wait| wait <= 1_200));
        assert_eq!(connection.handle(Input::Retry, 0, 2_001), Some(Action::Dial(address())));
        assert_eq!(connection.handle(Input::Retry, 0, 2_002), None, "only one attempt runs at a time");
        connection.handle(Input::Received, 0, 2_100);
        assert_eq!((connection.failure(), connection.is_live()), (None, true));
    }

    #[test]
    fn shutdown_reason_is_kept_when_the_socket_closes() {
        let mut connection = live();
        connection.handle(Input::Shutdown("stopping".to_owned()), 0, 2_000);
        assert_eq!(connection.handle(closed(1001), 0, 2_001), None);
        assert!(matches!(connection.failure(), Some(Failure::Shutdown { .. })));
    }

    #[test]
    fn unresponsive_connection_becomes_late_then_dead() {
        let mut connection = live();
        assert_eq!(connection.late_ms(4_000), None);
        assert_eq!(connection.late_ms(4_100), Some(3_000));
        connection.handle(Input::Received, 0, 4_200);
        assert_eq!(connection.late_ms(4_300), None);
        assert_eq!(connection.handle(Input::Tick, 0, 14_199), None);
        assert_eq!(connection.handle(Input::Tick, 0, 14_200), Some(Action::Close));
        assert_eq!(connection.failure(), Some(&Failure::Unresponsive { for_ms: 10_000 }));
    }

    #[test]
    fn suspended_tab_pauses_timeouts_and_retries_immediately() {
        let mut connection = live();
        assert_eq!(connection.handle(Input::Suspended(698_000), 0, 700_000), None);
        assert_eq!((connection.is_live(), connection.late_ms(700_100)), (true, None));
        assert_eq!(connection.late_ms(702_100), Some(3_000), "time outside the suspension still counts");
        assert_eq!(connection.handle(Input::Tick, 0, 709_099), None);
        assert_eq!(
            connection.handle(Input::Tick, 0, 709_100),
            Some(Action::Close),
            "the connection times out"
        );
        assert_eq!(
            connection.handle(Input::Suspended(100), 0, 709_200),
            None,
            "a short suspension does not skip the backoff"
        );
        assert_eq!(
            connection.handle(Input::Suspended(SUSPENDED_MIN_MS), 0, 709_201),
            Some(Action::Dial(address()))
        );
        connection.handle(Input::Disconnect, 0, 709_202);
        assert_eq!(connection.handle(Input::Suspended(9_000), 0, 720_000), None);
    }

    #[test]
    fn connection_attempt_times_out() {
        let mut connection = connecting();
        assert_eq!(connection.handle(Input::Tick, 0, 9_000), Some(Action::Close));
        assert!(matches!(connection.phase(), Phase::Waiting { attempt: 1, .. }));
        assert_eq!(connection.failure(), Some(&Failure::TimedOut { for_ms: 8_000 }));
    }

    #[test]
    fn socket_that_opened_and_closed_is_not_probed() {
        let mut connection = connecting();
        connection.handle(Input::Opened, 0, 1_050);
        assert_eq!(connection.handle(closed(4503), 0, 1_060), Some(Action::Close));
        assert!(matches!(connection.failure(), Some(Failure::Closed { code: 4503, .. })));
    }

    #[test]
    fn inputs_after_a_disconnect_are_ignored() {
        let mut connection = live();
        assert_eq!(connection.handle(Input::Disconnect, 0, 2_000), Some(Action::Close));
        let ended = connection.clone();
        let late = [
            Input::Opened,
            Input::Received,
            closed(1000),
            Input::Shutdown(String::new()),
            Input::Malformed(String::new()),
            Input::Probed(Probe::NoResponse),
            Input::Tick,
        ];
        for input in late {
            assert_eq!(connection.handle(input, 0, 90_000), None);
            assert_eq!(connection, ended);
        }
        assert_eq!(
            connection.handle(Input::Retry, 0, 3_000),
            Some(Action::Dial(address())),
            "the user can reconnect"
        );
    }

    #[test]
    fn a_new_address_replaces_the_old_one_at_any_time() {
        let other = NodeAddress::parse("127.0.0.1:9101", PageOrigin::Plain).expect("a valid address");
        let mut connection = live();
        assert_eq!(
            connection.handle(Input::Connect(other.clone()), 0, 2_000),
            Some(Action::Dial(other.clone()))
        );
        assert_eq!(connection.address(), Some(&other));
    }
}
