//! The reasons that a node can fail to start.

use crate::http::InvalidOrigin;
use rumormill_core::id::InvalidName;
use rumormill_core::{Address, ConfigError, InvalidMetadata, NodeId};
use rumormill_disk::OpenError;
use rumormill_replica::net::address::{InvalidAddress, OutOfReach};
use rumormill_replica::trust::CertificateError;
use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;

/// The reason that a node failed to start. No task is running and no port is bound afterwards.
#[non_exhaustive]
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// Binding failed, for example because the port is in use or the address is not local.
    #[error("cannot listen on {listen}: {source}")]
    Listen {
        /// The configured listen address.
        listen: String,
        /// The error from the operating system.
        source: io::Error,
    },
    /// The node name is invalid.
    #[error("the node's name '{name}' {source}")]
    Name {
        /// The rejected name.
        name: String,
        /// The rule that the name violates.
        source: InvalidName,
    },
    /// The advertised address or a join address is invalid.
    #[error(transparent)]
    Address(#[from] InvalidAddress),
    /// An allowed origin or host name is invalid.
    #[error(transparent)]
    Origin(#[from] InvalidOrigin),
    /// The dashboard directory contains no `index.html`.
    #[error("the dashboard directory {0} contains no index.html")]
    Page(PathBuf),
    /// The node listens on a wildcard or link-local address, and no advertised address is configured.
    #[error("a node that listens on {0} needs an advertised address that its peers can dial")]
    Advertise(SocketAddr),
    /// The node would be reachable from other machines, but has no cluster key.
    #[error(
        "a node without a cluster key must be reachable only from its own machine, but {0} exposes it to others; call \
         `NodeBuilder::keys`, or `NodeBuilder::insecure` to allow unauthenticated access"
    )]
    NoKey(String),
    /// The configured certificate cannot be used.
    #[error(transparent)]
    Certificate(#[from] CertificateError),
    /// The data directory cannot be opened.
    #[error("{folder}: {source}")]
    Disk {
        /// The data directory.
        folder: PathBuf,
        /// The cause.
        source: OpenError,
    },
    /// A join address is on another machine, from which this node's address is not reachable.
    #[error(transparent)]
    OutOfReach(#[from] OutOfReach),
    /// A tag is invalid, or there are too many tags.
    #[error(transparent)]
    Tags(#[from] InvalidMetadata),
    /// A tuning value is out of range, or the cluster name is invalid.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// The node is outbound-only, but has an advertised address.
    #[error("an outbound-only node cannot advertise an address")]
    OutboundOnlyAdvertises,
    /// The node is outbound-only, but has neither a seed nor a saved peer address.
    #[error("an outbound-only node needs the address of a hub")]
    NoHub,
    /// The node has the named setting, but is not outbound-only.
    #[error("only an outbound-only node can use {0}")]
    NotOutboundOnly(&'static str),
    /// The node has a tunnel or an `https://` seed, but no cluster key.
    #[error("the tunnel and https:// seeds need a cluster key")]
    TunnelWithoutKey,
    /// The node is a leaf, but has the named setting of a member.
    #[error("a leaf cannot have {0}")]
    NotForLeaf(&'static str),
    /// The node has a fleet key, but no separate cluster key, or it is outbound-only.
    #[error("a hub needs a cluster key that differs from its fleet key, and cannot be outbound-only")]
    UnfitHub,
    /// The node is a leaf and the data directory is from a member, or the reverse.
    #[error("{0}: the data belongs to another kind of node or to another leaf; use an empty data directory")]
    ForeignLeafData(PathBuf),
    /// The node has no [cluster keys](super::NodeBuilder::keys), and a seed has rejected the random key of this process.
    #[error(
        "failed to join {seed}: it has rejected the random key of this process, or the cluster name; call `NodeBuilder::keys` \
         with the cluster's keys, or `NodeBuilder::insecure` if the cluster has none"
    )]
    #[non_exhaustive]
    KeyRejected {
        /// The address of the seed.
        seed: Address,
    },
}

pub(super) fn checked_name(name: &str) -> Result<NodeId, StartError> {
    NodeId::new(name).map_err(|source| StartError::Name { name: name.to_owned(), source })
}
