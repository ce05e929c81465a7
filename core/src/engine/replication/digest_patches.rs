//! Lets an outbound-only node send its large digests as [patches](crate::wire::PatchDictionary).
//!
//! During a deployment, every site is a recent writer, so a digest lists the whole fleet. Consecutive digests differ mainly in
//! sequence numbers, which are a small part of each entry.

use super::comparison_pause::LARGE_DIGEST_BYTES;
use crate::engine::send::OutgoingMessage;
use crate::engine::{Engine, FrameOf, MessageOf};
use crate::id::{LinkId, NodeId};
use crate::state::State;
use crate::wire::{
    self, Cause, CloseCode, CloseReason, Codec, Frame, MessageKind, PATCHED_BYTES_MAX, Signal,
};
use bytes::Bytes;

impl<S: State> Engine<S> {
    /// Returns the frame to send in place of the digest frame with this number.
    pub(in crate::engine) fn patch_digest(&mut self, id: LinkId, number: u64, digest: Bytes) -> Bytes {
        let is_outbound_only = self.is_outbound_only();
        let Some(link) = self.links.get_mut(id) else { return digest };
        let is_accepted = link.codec == Codec::Postcard;
        let is_worthwhile = (LARGE_DIGEST_BYTES..=PATCHED_BYTES_MAX).contains(&digest.len());
        if !(is_outbound_only && is_accepted && is_worthwhile) {
            return digest;
        }
        let extensions = Signal::DigestPatch(link.digest_dictionary.encode(&digest)).into_extensions();
        let frame = Frame { number, message: MessageOf::<S>::empty() };
        wire::encode_with_extensions(&frame, &extensions, Codec::Postcard)
            .expect("a patch contains only bytes")
    }

    /// Returns the digest frame that a patch contains, or `None` if the patch does not apply.
    pub(in crate::engine) fn expand_digest_patch(
        &mut self,
        id: LinkId,
        patch: &[u8],
    ) -> Result<Option<FrameOf<S>>, CloseReason> {
        let Some(link) = self.links.get_mut(id).filter(|link| link.role().may_send_digest_patches()) else {
            return Ok(None);
        };
        let Some(digest) = link.digest_dictionary.decode(patch) else { return Ok(None) };
        match wire::decode_with_extensions(&digest, Codec::Postcard)? {
            Some(frame) if frame.message.kind() == MessageKind::Digest => Ok(Some(frame)),
            _ => Err(CloseReason::new(CloseCode::Malformed, "a patch does not contain a digest")),
        }
    }

    /// Responds to a patch that does not apply. A transport may lose frames without closing the link.
    pub(in crate::engine) fn reject_digest_patch(&mut self, id: LinkId, peer: &NodeId) {
        self.send_message(id, peer, OutgoingMessage::signal(Signal::DigestPatchRejection, Cause::Answer));
    }

    /// Makes the next patch independent of earlier ones, and lets the failed comparison be repeated.
    pub(in crate::engine) fn on_digest_patch_rejection(&mut self, id: LinkId) {
        if let Some(link) = self.links.get_mut(id) {
            link.digest_dictionary = Default::default();
            self.comparison_pause.end();
        }
    }
}
