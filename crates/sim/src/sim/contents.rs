//! Decodes the contents of frames for inspection. It uses the same decoder as the receiver and does not
//! affect the run.

use super::Sim;
use crate::watch::Watch;
use rumormill_core::store::{Content, Delta, EntryKey, SyncRequest};
use rumormill_core::wire::{self, Message};
use rumormill_core::{Codec, Writer};

/// A write contained in a frame.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Carried {
    /// Writer ID (node name and generation) under which the write was made.
    pub writer: Writer,
    /// Sequence number of the write. Each writer numbers its own writes consecutively.
    pub sequence: u32,
    /// The key that was written.
    pub key: String,
    /// Human-readable description of the write.
    pub what: String,
}

impl Sim {
    /// Decodes a frame and returns the writes that it carries, in order. `id` is
    /// [`InFlight::id`](super::InFlight::id).
    ///
    /// Returns `None` unless the frame is still in flight, or its contents were retained after arrival (see
    /// `keep_landed`).
    pub fn contents(&self, id: u64) -> Option<Vec<Carried>> {
        let deltas = self.decode_frame_delta(id)?;
        let carried = |(writer, sequence, place, content): (&Writer, u32, &EntryKey, &Content)| Carried {
            writer: writer.clone(),
            sequence,
            key: place.key().to_owned(),
            what: describe_write(place, content),
        };
        Some(deltas.iter().flat_map(Delta::writes).map(carried).collect())
    }

    /// Returns `true` if the frame with the given ID contains the write that `watch` tracks, or a write that
    /// supersedes it.
    pub fn carries(&self, id: u64, watch: &Watch) -> bool {
        let Some(place) = &watch.place else { return false };
        let covers = |delta: &Delta| delta.covers(&watch.writer, watch.sequence, place);
        self.decode_frame_delta(id).is_some_and(|deltas| deltas.iter().any(covers))
    }

    fn decode_frame_delta(&self, id: u64) -> Option<Option<Delta>> {
        let (kind, frame) = match self.connections.frame_in_flight(id) {
            Some(flight) => (flight.metadata.kind, Some(&flight.frame)),
            None => {
                let landed = self.retained_frames.iter().rev().find(|landed| landed.metadata.id == id)?;
                (landed.metadata.kind, landed.payload.as_ref())
            }
        };
        if !kind.is_payload() {
            return Some(None);
        }
        let frame = wire::decode_frame::<SyncRequest, Delta>(frame?, Codec::Postcard).ok()?;
        match frame?.message {
            Message::Rumor { delta } => Some(Some(delta)),
            Message::Delta { delta, .. } => Some(delta),
            _ => Some(None),
        }
    }
}

fn describe_write(place: &EntryKey, content: &Content) -> String {
    let element = place.element().map(|element| element.to_json());
    match (content, element) {
        (Content::Value(value), _) => format!("= {}", value.to_json()),
        (Content::Element, Some(element)) => format!("+ {element}"),
        (Content::Deleted, Some(element)) => format!("removed {element}"),
        (Content::Total { total, .. }, _) => format!("total {total}"),
        (Content::Taken(_), _) => "counter deleted".to_owned(),
        (Content::Deleted | Content::Element, _) => "deleted".to_owned(),
    }
}
