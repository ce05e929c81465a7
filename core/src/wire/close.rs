//! Close codes and close reasons.

use alloc::borrow::Cow;
use core::fmt;
use serde::{Deserialize, Serialize};

/// The reason for closing a link, sent as a WebSocket close code.
///
/// The codes 4000 to 4999 are reserved for applications (RFC 6455, §7.4.2). Rumormill uses 4000 plus the
/// closest HTTP status code.
#[non_exhaustive]
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum CloseCode {
    /// The link is no longer needed.
    Idle,
    /// The node is stopping or leaving.
    GoingAway,
    /// A frame could not be decoded or violates the protocol.
    Malformed,
    /// A frame exceeds the size limit.
    TooLarge,
    /// The nodes have no protocol version in common.
    Version,
    /// The peer belongs to another cluster.
    Cluster,
    /// The handshake timed out.
    Timeout,
    /// The node dialled itself.
    Myself,
    /// Another node has the same name.
    NameTaken,
    /// A link to a later incarnation of the peer replaces this one.
    Superseded,
    /// The link has stopped responding, or its peer has been marked as down.
    Silent,
    /// The peer is not reading from the link.
    Stalled,
    /// The node has too many links. The peer may retry later.
    Busy,
    /// The node at the address is not the one that was dialled.
    Misdirected,
}

impl CloseCode {
    /// All codes, in declaration order.
    pub const ALL: [Self; 14] = [
        Self::Idle,
        Self::GoingAway,
        Self::Malformed,
        Self::TooLarge,
        Self::Version,
        Self::Cluster,
        Self::Timeout,
        Self::Myself,
        Self::NameTaken,
        Self::Superseded,
        Self::Silent,
        Self::Stalled,
        Self::Busy,
        Self::Misdirected,
    ];

    /// Returns `true` if an immediate redial would be rejected for the same reason.
    pub(crate) fn would_recur_on_redial(self) -> bool {
        match self {
            Self::Malformed
            | Self::TooLarge
            | Self::Version
            | Self::Cluster
            | Self::Myself
            | Self::NameTaken
            | Self::Misdirected => true,
            Self::Idle
            | Self::GoingAway
            | Self::Timeout
            | Self::Superseded
            | Self::Silent
            | Self::Stalled
            | Self::Busy => false,
        }
    }

    /// Returns the numeric WebSocket close code.
    pub fn number(self) -> u16 {
        match self {
            Self::Idle => 1000,
            Self::GoingAway => 1001,
            Self::Malformed => 4400,
            Self::TooLarge => 4413,
            Self::Version => 4426,
            Self::Cluster => 4403,
            Self::Timeout => 4408,
            Self::Myself => 4508,
            Self::NameTaken => 4409,
            Self::Superseded => 4410,
            Self::Silent => 4504,
            Self::Stalled => 4429,
            Self::Busy => 4503,
            Self::Misdirected => 4421,
        }
    }

    /// Returns the code with this number, if there is one.
    pub fn from_number(number: u16) -> Option<Self> {
        Self::ALL.into_iter().find(|code| code.number() == number)
    }

    /// Returns the code's kebab-case name, which is used as a metric label.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Idle => "idle",
            Self::GoingAway => "going-away",
            Self::Malformed => "malformed",
            Self::TooLarge => "too-large",
            Self::Version => "version",
            Self::Cluster => "cluster",
            Self::Timeout => "timeout",
            Self::Myself => "myself",
            Self::NameTaken => "name-taken",
            Self::Superseded => "superseded",
            Self::Silent => "silent",
            Self::Stalled => "stalled",
            Self::Busy => "busy",
            Self::Misdirected => "misdirected",
        }
    }
}

impl fmt::Display for CloseCode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

/// The code and the reason with which a link is closed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{reason}")]
pub struct CloseReason {
    /// The close code.
    pub code: CloseCode,
    /// A human-readable reason of at most 123 bytes (RFC 6455, §5.5).
    pub reason: Cow<'static, str>,
}

impl CloseReason {
    /// Creates a close reason, truncating `reason` to fit into a close frame.
    pub fn new(code: CloseCode, reason: impl Into<Cow<'static, str>>) -> Self {
        let mut reason = reason.into();
        if reason.len() > 123 {
            let cut = (0..=123).rev().find(|&at| reason.is_char_boundary(at)).unwrap_or(0);
            reason.to_mut().truncate(cut);
        }
        Self { code, reason }
    }

    /// Returns the reason for a message with too many or impossible items.
    pub(crate) fn exceeds_limits() -> Self {
        Self::new(CloseCode::Malformed, "the message exceeds the protocol's limits")
    }
}
