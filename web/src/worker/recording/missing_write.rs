//! Explains why a recorded node lacks a write and how it will receive it. Only recorded facts are used;
//! unrecorded state, such as rate-limiter tokens or peer selection, is not inferred.

use super::replication::{Receipt, TrackedWrite};
use crate::draw::nodes::WriteState;
use crate::protocol::NodeState;
use crate::protocol::diagnostics::{Explanation, Reason};
use crate::worker::recording::playback::Recording;
use crate::worker::reporting::lost_how;
use rumormill_core::Status;

/// Explains why `node` lacks `write`. Returns `None` if it has the write or the records are inconclusive.
pub(super) fn explain(recording: &Recording, write: &TrackedWrite, node: u32) -> Option<Explanation> {
    let is_covered = recording.roster.covers(node, recording.now_us);
    if !is_covered
        || recording.receipt(write, node).is_some()
        || recording.write_state(write, node) != WriteState::Lacks
    {
        return None;
    }
    let (reason, because) = reason(recording, write, node);
    let next = next(recording, write, node, reason);
    Some(Explanation { reason, because, next })
}

fn reason(recording: &Recording, write: &TrackedWrite, node: u32) -> (Reason, String) {
    let cluster = &recording.cluster;
    let name = |node: u32| recording.roster.names[node as usize].as_str();
    let it = name(node);
    match cluster.nodes[node as usize].state {
        NodeState::Paused => {
            return (
                Reason::Paused,
                format!("The process of {it} is paused, so its incoming messages are queued."),
            );
        }
        state if !state.is_up() && recording.roster.records_lifecycle => {
            return (Reason::Down, format!("{it} is not running."));
        }
        state if !state.is_up() => {
            return (Reason::Down, format!("{it} was marked down and has recorded no events since."));
        }
        _ => {}
    }
    let holders = || recording.holders(write).map(|receipt| receipt.node);
    if holders().next().is_none() {
        let mut nodes = 0..cluster.nodes.len() as u32;
        if nodes.any(|node| recording.write_state(write, node) == WriteState::Unknown) {
            return (Reason::NoMessage, "No running node is known to have the write.".into());
        }
        return (
            Reason::NoHolder,
            "No running node has the write: all nodes that had it have stopped.".into(),
        );
    }
    // Recordings of real nodes contain no partition events, so a partition is inferred from nodes that
    // suspect each other.
    let suspects = |who, of| matches!(cluster.member_status(who, of), Some(Status::Suspect | Status::Down));
    if !recording.roster.records_lifecycle && holders().all(|holder| suspects(node, holder)) {
        return (
            Reason::Cut,
            format!("{it} sees all nodes with the write as suspect or down. The network may be partitioned."),
        );
    }
    if !recording.roster.records_lifecycle && holders().all(|holder| suspects(holder, node)) {
        return (
            Reason::Cut,
            format!("All nodes with the write see {it} as suspect or down. It may be paused or partitioned."),
        );
    }
    let had_it =
        |from: u32, at_us: u64| recording.receipt(write, from).is_some_and(|learned| learned.at_us <= at_us);
    let transfers = &recording.transfers.transfers;
    let sent = transfers.partition_point(|transfer| transfer.sent_us <= recording.now_us);
    let incoming = || {
        let since = transfers.iter().take(sent).rev().take_while(|transfer| transfer.sent_us >= write.at_us);
        since.filter(|transfer| {
            transfer.to == node && transfer.writes > 0 && had_it(transfer.from, transfer.sent_us)
        })
    };
    if let Some(transfer) =
        incoming().find(|transfer| transfer.lost.is_none() && transfer.ends_us > recording.now_us)
    {
        let kind = transfer.kind.as_str();
        let from = name(transfer.from);
        return (
            Reason::InFlightToNode,
            format!("A {kind} message with writes is in flight to {it} from {from}, which has this write."),
        );
    }
    if holders().all(|holder| cluster.blocks(holder, node)) {
        return (Reason::Cut, format!("{it} is partitioned from all nodes that have the write."));
    }
    let throttled_us = |holder: u32| {
        let at_us = cluster.nodes[holder as usize].throttled_us.get(&node).copied();
        at_us.filter(|at_us| had_it(holder, *at_us)).map(|at_us| (at_us, holder))
    };
    let lost = incoming()
        .filter(|transfer| transfer.ends_us <= recording.now_us)
        .find_map(|transfer| Some((transfer, transfer.lost?)));
    if let Some((at_us, from)) = holders().filter_map(throttled_us).max()
        && lost.is_none_or(|(transfer, _)| transfer.sent_us < at_us)
    {
        let from = name(from);
        return (
            Reason::Throttled,
            format!(
                "{from} has the write, but its message to {it} was rate limited at {}.",
                recording.summary.time(at_us)
            ),
        );
    }
    if let Some((transfer, fate)) = lost {
        let how = lost_how(fate);
        let kind = transfer.kind.as_str();
        let from = name(transfer.from);
        let at = recording.summary.time(transfer.ends_us);
        return (Reason::Lost, format!("The {kind} message from {from} to {it} {how} at {at}."));
    }
    (Reason::NoMessage, format!("No message with the write is known to have reached {it}."))
}

/// Describes when `node` receives the write, according to the records after the playback position.
fn next(recording: &Recording, write: &TrackedWrite, node: u32, reason: Reason) -> String {
    match write.receipts_of(node).find(|receipt| receipt.at_us > recording.now_us) {
        Some(Receipt { at_us, from, .. }) => {
            let source =
                if from == node { "its disk" } else { recording.roster.names[from as usize].as_str() };
            format!("The write arrives at {}, from {source}.", recording.summary.time(at_us))
        }
        None if reason == Reason::NoHolder => "None. The write was lost.".into(),
        None => "None is recorded before the recording ends.".into(),
    }
}
