//! The small messages that have no type number. Each is sent as one extension field of an empty `Members` message.

use super::message::{ClusterMergeReport, ClusterOrigin, Extensions, Message, SiteDetails, WritePrefix};
use crate::base::record::Record;
use alloc::vec::Vec;

/// A message that an empty [`Message::Members`] carries.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Signal {
    /// Data from the receiver is arriving slowly. This signal sets no field.
    KeepAlive,
    /// The frame with this number has arrived. See `transport::flow`.
    Receipt(u64),
    /// The sender has these writes of the receiver, and the dependencies of this revision.
    Ack { writes: WritePrefix, dependency_revision: u64 },
    /// The cluster that the sender's data comes from. Sent once, directly after the handshake.
    Origin(ClusterOrigin),
    /// Two separate clusters have become connected. The receiver emits a notice and forwards the report.
    ClusterMerge(ClusterMergeReport),
    /// Sent by an outbound-only node after the handshake.
    Site(SiteDetails),
    /// A `Digest` frame, as differences from earlier ones. See `engine::digest_patches`.
    DigestPatch(Vec<u8>),
    /// The sender could not apply a `DigestPatch`. The receiver must empty its dictionary.
    DigestPatchRejection,
}

impl Signal {
    /// Returns the extensions that encode the signal.
    pub(crate) fn into_extensions(self) -> Extensions {
        let mut extensions = Extensions::default();
        match self {
            Self::KeepAlive => {}
            Self::Receipt(frame_number) => extensions.receipt = frame_number,
            Self::Ack { writes, dependency_revision } => {
                extensions.ack = Some(writes);
                extensions.acked_dependency_revision = dependency_revision;
            }
            Self::Origin(origin) => extensions.origin = Some(origin),
            Self::ClusterMerge(report) => extensions.cluster_merge = Some(report),
            Self::Site(details) => extensions.site = Some(Record(details)),
            Self::DigestPatch(patch) => extensions.digest_patch = patch,
            Self::DigestPatchRejection => extensions.rejects_digest_patch = true,
        }
        extensions
    }

    /// Returns the signal that a received message carries, if any. The signal's data is moved out of `extensions`.
    pub(super) fn take<D, X>(message: &Message<D, X>, extensions: &mut Extensions) -> Option<Self> {
        match message {
            Message::Members { records, compare: None } if records.is_empty() => Self::take_field(extensions),
            _ => None,
        }
    }

    fn take_field(extensions: &mut Extensions) -> Option<Self> {
        if extensions.receipt != 0 {
            Some(Self::Receipt(extensions.receipt))
        } else if let Some(writes) = extensions.ack {
            Some(Self::Ack { writes, dependency_revision: extensions.acked_dependency_revision })
        } else if let Some(origin) = extensions.origin.take() {
            Some(Self::Origin(origin))
        } else if let Some(report) = extensions.cluster_merge.take() {
            Some(Self::ClusterMerge(report))
        } else if let Some(Record(details)) = extensions.site.take() {
            Some(Self::Site(details))
        } else if !extensions.digest_patch.is_empty() {
            Some(Self::DigestPatch(core::mem::take(&mut extensions.digest_patch)))
        } else if extensions.rejects_digest_patch {
            Some(Self::DigestPatchRejection)
        } else if *extensions == Extensions::default() {
            Some(Self::KeepAlive)
        } else {
            None
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::id::{Generation, NodeId};
    use crate::wire::{Codec, Frame, decode_with_extensions, encode_with_extensions};
    use alloc::vec;

    fn received_signal(message: Message<(), ()>, extensions: &Extensions, codec: Codec) -> Option<Signal> {
        let bytes = encode_with_extensions(&Frame { number: 1, message }, extensions, codec)
            .expect("the frame encodes");
        let frame = decode_with_extensions::<(), ()>(&bytes, codec).expect("the frame decodes");
        frame.expect("a known message type").signal
    }

    #[test]
    fn signals_survive_both_codecs() {
        let id = NodeId::new("a").expect("a valid name");
        let signals = [
            Signal::KeepAlive,
            Signal::Receipt(7),
            Signal::Ack {
                writes: WritePrefix { generation: Generation(2), last_sequence: 3 },
                dependency_revision: 4,
            },
            Signal::Origin(ClusterOrigin { oldest_writer_hashes: vec![5], knows_receiver: true }),
            Signal::ClusterMerge(ClusterMergeReport { id: 6, detected_by: id.clone(), foreign_peer: id }),
            Signal::Site(SiteDetails { version: "1".into(), uptime_s: 8, heartbeat_ms: 9 }),
            Signal::DigestPatch(vec![1, 0]),
            Signal::DigestPatchRejection,
        ];
        for codec in Codec::ALL {
            for signal in &signals {
                let extensions = signal.clone().into_extensions();
                assert_eq!(received_signal(Message::empty(), &extensions, codec).as_ref(), Some(signal));
                assert_eq!(received_signal(Message::Prune, &extensions, codec), None);
            }
            let link_check = Extensions { requests_receipt: true, ..Extensions::default() };
            assert_eq!(received_signal(Message::empty(), &link_check, codec), None);
        }
    }
}
