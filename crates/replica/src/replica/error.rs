//! The errors of a replica's operations.

use super::snapshot::InvalidSnapshot;
use crate::driver::ExitReason;
use crate::net::address::{InvalidAddress, OutOfReach};
use crate::trust::CertificateError;
use rumormill_api::stopped::Stopped;
use rumormill_core::id::InvalidName;
use rumormill_core::{Address, ConfigError, InvalidMetadata};
use std::io;
use std::net::SocketAddr;

/// The reason that a replica failed to start. No task is running and no port is bound afterwards.
#[non_exhaustive]
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// Binding failed, for example because the port is in use or the address is not local.
    #[error("cannot listen on {listen}: {source}")]
    #[non_exhaustive]
    Listen {
        /// The configured listen address.
        listen: String,
        /// The error from the operating system.
        source: io::Error,
    },
    /// The replica's name is invalid.
    #[error("the replica's name {0}")]
    Name(#[from] InvalidName),
    /// The advertised address or a seed is invalid.
    #[error(transparent)]
    Address(#[from] InvalidAddress),
    /// The replica listens on a wildcard or link-local address, and has no advertised address.
    #[error("a replica that listens on {0} needs an address that its peers can dial; call `advertise`")]
    Advertise(SocketAddr),
    /// Other machines could reach the replica, but it has no cluster key.
    #[error(
        "{0} exposes the replica to other machines; call `keys`, or `insecure` to allow unauthenticated access"
    )]
    NoKey(String),
    /// The configured certificate cannot be used.
    #[error(transparent)]
    Certificate(#[from] CertificateError),
    /// A seed is on another machine, from which this replica's address is not reachable.
    #[error("{0}; call `listen` and `advertise` with an address of this machine")]
    OutOfReach(#[from] OutOfReach),
    /// A tag is invalid, or there are too many tags.
    #[error(transparent)]
    Tags(#[from] InvalidMetadata),
    /// A tuning value is out of range, or the name of the cluster or of the kind of state is invalid.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// The bytes for [`restore`](super::ReplicaBuilder::restore) cannot be used.
    #[error("failed to restore the state: {0}")]
    Restore(#[from] InvalidSnapshot),
    /// The replica has no [cluster keys](super::ReplicaBuilder::keys), and a seed has rejected the random key of this process.
    #[error(
        "failed to join {seed}: it has rejected the random key of this process, or the cluster name; call `keys` with the \
         cluster's keys, or `insecure` if the cluster has none"
    )]
    #[non_exhaustive]
    KeyRejected {
        /// The address of the seed.
        seed: Address,
    },
}

/// The reason that a replica does not have its cluster's state. It keeps trying, unless it has left or stopped.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SyncError {
    /// A seed has another cluster key, cluster name or kind of state, or belongs to another cluster. No other peer has supplied the state.
    #[error("failed to join {seed}: {reason}")]
    #[non_exhaustive]
    Rejected {
        /// The address of the seed.
        seed: Address,
        /// The cause.
        reason: String,
    },
    /// The first sync has not ended within 15 s of the start.
    #[error("the replica has not received its cluster's state yet{}", describe_wait(.awaited_seeds))]
    #[non_exhaustive]
    NotSynced {
        /// The seeds that have not responded, if the replica is waiting for them.
        awaited_seeds: Vec<Address>,
    },
    /// The replica has left, because another member has its name. It receives no more changes.
    #[error("the cluster has another replica with this name{}; call `name` with a unique one", describe_place(.other))]
    #[non_exhaustive]
    NameTaken {
        /// The address of the other replica, if it has one.
        other: Option<Address>,
    },
    /// The replica has no [cluster keys](super::ReplicaBuilder::keys), and has stopped because a seed has rejected it after its start.
    #[error("{reason}")]
    #[non_exhaustive]
    KeyRejected {
        /// The cause, with a remedy.
        reason: String,
    },
    /// The replica has stopped, or has left before its first sync.
    #[error(transparent)]
    Stopped(#[from] Stopped),
}

impl SyncError {
    /// Creates a [`Rejected`](Self::Rejected). A remedy that names the options of the command is replaced.
    pub(super) fn rejected(seed: Address, reason: String) -> Self {
        let reason = match reason.split_once("; ") {
            Some((cause, remedy)) if remedy.contains("--") => {
                format!("{cause}; check the calls of `keys`, `cluster` and `certificate` on both replicas")
            }
            _ => reason,
        };
        Self::Rejected { seed, reason }
    }
}

impl From<ExitReason> for SyncError {
    fn from(reason: ExitReason) -> Self {
        match reason {
            ExitReason::NameTaken { other } => Self::NameTaken { other },
            ExitReason::KeyRejected { reason } => Self::KeyRejected { reason },
            ExitReason::Left | ExitReason::ShutDown | ExitReason::Failed => Stopped.into(),
        }
    }
}

/// The reason that a replica has rejected a write. The state is unchanged.
#[non_exhaustive]
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum WriteError {
    /// The replica is leaving or has left, so no peer would receive the write.
    #[error("the replica is leaving its cluster, or has left it")]
    Left,
    /// The replica has left, because another member has its name.
    #[error("the cluster has another replica with this name; call `name` with a unique one")]
    NameTaken,
    /// A seed belongs to another cluster that has data, and the replica has had no peer since its start.
    #[error(
        "a seed of another cluster refuses the replica; correct the seed, start the replica empty, or use `merge_with`"
    )]
    Refused,
    /// The replica has stopped.
    #[error(transparent)]
    Stopped(#[from] Stopped),
}

/// The reason that a replica has not left its cluster.
#[non_exhaustive]
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum LeaveError {
    /// No peer that stays has confirmed that it has all writes. The replica is still a member.
    #[error("no peer has confirmed this replica's writes; retry later, or call `save` and then `shutdown`")]
    Unconfirmed,
    /// The replica has stopped without leaving.
    #[error(transparent)]
    Stopped(#[from] Stopped),
}

fn describe_place(address: &Option<Address>) -> String {
    address.as_ref().map_or_else(String::new, |address| format!(" at {address}"))
}

fn describe_wait(awaited_seeds: &[Address]) -> String {
    if awaited_seeds.is_empty() {
        return "; retry later, and check the logs of its peers, or call `accept_data_loss` if the only replica with the data is lost".to_owned();
    }
    let seeds: Vec<&str> = awaited_seeds.iter().map(Address::as_str).collect();
    format!(
        ", because these seeds have not responded: {}; start them, or call `accept_data_loss` if this is the first replica",
        seeds.join(", ")
    )
}
