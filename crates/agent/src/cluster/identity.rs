//! The node's part of the comparison of [identities](rumormill_core::identity): its stored record, and the refusals that it reports.

use rumormill_core::identity::{Identity, OwnIdentity};
use rumormill_core::{Address, Instant, NodeId};
use std::{fmt, io};

/// The reason with which a node closes its link to another cluster.
pub const REFUSAL_REASON: &str =
    "the nodes belong to different clusters that both have data; see `rumormill status`";

/// A peer that this node has refused, because it belongs to another cluster. The text names the remedies.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Refusal {
    pub peer: NodeId,
    /// `None` for an outbound-only node.
    pub address: Option<Address>,
}

#[derive(Debug)]
pub(crate) struct LatestRefusal {
    pub(crate) refusal: Refusal,
    /// The identity of the refused peer.
    pub(crate) identity: Identity,
    pub(crate) at: Instant,
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let address = self.address.as_ref().map_or("outbound-only", Address::as_str);
        write!(
            f,
            "{} ({address}) belongs to another cluster, and both clusters have data; correct the join address, or restart the \
             misplaced node with an empty data directory (its log names the path), or merge the clusters with `rumormill join URL --merge`",
            self.peer
        )
    }
}

/// Fails if a store's cluster record is neither empty nor valid. Without its identity, a node would accept any cluster.
pub(crate) fn check_stored_identity(record: &[u8]) -> io::Result<()> {
    if record.is_empty() {
        return Ok(());
    }
    match OwnIdentity::check_record(record) {
        Ok(()) => Ok(()),
        Err(error) => Err(io::Error::other(format!(
            "failed to read the identity of the cluster: {error}; run the version that wrote the data, or move the data away so \
             that the node fetches its state from its peers"
        ))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unreadable_identity_is_an_error_and_not_an_absent_one() {
        assert!(check_stored_identity(b"").is_ok());
        let error = check_stored_identity(br#"{"identity": "of a later version"}"#).unwrap_err();
        assert!(error.to_string().starts_with("failed to read the identity of the cluster"), "{error}");
    }
}
