//! The deficit: writes that this store knows to exist but has not received.
//!
//! The first batch of an anti-entropy repair carries the sender's whole causal context. During its first
//! sync, a node records that causal context as its *sync target*. The target is fixed, so later writes do not
//! extend it. It consists of write IDs (dots) and is not tied to the sender, so any peer can supply the
//! missing writes. A writer is removed from the deficit as soon as the store has seen that writer's part of
//! the target for every key.
//!
//! For example, the sender has seen writes 1 to 300 of writer `a`, and the first batch ends at key `k040`.
//! The store has then seen `a:1..300` for the keys before `k040` and nothing for the rest, so `a` stays in
//! the deficit until the remaining batches arrive.

use super::context::{SEEN_MAX, SeenSequences, WRITERS_MAX};
use super::delta::{Delta, read};
use super::repair_items::{SeenFromWriter, WriterContext};
use super::{Merged, Store};
use crate::base::record;
use crate::ordered::Map;
use crate::state::{Batch, InvalidDelta};
use crate::time::Instant;
use alloc::vec::Vec;
use serde::{Deserialize, Serialize};

/// The sequence numbers that the store must have seen to complete its first sync, by local writer index. A
/// writer is removed once the store has caught up with it.
pub(super) type SyncDeficit = Map<u32, SeenSequences>;

/// The wire form of a `SyncDeficit`, which names each writer by node name and generation instead of by local
/// index.
#[derive(Serialize, Deserialize)]
struct EncodedDeficit(#[serde(deserialize_with = "read::seen")] Vec<SeenFromWriter>);

impl Store {
    /// Implements [`StateExtras::merge_batch`](crate::state::StateExtras::merge_batch).
    pub(super) fn merge_first_sync_batch(
        &mut self,
        delta: Delta,
        adopt: Option<&[u8]>,
        now: Instant,
    ) -> Result<(Merged, Batch), InvalidDelta> {
        let page = delta.repair_batch.as_ref().filter(|page| page.requester == *self.writer());
        let Some((page, request)) =
            page.and_then(|page| Some((page, self.sent_requests.find(page.request_number)?)))
        else {
            return Ok((self.merge_delta(delta, None, now)?, Batch::default()));
        };
        let start = request.start_key();
        let mut target = Vec::new();
        if let Some(inherited) = adopt
            && start.is_empty()
        {
            EncodedDeficit(target) =
                record::decode(inherited).map_err(|_| InvalidDelta("malformed sync target"))?;
            for WriterContext { writer_index, seen, .. } in &page.sender_context {
                target.extend(
                    delta
                        .writers
                        .get(*writer_index as usize)
                        .map(|writer| SeenFromWriter { writer: writer.clone(), seen: seen.clone() }),
                );
            }
        }
        let missing = self.missing_write_count_at(start);
        let merged = self.merge_delta(delta, None, now)?;
        let is_progress = self.missing_write_count_at(start) < missing
            || (!target.is_empty() && !merged.repaired.is_empty());
        self.extend_deficit(&target)?;
        Ok((merged, Batch { is_first: start.is_empty(), is_progress }))
    }

    /// Returns the number of writes that the first sync still has to deliver for the key range that contains
    /// `entry_key`.
    fn missing_write_count_at(&self, entry_key: &str) -> u64 {
        let missing = |(id, target): (&u32, &SeenSequences)| {
            target
                .at_entry_key(entry_key)
                .without(self.seen_including_unconfirmed(*id).at_entry_key(entry_key))
        };
        self.first_sync_deficit.iter().map(|entry| missing(entry).sequence_count()).sum()
    }

    fn extend_deficit(&mut self, target: &[SeenFromWriter]) -> Result<(), InvalidDelta> {
        let mut runs = 0;
        for SeenFromWriter { writer, seen } in target {
            let id = self.context.intern_writer(writer);
            let wanted = self.first_sync_deficit.or_insert_with(id, SeenSequences::default);
            // Apply the same size limits as for the causal context in a repair batch. They bound the cost of
            // the join, and ensure that the deficit can be decoded again after it is saved or sent.
            runs += wanted.join_cost_bound(seen) + self.context.get(id).seen.join_cost_bound(seen);
            let fits =
                runs <= 2 * SEEN_MAX && wanted.key_range_count() + seen.key_range_count() <= WRITERS_MAX;
            if fits {
                wanted.join(seen, "", None);
            }
            self.unsaved.note_writer_changed(id);
            self.clear_writer_deficit_if_met(id);
            if !fits {
                return Err(InvalidDelta("oversized sync target"));
            }
        }
        Ok(())
    }

    /// Removes writer `id` from the deficit if the store has now seen all writes that it was expecting from
    /// that writer.
    pub(super) fn clear_writer_deficit_if_met(&mut self, id: u32) {
        if self
            .first_sync_deficit
            .get(&id)
            .is_some_and(|target| target.without(&self.seen_including_unconfirmed(id), "").is_empty())
        {
            self.first_sync_deficit.remove(&id);
        }
    }

    pub(super) fn encode_deficit(&self) -> Vec<u8> {
        let named = self.first_sync_deficit.iter().map(|(id, target)| SeenFromWriter {
            writer: self.context.writer(*id).clone(),
            seen: target.clone(),
        });
        record::encode(&EncodedDeficit(named.collect()))
    }

    pub(super) fn discard_deficit(&mut self) {
        for (id, _) in core::mem::take(&mut self.first_sync_deficit) {
            self.unsaved.note_writer_changed(id);
        }
    }
}
