//! Matches the trace record of each sent message with the record of its arrival or loss.
//!
//! Handshakes are ambiguous: they have no sequence number, their sender may not know the receiver yet, and
//! they can overtake each other. An arrival is therefore matched with the most recent send that fits. The
//! send time may then be too late, but a message is never shown in flight when it was not. The same rule
//! handles sequence numbers that are reused after a restart.

use rumormill_core::event::{DropReason, Event, TraceEvent};
use rumormill_core::sort::sort_by;
use rumormill_core::{Cause, MessageKind, NodeId, TraceRecord};
use std::collections::{BTreeMap, VecDeque};

/// A message for which both the send and the arrival or loss were recorded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Transfer {
    pub(super) from: u32,
    pub(super) to: u32,
    pub(super) sent_us: u64,
    pub(super) ends_us: u64,
    pub(super) kind: MessageKind,
    pub(super) cause: Cause,
    pub(super) number: u64,
    pub(super) bytes: u32,
    pub(super) writes: u32,
    pub(super) lost: Option<DropReason>,
}

/// The matched messages of a recording, in the order in which they were sent.
#[derive(Clone, Debug, Default)]
pub(super) struct Transfers {
    pub(super) transfers: Vec<Transfer>,
    /// The number of messages for which only the send, or only the arrival or loss, was recorded.
    pub(super) unmatched: u64,
    /// The longest time that any message was in flight.
    pub(super) longest_us: u64,
}

/// The fields that identify a message: its sender, its receiver if recorded, its sequence number and its
/// kind.
type Key = (u32, Option<u32>, u64, MessageKind);

/// Pairs the trace record of each sent message with the record of its arrival or loss.
pub(super) fn transfers(records: &[TraceRecord], index: impl Fn(&NodeId) -> Option<u32>) -> Transfers {
    let mut open: BTreeMap<Key, VecDeque<Transfer>> = BTreeMap::new();
    let mut transfers = Transfers::default();
    let mut unsent = 0;
    for (at, record) in records.iter().enumerate() {
        let Some(node) = record.node.as_ref().and_then(&index) else { continue };
        let at_us = record.at.as_micros();
        let (key, lost) = match &record.event {
            TraceEvent::Node(Event::Sent { to, number, kind, bytes, writes, cause }) => {
                let to = to.as_ref().and_then(&index);
                let transfer = Transfer {
                    from: node,
                    to: to.unwrap_or(node),
                    sent_us: at_us,
                    ends_us: at_us,
                    kind: *kind,
                    cause: *cause,
                    number: *number,
                    bytes: *bytes,
                    writes: *writes,
                    lost: None,
                };
                open.entry((node, to, *number, *kind)).or_default().push_back(transfer);
                continue;
            }
            TraceEvent::Node(Event::Received { from, number, kind, .. }) => {
                let Some(from) = index(from) else { continue };
                ((from, Some(node), *number, *kind), None)
            }
            TraceEvent::Lost { to, number, kind, fate } => {
                let Some(to) = index(to) else { continue };
                ((node, Some(to), *number, *kind), Some(*fate))
            }
            _ => continue,
        };
        // A handshake's send record names no receiver if the sender did not know the peer's name yet, because
        // it accepted the connection or dialled only an address. Therefore also look for a send without a
        // receiver.
        let to_nobody = (key.0, None, key.2, key.3);
        let keys = if was_dialled(record, records.get(at + 1)) { [to_nobody, key] } else { [key, to_nobody] };
        let sent = keys.iter().find_map(|key| newest(open.get_mut(key)?));
        match sent {
            Some(sent) => {
                let transfer = Transfer { to: key.1.unwrap_or(sent.to), ends_us: at_us, lost, ..sent };
                transfers.longest_us = transfers.longest_us.max(at_us.saturating_sub(sent.sent_us));
                transfers.transfers.push(transfer);
            }
            None => unsent += 1,
        }
    }
    transfers.unmatched = unsent + open.values().map(|sent| sent.len() as u64).sum::<u64>();
    sort_by(&mut transfers.transfers, |a, b| a.sent_us.cmp(&b.sent_us));
    transfers
}

/// Returns `true` if `greeting` records a received handshake on a connection that the receiver dialled. The
/// `LinkUp` event in the `next` record says which side dialled.
fn was_dialled(greeting: &TraceRecord, next: Option<&TraceRecord>) -> bool {
    let TraceEvent::Node(Event::Received { from, kind: MessageKind::Hello, .. }) = &greeting.event else {
        return false;
    };
    next.is_some_and(|next| {
        let is_up =
            matches!(&next.event, TraceEvent::Node(Event::LinkUp { peer, dialed: true }) if peer == from);
        is_up && next.node == greeting.node
    })
}

/// Picks the send record to match with an arrival from `open`, the unmatched sends of indistinguishable
/// messages. Returns the newest send but removes the oldest, so that no later arrival is matched with a send
/// time earlier than its true one.
fn newest(open: &mut VecDeque<Transfer>) -> Option<Transfer> {
    let newest = open.back().copied();
    open.pop_front();
    newest
}

impl Transfers {
    /// Returns the messages sent between `from_us` and `to_us` inclusive, each with its index in the list of
    /// all matched messages.
    pub(super) fn sent_between(&self, from_us: u64, to_us: u64) -> impl Iterator<Item = (u64, &Transfer)> {
        let first = self.transfers.partition_point(|transfer| transfer.sent_us < from_us);
        let transfers = self.transfers[first..].iter().take_while(move |transfer| transfer.sent_us <= to_us);
        (first as u64..).zip(transfers)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rumormill_core::Instant;

    fn id(name: &str) -> NodeId {
        name.parse().expect("a valid name")
    }

    fn record(at_us: u64, node: &str, event: Event) -> TraceRecord {
        let event = TraceEvent::Node(event);
        TraceRecord { at: Instant::from_micros(at_us), node: Some(id(node)), event }
    }

    fn sent(at_us: u64, to: Option<&str>, number: u64, kind: MessageKind) -> TraceRecord {
        let to = to.map(id);
        let cause = Cause::Round;
        record(at_us, "a", Event::Sent { to, number, kind, bytes: 9, writes: 0, cause })
    }

    fn received(at_us: u64, by: &str, number: u64, kind: MessageKind) -> TraceRecord {
        record(at_us, by, Event::Received { from: id("a"), number, kind, bytes: 9, news: false })
    }

    /// Returns the receiver, matched send time and arrival time of each message.
    fn paired(records: &[TraceRecord]) -> Vec<(u32, u64, u64)> {
        let index = |name: &NodeId| ["a", "b", "c"].iter().position(|other| *other == name.as_str());
        let transfers = transfers(records, |name| index(name).map(|index| index as u32));
        transfers.transfers.iter().map(|transfer| (transfer.to, transfer.sent_us, transfer.ends_us)).collect()
    }

    #[test]
    fn reordered_handshakes_never_match_an_earlier_send() {
        let hello = MessageKind::Hello;
        let records = [
            sent(10, None, 0, hello),
            sent(14, None, 0, hello),
            received(20, "c", 0, hello),
            received(25, "b", 0, hello),
        ];
        assert_eq!(paired(&records), [(2, 14, 20), (1, 14, 25)]);
    }

    #[test]
    fn number_reused_after_restart_matches_later_message() {
        let kind = MessageKind::Summary;
        let records =
            [sent(10, Some("b"), 1, kind), sent(9_000, Some("b"), 1, kind), received(9_010, "b", 1, kind)];
        assert_eq!(paired(&records), [(1, 9_000, 9_010)], "the first message never arrived");
    }
}
