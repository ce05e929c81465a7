//! Lets an outbound-only node send its large digests as [patches](crate::wire::PatchDictionary).
//!
//! During a deployment, every site is a recent writer, so a digest lists the whole fleet. Consecutive digests differ mainly in
//! sequence numbers, which are a small part of each entry.

use super::comparison_pause::LARGE_DIGEST_BYTES;
use crate::engine::Engine;
use crate::engine::notice::{ENCODING_ADVICE, Notice, SECOND_HANDSHAKE};
use crate::engine::send::OutgoingMessage;
use crate::id::{LinkId, NodeId};
use crate::state::State;
use crate::wire::{
    self, Cause, CloseCode, CloseReason, Codec, Extended, Extensions, Frame, MessageKind, PATCHED_BYTES_MAX,
};
use bytes::Bytes;

/// A decoded frame, or `None` if it must be skipped.
type Decoded<S> = Option<Extended<<S as State>::Digest, <S as State>::Delta>>;

impl<S: State> Engine<S> {
    /// Returns the frame to send in place of the latest frame, which is a digest.
    pub(in crate::engine) fn patch_digest(&mut self, id: LinkId, digest: Bytes) -> Bytes {
        let is_outbound_only = self.is_outbound_only();
        let Some(link) = self.links.get_mut(id) else { return digest };
        let is_accepted = link.codec == Codec::Postcard;
        let is_worthwhile = (LARGE_DIGEST_BYTES..=PATCHED_BYTES_MAX).contains(&digest.len());
        if !(is_outbound_only && is_accepted && is_worthwhile) {
            return digest;
        }
        let digest_patch = link.digest_dictionary.encode(&digest);
        let extensions = Extensions { digest_patch, ..Extensions::default() };
        let message = OutgoingMessage::<S>::empty(Cause::Answer).message;
        let frame = Frame { number: self.last_frame_number, message };
        wire::encode_with_extensions(&frame, &extensions, Codec::Postcard)
            .expect("a patch contains only bytes")
    }

    /// Decodes a frame from an established peer. If it carries a patch, returns the digest instead.
    pub(in crate::engine) fn decode_frame(
        &mut self,
        id: LinkId,
        peer: &NodeId,
        frame: &[u8],
    ) -> Result<Decoded<S>, CloseReason> {
        let Some(link) = self.links.get_mut(id) else { return Ok(None) };
        let decoded: Decoded<S> = match wire::decode_with_extensions(frame, link.codec) {
            Ok(decoded) => decoded,
            Err(refusal) => {
                let reason = if wire::decode_hello(frame, link.codec, &self.config.cluster).is_ok() {
                    SECOND_HANDSHAKE.into()
                } else {
                    alloc::format!("{}; {ENCODING_ADVICE}", refusal.reason)
                };
                self.queue_notice(Notice::MessageNotDecoded { peer: peer.clone(), reason });
                return Err(refusal);
            }
        };
        let Some((_, extensions)) = &decoded else { return Ok(None) };
        if extensions.rejects_digest_patch {
            link.digest_dictionary = Default::default();
            self.comparison_pause.end();
        }
        if extensions.digest_patch.is_empty() || !link.role().may_send_digest_patches() {
            return Ok(decoded);
        }
        let Some(digest) = link.digest_dictionary.decode(&extensions.digest_patch) else {
            // A transport may lose frames without closing the link.
            let rejection = Extensions { rejects_digest_patch: true, ..Extensions::default() };
            self.send_with_extensions(id, peer, OutgoingMessage::empty(Cause::Answer), rejection);
            return Ok(decoded);
        };
        let digest: Decoded<S> = wire::decode_with_extensions(&digest, Codec::Postcard)?;
        if digest.as_ref().is_none_or(|(frame, _)| frame.message.kind() != MessageKind::Digest) {
            return Err(CloseReason::new(CloseCode::Malformed, "a patch does not contain a digest"));
        }
        Ok(digest)
    }
}
