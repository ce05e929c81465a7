//! Types and queries for a node's timers and other nodes' views of it.

use rumormill_core::{Engine, Instant, NodeId, Status, Store};
use rumormill_sim::{NodeView, Sim};
use serde::{Deserialize, Serialize};

/// Maximum number of lines per list.
pub const LINES_MAX: usize = 12;

/// Maximum number of names listed per status.
pub const NAMES_MAX: usize = 8;

/// Why a node lacks a write.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Why {
    pub reason: Reason,
    /// The reason as a sentence.
    pub because: String,
    /// A sentence that describes how the write will arrive.
    pub next: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reason {
    Down,
    Paused,
    /// No running node has the write.
    Forgotten,
    /// The write is in flight to the node.
    UnderWay,
    /// All holders are on the other side of a cut.
    Cut,
    /// A holder is throttled.
    Denied,
    Lost,
    /// The expected sender has no link to the node yet.
    NoLink,
    /// The expected sender also lacks the write.
    Upstream,
    /// The node has a processing delay.
    Slow,
    /// No other reason applies, and no message with the write is in flight to the node.
    NotChosen,
}

/// A node's timers, by its own clock.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Timers {
    /// Time until the next round.
    pub round_us: u64,
    /// The probe timeout multiplier, which rises if the node considers itself slow. The normal value is 1.
    pub patience: u32,
    /// Pending probes, oldest first; at most [`LINES_MAX`].
    pub awaited: Vec<AwaitedLine>,
    /// The number of pending probes omitted.
    pub awaited_unseen: u32,
    /// Suspicions, earliest deadline first; at most [`LINES_MAX`].
    pub doubts: Vec<DoubtLine>,
    /// The number of suspicions omitted.
    pub doubts_unseen: u32,
}

/// A member with a pending probe.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AwaitedLine {
    pub id: NodeId,
    /// Time since the probe was sent.
    pub since_us: u64,
    /// Time until the probe times out.
    pub left_us: u64,
    /// The number of relays used for indirect probes.
    pub helpers: u32,
}

/// A suspected member.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DoubtLine {
    pub id: NodeId,
    /// Time left to refute the suspicion.
    pub left_us: u64,
    /// The number of confirmations.
    pub confirmations: u32,
}

/// A group of nodes that see a member with the same status.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Opinion {
    /// The status; `None` if they do not know the member.
    pub status: Option<Status>,
    /// The size of the group.
    pub count: u32,
    /// The first names in the group; at most [`NAMES_MAX`].
    pub who: Vec<NodeId>,
}

/// Returns a node's timers.
pub(in crate::lab) fn timers(engine: &Engine<Store>, now: Instant) -> Timers {
    let mut awaited: Vec<AwaitedLine> = engine
        .pending_probes()
        .map(|awaited| AwaitedLine {
            id: awaited.id.clone(),
            since_us: now.since(awaited.since).as_micros(),
            left_us: awaited.suspected_at.since(now).as_micros(),
            helpers: u32::from(awaited.helpers),
        })
        .collect();
    rumormill_core::sort::sort_by(&mut awaited, |a, b| b.since_us.cmp(&a.since_us));
    let mut doubts: Vec<DoubtLine> = engine
        .suspicions()
        .map(|doubt| DoubtLine {
            id: doubt.id.clone(),
            left_us: doubt.ends_at.since(now).as_micros(),
            confirmations: doubt.confirmations,
        })
        .collect();
    rumormill_core::sort::sort_by(&mut doubts, |a, b| a.left_us.cmp(&b.left_us));
    Timers {
        round_us: engine.next_round().since(now).as_micros(),
        patience: u32::from(engine.local_health()) + 1,
        awaited_unseen: cut(&mut awaited),
        awaited,
        doubts_unseen: cut(&mut doubts),
        doubts,
    }
}

/// Returns the running nodes' views of a node.
pub(in crate::lab) fn opinions(sim: &Sim, view: &NodeView<'_>) -> Vec<Opinion> {
    let believers = sim.iter().filter(|other| other.index != view.index);
    counted(believers.filter_map(|other| Some((other.id, other.engine?.members().status(view.id)))))
}

/// Groups nodes by observed status, most common first.
pub(crate) fn counted<'a>(beliefs: impl Iterator<Item = (&'a NodeId, Option<Status>)>) -> Vec<Opinion> {
    let mut opinions: Vec<Opinion> = Vec::new();
    for (who, status) in beliefs {
        let at = opinions.iter().position(|opinion| opinion.status == status).unwrap_or_else(|| {
            opinions.push(Opinion { status, count: 0, who: Vec::new() });
            opinions.len() - 1
        });
        opinions[at].count += 1;
        if opinions[at].who.len() < NAMES_MAX {
            opinions[at].who.push(who.clone());
        }
    }
    rumormill_core::sort::sort_by(&mut opinions, |a, b| b.count.cmp(&a.count));
    opinions
}

/// Truncates `lines` to the limit and returns the number removed.
fn cut<T>(lines: &mut Vec<T>) -> u32 {
    let unseen = lines.len().saturating_sub(LINES_MAX) as u32;
    lines.truncate(LINES_MAX);
    unseen
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn opinions_are_counted_with_limited_names() {
        let names: Vec<NodeId> = (0..20).map(|n| NodeId::new(&format!("n{n:02}")).expect("valid")).collect();
        let status = |at: usize| match at {
            3 => None,
            4 | 5 => Some(Status::Suspect),
            _ => Some(Status::Alive),
        };
        let opinions = counted(names.iter().enumerate().map(|(at, name)| (name, status(at))));
        let counts: Vec<_> = opinions.iter().map(|is| (is.status, is.count, is.who.len())).collect();
        let expected = [(Some(Status::Alive), 17, NAMES_MAX), (Some(Status::Suspect), 2, 2), (None, 1, 1)];
        assert_eq!(counts, expected);
    }
}
