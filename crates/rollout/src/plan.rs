//! The data that nodes exchange about a rollout. The order of the fields and variants is a stored format.

use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;
use rumormill_core::id::NodeId;
use rumormill_core::state::hlc::Hlc;
use rumormill_core::store::{Key, Reading, Store, Value};
use rumormill_core::time::{Duration, Instant};
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64;

/// Maximum size of the output in a [`Failure`], in bytes.
pub const OUTPUT_BYTES_MAX: usize = 1_024;

/// Identifies a rollout. Of concurrent plans for a key, the one with the greater ID wins.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct RolloutId {
    /// The timestamp of the start, which the commit carries.
    pub stamp: Hlc,
    /// A hash of the writer, which distinguishes plans with equal timestamps.
    pub origin: u32,
}

impl RolloutId {
    /// Parses the output of `to_string`.
    pub fn parse(text: &str) -> Option<Self> {
        let (stamp, origin) = text.split_once('-')?;
        let stamp = Hlc(u64::from_str_radix(stamp, 16).ok()?);
        let origin = u32::from_str_radix(origin, 16).ok()?;
        Some(Self { stamp, origin })
    }
}

impl fmt::Display for RolloutId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:x}-{:08x}", self.stamp.0, self.origin)
    }
}

/// Identifies a value of a register. Unlike a write ID, it is equal for duplicate commits of one rollout.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ValueVersion {
    /// The timestamp of the write.
    pub stamp: Hlc,
    /// Distinguishes values with equal timestamps. It is short, because it outlives a purge of the value.
    pub fingerprint: u16,
}

impl ValueVersion {
    pub(crate) fn new(value: &Value, stamp: Hlc) -> Self {
        Self { stamp, fingerprint: Self::fingerprint(value) }
    }

    /// Returns the fingerprint of every version with this value.
    pub fn fingerprint(value: &Value) -> u16 {
        let bytes = match value {
            Value::Json(text) => text.as_bytes(),
            Value::Bytes(bytes) => bytes,
        };
        xxh3_64(bytes) as u16
    }

    /// Returns the version that reads of the register `key` return.
    pub fn current(store: &Store, key: &Key) -> Option<Self> {
        match store.get(key).next()? {
            Reading::Register { value, stamp, .. } => Some(Self::new(value, stamp)),
            _ => None,
        }
    }
}

/// The parameters of a rollout, which never change.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Plan {
    /// The ID of the rollout.
    pub id: RolloutId,
    /// The register that the commit writes.
    pub key: Key,
    /// The stable value.
    pub base: ValueVersion,
    /// The value after the commit.
    pub target: ValueVersion,
    /// The service whose health decides.
    pub service: String,
    /// The participants of each wave.
    pub waves: Vec<Vec<NodeId>>,
    /// How long each participant must run the value.
    pub soak: Duration,
    /// The time limit, counted from the start.
    pub deadline: Duration,
    /// Whether a participant without a health check can pass.
    pub allows_unchecked: bool,
    /// The name of the access token that started the rollout. May be empty.
    pub token: String,
    /// The parameters that 0.3.0 does not know. They are stored at the end of the plan's record.
    #[serde(skip)]
    pub options: Options,
}

/// Further parameters of a [`Plan`]. A plan that 0.3.0 has written or closed has the defaults.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Options {
    /// The credential that started the rollout.
    pub starter: Starter,
    /// How long a participant tolerates failed checks after it has staged the value. `None` selects the default.
    pub warm_up: Option<Duration>,
    /// Whether a participant starts although its service is unhealthy.
    pub repairs: bool,
    /// The latest purge of the key that the starting node knew, or 0 if it knew none. Any later purge covers the rollout.
    pub known_purge_us: Option<u64>,
}

/// The credential that started a rollout.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Starter {
    /// Version 0.3.0 wrote the plan, and did not record the credential.
    #[default]
    Unknown,
    /// The client used no access token.
    NoToken,
    /// The client used the access token with this ID.
    Token(String),
}

impl Plan {
    /// Returns the deadline on the wall clock of the node that started the rollout.
    pub fn deadline_at(&self) -> Instant {
        Instant::from_micros(self.id.stamp.0) + self.deadline
    }

    /// Returns the participants in the order of their waves.
    pub fn participants(&self) -> impl Iterator<Item = &NodeId> {
        self.waves.iter().flatten()
    }
}

/// The progress of one participant.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Report {
    /// The participant has staged the value.
    Started,
    /// The service was healthy with the value for the whole soak.
    Passed,
    /// The participant has withdrawn the value.
    Failed(Failure),
}

/// The reason that a rollout was stopped.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Failure {
    /// The kind of failure.
    pub cause: Cause,
    /// The participant that failed, or the one for which the rollout was waiting at the deadline.
    pub node: Option<NodeId>,
    /// The output of the check or command. For an abort, the name of the token.
    pub output: String,
    /// The wall-clock time on the node that noticed the failure.
    pub at: Instant,
    /// Refines the cause. It is stored at the end of the plan's record, and not in a report.
    #[serde(skip)]
    pub circumstance: Option<Circumstance>,
}

impl Failure {
    pub(crate) fn new(cause: Cause, node: Option<&NodeId>, output: &str, at: Instant) -> Self {
        let output = &output[..output.floor_char_boundary(OUTPUT_BYTES_MAX)];
        Self { cause, node: node.cloned(), output: output.into(), at, circumstance: None }
    }

    pub(crate) fn from_circumstance(circumstance: Circumstance, node: Option<&NodeId>, at: Instant) -> Self {
        let cause = match circumstance {
            Circumstance::ParticipantLost => Cause::Deadline,
            Circumstance::TokenRevoked | Circumstance::ConcurrentRollout => Cause::Abort,
        };
        Self { circumstance: Some(circumstance), ..Self::new(cause, node, "", at) }
    }
}

/// The kind of a [`Failure`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Cause {
    /// The service became unhealthy.
    Check,
    /// A consumer could not apply the value.
    Command,
    /// A consumer stopped, started, or withdrew its confirmation.
    Consumer,
    /// The node restarted after it had started the rollout.
    Restart,
    /// The node could not save its start mark.
    Disk,
    /// The deadline passed.
    Deadline,
    /// An operator aborted the rollout.
    Abort,
    /// A client wrote or deleted the key.
    Write,
}

/// A special case of a [`Cause`]. That enum cannot grow, because 0.8.0 must be able to decode it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Circumstance {
    /// At the deadline, a participant that had received the value was down.
    ParticipantLost,
    /// The access token that started the rollout was revoked.
    TokenRevoked,
    /// An earlier rollout of another key needed the same service.
    ConcurrentRollout,
}

/// How a rollout ended. It has both a commit and a failure if they were concurrent.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Outcome {
    /// The wall-clock time of the commit.
    pub committed_at: Option<Instant>,
    /// The earliest failure.
    pub failure: Option<Failure>,
}

impl Outcome {
    /// Adds what another node has recorded. The earliest commit and the earliest failure remain.
    pub(crate) fn merge(&mut self, other: Self) {
        self.committed_at = self.committed_at.into_iter().chain(other.committed_at).min();
        let failures = self.failure.take().into_iter().chain(other.failure);
        self.failure = failures.min_by_key(|failure| (failure.at, failure.node.clone()));
    }
}
